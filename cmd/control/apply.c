/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* apply, export: declared things (cmd/rpc/items.h), all of them in one request.
 *
 * apply      {text, is_done, digest: of the changes, changes: [{verb: "add" | "set" | "rm", what: "service dns",
 *             lines: ["+ KEY = VALUE", "- KEY = VALUE"], warning: optional}], faults: [{item: its index (nil = all), text}]}
 *             with faults nothing is done
 * export     {items: [[METHOD, params]], from_files: backends of this node that are left out: services.d has them}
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
	struct agent_changes c;
	uint64_t digest;
	bool is_look;
};

static void free_apply(struct apply *x)
{
	agent_changes_free(&x->c);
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
	static const char *const verb[] = {"add", "set", "rm"};
	char name[MODEL_DECLARED_NAME_MAX];

	model_declared_name(c->is ? c->is : c->was, name);
	x->digest = hash_add(x->digest, name, strlen(name) + 1);
	ctl_map(&x->changes);
	ctl_key_text(&x->changes, "verb", verb[c->verb]);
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

	if (agent_changes_look(agent, p, &x->c)) {
		ctl_ask_refuse(x->ask, -ENOMEM, "out of memory");
		free_apply(x);
		return;
	}
	x->digest = HASH_INIT;
	for (size_t i = 0; i < x->c.count; i++)
		put_change(x, &x->c.one[i]);
	ctl_end(&x->changes);
	ctl_end(&x->faults);
	snprintf(digest, sizeof(digest), "%016llx", (unsigned long long)x->digest);
	if (x->c.fault_count)
		answer(x, false, "refused, nothing is changed");
	else if (!x->c.count)
		answer(x, false, "nothing to do");
	else if (x->is_look)
		answer(x, false, "nothing is changed yet");
	else if (expected[0] && strcmp(expected, digest) != 0) {
		ctl_ask_refuse(x->ask, -EAGAIN,
			       "the configuration changed in the meantime, so nothing was applied; "
			       "run the command again");
		free_apply(x);
	} else {
		agent_changes_do(agent, &x->c, on_done, x);
	}
}

int ctl_apply(const struct ctl_args *a, struct ctl_ask *ask, struct err *e)
{
	struct apply *x = calloc(1, sizeof(*x));
	struct agent_apply p = {.is_pruning = a->prune,
				.may_proxy = a->is_root || a->verb[0],
				.author = a->author,
				.fault_cb = on_fault,
				.arg = x};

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
	p.want = x->want;
	ctl_array(&x->faults);
	ctl_array(&x->changes);
	look_and_do(x, ctl_ask_config(ask)->agent, &p, a->spec);
	return 0;
}

/* ---- export */

static void put_item(struct ctl_out *o, const struct model_declared *d)
{
	msgpack_sbuffer sb;

	msgpack_sbuffer_init(&sb);
	ctl_declared_pack(d, &sb);
	ctl_packed(o, sb.data, sb.size);
	msgpack_sbuffer_destroy(&sb);
}

static int cmp_filter(const void *a, const void *b)
{
	const struct model_filter *x = *(const struct model_filter *const *)a,
				  *y = *(const struct model_filter *const *)b;
	int c = strcmp(x->service, y->service);
	char one[MODEL_KEY_MAX], two[MODEL_KEY_MAX];

	if (!c)
		c = strcmp(x->why, y->why);
	return c ? c : strcmp(model_filter_key(x, one), model_filter_key(y, two));
}

static int put_filters(const struct ctl_look *l, struct ctl_out *o)
{
	size_t count;
	const struct model_filter **filter = agent_filters(l->cfg->agent, &count);

	if (!filter)
		return -ENOMEM;
	qsort(filter, count, sizeof(struct model_filter *), cmp_filter);
	for (size_t i = 0; i < count; i++) {
		struct model_declared d;

		if (model_filter_is_lease(filter[i]))
			continue;
		memset(&d, 0, sizeof(d));
		d.kind = MODEL_KIND_FILTER;
		d.filter = *filter[i];
		put_item(o, &d);
	}
	free(filter);
	return 0;
}

int ctl_export(const struct ctl_look *l, const struct ctl_args *a, struct ctl_out *o, struct err *e)
{
	const struct route_view *v = l->v.view;
	size_t from_files = 0;
	struct model_declared d;
	int err;

	(void)a;
	memset(&d, 0, sizeof(d));
	ctl_key_array(o, "items");
	d.kind = MODEL_KIND_SERVICE;
	for (size_t i = 0; i < v->service_count; i++) {
		d.service = v->service[i];
		put_item(o, &d);
	}
	d.kind = MODEL_KIND_BACKEND;
	for (size_t i = 0; i < v->backend_count; i++) {
		const struct route_backend *b = &v->backend[l->by_service[i]];

		if (!ctl_is_self(l, &v->node[b->node_idx].id))
			continue;
		d.backend = route_backend_model(b);
		from_files += d.backend.is_from_file;
		if (!d.backend.is_from_file && !d.backend.container.engine)
			put_item(o, &d);
	}
	err = put_filters(l, o);
	ctl_end(o);
	ctl_key_uint(o, "from_files", from_files);
	return err ? err_set(e, err, "out of memory") : 0;
}
