/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/edgectl/publish.h - what the files of `edgectl publish` share. */
#ifndef CMD_EDGECTL_PUBLISH_H
#define CMD_EDGECTL_PUBLISH_H

#include "cmd/edgectl/edgectl.h"

struct publish_options {
	const char *address, *unit, *proxy;
	bool allows_closed;
	struct ip_addr target; /* of `proxy` */
};

struct publication {
	const struct ectl_line *line;
	struct ctl_client *client;
	struct ctl_args args;
	struct model_service
		service; /* the ports of the command line, and the VIPs that the service will have */
	struct model_service whole; /* only its ports: all that the service will have */
	bool is_new;
	struct ip_addr addr[2]; /* of the IPv4 and the IPv6 backend; zero = none */
	bool is_main[2];
	char proxy[2][ECTL_TEXT_MAX]; /* their targets; "" = not proxied */
	char self[ECTL_TEXT_MAX];
};

/* Fills in the address and the target of the backend for IPv4 (f = 0) or IPv6 (f = 1). */
int publish_choose_address(struct publication *p, size_t f, struct err *e);

#endif
