/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/route/admission.h - which services no client can reach, by their filters. PURE.
 *
 * Rules     those of bpf/edge/dp_gate.h: within a list the longest prefix decides; a client has to pass the list of every service and the
 *           service's own; a closed service wants an allow of its own
 * Cost      O(filters log filters + services log filters)
 */
#ifndef EDGE_ROUTE_ADMISSION_H
#define EDGE_ROUTE_ADMISSION_H

#include "edge/model/model.h"

enum admission {
	ADMISSION_SOME,	  /* at least one address gets in */
	ADMISSION_NONE,	  /* the service's own list, alone or with the other one, leaves none */
	ADMISSION_COMMON, /* the list of every service leaves none by itself */
};

struct admission_lists;
/* The filters of one family (4, 6) among these; they are borrowed until admission_free(). 0 | -ENOMEM */
int admission_new(const struct model_filter *const *filter, size_t count, uint8_t family,
		  struct admission_lists **ret_lists);
enum admission admission_of(const struct admission_lists *l, const struct model_service *s);
void admission_free(struct admission_lists *l);
int admission_filter_cmp(const void *x, const void *y); /* for qsort() of pointers to filters */

#endif
