/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The traffic that tests play in failover_world.h. SEEDS=n runs more seeds, and STORY=1 prints each verdict. */
#ifndef TESTS_UNIT_EDGE_FAILOVER_SCENE_H
#define TESTS_UNIT_EDGE_FAILOVER_SCENE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "tests/unit/edge/failover_world.h"

#define COUNT(array) (sizeof(array) / sizeof(*(array)))
#define BYTES 60
#define CROWD 9999
#define CLIENTS(rate, count) .per_s = (rate), .first_client = 1, .clients = (count)
#define STRANGERS(rate, count) .per_s = (rate), .first_client = CROWD + 1, .clients = (count)
#define JUNK .bytes = BYTES, .is_ignored = true
#define REAL(rate, count) .real = {CLIENTS(rate, count), .bytes = BYTES}

static const struct stream none;

struct scene {
	const char *name;
	struct stream real, other;
	double loss;
	bool is_pinned, is_fresh, has_chatter;
	bool is_replaced; /* the real clients stop when the others begin */
};

static long seeds(void)
{
	const char *text = getenv("SEEDS");

	return text ? strtol(text, NULL, 10) : 4;
}

static inline void begin(const struct scene *s, const char *layout, long seed)
{
	world_begin(layout, s->is_pinned, seed);
	world.has_chatter = s->has_chatter;
	(void)world_run(s->is_fresh ? 0 : 15, s->real, none);
}

#endif
