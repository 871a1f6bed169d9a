/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* One item of an apply request. A refusal must have a message. An accepted item must survive being packed and read again. */
#include <stdlib.h>

#include "cmd/rpc/items.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct model_declared first, second;
	struct mp_reader r;
	msgpack_sbuffer sb;
	struct err e = {0};

	mp_reader_init(&r, data, size);
	if (ctl_declared_read(&r, &first, &e)) {
		if (!e.text[0])
			abort();
		return 0;
	}
	msgpack_sbuffer_init(&sb);
	ctl_declared_pack(&first, &sb);
	mp_reader_init(&r, (const uint8_t *)sb.data, sb.size);
	if (ctl_declared_read(&r, &second, &e) || !model_declared_same(&first, &second))
		abort();
	msgpack_sbuffer_destroy(&sb);
	return 0;
}
