/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* tests/unit/cmd/ctl_agent.h - the agent over the made-up mesh: it shows what struct fake says, and keeps there what it was asked to do.
 * It defines the agent's functions, so one test program may include it. */
#ifndef TESTS_UNIT_CMD_CTL_AGENT_H
#define TESTS_UNIT_CMD_CTL_AGENT_H

#include <signal.h>
#include <unistd.h>

#include "edge/agent/problems/problems.h"
#include "edge/base/clock.h"
#include "edge/model/fault.h"
#include "tests/unit/cmd/ctl_changes.h"

/* The n-th backend that is asked for has 7 * n TCP flows and n UDP flows, from 0 on. The third one's node does not reply. */
int agent_flows_count(struct agent *a, const struct agent_flows_request *request,
		      void (*cb)(void *arg), void *arg)
{
	(void)a;
	fake.got_flows = *request;
	for (uint32_t i = 0; i < request->backend_count; i++)
		request->backend[i].count =
			(struct flow_count){.tcp = 7 * i, .udp = i, .is_known = i != 2};
	cb(arg);
	return 0;
}

/* Reads: a test calls the server as another node would. This node reaches no other node. */
static struct {
	agent_read_server *server;
	void *arg;
	uint8_t reply[4096];
	size_t reply_bytes;
} fake_reads;

void agent_read_set_server(struct agent *a, agent_read_server *server, void *arg)
{
	(void)a;
	fake_reads.server = server;
	fake_reads.arg = arg;
}

void agent_read_answer(struct agent *a, uint64_t number, const void *data, size_t bytes)
{
	(void)a, (void)number;
	assert_true(bytes < sizeof(fake_reads.reply));
	memcpy(fake_reads.reply, data, bytes);
	fake_reads.reply_bytes = bytes;
}

int agent_read(struct agent *a, const struct agent_read_request *request, agent_read_cb *cb,
	       void *arg, struct err *e)
{
	(void)a, (void)request, (void)cb, (void)arg;
	return err_set(e, -ENOSYS, "made up");
}

/* The fake mesh has no flows. tests/net/monitoring/test_outcomes.sh tests the figures. */
struct agent_figures agent_recent(const struct agent *a, const char *service,
				  const struct node_id *node, uint32_t token)
{
	(void)a, (void)service, (void)node, (void)token;
	return (struct agent_figures){0};
}

void agent_traffic_rates(const struct agent *a, agent_rate_cb cb, void *arg)
{
	(void)a;
	for (size_t i = 0; i < sizeof(fake.rate) / sizeof(*fake.rate) && fake.rate[i].to; i++)
		cb(&fake.rate[i], arg);
}

enum agent_gap agent_traffic_gap(const struct agent *a, const struct route_node *n,
				 bool is_path_broken)
{
	(void)a;
	return is_path_broken ? AGENT_GAP_UNHEARD : fake.gap[n - fake.node];
}

bool agent_history(const struct agent *a, const char *service,
		   struct agent_figures ret_minute[AGENT_HISTORY_MINUTES])
{
	(void)a, (void)service, (void)ret_minute;
	return false;
}

const struct model_outcomes *agent_own_outcomes(const struct agent *a, const struct node_id *node,
						uint32_t token)
{
	(void)a, (void)node, (void)token;
	return NULL;
}

struct dp_limit_stat agent_own_limit(const struct agent *a, uint32_t token)
{
	(void)a, (void)token;
	return (struct dp_limit_stat){0};
}

int agent_drain_progress(struct agent *a, const struct agent_drain_request *request,
			 agent_drain_cb cb, void *arg, struct err *e)
{
	size_t i = fake.progress_asked++;

	(void)a;
	if (!fake.progress_count)
		return err_set(e, -ENOSYS, "made up");
	if (i < sizeof(fake.got_edges) / sizeof(fake.got_edges[0]))
		fake.got_edges[i] = request->asks_edges;
	cb(&fake.progress[i < fake.progress_count ? i : fake.progress_count - 1], arg);
	return 0;
}

const struct model_node *agent_self(const struct agent *a)
{
	static const struct model_node without_endpoint;

	(void)a;
	return &without_endpoint;
}

uint64_t agent_lease_left_ms(const struct agent *a, const struct model_lease *l)
{
	(void)a;
	return l->duration_ms;
}

const char *agent_node_name(const struct agent *a, const struct node_id *id,
			    char buf[MODEL_NAME_MAX])
{
	(void)a;
	(void)id;
	snprintf(buf, MODEL_NAME_MAX, "fra-1");
	return buf;
}

const struct model_filter **agent_filters(const struct agent *a, size_t *ret_count)
{
	const struct model_filter **f =
		calloc(fake.filter_count + 1, sizeof(struct model_filter *));

	(void)a;
	for (size_t i = 0; f && i < fake.filter_count; i++)
		f[i] = &fake.filter[i];
	*ret_count = fake.filter_count;
	return f;
}

/* Nobody is invited here, and no fleet token exists. */
int agent_shared_write(struct agent *a, uint8_t kind, const char *key, struct model_bytes value,
		       struct err *e)
{
	(void)a, (void)kind, (void)key, (void)value;
	return err_set(e, -ENOSYS, "made up");
}

bool gossip_core_next_record(const struct gossip_core *c, size_t *cursor, struct record *ret_record)
{
	(void)c, (void)cursor, (void)ret_record;
	return false;
}

bool gossip_core_get_record(const struct gossip_core *c, const struct node_id *id, uint8_t kind,
			    const char *key, struct record *ret_record)
{
	(void)c, (void)id, (void)kind, (void)key, (void)ret_record;
	return false;
}

void agent_set_guests(struct agent *a, const struct agent_guest *guest, size_t count)
{
	(void)a;
	(void)guest;
	assert_int_equal(count, 0);
}

int agent_key_tell(struct agent *a, const uint8_t wg_pub[32], uint32_t *ret_switch_ms)
{
	(void)a;
	assert_int_equal(wg_pub[0], 7);
	*ret_switch_ms = 2980;
	return 0;
}

/* Three: of a node, of a service's backend until long ago, and one that drains nothing. */
const struct model_override *agent_override_next(const struct agent *a, const void **cursor,
						 const char **ret_key, uint64_t *ret_left_ms)
{
	static const struct {
		const char *key;
		struct model_override is;
	} all[] = {{"node/s1", {.is_drained = true, .author = "root at a1", .reason = "kernel"}},
		   {"backend/f1/dns/10.0.0.2:5300", {.is_drained = true, .expires_unix_s = 1}},
		   {"region/ams", {.author = "root at a1"}}};
	size_t at =
		*cursor ? (size_t)((const char *)*cursor - (const char *)all) / sizeof(all[0]) + 1
			: 0;

	(void)a;
	if (at == sizeof(all) / sizeof(all[0]))
		return NULL;
	*cursor = &all[at];
	*ret_key = all[at].key;
	*ret_left_ms = 0;
	return &all[at].is;
}

static const struct agent_health_brief *health_briefs(void)
{
	static struct agent_health_brief brief[sizeof(fake.health) / sizeof(*fake.health)];

	for (size_t i = 0; i < sizeof(brief) / sizeof(*brief); i++)
		brief[i] = agent_health_brief_of(&fake.health[i]);
	return brief;
}

const size_t *agent_backend_order(struct agent *a)
{
	static size_t *order;

	(void)a;
	order = reallocarray(order, fake.view.backend_count + 1, sizeof(*order));
	assert_non_null(order);
	for (size_t i = 0; i < fake.view.backend_count; i++)
		order[i] = i;
	qsort_r(order, fake.view.backend_count, sizeof(*order), route_backend_cmp, &fake.view);
	return order;
}

void agent_look(struct agent *a, struct agent_view *ret_view)
{
	(void)a;
	/* The real function may write the BPF maps, which a child process shares. */
	if (getpid() != fake.pid)
		_exit(1);
	*ret_view = (struct agent_view){
		.view = &fake.view,
		.routes = fake.routes,
		.health = health_briefs(),
		.plan = fake.has_maps ? (const struct plan_state *)&fake : NULL,
		.fds = fake.has_maps ? &fake.fds : NULL,
		.is_fwd_up = true,
		.fwd_text = "connected",
		.fwd_version = fake.fwd_version,
		.has_meta = !fake.lacks_meta,
		.is_ready = true,
		.routes_at_ms = FAKE_NOW_MS - 500,
		.compute_us = 120,
		.compute_us_max = 300,
		.flows_refused = 7,
		.self_name = fake.node[0].node.name,
	};
}

const struct problem_list *agent_problems(struct agent *a)
{
	static struct problem_entry made_up = {.text = "the made-up problem"};
	static const struct problem_list problems = {.entry = &made_up, .count = 1};
	static struct view_problems found;
	static struct problem_list all;
	const struct mesh_facts facts = {.agent = a,
					 .health_cb = agent_health,
					 .trouble_cb = agent_trouble_of,
					 .view = &fake.view,
					 .routes = fake.routes,
					 .health = health_briefs(),
					 .now_ms = FAKE_NOW_MS,
					 .unix_ms = clock_ms(CLOCK_REALTIME)};

	problems_of_routes(&facts, &found);
	problems_of_filters(&facts, &found);
	problems_of_mesh(&facts, &found, &problems, &all);
	return &all;
}

struct route_announcers agent_announcers(const struct agent *a)
{
	(void)a;
	return (struct route_announcers){0};
}

void agent_holders(const struct agent *a, agent_holder_cb cb, void *arg)
{
	(void)a;
	(void)cb;
	(void)arg;
}

void agent_trouble_of(const struct agent *a, const struct gossip_member *m,
		      struct problem_list *ret_list)
{
	(void)a;
	(void)m;
	*ret_list = (struct problem_list){0};
	problem_list_merge(ret_list, &fake.trouble);
}

uint64_t agent_data_heard_ms(const struct agent *a, const struct ip_addr *mesh_addr)
{
	(void)a;
	(void)mesh_addr;
	return 0;
}

bool agent_is_site_only(const struct agent *a, const uint8_t mesh_addr[16])
{
	(void)a;
	(void)mesh_addr;
	return false;
}

uint32_t agent_path_mtu(const struct agent *a, const struct ip_addr *mesh_addr)
{
	(void)a;
	(void)mesh_addr;
	return 1360;
}

const char *agent_bypass_relay(const struct agent *a, const struct ip_addr *mesh_addr)
{
	(void)a;
	(void)mesh_addr;
	return "";
}

const char *agent_tunnel_format(const struct agent *a, const struct ip_addr *mesh_addr)
{
	(void)a;
	(void)mesh_addr;
	return "gre";
}

enum prober_site agent_site_state(const struct agent *a, const struct ip_addr *mesh_addr)
{
	(void)a;
	(void)mesh_addr;
	return PROBER_SITE_LOSSY;
}

bool agent_check_look(const struct agent *a, size_t backend_idx, struct check_look *ret_look)
{
	(void)a;
	if (backend_idx != 0)
		return false;
	*ret_look = (struct check_look){.last = CHECK_WARN,
					.output = "exit 1: disk 91 % full",
					.took_us = 3210,
					.streak = 4,
					.next_ms = 700};
	return true;
}

bool agent_health(struct agent *a, size_t backend_idx, struct model_health *ret_health)
{
	(void)a;
	if (backend_idx >= fake.view.backend_count)
		return false;
	*ret_health = fake.health[backend_idx];
	if (fake.view.backend[backend_idx].health == MODEL_HEALTH_FAILING)
		ret_health->fault = FAULT_CHECK;
	return true;
}

/* ---- looking at packets: hist keeps `every`; a capture gives what fake.frame holds, once; a trace says what fake.trace does */

void agent_probe_ports(struct agent *a, bool is_sending, agent_port_probe_cb cb, void *arg)
{
	(void)a, (void)is_sending, (void)cb, (void)arg;
}

int agent_hist_set(struct agent *a, uint32_t every, struct err *e)
{
	(void)a;
	if (!fake.has_maps)
		return err_set(e, -ENOTCONN, "no forwarder: made up");
	fake.hist_every = every;
	return 0;
}

int agent_hist_get(struct agent *a, uint32_t *ret_every, struct hist ret_hist[DP_HOOK_COUNT],
		   struct err *e)
{
	(void)a;
	if (!fake.has_maps)
		return err_set(e, -ENOTCONN, "no forwarder: made up");
	memset(ret_hist, 0, DP_HOOK_COUNT * sizeof(*ret_hist));
	for (size_t i = 0; i < DP_HOOK_COUNT; i++)
		ret_hist[i].name = i == DP_HOOK_PUB_IN ? "pub_in" : "other";
	ret_hist[DP_HOOK_PUB_IN].runs = 10;
	ret_hist[DP_HOOK_PUB_IN].sum_ns = 3000;
	ret_hist[DP_HOOK_PUB_IN].slot[7] = 6;
	ret_hist[DP_HOOK_PUB_IN].slot[8] = 4;
	*ret_every = fake.hist_every;
	return 0;
}

int agent_capture_start(struct agent *a, const void *owner, const struct capture_config *cfg,
			struct err *e)
{
	(void)a;
	if (fake.capture_owner)
		return err_set(e, -EBUSY, "a capture is going on already, since 0 s");
	fake.capture_owner = owner;
	fake.capture_cfg = *cfg;
	fake.captures++;
	return 0;
}

int agent_capture_read(struct agent *a, const void *owner, capture_cb cb, void *arg, struct err *e)
{
	struct capture_batch b = {.frame = fake.frame, .count = fake.frame_count, .lost = 7};

	(void)a;
	if (owner != fake.capture_owner)
		return err_set(e, -ENOENT, "no capture of yours is going on");
	fake.frame_count = 0;
	cb(0, &b, arg);
	return 0;
}

void agent_capture_stop(struct agent *a, const void *owner)
{
	(void)a;
	if (owner == fake.capture_owner)
		fake.capture_owner = NULL;
}

void agent_trace(struct agent *a, const uint8_t *frame, size_t bytes, agent_trace_cb cb, void *arg)
{
	(void)a;
	memcpy(fake.traced, frame, bytes);
	fake.traced_bytes = bytes;
	if (!fake.has_maps)
		cb(-ENOTCONN, "made up", NULL, arg);
	else
		cb(0, "", &fake.trace, arg);
}

bool agent_region_look(const struct agent *a, const char *name, struct agent_region_view *ret_view)
{
	(void)a;
	*ret_view = (struct agent_region_view){
		.version = fake_region[0].version, .nodes = 2, .services = 1, .ways = 2};
	return !strcmp(name, fake_region[0].name);
}

/* Two events; the second one reached two edges. */
const struct reports *agent_events(const struct agent *a)
{
	static struct reports r;
	struct report_event *e;

	(void)a;
	if (r.next_seq)
		return &r;
	e = report_event_new(&r);
	e->kind = "member";
	snprintf(e->who, sizeof(e->who), "fra-1");
	snprintf(e->what, sizeof(e->what), "fra-2");
	snprintf(e->text, sizeof(e->text), "dead, was suspect");
	e = report_event_new(&r);
	e->kind = "health";
	snprintf(e->what, sizeof(e->what), "dns/10.0.0.1:53");
	snprintf(e->text, sizeof(e->text), "failing: \033[31mport unreachable");
	e->sum = (struct report_sum){.edges = 2, .p50_us = 1500, .p99_us = 2500, .most_us = 2500};
	return &r;
}

/* One record in quarantine; maps with one difference; another node that agrees, or has said nothing. */
bool agent_quarantine_at(const struct agent *a, size_t i, struct agent_quarantined *ret_q)
{
	(void)a;
	if (i > 0)
		return false;
	*ret_q = (struct agent_quarantined){.spec = "service/bad",
					    .kind = "service",
					    .key = "bad",
					    .writer = "fra-1",
					    .is_death = true,
					    .signal = 11,
					    .has_former = true};
	return true;
}

int agent_quarantine_release(struct agent *a, const char *spec, struct err *e)
{
	(void)a;
	return strcmp(spec, "service/bad") == 0
		       ? 0
		       : err_set(e, -ENOENT, "nothing of that name is in quarantine: %s", spec);
}

int agent_verify(struct agent *a, plan_differs_cb cb, void *arg, struct plan_verified *ret_verified,
		 struct err *e)
{
	(void)a;
	(void)e;
	if (fake.verify == FAKE_VERIFY_DIES)
		raise(SIGSEGV);
	while (fake.verify == FAKE_VERIFY_HANGS)
		pause();
	cb("dp_backend 3: other", arg);
	*ret_verified = (struct plan_verified){.rows = 251, .differences = 1};
	return 0;
}

void agent_tables_self(const struct agent *a, struct agent_tables *ret_tables)
{
	(void)a;
	memset(ret_tables, 0, sizeof(*ret_tables));
	ret_tables->is_written = ret_tables->has_sums = true;
}

void agent_tables_self_sums(const struct agent *a, struct agent_tables *ret_tables)
{
	agent_tables_self(a, ret_tables);
}

uint64_t agent_map_writes(const struct agent *a)
{
	(void)a;
	fake.map_writes += fake.is_writing;
	return fake.map_writes;
}

bool agent_tables_of(const struct agent *a, const struct node_id *id,
		     struct agent_tables *ret_tables)
{
	(void)id;
	agent_tables_self_sums(a, ret_tables);
	ret_tables->sums.owners[plan_sums_bucket("dns")] = fake.their_owners;
	ret_tables->sums.prevs[plan_sums_bucket("dns")] = fake.their_prevs;
	return true;
}

#endif
