/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/edgectl/mesh.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <signal.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "edge/ipc/run.h"

#define DIR "/etc/edge"
#define GROUP "edge"

static const char *const path[] = {DIR "/wireguard.key", DIR "/cluster.key", DIR "/edge.conf.new"};

/* ---- what this machine says of itself */

static void host_name(char ret_name[MODEL_NAME_MAX])
{
	char host[256] = "";
	size_t n = 0;

	(void)gethostname(host, sizeof(host) - 1); /* nothing: --name is asked for */
	for (const char *p = host; *p && *p != '.' && n + 1 < MODEL_NAME_MAX; p++)
		ret_name[n++] = isalnum((unsigned char)*p) ? (char)tolower((unsigned char)*p) : '-';
	ret_name[n] = 0;
}

/* From which of its addresses packets leave for there; nothing is sent. */
static int own_address(const struct ip_addr *towards, struct ip_addr *ret_addr)
{
	struct sockaddr_in6 to = {.sin6_family = AF_INET6, .sin6_port = htons(9)}, from = {0};
	socklen_t len = sizeof(from);
	int fd = socket(AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0), rc;

	memcpy(&to.sin6_addr, towards->b, sizeof(to.sin6_addr));
	rc = fd < 0 || connect(fd, (struct sockaddr *)&to, sizeof(to)) ||
	     getsockname(fd, (struct sockaddr *)&from, &len);
	if (fd >= 0)
		close(fd);
	memcpy(ret_addr->b, &from.sin6_addr, sizeof(ret_addr->b));
	return rc ? -EHOSTUNREACH : 0;
}

/* Documentation's: somebody far away. */
static const struct ip_addr anywhere[] = {
	{.b = {[10] = 0xff, [11] = 0xff, [12] = 192, [14] = 2, [15] = 1}},
	{.b = {0x20, 0x01, 0x0d, 0xb8, [15] = 1}}};

/* "192.0.2.1 via 10.0.0.1 dev eth0 src ...": the address may be another interface's, such as lo's. */
static void read_device(const char *route, char *ret_name, size_t cap)
{
	const char *dev = strstr(route, " dev ");

	if (dev)
		snprintf(ret_name, cap, "%.*s", (int)strcspn(dev + 5, " \n"), dev + 5);
}

/* Where the default route leads: of IPv4, else of IPv6. */
static void find_uplink(char *ret_name, size_t cap)
{
	char text[IP_TEXT_MAX], route[1024];

	ret_name[0] = 0;
	for (size_t i = 0; i < 2 && !ret_name[0]; i++) {
		const char *const get[] = {"ip", "-o", "route", "get", ip_text(&anywhere[i], text),
					   NULL};
		struct ip_addr own;
		struct err e;

		if (!own_address(&anywhere[i], &own) &&
		    !run_program(get, NULL, route, sizeof(route), &e))
			read_device(route, ret_name, cap);
	}
}

static int read_endpoint(const struct mesh_node_options *o, const struct ip_addr *towards,
			 struct mesh_setup *s, struct err *e)
{
	struct ip_addr own;
	bool has_own = !own_address(towards ? towards : &anywhere[0], &own) ||
		       (!towards && !own_address(&anywhere[1], &own));

	find_uplink(s->uplink, sizeof(s->uplink));
	s->endpoint_port = MESH_WG_PORT;
	if (o->endpoint) {
		if ((ip_parse_addr_port(o->endpoint, &s->endpoint, &s->endpoint_port) &&
		     ip_parse(o->endpoint, &s->endpoint)) ||
		    !ip_is_unicast(&s->endpoint))
			return err_set(
				e, -EINVAL,
				"endpoint: got '%.60s', want the address that other nodes reach "
				"this one at, ADDRESS or ADDRESS:PORT",
				o->endpoint);
		return 0;
	}
	if (!has_own)
		return err_set(e, -EHOSTUNREACH,
			       "this machine has no route to others: say --endpoint ADDRESS");
	s->endpoint = own;
	return 0;
}

/* A setup that was broken off, or keys of a mesh that was made by hand. */
static int look_for_leftovers(struct err *e)
{
	for (size_t i = 0; i < sizeof(path) / sizeof(path[0]); i++)
		if (!access(path[i], F_OK))
			return err_set(
				e, -EEXIST,
				"%s exists, though " DIR
				"/edge.conf doesn't: if a setup was broken off, edgectl mesh "
				"leave --yes removes what it left; else move it away",
				path[i]);
	return 0;
}

int mesh_setup_begin(const struct mesh_node_options *o, const struct ip_addr *towards,
		     struct mesh_setup *ret_setup, struct err *e)
{
	struct mesh_setup s = {.options = o};
	const char *name;

	if (geteuid() != 0)
		return err_set(e, -EPERM, "this sets up the machine: want root");
	if (!access(DIR "/edge.conf", F_OK))
		return err_set(e, -EEXIST,
			       DIR
			       "/edge.conf exists: this machine is set up already (edgectl mesh "
			       "leave takes it out of its mesh)");
	if (look_for_leftovers(e))
		return e->code;
	if (!getgrnam(GROUP))
		return err_set(e, -ENOENT,
			       "there is no user " GROUP
			       ": the package makes it, or useradd --system " GROUP);
	host_name(s.name);
	name = o->name ? o->name : s.name;
	if (model_name_check(name) || model_name_check(o->region))
		return err_set(e, -EINVAL, "%s: got '%.40s', want 1 to 31 of a-z, 0-9 and hyphens",
			       model_name_check(name) ? "name" : "region",
			       model_name_check(name) ? name : o->region);
	if (name != s.name)
		snprintf(s.name, sizeof(s.name), "%.31s", name);
	snprintf(s.region, sizeof(s.region), "%.31s", o->region);
	if (read_endpoint(o, towards, &s, e))
		return e->code;
	mesh_key_new(s.secret, s.pub);
	*ret_setup = s;
	return 0;
}

/* ---- the files */

int mesh_write_file(const char *name, mode_t mode, const char *text, struct err *e)
{
	const struct group *g = getgrnam(GROUP);
	int fd = open(name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600), rc = 0;
	size_t len = strlen(text);

	if (fd < 0)
		return err_set(e, -errno, "%s: %s", name, strerror(errno));
	if ((mode & 070 && (!g || fchown(fd, 0, g->gr_gid))) || fchmod(fd, mode) ||
	    write(fd, text, len) != (ssize_t)len || fsync(fd))
		rc = errno ? errno : EIO;
	if (close(fd) && !rc)
		rc = errno;
	if (!rc)
		return 0;
	unlink(name);
	return err_set(e, -rc, "%s: %s", name, strerror(rc));
}

static void write_list(FILE *f, const char *key, const struct ectl_texts *list)
{
	for (size_t i = 0; i < list->count; i++)
		fprintf(f, "%s = %s\n", key, list->text[i]);
}

static void write_conf(const struct mesh_setup *s, FILE *f)
{
	char addr[IP_TEXT_MAX], endpoint[IP_TEXT_MAX], key[MESH_KEY_TEXT];
	const struct mesh_node_options *o = s->options;
	const struct mesh_token *t = s->token;

	fprintf(f,
		"# Made by edgectl mesh. man edge.conf says what each key means.\n"
		"[node]\nname = %s\nregion = %s\n\n"
		"[mesh]\ndevice = " MESH_DEVICE "\naddress = %s\ncluster = %s\nkey_file = " DIR
		"/cluster.key\nwireguard = managed\nwireguard_key = " DIR "/wireguard.key\n",
		s->name, s->region, ip_text(&s->addr, addr), s->cluster);
	fprintf(f, "wireguard_pub = %s\nendpoint = %s\n", mesh_key_text(s->pub, key),
		ip_port_text(&s->endpoint, s->endpoint_port, endpoint));
	if (t) {
		fprintf(f, "seed = %s\n", ip_port_text(&t->addr, t->port, addr));
		fprintf(f, "peer = %s %s %s\n", mesh_key_text(t->wg_pub, key),
			ip_port_text(&t->endpoint, t->endpoint_port, endpoint),
			ip_text(&t->addr, addr));
	}
	if (o->public_if.count) {
		fputs("\n[edge]\n", f);
		write_list(f, "public", &o->public_if);
		write_list(f, "vip_prefix", &o->vip_prefix);
	}
	if (o->uplink.count || o->bridge.count || s->uplink[0])
		fputs("\n[worker]\n", f);
	write_list(f, "uplink", &o->uplink);
	if (!o->uplink.count && s->uplink[0])
		fprintf(f, "uplink = %s\n", s->uplink);
	write_list(f, "bridge", &o->bridge);
}

/* The daemons read in it, as others than root: whatever the umask is. */
static int make_dir(const char *dir, struct err *e)
{
	if (!mkdir(dir, 0755))
		return chmod(dir, 0755) ? err_set(e, -errno, "%s: %s", dir, strerror(errno)) : 0;
	return errno == EEXIST ? 0 : err_set(e, -errno, "%s: %s", dir, strerror(errno));
}

static void write_keys(const struct mesh_setup *s, char wg[MESH_KEY_TEXT + 1],
		       char cluster[2 * MESH_KEY_BYTES + 2])
{
	size_t len;

	mesh_key_text(s->secret, wg);
	len = strlen(wg);
	memcpy(wg + len, "\n", 2);
	sodium_bin2hex(cluster, 2 * MESH_KEY_BYTES + 2, s->cluster_key, sizeof(s->cluster_key));
	memcpy(cluster + (size_t)2 * MESH_KEY_BYTES, "\n", 2);
}

int mesh_setup_write(const struct mesh_setup *s, struct err *e)
{
	const char *const check[] = {"edged", "--check", "-c", path[2], NULL};
	char wg[MESH_KEY_TEXT + 1], cluster[2 * MESH_KEY_BYTES + 2], conf[8192] = "";
	const char *const text[] = {wg, cluster, conf};
	sigset_t held, before;
	FILE *f = fmemopen(conf, sizeof(conf), "w");
	int rc = make_dir(DIR, e);
	size_t made = 0;

	/* All of it, or nothing: the terminal doesn't end it half-way. */
	sigemptyset(&held);
	sigaddset(&held, SIGINT);
	sigaddset(&held, SIGHUP);
	sigaddset(&held, SIGTERM);
	(void)sigprocmask(SIG_BLOCK, &held, &before);
	write_keys(s, wg, cluster);
	if (f)
		write_conf(s, f);
	if ((!f || fclose(f)) && !rc)
		rc = err_set(e, -E2BIG, "the configuration is too long");
	while (!rc && made < 3) {
		rc = mesh_write_file(path[made],
				     made == 0	 ? 0600
				     : made == 1 ? 0640
						 : 0644,
				     text[made], e);
		made += !rc;
	}
	if (!rc)
		rc = run_program(check, NULL, NULL, 0, e);
	if (!rc && rename(path[2], DIR "/edge.conf"))
		rc = err_set(e, -errno, DIR "/edge.conf: %s", strerror(errno));
	while (rc && made > 0)
		unlink(path[--made]);
	(void)sigprocmask(SIG_SETMASK, &before, NULL);
	explicit_bzero(wg, sizeof(wg));
	explicit_bzero(cluster, sizeof(cluster));
	return rc;
}
