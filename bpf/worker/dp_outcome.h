/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_outcome.h - counts what becomes of the flows of this worker's backends. edge/verdict judges the counts.
 *
 * Flows     every new flow is counted, and so are its first request and its first answer. Each CPU has its own counts
 * Packets   data in either direction is counted once per tick and port, so CPUs rarely write to a shared cache line
 * Times     at most one new flow per tick gets a stopwatch, so few packets read the clock
 */
#ifndef DP_OUTCOME_H
#define DP_OUTCOME_H

#include "bpf/lib/dp_work.h"

#define DP_STOPWATCH_ARMED 1u /* in a tag: the client's first data restarts the stopwatch */

/* token slot -> the traffic of its backend. Writers TC; reader edged. */
DP_MMAP_ARRAY(dp_pulse, struct dp_pulse, DP_LOCAL_MAX);
DP_MMAP_ARRAY(dp_cpu_pulse, struct dp_cpu_pulse, 8 * DP_CPU_PULSES); /* resized for all CPUs */

static __always_inline struct dp_pulse *dp_pulse_get(__u32 slot)
{
	return bpf_map_lookup_elem(&dp_pulse, &slot);
}

/* This CPU's counts of the backend, or 0 if another backend has their place. */
static __always_inline struct dp_cpu_pulse *dp_cpu_pulse_get(struct dp_pulse *pulse, __u32 slot)
{
	__u32 cpu = bpf_get_smp_processor_id(), at = DP_CPU_PULSE_AT(cpu, slot);
	struct dp_cpu_pulse *own = bpf_map_lookup_elem(&dp_cpu_pulse, &at);
	struct dp_local *holder;

	if (!own || !DP_RARE(own->slot != slot || !(pulse->cpus & DP_CPU_BIT(cpu))))
		return own;
	holder = dp_local_get(own->slot);
	if (own->slot != slot && holder && holder->live)
		return 0;
	/* The atomic operations order these steps for a reader. */
	(void)__sync_lock_test_and_set(&own->slot, 0);
	own->clearings++;
	__builtin_memset(own->asked_stamp, 0, sizeof(own->asked_stamp));
	__builtin_memset(own->served_stamp, 0, sizeof(own->served_stamp));
	__builtin_memset(&own->counts, 0, offsetof(struct dp_pulse, latest));
	(void)__sync_lock_test_and_set(&own->slot, slot);
	__sync_fetch_and_or(&pulse->cpus, DP_CPU_BIT(cpu));
	return own;
}

/* The index of the range that has this port of the backend. */
/* Work: none. */
__noinline __u32 dp_range_of(const struct dp_local *l, __u32 is_tcp, __u32 port_be)
{
	__u32 port = bpf_ntohs(port_be);

	for (__u32 i = 0; l && i < DP_RANGES_MAX && i < l->range_count; i++)
		if ((i < l->tcp_ranges) == is_tcp && l->range_lo[i] <= port &&
		    port <= l->range_hi[i])
			return i;
	return 0;
}

/* Counts an enum dp_sign. */
/* Work: none. */
__noinline int dp_outcome_sign(__u32 slot, __u32 l4_proto, __u32 port_be, __u32 sign)
{
	struct dp_pulse *pulse = dp_pulse_get(slot);
	struct dp_local *l = dp_local_get(slot);
	struct dp_cpu_pulse *own;
	__u32 range;

	if (!pulse || !l)
		return 0;
	own = dp_cpu_pulse_get(pulse, slot);
	if (own)
		pulse = &own->counts;
	range = dp_range_of(l, l4_proto == IPPROTO_TCP, (__be16)port_be);
	barrier_var(range); /* the compiler knows its bounds, but the verifier does not */
	asm volatile("" : "+r"(sign)); /* Linux 6.1 does not bound the copy on the stack */
	if (sign < DP_SIGNS)
		pulse->signs[range % DP_RANGES_MAX][sign]++;
	return 0;
}

/* Returns 0 if the stamp is of this tick already. */
static __always_inline int dp_stamp_renew(__u16 *stamp, __u32 now)
{
	__u16 tick = (__u16)(now | 0x8000); /* differs from an unused stamp */

	if (*stamp == tick)
		return 0;
	*stamp = tick;
	return 1;
}

/* Is this the port's first packet in this tick? The hash changes with each tick, so a busy port cannot hide another for long. */
static __always_inline int dp_stamp_is_new(__u16 *stamps, __u32 now, __u32 l4_proto, __be16 port_be)
{
	__u32 hash = (port_be | l4_proto << 16) * now * 0x9e3779b1u;

	return dp_stamp_renew(&stamps[(hash >> 29) % DP_STAMPS], now);
}

static __always_inline struct dp_sample *dp_sample_of(struct dp_sample *samples,
						      const struct dp_pkt *p)
{
	return &samples[p->l4_proto == IPPROTO_TCP ? DP_SAMPLE_TCP : DP_SAMPLE_UDP];
}

/* At most once a tick. Two CPUs may mix their addresses: a probe from the result only fails. */
static __always_inline void dp_sample_put(struct dp_sample *s, const __u8 *client, __be16 port_be)
{
	__u32 now = (__u32)bpf_jiffies64();

	if (s->at == now)
		return;
	dp_addr_copy(s->client, client);
	s->port_be = port_be;
	s->at = now;
}

/* Records the connection of a client's data. If request_bytes is 0, it is the application's first prompt reply, not rewritten yet. */
/* Work: none. */
__noinline int dp_connection_put(const struct dp_pkt *p, __u32 slot, __u32 cport_be, __u32 bport_be,
				 __u32 request_bytes)
{
	__u32 is_reply = !request_bytes;
	__u32 range = dp_range_of(dp_local_get(slot), 1, bport_be), now = (__u32)bpf_jiffies64();
	struct dp_pulse *pulse = dp_pulse_get(slot);
	struct dp_connection *c;
	struct dp_latest *latest;
	__u64 next;

	if (!p || !pulse)
		return 0;
	barrier_var(range);
	latest = &pulse->latest[range % DP_FOLLOWED_RANGES];
	next = dp_within(latest->next + 1, DP_REPLIED_SAMPLES);
	c = is_reply ? &latest->replied[next - 1] : &latest->requested;
	if (c->at == now)
		return 0;
	dp_addr_copy(c->client, is_reply ? p->dst : p->src);
	c->cport_be = (__be16)cport_be;
	c->bport_be = (__be16)bport_be;
	c->at = now;
	if (is_reply)
		latest->next = next % DP_REPLIED_SAMPLES;
	else
		latest->requested_bytes = (__u16)request_bytes;
	return 0;
}

static __always_inline int dp_has_data(const struct dp_pkt *p)
{
	return p->l4_proto == IPPROTO_UDP ||
	       (p->l4_proto == IPPROTO_TCP && p->l3_off + p->l3_bytes > p->l4_off + p->l4_bytes);
}

/* The data in one TCP segment on the wire. */
static __always_inline __u32 dp_segment_data(const struct __sk_buff *skb, const struct dp_pkt *p)
{
	if (skb->gso_size)
		return skb->gso_size;
	return dp_has_data(p) ? p->l3_off + p->l3_bytes - p->l4_off - p->l4_bytes : 0;
}

/* ---- reply times */

static __always_inline __u32 dp_now_us(void)
{
	return (__u32)(bpf_ktime_get_ns() / 1000);
}

/* Never 0, and without DP_STOPWATCH_ARMED. cport_be is the port that the application sees. */
static __always_inline __u32 dp_stopwatch_tag(const __u8 *client, __be16 cport_be)
{
	return (((const dp_word32 *)client)[3] ^ cport_be) << 2 | 2;
}

/* Bit 9 of cport_be is the port's second lowest. Linux gives connect() only even ports, and NTP clients all use one port. */
static __always_inline struct dp_stopwatch *dp_stopwatch_of(struct dp_pulse *pulse,
							    const __u8 *client, __u32 cport_be)
{
	return &pulse->stopwatch[(client[15] ^ cport_be >> 9) % DP_STOPWATCHES];
}

static __always_inline __u32 dp_stopwatch_max_us(const struct dp_pulse *pulse,
						 const struct dp_stopwatch *watch, __u32 slot)
{
	struct dp_local *l =
		watch < &pulse->stopwatch[DP_BRIEF_STOPWATCHES] ? dp_local_get(slot) : 0;
	struct dp_svc *svc = l ? dp_svc_get(l->svc_idx) : 0;

	return svc && (svc->flags & DP_SVC_LOAD) ? DP_BRIEF_STOPWATCH_MAX_US : DP_STOPWATCH_MAX_US;
}

/* Work: none. */
__noinline int dp_stopwatch_record(__u32 slot, __u32 start_us)
{
	struct dp_pulse *pulse = dp_pulse_get(slot);
	__u32 took_us = dp_now_us() - start_us, bucket = 0;

	while (bucket < DP_REPLY_BUCKETS - 1 && took_us > DP_REPLY_BOUND_US(bucket))
		bucket++;
	if (pulse)
		pulse->outcomes.replies[bucket]++;
	return 0;
}

/* ---- flows */

/* The steps of a new flow. One packet can make several. */
enum dp_progress {
	DP_PROGRESS_TCP = 1 << 0, /* the flow's protocol */
	DP_PROGRESS_ASKED = 1 << 1,
	DP_PROGRESS_SYN_ACK = 1 << 2,
	DP_PROGRESS_BEGUN = 1 << 3, /* a first datagram, or a completed handshake */
	DP_PROGRESS_TAKEN = 1 << 4, /* the backend's first packet after that */
	DP_PROGRESS_SERVED = 1 << 5,
	DP_PROGRESS_LATE = 1 << 6,
	DP_PROGRESS_ABANDONED = 1 << 7,
	DP_PROGRESS_RESUMED = 1 << 8,	/* the reply has come after all, as after a half-close */
	DP_PROGRESS_NEW = 1 << 9,	/* the first packet of the client */
	DP_PROGRESS_ANSWERED = 1 << 10, /* and of the backend */
	DP_PROGRESS_FAILED = 1 << 11,
	DP_PROGRESS_RELEASED = 1 << 12, /* the application has closed after its client */
	DP_PROGRESS_MISSED = 1 << 13,
	DP_PROGRESS_REPLIED = 1 << 14, /* the application's first data, whether served or missed */
};

static __always_inline void dp_tallies_count(struct dp_tallies *t, __u32 progress, __u32 is_import)
{
	if (progress & DP_PROGRESS_ASKED)
		t->count[DP_TALLY_ASKED]++;
	else if (progress & DP_PROGRESS_SYN_ACK)
		t->count[DP_TALLY_ASKED]--;
	if (progress & DP_PROGRESS_SYN_ACK)
		t->count[DP_TALLY_ACCEPTED]++;
	if (progress & DP_PROGRESS_ABANDONED)
		t->count[DP_TALLY_ABANDONED]++;
	if (progress & DP_PROGRESS_RESUMED)
		t->count[DP_TALLY_ABANDONED]--;
	t->count[DP_TALLY_FAILED] +=
		!!(progress & DP_PROGRESS_FAILED) - !!(progress & DP_PROGRESS_RELEASED);
	t->count[DP_TALLY_MISSED] += !!(progress & DP_PROGRESS_MISSED);
	if (progress & DP_PROGRESS_BEGUN) {
		t->count[DP_TALLY_QUIET] += progress & DP_PROGRESS_TCP;
		t->count[DP_TALLY_IMPORT_ASKED] += is_import;
	} else if (progress & DP_PROGRESS_TAKEN) {
		t->count[DP_TALLY_QUIET] -= progress & DP_PROGRESS_TCP;
	}
	if (!(progress & DP_PROGRESS_SERVED))
		return;
	t->count[DP_TALLY_SERVED]++;
	if (progress & DP_PROGRESS_LATE)
		t->count[DP_TALLY_LATE]++;
	else
		t->count[DP_TALLY_IMPORT_SERVED] += is_import;
}

static __always_inline void dp_flows_count(struct dp_outcomes *o, __u8 *signs, __u32 progress)
{
	if (progress & DP_PROGRESS_NEW) {
		__sync_fetch_and_add(&o->flows, 1);
		signs[DP_SIGN_OPENED] +=
			!(progress & DP_PROGRESS_TCP); /* each SYN has its own sign */
	} else if (progress & DP_PROGRESS_ANSWERED) {
		__sync_fetch_and_add(&o->answered, 1);
		signs[DP_SIGN_ACCEPTED]++;
	} else if (progress & DP_PROGRESS_BEGUN) {
		__sync_fetch_and_add(&o->confirmed, 1);
	}
}

/* All CPUs share *latest, so one that has a stamp changes it at most once a tick. */
static __always_inline void dp_client_name(__u16 *latest, __u16 *stamp, __u16 client)
{
	if (*latest != client && (!stamp || dp_stamp_renew(stamp, (__u32)bpf_jiffies64())))
		*latest = client;
}

/* Counts a set of enum dp_progress. `client` is a DP_CLIENT_TAG(). */
/* Work: none. */
__noinline int dp_outcome_progress(__u32 slot, __u32 bport_be, __u32 progress, __u32 client,
				   __u32 edge_idx)
{
	__u32 is_import = dp_node_has(edge_idx, DP_NODE_ABROAD), range;
	struct dp_pulse *pulse = dp_pulse_get(slot);
	struct dp_local *l = dp_local_get(slot);
	struct dp_cpu_pulse *own;
	struct dp_svc *svc;

	if (!pulse || !l)
		return 0;
	range = dp_range_of(l, progress & DP_PROGRESS_TCP, (__be16)bport_be);
	barrier_var(range);
	range %= DP_RANGES_MAX;
	own = dp_cpu_pulse_get(pulse, slot);
	if (progress & DP_PROGRESS_ASKED)
		dp_client_name(&pulse->tallies[range].asked_client,
			       own ? &own->asked_stamp[range] : 0, client);
	if (progress & DP_PROGRESS_SERVED)
		dp_client_name(&pulse->tallies[range].served_client,
			       own ? &own->served_stamp[range] : 0, client);
	if (own)
		pulse = &own->counts;
	dp_tallies_count(&pulse->tallies[range], progress, is_import);
	dp_flows_count(&pulse->outcomes, pulse->signs[range], progress);
	svc = dp_svc_get(l->svc_idx);
	if (!svc || !(svc->flags & DP_SVC_LOAD))
		return 0;
	if (progress & DP_PROGRESS_TAKEN) {
		__sync_fetch_and_add(&pulse->requests.taken, 1);
		__sync_fetch_and_add(&pulse->requests.abroad, is_import);
	}
	if (progress & DP_PROGRESS_REPLIED)
		__sync_fetch_and_add(&pulse->requests.served, 1);
	return 0;
}

/* For a client's packet in dp_work.pkt, which goes to dp_work.hop. */
static __always_inline void dp_outcome_progress_in(const struct dp_work *w, __u32 progress)
{
	dp_outcome_progress(w->hop.slot, w->hop.bport_be, progress, DP_CLIENT_TAG(w->pkt.src),
			    w->tunnel.edge_idx);
}

/* DP_PROGRESS_LATE or 0, for a flow whose previous packet came so many whole seconds ago. */
static __always_inline __u32 dp_lateness(__s32 silent_s)
{
	return silent_s > 1 ? DP_PROGRESS_LATE : 0;
}

/* dp_work.pkt has begun a flow on the backend in dp_work.hop. */
/* Work: reads hop, pkt, tunnel. */
__noinline int dp_outcome_begun(struct dp_work *w)
{
	struct dp_pulse *pulse = w ? dp_pulse_get(w->hop.slot) : 0;
	__u32 now = (__u32)bpf_jiffies64(), now_us;
	struct dp_stopwatch *watch;

	if (!pulse)
		return 0;
	dp_outcome_progress_in(
		w, DP_PROGRESS_NEW | DP_PROGRESS_ASKED |
			   (w->pkt.l4_proto == IPPROTO_TCP ? DP_PROGRESS_TCP : DP_PROGRESS_BEGUN));
	if (pulse->timed_at == now)
		return 0;
	pulse->timed_at = now;
	now_us = dp_now_us();
	watch = dp_stopwatch_of(pulse, w->pkt.src, w->hop.cport_be);
	if (watch->tag && now_us - watch->start_us < dp_stopwatch_max_us(pulse, watch, w->hop.slot))
		return 0;
	watch->start_us = now_us;
	watch->tag = dp_stopwatch_tag(w->pkt.src, w->hop.cport_be) |
		     (w->pkt.l4_proto == IPPROTO_TCP ? DP_STOPWATCH_ARMED : 0);
	return 0;
}

/* Counts a backend's packet that takes its assured connection to another enum dp_request_stage. It is not rewritten yet. */
static __always_inline void dp_request_advance(const struct dp_pkt *p, struct dp_flow_rev *r,
					       __u32 lateness)
{
	__u32 progress = DP_PROGRESS_TCP | lateness, stage = r->proof;

	if (!DP_RARE(stage != DP_REQUEST_DONE) || stage == DP_REQUEST_MISSED)
		return;
	if (p->tcp_flags & DP_TCP_SYN) {
		dp_outcome_sign(r->slot, IPPROTO_TCP, p->sport_be, DP_SIGN_ACCEPTED);
		return;
	}
	if (stage == DP_REQUEST_LEFT && dp_has_data(p)) {
		progress |= DP_PROGRESS_REPLIED | DP_PROGRESS_MISSED;
		r->proof = DP_REQUEST_MISSED;
	} else if (stage == DP_REQUEST_LEFT) {
		if (!(p->tcp_flags & (DP_TCP_FIN | DP_TCP_RST)))
			return;
		progress |= DP_PROGRESS_RELEASED;
	} else if (dp_has_data(p)) {
		progress |= DP_PROGRESS_REPLIED | DP_PROGRESS_SERVED;
		r->proof = DP_REQUEST_DONE;
		if (!lateness)
			dp_connection_put(p, r->slot, p->dport_be, p->sport_be, 0);
	} else if (stage == DP_REQUEST_AWAITED && (lateness || (r->state & DP_FLOW_FIN_IN))) {
		return; /* it may only end a connection that had no request */
	} else if (stage != DP_REQUEST_ABANDONED &&
		   ((r->state & DP_FLOW_FIN_IN) || (p->tcp_flags & (DP_TCP_FIN | DP_TCP_RST)))) {
		progress |= DP_PROGRESS_ABANDONED;
		if ((p->tcp_flags & DP_TCP_RST) && !(r->state & DP_FLOW_FIN_IN) && !lateness)
			progress |= DP_PROGRESS_FAILED;
		r->proof = DP_REQUEST_ABANDONED;
	} else if (stage == DP_REQUEST_AWAITED) {
		r->proof = DP_REQUEST_TAKEN;
	} else {
		return;
	}
	if (stage == DP_REQUEST_AWAITED)
		progress |= DP_PROGRESS_ASKED | DP_PROGRESS_TAKEN;
	if (stage == DP_REQUEST_ABANDONED)
		progress |= DP_PROGRESS_RESUMED;
	dp_outcome_progress(r->slot, p->sport_be, progress, DP_CLIENT_TAG(p->dst), r->edge_idx);
}

/* The same for a client's packet, before the entry records it. A client that has only half-closed acknowledges the reply,
 * and one that has left resets it. */
static __always_inline void dp_request_follow(const struct dp_work *w, struct dp_flow_rev *r)
{
	__u32 flags = w->pkt.tcp_flags & (DP_TCP_FIN | DP_TCP_RST), progress;

	if (r->proof == DP_REQUEST_TAKEN && flags == DP_TCP_FIN && r->seen_s != dp_now_s()) {
		progress = DP_PROGRESS_ABANDONED | DP_PROGRESS_FAILED;
		r->proof = DP_REQUEST_LEFT;
	} else if (r->proof == DP_REQUEST_MISSED && !flags && (r->state & DP_FLOW_FIN_IN)) {
		progress = DP_PROGRESS_RESUMED | DP_PROGRESS_SERVED | DP_PROGRESS_LATE;
		r->proof = DP_REQUEST_DONE;
	} else {
		return;
	}
	dp_outcome_progress_in(w, DP_PROGRESS_TCP | progress);
}

/* dp_work.pkt is the first answer of the flow in dp_work.back, and is not rewritten yet. */
/* Work: reads back, pkt. */
__noinline int dp_outcome_answered(struct dp_work *w, __u32 lateness)
{
	struct dp_pulse *pulse = w ? dp_pulse_get(w->back.slot) : 0;
	__u32 progress = DP_PROGRESS_TAKEN | DP_PROGRESS_REPLIED | DP_PROGRESS_SERVED | lateness;
	struct dp_sample *sample;

	if (!pulse)
		return 0;
	if (w->pkt.l4_proto == IPPROTO_TCP)
		progress = DP_PROGRESS_TCP | DP_PROGRESS_SYN_ACK;
	dp_outcome_progress(w->back.slot, w->pkt.sport_be, DP_PROGRESS_ANSWERED | progress,
			    DP_CLIENT_TAG(w->pkt.dst), w->back.edge_idx);
	sample = w->pkt.l4_proto == IPPROTO_TCP ? &pulse->accepted : &pulse->served[DP_SAMPLE_UDP];
	dp_sample_put(sample, w->pkt.dst, w->pkt.sport_be);
	return 0;
}

/* dp_work.pkt completes a handshake. A server that speaks first is timed from here. */
/* Work: reads hop, pkt, tunnel. */
__noinline int dp_outcome_confirmed(struct dp_work *w)
{
	struct dp_pulse *pulse = w ? dp_pulse_get(w->hop.slot) : 0;
	struct dp_stopwatch *watch;

	if (!pulse)
		return 0;
	dp_outcome_progress_in(w, DP_PROGRESS_TCP | DP_PROGRESS_BEGUN);
	watch = dp_stopwatch_of(pulse, w->pkt.src, w->hop.cport_be);
	if (watch->tag == (dp_stopwatch_tag(w->pkt.src, w->hop.cport_be) | DP_STOPWATCH_ARMED))
		watch->start_us = dp_now_us();
	return 0;
}

/* ---- every packet */

/* A client's packet is on its way to that backend. The ports are those that the application sees. */
static __always_inline void dp_outcome_request(const struct __sk_buff *skb, const struct dp_pkt *p,
					       __u32 slot, __be16 cport_be, __be16 bport_be)
{
	__u32 is_syn = p->l4_proto == IPPROTO_TCP && (p->tcp_flags & DP_TCP_SYN);
	struct dp_pulse *pulse = is_syn || dp_has_data(p) ? dp_pulse_get(slot) : 0;
	struct dp_stopwatch *watch;

	if (!pulse)
		return;
	if (DP_RARE(is_syn || dp_stamp_is_new(pulse->request_stamp, (__u32)bpf_jiffies64(),
					      p->l4_proto, bport_be))) {
		struct dp_sample *asked = dp_sample_of(pulse->asked, p);

		dp_sample_put(asked, p->src, bport_be);
		if (!is_syn)
			asked->bytes = (__u16)p->l3_bytes;
		if (!is_syn && p->l4_proto == IPPROTO_TCP)
			dp_connection_put(p, slot, cport_be, bport_be, dp_segment_data(skb, p));
		dp_outcome_sign(slot, p->l4_proto, bport_be,
				is_syn ? DP_SIGN_OPENED : DP_SIGN_REQUEST);
	}
	watch = dp_stopwatch_of(pulse, p->src, cport_be);
	if (DP_RARE(watch->tag == (dp_stopwatch_tag(p->src, cport_be) | DP_STOPWATCH_ARMED)) &&
	    !is_syn) {
		watch->tag &= ~DP_STOPWATCH_ARMED;
		watch->start_us = dp_now_us();
	}
}

/* A packet of that backend, not rewritten yet. A bare acknowledgement comes from its kernel, so it is no reply. */
static __always_inline void dp_outcome_reply(const struct dp_pkt *p, __u32 slot)
{
	__u32 has_data = dp_has_data(p), now = (__u32)bpf_jiffies64();
	struct dp_pulse *pulse = dp_pulse_get(slot);
	struct dp_stopwatch *watch;

	if (!pulse || (p->tcp_flags & DP_TCP_SYN))
		return;
	if (!has_data && (p->tcp_flags & (DP_TCP_FIN | DP_TCP_RST))) {
		dp_outcome_sign(slot, IPPROTO_TCP, p->sport_be, DP_SIGN_CLOSED);
	} else if (!has_data) {
		if (DP_RARE(p->tcp_flags &&
			    dp_stamp_is_new(pulse->ack_stamp, now, IPPROTO_TCP, p->sport_be)))
			dp_outcome_sign(slot, IPPROTO_TCP, p->sport_be, DP_SIGN_ACKED);
		return;
	} else if (DP_RARE(dp_stamp_is_new(pulse->reply_stamp, now, p->l4_proto, p->sport_be))) {
		dp_sample_put(dp_sample_of(pulse->served, p), p->dst, p->sport_be);
		dp_outcome_sign(slot, p->l4_proto, p->sport_be, DP_SIGN_REPLY);
	}
	watch = dp_stopwatch_of(pulse, p->dst, p->dport_be);
	if (DP_RARE((watch->tag & ~DP_STOPWATCH_ARMED) == dp_stopwatch_tag(p->dst, p->dport_be))) {
		if (has_data && (watch->tag & DP_STOPWATCH_ARMED))
			dp_outcome_sign(slot, IPPROTO_TCP, p->sport_be, DP_SIGN_GREETED);
		watch->tag = 0;
		if (has_data)
			dp_stopwatch_record(slot, watch->start_us);
	}
}

#endif
