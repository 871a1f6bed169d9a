/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* --node and --all: edged passes a request to other nodes, and returns their replies. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/edgectl/edgectl.h"

static struct ectl_replies replies;

static void begin_replies(size_t count)
{
	for (size_t i = 0; i < replies.count; i++)
		msgpack_unpacked_destroy(&replies.reply[i].unpacked);
	free(replies.reply);
	replies = (struct ectl_replies){
		.reply = ectl_need(calloc(count + 1, sizeof(*replies.reply))), .count = count};
}

static int read_here(struct ctl_client *c, const char *method, const struct ctl_args *args,
		     struct err *e)
{
	begin_replies(1);
	replies.reply->node = replies.reply->region = "";
	return ectl_call(c, method, args, &replies.reply->result, e);
}

static void open_reply(struct ectl_reply *a, const msgpack_object *item)
{
	const msgpack_object *reply = ectl_get(item, "reply");
	int rc;

	a->node = ectl_str(item, "node");
	a->region = ectl_str(item, "region");
	if (reply && reply->type == MSGPACK_OBJECT_BIN)
		rc = ctl_reply_open((uint8_t *)reply->via.bin.ptr, reply->via.bin.size, 1, a->node,
				    &a->unpacked, &a->error);
	else
		rc = err_set(&a->error, -(int)ectl_uint(item, "code") ?: -EIO, "%s",
			     ectl_str(item, "text"));
	a->is_refused = rc == CTL_REFUSED;
	a->result = rc ? NULL : &a->unpacked.data;
	replies.missing += !a->result;
}

static int call_mesh(const struct ectl_line *l, struct ctl_client *c, const char *method,
		     const struct ctl_args *args, const msgpack_object **ret_result, struct err *e)
{
	struct ctl_args inner = *args, outer = {.has = CTL_BIT(verb) | CTL_BIT(items)};
	msgpack_sbuffer params = {0};
	int rc;

	inner.has &= ctl_signature_find(method)->takes;
	ctl_args_pack(&inner, &params);
	snprintf(outer.verb, sizeof(outer.verb), "%s", method);
	outer.items = (struct ctl_value){(const uint8_t *)params.data, params.size};
	if (l->node && ctl_args_set(&outer, CTL_A_node, l->node, "--node", e))
		rc = CTL_REFUSED;
	else
		rc = ectl_call(c, "mesh.read", &outer, ret_result, e);
	msgpack_sbuffer_destroy(&params);
	return rc;
}

int ectl_read(const struct ectl_line *l, struct ctl_client *c, const char *method,
	      const struct ctl_args *args, const struct ectl_replies **ret_replies, struct err *e)
{
	const struct ectl_reply *first;
	const msgpack_object *result;
	int rc;

	*ret_replies = &replies;
	if (!l->node && !l->is_all)
		return read_here(c, method, args, e);
	rc = call_mesh(l, c, method, args, &result, e);
	/* An older edged traces only on its own node, and checks the name itself. */
	if (rc == CTL_REFUSED && e->code == -ENOSYS && l->node && !strcmp(method, "trace")) {
		struct ctl_args named = *args;

		return ctl_args_set(&named, CTL_A_node, l->node, "--node", e)
			       ? CTL_REFUSED
			       : read_here(c, method, &named, e);
	}
	if (rc)
		return rc;
	begin_replies(ectl_count(result, "nodes"));
	for (size_t i = 0; i < replies.count; i++)
		open_reply(&replies.reply[i], ectl_at(result, "nodes", i));
	if (replies.missing < replies.count)
		return 0;
	first = replies.reply;
	if (!first->is_refused)
		return err_set(e, first->error.code ?: -EBADMSG, "node %s did not answer: %s",
			       first->node ?: "?", first->error.text);
	(void)err_set(e, first->error.code, "node %s: %s", first->node, first->error.text);
	return CTL_REFUSED;
}

/* One line for each reason, because a region fails as a whole. */
static void warn_of_missing(const struct ectl_replies *all)
{
	json_t *by_reason = ectl_need(json_object()), *names;
	const char *reason;

	for (const struct ectl_reply *a = all->reply; a < all->reply + all->count; a++) {
		if (a->result)
			continue;
		if (!json_object_get(by_reason, a->error.text))
			json_object_set_new_nocheck(by_reason, a->error.text, json_array());
		json_array_append_new(json_object_get(by_reason, a->error.text),
				      ctl_text_json(a->node));
	}
	fflush(stdout);
	json_object_foreach(by_reason, reason, names)
	{
		char list[ECTL_TEXT_MAX / 2] = "";

		for (size_t i = 0, len = 0; i < json_array_size(names); i++) {
			len += (size_t)snprintf(list + len, sizeof(list) - len, "%s%.*s",
						len ? ", " : "", MODEL_NAME_MAX,
						json_string_value(json_array_get(names, i)));
			if (i + 1 < json_array_size(names) &&
			    len + MODEL_NAME_MAX + 3 < sizeof(list))
				continue;
			ectl_error_line("edgectl: no result from %s: %s", list, reason);
			len = 0;
		}
	}
	json_decref(by_reason);
}

void ectl_report_missing(const struct ectl_replies *all, json_t *json)
{
	json_t *list;

	if (!json) {
		warn_of_missing(all);
		return;
	}
	list = ectl_need(json_array());
	for (const struct ectl_reply *a = all->reply; a < all->reply + all->count; a++)
		if (!a->result)
			json_array_append_new(list, json_pack("{s:o, s:o, s:i, s:o}", "node",
							      ctl_text_json(a->node), "region",
							      ctl_text_json(a->region), "code",
							      -a->error.code, "text",
							      ctl_text_json(a->error.text)));
	json_object_set_new(json, "unanswered", list);
}

static void show_each(const struct ectl_line *l, const struct ectl_replies *all)
{
	json_t *list = ectl_need(json_array());
	json_t *json = ectl_need(json_pack("{s:o}", "nodes", list));
	bool is_first = true;

	for (const struct ectl_reply *a = all->reply; a < all->reply + all->count; a++) {
		if (!a->result)
			continue;
		if (l->is_json) {
			json_array_append_new(list, json_pack("{s:o, s:o, s:o}", "node",
							      ctl_text_json(a->node), "region",
							      ctl_text_json(a->region), "result",
							      ctl_to_json(a->result)));
			continue;
		}
		if (!is_first)
			putchar('\n');
		is_first = false;
		ectl_line("# node %s, region %s", a->node, a->region);
		l->command->show(a->result);
	}
	ectl_report_missing(all, l->is_json ? json : NULL);
	if (l->is_json)
		ectl_print_json(json_incref(json));
	json_decref(json);
}

int ectl_ask_nodes(const struct ectl_line *l, struct ctl_client *c, enum ectl_exit *ret_exit,
		   struct err *e)
{
	const struct ectl_replies *all;
	int rc = ectl_read(l, c, l->command->method, &l->args, &all, e);

	if (rc)
		return rc;
	if (!l->is_all) {
		ectl_answer(l, all->reply->result, ret_exit);
		return 0;
	}
	show_each(l, all);
	for (const struct ectl_reply *a = all->reply; a < all->reply + all->count; a++)
		if (!a->result || (l->command->judge && l->command->judge(a->result)))
			*ret_exit = ECTL_REFUSED;
	return 0;
}
