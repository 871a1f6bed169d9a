/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* VIPs on addresses that nodes depend on, whichever node wrote the record and in whichever order the records come. */
#include "tests/lib/plan_vip.h"
#include "tests/unit/agent/agent_fake.h"

static struct ip_addr address(const char *text)
{
	struct ip_addr addr;

	assert_int_equal(ip_parse(text, &addr), 0);
	return addr;
}

static void hear_node(const struct node_id *id, const struct model_node *n)
{
	uint8_t buf[RECORD_VALUE_MAX];

	hear(id, MODEL_KIND_NODE, "node", buf, model_node_encode(n, buf, sizeof(buf)));
}

static void hear_service(const struct node_id *id, const struct model_service *s)
{
	uint8_t buf[RECORD_VALUE_MAX];

	hear(id, MODEL_KIND_SERVICE, s->name, buf, model_service_encode(s, buf, sizeof(buf)));
}

static bool is_in_maps(const char *vip)
{
	struct ip_addr addr = address(vip);
	struct agent_view v;

	agent_look(current->agent, &v);
	return plan_vip_idx(v.plan, &addr) != 0;
}

static bool has_problem(const char *part)
{
	struct agent_view v;

	agent_look(current->agent, &v);
	for (size_t i = 0; i < agent_problems(current->agent)->count; i++)
		if (strstr(agent_problems(current->agent)->entry[i].text, part))
			return true;
	return false;
}

static void test_reserved_when_a_node_has_the_vip_then_ignored_until_it_moves(void **state)
{
	static const struct {
		const char *vip, *why;
		size_t field;
	} row[] = {
		{"198.51.100.7", "the WireGuard endpoint", offsetof(struct model_node, wg_addr)},
		{"2001:db8::7", "the WireGuard endpoint", offsetof(struct model_node, wg_addr)},
		{"198.51.100.7", "the mesh address", offsetof(struct model_node, mesh_addr)},
		{"2001:db8::7", "the mesh address", offsetof(struct model_node, mesh_addr2)},
		{"198.51.100.7", "a primary address", offsetof(struct model_node, primary)},
		{"2001:db8::7", "a primary address", offsetof(struct model_node, primary)},
	};
	const struct model_node plain = {.name = "n2",
					 .region = "r1",
					 .mesh_addr = address("10.80.0.2"),
					 .wg_addr = address("192.0.2.2"),
					 .wg_port = 51820};
	struct node_id id;

	node_ready(*state);
	id = add_member(2, "r1");
	hear_node(&id, &plain);
	for (size_t i = 0; i < sizeof(row) / sizeof(*row); i++) {
		struct model_service s = service("heard", row[i].vip, IPPROTO_TCP, 80, 80);
		struct model_service typed = service("typed", row[i].vip, IPPROTO_TCP, 81, 81);
		struct model_node n = plain;
		char why[64];

		snprintf(why, sizeof(why), "is %s of node n2", row[i].why);
		s.vip[s.vip_count++] = address("198.51.100.8");
		hear_service(&id, &s);
		assert_true(is_in_maps(row[i].vip));
		memcpy((char *)&n + row[i].field, &s.vip[0], sizeof(s.vip[0]));
		hear_node(&id, &n);
		assert_false(is_in_maps(row[i].vip));
		assert_true(is_in_maps("198.51.100.8"));
		assert_true(has_problem(why));
		add_service(&typed, -EINVAL, why);
		hear_node(&id, &plain);
		assert_true(is_in_maps(row[i].vip));
		assert_false(has_problem("is ignored"));
	}
	node_stop(*state);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
			test_reserved_when_a_node_has_the_vip_then_ignored_until_it_moves, setup,
			teardown),
	};

	return cmocka_run_group_tests(tests, setup_net, NULL);
}
