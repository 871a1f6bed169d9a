/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/edgectl/frame.h - a packet in the result of capture.read. */
#ifndef CMD_EDGECTL_FRAME_H
#define CMD_EDGECTL_FRAME_H

#include "cmd/edgectl/edgectl.h"

struct ectl_frame {
	uint64_t unix_ns;
	uint32_t hook, reason, action, ifindex, frame_bytes;
	bool is_raw_ip;
	const uint8_t *data; /* points into the result */
	uint32_t bytes;
};
/* False: the item is malformed. */
bool ectl_frame_read(const msgpack_object *o, struct ectl_frame *ret);

#endif
