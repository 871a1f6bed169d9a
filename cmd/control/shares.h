/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/control/shares.h - what the control socket says about shared addresses (edge/model/share.h). */
#ifndef CMD_CONTROL_SHARES_H
#define CMD_CONTROL_SHARES_H

#include "cmd/control/internal.h"

/* shared_addresses: [{node, address}], the addresses that the service's placeholders stand for. */
void ctl_put_shared_addresses(const struct route_view *v, const struct model_service *s,
			      struct ctl_out *o);

void ctl_put_edges(const struct model_service *s, struct ctl_out *o);

#endif
