/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/model/share.h - addresses that a machine shares with services. Pure.
 *
 * A service does not list the shared addresses. It has a placeholder among its VIPs, `shared` for IPv4 and `shared6` for IPv6, and
 * each edge publishes its own addresses in its node record (docs/adr/0026). The placeholders are the dummy addresses of RFC 7600
 * and RFC 9780, so a release that does not know them serves a VIP that no host has.
 */
#ifndef EDGE_MODEL_SHARE_H
#define EDGE_MODEL_SHARE_H

#include <netinet/in.h>

#include "bpf/abi/dp_abi.h"
#include "edge/model/model.h"

/* A node that shares an address has at most so many lines of vip_prefix. More might not fit its record. */
#define MODEL_SHARE_PREFIXES_MAX 4

/* Flags in the protocol of an entry of model_share.port. */
#define MODEL_PORT_FIRM                                                                            \
	0x80u /* host_ports=take does not apply: it was set before this node shared its address */
#define MODEL_PORT_PROTO 0x7fu
/* As the first entry: the node cannot list all of its listening ports. */
#define MODEL_PORTS_UNKNOWN ((struct model_host_port){IPPROTO_TCP, 0})
bool model_share_is_incomplete(const struct model_share *sh);

/* Inline, because edgefwd needs them and must link no decoder of records. */
static const struct ip_addr model_placeholder[2] = {{{DP_PLACEHOLDER4}}, {{DP_PLACEHOLDER6}}};

/* The placeholder of this address's family. */
static inline const struct ip_addr *model_share_placeholder(const struct ip_addr *addr)
{
	return &model_placeholder[!ip_is_v4(addr)];
}

static inline bool model_is_placeholder(const struct ip_addr *vip)
{
	return ip_equal(vip, model_share_placeholder(vip));
}

bool model_service_is_shared(const struct model_service *s);
/* Is the placeholder the service's only VIP of this family (4 or 6)? */
bool model_service_is_only_shared(const struct model_service *s, uint8_t family);

/* A VIP as operators write it: an address, "shared" or "shared6". -EINVAL. */
int model_vip_parse(const char *text, struct ip_addr *ret_vip);
const char *model_vip_text(const struct ip_addr *vip, char buf[IP_TEXT_MAX]);

bool model_service_uses_edge(const struct model_service *s, const char *node);
/* Adds a node to the service's edges; "all" lifts the limit. -EINVAL: a bad name, or too many. */
int model_service_add_edge(struct model_service *s, const char *node);
/* The node's shared address that this placeholder of the service stands for, or NULL. */
const struct ip_addr *model_share_addr(const struct model_node *n, const struct model_service *s,
				       const struct ip_addr *vip);
bool model_service_has_port(const struct model_service *s, struct model_host_port port);
/* Counts the service's ports in a range. An `l4_proto` of 0 counts those of both protocols. */
size_t model_service_count_ports(const struct model_service *s, uint8_t l4_proto,
				 struct ip_port_range r);
int model_host_port_cmp(const void *a,
			const void *b); /* for qsort() and bsearch(); ignores flags */
const char *model_proto_text(uint8_t l4_proto);
const char *model_port_text(const struct model_port *p, char buf[24]);

/* The lowest port within `ports` that the host keeps from the service, or 0. */
uint16_t model_share_first_kept(const struct model_share *sh, const struct model_service *s,
				const struct model_port *ports);

#endif
