/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Gathers the facts for edge/verdict/exam.h: sends path probes, and asks the kernel about the socket and the route of replies.
 *
 * An examination tries several source addresses, one per tick, because a firewall may admit or ban certain clients.
 */
#include <errno.h>
#include <net/if_arp.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "edge/agent/backends/ports.h"
#include "edge/base/log.h"
#include "edge/os/interface_of.h"

#define EXAM_COST_MS 20u	/* with many examinations, each lasts so long times their number */
#define RESERVED_INSPECTIONS 1u /* of each tick, for ports that are under suspicion */
/* The kernel drops a half-open socket after 1 s if it cannot send the SYN-ACK, so a later look proves nothing. */
#define LOOK_MS 500u
#define SYN_ACK_REPEAT_MS 1000u
#define REFUSAL_PAUSE_MS 60u /* after a harmless refusal, so that clients cause few inspections */
#define REFUSAL_SHARE 100u   /* the pause is also so many times as long as the inspection */
#define ALL_PODS_MS                                                                                \
	250u /* of refusals without an answer show that a node port has no working pod */
#define REFUSING_MS 5000u /* an older refusal belongs to another incident */

/* ---- the kernel's view */

static bool is_answer_due(const struct own_port *p)
{
	return p->record.l4_proto == IPPROTO_TCP || p->is_checked;
}

static bool may_be_one_way(const struct own_port *p)
{
	return !is_answer_due(p) && !p->record.past.answered_ms && !p->record.sibling.has_served;
}

static bool is_guest(const struct own_backend *o, const struct own_port *p)
{
	return o->way.ifindex || p->sees_pods;
}

static bool query_of(const struct own_backend *o, const struct own_port *p,
		     struct listener_query *ret_query)
{
	pid_t pid = containers_pid(o->agent->backends->ties.containers, o->container.veth_ifindex);

	if (o->way.ifindex && !pid)
		return false;
	*ret_query = (struct listener_query){.pid = pid,
					     .l4_proto = p->record.l4_proto,
					     .addr = o->model.addr,
					     .port = p->record.port};
	if (p->exam && p->exam->sent) {
		ret_query->probe_port = p->exam_sport;
		ret_query->probe_source = p->exam->source[0];
	}
	return true;
}

/* The relay takes every connection and datagram, so those that a stalled application leaves wait in the target's socket. */
static void add_target_queue(const struct own_backend *o, const struct own_port *p,
			     struct listener *l)
{
	const struct model_service *s = agent_service_find(o->agent, o->model.service);
	struct listener_query q = {.l4_proto = p->record.l4_proto};
	struct model_target target;
	struct listener at_target;

	if (!s || !o->model.proxy[0])
		return;
	target = model_proxy_target(&o->model, s);
	q.addr = target.addr;
	q.port = (uint16_t)(target.port[p - o->port] + p->record.port - p->record.range.lo);
	if (!(ip_is_loopback(&q.addr) || agent_host_has(o->agent, &q.addr)) ||
	    listener_inspect(&q, &at_target))
		return;
	l->queued += at_target.queued;
	l->drops += at_target.drops;
	l->queues = at_target.queues;
}

static enum verdict_socket inspect(const struct own_backend *o, struct own_port *p,
				   struct listener *l)
{
	struct listener_query q;

	*l = (struct listener){0};
	/* Pods come and go, so the port does not count as visible. */
	p->sees_pods = may_be_one_way(p) && agent_pods_inspect(o, p->record.port, l);
	if (p->sees_pods)
		return VERDICT_SOCKET_FOUND;
	if (o->model.proxy[0]) /* edgeproxy uses ordinary sockets */
		p->record.past.visibility = VERDICT_VISIBLE;
	if (!query_of(o, p, &q) || listener_inspect(&q, l))
		return VERDICT_SOCKET_UNKNOWN;
	if (!l->is_found)
		return ip_is_zero(&l->elsewhere) ? VERDICT_SOCKET_NONE : VERDICT_SOCKET_ELSEWHERE;
	p->record.past.visibility = VERDICT_VISIBLE;
	add_target_queue(o, p, l);
	return VERDICT_SOCKET_FOUND;
}

static bool is_deaf(const struct own_backend *o)
{
	struct listener l;

	if (model_is_node_port(&o->model.port_map) || (o->outcomes && o->outcomes->all.answered))
		return false;
	for (size_t i = 0; i < o->port_count; i++)
		if (inspect(o, &o->port[i], &l) < VERDICT_SOCKET_NONE)
			return false;
	return true;
}

/* The programs see replies on Ethernet interfaces. They also see them on tunnels, unless the mesh is a fabric. */
static enum fault route_fault(const struct own_backend *o, const struct listener_query *q,
			      const struct ip_addr *client, bool is_known)
{
	char name[IF_NAMESIZE];
	struct dp_host host;
	uint32_t ifindex = 0;
	int err = listener_reply_route(q, client, &ifindex);
	uint16_t kind;

	/* A forged address on the local network has no neighbour entry. */
	if (err == -ENETUNREACH || (err == -EHOSTUNREACH && is_known))
		return FAULT_NO_ROUTE;
	if (err || !ifindex || !if_indextoname(ifindex, name) ||
	    mapw_get_host(o->agent->backends->mapw, &host) || ifindex == host.mesh_ifindex)
		return FAULT_NONE;
	kind = interface_type(name);
	if (interface_is_bare_ip(kind) && if_indextoname(host.mesh_ifindex, name) &&
	    interface_type(name) != ARPHRD_ETHER)
		return FAULT_NONE;
	return kind == ARPHRD_ETHER || kind == ARPHRD_LOOPBACK ? FAULT_NONE : FAULT_BYPASS;
}

/* A fault counts only if it affects both the client that asks and one that has been served. */
static enum fault reply_route(const struct own_backend *o, const struct own_port *p)
{
	const struct verdict_silence *s = &p->record.silence;
	const struct ip_addr *known = s->witness_ms ? &s->witness : &p->record.past.known[0];
	bool has_known = !ip_is_zero(known);
	struct listener_query q;
	enum fault fault = FAULT_NONE;

	if (!query_of(o, p, &q))
		return FAULT_NONE;
	if (has_known)
		fault = route_fault(o, &q, known, true);
	if ((has_known && !fault) || ip_is_zero(&s->asker))
		return fault;
	return route_fault(o, &q, &s->asker, has_known);
}

/* ---- probes */

const struct ip_addr *agent_path_vip(const struct own_backend *o)
{
	const union fact_value *v =
		agent_fact_find(o->agent, NULL, MODEL_KIND_SERVICE, o->model.service);

	for (size_t i = 0; v && i < v->service.vip_count; i++)
		if (ip_is_v4(&v->service.vip[i]) == ip_is_v4(&o->model.addr))
			return &v->service.vip[i];
	return NULL;
}

const struct ip_addr *agent_path_carrier(const struct agent *a, const struct ip_addr *vip)
{
	if (!agent_host_has(a, vip))
		return vip;
	for (size_t i = 0; i < a->view->host.count; i++) {
		const struct host_address *h = &a->view->host.entry[i];
		bool is_link_local = h->addr.b[0] == 0xfe && (h->addr.b[1] & 0xc0) == 0x80;

		if (h->role == HOST_GATEWAY && ip_is_v4(&h->addr) == ip_is_v4(vip) &&
		    !is_link_local)
			return &h->addr;
	}
	return vip;
}

int agent_path_udp_request(const struct own_backend *o, const struct own_port *p,
			   uint8_t ret_data[CHECK_DATAGRAM_MAX])
{
	return p->is_checked ? check_datagram(&o->model.check, ret_data) : -1;
}

/* A one-way service knows few of its clients, so probes show whether its container's firewall still admits those. */
static bool tests_guest_firewall(const struct own_backend *o, const struct own_port *p)
{
	const struct verdict_past *past = &p->record.past;

	return is_guest(o, p) && !is_answer_due(p) && !past->answered_ms &&
	       past->stop == FAULT_BLOCKED && p->exam->socket == VERDICT_SOCKET_FOUND;
}

/* All ports of a guest share the counter that shows a probe's arrival, so the examinations of the others must not count it. */
static void send_firewall_probe(struct own_backend *o, struct own_port *p,
				const struct ip_addr *via, const struct trace_flow *packet)
{
	struct backends_state *b = o->agent->backends;
	struct listener before, after;
	bool is_shared = o->port_count > 1 && inspect(o, p, &before) == VERDICT_SOCKET_FOUND;

	(void)path_prober_send(&b->prober, b->mapw, via, o->model.token, packet);
	if (!is_shared || inspect(o, p, &after) != VERDICT_SOCKET_FOUND)
		return;
	for (struct own_port *other = o->port; other < o->port + o->port_count; other++)
		if (other != p && other->exam)
			other->exam->before.udp_corrupt += after.udp_corrupt - before.udp_corrupt;
}

/* The counter DP_SIGN_PROBE_SENT shows whether a probe was delivered, so errors are ignored here. */
static void send_probe(struct own_backend *o, struct own_port *p, const struct ip_addr *source,
		       uint8_t tcp_flags)
{
	const struct ip_addr *vip = agent_path_vip(o), *via;
	struct backends_state *b = o->agent->backends;
	const struct port_exam *x = p->exam;
	uint8_t data[CHECK_DATAGRAM_MAX];
	int len = agent_path_udp_request(o, p, data);
	struct trace_flow packet = {
		.l4_proto = p->record.l4_proto,
		.src = *source,
		.dst = o->model.addr,
		/* To connection tracking, an ACK on the ports of an unanswered SYN is invalid. */
		.sport = tcp_flags == TH_ACK ? p->exam_sport + 1 : p->exam_sport,
		.dport = p->record.port,
		.tcp_flags = tcp_flags,
		.seq = tcp_flags == TH_RST ? x->seq + 1 : x->seq,
		.mss = tcp_flags == TH_SYN ? PATH_PROBE_MSS : 0,
		.data = data,
		.data_bytes = (size_t)MAX(len, 0)};

	if (!vip)
		return;
	via = agent_path_carrier(o->agent, vip);
	if (tests_guest_firewall(o, p) && x->sent <= x->client_count) {
		packet.is_undeliverable = true;
		packet.router_count = p->sees_pods; /* the node routes the packets of its pods */
		send_firewall_probe(o, p, via, &packet);
		return;
	}
	if (is_answer_due(p)) {
		(void)path_prober_send(&b->prober, b->mapw, via, o->model.token, &packet);
		packet.sport =
			0; /* an ICMP error about the arrival probe would count as the answer */
	}
	if (packet.l4_proto == IPPROTO_UDP && !is_guest(o, p) && x->socket == VERDICT_SOCKET_FOUND)
		(void)path_prober_send_arrival(&b->prober, b->mapw, via, o->model.token, &packet);
}

static void add_source(struct port_exam *x, const struct ip_addr *source)
{
	if (!source || ip_is_zero(source))
		return;
	for (size_t i = 0; i < x->count; i++)
		if (ip_equal(&x->source[i], source))
			return;
	x->source[x->count++] = *source;
}

static void choose_sources(const struct own_backend *o, const struct own_port *p)
{
	const struct verdict_port *r = &p->record;
	struct port_exam *x = p->exam;

	/* If only strangers go unserved, their address tells an allow list from a mute application.
	 * An urgent examination ends at the first refusal, so it must begin with a served client. */
	if (r->l4_proto == IPPROTO_UDP && !x->is_urgent && !r->share.is_witnessed &&
	    r->share.shortfall == VERDICT_SHARE_FELL)
		add_source(x, &r->past.stranger);
	/* Without replies or a visible socket, only the check's datagram shows which clients are admitted. */
	if (r->l4_proto == IPPROTO_UDP && p->is_checked && !r->past.answered_ms &&
	    x->socket != VERDICT_SOCKET_FOUND)
		add_source(x, &r->silence.asker);
	if (r->l4_proto == IPPROTO_UDP || verdict_port_knows(r, &r->silence.witness))
		add_source(x, &r->silence.witness);
	if (r->sibling.has_failed && !r->past.answered_ms)
		add_source(x, &r->sibling.client);
	for (size_t i = 0; i < VERDICT_CLIENTS; i++)
		add_source(x, &r->past.known[i]);
	x->client_count = x->count;
	add_source(x, agent_path_vip(o));
	/* A one-way service learns no client while its firewall admits the VIP. */
	if (r->l4_proto == IPPROTO_UDP && ip_is_zero(&r->past.known[0]))
		add_source(x, &r->past.earliest);
	add_source(x, &r->sibling.client);
	add_source(x, &r->silence.asker);
}

/* ---- one examination */

static bool has_passed(const struct own_port *p)
{
	return p->record.round.sign[DP_SIGN_PROBE_ANSWERED] ||
	       (p->exam->has_arrived && !is_answer_due(p));
}

static bool has_reopened(const struct own_port *p)
{
	const struct port_exam *x = p->exam;

	return x->repeat.answers && x->answers > x->repeat.answers &&
	       p->record.round.sign[DP_SIGN_PROBE_REFUSED] == x->repeat.refusals;
}

/* The replies of another port say nothing about this one. */
static bool does_other_port_reply(const struct own_backend *o, const struct own_port *p,
				  uint64_t now_ms)
{
	for (const struct own_port *other = o->port; other < o->port + o->port_count; other++)
		if (other != p && other->record.l4_proto == IPPROTO_UDP &&
		    verdict_port_is_serving(&other->record, now_ms))
			return true;
	return false;
}

/* Rare requests can all come between examinations, so the counters of that time name the hop too. */
static void note_counters(const struct own_backend *o, struct own_port *p, const struct listener *l,
			  uint64_t now_ms)
{
	const struct port_counters was = p->counters;
	uint64_t errors = l->send_errors - was.send_errors;

	if (p->record.l4_proto != IPPROTO_UDP)
		return;
	p->counters = (struct port_counters){now_ms, l->udp_received, l->udp_sent, l->send_errors};
	if (!is_guest(o, p))
		verdict_note_send_errors(&p->record, (int64_t)errors, was.at_ms, now_ms);
	else if (!p->is_checked && !does_other_port_reply(o, p, now_ms))
		verdict_note_guest_datagrams(&p->record, l->udp_received - was.udp_received,
					     l->udp_sent - was.udp_sent + errors, was.at_ms,
					     now_ms);
}

static void exam_begin(struct own_backend *o, struct own_port *p, bool is_urgent, uint64_t now_ms)
{
	uint32_t sport = p->exam_sport ? p->exam_sport + 2u : 2 * randombytes_random();
	struct verdict_port *r = &p->record;
	struct port_exam *x = malloc(sizeof(*x));

	if (!x)
		return;
	p->exam = x;
	/* New ports each time: a firewall admits what its connection tracking remembers. */
	p->exam_sport = (uint16_t)(DP_PATH_PROBE_PORT_LO + sport % DP_PATH_PROBE_PORTS);
	*x = (struct port_exam){.began_ms = now_ms,
				.end_ms =
					now_ms + MAX(VERDICT_ROUND_MS,
						     EXAM_COST_MS * o->agent->backends->exam_count),
				.silence_ms = r->silence.since_ms,
				.seq = randombytes_random(),
				.is_urgent = is_urgent};
	x->socket = inspect(o, p, &x->before);
	if (x->socket == VERDICT_SOCKET_FOUND)
		note_counters(o, p, &x->before, now_ms);
	verdict_port_exam_begin(r, now_ms);
	/* Each address gets one ICMP error a second, and the clients need theirs to show a missing NAT target. */
	if (verdict_was_forwarded(r))
		add_source(x, agent_path_vip(o));
	else
		choose_sources(o, p);
	if (x->count)
		send_probe(o, p, &x->source[x->sent++], TH_SYN);
}

/* Also ends the half-open connections that the probes may have made. */
static void exam_stop(struct own_backend *o, struct own_port *p, bool may_be_open)
{
	for (size_t i = 0; may_be_open && p->record.l4_proto == IPPROTO_TCP && i < p->exam->sent;
	     i++)
		send_probe(o, p, &p->exam->source[i], TH_RST);
	free(p->exam);
	p->exam = NULL;
}

static struct verdict_exam socket_facts(const struct own_backend *o, struct own_port *p,
					struct listener *l)
{
	struct verdict_exam facts = {.socket = inspect(o, p, l), .is_answer_due = is_answer_due(p)};

	facts.is_guest = is_guest(o, p);
	facts.is_backend_deaf =
		facts.socket >= VERDICT_SOCKET_NONE && !p->record.is_required && is_deaf(o);
	return facts;
}

/* A NetworkPolicy drops packets before a pod can count them, so all datagrams that the pods have missed count as filtered. */
static uint64_t count_filtered(const struct own_port *p, const struct listener *before,
			       const struct listener *after)
{
	const uint32_t *sign = p->record.round.sign;
	int64_t filtered = (int64_t)(after->ip_received - before->ip_received -
				     (after->ip_delivered - before->ip_delivered));
	uint64_t arrived = after->udp_received - before->udp_received + after->udp_corrupt -
			   before->udp_corrupt;
	int64_t missed = (int64_t)(sign[DP_SIGN_REQUEST] + sign[DP_SIGN_PROBE_SENT] - arrived);

	if (p->sees_pods && !after->queued)
		filtered = MAX(filtered, missed);
	return (uint64_t)MAX(filtered, 0);
}

bool agent_is_check_unacknowledged(const struct own_backend *o, const struct own_port *p)
{
	struct check_look look;

	if (!p->is_checked || !o->check || o->checked.state != MODEL_HEALTH_FAILING)
		return false;
	check_see(o->check, &look);
	return look.is_unacknowledged;
}

static void exam_end(struct own_backend *o, struct own_port *p, uint64_t now_ms)
{
	const struct listener *before = &p->exam->before;
	struct verdict_port *r = &p->record;
	struct port_exam *x = p->exam;
	struct listener l;
	struct verdict_exam facts = socket_facts(o, p, &l);
	struct verdict_finding found;
	bool has_lost_clients;

	facts.route = reply_route(o, p);
	facts.is_check_unacknowledged = agent_is_check_unacknowledged(o, p);
	facts.has_arrived = x->has_arrived || l.has_half_open;
	facts.is_selective = has_passed(p) && x->sent > 1 && !has_reopened(p);
	if (tests_guest_firewall(o, p) && l.udp_corrupt > before->udp_corrupt) {
		facts.has_arrived = true;
		facts.is_selective =
			l.udp_corrupt - before->udp_corrupt < r->round.sign[DP_SIGN_PROBE_SENT];
	}
	/* A slow application makes the later probes necessary too, but it answers all of them. */
	facts.admits_no_client = has_passed(p) && !has_reopened(p) && !x->is_ack_sent &&
				 x->client_count && x->sent > x->client_count &&
				 x->answers + x->client_count <= x->sent;
	facts.narrowed_ms = o->agent->view->narrowed_ms;
	facts.is_busy = o->load && verdict_load_is_busy(&o->load->estimate);
	facts.queued_before = before->queued;
	facts.queued = l.queued;
	facts.drops = l.drops - MIN(l.drops, before->drops);
	if (facts.is_guest && r->l4_proto == IPPROTO_TCP)
		facts.drops = l.listen_drops - before->listen_drops;
	facts.filtered = count_filtered(p, before, &l);
	facts.udp_received = l.udp_received - before->udp_received;
	facts.udp_sent = l.udp_sent - before->udp_sent;
	facts.flood_drops = l.flood_drops - before->flood_drops;
	facts.rp_drops = l.rp_drops - before->rp_drops;
	facts.send_errors = (uint64_t)MAX(0, (int64_t)(l.send_errors - before->send_errors));
	if (does_other_port_reply(o, p, now_ms))
		facts.udp_sent = 0;
	found = verdict_examine(r, &facts, now_ms);
	/* The relay's socket is also open and empty while the relay retests a dead target. */
	found.has_received &= !p->is_target_untried;
	if (facts.is_answer_due && !r->round.sign[DP_SIGN_PROBE_SENT] && !found.fault)
		agent_log("warn", "path_probe_lost", "backend=%s", o->key);
	has_lost_clients = facts.admits_no_client && facts.socket != VERDICT_SOCKET_FOUND;
	/* The sibling names its client only while it has a fault, but the same client's probe must end this one. */
	if (!r->past.answered_ms && found.fault &&
	    (r->sibling.has_failed || ip_is_zero(&r->past.earliest)))
		verdict_port_admits(r, &r->sibling.client);
	/* A one-way service serves no client, so this is how it learns an admitted address. */
	else if (!r->past.answered_ms && has_passed(p) && (x->sent > 1 || x->client_count) &&
		 !x->is_ack_sent && !has_lost_clients)
		verdict_port_admits(r, &x->source[x->sent - 1]);
	if (!r->past.answered_ms && facts.is_guest && facts.udp_received &&
	    (ip_is_zero(&r->past.known[0]) || (r->round.sign[DP_SIGN_REQUEST] && !facts.filtered)))
		verdict_port_admits(r, &r->silence.asker);
	/* The counts of a socket that has come or gone meanwhile mean nothing. Only one that has come can end a fault. */
	if (!agent_port_has_dead_target(o, p) &&
	    (facts.socket == x->socket || (!found.fault && x->socket != VERDICT_SOCKET_FOUND)))
		verdict_port_exam_end(r, found, now_ms);
	exam_stop(o, p, facts.has_arrived || facts.route || has_passed(p));
}

static void exam_step(struct own_backend *o, struct own_port *p, uint64_t now_ms)
{
	bool is_refused = p->record.round.sign[DP_SIGN_PROBE_REFUSED];
	struct port_exam *x = p->exam;
	struct listener l;

	if (p->record.l4_proto != IPPROTO_TCP || now_ms < x->began_ms + SYN_ACK_REPEAT_MS)
		x->answers = p->record.round.sign[DP_SIGN_PROBE_ANSWERED];
	if (!x->is_urgent && !p->record.fault && p->record.silence.since_ms != x->silence_ms &&
	    !verdict_falls_short(&p->record) && !verdict_serves_no_connection(&p->record)) {
		exam_stop(o, p, true);
	} else if (x->is_urgent && is_refused) {
		exam_end(o, p, now_ms);
	} else if (p->record.l4_proto == IPPROTO_TCP && x->socket == VERDICT_SOCKET_FOUND &&
		   !has_passed(p) && !x->has_looked) {
		x->has_arrived |= inspect(o, p, &l) == VERDICT_SOCKET_FOUND && l.has_half_open;
		x->has_looked = true;
		if (p->record.fault == FAULT_REPLY_LOST && !x->has_arrived &&
		    now_ms > x->began_ms + LOOK_MS)
			exam_stop(o, p, true);
	} else if (x->sent < x->count && !has_passed(p)) {
		x->is_urgent = false;
		send_probe(o, p, &x->source[x->sent++], TH_SYN);
	} else if (is_refused && x->answers && !x->repeat.answers) {
		/* A firewall that rejects the first address does so again. A restarted application does not. */
		x->repeat.answers = x->answers;
		x->repeat.refusals = p->record.round.sign[DP_SIGN_PROBE_REFUSED];
		send_probe(o, p, &x->source[0], TH_SYN);
	} else if (p->record.l4_proto == IPPROTO_TCP && x->socket != VERDICT_SOCKET_FOUND &&
		   !has_passed(p) && !is_refused && !x->is_ack_sent) {
		/* The queue of an unseen socket may be full. A listener then still resets a stray ACK. */
		for (size_t i = 0; i < x->count; i++)
			send_probe(o, p, &x->source[i], TH_ACK);
		x->is_ack_sent = true;
	} else if (now_ms >= x->end_ms) {
		exam_end(o, p, now_ms);
	}
}

void agent_exam_tick(struct own_backend *o, struct own_port *p, uint64_t now_ms)
{
	struct backends_state *b = o->agent->backends;
	struct verdict_past *past = &p->record.past;
	struct listener l;

	if (past->visibility == VERDICT_UNTESTED && past->answered_ms == now_ms &&
	    b->inspections_left) {
		b->inspections_left--;
		past->visibility = VERDICT_HIDDEN;
		(void)inspect(o, p, &l); /* it corrects the visibility */
	}
	if (p->exam)
		exam_step(o, p, now_ms);
	if (!p->exam && b->inspections_left && !agent_port_has_dead_target(o, p) &&
	    verdict_port_wants_exam(&p->record, now_ms)) {
		b->inspections_left--;
		exam_begin(o, p, false, now_ms);
	}
	if (b->inspections_left > (p->record.group.suspects ? 0 : RESERVED_INSPECTIONS) &&
	    verdict_port_wants_queues(&p->record, now_ms)) {
		b->inspections_left--;
		(void)inspect(o, p, &l); /* an unseen socket has no queue */
		verdict_port_note_queues(&p->record, l.queues, now_ms);
	}
}

/* The socket of a pod, or of a container that has just left its bridge, cannot be seen, but may still be there. */
static bool may_listen(const struct own_backend *o, struct own_port *p)
{
	struct listener l;
	enum verdict_socket socket = inspect(o, p, &l);

	return socket == VERDICT_SOCKET_FOUND || model_is_node_port(&o->model.port_map) ||
	       (socket == VERDICT_SOCKET_UNKNOWN && p->record.past.visibility == VERDICT_VISIBLE);
}

void agent_exam_check_failed(struct own_backend *o)
{
	for (size_t i = 0; i < o->port_count; i++) {
		struct own_port *p = &o->port[i];

		if (!p->is_checked || p->record.fault || p->record.silence.findings ||
		    !may_listen(o, p))
			continue;
		verdict_port_suspect(&p->record);
		if (p->exam) /* its probes may have passed before the fault began */
			exam_stop(o, p, true);
	}
}

void agent_exam_idle(struct own_backend *o, struct own_port *p, uint64_t now_ms)
{
	struct verdict_port *r = &p->record;
	bool was_closed = p->was_closed;
	struct verdict_finding found;
	struct verdict_exam facts = {.is_answer_due = is_answer_due(p)};
	struct listener l;

	p->was_closed = false;
	if (p->is_checked || p->exam || r->fault || r->past.visibility == VERDICT_HIDDEN ||
	    verdict_port_is_serving(r, now_ms))
		return;
	facts.socket = inspect(o, p, &l);
	if (facts.socket == VERDICT_SOCKET_FOUND && is_guest(o, p))
		note_counters(o, p, &l, now_ms);
	found = verdict_refusal(r, &facts, &(struct ip_addr){0});
	p->was_closed = found.is_certain && r->past.visibility == VERDICT_VISIBLE;
	/* An application that only restarts is back by the second look. */
	if (was_closed && p->was_closed)
		verdict_port_convict(r, found, now_ms);
}

void agent_exam_unreachable(struct own_backend *o, struct own_port *p)
{
	uint64_t now_ms = agent_now_ms(o->agent);

	if (!verdict_note_unreachable(&p->record, now_ms))
		return;
	exam_stop(o, p, false); /* its probes may be older than the NAT rule */
	exam_begin(o, p, false, now_ms);
}

/* Records a refusal of a node port. One pod's exit must not move the flows of the node's other pods. */
static bool do_all_pods_refuse(struct own_port *p, uint64_t now_ms)
{
	if (p->refusing_ms <= p->record.past.answered_ms || now_ms > p->refusing_ms + REFUSING_MS)
		p->refusing_ms = now_ms;
	return now_ms >= p->refusing_ms + ALL_PODS_MS;
}

void agent_exam_refusal(struct own_backend *o, struct own_port *p, const struct ip_addr *client)
{
	uint64_t now_ms = agent_now_ms(o->agent), began_ms = agent_thread_cpu_ms();
	struct verdict_finding found;
	struct verdict_exam facts;
	struct listener l;

	/* Further refusals must not cancel the examinations that confirm or end the fault. */
	if (now_ms < p->next_refusal_ms || (p->exam && fault_is_refusal(p->record.fault)))
		return;
	if (model_is_node_port(&o->model.port_map) && !do_all_pods_refuse(p, now_ms))
		return;
	facts = socket_facts(o, p, &l);
	p->next_refusal_ms =
		now_ms + MAX(REFUSAL_PAUSE_MS, REFUSAL_SHARE * (agent_thread_cpu_ms() - began_ms));
	found = verdict_refusal(&p->record, &facts, client);
	if (found.fault) {
		exam_stop(o, p, p->exam != NULL);
		verdict_port_convict(&p->record, found, now_ms);
	} else if (found.is_undecided && !p->exam && now_ms >= p->record.examine_ms) {
		exam_begin(o, p, true, now_ms);
	}
}
