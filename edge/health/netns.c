/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/health/netns.h"

#include <dirent.h>
#include <linux/net_namespace.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define LIST_LINES_MAX 4096 /* a namespace with more routes than that is not read to the end */

static int on_nsid(const struct nlmsghdr *nlh, void *arg)
{
	struct netlink_attrs a = netlink_attrs(nlh, sizeof(struct rtgenmsg));
	const int32_t *nsid = netlink_payload(a.of[NETNSA_NSID], sizeof(*nsid));

	if (nsid)
		*(int32_t *)arg = *nsid;
	return MNL_CB_OK;
}

int32_t netns_id_of(struct mnl_socket *nl, pid_t pid)
{
	struct rtgenmsg head = {0};
	struct nlmsghdr *nlh = NETLINK_REQUEST(RTM_GETNSID, 0, &head);
	int32_t nsid = -1;

	mnl_attr_put_u32(nlh, NETNSA_PID, (uint32_t)pid);
	return netlink_ask(nl, nlh, on_nsid, &nsid) ? -1 : nsid;
}

bool netns_each_process(struct mnl_socket *nl, void (*cb)(pid_t pid, int32_t nsid, void *arg),
			void *arg)
{
	DIR *proc = opendir("/proc");
	const struct dirent *entry;

	if (!proc)
		return false;
	while ((entry = readdir(proc))) {
		pid_t pid = (pid_t)strtol(entry->d_name, NULL, 10);
		int32_t nsid = pid > 0 ? netns_id_of(nl, pid) : -1;

		if (nsid >= 0)
			cb(pid, nsid, arg);
	}
	closedir(proc);
	return true;
}

/* A line of if_inet6 begins with the address in hexadecimal. */
static bool read_if_inet6(const char *line, struct ip_addr *addr)
{
	if (strspn(line, "0123456789abcdef") != 2 * sizeof(addr->b))
		return false;
	for (size_t i = 0; i < sizeof(addr->b); i++)
		addr->b[i] = (uint8_t)strtoul((char[]){line[2 * i], line[2 * i + 1], 0}, NULL, 16);
	return true;
}

/* In fib_trie, the line "|-- ADDRESS" is followed by that address's routes, so addr is kept between calls. */
static bool read_fib_trie(char *line, struct ip_addr *addr)
{
	const char *leaf = strstr(line, "-- ");

	line[strcspn(line, "\n")] = 0;
	if (leaf && ip_parse(leaf + 3, addr))
		*addr = (struct ip_addr){0};
	return strstr(line, "/32 host LOCAL");
}

bool netns_each_address(pid_t pid, bool is_v4, void (*cb)(const struct ip_addr *addr, void *arg),
			void *arg)
{
	struct ip_addr addr = {0};
	char path[48], line[128];
	bool is_whole;
	FILE *f;

	snprintf(path, sizeof(path), "/proc/%d/net/%s", pid, is_v4 ? "fib_trie" : "if_inet6");
	f = fopen(path, "re");
	if (!f)
		return false;
	for (int i = 0; i < LIST_LINES_MAX && fgets(line, sizeof(line), f); i++)
		if (is_v4 ? read_fib_trie(line, &addr) : read_if_inet6(line, &addr))
			cb(&addr, arg);
	is_whole = feof(f);
	(void)fclose(f); /* it was only read */
	return is_whole;
}
