/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/daemon/main.c - the command line of edged. */
#include <errno.h>
#include <getopt.h>
#include <string.h>

#include "cmd/daemon/daemon.h"
#include "cmd/config/machine.h"
#include "cmd/config/mesh_check.h"
#include "cmd/config/share_check.h"
#include "edge/base/version.h"

#define CONF_PATH "/etc/edge/edge.conf"

static void usage(FILE *f)
{
	fprintf(f,
		"usage: edged [-c FILE] [--check | --restrict-keys] [--version] [--help]\n"
		"  -c, --config FILE    configuration file (default: %s)\n"
		"      --check          check the configuration and the cluster key, and exit\n"
		"      --restrict-keys  make the key files unreadable for the operators' group, "
		"and exit\n",
		CONF_PATH);
}

static void warn(const char *text)
{
	if (text[0])
		log_startup_error("edged: warning", text);
}

/* Any user may check a configuration, so a file that this user may not read is not an error. */
static int unless_denied(int rc, const struct err *e)
{
	char text[sizeof(e->text) + 64];

	if (rc != -EACCES)
		return rc;
	snprintf(text, sizeof(text), "%s; run this command as root to check it", e->text);
	warn(text);
	return 0;
}

static int check(const struct conf *c, struct err *e)
{
	struct model_node self = {.mesh_addr = c->mesh_addr[0], .mesh_addr2 = c->mesh_addr[1]};

	memcpy(self.wg_pub, c->wg_pub, sizeof(self.wg_pub));
	return unless_denied(seal_check_file(c->key_file, e), e) ||
	       unless_denied(services_d_check(c->services_dir, e), e) || mesh_check_all(c, e) ||
	       share_check(c, e) ||
	       (c->wireguard_managed && agent_peers_check(c->state_dir, &self, e));
}

int main(int argc, char **argv)
{
	static const struct option options[] = {
		{"config", required_argument, NULL, 'c'},  {"check", no_argument, NULL, 'k'},
		{"restrict-keys", no_argument, NULL, 'r'}, {"version", no_argument, NULL, 'V'},
		{"help", no_argument, NULL, 'h'},	   {0}};
	static struct daemon d;
	const char *path = CONF_PATH;
	char why[MACHINE_TEXT_MAX];
	bool is_check = false, is_restrict = false;
	struct err e = {0};
	int c;

	while ((c = getopt_long(argc, argv, "c:h", options, NULL)) != -1) {
		switch (c) {
		case 'c':
			path = optarg;
			break;
		case 'k':
			is_check = true;
			break;
		case 'r':
			is_restrict = true;
			break;
		case 'V':
			printf("edged %s\n", edge_version);
			return 0;
		case 'h':
			usage(stdout);
			return 0;
		default:
			usage(stderr);
			return 2;
		}
	}
	if (optind < argc) {
		fprintf(stderr, "edged: unexpected argument '%s'\n", argv[optind]);
		usage(stderr);
		return 2;
	}
	if (conf_load(path, &d.conf, &e)) {
		log_startup_error("edged", e.text);
		watchdog_failed(e.text);
		return 2;
	}
	warn(d.conf.warning);
	if (!strcmp(d.conf.segment, "off") || !strcmp(d.conf.segment, "no") ||
	    !strcmp(d.conf.segment, "false"))
		warn("[edge] segment is a name, so layer 2 mode is on; 'segment = none' turns it "
		     "off");
	if (is_check && check(&d.conf, &e)) {
		log_startup_error("edged", e.text);
		return 2;
	}
	if (is_check) {
		printf("%s is good\n", path);
		return 0;
	}
	if (is_restrict)
		return daemon_restrict_keys(&d.conf);
	if (machine_is_copy(&d.conf, why)) {
		edged_log("error", "failed", "why=\"%s\"", why);
		watchdog_failed(why);
		return 1;
	}
	d.conf_path = path;
	return daemon_run(&d);
}
