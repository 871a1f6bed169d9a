/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/host/sysctl.c - numeric settings of one interface under /proc/sys/net. */
#include "edge/forwarder/host/host.h"

#include <errno.h>

static FILE *open_setting(const char *dir, const char *ifname, const char *key, const char *mode)
{
	char path[128];

	snprintf(path, sizeof(path), "/proc/sys/net/%s/%s/%s", dir, ifname, key);
	return fopen(path, mode);
}

int keeper_sysctl_get(const char *dir, const char *ifname, const char *key)
{
	FILE *f = open_setting(dir, ifname, key, "re");
	int value;

	if (!f)
		return -errno;
	if (fscanf(f, "%d", &value) != 1)
		value = -EINVAL;
	fclose(f);
	return value;
}

int keeper_sysctl_set(const char *dir, const char *ifname, const char *key, int value)
{
	FILE *f = open_setting(dir, ifname, key, "we");

	if (!f)
		return -errno;
	bool is_bad = fprintf(f, "%d", value) < 0;

	return fclose(f) != 0 || is_bad ? -errno : 0;
}
