/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* tcprog IF ingress|egress first|last VERDICT [ADDR] - somebody else's program on a tcx hook: it returns VERDICT (-1 next, 0 pass, 2 drop)
 * for each packet, or for those to an IPv4 address and -1 for others. Prints its id when it is there; it goes when its standard input ends. */
#include <arpa/inet.h>
#include <bpf/bpf.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "edge/forwarder/loader/tcx.h"

#define LD_DST 30 /* of IPv4 behind Ethernet */

static int load(int verdict, uint32_t only)
{
	const struct bpf_insn code[] = {
		{.code = BPF_ALU64 | BPF_MOV | BPF_X, .dst_reg = BPF_REG_6, .src_reg = BPF_REG_1},
		/* NOLINTNEXTLINE(misc-redundant-expression): BPF_LD and BPF_W are both 0 */
		{.code = BPF_LD | BPF_ABS | BPF_W, .imm = LD_DST},
		{.code = BPF_JMP32 | BPF_JNE | BPF_K, .imm = (int)only, .off = 2},
		{.code = BPF_ALU64 | BPF_MOV | BPF_K, .imm = verdict},
		{.code = BPF_JMP | BPF_EXIT},
		{.code = BPF_ALU64 | BPF_MOV | BPF_K, .imm = -1},
		{.code = BPF_JMP | BPF_EXIT},
	};

	return only ? bpf_prog_load(BPF_PROG_TYPE_SCHED_CLS, "tcprog", "GPL", code, 7, NULL)
		    : bpf_prog_load(BPF_PROG_TYPE_SCHED_CLS, "tcprog", "GPL", code + 3, 2, NULL);
}

int main(int argc, char **argv)
{
	struct bpf_prog_info info = {};
	uint32_t len = sizeof(info);
	char end;

	if (argc < 5 || argc > 6)
		return 2;
	uint32_t only = argc == 6 ? ntohl(inet_addr(argv[5])) : 0;
	int ifindex = (int)if_nametoindex(argv[1]), prog = load(atoi(argv[4]), only);
	enum bpf_tc_attach_point point = strcmp(argv[2], "egress") ? BPF_TC_INGRESS : BPF_TC_EGRESS;
	int link = strcmp(argv[3], "first")
			   ? bpf_link_create(
				     prog, ifindex,
				     point == BPF_TC_INGRESS ? DP_TCX_INGRESS : DP_TCX_EGRESS, NULL)
			   : dp_tcx_link(prog, ifindex, point, 0);

	if (prog < 0 || link < 0 || bpf_obj_get_info_by_fd(prog, &info, &len) < 0) {
		fprintf(stderr, "tcprog: %s %s: program %d, link %d\n", argv[1], argv[2], prog,
			link);
		return 1;
	}
	printf("%u\n", info.id);
	fflush(stdout);
	while (read(STDIN_FILENO, &end, 1) > 0)
		;
	return 0;
}
