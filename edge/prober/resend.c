/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/prober/resend.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <uthash.h>

#define EDGE_LAG_MS 2000 /* an edge notices a cut at most this much later than its worker */
#define PINGS_KNOWN 64	 /* by struct path */
#define PINGS_BEFORE                                                                               \
	3 /* gossip can ask for two pings between a datagram and the reading of its copy */

struct resend_entry {
	struct resend_datagram datagram;
	uint64_t kept_ms, due_ms;
	uint32_t count;	    /* of identical datagrams that have not returned */
	uint32_t relay_idx; /* that carried it; 0 = the tunnel did */
	uint16_t ping_seq;  /* of the last ping before its copy was read */
	bool is_lost;
	UT_hash_handle hh;
	uint8_t payload[];
};

static uint32_t relay_in_use(const struct prober_peer *peer)
{
	return peer->bypass.is_used ? peer->bypass.relay_idx : 0;
}

static const struct path *path_in_use(const struct prober_peer *peer)
{
	return peer->bypass.is_used ? &peer->bypass.path : &peer->tunnel;
}

static struct resend_entry *find(const struct resend_queue *q, uint64_t id)
{
	struct resend_entry *e;

	HASH_FIND(hh, q->entry, &id, sizeof(id), e);
	return e;
}

static void forget(struct resender *r, struct resend_queue *q, struct resend_entry *e)
{
	/* NOLINTNEXTLINE(clang-analyzer-*): the table goes with its last entry */
	HASH_DEL(q->entry, e);
	r->free_bytes += sizeof(*e) + e->datagram.bytes;
	free(e);
}

bool resend_keep(struct resender *r, struct resend_queue *q, const struct prober_peer *peer,
		 const struct resend_datagram *d, uint64_t now_ms)
{
	struct resend_entry *e = find(q, d->id);
	size_t bytes = sizeof(*e) + d->bytes;

	/* A search can outlast the marks of its row. Later unmarked datagrams belong to flows that were handed over. */
	if (!d->copy.is_unmarked)
		q->searching_until_ms = now_ms + RESEND_AGE_MS;
	if (now_ms >= q->searching_until_ms)
		return true;
	/* Only an edge's word sends a datagram to such a peer. That edge has noticed the repair first. */
	if (q->unreached_ms && now_ms >= q->unreached_ms + EDGE_LAG_MS)
		return true;
	if (e) {
		e->count++;
		return true;
	}
	e = bytes <= r->free_bytes ? malloc(bytes) : NULL;
	if (!e)
		return false;
	r->free_bytes -= bytes;
	*e = (struct resend_entry){.datagram = *d,
				   .kept_ms = now_ms,
				   .due_ms = now_ms + path_timeout_ms(path_in_use(peer)),
				   .count = 1,
				   .relay_idx = relay_in_use(peer),
				   .ping_seq = path_in_use(peer)->seq};
	e->datagram.payload = memcpy(e->payload, d->payload, d->bytes);
	HASH_ADD(hh, q->entry, datagram.id, sizeof(d->id), e);
	return true;
}

void resend_returned(struct resender *r, struct resend_queue *q, uint64_t id)
{
	struct resend_entry *e = find(q, id);

	if (e && !--e->count)
		forget(r, q, e);
}

/* Sets is_lost, and returns true if the entry is no longer needed. */
static bool judge(struct resend_entry *e, const struct prober_peer *peer, bool is_reached,
		  uint64_t now_ms)
{
	const struct path *path = path_in_use(peer);
	int later_pings = (int16_t)(path->answered_seq - e->ping_seq);

	if (now_ms >= e->kept_ms + RESEND_AGE_MS)
		return true;
	if (!is_reached || e->relay_idx != relay_in_use(peer))
		e->is_lost = true;
	else if (later_pings > 0) /* the losses of a silence are not recorded */
		e->is_lost |= path->answers <= (uint32_t)later_pings ||
			      path_has_lost(path, (unsigned int)MIN(later_pings + PINGS_BEFORE,
								    PINGS_KNOWN));
	return !e->is_lost && later_pings > 0;
}

void resend_step(struct resender *r, struct resend_queue *q, const struct prober_peer *peer,
		 bool is_reached, uint64_t now_ms)
{
	struct resend_entry *e, *next;
	uint32_t sent = 0;

	q->unreached_ms = is_reached ? 0 : q->unreached_ms ?: now_ms;
	HASH_ITER(hh, q->entry, e, next)
	{
		/* The newest datagrams may still return, whatever the pings have shown. */
		bool is_overdue = now_ms >= e->due_ms;

		if (judge(e, peer, is_reached, now_ms))
			e->count = 0;
		for (; e->is_lost && is_overdue && e->count && sent < RESEND_BURST;
		     e->count--, sent++)
			r->send_cb(&e->datagram, r->arg);
		if (!e->count)
			forget(r, q, e);
	}
}

void resend_clear(struct resender *r, struct resend_queue *q)
{
	while (q->entry)
		forget(r, q, q->entry);
}
