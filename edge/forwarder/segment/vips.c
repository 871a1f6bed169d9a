/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Keeps each VIP's entry in the map dp_segment, announces the VIPs that this edge holds, and checks who answers for them. */
#include "edge/forwarder/segment/segment.h"

#include <bpf/bpf.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "edge/base/log.h"

/* The gaps between announcements. One may be lost, and the last gap repeats: a switch forgets a MAC after five minutes. */
static const uint32_t announce_gap_ms[] = {100, 900, 2000, 5000, 60000};
#define ROUND_MAX (sizeof(announce_gap_ms) / sizeof(announce_gap_ms[0]) - 1)
/* Before a holder contradicts another machine. In a handover, edged releases the VIP sooner. */
#define DEFEND_MS 1000
#define DEFEND_AGAIN_MS 10000 /* in a lasting conflict with a stranger (RFC 5227, 2.4) */
#define PROBE_EVERY_MS 10000
#define PROBE_AGAIN_MS 1000 /* after a change of holder, or a result that was not expected */
#define PROBE_WAIT_MS 500
#define TENTATIVE_WAIT_MS 900 /* so that these probes are one tick apart */
#define PACE_MS 10	      /* between bursts */

static void announce_soon(struct keeper *k, struct segment_vip *v)
{
	v->round = 0;
	v->announce_ms = uv_now(k->uv);
}

/* Two holders that cannot gossip may have different backends, and connections would break each time that the router changes sides.
 * So in a lasting conflict, only the higher MAC goes on announcing, unless that edge only fills in. */
static bool is_outranked(const struct segment_vip *v)
{
	if (v->is_stranger)
		return false;
	if (v->fills_in)
		return v->anomalies > 0;
	return v->anomalies >= SEGMENT_ANOMALIES_MAX &&
	       memcmp(v->entry.other_mac, v->entry.mac, 6) > 0;
}

static void judge_probe(struct keeper *k, struct segment_vip *v, bool has_heard)
{
	uint64_t now_ms = uv_now(k->uv);
	bool is_contested = has_heard && v->entry.is_answering;
	bool is_lasting = v->anomalies >= SEGMENT_ANOMALIES_MAX;
	uint64_t defend_ms = now_ms + (v->is_stranger && is_lasting ? DEFEND_AGAIN_MS : DEFEND_MS);
	uint64_t wait_ms = v->is_tentative ? TENTATIVE_WAIT_MS : PROBE_WAIT_MS;

	if (has_heard && v->is_holder)
		v->is_stranger = (k->segment->reaches_all && !v->fills_in) ||
				 (ip_is_v4(&v->addr) && segment_is_gateway(k, v->entry.other_mac));
	if (is_contested && v->announce_ms > defend_ms)
		v->announce_ms = defend_ms;
	if (!has_heard && (!v->probed_ms || now_ms < v->probed_ms + wait_ms))
		return;
	if (is_contested || (!has_heard && !v->entry.is_answering)) {
		v->anomalies++;
	} else {
		if (is_lasting || is_outranked(v))
			announce_soon(k, v);
		v->anomalies = 0;
	}
	/* If both holders fill in, the lower MAC cedes first. */
	v->has_ceded = v->fills_in && has_heard && !v->is_stranger &&
		       (v->has_ceded || v->anomalies >= SEGMENT_ANOMALIES_MAX ||
			memcmp(v->entry.other_mac, v->entry.mac, 6) > 0);
	v->probed_ms = 0;
	v->probe_ms = now_ms + (v->anomalies || v->fills_in ? PROBE_AGAIN_MS : PROBE_EVERY_MS);
	if (v->is_tentative)
		v->probe_ms = now_ms + (has_heard ? PROBE_AGAIN_MS : 0);
}

void segment_conflict(const struct segment_vip *v, struct err *e)
{
	const uint8_t *mac = v->entry.other_mac;
	char ip[IP_TEXT_MAX];

	err_set(e, -EADDRINUSE, "%02x:%02x:%02x:%02x:%02x:%02x %s answers for vip %s", mac[0],
		mac[1], mac[2], mac[3], mac[4], mac[5], v->is_tentative ? "already" : "also",
		ip_text(&v->addr, ip));
}

static void judge_tentative(struct keeper *k, struct segment_vip *v, const struct keeper_if *i)
{
	struct err now = {.code = -EINPROGRESS};

	/* Silence counts only on the VIP's own Ethernet. */
	if (!i || !i->has_carrier || v->entry.ifindex != (uint32_t)i->ifindex)
		v->anomalies = 0;
	if (!segment_is_elsewhere(k, v, &now)) {
		if (v->anomalies >= SEGMENT_ANOMALIES_MAX)
			now.code = 0;
		else if (v->entry.claims)
			segment_conflict(v, &now);
	}
	k->segment->is_trouble_told &=
		now.code == v->verdict.code && !strcmp(now.text, v->verdict.text);
	v->verdict = now;
}

int segment_vip_update(struct keeper *k, struct segment_vip *v)
{
	bool is_attended = v->is_named &&
			   dp_edged_beat(k->dp) + DP_SEGMENT_SILENT_S > uv_hrtime() / 1000000000u;
	const struct keeper_if *i = segment_interface_of(k, &v->addr);
	struct dp_segment_vip was = v->entry, want = {.ifindex = i ? (uint32_t)i->ifindex : 0};
	bool is_there = bpf_map_lookup_elem(k->segment->map_fd, &v->addr, &v->entry) == 0;
	char ip[IP_TEXT_MAX];
	int rc;

	if (is_there && v->entry.is_answering == was.is_answering)
		judge_probe(k, v, v->entry.claims != was.claims);
	if (v->is_tentative)
		judge_tentative(k, v, i);
	want.is_answering = v->is_holder && !v->has_ceded &&
			    (is_attended || !is_there || v->entry.is_answering);
	if (i)
		memcpy(want.mac, i->mac, sizeof(want.mac));
	if (want.is_answering != was.is_answering) {
		keeper_log("info", want.is_answering ? "vip_taken" : "vip_released", "vip=%s",
			   ip_text(&v->addr, ip));
		v->anomalies = 0;
	}
	if (is_there && v->entry.ifindex == want.ifindex && !memcmp(v->entry.mac, want.mac, 6) &&
	    v->entry.is_answering == want.is_answering)
		return 0;
	rc = bpf_map_update_elem(k->segment->map_fd, &v->addr, &want, BPF_ANY);
	if (rc)
		return rc;
	v->entry = want;
	v->probed_ms = 0;
	v->probe_ms = uv_now(k->uv) + PROBE_AGAIN_MS;
	if (want.ifindex != was.ifindex)
		k->segment->groups_ms = 0;
	announce_soon(k, v);
	return 0;
}

struct segment_vip *segment_vip_find(const struct keeper_segment *s, const struct ip_addr *addr)
{
	struct segment_vip *v;

	HASH_FIND(hh, s->vips, addr, sizeof(*addr), v);
	return v;
}

static struct segment_vip *add(struct keeper_segment *s, const struct ip_addr *addr)
{
	struct segment_vip *v =
		HASH_COUNT(s->vips) < DP_SEGMENT_VIPS_MAX ? calloc(1, sizeof(*v)) : NULL;

	if (!v)
		return NULL;
	v->addr = *addr;
	HASH_ADD(hh, s->vips, addr, sizeof(v->addr), v);
	return v;
}

void segment_vip_drop(struct keeper_segment *s, struct segment_vip *v)
{
	char ip[IP_TEXT_MAX];

	if (v->entry.is_answering)
		keeper_log("info", "vip_released", "vip=%s", ip_text(&v->addr, ip));
	(void)bpf_map_delete_elem(s->map_fd, &v->addr); /* it may never have been written */
	HASH_DEL(s->vips, v);
	free(v);
}

void segment_drop_unnamed(struct keeper_segment *s)
{
	struct segment_vip *v, *next;

	HASH_ITER(hh, s->vips, v, next)
	{
		if (!v->is_named)
			segment_vip_drop(s, v);
	}
}

/* ---- all VIPs */

uint64_t segment_send_due(struct keeper *k, bool is_probing, size_t *budget)
{
	uint64_t now_ms = uv_now(k->uv), next_ms = UINT64_MAX;

	for (struct segment_vip *v = k->segment->vips; v; v = v->hh.next) {
		uint64_t *due_ms = is_probing ? &v->probe_ms : &v->announce_ms;

		if (is_probing ? v->probed_ms != 0 : !v->entry.is_answering)
			continue;
		if (*due_ms <= now_ms && !*budget)
			return now_ms + PACE_MS;
		if (*due_ms <= now_ms && is_probing) {
			(void)segment_probe(k->segment->packet_fd, &v->addr, &v->entry,
					    v->is_tentative && !v->entry.claims);
			v->probed_ms = now_ms;
			--*budget;
			continue;
		}
		if (*due_ms <= now_ms) {
			if (!k->segment->is_muted && (!v->round || !is_outranked(v)))
				(void)segment_announce(k->segment->packet_fd, &v->addr, &v->entry);
			*due_ms = now_ms + announce_gap_ms[v->round];
			v->round += v->round < ROUND_MAX;
			--*budget;
		}
		next_ms = *due_ms < next_ms ? *due_ms : next_ms;
	}
	return next_ms;
}

void segment_announce_all(struct keeper *k)
{
	for (struct segment_vip *v = k->segment->vips; v; v = v->hh.next)
		announce_soon(k, v);
}

int segment_vip_name(struct keeper *k, const struct ip_addr *addr, enum fwd_hold_verb verb,
		     struct err *e)
{
	struct segment_vip *v = segment_vip_find(k->segment, addr);
	int rc = -ENOSPC;

	if (v || (v = add(k->segment, addr))) {
		bool is_tentative = verb == FWD_HOLD_PROBE && !v->entry.is_answering;
		bool has_changed = is_tentative != v->is_tentative;

		if (has_changed) {
			v->anomalies = 0;
			v->verdict = (struct err){.code = is_tentative ? -EINPROGRESS : 0};
		}
		v->is_tentative = is_tentative;
		v->is_holder = verb != FWD_HOLD_STAND_BY && !is_tentative;
		v->fills_in = verb == FWD_HOLD_FILL_IN;
		v->has_ceded = v->fills_in && !v->entry.is_answering;
		v->is_named = true;
		rc = segment_vip_update(k, v);
		if (v->has_ceded || (has_changed && is_tentative))
			v->probe_ms = 0;
		announce_soon(k, v);
	}
	if (rc)
		return err_set(e, rc, "dp_segment: %s", strerror(-rc));
	*e = v->verdict;
	return 0;
}

int segment_adopt(struct keeper_segment *s)
{
	struct segment_vip *v = NULL;
	struct ip_addr addr;

	while (bpf_map_get_next_key(s->map_fd, v ? &v->addr : NULL, &addr) == 0) {
		v = add(s, &addr);
		if (!v || bpf_map_lookup_elem(s->map_fd, &addr, &v->entry))
			return -ENOMEM;
		v->is_holder = v->entry.is_answering;
	}
	return 0;
}
