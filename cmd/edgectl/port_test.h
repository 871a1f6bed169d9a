/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/edgectl/port_test.h - finds out whether packets pass this machine's firewall, by letting some arrive.
 *
 * A raw socket gets a copy of each packet that has passed the firewall and the reverse path filter. That works for every kind of
 * firewall, and for applications that never answer. A backend behind a bridge must answer instead.
 * Needs     root
 */
#ifndef CMD_EDGECTL_PORT_TEST_H
#define CMD_EDGECTL_PORT_TEST_H

#include <net/if.h>

#include "cmd/config/conf.h"
#include "cmd/edgectl/edgectl.h"

enum port_verdict { PORT_OPEN, PORT_BLOCKED, PORT_CLOSED, PORT_UNTESTED };
struct port_result {
	const char *backend; /* NULL: a port of the mesh */
	const char *proto;   /* "tcp" or "udp" */
	uint16_t port;
	struct ip_port_range range; /* of a backend: the ports that this one stands for */
	bool is_guest;		    /* the backend is behind a bridge */
	enum port_verdict verdict;
	const char *why;	  /* of PORT_UNTESTED */
	struct ip_addr addr;	  /* the packets' destination */
	char interface[IFNAMSIZ]; /* where they arrive; "" = unknown */
	bool is_gossip;
	struct ip_addr elsewhere; /* of PORT_CLOSED: another address that has the port, or zero */
	bool is_served;		  /* a guest has answered, or a NAT rule passes the packets on */
};
typedef void (*port_result_cb)(const struct port_result *r, void *arg);

/* The packets arrive on the mesh device, from `peer`. NULL: this node knows no other node. */
void port_test_gossip(const struct conf *conf, const struct ip_addr *peer, port_result_cb cb,
		      void *arg);
/* The packets come from a stranger. With port 0, the verdict is PORT_UNTESTED. */
struct port_result port_test_wireguard(const struct ip_addr *endpoint, uint16_t port);
/* edged delivers the packets to each of its backends as it would a client's. Errors as ectl_call(). */
int port_test_backends(struct ctl_client *c, port_result_cb cb, void *arg, struct err *e);
/* These print a warning and a rule if the port is blocked. The test of gossip needs the mesh device. */
void port_test_warn_wireguard(const struct ip_addr *endpoint, uint16_t port);
void port_test_warn_gossip(void);

/* ---- firewall.c */
/* A shell command that opens a blocked port in ufw, firewalld, iptables or nftables. NULL if none of them filters input. */
const char *firewall_rule(const struct port_result *r, char buf[ECTL_TEXT_MAX]);
#define FIREWALL_ADVICE "Allow the port in the firewall; see docs/how-to/firewall.md."
bool firewalld_allows(const struct port_result *r); /* false if firewalld is not running */
bool firewall_has_dnat(void);

#endif
