/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/rpc/change_id.h - the parameter `change`, which both edgectl and edged check. */
#ifndef CMD_RPC_CHANGE_ID_H
#define CMD_RPC_CHANGE_ID_H

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/rpc/args.h"

#define CTL_ID_DIGITS 8

/* The id is 0 if the parameter is absent. 0 | -EINVAL */
static inline int ctl_change_id(const struct ctl_args *a, uint32_t *ret_id, struct err *e)
{
	uint32_t id = (uint32_t)strtoul(a->change, NULL, 16);

	if ((a->has & CTL_BIT(change)) &&
	    (!id || strspn(a->change, "0123456789abcdefABCDEF") != CTL_ID_DIGITS ||
	     a->change[CTL_ID_DIGITS]))
		return err_set(e, -EINVAL,
			       "ID: got '%s', expected 8 hex digits from edgectl history",
			       a->change);
	*ret_id = id;
	return 0;
}

#endif
