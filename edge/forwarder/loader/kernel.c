/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/forwarder/loader/kernel.h"
#include "edge/forwarder/loader/tcx.h"

#include <bpf/bpf.h>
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

/* 0, or why the kernel refuses this XDP program. */
static int load_xdp(const struct bpf_insn *insn, size_t count)
{
	int fd = bpf_prog_load(BPF_PROG_TYPE_XDP, "dp_probe", "Dual BSD/GPL", insn, count, NULL);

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

int dp_kernel_probe(struct dp_kernel *ret_kernel, struct err *e)
{
	const struct bpf_insn nothing[] = {MOV64(BPF_REG_0, XDP_PASS), EXIT()};
	const struct bpf_insn meta[] = {MOV64(BPF_REG_2, -4), CALL(BPF_FUNC_xdp_adjust_meta),
					MOV64(BPF_REG_0, XDP_PASS), EXIT()};
	int rc = load_xdp(INSNS(nothing));

	if (rc < 0)
		return err_set(e, rc, "the kernel refuses to load even a minimal BPF program: %s%s",
			       strerror(-rc),
			       rc == -EPERM ? " (needs CAP_BPF, CAP_NET_ADMIN, CAP_PERFMON)" : "");
	ret_kernel->has_meta = load_xdp(INSNS(meta)) == 0;
	ret_kernel->has_tcx = ask_tcx();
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
