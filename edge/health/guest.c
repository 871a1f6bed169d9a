/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/health/guest.h"

#include <errno.h>
#include <linux/if_arp.h>
#include <unistd.h>
#include <uv.h>

#include "edge/health/netns.h"
#include "edge/os/snapshot.h"

#define MISSES_CERTAIN 2 /* a link that flaps for less than GUEST_LOOK_MS is missed once at most */
#define MISSES_SILENT 4	 /* three seconds, the time in which the kernel sends three solicitations */
#define CLOCK_SLACK_MS 50 /* the kernel reports a neighbour's age in ticks of 10 ms */
#define NUD_RESOLVED (NUD_PERMANENT | NUD_NOARP | NUD_REACHABLE | NUD_STALE | NUD_DELAY | NUD_PROBE)

/* What the guests of one look share. */
struct look {
	struct nl nl;
	bool is_tap_known, has_tap;
};

/* ---- rtnetlink */

/* A link that does not exist is reported as down. */
static int ask_link(struct look *l, uint32_t ifindex, struct nl_link *ret_link)
{
	int err = nl_link_get(&l->nl, (int)ifindex, ret_link);

	return err == -ENODEV ? 0 : err;
}

/* Does any VM run on this machine? True if that cannot be found out. */
static bool has_tap(struct look *l)
{
	struct snapshot s = {};

	if (!l->is_tap_known && SNAPSHOT_READ(&l->nl, &s, .links = true, .driver = "tun"))
		l->has_tap = true;
	for (size_t i = 0; i < s.link_count; i++)
		l->has_tap |= s.link[i].is_guest && !s.link[i].is_veth &&
			      s.link[i].kind == ARPHRD_ETHER && s.link[i].has_carrier;
	snapshot_done(&s);
	l->is_tap_known = true;
	return l->has_tap;
}

static int on_port(const struct nlmsghdr *nlh, void *arg)
{
	*(int *)arg = ((const struct ndmsg *)mnl_nlmsg_get_payload(nlh))->ndm_ifindex;
	return MNL_CB_OK;
}

/* The port on which the bridge has learned this neighbour, or 0. */
static uint32_t ask_port(struct look *l, const struct nl_neigh *n)
{
	struct ndmsg nd = {.ndm_family = AF_BRIDGE};
	struct nlmsghdr *nlh = NETLINK_REQUEST(RTM_GETNEIGH, 0, &nd);
	int port = 0;

	mnl_attr_put(nlh, NDA_LLADDR, ETH_ALEN, n->mac);
	mnl_attr_put_u32(nlh, NDA_MASTER, (uint32_t)n->ifindex);
	return netlink_ask(l->nl.requests, nlh, on_port, &port) || port == n->ifindex
		       ? 0
		       : (uint32_t)port;
}

/* ---- a container's own addresses, which /proc shows to every user */

enum listing { LISTING_UNKNOWN, LISTING_HAS, LISTING_LACKS };

struct address_search {
	const struct ip_addr *addr;
	bool is_found;
};

static void on_address(const struct ip_addr *addr, void *arg)
{
	struct address_search *search = arg;

	search->is_found |= ip_equal(addr, search->addr);
}

static enum listing listing_of(struct look *l, const struct guest *g, const struct nl_link *port)
{
	struct address_search search = {.addr = &g->addr};
	bool is_whole;

	if (!g->pid || !port->is_veth || port->peer_nsid < 0 ||
	    netns_id_of(l->nl.requests, g->pid) != port->peer_nsid)
		return LISTING_UNKNOWN;
	is_whole = netns_each_address(g->pid, ip_is_v4(&g->addr), on_address, &search);
	if (search.is_found)
		return LISTING_HAS;
	return is_whole ? LISTING_LACKS : LISTING_UNKNOWN;
}

/* ---- the verdict */

/* Makes the kernel resolve the guest, and the bridge learn its port from the answer. False: nothing was sent. */
static bool solicit(struct look *l, const struct guest *g)
{
	struct sockaddr_storage ss;
	socklen_t len = ip_to_sockaddr(&g->addr, 0, &ss);
	int fd = socket(ss.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	struct nl_neigh n;

	if (fd < 0)
		return false;
	/* connect() does not report that a firewall has dropped the SYN, but the neighbour entry shows it. */
	(void)connect(fd, (struct sockaddr *)&ss, len);
	close(fd);
	return !nl_neigh_get(&l->nl, (int)g->way.ifindex, &g->way.next_hop, &n) &&
	       (n.state & ~(NUD_STALE | NUD_FAILED));
}

/* Finds the link that leads to the guest. While the bridge does not know the port, that link is the bridge itself. */
static int locate(struct look *l, struct guest *g, const struct nl_neigh *n, struct nl_link *link)
{
	struct guest_state *s = &g->state;
	uint32_t learned;
	int err = ask_link(l, g->way.ifindex, link);

	if (err || !link->is_bridge)
		return err;
	learned = n->state & NUD_RESOLVED ? ask_port(l, n) : 0;
	if (learned && learned != s->port_ifindex) {
		s->port_ifindex = learned;
		s->was_listed = false;
	}
	if (!s->port_ifindex)
		return 0;
	err = ask_link(l, s->port_ifindex, link);
	link->has_carrier &= link->master == (int)g->way.ifindex;
	return err;
}

static enum guest_fault judge(struct look *l, struct guest *g, const struct nl_neigh *n,
			      const struct nl_link *link)
{
	struct guest_state *s = &g->state;
	enum listing listing;

	if (!link->has_carrier) {
		(void)solicit(l, g); /* it may be behind another port by now */
		return GUEST_NO_LINK;
	}
	listing = listing_of(l, g, link);
	if (listing == LISTING_HAS) {
		s->was_listed = true;
		return GUEST_PRESENT;
	}
	if (s->was_listed && (listing == LISTING_LACKS || s->gone == GUEST_NO_ADDRESS)) {
		(void)solicit(l, g); /* another guest may have the address by now */
		return GUEST_NO_ADDRESS;
	}
	if (n->state & NUD_RESOLVED) {
		/* After a restart of edged, the entry may be older than the guest's disappearance. */
		if (s->gone == GUEST_NO_ANSWER && !(n->state & (NUD_PERMANENT | NUD_NOARP)) &&
		    (link->is_bridge || listing == LISTING_LACKS))
			return solicit(l, g) ? GUEST_NO_ANSWER : GUEST_PRESENT;
		if (link->is_bridge && n->state == NUD_STALE)
			(void)solicit(l, g);
		return GUEST_PRESENT;
	}
	/* A located guest without an entry is idle. The kernel resolves it when a client sends.
	 * After a miss, the entry may have failed, and the kernel soon deletes such entries. */
	if (!n->state && !link->is_bridge && !s->gone && !s->miss_count)
		return GUEST_PRESENT;
	if (!solicit(l, g))
		return GUEST_PRESENT;
	if (s->gone)
		return s->gone;
	return link->is_veth || !has_tap(l) ? GUEST_NO_ANSWER : GUEST_PRESENT;
}

static void look_at(struct look *l, struct guest *g)
{
	struct guest_state *s = &g->state;
	uint64_t now_ms = uv_hrtime() / 1000000;
	uint32_t old_port = s->port_ifindex;
	enum guest_fault fault;
	struct nl_neigh n = {0}; /* state 0: there is no entry */
	struct nl_link link;
	int err = nl_neigh_get(&l->nl, (int)g->way.ifindex, &g->way.next_hop, &n);

	if (err && err != -ENOENT)
		return;
	/* An answer since the first miss overrules what was known about the guest's port and namespace. */
	if (s->miss_count && n.state == NUD_REACHABLE &&
	    n.confirmed_ago_ms + CLOCK_SLACK_MS < now_ms - s->missed_ms)
		*s = (struct guest_state){0};
	if (locate(l, g, &n, &link))
		return;
	/* Only the next look has a process behind a new port. */
	if (s->gone && link.is_veth && s->port_ifindex != old_port)
		return;
	fault = judge(l, g, &n, &link);
	if (fault == GUEST_PRESENT) {
		s->gone = GUEST_PRESENT;
		s->miss_count = 0;
		return;
	}
	if (!s->miss_count++)
		s->missed_ms = uv_hrtime() / 1000000;
	if (s->miss_count >= (fault == GUEST_NO_ANSWER ? MISSES_SILENT : MISSES_CERTAIN))
		s->gone = fault;
}

void guests_look(struct guest *guest, size_t count)
{
	struct look l = {.nl.requests = netlink_open(NETLINK_ROUTE)};

	if (!l.nl.requests)
		return;
	for (size_t i = 0; i < count; i++)
		look_at(&l, &guest[i]);
	mnl_socket_close(l.nl.requests);
}

const char *guest_fault_text(enum guest_fault fault)
{
	switch (fault) {
	case GUEST_PRESENT:
		break;
	case GUEST_NO_LINK:
		return "the link to its container or VM is down or deleted";
	case GUEST_NO_ADDRESS:
		return "its container has removed the address";
	case GUEST_NO_ANSWER:
		return "it does not answer ARP or neighbour discovery";
	}
	return "";
}
