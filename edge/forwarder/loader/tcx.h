/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/loader/tcx.h - TC programs as links (tcx, Linux 6.6): a chain on each hook that runs before clsact, and ends with the first
 * program that returns anything but TCX_NEXT (-1, which is TC_ACT_UNSPEC).
 *
 * Pins     PIN_DIR/links/tcx-in-IFINDEX and tcx-out-IFINDEX: the program outlives edgefwd, and a new one takes its place in
 *          one step (BPF_LINK_UPDATE)
 * Source   include/uapi/linux/bpf.h of Linux 6.6; Debian 12's header and libbpf are older
 * Errors   0 or negative errno
 * Needs    CAP_BPF, CAP_NET_ADMIN
 */
#ifndef EDGE_FORWARDER_LOADER_TCX_H
#define EDGE_FORWARDER_LOADER_TCX_H

#include <bpf/libbpf.h>
#include <stddef.h>
#include <stdint.h>

#define DP_TCX_INGRESS ((enum bpf_attach_type)46)
#define DP_TCX_EGRESS ((enum bpf_attach_type)47)
#define DP_TCX_CHAIN_MAX 64 /* BPF_MPROG_MAX */

/* A link that nobody has pinned: its fd, or negative errno. Stands before the program `before_fd`; 0: before all. */
int dp_tcx_link(int prog_fd, int ifindex, enum bpf_tc_attach_point point, int before_fd);
/* First on the hook, pinned; or in the place that an earlier run's has. */
int dp_tcx_put(const char *pin_dir, int ifindex, enum bpf_tc_attach_point point, int prog_fd);
/* Id of the program that our link there runs, 0 = we have none, or somebody took it off. */
uint32_t dp_tcx_prog_id(const char *pin_dir, int ifindex, enum bpf_tc_attach_point point);
/* At once. Nothing there is fine. */
void dp_tcx_unlink(const char *pin_dir, int ifindex, enum bpf_tc_attach_point point);
/* Programs of the hook by id, anyone's, in the order in which they run: how many, or negative errno. */
int dp_tcx_chain(int ifindex, enum bpf_tc_attach_point point, uint32_t ret_id[DP_TCX_CHAIN_MAX]);

#endif
