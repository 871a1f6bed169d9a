/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/vip/reserved_ports.c - keeps the kernel from giving a service's port on a shared address to the host's own connections.
 * The answers to such a connection would go to a backend.
 *
 * The ports are added to net.ipv4.ip_local_reserved_ports, which covers both families and protocols. A file beside edgefwd's socket
 * lists the added ports, so that the operator's own reservations are never removed.
 */
#include "edge/forwarder/vip/vip.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "edge/base/ephemeral_ports.h"
#include "edge/base/log.h"
#include "edge/os/sysctl.h"
#include "gossip/os/file.h"

#define RESERVED "ipv4/ip_local_reserved_ports"
#define RANGE "/proc/sys/net/ipv4/ip_local_port_range"
#define PORTS 65536u
#define TEXT_BYTES 4096 /* the kernel parses at most a page of each write */

struct ports {
	bool has[PORTS];
};
struct update {
	struct ports wanted, added, kernel;
	unsigned long lo, hi; /* of the ephemeral ports */
};

/* ---- lists in the kernel's format: "53,5000-5999" */

static int read_list(const char *path, struct ports *to)
{
	char text[TEXT_BYTES + 1], *save = NULL;
	int len = (int)file_read(path, O_NOFOLLOW, text, sizeof(text));

	if (len == TEXT_BYTES)
		return -E2BIG;
	for (char *w = strtok_r(text, ",\n", &save); w; w = strtok_r(NULL, ",\n", &save)) {
		unsigned long lo = strtoul(w, &w, 10),
			      hi = *w == '-' ? strtoul(w + 1, NULL, 10) : lo;

		for (; lo <= hi && lo < PORTS; lo++)
			to->has[lo] = true;
	}
	return len < 0 ? len : 0;
}

/* Returns the length, or -E2BIG. */
static int list_text(const struct ports *p, char text[TEXT_BYTES])
{
	int len = 0;

	for (uint32_t lo = 0, hi; lo < PORTS; lo = hi + 1) {
		for (hi = lo; p->has[lo] && hi + 1 < PORTS && p->has[hi + 1]; hi++)
			;
		if (!p->has[lo])
			continue;
		if ((size_t)len + sizeof(",65535-65535\n") >= TEXT_BYTES)
			return -E2BIG;
		len += snprintf(text + len, TEXT_BYTES - (size_t)len, lo == hi ? "%s%u" : "%s%u-%u",
				len ? "," : "", lo, hi);
	}
	memcpy(text + len, "\n", 2);
	return len + 1;
}

static int write_kernel(const struct ports *p)
{
	char text[TEXT_BYTES];
	int len = list_text(p, text);

	return len < 0 ? len : sysctl_net_set(RESERVED, text);
}

static int write_added(const char *path, const struct ports *p)
{
	char text[TEXT_BYTES];
	int len = list_text(p, text);

	if (len == 1)
		return unlink(path) && errno != ENOENT ? -errno : 0;
	return len < 0 ? len
		       : file_create(path, text, (size_t)len,
				     (struct file_options){.flags = FILE_REPLACE | FILE_CACHE});
}

/* ---- the services' ports */

static void want_port(uint16_t port, void *arg)
{
	struct update *u = arg;

	u->wanted.has[port] = port >= u->lo && port <= u->hi;
}

static int want_address(struct update *u, const struct dp_fds *fds, const struct ip_addr *addr)
{
	struct dp_vip vip;
	int rc = keeper_vip_read(fds, addr, &vip);

	if (rc || !(vip.flags & DP_VIP_SHARED) || (vip.flags & DP_VIP_REMOTE))
		return rc == -ENOENT ? 0 : rc;
	return keeper_vip_each_port(fds, &vip, want_port, u);
}

static int read_range(struct update *u)
{
	char text[TEXT_BYTES], *end;
	int len = (int)file_read(RANGE, 0, text, sizeof(text));

	u->lo = strtoul(text, &end, 10);
	u->hi = strtoul(end, NULL, 10) % PORTS;
	return len < 0 ? len : 0;
}

/* ---- */

/* The file is written first. A port that it lists in vain is harmless, but one that it lacks would stay reserved. */
static int apply(struct update *u, const char *path)
{
	bool has_changed = false, is_reserved;
	size_t left = 0, gained = 0;
	int rc;

	for (uint32_t port = 0; port < PORTS; port++) {
		bool is_operators = u->kernel.has[port] && !u->added.has[port];
		bool is_added = u->wanted.has[port] && !is_operators;

		is_reserved = is_operators || is_added;
		has_changed |= is_added != u->added.has[port] || is_reserved != u->kernel.has[port];
		gained += is_reserved && !u->kernel.has[port];
		left += !is_reserved && u->lo <= port && port <= u->hi;
		u->kernel.has[port] = is_reserved;
		u->wanted.has[port] = is_added;
		u->added.has[port] |= is_added;
	}
	if (!has_changed)
		return 0;
	if (gained && left < EPHEMERAL_KEPT)
		return -EADDRNOTAVAIL;
	rc = write_added(path, &u->added);
	if (!rc)
		rc = write_kernel(&u->kernel);
	return rc ? rc : write_added(path, &u->wanted);
}

/* Reserves the ports of the first `count` shared addresses, and releases all others. */
static int reserve(struct keeper *k, size_t count)
{
	char path[PATH_MAX];
	struct update *u;
	int rc;

	snprintf(path, sizeof(path), "%s.ports", k->cfg.socket_path);
	if (!count && access(path, F_OK))
		return 0;
	u = calloc(1, sizeof(*u));
	rc = u ? read_range(u) : -ENOMEM;
	/* edged may share the successor of a configured address. */
	for (size_t i = 0; !rc && count && i < k->facts.seen.addr_count; i++)
		rc = want_address(u, dp_fds(k->dp), &k->facts.seen.addr[i].addr);
	if (!rc)
		rc = read_list("/proc/sys/net/" RESERVED, &u->kernel);
	if (!rc) {
		(void)read_list(path, &u->added); /* without the file, no port was added */
		rc = apply(u, path);
	}
	free(u);
	return rc;
}

void keeper_ports_apply(struct keeper *k)
{
	int rc = reserve(k, k->cfg.share_count);

	if (rc == -EADDRNOTAVAIL && rc != k->vip->ports_err)
		keeper_log("warn", "ports_not_reserved",
			   "text=\"the services' ports are not reserved, because fewer than %d "
			   "ephemeral ports would be left: widen net.ipv4.ip_local_port_range\"",
			   EPHEMERAL_KEPT);
	else if (rc && rc != k->vip->ports_err)
		keeper_log("warn", "ports_not_reserved",
			   "text=\"cannot update net.ipv4.ip_local_reserved_ports: %s\"",
			   strerror(-rc));
	k->vip->ports_err = rc;
}

int keeper_ports_remove(struct keeper *k)
{
	return reserve(k, 0);
}
