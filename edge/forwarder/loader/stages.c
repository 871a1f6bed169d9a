/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The kernel empties a program array when its last descriptor or pin goes, even while programs use it. Each load therefore pins
 * its own array, and the earlier arrays stay until all hooks are replaced. */
#include "edge/forwarder/loader/stages.h"

#include <bpf/bpf.h>
#include <errno.h>
#include <glob.h>
#include <string.h>
#include <unistd.h>

#include "bpf/abi/dp_stage_abi.h"
#include "edge/forwarder/loader/internal.h"

static const char *const programs[DP_STAGES] = {
	[DP_STAGE_REQUEST] = "dp_on_request", [DP_STAGE_REPLY] = "dp_on_reply",
	[DP_STAGE_CALLER] = "dp_on_caller",   [DP_STAGE_PROBE] = "dp_on_probe",
	[DP_STAGE_DIRECT] = "dp_on_direct",
};

static int array_fd(const struct bpf_object *obj)
{
	return bpf_object__find_map_fd_by_name(obj, "dp_stages");
}

bool dp_is_stage(const char *prog)
{
	for (size_t i = 0; i < DP_STAGES; i++)
		if (!strcmp(prog, programs[i]))
			return true;
	return false;
}

int dp_stages_connect(const struct bpf_object *obj)
{
	int rc = 0;

	for (uint32_t i = 0; i < DP_STAGES && !rc; i++) {
		int fd = bpf_program__fd(bpf_object__find_program_by_name(obj, programs[i]));

		rc = bpf_map_update_elem(array_fd(obj), &i, &fd, BPF_ANY);
	}
	return rc;
}

static int pin_path(const struct dp_loader *d, const struct bpf_object *obj,
		    char ret_path[DP_PATH_MAX])
{
	uint32_t id = dp_map_inspect(dup(array_fd(obj))).id;
	char name[32];

	snprintf(name, sizeof(name), "dp_stages-%u", id);
	return id ? dp_pin_path(d->pin_dir, dp_pin_maps_dir(), name, ret_path) : -EBADF;
}

int dp_stages_install(struct dp_loader *d, const struct bpf_object *obj)
{
	char path[DP_PATH_MAX];
	int rc;

	if (!d->cfg.kinds)
		return 0; /* only the maps were loaded */
	rc = dp_stages_connect(obj) ?: pin_path(d, obj, path);
	d->has_old_stages = true;
	rc = rc ?: bpf_obj_pin(array_fd(obj), path);
	return rc == -EEXIST ? 0 : rc;
}

void dp_stages_drop_old(struct dp_loader *d)
{
	char own[DP_PATH_MAX], pattern[DP_PATH_MAX];
	glob_t found;

	if (!d->has_old_stages || pin_path(d, d->obj, own) ||
	    dp_pin_path(d->pin_dir, dp_pin_maps_dir(), "dp_stages-*", pattern) ||
	    glob(pattern, 0, NULL, &found))
		return;
	for (size_t i = 0; i < found.gl_pathc; i++)
		if (strcmp(strrchr(found.gl_pathv[i], '-'), strrchr(own, '-')) != 0)
			(void)unlink(found.gl_pathv[i]); /* the next load tries again */
	globfree(&found);
	d->has_old_stages = false;
}
