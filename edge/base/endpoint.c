/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/base/endpoint.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"

bool endpoint_is_name(const char *text)
{
	size_t len = strspn(text, LETTERS "0123456789-.");
	const char *dot = strrchr(text, '.');

	return !text[len] && len < ENDPOINT_NAME_MAX && dot && strspn(dot + 1, LETTERS) &&
	       !strspn(text, "-.") && !strstr(text, "..");
}

int endpoint_parse(const char *text, uint16_t default_port, struct endpoint *ret_endpoint)
{
	struct endpoint p = {.port = default_port};
	size_t len = strcspn(text, ":");

	if (ip_parse_addr_port(text, &p.addr, &p.port) && ip_parse(text, &p.addr)) {
		if (text[len] && ip_parse_port(text + len + 1, &p.port))
			return -EINVAL;
		if (len && text[len - 1] == '.')
			len--;
		if (len >= sizeof(p.name))
			return -EINVAL;
		memcpy(p.name, text, len);
	}
	if (!p.port || ip_is_multicast(&p.addr) ||
	    (ip_is_zero(&p.addr) && !endpoint_is_name(p.name)))
		return -EINVAL;
	*ret_endpoint = p;
	return 0;
}

const char *endpoint_text(const char *name, const struct ip_addr *addr, uint16_t port,
			  char buf[ENDPOINT_TEXT_MAX])
{
	if (!name[0])
		return ip_port_text(addr, port, buf);
	snprintf(buf, ENDPOINT_TEXT_MAX, "%s:%u", name, port);
	return buf;
}
