/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Values of backend, health, override, seed and filter records; the table of keys is in edge/model/model.c. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "edge/model/fields.h"
#include "edge/model/ports.h"
#include "edge/model/settings.h"
#include "gossip/base/hash.h"

#define TOKEN_MAX 0xffffffu

struct model_brief model_brief_of(const struct model_backend *b)
{
	struct model_brief brief = {.addr = b->addr,
				    .port = b->port,
				    .weight = b->weight,
				    .ports = b->ports,
				    .block = b->block,
				    .is_outbound = b->is_outbound,
				    .token = b->token,
				    .intake = b->intake,
				    .quic_id = b->quic_id,
				    .is_portless = b->is_portless,
				    .is_draining = b->is_draining,
				    .is_checked = b->check.kind != MODEL_CHECK_NONE};

	memcpy(brief.service, b->service, sizeof(brief.service));
	return brief;
}

int model_backend_key(const struct model_backend *b, char buf[MODEL_KEY_MAX])
{
	char addr[IP_TEXT_MAX];

	snprintf(buf, MODEL_KEY_MAX, "%.31s/%s", b->service, ip_port_text(&b->addr, b->port, addr));
	return 0;
}

int model_backend_key_parse(const char *key, struct model_backend *ret_backend)
{
	const char *slash = strchr(key, '/');
	char name[MODEL_NAME_MAX] = "";
	struct ip_addr addr;
	uint16_t port;

	if (!slash || (size_t)(slash - key) >= sizeof(name))
		return -EINVAL;
	memcpy(name, key, (size_t)(slash - key));
	if (model_name_check(name) || ip_parse_addr_port(slash + 1, &addr, &port))
		return -EINVAL;
	memcpy(ret_backend->service, name, sizeof(name));
	ret_backend->addr = addr;
	ret_backend->port = port;
	return 0;
}

struct ip_port_range model_block(uint32_t number)
{
	uint16_t lo = (uint16_t)(number * MODEL_BLOCK_PORTS);

	return (struct ip_port_range){lo, lo ? (uint16_t)(lo + MODEL_BLOCK_PORTS - 1) : 0};
}

int model_backend_rules(const struct model_backend *b)
{
	if (model_name_check(b->service) || !ip_is_unicast(&b->addr) || b->port == 0 ||
	    b->weight == 0 || b->weight > MODEL_WEIGHT_MAX || b->token > TOKEN_MAX ||
	    (b->ports.lo == 0) != (b->ports.hi == 0) || b->ports.lo > b->ports.hi)
		return -EBADMSG;
	for (const struct model_setting *s = model_settings; s->key; s++)
		if (s->record && model_setting_get(b, s) > s->max)
			return -EBADMSG;
	return model_check_rules(&b->check);
}

static void pack_container(struct model_packer *p, const struct model_container *c)
{
	model_pack_text(p, "ct");
	msgpack_pack_map(&p->pk, 4);
	model_pack_key_free_text(p, "n", c->name, sizeof(c->name));
	model_pack_key_uint(p, "e", c->engine);
	model_pack_key_uint(p, "h", c->health);
	model_pack_key_bool(p, "s", c->is_stopping);
}

static int read_container(struct mp_reader *r, void *ret_container)
{
	struct model_container c = {0};
	const struct model_field fields[] = {
		MODEL_FREE_TEXT("n", c.name),
		MODEL_UINT("e", c.engine, UINT32_MAX),
		MODEL_UINT("h", c.health, UINT8_MAX),
		MODEL_BOOL("s", c.is_stopping),
		{0},
	};

	if (model_read_fields(r, fields))
		return -EBADMSG;
	if (c.engine)
		*(struct model_container *)ret_container = c;
	return 0;
}

void model_port_map_pack(msgpack_packer *pk, const struct model_port_map *m)
{
	size_t count = 0;

	while (count < MODEL_PORTS_MAX && m->pair[count].from)
		count++;
	msgpack_pack_array(pk, 2 * count);
	for (size_t i = 0; i < count; i++) {
		msgpack_pack_uint32(pk, (uint32_t)m->pair[i].l4_proto << 16 | m->pair[i].from);
		msgpack_pack_uint16(pk, m->pair[i].to);
	}
}

int model_port_map_read(struct mp_reader *r, void *map)
{
	struct model_port_map *m = map;
	size_t count;

	if (mp_read_array(r, 2 * (size_t)MODEL_PORTS_MAX, &count) || count % 2)
		return -EBADMSG;
	for (struct model_port_pair *p = m->pair; p < m->pair + count / 2; p++) {
		uint32_t from;

		if (model_read_u32(r, 0xffffff, &from) || model_read_u16(r, UINT16_MAX, &p->to))
			return -EBADMSG;
		p->from = (uint16_t)from;
		p->l4_proto = (uint16_t)(from >> 16);
		if (!p->from || !p->to || !p->l4_proto != !m->pair->l4_proto)
			return -EBADMSG;
	}
	return 0;
}

/* An older release keeps unknown keys when it changes the check, so the record says which check was inherited. */
static uint32_t check_hash(const struct model_check *c)
{
	char text[MODEL_CHECK_TEXT_MAX];

	model_check_text(c, text);
	return hash32(text, strlen(text));
}

int model_backend_encode(const struct model_backend *b, uint8_t *buf, size_t cap)
{
	struct model_packer p;
	bool has_node_ports = model_is_node_port(&b->port_map);
	size_t plain_count = 0;

	if (model_backend_rules(b))
		return -EBADMSG;
	for (const struct model_setting *s = model_settings; s->key; s++)
		plain_count += s->record && model_setting_get(b, s);
	model_pack_begin(&p, buf, cap,
			 7u + (b->quic_id != 0) + 2u * (b->ports.lo != 0) + (b->watch[0] != 0) +
				 b->is_from_file + b->follows_host + (b->container.engine != 0) +
				 b->is_any_container + b->is_portless + (b->weight_order != 0) +
				 (b->label_weight != 0) + b->is_outbound +
				 2u * (b->container_id != 0) + 2u * (b->proxy[0] != 0) +
				 has_node_ports + b->intake.is_terminating + b->intake.is_standby +
				 b->inherits_check + b->declines_check + plain_count);
	model_pack_key_text(&p, "s", b->service);
	model_pack_key_addr(&p, "a", &b->addr);
	model_pack_key_uint(&p, "p", b->port);
	model_pack_key_uint(&p, "w", b->weight);
	model_pack_key_uint(&p, "t", b->token);
	if (b->ports.lo) {
		model_pack_key_uint(&p, "l", b->ports.lo);
		model_pack_key_uint(&p, "h", b->ports.hi);
	}
	if (b->is_portless) {
		model_pack_text(&p, "m");
		model_port_map_pack(&p.pk,
				    has_node_ports ? &(struct model_port_map){0} : &b->port_map);
	}
	if (has_node_ports) { /* an older release would refuse them under "m" */
		model_pack_text(&p, "np");
		model_port_map_pack(&p.pk, &b->port_map);
	}
	if (b->intake.is_terminating)
		model_pack_key_bool(&p, "tm", true);
	if (b->weight_order)
		model_pack_key_uint(&p, "wo", b->weight_order);
	if (b->quic_id)
		model_pack_key_uint(&p, "q", b->quic_id);
	if (b->watch[0])
		model_pack_key_free_text(&p, "o", b->watch, sizeof(b->watch));
	if (b->proxy[0]) {
		model_pack_key_free_text(&p, "px", b->proxy, sizeof(b->proxy));
		model_pack_key_bool(&p, "pp", b->has_proxy_protocol);
	}
	if (b->is_from_file)
		model_pack_key_bool(&p, "f", true);
	if (b->label_weight)
		model_pack_key_uint(&p, "lw", b->label_weight);
	if (b->follows_host)
		model_pack_key_bool(&p, "fh", true);
	if (b->is_any_container)
		model_pack_key_bool(&p, "ca", true);
	if (b->is_outbound)
		model_pack_key_uint(&p, "ob", b->block.lo / MODEL_BLOCK_PORTS);
	if (b->container_id) {
		model_pack_key_uint(&p, "ci", b->container_id);
		model_pack_key_uint(&p, "cs", b->container_start_ticks);
	}
	if (b->container.engine)
		pack_container(&p, &b->container);
	for (const struct model_setting *s = model_settings; s->key; s++)
		if (s->record && model_setting_get(b, s))
			model_pack_key_uint(&p, s->record, model_setting_get(b, s));
	/* An older node reads a standby as draining: it sends no new flows, but finds the open ones. */
	if (b->intake.is_standby)
		model_pack_key_bool(&p, "sb", !b->is_draining);
	model_pack_key_bool(&p, "d", b->is_draining || b->intake.is_standby);
	if (b->inherits_check)
		model_pack_key_uint(&p, "ih", check_hash(&b->check));
	if (b->declines_check)
		model_pack_key_bool(&p, "nc", true);
	model_pack_text(&p, "c");
	model_check_pack(&p, &b->check);
	return model_pack_end(&p);
}

#define PLAIN_FIELD(b, key, param, kind, field, most, record, ...)                                 \
	MODEL_UINT(record, (b).field, most),

int model_backend_decode(const uint8_t *buf, size_t len, struct model_backend *ret_backend)
{
	struct model_backend b = model_backend_default();
	uint32_t inherited = 0;
	uint8_t block = 0;
	bool is_ready_standby = false;
	const struct model_field fields[] = {
		MODEL_TEXT("s", b.service, MODEL_REQUIRED),
		MODEL_ADDR("a", b.addr, MODEL_REQUIRED),
		MODEL_UINT("p", b.port, UINT16_MAX, MODEL_REQUIRED),
		MODEL_UINT("w", b.weight, MODEL_WEIGHT_MAX),
		MODEL_UINT("t", b.token, TOKEN_MAX, MODEL_REQUIRED),
		MODEL_UINT("l", b.ports.lo, UINT16_MAX),
		MODEL_UINT("h", b.ports.hi, UINT16_MAX),
		MODEL_OTHER("m", b.port_map, model_port_map_read, .seen = &b.is_portless),
		MODEL_OTHER("np", b.port_map, model_port_map_read),
		MODEL_BOOL("tm", b.intake.is_terminating),
		MODEL_UINT("wo", b.weight_order, UINT32_MAX),
		MODEL_UINT("q", b.quic_id, UINT32_MAX),
		MODEL_FREE_TEXT("o", b.watch),
		MODEL_FREE_TEXT("px", b.proxy),
		MODEL_BOOL("pp", b.has_proxy_protocol),
		MODEL_BOOL("d", b.is_draining),
		MODEL_BOOL("sb", is_ready_standby, .seen = &b.intake.is_standby),
		MODEL_BOOL("f", b.is_from_file),
		MODEL_UINT("lw", b.label_weight, MODEL_WEIGHT_MAX),
		MODEL_BOOL("fh", b.follows_host),
		MODEL_BOOL("ca", b.is_any_container),
		MODEL_UINT("ob", block, MODEL_BLOCKS - 1, .seen = &b.is_outbound),
		MODEL_UINT("ci", b.container_id, UINT64_MAX),
		MODEL_UINT("cs", b.container_start_ticks, UINT64_MAX),
		MODEL_OTHER("ct", b.container, read_container),
		MODEL_UINT("ih", inherited, UINT32_MAX, .seen = &b.inherits_check),
		MODEL_BOOL("nc", b.declines_check),
		MODEL_OTHER("c", b.check, model_check_read),
		PLAIN_SETTINGS(PLAIN_FIELD, b){0},
	};

	if (model_decode(buf, len, fields) || model_backend_rules(&b))
		return -EBADMSG;
	b.block = model_block(block);
	b.is_draining &= !is_ready_standby;
	b.inherits_check = b.inherits_check && inherited == check_hash(&b.check);
	b.declines_check &= b.check.kind == MODEL_CHECK_NONE;
	*ret_backend = b;
	return 0;
}

bool model_health_is_good(bool is_checked, enum model_health_state state)
{
	return state == MODEL_HEALTH_PASSING || (!is_checked && state == MODEL_HEALTH_UNKNOWN);
}

int model_health_encode(const struct model_health *h, uint8_t *buf, size_t cap)
{
	struct model_packer p;

	if (h->state > MODEL_HEALTH_FAILING || h->cause >= MODEL_CAUSES || h->share_pct > 100 ||
	    h->was >= MODEL_WAS_COUNT)
		return -EBADMSG;
	model_pack_begin(&p, buf, cap,
			 3u + (h->cause != 0) + h->is_warning + h->is_exact + (h->share_pct != 0) +
				 (h->was != 0) + 2u * (h->fault != 0) +
				 model_comparison_key_count(&h->comparison) +
				 model_load_is_set(&h->load));
	model_pack_key_uint(&p, "s", h->state);
	model_pack_key_free_text(&p, "w", h->why, sizeof(h->why));
	model_pack_key_uint(&p, "t", h->changed_unix_ms);
	if (h->cause)
		model_pack_key_uint(&p, "c", h->cause);
	if (h->is_warning)
		model_pack_key_bool(&p, "g", true);
	if (h->is_exact)
		model_pack_key_bool(&p, "e", true);
	if (h->share_pct)
		model_pack_key_uint(&p, "p", h->share_pct);
	if (h->was)
		model_pack_key_uint(&p, "b", h->was);
	if (h->fault) {
		model_pack_key_uint(&p, "f", h->fault);
		model_pack_key_uint(&p, "i", h->fault_port_idx);
	}
	model_comparison_pack(&p, &h->comparison);
	model_load_pack(&p, &h->load);
	return model_pack_end(&p);
}

int model_health_decode(const uint8_t *buf, size_t len, struct model_health *ret_health)
{
	struct model_health h = {0};
	const struct model_field fields[] = {
		MODEL_UINT("s", h.state, MODEL_HEALTH_FAILING, MODEL_REQUIRED),
		MODEL_FREE_TEXT("w", h.why),
		MODEL_UINT("t", h.changed_unix_ms, UINT64_MAX),
		MODEL_UINT("c", h.cause, UINT8_MAX),
		MODEL_BOOL("g", h.is_warning),
		MODEL_BOOL("e", h.is_exact),
		MODEL_UINT("p", h.share_pct, 100),
		MODEL_UINT("b", h.was, UINT8_MAX),
		MODEL_UINT("f", h.fault, UINT8_MAX),
		MODEL_UINT("i", h.fault_port_idx, UINT8_MAX),
		MODEL_COMPARISON_FIELDS(h.comparison),
		MODEL_OTHER("ld", h.load, model_load_read),
		{0},
	};

	if (model_decode(buf, len, fields))
		return -EBADMSG;
	if (h.cause >= MODEL_CAUSES) /* a later version's */
		h.cause = MODEL_CAUSE_CHECK;
	if (h.was >= MODEL_WAS_COUNT) /* likewise */
		h.was = MODEL_WAS_SAME;
	if (!h.fault)
		h.fault_port_idx = 0;
	*ret_health = h;
	return 0;
}

bool model_override_drains_edge(const struct model_override *o)
{
	return o->is_drained ? o->part != MODEL_DRAIN_BACKENDS : o->part == MODEL_DRAIN_EDGE;
}

int model_override_encode(const struct model_override *o, uint8_t *buf, size_t cap)
{
	struct model_packer p;

	model_pack_begin(&p, buf, cap, o->part ? 5 : 4);
	model_pack_key_bool(&p, "d", o->is_drained);
	if (o->part)
		model_pack_key_uint(&p, "p", o->part);
	model_pack_key_free_text(&p, "a", o->author, sizeof(o->author));
	model_pack_key_free_text(&p, "r", o->reason, sizeof(o->reason));
	model_pack_key_uint(&p, "x", o->expires_unix_s);
	return model_pack_end(&p);
}

int model_override_decode(const uint8_t *buf, size_t len, struct model_override *ret_override)
{
	struct model_override o = {0};
	const struct model_field fields[] = {
		MODEL_BOOL("d", o.is_drained, MODEL_REQUIRED),
		MODEL_UINT("p", o.part, UINT8_MAX),
		MODEL_FREE_TEXT("a", o.author),
		MODEL_FREE_TEXT("r", o.reason),
		MODEL_UINT("x", o.expires_unix_s, UINT64_MAX),
		{0},
	};

	if (model_decode(buf, len, fields))
		return -EBADMSG;
	*ret_override = o;
	return 0;
}

int model_countdown_encode(const struct model_countdown *c, uint8_t *buf, size_t cap)
{
	struct model_packer p;

	model_pack_begin(&p, buf, cap, 2);
	model_pack_key_uint(&p, "x", c->drain_id);
	model_pack_key_uint(&p, "l", c->left_ms);
	return model_pack_end(&p);
}

int model_countdown_decode(const uint8_t *buf, size_t len, struct model_countdown *ret_countdown)
{
	struct model_countdown c = {0};
	const struct model_field fields[] = {
		MODEL_UINT("x", c.drain_id, UINT64_MAX, MODEL_REQUIRED),
		MODEL_UINT("l", c.left_ms, UINT32_MAX, MODEL_REQUIRED),
		{0},
	};

	if (model_decode(buf, len, fields))
		return -EBADMSG;
	*ret_countdown = c;
	return 0;
}

int model_weight_order_encode(const struct model_weight_order *o, uint8_t *buf, size_t cap)
{
	struct model_packer p;

	model_pack_begin(&p, buf, cap, 3u + (o->seen_weight != 0) + (o->seen_change != 0));
	model_pack_key_uint(&p, "i", o->id);
	model_pack_key_uint(&p, "t", o->token);
	model_pack_key_uint(&p, "w", o->weight);
	if (o->seen_weight)
		model_pack_key_uint(&p, "s", o->seen_weight);
	if (o->seen_change)
		model_pack_key_uint(&p, "c", o->seen_change);
	return model_pack_end(&p);
}

int model_weight_order_decode(const uint8_t *buf, size_t len, struct model_weight_order *ret_order)
{
	struct model_weight_order o = {0};
	const struct model_field fields[] = {
		MODEL_UINT("i", o.id, UINT32_MAX, MODEL_REQUIRED),
		MODEL_UINT("t", o.token, TOKEN_MAX, MODEL_REQUIRED),
		MODEL_UINT("w", o.weight, MODEL_WEIGHT_MAX),
		MODEL_UINT("c", o.seen_change, UINT32_MAX),
		MODEL_UINT("s", o.seen_weight, MODEL_WEIGHT_MAX),
		{0},
	};

	if (model_decode(buf, len, fields) || !o.weight)
		return -EBADMSG;
	*ret_order = o;
	return 0;
}

int model_seed_encode(const struct model_seed *s, uint8_t *buf, size_t cap)
{
	struct model_packer p;

	model_pack_begin(&p, buf, cap, 1);
	model_pack_key_bin(&p, "k", s->key, sizeof(s->key));
	return model_pack_end(&p);
}

int model_seed_decode(const uint8_t *buf, size_t len, struct model_seed *ret_seed)
{
	struct model_seed s = {0};
	const struct model_field fields[] = {
		MODEL_BYTES("k", s.key, MODEL_REQUIRED),
		{0},
	};

	if (model_decode(buf, len, fields))
		return -EBADMSG;
	*ret_seed = s;
	return 0;
}
