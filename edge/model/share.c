/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The value of a node's key "sh" is a map:
 *
 *   a   array 1..2 of addr   the shared addresses: unicast, one per family                     required
 *   w   uint 0..65535        WireGuard's UDP port                                              0: no WireGuard
 *   p   bin <= 144           the host's ports: protocol, and port in network order; ascending  none
 *
 * edge/model/share.h has the flags of the protocol, and the meaning of port 0.
 */
#include "edge/model/share.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "edge/model/fields.h"

#define PORT_BYTES 3

static const char *const name[] = {"shared", "shared6"};

bool model_service_is_shared(const struct model_service *s)
{
	for (size_t i = 0; i < s->vip_count; i++)
		if (model_is_placeholder(&s->vip[i]))
			return true;
	return false;
}

bool model_service_is_only_shared(const struct model_service *s, uint8_t family)
{
	for (size_t i = 0; i < s->vip_count; i++)
		if (ip_is_v4(&s->vip[i]) == (family == 4) && !model_is_placeholder(&s->vip[i]))
			return false;
	return model_service_has_family(s, family);
}

int model_vip_parse(const char *text, struct ip_addr *ret_vip)
{
	for (size_t i = 0; i < 2; i++) {
		if (!strcmp(text, name[i])) {
			*ret_vip = model_placeholder[i];
			return 0;
		}
	}
	return ip_parse(text, ret_vip);
}

const char *model_vip_text(const struct ip_addr *vip, char buf[IP_TEXT_MAX])
{
	if (!model_is_placeholder(vip))
		return ip_text(vip, buf);
	snprintf(buf, IP_TEXT_MAX, "%s", name[!ip_is_v4(vip)]);
	return buf;
}

bool model_service_uses_edge(const struct model_service *s, const char *node)
{
	for (size_t i = 0; i < s->edge_count; i++)
		if (!strcmp(s->edge[i], node))
			return true;
	return !s->edge_count;
}

int model_service_add_edge(struct model_service *s, const char *node)
{
	if (model_name_check(node) || s->edge_count == MODEL_EDGES_MAX)
		return -EINVAL;
	if (!strcmp(node, "all"))
		s->edge_count = 0;
	else if (!s->edge_count || !model_service_uses_edge(s, node))
		snprintf(s->edge[s->edge_count++], MODEL_NAME_MAX, "%s", node);
	return 0;
}

const struct ip_addr *model_share_addr(const struct model_node *n, const struct model_service *s,
				       const struct ip_addr *vip)
{
	const struct model_share *sh = &n->share;

	for (size_t i = 0; i < sh->addr_count; i++)
		if (ip_equal(model_share_placeholder(&sh->addr[i]), vip) &&
		    model_service_uses_edge(s, n->name))
			return &sh->addr[i];
	return NULL;
}

/* ---- ports */

static bool is_within(const struct model_port *p, struct model_host_port port)
{
	return p->l4_proto == (port.l4_proto & MODEL_PORT_PROTO) && p->ports.lo <= port.port &&
	       port.port <= p->ports.hi;
}

bool model_service_has_port(const struct model_service *s, struct model_host_port port)
{
	for (size_t i = 0; i < s->port_count; i++)
		if (is_within(&s->port[i], port))
			return true;
	return false;
}

size_t model_service_count_ports(const struct model_service *s, uint8_t l4_proto,
				 struct ip_port_range r)
{
	int count = 0;

	for (const struct model_port *p = s->port; p < s->port + s->port_count; p++)
		if (!l4_proto || p->l4_proto == l4_proto)
			count += MAX(0, MIN(p->ports.hi, r.hi) - MAX(p->ports.lo, r.lo) + 1);
	return (size_t)count;
}

int model_host_port_cmp(const void *a, const void *b)
{
	const struct model_host_port *x = a, *y = b;

	int by_proto =
		(int)(x->l4_proto & MODEL_PORT_PROTO) - (int)(y->l4_proto & MODEL_PORT_PROTO);

	return by_proto ? by_proto : x->port - y->port;
}

bool model_share_is_incomplete(const struct model_share *sh)
{
	return sh->port_count && !sh->port[0].port;
}

const char *model_proto_text(uint8_t l4_proto)
{
	return l4_proto == IPPROTO_TCP ? "tcp" : l4_proto == IPPROTO_UDP ? "udp" : "?";
}

const char *model_port_text(const struct model_port *p, char buf[24])
{
	if (p->ports.lo == p->ports.hi)
		snprintf(buf, 24, "%s/%u", model_proto_text(p->l4_proto), p->ports.lo);
	else
		snprintf(buf, 24, "%s/%u-%u", model_proto_text(p->l4_proto), p->ports.lo,
			 p->ports.hi);
	return buf;
}

uint16_t model_share_first_kept(const struct model_share *sh, const struct model_service *s,
				const struct model_port *ports)
{
	const struct model_host_port wireguard = {IPPROTO_UDP, sh->wg_port};
	uint16_t first = is_within(ports, wireguard) ? sh->wg_port : 0;

	for (size_t i = 0; i < sh->port_count; i++)
		if ((!s->policy.takes_host_ports || (sh->port[i].l4_proto & MODEL_PORT_FIRM)) &&
		    is_within(ports, sh->port[i]) && (!first || sh->port[i].port < first))
			first = sh->port[i].port;
	return first;
}

/* ---- the record */

int model_share_rules(const struct model_share *sh)
{
	if (sh->addr_count > MODEL_SHARE_ADDRS_MAX || sh->port_count > MODEL_HOST_PORTS_MAX ||
	    (sh->addr_count == 2 && ip_is_v4(&sh->addr[0]) == ip_is_v4(&sh->addr[1])))
		return -EBADMSG;
	for (size_t i = 0; i < sh->addr_count; i++)
		if (!ip_is_unicast(&sh->addr[i]) || model_is_placeholder(&sh->addr[i]))
			return -EBADMSG;
	for (size_t i = 0; i < sh->port_count; i++) {
		const struct model_host_port *p = &sh->port[i];
		unsigned int proto = p->l4_proto & ~MODEL_PORT_FIRM;

		if ((proto != IPPROTO_TCP && proto != IPPROTO_UDP) || (i && !p->port) ||
		    (i && model_host_port_cmp(p - 1, p) >= 0))
			return -EBADMSG;
	}
	return 0;
}

void model_share_pack(struct model_packer *p, const struct model_share *sh)
{
	uint8_t ports[MODEL_HOST_PORTS_MAX * PORT_BYTES], *to = ports;

	for (size_t i = 0; i < sh->port_count; i++) {
		*to++ = (uint8_t)sh->port[i].l4_proto;
		*to++ = (uint8_t)(sh->port[i].port >> 8);
		*to++ = (uint8_t)sh->port[i].port;
	}
	msgpack_pack_map(&p->pk, 3);
	model_pack_key_array(p, "a", sh->addr_count);
	for (size_t i = 0; i < sh->addr_count; i++)
		model_pack_addr(p, &sh->addr[i]);
	model_pack_key_uint(p, "w", sh->wg_port);
	model_pack_key_bin(p, "p", ports, (size_t)(to - ports));
}

static int read_addrs(struct mp_reader *r, void *to)
{
	struct model_share *sh = to;
	size_t count;

	if (mp_read_array(r, MODEL_SHARE_ADDRS_MAX, &count))
		return -EBADMSG;
	for (; sh->addr_count < count; sh->addr_count++)
		if (model_read_addr(r, &sh->addr[sh->addr_count]))
			return -EBADMSG;
	return 0;
}

static int read_ports(struct mp_reader *r, void *to)
{
	struct model_share *sh = to;
	const uint8_t *at;
	size_t len;

	if (mp_read_bin(r, (size_t)MODEL_HOST_PORTS_MAX * PORT_BYTES, &at, &len) ||
	    len % PORT_BYTES)
		return -EBADMSG;
	for (; len; len -= PORT_BYTES, at += PORT_BYTES)
		sh->port[sh->port_count++] =
			(struct model_host_port){at[0], (uint16_t)(at[1] << 8 | at[2])};
	return 0;
}

int model_share_read(struct mp_reader *r, void *to)
{
	struct model_share *ret_share = to;
	struct model_share sh = {0};
	const struct model_field fields[] = {
		MODEL_OTHER("a", sh, read_addrs),
		MODEL_UINT("w", sh.wg_port, UINT16_MAX),
		MODEL_OTHER("p", sh, read_ports),
		{0},
	};

	if (model_read_fields(r, fields) || !sh.addr_count || model_share_rules(&sh))
		return -EBADMSG;
	*ret_share = sh;
	return 0;
}
