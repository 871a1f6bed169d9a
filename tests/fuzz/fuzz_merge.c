/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* A stored backend or service, merged with a changed copy of itself. The first byte chooses the kind and the change.
 * The result must decode to exactly the changed value, whatever else the stored one contains. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "edge/model/merge.h"

enum { IS_SERVICE = 1, CHANGE_TOP = 2, CHANGE_INNER = 4, CHANGE_KIND = 8 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Decodes the value, applies the changes in `flags` and encodes it. Returns the length or a negative errno. */
static int recode(uint8_t flags, struct model_bytes value, uint8_t ret_value[RECORD_VALUE_MAX])
{
	struct model_service s;
	struct model_backend b;

	if (flags & IS_SERVICE) {
		if (model_service_decode(value.data, value.len, &s))
			return -EBADMSG;
		if (flags & CHANGE_TOP)
			s.port_count = 1;
		if (flags & CHANGE_INNER)
			s.policy.pps = s.policy.pps ? 0 : 1000;
		return model_service_encode(&s, ret_value, RECORD_VALUE_MAX);
	}
	if (model_backend_decode(value.data, value.len, &b))
		return -EBADMSG;
	if (flags & CHANGE_TOP)
		b.weight = 7;
	if (flags & CHANGE_KIND)
		model_check_default(MODEL_CHECK_HTTP, &b.check);
	if (flags & CHANGE_INNER)
		b.check.rise = 7;
	return model_backend_encode(&b, ret_value, RECORD_VALUE_MAX);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	uint8_t next[RECORD_VALUE_MAX], merged[RECORD_VALUE_MAX], again[RECORD_VALUE_MAX];
	struct model_bytes stored;
	int next_len, len;

	if (size == 0 || size - 1 > RECORD_VALUE_MAX)
		return 0;
	stored = (struct model_bytes){data + 1, size - 1};
	next_len = recode(data[0], stored, next);
	if (next_len < 0)
		return 0;
	len = model_merge(data[0] & IS_SERVICE ? MODEL_KIND_SERVICE : MODEL_KIND_BACKEND, stored,
			  (struct model_bytes){next, (size_t)next_len}, merged);
	if (len == -EMSGSIZE)
		return 0;
	if (len < 0 ||
	    recode(data[0] & IS_SERVICE, (struct model_bytes){merged, (size_t)len}, again) !=
		    next_len ||
	    memcmp(again, next, (size_t)next_len) != 0)
		abort();
	return 0;
}
