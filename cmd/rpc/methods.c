/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The methods of the control socket, and their parameters. */
#include <string.h>

#include "cmd/rpc/method_table.h"

#define SIGNATURE(name, access, kind, handler, needs, optional) {name, (needs) | (optional), needs},
const struct ctl_signature ctl_signatures[] = {CTL_METHODS(SIGNATURE)};
const size_t ctl_signature_count = sizeof(ctl_signatures) / sizeof(ctl_signatures[0]);

const struct ctl_signature *ctl_signature_find(const char *method)
{
	for (size_t i = 0; i < ctl_signature_count; i++)
		if (strcmp(ctl_signatures[i].method, method) == 0)
			return &ctl_signatures[i];
	return NULL;
}
