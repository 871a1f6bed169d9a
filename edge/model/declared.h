/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/model/declared.h - what files declare: a service, a backend or a filter, and each as lines "KEY = VALUE". Pure.
 *
 * The lines are the model's canonical text: two things are the same when they have the same lines, in whatever order. Files,
 * differences and exports all go by them. What the mesh adds (created, token, draining, author) is in none.
 */
#ifndef EDGE_MODEL_DECLARED_H
#define EDGE_MODEL_DECLARED_H

#include "edge/model/model.h"

struct model_declared {
	uint8_t kind; /* of its record */
	union {
		struct model_service service;
		struct model_backend backend;
		struct model_filter filter;
		/* Only the functions of edge/model/object.h take these. */
		struct model_override override;
		struct model_countdown countdown;
		struct model_weight_order weight_order;
	};
};

/* "service dns", "backend dns 10.0.0.5:5353", "filter dns 192.0.2.0/24": there is one of that name. */
#define MODEL_DECLARED_NAME_MAX 144
const char *model_declared_name(const struct model_declared *d, char buf[MODEL_DECLARED_NAME_MAX]);

struct model_line {
	char key[24];
	char value[MODEL_CHECK_TEXT_MAX];
};
/* One after another, *cursor starts at 0; policies that are as by default are left out. */
bool model_declared_next(const struct model_declared *d, size_t *cursor,
			 struct model_line *ret_line);
bool model_declared_has(const struct model_declared *d, const struct model_line *line);
bool model_declared_same(const struct model_declared *a, const struct model_declared *b);

#endif
