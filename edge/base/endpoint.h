/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/base/endpoint.h - a WireGuard endpoint, given by address or by DNS name. Pure. */
#ifndef EDGE_BASE_ENDPOINT_H
#define EDGE_BASE_ENDPOINT_H

#include "edge/base/ip.h"

#define ENDPOINT_NAME_MAX 96 /* with the NUL */
#define ENDPOINT_TEXT_MAX (ENDPOINT_NAME_MAX + 6)

struct endpoint {
	struct ip_addr addr;	      /* zero until a name is resolved */
	uint16_t port;		      /* 0 = there is no endpoint */
	char name[ENDPOINT_NAME_MAX]; /* "" = none */
};

/* A name needs a dot, and its last label starts with a letter, so that a mistyped address or keyword is no name. */
bool endpoint_is_name(const char *text);
/* Reads HOST:PORT, or HOST alone if default_port is not 0. Returns 0 or -EINVAL.
 * The final dot of an absolute name is dropped, because older releases refuse it in records and tokens. */
int endpoint_parse(const char *text, uint16_t default_port, struct endpoint *ret_endpoint);
/* Prints the name, or the address if the name is empty. */
const char *endpoint_text(const char *name, const struct ip_addr *addr, uint16_t port,
			  char buf[ENDPOINT_TEXT_MAX]);

#endif
