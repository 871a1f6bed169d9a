/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/os/interface_of.h"

#include <errno.h>
#include <net/if_arp.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "edge/os/snapshot.h"

int interface_of_address(const char *setting, const struct ip_addr *addr, char ret_name[IFNAMSIZ],
			 struct err *e)
{
	char text[IP_TEXT_MAX];
	struct snapshot s = {};
	int rc = SNAPSHOT_READ(NULL, &s, .links = true, .addrs = true);
	const struct nl_link *link = snapshot_holder(&s, addr);
	bool is_found = link;

	if (rc)
		return err_set(e, rc, "cannot read this machine's addresses: %s", strerror(-rc));
	if (is_found)
		memcpy(ret_name, link->name, IFNAMSIZ);
	snapshot_done(&s);
	if (is_found)
		return 0;
	return err_set(e, -EADDRNOTAVAIL,
		       "%s: this machine does not have the address %s; behind a provider's NAT, "
		       "share the private address that 'ip address' shows",
		       setting, ip_text(addr, text));
}

int interface_ioctl(const char *name, unsigned long request, struct ifreq *r)
{
	int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0), rc;

	if (fd < 0)
		return -errno;
	snprintf(r->ifr_name, sizeof(r->ifr_name), "%s", name);
	rc = ioctl(fd, request, r) ? -errno : 0;
	close(fd);
	return rc;
}

uint16_t interface_type(const char *name)
{
	struct ifreq r = {0};

	return interface_ioctl(name, SIOCGIFHWADDR, &r) ? ARPHRD_VOID : r.ifr_hwaddr.sa_family;
}

bool interface_is_bare_ip(uint16_t type)
{
	return type == ARPHRD_NONE || type == ARPHRD_PPP || type == ARPHRD_RAWIP ||
	       type == ARPHRD_TUNNEL || type == ARPHRD_TUNNEL6 || type == ARPHRD_SIT;
}
