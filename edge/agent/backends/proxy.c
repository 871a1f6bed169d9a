/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Gives edgeproxy the rules of this node's proxied backends, and passes its results to their health. */
#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/param.h>
#include <sys/un.h>
#include <unistd.h>

#include "bpf/abi/dp_flow_timeouts.h"
#include "edge/agent/backends/ports.h"
#include "edge/base/clock.h"
#include "edge/route/shares.h"

/* edged waits so long for edgeproxy in one second. An answer takes a millisecond, or some tens if systemd must start the program. */
#define WAIT_MS 250u
#define RELEASE_MS 3000u /* after its last answer, edgeproxy may keep a removed backend's ports */

_Static_assert(PROXY_PRIORITY == DP_PROXY_PRIORITY, "the BPF programs recognise the ports");

/* The latest messages to and from edgeproxy, with room for their trailers. */
static struct proxy_rule rules[PROXY_RULES_MAX + 1], answer[PROXY_RULES_MAX + 1];

/* Can the socket be edgeproxy's, for a backend that no longer exists? Until edgeproxy answers, it may have any earlier rules. */
static bool is_released(const struct agent *a, const struct listener_query *q,
			const struct listener *has)
{
	const struct backends_state *b = a->backends;

	if (!b->knows_proxy_ports)
		return has->is_specific;
	for (const struct proxy_rule *r = answer; r < answer + b->proxy_answer_count; r++)
		if (!r->bind_error && !agent_own_at(a, DP_TOKEN_SLOT(r->front.token)) &&
		    ip_equal(&r->front.addr, &q->addr) && r->front.l4_proto == q->l4_proto &&
		    r->front.ports.lo <= q->port && q->port <= r->front.ports.hi)
			return agent_now_ms(a) < b->proxy_answer_ms + RELEASE_MS;
	return false;
}

int agent_proxy_check_ports(const struct agent *a, const struct model_backend *b,
			    const struct model_service *s, struct err *e)
{
	char key[MODEL_KEY_MAX], addr[IP_TEXT_MAX];
	const struct own_backend *o = model_backend_key(b, key) ? NULL : agent_own_find(a, key);
	struct model_ports l = model_backend_ports(b, s);
	struct listener has;

	for (const struct model_port *p = l.port; p < l.port + l.count; p++) {
		struct listener_query q = {.l4_proto = p->l4_proto, .addr = b->addr, .port = p->to};
		bool is_ours = o && o->model.proxy[0] &&
			       (!o->port || agent_port_find(o, q.l4_proto, q.port));

		if (!is_ours && !listener_inspect(&q, &has) && has.is_found &&
		    !is_released(a, &q, &has))
			return err_set(
				e, -EADDRINUSE,
				"edgeproxy needs port %u, which is in use on this host: choose a "
				"free one with 'edgectl backend add %s %s:PORT --proxy %s'",
				q.port, b->service, model_backend_addr_text(&b->addr, 0, addr),
				b->proxy);
	}
	return 0;
}

static void set_error(struct own_backend *o, int error)
{
	if (!o->model.proxy[0] || o->proxy_error == error)
		return;
	o->proxy_error = error;
	agent_way_find(o);
	agent_health_update(o, uv_hrtime());
	agent_invalidate(o->agent, AGENT_ROUTES, AGENT_NOW);
}

/* Returns the new number of rules. */
static size_t add_rules(struct own_backend *o, const struct model_service *s, size_t count)
{
	struct model_ports front = model_backend_ports(&o->model, s);
	struct model_target target = model_proxy_target(&o->model, s);
	const struct ip_addr *first = agent_path_vip(o);
	struct ip_addr vip =
		first ? route_public_vip(&o->agent->world->view, s, first) : o->model.addr;

	if (count + front.count > PROXY_RULES_MAX) {
		set_error(o, -EMFILE);
		return count;
	}
	for (size_t i = 0; i < front.count; i++)
		rules[count++] = (struct proxy_rule){
			.front = {o->model.token, front.port[i].l4_proto, o->model.addr,
				  model_port_target(&front.port[i])},
			.target = target.addr,
			.target_port = target.port[i],
			.vip_port = o->model.has_proxy_protocol ? front.port[i].ports.lo : 0,
			.vip = vip,
			.udp_idle_s = s->policy.udp_idle_s ? s->policy.udp_idle_s : DP_IDLE_UDP_S};
	return count;
}

void agent_proxy_close(struct agent *a)
{
	if (a->backends->proxy_fd > 0)
		close(a->backends->proxy_fd);
	a->backends->proxy_fd = 0;
	a->backends->proxy_said.refused.token = 0;
	a->backends->is_proxy_exposed = false;
}

/* The programs of an older edgefwd tag no packets. */
static struct proxy_trailer trailer_of(const struct backends_state *b)
{
	struct proxy_trailer t = {.tag = b->proxy_tag, .is_present = true};
	const struct own_backend *o;
	struct dp_host host;

	if (!b->mapw || mapw_get_host(b->mapw, &host))
		t.is_early = true;
	else if (!(host.flags & DP_HOST_TAGS))
		t.tag = 0;
	TAILQ_FOREACH(o, &b->own_awake, awake)
	t.is_early |= o->model.proxy[0] && !o->port;
	return t;
}

static bool send_message(struct agent *a, size_t count)
{
	const char *path = a->cfg.control_socket, *slash = strrchr(path, '/');
	struct sockaddr_un to = {.sun_family = AF_UNIX};
	struct proxy_trailer trailer = trailer_of(a->backends);
	int *fd = &a->backends->proxy_fd;

	if (!*fd) {
		snprintf(to.sun_path, sizeof(to.sun_path), "%.*s" PROXY_SOCKET,
			 slash ? (int)(slash + 1 - path) : 0, path);
		*fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
		if (connect(*fd, (struct sockaddr *)&to, sizeof(to)))
			return false;
	}
	for (const struct proxy_rule *r = rules; r < rules + count; r++)
		agent_host_ports_note_relay(a, &r->front.addr, (uint8_t)r->front.l4_proto,
					    r->front.ports);
	memcpy(&rules[count], &trailer, sizeof(trailer));
	/* A slow edgeproxy still has its ports. */
	return send(*fd, rules, count * sizeof(rules[0]) + sizeof(trailer), MSG_NOSIGNAL) > 0 ||
	       errno == EAGAIN;
}

static void on_lost(struct agent *a)
{
	struct own_backend *o;

	agent_proxy_close(a);
	a->backends->knows_proxy_ports = true;
	TAILQ_FOREACH(o, &a->backends->own_awake, awake)
	set_error(o, -ENOTCONN);
}

/* Returns the number of rules. */
static size_t list_rules(struct agent *a)
{
	const struct model_service *s;
	struct own_backend *o;
	size_t count = 0;

	TAILQ_FOREACH(o, &a->backends->own_awake, awake)
	{
		if (o->model.proxy[0] && (s = agent_service_find(a, o->model.service)))
			count = add_rules(o, s, count);
	}
	return count;
}

/* An empty list is sent once, also after a start: edgeproxy may have the rules of an earlier edged. */
static void send_rules(struct agent *a)
{
	size_t count = list_rules(a);

	if ((count || !a->backends->is_proxy_empty) && !send_message(a, count))
		on_lost(a);
	if (!count)
		agent_proxy_close(a);
	a->backends->is_proxy_empty = !count;
	a->backends->knows_proxy_ports |= !count;
	a->backends->is_proxy_due = false;
}

/* Returns the result of recv(). */
static ssize_t read_answer(struct agent *a)
{
	struct backends_state *b = a->backends;
	ssize_t len = recv(b->proxy_fd, answer, sizeof(answer), 0);

	if (len <= 0)
		return len;
	b->proxy_answer_count = (size_t)len / sizeof(answer[0]);
	b->proxy_answer_ms = agent_now_ms(a);
	b->knows_proxy_ports = true;
	b->proxy_said = (struct proxy_trailer){0};
	if ((size_t)len % sizeof(answer[0]) >= sizeof(b->proxy_said))
		memcpy(&b->proxy_said, &answer[b->proxy_answer_count], sizeof(b->proxy_said));
	b->is_proxy_exposed = !b->proxy_said.tag;
	return len;
}

/* The results reach the backends' health with the next tick, which asks for them again. */
static void await_answer(struct agent *a, uint32_t token, uint64_t until_ms)
{
	struct pollfd relay = {.fd = a->backends->proxy_fd, .events = POLLIN};
	uint64_t now_ms;

	while ((now_ms = clock_ms(CLOCK_MONOTONIC)) < until_ms &&
	       poll(&relay, 1, (int)(until_ms - now_ms)) > 0 && read_answer(a) > 0)
		for (size_t i = 0; i < a->backends->proxy_answer_count; i++)
			if (answer[i].front.token == token)
				return;
}

void agent_proxy_open_ports(struct own_backend *o)
{
	struct agent *a = o->agent;
	struct backends_state *b = a->backends;
	uint64_t began_ms = clock_ms(CLOCK_MONOTONIC);

	if (!o->model.proxy[0] || !a->world || !a->cfg.control_socket || b->is_recalling ||
	    b->proxy_waited_ms >= WAIT_MS || !agent_service_find(a, o->model.service))
		return;
	b->is_proxy_due = true;
	b->is_proxy_empty = false;
	if (send_message(a, list_rules(a)))
		await_answer(a, o->model.token, began_ms + WAIT_MS - b->proxy_waited_ms);
	else
		agent_proxy_close(a); /* the next tick tries again, and reports a failure */
	b->proxy_waited_ms += (uint32_t)(clock_ms(CLOCK_MONOTONIC) - began_ms);
}

/* The client that found the target dead was accepted first, so the BPF programs saw no refusal. */
static void report_refusal(struct own_backend *o, const struct proxy_front *front)
{
	const struct dp_signal s = {.time_ns = uv_hrtime(),
				    .slot = DP_TOKEN_SLOT(front->token),
				    .use_count = DP_TOKEN_USE(front->token),
				    .l4_proto = (uint8_t)front->l4_proto,
				    .port_be = htons(front->ports.lo)};

	if (o->is_counting && !o->health.fault)
		agent_traffic_signal(&s, o->agent);
}

static void report_range(struct own_backend *o, const struct proxy_rule *r)
{
	struct own_port *p = agent_port_find(o, (uint8_t)r->front.l4_proto, r->front.ports.lo);

	if (!p || p->is_target_dead == (r->target_error != 0))
		return;
	p->is_target_dead = r->target_error;
	verdict_port_clear(&p->record);
	agent_health_update(o, uv_hrtime());
}

static void report_port(struct own_backend *o, const struct proxy_rule *r)
{
	struct own_port *p = agent_port_find(o, (uint8_t)r->front.l4_proto, r->front.ports.lo);

	if (r->target_error && r->target_error != PROXY_TARGET_UNTRIED)
		report_refusal(o, &r->front);
	else if (p)
		p->is_target_untried = r->target_error;
}

/* The rules of one backend are adjacent. */
static void take_results(struct agent *a, size_t count)
{
	int error = 0;

	for (const struct proxy_rule *r = answer; r < answer + count; r++) {
		struct own_backend *o = agent_own_at(a, DP_TOKEN_SLOT(r->front.token));

		if (!o || o->model.token != r->front.token)
			continue;
		if (r->front.ports.lo != r->front.ports.hi)
			report_range(o, r);
		else
			report_port(o, r);
		error = MIN(error, r->bind_error);
		if (r + 1 == answer + count || r[1].front.token != r->front.token) {
			set_error(o, error);
			error = 0;
		}
	}
}

void agent_proxy_problems(const struct own_backend *o, struct problem_list *l)
{
	const struct backends_state *b = o->agent->backends;
	const struct problem_subject s = {.service = o->model.service, .item = o->key};

	if (o->model.proxy[0] && b->is_proxy_exposed)
		problem_add(l, PROBLEM_PROXY_EXPOSED, &s,
			    "backend %s also serves clients that bypass its service, because %s is "
			    "of an older release",
			    o->key, b->proxy_said.is_present ? "edgefwd" : "edgeproxy");
	if (b->proxy_said.refused.token == o->model.token)
		problem_add(l, PROBLEM_PROXY_EXHAUSTED, &s,
			    "edgeproxy refuses clients of backend %s for lack of %s", o->key,
			    b->proxy_said.refused.error == -EMFILE ? "file descriptors"
								   : "local ports");
}

void agent_proxy_tick(struct agent *a, bool is_second)
{
	struct backends_state *b = a->backends;
	ssize_t len = 0;

	while (b->proxy_fd && (len = read_answer(a)) > 0)
		take_results(a, b->proxy_answer_count);
	if (b->proxy_fd && (!len || errno != EAGAIN))
		on_lost(a);
	if (is_second)
		b->proxy_waited_ms = 0;
	if ((is_second || b->is_proxy_due) && a->world && a->cfg.control_socket)
		send_rules(a);
}
