/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* A library for LD_PRELOAD: every interface claims to have the driver that FAKE_DRIVER names. */
#include <linux/ethtool.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <unistd.h>

int ioctl(int fd, unsigned long request, ...)
{
	const char *driver = getenv("FAKE_DRIVER");
	va_list ap;

	va_start(ap, request);
	struct ifreq *r = va_arg(ap, struct ifreq *);

	va_end(ap);
	int rc = (int)syscall(SYS_ioctl, fd, request, r);
	struct ethtool_drvinfo *info = request == SIOCETHTOOL ? (void *)r->ifr_data : NULL;

	if (rc == 0 && driver && info && info->cmd == ETHTOOL_GDRVINFO)
		snprintf(info->driver, sizeof(info->driver), "%s", driver);
	return rc;
}
