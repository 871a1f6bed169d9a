/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/loader/programs.c - which programs are loaded, and the constants they are loaded with. The verifier takes nearly all of a
 * start, so a program is loaded only where something of this configuration can have it. */
#include "edge/forwarder/loader/internal.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

/* bpftool's output, not ours to mend: it multiplies counts as int. */
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wsign-conversion"
#pragma GCC diagnostic ignored "-Wconversion"
#include "bpf/dp.skel.h"
#pragma GCC diagnostic pop

/* The programs count in ticks of the kernel's clock; its coarse clocks advance by one tick. */
uint32_t dp_clock_hz(void)
{
	struct timespec tick;

	if (clock_getres(CLOCK_MONOTONIC_COARSE, &tick) || tick.tv_nsec <= 0)
		return 0;
	return (uint32_t)((1000000000L + tick.tv_nsec / 2) / tick.tv_nsec);
}

static int set_constants(const struct dp_loader *d, struct bpf_object *obj, struct err *e)
{
	struct bpf_map *map = bpf_object__find_map_by_name(obj, ".rodata");
	size_t bytes = 0;
	const void *defaults = map ? bpf_map__initial_value(map, &bytes) : NULL;
	struct dp__rodata *constants;
	uint32_t hz = dp_clock_hz();
	int rc;

	/* What bpftool has no name for stands behind the named ones. */
	if (!defaults || bytes < sizeof(*constants) || !hz)
		return err_set(e, -EINVAL, "cannot set the constants of the BPF object");
	constants = malloc(bytes);
	if (!constants)
		return err_set(e, -ENOMEM, "out of memory");
	memcpy(constants, defaults, bytes);
	constants->dp_hz = hz;
	constants->dp_mesh_l2 = d->cfg.is_fabric ? 14 : 0;
	constants->dp_has_site = d->cfg.has_site;
	constants->dp_has_share = d->cfg.has_share;
	constants->dp_invite_port = d->cfg.invite_port;
	constants->dp_has_segment = d->cfg.has_segment;
	constants->dp_has_meta = d->kernel.has_meta;
	constants->dp_has_tcx = d->kernel.has_tcx;
	constants->dp_shutdown_offset = d->kernel.shutdown_offset;
	constants->dp_client_sets = d->client_sets;
	constants->dp_young_sets = d->young_sets;
	constants->dp_young_prev_sets = d->young_prev_sets;
	constants->dp_has_older = d->has_older;
	constants->dp_has_prev = d->has_prev;
	/* Each possible CPU has a copy of this cache, so it is small on a small server. */
	if (d->cfg.sizes.clients && d->cfg.sizes.clients / 16 < constants->dp_quic_seen_entries)
		constants->dp_quic_seen_entries = d->cfg.sizes.clients / 16;
	rc = bpf_map__set_max_entries(bpf_object__find_map_by_name(obj, "dp_quic_seen"),
				      constants->dp_quic_seen_entries);
	if (!rc)
		rc = bpf_map__set_initial_value(map, constants, bytes);
	free(constants);
	return rc;
}

static bool is_same(const char *a, const char *b)
{
	return a && !strcmp(a, b);
}

/* Can an interface with one of these sets of roles have it? */
static bool is_wanted(const char *prog, uint64_t kinds, bool is_fabric)
{
	if (dp_is_stage(prog))
		return kinds != 0;
	if (is_same(prog, "dp_detour"))
		return kinds && !is_fabric;
	for (uint32_t roles = 1; roles < DP_ROLES_END; roles++)
		if ((kinds & DP_KIND(roles)) &&
		    (is_same(dp_hook_prog(roles, BPF_TC_INGRESS), prog) ||
		     is_same(dp_hook_prog(roles, BPF_TC_EGRESS), prog) ||
		     is_same(dp_xdp_prog(roles, is_fabric), prog)))
			return true;
	return false;
}

int dp_open_programs(const struct dp_loader *d, uint64_t kinds, const char *also,
		     struct bpf_object **ret_obj, struct err *e)
{
	LIBBPF_OPTS(bpf_object_open_opts, opts, .object_name = "dp");
	struct bpf_program *prog;
	size_t bytes;
	const void *elf = dp__elf_bytes(&bytes);
	struct bpf_object *obj = bpf_object__open_mem(elf, bytes, &opts);

	if (!obj)
		return err_set(e, -errno, "cannot open the BPF object: %s", strerror(errno));
	bpf_object__for_each_program(prog, obj)
	{
		const char *name = bpf_program__name(prog);

		(void)bpf_program__set_autoload(
			prog, is_same(also, name) ||
				      is_wanted(name, kinds,
						d->cfg.is_fabric)); /* fails only after load */
	}
	int rc = set_constants(d, obj, e);

	if (rc < 0) {
		bpf_object__close(obj);
		return rc;
	}
	*ret_obj = obj;
	return 0;
}
