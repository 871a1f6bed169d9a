/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/forwarder/loader/kernel.h"
#include "edge/forwarder/loader/tcx.h"

#include <bpf/bpf.h>
#include <bpf/btf.h>
#include <bpf/libbpf.h>
#include <errno.h>
#include <linux/bpf.h>
#include <string.h>
#include <sys/utsname.h>
#include <unistd.h>

#define LICENSE "Dual BSD/GPL"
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
static int load(enum bpf_prog_type type, const struct bpf_insn *insn, size_t count,
		struct bpf_prog_load_opts *opts)
{
	int fd = bpf_prog_load(type, "dp_probe", LICENSE, insn, count, opts);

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

/* The offset of a member of struct sock, or 0. A CO-RE relocation would keep the programs from loading where /sys/kernel/btf is hidden. */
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

	return load(BPF_PROG_TYPE_SCHED_CLS, INSNS(reader), NULL) == 0;
}

/* Checks that the kernel loads a program at all, and compiles it. The verifier allows callbacks, and tail calls beside functions,
 * only in compiled programs. */
static int require_compiler(struct err *e)
{
	const struct bpf_insn nothing[] = {MOV64(BPF_REG_0, XDP_PASS), EXIT()};
	int fd = bpf_prog_load(BPF_PROG_TYPE_XDP, "dp_probe", LICENSE, INSNS(nothing), NULL);
	struct bpf_prog_info info = {};
	uint32_t bytes = sizeof(info);
	bool is_interpreted;

	if (fd == -ENOSYS)
		return err_set(e, fd, "the kernel lacks CONFIG_BPF_SYSCALL");
	if (fd < 0)
		return err_set(e, fd, "the kernel refuses to load even a minimal BPF program: %s%s",
			       strerror(-fd),
			       fd == -EPERM ? " (needs CAP_BPF, CAP_NET_ADMIN, CAP_PERFMON)" : "");
	is_interpreted = !bpf_obj_get_info_by_fd(fd, &info, &bytes) && !info.jited_prog_len;
	close(fd);
	if (is_interpreted)
		return err_set(
			e, -EOPNOTSUPP,
			"the kernel does not compile BPF programs: edge needs CONFIG_BPF_JIT "
			"and net.core.bpf_jit_enable=1");
	return 0;
}

/* Checks the newest helpers that the programs call, and the one that depends on a kernel option. */
static int require_helpers(struct err *e)
{
	static const struct {
		enum bpf_prog_type type;
		enum bpf_func_id id;
		const char *name, *source;
	} helper[] = {
		{BPF_PROG_TYPE_SCHED_CLS, BPF_FUNC_loop, "bpf_loop", "Linux 5.17"},
		{BPF_PROG_TYPE_XDP, BPF_FUNC_xdp_load_bytes, "bpf_xdp_load_bytes", "Linux 5.18"},
		{BPF_PROG_TYPE_SCHED_CLS, BPF_FUNC_skb_ancestor_cgroup_id,
		 "bpf_skb_ancestor_cgroup_id", "CONFIG_CGROUP_BPF"},
	};

	for (size_t i = 0; i < sizeof(helper) / sizeof(helper[0]); i++)
		if (!libbpf_probe_bpf_helper(helper[i].type, helper[i].id, NULL))
			return err_set(e, -EOPNOTSUPP,
				       "the kernel lacks the BPF helper %s, which comes with %s",
				       helper[i].name, helper[i].source);
	return 0;
}

/* Describes `int global(struct __sk_buff *skb)`. Returns its type id, or a negative errno. */
static int add_global_function(struct btf *btf)
{
	int result = btf__add_int(btf, "int", sizeof(int), BTF_INT_SIGNED);
	int context =
		btf__add_ptr(btf, btf__add_struct(btf, "__sk_buff", sizeof(struct __sk_buff)));
	int prototype = btf__add_func_proto(btf, result);
	int rc = btf__add_func_param(btf, "skb", context);

	return rc < 0 ? rc : btf__add_func(btf, "global", BTF_FUNC_GLOBAL, prototype);
}

/* The programs pass their context to global functions, and the verifier recognizes such an argument only by the kernel's own BTF.
 * /sys/kernel/btf is no evidence, because a container may hide it. */
static int require_btf(struct err *e)
{
	/* return global(skb), which returns skb->len */
	const struct bpf_insn caller[] = {
		{.code = BPF_JMP | BPF_CALL, .src_reg = BPF_PSEUDO_CALL, .imm = 1},
		EXIT(),
		{BPF_LDX | BPF_MEM | BPF_W, BPF_REG_0, BPF_REG_1, offsetof(struct __sk_buff, len),
		 0},
		EXIT(),
	};
	struct btf *btf = btf__new_empty();
	int id = btf ? add_global_function(btf) : -ENOMEM;
	int rc = id < 0 ? id : btf__load_into_kernel(btf);

	if (rc == 0) {
		const struct bpf_func_info functions[] = {{0, (uint32_t)id}, {2, (uint32_t)id}};
		LIBBPF_OPTS(bpf_prog_load_opts, opts, .prog_btf_fd = (uint32_t)btf__fd(btf),
			    .func_info = functions, .func_info_cnt = 2,
			    .func_info_rec_size = sizeof(functions[0]));

		rc = load(BPF_PROG_TYPE_SCHED_CLS, INSNS(caller), &opts);
	}
	btf__free(btf);
	/* For any other error, the load of the real programs gives the better message. */
	if (rc == -EACCES || rc == -EINVAL)
		return err_set(e, -EOPNOTSUPP,
			       "the kernel lacks CONFIG_DEBUG_INFO_BTF, so it cannot verify edge's "
			       "BPF programs");
	return 0;
}

int dp_kernel_probe(struct dp_kernel *ret_kernel, struct err *e)
{
	const struct bpf_insn meta[] = {MOV64(BPF_REG_2, -4), CALL(BPF_FUNC_xdp_adjust_meta),
					MOV64(BPF_REG_0, XDP_PASS), EXIT()};
	int rc = require_compiler(e);

	if (rc == 0)
		rc = require_helpers(e);
	if (rc == 0)
		rc = require_btf(e);
	if (rc < 0)
		return rc;
	ret_kernel->has_meta = load(BPF_PROG_TYPE_XDP, INSNS(meta), NULL) == 0;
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
