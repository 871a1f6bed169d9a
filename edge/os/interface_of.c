/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/os/interface_of.h"

#include <errno.h>
#include <ifaddrs.h>
#include <net/if_arp.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

int interface_of_address(const char *setting, const struct ip_addr *addr, char ret_name[IFNAMSIZ],
			 struct err *e)
{
	char text[IP_TEXT_MAX];
	struct ifaddrs *all;
	bool is_found = false;

	if (getifaddrs(&all))
		return err_set(e, -errno, "cannot read this machine's addresses: %s",
			       strerror(errno));
	for (const struct ifaddrs *i = all; i && !is_found; i = i->ifa_next) {
		struct ip_addr own = ip_from_sockaddr(i->ifa_addr);

		is_found = ip_equal(&own, addr);
		if (is_found) /* the name may be a label, such as eth0:1 */
			snprintf(ret_name, IFNAMSIZ, "%.*s", (int)strcspn(i->ifa_name, ":"),
				 i->ifa_name);
	}
	freeifaddrs(all);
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
