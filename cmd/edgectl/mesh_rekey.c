/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* mesh rekey: a new WireGuard key for this node, while it serves. edge/agent/link/wg_peers.c says how the others follow.
 *
 * The new key stands in a file beside the old one until all is done: what was broken off, at whatever moment, is finished by the
 * next call, with the same key. */
#include "cmd/edgectl/mesh.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include "cmd/config/conf.h"
#include "edge/os/run.h"
#include "gossip/os/file.h"

#define CONF "/etc/edge/edge.conf"
#define CONF_BYTES (1u << 20)
#define HEARD_S 6     /* until others answer by a key: WireGuard tries again after 5 */
#define REPEAT_MS 300 /* before the switch, the new key is announced again */

struct rekey {
	const struct ectl_line *line;
	struct ctl_client *c;
	struct conf conf;
	char key_new[CONF_TEXT_MAX + 4];
	uint8_t pub[MESH_KEY_BYTES];
	bool is_resumed, has_conf; /* CONF ".new" is to take its place */
	bool is_told;		   /* the others may have moved to the new key, or are about to */
	uint64_t switch_ms, tokens;
	size_t others, live, answers; /* nodes: known, alive, with a tunnel by the device's key */
	int dir;
};

/* ---- the files */

/* That of an attempt that was broken off, or another. */
static int take_key(struct rekey *r, struct err *e)
{
	uint8_t secret[MESH_KEY_BYTES];
	char text[MESH_KEY_TEXT + 2] = "";
	FILE *f;
	int rc = 0;

	snprintf(r->key_new, sizeof(r->key_new), "%s.new", r->conf.wg_key_file);
	f = fopen(r->key_new, "re");
	r->is_resumed = f != NULL;
	if (f) {
		if (!fgets(text, sizeof(text), f) || !mesh_key_read(text, secret))
			rc = err_set(e, -EBADMSG,
				     "%s does not contain a WireGuard key: delete it, and run the "
				     "command again",
				     r->key_new);
		else
			mesh_key_pub(secret, r->pub);
		fclose(f);
	} else {
		mesh_key_new(secret, r->pub);
		mesh_key_text(secret, text);
		text[strlen(text)] = '\n';
		rc = mesh_write_file(r->key_new, 0600, text, e);
	}
	explicit_bzero(secret, sizeof(secret));
	explicit_bzero(text, sizeof(text));
	return rc;
}

/* The configuration with the new key in the old one's place; all else stays as it was written. */
static int next_conf(struct rekey *r, struct err *e)
{
	char old[MESH_KEY_TEXT], now[MESH_KEY_TEXT], *text, *at;
	ssize_t len;
	int rc = 0;

	if (!memcmp(r->conf.wg_pub, r->pub, sizeof(r->pub)))
		return 0;
	text = ectl_need(calloc(1, CONF_BYTES));
	len = file_read(CONF, 0, text, CONF_BYTES);
	mesh_key_text(r->conf.wg_pub, old);
	mesh_key_text(r->pub, now);
	at = strstr(text, old);
	if (!at || strlen(text) != (size_t)len)
		rc = err_set(e, -EINVAL,
			     CONF
			     ": cannot find the wireguard_pub value %s: save the file as UTF-8",
			     old);
	for (; at; at = strstr(at, old))
		memcpy(at, now, strlen(now));
	(void)unlink(CONF ".new");
	if (!rc)
		rc = mesh_write_file(CONF ".new", 0644, text, e);
	r->has_conf = !rc;
	free(text);
	return rc;
}

static void forget(const struct rekey *r)
{
	(void)unlink(r->key_new);
	(void)unlink(CONF ".new");
}

/* ---- the others */

static int tell(struct rekey *r, const uint8_t pub[MESH_KEY_BYTES], bool is_used, struct err *e)
{
	struct ctl_args a = {.has = CTL_BIT(name) | (is_used ? CTL_BIT(verb) : 0), .verb = "used"};
	const msgpack_object *result;
	int rc;

	mesh_key_text(pub, a.name);
	rc = ectl_call(r->c, "mesh.key", &a, &result, e);
	if (rc)
		return rc;
	r->switch_ms = ectl_uint(result, "switch_ms");
	r->tokens = ectl_uint(result, "tokens");
	return 0;
}

/* Who is off learns the key from a node that lives. */
static int find_witness(struct rekey *r, struct err *e)
{
	size_t live = 0;
	const msgpack_object *result;
	int rc = ectl_call(r->c, "node.list", &r->line->args, &result, e);

	if (rc)
		return rc;
	for (size_t i = 0; i < ectl_count(result, "nodes"); i++) {
		const msgpack_object *n = ectl_at(result, "nodes", i);

		if (ectl_bool(n, "is_self") || ectl_bool(n, "is_removed"))
			continue;
		r->others++;
		live += !ectl_bool(n, "is_summary") && !strcmp(ectl_str(n, "state"), "alive");
	}
	if (!r->others || live || r->is_resumed)
		return 0;
	(void)err_set(e, -EHOSTUNREACH,
		      "no other node of this region is reachable, so none would learn the new key: "
		      "try again when one is up");
	return CTL_REFUSED;
}

/* Announces the key, and returns at the moment to switch. An edged that has restarted meanwhile announces the old key again, so the
 * announcement is repeated. If the switch is late, the other nodes drop this node's packets, so no request comes just before it. */
static int tell_all(struct rekey *r, struct err *e)
{
	int rc;

	r->is_told = true;
	rc = tell(r, r->pub, false, e);
	if (rc == CTL_REFUSED)
		r->is_told = false;
	if (rc)
		return rc;
	(void)setpriority(PRIO_PROCESS, 0, PRIO_MIN); /* only matters on a busy machine */
	if (r->switch_ms > REPEAT_MS)
		usleep((useconds_t)(r->switch_ms - REPEAT_MS) * 1000);
	rc = tell(r, r->pub, false, e);
	if (!rc)
		usleep((useconds_t)r->switch_ms * 1000);
	return rc;
}

/* ---- the device */

static int set_key(const struct rekey *r, const char *file, struct err *e)
{
	return mesh_device_set_key(r->conf.mesh_device, file, e);
}

/* Of the live nodes, those whose tunnel was made anew since then. */
static int count_answers(struct rekey *r, unsigned long long since_s, char *dump, struct err *e)
{
	const char *const show[] = {"wg", "show", "all", "dump", NULL};
	const msgpack_object *result;
	int rc = ectl_call(r->c, "node.list", &r->line->args, &result, e);

	r->live = r->answers = 0;
	if (rc)
		return rc;
	for (size_t i = 0; i < ectl_count(result, "nodes"); i++) {
		const msgpack_object *n = ectl_at(result, "nodes", i);
		char *at = dump;
		struct mesh_tunnel t;
		struct ip_addr addr;
		uint16_t port;

		if (ectl_bool(n, "is_self") || ectl_bool(n, "is_summary") ||
		    ip_parse_addr_port(ectl_str(n, "addr"), &addr, &port))
			continue;
		r->live += !strcmp(ectl_str(n, "state"), "alive");
		if (run_program(show, NULL, dump, MESH_DUMP_BYTES, e))
			continue;
		while (mesh_next_tunnel(&at, &t))
			r->answers += mesh_tunnel_leads(&t, &addr) && t.handshake_s >= since_s;
	}
	return 0;
}

/* Does anybody answer by the key that the device has now? Waits for all that live. */
static bool is_answered(struct rekey *r, struct err *e)
{
	unsigned long long since_s = (unsigned long long)time(NULL);
	char *dump = ectl_need(calloc(1, MESH_DUMP_BYTES));
	int rc = 0;

	for (int i = 0; !rc && r->others && i < HEARD_S * 5; i++) {
		usleep(200000);
		rc = count_answers(r, since_s, dump, e);
		if (r->answers && r->answers >= r->live)
			break;
	}
	explicit_bzero(dump, MESH_DUMP_BYTES); /* the private key is in it */
	free(dump);
	return r->answers || !r->others;
}

static int keep(struct rekey *r, struct err *e)
{
	if ((r->has_conf && rename(CONF ".new", CONF)) || rename(r->key_new, r->conf.wg_key_file) ||
	    fsync(r->dir)) {
		(void)err_set(e, -errno, "the new key is in use, but cannot be saved: %s",
			      strerror(errno));
		return CTL_REFUSED;
	}
	/* An edgefwd that was started meanwhile has set the old one. */
	(void)set_key(r, r->conf.wg_key_file, e);
	return tell(r, r->pub, true, e);
}

/* The old key, until its last handshake is a second ago: WireGuard tells their seconds alone. A device that has the new key already
 * would shake no hands for it. */
static int begin_anew(struct rekey *r, struct err *e)
{
	const char *const show[] = {"wg", "show", "all", "dump", NULL};
	char *dump = ectl_need(calloc(1, MESH_DUMP_BYTES));
	int rc = set_key(r, r->conf.wg_key_file, e);

	for (int i = 0; !rc && i < HEARD_S; i++) {
		unsigned long long last_s = 0;
		struct mesh_tunnel t;
		char *at = dump;

		usleep(1100000);
		rc = run_program(show, NULL, dump, MESH_DUMP_BYTES, e);
		while (!rc && mesh_next_tunnel(&at, &t))
			last_s = t.handshake_s > last_s ? t.handshake_s : last_s;
		if (last_s < (unsigned long long)time(NULL))
			break;
	}
	explicit_bzero(dump, MESH_DUMP_BYTES); /* the private key is in it */
	free(dump);
	return rc;
}

static int switch_key(struct rekey *r, struct err *e)
{
	struct err other;

	if ((r->is_resumed && begin_anew(r, e)) || set_key(r, r->key_new, e))
		return CTL_REFUSED;
	if (is_answered(r, e))
		return keep(r, e);
	if (set_key(r, r->conf.wg_key_file, e) || tell(r, r->conf.wg_pub, false, &other))
		return CTL_REFUSED;
	r->is_told = !is_answered(r, e);
	(void)err_set(
		e, -EHOSTUNREACH,
		r->is_told
			? "no other node responds with the old or the new key"
			: "no other node responds with the new key, so the old key stays in use");
	return CTL_REFUSED;
}

/* ---- the command */

static void say(const struct rekey *r)
{
	char text[MESH_KEY_TEXT];

	mesh_key_text(r->pub, text);
	if (r->line->is_json) {
		ectl_print_json(json_pack("{s:s, s:I, s:I, s:I}", "key", text, "live",
					  (json_int_t)r->live, "answers", (json_int_t)r->answers,
					  "tokens", (json_int_t)r->tokens));
		return;
	}
	ectl_line("the new key is %s; %zu of %zu live nodes use it", text, r->answers, r->live);
	if (r->tokens)
		ectl_line("this node's join tokens are now invalid: create new ones with 'edgectl "
			  "mesh invite'");
}

/* One at a time, and not ended by the terminal: what was said can't be taken back by silence. */
static int hold(struct rekey *r, struct err *e)
{
	int fd = r->dir = open("/etc/edge", O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if (fd < 0 || flock(fd, LOCK_EX | LOCK_NB)) /* until the process ends */
		return err_set(e, -EBUSY, "/etc/edge: %s",
			       fd < 0 ? strerror(errno)
				      : "another 'edgectl mesh rekey' is running");
	mesh_hold_signals(NULL);
	return 0;
}

int mesh_rekey(const struct ectl_line *l, struct ctl_client *c, enum ectl_exit *ret_exit,
	       struct err *e)
{
	struct rekey r = {.line = l, .c = c};
	char why[sizeof(e->text)];
	int rc;

	(void)ret_exit;
	if (geteuid() != 0)
		(void)err_set(
			e, -EPERM,
			"only root can change a node's WireGuard key: run the command with sudo");
	else if (!conf_load(CONF, &r.conf, e) &&
		 (!r.conf.wireguard_managed || !r.conf.wg_key_file[0]))
		(void)err_set(e, -EOPNOTSUPP,
			      "this node's WireGuard interface was not created by edgectl mesh: "
			      "change its key with the tool that created it");
	if (e->code || hold(&r, e) || take_key(&r, e))
		return CTL_REFUSED;
	rc = next_conf(&r, e) ? CTL_REFUSED : find_witness(&r, e);
	if (!rc) {
		fputs("announcing the new key to the other nodes; this takes a few seconds\n",
		      stderr);
		rc = tell_all(&r, e);
	}
	if (!rc)
		rc = switch_key(&r, e);
	if (!rc) {
		say(&r);
		return 0;
	}
	if (!r.is_told && !r.is_resumed) {
		forget(&r);
	} else {
		snprintf(why, sizeof(why), "%s", e->text);
		(void)err_set(e, e->code,
			      "%.120s; other nodes may already have the new key, so run the "
			      "command again",
			      why);
	}
	return rc;
}
