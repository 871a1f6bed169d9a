/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/rpc/json.h - results of the control socket as JSON. PURE.
 *
 * Text that is not UTF-8 becomes ASCII with question marks, bytes become hex, what is no number becomes null.
 */
#ifndef CMD_RPC_JSON_H
#define CMD_RPC_JSON_H

#include <jansson.h>
#include <msgpack.h>

json_t *ctl_to_json(const msgpack_object *o); /* new reference, NULL = out of memory */
json_t *
ctl_text_json(const char *text); /* likewise, for json_pack()'s "o": its "s" takes UTF-8 alone */
/* Returns "" if the key is missing or has another type. */
const char *ctl_text_of(const json_t *object, const char *key);

#endif
