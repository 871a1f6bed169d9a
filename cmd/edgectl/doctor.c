/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* doctor: what this machine is like, as edge needs it. Each look adds findings; it changes nothing. */
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/statvfs.h>
#include <sys/timex.h>
#include <sys/utsname.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "cmd/conf.h"
#include "cmd/edgectl/edgectl.h"
#include "cmd/edgectl/mesh.h"
#include "cmd/machine.h"
#include "edge/os/run.h"

#define CONF_PATH "/etc/edge/edge.conf"
#define OUTPUT_BYTES (1u << 20)
#define BPF_MAGIC 0xcafe4a11
#define FILES_WANTED 4096
#define DISK_BYTES_WANTED (64ull << 20)

enum level { GOOD, WORTH_A_LOOK, BAD };
static const char *const level_text[] = {"ok", "warn", "bad"};

struct doctor {
	const char *path;
	struct conf conf;
	bool has_conf, is_json;
	char *output; /* of programs, OUTPUT_BYTES */
	json_t *findings;
	enum level worst;
};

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
	ectl_line("%-4s  %s", level_text[level], what);
	if (level != GOOD && mend)
		ectl_line("      %s", mend);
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
	const char *const check[] = {"edged", "--check", "-c", d->path, NULL};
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
	else
		find(d, GOOD, NULL, "%s and the cluster key are valid", d->path);
}

static void look_at_kernel(struct doctor *d)
{
	const char *const check[] = {"edgefwd", "--check", "-c", d->path, NULL};
	unsigned int major = 0, minor = 0;
	struct utsname u;
	const char *text;

	if (!uname(&u) && sscanf(u.release, "%u.%u", &major, &minor) == 2 &&
	    (major < 6 || (major == 6 && minor < 1)))
		find(d, BAD, "Upgrade to Linux 6.1 or newer.", "kernel %s is too old", u.release);
	if (geteuid() != 0) {
		find(d, WORTH_A_LOOK, "Run `sudo edgectl doctor`.",
		     "the kernel features were not checked, because that requires root");
		return;
	}
	text = d->has_conf ? output(d, check) : NULL;
	if (text)
		find(d, GOOD, NULL, "%.*s", (int)strcspn(text, "\n"), text);
	else if (d->has_conf)
		find(d, BAD,
		     "Correct the error that is printed above. `systemctl status edgefwd` also "
		     "shows it.",
		     "edgefwd cannot run on this machine with the settings in %s", d->path);
}

static void look_at_bpffs(struct doctor *d)
{
	struct statfs s;

	if (statfs("/sys/fs/bpf", &s) || (unsigned long)s.f_type != BPF_MAGIC)
		find(d, WORTH_A_LOOK, "Start edgefwd, which mounts it.",
		     "no BPF file system at /sys/fs/bpf");
}

static void look_at_tools(struct doctor *d)
{
	const char *const wg[] = {"wg", "--version", NULL}, *const ip[] = {"ip", "-V", NULL};

	if (!d->has_conf || !d->conf.wireguard_managed)
		return;
	if (!output(d, wg))
		find(d, BAD, "Run `apt install wireguard-tools`.",
		     "the wg program is missing; edgefwd needs it to configure WireGuard peers");
	if (!output(d, ip))
		find(d, BAD, "Run `apt install iproute2`.", "the ip program is missing");
}

/* Without a configuration, the next step is `mesh init` or `mesh join`, and both need IPv6. */
static void look_at_ipv6(struct doctor *d)
{
	bool is_needed = !d->has_conf;
	struct err e;

	for (size_t i = 0; d->has_conf && i < d->conf.mesh_addr_count; i++)
		is_needed |= !ip_is_v4(&d->conf.mesh_addr[i]);
	if (is_needed && mesh_check_ipv6(d->has_conf ? d->conf.mesh_device : MESH_DEVICE, &e))
		find(d, BAD, "Enable IPv6, then restart edgefwd and edged if they are running.",
		     "%s", e.text);
}

/* What a ruleset does with a UDP port, as far as it can be told. */
enum wall { OPEN, SHUT, UNKNOWN };
static enum wall wall_of(const char *ruleset, uint16_t port)
{
	bool is_shut = false;
	char text[16];

	snprintf(text, sizeof(text), "%u", port);
	for (const char *at = ruleset; (at = strstr(at, "hook input")); at += strlen("hook")) {
		const char *policy = strstr(at, "policy drop");

		is_shut |= policy && policy < at + strcspn(at, "\n");
	}
	if (is_shut)
		return strstr(ruleset, text) ? UNKNOWN : SHUT;
	return strstr(ruleset, " drop") || strstr(ruleset, "reject") ? UNKNOWN : OPEN;
}

/* What can't be told from the rules is left to `mesh status`. */
static void look_at_firewall(struct doctor *d)
{
	const char *const list[] = {"nft", "list", "ruleset", NULL};
	const char *text = geteuid() ? NULL : output(d, list);
	unsigned int port = d->has_conf ? d->conf.wg_endpoint_port : 0;
	char mend[80];

	if (!text || !port)
		return;
	snprintf(mend, sizeof(mend),
		 strstr(text, "ufw-")	     ? "ufw allow %u/udp"
		 : strstr(text, "firewalld") ? "firewall-cmd --add-port=%u/udp --permanent && "
					       "firewall-cmd --reload"
					     : "nft add rule inet filter input udp dport %u accept",
		 port);
	switch (wall_of(text, (uint16_t)port)) {
	case SHUT:
		find(d, WORTH_A_LOOK, mend,
		     "the firewall drops incoming packets by default, and no rule allows "
		     "WireGuard's UDP port %u",
		     port);
		break;
	case OPEN:
		find(d, GOOD, NULL, "nftables does not block WireGuard's port %u", port);
		break;
	case UNKNOWN:
		break;
	}
}

static bool has_default_route(void)
{
	struct sockaddr_in to = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(0xc0000201)};
	int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	bool has = fd >= 0 && !connect(fd, (struct sockaddr *)&to, sizeof(to)); /* sends nothing */

	if (fd >= 0)
		close(fd);
	return has;
}

static void look_at_routes(struct doctor *d)
{
	FILE *f = fopen("/proc/sys/net/ipv4/conf/all/rp_filter", "re");
	int strict = f ? getc(f) : EOF;

	if (f)
		fclose(f);
	if (has_default_route())
		return;
	find(d, WORTH_A_LOOK,
	     strict == '1' ? "With rp_filter=1, packets are delivered on the mesh interface. Allow "
			     "the backends' ports on it in the firewall."
			   : "No action is needed: edgefwd adds a default route through the mesh "
			     "interface for replies.",
	     "no default IPv4 route");
}

static void look_at_bgp(struct doctor *d)
{
	const char *const show[] = {"birdc", "-r", "show", "protocols", NULL};
	const char *text = d->has_conf && d->conf.public_count ? output(d, show) : NULL;
	char line[256], name[64], proto[64], table[64], state[64], since[64], info[64];
	size_t up = 0;

	if (!d->has_conf || !d->conf.public_count)
		return;
	if (!text) {
		find(d, WORTH_A_LOOK,
		     "Set up BIRD (see docs/how-to/bgp.md), unless the VIPs are routed to this "
		     "edge in another way.",
		     "this edge has VIPs to announce, but BIRD is not running");
		return;
	}
	for (size_t len; *text; text += len + (text[len] == '\n')) {
		len = strcspn(text, "\n");
		snprintf(line, sizeof(line), "%.*s", (int)len, text);
		if (sscanf(line, "%63s %63s %63s %63s %63s %63s", name, proto, table, state, since,
			   info) < 5 ||
		    strcmp(proto, "BGP") != 0)
			continue;
		if (strstr(line, "Established"))
			up++;
		else
			find(d, BAD, "Run `birdc show protocols all NAME` to see the cause.",
			     "the BGP session %s is not up: %s", name, state);
	}
	if (up)
		find(d, GOOD, NULL, "%zu BGP session%s up", up, up == 1 ? " is" : "s are");
}

static void look_at_clock(struct doctor *d)
{
	struct timex t = {0};

	if (adjtimex(&t) == TIME_ERROR || (t.status & STA_UNSYNC))
		find(d, WORTH_A_LOOK, "Run `apt install chrony`.",
		     "the clock is not synchronized; timed drains and join tokens depend on it");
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
	if (v.f_flag & ST_RDONLY)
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

/* What edged finds, it says itself. */
static void look_at_daemon(struct doctor *d, const char *socket_path)
{
	const struct ctl_args none = {0};
	struct ctl_client *c = NULL;
	msgpack_unpacked result;
	struct err e = {0};
	size_t count;

	if (ctl_connect(socket_path, &c, &e) || ectl_call(c, "status", &none, &result, &e)) {
		char why[MACHINE_TEXT_MAX];

		find(d, BAD,
		     d->has_conf && machine_is_copy(&d->conf, why)
			     ? why
			     : "Check `systemctl status edged` and `journalctl -u edged`.",
		     "%s", e.text);
		ctl_disconnect(c);
		return;
	}
	count = ectl_count(&result.data, "problems");
	for (size_t i = 0; i < count; i++) {
		char text[ECTL_TEXT_MAX], fix[ECTL_TEXT_MAX];

		ectl_problem(&result.data, i, text, fix);
		find(d, WORTH_A_LOOK, fix[0] ? fix : NULL, "%s", text);
	}
	if (!count)
		find(d, GOOD, NULL, "edged is running and reports no problems");
	msgpack_unpacked_destroy(&result);
	ctl_disconnect(c);
}

struct doctor_options {
	const char *conf_path;
};

static int run_doctor(const struct ectl_line *l, struct ctl_client *none, enum ectl_exit *ret_exit,
		      struct err *e)
{
	const struct doctor_options *o = l->options;
	static struct doctor d;

	(void)none;
	(void)e;
	d = (struct doctor){.path = o->conf_path ? o->conf_path : CONF_PATH,
			    .is_json = l->is_json,
			    .output = ectl_need(calloc(1, OUTPUT_BYTES)),
			    .findings = ectl_need(json_array())};
	look_at_conf(&d);
	look_at_kernel(&d);
	look_at_bpffs(&d);
	look_at_tools(&d);
	look_at_ipv6(&d);
	look_at_firewall(&d);
	look_at_routes(&d);
	look_at_bgp(&d);
	look_at_clock(&d);
	look_at_disk(&d);
	look_at_limits(&d);
	look_at_daemon(&d, l->socket);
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
	 .options_bytes = sizeof(struct doctor_options),
	 .run = run_doctor,
	 .is_local = true},
	{0},
};
