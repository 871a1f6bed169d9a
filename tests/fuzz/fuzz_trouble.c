/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* What another node says is wrong with it. What is decoded must encode, and decode to the same again. */
#include <stdlib.h>
#include <string.h>

#include "edge/model/trouble.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct model_trouble t, again;
	uint8_t buf[RECORD_VALUE_MAX];
	int len;

	if (model_trouble_decode(data, size, &t))
		return 0;
	len = model_trouble_encode(&t, buf, sizeof(buf));
	if (len < 0 || model_trouble_decode(buf, (size_t)len, &again) ||
	    memcmp(&t, &again, sizeof(t)) != 0)
		abort();
	return 0;
}
