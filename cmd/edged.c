/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/edged.c - the gossip process: wires store, keys, core, agent, loop and control socket together. Wiring only.
 *
 * Start  configuration, then privileges are dropped for good, then: store (lock), keys, generation (durable), core,
 *        agent, loop, control socket, join. The first packet leaves after the generation is on disk.
 * Reload SIGHUP: files of services.d are read again. The configuration is read at start alone.
 * Stop   SIGTERM, SIGINT: tell everyone that this node leaves. SIGUSR1: stop and stay a member (a restart: the
 *        forwarder goes on, the node is headless meanwhile). Then everything is closed, newest first.
 */
#include <errno.h>
#include <getopt.h>
#include <grp.h>
#include <linux/capability.h>
#include <pwd.h>
#include <signal.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "cmd/conf.h"
#include "cmd/control/server.h"
#include "cmd/key_access.h"
#include "cmd/keys.h"
#include "cmd/machine.h"
#include "cmd/mesh/invites.h"
#include "cmd/mesh_check.h"
#include "cmd/monitor/child.h"
#include "cmd/services_d.h"
#include "cmd/watchdog.h"
#include "edge/agent/flows/flows.h"
#include "edge/base/log.h"
#include "gossip/crypto/writers.h"
#include "gossip/blackbox/blackbox.h"

#define CONF_PATH "/etc/edge/edge.conf"
#define LEAVE_MS 300 /* for the word that we leave to get out, and again with the next probes */
#define MACHINE_EVERY_MS 60000 /* how often the addresses of the machine are recorded */
#define FILES_WANTED 4096
#define COUNT(a) (sizeof(a) / sizeof((a)[0]))

_Static_assert(CONF_PATTERNS_MAX <= AGENT_PATTERNS_MAX,
	       "the agent has room for what is configured");
_Static_assert(CONF_PATTERNS_MAX <= MODEL_PREFIXES_MAX, "a node's record holds every vip_prefix");

struct daemon {
	uv_loop_t uv;
	struct watchdog *dog;
	struct conf conf;
	struct err conf_problem; /* a line of conf that is ignored */
	struct node_key *key;
	struct seal *seal;
	struct store *store;
	bool has_lost_records; /* of its own: the store is new, the node is not */
	struct blackbox *box;
	struct gossip_core *core;
	struct agent *agent;
	struct gossip_loop *loop;
	struct writers writers;
	uint8_t writers_sum[WRITERS_SUM_BYTES];
	struct keys *keys;
	struct invites *invites;
	struct ctl *ctl;
	uv_signal_t sig[4];
	struct services_d *files;
	struct monitor *monitor;
	uv_timer_t leave_timer, machine_timer;
	uv_work_t machine_work; /* data: set while it runs */
	int machine_err;
	bool is_stopping;
	int status;
};

/* ---- privileges */

static int clear_capabilities(struct err *e)
{
	struct __user_cap_header_struct head = {.version = _LINUX_CAPABILITY_VERSION_3};
	struct __user_cap_data_struct none[_LINUX_CAPABILITY_U32S_3] = {0};

	/* No ambient set on some kernels: nothing to clear then. */
	(void)prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0);
	if (syscall(SYS_capset, &head, none))
		return err_set(e, -errno, "cannot drop capabilities: %s", strerror(errno));
	if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0))
		return err_set(e, -errno, "can't set no_new_privs: %s", strerror(errno));
	return 0;
}

static int drop_privileges(const char *user, struct err *e)
{
	struct passwd *pw;

	if (getuid() == 0) {
		errno = 0;
		pw = getpwnam(user);
		if (!pw)
			return err_set(e, -ENOENT,
				       "user %s does not exist: create it, or set [forwarder] user",
				       user);
		if (initgroups(user, pw->pw_gid) || setresgid(pw->pw_gid, pw->pw_gid, pw->pw_gid) ||
		    setresuid(pw->pw_uid, pw->pw_uid, pw->pw_uid))
			return err_set(e, -errno, "can't become user %s: %s", user,
				       strerror(errno));
		if (pw->pw_uid != 0 && setuid(0) == 0)
			return err_set(e, -EPERM, "still root after becoming user %s", user);
	}
	return clear_capabilities(e);
}

/* Returns the exit code of --restrict-keys. */
static int restrict_keys(const struct conf *c)
{
	struct err e = {0};

	if (!key_access_restrict(c, &e))
		return 0;
	edged_log("warn", "key_not_restricted", "why=\"%s\"", e.text);
	return 1;
}

static int check_state_dir(const struct conf *c, struct err *e)
{
	struct stat st;

	if (stat(c->state_dir, &st))
		return err_set(e, -errno, "state_dir %s: %s", c->state_dir, strerror(errno));
	if (!S_ISDIR(st.st_mode))
		return err_set(e, -ENOTDIR, "state_dir %s is not a directory", c->state_dir);
	if (access(c->state_dir, R_OK | W_OK | X_OK)) {
		int err = -errno; /* before getpwuid() changes it */
		struct passwd *pw = getpwuid(getuid());

		return err_set(e, err, "state_dir %s: user %s can't write there", c->state_dir,
			       pw ? pw->pw_name : "?");
	}
	return 0;
}

/* Sockets of checks, streams and clients; the soft limit is often 1024. */
static void raise_files(void)
{
	struct rlimit rl;

	if (getrlimit(RLIMIT_NOFILE, &rl) || rl.rlim_cur >= FILES_WANTED)
		return;
	rl.rlim_cur = rl.rlim_max < FILES_WANTED ? rl.rlim_max : FILES_WANTED;
	/* As many as there are then: what lacks one says so. */
	(void)setrlimit(RLIMIT_NOFILE, &rl);
}

/* ---- start */

/* A node that is neither edge nor worker needs none. */
static bool has_forwarder(const struct conf *c)
{
	return c->public_count || c->uplink_count || c->bridge_count;
}

static int open_store(struct daemon *d, struct err *e)
{
	bool was_reset = false;
	int err = store_open(d->conf.state_dir, &d->uv, &d->store, &was_reset, e);

	if (!err && was_reset)
		edged_log(
			"error", "store_reset",
			"dir=%s why=\"the database was damaged and is set aside; peers refill it\"",
			d->conf.state_dir);
	return err;
}

/* A node that had a key before its store was made has lived, and other nodes know what it had. */
static void find_lost(struct daemon *d, bool had_key, bool is_new)
{
	uint64_t lost = had_key && is_new;

	/* If it can't be kept, the next start asks them again, or has all. */
	if (lost)
		(void)store_set_setting(d->store, AGENT_LOST_RECORDS, lost);
	else if (store_get_setting(d->store, AGENT_LOST_RECORDS, &lost, 0))
		lost = 0;
	d->has_lost_records = lost;
}

static int next_generation(struct daemon *d, bool had_key, uint64_t *ret_generation, struct err *e)
{
	uint64_t generation, now = (uint64_t)time(NULL);
	int err = store_get_generation(d->store, &generation);

	if (err)
		return err_set(e, err, "can't read this node's generation: %s", strerror(-err));
	find_lost(d, had_key, !generation);
	generation = (generation > now ? generation : now) + 1;
	err = store_set_generation(d->store, generation);
	if (err) {
		struct store_status st;

		store_get_status(d->store, &st);
		if (!st.is_broken)
			return err_set(e, err, "can't store this node's generation in %s: %s",
				       d->conf.state_dir, strerror(-err));
		/* The disk is known to be bad: the clock keeps generations apart until it is mended. */
		edged_log("error", "generation_not_durable", "dir=%s why=\"%s\"", d->conf.state_dir,
			  strerror(-err));
	}
	*ret_generation = generation;
	return 0;
}

/* A node without one is a node all the same. */
static void open_box(struct daemon *d)
{
	char path[CONF_TEXT_MAX + 16];
	struct err e = {0};

	snprintf(path, sizeof(path), "%s/blackbox", d->conf.state_dir);
	if (blackbox_open(path, 0, &d->box, &e))
		edged_log("warn", "no_blackbox", "why=\"%s\"", e.text);
}

/* Kinds of shared records that not everybody may write: removal, service, override, filter, key ring. */
#define GUARDED_KINDS                                                                              \
	(1ull << (RECORD_KIND_REMOVAL - 64) | 1ull << (MODEL_KIND_SERVICE - 64) |                  \
	 1ull << (MODEL_KIND_OVERRIDE - 64) | 1ull << (MODEL_KIND_FILTER - 64) |                   \
	 1ull << (KEYRING_KIND - 64))

static void guard(struct daemon *d, struct gossip_config *g)
{
	struct node_id self;

	node_id_of_pub(g->pub, &self);
	d->writers.guarded = GUARDED_KINDS;
	d->writers.count = d->conf.writer_count;
	memcpy(d->writers.id, d->conf.writer, sizeof(d->writers.id));
	writers_guard(&d->writers, &self, &g->signer);
	writers_sum(&d->writers, d->writers_sum);
}

static int open_core(struct daemon *d, struct err *e)
{
	const struct conf *c = &d->conf;
	struct gossip_config g = {.has_forwarder = has_forwarder(c),
				  .has_regions = c->has_summaries};
	char path[CONF_TEXT_MAX + 16];
	bool had_key;
	int err;

	snprintf(path, sizeof(path), "%s/node.key", c->state_dir);
	had_key = !access(path, F_OK);
	err = node_key_open(path, &d->key, e);
	if (err)
		return err;
	randombytes_buf(&g.boot_nonce, sizeof(g.boot_nonce));
	randombytes_buf(&g.seed, sizeof(g.seed));
	err = seal_open_file(c->key_file, c->cluster, d->key, g.boot_nonce, &d->seal, e);
	if (!err)
		err = next_generation(d, had_key, &g.generation, e);
	if (err)
		return err;
	g.has_lost_records = d->has_lost_records;
	memcpy(g.name, c->name, sizeof(g.name));
	memcpy(g.region, c->region, sizeof(g.region));
	node_key_pub(d->key, g.pub);
	memcpy(g.addr.ip, c->mesh_addr[0].b, sizeof(g.addr.ip));
	g.addr.port = c->mesh_port;
	g.signer = node_key_signer(d->key);
	guard(d, &g);
	open_box(d);
	if (d->box)
		blackbox_attach(d->box, &g);
	return gossip_core_new(&g, uv_hrtime() / 1000000, &d->core, e);
}

static void copy_first_peers(const struct conf *c, struct agent_config *a)
{
	_Static_assert(MESH_PEERS_MAX <= AGENT_FIRST_PEERS_MAX, "first_peer is too small");
	for (size_t i = 0; i < c->peer_count; i++) {
		const struct mesh_peer *p = &c->peer[i];

		a->first_peer[i] = (struct agent_guest){.addr = p->addr,
							.endpoint = p->endpoint,
							.endpoint_port = p->endpoint_port};
		memcpy(a->first_peer[i].wg_pub, p->wg_pub, sizeof(p->wg_pub));
	}
	a->first_peer_count = c->peer_count;
}

static int open_agent(struct daemon *d, struct err *e)
{
	const struct conf *c = &d->conf;
	char check_dir[CHECK_DIR_MAX] = "";
	struct agent_config a = {.bridge_count = c->bridge_count,
				 .order_count = c->order_count,
				 .manage_wireguard = c->wireguard_managed,
				 .has_seeds = c->seed_count > 0,
				 .seed = c->seed,
				 .seed_count = c->seed_count,
				 .has_regions = c->has_summaries,
				 .has_lost_records = d->has_lost_records,
				 .fwd_socket = has_forwarder(c) ? c->fwd_socket : NULL,
				 .version = EDGE_VERSION,
				 .state_dir = c->state_dir,
				 .read_host = host_addresses_read,
				 .read_underlay = host_underlay_read,
				 .mesh_device = c->mesh_device,
				 .conf_problem = d->conf_problem.text,
				 .checks = {.program_dir = check_dir, .ca_file = c->check_ca}};

	snprintf(a.self.name, sizeof(a.self.name), "%s", c->name);
	snprintf(a.self.region, sizeof(a.self.region), "%s", c->region);
	snprintf(a.self.version, sizeof(a.self.version), "%s", EDGE_VERSION);
	a.self.mesh_addr = c->mesh_addr[0];
	if (c->mesh_addr_count > 1)
		a.self.mesh_addr2 = c->mesh_addr[1];
	a.self.is_edge = c->public_count > 0;
	a.self.is_worker = c->uplink_count > 0 || c->bridge_count > 0;
	if (c->wireguard_managed) {
		memcpy(a.self.wg_pub, c->wg_pub, sizeof(a.self.wg_pub));
		a.self.wg_addr = c->wg_endpoint;
		a.self.wg_port = c->wg_endpoint_port;
	}
	copy_first_peers(c, &a);
	memcpy(a.order, c->order, sizeof(a.order));
	memcpy(a.self.vips.prefix, c->vip_prefix, c->vip_prefix_count * sizeof(*c->vip_prefix));
	a.self.vips.count = (uint8_t)c->vip_prefix_count;
	a.self.vips.is_told = a.self.is_edge;
	memcpy(a.bridge, c->bridge, sizeof(a.bridge));
	if (c->check_dir[0] && check_dir_trust(c->check_dir, check_dir, e))
		return e->code;
	return agent_open(&d->uv, &a, d->core, d->store, &d->agent, e);
}

static void on_event(const struct gossip_event *ev, void *arg)
{
	struct daemon *d = arg;

	keys_event(d->keys, ev);
	agent_event(ev, d->agent);
}

static void on_direct(const struct node_id *sender, const struct gossip_addr *from,
		      const uint8_t *payload, size_t len, void *arg)
{
	struct daemon *d = arg;

	if (d->agent)
		agent_flows_recv(d->agent, sender, from, payload, len);
}

/* What is not sealed: of the key ring, or a guest's who wants to join. */
static int on_clear(const struct gossip_addr *from, const uint8_t *msg, size_t len, void *arg)
{
	struct daemon *d = arg;

	return len > 1 && msg[1] == MESH_QUESTION ? invites_recv(d->invites, from, msg, len)
						  : keys_clear(from, msg, len, d->keys);
}

static int open_invites(struct daemon *d, struct err *e)
{
	const struct conf *c = &d->conf;
	struct invites_config v = {.state_dir = c->state_dir,
				   .cluster = c->cluster,
				   .addr = c->mesh_addr[0],
				   .endpoint = c->wg_endpoint,
				   .port = c->mesh_port,
				   .endpoint_port = c->wg_endpoint_port,
				   .is_managed = c->wireguard_managed,
				   .agent = d->agent,
				   .core = d->core,
				   .keyring = keys_ring(d->keys),
				   .loop = d->loop};

	memcpy(v.wg_pub, c->wg_pub, sizeof(v.wg_pub));
	return invites_open(&d->uv, &v, &d->invites, e);
}

/* The keys are known: now it may speak. Others send packets as soon as they hear it, so the maps come first. */
static bool on_keys(void *arg)
{
	struct daemon *d = arg;
	int err;

	if (!d->agent || agent_awaits_maps(d->agent))
		return false;
	err = gossip_core_join(d->core, gossip_loop_now_ms(d->loop), d->conf.seed,
			       d->conf.seed_count);
	if (err)
		edged_log("error", "failed", "why=\"can't join: %s\"", strerror(-err));
	gossip_loop_hold(d->loop, false);
	gossip_loop_pump(d->loop);
	return true;
}

static int open_keys(struct daemon *d, struct err *e)
{
	struct keys_config k = {.state_dir = d->conf.state_dir,
				.cluster = d->conf.cluster,
				.seeds = d->conf.seed,
				.seed_count = d->conf.seed_count,
				.writers_sum = d->writers_sum,
				.key = d->key,
				.seal = d->seal,
				.core = d->core,
				.ready_cb = on_keys,
				.arg = d};

	return keys_open(&d->uv, &k, &d->keys, e);
}

static int open_network(struct daemon *d, struct err *e)
{
	const struct conf *c = &d->conf;
	struct gossip_loop_config l = {.device = c->mesh_device[0] ? c->mesh_device : NULL,
				       .ping_port = DP_PING_PORT,
				       .core = d->core,
				       .seal = d->seal,
				       .event_cb = on_event,
				       .arg = d,
				       .direct_cb = on_direct,
				       .clear_cb = on_clear,
				       .clear_arg = d};
	struct ctl_config ctl = {.path = c->control,
				 .group = c->group[0] ? c->group : NULL,
				 .read_group = c->read_group[0] ? c->read_group : NULL,
				 .cluster = c->cluster,
				 .agent = d->agent,
				 .core = d->core,
				 .store = d->store,
				 .keyring = keys_ring(d->keys),
				 .writers_sum = d->writers_sum,
				 .version = EDGE_VERSION};
	int err;

	memcpy(l.bind.ip, c->mesh_addr[0].b, sizeof(l.bind.ip));
	l.bind.port = c->mesh_port;
	err = gossip_loop_open(&d->uv, &l, &d->loop, e);
	if (err)
		return err;
	agent_set_loop(d->agent, d->loop);
	err = open_invites(d, e);
	if (err)
		return err;
	ctl.loop = d->loop;
	ctl.invites = d->invites;
	err = ctl_open(&d->uv, &ctl, &d->ctl, e);
	if (err)
		return err;
	gossip_loop_hold(d->loop, true);
	keys_start(d->keys, d->loop);
	return 0;
}

/* ---- the record of this machine (cmd/machine.h) follows its addresses */

static void record_machine(uv_work_t *w)
{
	struct daemon *d = w->data;

	d->machine_err = machine_record(&d->conf);
}

static void on_machine_recorded(uv_work_t *w, int status)
{
	struct daemon *d = w->data;

	(void)status; /* the work is never cancelled */
	w->data = NULL;
	if (d->machine_err)
		edged_log("warn", "not_durable", "file=%s/" MACHINE_FILE " error=\"%s\"",
			  d->conf.state_dir, strerror(-d->machine_err));
}

static void on_machine_timer(uv_timer_t *t)
{
	struct daemon *d = t->data;

	if (d->machine_work.data)
		return;
	d->machine_work.data = d;
	uv_queue_work(&d->uv, &d->machine_work, record_machine, on_machine_recorded);
}

/* ---- stop: newest first, each when the one before it is closed */

static void on_handle_closed(uv_handle_t *h)
{
	(void)h;
}

static void on_store_closed(void *arg)
{
	struct daemon *d = arg;

	d->store = NULL;
	for (size_t i = 0; i < COUNT(d->sig); i++)
		if (!uv_is_closing((uv_handle_t *)&d->sig[i]))
			uv_close((uv_handle_t *)&d->sig[i], on_handle_closed);
	keys_stop(d->keys);
	if (!uv_is_closing((uv_handle_t *)&d->leave_timer))
		uv_close((uv_handle_t *)&d->leave_timer, on_handle_closed);
	if (!uv_is_closing((uv_handle_t *)&d->machine_timer))
		uv_close((uv_handle_t *)&d->machine_timer, on_handle_closed);
}

static void on_loop_closed(void *arg)
{
	struct daemon *d = arg;

	d->loop = NULL;
	if (d->store)
		store_close(d->store, on_store_closed, d);
	else
		on_store_closed(d);
}

static void on_agent_closed(void *arg)
{
	struct daemon *d = arg;

	d->agent = NULL;
	keys_stop(d->keys); /* its timer sends through the loop */
	invites_close(d->invites);
	if (d->loop)
		gossip_loop_close(d->loop, on_loop_closed, d);
	else
		on_loop_closed(d);
}

static void on_ctl_closed(void *arg)
{
	struct daemon *d = arg;

	d->ctl = NULL;
	services_d_close(d->files);
	d->files = NULL;
	if (d->agent)
		agent_close(d->agent, on_agent_closed, d);
	else
		on_agent_closed(d);
}

static void close_all(struct daemon *d)
{
	monitor_stop(d->monitor);
	d->monitor = NULL;
	if (d->ctl)
		ctl_close(d->ctl, on_ctl_closed, d);
	else
		on_ctl_closed(d);
}

static void on_leave_timer(uv_timer_t *t)
{
	close_all(t->data);
}

static void on_signal(uv_signal_t *s, int signum)
{
	struct daemon *d = s->data;
	bool is_leaving = signum != SIGUSR1;

	if (d->is_stopping)
		return;
	if (signum == SIGHUP) {
		services_d_reload(d->files);
		return;
	}
	d->is_stopping = true;
	edged_log("info", "stopping", "signal=%d leave=%d", signum, is_leaving);
	if (!is_leaving) {
		close_all(d);
		return;
	}
	gossip_core_leave(d->core, gossip_loop_now_ms(d->loop));
	gossip_loop_pump(d->loop);
	uv_timer_start(&d->leave_timer, on_leave_timer, LEAVE_MS, 0);
}

static int open_signals(struct daemon *d, struct err *e)
{
	static const int signum[COUNT(d->sig)] = {SIGTERM, SIGINT, SIGUSR1, SIGHUP};
	int err = 0;

	for (size_t i = 0; i < COUNT(signum) && !err; i++)
		err = uv_signal_start(&d->sig[i], on_signal, signum[i]);
	return err ? err_set(e, err, "signals: %s", uv_strerror(err)) : 0;
}

/* ---- main */

static int check_addresses(struct daemon *d, struct err *e)
{
	int err = mesh_check_start(&d->conf, &d->conf_problem, e);

	if (d->conf_problem.code)
		edged_log("warn", "address_ignored", "text=\"%s\"", d->conf_problem.text);
	return err;
}

static int start(struct daemon *d, struct err *e)
{
	int err;

	if (getuid() == 0)
		(void)restrict_keys(&d->conf); /* a read-only /etc must not keep the node down */
	err = drop_privileges(d->conf.fwd_user, e);
	if (!err)
		err = check_state_dir(&d->conf, e);
	if (!err)
		err = check_addresses(d, e);
	if (!err)
		err = open_store(d, e);
	if (!err)
		err = open_core(d, e);
	if (!err)
		err = open_agent(d, e);
	if (!err)
		err = open_keys(d, e);
	if (!err)
		err = open_network(d, e);
	if (!err)
		err = services_d_open(&d->uv, d->conf.services_dir, d->agent, &d->files, e);
	if (!err)
		err = open_signals(d, e);
	return err;
}

static int connect_monitor(void *arg)
{
	struct daemon *d = arg;

	return ctl_open_reader(d->ctl);
}

/* A node without one is a node all the same. */
static void open_monitor(struct daemon *d)
{
	char listen[IP_TEXT_MAX];

	if (d->conf.monitor_port)
		d->monitor = monitor_start(
			&d->uv, ip_port_text(&d->conf.monitor_addr, d->conf.monitor_port, listen),
			connect_monitor, d);
}

static int run(struct daemon *d)
{
	struct err e = {0};
	int err;

	signal(SIGPIPE, SIG_IGN);
	umask(077);
	raise_files();
	if (sodium_init() < 0 || uv_loop_init(&d->uv)) {
		edged_log("error", "failed", "why=\"libsodium or libuv can't start\"");
		return 1;
	}
	for (size_t i = 0; i < COUNT(d->sig); i++) {
		uv_signal_init(&d->uv, &d->sig[i]);
		d->sig[i].data = d;
	}
	uv_timer_init(&d->uv, &d->leave_timer);
	uv_timer_init(&d->uv, &d->machine_timer);
	d->leave_timer.data = d->machine_timer.data = d;
	if (start(d, &e)) {
		edged_log("error", "failed", "why=\"%s\"", e.text);
		watchdog_failed(e.text);
		d->status = 1;
		d->is_stopping = true;
		close_all(d);
	} else {
		/* Without a thread to look, it runs all the same. */
		if (watchdog_start(&d->uv, "edged", WATCHDOG_LIMIT_MS, &d->dog, &e))
			edged_log("warn", "unwatched", "why=\"%s\"", e.text);
		watchdog_ready(d->dog);
		edged_log("info", "started", "node=%s region=%s version=%s", d->conf.name,
			  d->conf.region, EDGE_VERSION);
		open_monitor(d);
		uv_timer_start(&d->machine_timer, on_machine_timer, 0, MACHINE_EVERY_MS);
	}
	uv_run(&d->uv, UV_RUN_DEFAULT);
	watchdog_stop(d->dog);
	uv_run(&d->uv, UV_RUN_DEFAULT);
	err = uv_loop_close(&d->uv);
	if (err) {
		edged_log("error", "unclean", "why=\"a handle is still open: %s\"",
			  uv_strerror(err));
		d->status = 1;
	}
	keys_free(d->keys);
	invites_free(d->invites);
	if (d->core)
		gossip_core_free(d->core);
	blackbox_close(d->box);
	if (d->seal)
		seal_free(d->seal);
	if (d->key)
		node_key_free(d->key);
	if (!d->status)
		edged_log("info", "stopped", "node=%s", d->conf.name);
	return d->status;
}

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
			puts("edged " EDGE_VERSION);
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
	if (is_check && check(&d.conf, &e)) {
		log_startup_error("edged", e.text);
		return 2;
	}
	if (is_check) {
		printf("%s is good\n", path);
		return 0;
	}
	if (is_restrict)
		return restrict_keys(&d.conf);
	if (machine_is_copy(&d.conf, why)) {
		edged_log("error", "failed", "why=\"%s\"", why);
		watchdog_failed(why);
		return 1;
	}
	return run(&d);
}
