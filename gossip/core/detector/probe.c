/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "gossip/core/detector/probe.h"

#include <string.h>
#include <sys/param.h>

#include "gossip/base/timer_factor.h"
#include "gossip/core/connectivity/reach.h"
#include "gossip/core/context/queue.h"
#include "gossip/core/detector/failure_detector.h"
#include "gossip/core/dissemination/sync.h"
#include "gossip/core/membership/protocol_version.h"

/* the first probe's answer is waited for at least so long */
#define ACK_MIN_MS (UINT64_C(60) * FAILURE_TIMER_FACTOR)
#define ACK_UNKNOWN_MS 150 /* before a round trip was measured */
#define ACK_SLACK_MS 20
#define ACK_MAX_MS 1000
#define BURST_STEP_MS (UINT64_C(30) * FAILURE_TIMER_FACTOR)
#define BURST_ROUNDS 5	 /* at 0, 30, ... 120 ms */
#define DETOUR_ROUND 3	 /* the requests up to this round have time for a detour */
#define BURST_WAIT_MS 30 /* after the last round */
#define ASKED_LIFE_MS 300
#define RETRY_LIFE_MS 2000
#define LATE_LIFE_MS 2000 /* after a failed burst an answer still tells how far it is */
#define HELPED_LIFE_MS 150
#define LOSS_PCT_PER_ROUND 5u /* a lossy path gets a longer burst */
#define GUESS_MAX_MS 500      /* it may have been frozen, not far */
#define CHALLENGES_MAX 64
#define UNHEARD_MS                                                                                 \
	5000 /* of our running time, asked without an answer: that we stand still now and then is no excuse */
#define HANDSHAKE_MS 6000 /* a tunnel whose first handshake was lost is there after so long */
#define RTT_SHIFT 3
#define RTT_VAR_SHIFT 2

static struct probe *find_cookie(struct gossip_core *c, uint64_t cookie)
{
	for (size_t i = 0; i < c->detector->probe_top; i++)
		if (c->detector->probe[i].role != PROBE_FREE &&
		    c->detector->probe[i].cookie == cookie)
			return &c->detector->probe[i];
	return NULL;
}

static struct probe *find_role(struct gossip_core *c, const struct member *m, enum probe_role role)
{
	for (size_t i = 0; i < c->detector->probe_top; i++)
		if (c->detector->probe[i].role == role && c->detector->probe[i].m == m)
			return &c->detector->probe[i];
	return NULL;
}

static struct probe *probe_new(struct gossip_core *c, enum probe_role role, struct member *m,
			       const struct gossip_addr *addr, uint64_t life_ms)
{
	size_t max = role == PROBE_ASKED ? PROBES_MAX : PROBES_OWN_MAX;
	struct probe *p = NULL;

	for (size_t i = 0; i < max && !(p && p->role == PROBE_FREE); i++)
		if (c->detector->probe[i].role == PROBE_FREE ||
		    (!p && c->detector->probe[i].role == PROBE_LATE))
			p = &c->detector->probe[i];
	if (!p) {
		c->n.queue_drops++;
		return NULL;
	}
	if (p >= c->detector->probe + c->detector->probe_top)
		c->detector->probe_top = (size_t)(p - c->detector->probe) + 1;
	*p = (struct probe){.role = role,
			    .m = m,
			    .addr = *addr,
			    .cookie = core_random(c),
			    .sent_ms = c->now_ms,
			    .next_ms = c->now_ms + life_ms};
	return p;
}

bool probe_is_path_known(const struct gossip_core *c, const struct member *m)
{
	return m->path.timeout_ms || (m->heard_ms && c->now_ms < m->heard_ms + PROBE_WARM_MS) ||
	       (m->try_ms && c->now_ms >= m->try_ms + HANDSHAKE_MS) ||
	       c->now_ms >= c->members->any_heard_ms + HANDSHAKE_MS;
}

/* No digest covers this node's row of reachability, so probes repeat the row until one is answered. */
static void fill_probe(struct gossip_core *c, struct wire_out *o, struct probe *p)
{
	if (p->m)
		p->m->reach.row_told = p->m->reach.row_acked;
	dissem_fill(c, o, p->m);
	if (p->m)
		p->row_seq =
			!p->sends || p->row_seq == p->m->reach.row_told ? p->m->reach.row_told : 0;
}

static void send_probe(struct gossip_core *c, struct probe *p)
{
	struct wire_out o;

	if (p->m) {
		if (!p->m->try_ms || c->now_ms >= p->m->try_last_ms + PROBE_WARM_MS)
			p->m->try_ms = c->now_ms;
		p->m->try_last_ms = c->now_ms;
		if (!p->m->unheard_ms)
			p->m->unheard_ms = c->now_ms - c->detector->stood_ms;
	}
	if (p->role == PROBE_OWN && !c->detector->unanswered_ms)
		c->detector->unanswered_ms = c->now_ms;
	/* Which of several is answered can't be told. */
	p->said = !p->sends || p->said == sync_word(c) ? sync_word(c) : 0;
	version_knock(c, &o, p->m, p->cookie + p->sends);
	wire_put_cookie(&o, p->cookie);
	sync_put_digest(c, &o);
	if (!p->m)
		wire_put_flags(&o, WIRE_F_STRANGER);
	fill_probe(c, &o, p);
	p->sends++;
	dissem_send(c, &o, &p->addr, 1);
	c->n.probes_sent++;
}

static void send_data_ping(struct gossip_core *c, struct probe *p)
{
	if (!p->m || !p->m->card.has_forwarder)
		return;
	p->is_pinged = true;
	queue_packet(c, GOSSIP_PING, &p->addr, 1, c->dgram, 0);
}

static void send_ack(struct gossip_core *c, struct member *to, const struct gossip_addr *addr,
		     uint64_t cookie, unsigned int flags)
{
	struct wire_out o;

	version_begin(c, &o, c->dgram, sizeof(c->dgram), WIRE_ACK);
	wire_put_cookie(&o, cookie);
	if (!(flags & WIRE_F_SAME))
		sync_put_digest(c, &o);
	if (flags)
		wire_put_flags(&o, flags);
	if (to)
		to->is_elsewhere = !member_is_at(to, addr);
	dissem_fill(c, &o, to);
	dissem_send(c, &o, addr, 1);
}

static uint64_t ack_wait_ms(const struct gossip_core *c, const struct member *m)
{
	uint32_t slack_us = m->rtt_us / 4 > 4 * m->rtt_var_us ? m->rtt_us / 4 : 4 * m->rtt_var_us;
	uint64_t ms = m->rtt_us ? (m->rtt_us + slack_us) / 1000 + ACK_SLACK_MS : ACK_UNKNOWN_MS;

	if (ms < ACK_MIN_MS)
		ms = ACK_MIN_MS;
	ms *= 1 + c->detector->health;
	return MAX(MIN(ms, ACK_MAX_MS), m->path.timeout_ms);
}

/* ---- our own */

/* The way through a third region may take longer than the burst. The verdict waits for it, unless another node of the target's
 * region answers, which rules out a cut. */
static void await_detour(struct gossip_core *c, struct probe *p)
{
	const struct member *mate = p->helper[HELPER_RANDOM];
	uint64_t farthest_ms = 0;
	struct wire_out o;

	for (unsigned int i = HELPER_THIRD; i < PROBE_HELPERS; i++)
		if (p->helper[i])
			farthest_ms = MAX(farthest_ms, member_rtt_ms(c, p->helper[i]));
	p->detour_ms = c->now_ms + BURST_WAIT_MS + member_rtt_ms(c, p->m) + 2 * farthest_ms;
	if (reach_is_cut(c, p->m))
		p->detour_ms += (BURST_ROUNDS - DETOUR_ROUND) * BURST_STEP_MS;
	if (!mate || !member_same_region(mate, p->m))
		return;
	version_begin(c, &o, c->dgram, sizeof(c->dgram), WIRE_PROBE);
	wire_put_cookie(&o, p->cookie);
	dissem_send(c, &o, &mate->card.addr, 1);
}

/* Its machine lives, so there is no hurry: where much is lost on the way a second burst tells whether its daemon does. */
static unsigned int burst_rounds(struct gossip_core *c, const struct probe *p)
{
	unsigned int rounds = BURST_ROUNDS + p->m->path.loss_pct / LOSS_PCT_PER_ROUND;

	return p->is_data_acked && !reach_is_clean(c, p->m) ? 2 * rounds : rounds;
}

static void burst_round(struct gossip_core *c, struct probe *p)
{
	struct wire_out o;

	if (p->stage == 0)
		probe_choose_helpers(c, p);
	p->stage++;
	send_probe(c, p);
	send_data_ping(c, p);
	for (unsigned int i = 0; i < PROBE_HELPERS; i++) {
		if (!probe_is_helper_due(p, i))
			continue;
		version_begin(c, &o, c->dgram, sizeof(c->dgram), WIRE_ASK);
		wire_put_cookie(&o, p->cookie);
		wire_put_target(&o, &p->m->id);
		if (i == HELPER_THIRD && (p->m->path.is_silent || reach_is_cut(c, p->m)))
			wire_put_flags(&o, WIRE_F_DETOUR);
		dissem_send(c, &o, &p->helper[i]->card.addr, 1);
	}
	if (p->stage == DETOUR_ROUND && p->helper[HELPER_THIRD])
		await_detour(c, p);
	p->next_ms = c->now_ms + BURST_STEP_MS;
	if (p->stage >= burst_rounds(c, p))
		p->next_ms = c->now_ms + MAX(BURST_WAIT_MS + member_rtt_ms(c, p->m) * 3 / 2,
					     p->m->path.timeout_ms);
}

void probe_start(struct gossip_core *c, struct member *m)
{
	struct probe *p;

	if (find_role(c, m, PROBE_OWN))
		return;
	p = probe_new(c, PROBE_OWN, m, &m->card.addr, ack_wait_ms(c, m));
	if (!p)
		return;
	send_probe(c, p);
	/* Of a headless or suspected node the kernel is all that may answer. */
	if (m->state != GOSSIP_ALIVE)
		send_data_ping(c, p);
}

void probe_burst(struct gossip_core *c, struct member *m)
{
	struct probe *p = find_role(c, m, PROBE_OWN);

	if (!p)
		p = probe_new(c, PROBE_OWN, m, &m->card.addr, 0);
	if (p && p->stage == 0)
		burst_round(c, p);
}

void probe_once(struct gossip_core *c, struct member *m)
{
	struct probe *p;

	if (find_role(c, m, PROBE_RETRY))
		return;
	p = probe_new(c, PROBE_RETRY, m, &m->card.addr, RETRY_LIFE_MS);
	if (!p)
		return;
	send_probe(c, p);
	if (m->state != GOSSIP_ALIVE)
		send_data_ping(c, p);
}

void probe_again(struct gossip_core *c, struct member *m)
{
	struct probe *p = find_role(c, m, PROBE_RETRY);

	if (p)
		send_probe(c, p);
	else
		probe_once(c, m);
}

void probe_ack_held(struct gossip_core *c, struct member *m, const struct gossip_addr *addr,
		    uint64_t cookie)
{
	struct wire_out o;

	version_begin(c, &o, c->dgram, sizeof(c->dgram), WIRE_ACK);
	wire_put_cookie(&o, cookie);
	wire_put_flags(&o, WIRE_F_HELD);
	wire_list_begin(&o, WIRE_K_CARDS);
	(void)wire_add_card(&o, &c->self->card); /* an empty datagram has room for two */
	if (m->has_card)
		(void)wire_add_card(&o, &m->card);
	wire_list_end(&o);
	dissem_send(c, &o, addr, 1);
}

void probe_forget(struct gossip_core *c, struct member *m)
{
	for (size_t i = 0; i < c->detector->probe_top; i++) {
		struct probe *p = &c->detector->probe[i];

		if (p->m == m || p->requester == m) {
			p->role = PROBE_FREE;
			p->m = p->requester = NULL;
		}
		for (unsigned int k = 0; k < PROBE_HELPERS; k++)
			if (p->helper[k] == m)
				p->helper[k] = NULL;
	}
}

/* On a slow path, a missing ack says nothing about the member's daemon. */
static bool is_delayed(const struct gossip_core *c, const struct member *m)
{
	return m->path.is_late || c->now_ms < m->heard_ms + m->path.timeout_ms;
}

static void verdict(struct gossip_core *c, struct probe *p)
{
	struct member *m = p->m, *mate = p->helper[HELPER_RANDOM];
	bool is_data_alive = p->is_data_acked, is_known = probe_is_path_known(c, m);

	p->role = PROBE_LATE;
	p->next_ms = c->now_ms + LATE_LIFE_MS;
	c->n.probes_failed++;
	if (!is_known || (is_data_alive && is_delayed(c, m)))
		return;
	/* Whom we know not to answer says nothing about us. */
	if (m->state == GOSSIP_ALIVE)
		suspect_health(c, 1);
	if (m->state == GOSSIP_DEAD || m->state == GOSSIP_LEFT)
		return;
	if (!is_data_alive) {
		suspect_cast_vote(c, m);
		/* A second node there was silent too, so the whole region may have failed. */
		if (p->detour_ms && mate && mate->state == GOSSIP_ALIVE && !mate->my_vote &&
		    member_same_region(mate, m))
			probe_burst(c, mate);
	} else if (m->state != GOSSIP_HEADLESS) {
		suspect_clear(m);
		member_set_state(c, m, GOSSIP_HEADLESS);
		dissem_vote(c, m, GOSSIP_HEADLESS);
	}
}

static void probe_due(struct gossip_core *c, struct probe *p)
{
	if (p->role != PROBE_OWN) {
		if (p->role == PROBE_LATE && p->is_helped && probe_is_path_known(c, p->m))
			reach_on_detour(c, p->m);
		p->role = PROBE_FREE;
		return;
	}
	if (p->stage == 0 && p->m->state == GOSSIP_ALIVE)
		reach_on_sample(c, p->m, true);
	/* Headless as we knew it, and its kernel is well. Behind a broken tunnel, only helpers can hear its daemon. */
	if (p->m->state == GOSSIP_HEADLESS && p->is_data_acked && !p->m->path.is_silent)
		p->role = PROBE_FREE;
	else if (p->stage < burst_rounds(c, p))
		burst_round(c, p);
	else if (c->now_ms < p->detour_ms)
		p->next_ms = p->detour_ms;
	else
		verdict(c, p);
}

void probe_tick(struct gossip_core *c)
{
	for (size_t i = 0; i < c->detector->probe_top; i++)
		if (c->detector->probe[i].role != PROBE_FREE &&
		    c->now_ms >= c->detector->probe[i].next_ms)
			probe_due(c, &c->detector->probe[i]);
	while (c->detector->probe_top > 0 &&
	       c->detector->probe[c->detector->probe_top - 1].role == PROBE_FREE)
		c->detector->probe_top--;
}

uint64_t probe_deadline(const struct gossip_core *c)
{
	uint64_t d = UINT64_MAX;

	for (size_t i = 0; i < c->detector->probe_top; i++)
		if (c->detector->probe[i].role != PROBE_FREE && c->detector->probe[i].next_ms < d)
			d = c->detector->probe[i].next_ms;
	return d;
}

bool probe_is_unheard(const struct gossip_core *c, const struct member *m)
{
	return m->unheard_ms && c->now_ms - c->detector->stood_ms >= m->unheard_ms + UNHEARD_MS;
}

uint64_t gossip_core_unanswered_ms(const struct gossip_core *c, uint64_t now_ms)
{
	if (!c->detector->unanswered_ms || now_ms <= c->detector->unanswered_ms)
		return 0;
	for (size_t i = 0; i < c->members->ring_count; i++) {
		const struct member *m = c->members->ring[i];

		if (!m->is_self && m->state != GOSSIP_LEFT && !m->is_removed)
			return now_ms - c->detector->unanswered_ms;
	}
	return 0;
}

static void void_one(struct probe *p)
{
	p->role = PROBE_FREE;
	if (p->m)
		p->m->asked_ms = 0;
}

void probe_void_all(struct gossip_core *c)
{
	for (size_t i = 0; i < c->detector->probe_top; i++)
		void_one(&c->detector->probe[i]);
}

void probe_void(struct gossip_core *c)
{
	c->detector->unanswered_ms = 0;
	for (size_t i = 0; i < c->detector->probe_top; i++)
		if (!c->detector->probe[i].m || !probe_is_unheard(c, c->detector->probe[i].m))
			void_one(&c->detector->probe[i]);
}

/* ---- strangers */

static struct probe *find_addr(struct gossip_core *c, const struct gossip_addr *addr,
			       size_t *ret_count)
{
	struct probe *found = NULL;

	*ret_count = 0;
	for (size_t i = 0; i < c->detector->probe_top; i++) {
		struct probe *p = &c->detector->probe[i];

		if (p->role != PROBE_CHALLENGE && p->role != PROBE_JOIN)
			continue;
		++*ret_count;
		if (p->addr.port == addr->port &&
		    memcmp(p->addr.ip, addr->ip, sizeof(addr->ip)) == 0)
			found = p;
	}
	return found;
}

static void probe_stranger(struct gossip_core *c, enum probe_role role,
			   const struct gossip_addr *addr)
{
	size_t count;
	struct probe *p = find_addr(c, addr, &count);

	if (!p && count < CHALLENGES_MAX)
		p = probe_new(c, role, NULL, addr, RETRY_LIFE_MS);
	if (p)
		send_probe(c, p);
}

void suspect_challenge(struct gossip_core *c, const struct gossip_addr *addr)
{
	probe_stranger(c, PROBE_CHALLENGE, addr);
}

void probe_join(struct gossip_core *c)
{
	for (size_t i = 0; i < c->members->seed_count; i++)
		probe_stranger(c, PROBE_JOIN, &c->members->seed[i]);
	c->members->version.knocks++;
}

void probe_unmet_seeds(struct gossip_core *c)
{
	for (size_t i = 0; i < c->members->seed_count; i++)
		if (!member_by_addr(c, &c->members->seed[i]))
			probe_stranger(c, PROBE_JOIN, &c->members->seed[i]);
	c->members->version.knocks++;
}

bool suspect_is_awaited(const struct gossip_core *c, uint64_t cookie)
{
	for (size_t i = 0; i < c->detector->probe_top; i++)
		if ((c->detector->probe[i].role == PROBE_CHALLENGE ||
		     c->detector->probe[i].role == PROBE_JOIN) &&
		    c->detector->probe[i].cookie == cookie)
			return true;
	return false;
}

/* ---- what arrives */

void suspect_on_probe(struct gossip_core *c, struct member *from, const struct gossip_addr *addr,
		      const struct wire_msg *msg)
{
	send_ack(c, from, addr, msg->cookie, sync_is_same(c, msg) ? WIRE_F_SAME : 0);
	if (!from)
		suspect_challenge(c, addr);
}

void suspect_ack_stranger(struct gossip_core *c, const struct gossip_addr *addr, uint64_t cookie)
{
	send_ack(c, NULL, addr, cookie, 0);
}

static void measure(struct gossip_core *c, struct probe *p, uint64_t max_us)
{
	uint64_t us = (c->now_ms - p->sent_ms) * 1000 + 500, off;
	struct member *m = p->m;

	if (us > max_us)
		us = max_us;
	if (m->rtt_us == 0) {
		m->rtt_us = (uint32_t)us;
		m->rtt_var_us = (uint32_t)us / 2;
		return;
	}
	off = us > m->rtt_us ? us - m->rtt_us : m->rtt_us - us;
	m->rtt_var_us =
		(uint32_t)((((uint64_t)m->rtt_var_us << RTT_VAR_SHIFT) - m->rtt_var_us + off) >>
			   RTT_VAR_SHIFT);
	m->rtt_us = (uint32_t)((((uint64_t)m->rtt_us << RTT_SHIFT) - m->rtt_us + us) >> RTT_SHIFT);
}

static void data_life(struct gossip_core *c, struct probe *p)
{
	struct member *m = p->m;

	p->is_data_acked = true;
	c->detector->unanswered_ms = 0;
	m->data_heard_ms = c->now_ms;
	if (m->state == GOSSIP_SUSPECT || m->state == GOSSIP_DEAD) {
		suspect_clear(m);
		member_set_state(c, m, GOSSIP_HEADLESS);
	}
}

static void on_helper_ack(struct gossip_core *c, struct probe *p, const struct member *from,
			  const struct wire_msg *msg)
{
	if (!p->is_helped)
		reach_on_help(c, from, p->m);
	if (p->role != PROBE_OWN)
		return;
	if (msg->flags & WIRE_F_DATA) {
		data_life(c, p);
		return;
	}
	/* It lives; whether it answers us as well is another question. */
	if (p->m->state == GOSSIP_HEADLESS && p->m->path.is_silent)
		member_set_state(c, p->m, GOSSIP_ALIVE);
	p->role = PROBE_LATE;
	p->is_helped = true;
	p->next_ms = c->now_ms + HELPED_LIFE_MS + member_rtt_ms(c, p->m) * 3 / 2;
	p->m->asked_ms = 0;
}

enum probe_role suspect_on_ack(struct gossip_core *c, struct member *from,
			       const struct wire_msg *msg)
{
	struct probe *p = msg->has_cookie ? find_cookie(c, msg->cookie) : NULL;
	enum probe_role role;

	if (!p)
		return PROBE_FREE;
	c->detector->unanswered_ms = 0;
	if (msg->flags & WIRE_F_HELPER) {
		if (p->m && from != p->m)
			on_helper_ack(c, p, from, msg);
		return PROBE_FREE;
	}
	role = p->role;
	if (from == p->helper[HELPER_RANDOM])
		p->detour_ms = 0;
	if (p->m && p->m != from)
		return PROBE_FREE;
	if (p->m)
		p->m->reach.row_acked = p->row_seq;
	if (p->m && p->m->verify_ms && p->m->state == GOSSIP_ALIVE)
		suspect_clear(p->m);
	if ((msg->flags & WIRE_F_SAME) && p->said == sync_word(c))
		sync_on_same(c, from);
	if (role == PROBE_ASKED)
		send_ack(c, p->requester, &p->requester->card.addr, p->requester_cookie,
			 WIRE_F_HELPER);
	/* Which of several an answer belongs to can't be told: it is no nearer than this, and that counts only where we know
	 * nothing better, or waited too short. */
	if (p->m)
		reach_on_answer(c, p->m);
	if (role == PROBE_OWN && p->stage == 0) {
		measure(c, p, UINT32_MAX / 16);
		reach_on_sample(c, p->m, false);
		suspect_health(c, -1);
	} else if (p->m && (role == PROBE_LATE || !p->m->rtt_us)) {
		measure(c, p, GUESS_MAX_MS * 1000);
	}
	if (!p->acks_owed || !--p->acks_owed)
		p->role = PROBE_FREE;
	return role;
}

void suspect_on_life(struct gossip_core *c, const struct gossip_addr *from)
{
	for (size_t i = 0; i < c->detector->probe_top; i++) {
		struct probe *p = &c->detector->probe[i];

		if (p->role == PROBE_FREE || !p->is_pinged ||
		    memcmp(p->addr.ip, from->ip, sizeof(from->ip)) != 0)
			continue;
		data_life(c, p);
		if (p->role == PROBE_ASKED)
			send_ack(c, p->requester, &p->requester->card.addr, p->requester_cookie,
				 WIRE_F_HELPER | WIRE_F_DATA);
	}
}

void suspect_on_path(struct gossip_core *c, struct member *m, const struct gossip_path *path)
{
	bool is_worse =
		(path->is_late && !m->path.is_late) || (path->is_silent && !m->path.is_silent);

	/* The regular retries reach only one dead member a second. */
	if (m->state == GOSSIP_DEAD && m->path.is_silent && !path->is_silent)
		probe_again(c, m);
	m->path = *path;
	/* In a large mesh, the regular look at the member could miss a brief repair. */
	if (!path->is_silent)
		m->reach.data_bad_ms = 0;
	if (is_worse && m->verify_ms)
		c->detector->scan_next_ms = c->now_ms;
	if (is_worse && m->state <= GOSSIP_HEADLESS)
		probe_burst(c, m);
}

static bool is_between(const struct gossip_core *c, const struct member *a, const struct member *b)
{
	return !member_same_region(a, b) && !member_same_region(c->self, a) &&
	       !member_same_region(c->self, b);
}

void suspect_on_ask(struct gossip_core *c, struct member *from, const struct wire_msg *msg)
{
	struct member *m = msg->has_target ? member_get(c, &msg->target) : NULL;
	struct probe *p = NULL;

	if (!m || m->is_self || m == from || !msg->has_cookie)
		return;
	if (msg->flags & WIRE_F_DETOUR)
		c->dissem->relay_until_ms = from->relay_until_ms = c->now_ms + DISSEM_RELAY_MS;
	for (size_t i = 0; i < c->detector->probe_top && !p; i++)
		if (c->detector->probe[i].role == PROBE_ASKED && c->detector->probe[i].m == m &&
		    c->detector->probe[i].requester_cookie == msg->cookie &&
		    c->detector->probe[i].requester == from)
			p = &c->detector->probe[i];
	if (!p) {
		p = probe_new(c, PROBE_ASKED, m, &m->card.addr,
			      ASKED_LIFE_MS + member_rtt_ms(c, m));
		/* Silence would accuse the target, so an overloaded helper answers from its own view. */
		if (!p && is_between(c, from, m) && m->state == GOSSIP_ALIVE && !m->vote_count &&
		    !m->path.is_late && !m->path.is_silent)
			send_ack(c, from, &from->card.addr, msg->cookie, WIRE_F_HELPER);
		if (!p)
			return;
		p->requester = from;
		p->requester_cookie = msg->cookie;
	}
	/* This node may be the only way between two regions, so one lost ack must not decide. */
	p->acks_owed += is_between(c, from, m);
	send_probe(c, p);
	send_data_ping(c, p);
	if (!m->asked_ms || c->now_ms >= m->asked_ms + ASKED_FRESH_MS)
		m->asked_ms = c->now_ms;
}

void suspect_on_send_failed(struct gossip_core *c, struct member *m)
{
	struct probe *p = find_role(c, m, PROBE_OWN);

	if (m->state != GOSSIP_ALIVE)
		return;
	if (!p)
		probe_start(c, m);
	else if (p->stage == 0)
		p->next_ms = c->now_ms;
}
