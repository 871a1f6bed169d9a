/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/rpc/json.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define KEY_MAX 512

static json_t *text_to_json(const char *p, size_t len)
{
	json_t *j = json_stringn(p, len);
	char *copy;

	if (j)
		return j;
	/* Not UTF-8: JSON can't hold it, but it can hold that there was something. */
	copy = malloc(len + 1);
	if (!copy)
		return NULL;
	for (size_t i = 0; i < len; i++)
		copy[i] = (unsigned char)p[i] < 0x80 ? p[i] : '?';
	j = json_stringn(copy, len);
	free(copy);
	return j;
}

json_t *ctl_text_json(const char *text)
{
	return text_to_json(text, strlen(text));
}

static json_t *bytes_to_json(const char *p, size_t len)
{
	char *hex = malloc(2 * len + 1);
	json_t *j;

	if (!hex)
		return NULL;
	for (size_t i = 0; i < len; i++)
		snprintf(hex + 2 * i, 3, "%02x", (unsigned char)p[i]);
	j = json_stringn(hex, 2 * len);
	free(hex);
	return j;
}

/* ASCII, cut at KEY_MAX; what is no text has no name. */
static void key_text(const msgpack_object *o, char key[KEY_MAX])
{
	size_t len = o->type == MSGPACK_OBJECT_STR ? o->via.str.size : 0;

	snprintf(key, KEY_MAX, "%.*s", (int)(len < KEY_MAX ? len : KEY_MAX - 1),
		 len ? o->via.str.ptr : "");
	for (char *c = key; *c; c++)
		if ((unsigned char)*c >= 0x80)
			*c = '?';
}

static json_t *map_to_json(const msgpack_object_map *m)
{
	json_t *j = json_object();
	char key[KEY_MAX];

	for (uint32_t i = 0; j && i < m->size; i++) {
		key_text(&m->ptr[i].key, key);
		if (json_object_set_new(j, key, ctl_to_json(&m->ptr[i].val))) {
			json_decref(j);
			j = NULL;
		}
	}
	return j;
}

static json_t *array_to_json(const msgpack_object_array *a)
{
	json_t *j = json_array();

	for (uint32_t i = 0; j && i < a->size; i++) {
		if (json_array_append_new(j, ctl_to_json(&a->ptr[i]))) {
			json_decref(j);
			j = NULL;
		}
	}
	return j;
}

/* Nested at most MP_DEPTH_MAX deep: ctl_call() has checked that. */
json_t *ctl_to_json(const msgpack_object *o)
{
	switch (o->type) {
	case MSGPACK_OBJECT_NIL:
		return json_null();
	case MSGPACK_OBJECT_BOOLEAN:
		return json_boolean(o->via.boolean);
	case MSGPACK_OBJECT_POSITIVE_INTEGER:
		return o->via.u64 <= INT64_MAX ? json_integer((json_int_t)o->via.u64)
					       : json_real((double)o->via.u64);
	case MSGPACK_OBJECT_NEGATIVE_INTEGER:
		return json_integer(o->via.i64);
	case MSGPACK_OBJECT_FLOAT32:
	case MSGPACK_OBJECT_FLOAT64:
		return json_real(o->via.f64) ?: json_null(); /* not a number: JSON has none */
	case MSGPACK_OBJECT_STR:
		return text_to_json(o->via.str.ptr, o->via.str.size);
	case MSGPACK_OBJECT_BIN:
		return bytes_to_json(o->via.bin.ptr, o->via.bin.size);
	case MSGPACK_OBJECT_EXT:
		return bytes_to_json(o->via.ext.ptr, o->via.ext.size);
	case MSGPACK_OBJECT_ARRAY:
		return array_to_json(&o->via.array);
	case MSGPACK_OBJECT_MAP:
		return map_to_json(&o->via.map);
	}
	return json_null();
}

const char *ctl_text_of(const json_t *object, const char *key)
{
	const char *text = json_string_value(json_object_get(object, key));

	return text ? text : "";
}
