/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Before a change that leaves a service without anybody to serve it, or to be served: a question to people, a word to scripts. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "cmd/edgectl/edgectl.h"

#define VIPS_CHECKED 100 /* status then lists 40 edges of each */

/* A person is asked, and may say no. A script gets a warning and goes ahead. */
static bool is_meant(const struct ectl_line *l, const char *consequence)
{
	bool is_typed = ectl_is_typed(l);

	ectl_error_line("edgectl: warning: %s", consequence);
	return !is_typed || ectl_says_yes("Continue?");
}

static int refuse(struct err *e)
{
	(void)err_set(e, -ECANCELED, "cancelled; nothing was changed");
	return CTL_REFUSED;
}

/* "node:NAME" and so on, as `plan --kill` takes it; a backend's with its node. */
static bool what_goes(const struct ectl_line *l, struct ctl_client *c, char text[CTL_TEXT_BYTES])
{
	const char *noun = l->command->noun;
	struct ctl_args show = l->args;
	char spec[ECTL_TEXT_MAX];
	const msgpack_object *result;
	struct err e;
	int n;

	if (strcmp(noun, "backend") != 0) {
		n = snprintf(text, CTL_TEXT_BYTES, "%s:%s", noun, l->args.name);
		return n > 0 && n < CTL_TEXT_BYTES;
	}
	show.has &= CTL_BIT(spec);
	if (ectl_call(c, "backend.show", &show, &result, &e))
		return false; /* the change itself says what is wrong */
	n = snprintf(text, CTL_TEXT_BYTES, "backend:%s",
		     ectl_text(ectl_at(result, "backends", 0), "spec", spec));
	return n > 0 && n < CTL_TEXT_BYTES;
}

/* Is it one of the list, which has commas between? */
static bool has_name(const char *list, const char *name)
{
	size_t len = strlen(name);

	for (const char *p = list; (p = strstr(p, name)); p += len)
		if ((p == list || p[-1] == ' ') && (!p[len] || p[len] == ','))
			return true;
	return false;
}

/* Services that nothing would serve, commas between; "" = none, or it can't be told. */
static void find_lost(const struct ectl_line *l, struct ctl_client *c, char *ret, size_t cap)
{
	struct ctl_args plan = {.has = CTL_BIT(kill), .kill.count = 1};
	char service[ECTL_TEXT_MAX], name[ECTL_TEXT_MAX];
	const msgpack_object *result;
	size_t len = 0;
	struct err e;

	ret[0] = 0;
	if (!what_goes(l, c, plan.kill.text[0]) || ectl_call(c, "plan", &plan, &result, &e))
		return;
	for (size_t i = 0; i < ectl_count(result, "services") && len < cap; i++) {
		const msgpack_object *s = ectl_at(result, "services", i);

		snprintf(name, sizeof(name), "%.64s (IPv%u)", ectl_text(s, "service", service),
			 (unsigned)ectl_uint(s, "family"));
		if (ectl_bool(s, "is_lost") && !has_name(ret, name))
			len += (size_t)snprintf(ret + len, cap - len, "%s%s", len ? ", " : "",
						name);
	}
}

static bool is_target(const struct ectl_line *l, const msgpack_object *node)
{
	const char *key = strcmp(l->command->noun, "region") ? "name" : "region";

	return !strcmp(ectl_str(node, key), l->args.name);
}

/* Does an edge outside the drain attract clients? `result` is that of node.list. */
static bool has_other_edge(const struct ectl_line *l, const msgpack_object *result)
{
	for (size_t i = 0; i < ectl_count(result, "nodes"); i++) {
		const msgpack_object *n = ectl_at(result, "nodes", i);
		bool is_up = !strcmp(ectl_str(n, "state"), "alive") ||
			     !strcmp(ectl_str(n, "state"), "headless");
		bool is_drained = ectl_bool(n, "is_drained") &&
				  strcmp(ectl_str(n, "drained_part"), "backends") != 0;

		if (!is_target(l, n) && ectl_bool(n, "is_edge") && is_up && !is_drained)
			return true;
	}
	return false;
}

/* Finds a VIP that only the `drained` edges announce over BGP. */
static bool find_unannounced(struct ctl_client *c, const json_t *drained, char vip[ECTL_TEXT_MAX])
{
	const struct ctl_args args = {.has = CTL_BIT(limit), .limit = VIPS_CHECKED};
	const msgpack_object *result;
	struct err e;

	if (ectl_call(c, "status", &args, &result, &e))
		return false;
	for (size_t i = 0; i < ectl_count(result, "announcements"); i++) {
		const msgpack_object *a = ectl_at(result, "announcements", i);
		uint64_t leaving = 0;

		for (size_t k = 0; k < ectl_count(a, "edges"); k++) {
			const msgpack_object *edge = ectl_at(a, "edges", k);

			leaving += !strcmp(ectl_str(edge, "state"), "announced") &&
				   json_object_get(drained, ectl_str(edge, "node"));
		}
		ectl_text(a, "vip", vip);
		if (leaving && leaving == ectl_uint(a, "announced") + ectl_uint(a, "unknown") -
						  ectl_uint(a, "unheard"))
			return true;
	}
	return false;
}

static bool may_drain_edges(const struct ectl_line *l, struct ctl_client *c)
{
	char vip[ECTL_TEXT_MAX], what[200] = "";
	const msgpack_object *result;
	json_t *drained;
	struct err e;

	if (ectl_call(c, "node.list", &l->args, &result, &e))
		return true;
	drained = ectl_need(json_object());
	for (size_t i = 0; i < ectl_count(result, "nodes"); i++) {
		const msgpack_object *n = ectl_at(result, "nodes", i);

		if (is_target(l, n))
			json_object_set_new(drained, ectl_str(n, "name"), json_true());
	}
	if (l->args.edge_only && !has_other_edge(l, result))
		snprintf(what, sizeof(what),
			 "no other edge is in service and reachable, so clients may lose all VIPs");
	else if (find_unannounced(c, drained, vip))
		snprintf(what, sizeof(what),
			 "no other edge announces vip %.64s, so clients may lose it", vip);
	json_decref(drained);
	return !what[0] || is_meant(l, what);
}

int ectl_confirm_take_out(const struct ectl_line *l, struct ctl_client *c, struct err *e)
{
	char lost[256], what[400];

	if (l->is_forced)
		return 0;
	if (strcmp(l->command->noun, "backend") != 0 && !l->args.backends_only &&
	    !may_drain_edges(l, c))
		return refuse(e);
	if (l->args.edge_only)
		return 0;
	find_lost(l, c, lost, sizeof(lost));
	snprintf(what, sizeof(what),
		 "no usable backend will be left for %s, so all new flows will be dropped", lost);
	return lost[0] && !is_meant(l, what) ? refuse(e) : 0;
}

int ectl_take_out(const struct ectl_line *l, struct ctl_client *c, enum ectl_exit *ret_exit,
		  struct err *e)
{
	int rc = ectl_confirm_take_out(l, c, e);

	return rc ? rc : ectl_ask_once(l, c, ret_exit, e);
}

int ectl_deny(const struct ectl_line *l, struct ctl_client *c, enum ectl_exit *ret_exit,
	      struct err *e)
{
	const char *slash = strchr(l->args.prefix, '/');
	char what[200];

	snprintf(what, sizeof(what),
		 "%s matches every address, so only clients that an allow filter admits will get "
		 "through",
		 l->args.prefix);
	if (!l->is_forced && !strcmp(l->args.verb, "deny") && slash && !strcmp(slash, "/0") &&
	    !is_meant(l, what))
		return refuse(e);
	return ectl_ask_once(l, c, ret_exit, e);
}

int ectl_remove_service(const struct ectl_line *l, struct ctl_client *c, enum ectl_exit *ret_exit,
			struct err *e)
{
	const msgpack_object *result;
	uint64_t backends = 0;
	char what[200];

	/* If the service cannot be shown, the removal reports why. */
	if (!l->is_forced && ectl_is_typed(l) &&
	    !ectl_call(c, "service.show", &l->args, &result, e))
		backends = ectl_uint(ectl_at(result, "services", 0), "backends");
	snprintf(what, sizeof(what),
		 "service %s has %llu backend%s; removing it stops its traffic on all nodes",
		 l->args.name, (unsigned long long)backends, ectl_plural(backends));
	if (backends && !is_meant(l, what))
		return refuse(e);
	return ectl_ask_once(l, c, ret_exit, e);
}

int ectl_move_ports(const struct ectl_line *l, struct ctl_client *c, enum ectl_exit *ret_exit,
		    struct err *e)
{
	int rc = ectl_ask_once(l, c, ret_exit, e);
	struct ectl_line forced = *l;

	if (rc != CTL_REFUSED || e->code != -EXDEV)
		return rc;
	ectl_error_line("edgectl: warning: %s", e->text);
	if (!l->is_forced && !ectl_is_typed(l)) {
		(void)err_set(e, -EXDEV,
			      "nothing is changed, because a backend's port would move; --force "
			      "makes the change");
		return CTL_REFUSED;
	}
	if (!l->is_forced && !ectl_says_yes("Continue?"))
		return refuse(e);
	(void)ctl_args_set(&forced.args, CTL_A_verb, "force", "--force", NULL); /* it fits */
	return ectl_ask_once(&forced, c, ret_exit, e);
}

int ectl_pass_force(struct ectl_line *l, struct err *e)
{
	return l->is_forced ? ctl_args_set(&l->args, CTL_A_verb, "force", "--force", e) : 0;
}
