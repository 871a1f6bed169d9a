/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/health/guest.h"

#include <errno.h>
#include <linux/if_arp.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "edge/health/internal.h"
#include "edge/health/netns.h"

#define MISSES_CERTAIN 2 /* a link that flaps for less than GUEST_LOOK_MS is missed once at most */
#define MISSES_SILENT 4	 /* three seconds, the time in which the kernel sends three solicitations */
#define NSID_MAX 65536	 /* the kernel assigns the lowest free namespace id */
#define CLOCK_SLACK_MS 50 /* the kernel reports a neighbour's age in ticks of 10 ms */
#define DISCARD_PORT 9
#define NUD_RESOLVED (NUD_PERMANENT | NUD_NOARP | NUD_REACHABLE | NUD_STALE | NUD_DELAY | NUD_PROBE)

/* What the guests of one look share. */
struct look {
	struct mnl_socket *nl;
	pid_t *pid_by_nsid; /* NULL until a guest needs it */
	bool is_tap_known, has_tap;
};

struct link {
	uint32_t master_ifindex;
	int32_t peer_nsid; /* negative: it has no peer in another namespace */
	bool is_up, is_bridge, is_veth, is_tap;
};

struct neighbour {
	uint32_t ifindex;
	uint16_t state; /* NUD_*, 0 = there is no entry */
	uint8_t mac[ETH_ALEN];
	uint64_t confirmed_ago_ms;
};

/* ---- rtnetlink */

static int on_link(const struct nlmsghdr *nlh, void *arg)
{
	const struct ifinfomsg *ifi = mnl_nlmsg_get_payload(nlh);
	struct netlink_attrs a = netlink_attrs(nlh, sizeof(*ifi)),
			     info = netlink_nested(a.of[IFLA_LINKINFO]);
	const char *kind = netlink_text(info.of[IFLA_INFO_KIND]);

	*(struct link *)arg = (struct link){
		.master_ifindex = netlink_u32(a.of[IFLA_MASTER]),
		.peer_nsid = a.of[IFLA_LINK_NETNSID] ? (int32_t)netlink_u32(a.of[IFLA_LINK_NETNSID])
						     : -1,
		.is_up = ifi->ifi_flags & IFF_LOWER_UP,
		.is_bridge = !strcmp(kind, "bridge"),
		.is_veth = !strcmp(kind, "veth"),
		.is_tap = !strcmp(kind, "tun") && ifi->ifi_type == ARPHRD_ETHER,
	};
	return MNL_CB_OK;
}

/* A link that does not exist is reported as down. */
static int ask_link(struct look *l, uint32_t ifindex, struct link *ret_link)
{
	struct ifinfomsg ifi = {.ifi_index = (int)ifindex};
	struct nlmsghdr *nlh = NETLINK_REQUEST(RTM_GETLINK, 0, &ifi);
	int err;

	mnl_attr_put_u32(nlh, IFLA_EXT_MASK, RTEXT_FILTER_SKIP_STATS);
	*ret_link = (struct link){0};
	err = netlink_ask(l->nl, nlh, on_link, ret_link);
	return err == -ENODEV ? 0 : err;
}

static int on_any_link(const struct nlmsghdr *nlh, void *arg)
{
	struct look *l = arg;
	struct link link;

	on_link(nlh, &link);
	l->has_tap |= link.is_tap && link.is_up;
	return MNL_CB_OK;
}

/* Does any VM run on this machine? True if that cannot be found out. */
static bool has_tap(struct look *l)
{
	struct ifinfomsg ifi = {0};
	struct nlmsghdr *nlh;
	struct nlattr *info;

	if (l->is_tap_known)
		return l->has_tap;
	nlh = NETLINK_REQUEST(RTM_GETLINK, NLM_F_DUMP, &ifi);
	info = mnl_attr_nest_start(nlh, IFLA_LINKINFO);
	mnl_attr_put_strz(nlh, IFLA_INFO_KIND, "tun");
	mnl_attr_nest_end(nlh, info);
	if (netlink_ask(l->nl, nlh, on_any_link, l))
		l->has_tap = true;
	l->is_tap_known = true;
	return l->has_tap;
}

static int on_neighbour(const struct nlmsghdr *nlh, void *arg)
{
	const struct ndmsg *nd = mnl_nlmsg_get_payload(nlh);
	struct netlink_attrs a = netlink_attrs(nlh, sizeof(*nd));
	const struct nda_cacheinfo *age = netlink_payload(a.of[NDA_CACHEINFO], sizeof(*age));
	const void *mac = netlink_payload(a.of[NDA_LLADDR], ETH_ALEN);
	struct neighbour *n = arg;

	n->ifindex = (uint32_t)nd->ndm_ifindex;
	n->state = nd->ndm_state;
	n->confirmed_ago_ms =
		age ? age->ndm_confirmed * 1000ull / (uint64_t)sysconf(_SC_CLK_TCK) : UINT32_MAX;
	if (mac)
		memcpy(n->mac, mac, ETH_ALEN);
	return MNL_CB_OK;
}

static int ask_neighbour(struct look *l, const struct deliver_way *way, struct neighbour *ret_n)
{
	bool is_v4 = ip_is_v4(&way->next_hop);
	struct ndmsg nd = {.ndm_family = is_v4 ? AF_INET : AF_INET6,
			   .ndm_ifindex = (int)way->ifindex};
	struct nlmsghdr *nlh = NETLINK_REQUEST(RTM_GETNEIGH, 0, &nd);
	int err;

	netlink_put_ip(nlh, NDA_DST, &way->next_hop);
	*ret_n = (struct neighbour){0};
	err = netlink_ask(l->nl, nlh, on_neighbour, ret_n);
	return err == -ENOENT ? 0 : err;
}

/* The port on which the bridge has learned this neighbour, or 0. */
static uint32_t ask_port(struct look *l, const struct neighbour *n)
{
	struct ndmsg nd = {.ndm_family = AF_BRIDGE};
	struct nlmsghdr *nlh = NETLINK_REQUEST(RTM_GETNEIGH, 0, &nd);
	struct neighbour entry = {0};

	mnl_attr_put(nlh, NDA_LLADDR, ETH_ALEN, n->mac);
	mnl_attr_put_u32(nlh, NDA_MASTER, n->ifindex);
	return netlink_ask(l->nl, nlh, on_neighbour, &entry) || entry.ifindex == n->ifindex
		       ? 0
		       : entry.ifindex;
}

/* ---- a container's own addresses, which /proc shows to every user */

static void on_process(pid_t pid, int32_t nsid, void *arg)
{
	pid_t *pid_by_nsid = arg;

	if (nsid < NSID_MAX && !pid_by_nsid[nsid])
		pid_by_nsid[nsid] = pid;
}

/* A process in that namespace, or 0. /proc is read once in a look. */
static pid_t find_process(struct look *l, int32_t nsid)
{
	if (l->pid_by_nsid)
		return l->pid_by_nsid[nsid];
	l->pid_by_nsid = calloc(NSID_MAX, sizeof(pid_t));
	if (!l->pid_by_nsid || !netns_each_process(l->nl, on_process, l->pid_by_nsid))
		return 0;
	return l->pid_by_nsid[nsid];
}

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

static enum listing read_listing(pid_t pid, const struct ip_addr *addr)
{
	struct address_search search = {.addr = addr};
	bool is_whole = netns_each_address(pid, ip_is_v4(addr), on_address, &search);

	if (search.is_found)
		return LISTING_HAS;
	return is_whole ? LISTING_LACKS : LISTING_UNKNOWN;
}

static enum listing listing_of(struct look *l, struct guest *g, const struct link *port)
{
	if (!port->is_veth || port->peer_nsid < 0 || port->peer_nsid >= NSID_MAX)
		return LISTING_UNKNOWN;
	if (!g->state.pid || netns_id_of(l->nl, g->state.pid) != port->peer_nsid)
		g->state.pid = find_process(l, port->peer_nsid);
	return g->state.pid ? read_listing(g->state.pid, &g->addr) : LISTING_UNKNOWN;
}

/* ---- the verdict */

/* Makes the kernel resolve the guest, and the bridge learn its port from the answer. False: nothing was sent. */
static bool solicit(const struct guest *g)
{
	struct sockaddr_storage ss;
	socklen_t len = ip_to_sockaddr(&g->addr, DISCARD_PORT, &ss);
	int fd = socket(ss.ss_family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	bool is_sent;

	if (fd < 0)
		return false;
	is_sent = sendto(fd, "", 0, 0, (struct sockaddr *)&ss, len) == 0;
	close(fd);
	return is_sent;
}

/* Finds the link that leads to the guest. While the bridge does not know the port, that link is the bridge itself. */
static int locate(struct look *l, struct guest *g, const struct neighbour *n, struct link *link)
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
	link->is_up &= link->master_ifindex == g->way.ifindex;
	return err;
}

static enum guest_fault judge(struct look *l, struct guest *g, const struct neighbour *n,
			      const struct link *link)
{
	struct guest_state *s = &g->state;
	enum listing listing;

	if (!link->is_up) {
		(void)solicit(g); /* it may be behind another port by now */
		return GUEST_NO_LINK;
	}
	listing = listing_of(l, g, link);
	if (listing == LISTING_HAS) {
		s->was_listed = true;
		return GUEST_PRESENT;
	}
	if (s->was_listed && (listing == LISTING_LACKS || s->gone == GUEST_NO_ADDRESS)) {
		(void)solicit(g); /* another guest may have the address by now */
		return GUEST_NO_ADDRESS;
	}
	if (n->state & NUD_RESOLVED) {
		/* After a restart of edged, the entry may be older than the guest's disappearance. */
		if (s->gone == GUEST_NO_ANSWER && !(n->state & (NUD_PERMANENT | NUD_NOARP)) &&
		    (link->is_bridge || listing == LISTING_LACKS))
			return solicit(g) ? GUEST_NO_ANSWER : GUEST_PRESENT;
		if (link->is_bridge && n->state == NUD_STALE)
			(void)solicit(g);
		return GUEST_PRESENT;
	}
	/* A located guest without an entry is idle. The kernel resolves it when a client sends.
	 * After a miss, the entry may have failed, and the kernel soon deletes such entries. */
	if (!n->state && !link->is_bridge && !s->gone && !s->miss_count)
		return GUEST_PRESENT;
	if (!solicit(g))
		return GUEST_PRESENT;
	if (s->gone)
		return s->gone;
	return link->is_veth || !has_tap(l) ? GUEST_NO_ANSWER : GUEST_PRESENT;
}

static void look_at(struct look *l, struct guest *g)
{
	struct guest_state *s = &g->state;
	uint64_t now_ms = uv_hrtime() / 1000000;
	enum guest_fault fault;
	struct neighbour n;
	struct link link;

	if (ask_neighbour(l, &g->way, &n))
		return;
	/* An answer since the first miss overrules what was known about the guest's port and namespace. */
	if (s->miss_count && n.state == NUD_REACHABLE &&
	    n.confirmed_ago_ms + CLOCK_SLACK_MS < now_ms - s->missed_ms)
		*s = (struct guest_state){0};
	if (locate(l, g, &n, &link))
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
	struct look l = {.nl = netlink_open(NETLINK_ROUTE)};

	if (!l.nl)
		return;
	for (size_t i = 0; i < count; i++)
		look_at(&l, &guest[i]);
	free(l.pid_by_nsid);
	mnl_socket_close(l.nl);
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
