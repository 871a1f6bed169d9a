/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Linked with --wrap=dp_kernel_probe, this file makes edgefwd treat the kernel as one without tcx. */
#include "edge/forwarder/loader/kernel.h"

int real_probe(struct dp_kernel *ret_kernel, struct err *e) __asm__("__real_dp_kernel_probe");
int wrap_probe(struct dp_kernel *ret_kernel, struct err *e) __asm__("__wrap_dp_kernel_probe");

int wrap_probe(struct dp_kernel *ret_kernel, struct err *e)
{
	int rc = real_probe(ret_kernel, e);

	ret_kernel->has_tcx = false;
	return rc;
}
