/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* A path prober that registers its socket with the programs of bpf_live.h. Include this in one file of a test. */
#ifndef TESTS_BPF_LIVE_PROBER_H
#define TESTS_BPF_LIVE_PROBER_H

#include "edge/maps/path_prober.h"
#include "tests/lib/bpf_live.h"

static struct path_prober prober;

void mapw_set_probe_cookie(struct mapw *m, uint64_t cookie)
{
	struct dp_ctl ctl = {.probe_cookie = cookie};

	(void)m;
	assert_int_equal(bpf_map_update_elem(bf_map(live.b, "dp_ctl"), &(uint32_t){0}, &ctl, 0), 0);
}

#endif
