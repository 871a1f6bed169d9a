/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* tests/lib/wire_default.h - reads and begins gossip messages of WIRE_VERSION. */
#ifndef TESTS_LIB_WIRE_DEFAULT_H
#define TESTS_LIB_WIRE_DEFAULT_H

#include "gossip/core/wire/wire.h"

static inline int wire_decode(const uint8_t *buf, size_t len, struct wire_msg *ret_msg)
{
	return wire_decode_as(buf, len, (struct version_range){WIRE_VERSION, WIRE_VERSION},
			      ret_msg);
}

static inline void wire_begin(struct wire_out *o, uint8_t *buf, size_t cap, enum wire_type type)
{
	wire_begin_as(o, buf, cap, type, WIRE_VERSION);
}

#endif
