/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/model/merge.h - a changed record value that keeps what a newer version wrote into the stored one. Pure.
 *
 * Decoding the stored value and encoding it again shows what this version understands of it. A field in which that
 * copy and the new value agree is unchanged, and keeps its stored bytes. The codecs are thus the only list of known keys.
 */
#ifndef EDGE_MODEL_MERGE_H
#define EDGE_MODEL_MERGE_H

#include "edge/model/model.h"

struct model_bytes {
	const uint8_t *data; /* NULL: absent */
	size_t len;
};

/* Writes `next`, which this version encoded, with the unknown fields and values of `stored`. Returns the length.
 * Kinds other than service, backend, filter and override are copied unchanged.
 * -EMSGSIZE: both do not fit into one record | -EPROTONOSUPPORT: `stored` is a service that this version cannot decode */
int model_merge(uint8_t kind, struct model_bytes stored, struct model_bytes next,
		uint8_t ret_value[RECORD_VALUE_MAX]);

#endif
