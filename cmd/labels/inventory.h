/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/labels/inventory.h - the labelled containers of one engine.
 *
 * A full listing decides which containers exist. An event only asks for a listing, except for a stop signal, which no listing shows.
 * A container is inspected once for each start, to learn its process and its stop signal.
 * Threads   one thread for each inventory
 */
#ifndef CMD_LABELS_INVENTORY_H
#define CMD_LABELS_INVENTORY_H

#include "cmd/labels/engine.h"

#define INVENTORY_LISTEN_MS                                                                        \
	10000 /* a container that has not opened its port by then is a problem */

struct inventory {
	struct labels_allowed allowed;
	struct known *known;
	size_t unreadable;		  /* elements of the last listing */
	bool needs_listing, needs_report; /* the caller clears these */
	bool is_incomplete;		  /* the last listing has left a container uninspected */
	bool is_valid; /* it may be reported, also while a request to the engine runs */
};

/* After a failure, the caller clears is_valid. */
int inventory_list(struct inventory *inv, struct engine *en, struct err *e);
void inventory_event(struct inventory *inv,
		     const struct listed_event *event); /* NULL: unreadable */
/* Makes the next listing inspect every container again, or with only_health those whose health only an inspection shows. */
void inventory_doubt(struct inventory *inv, bool only_health);
/* Looks at the containers that are due: for an open port, or for a new health result. Returns when the next one is due. */
uint64_t inventory_poll(struct inventory *inv, struct engine *en);
/* Sets the entries, which the caller frees. -ENOMEM */
int inventory_report(const struct inventory *inv, struct container_report *report);

#endif
