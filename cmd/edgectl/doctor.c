/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* doctor: what this machine is like, as edge needs it. Each look adds findings, and changes no setting. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/statvfs.h>
#include <sys/timex.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "cmd/config/conf.h"
#include "cmd/edgectl/edgectl.h"
#include "cmd/edgectl/kernel_check.h"
#include "cmd/edgectl/mesh.h"
#include "cmd/edgectl/port_test.h"
#include "cmd/config/machine.h"
#include "edge/forwarder/wanted/facts.h"
#include "edge/os/run.h"
#include "edge/os/sysctl.h"
#include "edge/os/udp_connect.h"
#include "gossip/os/file.h"

#define CONF_PATH "/etc/edge/edge.conf"
#define OUTPUT_BYTES (1u << 20)
#define BPF_MAGIC 0xcafe4a11
#define LOAD_S                                                                                     \
	300 /* the verifier needs a second on a fast machine, and minutes on an emulated one */
#define FILES_WANTED 4096
#define DISK_BYTES_WANTED (64ull << 20)

enum level { GOOD, WORTH_A_LOOK, BAD };
static const char *const level_text[] = {"ok", "warn", "bad"};

struct doctor {
	const char *path;
	struct conf conf;
	bool has_conf, is_json;
	size_t open_ports;
	char *output; /* of programs, OUTPUT_BYTES */
	json_t *findings;
	enum level worst;
};

static void print_finding(const char *level, const char *what, const char *mend)
{
	ectl_line("%-4s  %s", level, what);
	if (mend && mend[0])
		ectl_line("      %s", mend);
}

static void find(struct doctor *d, enum level level, const char *mend, const char *fmt, ...)
	__attribute__((format(printf, 4, 5)));
static void find(struct doctor *d, enum level level, const char *mend, const char *fmt, ...)
{
	char what[ECTL_TEXT_MAX];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(what, sizeof(what), fmt, ap);
	va_end(ap);
	if (level > d->worst)
		d->worst = level;
	if (d->is_json) {
		json_array_append_new(d->findings,
				      json_pack("{s:s, s:o, s:s?}", "level", level_text[level],
						"what", ctl_text_json(what), "mend",
						level == GOOD ? NULL : mend));
		return;
	}
	print_finding(level_text[level], what, level == GOOD ? NULL : mend);
}

/* What a program says, or NULL: it is not there, or fails. */
static const char *output(struct doctor *d, const char *const *argv)
{
	struct err e;

	return run_program(argv, NULL, d->output, OUTPUT_BYTES, &e) ? NULL : d->output;
}

/* ---- looks */

static void look_at_conf(struct doctor *d)
{
	char path[PATH_MAX];
	const char *const check[] = {run_find_own("edged", path, sizeof(path)), "--check", "-c",
				     d->path, NULL};
	struct err e = {0};

	d->has_conf = !conf_load(d->path, &d->conf, &e);
	if (!d->has_conf)
		find(d, BAD,
		     "Run `edgectl mesh init` or `edgectl mesh join` to create the file, or see "
		     "`man edge.conf`.",
		     "%s", e.text);
	else if (!output(d, check))
		find(d, BAD, "Correct the error that is printed above.",
		     "edged --check found an error in %s or in its key file", d->path);
	else if (access(d->conf.key_file, R_OK))
		find(d, GOOD, NULL, "%s is valid; the cluster key was not checked", d->path);
	else
		find(d, GOOD, NULL, "%s and the cluster key are valid", d->path);
}

static void report_kernel(const struct kernel_finding *f, void *arg)
{
	find(arg, f->is_fatal ? BAD : WORTH_A_LOOK, f->advice, "%s", f->text);
}

static void look_at_kernel(struct doctor *d)
{
	if (kernel_check(report_kernel, d))
		find(d, GOOD, NULL, "the kernel has the features that every node needs");
}

static void look_at_programs(struct doctor *d)
{
	char path[PATH_MAX];
	const char *const check[] = {run_find_own("edgefwd", path, sizeof(path)), "--check", "-c",
				     d->path, NULL};
	struct err e;

	if (geteuid() != 0) {
		find(d, WORTH_A_LOOK, "Run `sudo edgectl doctor`.",
		     "the BPF programs and the firewall were not checked, because that requires "
		     "root");
		return;
	}
	if (!d->has_conf)
		return;
	if (run_program_within(LOAD_S, check, NULL, d->output, OUTPUT_BYTES, &e)) {
		find(d, BAD,
		     mesh_is_in_image()
			     ? "Correct the error that is printed above."
			     : "Correct the error that is printed above. `systemctl status "
			       "edgefwd` also shows it.",
		     "edgefwd cannot run on this machine with the settings in %s", d->path);
		return;
	}
	for (char *at, *line = strtok_r(d->output, "\n", &at); line;
	     line = strtok_r(NULL, "\n", &at))
		if (strstr(line, "kernel: ") == line || strstr(line, "programs: ") == line)
			find(d, GOOD, NULL, "%s", line);
}

static void look_at_xdp(struct doctor *d)
{
	char path[CONF_TEXT_MAX + sizeof(KEEPER_XDP_REPORT)];

	snprintf(path, sizeof(path), "%s" KEEPER_XDP_REPORT, d->conf.fwd_socket);
	if (!d->has_conf || file_read(path, O_NOFOLLOW, d->output, OUTPUT_BYTES) < 0)
		return;
	for (char *at, *line = strtok_r(d->output, "\n", &at); line;
	     line = strtok_r(NULL, "\n", &at))
		find(d, GOOD, NULL, "%s", line);
}

static void look_at_bpffs(struct doctor *d)
{
	struct statfs s;

	if (statfs("/sys/fs/bpf", &s) || (unsigned long)s.f_type != BPF_MAGIC)
		find(d, mesh_is_in_image() ? BAD : WORTH_A_LOOK,
		     mesh_is_in_image() ? "Mount one on the host, and pass it to the container."
					: "Start edgefwd, which mounts it.",
		     "no BPF file system at /sys/fs/bpf");
}

static void look_at_sysctls(struct doctor *d)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/ipv4/conf/lo/forwarding", sysctl_net_dir());
	if (mesh_is_in_image() && access(path, W_OK))
		find(d, WORTH_A_LOOK, "Mount the host's /proc/sys/net there.",
		     "edgefwd cannot change the kernel's network settings in %s", sysctl_net_dir());
}

static void look_at_tools(struct doctor *d)
{
	const char *const wg[] = {"wg", "--version", NULL}, *const ip[] = {"ip", "-V", NULL};

	if (!d->has_conf || !d->conf.wireguard_managed)
		return;
	if (!output(d, wg))
		find(d, BAD, "Install wireguard-tools.",
		     "the wg program is missing; edgefwd needs it to configure WireGuard peers");
	if (!output(d, ip))
		find(d, BAD, "Install iproute2.", "the ip program is missing");
}

static void look_at_ipv6(struct doctor *d)
{
	bool is_needed = false;
	struct err e;

	for (size_t i = 0; d->has_conf && i < d->conf.mesh_addr_count; i++)
		is_needed |= !ip_is_v4(&d->conf.mesh_addr[i]);
	if (is_needed && mesh_check_ipv6(&e))
		find(d, BAD, "Enable IPv6, then restart edgefwd and edged if they are running.",
		     "%s", e.text);
}

static void look_at_mtu(struct doctor *d)
{
	struct mesh_device device = conf_mesh_device(&d->conf);
	uint32_t overhead = ip_is_v4(&device.endpoint) || ip_is_zero(&device.endpoint)
				    ? MESH_MTU_OVERHEAD4
				    : MESH_MTU_OVERHEAD6;
	uint32_t mtu = d->has_conf && !d->conf.mesh_fabric ? mesh_mtu_of(device.name) : 0;
	uint32_t below = mtu ? mesh_mtu_below(&device) : 0;

	if (below && mtu + overhead > below)
		find(d, WORTH_A_LOOK,
		     "Lower the mesh device's MTU to 80 below the network's, but not below 1280. "
		     "See mtu in `man edge.conf`.",
		     "the MTU of %s, %u, is too large for the network's MTU of %u, so WireGuard "
		     "fragments large packets",
		     device.name, mtu, below);
}

static const char *how_to_open(const struct port_result *r, char buf[ECTL_TEXT_MAX])
{
	return firewall_rule(r, buf) ? buf : FIREWALL_ADVICE;
}

/* This is only a warning, because the firewall may admit the other nodes by their addresses. */
static void look_at_wireguard_port(struct doctor *d)
{
	struct port_result r = port_test_wireguard(&d->conf.wg_endpoint, d->conf.wg_endpoint_port);
	char mend[ECTL_TEXT_MAX];

	if (r.verdict == PORT_BLOCKED)
		find(d, WORTH_A_LOOK, how_to_open(&r, mend),
		     "the firewall drops packets from unknown addresses to WireGuard's UDP port %u",
		     r.port);
	else if (r.verdict == PORT_OPEN)
		find(d, GOOD, NULL, "the firewall does not block WireGuard's port %u", r.port);
}

static void look_at_routes(struct doctor *d)
{
	FILE *f = fopen("/proc/sys/net/ipv4/conf/all/rp_filter", "re");
	int strict = f ? getc(f) : EOF;
	struct ip_addr source;

	if (f)
		fclose(f);
	if (!udp_source_towards(&ip_anywhere[0], &source))
		return;
	find(d, WORTH_A_LOOK,
	     strict == '1'
		     ? "With rp_filter=1, packets are delivered on the mesh interface. Allow "
		       "the backends' ports on it in the firewall."
		     : "No action is needed: edgefwd routes replies through the mesh interface.",
	     "no default IPv4 route");
}

static void look_at_bgp(struct doctor *d, const msgpack_object *status)
{
	for (size_t i = 0; i < ectl_count(status, "bgp"); i++) {
		const msgpack_object *b = ectl_at(status, "bgp", i);
		bool is_silent = !strcmp(ectl_str(b, "daemon"), "silent");

		if (strcmp(ectl_str(b, "node"), d->conf.name) != 0)
			continue;
		if (is_silent || !strcmp(ectl_str(b, "daemon"), "stopped")) {
			find(d, BAD, "Restart BIRD or FRR.", "the BGP daemon %s",
			     is_silent ? "does not respond" : "is not running");
			return;
		}
		if (!ectl_count(b, "sessions"))
			break;
		find(d, ectl_uint(b, "down") || !ectl_uint(b, "up") ? BAD : GOOD,
		     "Run `birdc show protocols all` or `vtysh -c 'show bgp neighbors'` to see the "
		     "cause.",
		     "BGP sessions: %llu up, %llu down", ectl_uint(b, "up"), ectl_uint(b, "down"));
		return;
	}
	if (d->has_conf && d->conf.vip_prefix_count && !d->conf.segment[0] && !d->conf.is_routed &&
	    !d->conf.ignores_bgp)
		find(d, WORTH_A_LOOK,
		     "Set up BIRD or FRR (see docs/how-to/bgp.md), unless the VIPs are routed to "
		     "this edge in another way.",
		     "this edge has VIPs to announce, but no BGP session was found");
}

static void look_at_clock(struct doctor *d)
{
	struct timex t = {0};
	int state = adjtimex(&t);

	if (state < 0)
		find(d, WORTH_A_LOOK, NULL, "the clock was not checked: %s", strerror(errno));
	else if (state == TIME_ERROR || (t.status & STA_UNSYNC))
		find(d, WORTH_A_LOOK, "Install a time daemon, such as chrony.",
		     "the clock is not synchronized; HTTPS checks and join tokens depend on it");
	else
		find(d, GOOD, NULL, "the clock is synchronized");
}

static void look_at_disk(struct doctor *d)
{
	const char *dir = d->has_conf ? d->conf.state_dir : "/var/lib";
	struct statvfs v;
	unsigned long long left;

	if (statvfs(dir, &v)) {
		if (d->has_conf)
			find(d, BAD, "Start edged with systemd, which creates the directory.",
			     "%s: %s", dir, strerror(errno));
		return;
	}
	left = (unsigned long long)v.f_bavail * v.f_frsize;
	/* The sandbox of a systemd service can make any directory look read-only. */
	if ((v.f_flag & ST_RDONLY) && !getenv("INVOCATION_ID"))
		find(d, BAD, "Remount the file system read-write.",
		     "%s is read-only, so edged cannot save its state", dir);
	else if (left < DISK_BYTES_WANTED)
		find(d, BAD, "Free some disk space.", "%s has %llu MB left, but edged needs 64 MB",
		     dir, left >> 20);
	else
		find(d, GOOD, NULL, "%s has %llu MB left", dir, left >> 20);
}

static void look_at_limits(struct doctor *d)
{
	struct rlimit l;

	if (!getrlimit(RLIMIT_NOFILE, &l) && l.rlim_max < FILES_WANTED)
		find(d, WORTH_A_LOOK,
		     "Raise the limit in /etc/security/limits.conf, unless you use the systemd "
		     "units, which set their own.",
		     "the limit on open files is %llu, but edged needs %d",
		     (unsigned long long)l.rlim_max, FILES_WANTED);
}

static void report_port(const struct port_result *r, void *arg)
{
	struct doctor *d = arg;
	char mend[ECTL_TEXT_MAX], what[ECTL_TEXT_MAX], text[IP_TEXT_MAX];

	snprintf(what, sizeof(what), "%s port %u of %s%.150s", r->proto[0] == 't' ? "TCP" : "UDP",
		 r->port, r->backend ? "backend " : "gossip", r->backend ? r->backend : "");
	if (r->verdict == PORT_UNTESTED)
		find(d, WORTH_A_LOOK, NULL, "%s was not tested: %s", what, r->why);
	else if (r->verdict == PORT_OPEN && r->backend)
		d->open_ports++;
	else if (r->verdict == PORT_OPEN)
		find(d, GOOD, NULL, "packets from the mesh reach %s", what);
	else if (r->verdict == PORT_CLOSED && ip_is_zero(&r->elsewhere))
		find(d, BAD, "Start the application, or correct the backend's address and port.",
		     "nothing listens on %s", what);
	else if (r->verdict == PORT_CLOSED)
		find(d, BAD,
		     "Make the application listen on the backend's address, or use --proxy.",
		     "the application for %s listens only on %s", what,
		     ip_text(&r->elsewhere, text));
	else if (r->is_guest)
		find(d, BAD, "Check the application, routes and firewall of the container or VM.",
		     "%s does not answer a client's packet", what);
	else
		find(d, BAD, how_to_open(r, mend),
		     "the firewall or the reverse path filter drops %s packets to %s%s",
		     r->backend ? "clients'" : "other nodes'", what,
		     r->backend && firewall_has_dnat() ? ", unless a NAT rule forwards them" : "");
}

/* The mesh address of another node, in the family of this node's first one. */
static bool find_peer(const struct doctor *d, struct ctl_client *c, struct ip_addr *ret_addr)
{
	const struct ctl_args none = {0};
	const msgpack_object *result;
	bool is_found = false;
	struct err e;
	uint16_t port;

	if (ectl_call(c, "node.list", &none, &result, &e))
		return false;
	for (size_t i = 0; !is_found && i < ectl_count(result, "nodes"); i++) {
		const msgpack_object *n = ectl_at(result, "nodes", i);

		is_found = !ectl_bool(n, "is_self") && !ectl_bool(n, "is_summary") &&
			   !ectl_bool(n, "is_removed") &&
			   !ip_parse_addr_port(ectl_str(n, "addr"), ret_addr, &port) &&
			   ip_is_v4(ret_addr) == ip_is_v4(&d->conf.mesh_addr[0]);
	}
	return is_found;
}

/* A node whose gossip is blocked knows the others only from its configuration. */
static void look_at_ports(struct doctor *d, const char *socket_path)
{
	struct ctl_client *c = NULL;
	struct ip_addr peer;
	struct err e = {0};
	bool has_peer;

	if (geteuid() != 0 || !d->has_conf || !mesh_mtu_of(d->conf.mesh_device))
		return;
	look_at_wireguard_port(d);
	if (ctl_connect(socket_path, &c, &e))
		return; /* look_at_daemon() reports it */
	has_peer = find_peer(d, c, &peer);
	for (size_t i = 0; !has_peer && i < d->conf.seed_count; i++) {
		memcpy(peer.b, d->conf.seed[i].ip, sizeof(peer.b));
		has_peer = ip_is_v4(&peer) == ip_is_v4(&d->conf.mesh_addr[0]) &&
			   !ip_equal(&peer, &d->conf.mesh_addr[0]);
	}
	port_test_gossip(&d->conf, has_peer ? &peer : NULL, report_port, d);
	if (port_test_backends(c, report_port, d, &e))
		find(d, WORTH_A_LOOK, "Restart edged if it is older than edgectl.",
		     "the backends' ports were not tested: %s", e.text);
	if (d->open_ports)
		find(d, GOOD, NULL, "clients' packets reach %zu port%s of this node's backends",
		     d->open_ports, d->open_ports == 1 ? "" : "s");
	ctl_disconnect(c);
}

static void look_at_paths(struct doctor *d, struct ctl_client *c)
{
	const msgpack_object *narrowest = NULL;
	const msgpack_object *result;
	struct err e;

	if (ectl_call(c, "node.list", &(struct ctl_args){0}, &result, &e))
		return;
	for (size_t i = 0; i < ectl_count(result, "nodes"); i++) {
		const msgpack_object *n = ectl_at(result, "nodes", i);
		uint64_t mtu = ectl_uint(n, "path_mtu");

		if (mtu && (!narrowest || mtu < ectl_uint(narrowest, "path_mtu")))
			narrowest = n;
	}
	if (narrowest) {
		unsigned int mtu = (unsigned int)ectl_uint(narrowest, "path_mtu");
		bool is_lost = d->conf.mesh_fabric && mtu < mesh_mtu_of(d->conf.mesh_device);

		find(d, is_lost ? WORTH_A_LOOK : GOOD, "Give the whole fabric the same MTU.",
		     "the smallest measured path MTU is %u, to %s", mtu,
		     ectl_str(narrowest, "name"));
	}
}

/* What edged finds, it says itself. */
static void look_at_daemon(struct doctor *d, const char *socket_path)
{
	struct ctl_client *c = NULL;
	const msgpack_object *result;
	struct err e = {0};
	size_t count;

	if (ctl_connect(socket_path, &c, &e) || ectl_brief_status(c, &result, &e)) {
		char why[MACHINE_TEXT_MAX];

		find(d, BAD,
		     d->has_conf && machine_is_copy(&d->conf, why) ? why
		     : mesh_is_in_image()
			     ? "Read the container's log."
			     : "Check `systemctl status edged` and `journalctl -u edged`.",
		     "%s", e.text);
		ctl_disconnect(c);
		return;
	}
	ctl_keep_result(c);
	look_at_bgp(d, result);
	look_at_paths(d, c);
	count = ectl_count(result, "problems");
	for (size_t i = 0; i < count; i++) {
		char text[ECTL_TEXT_MAX], fix[ECTL_TEXT_MAX];

		ectl_problem(result, i, text, fix);
		find(d, WORTH_A_LOOK, fix[0] ? fix : NULL, "%s", text);
	}
	if (!count)
		find(d, GOOD, NULL, "edged is running and reports no problems");
	ctl_disconnect(c);
}

static void look_at_everything(struct doctor *d, const char *socket_path)
{
	look_at_conf(d);
	look_at_kernel(d);
	look_at_programs(d);
	look_at_xdp(d);
	look_at_bpffs(d);
	look_at_sysctls(d);
	look_at_tools(d);
	look_at_ipv6(d);
	look_at_mtu(d);
	look_at_ports(d, socket_path);
	look_at_routes(d);
	look_at_clock(d);
	look_at_disk(d);
	look_at_limits(d);
	look_at_daemon(d, socket_path);
}

static void look_at_readiness(struct doctor *d, const char *socket_path)
{
	struct ctl_client *c = NULL;
	const msgpack_object *status;
	struct err e = {0};

	if (ctl_connect(socket_path, &c, &e) || ectl_brief_status(c, &status, &e))
		find(d, BAD, NULL, "%s", e.text);
	else if (!ectl_bool(ectl_get(status, "forwarder"), "is_up"))
		find(d, BAD, NULL, "edged is not connected to edgefwd");
	else
		find(d, GOOD, NULL, "edged and edgefwd are running");
	ctl_disconnect(c);
}

struct doctor_options {
	const char *conf_path;
	bool is_kernel_only, is_readiness_only;
};

/* ---- other nodes */

static bool is_brief; /* with --all, the good findings would hide the others */

static void show(const msgpack_object *r)
{
	for (size_t i = 0; i < ectl_count(r, "findings"); i++) {
		const msgpack_object *f = ectl_at(r, "findings", i);

		if (!is_brief || strcmp(ectl_str(f, "level"), level_text[GOOD]) != 0)
			print_finding(ectl_str(f, "level"), ectl_str(f, "what"),
				      ectl_str(f, "mend"));
	}
	if (is_brief && !strcmp(ectl_str(r, "worst"), level_text[GOOD]))
		print_finding(level_text[GOOD], "all checks passed", NULL);
}

static enum ectl_exit judge(const msgpack_object *r)
{
	return strcmp(ectl_str(r, "worst"), level_text[BAD]) ? ECTL_OK : ECTL_REFUSED;
}

/* ---- the command */

static int check(struct ectl_line *l, struct err *e)
{
	const struct doctor_options *o = l->options;

	if (o->is_kernel_only && (l->node || l->is_all))
		return err_set(e, -EINVAL, "--kernel cannot be used with --node or --all");
	if (o->is_readiness_only && (l->node || l->is_all || o->is_kernel_only || o->conf_path))
		return err_set(e, -EINVAL,
			       "--ready cannot be used with --node, --all, --kernel or a file");
	if (o->conf_path && (l->node || l->is_all))
		return err_set(e, -EINVAL,
			       "with --node or --all, each node checks the configuration that it "
			       "runs with; leave out '%.80s'",
			       o->conf_path);
	return 0;
}

static int run_doctor(const struct ectl_line *l, struct ctl_client *c, enum ectl_exit *ret_exit,
		      struct err *e)
{
	const struct doctor_options *o = l->options;
	static struct doctor d;

	is_brief = l->is_all;
	if (l->node || l->is_all)
		return ectl_ask_nodes(l, c, ret_exit, e);
	/* A container beside the node's has neither its files nor its privileges, so every finding would be wrong. */
	if (mesh_is_in_image() && geteuid() != 0 && !o->is_readiness_only) {
		(void)err_set(e, -EPERM, "run doctor as root in the container that runs edgefwd");
		return CTL_REFUSED;
	}
	d = (struct doctor){.path = o->conf_path ? o->conf_path : CONF_PATH,
			    .is_json = l->is_json,
			    .output = ectl_need(calloc(1, OUTPUT_BYTES)),
			    .findings = ectl_need(json_array())};
	if (o->is_kernel_only)
		look_at_kernel(&d);
	else if (o->is_readiness_only)
		look_at_readiness(&d, l->socket);
	else
		look_at_everything(&d, l->socket);
	if (d.is_json)
		ectl_print_json(json_pack("{s:s, s:O}", "worst", level_text[d.worst], "findings",
					  d.findings));
	json_decref(d.findings);
	free(d.output);
	*ret_exit = d.worst == BAD ? ECTL_REFUSED : ECTL_OK;
	return 0;
}

const struct ectl_command ectl_doctor_commands[] = {
	{.noun = "doctor",
	 .help = "Check that this machine is set up correctly, and suggest a fix for each problem.",
	 .details = "CONFIGURATION is the file to check (default: " CONF_PATH
		    "). Exits with 1 if a finding is marked as bad.",
	 .example = "edgectl doctor",
	 .positional = {{"CONFIGURATION", ECTL_OWN(struct doctor_options, conf_path),
			 .is_optional = true}},
	 .option = {{"kernel", NULL, "check only the kernel, which needs no configuration",
		     ECTL_OWN(struct doctor_options, is_kernel_only)},
		    {"ready", NULL, "check only that both daemons run, for a readiness probe",
		     ECTL_OWN(struct doctor_options, is_readiness_only)},
		    ECTL_NODE_OPTIONS("check every node, and show only the warnings and faults")},
	 .options_bytes = sizeof(struct doctor_options),
	 .method = "doctor",
	 .check = check,
	 .show = show,
	 .judge = judge,
	 .run = run_doctor,
	 .is_local = true},
	{0},
};
