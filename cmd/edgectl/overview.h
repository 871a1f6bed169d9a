/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/edgectl/overview.h - what `edgectl status` prints at a terminal. Each function takes the result of status. */
#ifndef CMD_EDGECTL_OVERVIEW_H
#define CMD_EDGECTL_OVERVIEW_H

#include "cmd/edgectl/edgectl.h"

/* ---- overview_regions.c */
/* The packets per second under this key; 0 if it is missing. */
double overview_rate(const msgpack_object *map, const char *key);
/* A cell with a rate or a count in at most six columns. A plus marks a figure that lacks some nodes. */
void overview_cell(struct ectl_table *t, double figure, bool is_partial);
bool overview_is_partial(const msgpack_object *r); /* the traffic of some node is unknown */
void overview_show_regions(const msgpack_object *r);
void overview_show_bypasses(const msgpack_object *r);
void overview_show_gaps(const msgpack_object *r); /* explains the plus, if a figure has one */

/* ---- overview_services.c */
void overview_show_services(const msgpack_object *r);

/* ---- overview.c */
void overview_show(const msgpack_object *r);

#endif
