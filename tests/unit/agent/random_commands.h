/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* tests/unit/agent/random_commands.h - valid and invalid commands on so few objects that they often meet. */
#ifndef TESTS_UNIT_AGENT_RANDOM_COMMANDS_H
#define TESTS_UNIT_AGENT_RANDOM_COMMANDS_H

#include "tests/unit/agent/mesh_fake.h"

#define ONE_OF(...)                                                                                \
	((const char *[]){                                                                         \
		__VA_ARGS__}[below(sizeof((const char *[]){__VA_ARGS__}) / sizeof(char *))])

static unsigned int series_left; /* a new run sets it to 0 */

static const char *random_name(void)
{
	return ONE_OF("dns", "dns", "dns", "web", "web", "ntp");
}

static uint16_t random_weight(void)
{
	return (uint16_t)(1 + below(MODEL_WEIGHT_MAX + 50));
}

static struct model_service random_service(void)
{
	const char *vip = ONE_OF("198.51.100.1", "198.51.100.2", "198.51.100.3", "198.51.100.4",
				 "198.51.100.5", "2001:db8::1", "127.0.0.1");
	uint8_t proto = below(2) ? IPPROTO_TCP : IPPROTO_UDP;
	uint16_t port = (uint16_t)(50 + below(4)), last = (uint16_t)(port + below(3));
	struct model_service s = service(random_name(), vip, proto, port, last);

	s.policy.is_protected = !below(4);
	return s;
}

static int edit_service(const void *arg, struct model_service *s, struct err *e)
{
	const struct model_service other = random_service();
	uint32_t number = 1 + below(100000);
	char text[32];

	switch (below(8)) {
	case 0:
		s->vip[0] = other.vip[0];
		return 0;
	case 1:
		s->port_count = 1 + below(2);
		s->port[s->port_count - 1] = other.port[0];
		return 0;
	case 2:
		return edit_service(arg, s, e) ?: edit_service(arg, s, e);
	case 3:
	case 4:
		return model_policy_set(s,
					ONE_OF("hash=source", "hash=packet", "hash=5tuple",
					       "pps=off", "syn_pps=off", "source_pps=off",
					       "dial=r1:5", "dial=off", "protect=on", "protect=off",
					       "prefix4=24", "quic=on", "quic=off", "pps=many"),
					e);
	}
	snprintf(text, sizeof(text), "%s=%u", ONE_OF("pps", "syn_pps", "source_pps"), number);
	return model_policy_set(s, text, e);
}

static struct model_backend random_backend(void)
{
	const char *addr = below(12) ? "10.80.0.1" : "192.0.2.9";
	struct model_backend b = backend(random_name(), addr, 8000);

	b.weight = random_weight();
	if (!below(5))
		b.ports = (struct ip_port_range){52, 52};
	return b;
}

static int edit_backend(const void *arg, struct model_backend *b, struct err *e)
{
	(void)arg;
	(void)e;
	b->intake.max_conns = below(2) ? below(1000) : 0;
	return 0;
}

static struct model_filter random_filter(void)
{
	struct model_filter f = {.verb = below(2) ? DP_FILTER_DENY : DP_FILTER_ALLOW};

	snprintf(f.service, sizeof(f.service), "%s", ONE_OF("", "dns"));
	snprintf(f.why, sizeof(f.why), "ticket #%u", below(1000));
	assert_int_equal(ip_parse_prefix("203.0.113.0/24", &f.prefix), 0);
	return f;
}

static void service_command(struct agent *a)
{
	const struct model_service s = random_service();
	struct agent_request q = by_root;

	q.may_move_ports = below(4);
	if (!below(10))
		agent_service_rm(a, s.name, &q);
	else if (!below(10) || !agent_service_find(a, s.name))
		agent_service_add(a, &s, &q);
	else
		agent_service_edit(a, &(struct agent_service_edit){s.name, edit_service, NULL}, &q);
}

static const char *random_spec(uint32_t node_idx)
{
	static char spec[MODEL_KEY_MAX];

	snprintf(spec, sizeof(spec), "%c/%s/10.80.0.1:8000", 'a' + node_idx, random_name());
	return spec;
}

static void backend_command(struct agent *a)
{
	const struct model_backend b = random_backend();
	const char *spec = random_spec(below(8) ? current->index : below(NODES));

	if (below(2))
		agent_backend_add(a, &b, &by_root);
	else if (below(3))
		agent_backend_edit(a, &(struct agent_backend_edit){spec, .edit_cb = edit_backend},
				   &by_root);
	else
		agent_backend_rm(a, spec, &by_root);
}

static void weight_command(struct agent *a)
{
	const char *spec = random_spec(below(NODES));

	agent_backend_edit(a, &(struct agent_backend_edit){spec, .weight = random_weight()},
			   &by_root);
}

static void filter_command(struct agent *a)
{
	struct model_filter f = random_filter();

	f.lease.duration_ms = below(4) ? 0 : 86400000;
	if (below(3))
		agent_filter_add(a, &f, &by_root);
	else
		agent_filter_rm(a, &(struct agent_filter_choice){f.service, .prefix = &f.prefix},
				&by_root);
}

static void drain_command(struct agent *a)
{
	struct agent_order order = {.reason = ONE_OF("", "disk", "kernel")};
	bool is_drained = below(3);

	order.seconds = below(4) ? 0 : 86400;
	if (below(2))
		agent_backend_drain(a, random_spec(below(NODES)), is_drained, &order, &by_root);
	else
		agent_drain(a, AGENT_DRAIN_NODE, ONE_OF("a", "a", "b", "z"), is_drained, &order,
			    &by_root);
}

static void publish_command(struct agent *a)
{
	struct agent_publication p = {.service = random_service(), .backend_count = 1};

	p.service_edit.edit_cb = edit_service;
	p.backend[0] = random_backend();
	p.backend_edit[0].weight = p.backend[0].weight;
	memcpy(p.backend[0].service, p.service.name, sizeof(p.service.name));
	agent_publish(a, &p, &by_root);
}

static void apply_command(struct agent *a)
{
	struct model_declared want[4];
	size_t count = 0;

	(void)a;
	for (uint32_t i = below(3); i > 0; i--)
		want[count++] =
			(struct model_declared){MODEL_KIND_SERVICE, .service = random_service()};
	if (below(2))
		want[count++] =
			(struct model_declared){MODEL_KIND_BACKEND, .backend = random_backend()};
	if (below(2))
		want[count++] =
			(struct model_declared){MODEL_KIND_FILTER, .filter = random_filter()};
	apply(want, count, !below(4));
}

static void history_command(struct agent *a)
{
	const struct history_entry *e = NULL;

	for (uint32_t i = below(6); i > 0; i--)
		e = history_next(agent_change_log(a), e);
	if (below(5))
		agent_undo(a, e ? e->head.id : 0, HISTORY_UNDO, &by_root);
	else
		agent_resolve(a, &by_root);
}

/* Sets or clears one of two things, so that their values return. */
static void toggle_command(bool is_drain)
{
	const struct model_service *s = agent_service_find(current->agent, "dns");
	struct agent *a = current->agent;
	struct model_declared room;

	if (is_drain || !s)
		agent_drain(a, AGENT_DRAIN_NODE, "c",
			    !agent_object_find(a, MODEL_KIND_OVERRIDE, "node/c", &room), &by_me,
			    &by_root);
	else
		set_policies(a, "dns",
			     (const char *[]){s->policy.prefix6 ? "prefix6=off" : "prefix6=48"}, 1,
			     &by_root);
}

/* The current node answers through by_root. */
static void random_command(void)
{
	static void (*const command[])(struct agent * a) = {
		service_command, service_command, service_command, service_command, backend_command,
		backend_command, weight_command,  weight_command,  filter_command,  drain_command,
		publish_command, apply_command,	  history_command, history_command};
	static bool is_drain;

	/* Now and then, three toggles and an undo follow each other. */
	if (!series_left && !below(20)) {
		series_left = 4;
		is_drain = below(2);
	}
	if (!series_left)
		command[below(sizeof(command) / sizeof(command[0]))](current->agent);
	else if (--series_left)
		toggle_command(is_drain);
	else
		history_command(current->agent);
}

#endif
