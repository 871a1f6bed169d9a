/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Opens the parts of edged, each with its share of the configuration. */
#include <sodium.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "cmd/daemon/daemon.h"
#include "cmd/config/machine.h"
#include "cmd/config/mesh_check.h"
#include "edge/agent/flows/flows.h"
#include "edge/base/version.h"
#include "edge/model/share.h"

#define GENERATION_WAIT_S 3 /* quick restarts put the stored generation ahead of the clock */
#define GENERATION_STEP_MAX 65536

_Static_assert(CONF_PATTERNS_MAX <= AGENT_PATTERNS_MAX,
	       "the agent has room for what is configured");
_Static_assert(CONF_PATTERNS_MAX <= MODEL_PREFIXES_MAX, "a node's record holds every vip_prefix");

/* A node that is neither edge nor worker needs none. */
static bool has_forwarder(const struct conf *c)
{
	return c->public_count || c->uplink_count || c->bridge_count;
}

static int open_store(struct daemon *d, struct err *e)
{
	struct store_status st;
	bool was_reset = false;
	int err = store_open(d->conf.state_dir, &d->uv, &d->store, &was_reset, e);

	if (!err && was_reset)
		edged_log(
			"error", "store_reset",
			"dir=%s why=\"the database was damaged and is set aside; peers refill it\"",
			d->conf.state_dir);
	if (err)
		return err;
	store_get_status(d->store, &st);
	if (st.is_unread)
		edged_log("error", "store_unread",
			  "dir=%s why=\"the database cannot be read, so edged starts without it\"",
			  d->conf.state_dir);
	return 0;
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

/* Keeps a generation that cannot be stored apart from those of other runs. The next start counts on from the clock, so this run
 * waits until the clock has reached its generation. If the clock is far behind, a random step stands in. Should an earlier run have
 * taken a larger step, its peers tell this node, which then outbids it. */
static uint64_t separate_generation(uint64_t generation)
{
	if (generation > (uint64_t)time(NULL) + GENERATION_WAIT_S)
		return generation + randombytes_uniform(GENERATION_STEP_MAX);
	for (int i = 0; i <= GENERATION_WAIT_S * 100 && (uint64_t)time(NULL) < generation; i++)
		usleep(10000);
	return generation;
}

static int next_generation(struct daemon *d, bool had_key, uint64_t *ret_generation, struct err *e)
{
	uint64_t generation, now = (uint64_t)time(NULL);
	int err = store_get_generation(d->store, &generation);

	if (err)
		return err_set(e, err, "can't read this node's generation: %s", strerror(-err));
	find_lost(d, had_key, !generation);
	d->last_generation = generation;
	generation = (generation > now ? generation : now) + 1;
	err = store_set_generation(d->store, generation);
	if (err) {
		edged_log("error", "generation_not_durable", "dir=%s why=\"%s\"", d->conf.state_dir,
			  strerror(-err));
		d->last_generation = 0;
		generation = separate_generation(generation);
		(void)store_set_generation(d->store, generation); /* it waits in the queue */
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

/* Kinds of shared records that not everybody may write: removal, service, override, filter, key ring, countdown, weight,
 * lease, clock, sweep, fleet token. */
#define GUARDED_KINDS                                                                              \
	(1ull << (RECORD_KIND_REMOVAL - 64) | 1ull << (MODEL_KIND_SERVICE - 64) |                  \
	 1ull << (MODEL_KIND_OVERRIDE - 64) | 1ull << (MODEL_KIND_FILTER - 64) |                   \
	 1ull << (KEYRING_KIND - 64) | 1ull << (MODEL_KIND_COUNTDOWN - 64) |                       \
	 1ull << (MODEL_KIND_WEIGHT - 64) | 1ull << (MODEL_KIND_LEASE - 64) |                      \
	 1ull << (MODEL_KIND_CLOCK - 64) | 1ull << (RECORD_KIND_SWEEP - 64) |                      \
	 1ull << (MODEL_KIND_FLEET_TOKEN - 64))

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
				  .has_regions = c->has_summaries,
				  .can_rest = true};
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

static void copy_shares(const struct conf *c, struct model_node *self)
{
	self->knows_shares = true;
	self->knows_edges = true;
	self->knows_blocks = true;
	self->knows_load = true;
	self->knows_refining = true;
	self->capabilities = MODEL_KNOWS_HISTORY | MODEL_KNOWS_FLEET;
	for (size_t i = 0; i < c->share_count; i++) {
		self->share.addr[self->share.addr_count++] = c->share[i];
		self->share.wg_port = c->mesh_fabric ? 0 : c->wg_endpoint_port;
		/* Without this, older releases report that no edge announces the placeholder. */
		self->vips.prefix[self->vips.count++] =
			(struct ip_prefix){*model_share_placeholder(&c->share[i]), 128};
	}
}

/* A segment is wrong without its floating hook, which a new machine does not have. */
static void copy_setup(const struct conf *c, struct model_node *self)
{
	char text[sizeof(c->segment) + sizeof(c->bridge) + sizeof(c->container_allow) +
		  sizeof(";;;prefix")];
	char *at = stpcpy(text, c->is_routed && c->vip_prefix_count ? "none" : c->segment);

	at = stpcpy(at, ";");
	for (size_t i = 0; i < c->bridge_count; i++)
		at = stpcpy(stpcpy(at, i ? " " : ""), c->bridge[i]);
	at = stpcpy(at, ";");
	for (size_t i = 0; i < c->container_allow_count; i++)
		at = stpcpy(stpcpy(at, i ? "," : ""), c->container_allow[i]);
	at = stpcpy(at, c->announces_prefix ? ";prefix" : "");
	if (at - text < MODEL_SETUP_MAX && !c->floating_hook[0])
		memcpy(self->setup, text, (size_t)(at - text));
}

static void copy_first_peers(const struct conf *c, struct agent_config *a)
{
	_Static_assert(MESH_PEERS_MAX <= AGENT_FIRST_PEERS_MAX, "first_peer is too small");
	for (size_t i = 0; i < c->peer_count; i++) {
		const struct mesh_peer *p = &c->peer[i];

		a->first_peer[i] = (struct agent_guest){.addr = p->addr,
							.endpoint = p->endpoint,
							.endpoint_port = p->endpoint_port};
		a->first_endpoint[i] = c->peer_endpoint[i];
		memcpy(a->first_peer[i].wg_pub, p->wg_pub, sizeof(p->wg_pub));
	}
	a->first_peer_count = c->peer_count;
	if (conf_has_backup_dir(c) && !access(CONF_BACKUP_DIR, W_OK))
		a->backup_dir = CONF_BACKUP_DIR;
}

static int open_agent(struct daemon *d, struct err *e)
{
	const struct conf *c = &d->conf;
	char check_dir[CHECK_DIR_MAX] = "", path[CONF_TEXT_MAX + 16];
	struct agent_config a = {.bridge_count = c->bridge_count,
				 .order_count = c->order_count,
				 .manage_wireguard = c->wireguard_managed,
				 .has_seeds = c->seed_count > 0,
				 .seed = c->seed,
				 .seed_count = c->seed_count,
				 .has_regions = c->has_summaries,
				 .has_containers = c->container_allow_count > 0,
				 .has_kubernetes = c->kube.allow_count > 0,
				 .has_lost_records = d->has_lost_records,
				 .last_generation = d->last_generation,
				 .fwd_socket = has_forwarder(c) ? c->fwd_socket : NULL,
				 .version = edge_version,
				 .state_dir = c->state_dir,
				 .control_socket = c->control,
				 .read_host = host_addresses_read,
				 .read_ports = host_ports_read,
				 .read_underlay = host_underlay_read,
				 .read_subnets = subnets_read,
				 .public_if = c->public_if,
				 .public_count = c->public_count,
				 .is_routed = c->is_routed,
				 .announces_prefix = c->announces_prefix,
				 .segment.is_floating = c->floating_hook[0],
				 .mesh_device = c->mesh_device,
				 .writers = &d->writers,
				 .writers_sum = d->writers_sum,
				 .conf_problem = d->conf_problem.text,
				 .checks = {.program_dir = check_dir, .ca_file = c->check_ca}};

	snprintf(path, sizeof(path), "%s/" MACHINE_FILE, c->state_dir);
	a.is_restored = d->has_lost_records && access(path, F_OK);
	snprintf(a.self.name, sizeof(a.self.name), "%s", c->name);
	snprintf(a.self.region, sizeof(a.self.region), "%s", c->region);
	if (c->public_count && c->vip_prefix_count && !c->ignores_bgp)
		a.bgp = c->bgp_socket[0] ? AGENT_BGP_NAMED
			: c->segment[0]	 ? AGENT_BGP_NONE
					 : AGENT_BGP_AUTO;
	snprintf(a.self.version, sizeof(a.self.version), "%s", edge_version);
	a.self.mesh_addr = c->mesh_addr[0];
	if (c->mesh_addr_count > 1)
		a.self.mesh_addr2 = c->mesh_addr[1];
	a.self.ephemeral_s = c->ephemeral_s;
	a.self.is_edge = c->public_count > 0;
	a.self.has_segment = c->segment[0];
	memcpy(a.segment.name, c->segment, sizeof(a.segment.name));
	a.self.is_worker = c->uplink_count > 0 || c->bridge_count > 0;
	if (c->wireguard_managed) {
		memcpy(a.self.wg_pub, c->wg_pub, sizeof(a.self.wg_pub));
		copy_setup(c, &a.self);
		memcpy(a.self.wg_name, c->wg_endpoint_name, sizeof(a.self.wg_name));
		a.self.wg_addr = c->wg_endpoint;
		a.self.wg_port = c->wg_endpoint_port;
	}
	copy_first_peers(c, &a);
	memcpy(a.order, c->order, sizeof(a.order));
	memcpy(a.self.vips.prefix, c->vip_prefix, c->vip_prefix_count * sizeof(*c->vip_prefix));
	a.self.vips.count = (uint8_t)c->vip_prefix_count;
	a.self.vips.is_told = a.self.is_edge;
	copy_shares(c, &a.self);
	memcpy(a.bridge, c->bridge, sizeof(a.bridge));
	if (c->check_dir[0] && check_dir_trust(c->check_dir, check_dir, e))
		return e->code;
	return agent_open(&d->uv, &a, d->core, d->store, &d->agent, e);
}

static void on_event(const struct gossip_event *ev, void *arg)
{
	struct daemon *d = arg;

	keys_event(d->keys, ev);
	invites_event(d->invites, ev);
	agent_event(ev, d->agent);
}

static void on_ping(const struct gossip_addr *to, void *arg)
{
	struct daemon *d = arg;

	if (d->agent)
		agent_ping(d->agent, to);
}

static bool on_ping_reply(const struct gossip_addr *from, const uint8_t *msg, size_t len, void *arg)
{
	struct daemon *d = arg;

	return d->agent && agent_ping_reply(d->agent, from, msg, len);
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
				   .port = c->mesh_port,
				   .is_managed = c->wireguard_managed,
				   .has_summaries = c->has_summaries,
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

static bool is_invited(const struct gossip_addr *from, void *arg)
{
	const struct daemon *d = arg;

	return invites_is_joining(d->invites, from);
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
				.is_invited_cb = is_invited,
				.arg = d};

	return keys_open(&d->uv, &k, &d->keys, e);
}

static int open_network(struct daemon *d, struct err *e)
{
	const struct conf *c = &d->conf;
	struct gossip_loop_config l = {.device = c->mesh_device[0] ? c->mesh_device : NULL,
				       .core = d->core,
				       .seal = d->seal,
				       .event_cb = on_event,
				       .arg = d,
				       .direct_cb = on_direct,
				       .ping_cb = on_ping,
				       .ping_reply_cb = on_ping_reply,
				       .clear_cb = on_clear,
				       .clear_arg = d};
	struct ctl_config ctl = {.path = c->control,
				 .group = c->group[0] ? c->group : NULL,
				 .read_group = c->read_group[0] ? c->read_group : NULL,
				 .cluster = c->cluster,
				 .conf_path = d->conf_path,
				 .fwd_socket = c->fwd_socket,
				 .agent = d->agent,
				 .core = d->core,
				 .store = d->store,
				 .keyring = keys_ring(d->keys),
				 .version = edge_version};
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

static int check_addresses(struct daemon *d, struct err *e)
{
	int err = mesh_check_start(&d->conf, &d->conf_problem, e);

	if (d->conf_problem.code)
		edged_log("warn", "address_ignored", "text=\"%s\"", d->conf_problem.text);
	return err;
}

int daemon_start(struct daemon *d, struct err *e)
{
	int err = daemon_prepare_process(&d->conf, e);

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
	return err;
}
