/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/model/ports.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "edge/base/value.h"
#include "edge/model/share.h"

uint8_t model_check_proto(const struct model_check *c)
{
	switch ((enum model_check_kind)c->kind) {
	case MODEL_CHECK_TCP:
	case MODEL_CHECK_HTTP:
	case MODEL_CHECK_HTTPS:
		return IPPROTO_TCP;
	case MODEL_CHECK_UDP:
		return IPPROTO_UDP;
	case MODEL_CHECK_DNS:
		return c->is_dns_tcp ? IPPROTO_TCP : IPPROTO_UDP;
	case MODEL_CHECK_EXEC:
	case MODEL_CHECK_NONE:
	case MODEL_CHECK_KINDS:
		return 0;
	}
	return 0;
}

static int compare_ports(const void *x, const void *y)
{
	const struct model_port *a = x, *b = y;

	return a->l4_proto != b->l4_proto ? a->l4_proto - b->l4_proto : a->ports.lo - b->ports.lo;
}

/* The backend port for `port`, which is the first that the backend takes of the range p. 0: it has no such node port. */
static int backend_port(const struct model_backend *b, const struct model_service *s,
			const struct model_port *p, uint16_t port)
{
	if (!b->is_portless)
		return b->port + port - (b->ports.lo ? b->ports.lo : model_service_port_lo(s));
	for (size_t i = 0; i < MODEL_PORTS_MAX && b->port_map.pair[i].from; i++)
		if (b->port_map.pair[i].from == port &&
		    (b->port_map.pair[i].l4_proto ?: p->l4_proto) == p->l4_proto)
			return b->port_map.pair[i].to;
	if (model_is_node_port(&b->port_map))
		return 0;
	/* For a proxied backend, the mapping applies to its target. */
	return b->proxy[0] ? port : model_port_target(p).lo + port - p->ports.lo;
}

struct model_ports model_backend_ports(const struct model_backend *b, const struct model_service *s)
{
	struct model_ports l = {0};

	for (const struct model_port *p = s->port; p < s->port + s->port_count; p++) {
		uint16_t lo = MAX(p->ports.lo, b->ports.lo);
		uint16_t hi = b->ports.hi ? MIN(p->ports.hi, b->ports.hi) : p->ports.hi;
		int to = backend_port(b, s, p, lo);

		if (lo > hi)
			continue;
		if (model_is_node_port(&b->port_map) && (!to || lo < hi))
			l.lacking = (struct model_port){p->l4_proto, {lo, hi}, 0};
		if (l.lacking.l4_proto || to + hi - lo > UINT16_MAX)
			l.has_overflow = true;
		else
			l.port[l.count++] =
				(struct model_port){p->l4_proto, {lo, hi}, (uint16_t)to};
	}
	qsort(l.port, l.count, sizeof(*l.port), compare_ports);
	return l;
}

struct ip_port_range model_port_target(const struct model_port *p)
{
	uint16_t lo = p->to ? p->to : p->ports.lo;

	return (struct ip_port_range){lo, (uint16_t)(lo + p->ports.hi - p->ports.lo)};
}

/* Returns the number of ranges, or 0 if the text is invalid. */
static size_t parse_proxy(const char *text, struct ip_addr *ret_addr,
			  struct ip_port_range ret_range[MODEL_PORTS_MAX])
{
	char copy[MODEL_PROXY_MAX], *list;
	struct model_backend b;
	size_t count = 0;

	if (snprintf(copy, sizeof(copy), "%s", text) >= (int)sizeof(copy) ||
	    !(list = strrchr(copy, ':')))
		return 0;
	*list++ = 0;
	if (model_backend_addr_parse(copy, &b) || b.port || ip_is_zero(&b.addr) ||
	    ip_is_multicast(&b.addr))
		return 0;
	while (list)
		if (count == MODEL_PORTS_MAX ||
		    ip_parse_port_range(strsep(&list, ","), &ret_range[count++]))
			return 0;
	*ret_addr = b.addr;
	return count;
}

const char *model_proxy_note(bool has_proxy_protocol)
{
	return has_proxy_protocol
		       ? "the application sees this node's address, and the client's in a PROXY "
			 "header"
		       : "the application sees this node's address, and must not trust it";
}

int model_proxy_set(struct model_backend *b, const char *text, struct err *e)
{
	struct ip_port_range range[MODEL_PORTS_MAX];
	char numeric[MODEL_PROXY_MAX]; /* older nodes and edgeproxy read only addresses */
	struct ip_addr addr;

	if (!parse_proxy(text, &addr, range))
		return err_set(e, -EINVAL,
			       "proxy: got '%.60s', expected an address and up to 16 ports, such "
			       "as 127.0.0.1:8080 or [::1]:80,5000-5099",
			       text);
	snprintf(b->proxy, sizeof(b->proxy), "%s",
		 value_expand_localhost(text, numeric, sizeof(numeric)));
	return 0;
}

struct model_target model_proxy_target(const struct model_backend *b, const struct model_service *s)
{
	struct model_ports l = model_backend_ports(b, s);
	struct ip_port_range listed[MODEL_PORTS_MAX];
	struct model_target t = {0};
	size_t count = parse_proxy(b->proxy, &t.addr, listed), found = 0;

	for (int pass = 0; pass < 2 && count && !found; pass++) {
		const struct model_backend far = {
			.ports = b->ports, .port = listed->lo, .is_portless = !pass};
		struct model_ports to = model_backend_ports(&far, s);

		for (size_t i = 0; i < to.count && !to.has_overflow && !l.has_overflow; i++) {
			struct ip_port_range r = model_port_target(&to.port[i]);

			for (size_t k = 0; k < count; k++)
				if (listed[k].lo <= r.lo && r.hi <= listed[k].hi)
					t.port[i] = r.lo;
			found += t.port[i] != 0;
		}
	}
	return t;
}

struct model_ports model_proxy_ports(const struct model_backend *b, const struct model_service *s,
				     struct ip_addr *ret_target)
{
	struct model_ports all = model_backend_ports(b, s), relayed = {0};
	struct model_target t = model_proxy_target(b, s);

	for (size_t i = 0; i < all.count; i++) {
		all.port[i].to = t.port[i];
		if (t.port[i])
			relayed.port[relayed.count++] = all.port[i];
	}
	*ret_target = t.addr;
	return relayed;
}

struct model_port_move model_ports_compare(const struct model_ports *before,
					   const struct model_ports *after)
{
	for (const struct model_port *x = before->port; x < before->port + before->count; x++) {
		for (const struct model_port *y = after->port; y < after->port + after->count;
		     y++) {
			uint16_t port = MAX(x->ports.lo, y->ports.lo);
			struct model_port_move m = {x->l4_proto, port,
						    (uint16_t)(x->to + port - x->ports.lo),
						    (uint16_t)(y->to + port - y->ports.lo)};

			if (x->l4_proto == y->l4_proto && port <= MIN(x->ports.hi, y->ports.hi) &&
			    m.before != m.after)
				return m;
		}
	}
	return (struct model_port_move){0};
}

/* The port in the backend's name comes first, so that adding a port does not move the check. */
uint16_t model_check_port(const struct model_backend *b, const struct model_service *s)
{
	uint8_t l4_proto = model_check_proto(&b->check);
	struct model_ports l;
	uint16_t first = 0;

	if (b->check.port || !b->is_portless || !s)
		return b->check.port ? b->check.port : b->port;
	l = model_backend_ports(b, s);
	for (const struct model_port *p = l.port; p < l.port + l.count; p++) {
		if (l4_proto && p->l4_proto != l4_proto)
			continue;
		if (p->to <= b->port && b->port <= model_port_target(p).hi)
			return b->port;
		if (!first)
			first = p->to;
	}
	return first ? first : b->port;
}

const char *model_mapping_text(const struct model_port *p, char buf[24])
{
	size_t len = strlen(model_port_text(p, buf));

	if (p->to && p->to != p->ports.lo)
		snprintf(buf + len, 24 - len, ":%u", p->to);
	return buf;
}

int model_backend_addr_parse(const char *text, struct model_backend *b)
{
	char with_port[IP_TEXT_MAX + 8], numeric[IP_TEXT_MAX];
	uint16_t ignored;

	text = value_expand_localhost(text, numeric, sizeof(numeric));
	/* IPv6 needs its brackets here too: 2001:db8::1:80 is more likely a mistake than an address. */
	snprintf(with_port, sizeof(with_port), "%.*s:1", IP_TEXT_MAX, text);
	b->port = 0;
	b->is_portless = !ip_parse_addr_port(with_port, &b->addr, &ignored);
	return b->is_portless ? 0 : ip_parse_addr_port(text, &b->addr, &b->port);
}

const char *model_backend_addr_text(const struct ip_addr *addr, uint16_t port,
				    char buf[IP_TEXT_MAX])
{
	ip_port_text(addr, port, buf);
	if (!port)
		buf[strlen(buf) - strlen(":0")] = 0;
	return buf;
}
