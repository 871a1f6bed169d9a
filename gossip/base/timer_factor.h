/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* gossip/base/timer_factor.h - multiplies the time for which a peer may be silent before it counts as failed.
 *
 * The product has the factor 1. The tests build a variant of edged with a larger one, so that a busy test machine does not look
 * like a failed node.
 */
#ifndef GOSSIP_BASE_TIMER_FACTOR_H
#define GOSSIP_BASE_TIMER_FACTOR_H

#ifndef FAILURE_TIMER_FACTOR
#define FAILURE_TIMER_FACTOR 1
#endif

#endif
