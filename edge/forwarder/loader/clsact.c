/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/loader/clsact.c - TC programs as filters on the clsact qdisc: where the kernel has no tcx, and what edgefwd left there
 * before it had. One place (handle and priority), so that a new edgefwd replaces the old one's filter. */
#include "edge/forwarder/loader/internal.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

int dp_clsact_make(const char *pin_dir, int ifindex, const char *ifname, struct err *e)
{
	LIBBPF_OPTS(bpf_tc_hook, hook, .ifindex = ifindex,
		    .attach_point = BPF_TC_INGRESS | BPF_TC_EGRESS);
	char mark[DP_PATH_MAX];
	int rc = bpf_tc_hook_create(&hook);

	if (rc == -EEXIST)
		return 0; /* ours of an earlier run (marked), or another's: it stays either way */
	if (rc < 0)
		return err_set(e, rc, "%s: cannot add a clsact qdisc: %s", ifname, strerror(-rc));
	if (dp_link_path(pin_dir, "clsact", ifindex, mark) == 0)
		(void)mkdir(mark,
			    0700); /* without the mark the empty qdisc stays behind: harmless */
	return 0;
}

void dp_clsact_drop(const char *pin_dir, int ifindex)
{
	LIBBPF_OPTS(bpf_tc_hook, hook, .ifindex = ifindex,
		    .attach_point = BPF_TC_INGRESS | BPF_TC_EGRESS);
	char mark[DP_PATH_MAX];

	if (dp_link_path(pin_dir, "clsact", ifindex, mark) < 0 || access(mark, F_OK) < 0 ||
	    dp_filter_has_any(ifindex))
		return;			  /* not ours, or in use */
	(void)rmdir(mark);		  /* we have just seen it */
	(void)bpf_tc_hook_destroy(&hook); /* it may be gone with the interface */
}

void dp_clsact_forget(const char *pin_dir, int ifindex)
{
	char mark[DP_PATH_MAX];

	if (dp_link_path(pin_dir, "clsact", ifindex, mark) == 0)
		(void)rmdir(mark);
}

uint32_t dp_clsact_prog_id(int ifindex, enum bpf_tc_attach_point point, uint32_t priority)
{
	LIBBPF_OPTS(bpf_tc_hook, hook, .ifindex = ifindex, .attach_point = point);
	LIBBPF_OPTS(bpf_tc_opts, opts, .handle = DP_TC_HANDLE, .priority = priority);

	return bpf_tc_query(&hook, &opts) == 0 ? opts.prog_id : 0;
}

int dp_clsact_put(int ifindex, enum bpf_tc_attach_point point, uint32_t priority, int prog_fd)
{
	LIBBPF_OPTS(bpf_tc_hook, hook, .ifindex = ifindex, .attach_point = point);
	LIBBPF_OPTS(bpf_tc_opts, opts, .handle = DP_TC_HANDLE, .priority = priority,
		    .flags = BPF_TC_F_REPLACE, .prog_fd = prog_fd);

	return bpf_tc_attach(&hook, &opts);
}

void dp_clsact_take_off(int ifindex, enum bpf_tc_attach_point point, uint32_t priority)
{
	LIBBPF_OPTS(bpf_tc_hook, hook, .ifindex = ifindex, .attach_point = point);
	LIBBPF_OPTS(bpf_tc_opts, opts, .handle = DP_TC_HANDLE, .priority = priority);

	(void)bpf_tc_detach(&hook, &opts); /* gone already is fine */
}

void dp_filters_sweep(int ifindex, uint32_t priority)
{
	for (enum bpf_tc_attach_point point = BPF_TC_INGRESS; point <= BPF_TC_EGRESS; point++)
		if (dp_clsact_prog_id(ifindex, point, priority) &&
		    dp_filter_is_ours(ifindex, point, priority))
			dp_clsact_take_off(ifindex, point, priority);
}
