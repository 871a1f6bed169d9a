/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Requests on edgefwd's socket. The input is one packet, followed by the output of `wg show DEVICE dump`. A request that is accepted
 * must be safe to log, and must not allow a peer an address that the machine needs. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "edge/forwarder/wireguard/wireguard.h"
#include "edge/ipc/request.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct underlay make_underlay(void)
{
	struct underlay u = {0};
	struct ip_addr gateway, own;

	if (ip_parse("192.0.2.1", &gateway) || ip_parse("192.0.2.2", &own) ||
	    underlay_add(&u, &gateway, 128, UNDERLAY_GATEWAY) ||
	    underlay_add(&u, &own, 128, UNDERLAY_OWN) || underlay_add(&u, &own, 120, UNDERLAY_LAN))
		abort();
	underlay_finish(&u);
	return u;
}

static void check_set(const struct keeper_wg_facts *facts, const struct fwd_msg *msg,
		      const struct keeper_wg_args *args)
{
	struct ip_addr addr[KEEPER_WG_ADDRS_MAX];
	size_t count = keeper_wg_addrs(msg, addr);
	char text[IP_TEXT_MAX];

	if (!args->argv[0])
		abort();
	for (size_t i = 0; i < count; i++) {
		unsigned int uses = underlay_uses(&facts->underlay, &addr[i]);

		if (!ip_is_unicast(&addr[i]) || (uses && (i || uses != UNDERLAY_LAN)) ||
		    !strstr(args->allowed, ip_text(&addr[i], text)))
			abort();
	}
}

static void check_peer(const struct fwd_msg *msg, const char *shown)
{
	struct keeper_wg_facts facts = {"wg0", shown, make_underlay(), 1000};
	struct keeper_wg_args args;
	struct err e = {0};
	size_t count = 0;
	int rc = keeper_wg_args(&facts, msg, &args, &e);

	while (args.argv[count])
		if (++count == KEEPER_WG_ARGS_MAX)
			abort();
	if (rc && (count || !e.text[0]))
		abort();
	if (!rc && msg->verb != FWD_WG_DEL)
		check_set(&facts, msg, &args);
	underlay_done(&facts.underlay);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	size_t len = size < sizeof(struct fwd_msg) ? size : sizeof(struct fwd_msg);
	struct fwd_msg msg;
	char *shown;

	if (fwd_request_read(data, len, &msg))
		return 0;
	if (msg.data_bytes > sizeof(msg.data) || !memchr(msg.text, 0, sizeof(msg.text)))
		abort();
	for (const char *c = msg.text; *c; c++)
		if (*c < ' ' || *c > '~' || *c == '"')
			abort();
	if (msg.kind != FWD_WGPEER)
		return 0;
	shown = calloc(1, size - len + 1);
	if (!shown)
		abort();
	memcpy(shown, data + len, size - len);
	check_peer(&msg, shown);
	free(shown);
	return 0;
}
