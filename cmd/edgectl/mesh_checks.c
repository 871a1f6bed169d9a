/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The checks that `mesh init` and `mesh join` run on this machine before they write a file or use a token. */
#include "cmd/edgectl/mesh.h"

#include <errno.h>
#include <fnmatch.h>
#include <grp.h>
#include <net/if.h>
#include <net/if_arp.h>
#include <netinet/in.h>
#include <pwd.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "bpf/abi/dp_abi.h"
#include "cmd/config/conf.h"
#include "cmd/config/floating_hook.h"
#include "cmd/config/machine.h"
#include "edge/forwarder/loader/kernel.h"
#include "edge/forwarder/wanted/facts.h"
#include "edge/os/interface_of.h"
#include "edge/os/snapshot.h"
#include "edge/os/run.h"

#define COUNT(a) (sizeof(a) / sizeof((a)[0]))
#define FREE_BYTES_MIN 65536 /* three small files need far less; this detects a full disk */

/* ---- files and programs */

static int check_leftovers(struct err *e)
{
	static const char *const path[] = {MESH_DIR "/wireguard.key", MESH_DIR "/cluster.key",
					   MESH_DIR "/edge.conf.new", MESH_STATE_DIR "/edge.db",
					   MESH_STATE_DIR "/keyring", CONF_BACKUP_DIR "/peers"};

	if (!access(MESH_CONF, F_OK))
		return err_set(e, -EEXIST,
			       "this machine is set up already (" MESH_CONF
			       " exists): to start over, run 'edgectl mesh leave --yes'");
	for (size_t i = 0; i < COUNT(path); i++)
		if (!access(path[i], F_OK))
			return err_set(e, -EEXIST,
				       "%s is left from an earlier setup: edgectl mesh leave --yes "
				       "removes such files",
				       path[i]);
	if (if_nametoindex(MESH_DEVICE))
		return err_set(e, -EEXIST,
			       "the interface " MESH_DEVICE
			       " exists already, and the mesh needs that "
			       "name: rename it, or run 'ip link del " MESH_DEVICE "'");
	return 0;
}

/* The directory may not exist yet; its parent is checked then. */
static int check_writable(const char *dir, const char *parent, struct err *e)
{
	const char *path = access(dir, F_OK) ? parent : dir;
	struct statvfs v;
	struct stat st;

	if (stat(path, &st) || access(path, W_OK) || statvfs(path, &v))
		return err_set(e, -errno, "cannot write to %s: %s", path, strerror(errno));
	if (!S_ISDIR(st.st_mode))
		return err_set(e, -ENOTDIR, "%s is not a directory: move it away", path);
	if (v.f_blocks && (uint64_t)v.f_bfree * v.f_frsize < FREE_BYTES_MIN)
		return err_set(e, -ENOSPC, "the file system of %s is full: free some space", path);
	return 0;
}

static int check_user(struct err *e)
{
	const struct passwd *user = getpwnam(MESH_USER);
	struct stat st;

	if (!user || !getgrnam(MESH_USER))
		return err_set(e, -ENOENT,
			       "the user or the group '" MESH_USER "' does not exist: run 'useradd "
			       "--system --user-group " MESH_USER "'");
	if (!stat(MESH_DIR, &st) && !(st.st_mode & (st.st_uid == user->pw_uid	? S_IXUSR
						    : st.st_gid == user->pw_gid ? S_IXGRP
										: S_IXOTH)))
		return err_set(e, -EACCES,
			       "the user '" MESH_USER "' cannot read files in " MESH_DIR
			       ": run 'chmod 755 " MESH_DIR "'");
	return 0;
}

static int check_programs(struct err *e)
{
	static const struct {
		const char *argv[3], *package;
	} program[] = {{{"ip", "-V"}, "iproute2"},
		       {{"wg", "--version"}, "wireguard-tools"},
		       {{"edged", "--version"}, "edge"},
		       {{"edgefwd", "--version"}, "edge"}};
	struct err why;

	for (size_t i = 0; i < COUNT(program); i++)
		if (run_program(program[i].argv, NULL, NULL, 0, &why))
			return err_set(e, why.code, "%.120s: install the package %s", why.text,
				       program[i].package);
	return 0;
}

/* ---- the kernel */

/* A sysctl that switches IPv6 off is no obstacle: edgefwd switches it on for the mesh device. */
int mesh_check_ipv6(struct err *e)
{
	if (!access("/proc/sys/net/ipv6", F_OK))
		return 0;
	return err_set(e, -EAFNOSUPPORT,
		       "the kernel has no IPv6, which this mesh uses inside its tunnels: "
		       "remove ipv6.disable=1 from the kernel command line, or create the mesh "
		       "with 'edgectl mesh init --ipv4'");
}

int mesh_check_machine(struct err *e)
{
	struct dp_kernel kernel;

	if (geteuid() != 0)
		return err_set(e, -EPERM, "only root can set up a node: run the command with sudo");
	if (check_leftovers(e) || check_user(e) || check_writable(MESH_DIR, "/etc", e) ||
	    check_writable(MESH_STATE_DIR, "/var/lib", e) || check_programs(e) ||
	    dp_kernel_probe(&kernel, e))
		return e->code;
	return 0;
}

/* ---- interfaces */

/* The Ethernet interfaces that match, separated by commas, as many as fit. */
static const char *list_interfaces(const char *pattern, char buf[64])
{
	struct snapshot s = {};
	size_t len = 0;

	buf[0] = 0;
	(void)SNAPSHOT_READ(NULL, &s, .links = true); /* the list is then empty */
	for (size_t i = 0; i < s.link_count && len + IFNAMSIZ + 2 < 64; i++)
		if (!fnmatch(pattern, s.link[i].name, 0) && s.link[i].kind == ARPHRD_ETHER)
			len += (size_t)snprintf(buf + len, 64 - len, "%s%s", len ? ", " : "",
						s.link[i].name);
	snapshot_done(&s);
	return buf;
}

/* edgefwd does not start while an interface with an exact name is missing, unless that is a bridge. */
static int check_interfaces(const struct ectl_texts *list, const char *option, bool may_come_later,
			    struct err *e)
{
	char names[64];

	for (size_t i = 0; i < list->count; i++) {
		const char *name = list->text[i];
		bool is_pattern = strpbrk(name, "*?[");

		if ((may_come_later && (is_pattern || !if_nametoindex(name))) ||
		    *list_interfaces(name, names))
			continue;
		return err_set(
			e, -ENODEV,
			"%s: '%s' is not an Ethernet interface of this machine, which has: %s",
			option, name, *list_interfaces("*", names) ? names : "none");
	}
	return 0;
}

/* ---- ports */

static bool is_in_use(int type, const struct ip_addr *addr, uint16_t port)
{
	struct sockaddr_storage ss;
	socklen_t len = ip_to_sockaddr(addr, port, &ss);
	int fd = socket(ss.ss_family, type | SOCK_CLOEXEC, 0), one = 1, rc;

	if (fd < 0)
		return false;
	/* If an option fails, bind() fails with another error and the port counts as free. */
	(void)setsockopt(fd, IPPROTO_IP, IP_FREEBIND, &one, sizeof(one));
	if (!ip_is_v4(addr))
		(void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &one, sizeof(one));
	if (type == SOCK_STREAM)
		(void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one));
	rc = bind(fd, (struct sockaddr *)&ss, len) ? errno : 0;
	close(fd);
	return rc == EADDRINUSE;
}

/* WireGuard listens on all addresses. edged listens on the mesh address, so only wildcard sockets conflict with it. */
static int check_ports(const struct mesh_setup *s, struct err *e)
{
	static const struct {
		int type;
		uint16_t port;
	} gossip[] = {
		{SOCK_DGRAM, MESH_PORT}, {SOCK_STREAM, MESH_PORT}, {SOCK_DGRAM, DP_PING_PORT}};
	static const struct ip_addr any4 = {.b = {[10] = 0xff, 0xff}}, any6;

	if (!s->is_behind_nat && (is_in_use(SOCK_DGRAM, &any4, s->endpoint_port) ||
				  is_in_use(SOCK_DGRAM, &any6, s->endpoint_port)))
		return err_set(e, -EADDRINUSE,
			       "UDP port %u is in use, perhaps by another WireGuard interface: "
			       "choose another port with --endpoint ADDRESS:PORT",
			       s->endpoint_port);
	for (size_t i = 0; i < COUNT(gossip); i++)
		if (is_in_use(gossip[i].type, &s->addr, gossip[i].port))
			return err_set(
				e, -EADDRINUSE,
				"edged needs %s port %u, but another program listens there on "
				"all addresses: find it with 'ss -tulpn', and bind it to one "
				"address",
				gossip[i].type == SOCK_DGRAM ? "UDP" : "TCP", gossip[i].port);
	return 0;
}

/* A machine that has left a mesh keeps its node key, so an image of its disk has that key too. */
static int check_identity(struct err *e)
{
	struct conf conf = {.state_dir = "/var/lib/edge"};
	char why[MACHINE_TEXT_MAX];

	if (!machine_is_copy(&conf, why))
		return 0;
	return err_set(e, -EEXIST,
		       "%s/node.key belongs to another machine: discard it with 'edgectl mesh "
		       "leave --yes', and run this command again",
		       conf.state_dir);
}

static int check_hook(const char *path, struct err *e)
{
	const struct floating_hook hook = {"--floating-hook", path, FLOATING_USER, MESH_USER,
					   MESH_USER};
	uid_t uid;
	gid_t gid;

	return path ? floating_hook_check(&hook, &uid, &gid, e) : 0;
}

int mesh_check_settings(const struct mesh_setup *s, struct err *e)
{
	const struct mesh_node_options *o = s->options;

	if (check_interfaces(&o->public_if, "--public", false, e) ||
	    check_interfaces(&o->uplink, "--uplink", false, e) ||
	    check_interfaces(&o->bridge, "--bridge", true, e) || check_hook(o->floating_hook, e))
		return e->code;
	if (!o->uplink.count && s->uplink[0] && interface_type(s->uplink) != ARPHRD_ETHER)
		return err_set(
			e, -ENODEV,
			"the default route uses %s, which is not an Ethernet interface: name "
			"one with --uplink INTERFACE",
			s->uplink);
	/* Without any interface edged does not connect to edgefwd, and the node would get no tunnels. */
	if (!s->uplink[0] && !o->uplink.count && !o->public_if.count && !o->bridge.count)
		return err_set(
			e, -ENODEV,
			"this machine has no default route: name the interface that leads to "
			"other nodes with --uplink INTERFACE");
	return 0;
}

int mesh_check_node(const struct mesh_setup *s, struct err *e)
{
	if ((!ip_is_v4(&s->addr) && mesh_check_ipv6(e)) || check_identity(e) ||
	    mesh_check_settings(s, e))
		return e->code;
	return check_ports(s, e);
}

void mesh_warn_of_resets(const char *action)
{
	struct snapshot s = {};
	struct conf c;
	struct err e;

	if (conf_load(MESH_CONF, &c, &e) || SNAPSHOT_READ(NULL, &s, .links = true))
		return;
	const struct keeper_config cfg = {.xdp = (enum dp_xdp)c.xdp_mode,
					  .mesh_device = c.mesh_device,
					  .is_fabric = c.mesh_fabric,
					  .site_device = c.site_device[0] ? c.site_device : NULL,
					  .public_if = {c.public_if, c.public_count},
					  .vip_prefix_count = c.vip_prefix_count,
					  .share_count = c.share_count,
					  .segment = c.segment[0] ? c.segment : NULL};

	for (const struct nl_link *l = s.link; l < s.link + s.link_count; l++) {
		struct card card = card_read(&s, l);
		struct keeper_xdp_facts f = {.roles = keeper_roles_of(&cfg, l->name),
					     .traits = card.traits};

		if (!strcmp(l->name, c.site_device))
			f.roles |= DP_ROLE_SITE;
		if (keeper_want_xdp(&cfg, &f).interrupts_link)
			fprintf(stderr,
				"edgectl: warning: %s XDP may interrupt all traffic on %s (%s) for "
				"a few seconds; see xdp in 'man edge.conf'\n",
				action, l->name, card.driver);
	}
	snapshot_done(&s);
}
