/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/forwarder/wireguard/mesh_device.h"

#include <errno.h>
#include <net/if.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "edge/forwarder/wireguard/mesh.h"
#include "edge/os/run.h"
#include "gossip/os/file.h"

#define DUMP_BYTES (1u << 20)
/* The metric of the addresses that edgefwd puts on the device, which tells them from an operator's. */
#define ADDR_MARK 238
#define HEARD_S 180 /* a tunnel in use shakes hands every two minutes */

/* wireguard-go outlives a restart of edgefwd, so it gets its own unit under systemd. That unit stops after both daemons. */
static bool start_in_own_unit(const char *name)
{
	const char *const run[] = {"systemd-run",  "--scope", "--property=Before=edgefwd.service",
				   "wireguard-go", name,      NULL};
	const char *main_pid = getenv("SYSTEMD_EXEC_PID");

	return main_pid && strtol(main_pid, NULL, 10) == getpid() &&
	       !run_quietly(RUN_S_MAX, run, NULL, 0);
}

int mesh_device_link(const char *name, struct err *e)
{
	const char *const kernel[] = {"ip", "link", "add", "dev", name, "type", "wireguard", NULL};
	const char *const user[] = {"wireguard-go", name, NULL};

	/* Without kernel support, ip prints an error and wireguard-go a banner. They matter only if both programs fail. */
	if (if_nametoindex(name) || !run_quietly(RUN_S_MAX, kernel, NULL, 0) ||
	    start_in_own_unit(name) || !run_quietly(RUN_S_MAX, user, NULL, 0) ||
	    !run_program(kernel, NULL, NULL, 0, e) || !run_program(user, NULL, NULL, 0, e))
		return 0;
	return err_set(e, -EOPNOTSUPP,
		       "cannot create a WireGuard interface: load the kernel module with "
		       "'modprobe wireguard', or install wireguard-go");
}

/* wg gets the key on its standard input, because Ubuntu's AppArmor profile lets it open files only in /etc/wireguard. */
int mesh_device_set_key(const char *name, const char *key_file, struct err *e)
{
	const char *const set[] = {"wg", "set", name, "private-key", "/dev/stdin", NULL};
	char key[128];
	int rc = (int)file_read(key_file, 0, key, sizeof(key));

	if (rc < 0)
		err_set(e, rc, "cannot read %.120s: %s", key_file, strerror(-rc));
	else if (!key[0]) /* wg would remove the device's key */
		rc = err_set(e, -EINVAL, "%.120s is empty; expected a WireGuard key", key_file);
	else
		rc = run_program(set, key, NULL, 0, e);
	sodium_memzero(key, sizeof(key));
	return rc;
}

static bool is_ipv6_off(const char *name)
{
	return keeper_sysctl_get("ipv6/conf", name, "disable_ipv6") > 0;
}

bool mesh_device_lacks_ipv6(const struct mesh_device *d)
{
	for (size_t i = 0; i < d->addr_count; i++)
		if (!ip_is_v4(&d->addr[i]))
			return is_ipv6_off(d->name);
	return false;
}

int mesh_device_allow_ipv6(const char *name, struct err *e)
{
	int rc = is_ipv6_off(name) ? keeper_sysctl_set("ipv6/conf", name, "disable_ipv6", 0) : 0;

	if (rc)
		err_set(e, rc,
			"the mesh needs IPv6 inside its tunnels, but "
			"net.ipv6.conf.%s.disable_ipv6 cannot be set to 0: %s",
			name, strerror(-rc));
	return rc;
}

static const char *host_prefix(const struct ip_addr *a, char buf[IP_TEXT_MAX + 4])
{
	char text[IP_TEXT_MAX];

	snprintf(buf, IP_TEXT_MAX + 4, "%s/%d", ip_text(a, text), ip_is_v4(a) ? 32 : 128);
	return buf;
}

static bool is_in_list(const char *list, const char *text)
{
	for (size_t len; *list; list += len + (list[len] != 0)) {
		len = strcspn(list, ",");
		if (len == strlen(text) && !memcmp(list, text, len))
			return true;
	}
	return false;
}

/* That node answers by another key, which it has taken since the configuration was written. */
static bool is_heard_by_other(const struct mesh_device *d, const char *key, const char *prefix)
{
	const char *const show[] = {"wg", "show", d->name, "dump", NULL};
	char *out = malloc(DUMP_BYTES), *at, *line, has[64], allowed[1024];
	unsigned long long handshake_s, now_s = (unsigned long long)time(NULL);
	bool is_heard = false;
	struct err e;

	if (out && !run_program(show, NULL, out, DUMP_BYTES, &e))
		for (line = strtok_r(out, "\n", &at); line && !is_heard;
		     line = strtok_r(NULL, "\n", &at))
			is_heard = sscanf(line, "%63s %*s %*s %1023s %llu %*u %*u", has, allowed,
					  &handshake_s) == 3 &&
				   strcmp(has, key) != 0 && is_in_list(allowed, prefix) &&
				   handshake_s && llabs((long long)(now_s - handshake_s)) < HEARD_S;
	if (out)
		sodium_memzero(out, DUMP_BYTES); /* the private key is in it */
	sodium_memzero(has, sizeof(has));
	free(out);
	return is_heard;
}

/* As edged asks for it later: it takes both over. */
static int add_peer(const struct mesh_device *d, const struct mesh_peer *p, struct err *e)
{
	char key[sodium_base64_ENCODED_LEN(32, 1)], to[IP_TEXT_MAX], addr[IP_TEXT_MAX + 4];
	char metric[16], proto[8], prefix[IP_TEXT_MAX], allowed[sizeof(addr) + sizeof(prefix)];
	int rc;

	sodium_bin2base64(key, sizeof(key), p->wg_pub, sizeof(p->wg_pub),
			  sodium_base64_VARIANT_ORIGINAL);
	host_prefix(&p->addr, addr);
	snprintf(allowed, sizeof(allowed), "%s,%s", addr, keeper_wg_xlat_prefix(&p->addr, prefix));
	rc = is_heard_by_other(d, key, addr)
		     ? 0
		     : RUN(e, "wg", "set", d->name, "peer", key, "allowed-ips", allowed,
			   "persistent-keepalive", KEEPER_WG_MARK,
			   ip_is_zero(&p->endpoint) ? NULL : "endpoint",
			   ip_port_text(&p->endpoint, p->endpoint_port, to));
	if (rc)
		return rc;
	snprintf(metric, sizeof(metric), "%u", KEEPER_METRIC_MESH);
	snprintf(proto, sizeof(proto), "%d", NL_PROTO_INTERNAL);
	return RUN(e, "ip", ip_is_v4(&p->addr) ? "-4" : "-6", "route", "replace", addr, "dev",
		   d->name, "metric", metric, "proto", proto);
}

/* An address that was taken out of the configuration may be another node's. */
static int remove_former_addresses(const struct mesh_device *d, struct err *e)
{
	struct snapshot s = {};
	int ifindex = (int)if_nametoindex(d->name), rc = SNAPSHOT_READ(NULL, &s, .addrs = true);
	char prefix[IP_TEXT_MAX + 4];

	if (rc)
		return err_set(e, rc, "cannot read this machine's addresses: %s", strerror(-rc));
	for (size_t i = 0; i < s.addr_count && !rc; i++)
		if (s.addr[i].ifindex == ifindex && s.addr[i].metric == ADDR_MARK &&
		    s.addr[i].bits == 128 && !ip_is_among(&s.addr[i].addr, d->addr, d->addr_count))
			rc = RUN(e, "ip", "address", "del", host_prefix(&s.addr[i].addr, prefix),
				 "dev", d->name);
	snapshot_done(&s);
	return rc;
}

/* A value below the minimum was set by hand, but has cost the device its IPv6 address. */
static int set_mtu(const struct mesh_device *d, struct err *e)
{
	uint32_t mtu = d->mtu ? d->mtu : mesh_mtu_of(d->name) < MESH_MTU_MIN ? MESH_MTU_MIN : 0;
	int rc = mtu ? mesh_mtu_set(d->name, mtu) : 0;

	return rc ? err_set(e, rc, "cannot set the MTU of %s to %u: %s", d->name, mtu,
			    strerror(-rc))
		  : 0;
}

static int add_address(const struct mesh_device *d, const struct ip_addr *addr, struct err *e)
{
	char mark[8], prefix[IP_TEXT_MAX + 4];

	snprintf(mark, sizeof(mark), "%d", ADDR_MARK);
	return RUN(e, "ip", "address", "replace", host_prefix(addr, prefix), "dev", d->name,
		   "metric", mark);
}

static void strike_out_cb(const struct nl_addr *a, void *arg)
{
	struct mesh_device *missing = arg;

	for (size_t i = 0; i < missing->addr_count; i++)
		if (ip_equal(&missing->addr[i], &a->addr))
			missing->addr[i] = missing->addr[--missing->addr_count];
}

int mesh_device_restore_addresses(const struct mesh_device *d, struct err *e)
{
	struct mesh_device missing = *d;
	struct nl_cbs cbs = {.addr_cb = strike_out_cb, .arg = &missing};
	int ifindex = (int)if_nametoindex(d->name), rc = 0;

	if (!ifindex || nl_dump_addrs(NULL, ifindex, &cbs) || !missing.addr_count ||
	    mesh_mtu_of(d->name) < MESH_MTU_MIN)
		return 0;
	for (size_t i = 0; i < missing.addr_count && !rc; i++)
		rc = add_address(d, &missing.addr[i], e);
	return rc;
}

int mesh_device_make(const struct mesh_device *d, struct err *e)
{
	char port[8];
	int rc = mesh_device_link(d->name, e);

	snprintf(port, sizeof(port), "%u", d->port);
	if (!rc)
		rc = mesh_device_set_key(d->name, d->key_file, e);
	if (!rc && d->port)
		rc = RUN(e, "wg", "set", d->name, "listen-port", port);
	if (!rc)
		rc = set_mtu(d, e);
	if (!rc && mesh_device_lacks_ipv6(d))
		rc = mesh_device_allow_ipv6(d->name, e);
	for (size_t i = 0; i < d->addr_count && !rc; i++)
		rc = add_address(d, &d->addr[i], e);
	if (!rc)
		rc = remove_former_addresses(d, e);
	if (!rc)
		rc = RUN(e, "ip", "link", "set", "dev", d->name, "up");
	for (size_t i = 0; i < d->peer_count && !rc; i++)
		rc = add_peer(d, &d->peer[i], e);
	return rc;
}
