/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/forwarder/wanted/facts.h"

#include <fnmatch.h>

#include "edge/base/array.h"

bool keeper_matches(const struct keeper_patterns *p, const char *name)
{
	for (size_t i = 0; i < p->count; i++)
		if (fnmatch(p->text[i], name, 0) == 0)
			return true;
	return false;
}

/* By its exact name. */
bool keeper_is_named(const struct keeper_patterns *p, const char *name)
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
		return cfg->is_fabric && keeper_is_named(&cfg->public_if, name)
			       ? DP_ROLE_MESH | DP_ROLE_PUBLIC | DP_ROLE_UPLINK
			       : DP_ROLE_MESH;
	if (!strcmp(name, "lo"))
		return cfg->share_count ? DP_ROLE_LOOPBACK : 0;
	/* Replies of local backends leave where clients come in. */
	if (keeper_matches(&cfg->public_if, name))
		roles |= DP_ROLE_PUBLIC | DP_ROLE_UPLINK;
	if (keeper_matches(&cfg->uplink, name))
		roles |= DP_ROLE_UPLINK;
	/* One that leads outside has another program there: its guests are met at their ports. */
	if (!roles && keeper_matches(&cfg->bridge, name))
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

/* DP_KIND() of all roles that keeper_roles_of() may name, now or when an interface comes. */
static uint64_t kinds_of(const struct keeper_config *cfg)
{
	/* Any host may get an extra interface. */
	uint64_t kinds = DP_KIND(keeper_roles_of(cfg, cfg->mesh_device)) | DP_KIND(DP_ROLE_UPLINK);

	if (has_more(&cfg->public_if, cfg->mesh_device))
		kinds |= DP_KIND(DP_ROLE_PUBLIC | DP_ROLE_UPLINK);
	if (!cfg->is_fabric)
		kinds |= DP_KIND(DP_ROLE_TUNNEL);
	if (cfg->site_device)
		kinds |= DP_KIND(keeper_roles_of(cfg, cfg->site_device) | DP_ROLE_UPLINK |
				 DP_ROLE_SITE);
	return kinds | DP_KIND(DP_ROLE_BRIDGE); /* a container engine may come at any time */
}

struct dp_config keeper_loader_config(const struct keeper_config *cfg)
{
	return (struct dp_config){.pin_dir = cfg->pin_dir,
				  .sizes = cfg->sizes,
				  .is_fabric = cfg->is_fabric,
				  .has_site = cfg->site_device,
				  .has_share = cfg->share_count,
				  .invite_port = cfg->invite_port,
				  .has_segment = cfg->segment && !cfg->hook.path,
				  .kinds = kinds_of(cfg)};
}

struct keeper_if *keeper_if_find(const struct keeper_facts *f, int ifindex)
{
	for (size_t i = 0; i < f->if_count; i++)
		if (f->ifs[i].ifindex == ifindex)
			return &f->ifs[i];
	return NULL;
}

struct keeper_if *keeper_if_mesh(const struct keeper_facts *f)
{
	for (size_t i = 0; i < f->if_count; i++)
		if (f->ifs[i].roles & DP_ROLE_MESH)
			return &f->ifs[i];
	return NULL;
}

const struct keeper_if *keeper_if_site(const struct keeper_facts *f)
{
	for (size_t i = 0; i < f->if_count; i++)
		if (f->ifs[i].attached & DP_ROLE_SITE)
			return &f->ifs[i];
	return NULL;
}

bool keeper_is_uplink(const struct keeper_if *i)
{
	return i && i->is_up && !i->is_extra && (i->roles & DP_ROLE_UPLINK);
}

/* Higher is better for the machine's own packets to VIPs, which must pass a program of ours. */
static int rank_of(const struct keeper_facts *f, const struct nl_route *r)
{
	const struct keeper_if *out = keeper_if_find(f, r->oif);

	return (out && out->attached) * 2 + !r->is_down;
}

const struct nl_route *keeper_default(const struct keeper_facts *f, uint8_t family)
{
	const struct nl_route *best = NULL;

	for (size_t i = 0; i < f->default_count; i++) {
		const struct nl_route *r = &f->defaults[i];

		if (r->family == family &&
		    (!best || rank_of(f, r) > rank_of(f, best) ||
		     (rank_of(f, r) == rank_of(f, best) && r->metric < best->metric)))
			best = r;
	}
	return best;
}

bool keeper_has_default(const struct keeper_facts *f, int ifindex)
{
	for (size_t i = 0; i < f->default_count; i++)
		if (f->defaults[i].oif == ifindex)
			return true;
	return false;
}

bool keeper_has_ifindex(const struct keeper_ifindexes *set, int ifindex)
{
	size_t i;

	ARRAY_LOWER_BOUND(i, set->count, set->at[i] < ifindex);
	return i < set->count && set->at[i] == ifindex;
}

bool keeper_is_routed(const struct keeper_facts *f, int ifindex)
{
	return keeper_has_default(f, ifindex) || keeper_has_ifindex(&f->addressed, ifindex);
}

size_t keeper_gw_index(const struct keeper_facts *f, int ifindex, const struct ip_addr *addr)
{
	size_t i = 0;

	while (i < f->gw_count && !(f->gw[i].ifindex == ifindex && ip_equal(&f->gw[i].addr, addr)))
		i++;
	return i;
}

struct ip_addr keeper_address_of(const struct keeper_facts *f, int ifindex, uint8_t family)
{
	for (size_t i = 0; i < f->seen.addr_count; i++) {
		const struct nl_addr *a = &f->seen.addr[i];

		if (a->ifindex == ifindex && a->is_global &&
		    ip_is_v4(&a->addr) == (family == AF_INET))
			return a->addr;
	}
	return (struct ip_addr){};
}
