/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Finds backends that clients cannot reach although their check passes (docs/adr/0023).
 *
 * Unanswered requests only raise a suspicion. The verdict comes from rounds of path probes, which
 * pass the same firewall rules as a client's packet. A round tries several source addresses, one per
 * tick, because a firewall may admit or ban certain clients. One answer clears the backend. So does
 * any sign that packets reach its socket, because a flood can fill the socket's queue.
 * A silent backend is probed until it answers, so no real client is needed to bring it back.
 */
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "edge/agent/backends/path_check.h"
#include "edge/base/log.h"
#include "edge/health/listener.h"

#define SUSPECT_TICKS 3	  /* one client's SYN and two retransmissions */
#define SUSPECT_MS 1000u  /* without an answer, before the first probe */
#define ROUND_MS 750u	  /* the longest wait of a silent backend whose firewall was opened */
#define ROUNDS_FAILED 4	  /* in a row make the verdict */
#define ROUNDS_WITNESS 3  /* more, in which a sibling can name a client that the firewall admits */
#define CLEARED_MS 10000u /* no probes after an answered one: clients can cause few of them */

#define PATH_CLIENTS_KEPT 2
/* The VIP, served clients, another backend's client, and clients that have asked. */
#define PATH_SOURCES_MAX (1 + PATH_CLIENTS_KEPT + 1 + PATH_CLIENTS_KEPT)

/* Of one backend and protocol. Allocated at the first request. */
struct path_check {
	uint8_t l4_proto;
	bool is_begun;		 /* `seen` is filled in */
	bool is_silent;		 /* the verdict: no client is answered */
	struct dp_requests seen; /* at the last tick */
	struct model_client served[PATH_CLIENTS_KEPT], asked[PATH_CLIENTS_KEPT]; /* newest first */
	uint8_t unanswered; /* ticks with requests since the last answer */
	uint8_t failed;	    /* rounds of probes in a row without an answer */
	uint64_t next_ms;   /* no round begins before this */
	struct path_round {
		struct model_client source[PATH_SOURCES_MAX];
		uint8_t count, sent; /* of the sources; count 0: no round is under way */
		uint16_t sport;
		uint32_t seq;
		bool is_delivered, is_refused, is_ack_sent;
		bool has_drops; /* the backend's socket could be asked */
		uint32_t drops;
	} round;
};

static const uint8_t proto_of[DP_REQUEST_KINDS] = {
	[DP_REQUESTS_TCP] = IPPROTO_TCP, [DP_REQUESTS_UDP] = IPPROTO_UDP};
static const char *const why_of[DP_REQUEST_KINDS] = {
	[DP_REQUESTS_TCP] = "it answers no client on TCP; check the firewall",
	[DP_REQUESTS_UDP] = "it answers no client on UDP; check the firewall"};

/* ---- the verdict */

static bool is_silent(const struct own_backend *o, size_t kind)
{
	return o->path[kind] && o->path[kind]->is_silent;
}

const char *agent_path_silence(const struct own_backend *o)
{
	for (size_t kind = 0; kind < DP_REQUEST_KINDS; kind++)
		if (is_silent(o, kind))
			return why_of[kind];
	return NULL;
}

bool agent_path_is_out(const struct own_backend *o)
{
	const struct path_check *c = o->path[DP_REQUESTS_TCP];

	if (!is_silent(o, DP_REQUESTS_TCP))
		return false;
	/* A backend that has served nobody may admit only certain clients, and know none of them yet. */
	if (ip_is_zero(&c->served[0].addr) && c->failed < ROUNDS_FAILED + ROUNDS_WITNESS &&
	    o->health.state != MODEL_HEALTH_FAILING)
		return false;
	return agent_sibling_serves(o);
}

static void set_silent(struct own_backend *o, struct path_check *c, bool is_on)
{
	const char *proto = c->l4_proto == IPPROTO_TCP ? "tcp" : "udp";

	if (c->is_silent == is_on)
		return;
	c->is_silent = is_on;
	if (is_on)
		agent_log("warn", "backend_path_blocked", "backend=%s proto=%s", o->key, proto);
	else
		agent_log("info", "backend_path_open", "backend=%s proto=%s", o->key, proto);
}

/* ---- source addresses */

static void remember(struct model_client list[PATH_CLIENTS_KEPT], const struct model_client *client)
{
	if (!ip_equal(&list[0].addr, &client->addr))
		memmove(list + 1, list, (PATH_CLIENTS_KEPT - 1) * sizeof(*list));
	list[0] = *client;
}

static void remember_sample(const struct own_backend *o,
			    struct model_client list[PATH_CLIENTS_KEPT],
			    const struct dp_sample *sample)
{
	struct model_client client = {.port_offset = ntohs(sample->port_be) - o->model.port};

	memcpy(client.addr.b, sample->client, sizeof(client.addr.b));
	if (ip_is_unicast(&client.addr) && ip_is_v4(&client.addr) == ip_is_v4(&o->model.addr))
		remember(list, &client);
}

struct model_client agent_path_served(const struct own_backend *o)
{
	for (size_t kind = 0; kind < DP_REQUEST_KINDS; kind++)
		if (o->path[kind] && !ip_is_zero(&o->path[kind]->served[0].addr))
			return o->path[kind]->served[0];
	return (struct model_client){0};
}

const struct ip_addr *agent_path_vip(const struct own_backend *o)
{
	const union fact_value *v =
		agent_fact_find(o->agent, NULL, MODEL_KIND_SERVICE, o->model.service);

	for (size_t i = 0; v && i < v->service.vip_count; i++)
		if (ip_is_v4(&v->service.vip[i]) == ip_is_v4(&o->model.addr))
			return &v->service.vip[i];
	return NULL;
}

/* The watched port is the one where the application is known to listen. */
static uint16_t port_of(const struct own_backend *o, const struct path_check *c,
			const struct model_client *source)
{
	return o->written.watch_proto == c->l4_proto
		       ? ntohs(o->written.watch_port_be)
		       : (uint16_t)(o->model.port + source->port_offset);
}

static void add_source(const struct own_backend *o, struct path_check *c,
		       struct model_client source)
{
	struct path_round *r = &c->round;

	if (ip_is_zero(&source.addr))
		return;
	for (size_t i = 0; i < r->count; i++)
		if (ip_equal(&r->source[i].addr, &source.addr) &&
		    port_of(o, c, &r->source[i]) == port_of(o, c, &source))
			return;
	r->source[r->count++] = source;
}

/* ---- probes */

int agent_path_udp_request(const struct own_backend *o, uint8_t ret_data[CHECK_DATAGRAM_MAX])
{
	return o->written.watch_proto == IPPROTO_UDP ? check_datagram(&o->model.check, ret_data)
						     : -1;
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

static void send_probe(struct own_backend *o, const struct path_check *c,
		       const struct model_client *source, uint8_t tcp_flags)
{
	uint8_t data[CHECK_DATAGRAM_MAX];
	const struct path_round *r = &c->round;
	struct agent *a = o->agent;
	struct trace_flow packet = {
		.l4_proto = c->l4_proto,
		.src = source->addr,
		.dst = o->model.addr,
		/* To connection tracking, an ACK on the ports of an unanswered SYN is invalid. */
		.sport = tcp_flags == TH_ACK ? r->sport + 1 : r->sport,
		.dport = port_of(o, c, source),
		.tcp_flags = tcp_flags,
		.seq = tcp_flags == TH_RST ? r->seq + 1 : r->seq,
		.mss = tcp_flags == TH_SYN ? PATH_PROBE_MSS : 0};
	int len = c->l4_proto == IPPROTO_UDP ? agent_path_udp_request(o, data) : 0;

	if (len < 0)
		return;
	packet.data = data;
	packet.data_bytes = (size_t)len;
	/* A probe that is not delivered does not count: round_end() reports it. */
	(void)path_prober_send(&a->backends->prober, a->backends->mapw,
			       agent_path_carrier(a, &r->source[0].addr), o->model.token, &packet);
}

static bool read_drops(const struct own_backend *o, const struct path_check *c, uint32_t *ret_drops)
{
	const struct model_client *newest = &c->asked[0];

	return !o->way.ifindex &&
	       !listener_drops(c->l4_proto, &o->model.addr, port_of(o, c, newest), ret_drops);
}

static void round_begin(struct own_backend *o, struct path_check *c, uint64_t now_ms)
{
	const struct ip_addr *vip = agent_path_vip(o);
	uint32_t sport = c->round.sport ? c->round.sport + 2u : 2 * randombytes_random();

	c->next_ms = now_ms + ROUND_MS;
	if (!vip)
		return;
	/* New ports each time: a firewall admits what its connection tracking remembers. */
	c->round = (struct path_round){
		.sport = (uint16_t)(DP_PATH_PROBE_PORT_LO + sport % DP_PATH_PROBE_PORTS),
		.seq = randombytes_random()};
	c->round.has_drops = read_drops(o, c, &c->round.drops);
	add_source(o, c, (struct model_client){.addr = *vip});
	for (size_t i = 0; i < PATH_CLIENTS_KEPT; i++)
		add_source(o, c, c->served[i]);
	add_source(o, c, agent_sibling_client(o));
	for (size_t i = 0; i < PATH_CLIENTS_KEPT; i++)
		add_source(o, c, c->asked[i]);
}

/* Ends the suspicion, and the half-open connections that the round may have made. */
static void acquit(struct own_backend *o, struct path_check *c)
{
	for (size_t i = 0; c->l4_proto == IPPROTO_TCP && c->round.count && i < c->round.sent; i++)
		send_probe(o, c, &c->round.source[i], TH_RST);
	c->round.count = c->failed = c->unanswered = 0;
}

static void clear(struct own_backend *o, struct path_check *c, uint64_t now_ms)
{
	acquit(o, c);
	c->next_ms = now_ms + CLEARED_MS;
	set_silent(o, c, false);
}

static void round_end(struct own_backend *o, struct path_check *c, uint64_t now_ms)
{
	struct path_round *r = &c->round;
	uint32_t drops;

	r->count = 0;
	if (!r->is_delivered) {
		agent_log("warn", "path_probe_lost", "backend=%s", o->key);
		clear(o, c, now_ms);
	} else if (r->has_drops && read_drops(o, c, &drops) && drops != r->drops) {
		clear(o, c, now_ms);
	} else if (c->failed < ROUNDS_FAILED + ROUNDS_WITNESS && ++c->failed == ROUNDS_FAILED) {
		set_silent(o, c, true);
	}
}

static void round_step(struct own_backend *o, struct path_check *c, uint64_t now_ms)
{
	struct path_round *r = &c->round;

	if (r->sent < r->count) {
		send_probe(o, c, &r->source[r->sent++], TH_SYN);
	} else if (c->l4_proto == IPPROTO_TCP && !r->has_drops && !r->is_refused &&
		   !r->is_ack_sent) {
		/* A container's socket cannot be asked for its drops. But a listener resets a stray
		 * ACK even when its queue is full. */
		for (size_t i = 0; i < r->count; i++)
			send_probe(o, c, &r->source[i], TH_ACK);
		r->is_ack_sent = true;
	} else if (now_ms >= c->next_ms) {
		round_end(o, c, now_ms);
	}
}

/* ---- every tick */

/* Takes in what the programs have seen since the last tick. */
static void observe(struct own_backend *o, struct path_check *c, const struct dp_requests *now,
		    uint64_t now_ms)
{
	struct path_round *r = &c->round;

	if (now->asked.at != c->seen.asked.at) {
		remember_sample(o, c->asked, &now->asked);
		if (!c->unanswered && !c->is_silent && c->next_ms < now_ms + SUSPECT_MS)
			c->next_ms = now_ms + SUSPECT_MS;
		if (c->unanswered < SUSPECT_TICKS)
			c->unanswered++;
	}
	r->is_delivered |= now->probes_sent != c->seen.probes_sent;
	r->is_refused |= now->probes_refused != c->seen.probes_refused;
	if (now->served.at != c->seen.served.at) {
		remember_sample(o, c->served, &now->served);
		acquit(o, c);
		set_silent(o, c, false);
	} else if (now->probes_answered != c->seen.probes_answered) {
		/* A one-way service serves no client: this is how it learns an admitted address. */
		if (r->count && r->sent > 1 && !r->is_ack_sent)
			remember(c->served, &r->source[r->sent - 1]);
		clear(o, c, now_ms);
	}
	c->seen = *now;
}

static void look(struct own_backend *o, struct path_check *c, const struct dp_requests *now)
{
	uint64_t now_ms = agent_now_ms(o->agent);
	uint8_t data[CHECK_DATAGRAM_MAX];

	/* A backend's first tick, or new maps: the counters say nothing yet. */
	if (!c->is_begun) {
		remember_sample(o, c->asked, &now->asked);
		remember_sample(o, c->served, &now->served);
		c->seen = *now;
		c->round.count = 0;
		c->is_begun = true;
	}
	observe(o, c, now, now_ms);
	if ((!c->is_silent && c->unanswered < SUSPECT_TICKS) || !o->written.live)
		return;
	if (o->health.state == MODEL_HEALTH_FAILING && o->health.cause != MODEL_CAUSE_SILENT) {
		acquit(o, c); /* its silence has another explanation */
		return;
	}
	if (c->round.count)
		round_step(o, c, now_ms);
	if (c->round.count || now_ms < c->next_ms)
		return;
	if (c->l4_proto == IPPROTO_UDP && agent_path_udp_request(o, data) < 0)
		clear(o, c, now_ms);
	else
		round_begin(o, c, now_ms);
}

static struct path_check *path_of(struct own_backend *o, size_t kind)
{
	if (!o->path[kind])
		o->path[kind] = calloc(1, sizeof(*o->path[kind]));
	if (o->path[kind])
		o->path[kind]->l4_proto = proto_of[kind];
	return o->path[kind];
}

void agent_path_tick(struct own_backend *o, const struct dp_pulse *pulse)
{
	for (size_t kind = 0; kind < DP_REQUEST_KINDS; kind++)
		if (o->path[kind] || (pulse->requests[kind].asked.at && path_of(o, kind)))
			look(o, o->path[kind], &pulse->requests[kind]);
}

void agent_path_restore(struct own_backend *o)
{
	size_t kind = strcmp(o->health.why, why_of[DP_REQUESTS_UDP]) == 0 ? DP_REQUESTS_UDP
									  : DP_REQUESTS_TCP;

	if (o->health.cause == MODEL_CAUSE_SILENT && path_of(o, kind))
		o->path[kind]->is_silent = true;
}

void agent_path_no_maps(struct own_backend *o)
{
	for (size_t kind = 0; kind < DP_REQUEST_KINDS; kind++)
		if (o->path[kind])
			o->path[kind]->is_begun = false;
}

void agent_path_free(struct own_backend *o)
{
	for (size_t kind = 0; kind < DP_REQUEST_KINDS; kind++)
		free(o->path[kind]);
}
