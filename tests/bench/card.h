/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* tests/bench/card.h - how query_cost.c passes a frame to card.bpf.c. */
#ifndef BENCH_CARD_H
#define BENCH_CARD_H

#define CARD_MARK 1
#define CARD_HEADROOM_BYTES                                                                        \
	64 /* padding before the IP header, which becomes the frame's headroom */

#endif
