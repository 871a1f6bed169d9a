/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/model/pattern_internal.h - the automaton that pattern.c builds and pattern_match.c runs.
 *
 * A state continues at the next state unless its row says otherwise. Jumps are relative, so a state can be inserted in
 * front of a finished sub-expression. The sub-expression under {n,m} is stored once, between COUNT and COUNT_END.
 */
#ifndef EDGE_MODEL_PATTERN_INTERNAL_H
#define EDGE_MODEL_PATTERN_INTERNAL_H

#include <stdint.h>

#include "edge/model/model.h"
#include "edge/model/pattern.h"

#define PATTERN_STATES_MAX (2 * MODEL_CHECK_MATCH_MAX) /* a character adds at most two states */

enum pattern_op {
	PATTERN_BYTE,	   /* consumes one byte of `set` */
	PATTERN_ANCHOR,	   /* continues only at such a position */
	PATTERN_FORK,	   /* also continues at `jump` */
	PATTERN_JUMP,	   /* continues only at `jump` */
	PATTERN_COUNT,	   /* begins a repetition, or leaves the loop at `jump` */
	PATTERN_COUNT_END, /* counts a repetition and returns to `jump` */
	PATTERN_MATCH,
};

/* In the order of their characters: ^ $ \` \' \b \B \< \> */
enum pattern_anchor {
	PATTERN_LINE_START,
	PATTERN_LINE_END,
	PATTERN_DATA_START,
	PATTERN_DATA_END,
	PATTERN_WORD_EDGE,
	PATTERN_NO_WORD_EDGE,
	PATTERN_WORD_START,
	PATTERN_WORD_END,
};

struct pattern_state {
	enum pattern_op op;
	enum pattern_anchor anchor;
	int jump;
	uint8_t set[32]; /* one bit for each byte value */
};

struct pattern {
	int state_count;
	unsigned count_min, count_max; /* of the {n,m} */
	bool is_count_open;	       /* {n,}: count_max equals count_min */
	struct pattern_state state[PATTERN_STATES_MAX];
};

static inline bool pattern_is_word(int c)
{
	return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
	       c == '_';
}

#endif
