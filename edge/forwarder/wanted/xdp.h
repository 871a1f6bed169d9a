/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/wanted/xdp.h - chooses the XDP mode and the offloads of an interface. Pure. */
#ifndef EDGE_FORWARDER_WANTED_XDP_H
#define EDGE_FORWARDER_WANTED_XDP_H

#include "edge/forwarder/forwarder.h"
#include "edge/os/card.h"

struct keeper_xdp_facts {
	uint32_t roles;
	uint32_t traits; /* enum card_trait */
	bool has_public_vlan;
	bool has_syn_limit; /* a service has syn_pps, and only XDP can challenge clients */
	bool is_native;	    /* a native program is attached already */
};
enum keeper_xdp_cause {
	KEEPER_XDP_NO_ROLE,
	KEEPER_XDP_CONFIGURED,
	/* For native XDP: */
	KEEPER_XDP_DEFAULT,
	KEEPER_XDP_CHEAP,
	KEEPER_XDP_KEPT,
	KEEPER_XDP_SYN_LIMIT,
	/* Against it: */
	KEEPER_XDP_RESETS,
	KEEPER_XDP_OFFLOADS,
	KEEPER_XDP_UNKNOWN,
	KEEPER_XDP_MTU,
	KEEPER_XDP_EMPTY_BOND,
	KEEPER_XDP_VLAN,
};
struct keeper_xdp_choice {
	struct dp_xdp_plan plan;
	enum keeper_xdp_cause cause;
	bool interrupts_link;
	bool stops_lro, stops_rxvlan; /* turn these offloads off, and choose again */
};

bool keeper_has_xdp_role(const struct keeper_config *cfg, uint32_t roles);
struct keeper_xdp_choice keeper_want_xdp(const struct keeper_config *cfg,
					 const struct keeper_xdp_facts *f);

#endif
