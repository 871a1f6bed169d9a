/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/health/netns.h"

#include <ctype.h>
#include <dirent.h>
#include <linux/net_namespace.h>
#include <net/route.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define LIST_LINES_MAX 4096 /* a namespace with more routes than that is not read to the end */
#define SOCKETS_MAX 1024    /* the kernel needs about a millisecond to print these */
#define LINE_BYTES 8192	    /* the heading of TcpExt has over 2,000 */
#define COLUMNS_MAX 18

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

static FILE *open_list(pid_t pid, const char *name)
{
	char path[48];

	if (pid)
		snprintf(path, sizeof(path), "/proc/%d/net/%s", pid, name);
	else
		snprintf(path, sizeof(path), "/proc/self/net/%s", name);
	return fopen(path, "re");
}

/* Passes each line of /proc/PID/net/NAME to cb. False: the file was not read to its end. */
static bool each_line(pid_t pid, const char *name, void (*cb)(char *line, void *arg), void *arg)
{
	FILE *f = open_list(pid, name);
	char line[LINE_BYTES];
	bool is_whole;

	if (!f)
		return false;
	for (int i = 0; i < LIST_LINES_MAX && fgets(line, sizeof(line), f); i++)
		cb(line, arg);
	is_whole = feof(f);
	(void)fclose(f); /* it was only read */
	return is_whole;
}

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

/* /proc prints an address as one or four hexadecimal words. is_raw: it has not converted them from network order. */
static struct ip_addr parse_address(const char *text, bool is_raw)
{
	size_t count = strspn(text, "0123456789abcdefABCDEF") / 8;
	uint32_t word[4] = {0};

	for (size_t i = 0; i < count && i < 4; i++) {
		char digits[9] = "";

		memcpy(digits, text + 8 * i, 8);
		word[i] = (uint32_t)strtoul(digits, NULL, 16);
		if (!is_raw)
			word[i] = htonl(word[i]);
	}
	return ip_from_bytes(count == 1 ? AF_INET : AF_INET6, word);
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

	r->addr = parse_address(line, false);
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

/* Where a file of /proc has what is needed, counted from 0. */
struct route_format {
	const char *file;
	size_t device, dst, prefix, metric,
		flags; /* prefix: the mask or its length, in hexadecimal */
	int metric_base;
	const char *index_file; /* lists devices with their indexes */
	size_t index_device, index;
	int index_base;
};
static const struct route_format format4 = {
	.file = "route",
	.device = 0,
	.dst = 1,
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
	.dst = 0,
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
	struct ip_prefix to;
	int best_bits;
	unsigned long best_metric;
};

static void on_route(char *line, void *arg)
{
	struct route_reader *r = arg;
	const struct route_format *f = r->format;
	const char *column[COLUMNS_MAX];
	unsigned long flags, metric, prefix;
	bool is_v4 = f == &format4, is_usable;
	struct ip_prefix dst;
	char *end;

	split(line, column);
	flags = strtoul(column[f->flags], &end, 16);
	if (*end) /* the heading */
		return;
	metric = strtoul(column[f->metric], NULL, f->metric_base);
	prefix = strtoul(column[f->prefix], NULL, 16);
	dst.addr = parse_address(column[f->dst], is_v4);
	dst.bits = is_v4 ? (uint8_t)(96 + __builtin_popcountl(prefix)) : (uint8_t)prefix;
	/* An IPv4 blackhole has no flag of its own, and no device. */
	is_usable = (flags & RTF_UP) && !(flags & RTF_REJECT) && column[f->device][0] != '*';
	r->routes.has_gateway |= is_usable && (flags & RTF_GATEWAY);
	if (dst.bits > r->to.bits || !ip_in_prefix(&r->to.addr, &dst) || dst.bits < r->best_bits ||
	    (dst.bits == r->best_bits && metric >= r->best_metric))
		return;
	r->best_bits = dst.bits;
	r->best_metric = metric;
	snprintf(r->routes.device, IF_NAMESIZE, "%s", is_usable ? column[f->device] : "");
}

static void on_device(char *line, void *arg)
{
	struct route_reader *r = arg;
	const struct route_format *f = r->format;
	const char *column[COLUMNS_MAX];

	split(line, column);
	if (!strcmp(column[f->index_device], r->routes.device))
		r->routes.ifindex = (uint32_t)strtoul(column[f->index], NULL, f->index_base);
}

bool netns_read_routes(pid_t pid, struct ip_prefix to, struct netns_routes *ret_routes)
{
	struct route_reader r = {
		.format = ip_is_v4(&to.addr) ? &format4 : &format6, .to = to, .best_bits = -1};

	if (!each_line(pid, r.format->file, on_route, &r))
		return false;
	if (r.routes.device[0]) /* without the file, the index is not known */
		(void)each_line(pid, r.format->index_file, on_device, &r);
	*ret_routes = r.routes;
	return true;
}

/* ---- sockets */

static struct socket_entry parse_socket(char *line, bool is_tcp)
{
	const char *column[COLUMNS_MAX];

	split(line, column);
	return (struct socket_entry){.name.local = parse_address(column[1], true),
				     .name.local_port = (uint16_t)strtoul(column[2], NULL, 16),
				     .name.remote = parse_address(column[3], true),
				     .name.remote_port = (uint16_t)strtoul(column[4], NULL, 16),
				     .state = (uint8_t)strtoul(column[5], NULL, 16),
				     .queued = (uint32_t)strtoul(column[7], NULL, 16),
				     .uid = (uint32_t)strtoul(column[11], NULL, 10),
				     .drops = is_tcp ? 0 : (uint32_t)strtoul(column[16], NULL, 10)};
}

static void on_sockstat(char *line, void *has_tcp)
{
	const char *column[COLUMNS_MAX];

	split(line, column);
	if (!strncmp(column[0], "TCP", 3))
		*(bool *)has_tcp = strtoul(column[2], NULL, 10) != 0;
}

/* A short read ends the list. stdio would read once more, and the kernel would then walk its table again. */
static bool read_sockets(int fd, bool is_tcp, bool (*cb)(const struct socket_entry *s, void *arg),
			 void *arg)
{
	char text[1024] = "";

	for (int count = 0; count <= SOCKETS_MAX;) {
		size_t kept = strlen(text), room = sizeof(text) - 1 - kept;
		ssize_t bytes = read(fd, text + kept, room);
		char *rest = text;

		if (bytes < 0 || !room)
			return false;
		text[kept + (size_t)bytes] = 0;
		while (strchr(rest, '\n')) {
			struct socket_entry s = parse_socket(strsep(&rest, "\n"), is_tcp);

			if (count++ && !cb(&s, arg)) /* line 0 is the heading */
				return true;
		}
		if ((size_t)bytes < room)
			return true;
		memmove(text, rest, strlen(rest) + 1);
	}
	return false;
}

bool netns_each_socket(pid_t pid, uint8_t l4_proto, bool is_v4,
		       bool (*cb)(const struct socket_entry *s, void *arg), void *arg)
{
	static const char *const file[2][2] = {{"udp6", "udp"}, {"tcp6", "tcp"}};
	bool is_tcp = l4_proto == IPPROTO_TCP, has_any = true, is_done;
	FILE *f;

	/* Even for an empty TCP list, the kernel walks the connection table of the whole machine. */
	if (is_tcp && each_line(pid, is_v4 ? "sockstat" : "sockstat6", on_sockstat, &has_any) &&
	    !has_any)
		return true;
	f = open_list(pid, file[is_tcp][is_v4]);
	if (!f) /* a kernel without IPv6 has no such sockets */
		return !is_v4 && access("/proc/self/net/udp6", F_OK);
	is_done = read_sockets(fileno(f), is_tcp, cb, arg);
	(void)fclose(f); /* it was only read */
	return is_done;
}

/* ---- counters */

struct counter_reader {
	const struct netns_counter *list;
	char names[LINE_BYTES];
};

static void add_counter(const struct netns_counter *c, const char *group, const char *name,
			const char *value)
{
	size_t skip = strlen(group);

	for (; c->name; c++)
		if (!strncmp(c->name, group, skip) && !strcmp(c->name + skip, name))
			*c->sum += strtoull(value, NULL, 10);
}

/* snmp6 has lines "NAME VALUE". The other files have a line "GROUP: NAMES" before each line "GROUP: VALUES". */
static void on_counters(char *line, void *arg)
{
	struct counter_reader *r = arg;
	bool is_group = strchr(line, ':');
	char *names = r->names, *first = strsep(&line, ": \t");

	if (!line)
		return;
	if (!is_group)
		add_counter(r->list, "", first, line);
	else if (isalpha((unsigned char)line[1]))
		snprintf(r->names, sizeof(r->names), "%s", line);
	else
		while (names && line)
			add_counter(r->list, first, strsep(&names, " \n"), strsep(&line, " "));
}

bool netns_add_counters(pid_t pid, const char *file, const struct netns_counter *list)
{
	return each_line(pid, file, on_counters, &(struct counter_reader){.list = list});
}
