/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* tests/model/rig.h - runs the worlds and frames of world.h through loaded programs, today's or those of an earlier release.
 * Any failure ends the test. */
#ifndef MODEL_RIG_H
#define MODEL_RIG_H

#include "tests/lib/bpf_fixture.h"
#include "tests/model/world.h"

#define RIG_FRAMES 1000 /* in each world */

struct rig_hook {
	const char *name;
	enum bf_prog prog;
	uint32_t share; /* of a hundred frames */
};
extern const struct rig_hook rig_hooks[MODEL_HOOKS];

struct rig {
	struct bf *bf;
	uint8_t *transit;		   /* mapped until the process ends */
	uint32_t reasons[DP_REASON_SLOTS]; /* the programs' reason -> today's with the same name */
	uint64_t counts[DP_REASON_SLOTS];
	uint8_t out[MODEL_FRAME_MAX + 256];
};

struct rig_input {
	enum model_hook hook;
	uint8_t frame[MODEL_FRAME_MAX];
	size_t len;
	uint32_t mark;
};

/* The frame is valid until the rig's next run. */
struct rig_result {
	int action;
	uint32_t reason, mark;
	struct dp_verdict verdict;
	bool has_verdict;
	const uint8_t *frame;
	size_t len;
};

void rig_init(struct rig *r, struct bf *b);
/* Writes the world into the maps, and removes all flows. Fills in w->shares_slot. */
void rig_put_world(const struct rig *r, struct model_world *w);
/* Draws the next input. Sometimes the world changes first, in the maps of all the rigs too. */
void rig_next(const struct rig *rigs, size_t count, struct model_world *w, uint64_t *seed,
	      struct rig_input *ret_input);
/* Returns false if the kernel's test run does not take such a frame. */
bool rig_run(struct rig *r, const struct rig_input *in, struct rig_result *ret_got);
const char *rig_reason_name(uint32_t reason);
void rig_print_frame(const char *what, const uint8_t *p, size_t len);
void rig_print_result(const char *who, const struct rig_result *got);
uint64_t rig_env(const char *name, uint64_t otherwise);

#endif
