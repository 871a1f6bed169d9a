/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* tests/unit/cmd/ctl_mesh.h - a mesh that is made up, as core, loop, key ring, store, plan and counters show it. It defines their
 * functions, so one test program may include it.
 *
 * The mesh: a1 (ams, self), f1 (fra, headless), s1 (sin, dead), s2 (sin, suspect, differs). Services: dns (IPv4 and IPv6,
 * backends on a1, f1, s1), web (no backend). */
#ifndef TESTS_UNIT_CMD_CTL_MESH_H
#define TESTS_UNIT_CMD_CTL_MESH_H

#include <errno.h>
#include <netinet/in.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <cmocka.h>

#include "cmd/control/internal.h"
#include "edge/agent/flows/traffic.h"
#include "edge/plan/plan.h"
#include "gossip/core/connectivity/reach.h"

#define FAKE_NOW_MS 1000000u

enum fake_answer { FAKE_NOW, FAKE_LATER, FAKE_AT_CLOSE };

/* Also what the agent over it keeps (ctl_agent.h), and the server (ctl_fake.h). */
struct fake {
	uv_loop_t uv;
	uv_async_t wake;
	uv_timer_t later;
	pthread_t thread;
	struct ctl *ctl;
	struct ctl_config cfg;
	char dir[64], path[96];
	/* what it shows */
	struct route_node node[4];
	struct gossip_member member[4];
	struct gossip_shared shared;
	struct problem_list trouble; /* of each member */
	struct model_service service[2];
	struct route_backend backend[3];
	struct model_health health[3];
	struct route_view view;
	struct route_plan *routes;
	struct dp_fds fds;
	bool has_maps, lacks_meta, is_stopping;
	const char *fwd_version;
	struct agent_rate rate[8]; /* the first without `to` ends the list */
	enum agent_gap gap[4];	   /* by node */
	/* what it was asked to do */
	enum fake_answer answer;
	int status;
	const char *text;
	agent_cb pending_cb;
	void *pending_arg;
	struct model_service got_service;
	struct model_backend got_backend;
	struct model_filter filter[3], got_filter;
	size_t filter_count;
	char got_policy[MODEL_POLICIES_MAX][80];
	size_t got_policies;
	char got_spec[CTL_SPEC_MAX], got_author[64], got_reason[80];
	bool got_drain, got_prune;
	uint32_t got_weight;
	uint64_t got_seconds;
	/* flow counts; each drain.progress gets the next of these answers, and the last one again and again */
	struct agent_flows_request got_flows;
	struct agent_drain_progress progress[4];
	size_t progress_count, progress_asked;
	bool got_edges[4];
	unsigned verbs;
	const char *outage; /* that every change causes, or NULL */
	/* verify, plan */
	enum fake_verify { FAKE_VERIFY_ANSWERS, FAKE_VERIFY_DIES, FAKE_VERIFY_HANGS } verify;
	uint64_t map_writes;
	pid_t pid;			    /* of the server */
	bool is_writing;		    /* between any two looks at map_writes */
	uint32_t their_owners, their_prevs; /* sums of other nodes' tables; 0: as ours */
	/* looking at packets */
	uint32_t hist_every;
	const void *capture_owner;
	struct capture_config capture_cfg;
	unsigned captures;
	struct capture_frame frame[4];
	size_t frame_count;
	struct dp_trace trace;
	uint8_t traced[128];
	size_t traced_bytes;
};
static struct fake fake;

/* ---- making it up */

static void fake_node(size_t i, const char *name, const char *region, enum gossip_state state)
{
	struct route_node *n = &fake.node[i];
	struct gossip_member *m = &fake.member[i];

	*n = (struct route_node){.id.b = {(uint8_t)(10 - i)}, .state = state};
	snprintf(n->node.name, sizeof(n->node.name), "%s", name);
	snprintf(n->node.region, sizeof(n->node.region), "%s", region);
	snprintf(n->node.version, sizeof(n->node.version), "0.1.0");
	n->node.is_edge = n->node.is_worker = n->node.has_forwarder = true;
	*m = (struct gossip_member){.id = n->id,
				    .addr.port = 7946,
				    .has_forwarder = true,
				    .state = state,
				    .since_ms = FAKE_NOW_MS - 3200,
				    .heard_ms = i == 0 ? 0 : FAKE_NOW_MS - 200 * i,
				    .rtt_us = i == 0 ? 0 : (uint32_t)(1500 * i),
				    .is_self = i == 0};
	memcpy(m->name, n->node.name, sizeof(m->name));
	memcpy(m->region, n->node.region, sizeof(m->region));
	ip_parse("10.0.0.1", &n->node.mesh_addr);
	n->node.mesh_addr.b[15] = (uint8_t)(i + 1);
	memcpy(m->addr.ip, n->node.mesh_addr.b, sizeof(m->addr.ip));
}

static void fake_backend(size_t i, size_t node_idx, enum model_health_state health, const char *why)
{
	struct route_backend *b = &fake.backend[i];
	struct timespec now;

	*b = (struct route_backend){.node_idx = node_idx, .health = health};
	snprintf(b->backend.service, sizeof(b->backend.service), "dns");
	ip_parse("10.0.0.1", &b->backend.addr);
	b->backend.addr.b[15] = (uint8_t)(node_idx + 1);
	b->backend.port = 5300;
	b->backend.weight = 100;
	b->backend.is_checked = true;
	clock_gettime(CLOCK_REALTIME, &now);
	fake.health[i] = (struct model_health){
		.state = (uint8_t)health, .changed_unix_ms = (uint64_t)now.tv_sec * 1000 - 60000};
	snprintf(fake.health[i].why, sizeof(fake.health[i].why), "%s", why);
}

static void fake_mesh(void)
{
	struct model_service *s = fake.service;

	fake_node(0, "a1", "ams", GOSSIP_ALIVE);
	fake_node(1, "f1", "fra", GOSSIP_HEADLESS);
	fake_node(2, "s1", "sin", GOSSIP_DEAD);
	fake_node(3, "s2", "sin", GOSSIP_SUSPECT);
	fake.member[1].is_behind = true;
	fake.member[1].behind_since_ms = FAKE_NOW_MS - 1500;
	fake.member[1].lacks_records = 12;
	fake.member[1].lacks_writers = 3;
	fake.member[1].lacks_shared = 2;
	fake.member[1].ahead_writers = 1;
	s[0] = (struct model_service){.name = "dns", .vip_count = 2, .port_count = 2, .created = 1};
	ip_parse("192.0.2.53", &s[0].vip[0]);
	ip_parse("2001:db8::53", &s[0].vip[1]);
	ctl_port_parse("udp/53", &s[0].port[0]);
	ctl_port_parse("tcp/53-59", &s[0].port[1]);
	s[1] = (struct model_service){.name = "web", .vip_count = 1, .port_count = 1, .created = 2};
	ip_parse("192.0.2.80", &s[1].vip[0]);
	ctl_port_parse("tcp/80", &s[1].port[0]);
	fake_backend(0, 2, MODEL_HEALTH_PASSING, "connected in 0.2 ms");
	fake_backend(1, 1, MODEL_HEALTH_FAILING, "connection refused");
	fake_backend(2, 0, MODEL_HEALTH_PASSING, "connected in 0.1 ms");
	fake.view = (struct route_view){.node = fake.node,
					.node_count = 4,
					.service = fake.service,
					.service_count = 2,
					.backend = fake.backend,
					.backend_count = 3,
					.region = "ams"};
	if (route_compute(&fake.view, &fake.routes))
		abort();
}

/* ---- core, loop, store, counters */

void gossip_loop_send_clear(struct gossip_loop *l, const struct gossip_addr *to, const uint8_t *buf,
			    size_t len)
{
	(void)l;
	(void)to;
	(void)buf;
	fail_msg("%zu bytes are sent to a guest", len);
}

size_t gossip_core_member_count(const struct gossip_core *c)
{
	(void)c;
	return fake.view.node_count;
}

void gossip_core_member_at(const struct gossip_core *c, size_t i, struct gossip_member *ret_member)
{
	(void)c;
	*ret_member = fake.member[i];
}

/* a1 hears f1, which does not hear a1; f1 stands still for a part of the time. s2 has said nothing. */
size_t reach_node_count(const struct gossip_core *c)
{
	return gossip_core_member_count(c);
}

size_t reach_collect(const struct gossip_core *c, struct reach_node *ret_nodes, size_t max)
{
	(void)c;
	for (size_t i = 0; i < 4 && i < max; i++) {
		const struct gossip_member *m = &fake.member[i];

		ret_nodes[i] = (struct reach_node){.id = m->id,
						   .name = m->name,
						   .region = m->region,
						   .is_up = m->state <= GOSSIP_SUSPECT,
						   .has_row = i < 2,
						   .row_ms = i < 2 ? FAKE_NOW_MS - 2000 : 0};
	}
	if (max >= 2) {
		struct reach_row *row = &ret_nodes[0].row;

		row->peer_count = 1;
		row->peer[0] = (struct reach_peer){.cause = REACH_DEAF, .age_s = 3};
		memcpy(row->peer[0].number, fake.member[1].id.b, 4);
		row->region_count = 1;
		row->region[0] = (struct reach_region){reach_region_of("fra"), {9, 1}};
		ret_nodes[1].row.stall_pct = 30;
	}
	return max < 4 ? max : 4;
}

bool gossip_core_has_yielded(const struct gossip_core *c, struct gossip_addr *ret_addr)
{
	(void)c;
	(void)ret_addr;
	return false;
}

void gossip_core_shared(const struct gossip_core *c, struct gossip_shared *ret_shared)
{
	(void)c;
	*ret_shared = fake.shared;
}

bool gossip_core_member_get(const struct gossip_core *c, const struct node_id *id,
			    struct gossip_member *ret_member)
{
	for (size_t i = 0; i < gossip_core_member_count(c); i++) {
		gossip_core_member_at(c, i, ret_member);
		if (node_id_cmp(&ret_member->id, id) == 0)
			return true;
	}
	return false;
}

void gossip_core_digest(const struct gossip_core *c, uint8_t ret_digest[16])
{
	(void)c;
	memset(ret_digest, 0xab, 16);
}

uint8_t gossip_core_version(const struct gossip_core *c, struct version_range *ret_own)
{
	(void)c;
	if (ret_own)
		*ret_own = (struct version_range){1, 1};
	return 1;
}

void gossip_core_counters(const struct gossip_core *c, struct gossip_counters *ret_counters)
{
	(void)c;
	*ret_counters = (struct gossip_counters){.dgrams_in = 7, .refutations = 1};
}

/* ---- the key ring, as far as the verbs go */
bool keyring_at(struct keyring *k, uint64_t now_ms, size_t i, struct keyring_key *ret_key)
{
	(void)k, (void)now_ms, (void)i, (void)ret_key;
	return false;
}
int keyring_add(struct keyring *k, uint64_t now_ms, struct seal_key_id *ret_id, struct err *e)
{
	(void)k, (void)now_ms, (void)ret_id, (void)e;
	return 0;
}
int keyring_use(struct keyring *k, uint64_t now_ms, const char *id, bool is_forced, struct err *e)
{
	(void)k, (void)now_ms, (void)id, (void)is_forced, (void)e;
	return 0;
}
int keyring_rm(struct keyring *k, uint64_t now_ms, const char *id, bool is_forced, struct err *e)
{
	(void)k, (void)now_ms, (void)id, (void)is_forced, (void)e;
	return 0;
}
bool keyring_told_of(const struct gossip_core *c, const struct node_id *id,
		     struct keyring_told *ret_told)
{
	(void)c, (void)id, (void)ret_told;
	return false;
}
bool keyring_holds(const struct keyring_told *t, const struct seal_key_id *id)
{
	(void)t, (void)id;
	return false;
}
void keyring_present(const struct keyring *k, struct seal_key_id *ret_id,
		     char ret_text[KEYRING_FILE_TEXT])
{
	(void)k;
	memset(ret_id, 0, sizeof(*ret_id));
	ret_text[0] = 0;
}

const char *keyring_id_text(const struct seal_key_id *id, char buf[KEYRING_ID_TEXT])
{
	(void)id;
	buf[0] = 0;
	return buf;
}
void gossip_loop_pump(struct gossip_loop *l)
{
	(void)l;
}

uint64_t gossip_loop_now_ms(const struct gossip_loop *l)
{
	(void)l;
	return FAKE_NOW_MS;
}

void gossip_loop_counters(const struct gossip_loop *l, struct gossip_loop_counters *ret_counters)
{
	(void)l;
	*ret_counters = (struct gossip_loop_counters){.unsealed = 3};
}

void store_get_status(const struct store *s, struct store_status *ret_status)
{
	(void)s;
	*ret_status = (struct store_status){.commits = 12, .queued = 1};
}

int plan_prev_digest(const struct plan_state *s, const char *service, uint8_t family,
		     struct ip_port_range part, struct plan_prev *ret_prev)
{
	(void)s;
	(void)service;
	(void)part;
	if (family != 4)
		return -ENOENT;
	*ret_prev = (struct plan_prev){.digest = {0xab, 0xcd, 0xef, 0x01}, .row_count = 30};
	return 0;
}

uint32_t plan_svc_idx(const struct plan_state *s, const char *service, uint8_t family,
		      struct ip_port_range part)
{
	(void)part;
	(void)s;
	return strcmp(service, "dns") ? 0 : family;
}

uint32_t plan_node_idx(const struct plan_state *s, const struct node_id *id)
{
	(void)s;
	return id->b[0];
}

/* Other regions, where a test has some. */
static struct gossip_region fake_region[2];
static size_t fake_region_count;

size_t gossip_core_region_count(const struct gossip_core *c)
{
	(void)c;
	return fake_region_count;
}

void gossip_core_region_at(const struct gossip_core *c, size_t i, struct gossip_region *ret_region)
{
	(void)c;
	*ret_region = fake_region[i];
}

unsigned int plan_sums_bucket(const char *service)
{
	return (unsigned int)service[0] % PLAN_SUMS;
}

uint32_t plan_node_num(const struct node_id *id)
{
	return (uint32_t)id->b[0] << 24 | (uint32_t)id->b[1] << 16 | (uint32_t)id->b[2] << 8 |
	       id->b[3];
}

uint32_t plan_svc_id(const char *name)
{
	return (uint32_t)name[0];
}

uint32_t plan_backend_idx(const struct plan_state *s, const struct node_id *node,
			  const char *backend_key)
{
	(void)s;
	(void)backend_key;
	return node->b[0];
}

int stats_reasons(const struct dp_fds *fds, struct stats_reason ret_reason[DP_REASON_COUNT])
{
	(void)fds;
	for (size_t i = 0; i < DP_REASON_COUNT; i++)
		ret_reason[i] =
			(struct stats_reason){"reason", "what it means", i == 3, i == 3 ? 99 : 0};
	return 0;
}

int stats_svc(const struct dp_fds *fds, uint32_t svc_idx, struct dp_service_stat *ret_stat)
{
	(void)fds;
	*ret_stat = (struct dp_service_stat){.packets = svc_idx, .bytes = svc_idx * 100};
	return 0;
}

int stats_backend(const struct dp_fds *fds, uint32_t backend_idx, struct dp_stat *ret_stat)
{
	(void)fds;
	*ret_stat = (struct dp_stat){.packets = backend_idx, .bytes = backend_idx * 100};
	return 0;
}

#endif
