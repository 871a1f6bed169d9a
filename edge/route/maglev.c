/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Weighted Maglev tables (Eisenbud et al., NSDI 2016, section 3.4).
 *
 * Each backend has a permutation of the rows: offset and skip, taken from its own name alone. Backends take turns;
 * in its turn a backend gets the first row of its permutation that is still free, until no row is.
 *
 * Weights   the k-th turn (k = 1, 2, ...) of a backend of weight w comes at the moment (2k - 1) / 2w; moments are
 *           compared exactly, as fractions; the lower hash goes first at the same moment. With equal weights that is
 *           the round robin of the paper. A backend's moments depend on its own weight only, so a change of one weight
 *           does not reorder the others' turns. Shares are exact to about one turn.
 * Sizes     Maglev tables of two sizes have nothing in common, so maglev_refine() derives a table from the smaller sizes
 * Cost      O(size (log n + log size)), by a heap of the next moments; O(size log size) where weights are equal
 */
#include <errno.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "bpf/abi/dp_hash.h"
#include "edge/route/route.h"
#include "gossip/base/hash.h"

#define ROWS_PER_BACKEND 100u /* imbalance then is about 1 %, as the paper measures it */
#define ROWS_LIGHTEST 10u     /* the lightest backend's share is then exact to a tenth */
#define CLASS_LARGEST 4u      /* the class behind it is for a backend that is alone, see dp_abi.h */

static const uint32_t class_rows[DP_SIZE_CLASSES] = DP_SIZE_CLASS_LIST;

uint32_t maglev_size(uint8_t k)
{
	return k < DP_SIZE_CLASSES ? class_rows[k] : 0;
}

static bool is_enough(uint32_t size, size_t n, uint64_t least, uint64_t sum)
{
	return size >= (uint64_t)ROWS_PER_BACKEND * n && size * least >= ROWS_LIGHTEST * sum;
}

uint8_t maglev_class(const uint32_t *w, size_t n)
{
	uint64_t sum = 0, least = UINT32_MAX;
	uint8_t k = 0;

	for (size_t i = 0; i < n; i++) {
		sum += w[i];
		if (w[i] < least)
			least = w[i];
	}
	while (k < CLASS_LARGEST && !is_enough(class_rows[k], n, least, sum))
		k++;
	return k;
}

struct turn {
	uint64_t hash;
	uint64_t odd; /* 2k - 1 of the turn to come */
	uint32_t weight;
	uint32_t owner;
	uint32_t row; /* next of its permutation */
	uint32_t skip;
};

static bool turn_before(const struct turn *a, const struct turn *b)
{
	/* odd <= 2 * 65537 and weight < 2^32: the products fit. */
	uint64_t x = a->odd * b->weight, y = b->odd * a->weight;

	if (x != y)
		return x < y;
	return a->hash != b->hash ? a->hash < b->hash : a->owner < b->owner;
}

/* Let heap[i] sink to its place. */
static void sift_down(struct turn *heap, size_t n, size_t i)
{
	struct turn t = heap[i];

	for (size_t child; (child = 2 * i + 1) < n; i = child) {
		if (child + 1 < n && turn_before(&heap[child + 1], &heap[child]))
			child++;
		if (turn_before(&t, &heap[child]))
			break;
		heap[i] = heap[child];
	}
	heap[i] = t;
}

static int turn_order(const void *pa, const void *pb)
{
	const struct turn *a = pa, *b = pb;

	return turn_before(a, b) ? -1 : 1;
}

/* The next free row of its permutation: with a prime size it visits every row, and one is free. */
static inline void take_row(struct turn *t, uint8_t *is_taken, uint32_t *row, uint32_t size)
{
	uint32_t at = t->row;

	while (is_taken[at]) {
		at += t->skip;
		if (at >= size)
			at -= size;
	}
	t->row = at;
	is_taken[at] = 1;
	row[at] = t->owner;
}

/* Equal weights: all have their k-th turn at one moment, in the same order each time. */
static void fill_equal(struct turn *turn, size_t n, uint8_t *is_taken, uint32_t *row, uint32_t size)
{
	qsort(turn, n, sizeof(*turn), turn_order);
	for (uint32_t left = size; left > 0;)
		for (size_t i = 0; i < n && left > 0; i++, left--)
			take_row(&turn[i], is_taken, row, size);
}

static void fill_weighted(struct turn *heap, size_t n, uint8_t *is_taken, uint32_t *row,
			  uint32_t size)
{
	for (size_t i = n / 2; i-- > 0;)
		sift_down(heap, n, i);
	for (uint32_t left = size; left > 0; left--) {
		take_row(&heap[0], is_taken, row, size);
		heap[0].odd += 2;
		sift_down(heap, n, 0);
	}
}

static bool are_weights_valid(const uint32_t *w, size_t n)
{
	for (size_t i = 0; i < n; i++)
		if (w[i] == 0)
			return false;
	return n > 0 && n < UINT32_MAX;
}

int maglev_fill(const uint64_t *h, const uint32_t *w, size_t n, uint32_t *row, uint32_t size)
{
	struct turn *turn;
	uint8_t *is_taken;
	bool is_equal = true;

	if (!are_weights_valid(w, n) || size == 0)
		return -EINVAL;
	for (size_t i = 0; i < n; i++)
		is_equal = is_equal && w[i] == w[0];
	/* A byte for each row behind the turns: what is looked at most stays in the nearest cache. */
	turn = calloc(1, n * sizeof(*turn) + size);
	if (!turn)
		return -ENOMEM;
	is_taken = (uint8_t *)(turn + n);
	for (size_t i = 0; i < n; i++) {
		/* Two numbers out of one name: the second from the first, spread again. */
		turn[i] = (struct turn){
			.hash = h[i],
			.odd = 1,
			.weight = w[i],
			.owner = (uint32_t)i,
			.row = (uint32_t)(h[i] % size),
			.skip = size > 1 ? (uint32_t)(hash_end(h[i] + 1) % (size - 1)) + 1 : 1,
		};
	}
	if (is_equal)
		fill_equal(turn, n, is_taken, row, size);
	else
		fill_weighted(turn, n, is_taken, row, size);
	free(turn);
	return 0;
}

/* ---- Refined tables
 *
 * A row is a range of the flow hash. A refined table gives a hash nearly the same owner at every size, because it is built
 * from drafts of all smaller sizes, smallest first. Each step has two parts:
 *
 * 1. Every backend inherits the ranges that it had in the previous draft, up to its share.
 * 2. The backends that are below their share compete for the free rows, in proportion to what they lack.
 *
 * Only the last step makes the shares exact. Exact shares in a draft would make backends trade its large rows whenever
 * another backend changes. docs/adr/0033-refined-tables.md has the alternatives.
 */

#define ROW_PARTS 16384 /* Shares are counted in these parts of a row. 65537 rows fit 31 bits. */

struct claim {
	uint32_t row, owner;
};

struct draft {
	uint32_t size, claim_count;
	struct claim *claim; /* in the order in which the rows were won */
};

struct contender {
	uint64_t random; /* the state of draw_row() */
	int32_t lack;	 /* the parts of rows that are missing from its share */
	uint32_t credit; /* the weight that race_for_rows() has not spent yet */
};

struct refining {
	const uint32_t *weight; /* by backend */
	uint64_t weight_sum;
	size_t count;		     /* of backends */
	struct contender *contender; /* by backend */
	struct turn *turn;	     /* sorted by hash until the last step */
	uint8_t *is_taken;	     /* by row of `next` */
	struct draft previous, next;
};

/* Uses the linear congruential generator of Knuth's MMIX. Maglev's permutations would not do for a race, because a backend that
 * follows another with the same skip would win nothing. */
static uint32_t draw_row(uint64_t *random, uint32_t size)
{
	*random = *random * 6364136223846793005ull + 1442695040888963407ull;
	return dp_row_pick((uint32_t)(*random >> 32), size);
}

static void claim_row(struct refining *r, uint32_t row, uint32_t owner)
{
	r->is_taken[row] = 1;
	r->next.claim[r->next.claim_count++] = (struct claim){row, owner};
	r->contender[owner].lack -= ROW_PARTS;
}

static uint32_t share_parts(const struct refining *r, size_t owner, uint32_t size)
{
	return (uint32_t)((uint64_t)size * ROW_PARTS * r->weight[owner] / r->weight_sum);
}

/* Rounds up, so that some backend lacks a part as long as a row is free. */
static void set_draft_shares(struct refining *r, uint32_t size)
{
	for (size_t i = 0; i < r->count; i++)
		r->contender[i].lack = (int32_t)share_parts(r, i, size) + 1;
}

/* Shares of whole rows that add up to `size`. The backends with the largest remainders are rounded up. */
static void set_exact_shares(struct refining *r, uint32_t size)
{
	uint32_t left = size;

	for (struct turn *t = r->turn; t < r->turn + r->count; t++) {
		uint32_t parts = share_parts(r, t->owner, size);

		t->weight = parts % ROW_PARTS;
		r->contender[t->owner].lack = (int32_t)(parts - t->weight);
		left -= parts / ROW_PARTS;
	}
	qsort(r->turn, r->count, sizeof(*r->turn), turn_order);
	for (size_t i = 0; i < left; i++)
		r->contender[r->turn[i].owner].lack += ROW_PARTS;
}

/* The row boundary of the next draft that is nearest to the start of this row of the previous one. */
static uint32_t scale_row(const struct refining *r, uint32_t row)
{
	return (row * r->next.size + r->previous.size / 2) / r->previous.size;
}

/* Begins the next draft. A backend above its share gives up the rows that it won last, which a change is most likely to
 * have brought. */
static void inherit_rows(struct refining *r, uint32_t size)
{
	struct claim *spare = r->previous.claim;

	r->previous = r->next;
	r->next = (struct draft){.size = size, .claim = spare};
	memset(r->is_taken, 0, size);
	for (uint32_t i = 0; i < r->previous.claim_count; i++) {
		struct claim c = r->previous.claim[i];
		uint32_t row = scale_row(r, c.row), end = scale_row(r, c.row + 1);

		for (; row < end && r->contender[c.owner].lack >= ROW_PARTS / 2; row++)
			claim_row(r, row, c.owner);
	}
}

/* Weighs each backend by what it lacks, and returns the sum of these weights. */
static uint64_t begin_turns(struct refining *r)
{
	uint64_t sum = 0;

	for (struct turn *t = r->turn; t < r->turn + r->count; t++) {
		struct contender *c = &r->contender[t->owner];

		c->random = hash_end(t->hash + r->next.size);
		c->credit = 0;
		t->weight = c->lack > 0 ? (uint32_t)c->lack : 0;
		sum += t->weight;
	}
	return sum;
}

/* Backends draw rows at rates in proportion to their weights, and the first to draw a row wins it. A backend gets nothing in
 * place of a taken row, so one backend's change does not spread to the others. */
static void race_for_rows(struct refining *r)
{
	/* The weight that one draw costs. A round then has about one draw per backend. */
	uint32_t cost = (uint32_t)(begin_turns(r) / r->count + 1);

	while (r->next.claim_count < r->next.size) {
		for (const struct turn *t = r->turn; t < r->turn + r->count; t++) {
			struct contender *c = &r->contender[t->owner];

			for (c->credit += t->weight; c->credit >= cost; c->credit -= cost) {
				uint32_t row = draw_row(&c->random, r->next.size);

				if (!r->is_taken[row])
					claim_row(r, row, t->owner);
			}
		}
	}
}

/* The backends lack as many whole rows as are free, so Maglev's turns give each exactly what it lacks. They draw the same rows
 * as in a race, which keeps the table close to the draft of its size. */
static void take_turns(struct refining *r)
{
	struct turn *heap = r->turn;

	(void)begin_turns(r); /* the heap needs no sum */
	for (size_t i = r->count / 2; i-- > 0;)
		sift_down(heap, r->count, i);
	while (r->next.claim_count < r->next.size) {
		struct contender *c = &r->contender[heap->owner];
		uint64_t random = c->random;
		uint32_t row = draw_row(&random, r->next.size);

		while (r->is_taken[row])
			row = draw_row(&random, r->next.size);
		c->random = random;
		claim_row(r, row, heap->owner);
		heap->odd += 2;
		sift_down(heap, r->count, 0);
	}
}

static void refine(struct refining *r, const uint64_t *h, uint32_t *row, uint32_t size)
{
	for (size_t i = 0; i < r->count; i++) {
		r->turn[i] =
			(struct turn){.hash = h[i], .odd = 1, .weight = 1, .owner = (uint32_t)i};
		r->weight_sum += r->weight[i];
	}
	qsort(r->turn, r->count, sizeof(*r->turn), turn_order);
	for (uint8_t k = 0; class_rows[k] < size; k++) {
		set_draft_shares(r, class_rows[k]);
		inherit_rows(r, class_rows[k]);
		race_for_rows(r);
	}
	set_exact_shares(r, size);
	inherit_rows(r, size);
	take_turns(r);
	for (uint32_t i = 0; i < size; i++)
		row[r->next.claim[i].row] = r->next.claim[i].owner;
}

int maglev_refine(const uint64_t *h, const uint32_t *w, size_t n, uint32_t *row, uint8_t size_class)
{
	uint32_t size = maglev_size(size_class);
	struct refining r = {.weight = w, .count = n};
	int rc = -ENOMEM;

	if (!are_weights_valid(w, n) || size == 0)
		return -EINVAL;
	r.contender = calloc(n, sizeof(*r.contender));
	r.turn = malloc(n * sizeof(*r.turn));
	r.is_taken = malloc(size);
	r.previous.claim = malloc(size * sizeof(struct claim));
	r.next.claim = malloc(size * sizeof(struct claim));
	if (r.contender && r.turn && r.is_taken && r.previous.claim && r.next.claim) {
		refine(&r, h, row, size);
		rc = 0;
	}
	free(r.next.claim);
	free(r.previous.claim);
	free(r.is_taken);
	free(r.turn);
	free(r.contender);
	return rc;
}
