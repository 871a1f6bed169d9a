/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/model/ports.h - which backend port serves which port of a service. Pure.
 *
 * A portless backend gets each port as its labels or its service map it, and otherwise unchanged. The port of any other backend
 * stands for the lowest port of its sub-range or service, and the other ports keep their distance.
 */
#ifndef EDGE_MODEL_PORTS_H
#define EDGE_MODEL_PORTS_H

#include "edge/model/model.h"

struct model_ports {
	struct model_port port[MODEL_PORTS_MAX]; /* TCP first, then ascending; `to` is never 0 */
	size_t count;
	bool has_overflow; /* a range is left out, because it would end above 65535 or is `lacking` */
	struct model_port lacking; /* a port without a node port; zero = none */
};
/* The service's ports that the backend takes, each with its backend port. */
struct model_ports model_backend_ports(const struct model_backend *b,
				       const struct model_service *s);
/* The backend is the node ports of a Kubernetes Service. No other port of its host may be reached. */
static inline bool model_is_node_port(const struct model_port_map *m)
{
	return m->pair[0].l4_proto;
}
struct ip_port_range model_port_target(const struct model_port *p); /* the backend's side */

struct model_port_move {
	uint8_t l4_proto;
	uint16_t port, before, after; /* port 0: nothing moves */
};
/* The first service port that both lists have, but with different backend ports. */
struct model_port_move model_ports_compare(const struct model_ports *before,
					   const struct model_ports *after);

/* Any node can change a service's ports, so a proxied backend lists the ports of its target that may be reached. The service's mapping
 * selects among them. If it selects none, the first one stands for the service's lowest port. */
struct model_target {
	struct ip_addr addr;
	uint16_t port[MODEL_PORTS_MAX]; /* in the order of model_backend_ports(); 0 = not listed */
};
struct model_target model_proxy_target(const struct model_backend *b,
				       const struct model_service *s);
/* The service's ports that the backend relays, each with the target's port. The list is empty if the backend is not proxied. */
struct model_ports model_proxy_ports(const struct model_backend *b, const struct model_service *s,
				     struct ip_addr *ret_target);
const char *model_proxy_note(bool has_proxy_protocol); /* for the operator who adds one */
/* Checks the text, and copies it to b->proxy. -EINVAL. */
int model_proxy_set(struct model_backend *b, const char *text, struct err *e);

uint8_t model_check_proto(const struct model_check *c); /* 0: it uses no port */
/* The port of the backend's health check. s is NULL if the service is unknown. */
uint16_t model_check_port(const struct model_backend *b, const struct model_service *s);

/* "tcp/80", or "tcp/80:8080" if the backend port differs. */
const char *model_mapping_text(const struct model_port *p, char buf[24]);
/* "ADDR:PORT", or "ADDR" for a portless backend. Writes addr, port and is_portless. -EINVAL. */
int model_backend_addr_parse(const char *text, struct model_backend *b);
/* The reverse; port 0 is left out. */
const char *model_backend_addr_text(const struct ip_addr *addr, uint16_t port,
				    char buf[IP_TEXT_MAX]);
/* -EINVAL unless the service has a VIP and ports for the backend, and the relay's target has a port for each of them. */
int model_backend_fits(const struct model_backend *b, const struct model_service *s, struct err *e);

#endif
