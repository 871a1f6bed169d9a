/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/host/interfaces.c - which interfaces are ours, and that they have their programs. */
#include "edge/base/array.h"
#include "edge/base/log.h"
#include "edge/forwarder/host/host.h"
#include "edge/os/interface_of.h"
#include "edge/os/link_kind.h"

#include <errno.h>
#include <linux/if_arp.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define KEEPER_IFS_MAX 4096 /* interfaces with a role; more are named in the log and left alone */

static bool is_exact(const char *pattern)
{
	return !strpbrk(pattern, "*?[");
}

/* Guests' ports of our bridges have the bridge's hook too. Where the bridge also leads outside, a guest sends past this host's own
 * stack; and where netfilter is called for bridges and tracks connections, as beside Docker, it puts fragments together before
 * the bridge's own hook, and such a packet fits no wire. */
static uint32_t roles_of_link(const struct keeper_config *cfg, const struct nl_link *l)
{
	uint32_t roles = keeper_roles_of(cfg, l->name);
	char bridge[IF_NAMESIZE];

	if (!roles && l->is_guest && l->master && if_indextoname((unsigned)l->master, bridge) &&
	    keeper_matches(&cfg->bridge, bridge))
		roles = DP_ROLE_BRIDGE;
	return roles;
}

/* Bridges that lead only to this machine's guests need no configuration. deliver_find() accepts backends by the same rule. */
static bool is_guest_bridge(struct keeper *k, const struct nl_link *l)
{
	const struct keeper_if *known = keeper_if_find(&k->facts, l->ifindex);
	int kind;

	if (!l->is_bridge || l->is_gone || keeper_has_default(&k->facts, l->ifindex))
		return false;
	kind = link_kind_of((uint32_t)l->ifindex);
	return kind < 0 ? known && known->is_guest_bridge : kind == LINK_GUEST_BRIDGE;
}

/* The role of a port of such a bridge. Tap ports get no programs: before Linux 6.6 those conflict with libvirt's bandwidth limits. */
static uint32_t roles_of_guest_port(struct keeper *k, const struct nl_link *l)
{
	const struct keeper_if *bridge = l->master ? keeper_if_find(&k->facts, l->master) : NULL;

	if (!bridge || !bridge->is_guest_bridge)
		return 0;
	k->due.scan |= !l->is_guest; /* the bridge leads outside now */
	return l->is_veth ? DP_ROLE_BRIDGE : 0;
}

/* Such a port keeps its programs. Its guest still replies, and the host routes the frames that bear the port's MAC address. */
static bool has_left_bridge(const struct keeper_if *i, const struct nl_link *l)
{
	return i && i->roles == DP_ROLE_BRIDGE && l->is_guest && !l->master &&
	       !strcmp(i->name, l->name);
}

/* The role of an interface that edge.conf does not name. A tunnel shares the mesh device's egress program, which expects
 * Ethernet headers on a fabric. */
static uint32_t extra_role(const struct keeper *k, const struct nl_link *l)
{
	if (!l->is_up || !keeper_is_routed(&k->facts, l->ifindex))
		return 0;
	if (l->kind == ARPHRD_ETHER)
		return l->is_arp ? DP_ROLE_UPLINK : 0;
	return interface_is_bare_ip(l->kind) && !k->cfg.is_fabric ? DP_ROLE_TUNNEL : 0;
}

static int check_exact(const struct keeper_patterns *p, const char *key, struct err *e)
{
	for (size_t i = 0; i < p->count; i++)
		if (is_exact(p->text[i]) && !if_nametoindex(p->text[i]))
			return err_set(e, -ENODEV, "%s: interface %s does not exist", key,
				       p->text[i]);
	return 0;
}

static const char *kind_text(uint16_t kind)
{
	switch (kind) {
	case ARPHRD_LOOPBACK:
		return "the loopback interface";
	case ARPHRD_PPP:
		return "a PPP link";
	case ARPHRD_NONE:
		return "a tun or WireGuard device";
	case ARPHRD_IPGRE:
	case ARPHRD_IP6GRE:
		return "a GRE tunnel";
	case ARPHRD_TUNNEL:
	case ARPHRD_TUNNEL6:
	case ARPHRD_SIT:
		return "an IP tunnel";
	}
	return "not an Ethernet interface";
}

/* Our programs for clients, replies and containers find an IP packet behind 14 bytes. */
static int check_kinds(const struct keeper_patterns *p, const char *key, struct err *e)
{
	for (size_t i = 0; i < p->count; i++) {
		uint16_t kind = is_exact(p->text[i]) ? interface_type(p->text[i]) : ARPHRD_ETHER;

		if (kind != ARPHRD_ETHER && kind != ARPHRD_VOID) /* a bridge may come later */
			return err_set(e, -EINVAL,
				       "%s: %s is %s; use an interface with Ethernet headers", key,
				       p->text[i], kind_text(kind));
	}
	return 0;
}

/* A missing interface is only a problem in the status, because WireGuard carries the traffic. */
static int check_site(const struct keeper_config *cfg, struct err *e)
{
	uint16_t kind = interface_type(cfg->site_device);

	if (cfg->is_fabric)
		return err_set(e, -EINVAL,
			       "[mesh] site_device cannot be used with transport = fabric");
	if (kind != ARPHRD_ETHER && kind != ARPHRD_VOID)
		return err_set(e, -EINVAL,
			       "[mesh] site_device: %s is %s; use an Ethernet interface",
			       cfg->site_device, kind_text(kind));
	if (keeper_roles_of(cfg, cfg->site_device) & DP_ROLE_BRIDGE)
		return err_set(e, -EINVAL,
			       "[mesh] site_device: %s is also a [worker] bridge; use an interface "
			       "that containers and VMs cannot send on",
			       cfg->site_device);
	return 0;
}

int keeper_check(const struct keeper_config *cfg, struct err *e)
{
	if (!if_nametoindex(cfg->mesh_device))
		return err_set(e, -ENODEV, "[mesh] device: interface %s does not exist",
			       cfg->mesh_device);
	if ((interface_type(cfg->mesh_device) == ARPHRD_ETHER) != cfg->is_fabric)
		return err_set(e, -EINVAL, "[mesh] device: %s is %s Ethernet interface; %s",
			       cfg->mesh_device, cfg->is_fabric ? "not an" : "an",
			       cfg->is_fabric ? "transport = fabric requires one"
					      : "set transport = fabric if that network is "
						"trusted, because traffic on it is not encrypted");
	if (cfg->site_device && check_site(cfg, e))
		return -EINVAL;
	int rc = check_exact(&cfg->public_if, "[edge] public", e);

	if (rc == 0)
		rc = check_exact(&cfg->uplink, "[worker] uplink", e);
	if (rc == 0)
		rc = check_kinds(&cfg->public_if, "[edge] public", e);
	if (rc == 0)
		rc = check_kinds(&cfg->uplink, "[worker] uplink", e);
	return rc < 0 ? rc : check_kinds(&cfg->bridge, "[worker] bridge", e);
}

/* Not the header that our programs for these roles read: told once, and left alone. A pattern may match such an interface, or
 * one may come in the place of another. */
static bool is_unfit(struct keeper *k, const struct nl_link *l, uint32_t roles)
{
	bool wants_ethernet = !(roles & DP_ROLE_MESH) || k->cfg.is_fabric;

	if (!(roles & ~(uint32_t)DP_ROLE_LOOPBACK) || l->is_gone ||
	    (l->kind == ARPHRD_ETHER) == wants_ethernet)
		return false;
	for (size_t i = 0; i < KEEPER_TOLD_MAX; i++)
		if (k->host->told[i] == l->ifindex)
			return true;
	k->host->told[k->host->told_next++ % KEEPER_TOLD_MAX] = l->ifindex;
	keeper_log(roles & DP_ROLE_MESH ? "error" : "warn", "interface_ignored",
		   "if=%s text=\"it is %s, but its role needs an interface %s\"", l->name,
		   l->kind == ARPHRD_ETHER ? "an Ethernet interface" : kind_text(l->kind),
		   wants_ethernet ? "with Ethernet headers" : "without Ethernet headers");
	return true;
}

static struct keeper_if *add(struct keeper *k, const struct nl_link *l)
{
	if (k->facts.if_count == KEEPER_IFS_MAX ||
	    !ARRAY_GROW(&k->facts.ifs, k->facts.if_count, &k->facts.if_room)) {
		keeper_log("error", "interface_ignored",
			   "if=%s text=\"too many interfaces match the patterns in "
			   "edge.conf\"",
			   l->name);
		return NULL;
	}
	struct keeper_if *i = &k->facts.ifs[k->facts.if_count++];

	memset(i, 0, sizeof(*i));
	i->ifindex = l->ifindex;
	return i;
}

static void forget(struct keeper *k, struct keeper_if *i)
{
	keeper_log("info", "interface_gone", "if=%s ifindex=%d", i->name, i->ifindex);
	dp_front_drop(k->dp, i->ifindex);
	dp_forget(k->dp, i->ifindex);
	*i = k->facts.ifs[--k->facts.if_count];
	k->due.update = k->due.routes = true;
}

static const char *roles_text(uint32_t roles, char buf[40])
{
	snprintf(buf, 40, "%s%s%s%s%s%s", roles & DP_ROLE_PUBLIC ? ",public" : "",
		 roles & DP_ROLE_UPLINK ? ",uplink" : "", roles & DP_ROLE_MESH ? ",mesh" : "",
		 roles & DP_ROLE_BRIDGE ? ",bridge" : "", roles & DP_ROLE_SITE ? ",site" : "",
		 roles & DP_ROLE_TUNNEL ? ",tunnel" : "");
	return roles == DP_ROLE_LOOPBACK ? "loopback" : buf + !!buf[0];
}

/* The kernel deletes or renames an interface some time before the event arrives. That event brings the facts up to date. */
static bool is_event_pending(const struct keeper_if *i)
{
	return !if_nametoindex(i->name) && errno == ENODEV;
}

static void attach(struct keeper *k, struct keeper_if *i)
{
	static const char *const xdp_text[] = {"auto", "native", "generic", "off"};
	struct err e = {};
	char buf[40];
	int rc = keeper_card_prepare(k, i, &e);
	bool wants_xdp = i->choice.plan.native || i->choice.plan.generic;

	if (i->choice.interrupts_link && !i->failed)
		keeper_log(
			"warn", "xdp_resets_link",
			"if=%s text=\"changing the XDP mode may interrupt the link for seconds\"",
			i->name);
	if (rc == 0)
		rc = dp_attach(k->dp, i->name, i->roles, i->choice.plan, &i->xdp_refusal, &e);
	i->xdp = i->roles & DP_ROLES_XDP ? dp_xdp_own_mode(k->dp, i->ifindex) : DP_XDP_OFF;
	if (rc < 0 && is_event_pending(i)) {
		i->failed = rc;
		return;
	}
	if (rc < 0) {
		if (rc != i->failed) {
			const char *more = dp_libbpf_text();

			keeper_log("error", "attach_failed", "if=%s text=\"%s\"", i->name, e.text);
			if (*more)
				fprintf(stderr, "%s", more);
		}
		if (rc != i->failed && i->is_extra && keeper_has_default(&k->facts, i->ifindex))
			keeper_log("warn", "default_not_uplink", "if=%s", i->name);
		i->failed = rc;
		if (!i->is_extra) /* trouble.c reports it if replies go there */
			i->fault = KEEPER_IF_UNATTACHED;
		snprintf(i->trouble, sizeof(i->trouble), "%s", e.text);
		return;
	}
	i->failed = 0;
	i->is_blocked = false;
	i->fault = KEEPER_IF_WELL;
	i->attached = i->roles;
	i->is_xdp_taken = wants_xdp && dp_is_xdp_taken(k->dp, i->ifindex);
	k->due.cards |= i->choice.cause != KEEPER_XDP_NO_ROLE;
	k->due.update = true;
	keeper_log("info", "attached", "if=%s ifindex=%d roles=%s xdp=%s", i->name, i->ifindex,
		   roles_text(i->roles, buf), xdp_text[i->xdp]);
	if (i->xdp == DP_XDP_OFF && (wants_xdp || i->choice.cause > KEEPER_XDP_CONFIGURED))
		keeper_log(wants_xdp ? "warn" : "info", "xdp_unavailable",
			   "if=%s text=\"%s; TC forwards the packets instead of XDP\"", i->name,
			   keeper_xdp_why(i));
}

/* Attaches again where the choice of XDP has changed. False: the facts could not be read. */
static bool choose_again(struct keeper *k)
{
	for (size_t n = 0; n < k->facts.if_count; n++) {
		struct keeper_if *i = &k->facts.ifs[n];
		struct dp_xdp_plan was = i->choice.plan;

		if (i->attached != i->roles)
			continue;
		if (keeper_card_prepare(k, i, NULL))
			return false;
		if (was.native != i->choice.plan.native || was.generic != i->choice.plan.generic)
			attach(k, i);
	}
	return true;
}

void keeper_if_event(const struct nl_link *l, struct keeper *k)
{
	struct keeper_if *i = keeper_if_find(&k->facts, l->ifindex);
	uint32_t roles = roles_of_link(&k->cfg, l);
	bool is_unlisted = !roles && is_guest_bridge(k, l);

	if (!roles)
		roles = is_unlisted ? DP_ROLE_BRIDGE : roles_of_guest_port(k, l);
	k->due.scan |= is_unlisted != (i && i->is_guest_bridge); /* for the roles of its ports */
	bool is_extra = !roles && extra_role(k, l);

	if (is_unfit(k, l, roles))
		roles = 0;
	if (is_extra)
		roles = extra_role(k, l);
	if (!roles && has_left_bridge(i, l))
		roles = DP_ROLE_BRIDGE;
	if (k->cfg.site_device && !strcmp(l->name, k->cfg.site_device) && l->kind == ARPHRD_ETHER) {
		is_extra |= !(roles & DP_ROLE_UPLINK);
		roles = (roles & DP_ROLE_PUBLIC) | DP_ROLE_UPLINK | DP_ROLE_SITE;
	}

	/* A default route may leave through an interface that has no role here. */
	k->due.routes |= keeper_has_default(&k->facts, l->ifindex);
	if (l->is_gone) {
		if (i)
			forget(k, i);
		return;
	}
	if (!i && (!roles || !(i = add(k, l))))
		return;
	if (i->attached & ~roles) {
		dp_front_drop(k->dp, i->ifindex);
		dp_detach(k->dp, i->ifindex, i->attached & ~roles); /* renamed */
		keeper_log("info", "detached", "if=%s was=%s", l->name, i->name);
		i->attached &= roles;
	}
	if (i->is_up != l->is_up || i->has_carrier != l->has_carrier || i->is_extra != is_extra ||
	    i->mtu != l->mtu || i->has_mac != l->has_mac || memcmp(i->mac, l->mac, 6) != 0 ||
	    i->roles != roles)
		k->due.update = k->due.routes = true;
	snprintf(i->name, sizeof(i->name), "%s", l->name);
	memcpy(i->mac, l->mac, 6);
	i->master = l->master;
	i->has_mac = l->has_mac;
	i->is_arp = l->is_arp;
	i->is_up = l->is_up;
	i->has_carrier = l->has_carrier;
	/* A pattern may also match ports without a cable. */
	i->needs_carrier |= l->has_carrier || keeper_is_named(&k->cfg.public_if, l->name) ||
			    keeper_is_named(&k->cfg.uplink, l->name);
	i->is_extra = is_extra;
	i->mtu = l->mtu;
	i->is_guest_bridge = is_unlisted;
	i->roles = roles;
	i->is_seen = true;
	/* A parent cannot change its XDP mode once a VLAN on it has a program. */
	if (roles & ~i->attached & DP_ROLE_PUBLIC)
		(void)choose_again(k);
	if (!roles)
		*i = k->facts.ifs[--k->facts.if_count];
	else if (i->attached != roles)
		attach(k, i);
}

static int scan(struct keeper *k)
{
	struct snapshot s = {};
	int rc = SNAPSHOT_READ(k->nl, &s, .links = true);

	if (rc < 0)
		return rc;
	for (size_t i = 0; i < k->facts.if_count; i++)
		k->facts.ifs[i].is_seen = false;
	for (size_t i = 0; i < s.link_count; i++)
		keeper_if_event(&s.link[i], k);
	snapshot_done(&s);
	for (size_t i = k->facts.if_count; i-- > 0;)
		if (!k->facts.ifs[i].is_seen)
			forget(k, &k->facts.ifs[i]);
	return 0;
}

int keeper_if_scan(struct keeper *k)
{
	int rc;

	k->due.scan = false;
	rc = scan(k);
	/* A bridge has changed its role, and its ports may come before it in the list. */
	return rc == 0 && k->due.scan ? scan(k) : rc;
}

void keeper_if_follow_xdp(struct keeper *k)
{
	if (!k->due.cards)
		return;
	k->due.cards = !choose_again(k);
	keeper_cards_report(k);
	keeper_want(&k->facts, &k->want);
}

void keeper_if_verify(struct keeper *k)
{
	for (size_t n = 0; n < k->facts.if_count; n++) {
		struct keeper_if *i = &k->facts.ifs[n];

		bool is_free = i->is_xdp_taken && !dp_is_xdp_taken(k->dp, i->ifindex);
		bool is_there = i->attached == i->roles;

		if (is_there && !is_free && dp_is_attached(k->dp, i->ifindex, i->roles, i->xdp)) {
			if (!i->is_extra)
				keeper_front_look(k, i);
			continue;
		}
		if (is_event_pending(i))
			continue;
		if (is_there && !is_free) {
			keeper_log("warn", "programs_lost",
				   "if=%s text=\"another process detached edgefwd's programs; "
				   "attaching them again\"",
				   i->name);
			i->attached = 0;
			i->is_blocked = true; /* unless they can be put back */
		}
		attach(k, i);
	}
}

bool keeper_if_switch(struct keeper *k)
{
	bool is_done = true;

	for (size_t n = 0; n < k->facts.if_count; n++) {
		attach(k, &k->facts.ifs[n]);
		is_done &= !k->facts.ifs[n].failed || k->facts.ifs[n].is_extra;
	}
	return is_done;
}

int keeper_if_first_failure(struct keeper *k, struct err *e)
{
	for (size_t n = 0; n < k->facts.if_count; n++) {
		struct keeper_if *i = &k->facts.ifs[n];
		bool is_required = (i->roles & DP_ROLE_MESH) ||
				   keeper_is_named(&k->cfg.public_if, i->name) ||
				   keeper_is_named(&k->cfg.uplink, i->name) ||
				   keeper_is_named(&k->cfg.bridge, i->name);

		if (i->failed && is_required)
			return err_set(e, i->failed,
				       "interface %s: programs cannot be attached: %s", i->name,
				       strerror(-i->failed));
	}
	return 0;
}
