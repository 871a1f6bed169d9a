/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Whom this node doesn't reach though it is told to, and who speaks to it with another cluster key. */
#include <string.h>

#include "edge/agent/shell.h"
#include "edge/base/log.h"

#define SEED_WAIT_MS 5000 /* a tunnel's first handshake may be lost */
#define MORE_ROOM 16	  /* of " and N more" */

static bool is_own(const struct agent *a, const struct gossip_addr *addr)
{
	struct gossip_member self;

	return gossip_core_member_get(a->core, &a->self, &self) && addr->port == self.addr.port &&
	       !memcmp(addr->ip, self.addr.ip, sizeof(addr->ip));
}

/* Somebody of this region or another was heard since the start. */
static bool has_met(const struct agent *a)
{
	struct gossip_region g;
	struct gossip_member m;

	for (size_t i = 0; i < gossip_core_member_count(a->core); i++) {
		gossip_core_member_at(a->core, i, &m);
		if (!m.is_self && m.heard_ms)
			return true;
	}
	for (size_t i = 0; i < gossip_core_region_count(a->core); i++) {
		gossip_core_region_at(a->core, i, &g);
		if (!g.is_own && g.heard_ms)
			return true;
	}
	return false;
}

bool agent_is_unmet(struct agent *a)
{
	size_t others = 0;

	for (size_t i = 0; i < a->cfg.seed_count && !a->met_ms; i++)
		others += !is_own(a, &a->cfg.seed[i]);
	if (others && has_met(a))
		a->met_ms = agent_now_ms(a);
	return others && !a->met_ms;
}

/* "10.0.0.1:7946, 10.0.0.2:7946 and 3 more": as many as fit. */
struct addrs {
	char *buf;
	size_t cap, len, left_out;
};

static void add_addr(struct addrs *l, const struct gossip_addr *addr)
{
	char text[IP_TEXT_MAX];

	ip_port_text((const struct ip_addr *)(const void *)addr->ip, addr->port, text);
	if (l->left_out || l->len + strlen(text) + 2 + MORE_ROOM > l->cap) {
		l->left_out++;
		snprintf(l->buf + l->len, l->cap - l->len, " and %zu more", l->left_out);
		return;
	}
	l->len += (size_t)snprintf(l->buf + l->len, l->cap - l->len, "%s%s", l->len ? ", " : "",
				   text);
}

bool agent_silent_seeds(struct agent *a, char text[AGENT_ADDRS_TEXT])
{
	struct addrs l = {.buf = text, .cap = AGENT_ADDRS_TEXT};

	text[0] = 0;
	if (!agent_is_unmet(a) || agent_now_ms(a) < a->opened_ms + SEED_WAIT_MS)
		return false;
	for (size_t i = 0; i < a->cfg.seed_count; i++)
		if (!is_own(a, &a->cfg.seed[i]))
			add_addr(&l, &a->cfg.seed[i]);
	return true;
}

size_t agent_strangers(const struct agent *a, char text[AGENT_ADDRS_TEXT])
{
	struct addrs l = {.buf = text, .cap = AGENT_ADDRS_TEXT};
	struct gossip_stranger s[GOSSIP_STRANGERS_MAX];
	size_t count = a->loop ? gossip_loop_strangers(a->loop, s) : 0;

	text[0] = 0;
	for (size_t i = 0; i < count; i++)
		add_addr(&l, &s[i].addr);
	return count;
}

void agent_contact_tick(struct agent *a)
{
	char text[AGENT_ADDRS_TEXT];
	bool is_alone = agent_silent_seeds(a, text);
	size_t strangers;

	if (is_alone && !a->shell->is_alone)
		agent_log("warn", "alone", "seeds=\"%s\" why=\"none has answered\"", text);
	else if (!is_alone && a->shell->is_alone)
		agent_log("info", "met", "after_ms=%llu",
			  (unsigned long long)(agent_now_ms(a) - a->opened_ms));
	a->shell->is_alone = is_alone;
	strangers = agent_strangers(a, text);
	if (strangers > a->shell->strangers)
		agent_log("warn", "other_key", "nodes=%zu from=\"%s\"", strangers, text);
	a->shell->strangers = strangers;
}
