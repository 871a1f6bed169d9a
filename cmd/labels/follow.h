/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/labels/follow.h - follows one container engine, and reports its labelled containers to edged.
 *
 * Each report is the whole set, and is repeated. Either end can therefore restart, or miss a report, at any time.
 * Threads   one for each engine, so that a stuck engine does not delay another
 */
#ifndef CMD_LABELS_FOLLOW_H
#define CMD_LABELS_FOLLOW_H

#include "cmd/labels/labels.h"

#define FOLLOW_LIST_MS 30000 /* between two listings without an event */
#define FOLLOW_RETRY_MS 1000 /* after a failure of the engine or of edged */

struct follow_config {
	const char *socket; /* the engine's */
	const char *
		alias_of; /* if both paths lead to one socket, another thread follows it; may be NULL */
	bool is_optional;    /* a default path, which need not exist */
	const char *control; /* edged's socket */
	struct labels_allowed allowed;
};

/* Does not return. */
void follow_engine(const struct follow_config *cfg);

#endif
