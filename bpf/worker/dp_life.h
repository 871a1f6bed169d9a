/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/worker/dp_life.h - how long an entry of the flow table counts, and for what.
 *
 * Three questions, three answers:
 *   Does the client still belong to this backend?   dp_flow_is_idle(): by the service's policy
 *   May another flow take the reply key?            dp_rev_stand(): no flow in use gives way, one that is over does if need be
 *   Is this packet a reply of that flow?            dp_rev_is_stale(): as long as nobody else has taken its key
 * So a backend may answer late, or call a client that has been silent for hours, and still speaks in the VIP's name.
 */
#ifndef DP_LIFE_H
#define DP_LIFE_H

#include "bpf/abi/dp_flow_open.h"
#include "bpf/lib/dp_work.h"
#include "bpf/worker/dp_outcome.h"

static __always_inline __u32 dp_idle_max_s(const struct dp_svc *svc, __u32 l4_proto, __u32 state,
					   __u32 is_assured)
{
	if (l4_proto != IPPROTO_TCP)
		return dp_udp_idle_max_s(is_assured, svc ? svc->udp_idle_s : 0);
	if (state & DP_FLOW_CLOSING)
		return DP_IDLE_TCP_CLOSING_S;
	if (!is_assured)
		return DP_IDLE_TCP_NEW_S;
	if (state & DP_FLOW_ENDING)
		return DP_IDLE_TCP_HALF_S;
	return svc && svc->tcp_idle_s ? svc->tcp_idle_s : DP_IDLE_TCP_S;
}

/* Another CPU's clock may be ahead of ours. */
static __always_inline __s32 dp_ago_s(__u32 seen_s)
{
	return (__s32)(dp_now_s() - seen_s);
}

static __always_inline int dp_flow_is_idle(__u32 seen_s, __u32 svc_idx, __u32 l4_proto, __u32 state,
					   __u32 is_assured)
{
	return dp_ago_s(seen_s) >
	       (__s32)dp_idle_max_s(dp_svc_get(svc_idx), l4_proto, state, is_assured);
}

/* Does the backend that this entry names still have its slot? One that was taken off rests in it and takes nothing new. */
static __always_inline int dp_slot_is(const struct dp_local *l, __u32 use_count)
{
	return l && l->use_count == use_count;
}

static __always_inline int dp_slot_serves(const struct dp_local *l, __u32 use_count)
{
	return dp_slot_is(l, use_count) && l->live;
}

/* Is this backend of ours known to be unhealthy? */
static __always_inline int dp_slot_is_dead(const struct dp_local *l)
{
	__u64 *word = l->backend_idx ? dp_array_at(&dp_backend, l->backend_idx) : 0;

	return word && DP_BE_STATE(*(volatile __u64 *)word) != DP_BE_UP;
}

/* Does this backend lose its flows of that protocol? An unhealthy backend keeps its TCP
 * connections, unless its service has on_failure=reset. */
static __always_inline int dp_slot_sheds(const struct dp_local *l, __u32 l4_proto)
{
	struct dp_svc *svc;

	if (!dp_slot_is_dead(l))
		return 0;
	svc = dp_svc_get(l->svc_idx);
	return l4_proto != IPPROTO_TCP || (svc && (svc->flags & DP_SVC_FAIL_RESET));
}

/* Has the backend in this slot failed or recovered since `seen_s`? Then a UDP flow of that time may
 * have moved on, and its entry does not count. The first call after the change notes the time, so
 * it must come before an entry is made or refreshed. */
/* Work: none. */
__noinline int dp_slot_has_changed(__u32 slot, __u32 seen_s)
{
	struct dp_pulse *pulse = dp_pulse_get(slot);
	struct dp_local *l = dp_local_get(slot);

	if (!pulse || !l)
		return 0;
	if (pulse->health_id != l->health_id) {
		if (pulse->health_id)
			pulse->health_s = dp_now_s();
		pulse->health_id = l->health_id;
	}
	return pulse->health_s && (__s32)(seen_s - pulse->health_s) < 0;
}

/* What stands in the way of another flow that wants the same reply key. */
enum dp_stand {
	DP_STAND_NOT = 0, /* nothing */
	DP_STAND_OVER =
		1, /* a question that was answered, a connection that has ended: only if there is no free key */
	DP_STAND_USED = 2,
};

static __always_inline enum dp_stand dp_rev_stand(const struct dp_flow_rev *r, __u32 l4_proto,
						  __u32 is_assured)
{
	const struct dp_local *l = dp_local_get(r->slot);

	if (!dp_slot_serves(l, r->use_count))
		return DP_STAND_NOT;
	if (l4_proto != IPPROTO_TCP && !is_assured) {
		if (dp_ago_s(r->seen_s) > DP_IDLE_UDP_S)
			return DP_STAND_NOT;
		return r->state & DP_FLOW_ANSWERED ? DP_STAND_OVER : DP_STAND_USED;
	}
	if (dp_flow_is_idle(r->seen_s, l->svc_idx, l4_proto, r->state, is_assured))
		return DP_STAND_NOT;
	return r->state & (DP_FLOW_CLOSING | DP_FLOW_LAPSED) ? DP_STAND_OVER : DP_STAND_USED;
}

/* Is nothing said in this flow's name any more? */
static __always_inline int dp_rev_is_stale(const struct dp_flow_rev *r, __u32 l4_proto)
{
	if (l4_proto != IPPROTO_TCP)
		return dp_ago_s(r->seen_s) > DP_BACK_UDP_S;
	return (r->state & DP_FLOW_CLOSING) && dp_ago_s(r->seen_s) > DP_IDLE_TCP_CLOSING_S;
}

static __always_inline int dp_rev_is_open(const struct dp_flow_rev *r, __u32 l4_proto,
					  int is_assured)
{
	const struct dp_local *l = dp_local_get(r->slot);
	const struct dp_svc *svc = dp_slot_serves(l, r->use_count) ? dp_svc_get(l->svc_idx) : 0;
	int is_tcp = l4_proto == IPPROTO_TCP;

	return svc && dp_flow_is_open(is_tcp, r->state, is_assured, dp_ago_s(r->seen_s),
				      is_tcp ? svc->tcp_idle_s : svc->udp_idle_s);
}

#endif
