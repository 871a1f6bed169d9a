/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/os/interface_of.h - finds and queries the interfaces of this machine. */
#ifndef EDGE_OS_INTERFACE_OF_H
#define EDGE_OS_INTERFACE_OF_H

#include <net/if.h>

#include "edge/base/ip.h"
#include "gossip/base/err.h"

/* `setting` names the option that gave the address, and begins the error's sentence. -EADDRNOTAVAIL: no interface has it. */
int interface_of_address(const char *setting, const struct ip_addr *addr, char ret_name[IFNAMSIZ],
			 struct err *e);
/* Sends a request of netdevice(7). Fills in r->ifr_name. 0 | negative errno */
int interface_ioctl(const char *name, unsigned long request, struct ifreq *r);
/* ARPHRD_*; ARPHRD_VOID if there is no such interface. */
uint16_t interface_type(const char *name);
/* Do packets on an interface of this ARPHRD_* type begin with their IP header? */
bool interface_is_bare_ip(uint16_t type);

#endif
