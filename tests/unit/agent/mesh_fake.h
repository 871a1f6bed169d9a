/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* tests/unit/agent/mesh_fake.h - several nodes of agent_fake.h, between which the test carries the records.
 * A seed decides all random numbers and keys. Link with --wrap=agent_unix_ms and --wrap=agent_log. */
#ifndef TESTS_UNIT_AGENT_MESH_FAKE_H
#define TESTS_UNIT_AGENT_MESH_FAKE_H

#include <fcntl.h>
#include <sodium.h>
#include <sys/sendfile.h>

#define FAKE_CONFIGURE(c) ((c)->writers = n->writers, (c)->self.knows_edges = true)
#include "tests/unit/agent/agent_fake.h"
#include "gossip/core/membership/member.h"
#include "gossip/core/records/records.h"

#define NODES 3
/* NOLINTNEXTLINE(bugprone-macro-parentheses): the argument is being declared */
#define EACH_NODE(n) for (struct node *n = mesh; (n) < mesh + NODES; (n)++)
static struct node mesh[NODES + 1];
static struct node *const outsider = &mesh[NODES]; /* it meets no other node */

uint64_t __wrap_agent_unix_ms(void);
uint64_t __wrap_agent_unix_ms(void)
{
	return 1800000000000 + now_ms;
}

void __wrap_agent_log(const char *level, const char *event, const char *fmt, ...);
void __wrap_agent_log(const char *level, const char *event, const char *fmt, ...)
{
	(void)level;
	(void)event;
	(void)fmt;
}

static unsigned short random_state[3];

static uint32_t random_word(void)
{
	return (uint32_t)jrand48(random_state);
}

static uint32_t below(size_t limit)
{
	return (uint32_t)(random_word() * (uint64_t)limit >> 32);
}

static void random_fill(void *buf, size_t len)
{
	for (size_t i = 0; i < len; i++)
		((uint8_t *)buf)[i] = (uint8_t)below(256);
}

/* Makes the node the current one, and lets it do what is due. */
static struct agent *on(struct node *n)
{
	current = n;
	pump();
	uv_run(&n->uv, UV_RUN_NOWAIT);
	while (is_working())
		uv_run(&n->uv, UV_RUN_ONCE);
	pump();
	return n->agent;
}

static void pass_ms(uint64_t ms)
{
	now_ms += ms;
	fake_clock_jump(ms);
	EACH_NODE (n)
		on(n);
}

static void mesh_start(struct node *n)
{
	node_start(n, false);
	own_begin(n->core); /* its head tells the others which earlier records are gone */
	on(n);
}

static void meet_others(struct node *n)
{
	struct gossip_member m;

	EACH_NODE (other)
		if (other != n && gossip_core_member_get(other->core, &other->agent->self, &m))
			(void)gossip_core_load_member(n->core, &m); /* the store may have had it */
	agent_invalidate(n->agent, AGENT_WORLD, AGENT_NOW); /* a loaded member causes no event */
}

static void mesh_open(uint32_t seed)
{
	static randombytes_implementation seeded = {.random = random_word, .buf = random_fill};

	assert_true(sodium_init() >= 0);
	randombytes_set_implementation(&seeded);
	randombytes_buf_deterministic(random_state, sizeof(random_state),
				      (uint8_t *)(uint32_t[8]){seed});
	now_ms = 1000000;
	answer.is_in = false; /* a failed case may have left one */
	for (struct node *n = mesh; n <= outsider; n++) {
		*n = (struct node){.index = (uint8_t)(n - mesh),
				   .dir = "/dev/shm/test_agent.XXXXXX"};
		assert_non_null(mkdtemp(n->dir));
		mesh_start(n);
	}
	EACH_NODE (n)
		meet_others(n);
}

static void mesh_close(void)
{
	for (struct node *n = mesh; n <= outsider; n++) {
		current = n;
		node_stop(n);
		nftw(n->dir, remove_one, 8, FTW_DEPTH | FTW_PHYS);
	}
}

/* Offers a share of one node's records to another, in random order. Returns how many were new. */
static size_t deliver(struct node *from, struct node *to, uint32_t pct)
{
	const struct records *table = from->core->records;
	size_t *order = calloc(table->rec_count, sizeof(*order)), taken = 0;

	current = to;
	for (size_t i = 0; i < table->rec_count; i++) {
		size_t k = below(i + 1);

		order[i] = order[k];
		order[k] = i;
	}
	for (size_t i = 0; from != to && i < table->rec_count; i++) {
		const struct record *r = RBLOB_RECORD(table->recs[order[i]]->blob);

		if (below(100) < pct && (record_scope_of(r->kind) == RECORD_SHARED ||
					 (record_scope_of(r->kind) == RECORD_OWN &&
					  node_id_cmp(&r->writer, &to->agent->self))))
			taken += core_offer_record(to->core, r, TABLE_SYNCED) > 0;
		pump();
	}
	free(order);
	return taken;
}

static size_t deliver_all(void)
{
	size_t taken = 0;

	EACH_NODE (n)
		taken += deliver(n, mesh, 100);
	EACH_NODE (n)
		taken += deliver(mesh, n, 100);
	return taken;
}

/* The policy protect takes a service for working only if its nodes forward. */
static inline void start_forwarders(void)
{
	EACH_NODE (n) {
		on(n)->cfg.self.has_forwarder = true;
		agent_publish_node(n->agent);
		EACH_NODE (other)
			member_get(n->core, &other->agent->self)->card.has_forwarder = true;
	}
	deliver_all();
	pass_ms(1000);
}

static void copy_file(const struct node *n, const char *from, const char *to)
{
	int dir = open(n->dir, O_DIRECTORY), in = openat(dir, from, O_RDONLY);
	int out = openat(dir, to, O_WRONLY | O_CREAT | O_TRUNC, 0600);

	assert_true(sendfile(out, in, NULL, INT32_MAX) >= 0);
	close(out);
	close(in);
	close(dir);
}

/* What the node writes after this call is lost in the next crash(). */
static inline void freeze_disk(struct node *n)
{
	copy_file(n, "edge.db", "frozen");
	copy_file(n, "edge.db-wal", "frozen-wal");
}

static inline void crash(struct node *n)
{
	current = n;
	node_stop(n);
	copy_file(n, "frozen", "edge.db");
	copy_file(n, "frozen-wal", "edge.db-wal");
	mesh_start(n);
	meet_others(n);
}

/* Returns the status of the current node's answer. No time passes. */
static int await_answer(void)
{
	while (!answer.is_in && is_working())
		uv_run(&current->uv, UV_RUN_ONCE);
	assert_true(answer.is_in);
	answer.is_in = false;
	return answer.status;
}

static inline void apply(struct model_declared *want, size_t count, bool is_pruning)
{
	const struct agent_apply p = {want, count, .is_pruning = is_pruning};
	struct agent_changes c;

	agent_changes_look(current->agent, &p, &by_root, &c);
	if (c.fault_count)
		on_answer(c.fault.code, c.fault.text, NULL);
	else
		(void)agent_changes_do(&c, NULL); /* it answers */
	agent_changes_free(&c);
}

#endif
