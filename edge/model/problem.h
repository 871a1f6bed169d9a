/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/model/problem.h - the id, severity and fix of each problem that `status` reports. PURE. */
#ifndef EDGE_MODEL_PROBLEM_H
#define EDGE_MODEL_PROBLEM_H

#include <stddef.h>

#include "edge/model/problem_table.h"

#define PROBLEM_ID_MAX 32 /* with the NUL */

/* These numbers are never stored or sent. */
enum problem {
#define X(name, ...) PROBLEM_##name,
	PROBLEM_TABLE(X)
#undef X
};

struct problem_info {
	const char *id, *severity, *phrase, *fix;
};

const struct problem_info *problem_info(enum problem problem);
/* PROBLEM_OTHER if the id is unknown. */
enum problem problem_by_id(const char *id);
/* Copies the text, and appends " [PHRASE]" unless it contains the problem's phrase. A long text is cut so that the phrase fits. */
const char *problem_add_phrase(enum problem problem, const char *text, char *buf, size_t cap);
/* Removes what problem_add_phrase() appended. */
void problem_strip_phrase(enum problem problem, char *text);

#endif
