/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Compares today's programs with those of release 6c5eb43, on the worlds and frames of tests/model. test_release.sh runs it.
 * Any difference in action, reason, verdict, mark or bytes fails, unless the table `changes` explains it. The model only suggests
 * frames, so those that it cannot judge are compared too. Both programs have stopped clocks.
 *
 * Arguments    today's dp.bpf.o, and the release's
 * Environment  SEEDS: the number of worlds, SEED: the first world (1)
 */
#include <linux/pkt_cls.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "bpf/abi/dp_client_abi.h"
#include "tests/lib/bpf_flows.h"
#include "tests/model/rig.h"

#define WORLDS 25
#define ETH 14u

enum { TODAY, RELEASE, SIDES };

enum change {
	SEARCH_FLAG,
	TCX_VERDICT,
	REMOVED_BACKEND,
	ORPHAN,
	KNOWN_CLIENT,
	SECOND_SYN_ACK,
	LAPSED,
	OUTBOUND_EDGE,
	CHANGES
};

static const char *const changes[CHANGES] = {
	[SEARCH_FLAG] = "an edge flags the packets of a row with former owners",
	[TCX_VERDICT] = "a consumed packet ends with TC_ACT_SHOT",
	[REMOVED_BACKEND] = "the segments of a removed backend are dropped",
	[ORPHAN] = "a connection that was given up keeps its reverse entry",
	[KNOWN_CLIENT] = "a UDP flow that was given up leaves its client in dp_client",
	[SECOND_SYN_ACK] = "with return=direct, a second SYN-ACK goes through the edge",
	[LAPSED] = "a backend's segment does not reopen a reset connection",
	[OUTBOUND_EDGE] = "each reply updates the edge of its outbound flow",
};

static char **paths;
static struct rig rigs[SIDES];
static struct model_world world;
static struct model_answer modelled;
static uint64_t compared, change_counts[CHANGES];

struct step {
	struct rig_input in;
	struct rig_result today, release;
	bool is_tcp_reply, had_connection, gives_up_udp;
	bool was_closing[2]; /* in the release: the ordinary and the outbound flow of a reply */
};

static const char *difference(const struct step *s)
{
	const struct rig_result *a = &s->today, *b = &s->release;

	if (a->reason != b->reason || a->reason >= DP_REASON_COUNT)
		return "reason";
	if (a->action != b->action)
		return "action";
	if (a->action == (s->in.hook == MODEL_XDP ? XDP_DROP : TC_ACT_SHOT))
		return NULL;
	if (a->has_verdict != b->has_verdict ||
	    memcmp(&a->verdict, &b->verdict, sizeof(a->verdict)) != 0)
		return "verdict";
	if (a->mark != b->mark)
		return "mark";
	return a->len == b->len && !memcmp(a->frame, b->frame, a->len) ? NULL : "frame";
}

static bool count_if(bool applies, enum change change)
{
	change_counts[change] += applies;
	return applies;
}

/* ---- The flow entries of the current frame ---- */

static struct dp_flow_fwd_key forward_key(bool is_outbound)
{
	const struct model_pkt *p = &modelled.pkt;
	struct dp_flow_fwd_key key = {.cport_be = htons(p->sport),
				      .vport_be = htons(p->dport),
				      .l4_proto = p->l4_proto,
				      .pad = {is_outbound}};

	memcpy(key.client, p->src, 16);
	memcpy(key.vip, p->dst, 16);
	return key;
}

static struct dp_flow_rev_key reverse_key(const struct step *s, bool is_outbound)
{
	const struct model_pkt *p = &modelled.pkt;
	struct dp_flow_rev_key key = {.cport_be = htons(p->dport),
				      .bport_be = htons(p->sport),
				      .l4_proto = p->l4_proto,
				      .pad = {is_outbound}};

	memcpy(key.client, p->dst, 16);
	if (is_outbound || s->in.hook == MODEL_BR_IN)
		memcpy(key.local, p->src, 16);
	return key;
}

static bool entry_get(int side, bool is_reply, const void *key, void *ret_value)
{
	return !bf_flow_get(rigs[side].bf, true, is_reply, key, ret_value) ||
	       !bf_flow_get(rigs[side].bf, false, is_reply, key, ret_value);
}

static void entry_replace(int side, bool is_reply, const void *key, const void *value)
{
	assert_true(!bf_flow_put(rigs[side].bf, true, is_reply, key, value, BPF_EXIST) ||
		    !bf_flow_put(rigs[side].bf, false, is_reply, key, value, BPF_EXIST));
}

/* ---- Intended changes of one frame's result ---- */

/* An edge sets DP_GRE_F_SEARCH for a row with former owners, and may name itself in the sequence word. All other bits must be the same. */
static bool is_search_flag(const struct step *s)
{
	uint8_t frame[sizeof(rigs->out)];
	struct step patched = *s;
	size_t gre = ETH + (s->release.frame[ETH] >> 4 == 4 ? 20 : 40);

	if (s->release.reason != DP_R_FORWARDED || model_get16(s->release.frame + gre) != 0x3000)
		return false;
	memcpy(frame, s->release.frame, sizeof(frame));
	frame[gre + 4] |= DP_GRE_F_SEARCH;
	if (model_get16(modelled.frame + gre + 10) == (uint16_t)world.self.node_num)
		memcpy(frame + gre + 8, modelled.frame + gre + 8, sizeof(world.self.node_num));
	patched.release.frame = frame;
	return !difference(&patched) && modelled.frame[gre + 4] == DP_GRE_F_SEARCH;
}

static bool is_tcx_verdict(const struct step *s)
{
	return s->today.reason == s->release.reason && s->in.hook == MODEL_MESH_IN &&
	       s->today.action == TC_ACT_SHOT && s->release.action == TC_ACT_STOLEN;
}

/* The release's own entry must name a removed backend. The release does not get such a segment, because it would treat it as the
 * host's own packet, which can change its fragments and outbound flows. */
static bool is_removed_backend(const struct step *s)
{
	struct dp_flow_rev_key key = reverse_key(s, false);
	struct dp_flow_rev r;

	return s->today.reason == DP_R_REPLY_ORPHANED && s->today.action == TC_ACT_SHOT &&
	       key.l4_proto == IPPROTO_TCP && entry_get(RELEASE, true, &key, &r) &&
	       world.local[r.slot].use_count != r.use_count;
}

static bool is_intended(const struct step *s)
{
	return count_if(is_search_flag(s), SEARCH_FLAG) || count_if(is_tcx_verdict(s), TCX_VERDICT);
}

/* ---- Intended changes of a flow's state. They are undone in the tables, so the later frames need no excuse. ---- */

static void undo_state_bits(const struct step *s, bool is_outbound)
{
	struct dp_flow_rev_key key = reverse_key(s, is_outbound);
	struct dp_flow_rev r, old;

	if (!entry_get(TODAY, true, &key, &r))
		return;
	if (count_if((modelled.pkt.tcp_flags & TH_SYN) && (r.state & DP_FLOW_SENT_DIRECT),
		     SECOND_SYN_ACK))
		r.state &= ~(uint32_t)DP_FLOW_SENT_DIRECT;
	if (count_if(s->was_closing[is_outbound] && (r.state & DP_FLOW_LAPSED) &&
			     entry_get(RELEASE, true, &key, &old) && !(old.state & DP_FLOW_CLOSING),
		     LAPSED))
		r.state &= ~(uint32_t)DP_FLOW_LAPSED;
	entry_replace(TODAY, true, &key, &r);
}

static bool forget_orphan_cb(void *arg, const void *key, void *value)
{
	const struct dp_flow_rev *r = value;

	(void)arg;
	if (count_if(r->state & DP_FLOW_ORPHAN, ORPHAN))
		assert_int_equal(bf_flow_del(rigs[TODAY].bf, false, true, key), 0);
	return false;
}

static void copy_client(void)
{
	int from = bf_map(rigs[TODAY].bf, "dp_client"), to = bf_map(rigs[RELEASE].bf, "dp_client");
	struct dp_client_set s;

	for (uint32_t at = 0; !bpf_map_lookup_elem(from, &at, &s); at++)
		for (uint32_t i = 0; i < DP_YOUNG_WAYS; i++)
			if (s.tag[i] &&
			    !memcmp(s.way[i].key, modelled.pkt.src, sizeof(modelled.pkt.src)))
				assert_int_equal(bpf_map_update_elem(to, s.way[i].key,
								     &s.way[i].client, BPF_ANY),
						 0);
}

/* The later fragments of a dropped segment are dropped too. */
static bool copy_dropped_cb(void *arg, const void *key, void *value)
{
	int fd = bf_map(rigs[RELEASE].bf, "dp_frag_out");

	(void)arg;
	if (((const struct dp_frag *)value)->drop)
		assert_int_equal(bpf_map_update_elem(fd, key, value, BPF_ANY), 0);
	return false;
}

/* The release notes the edge of an outbound flow only once a second, so its entry is made a second older. */
static void age_outbound_flow(void)
{
	struct dp_flow_fwd_key key = forward_key(true);
	struct dp_flow_fwd f;

	if (!count_if(!bf_flow_get(rigs[RELEASE].bf, true, false, &key, &f), OUTBOUND_EDGE))
		return;
	f.seen_s--;
	entry_replace(RELEASE, false, &key, &f);
}

static void before_frame(struct step *s)
{
	struct dp_flow_fwd_key key = forward_key(false);
	bool is_tcp = key.l4_proto == IPPROTO_TCP;
	struct dp_flow_fwd f;
	bool has_flow = s->in.hook != MODEL_XDP && entry_get(TODAY, false, &key, &f);

	s->is_tcp_reply = is_tcp && s->in.hook >= MODEL_MESH_OUT;
	s->had_connection = is_tcp && has_flow;
	s->gives_up_udp = !is_tcp && has_flow && !f.away_idx && !world.local[f.slot].live;
	for (int is_outbound = 0; s->is_tcp_reply && is_outbound < 2; is_outbound++) {
		struct dp_flow_rev_key back = reverse_key(s, is_outbound);
		struct dp_flow_rev r;

		s->was_closing[is_outbound] =
			entry_get(RELEASE, true, &back, &r) && (r.state & DP_FLOW_CLOSING);
	}
	if (s->in.hook == MODEL_MESH_IN)
		age_outbound_flow();
}

static void after_frame(const struct step *s)
{
	for (int is_outbound = 0; s->is_tcp_reply && is_outbound < 2; is_outbound++)
		undo_state_bits(s, is_outbound);
	if (s->had_connection)
		bf_flow_each(rigs[TODAY].bf, false, true, forget_orphan_cb, NULL);
	if (count_if(s->gives_up_udp, KNOWN_CLIENT))
		copy_client();
}

/* ---- The comparison ---- */

static void zero_array(const struct bf *b, const char *map)
{
	struct bpf_map_info info = {};
	uint32_t len = sizeof(info), *keys;
	void *zeros;

	assert_int_equal(bpf_obj_get_info_by_fd(bf_map(b, map), &info, &len), 0);
	keys = test_calloc(info.max_entries, sizeof(*keys));
	zeros = test_calloc(info.max_entries, info.value_size * (size_t)libbpf_num_possible_cpus());
	for (uint32_t i = 0; i < info.max_entries; i++)
		keys[i] = i;
	bf_put_many(b, map, keys, zeros, info.max_entries);
	test_free(keys);
	test_free(zeros);
}

static void forget_ports(const struct bf *b)
{
	const size_t bytes = DP_BPORTS * sizeof(uint64_t); /* the kernel pads each value */
	void *marks = mmap(NULL, bytes, PROT_WRITE, MAP_SHARED, bf_map(b, "dp_bport"), 0);

	assert_ptr_not_equal(marks, MAP_FAILED);
	memset(marks, 0, bytes);
	munmap(marks, bytes);
}

static void one_world(uint64_t seed)
{
	struct dp_host host = bf_host();
	struct dp_self self = bf_self();
	uint64_t rnd = seed;
	struct step s;

	world_make(&world, &host, &self, &rnd);
	world.has_meta = rigs->bf->has_meta;
	for (struct rig *r = rigs; r < rigs + SIDES; r++) {
		rig_put_world(r, &world);
		zero_array(r->bf, "dp_rate");
		forget_ports(r->bf);
	}
	for (int i = 0; i < RIG_FRAMES; i++) {
		rig_next(rigs, SIDES, &world, &rnd, &s.in);
		model_run(&world, s.in.hook, s.in.frame, s.in.len, s.in.mark, &modelled);
		before_frame(&s);
		if (!rig_run(&rigs[TODAY], &s.in, &s.today))
			continue;
		if (count_if(is_removed_backend(&s), REMOVED_BACKEND)) {
			bf_table_each(bf_map(rigs[TODAY].bf, "dp_frag_out"), copy_dropped_cb, NULL);
			continue;
		}
		assert_true(rig_run(&rigs[RELEASE], &s.in, &s.release));
		after_frame(&s);
		compared++;
		if (!difference(&s) || is_intended(&s))
			continue;
		print_message("SEED=%llu frame %d at %s: they differ in %s\n",
			      (unsigned long long)seed, i, rig_hooks[s.in.hook].name,
			      difference(&s));
		rig_print_frame("frame", s.in.frame, s.in.len);
		rig_print_result("today", &s.today);
		rig_print_result("release", &s.release);
		fail();
	}
}

/* Each CPU has its own rate limits. */
static void stay_on_this_cpu(void)
{
	cpu_set_t cpus;

	CPU_ZERO(&cpus);
	CPU_SET((size_t)sched_getcpu(), &cpus);
	assert_int_equal(sched_setaffinity(0, sizeof(cpus), &cpus), 0);
}

static void test_programs_when_compared_with_the_release_then_same(void **state)
{
	uint64_t first = rig_env("SEED", 1), worlds = rig_env("SEEDS", WORLDS);

	(void)state;
	for (int hook = 0; hook < MODEL_HOOKS; hook++)
		bf_only |= 1u << rig_hooks[hook].prog;
	for (int side = 0; side < SIDES; side++) {
		struct bf *b;

		assert_int_equal(bf_open_frozen(paths[side], &b), 0);
		bf_need(b);
		rig_init(&rigs[side], b);
	}
	stay_on_this_cpu();
	for (uint64_t i = 0; i < worlds; i++)
		one_world(first + i);
	print_message("# compared: %llu\n", (unsigned long long)compared);
	for (int i = 0; i < CHANGES; i++)
		print_message("# %s: %llu\n", changes[i], (unsigned long long)change_counts[i]);
	assert_true(compared >= worlds * RIG_FRAMES * 9 / 10);
	for (int side = 0; side < SIDES; side++)
		bf_close(rigs[side].bf);
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_programs_when_compared_with_the_release_then_same),
	};

	if (argc != 1 + SIDES) {
		fprintf(stderr, "usage: %s TODAY.bpf.o RELEASE.bpf.o\n", argv[0]);
		return 2;
	}
	paths = argv + 1;
	return cmocka_run_group_tests(tests, NULL, NULL);
}
