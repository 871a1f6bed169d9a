/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* tests/unit/agent/agent_fake.h - what test_agent_*.c stand on: one node with a real core, store and checks, its gossip loop in
 * memory, time set by hand. Its functions replace those of loop.c at link time, so one file of a test program may include it. */
#ifndef TESTS_UNIT_AGENT_AGENT_FAKE_H
#define TESTS_UNIT_AGENT_AGENT_FAKE_H

#include <errno.h>
#include <arpa/inet.h>
#include <ftw.h>
#include <sched.h>
#include <signal.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>
#include <cmocka.h>

#include "gossip/core/core.h"
#include "edge/agent/shell.h"
#include "gossip/crypto/seal.h"
#include "gossip/crypto/writers.h"
#include "tests/unit/agent/forwarder_fake.h"
#include "tests/unit/lib/fake_clock.h"

/* ---- one node */

struct node {
	struct writers *writers;
	uint8_t index; /* 0 is node a at 10.80.0.1, 1 is node b at 10.80.0.2 */
	char dir[64];
	uv_loop_t uv;
	struct node_key *key;
	struct store *store;
	struct gossip_core *core;
	struct agent *agent;
	uint64_t generation;
	struct agent_trial_limits trial_limits;
	bool has_lost_records, has_regions; /* at its next start */
};
static struct node *current; /* whose loop gossip_loop_* are */
static uint64_t now_ms;
static uint64_t reading_ms; /* each reading of the clock takes this long */

uint64_t gossip_loop_now_ms(const struct gossip_loop *l)
{
	(void)l;
	return now_ms += reading_ms;
}

void gossip_loop_pump(struct gossip_loop *l)
{
	struct gossip_packet p;
	struct gossip_event ev;
	static bool is_pumping;

	(void)l;
	if (is_pumping)
		return;
	is_pumping = true;
	while (gossip_core_next_packet(current->core, &p))
		;
	while (gossip_core_next_event(current->core, &ev))
		agent_event(&ev, current->agent);
	is_pumping = false;
}

size_t gossip_loop_strangers(const struct gossip_loop *l,
			     struct gossip_stranger ret[GOSSIP_STRANGERS_MAX])
{
	(void)l;
	(void)ret;
	return 0;
}

int gossip_loop_send_ping(struct gossip_loop *l, const struct gossip_addr *to, const uint8_t *buf,
			  size_t len)
{
	(void)l;
	(void)to;
	(void)buf;
	(void)len;
	return 0;
}

/* The last direct message that the node has sent. */
static struct {
	struct gossip_addr to;
	uint8_t payload[GOSSIP_DIRECT_MAX];
	size_t len, count;
	size_t count_to[256]; /* by the last byte of the address */
} direct;

void gossip_loop_send_direct(struct gossip_loop *l, const struct gossip_addr *to,
			     const uint8_t *payload, size_t len)
{
	(void)l;
	direct.to = *to;
	memcpy(direct.payload, payload, len);
	direct.len = len;
	direct.count++;
	direct.count_to[to->ip[15]]++;
}

static const struct agent_order by_me = {.author = "me", .reason = "why"};

static void pump(void)
{
	gossip_loop_pump(NULL);
}

/* The store and the table digests use threads. */
static bool is_working(void)
{
	return current->uv.active_reqs.count > 0;
}

/* Turns the loop until `done`, for at most ten seconds of the loop's clock. That clock is separate from now_ms. */
static void turn_until(bool (*done)(void))
{
	uint64_t end_ms = fake_clock_ms() + 10000;

	while (!done() && fake_clock_ms() < end_ms)
		fake_clock_turn(&current->uv);
	assert_true(done());
}

/* The so-many-th signature from now on fails, 0 = none does: a write that the core refuses. */
static unsigned int sign_fails;
static struct gossip_signer signer;

static int sign(void *arg, const uint8_t *msg, size_t len, uint8_t sig[NODE_SIG_BYTES])
{
	return sign_fails && !--sign_fails ? -EIO : signer.sign(arg, msg, len, sig);
}

static void node_start(struct node *n, bool has_forwarder)
{
	struct gossip_config g = {.name = {(char)('a' + n->index)},
				  .region = "r1",
				  .has_forwarder = has_forwarder,
				  .boot_nonce = 7,
				  .seed = 9};
	struct agent_config c = {.fwd_socket = has_forwarder ? "/nowhere" : NULL,
				 .bridge = {"eagt-b*"},
				 .bridge_count = 1};
	char path[96];
	struct err e = {0};
	bool was_reset;

	fake_clock_start(is_working);
	assert_int_equal(uv_loop_init(&n->uv), 0);
	uv_timer_init(&n->uv, &fwd_close_timer);
	if (!has_forwarder)
		uv_close((uv_handle_t *)&fwd_close_timer, NULL);
	snprintf(path, sizeof(path), "%s/node.key", n->dir);
	assert_int_equal(node_key_open(path, &n->key, &e), 0);
	assert_int_equal(store_open(n->dir, &n->uv, &n->store, &was_reset, &e), 0);
#ifdef FAKE_REGIONS
	n->has_regions = true;
#endif
	g.has_regions = c.has_regions = n->has_regions;
	node_key_pub(n->key, g.pub);
	g.signer = signer = node_key_signer(n->key);
	g.signer.sign = sign;
	if (n->writers) /* this node's id is at its index */
		writers_guard(n->writers, &n->writers->id[n->index], &g.signer);
	g.generation = ++n->generation;
	c.trial_limits = n->trial_limits;
	g.has_lost_records = c.has_lost_records = n->has_lost_records;
	assert_int_equal(inet_pton(AF_INET6, "::ffff:10.80.0.1", g.addr.ip), 1);
	g.addr.ip[15] += n->index;
	g.addr.port = 7946;
	assert_int_equal(gossip_core_new(&g, now_ms, &n->core, &e), 0);
	snprintf(c.self.name, sizeof(c.self.name), "%s", g.name);
	snprintf(c.self.region, sizeof(c.self.region), "r1");
	memcpy(c.self.mesh_addr.b, g.addr.ip, 16);
#ifdef FAKE_STATE_DIR
	c.state_dir = n->dir;
#endif
	c.self.is_edge = c.self.is_worker = true;
	assert_int_equal(ip_parse_prefix("198.51.100.0/24", &c.self.vips.prefix[0]), 0);
	c.self.vips.count = 1;
	c.self.vips.is_told = true;
#ifdef FAKE_CONFIGURE
	FAKE_CONFIGURE(&c);
#endif
	current = n;
	if (agent_open(&n->uv, &c, n->core, n->store, &n->agent, &e))
		fail_msg("agent_open: %s", e.text);
	agent_set_loop(n->agent, (struct gossip_loop *)n);
	pump();
}

static void on_closed(void *arg)
{
	*(bool *)arg = true;
}

static void node_stop(struct node *n)
{
	bool is_agent_closed = false, is_store_closed = false;

	agent_close(n->agent, on_closed, &is_agent_closed);
	while (!is_agent_closed)
		fake_clock_turn(&n->uv);
	n->agent = NULL;
	store_close(n->store, on_closed, &is_store_closed);
	while (!is_store_closed)
		fake_clock_turn(&n->uv);
	uv_run(&n->uv, UV_RUN_DEFAULT);
	assert_int_equal(uv_loop_close(&n->uv), 0);
	gossip_core_free(n->core);
	node_key_free(n->key);
}

static inline int setup(void **state)
{
	struct node *n = calloc(1, sizeof(*n));

	snprintf(n->dir, sizeof(n->dir), "/tmp/test_agent.XXXXXX");
	assert_non_null(mkdtemp(n->dir));
	maps = calloc(1, sizeof(*maps));
	n->generation = 1000;
	now_ms = 1000000;
	sent_count = 0;
	*state = n;
	return 0;
}

static int remove_one(const char *path, const struct stat *st, int flag, struct FTW *ftw)
{
	(void)st;
	(void)flag;
	(void)ftw;
	return remove(path);
}

static inline int teardown(void **state)
{
	struct node *n = *state;

	nftw(n->dir, remove_one, 8, FTW_DEPTH | FTW_PHYS);
	free(maps);
	free(n);
	return 0;
}

/* ---- answers */

static struct {
	int status;
	char text[256];
	bool is_in;
} answer;

static void on_answer(int status, const char *text, void *arg)
{
	(void)arg;
	assert_false(answer.is_in);
	answer.status = status;
	snprintf(answer.text, sizeof(answer.text), "%s", text);
	answer.is_in = true;
}

static struct agent_receipt receipt;
static const struct agent_request by_root = {
	.cb = on_answer, .receipt = &receipt, .author = "test", .is_root = true};

struct policy_list {
	const char *const *text;
	size_t count;
};

static inline int edit_policies(const void *arg, struct model_service *s, struct err *e)
{
	const struct policy_list *l = arg;

	for (size_t i = 0; i < l->count; i++)
		if (model_policy_set(s, l->text[i], e))
			return e->code;
	return 0;
}

static inline void set_policies(struct agent *a, const char *name, const char *const *policy,
				size_t count, const struct agent_request *q)
{
	agent_service_edit(a,
			   &(struct agent_service_edit){name, edit_policies,
							&(struct policy_list){policy, count}},
			   q);
}

static bool is_answered(void)
{
	return answer.is_in;
}

static void expect(int status, const char *part)
{
	turn_until(is_answered);
	if (answer.status != status || !strstr(answer.text, part))
		print_error("got %d '%s', want %d '%s'\n", answer.status, answer.text, status,
			    part);
	assert_int_equal(answer.status, status);
	assert_non_null(strstr(answer.text, part));
	answer.is_in = false;
}

static inline struct model_service service(const char *name, const char *vip, uint8_t proto,
					   uint16_t lo, uint16_t hi)
{
	struct model_service s = {.vip_count = 1, .port_count = 1};

	snprintf(s.name, sizeof(s.name), "%s", name);
	assert_int_equal(ip_parse(vip, &s.vip[0]), 0);
	s.port[0] = (struct model_port){.l4_proto = proto, .ports = {lo, hi}};
	return s;
}

static inline struct model_backend backend(const char *svc, const char *addr, uint16_t port)
{
	struct model_backend b = {.port = port, .weight = 100};

	snprintf(b.service, sizeof(b.service), "%s", svc);
	assert_int_equal(ip_parse(addr, &b.addr), 0);
	model_check_default(MODEL_CHECK_NONE, &b.check);
	return b;
}

static inline void add_service(const struct model_service *s, int status, const char *part)
{
	agent_service_add(current->agent, s, &by_root);
	expect(status, part);
}

static inline void add_backend(const struct model_backend *b, int status, const char *part)
{
	agent_backend_add(current->agent, b, &by_root);
	expect(status, part);
}

/* A record of another comes into force, or, with len -1, goes. */
static inline void hear(const struct node_id *writer, uint8_t kind, const char *key,
			const uint8_t *value, int len)
{
	static uint64_t version;
	struct gossip_event ev = {.kind = len < 0 ? GOSSIP_EV_RECORD_GONE : GOSSIP_EV_RECORD,
				  .record = {.kind = kind,
					     .writer = *writer,
					     .generation = 5,
					     .seq = ++version,
					     .key = (const uint8_t *)key,
					     .key_len = strlen(key),
					     .value = value,
					     .value_len = len < 0 ? 0 : (size_t)len}};

	agent_event(&ev, current->agent);
}

/* The problems that only this node can see. */
static inline const struct problem_list *own_problems(void)
{
	(void)agent_problems(current->agent);
	return &current->agent->shell->status.own;
}

static bool has_seed(void)
{
	return agent_seed(current->agent) != NULL;
}

static bool is_ready(void)
{
	struct agent_view v;

	agent_look(current->agent, &v);
	return v.is_ready && maps->self.ready;
}

/* A node that has its seed and maps. */
static inline void node_ready(struct node *n)
{
	node_start(n, true);
	now_ms += 3000;
	turn_until(has_seed);
	fwd_connect(DP_ABI_VERSION);
	turn_until(is_ready);
}

/* Another node, n<key> at 10.80.0.<key>, as the store has it. */
static inline struct node_id add_member(uint8_t key, const char *region)
{
	const uint8_t key_seed[SEAL_KEY_BYTES] = {key};
	struct gossip_member m = {.generation = 5, .has_forwarder = true};
	struct node_key *k;

	snprintf(m.name, sizeof(m.name), "n%u", key);
	snprintf(m.region, sizeof(m.region), "%s", region);
	assert_int_equal(node_key_from_seed(key_seed, &k), 0);
	node_key_pub(k, m.pub);
	node_id_of_pub(m.pub, &m.id);
	node_key_free(k);
	assert_int_equal(inet_pton(AF_INET6, "::ffff:10.80.0.9", m.addr.ip), 1);
	m.addr.ip[15] = key;
	m.addr.port = 7946;
	assert_int_equal(gossip_core_load_member(current->core, &m), 0);
	return m.id;
}

/* The core hears a record, signed with this key; value NULL: a tombstone. */
static inline void offer(struct node_key *by, struct record r, const char *key,
			 const uint8_t *value, int len)
{
	struct gossip_signer s = node_key_signer(by);
	uint8_t bytes[RECORD_SIGNED_MAX];

	node_key_pub(by, r.pub);
	node_id_of_pub(r.pub, &r.writer);
	r.key = (const uint8_t *)key;
	r.key_len = strlen(key);
	r.is_tombstone = !value;
	r.value = value;
	r.value_len = (size_t)len;
	assert_int_equal(
		s.sign(s.arg, bytes, (size_t)record_signed_bytes(&r, bytes, sizeof(bytes)), r.sig),
		0);
	assert_int_equal(core_offer_record(current->core, &r, TABLE_SYNCED), 1);
	pump();
}

/* For a group of tests: a network namespace that dies with the process, an uplink, and a bridge with one guest. */
static inline int setup_net(void **state)
{
	(void)state;
	if (unshare(CLONE_NEWNET) ||
	    system("ip link set lo up && ip link add eagt-u0 type veth peer name eagt-u1 && "
		   "ip link set eagt-u1 up && ip link set eagt-u0 up && "
		   "ip addr add 10.80.0.1/24 dev eagt-u0 && ip link add eagt-b0 type bridge && "
		   "ip link set eagt-b0 up && ip addr add 10.81.0.1/24 dev eagt-b0 && "
		   "ip link add eagt-p0 master eagt-b0 type veth peer name eagt-p1 && "
		   "ip link set eagt-p1 up && ip link set eagt-p0 up && "
		   "ip neigh add 10.81.0.7 lladdr 02:00:00:00:00:07 dev eagt-b0 nud permanent")) {
		fprintf(stderr, "needs root and ip(8)\n");
		return -1;
	}
	return 0;
}

#endif
