/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/host/gateways.c - default gateways that don't answer: a placeholder keeps packets coming to TC egress. */
#include "edge/base/log.h"
#include "edge/forwarder/host/host.h"

#include <errno.h>
#include <linux/neighbour.h>
#include <string.h>

#define CONFIRM_MS 1500 /* in layer 2 mode; the kernel's six probes then take 6 s to fail */
#define PROBE_MS 2000	/* ask again this often while there is no answer */
#define UNRESOLVED_MS                                                                              \
	2000 /* a live gateway answers in milliseconds; the kernel itself gives up after 3 s */
#define RESOLICIT                                                                                  \
	3 /* broadcasts after unicast probes failed: finds a gateway whose MAC has changed */

static const char *const dir[] = {"ipv4/neigh", "ipv6/neigh"};

/* The kernel forgets a stale entry's failure only if it may ask everyone again. */
static void set_resolicit(const struct keeper *k, const char *ifname)
{
	for (size_t i = 0; i < 2; i++)
		if (keeper_sysctl_raise(k, dir[i], ifname, "mcast_resolicit", RESOLICIT) < 0)
			keeper_log("warn", "sysctl_failed",
				   "path=/proc/sys/net/%s/%s/mcast_resolicit", dir[i], ifname);
}

int keeper_gw_restore_resolicit(struct keeper *k)
{
	int rc = 0;

	for (size_t n = 0; n < k->facts.seen.link_count; n++)
		for (size_t i = 0; i < 2 && !rc; i++)
			rc = keeper_sysctl_restore(k, dir[i], k->facts.seen.link[n].name,
						   "mcast_resolicit", RESOLICIT);
	return rc;
}

/* All default routes' gateways on interfaces where our egress program waits. */
void keeper_gw_retarget(struct keeper *k)
{
	for (size_t i = 0; i < k->facts.gw_count; i++)
		k->facts.gw[i].is_wanted = false;
	for (size_t r = 0; r < k->facts.default_count; r++) {
		const struct nl_route *d = &k->facts.defaults[r];
		const struct keeper_if *out = keeper_if_find(&k->facts, d->oif);
		size_t i = keeper_gw_index(&k->facts, d->oif, &d->gateway);

		if (ip_is_zero(&d->gateway) || !keeper_is_uplink(out) || !out->has_mac ||
		    !out->is_arp)
			continue;
		if (i == KEEPER_GATEWAYS_MAX)
			continue;
		if (i == k->facts.gw_count) {
			k->facts.gw[i] = (struct keeper_gw){.ifindex = d->oif, .addr = d->gateway};
			k->facts.gw_count++;
		}
		k->facts.gw[i].family = d->family;
		k->facts.gw[i].metric = d->metric;
		k->facts.gw[i].is_wanted = true;
	}
	for (size_t i = k->facts.gw_count; i-- > 0;)
		if (!k->facts.gw[i].is_wanted)
			k->facts.gw[i] = k->facts.gw[--k->facts.gw_count];
}

/* Does the kernel send through another gateway while this one is unresolved? A placeholder would prevent that. */
static bool is_avoided(const struct keeper *k, const struct keeper_gw *g)
{
	for (size_t i = 0; i < k->facts.gw_count; i++) {
		const struct keeper_gw *other = &k->facts.gw[i];

		if (other == g || other->is_silent || other->family != g->family ||
		    other->metric != g->metric)
			continue;
		return g->family == AF_INET
			       ? keeper_sysctl_get("ipv4", ".", "fib_multipath_use_neigh") > 0
			       : keeper_sysctl_get("ipv6/conf", "all", "forwarding") == 0;
	}
	return false;
}

static void place(struct keeper *k, struct keeper_gw *g, const struct keeper_if *out)
{
	char text[IP_TEXT_MAX];
	int rc;

	if (is_avoided(k, g)) {
		if (!g->is_silent)
			keeper_log("warn", "gateway_silent",
				   "gateway=%s if=%s placeholder=unneeded", ip_text(&g->addr, text),
				   out->name);
		g->is_silent = true;
		g->is_placeholder = false;
		return;
	}
	set_resolicit(k, out->name);
	rc = nl_neigh_set_stale(k->nl, g->ifindex, &g->addr, out->mac);
	if (!g->is_placeholder || rc < 0)
		keeper_log("warn", "gateway_silent", "gateway=%s if=%s placeholder=%s",
			   ip_text(&g->addr, text), out->name, rc < 0 ? strerror(-rc) : "set");
	g->is_placeholder = rc == 0;
	g->is_silent = true;
	g->unresolved_ms = 0;
}

static void look(struct keeper *k, struct keeper_gw *g)
{
	const struct keeper_if *out = keeper_if_find(&k->facts, g->ifindex);
	uint64_t now = uv_now(k->uv);
	struct nl_neigh n = {};
	char text[IP_TEXT_MAX];

	if (!out)
		return;
	int rc = nl_neigh_get(k->nl, g->ifindex, &g->addr, &n);

	if (rc < 0 && rc != -ENOENT)
		return; /* the interface is on its way out */
	bool is_ours = n.has_mac && memcmp(n.mac, out->mac, 6) == 0;

	if (n.state & (NUD_PERMANENT | NUD_NOARP)) {
		g->is_silent = false;
		return; /* the operator's own */
	}
	/* By itself, the kernel trusts an answer for up to 50 s. */
	if (k->cfg.segment && !k->cfg.hook.path && (out->roles & DP_ROLE_PUBLIC) &&
	    (n.state & (NUD_REACHABLE | NUD_STALE | NUD_DELAY)) &&
	    n.confirmed_ago_ms >= CONFIRM_MS) {
		set_resolicit(k, out->name);
		(void)nl_neigh_confirm(k->nl, g->ifindex, &g->addr); /* again on the next tick */
	}
	if ((n.state & (NUD_REACHABLE | NUD_STALE | NUD_DELAY | NUD_PROBE)) && !is_ours) {
		if (g->is_silent)
			keeper_log("info", "gateway_back", "gateway=%s if=%s",
				   ip_text(&g->addr, text), out->name);
		g->is_placeholder = g->is_silent = false;
		g->unresolved_ms = 0;
		return;
	}
	if (is_ours && is_avoided(k, g))
		(void)nl_neigh_del(k->nl, g->ifindex, &g->addr); /* again on the next tick */
	if (n.state & NUD_FAILED) {
		place(k, g, out);
	} else if (n.state & NUD_INCOMPLETE) {
		if (!g->unresolved_ms)
			g->unresolved_ms = now;
		else if (now - g->unresolved_ms >= UNRESOLVED_MS)
			place(k, g, out);
	}
	if (n.state & (NUD_STALE | NUD_DELAY | NUD_PROBE))
		g->is_placeholder = g->is_silent = true; /* of an earlier run, perhaps */
	/* IPv6 avoids a router only while its entry has failed, and probes it by itself. */
	if (g->family == AF_INET6 && (n.state & NUD_FAILED) && is_avoided(k, g))
		return;
	if (!g->probed_ms || now - g->probed_ms >= PROBE_MS) {
		(void)nl_neigh_probe(k->nl, g->ifindex, &g->addr); /* again in two seconds */
		g->probed_ms = now;
	}
}

void keeper_gw_tick(struct keeper *k)
{
	for (size_t i = 0; i < k->facts.gw_count; i++)
		look(k, &k->facts.gw[i]);
}

void keeper_gw_failed(struct keeper *k, const struct nl_neigh *n)
{
	size_t i = keeper_gw_index(&k->facts, n->ifindex, &n->addr);

	if (i < k->facts.gw_count)
		look(k, &k->facts.gw[i]);
}

int keeper_gw_remove_placeholders(struct keeper *k)
{
	for (size_t i = 0; i < k->facts.seen.link_count; i++) {
		const struct nl_link *l = &k->facts.seen.link[i];
		struct snapshot s = {};

		if (!l->has_mac || !(keeper_roles_of(&k->cfg, l->name) & DP_ROLE_UPLINK) ||
		    SNAPSHOT_READ(k->nl, &s, .neighs_of = l->ifindex))
			continue;
		/* A deletion fails only if the interface has gone. */
		for (size_t n = 0; n < s.neigh_count; n++)
			if (s.neigh[n].has_mac && !(s.neigh[n].state & NUD_PERMANENT) &&
			    !memcmp(s.neigh[n].mac, l->mac, 6))
				(void)nl_neigh_del(k->nl, l->ifindex, &s.neigh[n].addr);
		snapshot_done(&s);
	}
	return 0;
}
