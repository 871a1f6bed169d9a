/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Layer 2 mode: serves the requests of edged, runs the timer, and reports problems. */
#include "edge/forwarder/segment/segment.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "edge/base/log.h"

#define PACE_VIPS 32	     /* per burst, because routers limit the rate of ARP */
#define POLL_MS 10	     /* of running hooks, and of listen_fd */
#define GROUPS_EVERY_MS 5000 /* a network manager may remove the entries */

static void wake(struct keeper *k, uint64_t after_ms)
{
	(void)uv_timer_start(&k->segment_timer, keeper_segment_timer, after_ms,
			     0); /* never fails */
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
	const struct keeper_if *i =
		segment_interface_of(k, k->vip->count ? &k->vip->entry[0].addr : NULL);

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

/* ---- timers and problems */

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
	next_ms = segment_send_due(k, false, &budget);
	if (k->segment->groups_ms <= now_ms)
		join_groups(k);
	probe_ms = segment_send_due(k, true, &budget);
	next_ms = probe_ms < next_ms ? probe_ms : next_ms;
	if ((keeper_hooks_poll(k, k->segment->hook) || k->segment->listen_peer) &&
	    next_ms > now_ms + POLL_MS)
		next_ms = now_ms + POLL_MS;
	if (next_ms != UINT64_MAX)
		wake(k, next_ms - now_ms);
}

/* Finds a VIP that this edge holds, but whose clients may get no answer. The other edges' probes cannot show that. */
static void find_unheard(struct keeper *k, struct err *e)
{
	char ip[IP_TEXT_MAX];

	for (const struct segment_vip *v = k->segment->vips; v && !e->code; v = v->hh.next) {
		const struct keeper_if *own = segment_interface_of(k, &v->addr), *other;

		if (!v->entry.is_answering || !own || segment_is_elsewhere(k, v, e))
			continue;
		other = segment_other_candidate(k, v);
		if (other)
			err_set(e, -ENOTUNIQ,
				"vip %s is on no subnet, and is answered on %s but not on %s",
				ip_text(&v->addr, ip), own->name, other->name);
		else if (k->segment->groups_err && !ip_is_v4(&v->addr))
			err_set(e, -ENOPROTOOPT, "cannot join the multicast group of vip %s: %s",
				ip_text(&v->addr, ip), strerror(-k->segment->groups_err));
	}
}

static struct err find_trouble(struct keeper *k)
{
	const struct keeper_if *i = segment_dark_interface(k);
	const struct segment_vip *v = k->segment->vips;
	char ip[IP_TEXT_MAX];
	struct err e = {};

	while (v && (v->is_tentative || v->anomalies < SEGMENT_ANOMALIES_MAX))
		v = v->hh.next;
	if (k->vip->gate[0]) {
		err_set(&e, -ENETDOWN, "%.110s", k->vip->gate);
	} else if (i) {
		err_set(&e, -ENOLINK, "%s has no carrier", i->name);
	} else if (v && v->entry.is_answering) {
		segment_conflict(v, &e);
	} else if (v && (i = segment_interface_of(k, &v->addr))) {
		err_set(&e, -EHOSTUNREACH, "the holder of vip %s does not answer on %s",
			ip_text(&v->addr, ip), i->name);
	} else if (segment_has_silent_gateway(k)) {
		err_set(&e, -ENETUNREACH, "the gateway does not answer");
	} else {
		find_unheard(k, &e);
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
	segment_read_subnets(k);
	for (struct segment_vip *v = s->vips; v; v = v->hh.next)
		(void)segment_vip_update(k, v);
	tell_trouble(k);
	if (!s->listen_peer) /* the listener probes them too */
		segment_seek_gateways(k);
	tend_listener(k);
	wake(k, 0);
}

/* The interface may be on another switch port now, and the kernel drops proxy entries with the carrier. */
void keeper_segment_link(struct keeper *k, int ifindex)
{
	const struct keeper_if *i = keeper_if_find(&k->facts, ifindex);

	if (!k->segment || !i || !(i->roles & DP_ROLE_PUBLIC))
		return;
	k->segment->groups_ms = 0;
	segment_announce_all(k);
	keeper_segment_update(k);
}

/* ---- requests of edged */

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
	if (!is_floating) {
		rc = segment_vip_name(k, &addr, msg->verb, e);
		if (!rc)
			keeper_sock_answer(k->sock, peer, msg->seq, e->code, e->text);
		return rc ? rc : 1;
	}
	rc = keeper_hook_start(k, k->segment->hook, msg, peer, e);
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
	wake(k, 0);
	switch (msg->verb) {
	case FWD_HOLD_ANSWER:
	case FWD_HOLD_FILL_IN:
	case FWD_HOLD_PROBE:
	case FWD_HOLD_STAND_BY:
	case FWD_HOLD_RUN_HOOK:
		return vip_request(k, msg, peer, e);
	case FWD_HOLD_FORGET:
		v = segment_vip_find(s, (const struct ip_addr *)(const void *)msg->addr);
		if (v)
			segment_vip_drop(s, v);
		return 0;
	case FWD_HOLD_FORGET_OTHERS:
		segment_drop_unnamed(s);
		return 0;
	case FWD_HOLD_LISTEN:
		return start_listener(k, peer, msg->seq, e);
	case FWD_HOLD_ANNOUNCE:
		s->is_muted = false;
		s->reaches_all = msg->reaches_all;
		segment_announce_all(k);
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
	k->segment->is_trouble_told = k->segment->is_muted = k->segment->reaches_all = false;
	for (struct segment_vip *v = k->segment->vips; v; v = v->hh.next)
		v->is_named = false;
}

/* ---- open and close */

int keeper_segment_open(struct keeper *k, struct err *e)
{
	struct keeper_segment *s = calloc(1, sizeof(*s));

	k->segment = s;
	if (s)
		*s = (struct keeper_segment){
			.map_fd = dp_map_fd(k->dp, "dp_segment"), .packet_fd = -1, .listen_fd = -1};
	if (!s || segment_adopt(s))
		return err_set(e, -ENOMEM, "out of memory");
	if (!k->cfg.segment || k->cfg.hook.path) {
		segment_drop_unnamed(s);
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
