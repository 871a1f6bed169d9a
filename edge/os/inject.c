/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* No socket can write to an interface's receive path. A test run of a BPF program can, because it really redirects a clone. */
#include "edge/os/inject.h"

#include <bpf/bpf.h>
#include <errno.h>
#include <net/ethernet.h>
#include <net/if.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "edge/os/interface_of.h"

int inject_frame(const char *interface, uint8_t *frame, size_t bytes)
{
	/* return bpf_clone_redirect(skb, ifindex, BPF_F_INGRESS); */
	const struct bpf_insn program[] = {
		{.code = BPF_ALU64 | BPF_MOV | BPF_K,
		 .dst_reg = BPF_REG_2,
		 .imm = (int)if_nametoindex(interface)},
		{.code = BPF_ALU64 | BPF_MOV | BPF_K, .dst_reg = BPF_REG_3, .imm = BPF_F_INGRESS},
		{.code = BPF_JMP | BPF_CALL, .imm = BPF_FUNC_clone_redirect},
		{.code = BPF_JMP | BPF_EXIT}};
	LIBBPF_OPTS(bpf_test_run_opts, run, .data_in = frame, .data_size_in = (uint32_t)bytes);
	struct ifreq r = {0};
	int rc = bytes < ETH_HLEN ? -EINVAL : interface_ioctl(interface, SIOCGIFHWADDR, &r), fd;

	if (rc)
		return rc;
	memcpy(frame, r.ifr_hwaddr.sa_data, ETH_ALEN);
	fd = bpf_prog_load(BPF_PROG_TYPE_SCHED_CLS, "edge_inject", "Dual BSD/GPL", program,
			   sizeof(program) / sizeof(program[0]), NULL);
	if (fd < 0)
		return fd;
	rc = bpf_prog_test_run_opts(fd, &run);
	close(fd);
	return rc ? rc : run.retval ? -EIO : 0;
}
