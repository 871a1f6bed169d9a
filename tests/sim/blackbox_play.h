/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* tests/sim/blackbox_play.h - reads a black box (gossip/blackbox/blackbox.h), and replays it if it holds the start of its core. */
#ifndef SIM_BLACKBOX_PLAY_H
#define SIM_BLACKBOX_PLAY_H

#include "gossip/blackbox/format.h"

/* box_layout() of the released builds that wrote BOX_COPY. Their struct gossip_config has one more pointer at its end. */
#define BOX_LAYOUT_WITH_COPIES 0xa90b7f07ade3f63aull

struct blackbox_step {
	uint64_t at; /* place in the file */
	struct gossip_input in;
	bool has_core; /* what stands there was done: the core is as it was after it */
};
struct blackbox_report {
	uint64_t steps, packets, events, digests; /* compared */
	uint64_t first_ms, last_ms;
	bool is_played; /* else only read: the start is overwritten */
};
/* `pure`: id_of and hash as the core had them; signatures stand in the box. step_cb may be NULL; the core may be looked at
 * in it. 0 | -EBADMSG the file is damaged | -EPROTONOSUPPORT made by another build | -EILSEQ it did not come out the same */
int blackbox_play(const char *path, const struct gossip_signer *pure,
		  void (*step_cb)(const struct gossip_core *c, const struct blackbox_step *s,
				  void *arg),
		  void *arg, struct blackbox_report *ret_report, struct err *e);

#endif
