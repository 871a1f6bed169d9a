/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Encodes, decodes and validates record values. docs/design/wire-format.md, "Records", specifies them. */
#include "edge/model/model.h"

#include <errno.h>
#include <netinet/in.h>

#include "bpf/abi/dp_abi.h"
#include "edge/model/dial.h"
#include "edge/model/fields.h"

#define NODE_EDGE 1u
#define NODE_WORKER 2u
#define NODE_FORWARDER 4u
#define NODE_KNOWS_LOAD 8u
#define NODE_KNOWS_BLOCKS 16u
#define NODE_KNOWS_EDGES 32u
#define NODE_SEGMENT 64u
#define NODE_KNOWS_SHARES 128u

static size_t primary_count(const struct model_node *n)
{
	size_t count = 0;

	while (count < MODEL_PRIMARIES_MAX && !ip_is_zero(&n->primary[count]))
		count++;
	return count;
}

static int read_primaries(struct mp_reader *r, void *to)
{
	struct model_node *n = to;
	size_t count;

	if (mp_read_array(r, MODEL_PRIMARIES_MAX, &count))
		return -EBADMSG;
	for (size_t i = 0; i < count; i++)
		if (model_read_addr(r, &n->primary[i]) || !ip_is_unicast(&n->primary[i]))
			return -EBADMSG;
	return 0;
}

int model_node_rules(const struct model_node *n)
{
	static const struct ip_addr zero;
	bool has_addr = !ip_equal(&n->wg_addr, &zero);

	if (model_name_check(n->name) || model_name_check(n->region) ||
	    !ip_is_unicast(&n->mesh_addr))
		return -EBADMSG;
	if (!ip_equal(&n->mesh_addr2, &zero) &&
	    (!ip_is_unicast(&n->mesh_addr2) || ip_is_v4(&n->mesh_addr2) == ip_is_v4(&n->mesh_addr)))
		return -EBADMSG;
	if (n->wg_name[0] && !endpoint_is_name(n->wg_name))
		return -EBADMSG;
	if (has_addr != (n->wg_port != 0) || (has_addr && !ip_is_unicast(&n->wg_addr)))
		return -EBADMSG;
	for (size_t i = 0; i < primary_count(n); i++)
		if (!ip_is_unicast(&n->primary[i]))
			return -EBADMSG;
	return model_share_rules(&n->share) ? -EBADMSG : model_prefixes_rules(&n->vips);
}

static bool is_zero(const uint8_t *p, size_t len)
{
	for (size_t i = 0; i < len; i++)
		if (p[i])
			return false;
	return true;
}

int model_node_encode(const struct model_node *n, uint8_t *buf, size_t cap)
{
	bool has_key = !is_zero(n->wg_pub, sizeof(n->wg_pub)), has_endpoint = n->wg_port != 0;
	bool has_relay = !is_zero(n->relay.b, sizeof(n->relay.b));
	bool has_second = !ip_is_zero(&n->mesh_addr2);
	size_t primaries = primary_count(n);
	struct model_packer p;

	if (model_node_rules(n))
		return -EBADMSG;
	model_pack_begin(&p, buf, cap,
			 5u + has_key + 2u * has_endpoint + has_second + n->vips.is_told +
				 (n->wg_name[0] != 0) + (n->setup[0] != 0) + (primaries > 0) +
				 has_relay + (n->share.addr_count > 0) + n->knows_refining +
				 (n->capabilities != 0) + (n->ephemeral_s != 0));
	model_pack_key_text(&p, "n", n->name);
	model_pack_key_text(&p, "r", n->region);
	model_pack_key_addr(&p, "a", &n->mesh_addr);
	model_pack_key_uint(&p, "f",
			    (n->is_edge ? NODE_EDGE : 0) | (n->is_worker ? NODE_WORKER : 0) |
				    (n->has_forwarder ? NODE_FORWARDER : 0) |
				    (n->has_segment ? NODE_SEGMENT : 0) |
				    (n->knows_load ? NODE_KNOWS_LOAD : 0) |
				    (n->knows_blocks ? NODE_KNOWS_BLOCKS : 0) |
				    (n->knows_edges ? NODE_KNOWS_EDGES : 0) |
				    (n->knows_shares ? NODE_KNOWS_SHARES : 0));
	model_pack_key_free_text(&p, "v", n->version, sizeof(n->version));
	if (n->knows_refining)
		model_pack_key_bool(&p, "rt", true);
	if (n->capabilities)
		model_pack_key_uint(&p, "c", n->capabilities);
	if (n->ephemeral_s)
		model_pack_key_uint(&p, "e", n->ephemeral_s);
	if (has_second)
		model_pack_key_addr(&p, "a2", &n->mesh_addr2);
	if (has_key)
		model_pack_key_bin(&p, "wk", n->wg_pub, sizeof(n->wg_pub));
	if (has_endpoint) {
		model_pack_key_addr(&p, "wa", &n->wg_addr);
		model_pack_key_uint(&p, "wp", n->wg_port);
	}
	if (n->wg_name[0])
		model_pack_key_text(&p, "wn", n->wg_name);
	if (n->setup[0])
		model_pack_key_free_text(&p, "su", n->setup, sizeof(n->setup));
	if (has_relay)
		model_pack_key_bin(&p, "rl", n->relay.b, sizeof(n->relay.b));
	if (n->vips.is_told) {
		model_pack_text(&p, "vp");
		model_prefixes_pack(&p, &n->vips);
	}
	if (n->share.addr_count) {
		model_pack_text(&p, "sh");
		model_share_pack(&p, &n->share);
	}
	if (primaries) {
		model_pack_key_array(&p, "pa", primaries);
		for (size_t i = 0; i < primaries; i++)
			model_pack_addr(&p, &n->primary[i]);
	}
	return model_pack_end(&p);
}

int model_node_decode(const uint8_t *buf, size_t len, struct model_node *ret_node)
{
	struct model_node n = {0};
	bool has_key = false;
	uint8_t flags = 0;
	const struct model_field fields[] = {
		MODEL_TEXT("n", n.name, MODEL_REQUIRED),
		MODEL_TEXT("r", n.region, MODEL_REQUIRED),
		MODEL_ADDR("a", n.mesh_addr, MODEL_REQUIRED),
		MODEL_ADDR("a2", n.mesh_addr2),
		MODEL_UINT("f", flags, UINT8_MAX, MODEL_REQUIRED),
		MODEL_BYTES("wk", n.wg_pub, .seen = &has_key),
		MODEL_ADDR("wa", n.wg_addr),
		MODEL_UINT("wp", n.wg_port, UINT16_MAX),
		MODEL_TEXT("wn", n.wg_name),
		MODEL_FREE_TEXT("su", n.setup),
		MODEL_FREE_TEXT("v", n.version),
		MODEL_UINT("c", n.capabilities, UINT64_MAX),
		MODEL_UINT("e", n.ephemeral_s, UINT32_MAX),
		MODEL_BOOL("rt", n.knows_refining),
		MODEL_OTHER("vp", n.vips, model_prefixes_read),
		MODEL_BYTES("rl", n.relay.b),
		MODEL_OTHER("sh", n.share, model_share_read),
		MODEL_OTHER("pa", n, read_primaries),
		{0},
	};

	if (model_decode(buf, len, fields) || (has_key && is_zero(n.wg_pub, sizeof(n.wg_pub))))
		return -EBADMSG;
	n.is_edge = flags & NODE_EDGE;
	n.is_worker = flags & NODE_WORKER;
	n.has_forwarder = flags & NODE_FORWARDER;
	n.has_segment = flags & NODE_SEGMENT;
	n.knows_load = flags & NODE_KNOWS_LOAD;
	n.knows_blocks = flags & NODE_KNOWS_BLOCKS;
	n.knows_edges = flags & NODE_KNOWS_EDGES;
	n.knows_shares = flags & NODE_KNOWS_SHARES;
	if (model_node_rules(&n))
		return -EBADMSG;
	*ret_node = n;
	return 0;
}

uint16_t model_service_port_lo(const struct model_service *s)
{
	uint16_t lo = UINT16_MAX;

	for (size_t i = 0; i < s->port_count; i++)
		if (s->port[i].ports.lo < lo)
			lo = s->port[i].ports.lo;
	return lo;
}

bool model_service_has_family(const struct model_service *s, uint8_t family)
{
	for (size_t i = 0; i < s->vip_count; i++)
		if (ip_is_v4(&s->vip[i]) == (family == 4))
			return true;
	return false;
}

static int port_rules(const struct model_service *s, size_t i)
{
	const struct model_port *p = &s->port[i];

	if (p->l4_proto != IPPROTO_TCP && p->l4_proto != IPPROTO_UDP)
		return -EBADMSG;
	if (p->ports.lo == 0 || p->ports.hi < p->ports.lo ||
	    p->ports.hi - p->ports.lo >= MODEL_RANGE_MAX ||
	    p->to + p->ports.hi - p->ports.lo > UINT16_MAX)
		return -EBADMSG;
	for (size_t j = 0; j < i; j++)
		if (s->port[j].l4_proto == p->l4_proto && s->port[j].ports.lo <= p->ports.hi &&
		    p->ports.lo <= s->port[j].ports.hi)
			return -EBADMSG;
	return 0;
}

static int service_rules(const struct model_service *s)
{
	if (model_name_check(s->name) || s->hash > DP_HASH_PACKET || s->vip_count == 0 ||
	    s->vip_count > MODEL_VIPS_MAX || s->port_count == 0 || s->port_count > MODEL_PORTS_MAX)
		return -EBADMSG;
	for (size_t i = 0; i < s->vip_count; i++) {
		if (!ip_is_unicast(&s->vip[i]))
			return -EBADMSG;
		if (ip_is_among(&s->vip[i], s->vip, i))
			return -EBADMSG;
	}
	for (size_t i = 0; i < s->port_count; i++)
		if (port_rules(s, i))
			return -EBADMSG;
	for (size_t i = 0; i < s->edge_count; i++)
		if (model_name_check(s->edge[i]))
			return -EBADMSG;
	return model_policy_rules(&s->policy);
}

static void pack_port(struct model_packer *p, const struct model_port *port, uint16_t last)
{
	msgpack_pack_array(&p->pk, 3);
	msgpack_pack_uint8(&p->pk, port->l4_proto);
	msgpack_pack_uint16(&p->pk, port->ports.lo);
	msgpack_pack_uint16(&p->pk, last);
}

int model_service_encode(const struct model_service *s, uint8_t *buf, size_t cap)
{
	bool has_policy = !model_policy_is_default(&s->policy);
	struct model_packer p;
	size_t mapped = 0;

	if (service_rules(s))
		return -EBADMSG;
	for (size_t i = 0; i < s->port_count; i++)
		mapped += s->port[i].to != 0;
	model_pack_begin(&p, buf, cap,
			 5u + has_policy + (mapped > 0) + (s->edge_count > 0) + (s->dials[0] != 0) +
				 (s->check[0] != 0) + (s->revision != 0));
	model_pack_key_text(&p, "n", s->name);
	model_pack_key_array(&p, "v", s->vip_count);
	for (size_t i = 0; i < s->vip_count; i++)
		model_pack_addr(&p, &s->vip[i]);
	model_pack_key_array(&p, "p", s->port_count);
	for (size_t i = 0; i < s->port_count; i++)
		pack_port(&p, &s->port[i], s->port[i].ports.hi);
	if (mapped)
		model_pack_key_array(&p, "m", mapped);
	for (size_t i = 0; i < s->port_count; i++)
		if (s->port[i].to)
			pack_port(&p, &s->port[i], s->port[i].to);
	if (s->edge_count)
		model_pack_key_array(&p, "e", s->edge_count);
	for (size_t i = 0; i < s->edge_count; i++)
		model_pack_text(&p, s->edge[i]);
	model_pack_key_uint(&p, "h", s->hash);
	if (s->dials[0])
		model_pack_key_text(&p, "d", s->dials);
	if (s->check[0])
		model_pack_key_free_text(&p, "k", s->check, sizeof(s->check));
	if (has_policy) {
		model_pack_text(&p, "o");
		model_policy_pack(&p, &s->policy);
	}
	model_pack_key_uint(&p, "c", s->created);
	if (s->revision)
		model_pack_key_uint(&p, "r", s->revision);
	return model_pack_end(&p);
}

static int read_vips(struct mp_reader *r, void *to)
{
	struct model_service *s = to;

	if (mp_read_array(r, MODEL_VIPS_MAX, &s->vip_count))
		return -EBADMSG;
	for (size_t i = 0; i < s->vip_count; i++)
		if (model_read_addr(r, &s->vip[i]))
			return -EBADMSG;
	return 0;
}

static int read_ports(struct mp_reader *r, void *to)
{
	struct model_service *s = to;
	size_t n;

	if (mp_read_array(r, MODEL_PORTS_MAX, &s->port_count))
		return -EBADMSG;
	for (size_t i = 0; i < s->port_count; i++) {
		struct model_port *p = &s->port[i];

		if (mp_read_array(r, 3, &n) || n != 3 ||
		    model_read_u8(r, UINT8_MAX, &p->l4_proto) ||
		    model_read_u16(r, UINT16_MAX, &p->ports.lo) ||
		    model_read_u16(r, UINT16_MAX, &p->ports.hi))
			return -EBADMSG;
	}
	return 0;
}

static int read_edges(struct mp_reader *r, void *to)
{
	struct model_service *s = to;

	if (mp_read_array(r, MODEL_EDGES_MAX, &s->edge_count))
		return -EBADMSG;
	for (size_t i = 0; i < s->edge_count; i++)
		if (mp_read_text(r, s->edge[i], sizeof(s->edge[i])))
			return -EBADMSG;
	return 0;
}

static int read_dials(struct mp_reader *r, void *service)
{
	char list[MODEL_DIALS_TEXT_MAX];

	return mp_read_text(r, list, sizeof(list)) ?: model_dials_set(service, list);
}

/* m has the backend port in the place of ports.hi. An older node keeps the mappings when it changes the ports, so m may fit none. */
static void map_port(struct model_service *s, const struct model_port *m)
{
	for (struct model_port *p = s->port; p < s->port + s->port_count; p++)
		if (p->l4_proto == m->l4_proto && p->ports.lo == m->ports.lo &&
		    m->ports.hi + p->ports.hi - p->ports.lo <= UINT16_MAX)
			p->to = m->ports.hi;
}

int model_service_decode(const uint8_t *buf, size_t len, struct model_service *ret_service)
{
	struct model_service s = {0}, mapped = {0};
	const struct model_field fields[] = {
		MODEL_TEXT("n", s.name, MODEL_REQUIRED),
		MODEL_OTHER("v", s, read_vips, MODEL_REQUIRED),
		MODEL_OTHER("p", s, read_ports, MODEL_REQUIRED),
		MODEL_OTHER("m", mapped, read_ports),
		MODEL_OTHER("e", s, read_edges),
		MODEL_UINT("h", s.hash, DP_HASH_PACKET),
		MODEL_OTHER("d", s, read_dials),
		MODEL_FREE_TEXT("k", s.check),
		MODEL_OTHER("o", s.policy, model_policy_read),
		MODEL_UINT("r", s.revision, UINT64_MAX),
		MODEL_UINT("c", s.created, UINT64_MAX, MODEL_REQUIRED),
		{0},
	};

	if (model_decode(buf, len, fields) || service_rules(&s))
		return -EBADMSG;
	for (size_t i = 0; i < mapped.port_count; i++)
		map_port(&s, &mapped.port[i]);
	*ret_service = s;
	return 0;
}
