/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/forwarder/loader/tcx.h"

#include <bpf/bpf.h>
#include <errno.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "edge/forwarder/loader/internal.h"

#define LINK_TYPE_TCX 11u /* enum bpf_link_type */
#define BEFORE (1u << 3)  /* BPF_F_BEFORE */

/* union bpf_attr, as BPF_LINK_CREATE reads it for tcx. */
struct link_create {
	uint32_t prog_fd, ifindex, attach_type, flags;
	uint32_t relative_fd, pad;
	uint64_t expected_revision; /* 0 = any */
};
_Static_assert(sizeof(struct link_create) == 32, "as the kernel has it");

static enum bpf_attach_type attach_type(enum bpf_tc_attach_point point)
{
	return point == BPF_TC_INGRESS ? DP_TCX_INGRESS : DP_TCX_EGRESS;
}

static const char *pin_kind(enum bpf_tc_attach_point point)
{
	return point == BPF_TC_INGRESS ? "tcx-in" : "tcx-out";
}

int dp_tcx_link(int prog_fd, int ifindex, enum bpf_tc_attach_point point, int before_fd)
{
	struct link_create attr = {.prog_fd = (uint32_t)prog_fd,
				   .ifindex = (uint32_t)ifindex,
				   .attach_type = attach_type(point),
				   .flags = BEFORE,
				   .relative_fd = (uint32_t)before_fd};
	long fd = syscall(SYS_bpf, BPF_LINK_CREATE, &attr, sizeof(attr));

	return fd < 0 ? -errno : (int)fd;
}

int dp_tcx_put(const char *pin_dir, int ifindex, enum bpf_tc_attach_point point, int prog_fd)
{
	char path[DP_PATH_MAX];
	int rc = dp_link_path(pin_dir, pin_kind(point), ifindex, path);

	if (rc < 0)
		return rc;
	int fd = dp_link_open(path, LINK_TYPE_TCX, ifindex, NULL);

	if (fd >= 0) {
		rc = bpf_link_update(fd, prog_fd, NULL);
		close(fd);
		return rc;
	}
	fd = dp_tcx_link(prog_fd, ifindex, point, 0);
	if (fd < 0)
		return fd;
	rc = bpf_obj_pin(fd, path);
	if (rc < 0)
		(void)bpf_link_detach(fd); /* at once; without a pin it would go a little later */
	close(fd);
	return rc;
}

uint32_t dp_tcx_prog_id(const char *pin_dir, int ifindex, enum bpf_tc_attach_point point)
{
	char path[DP_PATH_MAX];
	uint32_t id = 0;

	if (dp_link_path(pin_dir, pin_kind(point), ifindex, path))
		return 0;
	int fd = dp_link_open(path, LINK_TYPE_TCX, ifindex, &id);

	if (fd < 0)
		return 0;
	close(fd);
	return id;
}

void dp_tcx_unlink(const char *pin_dir, int ifindex, enum bpf_tc_attach_point point)
{
	dp_link_remove(pin_dir, pin_kind(point), ifindex);
}

int dp_tcx_chain(int ifindex, enum bpf_tc_attach_point point, uint32_t ret_id[DP_TCX_CHAIN_MAX])
{
	LIBBPF_OPTS(bpf_prog_query_opts, opts, .prog_ids = ret_id, .prog_cnt = DP_TCX_CHAIN_MAX);
	int rc = bpf_prog_query_opts(ifindex, attach_type(point), &opts);

	if (rc == -ENOENT)
		return 0; /* Linux 6.6 for an empty one */
	return rc < 0 ? rc : (int)opts.prog_cnt;
}
