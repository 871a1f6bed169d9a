/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* A sweep that can be read fits into a record, and comes back the same. */
#include <stdlib.h>
#include <string.h>

#include "gossip/base/sweep.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	uint8_t buf[RECORD_VALUE_MAX];
	struct sweep s, again;
	int len;

	if (sweep_decode(data, size, &s))
		return 0;
	len = sweep_encode(&s, buf, sizeof(buf));
	if (len < 0 || sweep_decode(buf, (size_t)len, &again) || s.count != again.count ||
	    memcmp(s.range, again.range, s.count * sizeof(s.range[0])) != 0)
		abort();
	return 0;
}
