/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/vip/vip_routes.c - announce routes: `blackhole VIP`, for a BGP daemon to export. */
#include "edge/base/log.h"
#include "edge/forwarder/vip/vip.h"

#include <errno.h>
#include <linux/rtnetlink.h>
#include <stdlib.h>
#include <string.h>

#define EDGED_SILENT_S 30 /* it restarts in one; longer, and what it last said may be wrong */

static struct nl_route vip_route(const struct keeper_vip *v, uint32_t metric)
{
	bool is_v4 = ip_is_v4(&v->addr);

	return (struct nl_route){.family = is_v4 ? AF_INET : AF_INET6,
				 .kind = RTN_BLACKHOLE,
				 .protocol = NL_PROTO_ANNOUNCE,
				 .dst = v->addr,
				 .dst_bits = (uint8_t)((is_v4 ? 32 : 128) - v->host_bits),
				 .metric = metric};
}

static uint8_t host_bits_of(const struct nl_route *r)
{
	return (uint8_t)((r->family == AF_INET ? 32 : 128) - r->dst_bits);
}

static const char *text_of(const struct keeper_vip *v, char text[IP_TEXT_MAX])
{
	struct ip_prefix p = {v->addr, (uint8_t)(128 - v->host_bits)};

	return v->host_bits ? ip_prefix_text(&p, text) : ip_text(&v->addr, text);
}

static struct keeper_vip *find(struct keeper *k, const struct ip_addr *addr, uint8_t host_bits)
{
	for (size_t i = 0; i < k->vip->count; i++)
		if (ip_equal(&k->vip->entry[i].addr, addr) &&
		    k->vip->entry[i].host_bits == host_bits)
			return &k->vip->entry[i];
	return NULL;
}

bool keeper_vip_is_allowed(const struct keeper *k, const struct ip_addr *addr)
{
	for (size_t i = 0; i < k->cfg.vip_prefix_count; i++)
		if (ip_in_prefix(addr, &k->cfg.vip_prefix[i]))
			return true;
	return false;
}

static int check_prefix(const struct keeper *k, const struct ip_addr *addr, uint8_t host_bits,
			struct err *e)
{
	for (size_t i = 0; k->cfg.announces_prefix && i < k->cfg.vip_prefix_count; i++)
		if (ip_equal(addr, &k->cfg.vip_prefix[i].addr) &&
		    k->cfg.vip_prefix[i].bits + host_bits == 128)
			return 0;
	return err_set(
		e, -EPERM,
		"edgefwd was started without this vip_prefix or announce = prefix; restart it");
}

static int del_route(struct keeper *k, const struct keeper_vip *v)
{
	struct nl_route r = vip_route(v, v->metric);

	return v->metric ? nl_route_del(k->nl, &r) : 0;
}

static uint32_t wanted_metric(const struct keeper *k, const struct keeper_vip *v)
{
	if (k->vip->gate[0])
		return 0;
	return v->is_stale || k->vip->is_edged_silent ? KEEPER_METRIC_STALE : KEEPER_METRIC_VIP;
}

/* This machine's own clients need their way around the blackhole before it appears. */
static void prepare_own_route(struct keeper *k, struct keeper_vip *v, uint32_t metric)
{
	v->metric = metric;
	keeper_own_follow(k, v);
	v->metric = 0;
}

/* The new route first: the address is never without one in between. */
static int apply(struct keeper *k, struct keeper_vip *v)
{
	uint32_t metric = wanted_metric(k, v);
	struct nl_route now = vip_route(v, metric);
	char text[IP_TEXT_MAX];
	int rc = 0;

	if (metric == v->metric)
		return 0;
	if (!v->metric)
		prepare_own_route(k, v, metric);
	if (metric)
		rc = nl_route_add(k->nl, &now);
	if (rc == 0)
		rc = del_route(k, v);
	if (rc >= 0)
		v->metric = metric;
	keeper_own_follow(k, v);
	if (rc < 0)
		return rc;
	keeper_log("info",
		   !metric			   ? "vip_withdrawn"
		   : metric == KEEPER_METRIC_STALE ? "vip_stale"
						   : "vip_announced",
		   "vip=%s metric=%u", text_of(v, text), metric);
	return 0;
}

static int del(struct keeper *k, struct keeper_vip *v)
{
	char text[IP_TEXT_MAX];
	int rc = del_route(k, v);

	if (v->metric || rc < 0)
		keeper_log(rc < 0 ? "error" : "info", "vip_withdrawn", "vip=%s status=%d",
			   text_of(v, text), rc);
	if (rc < 0)
		return rc;
	v->metric = 0;
	keeper_own_follow(k, v);
	*v = k->vip->entry[--k->vip->count];
	return 0;
}

static int put(struct keeper *k, const struct ip_addr *addr, uint8_t host_bits, bool is_stale)
{
	struct keeper_vip *v = find(k, addr, host_bits);
	bool is_new = !v;

	if (is_new && k->vip->count == KEEPER_VIPS_MAX)
		return -ENOBUFS;
	if (is_new) {
		v = &k->vip->entry[k->vip->count++];
		*v = (struct keeper_vip){.addr = *addr, .host_bits = host_bits};
	}
	v->is_stale = is_stale;
	v->is_named = true;
	int rc = apply(k, v);

	if (rc < 0 && is_new)
		k->vip->count--;
	return rc;
}

/* ---- whether to announce at all */

static bool is_edged_silent(const struct keeper *k)
{
	uint64_t now_s = uv_hrtime() / 1000000000u, beat_s = dp_edged_beat(k->dp);

	return beat_s && now_s > beat_s + EDGED_SILENT_S;
}

void keeper_vip_judge(struct keeper *k)
{
	const char *why = k->want.vip_gate;
	bool is_silent = is_edged_silent(k);

	if (is_silent != k->vip->is_edged_silent)
		keeper_log(is_silent ? "warn" : "info", is_silent ? "edged_silent" : "edged_back",
			   "text=\"%s\"",
			   is_silent ? "edged does not respond; VIP routes get a higher metric"
				     : "edged responds again; VIPs are announced normally");
	if (why && k->want.is_gate_fault && strcmp(why, k->vip->gate) != 0)
		keeper_log("error", "cannot_forward", "text=\"%s: no VIP is announced\"", why);
	if (!why && k->vip->gate[0])
		keeper_log("info", "forwards_again", "text=\"VIPs are announced again\"");
	k->vip->is_edged_silent = is_silent;
	snprintf(k->vip->gate, sizeof(k->vip->gate), "%s", why ? why : "");
	/* What fails is tried again by the next tick. */
	for (size_t i = 0; i < k->vip->count; i++)
		(void)apply(k, &k->vip->entry[i]);
}

/* Who manages the machine's network may take off what it doesn't know. */
bool keeper_vip_gone(struct keeper *k, const struct nl_route *r)
{
	bool is_half = r->metric == KEEPER_METRIC_HALF;
	uint8_t host_bits = host_bits_of(r) + is_half;
	struct ip_prefix to = ip_prefix_of(&r->dst, 128u - host_bits);
	struct keeper_vip *v = find(k, &to.addr, host_bits);

	if (!v)
		return false;
	if (r->table == RT_TABLE_LOCAL || is_half)
		v->own_round = KEEPER_OWN_UNKNOWN;
	else if (r->kind == RTN_BLACKHOLE && r->metric == v->metric)
		v->metric = 0;
	return true;
}

static void found_cb(const struct nl_route *r, void *arg)
{
	struct keeper_vip *v =
		r->kind == RTN_BLACKHOLE ? find(arg, &r->dst, host_bits_of(r)) : NULL;

	if (v && r->metric == v->metric)
		v->is_found = true;
}

void keeper_vip_look(struct keeper *k)
{
	struct nl_cbs cbs = {.route_cb = found_cb, .arg = k};

	for (size_t i = 0; i < k->vip->count; i++)
		k->vip->entry[i].is_found = false;
	if (nl_dump_own(k->nl, RT_TABLE_MAIN, NL_PROTO_ANNOUNCE, &cbs) < 0)
		return;
	for (size_t i = 0; i < k->vip->count; i++) {
		if (!k->vip->entry[i].is_found)
			k->vip->entry[i].metric = 0;
		k->vip->entry[i].own_round = KEEPER_OWN_UNKNOWN;
	}
}

void keeper_vip_give_up(struct keeper *k)
{
	/* del() puts the last one in its place, which has had its turn. What stays is in the log. */
	for (size_t i = k->vip->count; i-- > 0;)
		(void)del(k, &k->vip->entry[i]);
}

static void adopt_cb(const struct nl_route *r, void *arg)
{
	struct keeper *k = arg;

	if (r->kind == RTN_BLACKHOLE && k->vip->count < KEEPER_VIPS_MAX &&
	    !find(k, &r->dst, host_bits_of(r)))
		k->vip->entry[k->vip->count++] =
			(struct keeper_vip){.addr = r->dst,
					    .host_bits = host_bits_of(r),
					    .is_stale = r->metric == KEEPER_METRIC_STALE,
					    .metric = r->metric,
					    .own_round = KEEPER_OWN_UNKNOWN};
}

int keeper_vip_adopt(struct keeper *k)
{
	struct nl_cbs cbs = {.route_cb = adopt_cb, .arg = k};

	k->vip->entry = calloc(KEEPER_VIPS_MAX, sizeof(*k->vip->entry));
	return k->vip->entry ? nl_dump_own(k->nl, RT_TABLE_MAIN, NL_PROTO_ANNOUNCE, &cbs) : -ENOMEM;
}

int keeper_vip_request(struct keeper *k, const struct fwd_msg *msg, struct err *e)
{
	struct ip_addr addr;
	struct keeper_vip *v;
	char text[IP_TEXT_MAX];
	int rc = 0;

	memcpy(addr.b, msg->addr, sizeof(addr.b));
	switch (msg->verb) {
	case FWD_VIP_ADD:
	case FWD_VIP_STALE:
		if (!keeper_vip_is_allowed(k, &addr))
			return err_set(e, -EPERM, "%s is outside every vip_prefix in edge.conf",
				       ip_text(&addr, text));
		if (msg->host_bits && check_prefix(k, &addr, msg->host_bits, e))
			return e->code;
		rc = put(k, &addr, msg->host_bits, msg->verb == FWD_VIP_STALE);
		break;
	case FWD_VIP_DEL:
		v = find(k, &addr, msg->host_bits);
		rc = v ? del(k, v) : 0;
		break;
	case FWD_VIP_SYNC_BEGIN:
		for (size_t i = 0; i < k->vip->count; i++)
			k->vip->entry[i].is_named = false;
		k->vip->is_syncing = true;
		break;
	case FWD_VIP_SYNC_END:
		if (!k->vip->is_syncing)
			return err_set(e, -EINVAL, "SYNC_END without SYNC_BEGIN");
		k->vip->is_syncing = false;
		for (size_t i = k->vip->count; i-- > 0;)
			if (!k->vip->entry[i].is_named && del(k, &k->vip->entry[i]) < 0)
				rc = -EIO;
		break;
	default:
		return err_set(e, -EINVAL, "unknown VIP verb %u", msg->verb);
	}
	return rc < 0 ? err_set(e, rc, "%s: route cannot be set: %s", ip_text(&addr, text),
				strerror(-rc))
		      : 0;
}

void keeper_vip_peer_gone(struct keeper *k)
{
	k->vip->is_syncing = false; /* half a list is no reason to withdraw anything */
}
