/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/maps/flow_census.h"

#include <bpf/bpf.h>
#include <errno.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>
#include <sys/times.h>
#include <time.h>
#include <unistd.h>

#include "edge/base/array.h"
#include "edge/model/share.h"
#include "edge/os/socket_probe.h"

#define BATCH                                                                                      \
	256 /* entries in one system call; a bucket of the hash must fit, and they stay in the cache */
#define PROBE_AFTER_S 2	  /* a connection that was heard more recently has its socket */
#define RECENT_S 10	  /* about as long as the baseline of a guard */
#define LOOKUPS_MAX 24576 /* in one walk, for backends that are not drained: some 60 ms */

struct walk {
	struct flow_census *census;
	uint32_t now_s;
	struct socket_probe probe;
	uint32_t index[BATCH];
	struct dp_young set[BATCH];
	struct dp_flow_rev_key key[BATCH];
	struct dp_flow_rev value[BATCH];
};

/* times(2) returns the kernel's tick counter, scaled to clock_t. */
uint32_t flow_census_now_s(uint32_t hz)
{
	uint64_t unit_ns = 1000000000u / (uint64_t)sysconf(_SC_CLK_TCK);
	struct timespec tick = {.tv_nsec = 1};
	struct tms unused;

	(void)clock_getres(CLOCK_MONOTONIC_COARSE, &tick); /* edgefwd got `hz` from the same call */
	return (uint32_t)((uint64_t)times(&unused) * unit_ns / (uint64_t)tick.tv_nsec / hz);
}

static bool is_socket_over(struct walk *w, const struct dp_flow_rev_key *k,
			   const struct dp_flow_rev *r)
{
	const struct census_backend *b = &w->census->backend[r->slot];
	const struct dp_host *host = &w->census->host;
	uint32_t ifindex = ip_is_v4(&b->addr) ? host->deliver_ifindex4 : host->deliver_ifindex6;
	/* A caller on this machine appears under an alias; see bpf/worker/dp_alias.h. */
	struct socket_query q = {.name = {.local = b->addr,
					  .remote = ip_from_bytes(AF_INET6, k->client),
					  .local_port = ntohs(k->bport_be),
					  .remote_port = ntohs(k->cport_be),
					  .ifindex = ifindex ? ifindex : host->mesh_ifindex},
				 .alias = {r->vip, model_placeholder[!ip_is_v4(&b->addr)].b},
				 .was_found = r->state & DP_FLOW_HAD_SOCKET};

	return b->is_on_host && (b->is_drained || w->probe.lookups < LOOKUPS_MAX) &&
	       socket_probe_is_over(&w->probe, &q);
}

static void list_flow(struct census_list *l, const struct dp_flow_rev_key *k,
		      const struct dp_flow_rev *r, const struct census_backend *b, bool is_assured)
{
	bool is_plain_tcp = k->l4_proto == IPPROTO_TCP && !b->is_by_source;
	struct ip_addr vip;

	if (!l->is_wanted || l->is_partial || (is_plain_tcp && !l->has_plain_tcp))
		return;
	l->is_partial = l->count == CENSUS_FLOWS_MAX || !ARRAY_GROW(&l->flow, l->count, &l->room);
	if (l->is_partial)
		return;
	memcpy(vip.b, r->vip, sizeof(vip.b));
	l->flow[l->count++] = (struct census_flow){
		.slot = (uint16_t)r->slot,
		.is_assured = is_assured,
		.is_plain_tcp = is_plain_tcp,
		.hash = (uint32_t)dp_flow_hash(l->seed,
					       b->is_by_source ? DP_HASH_SOURCE : DP_HASH_5TUPLE,
					       ip_is_v4(&vip) ? 4 : 6, k->client, r->vip,
					       r->cport_be, r->vport_be, k->l4_proto),
		.region = l->region[r->edge_idx % DP_NODE_MAX]};
}

static int by_slot_and_hash(const void *x, const void *y)
{
	const struct census_flow *a = x, *b = y;

	if (a->slot != b->slot)
		return a->slot < b->slot ? -1 : 1;
	return (a->hash > b->hash) - (a->hash < b->hash);
}

/* NULL: there is no room. */
static struct census_use *use_of(struct census_uses *all, const struct dp_flow_rev_key *k,
				 const struct dp_flow_rev *r)
{
	struct census_target target = {.l4_proto = k->l4_proto,
				       .port = ntohs(r->vport_be),
				       .token = DP_TOKEN(r->slot, r->use_count)};
	struct census_use *u;

	memcpy(target.vip.b, r->vip, sizeof(r->vip));
	HASH_FIND(hh, all->by_target, &target, sizeof(target), u);
	if (!u && HASH_COUNT(all->by_target) < CENSUS_USES_MAX && (u = calloc(1, sizeof(*u)))) {
		u->target = target;
		HASH_ADD(hh, all->by_target, target, sizeof(target), u);
	}
	all->is_partial |= !u;
	return u;
}

struct entry_facts {
	bool is_assured, is_open, is_recent, has_backend;
};

static void count_use(struct census_uses *all, const struct dp_flow_rev_key *k,
		      const struct dp_flow_rev *r, struct entry_facts f)
{
	struct census_use *u = f.is_open || f.is_recent ? use_of(all, k, r) : NULL;

	if (!u)
		return;
	if (k->l4_proto != IPPROTO_TCP) {
		bool is_finished = !f.is_assured && (r->state & DP_FLOW_ANSWERED);

		u->ongoing += f.is_recent && !is_finished;
		u->finished += f.is_recent && is_finished;
	} else if ((f.is_assured && f.is_open) || (r->state & DP_FLOW_ORPHAN)) {
		u->connections++;
		u->ongoing += f.is_recent || f.has_backend;
	} else if (r->state & DP_FLOW_CLOSING) {
		/* After a SYN scan, the entry still has the proof of its handshake. */
		u->finished += r->proof <= DP_REQUEST_MISSED;
	}
}

static void count_entry(struct walk *w, const struct dp_flow_rev_key *k,
			const struct dp_flow_rev *r, bool is_assured)
{
	bool is_tcp = k->l4_proto == IPPROTO_TCP;
	int32_t silent_s = (int32_t)(w->now_s - r->seen_s); /* negative if heard during the walk */
	struct entry_facts f = {.is_assured = is_assured, .is_recent = silent_s <= RECENT_S};
	struct census_backend *b;

	if (r->slot >= DP_LOCAL_MAX || (r->state & DP_FLOW_DIRECT))
		return;
	b = &w->census->backend[r->slot];
	f.has_backend = b->token && DP_TOKEN_USE(b->token) == r->use_count;
	f.is_open = dp_flow_is_open(is_tcp, r->state, is_assured, silent_s,
				    is_tcp ? b->tcp_idle_s : b->udp_idle_s);
	if (f.has_backend) {
		if (is_tcp ? f.is_open
			   : silent_s <= (int32_t)dp_udp_idle_max_s(is_assured, b->udp_idle_s))
			list_flow(&w->census->list, k, r, b, is_assured);
		if (f.is_open && is_tcp && is_assured && silent_s >= PROBE_AFTER_S)
			f.is_open = !is_socket_over(w, k, r);
		b->tcp += f.is_open && is_tcp;
		b->udp += f.is_open && k->l4_proto == IPPROTO_UDP;
	}
	if (w->census->uses.is_wanted)
		count_use(&w->census->uses, k, r, f);
}

static void count_set(struct walk *w, const struct dp_young *set)
{
	for (uint32_t i = 0; i < DP_YOUNG_WAYS; i++) {
		struct dp_flow_rev_key k;
		struct dp_flow_rev r;

		if (!set->tag[i])
			continue;
		memcpy(&k, set->way[i].key, sizeof(k));
		memcpy(&r, set->way[i].value, sizeof(r));
		count_entry(w, &k, &r, false);
	}
}

static int walk_map(struct walk *w, bool is_assured)
{
	int fd = is_assured ? w->census->rev_fd : w->census->young_fd, rc = 0;
	uint32_t cursor = 0;

	for (void *from = NULL; !rc; from = &cursor) {
		uint32_t count = BATCH;

		rc = is_assured ? bpf_map_lookup_batch(fd, from, &cursor, w->key, w->value, &count,
						       NULL)
				: bpf_map_lookup_batch(fd, from, &cursor, w->index, w->set, &count,
						       NULL);
		if (rc && rc != -ENOENT) /* ENOENT comes with the last batch */
			return rc;
		for (uint32_t i = 0; i < count; i++) {
			if (is_assured)
				count_entry(w, &w->key[i], &w->value[i], true);
			else if (w->index[i] % 2 == DP_YOUNG_REV)
				count_set(w, &w->set[i]);
		}
	}
	return 0;
}

int flow_census_take(struct flow_census *c)
{
	uint32_t hz = c->host.flags >> DP_HOST_HZ_SHIFT;
	struct walk *w;
	int rc;

	if (!hz)
		return -ENODATA; /* edgefwd has not written dp_host yet */
	w = calloc(1, sizeof(*w));
	if (!w)
		return -ENOMEM;
	w->census = c;
	w->now_s = flow_census_now_s(hz);
	socket_probe_open(&w->probe, false);
	/* In this order, a flow that becomes assured during the walk may be counted twice but is never missed. */
	rc = walk_map(w, false);
	if (!rc)
		rc = walk_map(w, true);
	if (c->list.count)
		qsort(c->list.flow, c->list.count, sizeof(*c->list.flow), by_slot_and_hash);
	socket_probe_close(&w->probe);
	free(w);
	return rc;
}
