/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/host/sysctl.c - numeric settings of one interface under /proc/sys/net. */
#include "edge/forwarder/host/host.h"

#include <errno.h>
#include <limits.h>
#include <unistd.h>

#include "edge/os/sysctl.h"
#include "gossip/os/file.h"

int keeper_sysctl_get(const char *dir, const char *ifname, const char *key)
{
	char path[128];
	FILE *f;
	int value;

	snprintf(path, sizeof(path), "/proc/sys/net/%s/%s/%s", dir, ifname, key);
	f = fopen(path, "re");
	if (!f)
		return -errno;
	if (fscanf(f, "%d", &value) != 1)
		value = -EINVAL;
	fclose(f);
	return value;
}

int keeper_sysctl_set(const char *dir, const char *ifname, const char *key, int value)
{
	char name[128], text[16];

	snprintf(name, sizeof(name), "%s/%s/%s", dir, ifname, key);
	snprintf(text, sizeof(text), "%d", value);
	return sysctl_net_set(name, text);
}

/* An empty file beside edgefwd's socket records each raised setting. Both end with a reboot. */
const char *keeper_marker(const struct keeper *k, const char *dir, const char *ifname,
			  const char *key, char path[PATH_MAX])
{
	snprintf(path, PATH_MAX, "%s.%.4s-%u-%s", k->cfg.socket_path, dir, if_nametoindex(ifname),
		 key);
	return path;
}

int keeper_sysctl_raise(const struct keeper *k, const char *dir, const char *ifname,
			const char *key, int value)
{
	char path[PATH_MAX];

	if (keeper_sysctl_get(dir, ifname, key) != 0)
		return 0;
	/* Forwarding needs the setting even if it cannot be recorded. */
	(void)file_create(keeper_marker(k, dir, ifname, key, path), "", 0,
			  (struct file_options){.flags = FILE_CACHE});
	return keeper_sysctl_set(dir, ifname, key, value);
}

int keeper_sysctl_restore(const struct keeper *k, const char *dir, const char *ifname,
			  const char *key, int value)
{
	char path[PATH_MAX];

	if (unlink(keeper_marker(k, dir, ifname, key, path)) ||
	    keeper_sysctl_get(dir, ifname, key) != value ||
	    keeper_sysctl_get(dir, "all", key) == value)
		return 0;
	return keeper_sysctl_set(dir, ifname, key, 0);
}
