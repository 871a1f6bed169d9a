/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/edgectl/mesh.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <net/if_arp.h>
#include <pwd.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "edge/base/duration.h"
#include "edge/os/interface_of.h"
#include "edge/os/resolve.h"
#include "edge/os/run.h"
#include "edge/os/udp_connect.h"
#include "gossip/os/file.h"

#define CONF_BYTES (8192 + MESH_APPENDED_BYTES)
#define CHECK_S 30 /* for `edged --check`; a machine is busy at its first boot */
#define NAME_RULE "1 to 31 lower-case letters, digits and hyphens, with no hyphen at either end"

enum { WIREGUARD_KEY, CLUSTER_KEY, NEW_CONF, FILE_COUNT };
static const char *const path[FILE_COUNT] = {MESH_DIR "/wireguard.key", MESH_DIR "/cluster.key",
					     MESH_CONF ".new"};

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
		const char *const get[] = {
			"ip", "-o", "route", "get", ip_text(&ip_anywhere[i], text), NULL};
		const char *const show[] = {"ip",   i ? "-6" : "-4", "route",
					    "show", "default",	     NULL};
		struct ip_addr own;
		struct err e;

		if (!udp_source_towards(&ip_anywhere[i], &own) &&
		    !run_program(get, NULL, route, sizeof(route), &e))
			read_device(route, ret_name, cap);
		/* A VPN usually leaves the uplink's default route in the main table. */
		if (ret_name[0] && interface_is_bare_ip(interface_type(ret_name)) &&
		    !run_program(show, NULL, route, sizeof(route), &e))
			read_device(route, ret_name, cap);
	}
}

static bool is_link_local(const struct ip_addr *a)
{
	return a->b[0] == 0xfe && (a->b[1] & 0xc0) == 0x80;
}

static int take_endpoint(struct mesh_setup *s, const char *text, struct err *e)
{
	struct resolved found = {.addr = {s->endpoint}};
	struct endpoint p;
	struct err why;

	if (endpoint_parse(text, MESH_WG_PORT, &p) || ip_is_loopback(&p.addr) ||
	    is_link_local(&p.addr))
		return err_set(e, -EINVAL,
			       "--endpoint: got '%.60s', expected the IP address or DNS name at "
			       "which other nodes reach this machine, with an optional :PORT",
			       text);
	/* /etc/hosts may map the machine's own name to loopback. The detected address then stands in. */
	if (p.name[0] && resolve_all(p.name, &found, &why) == -ENOENT)
		return err_set(e, why.code, "--endpoint: %.180s", why.text);
	s->endpoint = p.name[0] ? found.addr[0] : p.addr;
	s->endpoint_port = p.port;
	memcpy(s->endpoint_name, p.name, sizeof(p.name));
	return 0;
}

static int take_token_endpoint(struct mesh_setup *s, struct err *e)
{
	if (s->options->endpoint)
		return err_set(e, -EINVAL,
			       "--endpoint: this token already contains the machine's endpoint");
	s->endpoint = s->inviter->endpoint;
	s->endpoint_port = s->inviter->endpoint_port;
	memcpy(s->endpoint_name, s->inviter->endpoint_name, sizeof(s->endpoint_name));
	return 0;
}

static int read_endpoint(struct mesh_setup *s, struct err *e)
{
	const char *given = s->options->endpoint;
	const struct mesh_token *t = s->token;
	char text[IP_TEXT_MAX];
	bool has_route = t ? !udp_source_towards(&s->inviter->endpoint, &s->endpoint)
			   : !udp_source_towards(&ip_anywhere[0], &s->endpoint) ||
					 !udp_source_towards(&ip_anywhere[1], &s->endpoint);

	if (t && t->is_reverse)
		return take_token_endpoint(s, e);
	s->endpoint_port = MESH_WG_PORT;
	s->is_behind_nat = given && !strcmp(given, "none");
	if (s->is_behind_nat)
		given = NULL;
	if (given && take_endpoint(s, given, e))
		return e->code;
	if (t && !has_route)
		return err_set(
			e, -EHOSTUNREACH,
			"this machine has no route to the inviting node at %s: add one, or use a "
			"token from another node",
			ip_text(&s->inviter->endpoint, text));
	if (!given && (!has_route || is_link_local(&s->endpoint)))
		return err_set(
			e, -EHOSTUNREACH,
			"cannot detect this machine's address: give it with --endpoint ADDRESS");
	if (t && ip_equal(&s->endpoint, &s->inviter->endpoint) &&
	    s->endpoint_port == s->inviter->endpoint_port)
		return err_set(
			e, -EEXIST,
			"the endpoint %s belongs to the inviting node: give this machine's own "
			"address with --endpoint",
			ip_port_text(&s->inviter->endpoint, s->inviter->endpoint_port, text));
	return 0;
}

static int take_name(const char *option, const char *name, char ret_name[MODEL_NAME_MAX],
		     struct err *e)
{
	if (model_name_check(name))
		return err_set(e, -EINVAL, "%s: got '%.40s', expected " NAME_RULE, option, name);
	snprintf(ret_name, MODEL_NAME_MAX, "%.31s", name);
	return 0;
}

static int read_names(struct mesh_setup *s, struct err *e)
{
	const struct mesh_node_options *o = s->options;
	const char *cluster = s->token ? s->token->cluster : o->cluster ? o->cluster : "edge";
	char host[MODEL_NAME_MAX];

	host_name(host);
	if (!o->name && model_name_check(host))
		return err_set(
			e, -EINVAL,
			"the host name '%s' is not a valid node name: choose one with --name",
			host);
	if (o->region && !strcmp(o->region, "REGION"))
		return err_set(e, -EINVAL,
			       "--region: replace REGION with the name of this machine's region, "
			       "such as fra");
	if (take_name("--name", o->name ? o->name : host, s->name, e) ||
	    take_name("--region", o->region, s->region, e))
		return e->code;
	return take_name("--cluster", cluster, s->cluster, e);
}

/* ---- the files */

/* The file may be a pipe. */
static int read_appended(struct mesh_setup *s, struct err *e)
{
	const char *name = s->options->append;
	FILE *f = name ? fopen(name, "re") : NULL;
	size_t len = f ? fread(s->appended, 1, sizeof(s->appended), f) : 0;
	int rc = 0;

	if (!name)
		return 0;
	if (!f || ferror(f))
		rc = err_set(e, -errno, "--append: cannot read %.100s: %s", name, strerror(errno));
	else if (len == sizeof(s->appended) || strlen(s->appended) != len)
		rc = err_set(e, -EINVAL, "--append: expected text of less than %zu bytes in %.100s",
			     sizeof(s->appended), name);
	if (f)
		fclose(f);
	return rc;
}

/* owner 0: root */
static int write_file_of(uid_t owner, const char *name, mode_t mode, const char *text,
			 struct err *e)
{
	int rc = file_create(name, text, strlen(text),
			     (struct file_options){.mode = mode, .owner = owner});

	return rc ? err_set(e, rc, "cannot create %s: %s", name, strerror(-rc)) : 0;
}

int mesh_write_file(const char *name, mode_t mode, const char *text, struct err *e)
{
	return write_file_of(0, name, mode, text, e);
}

/* Returns 1 if it has written the file, and 0 if the file had this text. A missing file counts as empty. */
static int update_file(const char *name, mode_t mode, const char *text, struct err *e)
{
	char kept[MESH_TOKEN_TEXT] = "";
	int rc = 0;

	(void)file_read(name, 0, kept, sizeof(kept)); /* it may be missing */
	if (strcmp(text, kept) != 0)
		rc = file_create(name, text, strlen(text),
				 (struct file_options){.mode = mode, .flags = FILE_REPLACE})
			     ?: 1;
	explicit_bzero(kept, sizeof(kept));
	return rc < 0 ? err_set(e, rc, "cannot write %s: %s", name, strerror(-rc)) : rc;
}

int mesh_keep_token(const struct mesh_token *t, struct err *e)
{
	char text[MESH_TOKEN_TEXT], id[INVITE_ID_TEXT] = "";
	uint8_t pub[MESH_KEY_BYTES];
	int rc;

	mesh_token_write(t, text);
	rc = update_file(MESH_TOKEN_FILE, 0600, text, e);
	explicit_bzero(text, sizeof(text));
	if (rc < 0)
		return rc;
	if (t->is_fleet) {
		mesh_key_pub(t->secret, pub);
		invite_id(pub, id);
	}
	return update_file(MODEL_TOKEN_ID_FILE, 0644, id, e) ?: rc;
}

/* Only an ephemeral node has these files. */
static void forget_token(void)
{
	(void)unlink(MESH_TOKEN_FILE);
	(void)unlink(MODEL_TOKEN_ID_FILE);
}

static void write_list(FILE *f, const char *key, const struct ectl_texts *list)
{
	for (size_t i = 0; i < list->count; i++)
		fprintf(f, "%s = %s\n", key, list->text[i]);
}

static void write_conf(const struct mesh_setup *s, const char *key_file, FILE *f)
{
	char addr[IP_TEXT_MAX], endpoint[ENDPOINT_TEXT_MAX], key[MESH_KEY_TEXT];
	char span[DURATION_TEXT_MAX];
	const struct mesh_node_options *o = s->options;
	const struct mesh_token *t = s->token;

	fprintf(f,
		"# Written by edgectl mesh. 'man edge.conf' describes each key.\n"
		"[node]\nname = %s\nregion = %s\n",
		s->name, s->region);
	if (o->ephemeral_s)
		fprintf(f, "ephemeral = %s\n", duration_text(o->ephemeral_s * 1000, span));
	fprintf(f,
		"\n[mesh]\ndevice = " MESH_DEVICE "\naddress = %s\ncluster = %s\nkey_file = %s\n"
		"wireguard = managed\nwireguard_key = %s\n",
		ip_text(&s->addr, addr), s->cluster, key_file, path[WIREGUARD_KEY]);
	fprintf(f, "wireguard_pub = %s\nendpoint = %s\n", mesh_key_text(s->pub, key),
		s->is_behind_nat ? "none"
				 : endpoint_text(s->endpoint_name, &s->endpoint, s->endpoint_port,
						 endpoint));
	if (o->mtu)
		fprintf(f, "mtu = %u\n", (unsigned int)o->mtu);
	if (s->inviter_count) {
		bool is_silent = (t && t->is_reverse) || (ip_is_zero(&s->inviter->endpoint) &&
							  !s->inviter->endpoint_name[0]);

		fprintf(f, "seed = %s\n", ip_port_text(&s->inviter->addr, s->inviter->port, addr));
		fprintf(f, "peer = %s %s %s\n", mesh_key_text(s->inviter->wg_pub, key),
			is_silent ? "none"
				  : endpoint_text(s->inviter->endpoint_name, &s->inviter->endpoint,
						  s->inviter->endpoint_port, endpoint),
			ip_text(&s->inviter->addr, addr));
	}
	if (s->has_summaries)
		fputs("\n[regions]\nmode = summaries\n", f);
	if (o->public_if.count) {
		fputs("\n[edge]\n", f);
		write_list(f, "public", &o->public_if);
		write_list(f, "vip_prefix", &o->vip_prefix);
		if (o->announce)
			fprintf(f, "announce = %s\n", o->announce);
		if (o->segment)
			fprintf(f, "segment = %s\n", o->segment);
		if (o->floating_hook)
			fprintf(f, "floating_hook = %s\n", o->floating_hook);
		write_list(f, "share", &o->share);
	}
	if (o->uplink.count || o->bridge.count || s->uplink[0])
		fputs("\n[worker]\n", f);
	write_list(f, "uplink", &o->uplink);
	if (!o->uplink.count && s->uplink[0])
		fprintf(f, "uplink = %s\n", s->uplink);
	write_list(f, "bridge", &o->bridge);
	if (o->containers.count)
		fputs("\n[containers]\n", f);
	write_list(f, "allow", &o->containers);
	if (s->appended[0])
		fprintf(f, "\n%s\n", s->appended);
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

void mesh_hold_signals(sigset_t *ret_before)
{
	sigset_t held;

	sigemptyset(&held);
	sigaddset(&held, SIGINT);
	sigaddset(&held, SIGHUP);
	sigaddset(&held, SIGTERM);
	(void)sigprocmask(SIG_BLOCK, &held, ret_before); /* the arguments are valid */
}

static int conf_text(const struct mesh_setup *s, const char *key_file, char ret_text[CONF_BYTES],
		     struct err *e)
{
	FILE *f = ectl_need(fmemopen(ret_text, CONF_BYTES, "w"));

	write_conf(s, key_file, f);
	return fclose(f) ? err_set(e, -E2BIG, "the configuration is too long") : 0;
}

int mesh_setup_write(const struct mesh_setup *s, struct err *e)
{
	char wg[MESH_KEY_TEXT + 1], cluster[2 * MESH_KEY_BYTES + 2], conf[CONF_BYTES];
	const char *const text[FILE_COUNT] = {wg, cluster, conf};
	const mode_t mode[FILE_COUNT] = {0600, 0600, 0644};
	const struct passwd *user = getpwnam(MESH_USER);
	sigset_t before;
	size_t made = 0;
	int rc;

	if (!user)
		return err_set(e, -ENOENT, "the user '" MESH_USER "' does not exist");
	mesh_hold_signals(&before);
	write_keys(s, wg, cluster);
	rc = conf_text(s, path[CLUSTER_KEY], conf, e);
	if (!rc)
		rc = make_dir(MESH_DIR, e);
	if (!rc && s->options->ephemeral_s && mesh_keep_token(s->token, e) < 0)
		rc = e->code;
	while (!rc && made < FILE_COUNT) {
		/* edged reads the cluster key as its owner, because operators are in edged's group. */
		rc = write_file_of(made == CLUSTER_KEY ? user->pw_uid : 0, path[made], mode[made],
				   text[made], e);
		made += !rc;
	}
	if (!rc && rename(path[NEW_CONF], MESH_CONF))
		rc = err_set(e, -errno, "cannot write " MESH_CONF ": %s", strerror(errno));
	if (rc)
		forget_token();
	while (rc && made > 0)
		unlink(path[--made]);
	(void)sigprocmask(SIG_SETMASK, &before, NULL);
	explicit_bzero(wg, sizeof(wg));
	explicit_bzero(cluster, sizeof(cluster));
	return rc;
}

/* ---- before anything is written */

/* A file in memory that a child process can open under ret_path. Returns its descriptor, or -1. */
static int memory_file(const char *text, char ret_path[32])
{
	int fd = memfd_create("edge", 0);

	snprintf(ret_path, 32, "/proc/self/fd/%d", fd);
	if (fd < 0 || (!fchmod(fd, 0600) && dprintf(fd, "%s", text) == (int)strlen(text)))
		return fd;
	close(fd);
	return -1;
}

static int run_check(const char *conf_path, struct err *e)
{
	const char *const check[] = {"edged", "--check", "-c", conf_path, NULL};
	struct err why;
	int rc = run_program_within(CHECK_S, check, NULL, NULL, 0, &why);

	if (rc == -EIO)
		return err_set(
			e, -EINVAL,
			"edged would not start, so nothing was written: correct the error above");
	if (rc)
		return err_set(e, rc,
			       "cannot check the configuration, so nothing was written: %.120s",
			       why.text);
	return 0;
}

/* edged reads the configuration and services.d, with a placeholder for the cluster key. */
static int try_conf(const struct mesh_setup *s, struct err *e)
{
	char key[2 * MESH_KEY_BYTES + 1] = "", conf[CONF_BYTES], key_path[32], conf_path[32];
	int key_fd, conf_fd = -1, rc;

	memset(key, '1', sizeof(key) - 1);
	key_fd = memory_file(key, key_path);
	rc = conf_text(s, key_path, conf, e);
	if (rc)
		goto out;
	conf_fd = memory_file(conf, conf_path);
	if (key_fd < 0 || conf_fd < 0)
		rc = err_set(e, -ENOMEM, "cannot check the configuration: out of memory or files");
	else
		rc = run_check(conf_path, e);
out:
	if (key_fd >= 0)
		close(key_fd);
	if (conf_fd >= 0)
		close(conf_fd);
	return rc;
}

/* The lock is on the parent of /etc/edge, which may not exist yet. It lasts until the process exits. */
int mesh_lock_setup(struct err *e)
{
	int fd = open("/etc", O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if (fd < 0 || !flock(fd, LOCK_EX | LOCK_NB) || errno != EWOULDBLOCK)
		return 0;
	close(fd);
	return err_set(e, -EBUSY,
		       "another 'edgectl mesh init', 'mesh join' or 'mesh return' is running: "
		       "wait for it");
}

int mesh_setup_begin(const struct mesh_node_options *o, const struct mesh_token *token,
		     struct mesh_setup *ret_setup, struct err *e)
{
	struct mesh_setup *s = ret_setup;
	struct ip_addr prefix = {.b = {0xfd}};

	*s = (struct mesh_setup){.options = &s->completed, .completed = *o, .token = token};
	if (o->replace)
		s->completed.name = o->replace;
	if (o->ephemeral_s && token && token->is_reverse)
		return err_set(
			e, -EINVAL,
			"--ephemeral cannot be used with a token from 'mesh invite --endpoint'");
	if ((token && mesh_list_inviters(s, e)) || mesh_lock_setup(e) || mesh_check_machine(e) ||
	    read_names(s, e) || read_appended(s, e) || read_endpoint(s, e) ||
	    mesh_setup_reach(s, e))
		return e->code;
	find_uplink(s->uplink, sizeof(s->uplink));
	mesh_key_new(s->secret, s->pub);
	randombytes_buf(s->cluster_key, sizeof(s->cluster_key));
	randombytes_buf(prefix.b + 1, 5); /* a unique local /48 (RFC 4193) */
	if (o->is_ipv4 || mesh_check_ipv6(NULL))
		prefix = MESH_IPV4_RANGE;
	s->addr = mesh_addr_of(token ? &token->inviter.addr : &prefix, s->pub);
	return mesh_check_node(s, e) || try_conf(s, e) ? e->code : 0;
}

/* ---- a node that is set up */

/* Collects what the options state, and detects neither an endpoint nor an uplink. */
static int read_options(const struct mesh_node_options *o, const struct mesh_token *token,
			struct mesh_setup *s, struct err *e)
{
	*s = (struct mesh_setup){.options = &s->completed, .completed = *o, .token = token};
	if (o->replace)
		s->completed.name = o->replace;
	s->is_behind_nat = o->endpoint && !strcmp(o->endpoint, "none");
	if (read_names(s, e) || read_appended(s, e) ||
	    (o->endpoint && !s->is_behind_nat && take_endpoint(s, o->endpoint, e)))
		return e->code;
	return mesh_setup_reach(s, e);
}

/* Takes over what the first set-up has detected or was told by the mesh. */
static void inherit(struct mesh_setup *s, const struct conf *old)
{
	s->addr = old->mesh_addr[0];
	memcpy(s->pub, old->wg_pub, sizeof(s->pub));
	s->has_summaries = old->has_summaries;
	if (!s->options->endpoint) {
		s->is_behind_nat = old->is_behind_nat;
		s->endpoint = old->wg_endpoint;
		s->endpoint_port = old->wg_endpoint_port;
		memcpy(s->endpoint_name, old->wg_endpoint_name, sizeof(s->endpoint_name));
	}
	find_uplink(s->uplink, sizeof(s->uplink));
	if (!s->uplink[0] || interface_type(s->uplink) != ARPHRD_ETHER)
		memcpy(s->uplink, old->uplink[0], sizeof(s->uplink));
	if (!s->token || !old->seed_count || !old->peer_count)
		return;
	s->inviter_count = 1;
	s->inviter->addr = old->peer->addr;
	s->inviter->port = old->seed->port;
	s->inviter->endpoint = old->peer_endpoint->addr;
	s->inviter->endpoint_port = old->peer_endpoint->port;
	memcpy(s->inviter->endpoint_name, old->peer_endpoint->name, ENDPOINT_NAME_MAX);
	memcpy(s->inviter->wg_pub, old->peer->wg_pub, sizeof(s->inviter->wg_pub));
}

int mesh_setup_rewrite(const struct mesh_node_options *o, const struct mesh_token *token,
		       const struct conf *old, struct err *e)
{
	char conf[CONF_BYTES], present[CONF_BYTES];
	struct mesh_setup s;
	int rc;

	if (!conf_has_backup_dir(old))
		return err_set(e, -EEXIST,
			       "--reconfigure: 'edgectl mesh' has not written " MESH_CONF
			       "; edit the file instead");
	if (mesh_lock_setup(e) || read_options(o, token, &s, e))
		return e->code;
	if (strcmp(s.cluster, old->cluster) != 0)
		return err_set(e, -EEXIST,
			       "this machine belongs to the mesh %s, and cannot move to %s",
			       old->cluster, s.cluster);
	inherit(&s, old);
	if (conf_text(&s, path[CLUSTER_KEY], conf, e))
		return e->code;
	if (file_read(MESH_CONF, 0, present, sizeof(present)) >= 0 && !strcmp(conf, present))
		return 0;
	if (mesh_check_settings(&s, e) || try_conf(&s, e))
		return e->code;
	rc = file_create(MESH_CONF, conf, strlen(conf),
			 (struct file_options){.mode = 0644, .flags = FILE_REPLACE});
	if (rc)
		return err_set(e, rc, "cannot write " MESH_CONF ": %s", strerror(-rc));
	if (!o->ephemeral_s)
		forget_token();
	return 1;
}

int mesh_setup_compare(const struct mesh_node_options *o, const struct mesh_token *token,
		       struct err *e)
{
	char conf[CONF_BYTES], conf_path[32];
	struct mesh_setup s;
	int fd, rc;

	if (read_options(o, token, &s, e) || conf_text(&s, path[CLUSTER_KEY], conf, e))
		return e->code;
	fd = memory_file(conf, conf_path);
	if (fd < 0)
		return err_set(e, -ENOMEM,
			       "cannot check the configuration: out of memory or files");
	rc = mesh_compare_conf(o, conf_path, e);
	close(fd);
	return rc;
}

void mesh_say(const struct ectl_line *l, const char *fmt, ...)
{
	char text[ECTL_TEXT_MAX];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	if (l->is_json)
		ectl_print_json(json_pack("{s:o}", "text", ctl_text_json(text)));
	else
		ectl_line("%s", text);
}
