/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/host/defaults.c - finds the default routes by lookups, whose cost does not depend on the size of the routing table.
 *
 * The kernel cannot list one prefix. It is asked for the route to an address that no more specific
 * route covers, first without an interface and then through each uplink. No packet is sent.
 */
#include "edge/base/log.h"
#include "edge/forwarder/host/host.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/rtnetlink.h>
#include <string.h>

/* A full BGP table covers 70 % of the IPv4 addresses. */
#define TRIES 64
#define SPREAD 0x9e3779b9u /* multiples of it are evenly distributed */

static struct ip_addr nth_address(uint8_t family, uint32_t n)
{
	uint32_t word_be = htonl(1 + n * SPREAD);
	struct ip_addr addr = {.b = {[15] = 1}};

	if (family == AF_INET)
		addr.b[10] = addr.b[11] = 0xff;
	memcpy(addr.b + (family == AF_INET ? 12 : 0), &word_be, sizeof(word_be));
	return addr;
}

static struct ip_addr find_uncovered(struct keeper *k, uint8_t family)
{
	for (uint32_t n = 0; n < TRIES; n++) {
		struct ip_addr addr = nth_address(family, n);
		struct nl_route r;
		int rc = nl_route_get(k->nl, 0, &addr, &r);

		if (rc == 0 ? r.dst_bits == 0 : rc == -ENETUNREACH || rc == -EOPNOTSUPP)
			return addr;
	}
	/* A VPN may cover everything. A lookup through an uplink still finds that uplink's default. */
	return nth_address(family, 0);
}

static void default_cb(const struct nl_route *r, void *arg)
{
	struct keeper *k = arg;

	if (r->dst_bits || r->kind != RTN_UNICAST || nl_route_is_own(r) ||
	    k->facts.default_count == KEEPER_DEFAULTS_MAX)
		return;
	for (size_t i = 0; i < k->facts.default_count; i++) {
		const struct nl_route *d = &k->facts.defaults[i];

		if (d->family == r->family && d->oif == r->oif &&
		    ip_equal(&d->gateway, &r->gateway))
			return;
	}
	k->facts.defaults[k->facts.default_count++] = *r;
}

/* 0 also if there is no route, which the kernel reports as an error. */
static int ask(struct keeper *k, int ifindex, const struct ip_addr *addr)
{
	struct nl_cbs cbs = {.route_cb = default_cb, .arg = k};
	int rc = nl_route_match(k->nl, ifindex, NULL, addr, &cbs);

	return rc == -EAGAIN || rc == -ENOBUFS || rc == -ENOMEM ? rc : 0;
}

void keeper_defaults_read(struct keeper *k)
{
	int rc = 0;

	k->facts.default_count = 0;
	for (size_t f = 0; f < 2 && rc == 0; f++) {
		struct ip_addr far = find_uncovered(k, f ? AF_INET6 : AF_INET);

		rc = ask(k, 0, &far);
		for (size_t n = 0; n < k->facts.if_count && rc == 0; n++) {
			const struct keeper_if *i = &k->facts.ifs[n];

			if (keeper_is_uplink(i) || (i->is_up && (i->roles & DP_ROLE_MESH)))
				rc = ask(k, i->ifindex, &far);
		}
	}
	if (rc < 0)
		keeper_log("error", "routes_unreadable", "text=\"%s\"", strerror(-rc));
}
