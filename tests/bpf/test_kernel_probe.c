/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* dp_kernel_probe() names the feature that a kernel lacks. This file replaces three functions of libbpf, which ask the real kernel
 * unless a case has chosen a failure. */
#include "edge/forwarder/loader/kernel.h"

#include <dlfcn.h>
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <bpf/bpf.h>
#include <bpf/libbpf.h>
#include <cmocka.h>

#define REAL(function) ((typeof(&(function)))dlsym(RTLD_NEXT, #function))

#if LIBBPF_MAJOR_VERSION == 1 && LIBBPF_MINOR_VERSION < 2
#define LOAD_OPTS const struct bpf_prog_load_opts
#else
#define LOAD_OPTS struct bpf_prog_load_opts
#endif

static enum lack { NOTHING, SYSTEM_CALL, COMPILER, LOOP, CGROUPS, BTF } lack;

int bpf_prog_load(enum bpf_prog_type prog_type, const char *prog_name, const char *license,
		  const struct bpf_insn *insns, size_t insn_cnt, LOAD_OPTS *opts)
{
	if (lack == SYSTEM_CALL)
		return -ENOSYS;
	if (lack == BTF && opts && opts->func_info_cnt)
		return -EACCES;
	return REAL(bpf_prog_load)(prog_type, prog_name, license, insns, insn_cnt, opts);
}

int bpf_obj_get_info_by_fd(int bpf_fd, void *info, __u32 *info_len)
{
	int rc = REAL(bpf_obj_get_info_by_fd)(bpf_fd, info, info_len);

	if (lack == COMPILER)
		((struct bpf_prog_info *)info)->jited_prog_len = 0;
	return rc;
}

int libbpf_probe_bpf_helper(enum bpf_prog_type prog_type, enum bpf_func_id helper_id,
			    const void *opts)
{
	if ((lack == LOOP && helper_id == BPF_FUNC_loop) ||
	    (lack == CGROUPS && helper_id == BPF_FUNC_skb_ancestor_cgroup_id))
		return 0;
	return REAL(libbpf_probe_bpf_helper)(prog_type, helper_id, opts);
}

static void test_probe_when_a_feature_is_missing_then_it_is_named(void **state)
{
	static const char *const named[] = {
		[SYSTEM_CALL] = "CONFIG_BPF_SYSCALL",
		[COMPILER] = "CONFIG_BPF_JIT",
		[LOOP] = "bpf_loop, which comes with Linux 5.17",
		[CGROUPS] = "CONFIG_CGROUP_BPF",
		[BTF] = "CONFIG_DEBUG_INFO_BTF",
	};
	struct dp_kernel kernel;
	struct err e = {};
	int rc = dp_kernel_probe(&kernel, &e);

	(void)state;
	if (rc == -EPERM) {
		print_message("not allowed to load BPF programs here: %s\n", e.text);
		skip();
	}
	assert_int_equal(rc, 0);
	for (lack = SYSTEM_CALL; lack <= BTF; lack++) {
		assert_true(dp_kernel_probe(&kernel, &e) < 0);
		if (!strstr(e.text, named[lack]))
			fail_msg("got '%s', expected %s", e.text, named[lack]);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_probe_when_a_feature_is_missing_then_it_is_named),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
