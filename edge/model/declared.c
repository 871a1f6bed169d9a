/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/model/declared.h"

#include <string.h>

#include "bpf/abi/dp_abi.h"
#include "edge/model/ports.h"
#include "edge/model/settings.h"
#include "edge/model/share.h"

const char *model_declared_name(const struct model_declared *d, char buf[MODEL_DECLARED_NAME_MAX])
{
	char ip[IP_TEXT_MAX];

	switch (d->kind) {
	case MODEL_KIND_SERVICE:
		snprintf(buf, MODEL_DECLARED_NAME_MAX, "service %s", d->service.name);
		break;
	case MODEL_KIND_BACKEND:
		snprintf(buf, MODEL_DECLARED_NAME_MAX, "backend %s %s", d->backend.service,
			 model_backend_addr_text(&d->backend.addr, d->backend.port, ip));
		break;
	default:
		snprintf(buf, MODEL_DECLARED_NAME_MAX, "filter %s %s",
			 d->filter.service[0] ? d->filter.service : "*",
			 ip_prefix_text(&d->filter.prefix, ip));
	}
	return buf;
}

static bool set(struct model_line *l, const char *key, const char *value)
{
	snprintf(l->key, sizeof(l->key), "%s", key);
	snprintf(l->value, sizeof(l->value), "%s", value);
	return true;
}

/* Addresses, ports, edges, policies. */
static bool next_of_service(const struct model_service *s, size_t *cursor, struct model_line *l)
{
	size_t edges = s->vip_count + s->port_count, first = edges + s->edge_count, at = *cursor;
	struct model_policy_item item;
	char text[IP_TEXT_MAX];

	if (at < s->vip_count) {
		++*cursor;
		return set(l, "vip", model_vip_text(&s->vip[at], text));
	}
	if (at < edges) {
		++*cursor;
		return set(l, "port", model_mapping_text(&s->port[at - s->vip_count], text));
	}
	if (at < first) {
		++*cursor;
		return set(l, "edge", s->edge[at - edges]);
	}
	at -= first;
	while (model_policy_next(s, &at, &item)) {
		*cursor = first + at;
		if (!strcmp(item.name, "hash") && s->hash == DP_HASH_5TUPLE)
			continue;
		snprintf(text, sizeof(text), "%u", item.number);
		return set(l, item.name, item.word ? item.word : text);
	}
	return false;
}

static bool next_of_backend(const struct model_backend *b, size_t *cursor, struct model_line *l)
{
	while (model_settings[*cursor].key) {
		const struct model_setting *s = &model_settings[(*cursor)++];

		if (model_setting_text(b, s, l->value)) {
			snprintf(l->key, sizeof(l->key), "%s", s->key);
			return true;
		}
	}
	return false;
}

static bool next_of_filter(const struct model_filter *f, size_t *cursor, struct model_line *l)
{
	char text[IP_TEXT_MAX];

	switch ((*cursor)++) {
	case 0:
		return set(l, f->verb == DP_FILTER_DENY ? "deny" : "allow",
			   ip_prefix_text(&f->prefix, text));
	case 1:
		return f->why[0] && set(l, "why", f->why);
	}
	return false;
}

bool model_declared_next(const struct model_declared *d, size_t *cursor,
			 struct model_line *ret_line)
{
	switch (d->kind) {
	case MODEL_KIND_SERVICE:
		return next_of_service(&d->service, cursor, ret_line);
	case MODEL_KIND_BACKEND:
		return next_of_backend(&d->backend, cursor, ret_line);
	}
	return next_of_filter(&d->filter, cursor, ret_line);
}

bool model_declared_has(const struct model_declared *d, const struct model_line *line)
{
	struct model_line l;
	size_t cursor = 0;

	while (model_declared_next(d, &cursor, &l))
		if (!strcmp(l.key, line->key) && !strcmp(l.value, line->value))
			return true;
	return false;
}

static bool has_all(const struct model_declared *d, const struct model_declared *of)
{
	struct model_line l;
	size_t cursor = 0;

	while (model_declared_next(of, &cursor, &l))
		if (!model_declared_has(d, &l))
			return false;
	return true;
}

/* Neither has a line twice. */
bool model_declared_same(const struct model_declared *a, const struct model_declared *b)
{
	return a->kind == b->kind && has_all(a, b) && has_all(b, a);
}
