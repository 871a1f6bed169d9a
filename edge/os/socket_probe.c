/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/os/socket_probe.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>

#include "edge/os/netlink.h"

enum socket_state { SOCKET_UNKNOWN, SOCKET_OPEN, SOCKET_FINISHED, SOCKET_ABSENT };

void socket_probe_open(struct socket_probe *p, bool follows_nat)
{
	*p = (struct socket_probe){.diag = netlink_open(NETLINK_SOCK_DIAG),
				   .conntrack.is_unavailable = !follows_nat,
				   .may_nat = conntrack_is_used()};
	/* A kernel without tcp_diag answers every lookup with ENOENT, as for an absent socket. A dump fails there. */
	if (!p->diag || sockets_each_listener(p->diag, IPPROTO_TCP, 1, NULL, NULL))
		socket_probe_close(p);
}

void socket_probe_close(struct socket_probe *p)
{
	if (p->diag)
		mnl_socket_close(p->diag);
	conntrack_close(&p->conntrack);
	if (p->devices)
		if_freenameindex(p->devices);
	*p = (struct socket_probe){0};
}

static enum socket_state look_up(struct socket_probe *p, const struct socket_name *name)
{
	struct socket_entry s = {0};
	int rc = sockets_find_tcp(p->diag, name, &s);

	p->lookups++;
	if (rc)
		return rc == -ENOENT ? SOCKET_ABSENT : SOCKET_UNKNOWN;
	switch (s.state) {
	case TCP_LISTEN: /* the lookup falls back to the listener */
		return SOCKET_ABSENT;
	case TCP_TIME_WAIT:
		return SOCKET_FINISHED;
	case TCP_FIN_WAIT2: /* after shutdown(2) the application still reads */
		return s.is_orphan ? SOCKET_FINISHED : SOCKET_OPEN;
	default:
		return SOCKET_OPEN;
	}
}

static enum socket_state find_on(struct socket_probe *p, struct socket_name *names, size_t count,
				 uint32_t ifindex)
{
	enum socket_state state = SOCKET_ABSENT;

	for (size_t i = 0; state == SOCKET_ABSENT && i < count; i++) {
		names[i].ifindex = ifindex;
		state = look_up(p, &names[i]);
	}
	return state;
}

static enum socket_state find_on_any_device(struct socket_probe *p, struct socket_name *names,
					    size_t count)
{
	if (!p->devices)
		p->devices = if_nameindex();
	if (!p->devices)
		return SOCKET_UNKNOWN;
	for (const struct if_nameindex *device = p->devices; device->if_index; device++) {
		enum socket_state state = find_on(p, names, count, device->if_index);

		if (state != SOCKET_ABSENT) {
			p->last_ifindex = device->if_index;
			return state;
		}
	}
	return SOCKET_ABSENT;
}

static bool is_local(const struct ip_addr *addr)
{
	struct nl_route route = {0};

	return !nl_route_lookup(addr, 0, &route) && route.kind == RTN_LOCAL;
}

static enum socket_state find_behind_nat(struct socket_probe *p, const struct socket_name *names,
					 size_t count)
{
	struct socket_name real;

	for (size_t i = 0; i < count; i++)
		if (conntrack_translate(&p->conntrack, &names[i], &real))
			return is_local(&real.local) ? find_on_any_device(p, &real, 1)
						     : SOCKET_UNKNOWN;
	return SOCKET_UNKNOWN;
}

bool socket_probe_is_over(struct socket_probe *p, const struct socket_query *q)
{
	enum { COUNT = 1 + SOCKET_ALIASES };
	struct socket_name names[COUNT] = {q->name};
	enum socket_state state;

	if (!p->diag)
		return false;
	for (size_t i = 1; i < COUNT; i++) {
		names[i] = q->name;
		names[i].remote = ip_from_bytes(AF_INET6, q->alias[i - 1]);
	}
	state = find_on(p, names, COUNT, p->last_ifindex ? p->last_ifindex : q->name.ifindex);
	if (state == SOCKET_ABSENT && !q->was_found)
		state = p->may_nat ? find_behind_nat(p, names, COUNT)
				   : find_on_any_device(p, names, COUNT);
	return state == SOCKET_FINISHED || state == SOCKET_ABSENT;
}
