/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/forwarder/loader/kernel.h"
#include "edge/forwarder/loader/tcx.h"

#include <bpf/bpf.h>
#include <bpf/btf.h>
#include <errno.h>
#include <linux/bpf.h>
#include <string.h>
#include <sys/utsname.h>
#include <unistd.h>

#define INSNS(insns) (insns), sizeof(insns) / sizeof((insns)[0])

#define MOV64(reg, value)                                                                          \
	{                                                                                          \
		.code = BPF_ALU64 | BPF_MOV | BPF_K, .dst_reg = (reg), .imm = (value)              \
	}
#define CALL(helper)                                                                               \
	{                                                                                          \
		.code = BPF_JMP | BPF_CALL, .imm = (helper)                                        \
	}
#define EXIT()                                                                                     \
	{                                                                                          \
		.code = BPF_JMP | BPF_EXIT                                                         \
	}

/* 0, or why the kernel refuses this program. */
static int load(enum bpf_prog_type type, const struct bpf_insn *insn, size_t count)
{
	int fd = bpf_prog_load(type, "dp_probe", "Dual BSD/GPL", insn, count, NULL);

	if (fd < 0)
		return fd;
	close(fd);
	return 0;
}

/* Who can't be attached by tcx can't be asked for there either. The loopback device is number 1 in each network namespace. */
static bool ask_tcx(void)
{
	LIBBPF_OPTS(bpf_prog_query_opts, opts);

	return bpf_prog_query_opts(1, DP_TCX_INGRESS, &opts) != -EINVAL;
}

/* The offset of a member of struct sock, or 0. A CO-RE relocation would keep the programs from loading on a kernel without BTF. */
static uint32_t socket_offset(const char *member)
{
	struct btf *btf = btf__parse_raw("/sys/kernel/btf/vmlinux");
	int id = btf ? btf__find_by_name_kind(btf, "sock", BTF_KIND_STRUCT) : 0;
	const struct btf_type *sock = id > 0 ? btf__type_by_id(btf, (uint32_t)id) : NULL;
	uint32_t bits = 0;

	for (uint32_t i = 0; sock && i < btf_vlen(sock); i++)
		if (!strcmp(btf__name_by_offset(btf, btf_members(sock)[i].name_off), member))
			bits = btf_member_bit_offset(sock, i);
	btf__free(btf);
	return bits % 8 ? 0 : bits / 8;
}

/* Loads the equivalent of `return ((char *)bpf_skc_to_tcp_sock(skb->sk))[offset]`. */
static bool can_read_socket(uint32_t offset)
{
	const struct bpf_insn reader[] = {
		MOV64(BPF_REG_0, 0),
		{BPF_LDX | BPF_MEM | BPF_DW, BPF_REG_1, BPF_REG_1, offsetof(struct __sk_buff, sk),
		 0},
		{.code = BPF_JMP | BPF_JEQ | BPF_K, .dst_reg = BPF_REG_1, .off = 5},
		CALL(BPF_FUNC_skc_to_tcp_sock),
		{.code = BPF_JMP | BPF_JEQ | BPF_K, .dst_reg = BPF_REG_0, .off = 3},
		MOV64(BPF_REG_1, (int32_t)offset),
		{.code = BPF_ALU64 | BPF_ADD | BPF_X, .dst_reg = BPF_REG_0, .src_reg = BPF_REG_1},
		{.code = BPF_LDX | BPF_MEM | BPF_B, .dst_reg = BPF_REG_0, .src_reg = BPF_REG_0},
		EXIT(),
	};

	return load(BPF_PROG_TYPE_SCHED_CLS, INSNS(reader)) == 0;
}

int dp_kernel_probe(struct dp_kernel *ret_kernel, struct err *e)
{
	const struct bpf_insn nothing[] = {MOV64(BPF_REG_0, XDP_PASS), EXIT()};
	const struct bpf_insn meta[] = {MOV64(BPF_REG_2, -4), CALL(BPF_FUNC_xdp_adjust_meta),
					MOV64(BPF_REG_0, XDP_PASS), EXIT()};
	int rc = load(BPF_PROG_TYPE_XDP, INSNS(nothing));

	if (rc < 0)
		return err_set(e, rc, "the kernel refuses to load even a minimal BPF program: %s%s",
			       strerror(-rc),
			       rc == -EPERM ? " (needs CAP_BPF, CAP_NET_ADMIN, CAP_PERFMON)" : "");
	ret_kernel->has_meta = load(BPF_PROG_TYPE_XDP, INSNS(meta)) == 0;
	ret_kernel->has_tcx = ask_tcx();
	ret_kernel->shutdown_offset = socket_offset("sk_shutdown");
	if (!can_read_socket(ret_kernel->shutdown_offset))
		ret_kernel->shutdown_offset = 0;
	return 0;
}

void dp_kernel_text(const struct dp_kernel *kernel, char ret_text[DP_KERNEL_TEXT_MAX])
{
	struct utsname name = {.release = "?"};

	(void)uname(&name); /* fails for no reason that could apply here */
	snprintf(ret_text, DP_KERNEL_TEXT_MAX, "%.64s, %s, %s", name.release,
		 kernel->has_meta ? "XDP metadata" : "no XDP metadata: TC chooses backends",
		 kernel->has_tcx ? "tcx" : "no tcx: TC filters");
}
