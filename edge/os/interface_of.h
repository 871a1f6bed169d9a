/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/os/interface_of.h - finds the interface of this machine that has an address. */
#ifndef EDGE_OS_INTERFACE_OF_H
#define EDGE_OS_INTERFACE_OF_H

#include <net/if.h>

#include "edge/base/ip.h"
#include "gossip/base/err.h"

/* `setting` names the option that gave the address, and begins the error's sentence. -EADDRNOTAVAIL: no interface has it. */
int interface_of_address(const char *setting, const struct ip_addr *addr, char ret_name[IFNAMSIZ],
			 struct err *e);

#endif
