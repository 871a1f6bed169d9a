/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/forwarder/main.c - the privileged keeper of the forwarder: options, configuration, signals. */
#include <errno.h>
#include <getopt.h>
#include <pwd.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <uv.h>

#include "cmd/config/conf.h"
#include "cmd/config/floating_hook.h"
#include "cmd/config/machine.h"
#include "cmd/mesh/token.h"
#include "cmd/config/mesh_check.h"
#include "cmd/daemon/watchdog.h"
#include "edge/base/log.h"
#include "edge/base/version.h"
#include "edge/forwarder/loader/kernel.h"
#include "edge/forwarder/forwarder.h"
#include "edge/health/host_addresses.h"
#include "edge/ipc/protocol.h"

#define CONF_PATH "/etc/edge/edge.conf"
#define DEVICE_TICK_MS 1000

enum exit_code { EXIT_OK = 0, EXIT_REFUSED = 1, EXIT_USAGE = 2 };

_Static_assert((int)CONF_XDP_AUTO == (int)DP_XDP_AUTO &&
		       (int)CONF_XDP_NATIVE == (int)DP_XDP_NATIVE &&
		       (int)CONF_XDP_GENERIC == (int)DP_XDP_GENERIC &&
		       (int)CONF_XDP_OFF == (int)DP_XDP_OFF,
	       "both enums count alike");
_Static_assert(sizeof(((struct conf *)0)->public_if[0]) == KEEPER_PATTERN_MAX, "pattern size");

struct options {
	const char *conf_path;
	const char *key; /* of --get */
	bool is_detach, is_check;
};

struct stopper {
	uv_signal_t sig[2];
	struct keeper *keeper;
	const struct mesh_device *device; /* NULL: the operator creates it */
	uv_timer_t device_tick;
	uint32_t automatic_mtu;
	bool is_stopping;
	struct err lost; /* what has happened to the device */
};

static void usage(FILE *out)
{
	fputs("usage: edgefwd [-c FILE] [--detach | --check | --get KEY]\n"
	      "  -c, --config FILE  configuration file (default: " CONF_PATH ")\n"
	      "      --detach       remove the programs, filters, routes and pins; traffic stops\n"
	      "      --check        check the configuration, interfaces and programs; change "
	      "nothing\n"
	      "      --get KEY      print the file's values for a key such as mesh.device\n"
	      "      --version      print the version\n"
	      "      --help         print this help\n"
	      "By default, edgefwd loads and attaches the BPF programs and keeps them attached.\n"
	      "On SIGTERM it exits and leaves them in place, so forwarding continues.\n",
	      out);
}

/* -1: go on; else the exit code. */
static int parse_args(int argc, char **argv, struct options *ret_opts)
{
	static const struct option longs[] = {
		{"config", required_argument, NULL, 'c'},
		{"detach", no_argument, NULL, 'd'},
		{"check", no_argument, NULL, 'k'},
		{"version", no_argument, NULL, 'v'},
		{"help", no_argument, NULL, 'h'},
		{"get", required_argument, NULL, 'g'},
		{NULL, 0, NULL, 0},
	};
	int c;

	*ret_opts = (struct options){.conf_path = CONF_PATH};
	while ((c = getopt_long(argc, argv, "c:h", longs, NULL)) != -1) {
		if (c == 'c') {
			ret_opts->conf_path = optarg;
		} else if (c == 'd') {
			ret_opts->is_detach = true;
		} else if (c == 'k') {
			ret_opts->is_check = true;
		} else if (c == 'g') {
			ret_opts->key = optarg;
		} else if (c == 'v') {
			printf("edgefwd %s\n", edge_version);
			return EXIT_OK;
		} else {
			usage(c == 'h' ? stdout : stderr);
			return c == 'h' ? EXIT_OK : EXIT_USAGE;
		}
	}
	if (optind == argc && ret_opts->is_check + ret_opts->is_detach + !!ret_opts->key <= 1)
		return -1;
	if (optind < argc)
		fprintf(stderr, "edgefwd: unexpected argument '%s'\n", argv[optind]);
	usage(stderr);
	return EXIT_USAGE;
}

/* The port to which the tunnels of join tokens are confined, or 0. An older release may have given a seed node an address from
 * the tokens' range, and a new node must be able to hear its seed. */
static uint16_t invite_port(const struct conf *conf)
{
	if (!conf->wireguard_managed || !mesh_addr_can_invite(&conf->mesh_addr[0]))
		return 0;
	for (size_t i = 0; i < conf->seed_count; i++) {
		struct ip_addr seed;

		memcpy(seed.b, conf->seed[i].ip, sizeof(seed.b));
		if (mesh_addr_is_reserved(&seed))
			return 0;
	}
	return conf->mesh_port;
}

/* The private range from which `mesh init` and `mesh join` take addresses. */
static struct ip_prefix mesh_range(const struct conf *conf)
{
	const struct ip_addr *own = &conf->mesh_addr[0];
	bool is_private = ip_is_v4(own) ? mesh_addr_can_invite(own) : own->b[0] == 0xfd;

	if (!conf->wireguard_managed || !conf->wg_key_file[0] || !is_private)
		return (struct ip_prefix){0};
	return ip_prefix_of(own, ip_is_v4(own) ? 96 + 16 : 64);
}

static int to_keeper(const struct conf *conf, struct keeper_config *ret_cfg, struct err *e)
{
	const struct passwd *user = getpwnam(conf->fwd_user);

	if (!user)
		return err_set(e, -EINVAL, "forwarder user: got '%s', want an existing user",
			       conf->fwd_user);
	*ret_cfg = (struct keeper_config){
		.pin_dir = conf->pin_dir,
		.sizes = conf->sizes,
		.xdp = (enum dp_xdp)conf->xdp_mode,
		.socket_path = conf->fwd_socket,
		.peer_uid = user->pw_uid,
		.peer_gid = user->pw_gid,
		.mesh_device = conf->mesh_device,
		.is_fabric = conf->mesh_fabric,
		.site_device = conf->site_device[0] ? conf->site_device : NULL,
		.mesh_addr_count = conf->mesh_addr_count,
		.mesh_range = mesh_range(conf),
		.public_if = {conf->public_if, conf->public_count},
		.uplink = {conf->uplink, conf->uplink_count},
		.bridge = {conf->bridge, conf->bridge_count},
		.share_count = conf->share_count,
		.vip_prefix = conf->vip_prefix,
		.vip_prefix_count = conf->vip_prefix_count,
		.announces_prefix = conf->announces_prefix,
		.is_wireguard_managed = conf->wireguard_managed,
		.read_underlay = host_underlay_read,
		.invite_port = invite_port(conf),
		.segment = conf->segment[0] ? conf->segment : NULL,
		.bgp_socket = conf->ignores_bgp ? NULL : conf->bgp_socket,
		.is_ephemeral = conf->ephemeral_s && conf_has_backup_dir(conf),
		.build = edge_version,
	};
	memcpy(ret_cfg->mesh_addr, conf->mesh_addr, sizeof(ret_cfg->mesh_addr));
	return 0;
}

static int add_hook(const struct conf *c, struct keeper_config *cfg, struct err *e)
{
	const struct floating_hook hook = {"floating_hook", c->floating_hook, c->floating_user,
					   c->fwd_user, c->group};

	if (!c->floating_hook[0])
		return 0;
	cfg->hook.path = c->floating_hook;
	cfg->hook.node = c->name;
	cfg->hook.timeout_s = c->floating_timeout_s;
	return floating_hook_check(&hook, &cfg->hook.uid, &cfg->hook.gid, e);
}

static void stop_cb(uv_signal_t *s, int signum)
{
	struct stopper *st = s->data;

	if (st->is_stopping)
		return;
	st->is_stopping = true;
	keeper_log("info", "stopping", "signal=%d text=\"programs, maps and routes stay\"", signum);
	keeper_close(st->keeper, NULL, NULL);
	for (size_t i = 0; i < 2; i++)
		uv_close((uv_handle_t *)&st->sig[i], NULL);
	if (st->device)
		uv_close((uv_handle_t *)&st->device_tick, NULL);
}

/* It is made at the start. */
static void lost_cb(void *arg)
{
	struct stopper *st = arg;

	(void)err_set(&st->lost, -ENODEV, "%s is missing; edgefwd creates it at its next start",
		      st->device->name);
	stop_cb(&st->sig[0], 0);
}

static void follow_mtu(struct stopper *st)
{
	int rc = st->device->mtu ? 0 : mesh_mtu_follow(st->device, &st->automatic_mtu);

	if (rc < 0)
		keeper_log("error", "host_failed", "text=\"cannot set the MTU of %s: %s\"",
			   st->device->name, strerror(-rc));
}

/* Sysctls change without an event, and the uplink may get its MTU after edgefwd has started. */
static void device_tick_cb(uv_timer_t *t)
{
	struct stopper *st = t->data;
	struct err e;

	follow_mtu(st);
	if (!mesh_device_lacks_ipv6(st->device)) {
		if (mesh_device_restore_addresses(st->device, &e))
			keeper_log("error", "host_failed", "text=\"%s\"", e.text);
		return;
	}
	(void)err_set(&st->lost, -EAFNOSUPPORT,
		      "IPv6 was switched off on %s; edgefwd switches it on at its next start",
		      st->device->name);
	stop_cb(&st->sig[0], 0);
}

/* A `peer` line may name a node that has been removed since, which only edged knows. */
static bool has_edged_set_peers(const struct conf *c)
{
	char path[CONF_TEXT_MAX + sizeof(FWD_PEERS_FILE) + 1];

	snprintf(path, sizeof(path), "%s/" FWD_PEERS_FILE, c->state_dir);
	return access(path, F_OK) == 0;
}

static int make_device(const struct conf *c, struct err *e)
{
	struct mesh_device d = conf_mesh_device(c);

	if (has_edged_set_peers(c))
		d.peer_count = 0;
	return c->wg_key_file[0] ? mesh_device_make(&d, e) : 0;
}

static int run(const struct keeper_config *cfg, const struct mesh_device *device, struct err *e)
{
	static const int signals[] = {SIGTERM, SIGINT};
	struct watchdog *dog = NULL;
	struct stopper st = {.device = device, .automatic_mtu = MESH_MTU_USUAL};
	struct keeper_config watched = *cfg;
	struct err unwatched;
	uv_loop_t loop;
	int rc = uv_loop_init(&loop);

	if (rc < 0)
		return err_set(e, rc, "event loop: %s", uv_strerror(rc));
	if (device) {
		follow_mtu(&st);
		watched.owns_mesh_device = true;
		watched.lost_cb = lost_cb;
		watched.lost_arg = &st;
	}
	rc = keeper_open(&loop, &watched, &st.keeper, e);
	for (size_t i = 0; rc == 0 && i < 2; i++) {
		(void)uv_signal_init(&loop, &st.sig[i]); /* fails only without file descriptors */
		st.sig[i].data = &st;
		(void)uv_signal_start(&st.sig[i], stop_cb, signals[i]);
	}
	if (rc == 0 && device) {
		(void)uv_timer_init(&loop, &st.device_tick); /* never fails */
		st.device_tick.data = &st;
		(void)uv_timer_start(&st.device_tick, device_tick_cb, DEVICE_TICK_MS,
				     DEVICE_TICK_MS);
	}
	if (rc == 0) {
		/* Without a thread to look, it runs all the same. */
		if (watchdog_start(&loop, "edgefwd", WATCHDOG_LIMIT_MS, &dog, &unwatched))
			keeper_log("warn", "unwatched", "text=\"%s\"", unwatched.text);
		watchdog_ready(dog);
		keeper_log("info", "ready", "socket=%s", cfg->socket_path);
	}
	uv_run(&loop, UV_RUN_DEFAULT); /* after a failure: closes what was open */
	watchdog_stop(dog);
	uv_run(&loop, UV_RUN_DEFAULT);
	uv_loop_close(&loop);
	return st.lost.code ? err_set(e, st.lost.code, "%s", st.lost.text) : rc;
}

/* A user other than root can check the configuration, but not the programs. */
static int check(const struct keeper_config *cfg, struct err *e)
{
	char text[DP_KERNEL_TEXT_MAX];
	struct dp_kernel kernel;
	int rc = keeper_check(cfg, e);

	if (rc < 0)
		return rc;
	rc = dp_kernel_probe(&kernel, e);
	if (rc == -EPERM && geteuid() != 0) {
		printf("kernel: %s\nprograms: not checked, because that requires root\n", e->text);
		return 0;
	}
	if (rc < 0)
		return rc;
	dp_kernel_text(&kernel, text);
	printf("kernel: %s\n", text);
	rc = keeper_check_load(cfg, &kernel, e);
	if (rc >= 0)
		printf("programs: the kernel accepts all %d BPF programs of this node\n", rc);
	return rc;
}

static int start(struct conf *c, struct keeper_config *cfg, struct err *e)
{
	struct mesh_device device;
	struct err ignored;
	int rc = mesh_check_start(c, &ignored, e);

	if (ignored.code)
		keeper_log("warn", "address_ignored", "text=\"%s\"", ignored.text);
	cfg->mesh_addr_count = c->mesh_addr_count;
	if (!rc)
		rc = make_device(c, e);
	device = conf_mesh_device(c);
	return rc ? rc : run(cfg, c->wg_key_file[0] ? &device : NULL, e);
}

static int print_key(const struct options *opts)
{
	struct err e = {};

	if (!conf_print(opts->conf_path, opts->key, stdout, &e))
		return EXIT_OK;
	log_startup_error("edgefwd", e.text);
	return EXIT_USAGE;
}

int main(int argc, char **argv)
{
	static struct conf conf;
	char why[MACHINE_TEXT_MAX];
	struct keeper_config cfg;
	struct options opts;
	struct err e = {};
	int rc = parse_args(argc, argv, &opts);

	if (rc >= 0)
		return rc;
	if (opts.key)
		return print_key(&opts);
	/* Lines of the log appear whole and at once; a reader that went away doesn't end us. */
	setvbuf(stderr, NULL, _IOLBF, 0);
	signal(SIGPIPE, SIG_IGN);
	if (conf_load(opts.conf_path, &conf, &e) < 0 || to_keeper(&conf, &cfg, &e) < 0 ||
	    (!opts.is_detach && add_hook(&conf, &cfg, &e) < 0)) {
		log_startup_error("edgefwd", e.text);
		watchdog_failed(e.text);
		return EXIT_USAGE;
	}
	cfg.conf_path = opts.conf_path;
	cfg.control_path = conf.control;
	if (conf.warning[0])
		log_startup_error("edgefwd: warning", conf.warning);
	if (!opts.is_detach && machine_is_copy(&conf, why)) {
		keeper_log("error", "failed", "text=\"%s\"", why);
		watchdog_failed(why);
		return EXIT_REFUSED;
	}
	/* A device with another name may be older than edge, and carry the operator's own tunnels. */
	cfg.removes_mesh_device =
		opts.is_detach && conf.wg_key_file[0] && !strcmp(conf.mesh_device, MESH_DEVICE);
	if (opts.is_detach)
		rc = keeper_detach(&cfg, &e);
	else if (opts.is_check)
		rc = check(&cfg, &e);
	else
		rc = start(&conf, &cfg, &e);
	if (rc < 0) {
		keeper_log("error", "failed", "text=\"%s\"", e.text);
		watchdog_failed(e.text);
		return EXIT_REFUSED;
	}
	if (opts.is_check)
		printf("%s: fine\n", opts.conf_path);
	return EXIT_OK;
}
