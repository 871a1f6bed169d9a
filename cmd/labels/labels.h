/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/labels/labels.h - reads the labels of one container. Pure.
 *
 * Labels are untrusted, because an image can bring its own. docs/reference/container-labels.md describes them.
 * A container is all or nothing: one wrong label refuses all of its services.
 */
#ifndef CMD_LABELS_LABELS_H
#define CMD_LABELS_LABELS_H

#include <jansson.h>

#include "edge/model/container.h"

#define LABELS_SERVICES_MAX 8 /* of one container */

/* The services that labels may join, as fnmatch(3) patterns. */
struct labels_allowed {
	const char (*pattern)[MODEL_NAME_MAX];
	size_t count;
};

struct labels {
	struct container_entry entry[LABELS_SERVICES_MAX]; /* service, port and settings */
	const char *network[LABELS_SERVICES_MAX]; /* points into the JSON; NULL = not given */
	size_t count;
};

/* Reads a JSON object of labels. *labels is undefined after a failure.
 * -ENOENT: the container does not ask for a service | -EINVAL: e names the label, its value and what was expected */
int labels_read(json_t *object, const struct labels_allowed *allowed, struct labels *labels,
		struct err *e);

#endif
