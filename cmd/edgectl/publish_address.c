/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Finds where the application of `edgectl publish` listens. */
#include <errno.h>
#include <netinet/in.h>

#include "cmd/edgectl/publish.h"
#include "edge/health/host_addresses.h"
#include "edge/health/listener.h"
#include "edge/os/interface_of.h"

/* Applications open the ports of a range on demand, so only single ports need a socket. ret_elsewhere: as in struct listener. */
static int check_listeners(const struct publication *p, struct ip_addr addr,
			   struct ip_addr *ret_elsewhere, struct err *e)
{
	char text[IP_TEXT_MAX];

	for (const struct model_port *port = p->service.port;
	     port < p->service.port + p->service.port_count; port++) {
		struct listener_query q = {.l4_proto = port->l4_proto,
					   .addr = addr,
					   .port = port->to ? port->to : port->ports.lo};
		const char *proto = q.l4_proto == IPPROTO_TCP ? "TCP" : "UDP";
		struct listener l;

		if (port->ports.lo != port->ports.hi || listener_inspect(&q, &l) || l.is_found)
			continue;
		*ret_elsewhere = l.elsewhere;
		if (!ip_is_zero(&l.elsewhere))
			return err_set(e, -ECONNREFUSED,
				       "the program on %s port %u listens only on %s: make it "
				       "listen on all addresses, or add --proxy %s",
				       proto, q.port, ip_text(&l.elsewhere, text), text);
		if (!ip_is_v4(&addr) && !ip_parse("127.0.0.1", &q.addr) &&
		    !listener_inspect(&q, &l) && l.is_found)
			return err_set(e, -ECONNREFUSED,
				       "the program on %s port %u listens only on IPv4: make it "
				       "listen on [::], or add --proxy 127.0.0.1",
				       proto, q.port);
		return err_set(e, -ECONNREFUSED,
			       "nothing listens on %s port %u of %s: start the application first, "
			       "or add --allow-closed",
			       proto, q.port, ip_text(&addr, text));
	}
	return 0;
}

/* A machine without IPv6 still has an IPv6 address in the mesh, on which a dual-stack application serves IPv6 clients. */
static void choose_mesh_address(struct publication *p, struct err *e)
{
	struct ctl_args a = {0};
	struct ip_addr addr;
	const msgpack_object *r;
	uint16_t port;

	if (ctl_args_set(&a, CTL_A_name, p->self, "NODE", e) ||
	    ectl_call(p->client, "node.show", &a, &r, e))
		return;
	if (!ip_parse_addr_port(ectl_str(ectl_at(r, "nodes", 0), "addr"), &addr, &port) &&
	    !ip_is_v4(&addr))
		p->addr[1] = addr;
}

/* Does the target's program also serve this address? Another program may have the same ports there. */
static bool is_served_directly(const struct publication *p, struct ip_addr addr,
			       struct ip_addr target)
{
	for (const struct model_port *port = p->service.port;
	     port < p->service.port + p->service.port_count; port++) {
		struct listener_query q = {.l4_proto = port->l4_proto,
					   .addr = addr,
					   .port = model_port_target(port).lo};
		struct listener direct, wanted;

		if (port->ports.lo != port->ports.hi)
			continue;
		if (listener_inspect(&q, &direct) || !direct.is_found)
			return false;
		q.addr = target;
		if (listener_inspect(&q, &wanted) || !wanted.is_found || wanted.uid != direct.uid ||
		    wanted.cgroup_id != direct.cgroup_id ||
		    (!ip_equal(&addr, &target) && (wanted.is_specific || direct.is_specific)))
			return false;
	}
	return p->service.port->ports.lo == p->service.port->ports.hi;
}

static bool is_mapped_to(const struct model_service *s, const char *ports)
{
	struct ip_port_range listed;

	for (size_t i = 0; i < s->port_count && !ip_parse_port_range(ports, &listed); i++) {
		struct ip_port_range r = model_port_target(&s->port[i]);

		if (listed.lo <= r.lo && r.hi <= listed.hi)
			return true;
	}
	return false;
}

/* Adds the command's ports to the target, and removes unused ones. A family in which a local application can see its clients is not
 * proxied. */
static int choose_target(struct publication *p, size_t f, struct err *e)
{
	const struct publish_options *o = p->line->options;
	char host[IP_TEXT_MAX], item[24], list[ECTL_TEXT_MAX] = ",";
	struct ip_addr target = o->target, elsewhere;
	size_t len;

	if (ip_is_loopback(&target) || !interface_of_address("--proxy", &target, item, e)) {
		if (!o->allows_closed && check_listeners(p, target, &elsewhere, e))
			return e->code;
		if (!p->proxy[f][0] && !p->args.proxy_protocol &&
		    is_served_directly(p, p->addr[f], target))
			return 0;
	}
	len = strlen(model_backend_addr_text(&target, 0, host));
	if (!strncmp(p->proxy[f], host, len) && p->proxy[f][len] == ':')
		for (char *rest = p->proxy[f] + len + 1, *old; (old = strsep(&rest, ","));)
			if (is_mapped_to(&p->whole, old))
				snprintf(list + strlen(list), sizeof(list) - strlen(list), "%.11s,",
					 old);
	for (size_t i = 0; i < p->service.port_count; i++) {
		struct ip_port_range r = model_port_target(&p->service.port[i]);

		snprintf(item, sizeof(item), r.lo == r.hi ? ",%u," : ",%u-%u,", r.lo, r.hi);
		if (!strstr(list, item))
			snprintf(list + strlen(list), sizeof(list) - strlen(list), "%s", item + 1);
	}
	list[strlen(list) - 1] = 0;
	snprintf(p->proxy[f], sizeof(p->proxy[f]), "%s:%.128s", host, list + 1);
	return model_proxy_set(&(struct model_backend){0}, p->proxy[f], e);
}

/* Chooses the machine's main address, unless the application listens only on another one. */
int publish_choose_address(struct publication *p, size_t f, struct err *e)
{
	const struct publish_options *o = p->line->options;
	struct ip_addr *addr = &p->addr[f], elsewhere = {0};
	struct host_addresses host;
	char interface[IFNAMSIZ];

	if (ip_is_zero(addr) && !host_addresses_read(NULL, &host)) {
		p->is_main[f] = host_main_address(&host, !f, addr);
		free(host.entry);
	}
	if (ip_is_zero(addr) && f)
		choose_mesh_address(p, e);
	if (ip_is_zero(addr))
		return err_set(e, -EADDRNOTAVAIL,
			       "this machine has no IPv%d address with a gateway: choose an "
			       "address with --address",
			       f ? 6 : 4);
	if (o->proxy)
		return choose_target(p, f, e);
	/* The sockets of a container or VM are not visible here. */
	if (o->allows_closed || interface_of_address("--address", addr, interface, e) ||
	    !check_listeners(p, *addr, &elsewhere, e))
		return 0;
	if (!p->is_main[f] || !ip_is_unicast(&elsewhere) || ip_is_v4(&elsewhere) != !f)
		return e->code;
	*addr = elsewhere;
	p->is_main[f] = false;
	return check_listeners(p, *addr, &elsewhere, e);
}
