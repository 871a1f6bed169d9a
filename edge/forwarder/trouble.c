/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/trouble.c - the problems that edgefwd contributes to `edgectl status`. */
#include "edge/forwarder/internal.h"

#include <string.h>

#include "edge/model/problem.h"

/* Is this an edge whose public interfaces are all missing, down or without a carrier? */
static bool has_no_public(const struct keeper *k)
{
	for (size_t n = 0; n < k->facts.if_count; n++)
		if (k->facts.ifs[n].has_carrier && (k->facts.ifs[n].roles & DP_ROLE_PUBLIC))
			return false;
	return k->cfg.public_if.count > 0;
}

static enum problem_hop hop_of(const struct keeper_if *i, bool is_egress)
{
	if (i->roles & DP_ROLE_PUBLIC)
		return is_egress ? PROBLEM_HOP_WAY_BACK : PROBLEM_HOP_EDGE;
	if (i->roles & DP_ROLE_MESH)
		return PROBLEM_HOP_TUNNEL;
	return is_egress && (i->roles & DP_ROLE_BRIDGE) ? PROBLEM_HOP_WORKER : PROBLEM_HOP_WAY_BACK;
}

static void add_interface(const struct keeper *k, const struct keeper_if *i, struct problem_list *l)
{
	struct problem_subject s = {.item = i->name,
				    .hop = hop_of(i, i->fault == KEEPER_IF_EGRESS_TAKEN)};

	if (i->fault == KEEPER_IF_UNATTACHED)
		problem_add(l, PROBLEM_ATTACH_FAILED, &s, "%s", i->trouble);
	else if (i->is_blocked)
		problem_add(l, PROBLEM_TC_BLOCKED, &s, "%s%s", i->trouble,
			    k->vip->gate[0] ? ": no VIP is announced" : "");
	else if (i->fault)
		problem_add(l, PROBLEM_TC_BLOCKED, PROBLEM_OF(.item = i->name, .has_no_hop = true),
			    "%s", i->trouble);
	if (i->is_extra && i->failed && keeper_has_default(&k->facts, i->ifindex))
		problem_add(l, PROBLEM_REPLIES_BYPASS, NULL,
			    "replies are routed to %s, where they bypass the load balancer",
			    i->name);
	if (keeper_is_uplink(i) && i->needs_carrier && !i->has_carrier)
		problem_add(l, PROBLEM_UPLINK_DOWN, &s, "the uplink %s has no carrier", i->name);
}

/* The addresses have moved to a bridge or bond, and edge.conf still names its port. */
static void add_port(const struct keeper *k, const struct keeper_if *i, struct problem_list *l)
{
	const struct keeper_if *master = keeper_if_find(&k->facts, i->master);

	if (keeper_is_uplink(i) && master && !keeper_is_uplink(master) &&
	    keeper_is_routed(&k->facts, i->master) && !keeper_is_routed(&k->facts, i->ifindex))
		problem_add(l, PROBLEM_UPLINK_IS_PORT, PROBLEM_OF(.item = master->name),
			    "the uplink %s is a port of %s, so it cannot resolve next hops",
			    i->name, master->name);
}

/* Layer 2 mode needs no address on an interface. One with a subnet was probably meant for the host. */
static void add_own_address(const struct keeper *k, const struct nl_addr *a, struct problem_list *l)
{
	char text[IP_TEXT_MAX];
	struct dp_vip vip;

	if (a->bits < 128 && !keeper_vip_read(dp_fds(k->dp), &a->addr, &vip) &&
	    !(vip.flags & DP_VIP_SHARED))
		problem_add(
			l, PROBLEM_VIP_HIDES_HOST, NULL,
			"vip %s is an address of this machine, whose own ports are closed there",
			ip_text(&a->addr, text));
}

static void add_return(const struct keeper_return *r, struct problem_list *l)
{
	if (r->why[0] && r->is_refused)
		problem_add(l, PROBLEM_NODE_REFUSED, NULL,
			    "the mesh refuses to take this node back: %s", r->why);
	else if (r->why[0])
		problem_add(l, PROBLEM_RETURN_FAILED, NULL,
			    "this node cannot return to the mesh: %s", r->why);
}

static void add_problems(const struct keeper *k, struct problem_list *l)
{
	add_return(&k->loop->returning, l);
	if (has_no_public(k))
		problem_add(l, PROBLEM_NO_PUBLIC_INTERFACE, NULL,
			    "no public interface is up with a carrier: no VIP is announced");
	for (size_t n = 0; n < k->facts.if_count; n++) {
		add_interface(k, &k->facts.ifs[n], l);
		add_port(k, &k->facts.ifs[n], l);
	}
	for (size_t n = 0; k->cfg.segment && !k->cfg.hook.path && n < k->facts.seen.addr_count; n++)
		add_own_address(k, &k->facts.seen.addr[n], l);
	if (k->paths->uplinks_err)
		problem_add(
			l, PROBLEM_UPLINKS_NOT_ROUTED, NULL,
			"all replies take one uplink, because route lookups cannot be set up: %s",
			strerror(-k->paths->uplinks_err));
	if (k->host->cgroups_err)
		problem_add(l, PROBLEM_OUTBOUND_MAY_LEAK, NULL,
			    "outbound traffic may leak: cannot attach the cgroup programs: %s",
			    strerror(-k->host->cgroups_err));
	if (k->paths->site_fault)
		problem_add(l, PROBLEM_SITE_UNUSED, PROBLEM_OF(.item = k->cfg.site_device),
			    "the site interface %s is not used: %s", k->cfg.site_device,
			    k->paths->site_fault);
}

void keeper_problem(const struct keeper *k, size_t index, struct fwd_msg *reply)
{
	struct fwd_problem *p = &reply->problem;
	struct problem_list l = {0};

	add_problems(k, &l);
	p->count = (uint8_t)l.count;
	if (index < l.count) {
		const struct problem_entry *e = &l.entry[index];

		snprintf(p->id, sizeof(p->id), "%s", problem_info(e->id)->id);
		memcpy(p->interface, e->item, sizeof(p->interface) - 1);
		p->hop = (uint8_t)e->hop;
		reply->data_bytes = (uint16_t)strnlen(e->text, FWD_DATA_MAX);
		memcpy(reply->data, e->text, reply->data_bytes);
	}
	problem_list_clear(&l);
}
