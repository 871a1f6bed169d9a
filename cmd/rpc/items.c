/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/rpc/items.h"

#include <errno.h>
#include <string.h>

#include "bpf/abi/dp_abi.h"
#include "cmd/rpc/args.h"

static const struct method {
	uint8_t kind;
	const char *name;
} methods[] = {
	{MODEL_KIND_SERVICE, "service.add"},
	{MODEL_KIND_BACKEND, "backend.add"},
	{MODEL_KIND_FILTER, "filter.add"},
};
#define METHOD_COUNT (sizeof(methods) / sizeof(methods[0]))

/* ---- out */

static void put(struct ctl_texts *list, const char *text)
{
	snprintf(list->text[list->count++], CTL_TEXT_BYTES, "%.*s", CTL_TEXT_BYTES - 1, text);
}

/* By its lines: their keys are the parameters' names, but for those that are lists. */
static void of_service(const struct model_declared *d, struct ctl_args *a)
{
	struct model_line l;
	size_t cursor = 0;
	char text[CTL_TEXT_BYTES];

	a->has = CTL_BIT(name) | CTL_BIT(vips) | CTL_BIT(ports);
	memcpy(a->name, d->service.name, sizeof(d->service.name));
	while (model_declared_next(d, &cursor, &l)) {
		if (!strcmp(l.key, "vip")) {
			put(&a->vips, l.value);
		} else if (!strcmp(l.key, "port")) {
			put(&a->ports, l.value);
		} else if (!strcmp(l.key, "edge")) {
			put(&a->edges, l.value);
			a->has |= CTL_BIT(edges);
		} else {
			snprintf(text, sizeof(text), "%s=%.160s", l.key, l.value);
			put(&a->policy, text);
			a->has |= CTL_BIT(policy);
		}
	}
}

static void of_backend(const struct model_declared *d, struct ctl_args *a)
{
	const struct model_backend *b = &d->backend;
	char addr[IP_TEXT_MAX];

	a->has = CTL_BIT(service) | CTL_BIT(addr);
	memcpy(a->service, b->service, sizeof(b->service));
	snprintf(a->addr, sizeof(a->addr), "%s",
		 model_backend_addr_text(&b->addr, b->is_portless ? 0 : b->port, addr));
	ctl_args_put_settings(a, b);
}

static void of_filter(const struct model_declared *d, struct ctl_args *a)
{
	const struct model_filter *f = &d->filter;

	a->has = CTL_BIT(verb) | CTL_BIT(prefix) | CTL_BIT(service) | CTL_BIT(reason);
	snprintf(a->verb, sizeof(a->verb), "%s", f->verb == DP_FILTER_DENY ? "deny" : "allow");
	ip_prefix_text(&f->prefix, a->prefix);
	snprintf(a->service, sizeof(a->service), "%s", f->service[0] ? f->service : "*");
	memcpy(a->reason, f->why, sizeof(f->why));
}

void ctl_declared_pack(const struct model_declared *d, msgpack_sbuffer *out)
{
	struct ctl_args a = {0};
	msgpack_packer pk;
	size_t i = 0, len;

	while (i < METHOD_COUNT - 1 && methods[i].kind != d->kind)
		i++;
	if (d->kind == MODEL_KIND_SERVICE)
		of_service(d, &a);
	else if (d->kind == MODEL_KIND_BACKEND)
		of_backend(d, &a);
	else
		of_filter(d, &a);
	len = strlen(methods[i].name);
	msgpack_packer_init(&pk, out, msgpack_sbuffer_write);
	msgpack_pack_array(&pk, 2);
	msgpack_pack_str_with_body(&pk, methods[i].name, len);
	ctl_args_pack(&a, out);
}

/* ---- in */

int ctl_declared_read(struct mp_reader *r, struct model_declared *ret_thing, struct err *e)
{
	struct model_declared d;
	char name[CTL_METHOD_MAX];
	const uint8_t *params;
	struct ctl_args a;
	size_t count, i = 0;
	int rc;

	if (mp_read_array(r, 2, &count) || count != 2 || mp_read_text(r, name, sizeof(name)))
		return err_set(e, -EINVAL, "apply: items: expected [METHOD, params] for each item");
	while (i < METHOD_COUNT && strcmp(methods[i].name, name) != 0)
		i++;
	if (i == METHOD_COUNT)
		return err_set(
			e, -EINVAL,
			"apply: items: got '%s', expected service.add, backend.add or filter.add",
			name);
	params = r->p;
	if (mp_skip(r))
		return err_set(e, -EINVAL, "apply: items: malformed");
	rc = ctl_args_read(params, (size_t)(r->p - params), ctl_signature_find(name), &a, e);
	if (rc)
		return rc;
	if (a.has & (CTL_BIT(owner) | CTL_BIT(lifetime)))
		return err_set(e, -EINVAL,
			       "apply: items: a filter takes no owner or lifetime here");
	memset(&d, 0, sizeof(d));
	d.kind = methods[i].kind;
	if (d.kind == MODEL_KIND_SERVICE)
		rc = ctl_args_service(&a, &d.service, e);
	else if (d.kind == MODEL_KIND_BACKEND)
		rc = ctl_args_backend(&a, &d.backend, e);
	else
		rc = ctl_args_filter(&a, &d.filter, e);
	if (!rc)
		*ret_thing = d;
	return rc;
}
