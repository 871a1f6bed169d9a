/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Segment records and claims. What is decoded must encode, and decode to the same again. */
#include <stdlib.h>
#include <string.h>

#include "edge/model/segment.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct model_segment s, s_again;
	struct model_claim c, c_again;
	uint8_t buf[RECORD_VALUE_MAX];
	int len;

	if (!model_segment_decode(data, size, &s)) {
		len = model_segment_encode(&s, buf, sizeof(buf));
		if (len < 0 || model_segment_decode(buf, (size_t)len, &s_again) ||
		    memcmp(&s, &s_again, sizeof(s)) != 0)
			abort();
	}
	if (!model_claim_decode(data, size, &c)) {
		len = model_claim_encode(&c, buf, sizeof(buf));
		if (len < 0 || model_claim_decode(buf, (size_t)len, &c_again) ||
		    c.term != c_again.term || c.is_held != c_again.is_held)
			abort();
	}
	return 0;
}
