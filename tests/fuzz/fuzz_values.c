/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Values as operators type them: addresses, prefixes, ports, QUIC ids and durations. Each must survive being printed and parsed. */
#include <stdlib.h>
#include <string.h>

#include "cmd/rpc/args.h"
#include "edge/base/duration.h"
#include "edge/route/quic_id.h"
#include "edge/model/share.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_addresses(const char *text)
{
	struct ip_prefix prefix[2];
	struct ip_addr addr[2];
	char buf[IP_TEXT_MAX];
	uint16_t port[2];

	if (!ip_parse(text, &addr[0]) &&
	    (ip_parse(ip_text(&addr[0], buf), &addr[1]) || !ip_equal(&addr[0], &addr[1])))
		abort();
	if (!ip_parse_addr_port(text, &addr[0], &port[0]) &&
	    (ip_parse_addr_port(ip_port_text(&addr[0], port[0], buf), &addr[1], &port[1]) ||
	     !ip_equal(&addr[0], &addr[1]) || port[0] != port[1]))
		abort();
	if (!ip_parse_prefix(text, &prefix[0]) &&
	    (ip_parse_prefix(ip_prefix_text(&prefix[0], buf), &prefix[1]) ||
	     memcmp(&prefix[0], &prefix[1], sizeof(prefix[0])) != 0))
		abort();
}

static void try_numbers(const char *text)
{
	struct model_port port[2];
	uint64_t ms[2];
	uint32_t id[2];
	char buf[64];

	if (!ctl_port_parse(text, &port[0]) &&
	    (ctl_port_parse(model_port_text(&port[0], buf), &port[1]) ||
	     port[0].l4_proto != port[1].l4_proto || port[0].ports.lo != port[1].ports.lo ||
	     port[0].ports.hi != port[1].ports.hi))
		abort();
	if (!quic_id_parse(text, &id[0]) &&
	    (quic_id_parse(quic_id_text(id[0], buf), &id[1]) || id[0] != id[1]))
		abort();
	if (!duration_parse_ms(text, UINT32_MAX, &ms[0]) &&
	    (duration_parse_ms(duration_text(ms[0], buf), UINT32_MAX, &ms[1]) || ms[0] != ms[1]))
		abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *text = strndup((const char *)data, size);

	if (!text)
		abort();
	try_addresses(text);
	try_numbers(text);
	free(text);
	return 0;
}
