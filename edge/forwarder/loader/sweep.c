/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Decides when the flow tables are swept, and passes their keys to the program dp_sweep. */
#include "edge/forwarder/loader/internal.h"

#include <bpf/bpf.h>
#include <errno.h>

#define BATCHES_PER_SLICE 32 /* about 2 ms */
/* The pause between sweeps is one second for so many entries. An entry costs about 1 us. */
#define CROWDED_PER_S 16384
#define ROOMY_PER_S 1024
#define GUEST_SEARCH_S 10 /* a search reads all of dp_local */

static void guest_cb(const struct dp_local *l, void *has_guests)
{
	*(bool *)has_guests |= l->ifindex != 0;
}

/* Only the sweep sees that a connection of a container or VM has ended without a packet. */
static bool has_guests(struct dp_loader *d)
{
	bool is_found = false;

	if (d->sweep.rested_s % GUEST_SEARCH_S == 0)
		dp_each_local(d, guest_cb, &is_found);
	return is_found;
}

static bool is_due(struct dp_loader *d)
{
	int32_t flows = (int32_t)DP_ROOM_FLOWS(d->room->entries), held = d->room->held;

	if (held > flows / 2 || d->room->move)
		return held - d->sweep.held > flows / 8 || d->sweep.rested_s > held / CROWDED_PER_S;
	/* A node with few flows never loads the program, unless it has outbound ports or guests. */
	return d->sweep.rested_s > 10 + held / ROOMY_PER_S &&
	       (d->sweeper || held > flows / 64 || (held && (dp_has_senders(d) || has_guests(d))));
}

bool dp_sweep_tick(struct dp_loader *d, bool are_hooks_ours)
{
	/* The program judges by dp_local, which is empty until edged has filled the maps of this ABI. */
	if (d->old_abi || d->sweep.is_running)
		return false;
	if (d->room->move == DP_MOVE_SHARED) {
		/* The copy waits for the next tick, when no program is adding to the previous tables. */
		d->room->move = are_hooks_ours ? DP_MOVE_COPYING : DP_MOVE_SHARED;
		return false;
	}
	if (d->room->young_move == DP_MOVE_SHARED && are_hooks_ours) {
		d->room->young_move = DP_MOVE_COPYING;
		return false;
	}
	d->sweep.rested_s++;
	uint64_t changes = __atomic_load_n(&d->beat->limit_changes, __ATOMIC_ACQUIRE);

	if (is_due(d) || d->room->young_move == DP_MOVE_COPYING ||
	    changes != d->sweep.limit_changes) {
		d->sweep = (struct dp_sweep){.is_running = true,
					     .is_whole = true,
					     .step = d->room->move ? DP_COPY_FWD : DP_COPY_NEW,
					     .limit_changes = changes};
	} else if (changes && d->sweep.rested_s % (1 + d->room->held / CROWDED_PER_S) == 0) {
		d->sweep.is_running = true;
		d->sweep.is_whole = false;
		d->sweep.step = DP_SWEEP_PLACES;
	}
	return d->sweep.is_running;
}

static int run_batch(struct dp_loader *d)
{
	static const char *const map[] = {[DP_COPY_FWD] = "dp_fwd_prev",
					  [DP_COPY_REV] = "dp_rev_prev",
					  [DP_SWEEP_REV] = "dp_rev",
					  [DP_SWEEP_FWD] = "dp_fwd",
					  [DP_SWEEP_PLACES] = "dp_places"};
	struct bpf_program *prog = bpf_object__find_program_by_name(d->sweeper, "dp_sweep");
	struct dp_sweep *s = &d->sweep;
	struct dp_sweep_request request = {.step = s->step};
	struct dp_flow_rev unused[DP_SWEEP_KEYS];
	LIBBPF_OPTS(bpf_test_run_opts, run, .data_in = &request, .data_size_in = sizeof(request));
	int rc = -ENOENT; /* comes with the last batch */

	if (s->step == DP_COPY_NEW) {
		request.count = DP_SWEEP_KEYS * s->bucket++;
		rc = request.count < d->young_prev_sets * DP_YOUNG_WAYS ? 0 : -ENOENT;
	} else if (s->step != DP_SWEEP_END) {
		request.count = DP_SWEEP_KEYS;
		rc = bpf_map_lookup_batch(dp_map_fd(d, map[s->step]), &s->bucket, &s->bucket,
					  request.key, unused, &request.count, NULL);
	}
	if (rc == -ENOENT) {
		s->step++;
		s->bucket = 0;
	} else if (rc) {
		return rc;
	}
	rc = bpf_prog_test_run_opts(bpf_program__fd(prog), &run);
	s->uncopied += run.retval;
	return rc;
}

int dp_sweep_slice(struct dp_loader *d)
{
	struct dp_sweep *s = &d->sweep;
	uint32_t last = s->limit_changes ? DP_SWEEP_PLACES : DP_SWEEP_END;
	int rc = d->sweeper ? 0 : dp_load_alone(d, "dp_sweep", &d->sweeper);

	for (int i = 0; i < BATCHES_PER_SLICE && !rc && s->step <= last; i++)
		rc = run_batch(d);
	if (!rc && s->step <= last)
		return 1;
	s->is_running = false;
	if (!s->is_whole)
		return rc;
	s->held = d->room->held;
	if (!rc && d->room->young_move == DP_MOVE_COPYING) {
		dp_flows_unpin(d, "dp_fwd_new");
		d->room->young_move = DP_MOVE_NONE;
		d->young_prev_sets = 0;
	}
	if (!rc && d->room->move && !s->uncopied) {
		dp_pin_remove_others(d->pin_dir);
		dp_flows_unpin(d, "dp_fwd_prev");
		dp_flows_unpin(d, "dp_rev_prev");
		d->room->move = DP_MOVE_NONE;
	}
	return rc;
}
