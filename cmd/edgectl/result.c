/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include <stdio.h>
#include <string.h>

#include "cmd/rpc/wire.h"
#include "cmd/edgectl/edgectl.h"
#include "edge/base/duration.h"

const msgpack_object *ectl_get(const msgpack_object *map, const char *key)
{
	size_t len = strlen(key);

	if (!map || map->type != MSGPACK_OBJECT_MAP)
		return NULL;
	for (uint32_t i = 0; i < map->via.map.size; i++) {
		const msgpack_object_kv *kv = &map->via.map.ptr[i];

		if (kv->key.type == MSGPACK_OBJECT_STR && kv->key.via.str.size == len &&
		    memcmp(kv->key.via.str.ptr, key, len) == 0)
			return &kv->val;
	}
	return NULL;
}

static const char *text_of(const msgpack_object *o)
{
	return o && o->type == MSGPACK_OBJECT_STR && o->via.str.size ? o->via.str.ptr : "";
}

const char *ectl_str(const msgpack_object *map, const char *key)
{
	return text_of(ectl_get(map, key));
}

const char *ectl_text(const msgpack_object *map, const char *key, char buf[ECTL_TEXT_MAX])
{
	snprintf(buf, ECTL_TEXT_MAX, "%s", ectl_str(map, key));
	return buf;
}

unsigned long long ectl_uint(const msgpack_object *map, const char *key)
{
	const msgpack_object *o = ectl_get(map, key);

	return o && o->type == MSGPACK_OBJECT_POSITIVE_INTEGER ? o->via.u64 : 0;
}

bool ectl_has(const msgpack_object *map, const char *key)
{
	const msgpack_object *o = ectl_get(map, key);

	return o && o->type != MSGPACK_OBJECT_NIL;
}

bool ectl_bool(const msgpack_object *map, const char *key)
{
	const msgpack_object *o = ectl_get(map, key);

	return o && o->type == MSGPACK_OBJECT_BOOLEAN && o->via.boolean;
}

size_t ectl_count(const msgpack_object *map, const char *key)
{
	const msgpack_object *o = ectl_get(map, key);

	return o && o->type == MSGPACK_OBJECT_ARRAY ? o->via.array.size : 0;
}

const msgpack_object *ectl_at(const msgpack_object *map, const char *key, size_t i)
{
	return i < ectl_count(map, key) ? &ectl_get(map, key)->via.array.ptr[i] : NULL;
}

const char *ectl_join(const msgpack_object *map, const char *key, char buf[ECTL_TEXT_MAX])
{
	size_t len = 0;

	buf[0] = 0;
	for (size_t i = 0; i < ectl_count(map, key) && len < ECTL_TEXT_MAX; i++)
		len += (size_t)snprintf(buf + len, ECTL_TEXT_MAX - len, "%s%s", i ? ", " : "",
					text_of(ectl_at(map, key, i)));
	return buf;
}

void ectl_lines(const msgpack_object *map, const char *key, const char *prefix)
{
	for (size_t i = 0; i < ectl_count(map, key); i++)
		ectl_line("%s%s", prefix, text_of(ectl_at(map, key, i)));
}

const char *ectl_span(const msgpack_object *map, const char *key, char buf[32])
{
	char span[24];

	snprintf(buf, 32, "%s",
		 ectl_has(map, key) ? duration_rounded_text(ectl_uint(map, key), span) : "-");
	return buf;
}

const char *ectl_ago(const msgpack_object *map, const char *key, char buf[32])
{
	char span[24];

	if (ectl_has(map, key))
		snprintf(buf, 32, "%s ago", duration_rounded_text(ectl_uint(map, key), span));
	else
		snprintf(buf, 32, "-");
	return buf;
}

const char *ectl_flows(const msgpack_object *map, char buf[ECTL_TEXT_MAX])
{
	unsigned long long all = ectl_uint(map, "flows");

	if (all)
		snprintf(buf, ECTL_TEXT_MAX, "%llu (%llu TCP, %llu UDP)", all,
			 ectl_uint(map, "tcp_flows"), ectl_uint(map, "udp_flows"));
	else
		snprintf(buf, ECTL_TEXT_MAX, "%s", ectl_has(map, "flows") ? "0" : "unknown");
	return buf;
}

bool ectl_is_wide;

const char *ectl_policy(const msgpack_object *service, char buf[ECTL_TEXT_MAX])
{
	const msgpack_object *p = ectl_get(service, "policy");
	char value[64];
	size_t len = 0;

	buf[0] = 0;
	for (uint32_t i = 0;
	     p && p->type == MSGPACK_OBJECT_MAP && i < p->via.map.size && len < ECTL_TEXT_MAX;
	     i++) {
		const msgpack_object_kv *kv = &p->via.map.ptr[i];

		snprintf(value, sizeof(value), "%s", text_of(&kv->val));
		if (kv->val.type == MSGPACK_OBJECT_POSITIVE_INTEGER)
			snprintf(value, sizeof(value), "%llu", (unsigned long long)kv->val.via.u64);
		len += (size_t)snprintf(buf + len, ECTL_TEXT_MAX - len, "%s%s=%s", i ? " " : "",
					text_of(&kv->key), value);
	}
	return buf;
}

/* "backend NODE/SERVICE/ADDR:PORT" */
static bool is_about(const char *what, const char *only)
{
	const char *name = strchr(what, ' ');

	return !only || !strcmp(name ? name + 1 : what, only);
}

void ectl_show_drains(const msgpack_object *r, const char *only)
{
	for (size_t i = 0; i < ectl_count(r, "drains"); i++) {
		const msgpack_object *d = ectl_at(r, "drains", i);
		char what[ECTL_TEXT_MAX], by[ECTL_TEXT_MAX], why[ECTL_TEXT_MAX], left[32];

		if (!is_about(ectl_text(d, "what", what), only))
			continue;
		ectl_text(d, "by", by);
		ectl_text(d, "why", why);
		ectl_line("drained: %s%s%s%s%s, %s%s%s%s", ectl_str(d, "drained_part"),
			  ectl_has(d, "drained_part") ? " of " : "", what, by[0] ? " by " : "", by,
			  ectl_has(d, "left_ms") ? "expires in " : "until it is undrained",
			  ectl_has(d, "left_ms") ? ectl_span(d, "left_ms", left) : "",
			  why[0] ? ": " : "", why);
	}
}

void ectl_warn_unheard(const msgpack_object *r)
{
	size_t count = ectl_count(r, "unheard");
	char names[ECTL_TEXT_MAX];

	if (count)
		ectl_error_line("edgectl: warning: the state of %zu unheard node%s is unknown: %s",
				count, ectl_plural(count), ectl_join(r, "unheard", names));
}

const char *ectl_node_state(const msgpack_object *node, char text[ECTL_TEXT_MAX])
{
	/* Gossip needs the tunnel, so it cannot tell whether such a node's edged runs. */
	if (!strcmp(ectl_text(node, "state", text), "headless") && ectl_bool(node, "is_site_only"))
		return "site-only";
	return text;
}

const char *ectl_problem(const msgpack_object *status, size_t i, char text[ECTL_TEXT_MAX],
			 char fix[ECTL_TEXT_MAX])
{
	const msgpack_object *o;

	if (i < ectl_count(status, "problem_list")) {
		o = ectl_at(status, "problem_list", i);
		ectl_text(o, "fix", fix);
		return ectl_text(o, "text", text);
	}
	/* An older edged sends only texts. */
	text[0] = fix[0] = 0;
	o = i < ectl_count(status, "problems") ? ectl_at(status, "problems", i) : NULL;
	if (o && o->type == MSGPACK_OBJECT_STR)
		snprintf(text, ECTL_TEXT_MAX, "%.*s", (int)o->via.str.size, o->via.str.ptr);
	return text;
}

void ectl_show_text(const msgpack_object *r)
{
	ectl_line("%s", ectl_str(r, "text"));
	ectl_warn_unheard(r);
}
