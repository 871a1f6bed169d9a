/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The connection to edgefwd, and the maps that come with it. */
#include <bpf/bpf.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "edge/agent/link/link.h"
#include "edge/base/log.h"

static int map_ids(const struct dp_fds *fds, uint32_t ret_id[DP_FD_COUNT])
{
	const int *fd = (const int *)fds;

	for (size_t i = 0; i < DP_FD_COUNT; i++) {
		struct bpf_map_info info = {0};
		uint32_t len = sizeof(info);

		if (bpf_obj_get_info_by_fd(fd[i], &info, &len))
			return -errno;
		ret_id[i] = info.id;
	}
	return 0;
}

static void drop_maps(struct agent *a)
{
	agent_diagnostics_no_maps(a);
	agent_maps_drop(a);
}

static bool is_growing(const struct agent *a)
{
	return a->link->is_fwd_up && a->maps->room.step == ROOM_SWITCHING;
}

/* The larger maps are copies, so the mirror stays valid. They take the numbers of the old descriptors, which others hold. */
static int take_grown(struct agent *a, const struct dp_fds *fds, const uint32_t id[DP_FD_COUNT])
{
	const int *from = (const int *)fds, *to = (const int *)&a->maps->fds;
	const size_t pulse = offsetof(struct dp_fds, pulse) / sizeof(int);
	struct plan_sizes s;

	for (size_t i = 0; i < DP_FD_COUNT; i++)
		if (id[i] != a->link->map_id[i] && dup3(from[i], to[i], O_CLOEXEC) < 0)
			return -errno;
	if (!a->maps->plan || mapw_reopen(a->maps->mapw, NULL))
		return -ENOMEM;
	mapw_sizes(a->maps->mapw, &s);
	agent_key_sets_forget(a);
	agent_flow_dir_no_maps(a);
	/* The copy lacks the latest counts, so differences need a new start. */
	if (id[pulse] != a->link->map_id[pulse]) {
		agent_health_no_maps(a);
		agent_health_maps(a, a->maps->mapw, &a->maps->fds);
	}
	agent_room_sample(a);
	agent_log("info", "maps_grown",
		  "services=%u vips=%u backends=%u nodes=%u rows=%u pages=%u flows_new=%u "
		  "clients=%u sources=%u",
		  s.svcs, s.vips, s.backends, s.nodes, s.rows, s.pages,
		  a->maps->room.flows.flows_new.size, a->maps->room.clients.size,
		  a->maps->room.sources.size);
	return plan_state_grow(a->maps->plan, &s);
}

/* -EPROTONOSUPPORT: maps of another layout. The fds stay the caller's on failure. */
static int take_maps(struct agent *a, const struct dp_fds *fds, uint32_t abi, struct err *e)
{
	uint32_t id[DP_FD_COUNT] = {0};
	struct mapw *m;
	struct dp_host host;
	int err;

	if (abi != DP_ABI_VERSION)
		return err_set(e, -EPROTONOSUPPORT,
			       "edgefwd's maps have layout %u, this edged writes %u: restart %s, "
			       "which is older",
			       abi, DP_ABI_VERSION, abi < DP_ABI_VERSION ? "edgefwd" : "edged");
	err = map_ids(fds, id);
	if (err)
		return err_set(e, err, "cannot inspect edgefwd's maps: %s", strerror(-err));
	if (is_growing(a) && !take_grown(a, fds, id))
		memcpy(a->link->map_id, id, sizeof(id));
	if (a->maps->mapw && !memcmp(id, a->link->map_id, sizeof(id))) {
		dp_fds_close(fds);
		return 0;
	}
	err = mapw_open(fds, &m, e);
	if (err)
		return err;
	err = mapw_get_host(m, &host);
	if (err || host.abi != DP_ABI_VERSION) {
		mapw_close(m);
		return err ? err_set(e, err, "dp_host can't be read: %s", strerror(-err))
			   : err_set(e, -EPROTONOSUPPORT,
				     "the maps have layout %u, but this edged writes layout %u",
				     host.abi, DP_ABI_VERSION);
	}
	drop_maps(a);
	a->link->has_meta = !(host.flags & DP_HOST_NO_META);
	agent_maps_take(a, m, fds);
	memcpy(a->link->map_id, id, sizeof(id));
	agent_diagnostics_maps(a);
	return 0;
}

static void on_up(const struct dp_fds *fds, uint32_t abi, void *arg)
{
	struct agent *a = arg;
	struct err e = {0};
	struct dp_host host;
	int err;

	if (a->is_closing) {
		dp_fds_close(fds);
		return;
	}
	err = take_maps(a, fds, abi, &e);
	if (!err && is_growing(a))
		return;
	a->maps->room = (struct agent_room){0};
	if (!err && !mapw_get_host(a->maps->mapw, &host))
		memcpy(a->maps->room.limit, host.limit, sizeof(host.limit));
	a->link->is_fwd_up = true;
	a->link->connections++;
	snprintf(a->link->fwd_text, sizeof(a->link->fwd_text), "connected");
	agent_log("info", "forwarder", "state=connected abi=%u", abi);
	a->backends->nat.fwd = a->link->fwd;
	agent_fwd_forget(a);
	agent_peers_again(a);
	if (err) {
		dp_fds_close(fds);
		drop_maps(a);
		agent_maps_failed(a, e.text);
	}
	agent_readiness_record(a);
	agent_room_publish(a);
	agent_invalidate(a, AGENT_ROUTES, AGENT_NOW);
}

static void on_down(const char *why, void *arg)
{
	struct agent *a = arg;

	if (a->link->is_fwd_up || strcmp(a->link->fwd_text, why))
		agent_log("warn", "forwarder", "state=gone why=\"%s\"", why);
	if (a->link->is_fwd_up && a->cfg.self.has_segment)
		agent_invalidate(a, AGENT_ROUTES, AGENT_NOW);
	a->link->is_fwd_up = false;
	a->backends->nat = (struct agent_nat){0};
	agent_readiness_card(a);
	problem_list_clear(&a->link->fwd_problems);
	agent_traces_fail(a, UINT64_MAX, "the connection to edgefwd is lost");
	snprintf(a->link->fwd_text, sizeof(a->link->fwd_text), "%s", why);
}

int agent_link_open(struct agent *a, struct err *e)
{
	struct fwd_config cfg = {.socket_path = a->cfg.fwd_socket,
				 .up_cb = on_up,
				 .down_cb = on_down,
				 .reply_cb = agent_fwd_reply,
				 .arg = a};
	int err;

	if (!a->cfg.fwd_socket) {
		snprintf(a->link->fwd_text, sizeof(a->link->fwd_text), "this node has none");
		return 0;
	}
	snprintf(a->link->fwd_text, sizeof(a->link->fwd_text), "not connected yet");
	err = fwd_open(a->uv, &cfg, &a->link->fwd, e);
	if (!err)
		a->open_handles++;
	return err;
}

void agent_link_close(struct agent *a)
{
	drop_maps(a);
	agent_fwd_forget(a);
	agent_peers_close(a);
	if (a->link->fwd)
		fwd_close(a->link->fwd, agent_handle_closed, a);
	a->link->fwd = a->backends->nat.fwd = NULL;
}
