/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/discovery/parse.h - parses a server's JSON within a limit on memory. Pure. */
#ifndef CMD_DISCOVERY_PARSE_H
#define CMD_DISCOVERY_PARSE_H

#include <jansson.h>

#include "gossip/base/err.h"

/* Returns a new reference, in which all numbers are reals. NULL: e has -EMSGSIZE or -EBADMSG.
 * It changes the text in place: an escaped NUL becomes another control character, so that one label cannot make the whole document
 * unreadable. */
json_t *discovery_parse(char *text, size_t len, size_t parsed_max, struct err *e);

#endif
