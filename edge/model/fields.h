/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/model/fields.h - reading the map of a record value by a table of its fields, and packing one; shared by edge/model/ and
 * others that read parts of values.
 *
 *   const struct model_field fields[] = {MODEL_TEXT("n", s.name, MODEL_REQUIRED), MODEL_UINT("w", s.weight, 1000), {0}};
 *   if (model_decode(buf, len, fields)) return -EBADMSG;
 *
 * Keys are text; a key that comes twice is refused, known or not. Pairs <= MODEL_MAP_PAIRS_MAX.
 */
#ifndef EDGE_MODEL_FIELDS_H
#define EDGE_MODEL_FIELDS_H

#include <msgpack.h>

#include "edge/model/model.h"
#include "gossip/base/mp.h"

#define MODEL_MAP_PAIRS_MAX 64

struct model_field {
	const char *key; /* NULL ends the table */
	enum {
		FIELD_UINT,
		FIELD_BOOL,
		FIELD_TEXT,
		FIELD_FREE_TEXT,
		FIELD_BYTES,
		FIELD_ADDR,
		FIELD_OTHER
	} type;
	void *to;
	size_t size; /* of *to */
	uint64_t max;
	int (*read)(struct mp_reader *r, void *to);
	bool is_required;
	bool *seen; /* set if the key is there; may be NULL */
};
/* Each takes the key and the variable to fill. Further arguments set more members, such as MODEL_REQUIRED or .seen. */
#define MODEL_FIELD(key, type, var, ...)                                                           \
	{                                                                                          \
		key, type, &(var), .size = sizeof(var), __VA_ARGS__                                \
	}
#define MODEL_UINT(key, var, ...) MODEL_FIELD(key, FIELD_UINT, var, .max = __VA_ARGS__)
#define MODEL_BOOL(key, ...) MODEL_FIELD(key, FIELD_BOOL, __VA_ARGS__)
#define MODEL_TEXT(key, ...) MODEL_FIELD(key, FIELD_TEXT, __VA_ARGS__)
#define MODEL_FREE_TEXT(key, ...) MODEL_FIELD(key, FIELD_FREE_TEXT, __VA_ARGS__)
#define MODEL_BYTES(key, ...) MODEL_FIELD(key, FIELD_BYTES, __VA_ARGS__)
#define MODEL_ADDR(key, ...) MODEL_FIELD(key, FIELD_ADDR, __VA_ARGS__)
#define MODEL_OTHER(key, var, ...) MODEL_FIELD(key, FIELD_OTHER, var, .read = __VA_ARGS__)
#define MODEL_REQUIRED .is_required = true

/* Reads a map, and skips the keys that the table lacks. 0 | -EBADMSG | the error of a field's read() */
int model_read_fields(struct mp_reader *r, const struct model_field *fields);
/* Likewise, for a map that fills the buffer. */
int model_decode(const uint8_t *buf, size_t len, const struct model_field *fields);

/* For maps whose keys no such table lists. */
struct model_map {
	struct mp_reader *r;
	size_t pair_count, next;
	struct model_map_key {
		const char *text;
		size_t len;
	} key[MODEL_MAP_PAIRS_MAX]; /* key[next - 1] is the one at hand */
};

int model_map_open(struct model_map *m, struct mp_reader *r);
int model_map_next(
	struct model_map *m); /* 1 = a key, its value comes next in r; 0 = end | -EBADMSG */

int model_read_u16(struct mp_reader *r, uint64_t max, uint16_t *ret_value);
int model_read_u32(struct mp_reader *r, uint64_t max, uint32_t *ret_value);
int model_read_u8(struct mp_reader *r, uint64_t max, uint8_t *ret_value);
int model_read_addr(struct mp_reader *r,
		    struct ip_addr *ret_addr); /* 4 or 16 bytes; 16 is never IPv4 */
int model_read_free_text(struct mp_reader *r, char *ret_text, size_t cap); /* printable UTF-8 */

struct model_packer {
	msgpack_packer pk;
	struct mp_buf buf;
};
void model_pack_begin(struct model_packer *p, uint8_t *buf, size_t cap, size_t pairs);
int model_pack_end(const struct model_packer *p); /* length | -EMSGSIZE */
void model_pack_text(struct model_packer *p, const char *text);
void model_pack_free_text(struct model_packer *p, const char *text, size_t cap);
void model_pack_bin(struct model_packer *p, const uint8_t *data, size_t len);
void model_pack_addr(struct model_packer *p, const struct ip_addr *a);
void model_pack_key_text(struct model_packer *p, const char *key, const char *text);
void model_pack_key_free_text(struct model_packer *p, const char *key, const char *text,
			      size_t cap);
void model_pack_key_bin(struct model_packer *p, const char *key, const uint8_t *data, size_t len);
void model_pack_key_addr(struct model_packer *p, const char *key, const struct ip_addr *a);
void model_pack_key_bool(struct model_packer *p, const char *key, bool value);
void model_pack_key_array(struct model_packer *p, const char *key, size_t count);
void model_pack_key_uint(struct model_packer *p, const char *key, uint64_t value);

int model_node_rules(const struct model_node *n); /* 0 | -EBADMSG */
int model_backend_rules(const struct model_backend *b);
void model_port_map_pack(msgpack_packer *pk, const struct model_port_map *m);
int model_port_map_read(struct mp_reader *r, void *map); /* into a zeroed struct model_port_map */

/* edge/model/prefixes.c */
int model_prefix_rules(const struct ip_prefix *p);	      /* 0 | -EBADMSG */
int model_prefixes_rules(const struct model_prefixes *l);     /* likewise */
int model_prefixes_read(struct mp_reader *r, void *ret_list); /* a struct model_prefixes */
void model_prefixes_pack(struct model_packer *p, const struct model_prefixes *l);

/* edge/model/share.c */
int model_share_rules(const struct model_share *sh);	    /* 0 | -EBADMSG */
int model_share_read(struct mp_reader *r, void *ret_share); /* likewise */
void model_share_pack(struct model_packer *p, const struct model_share *sh);

/* edge/model/policy.c: the map of a service's policies; unknown ones are skipped */
bool model_policy_is_default(const struct model_policy *p);
int model_policy_read(struct mp_reader *r, void *ret_policy); /* 0 | -EBADMSG */
void model_policy_pack(struct model_packer *p, const struct model_policy *policy);
int model_policy_rules(const struct model_policy *p); /* 0 | -EBADMSG */

/* edge/model/check_spec.c */
int model_check_rules(const struct model_check *c); /* 0 | -EBADMSG */
int model_check_read(struct mp_reader *r, void *ret_check);
void model_check_pack(struct model_packer *p, const struct model_check *c);

#endif
