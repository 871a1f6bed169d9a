/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Decides when the flow tables are swept, and passes their keys to the program dp_sweep. */
#include "edge/forwarder/loader/internal.h"

#include <bpf/bpf.h>
#include <errno.h>
#include <netinet/in.h>
#include <string.h>

#include "edge/os/socket_probe.h"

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
	d->unprobed_s++;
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
		d->sweep.step = DP_SWEEP_ENDED;
	}
	return d->sweep.is_running;
}

/* A hidden socket costs several system calls, so not every sweep of a large table looks for them. */
static bool begin_probing(struct dp_loader *d)
{
	if (d->unprobed_s <= d->room->held / ROOMY_PER_S)
		return false;
	d->unprobed_s = 0;
	return true;
}

/* Is this an open connection to a limited backend on the host, whose socket the programs have never found? */
static bool is_hidden(const struct dp_flow_rev_key *k, const struct dp_flow_rev *r,
		      const struct dp_local *l)
{
	return k->l4_proto == IPPROTO_TCP &&
	       !(r->state &
		 (DP_FLOW_HAD_SOCKET | DP_FLOW_CLOSING | DP_FLOW_LAPSED | DP_FLOW_DIRECT)) &&
	       l->use_count == r->use_count && !l->ifindex && (l->max_conns || l->max_client_conns);
}

static bool has_ended(struct socket_probe *probe, const struct dp_flow_rev_key *k,
		      const struct dp_flow_rev *r, const struct dp_local *l)
{
	static const uint8_t placeholder[2][16] = {{DP_PLACEHOLDER4}, {DP_PLACEHOLDER6}};
	struct ip_addr local = ip_from_bytes(AF_INET6, l->addr);
	struct socket_query q = {.name = {.local = local,
					  .remote = ip_from_bytes(AF_INET6, k->client),
					  .local_port = ntohs(k->bport_be),
					  .remote_port = ntohs(k->cport_be)},
				 .alias = {r->vip, placeholder[!ip_is_v4(&local)]}};

	return socket_probe_is_over(probe, &q);
}

/* Reduces the request to the connections whose hidden sockets are gone. */
static void keep_ended(const struct dp_loader *d, struct dp_sweep_request *request,
		       const struct dp_flow_rev *values)
{
	struct socket_probe probe = {0};
	uint32_t hidden = 0, ended = 0;

	for (uint32_t i = 0; i < request->count; i++) {
		const struct dp_local *l = &d->locals[values[i].slot % DP_LOCAL_MAX];
		struct dp_flow_rev_key key;

		memcpy(&key, request->key[i], sizeof(key));
		if (!is_hidden(&key, &values[i], l))
			continue;
		if (!hidden++)
			socket_probe_open(&probe, true);
		if (has_ended(&probe, &key, &values[i], l))
			memcpy(request->key[ended++], &key, sizeof(key));
	}
	request->count = ended;
	socket_probe_close(&probe);
}

static int run_batch(struct dp_loader *d)
{
	static const char *const map[] = {
		[DP_COPY_FWD] = "dp_fwd_prev", [DP_COPY_REV] = "dp_rev_prev",
		[DP_SWEEP_REV] = "dp_rev",     [DP_SWEEP_FWD] = "dp_fwd",
		[DP_SWEEP_ENDED] = "dp_rev",   [DP_SWEEP_PLACES] = "dp_places"};
	struct bpf_program *prog = bpf_object__find_program_by_name(d->sweeper, "dp_sweep");
	struct dp_sweep *s = &d->sweep;
	struct dp_sweep_request request = {.step = s->step};
	struct dp_flow_rev values[DP_SWEEP_KEYS];
	LIBBPF_OPTS(bpf_test_run_opts, run, .data_in = &request, .data_size_in = sizeof(request));
	int rc = -ENOENT; /* comes with the last batch */

	if (s->step == DP_COPY_NEW) {
		request.count = DP_SWEEP_KEYS * s->bucket++;
		rc = request.count < d->young_prev_sets * DP_YOUNG_WAYS ? 0 : -ENOENT;
	} else if (s->step != DP_SWEEP_END) {
		request.count = DP_SWEEP_KEYS;
		rc = bpf_map_lookup_batch(dp_map_fd(d, map[s->step]), &s->bucket, &s->bucket,
					  request.key, values, &request.count, NULL);
	}
	if (rc && rc != -ENOENT)
		return rc;
	if (s->step == DP_SWEEP_ENDED)
		keep_ended(d, &request, values);
	if (rc == -ENOENT) {
		s->step++;
		s->bucket = 0;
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

	for (int i = 0; i < BATCHES_PER_SLICE && !rc && s->step <= last; i++) {
		if (s->step == DP_SWEEP_ENDED && !s->bucket && !begin_probing(d))
			s->step++;
		rc = run_batch(d);
		if (s->step == DP_SWEEP_ENDED) /* one such batch can fill a slice */
			break;
	}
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
