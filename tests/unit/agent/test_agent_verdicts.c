/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Which verdicts of peers may put a headless node's backend back in service. */
#include "gossip/core/membership/member.h"
#include "tests/unit/agent/agent_fake.h"

#define KEY "dns/10.0.0.1:53"

static void hear_health(const struct node_id *from, uint8_t kind, const char *key,
			struct model_health h)
{
	uint8_t buf[RECORD_VALUE_MAX];

	hear(from, kind, key, buf, model_health_encode(&h, buf, sizeof(buf)));
}

static void test_passing_verdicts_when_the_node_said_failing_then_by_rule(void **state)
{
	static const struct {
		const char *name;
		uint8_t cause;
		bool is_exact;
		enum model_health_state want;
		uint8_t fault;
	} row[] = {
		{"exact probes", MODEL_CAUSE_CHECK, true, MODEL_HEALTH_PASSING, 0},
		{"probes of an older version", MODEL_CAUSE_CHECK, false, MODEL_HEALTH_FAILING, 0},
		{"unhealthy", MODEL_CAUSE_CHECK, true, MODEL_HEALTH_FAILING, FAULT_UNHEALTHY},
		{"blocked", MODEL_CAUSE_SILENT, true, MODEL_HEALTH_FAILING, FAULT_BLOCKED},
		{"its process is gone", MODEL_CAUSE_GONE, true, MODEL_HEALTH_FAILING, 0},
	};
	struct model_service s = service("dns", "198.51.100.1", IPPROTO_UDP, 53, 53);
	struct model_backend b = backend("dns", "10.0.0.1", 53);
	struct gossip_event ev = {.kind = GOSSIP_EV_MEMBER};
	uint8_t buf[RECORD_VALUE_MAX];
	struct node_id id[3];
	struct agent_view v;

	node_ready(*state);
	add_service(&s, 0, "");
	for (uint8_t i = 0; i < 3; i++) {
		id[i] = add_member(i + 2, "r1");
		member_get(current->core, &id[i])->state = i ? GOSSIP_ALIVE : GOSSIP_HEADLESS;
		assert_true(gossip_core_member_get(current->core, &id[i], &ev.member));
		agent_event(&ev, current->agent);
	}
	model_check_default(MODEL_CHECK_TCP, &b.check);
	hear(&id[0], MODEL_KIND_BACKEND, KEY, buf, model_backend_encode(&b, buf, sizeof(buf)));
	for (size_t i = 0; i < sizeof(row) / sizeof(row[0]); i++) {
		struct model_health own = {.state = MODEL_HEALTH_FAILING,
					   .cause = row[i].cause,
					   .fault = row[i].fault};
		struct model_health verdict = {.state = MODEL_HEALTH_PASSING,
					       .is_exact = row[i].is_exact};
		const struct world *w;

		hear_health(&id[0], MODEL_KIND_HEALTH, KEY, own);
		hear_health(&id[1], REPORT_KIND, "check/n2/" KEY, verdict);
		hear_health(&id[2], REPORT_KIND, "check/n2/" KEY, verdict);
		agent_look(current->agent, &v);
		w = current->agent->world;
		assert_int_equal(w->view.backend_count, 1);
		if (w->backend[0].health != row[i].want ||
		    w->backend[0].is_gone != (row[i].cause == MODEL_CAUSE_GONE))
			fail_msg("%s: health %d, is_gone %d", row[i].name, w->backend[0].health,
				 w->backend[0].is_gone);
	}
	node_stop(*state);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
			test_passing_verdicts_when_the_node_said_failing_then_by_rule, setup,
			teardown),
	};

	return cmocka_run_group_tests_name("agent_verdicts", tests, setup_net, NULL);
}
