/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Reading a summary that nobody vouches for: bounds before use, all or nothing. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "edge/base/array.h"
#include "edge/model/fields.h"
#include "edge/model/region_summary.h"
#include "edge/model/region_summary_bits.h"

/* The lists grow in proportion to what was read, never to what a header claims. */
struct reading {
	struct summary *summary;
	size_t node_room, way_room, service_room;
	bool has_nodes;
};

/* ---- nodes */

/* Nil stands for the list that was read last. */
static int read_vips(struct mp_reader *r, void *to)
{
	struct model_prefixes *last = to;

	return last->is_told && mp_peek(r) == MP_NIL ? mp_read_nil(r)
						     : model_prefixes_read(r, last);
}

static int read_bgp(struct mp_reader *r, void *to)
{
	struct summary_node *n = to;
	const uint8_t *value;

	if (mp_read_bin(r, RECORD_VALUE_MAX, &value, &n->bgp_bytes))
		return -EBADMSG;
	n->bgp = malloc(n->bgp_bytes + 1);
	if (n->bgp) /* otherwise its announcements are unknown */
		memcpy(n->bgp, value, n->bgp_bytes);
	return 0;
}

static int read_node(struct mp_reader *r, struct model_prefixes *last, struct summary_node *n)
{
	static const char any_region[] = "any";
	bool has_vips = false;
	uint8_t flags = 0;
	const struct model_field fields[] = {
		MODEL_BYTES("i", n->id.b, MODEL_REQUIRED),
		MODEL_TEXT("n", n->node.name, MODEL_REQUIRED),
		MODEL_ADDR("a", n->node.mesh_addr, MODEL_REQUIRED),
		MODEL_UINT("f", flags, UINT8_MAX, MODEL_REQUIRED),
		MODEL_UINT("e", n->node.ephemeral_s, UINT32_MAX),
		MODEL_BYTES("wk", n->node.wg_pub),
		MODEL_ADDR("wa", n->node.wg_addr),
		MODEL_UINT("wp", n->node.wg_port, UINT16_MAX),
		MODEL_OTHER("sh", n->node.share, model_share_read),
		MODEL_OTHER("bg", *n, read_bgp),
		MODEL_OTHER("vp", *last, read_vips, .seen = &has_vips),
		{0},
	};

	memset(n, 0, sizeof(*n));
	/* The rules want a region, which is not said. */
	memcpy(n->node.region, any_region, sizeof(any_region));
	if (model_read_fields(r, fields))
		return -EBADMSG;
	if (has_vips)
		n->node.vips = *last;
	n->node.is_edge = flags & SUMMARY_EDGE;
	n->node.is_worker = flags & SUMMARY_WORKER;
	n->node.has_forwarder = flags & SUMMARY_FORWARDER;
	n->node.knows_load = flags & SUMMARY_KNOWS_LOAD;
	n->node.knows_edges = flags & SUMMARY_KNOWS_EDGES;
	n->node.knows_shares = flags & SUMMARY_KNOWS_SHARES;
	if (model_node_rules(&n->node))
		return -EBADMSG;
	memset(n->node.region, 0, sizeof(n->node.region));
	return 0;
}

static int read_nodes(struct mp_reader *r, void *to)
{
	struct reading *reading = to;
	struct summary *s = reading->summary;
	struct model_prefixes last = {0};
	size_t count;

	if (mp_read_array(r, SUMMARY_NODES_MAX, &count))
		return -EBADMSG;
	for (size_t i = 0; i < count; i++) {
		if (!ARRAY_GROW(&s->node, s->node_count, &reading->node_room))
			return -ENOMEM;
		if (read_node(r, &last, &s->node[s->node_count++]) ||
		    (i && node_id_cmp(&s->node[i - 1].id, &s->node[i].id) >= 0))
			return -EBADMSG;
	}
	return 0;
}

/* ---- services and their ways */

void summary_backend(const struct summary *s, const struct summary_service *service,
		     const struct summary_way *way, struct model_backend *ret_backend)
{
	struct model_backend b = {.addr = way->addr,
				  .port = way->port,
				  .is_portless = way->is_portless,
				  .weight = way->weight,
				  .ports = way->ports,
				  .port_map = way->node_ports,
				  .token = way->token,
				  .intake.is_standby = way->is_standby,
				  .intake.is_terminating = way->is_terminating,
				  .quic_id = way->quic_id,
				  .is_draining = way->is_draining};

	(void)s;
	memcpy(b.service, service->name, sizeof(b.service));
	model_check_default(way->is_checked ? MODEL_CHECK_TCP : MODEL_CHECK_NONE, &b.check);
	*ret_backend = b;
}

static int read_comparison(struct mp_reader *r, void *to)
{
	struct model_comparison *c = to;
	const struct model_field fields[] = {MODEL_COMPARISON_FIELDS(*c), {0}};

	return model_read_fields(r, fields);
}

static int read_way(struct mp_reader *r, struct summary_way *w)
{
	uint8_t flags = 0;
	const struct model_field fields[] = {
		MODEL_UINT("n", w->node, SUMMARY_NODES_MAX, MODEL_REQUIRED),
		MODEL_ADDR("a", w->addr, MODEL_REQUIRED),
		MODEL_UINT("p", w->port, UINT16_MAX, MODEL_REQUIRED),
		MODEL_UINT("w", w->weight, MODEL_WEIGHT_MAX, MODEL_REQUIRED),
		MODEL_UINT("t", w->token, UINT32_MAX, MODEL_REQUIRED),
		MODEL_UINT("f", flags, UINT8_MAX, MODEL_REQUIRED),
		MODEL_UINT("l", w->ports.lo, UINT16_MAX),
		MODEL_UINT("h", w->ports.hi, UINT16_MAX),
		MODEL_UINT("q", w->quic_id, UINT32_MAX),
		MODEL_OTHER("np", w->node_ports, model_port_map_read),
		MODEL_OTHER("ld", w->load, model_load_read),
		MODEL_OTHER("c", w->comparison, read_comparison),
		{0},
	};

	memset(w, 0, sizeof(*w));
	if (model_read_fields(r, fields))
		return -EBADMSG;
	w->health = flags & SUMMARY_HEALTH;
	w->is_checked = flags & SUMMARY_CHECKED;
	w->is_portless = flags & SUMMARY_PORTLESS;
	w->is_draining = (flags & SUMMARY_DRAINING) && !(flags & SUMMARY_READY);
	w->is_standby = flags & SUMMARY_STANDBY;
	w->is_terminating = flags & SUMMARY_TERMINATING;
	return w->health > MODEL_HEALTH_FAILING ? -EBADMSG : 0;
}

static int cmp_way(const struct summary_way *a, const struct summary_way *b)
{
	int c;

	if (a->node != b->node)
		return a->node < b->node ? -1 : 1;
	c = memcmp(a->addr.b, b->addr.b, sizeof(a->addr.b));
	return c ? c : (int)a->port - (int)b->port;
}

/* The service's name may come behind them: their rules are looked at when it is whole. */
static int read_ways(struct mp_reader *r, void *to)
{
	struct reading *reading = to;
	struct summary *s = reading->summary;
	struct summary_service *v = &s->service[s->service_count]; /* being read */
	size_t count;

	if (mp_read_array(r, SUMMARY_WAYS_MAX, &count))
		return -EBADMSG;
	v->first = s->way_count;
	v->count = count;
	for (size_t i = 0; i < count; i++) {
		struct summary_way *w;

		if (!ARRAY_GROW(&s->way, s->way_count, &reading->way_room))
			return -ENOMEM;
		w = &s->way[s->way_count];
		if (read_way(r, w) || w->node >= s->node_count || (i && cmp_way(w - 1, w) >= 0))
			return -EBADMSG;
		s->way_count++;
	}
	return 0;
}

static int service_rules(const struct summary *s, const struct summary_service *v)
{
	struct model_backend b;

	if (model_name_check(v->name) || v->usable > v->known || v->count > v->backends)
		return -EBADMSG;
	for (size_t i = 0; i < v->count; i++) {
		summary_backend(s, v, &s->way[v->first + i], &b);
		if (model_backend_rules(&b))
			return -EBADMSG;
	}
	return 0;
}

static int read_service(struct mp_reader *r, struct reading *reading, struct summary_service *v)
{
	int rc;
	const struct model_field fields[] = {
		MODEL_TEXT("n", v->name, MODEL_REQUIRED),
		MODEL_UINT("u", v->usable, UINT32_MAX, MODEL_REQUIRED),
		MODEL_UINT("k", v->known, UINT32_MAX, MODEL_REQUIRED),
		MODEL_UINT("b", v->backends, UINT32_MAX, MODEL_REQUIRED),
		MODEL_OTHER("w", *reading, read_ways, MODEL_REQUIRED),
		{0},
	};

	memset(v, 0, sizeof(*v));
	rc = model_read_fields(r, fields);
	return rc ? rc : service_rules(reading->summary, v);
}

static int read_services(struct mp_reader *r, void *to)
{
	struct reading *reading = to;
	struct summary *s = reading->summary;
	size_t count;
	int rc;

	/* Ways name nodes: those come first. */
	if (!reading->has_nodes || mp_read_array(r, SUMMARY_SERVICES_MAX, &count))
		return -EBADMSG;
	for (size_t i = 0; i < count; i++) {
		if (!ARRAY_GROW(&s->service, s->service_count, &reading->service_room))
			return -ENOMEM;
		rc = read_service(r, reading, &s->service[i]);
		if (rc)
			return rc;
		if (i && strcmp(s->service[i - 1].name, s->service[i].name) >= 0)
			return -EBADMSG;
		s->service_count++;
	}
	return 0;
}

static int read_keys(struct mp_reader *r, void *to)
{
	struct summary_keys *k = to;

	if (mp_read_array(r, SUMMARY_KEYS_MAX, &k->count))
		return -EBADMSG;
	for (size_t i = 0; i < k->count; i++)
		if (mp_read_bytes(r, k->hold[i], sizeof(k->hold[i])) ||
		    (i && memcmp(k->hold[i - 1], k->hold[i], sizeof(k->hold[i])) >= 0))
			return -EBADMSG;
	return 0;
}

/* ---- the whole */

static int read_all(const uint8_t *value, size_t len, struct summary *s)
{
	struct reading reading = {.summary = s};
	const struct model_field fields[] = {
		MODEL_OTHER("n", reading, read_nodes, MODEL_REQUIRED, .seen = &reading.has_nodes),
		MODEL_OTHER("s", reading, read_services, MODEL_REQUIRED),
		MODEL_OTHER("k", s->keys, read_keys),
		MODEL_BYTES("e", s->keys.seals, .seen = &s->keys.is_one),
		MODEL_BOOL("w", s->knows_sweeps),
		{0},
	};

	return model_decode(value, len, fields);
}

int summary_decode(const uint8_t *value, size_t len, struct summary **ret_summary)
{
	struct summary *s;
	int rc;

	if (len > SUMMARY_VALUE_MAX)
		return -EBADMSG;
	s = calloc(1, sizeof(*s));
	if (!s)
		return -ENOMEM;
	rc = read_all(value, len, s);
	if (rc)
		summary_free(s);
	else
		*ret_summary = s;
	return rc;
}

void summary_free(struct summary *s)
{
	if (!s)
		return;
	for (size_t i = 0; i < s->node_count; i++)
		free(s->node[i].bgp);
	free(s->node);
	free(s->service);
	free(s->way);
	free(s);
}
