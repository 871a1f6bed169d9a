/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Layer 2 mode: keeps the map dp_segment as edged asks, announces the VIPs that this edge holds, and checks who answers for them. */
#include "edge/forwarder/segment/segment.h"

#include <bpf/bpf.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "edge/base/log.h"
#include "edge/os/subnets.h"
#include "gossip/base/hash_table.h"

/* The gaps between announcements. One may be lost, and the last gap repeats: a switch forgets a MAC after five minutes. */
static const uint32_t announce_gap_ms[] = {100, 900, 2000, 5000, 60000};
#define ROUND_MAX (sizeof(announce_gap_ms) / sizeof(announce_gap_ms[0]) - 1)
/* Before a holder contradicts another machine. In a handover, edged releases the VIP sooner. */
#define DEFEND_MS 1000
#define PROBE_EVERY_MS 10000
#define PROBE_AGAIN_MS 1000 /* after a change of holder, or a result that was not expected */
#define PROBE_WAIT_MS 500
#define ANOMALIES_MAX 3 /* probes in a row that make a problem */
#define PACE_VIPS 32	/* VIPs per PACE_MS, because routers limit the rate of ARP */
#define PACE_MS 10
#define POLL_MS 10	     /* of running hooks, and of listen_fd */
#define GROUPS_EVERY_MS 5000 /* a network manager may remove the entries */

struct segment_vip {
	struct ip_addr addr;
	bool is_holder;			/* edged wants this edge to answer */
	bool fills_in;			/* but only while no other machine answers */
	bool has_ceded;			/* it fills in, and another machine may be answering */
	bool is_named;			/* by the edged that is connected */
	struct dp_segment_vip entry;	/* as last read or written */
	size_t round;			/* index into announce_gap_ms */
	uint64_t announce_ms, probe_ms; /* when the next one is due */
	uint64_t probed_ms;		/* 0 = no probe awaits its result */
	unsigned int anomalies; /* a holder heard another machine, or a standby heard none */
	UT_hash_handle hh;
};

struct keeper_segment {
	int map_fd, packet_fd;
	struct segment_vip *vips;
	struct subnets subnets;
	uint64_t groups_ms; /* when the groups are next compared */
	int groups_err;	    /* logged already */
	struct err trouble; /* code 0 = none */
	bool is_trouble_told;
	uint64_t watch_peer; /* of a FWD_HOLD_WATCH that waits, 0 = none */
	uint32_t watch_seq;
	uint64_t listen_peer; /* of a FWD_HOLD_LISTEN that waits, 0 = none */
	uint32_t listen_seq;
	int listen_fd;
	bool is_muted; /* no announcement is sent */
	struct keeper_hook hook[KEEPER_HOOKS_MAX];
};

static void wake(struct keeper *k, uint64_t after_ms)
{
	(void)uv_timer_start(&k->segment_timer, keeper_segment_timer, after_ms,
			     0); /* never fails */
}

/* ---- interfaces */

/* The public interface whose subnet has the VIP (NULL: no VIP), else that of the default route, else any. */
static const struct keeper_if *interface_of(struct keeper *k, const struct ip_addr *vip)
{
	const struct subnet *net = vip ? subnets_find(&k->segment->subnets, vip) : NULL;
	const struct keeper_if *i = keeper_if_find(
		&k->facts, net ? net->ifindex : (int)k->facts.written.uplink_ifindex);

	if (i && (i->roles & DP_ROLE_PUBLIC))
		return i;
	for (size_t n = 0; n < k->facts.if_count; n++)
		if (k->facts.ifs[n].roles & DP_ROLE_PUBLIC)
			return &k->facts.ifs[n];
	return NULL;
}

/* An interface may lose its addresses with its carrier. It keeps its subnets here, or its VIPs would move to another Ethernet. */
static void read_subnets(struct keeper *k)
{
	struct subnets *known = &k->segment->subnets, now;

	if (subnets_read(k->cfg.public_if.text, k->cfg.public_if.count, &now))
		return; /* the next tick tries again */
	for (size_t n = 0; n < known->count && now.count < SUBNETS_MAX; n++) {
		const struct keeper_if *i = keeper_if_find(&k->facts, known->entry[n].ifindex);

		if (i && !i->has_carrier && !subnets_find(&now, &known->entry[n].prefix.addr))
			now.entry[now.count++] = known->entry[n];
	}
	*known = now;
}

/* An interface without carrier that some VIP needs, or NULL. */
static const struct keeper_if *dark_interface(struct keeper *k)
{
	for (size_t n = 0; n < k->facts.if_count; n++) {
		const struct keeper_if *i = &k->facts.ifs[n];

		if (!(i->roles & DP_ROLE_PUBLIC) || i->has_carrier)
			continue;
		if (!k->vip->count && i == interface_of(k, NULL))
			return i;
		for (size_t v = 0; v < k->vip->count; v++)
			if (i == interface_of(k, &k->vip->entry[v].addr))
				return i;
	}
	return NULL;
}

/* After an outage, the mesh on the same Ethernet works several seconds before the kernel finds the gateway again. */
static bool has_silent_gateway(struct keeper *k)
{
	for (size_t n = 0; n < k->facts.gw_count; n++) {
		const struct keeper_if *i = keeper_if_find(&k->facts, k->facts.gw[n].ifindex);

		if (k->facts.gw[n].is_silent && k->facts.gw[n].is_placeholder && i &&
		    (i->roles & DP_ROLE_PUBLIC))
			return true;
	}
	return false;
}

/* The kernel sends half of its probes to the placeholder, so it would find a gateway that returns several seconds late. */
static void seek_gateways(struct keeper *k)
{
	for (const struct keeper_gw *g = k->facts.gw; g < k->facts.gw + k->facts.gw_count; g++) {
		const struct keeper_if *i = keeper_if_find(&k->facts, g->ifindex);
		struct dp_segment_vip from = {.ifindex = (uint32_t)g->ifindex};

		if (!i || !g->is_placeholder)
			continue;
		memcpy(from.mac, i->mac, sizeof(from.mac));
		(void)segment_probe(k->segment->packet_fd, &g->addr, &from);
	}
}

static void join_groups(struct keeper *k)
{
	struct keeper_segment *s = k->segment;
	struct segment_group *want = calloc(HASH_COUNT(s->vips) + 1, sizeof(*want));
	size_t count = 0;
	int rc;

	for (const struct segment_vip *v = s->vips; v && want; v = v->hh.next)
		if (!ip_is_v4(&v->addr) && v->entry.ifindex)
			want[count++] = segment_group_of(&v->addr, (int)v->entry.ifindex);
	rc = want ? segment_groups_set(want, count) : -ENOMEM;
	free(want);
	if (rc && rc != s->groups_err)
		keeper_log("warn", "groups_not_joined", "text=\"%s\"", strerror(-rc));
	s->groups_err = rc;
	s->groups_ms = uv_now(k->uv) + GROUPS_EVERY_MS;
}

/* ---- the test of reception */

/* Closing a packet socket blocks for several milliseconds, so it is left to the tick after the answer. */
static void close_listener(struct keeper_segment *s)
{
	if (s->listen_fd >= 0)
		close(s->listen_fd);
	s->listen_fd = -1;
}

static void tend_listener(struct keeper *k)
{
	const struct keeper_if *i = interface_of(k, k->vip->count ? &k->vip->entry[0].addr : NULL);

	if (!k->segment->listen_peer)
		close_listener(k->segment);
	else if (i)
		segment_solicit(k, k->segment->listen_fd, i);
}

static int start_listener(struct keeper *k, uint64_t peer, uint32_t seq, struct err *e)
{
	struct keeper_segment *s = k->segment;

	close_listener(s);
	s->listen_fd = socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (s->listen_fd < 0)
		return err_set(e, -errno, "cannot open a packet socket: %s", strerror(errno));
	s->listen_peer = peer;
	s->listen_seq = seq;
	s->is_muted = true;
	tend_listener(k);
	wake(k, 1);
	return 1;
}

/* ---- one VIP */

static void announce_soon(struct keeper *k, struct segment_vip *v)
{
	v->round = 0;
	v->announce_ms = uv_now(k->uv);
	wake(k, 0);
}

/* Two holders that cannot gossip may have different backends, and connections would break each time that the router changes sides.
 * So in a lasting conflict, only the higher MAC goes on announcing, unless that edge only fills in. */
static bool is_outranked(const struct segment_vip *v)
{
	if (v->fills_in)
		return v->anomalies > 0;
	return v->anomalies >= ANOMALIES_MAX && memcmp(v->entry.other_mac, v->entry.mac, 6) > 0;
}

static void judge_probe(struct keeper *k, struct segment_vip *v, bool has_heard)
{
	uint64_t now_ms = uv_now(k->uv);
	bool is_contested = has_heard && v->entry.is_answering;

	if (is_contested && v->announce_ms > now_ms + DEFEND_MS)
		v->announce_ms = now_ms + DEFEND_MS;
	if (!has_heard && (!v->probed_ms || now_ms < v->probed_ms + PROBE_WAIT_MS))
		return;
	if (is_contested || (!has_heard && !v->entry.is_answering)) {
		v->anomalies++;
	} else {
		if (is_outranked(v))
			announce_soon(k, v);
		v->anomalies = 0;
	}
	/* If both holders fill in, the lower MAC cedes first. */
	v->has_ceded = v->fills_in && has_heard &&
		       (v->has_ceded || v->anomalies >= ANOMALIES_MAX ||
			memcmp(v->entry.other_mac, v->entry.mac, 6) > 0);
	v->probed_ms = 0;
	v->probe_ms = now_ms + (v->anomalies || v->fills_in ? PROBE_AGAIN_MS : PROBE_EVERY_MS);
}

/* Makes the map's entry what it should be. A VIP that the BPF program has given up stays so until a running edged says otherwise. */
static int write_entry(struct keeper *k, struct segment_vip *v)
{
	bool is_attended = v->is_named &&
			   dp_edged_beat(k->dp) + DP_SEGMENT_SILENT_S > uv_hrtime() / 1000000000u;
	const struct keeper_if *i = interface_of(k, &v->addr);
	struct dp_segment_vip was = v->entry, want = {.ifindex = i ? (uint32_t)i->ifindex : 0};
	bool is_there = bpf_map_lookup_elem(k->segment->map_fd, &v->addr, &v->entry) == 0;
	char ip[IP_TEXT_MAX];
	int rc;

	if (is_there && v->entry.is_answering == was.is_answering)
		judge_probe(k, v, v->entry.claims != was.claims);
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

static struct segment_vip *find(const struct keeper_segment *s, const struct ip_addr *addr)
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

static void drop(struct keeper_segment *s, struct segment_vip *v)
{
	char ip[IP_TEXT_MAX];

	if (v->entry.is_answering)
		keeper_log("info", "vip_released", "vip=%s", ip_text(&v->addr, ip));
	(void)bpf_map_delete_elem(s->map_fd, &v->addr); /* it may never have been written */
	HASH_DEL(s->vips, v);
	free(v);
}

static void drop_unnamed(struct keeper_segment *s)
{
	struct segment_vip *v, *next;

	HASH_ITER(hh, s->vips, v, next)
	{
		if (!v->is_named)
			drop(s, v);
	}
}

/* ---- all VIPs */

/* Returns when something is next due. A frame that cannot be sent counts as lost. */
static uint64_t send_due(struct keeper *k, bool is_probing, size_t *budget)
{
	uint64_t now_ms = uv_now(k->uv), next_ms = UINT64_MAX;

	for (struct segment_vip *v = k->segment->vips; v; v = v->hh.next) {
		uint64_t *due_ms = is_probing ? &v->probe_ms : &v->announce_ms;

		if (is_probing ? v->probed_ms != 0 : !v->entry.is_answering)
			continue;
		if (*due_ms <= now_ms && !*budget)
			return now_ms + PACE_MS;
		if (*due_ms <= now_ms && is_probing) {
			(void)segment_probe(k->segment->packet_fd, &v->addr, &v->entry);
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

void keeper_segment_timer(uv_timer_t *t)
{
	struct keeper *k = t->data;
	uint64_t now_ms = uv_now(k->uv), next_ms, probe_ms;
	size_t budget = PACE_VIPS;

	if (k->segment->listen_peer &&
	    (!k->segment->is_muted || segment_has_received(k->segment->listen_fd))) {
		keeper_sock_answer(k->sock, k->segment->listen_peer, k->segment->listen_seq, 0, "");
		k->segment->listen_peer = 0;
	}
	next_ms = send_due(k, false, &budget);
	if (k->segment->groups_ms <= now_ms)
		join_groups(k);
	probe_ms = send_due(k, true, &budget);
	next_ms = probe_ms < next_ms ? probe_ms : next_ms;
	if ((keeper_hooks_poll(k, k->segment->hook) || k->segment->listen_peer) &&
	    next_ms > now_ms + POLL_MS)
		next_ms = now_ms + POLL_MS;
	if (next_ms != UINT64_MAX)
		wake(k, next_ms - now_ms);
}

static struct err find_trouble(struct keeper *k)
{
	const struct keeper_if *i = dark_interface(k);
	const struct segment_vip *v = k->segment->vips;
	char ip[IP_TEXT_MAX];
	struct err e = {};

	while (v && v->anomalies < ANOMALIES_MAX)
		v = v->hh.next;
	if (k->vip->gate[0]) {
		err_set(&e, -ENETDOWN, "%.110s", k->vip->gate);
	} else if (i) {
		err_set(&e, -ENOLINK, "%s has no carrier", i->name);
	} else if (v && v->entry.is_answering) {
		const uint8_t *mac = v->entry.other_mac;

		err_set(&e, -EADDRINUSE, "%02x:%02x:%02x:%02x:%02x:%02x also answers for vip %s",
			mac[0], mac[1], mac[2], mac[3], mac[4], mac[5], ip_text(&v->addr, ip));
	} else if (v && (i = interface_of(k, &v->addr))) {
		err_set(&e, -EHOSTUNREACH, "the holder of vip %s does not answer on %s",
			ip_text(&v->addr, ip), i->name);
	} else if (has_silent_gateway(k)) {
		err_set(&e, -ENETUNREACH, "the gateway does not answer");
	}
	return e;
}

static void tell_trouble(struct keeper *k)
{
	struct keeper_segment *s = k->segment;
	struct err now = find_trouble(k);
	uint64_t peer = s->watch_peer;

	s->is_trouble_told &= !strcmp(now.text, s->trouble.text);
	s->trouble = now;
	if (!peer || s->is_trouble_told)
		return;
	s->watch_peer = 0;
	s->is_trouble_told = true;
	keeper_sock_answer(k->sock, peer, s->watch_seq, now.code, now.text);
}

void keeper_segment_update(struct keeper *k)
{
	struct keeper_segment *s = k->segment;

	if (!s)
		return;
	read_subnets(k);
	for (struct segment_vip *v = s->vips; v; v = v->hh.next)
		(void)write_entry(k, v);
	tell_trouble(k);
	if (!s->listen_peer) /* the listener probes them too */
		seek_gateways(k);
	tend_listener(k);
	wake(k, 0);
}

static void announce_all(struct keeper *k)
{
	for (struct segment_vip *v = k->segment->vips; v; v = v->hh.next)
		announce_soon(k, v);
}

/* The interface may be on another switch port now, and the kernel drops proxy entries with the carrier. */
void keeper_segment_link(struct keeper *k, int ifindex)
{
	const struct keeper_if *i = keeper_if_find(&k->facts, ifindex);

	if (!k->segment || !i || !(i->roles & DP_ROLE_PUBLIC))
		return;
	k->segment->groups_ms = 0;
	announce_all(k);
	keeper_segment_update(k);
}

/* ---- requests of edged */

static int name_vip(struct keeper *k, const struct ip_addr *addr, enum fwd_hold_verb verb,
		    struct err *e)
{
	struct segment_vip *v = find(k->segment, addr);
	int rc = -ENOSPC;

	if (v || (v = add(k->segment, addr))) {
		v->is_holder = verb != FWD_HOLD_STAND_BY;
		v->fills_in = verb == FWD_HOLD_FILL_IN;
		v->has_ceded = v->fills_in && !v->entry.is_answering;
		v->is_named = true;
		rc = write_entry(k, v);
		if (v->has_ceded)
			v->probe_ms = 0;
		announce_soon(k, v);
	}
	return rc ? err_set(e, rc, "dp_segment: %s", strerror(-rc)) : 0;
}

static int vip_request(struct keeper *k, const struct fwd_msg *msg, uint64_t peer, struct err *e)
{
	bool is_floating = k->cfg.hook.path != NULL;
	char ip[IP_TEXT_MAX];
	struct ip_addr addr;
	int rc;

	memcpy(addr.b, msg->addr, sizeof(addr.b));
	if (!keeper_vip_is_allowed(k, &addr))
		return err_set(e, -EPERM, "%s is outside every vip_prefix in edge.conf",
			       ip_text(&addr, ip));
	if (is_floating != (msg->verb == FWD_HOLD_RUN_HOOK))
		return err_set(e, -EINVAL,
			       "edged and edgefwd differ about floating_hook; restart both");
	if (!is_floating)
		return name_vip(k, &addr, msg->verb, e);
	rc = keeper_hook_start(k, k->segment->hook, msg, peer, e);
	wake(k, 0);
	if (rc == -EBUSY) /* routine, and not worth a warning in the log */
		keeper_sock_answer(k->sock, peer, msg->seq, rc, "the hook is running");
	return rc && rc != -EBUSY ? rc : 1;
}

int keeper_segment_request(struct keeper *k, const struct fwd_msg *msg, uint64_t peer,
			   struct err *e)
{
	struct keeper_segment *s = k->segment;
	struct segment_vip *v;

	if (!s)
		return err_set(e, -EINVAL, "edgefwd has no segment; restart edgefwd");
	switch (msg->verb) {
	case FWD_HOLD_ANSWER:
	case FWD_HOLD_FILL_IN:
	case FWD_HOLD_STAND_BY:
	case FWD_HOLD_RUN_HOOK:
		return vip_request(k, msg, peer, e);
	case FWD_HOLD_FORGET:
		v = find(s, (const struct ip_addr *)(const void *)msg->addr);
		if (v)
			drop(s, v);
		return 0;
	case FWD_HOLD_FORGET_OTHERS:
		drop_unnamed(s);
		return 0;
	case FWD_HOLD_LISTEN:
		return start_listener(k, peer, msg->seq, e);
	case FWD_HOLD_ANNOUNCE:
		s->is_muted = false;
		announce_all(k);
		return 0;
	case FWD_HOLD_WATCH:
		s->watch_peer = peer;
		s->watch_seq = msg->seq;
		tell_trouble(k);
		return 1;
	default:
		return err_set(e, -EINVAL, "unknown hold verb %u", msg->verb);
	}
}

void keeper_segment_peer_gone(struct keeper *k)
{
	if (!k->segment)
		return;
	k->segment->watch_peer = k->segment->listen_peer = 0;
	k->segment->is_trouble_told = k->segment->is_muted = false;
	for (struct segment_vip *v = k->segment->vips; v; v = v->hh.next)
		v->is_named = false;
}

/* ---- open and close */

static int adopt(struct keeper_segment *s)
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

int keeper_segment_open(struct keeper *k, struct err *e)
{
	struct keeper_segment *s = calloc(1, sizeof(*s));

	k->segment = s;
	if (s)
		*s = (struct keeper_segment){
			.map_fd = dp_map_fd(k->dp, "dp_segment"), .packet_fd = -1, .listen_fd = -1};
	if (!s || adopt(s))
		return err_set(e, -ENOMEM, "out of memory");
	if (!k->cfg.segment || k->cfg.hook.path) {
		drop_unnamed(s);
		join_groups(k);
	}
	if (!k->cfg.segment) {
		keeper_segment_close(k);
		return 0;
	}
	/* With protocol 0 the socket receives nothing. */
	s->packet_fd = socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (s->packet_fd < 0)
		return err_set(e, -errno,
			       "[edge] segment: cannot open a packet socket: %s (needs CAP_NET_RAW "
			       "and AF_PACKET)",
			       strerror(errno));
	return 0;
}

void keeper_segment_close(struct keeper *k)
{
	struct keeper_segment *s = k->segment;

	if (!s)
		return;
	keeper_hooks_kill(s->hook);
	close_listener(s);
	HASH_FREE_ALL(s->vips, free);
	if (s->packet_fd >= 0)
		close(s->packet_fd);
	free(s);
	k->segment = NULL;
}
