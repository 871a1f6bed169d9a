/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Runs a pattern's automaton over data, following all paths at once.
 *
 * Each state has a set of counts. Bit n says that a path has reached the state after n complete repetitions of the {n,m}.
 * Outside that loop the count is 0. The cost of a byte therefore depends on the pattern's length and not on its count.
 */
#include <string.h>

#include "edge/model/pattern_internal.h"

#define COUNT_ZERO 1ull
/* Not a count. It reaches COUNT_END only if the loop's body can match without consuming a byte. */
#define EMPTY_PASS (1ull << 63)
#define NO_BYTE (-1) /* before the first byte and after the last */

_Static_assert(MODEL_CHECK_REPEAT_MAX < 62, "counts and EMPTY_PASS share 64 bits");

/* The paths at one position in the data. */
struct paths {
	uint64_t counts[PATTERN_STATES_MAX];
	bool is_pending[PATTERN_STATES_MAX]; /* it has counts that it has not passed on */
	bool has_pending;
};

static void reach(struct paths *paths, int at, uint64_t counts)
{
	if (!(counts & ~paths->counts[at]))
		return;
	paths->counts[at] |= counts;
	paths->is_pending[at] = paths->has_pending = true;
}

static bool anchor_holds(enum pattern_anchor anchor, int before, int after)
{
	switch (anchor) {
	case PATTERN_LINE_START:
		return before == NO_BYTE || before == '\n';
	case PATTERN_LINE_END:
		return after == NO_BYTE || after == '\n';
	case PATTERN_DATA_START:
		return before == NO_BYTE;
	case PATTERN_DATA_END:
		return after == NO_BYTE;
	case PATTERN_WORD_EDGE:
		return pattern_is_word(before) != pattern_is_word(after);
	case PATTERN_NO_WORD_EDGE:
		return pattern_is_word(before) == pattern_is_word(after);
	case PATTERN_WORD_START:
		return !pattern_is_word(before) && pattern_is_word(after);
	case PATTERN_WORD_END:
		return pattern_is_word(before) && !pattern_is_word(after);
	}
	return false;
}

/* The counts after one more repetition. With {n,}, n stands for all higher counts too. */
static uint64_t count_up(const struct pattern *p, uint64_t counts)
{
	uint64_t top = 1ull << p->count_max, next = counts << 1;

	if (counts & EMPTY_PASS)
		next |= -next; /* any number of empty repetitions may follow */
	if (p->is_count_open)
		next |= counts & top;
	return next & (2 * top - 1);
}

/* Follows the pending states between two bytes in order, and puts the paths that consume `after` into `next`.
 * A jump backwards leaves a state pending for another sweep. True: a path matches. */
static bool sweep(const struct pattern *p, struct paths *now, int before, int after,
		  struct paths *next)
{
	now->has_pending = false;
	for (int at = 0; at < p->state_count; at++) {
		const struct pattern_state *s = &p->state[at];
		uint64_t counts = now->counts[at];

		if (!now->is_pending[at])
			continue;
		now->is_pending[at] = false;
		switch (s->op) {
		case PATTERN_BYTE:
			if (after != NO_BYTE && s->set[after / 8] & 1u << after % 8)
				reach(next, at + 1, counts & ~EMPTY_PASS);
			break;
		case PATTERN_ANCHOR:
			if (anchor_holds(s->anchor, before, after))
				reach(now, at + 1, counts);
			break;
		case PATTERN_FORK:
			reach(now, at + 1, counts);
			reach(now, at + s->jump, counts);
			break;
		case PATTERN_JUMP:
			reach(now, at + s->jump, counts);
			break;
		case PATTERN_COUNT:
			reach(now, at + 1, counts | EMPTY_PASS);
			if (counts >> p->count_min)
				reach(now, at + s->jump, COUNT_ZERO);
			break;
		case PATTERN_COUNT_END:
			reach(now, at + s->jump, count_up(p, counts));
			break;
		case PATTERN_MATCH:
			return true;
		}
	}
	return false;
}

bool pattern_match(const struct pattern *p, const char *data, size_t len)
{
	struct paths paths[2] = {0};

	for (size_t i = 0; i <= len; i++) {
		struct paths *now = &paths[i % 2], *next = &paths[(i + 1) % 2];

		memset(next->counts, 0, (size_t)p->state_count * sizeof(next->counts[0]));
		reach(now, 0, COUNT_ZERO); /* a match may begin at any position */
		while (now->has_pending)
			if (sweep(p, now, i ? (uint8_t)data[i - 1] : NO_BYTE,
				  i < len ? (uint8_t)data[i] : NO_BYTE, next))
				return true;
	}
	return false;
}
