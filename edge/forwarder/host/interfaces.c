/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/host/interfaces.c - which interfaces are ours, and that they have their programs. */
#include "edge/base/array.h"
#include "edge/base/log.h"
#include "edge/forwarder/internal.h"
#include "edge/os/interface_of.h"
#include "edge/os/link_kind.h"

#include <errno.h>
#include <fnmatch.h>
#include <linux/if_arp.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

static bool matches(const struct keeper_patterns *p, const char *name)
{
	for (size_t i = 0; i < p->count; i++)
		if (fnmatch(p->text[i], name, 0) == 0)
			return true;
	return false;
}

static bool is_exact(const char *pattern)
{
	return !strpbrk(pattern, "*?[");
}

/* By its exact name. */
static bool is_named(const struct keeper_patterns *p, const char *name)
{
	for (size_t i = 0; i < p->count; i++)
		if (strcmp(p->text[i], name) == 0)
			return true;
	return false;
}

uint32_t keeper_roles_of(const struct keeper_config *cfg, const char *name)
{
	uint32_t roles = 0;

	if (!strcmp(name, cfg->mesh_device))
		/* And nothing else, whatever a wide pattern says; but one interface may be all there is. */
		return cfg->is_fabric && is_named(&cfg->public_if, name)
			       ? DP_ROLE_MESH | DP_ROLE_PUBLIC | DP_ROLE_UPLINK
			       : DP_ROLE_MESH;
	if (!strcmp(name, "lo"))
		return 0;
	/* Replies of local backends leave where clients come in. */
	if (matches(&cfg->public_if, name))
		roles |= DP_ROLE_PUBLIC | DP_ROLE_UPLINK;
	if (matches(&cfg->uplink, name))
		roles |= DP_ROLE_UPLINK;
	/* One that leads outside has another program there: its guests are met at their ports. */
	if (!roles && matches(&cfg->bridge, name))
		roles |= DP_ROLE_BRIDGE;
	return roles;
}

/* Does `p` have a pattern other than this name? */
static bool has_more(const struct keeper_patterns *p, const char *but)
{
	for (size_t i = 0; i < p->count; i++)
		if (strcmp(p->text[i], but) != 0)
			return true;
	return false;
}

uint32_t keeper_kinds(const struct keeper_config *cfg)
{
	/* Any host may get an extra interface. */
	uint32_t kinds = DP_KIND(keeper_roles_of(cfg, cfg->mesh_device)) | DP_KIND(DP_ROLE_UPLINK);

	if (has_more(&cfg->public_if, cfg->mesh_device))
		kinds |= DP_KIND(DP_ROLE_PUBLIC | DP_ROLE_UPLINK);
	if (cfg->site_device)
		kinds |= DP_KIND(keeper_roles_of(cfg, cfg->site_device) | DP_ROLE_UPLINK |
				 DP_ROLE_SITE);
	return kinds | DP_KIND(DP_ROLE_BRIDGE); /* a container engine may come at any time */
}

/* Guests' ports of our bridges have the bridge's hook too. Where the bridge also leads outside, a guest sends past this host's own
 * stack; and where netfilter is called for bridges and tracks connections, as beside Docker, it puts fragments together before
 * the bridge's own hook, and such a packet fits no wire. */
static uint32_t roles_of_link(const struct keeper_config *cfg, const struct nl_link *l)
{
	uint32_t roles = keeper_roles_of(cfg, l->name);
	char bridge[IF_NAMESIZE];

	if (!roles && l->is_guest && l->master && if_indextoname((unsigned)l->master, bridge) &&
	    matches(&cfg->bridge, bridge))
		roles = DP_ROLE_BRIDGE;
	return roles;
}

/* Bridges that lead only to this machine's guests need no configuration. deliver_find() accepts backends by the same rule. */
static bool is_guest_bridge(struct keeper *k, const struct nl_link *l)
{
	const struct keeper_if *known = keeper_if_find(k, l->ifindex);
	int kind;

	if (!l->is_bridge || l->is_gone)
		return false;
	for (size_t i = 0; i < k->default_count; i++)
		if (k->defaults[i].oif == l->ifindex)
			return false;
	kind = link_kind_of((uint32_t)l->ifindex);
	return kind < 0 ? known && known->is_guest_bridge : kind == LINK_GUEST_BRIDGE;
}

/* The role of a port of such a bridge. Tap ports get no programs: before Linux 6.6 those conflict with libvirt's bandwidth limits. */
static uint32_t roles_of_guest_port(struct keeper *k, const struct nl_link *l)
{
	const struct keeper_if *bridge = l->master ? keeper_if_find(k, l->master) : NULL;

	if (!bridge || !bridge->is_guest_bridge)
		return 0;
	k->is_scan_due |= !l->is_guest; /* the bridge leads outside now */
	return l->is_veth ? DP_ROLE_BRIDGE : 0;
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

	if (!roles || l->is_gone || (l->kind == ARPHRD_ETHER) == wants_ethernet)
		return false;
	for (size_t i = 0; i < KEEPER_TOLD_MAX; i++)
		if (k->told[i] == l->ifindex)
			return true;
	k->told[k->told_next++ % KEEPER_TOLD_MAX] = l->ifindex;
	keeper_log(roles & DP_ROLE_MESH ? "error" : "warn", "interface_ignored",
		   "if=%s text=\"it is %s, but its role needs an interface %s\"", l->name,
		   l->kind == ARPHRD_ETHER ? "an Ethernet interface" : kind_text(l->kind),
		   wants_ethernet ? "with Ethernet headers" : "without Ethernet headers");
	return true;
}

struct keeper_if *keeper_if_find(struct keeper *k, int ifindex)
{
	for (size_t i = 0; i < k->if_count; i++)
		if (k->ifs[i].ifindex == ifindex)
			return &k->ifs[i];
	return NULL;
}

struct keeper_if *keeper_if_mesh(struct keeper *k)
{
	for (size_t i = 0; i < k->if_count; i++)
		if (k->ifs[i].roles & DP_ROLE_MESH)
			return &k->ifs[i];
	return NULL;
}

static struct keeper_if *add(struct keeper *k, const struct nl_link *l)
{
	if (k->if_count == KEEPER_IFS_MAX || !ARRAY_GROW(&k->ifs, k->if_count, &k->if_room)) {
		keeper_log("error", "interface_ignored",
			   "if=%s text=\"too many interfaces match the patterns in "
			   "edge.conf\"",
			   l->name);
		return NULL;
	}
	struct keeper_if *i = &k->ifs[k->if_count++];

	memset(i, 0, sizeof(*i));
	i->ifindex = l->ifindex;
	return i;
}

static void forget(struct keeper *k, struct keeper_if *i)
{
	keeper_log("info", "interface_gone", "if=%s ifindex=%d", i->name, i->ifindex);
	dp_forget(k->dp, i->ifindex);
	*i = k->ifs[--k->if_count];
	k->is_host_dirty = k->is_routes_dirty = true;
}

static const char *roles_text(uint32_t roles, char buf[40])
{
	snprintf(buf, 40, "%s%s%s%s%s", roles & DP_ROLE_PUBLIC ? ",public" : "",
		 roles & DP_ROLE_UPLINK ? ",uplink" : "", roles & DP_ROLE_MESH ? ",mesh" : "",
		 roles & DP_ROLE_BRIDGE ? ",bridge" : "", roles & DP_ROLE_SITE ? ",site" : "");
	return buf[0] ? buf + 1 : buf;
}

static void attach(struct keeper *k, struct keeper_if *i)
{
	static const char *const xdp_text[] = {"auto", "native", "generic", "off"};
	struct err e = {};
	char buf[40];
	int rc = dp_attach(k->dp, i->name, i->roles, k->cfg.xdp, &i->xdp, &e);

	if (rc < 0) {
		/* Gone again before we came: its event is on the way. */
		if (rc != i->failed && rc != -ENODEV) {
			const char *more = dp_libbpf_text();

			keeper_log("error", "attach_failed", "if=%s text=\"%s\"", i->name, e.text);
			if (*more)
				fprintf(stderr, "%s", more);
		}
		i->failed = rc;
		if (!i->is_extra) /* keeper_extra_check() reports it if replies go there */
			i->fault = KEEPER_IF_UNATTACHED;
		snprintf(i->trouble, sizeof(i->trouble), "%s", e.text);
		return;
	}
	i->failed = 0;
	i->is_blocked = false;
	i->fault = KEEPER_IF_WELL;
	i->attached = i->roles;
	i->is_xdp_taken = (i->roles & DP_ROLES_XDP) && k->cfg.xdp == DP_XDP_AUTO &&
			  i->xdp == DP_XDP_OFF && dp_is_xdp_taken(k->dp, i->ifindex);
	k->is_host_dirty = true;
	keeper_log("info", "attached", "if=%s ifindex=%d roles=%s xdp=%s", i->name, i->ifindex,
		   roles_text(i->roles, buf), xdp_text[i->xdp]);
	if (k->cfg.xdp == DP_XDP_OFF || i->xdp != DP_XDP_OFF)
		return;
	if ((i->roles & (DP_ROLE_PUBLIC | DP_ROLE_SITE)) ||
	    ((i->roles & DP_ROLE_MESH) && k->cfg.is_fabric))
		keeper_log("warn", "xdp_unavailable",
			   "if=%s text=\"%sTC forwards the packets instead of XDP\"", i->name,
			   i->is_xdp_taken ? "another XDP program is attached; "
					   : "the driver has no native XDP; ");
}

void keeper_if_event(const struct nl_link *l, struct keeper *k)
{
	struct keeper_if *i = keeper_if_find(k, l->ifindex);
	uint32_t roles = roles_of_link(&k->cfg, l);
	bool is_unlisted = !roles && is_guest_bridge(k, l);

	if (!roles)
		roles = is_unlisted ? DP_ROLE_BRIDGE : roles_of_guest_port(k, l);
	k->is_scan_due |= is_unlisted != (i && i->is_guest_bridge); /* for the roles of its ports */
	bool is_extra = !roles && keeper_extra_wants(k, l);

	if (is_unfit(k, l, roles))
		roles = 0;
	if (is_extra)
		roles = DP_ROLE_UPLINK;
	if (k->cfg.site_device && !strcmp(l->name, k->cfg.site_device) && l->kind == ARPHRD_ETHER) {
		is_extra |= !(roles & DP_ROLE_UPLINK);
		roles = (roles & DP_ROLE_PUBLIC) | DP_ROLE_UPLINK | DP_ROLE_SITE;
	}

	/* A default route may leave through an interface that has no role here. */
	for (size_t r = 0; r < k->default_count; r++)
		if (k->defaults[r].oif == l->ifindex)
			k->is_routes_dirty = true;
	if (l->is_gone) {
		if (i)
			forget(k, i);
		return;
	}
	if (!i && (!roles || !(i = add(k, l))))
		return;
	if (i->attached & ~roles) {
		dp_detach(k->dp, i->ifindex, i->attached & ~roles); /* renamed */
		keeper_log("info", "detached", "if=%s was=%s", l->name, i->name);
		i->attached &= roles;
	}
	if (i->is_up != l->is_up || i->has_carrier != l->has_carrier || i->is_extra != is_extra ||
	    i->mtu != l->mtu || i->has_mac != l->has_mac || memcmp(i->mac, l->mac, 6) != 0 ||
	    i->roles != roles)
		k->is_host_dirty = k->is_routes_dirty = true;
	snprintf(i->name, sizeof(i->name), "%s", l->name);
	memcpy(i->mac, l->mac, 6);
	i->has_mac = l->has_mac;
	i->is_arp = l->is_arp;
	i->is_up = l->is_up;
	i->has_carrier = l->has_carrier;
	/* A pattern may also match ports without a cable. */
	i->needs_carrier |= l->has_carrier || is_named(&k->cfg.public_if, l->name) ||
			    is_named(&k->cfg.uplink, l->name);
	i->is_extra = is_extra;
	i->mtu = l->mtu;
	i->is_guest_bridge = is_unlisted;
	i->roles = roles;
	i->is_seen = true;
	if (!roles)
		*i = k->ifs[--k->if_count];
	else if (i->attached != roles)
		attach(k, i);
}

static void seen_cb(const struct nl_link *l, void *arg)
{
	keeper_if_event(l, arg);
}

static int scan(struct keeper *k)
{
	struct nl_cbs cbs = {.link_cb = seen_cb, .arg = k};

	for (size_t i = 0; i < k->if_count; i++)
		k->ifs[i].is_seen = false;
	int rc = nl_dump_links(k->nl, NULL, 0, &cbs);

	if (rc < 0)
		return rc;
	for (size_t i = k->if_count; i-- > 0;)
		if (!k->ifs[i].is_seen)
			forget(k, &k->ifs[i]);
	return 0;
}

int keeper_if_scan(struct keeper *k)
{
	int rc;

	k->is_scan_due = false;
	rc = scan(k);
	/* A bridge has changed its role, and its ports may come before it in the list. */
	return rc == 0 && k->is_scan_due ? scan(k) : rc;
}

void keeper_if_follow_xdp(struct keeper *k)
{
	if (k->cfg.xdp != DP_XDP_AUTO || !dp_follow_syn_policies(k->dp))
		return;
	for (size_t n = 0; n < k->if_count; n++)
		if ((k->ifs[n].roles & DP_ROLE_PUBLIC) && k->ifs[n].xdp != DP_XDP_NATIVE)
			attach(k, &k->ifs[n]);
}

void keeper_if_verify(struct keeper *k)
{
	for (size_t n = 0; n < k->if_count; n++) {
		struct keeper_if *i = &k->ifs[n];

		bool is_free = i->is_xdp_taken && !dp_is_xdp_taken(k->dp, i->ifindex);
		bool is_there = i->attached == i->roles;

		if (is_there && !is_free && dp_is_attached(k->dp, i->ifindex, i->roles, i->xdp)) {
			if (!i->is_extra)
				keeper_front_look(k, i);
			continue;
		}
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

	for (size_t n = 0; n < k->if_count; n++) {
		attach(k, &k->ifs[n]);
		is_done &= !k->ifs[n].failed || k->ifs[n].is_extra;
	}
	return is_done;
}

int keeper_if_first_failure(struct keeper *k, struct err *e)
{
	for (size_t n = 0; n < k->if_count; n++) {
		struct keeper_if *i = &k->ifs[n];
		const struct keeper_patterns *p[] = {&k->cfg.public_if, &k->cfg.uplink,
						     &k->cfg.bridge};
		bool is_named = i->roles & DP_ROLE_MESH;

		for (size_t j = 0; j < 3; j++)
			for (size_t m = 0; m < p[j]->count; m++)
				is_named = is_named || !strcmp(p[j]->text[m], i->name);
		if (i->failed && is_named)
			return err_set(e, i->failed,
				       "interface %s: programs cannot be attached: %s", i->name,
				       strerror(-i->failed));
	}
	return 0;
}
