/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/host/read.c - brings the facts up to date. */
#include "edge/forwarder/host/host.h"

#include <string.h>
#include <sys/random.h>

#include "edge/forwarder/loader/kernel.h"

static bool is_strict(const struct keeper_if *i)
{
	int all = keeper_sysctl_get("ipv4/conf", "all", "rp_filter");
	int own = keeper_sysctl_get("ipv4/conf", i->name, "rp_filter");

	return (all > own ? all : own) == 1;
}

/* Where unassured flows are: for our programs, and for those of a start before this one. */
static uint32_t flow_flags(const struct keeper *k)
{
	if (dp_has_older(k->dp) && k->host->older_ticks < KEEPER_OLDER_RUNS_S)
		return 0;
	return DP_HOST_YOUNG | (k->host->older_ticks < KEEPER_OLDER_LIFE_S ? 0 : DP_HOST_NOT_OLDER);
}

void keeper_host_adopt(struct keeper *k)
{
	struct dp_host *h = &k->facts.written;

	/* What an earlier run found out holds until we know better. */
	if (dp_array_get(k->dp, "dp_host", 0, h) < 0)
		memset(h, 0, sizeof(*h));
	h->abi = DP_ABI_VERSION;
	/* Without the flag an older edgefwd has written this, or one that had not done with it. */
	if (h->flags & DP_HOST_YOUNG)
		k->host->older_ticks = KEEPER_OLDER_RUNS_S;
	if (dp_old_abi(k->dp) || dp_has_older(k->dp))
		h->flags &= ~DP_HOST_ALL_PORTS;
	else if (k->host->is_fresh)
		h->flags |= DP_HOST_ALL_PORTS;
	/* What one program marks, another one lets out, whichever is replaced first. */
	if (!h->gre_mark)
		h->gre_mark = dp_old_gre_mark(k->dp);
	while (!h->gre_mark)
		if (getrandom(&h->gre_mark, sizeof(h->gre_mark), 0) < 0)
			h->gre_mark = (uint32_t)uv_hrtime() | 1;
	(void)dp_array_set(k->dp, "dp_host", 0, h); /* keeper_host_apply() reports it */
	k->due.update = k->due.routes = k->due.addrs = true;
}

void keeper_host_read(struct keeper *k)
{
	struct keeper_facts *f = &k->facts;

	k->due.own_routes = k->due.routes;
	keeper_defaults_read(k);
	keeper_extra_update(k);
	keeper_gw_retarget(k);
	k->due.routes = k->due.update = false;
	for (size_t n = 0; n < f->if_count; n++)
		f->ifs[n].is_strict = keeper_is_uplink(&f->ifs[n]) && is_strict(&f->ifs[n]);
	f->loader_flags = flow_flags(k) | dp_clock_hz() << DP_HOST_HZ_SHIFT;
	/* During an upgrade, the programs of the old ABI still deliver. Those before ABI 7 tag nothing. */
	if (!dp_old_abi(k->dp) || dp_old_abi(k->dp) >= 7)
		f->loader_flags |= DP_HOST_TAGS;
	if (!dp_kernel_of(k->dp)->has_meta)
		f->loader_flags |= DP_HOST_NO_META;
}
