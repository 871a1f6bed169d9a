/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/load_check.c - loads the programs over small maps of their own, and drops them again. */
#include "edge/forwarder/wanted/facts.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "edge/forwarder/loader/internal.h"

#define ENTRIES_MAX 1024 /* a small server has no room for a second set of full maps */
#define LOG_LINES 8	 /* the verifier gives its reason at the end of thousands of lines */

static int print_end(enum libbpf_print_level level, const char *fmt, va_list ap)
{
	char *text;
	int at = level == LIBBPF_WARN ? vasprintf(&text, fmt, ap) : -1;

	if (at < 0)
		return 0;
	for (int lines = 0; at > 0; at--)
		if (text[at - 1] == '\n' && ++lines > LOG_LINES)
			break;
	fputs(text + at, stderr);
	free(text);
	return 0;
}

int keeper_check_load(const struct keeper_config *cfg, const struct dp_kernel *kernel,
		      struct err *e)
{
	struct dp_loader d = {
		.kernel = *kernel, .cfg = keeper_loader_config(cfg), .young_sets = ENTRIES_MAX};
	struct bpf_program *prog;
	struct bpf_object *obj;
	struct bpf_map *map;
	int count = 0, rc;

	libbpf_set_print(print_end);
	rc = dp_open_programs(&d, d.cfg.kinds, "dp_trace", &obj, e);
	if (rc < 0)
		return rc;
	bpf_object__for_each_map(map, obj)
	{
		if (bpf_map__type(map) != BPF_MAP_TYPE_RINGBUF &&
		    bpf_map__max_entries(map) > ENTRIES_MAX)
			(void)bpf_map__set_max_entries(map, ENTRIES_MAX); /* not loaded yet */
	}
	bpf_object__for_each_program(prog, obj) count += bpf_program__autoload(prog);
	rc = bpf_object__load(obj);
	bpf_object__close(obj);
	return rc < 0 ? err_set(e, rc, "the kernel refuses the BPF programs: %s", strerror(-rc))
		      : count;
}
