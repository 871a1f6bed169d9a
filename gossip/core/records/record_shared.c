/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Shared records that gossip itself understands: removals of nodes, and the floor of tombstones.
 *
 * A tombstone of a shared record may go when nobody holds an older version any more. A node that says that it has the very
 * shared records that we have (`standing` on probes), has them; what it writes later has a higher counter than all of them.
 * So when every node, away or not, has said so since we took a tombstone, all have it; and when all have said so with
 * counters up to n known, no other tombstone up to n will ever come. Then the lowest node that lives writes a floor, n, and
 * everyone drops those tombstones that it lists, and takes none up to it again. What is up to it and not listed, its writer has
 * never had: it was written by, or came from, somebody who was alone and had lost the count; it is written again under a new
 * counter. Every node: the members, and who ever wrote an own
 * record; these records, heads at least, outlive memories of members, and `standing` says that we know of the same ones, in
 * the same lives: a word given in a former life counts no more.
 * Other regions say what their members have by receipts (region_receipts.c).
 */
#include <stdlib.h>
#include <string.h>

#include "gossip/base/sweep.h"
#include "gossip/core/records/record_table.h"

#define FLOOR_EVERY_MS 1000
#define FLOOR_LIST_MAX 128 /* tombstones that one floor lets go; 4 bytes each of its value */
#define STRAND_MS                                                                                  \
	1000 /* one that is no floor's to drop is written again after 1 to 5 s: the first one does it for all */
#define STRAND_JITTER_MS 4000

static const char hex[] = "0123456789abcdef";

static void hex_key(const struct node_id *id, uint8_t key[2 * NODE_ID_BYTES])
{
	for (size_t i = 0; i < NODE_ID_BYTES; i++) {
		key[2 * i] = (uint8_t)hex[id->b[i] >> 4];
		key[2 * i + 1] = (uint8_t)hex[id->b[i] & 15];
	}
}

static bool id_of_key(const struct record *r, struct node_id *ret_id)
{
	if (r->key_len != 2 * NODE_ID_BYTES)
		return false;
	for (size_t i = 0; i < r->key_len; i++) {
		const char *digit = memchr(hex, r->key[i], 16);

		if (!digit)
			return false;
		ret_id->b[i / 2] = (uint8_t)(ret_id->b[i / 2] << 4 | (digit - hex));
	}
	return true;
}

/* ---- removals */

bool table_is_removed(const struct gossip_core *c, const struct node_id *id)
{
	uint8_t key[2 * NODE_ID_BYTES];
	struct rec *r;

	if (c->records->removals == 0)
		return false;
	hex_key(id, key);
	r = table_find(c, id, RECORD_KIND_REMOVAL, key, sizeof(key));
	return r && !r->blob->is_tombstone;
}

void shared_mark_member(struct gossip_core *c, const struct record *removal, bool is_removed)
{
	struct node_id id = {{0}};
	struct member *m = id_of_key(removal, &id) ? member_get(c, &id) : NULL;

	if (m)
		m->is_removed = is_removed;
}

/* Nobody takes shared records from who was removed, for it may hold what all others have forgotten: neither shall it keep
 * them. What stands comes back by comparing. */
static void forget_shared(struct gossip_core *c, const struct rec *removal)
{
	size_t i = 0;

	while (i < c->records->rec_count) {
		struct rec *r = c->records->recs[i];

		/* The last one takes the place of one that goes. */
		if (r->origin || r == removal)
			i++;
		else
			table_drop(c, r);
	}
}

/* A removal came into force or was lifted. Our own records are kept, but count no more. */
static void note_removal(struct gossip_core *c, const struct rec *e, enum table_source source)
{
	const struct record *r = RBLOB_RECORD(e->blob);
	struct node_id id;
	struct origin *o;

	if (!id_of_key(r, &id))
		return;
	o = table_origin(c, &id);
	if (!o)
		return;
	if (o != c->records->own) {
		if (!r->is_tombstone)
			table_drop_origin(c, o);
		return;
	}
	if (o->is_removed == !r->is_tombstone)
		return;
	o->is_removed = !r->is_tombstone;
	origin_standing(c, o);
	if (o->is_removed)
		digest_sub(&c->records->root, &o->sum);
	else
		digest_add(&c->records->root, &o->sum);
	if (o->is_removed && source != TABLE_LOADED)
		forget_shared(c, e);
}

/* ---- the floor */

bool floor_decode(const struct record *r, struct floor *ret_floor)
{
	struct floor f = {0};
	struct mp_reader m;
	const char *key;
	size_t pairs, len;

	mp_reader_init(&m, r->value, r->value_len);
	if (r->is_tombstone || mp_read_map(&m, 16, &pairs))
		return false;
	while (pairs-- > 0) {
		if (mp_read_str(&m, 16, &key, &len))
			return false;
		if (len == 2 && memcmp(key, "to", 2) == 0) {
			if (mp_read_uint(&m, RECORD_SEQ_MAX, &f.to))
				return false;
		} else if (len == 4 && memcmp(key, "list", 4) == 0) {
			if (mp_read_bin(&m, RECORD_VALUE_MAX, &f.list, &f.list_len))
				return false;
		} else if (mp_skip(&m)) {
			return false;
		}
	}
	*ret_floor = f;
	return f.to < r->seq; /* so that deleting goes on above it */
}

static void put_mark(const struct rec *r, uint8_t mark[4])
{
	for (unsigned int i = 0; i < 4; i++)
		mark[i] = (uint8_t)(r->hash.w[0] >> (8 * i));
}

static bool is_listed(const struct floor *f, const struct rec *r)
{
	uint8_t mark[4];

	put_mark(r, mark);
	for (size_t i = 0; i + 4 <= f->list_len; i += 4)
		if (memcmp(f->list + i, mark, 4) == 0)
			return true;
	return false;
}

bool shared_is_sane(const struct record *r)
{
	uint8_t key[2 * NODE_ID_BYTES];

	if (r->kind != RECORD_KIND_FLOOR)
		return true;
	hex_key(&r->writer, key);
	return r->key_len == sizeof(key) && memcmp(r->key, key, sizeof(key)) == 0;
}

bool shared_is_collected(const struct gossip_core *c, const struct record *r, const struct rec *e,
			 enum table_source source)
{
	uint64_t slot;

	if (sweep_slot_of(r, &slot))
		return slots_is_swept(c, r);
	if (e || record_scope_of(r->kind) != RECORD_SHARED || r->seq > c->records->floor)
		return false;
	/* News that lay about while we, or who sent it, stood still. Who lacks a living one up to the floor has just come, and
	 * is given it by comparing; so is everyone what somebody wrote who was alone and had lost the count. */
	return source == TABLE_HEARD || (source == TABLE_SYNCED && r->is_tombstone);
}

static bool is_below(const struct gossip_core *c, const struct rec *r)
{
	return !r->origin && r->blob->is_tombstone && r->blob->seq <= c->records->floor;
}

static void strand(struct gossip_core *c)
{
	if (c->records->strand_ms == 0)
		c->records->strand_ms =
			c->now_ms + STRAND_MS + core_random_below(c, STRAND_JITTER_MS);
}

static void take_floor(struct gossip_core *c, const struct floor *f)
{
	size_t i = 0;

	if (f->to > c->records->floor) {
		c->records->floor = f->to;
		c->records->floor_rose_ms = c->now_ms;
		c->records->is_floor_heard = c->records->is_loaded;
	}
	while (i < c->records->rec_count) {
		struct rec *r = c->records->recs[i];

		/* The last one takes the place of one that goes. */
		if (is_below(c, r) && is_listed(f, r)) {
			table_drop(c, r);
			continue;
		}
		if (is_below(c, r))
			strand(c);
		i++;
	}
}

size_t shared_write_stranded(struct gossip_core *c, struct rec *ret_written[SHARED_STRANDS_MAX])
{
	size_t written = 0;

	if (c->records->strand_ms == 0 || c->now_ms < c->records->strand_ms)
		return 0;
	c->records->strand_ms = 0;
	/* A new version keeps its place. */
	for (size_t i = 0; i < c->records->rec_count; i++) {
		if (!is_below(c, c->records->recs[i]))
			continue;
		if (written == SHARED_STRANDS_MAX ||
		    own_write_again(c, RBLOB_RECORD(c->records->recs[i]->blob))) {
			c->records->strand_ms = c->now_ms + STRAND_MS;
			break;
		}
		ret_written[written++] = c->records->recs[i];
	}
	return written;
}

void shared_note(struct gossip_core *c, struct rec *e, enum table_source source)
{
	const struct record *r = RBLOB_RECORD(e->blob);
	struct floor f;

	if (r->kind == RECORD_KIND_REMOVAL) {
		note_removal(c, e, source);
	} else if (r->kind == RECORD_KIND_FLOOR) {
		if (floor_decode(r, &f))
			take_floor(c, &f);
	} else if (is_below(c, e)) {
		strand(c); /* it has deleted what we held, and others won't take it */
	} else if (r->kind == RECORD_KIND_SWEEP) {
		slots_sweep(c, r);
	}
}

/* ---- who has what */

void shared_confirm(struct gossip_core *c, struct member *m)
{
	if (c->records->own->is_removed || m->is_removed)
		return;
	m->has_arrival = c->records->arrivals;
	m->has_top = c->records->shared_top;
	m->has_life = origin_life(c, &m->id);
	if (m->tenure != GOSSIP_PERMANENT)
		return;
	c->records->agreed_floor = c->records->floor;
	c->records->agreed_arrivals = c->records->arrivals;
}

/* A new node may have the floor before it has the records. */
uint64_t shared_floor_to_tell(const struct gossip_core *c)
{
	return c->records->has_agreed || !c->records->is_floor_heard ? c->records->floor : 0;
}

/* No floor waits for an ephemeral node that is away, so it may have missed the tombstones. What it took while it was away is new. */
bool shared_may_be_deleted(const struct gossip_core *c, const struct rec *r, uint64_t peer_floor)
{
	return c->self->tenure == GOSSIP_EPHEMERAL && peer_floor > c->records->agreed_floor &&
	       r->blob->seq <= peer_floor && r->arrival[0] <= c->records->agreed_arrivals;
}

/* Who had our records the longest time ago, of members and of all who ever wrote a record; NULL: there is no other. */
const struct node_id *shared_held_by_members(const struct gossip_core *c,
					     struct shared_held *ret_held)
{
	const struct node_id *last = NULL;
	struct origin *o, *next;

	*ret_held = (struct shared_held){UINT64_MAX, UINT64_MAX};
	HASH_ITER(hh, c->records->origins, o, next)
	{
		if (o == c->records->own || o->stored_count == 0 || member_get(c, &o->id))
			continue;
		*ret_held = (struct shared_held){0};
		last = &o->id;
	}
	for (size_t i = 0; i < c->members->ring_count; i++) {
		const struct member *m = c->members->ring[i];
		/* Started anew, it may have lost its disk, and learned from somebody who was away. */
		bool is_same = m->has_life == origin_life(c, &m->id);
		struct shared_held has = {is_same ? m->has_arrival : 0, is_same ? m->has_top : 0};

		if (m->is_self || m->is_removed || m->tenure == GOSSIP_DORMANT)
			continue;
		if (!last || has.arrival < ret_held->arrival)
			last = &m->id;
		shared_held_lower(ret_held, &has);
	}
	return last;
}

static int cmp_seq(const void *a, const void *b)
{
	uint64_t x = (*(struct rec *const *)a)->blob->seq;
	uint64_t y = (*(struct rec *const *)b)->blob->seq;

	return x < y ? -1 : x > y;
}

/* The oldest tombstones that may go; the newest half of what is allowed stays. Returns how many. */
static size_t find_floor(const struct gossip_core *c, const struct shared_held *elsewhere,
			 struct rec **list, uint64_t *ret_to)
{
	struct shared_held held;
	bool has_members = shared_held_by_members(c, &held);
	size_t n = 0, count = 0;

	if (elsewhere->arrival == UINT64_MAX && !has_members)
		return 0; /* alone: who knows what we have forgotten */
	shared_held_lower(&held, elsewhere);
	for (size_t i = 0; i < c->records->rec_count; i++)
		if (!c->records->recs[i]->origin && c->records->recs[i]->blob->is_tombstone)
			list[n++] = c->records->recs[i];
	qsort(list, n, sizeof(*list), cmp_seq);
	while (count < FLOOR_LIST_MAX && count + CORE_TOMBSTONES_MAX / 2 < n &&
	       list[count]->arrival[0] <= held.arrival && list[count]->blob->seq <= held.top)
		count++;
	/* Of those with one counter all or none. */
	while (count > 0 && count < n && list[count]->blob->seq == list[count - 1]->blob->seq)
		count--;
	if (count > 0)
		*ret_to = list[count - 1]->blob->seq;
	return count;
}

/* All that live have our last floor, so that none misses what it lists. */
static bool is_floor_known(const struct gossip_core *c, const struct shared_held *elsewhere)
{
	uint8_t key[2 * NODE_ID_BYTES];
	const struct rec *r;

	hex_key(&c->self->id, key);
	r = table_find(c, &c->self->id, RECORD_KIND_FLOOR, key, sizeof(key));
	if (r && elsewhere->arrival < r->arrival[0])
		return false;
	for (size_t i = 0; r && i < c->members->ring_count; i++)
		if (!c->members->ring[i]->is_self && c->members->ring[i]->state == GOSSIP_ALIVE &&
		    c->members->ring[i]->has_arrival < r->arrival[0] &&
		    !c->members->ring[i]->is_removed)
			return false;
	return true;
}

/* A floor record stays when its writer has gone, so permanent nodes come first. */
static bool is_lowest_alive(const struct gossip_core *c)
{
	const struct member *lowest = c->self;

	for (size_t i = c->members->ring_count; i-- > 0;) {
		const struct member *m = c->members->ring[i];

		if (m->state == GOSSIP_ALIVE && !m->is_removed &&
		    (m->tenure < lowest->tenure ||
		     (m->tenure == lowest->tenure && node_id_cmp(&m->id, &lowest->id) < 0)))
			lowest = m;
	}
	return lowest == c->self;
}

/* A node that has other regions may have no member to agree with: those regions name its members to it. */
static bool knows_members(const struct gossip_core *c, bool has_regions)
{
	if (has_regions)
		return !c->records->recall.is_on;
	return c->members->seed_count == 0 || c->members->is_joined || c->records->has_agreed;
}

static struct rec *write_floor(struct gossip_core *c, struct rec *const *list, size_t count,
			       uint64_t to)
{
	uint8_t key[2 * NODE_ID_BYTES], marks[4 * FLOOR_LIST_MAX], value[sizeof(marks) + 32];
	struct mp_buf b = {.p = value, .cap = sizeof(value)};
	msgpack_packer pk;

	for (size_t i = 0; i < count; i++)
		put_mark(list[i], marks + 4 * i);
	hex_key(&c->self->id, key);
	msgpack_packer_init(&pk, &b, mp_buf_write);
	msgpack_pack_map(&pk, 2);
	msgpack_pack_str_with_body(&pk, "to", 2);
	msgpack_pack_uint64(&pk, to);
	msgpack_pack_str_with_body(&pk, "list", 4);
	msgpack_pack_bin_with_body(&pk, marks, 4 * count);
	/* Without memory for it: at the next look. */
	if (own_write(c, RECORD_KIND_FLOOR, key, sizeof(key), value, b.len, false, false) <= 0)
		return NULL;
	return table_find(c, &c->self->id, RECORD_KIND_FLOOR, key, sizeof(key));
}

bool shared_is_floor_due(struct gossip_core *c)
{
	if (c->now_ms < c->records->floor_ms)
		return false;
	c->records->floor_ms = c->now_ms + FLOOR_EVERY_MS;
	return c->records->shared_tombstones > CORE_TOMBSTONES_MAX &&
	       !c->records->own->is_removed && !c->records->is_unsaved;
}

struct rec *shared_write_floor(struct gossip_core *c, const struct shared_elsewhere *elsewhere)
{
	struct rec **list, *written = NULL;
	size_t count;
	uint64_t to;

	if (!knows_members(c, elsewhere->has_regions) || !is_lowest_alive(c) ||
	    !elsewhere->is_collector || !is_floor_known(c, &elsewhere->held))
		return NULL;
	list = malloc(c->records->shared_tombstones * sizeof(struct rec *));
	if (!list)
		return NULL;
	count = find_floor(c, &elsewhere->held, list, &to);
	if (count > 0)
		written = write_floor(c, list, count, to);
	free(list);
	return written;
}
