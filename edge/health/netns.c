/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/health/netns.h"

#include <dirent.h>
#include <linux/net_namespace.h>
#include <net/route.h>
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

/* Passes each line of /proc/PID/net/NAME to cb. False: the file was not read to its end. */
static bool each_line(pid_t pid, const char *name, void (*cb)(char *line, void *arg), void *arg)
{
	char path[48], line[256];
	bool is_whole;
	FILE *f;

	snprintf(path, sizeof(path), "/proc/%d/net/%s", pid, name);
	f = fopen(path, "re");
	if (!f)
		return false;
	for (int i = 0; i < LIST_LINES_MAX && fgets(line, sizeof(line), f); i++)
		cb(line, arg);
	is_whole = feof(f);
	(void)fclose(f); /* it was only read */
	return is_whole;
}

/* ---- addresses */

struct address_reader {
	struct ip_addr addr;
	void (*cb)(const struct ip_addr *addr, void *arg);
	void *arg;
};

/* A line of if_inet6 begins with the address in hexadecimal. */
static void on_if_inet6(char *line, void *arg)
{
	struct address_reader *r = arg;

	if (strspn(line, "0123456789abcdef") != 2 * sizeof(r->addr.b))
		return;
	for (size_t i = 0; i < sizeof(r->addr.b); i++)
		r->addr.b[i] =
			(uint8_t)strtoul((char[]){line[2 * i], line[2 * i + 1], 0}, NULL, 16);
	r->cb(&r->addr, r->arg);
}

/* In fib_trie, the line "|-- ADDRESS" is followed by that address's routes. */
static void on_fib_trie(char *line, void *arg)
{
	const char *leaf = strstr(line, "-- ");
	struct address_reader *r = arg;

	line[strcspn(line, "\n")] = 0;
	if (leaf && ip_parse(leaf + 3, &r->addr))
		return; /* an inner node, such as "+-- 10.0.0.0/8 2 0 2" */
	if (strstr(line, "/32 host LOCAL"))
		r->cb(&r->addr, r->arg);
}

bool netns_each_address(pid_t pid, bool is_v4, void (*cb)(const struct ip_addr *addr, void *arg),
			void *arg)
{
	struct address_reader r = {.cb = cb, .arg = arg};

	return is_v4 ? each_line(pid, "fib_trie", on_fib_trie, &r)
		     : each_line(pid, "if_inet6", on_if_inet6, &r);
}

/* ---- routes */

#define COLUMNS_MAX 10

/* Where a file of /proc has what is needed, counted from 0. */
struct route_format {
	const char *file;
	size_t device, prefix, metric, flags; /* prefix: the mask or its length, in hexadecimal */
	int metric_base;
	const char *index_file; /* lists devices with their indexes */
	size_t index_device, index;
	int index_base;
};
static const struct route_format format4 = {
	.file = "route",
	.device = 0,
	.prefix = 7,
	.metric = 6,
	.flags = 3,
	.metric_base = 10,
	.index_file = "igmp",
	.index_device = 1,
	.index = 0,
	.index_base = 10,
};
static const struct route_format format6 = {
	.file = "ipv6_route",
	.device = 9,
	.prefix = 1,
	.metric = 5,
	.flags = 8,
	.metric_base = 16,
	.index_file = "if_inet6",
	.index_device = 5,
	.index = 1,
	.index_base = 16,
};

struct route_reader {
	const struct route_format *format;
	struct netns_routes routes;
	unsigned long best_metric;
};

/* Missing columns are empty. */
static void split(char *line, const char *column[COLUMNS_MAX])
{
	char *rest = NULL;

	for (size_t i = 0; i < COLUMNS_MAX; i++) {
		column[i] = strtok_r(i ? NULL : line, " \t\n:", &rest);
		if (!column[i])
			column[i] = "";
	}
}

static void on_route(char *line, void *arg)
{
	struct route_reader *r = arg;
	const struct route_format *f = r->format;
	const char *column[COLUMNS_MAX];
	unsigned long flags, metric;
	char *end;

	split(line, column);
	flags = strtoul(column[f->flags], &end, 16);
	metric = strtoul(column[f->metric], NULL, f->metric_base);
	if (*end || !(flags & RTF_UP) || (flags & RTF_REJECT)) /* *end: the heading */
		return;
	r->routes.has_gateway |= (flags & RTF_GATEWAY) != 0;
	if (strtoul(column[f->prefix], NULL, 16) ||
	    (r->routes.default_device[0] && metric >= r->best_metric))
		return;
	r->best_metric = metric;
	snprintf(r->routes.default_device, IF_NAMESIZE, "%s", column[f->device]);
}

static void on_device(char *line, void *arg)
{
	struct route_reader *r = arg;
	const struct route_format *f = r->format;
	const char *column[COLUMNS_MAX];

	split(line, column);
	if (!strcmp(column[f->index_device], r->routes.default_device))
		r->routes.default_ifindex =
			(uint32_t)strtoul(column[f->index], NULL, f->index_base);
}

bool netns_read_routes(pid_t pid, bool is_v4, struct netns_routes *ret_routes)
{
	struct route_reader r = {.format = is_v4 ? &format4 : &format6};

	if (!each_line(pid, r.format->file, on_route, &r))
		return false;
	if (r.routes.default_device[0]) /* without the file, the index is not known */
		(void)each_line(pid, r.format->index_file, on_device, &r);
	*ret_routes = r.routes;
	return true;
}
