/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/loader/loader.c - load the programs over adopted or new maps, and pin those. */
#include "edge/forwarder/loader/internal.h"

#include <bpf/bpf.h>
#include <errno.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

/* Text of libbpf and the verifier, kept until a failure makes it interesting: libbpf warns about things that are no
 * fault here (a qdisc that exists already). */
#define LIBBPF_TEXT_MAX 65536
static __thread char libbpf_buf[LIBBPF_TEXT_MAX];
static __thread size_t libbpf_len;

static int keep_libbpf_text(enum libbpf_print_level level, const char *fmt, va_list ap)
{
	if (level != LIBBPF_WARN)
		return 0;
	if (libbpf_len >= sizeof(libbpf_buf) / 2)
		libbpf_len = 0; /* the newest matters */
	int n = vsnprintf(libbpf_buf + libbpf_len, sizeof(libbpf_buf) - libbpf_len, fmt, ap);

	if (n > 0)
		libbpf_len += (size_t)n;
	if (libbpf_len >= sizeof(libbpf_buf))
		libbpf_len = sizeof(libbpf_buf) - 1;
	return n;
}

const char *dp_libbpf_text(void)
{
	libbpf_buf[libbpf_len] = '\0';
	libbpf_len = 0;
	return libbpf_buf;
}

#define FILLED_BEAT_S 3 /* edged beats every second */
#define LOCALS_BYTES (DP_LOCAL_MAX * sizeof(struct dp_local))

bool dp_has_older(const struct dp_loader *d)
{
	return d->has_older;
}

void dp_forget_older(const struct dp_loader *d)
{
	dp_flows_unpin(d, "dp_rev_new"); /* first, because the next start looks for it */
	dp_flows_unpin(d, "dp_fwd_new");
}

/* Use the pinned map in place of a new one if it is the same kind of map: 1, 0 = no pin, or an error. */
static int adopt_map(struct bpf_map *map, const char *path, bool is_any_size, struct err *e)
{
	struct bpf_map_info info = {};
	uint32_t len = sizeof(info);
	int fd = bpf_obj_get(path);

	if (fd == -ENOENT)
		return 0;
	if (fd < 0)
		return err_set(e, fd, "%s: cannot open the pinned map: %s", path, strerror(-fd));
	int rc = bpf_obj_get_info_by_fd(fd, &info, &len);

	if (rc >= 0 && is_any_size && info.max_entries)
		(void)bpf_map__set_max_entries(map, info.max_entries); /* fails only after load */
	if (rc < 0) {
		rc = err_set(e, -EPROTONOSUPPORT, "%s is not a BPF map; run `edgefwd --detach`",
			     path);
		goto out;
	}
	const struct {
		const char *what;
		uint32_t got, want;
	} same[] = {
		{"type", info.type, bpf_map__type(map)},
		{"key bytes", info.key_size, bpf_map__key_size(map)},
		{"value bytes", info.value_size, bpf_map__value_size(map)},
		{"flags", info.map_flags, bpf_map__map_flags(map)},
		{"entries", info.max_entries, bpf_map__max_entries(map)},
	};

	for (size_t i = 0; i < sizeof(same) / sizeof(same[0]); i++) {
		if (same[i].got == same[i].want || dp_map_is(map, DP_MAP_OLDER))
			continue;
		rc = err_set(e, -EPROTONOSUPPORT,
			     "%s: pinned map has %s %u, want %u: run "
			     "`edgefwd --detach` and start again (forwarding stops meanwhile)",
			     path, same[i].what, same[i].got, same[i].want);
		goto out;
	}
	rc = dp_map_reuse(map, fd);
	rc = rc < 0 ? err_set(e, rc, "%s: cannot reuse the pinned map: %s", path, strerror(-rc))
		    : 1;
out:
	close(fd);
	return rc;
}

static int map_pin_path(const struct dp_loader *d, const struct bpf_map *map,
			char ret_path[DP_PATH_MAX])
{
	const char *dir = dp_map_is(map, DP_MAP_FLOWS) ? dp_pin_flows_dir() : dp_pin_maps_dir();

	return dp_pin_path(d->pin_dir, dir, bpf_map__name(map), ret_path);
}

static int adopt_maps(struct dp_loader *d, const uint32_t size[DP_GROWING], size_t *ret_adopted,
		      struct err *e)
{
	struct bpf_map *map;
	size_t adopted = 0;

	bpf_object__for_each_map(map, d->obj)
	{
		char path[DP_PATH_MAX];
		uint32_t entries = dp_map_entries(map, size, d->cfg.sizes.flows);

		if (dp_map_is(map, DP_MAP_SCRATCH))
			continue;
		if (entries)
			(void)bpf_map__set_max_entries(map, entries); /* fails only after load */
		int rc = map_pin_path(d, map, path);

		if (rc == 0)
			rc = adopt_map(map, path, entries != 0, e);
		if (rc < 0)
			return rc;
		adopted += (size_t)rc;
	}
	*ret_adopted = adopted;
	return 0;
}

/* Pin what has no pin yet; on failure take away what this call has pinned. */
static int pin_maps(struct dp_loader *d, struct err *e)
{
	char done[DP_PINNED_MAX][DP_PATH_MAX];
	size_t done_count = 0;
	struct bpf_map *map;
	char path[DP_PATH_MAX];
	int rc = 0;

	bpf_object__for_each_map(map, d->obj)
	{
		if (dp_map_is(map, DP_MAP_SCRATCH | DP_MAP_OLDER) ||
		    map_pin_path(d, map, path) < 0 || access(path, F_OK) == 0)
			continue;
		if (done_count == DP_PINNED_MAX) {
			rc = err_set(e, -E2BIG, "more than %d maps", DP_PINNED_MAX);
			break;
		}
		rc = bpf_obj_pin(bpf_map__fd(map), path);
		if (rc < 0) {
			rc = err_set(e, rc, "%s: cannot pin: %s", path, strerror(-rc));
			break;
		}
		memcpy(done[done_count++], path, sizeof(path));
	}
	while (rc < 0 && done_count)
		(void)unlink(done[--done_count]); /* nothing better to do about a failure */
	return rc;
}

int dp_collect_fds(struct dp_loader *d, struct err *e)
{
	const struct {
		const char *name;
		int *fd;
	} want[] = {
#define DP_MAP_WANT(field, map_name) {map_name, &d->fds.field},
		DP_MAPS(DP_MAP_WANT)
#undef DP_MAP_WANT
	};

	for (size_t i = 0; i < sizeof(want) / sizeof(want[0]); i++) {
		*want[i].fd = bpf_object__find_map_fd_by_name(d->obj, want[i].name);
		if (*want[i].fd < 0)
			return err_set(e, -ENOENT, "the BPF object has no map %s", want[i].name);
	}
	return 0;
}

static int load(struct dp_loader *d, const struct dp_config *cfg, bool *ret_was_adopted,
		struct err *e)
{
	uint32_t size[DP_GROWING];
	struct dp_host host;
	size_t adopted = 0;
	int rc = dp_kernel_probe(&d->kernel, e);

	dp_sizes_choose(d, size);
	if (rc == 0)
		rc = dp_flows_prepare(d, e);
	if (rc == 0)
		rc = dp_open_programs(d, cfg->kinds, cfg->has_share ? "dp_tc_lo_out" : NULL,
				      &d->obj, e);
	if (rc == 0)
		rc = adopt_maps(d, size, &adopted, e);
	if (rc < 0)
		return rc;
	rc = bpf_object__load(d->obj);
	if (rc < 0)
		return err_set(e, rc, "the kernel refuses the BPF programs: %s%s", strerror(-rc),
			       rc == -EPERM ? " (needs CAP_BPF, CAP_NET_ADMIN, CAP_PERFMON)" : "");
	rc = dp_collect_fds(d, e);
	if (rc == 0)
		rc = pin_maps(d, e);
	if (rc == 0)
		rc = dp_flows_open(d, e);
	if (rc < 0)
		return rc;
	/* Through a mapping, for edged's word beside ours must not be written back from a copy. */
	void *beat = mmap(NULL, sizeof(struct dp_beat), PROT_READ | PROT_WRITE, MAP_SHARED,
			  d->fds.beat, 0);

	if (beat == MAP_FAILED)
		return err_set(e, -errno, "dp_beat: cannot map: %s", strerror(errno));
	d->beat = beat;
	const void *locals = mmap(NULL, LOCALS_BYTES, PROT_READ, MAP_SHARED, d->fds.local, 0);

	if (locals == MAP_FAILED)
		return err_set(e, -errno, "dp_local: cannot map: %s", strerror(errno));
	d->locals = locals;
	rc = dp_array_get(d, "dp_host", 0, &host);
	if (rc < 0)
		return err_set(e, rc, "dp_host: cannot read: %s", strerror(-rc));
	if (host.abi && host.abi != DP_ABI_VERSION)
		return err_set(e, -EPROTONOSUPPORT,
			       "%s: the maps have ABI %u, but this edgefwd needs ABI %u; run "
			       "`edgefwd --detach` and start again (forwarding stops meanwhile)",
			       d->pin_dir, host.abi, DP_ABI_VERSION);
	rc = dp_stages_install(d, d->obj);
	if (rc < 0)
		return err_set(e, rc, "dp_stages: cannot fill or pin: %s", strerror(-rc));
	*ret_was_adopted = adopted > 0;
	return 0;
}

int dp_share_maps(const struct dp_loader *d, struct bpf_object *obj, const uint32_t *size)
{
	struct bpf_map *map;
	int rc = 0;

	bpf_object__for_each_map(map, obj)
	{
		const char *name = bpf_map__name(map);
		const struct bpf_map *old = bpf_object__find_map_by_name(d->obj, name);
		uint32_t entries = size ? dp_map_entries(map, size, 0) : 0;

		if (rc || dp_map_is(map, DP_MAP_SCRATCH))
			continue;
		rc = entries > bpf_map__max_entries(old) ? bpf_map__set_max_entries(map, entries)
							 : dp_map_reuse(map, bpf_map__fd(old));
	}
	return rc;
}

int dp_load_alone(const struct dp_loader *d, const char *prog, struct bpf_object **ret_obj)
{
	struct bpf_object *obj;
	struct err e;
	int rc = dp_open_programs(d, 0, prog, &obj, &e);

	if (rc < 0)
		return rc;
	rc = dp_share_maps(d, obj, NULL);
	if (rc == 0)
		rc = bpf_object__load(obj);
	if (rc < 0) {
		bpf_object__close(obj);
		return rc;
	}
	*ret_obj = obj;
	return 0;
}

int dp_open(const struct dp_config *cfg, struct dp_loader **ret_dp, bool *ret_was_adopted,
	    struct err *e)
{
	const char *pin_dir = cfg->pin_dir;
	const char *sub[] = {dp_pin_maps_dir(), dp_pin_flows_dir(), "links"};
	struct dp_loader *d = calloc(1, sizeof(*d));
	char path[DP_PATH_MAX];

	if (!d)
		return err_set(e, -ENOMEM, "out of memory");
	libbpf_set_print(keep_libbpf_text);
	snprintf(d->pin_dir, sizeof(d->pin_dir), "%s", pin_dir);
	d->lock_fd = -1;
	d->cfg = *cfg;
	int rc = d->lock_fd = dp_pin_lock(pin_dir, e);

	if (rc >= 0) {
		rc = 0;
		d->old_abi = dp_pin_other_abi(pin_dir);
		d->is_waiting = d->old_abi != 0;
	}
	for (size_t i = 0; rc == 0 && i < sizeof(sub) / sizeof(sub[0]); i++) {
		rc = dp_pin_path(pin_dir, sub[i], "", path);
		rc = rc < 0 ? err_set(e, rc, "%s: path is too long", pin_dir)
			    : dp_pin_mkdir(path, e);
	}
	if (rc == 0)
		rc = load(d, cfg, ret_was_adopted, e);
	if (rc < 0) {
		dp_close(d);
		return rc;
	}
	*ret_dp = d;
	return 0;
}

const struct dp_kernel *dp_kernel_of(const struct dp_loader *d)
{
	return &d->kernel;
}

/* ---- beside another ABI */

unsigned int dp_old_abi(const struct dp_loader *d)
{
	return d->old_abi;
}

bool dp_is_waiting(const struct dp_loader *d)
{
	return d->is_waiting;
}

bool dp_is_filled(const struct dp_loader *d, uint64_t now_s)
{
	struct dp_self self;
	uint32_t key = 0;

	return !bpf_map_lookup_elem(d->fds.self, &key, &self) && self.ready &&
	       dp_edged_beat(d) + FILLED_BEAT_S >= now_s;
}

void dp_switch(struct dp_loader *d)
{
	d->is_waiting = false;
}

void dp_drop_old(struct dp_loader *d)
{
	dp_pin_remove_others(d->pin_dir);
	d->old_abi = 0;
}

uint32_t dp_old_gre_mark(const struct dp_loader *d)
{
	struct bpf_map_info info = {};
	uint32_t len = sizeof(info), key = 0, mark = 0;
	int fd = d->old_abi ? dp_pin_open_old(d, "dp_host") : -ENOENT;
	uint8_t *value;

	if (fd < 0)
		return 0;
	if (bpf_obj_get_info_by_fd(fd, &info, &len) == 0 && info.key_size == sizeof(key) &&
	    info.value_size >= offsetof(struct dp_host, gre_mark) + sizeof(mark)) {
		value = calloc(1, info.value_size);
		if (value && bpf_map_lookup_elem(fd, &key, value) == 0)
			memcpy(&mark, value + offsetof(struct dp_host, gre_mark), sizeof(mark));
		free(value);
	}
	close(fd);
	return mark;
}

void dp_drop_object(struct dp_loader *d)
{
	if (d->nodes)
		munmap((void *)d->nodes, d->node_count * sizeof(*d->nodes));
	dp_front_drop_all(d);
	bpf_object__close(d->sweeper);
	d->sweeper = NULL;
	bpf_object__close(d->tracer);
	bpf_object__close(d->obj);
	d->nodes = NULL;
	d->tracer = NULL;
}

void dp_close(struct dp_loader *d)
{
	if (!d)
		return;
	if (d->beat)
		munmap(d->beat, sizeof(*d->beat));
	if (d->locals)
		munmap((void *)d->locals, LOCALS_BYTES);
	if (d->room)
		munmap(d->room, sizeof(*d->room));
	dp_drop_object(d);
	dp_cgroups_close(d);
	bpf_object__close(d->grown);
	if (d->lock_fd >= 0)
		close(d->lock_fd);
	free(d);
}
