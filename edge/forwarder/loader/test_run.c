/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/loader/test_run.c - runs the program dp_trace on one packet, over the live maps. */
#include <errno.h>

#include <bpf/bpf.h>

#include "edge/forwarder/loader/internal.h"

int dp_trace(struct dp_loader *d, const uint8_t *frame, size_t bytes, struct dp_trace *ret_trace)
{
	int rc = d->tracer ? 0 : dp_load_alone(d, "dp_trace", &d->tracer);
	uint8_t after[DP_TRACE_FRAME_MAX];
	LIBBPF_OPTS(bpf_test_run_opts, o, .data_in = frame, .data_size_in = (uint32_t)bytes,
		    .data_out = after, .data_size_out = sizeof(after), .repeat = 1);

	if (rc < 0)
		return rc;
	if (bytes > sizeof(after))
		return -EMSGSIZE;
	if (bpf_prog_test_run_opts(
		    bpf_program__fd(bpf_object__find_program_by_name(d->tracer, "dp_trace")), &o))
		return -errno; /* too short for the kernel: -EINVAL */
	if (o.retval == XDP_ABORTED)
		return -EINVAL;
	return dp_array_get(d, "dp_trace_out", 0, ret_trace);
}
