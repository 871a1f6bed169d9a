/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* tests/lib/bpf_frozen.h - loads the programs of any release so that they are deterministic. Constants replace their calls for the
 * time and for random numbers. */
#ifndef BPF_FROZEN_H
#define BPF_FROZEN_H

#include <bpf/libbpf.h>

/* Takes the map sizes, the constants and the choice of programs from `settings`, by name. A failure ends the test.
 * dp_bport can be mapped, so that a test can clear it quickly. The caller closes the result. */
struct bpf_object *bf_frozen_load(const char *path, struct bpf_object *settings);

#endif
