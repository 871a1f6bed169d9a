/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* apply: declared things (cmd/rpc/items.h), all of them in one request.
 *
 * apply      {text, is_done, digest: of the changes, changes: [{verb: "add" | "set" | "rm", what: "service dns",
 *             lines: ["+ KEY = VALUE", "- KEY = VALUE"], warning: optional}], faults: [{item: its index (nil = all), text}]}
 *             with faults nothing is done
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/control/internal.h"
#include "cmd/rpc/items.h"
#include "gossip/base/hash.h"

#define ITEM_BYTES_MIN 32 /* the shortest filter has more */

struct apply {
	struct ctl_ask *ask;
	struct model_declared *want;
	struct ctl_out faults, changes; /* lists */
	struct agent_request request;
	uint64_t digest;
	bool is_look;
};

static void free_apply(struct apply *x)
{
	ctl_out_done(&x->faults);
	ctl_out_done(&x->changes);
	free(x->want);
	free(x);
}

static void on_fault(size_t i, const char *text, void *arg)
{
	struct apply *x = arg;

	ctl_map(&x->faults);
	ctl_key_uint_or_nil(&x->faults, "item", i != SIZE_MAX, i);
	ctl_key_text(&x->faults, "text", text);
	ctl_end(&x->faults);
}

/* ---- what changes */

static void put_lines(struct apply *x, const struct model_declared *d,
		      const struct model_declared *other, char sign)
{
	char text[sizeof(struct model_line) + 8];
	struct model_line l;
	size_t cursor = 0;

	while (d && model_declared_next(d, &cursor, &l)) {
		if (other && model_declared_has(other, &l))
			continue;
		snprintf(text, sizeof(text), "%c %s = %s", sign, l.key, l.value);
		x->digest = hash_add(x->digest, text, strlen(text) + 1);
		ctl_text(&x->changes, text);
	}
}

static void put_change(struct apply *x, const struct agent_change_one *c)
{
	char name[MODEL_DECLARED_NAME_MAX];

	model_declared_name(c->is ? c->is : c->was, name);
	x->digest = hash_add(x->digest, name, strlen(name) + 1);
	ctl_map(&x->changes);
	ctl_key_text(&x->changes, "verb", !c->is ? "rm" : c->was ? "set" : "add");
	ctl_key_text(&x->changes, "what", name);
	ctl_key_array(&x->changes, "lines");
	put_lines(x, c->was, c->is, '-');
	put_lines(x, c->is, c->was, '+');
	ctl_end(&x->changes);
	if (c->warning.code)
		ctl_key_text(&x->changes, "warning", c->warning.text);
	x->digest = hash_add(x->digest, c->warning.text, strlen(c->warning.text));
	ctl_end(&x->changes);
}

static void answer(struct apply *x, bool is_done, const char *text)
{
	struct ctl_out *o = ctl_ask_begin(x->ask);
	char digest[20];

	if (o) {
		snprintf(digest, sizeof(digest), "%016llx", (unsigned long long)x->digest);
		ctl_key_text(o, "text", text);
		ctl_key_bool(o, "is_done", is_done);
		ctl_key_text(o, "digest", digest);
		ctl_put_receipt(o, x->request.receipt);
		ctl_text(o, "changes");
		ctl_packed(o, x->changes.sb.data, x->changes.sb.size);
		ctl_text(o, "faults");
		ctl_packed(o, x->faults.sb.data, x->faults.sb.size);
		o->is_full |= x->changes.is_full || x->faults.is_full;
	}
	ctl_ask_end(x->ask);
	free_apply(x);
}

static void on_done(int status, const char *text, void *arg)
{
	struct apply *x = arg;

	ctl_ask_log(x->ask, status);
	if (status) {
		ctl_ask_refuse(x->ask, status, text);
		free_apply(x);
		return;
	}
	answer(x, true, text);
}

/* ---- the request */

static int read_items(struct apply *x, const struct ctl_args *a, size_t *ret_count, struct err *e)
{
	struct mp_reader r;
	size_t count;

	mp_reader_init(&r, a->items.bytes, a->items.len);
	if (mp_read_array(&r, a->items.len / ITEM_BYTES_MIN, &count))
		return err_set(e, -EINVAL, "apply: items: expected a list");
	x->want = calloc(count + 1, sizeof(*x->want));
	if (!x->want)
		return err_set(e, -ENOMEM, "out of memory");
	for (size_t i = 0; i < count; i++)
		if (ctl_declared_read(&r, &x->want[i], e))
			return e->code;
	*ret_count = count;
	return 0;
}

static void look_and_do(struct apply *x, struct agent *agent, const struct agent_apply *p,
			const char *expected)
{
	char digest[20];
	struct agent_changes c;

	agent_changes_look(agent, p, &x->request, &c);
	memcpy(x->request.receipt->warning, c.outage.text, sizeof(c.outage.text));
	x->digest = HASH_INIT;
	for (size_t i = 0; i < c.count; i++)
		put_change(x, &c.one[i]);
	ctl_end(&x->changes);
	ctl_end(&x->faults);
	snprintf(digest, sizeof(digest), "%016llx", (unsigned long long)x->digest);
	if (c.fault_count)
		answer(x, false, "refused, nothing is changed");
	else if (!c.count)
		answer(x, false, "nothing to do");
	else if (x->is_look)
		answer(x, false, "nothing is changed yet");
	else if (expected[0] && strcmp(expected, digest) != 0) {
		ctl_ask_refuse(x->ask, -EAGAIN,
			       "the configuration changed in the meantime, so nothing was applied; "
			       "run the command again");
		free_apply(x);
	} else {
		(void)agent_changes_do(&c, NULL); /* it answers */
	}
	agent_changes_free(&c);
}

int ctl_apply(const struct ctl_args *a, struct ctl_ask *ask, struct err *e)
{
	struct apply *x = calloc(1, sizeof(*x));
	struct agent_apply p = {.is_pruning = a->prune, .fault_cb = on_fault, .arg = x};

	if (!x)
		return err_set(e, -ENOMEM, "out of memory");
	x->ask = ask;
	ctl_out_init(&x->faults);
	ctl_out_init(&x->changes);
	if (a->verb[0] && strcmp(a->verb, "look") != 0)
		err_set(e, -EINVAL, "apply: verb: got '%.15s', want look, or none", a->verb);
	else
		(void)read_items(x, a, &p.count, e); /* e says it */
	if (e->code) {
		free_apply(x);
		return e->code;
	}
	x->is_look = a->verb[0];
	x->request = ctl_ask_request(ask, a);
	x->request.cb = on_done;
	x->request.arg = x;
	x->request.is_root |= x->is_look;
	p.want = x->want;
	ctl_array(&x->faults);
	ctl_array(&x->changes);
	look_and_do(x, ctl_ask_config(ask)->agent, &p, a->spec);
	return 0;
}
