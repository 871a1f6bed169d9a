/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/trouble.c - the one sentence that edgefwd contributes to `edgectl status`.
 * edged recognizes the kind of problem by its phrase in edge/model/problem_table.h. */
#include "edge/forwarder/internal.h"

#include <string.h>

/* Is this an edge whose public interfaces are all missing, down or without a carrier? */
static bool has_no_public(const struct keeper *k)
{
	for (size_t n = 0; n < k->if_count; n++)
		if (k->ifs[n].has_carrier && (k->ifs[n].roles & DP_ROLE_PUBLIC))
			return false;
	return k->cfg.public_if.count > 0;
}

static const struct keeper_if *failed_uplink(const struct keeper *k)
{
	for (size_t n = 0; n < k->if_count; n++)
		if (keeper_is_uplink(&k->ifs[n]) && k->ifs[n].needs_carrier &&
		    !k->ifs[n].has_carrier)
			return &k->ifs[n];
	return NULL;
}

size_t keeper_trouble_text(const struct keeper *k, char *buf, size_t cap)
{
	const struct keeper_if *failed = failed_uplink(k);

	if (has_no_public(k))
		snprintf(buf, cap, "no public interface is up with a carrier: no VIP is announced");
	else if (keeper_front_text(k, buf, cap))
		return strlen(buf);
	else if (k->uplinks_err)
		snprintf(buf, cap,
			 "all replies take one uplink, because route lookups cannot be set up: %s",
			 strerror(-k->uplinks_err));
	else if (!k->bypass[0] && !failed && k->site_fault)
		snprintf(buf, cap, "the site interface %s is not used: %s", k->cfg.site_device,
			 k->site_fault);
	else if (k->bypass[0] || !failed)
		snprintf(buf, cap, "%s", k->bypass);
	else
		snprintf(buf, cap, "the uplink %s has no carrier", failed->name);
	return strlen(buf);
}
