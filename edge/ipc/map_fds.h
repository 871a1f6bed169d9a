/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/ipc/map_fds.h - the maps that edged gets from edgefwd, by name, and their file descriptors. */
#ifndef EDGE_IPC_MAP_FDS_H
#define EDGE_IPC_MAP_FDS_H

#include <unistd.h>

#include "bpf/abi/dp_abi.h"
#include "bpf/abi/dp_see_abi.h"

/* Every map that edged gets, in the order in which fds are passed. X(field, "kernel name"). */
/* clang-format off */
#define DP_MAPS(X) \
	X(host, "dp_host") \
	X(self, "dp_self") \
	X(beat, "dp_beat") \
	X(vip, "dp_vip") \
	X(vipmap, "dp_vipmap") \
	X(vipslot, "dp_vipslot") \
	X(portdir, "dp_portdir") \
	X(portpage, "dp_portpage") \
	X(svc, "dp_svc") \
	X(rows, "dp_rows") \
	X(owners, "dp_owners") \
	X(backend, "dp_backend") \
	X(node, "dp_node") \
	X(known, "dp_known") \
	X(num, "dp_num") \
	X(quic, "dp_quic") \
	X(filter, "dp_filter") \
	X(ctl, "dp_ctl") \
	X(local, "dp_local") \
	X(reason, "dp_reason") \
	X(svc_stat, "dp_svc_stat") \
	X(be_stat, "dp_be_stat") \
	X(capture, "dp_capture") \
	X(pulse, "dp_pulse") \
	X(cpu_pulse, "dp_cpu_pulse") \
	X(signal, "dp_signal") \
	X(probe, "dp_probe") \
	X(meet, "dp_meet") \
	X(workers, "dp_workers") \
	X(rev, "dp_rev") \
	X(room, "dp_room") \
	X(young, "dp_young") \
	X(client, "dp_client") \
	X(source, "dp_source") \
	X(proved, "dp_proved") \
	X(alias, "dp_alias") \
	X(routed, "dp_routed") \
	X(frag, "dp_frag") \
	X(frag_out, "dp_frag_out") \
	X(places, "dp_places") \
	X(transit, "dp_transit") \
	X(sender, "dp_sender") \
	X(cgroup, "dp_cgroup") \
	X(multihomed, "dp_multihomed") \
	X(distant, "dp_distant") \
	X(copies, "dp_copies")

struct dp_fds {
#define DP_MAP_FIELD(field, name) int field;
	DP_MAPS(DP_MAP_FIELD)
#undef DP_MAP_FIELD
};
#define DP_MAP_ONE(field, name) +1
enum { DP_FD_COUNT = 0 DP_MAPS(DP_MAP_ONE) };
#undef DP_MAP_ONE
/* clang-format on */
_Static_assert(sizeof(struct dp_fds) == DP_FD_COUNT * sizeof(int), "dp_fds is passed as an array");

static inline void dp_fds_close(const struct dp_fds *fds)
{
	const int *fd = (const int *)fds;

	for (size_t i = 0; i < DP_FD_COUNT; i++)
		close(fd[i]);
}

#endif
