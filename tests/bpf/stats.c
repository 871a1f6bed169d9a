/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Loads the forwarder's programs and prints what each costs on this kernel. Built and run by stats.sh; nothing stays loaded. */
#include <stdio.h>

#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include "bpf/dp.skel.h"
#include "edge/forwarder/loader/kernel.h"

static int no_print(enum libbpf_print_level level, const char *fmt, va_list args)
{
	return level == LIBBPF_WARN ? vfprintf(stderr, fmt, args) : 0;
}

static void print_program(const struct bpf_program *p)
{
	struct bpf_prog_info info = {};
	__u32 len = sizeof(info);

	if (bpf_obj_get_info_by_fd(bpf_program__fd(p), &info, &len))
		return;
	printf("%-16s %8u %8u %10u\n", info.name, info.xlated_prog_len / 8, info.jited_prog_len,
	       info.verified_insns);
}

/* The verifier skips the code of a feature that is off. */
static void enable_features(struct dp *skel, const struct dp_kernel *kernel)
{
	skel->rodata->dp_has_meta = kernel->has_meta;
	skel->rodata->dp_shutdown_offset = kernel->shutdown_offset;
	skel->rodata->dp_has_segment = 1;
	skel->rodata->dp_has_site = 1;
	skel->rodata->dp_has_prev = 1;
	skel->rodata->dp_has_older = 1;
	skel->rodata->dp_invite_port = 1;
}

int main(void)
{
	char text[DP_KERNEL_TEXT_MAX];
	struct dp_kernel kernel;
	struct bpf_program *p;
	struct dp *skel;
	struct err e;

	libbpf_set_print(no_print);
	if (dp_kernel_probe(&kernel, &e)) {
		fprintf(stderr, "%s\n", e.text);
		return 1;
	}
	skel = dp__open();
	if (skel)
		enable_features(skel, &kernel);
	if (!skel || dp__load(skel)) {
		fprintf(stderr, "the forwarder's programs can't be loaded\n");
		dp__destroy(skel);
		return 1;
	}
	dp_kernel_text(&kernel, text);
	printf("%s\n%-16s %8s %8s %10s\n", text, "program", "insns", "jited", "verified");
	bpf_object__for_each_program(p, skel->obj) print_program(p);
	dp__destroy(skel);
	return 0;
}
