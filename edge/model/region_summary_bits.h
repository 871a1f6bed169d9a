/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/model/region_summary_bits.h - bits of a summary's numbers (docs/design/wire-format.md). For region_summary*.c alone. */
#ifndef EDGE_MODEL_REGION_SUMMARY_BITS_H
#define EDGE_MODEL_REGION_SUMMARY_BITS_H

/* "f" of a node */
#define SUMMARY_EDGE 1u
#define SUMMARY_WORKER 2u
#define SUMMARY_FORWARDER 4u
#define SUMMARY_KNOWS_SHARES 8u
#define SUMMARY_KNOWS_EDGES 16u
#define SUMMARY_KNOWS_LOAD 32u

/* "f" of a way: its health in the lowest two bits */
#define SUMMARY_HEALTH 3u
#define SUMMARY_CHECKED 4u
#define SUMMARY_DRAINING 8u
#define SUMMARY_PORTLESS 16u
#define SUMMARY_STANDBY 32u
#define SUMMARY_READY 64u /* a standby has SUMMARY_DRAINING only for older nodes */
#define SUMMARY_TERMINATING 128u

#endif
