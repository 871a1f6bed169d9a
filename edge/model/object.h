/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/model/object.h - any object that an operator can change, as a record and as named fields. Pure.
 *
 * A field is the unit of the history, of an undo and of a merge. A list, such as the ports of a service, is one field.
 * The dial of each region is a field of its own, "dial.REGION".
 * A NULL object does not exist, and has no fields.
 */
#ifndef EDGE_MODEL_OBJECT_H
#define EDGE_MODEL_OBJECT_H

#include "edge/model/declared.h"
#include "edge/model/merge.h"

/* The record key of a service, backend or filter. */
const char *model_object_key(const struct model_declared *d, char key[MODEL_KEY_MAX]);
/* Returns the length or a negative errno. The removal of a node cannot be encoded here. */
int model_object_encode(const struct model_declared *d, uint8_t buf[RECORD_VALUE_MAX]);
/* Returns `room`, or NULL if the value is absent or unreadable. */
struct model_declared *model_object_decode(uint8_t kind, struct model_bytes value,
					   struct model_declared *room);

/* A service has the most. A dial takes at least four characters. */
#define MODEL_FIELDS_MAX (MODEL_POLICIES_MAX + 3 + MODEL_DIALS_TEXT_MAX / 4)
struct model_fields { /* without those that have their default */
	struct model_named_value {
		char key[sizeof("dial.") + MODEL_NAME_MAX], value[MODEL_CHECK_TEXT_MAX];
	} field[MODEL_FIELDS_MAX];
	size_t count;
};
void model_fields_of(const struct model_declared *d, struct model_fields *ret_fields);
const char *model_field_value(const struct model_fields *f, const char *name); /* "" = default */
/* False: the list of dials has no room for another one. */
bool model_field_copy(struct model_declared *to, const struct model_declared *from,
		      const char *name);

/* Walks the fields in which two objects differ. */
struct model_diff {
	const char *name, *was, *is; /* of the current field */
	struct model_fields before, after;
	size_t cursor;
};
void model_diff_begin(struct model_diff *d, const struct model_declared *was,
		      const struct model_declared *is);
bool model_diff_next(struct model_diff *d);
bool model_diff_has(const struct model_diff *d, const char *name);

#endif
