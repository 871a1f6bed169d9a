/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Runs the prober (edge/prober/prober.h). The view and the traffic marks go in. The results go to gossip, the view and the maps. */
#include <errno.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "edge/agent/maps/maps.h"
#include "edge/base/log.h"

#define UNANSWERED_MS 200 /* gossip has waited for longer than one burst of its probes */
#define FILTERED_MISSES 100
#define PING_BYTES_MAX 9216u
#define UDP_BYTES 8u

struct cookie {
	uint32_t secret;
	union {
		struct path_stamp stamp;
		struct path_mtu_ping size;
	};
};
_Static_assert(sizeof(struct cookie) == sizeof(((struct dp_ping *)0)->cookie), "fills the field");

struct bypass_ping {
	struct dp_ping ping;
	uint32_t relay_idx;
};

static struct gossip_addr address_of(const struct prober_peer *record)
{
	struct gossip_addr addr = {.port = DP_PING_PORT};

	memcpy(addr.ip, ((const struct probed *)record)->addr.b, sizeof(addr.ip));
	return addr;
}

struct ping_request {
	enum dp_ping_form form;
	struct cookie cookie;
	uint32_t relay_idx;    /* for DP_PING_BYPASS */
	uint32_t tunnel_bytes; /* the size of the encapsulated ping; 0 = no padding */
};

static int send_ping(const struct agent *a, const struct prober_peer *record, struct ping_request r)
{
	uint32_t ip_bytes = ip_is_v4(&a->cfg.self.mesh_addr) ? 20 : 40;
	uint32_t headers = 2 * ip_bytes + DP_GRE_BYTES + DP_GRE_SEQ_BYTES + UDP_BYTES;
	size_t bytes = r.relay_idx ? sizeof(struct bypass_ping) : sizeof(struct dp_ping);
	const struct gossip_addr to = address_of(record);
	static union {
		struct bypass_ping start;
		uint8_t padded[PING_BYTES_MAX];
	} out;

	r.cookie.secret = ((const struct probed *)record)->secret;
	out.start = (struct bypass_ping){
		.ping = {.magic_be = htonl(DP_PING_MAGIC_BE), .form_be = htonl(r.form)},
		.relay_idx = r.relay_idx};
	memcpy(out.start.ping.cookie, &r.cookie, sizeof(r.cookie));
	return gossip_loop_send_ping(a->loop, &to, out.padded,
				     r.tunnel_bytes > headers ? r.tunnel_bytes - headers : bytes);
}

static void send_bypass_pings(const struct agent *a, const struct prober_peer *record,
			      struct ping_request r)
{
	const struct probed *relay[AGENT_RELAYS_MAX];
	size_t count = 0;

	/* A peer without edged keeps its own way back, which may be broken although this relay works. */
	if (((const struct probed *)record)->is_headless)
		r.form = DP_PING_BYPASS_OUT;
	r.relay_idx = record->bypass.relay_idx;
	if (r.relay_idx)
		send_ping(a, record, r);
	if (bypass_is_searching(&record->bypass, agent_now_ms(a)))
		count = agent_bypass_candidates(a, (const struct probed *)record, RELAY_FOR_TRAFFIC,
						relay);
	for (size_t i = 0; i < count; i++) {
		r.relay_idx = relay[i]->node_idx;
		send_ping(a, record, r);
	}
}

static void send_cb(struct prober_peer *record, enum dp_ping_form form, struct path_stamp stamp,
		    void *arg)
{
	const struct agent *a = arg;
	struct ping_request r = {.form = form,
				 .cookie.stamp = stamp,
				 .tunnel_bytes =
					 prober_ping_bytes(&a->maps->probing.prober, record, form)};

	if (form == DP_PING_BYPASS)
		send_bypass_pings(a, record, r);
	else if (send_ping(a, record, r) == -EPERM)
		record->lost_outside = 0;
}

static void size_cb(struct prober_peer *record, struct path_mtu_ping ping, void *arg)
{
	struct ping_request r = {
		.form = DP_PING_SIZE, .cookie.size = ping, .tunnel_bytes = ping.bytes};

	send_ping(arg, record, r);
}

static void life_cb(struct prober_peer *record, void *arg)
{
	const struct gossip_addr from = address_of(record);
	struct agent *a = arg;

	/* A sign of life has no content that could be refused. */
	(void)gossip_core_recv(a->core, agent_now_ms(a), GOSSIP_PING, NULL, &from, NULL, 0);
	a->maps->probing.has_told_core = true;
}

/* NULL: out of memory. The next computation tries again. */
static struct probed *find_or_add(struct agent *a, const uint8_t addr[16])
{
	struct probed *p = agent_probed(a, addr);

	if (p || !(p = malloc(sizeof(*p))))
		return p;
	*p = (struct probed){.record = PROBER_PEER_INIT, .secret = randombytes_random()};
	memcpy(p->addr.b, addr, sizeof(p->addr.b));
	HASH_ADD(hh, a->view->probed, addr, sizeof(p->addr), p);
	return p;
}

void agent_ping(struct agent *a, const struct gossip_addr *to)
{
	struct probed *p = a->is_closing ? NULL : find_or_add(a, to->ip);

	if (p)
		prober_ask(&a->maps->probing.prober, &p->record, agent_now_ms(a));
}

bool agent_ping_reply(struct agent *a, const struct gossip_addr *from, const uint8_t *buf,
		      size_t len)
{
	struct probed *p = agent_probed(a, from->ip);
	struct cookie cookie;
	struct dp_ping ping;
	uint32_t relay_idx = 0;

	if (!p || len < sizeof(ping) || from->port != DP_PING_PORT)
		return false;
	memcpy(&ping, buf, sizeof(ping));
	memcpy(&cookie, ping.cookie, sizeof(cookie));
	if (ping.magic_be != htonl(DP_PING_MAGIC_BE) || ping.kind_be != htonl(1) ||
	    cookie.secret != p->secret)
		return false;
	if (DP_PING_IS_BYPASS(ntohl(ping.form_be)) && len >= sizeof(struct bypass_ping))
		memcpy(&relay_idx, buf + sizeof(ping), sizeof(relay_idx));
	if (relay_idx && relay_idx < DP_NODE_MAX)
		prober_bypass_answer(&a->maps->probing.prober, &p->record, relay_idx, cookie.stamp,
				     agent_now_ms(a));
	else if (ping.form_be == htonl(DP_PING_SIZE))
		path_mtu_answer(&p->record.mtu, cookie.size);
	else
		prober_answer(&a->maps->probing.prober, &p->record, ntohl(ping.form_be),
			      cookie.stamp, agent_now_ms(a));
	return a->maps->probing.has_told_core;
}

uint64_t agent_data_heard_ms(const struct agent *a, const struct ip_addr *mesh_addr)
{
	const struct probed *p = agent_probed(a, mesh_addr->b);

	return p ? p->record.life_ms : 0;
}

uint32_t agent_path_mtu(const struct agent *a, const struct ip_addr *mesh_addr)
{
	const struct probed *p = agent_probed(a, mesh_addr->b);

	return p ? p->record.mtu.bytes : 0;
}

const char *agent_tunnel_format(const struct agent *a, const struct ip_addr *mesh_addr)
{
	const struct probed *p = agent_probed(a, mesh_addr->b);

	if (!p || !p->record.traffic_ms)
		return "";
	return p->is_translated && p->record.site_state != PROBER_SITE_USED ? "translated" : "gre";
}

enum prober_site agent_site_state(const struct agent *a, const struct ip_addr *mesh_addr)
{
	const struct probed *p = agent_probed(a, mesh_addr->b);

	return p ? p->record.site_state : PROBER_SITE_NONE;
}

bool agent_is_site_only(const struct agent *a, const uint8_t mesh_addr[16])
{
	const struct probed *p = agent_probed(a, mesh_addr);

	return p && p->record.site_state == PROBER_SITE_USED && p->record.tunnel.is_silent;
}

/* ---- after each computation */

static bool has_choice(const struct world *w)
{
	const struct route_plan *r = w->routes;
	size_t edges = 0;

	for (size_t i = 0; i < w->view.node_count; i++)
		edges += w->node[i].node.is_edge && w->node[i].state != GOSSIP_LEFT;
	for (const struct route_entry *e = r->entry; e < r->entry + r->entry_count; e++)
		for (size_t i = 1; i < e->choice_count; i++)
			if (w->backend[e->choice[i].backend_idx].node_idx !=
			    w->backend[e->choice[0].backend_idx].node_idx)
				return true;
	return edges > 1;
}

static void forget_unlisted(struct agent *a)
{
	struct probed *p, *next;

	HASH_ITER(hh, a->view->probed, p, next)
	{
		if (p->pass == a->maps->probing.pass)
			continue;
		if (p->record.is_cut)
			agent_invalidate(a, AGENT_MEMBERS, AGENT_SOON);
		/* A peer that returns from a reboot would drop what comes through its former relay. */
		if (p->node_idx && a->maps->mapw && !a->is_closing)
			mapw_transit(a->maps->mapw)->peer[p->node_idx].bypass = 0;
		resend_clear(&a->maps->resending.resender, &p->sought);
		/* NOLINTNEXTLINE(clang-analyzer-*): the table goes with its last entry */
		HASH_DEL(a->view->probed, p);
		free(p);
	}
}

static uint32_t tag_of(const struct ip_addr *addr)
{
	uint32_t tag_be;

	memcpy(&tag_be, addr->b + DP_XLAT_TAG_AT, sizeof(tag_be));
	return ntohl(tag_be);
}

/* Nodes without a forwarder count too, because WireGuard gives them a prefix. */
static void find_collisions(struct agent *a, const struct route_view *v)
{
	uint8_t used[DP_XLAT_SLOTS / NBBY] = {0}, shared[DP_XLAT_SLOTS / NBBY] = {0};

	for (size_t i = 0; i < v->node_count; i++) {
		uint32_t slot = DP_XLAT_SLOT(tag_of(&v->node[i].node.mesh_addr));

		(isset(used, slot) ? shared : used)[slot / NBBY] |= (uint8_t)(1u << slot % NBBY);
	}
	for (struct probed *p = a->view->probed; p; p = p->hh.next) {
		uint32_t tag = tag_of(&p->addr), slot = DP_XLAT_SLOT(tag);

		p->shares_slot = p->shares_prefix = false;
		for (size_t i = 0; isset(shared, slot) && i < v->node_count; i++) {
			const struct ip_addr *other = &v->node[i].node.mesh_addr;

			if (DP_XLAT_SLOT(tag_of(other)) != slot || ip_equal(other, &p->addr))
				continue;
			p->shares_slot = true;
			p->shares_prefix |= tag_of(other) == tag;
		}
	}
}

void agent_probing_update(struct agent *a, const struct route_node *partner)
{
	struct agent_probing *s = &a->maps->probing;
	const struct route_view *v = &a->world->view;

	s->pass++;
	s->has_choice = has_choice(a->world);
	for (const struct route_node *n = v->node; n < v->node + v->node_count; n++) {
		struct probed *p;

		if (!n->node.has_forwarder || n->state == GOSSIP_LEFT ||
		    ip_is_zero(&n->node.mesh_addr) ||
		    ip_equal(&n->node.mesh_addr, &a->cfg.self.mesh_addr))
			continue;
		p = find_or_add(a, n->node.mesh_addr.b);
		/* A reinstalled machine has the address of the dead node that it replaces. */
		if (!p || (p->pass == s->pass && n->state != GOSSIP_ALIVE))
			continue;
		p->pass = s->pass;
		p->id = n->id;
		memcpy(p->region, n->node.region, sizeof(p->region));
		p->facts.may_bypass = n->state == GOSSIP_ALIVE;
		p->is_headless = n->state == GOSSIP_HEADLESS;
		p->facts.is_up = route_node_is_up(n);
		p->facts.is_dead = n->state == GOSSIP_DEAD;
		/* A region that has only our summary knows our edges, but not all of our workers. */
		p->facts.is_watched = !n->is_summary || a->cfg.self.is_edge;
		p->facts.is_partner = n == partner || p->is_region_unheard;
	}
	forget_unlisted(a);
	find_collisions(a, v);
}

/* ---- each tick */

static void on_verdict(struct agent *a, struct probed *p)
{
	bool is_cut = p->record.is_cut;
	char name[MODEL_NAME_MAX];

	p->lost_due_ms = is_cut ? agent_now_ms(a) + 1000ull * MODEL_RESET_AFTER_S : 0;
	agent_invalidate(a, AGENT_MEMBERS, AGENT_NOW);
	agent_log(is_cut ? "warn" : "info", "tunnel", "node=%s state=%s",
		  agent_node_name(a, &p->id, name), is_cut ? "cut" : "open");
	agent_say(a, "tunnel", &a->self, name,
		  is_cut ? "is unreachable from this node" : "is reachable again")
		->tone = is_cut ? REPORT_BAD : REPORT_GOOD;
	if (is_cut)
		agent_maps_node_down(a, &p->id);
}

/* Lets the programs accept the peer's translated packets, if possible, and takes the mark of its offers. */
static bool admit_translated(struct agent *a, struct probed *p, uint32_t idx)
{
	struct dp_transit *t = mapw_transit(a->maps->mapw);
	uint16_t *entry = &t->node_by_tag[DP_XLAT_SLOT(tag_of(&p->addr))];
	uint16_t admitted = a->maps->probing.may_translate && !p->shares_prefix ? (uint16_t)idx : 0;

	p->facts.has_offered = t->peer[idx].has_offered;
	if (p->facts.has_offered)
		t->peer[idx].has_offered = 0;
	/* The entry stays for a peer that may still hold a lease. */
	if (admitted && p->shares_slot)
		return false;
	if (*entry != admitted)
		*entry = admitted;
	return admitted;
}

static bool is_avoided_as_untried(const struct agent *a, const struct probed *p)
{
	const struct route_node *n = agent_world_node(a->world, &p->id);

	return n && n->is_untried;
}

static void step(struct agent *a, struct probed *p, bool is_fwd_up, uint64_t now_ms)
{
	uint32_t idx = a->maps->plan ? plan_node_idx(a->maps->plan, &p->id) : 0;
	struct mapw_traffic traffic = {0};
	bool was_cut = p->record.is_cut, was_lossy = p->record.is_lossy;
	bool was_narrow = p->record.is_narrow, was_tried = p->record.is_tried;
	uint32_t former_mtu = p->record.mtu.bytes;

	if (idx)
		traffic = mapw_take_traffic(a->maps->mapw, idx);
	p->node_idx = idx;
	if (idx && !p->facts.is_mapped)
		agent_bypass_adopt(a, p);
	p->facts.is_mapped = idx;
	p->facts.has_copies = p->sought.entry != NULL;
	p->facts.has_sent = traffic.has_sent;
	p->facts.has_heard = traffic.has_heard;
	/* The next edgefwd may be an older one, so the offers end with the connection. */
	p->facts.may_translate = idx && admit_translated(a, p, idx) && is_fwd_up;
	prober_step(&a->maps->probing.prober, &p->record, &p->facts, now_ms);
	p->is_translated = p->facts.may_translate && p->record.has_agreed &&
			   !p->record.bypass.is_used &&
			   mapw_transit(a->maps->mapw)->peer[idx].xlat_until_ticks;
	if (p->record.mtu.bytes < former_mtu || p->record.is_narrow > was_narrow)
		a->view->narrowed_ms = now_ms;
	if (p->record.may_lack_prefix) {
		p->is_prefix_due = true;
		agent_invalidate(a, AGENT_PEERS, AGENT_LAZY);
	}
	if (idx) {
		agent_transit_peer(a, p, idx);
		agent_bypass_write(a, p);
	}
	/* Until the path has been measured, or the peer proves too old for that, the value of an earlier edged stays. */
	if (idx &&
	    (p->record.mtu.bytes || (p->record.tunnel.answers && !p->record.has_tunnel_form)))
		mapw_set_path_mtu(a->maps->mapw, idx, (uint16_t)p->record.mtu.bytes);
	/* Until the site path has been judged, the lease that an earlier edged gave stays. */
	if (idx && (p->record.site_state != PROBER_SITE_NONE ||
		    !a->maps->probing.prober.mesh.has_site || p->record.site.misses > 1))
		mapw_set_site_lease(a->maps->mapw, idx, p->record.site_lease_s);
	if (gossip_core_set_path(a->core, now_ms, &p->id, &p->record.report))
		a->maps->probing.has_told_core = true;
	if (p->record.is_cut != was_cut)
		on_verdict(a, p);
	if (p->lost_due_ms && now_ms >= p->lost_due_ms) {
		char name[MODEL_NAME_MAX];

		agent_log("warn", "tunnel_lost", "node=%s", agent_node_name(a, &p->id, name));
		p->lost_due_ms = 0;
	}
	if (p->record.is_lossy != was_lossy || p->record.is_narrow != was_narrow ||
	    (p->record.is_tried != was_tried && is_avoided_as_untried(a, p)))
		agent_invalidate(a, AGENT_WORLD, AGENT_SOON);
	if (p->record.tunnel.misses >= FILTERED_MISSES && !a->maps->probing.has_warned &&
	    p->record.tunnel.is_silent && !p->record.is_cut && !p->record.bypass.is_used &&
	    p->record.site_state != PROBER_SITE_USED) {
		agent_log("warn", "tunnels_unwatched",
			  "why=\"gossip works, but no node answers pings to UDP port %u\"",
			  DP_PING_PORT);
		a->maps->probing.has_warned = true;
	}
}

void agent_probing_tick(struct agent *a, bool is_fwd_up)
{
	struct agent_probing *s = &a->maps->probing;
	struct prober_mesh mesh = {.peer_count = HASH_COUNT(a->view->probed),
				   .has_choice = s->has_choice};
	bool has_bypass = false;
	struct dp_host host;

	/* In a new mesh, no node can answer before there is a flow seed. */
	if (!a->loop || (!agent_seed(a) && !agent_awaits_own(a)))
		return;
	if (a->maps->mapw && !mapw_get_host(a->maps->mapw, &host) &&
	    host.mesh_mtu <= PING_BYTES_MAX) {
		mesh.device_mtu = host.mesh_mtu;
		mesh.has_site = host.flags & DP_HOST_SITE;
	}
	mesh.is_gossip_answered =
		gossip_core_unanswered_ms(a->core, agent_now_ms(a)) < UNANSWERED_MS;
	agent_resending_read(a);
	prober_begin(&s->prober, &mesh);
	s->has_told_core = false;
	for (struct probed *p = a->view->probed; p; p = p->hh.next) {
		if (p->pass)
			step(a, p, is_fwd_up, agent_now_ms(a));
		has_bypass |= p->record.bypass.is_used;
	}
	if (a->maps->plan) {
		agent_transit_self(a);
		mapw_set_flag(a->maps->mapw, DP_CTL_BYPASS, has_bypass);
		for (struct probed *p = a->view->probed; p; p = p->hh.next)
			agent_resending_step(a, p);
	}
	if (s->has_told_core)
		agent_pump(a);
}

void agent_probing_open(struct agent *a)
{
	int fd = socket(AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0);

	/* Only a managed WireGuard ties each prefix to its node. WireGuard answers an unroutable packet through the IPv6 stack. */
	a->maps->probing.may_translate = a->cfg.manage_wireguard && fd >= 0;
	if (fd >= 0)
		close(fd);
	a->maps->probing.prober = (struct prober){
		.send_cb = send_cb, .size_cb = size_cb, .life_cb = life_cb, .arg = a};
}

void agent_probing_close(struct agent *a)
{
	a->maps->probing.pass++;
	forget_unlisted(a);
}
