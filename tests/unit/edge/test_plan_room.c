/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Maps without room: who is served all the same, what is said of the others, and what plan_room() says beforehand. */
#include "edge/plan/internal.h"
#include "tests/lib/plan_vip.h"
#include "tests/unit/edge/plan_small.h"

static void test_diff_when_vips_have_no_room_then_the_others_are_served(void **state)
{
	struct plan_sizes one_vip = sizes;
	struct plan_list l = {0};
	struct ip_addr first, second;
	struct plan_state *s;
	struct seen o;
	struct world w;
	struct err e;

	(void)state;
	small_world(&w);
	first = vip_at(0);
	second = vip_at(1);
	one_vip.vips = 2; /* one of them is "none" */
	w.service[0].vip[1] = second;
	w.service[0].vip_count = 2;
	assert_int_equal(plan_state_new(&one_vip, &s), 0);
	look(&w, &o);
	assert_int_equal(plan_diff(s, &o.view, o.routes, &w.node[0].id, 0, &l, &e), 0);
	assert_non_null(strstr(e.text, "VIPs"));
	assert_non_null(strstr(e.text, "are not served"));
	assert_int_not_equal(plan_vip_idx(s, &first), 0);
	assert_int_equal(plan_vip_idx(s, &second), 0);
	assert_int_equal(count_kind(&l, PLAN_PORTPAGE), 1);
	assert_int_equal(slot_said(&l), plan_vip_idx(s, &first));
	plan_list_clear(&l);
	/* The first goes, and when its index has rested, the second gets it. */
	w.service[0].vip[0] = second;
	w.service[0].vip_count = 1;
	route_free(o.routes);
	look(&w, &o);
	assert_int_equal(plan_diff(s, &o.view, o.routes, &w.node[0].id, 10, &l, &e), 0);
	assert_non_null(strstr(e.text, "VIPs"));
	assert_int_equal(plan_due_ms(s), 10 + PLAN_REST_MS);
	plan_list_clear(&l);
	assert_int_equal(plan_diff(s, &o.view, o.routes, &w.node[0].id, 10 + PLAN_REST_MS, &l, &e),
			 0);
	assert_string_equal(e.text, "");
	assert_int_equal(l.op[0].kind, PLAN_VIP_FREE);
	assert_int_equal(plan_vip_idx(s, &second), 1);
	plan_list_clear(&l);
	route_free(o.routes);
	plan_state_free(s);
}

static void test_diff_when_ports_have_no_room_then_the_rest_goes_on(void **state)
{
	struct plan_sizes two_pages = sizes;
	struct plan_list l = {0};
	struct plan_state *s;
	struct seen o;
	struct world w;
	struct err e;

	(void)state;
	small_world(&w);
	two_pages.pages = 2; /* one of them is "none" */
	assert_int_equal(plan_state_new(&two_pages, &s), 0);
	diff(&w, s, 0, &l);
	w.service[0].port[1] = (struct model_port){IPPROTO_UDP, {5000, 5000}, 0};
	w.service[0].port_count = 2;
	w.backend[5].health = MODEL_HEALTH_FAILING;
	plan_list_clear(&l);
	look(&w, &o);
	assert_int_equal(plan_diff(s, &o.view, o.routes, &w.node[0].id, 10, &l, &e), 0);
	route_free(o.routes);
	assert_non_null(strstr(e.text, "pages"));
	assert_non_null(strstr(e.text, "are not served"));
	assert_int_equal(count_kind(&l, PLAN_BACKEND), 1);
	assert_int_equal(count_kind(&l, PLAN_SVC), 1);
	assert_int_equal(count_kind(&l, PLAN_PORTPAGE), 0);
	assert_int_equal(count_kind(&l, PLAN_PORTDIR), 0);
	/* Once the page in the way has rested, the next diff finds room. */
	w.service[0].port[0] = w.service[0].port[1];
	w.service[0].port_count = 1;
	plan_list_clear(&l);
	look(&w, &o);
	assert_int_equal(plan_diff(s, &o.view, o.routes, &w.node[0].id, 20, &l, &e), 0);
	route_free(o.routes);
	assert_non_null(strstr(e.text, "pages"));
	assert_true(plan_due_ms(s) <= 20 + PLAN_REST_MS);
	plan_list_clear(&l);
	look(&w, &o);
	assert_int_equal(plan_diff(s, &o.view, o.routes, &w.node[0].id, 20 + PLAN_REST_MS, &l, &e),
			 0);
	route_free(o.routes);
	assert_string_equal(e.text, "");
	assert_int_equal(count_kind(&l, PLAN_PORTPAGE), 1);
	plan_list_clear(&l);
	plan_state_free(s);
}

/* What plan_room() says beforehand, plan_diff() finds. */
static void test_room_when_asked_then_right_about_the_next_diff(void **state)
{
	size_t said[2] = {0};

	(void)state;
	for (unsigned int round = 1; round <= 400; round++) {
		struct plan_sizes small = sizes;
		struct plan_list l = {0};
		struct err e = {0}, room = {0};
		struct plan_state *s;
		struct seen o;
		struct world w;
		int err;

		seed = round;
		small.vips = 3 + rnd(4);
		small.dirs = 5 + rnd(6);
		small.pages = 8 + rnd(12);
		small.svcs = 12 + rnd(40);
		world_init(&w);
		w.has_service[0] = false;
		assert_int_equal(plan_state_new(&small, &s), 0);
		look(&w, &o);
		assert_int_equal(plan_diff(s, &o.view, o.routes, &w.node[0].id, 0, &l, &e), 0);
		route_free(o.routes);
		plan_list_clear(&l);
		if (!e.text[0]) {
			/* Parts are its backends' doing. */
			for (size_t i = 0; i < BACKENDS; i += SERVICES)
				w.backend[i].backend.ports = (struct ip_port_range){0, 0};
			err = plan_room(s, &w.service[0], &room);
			w.has_service[0] = true;
			look(&w, &o);
			assert_int_equal(plan_diff(s, &o.view, o.routes, &w.node[0].id, 10, &l, &e),
					 0);
			route_free(o.routes);
			plan_list_clear(&l);
			assert_int_equal(err, e.text[0] ? -ENOSPC : 0);
			assert_int_equal(!err, !room.text[0]);
			said[!err]++;
		}
		plan_state_free(s);
	}
	print_message("# room for %zu, none for %zu\n", said[1], said[0]);
	assert_true(said[0] > 20 && said[1] > 20);
}

/* Two on one VIP take its entries once. */
static void test_room_when_services_share_a_vip_then_it_is_counted_once(void **state)
{
	struct plan_sizes one = {.svcs = 4,
				 .backends = 4,
				 .nodes = 4,
				 .rows = 1000,
				 .pages = 2,
				 .dirs = 2,
				 .vips = 2};
	struct model_service svc[3] = {{.vip_count = 1, .port_count = 1}};
	struct plan_room_want want[3];
	struct plan_state *s;
	struct err e = {0};

	(void)state;
	svc[0].vip[0] = vip_at(0);
	svc[0].port[0] = (struct model_port){IPPROTO_UDP, {53, 53}, 0};
	svc[1] = svc[2] = svc[0];
	svc[1].port[0].ports = (struct ip_port_range){54, 60};
	svc[2].vip[0] = vip_at(1);
	for (size_t i = 0; i < 3; i++)
		want[i] = (struct plan_room_want){.is = &svc[i]};
	assert_int_equal(plan_state_new(&one, &s), 0);
	assert_int_equal(plan_room_all(s, want, 2, &e), 0);
	assert_int_equal(plan_room_all(s, want, 3, &e), -ENOSPC);
	assert_non_null(strstr(e.text, "no room for VIPs: 1 of 1 left, 2 needed"));
	plan_state_free(s);
}

static void test_diff_when_something_is_full_then_the_rest_is_served(void **state)
{
	static const struct {
		struct plan_sizes sizes;
		const char *says, *what;
		uint32_t rows;
	} row[] = {
		{{40, 120, 7, 60000, 60, 40, 9}, "nodes", "get no packets (and 1 more)", 1021},
		{{40, 4, 40, 60000, 60, 40, 9},
		 "backends",
		 "of service svc-0 gets no packets",
		 1021},
		{{40, 1, 40, 60000, 60, 40, 9}, "backends", "gets no packets (and 3 more)", 0},
		{{1, 120, 40, 60000, 60, 40, 9}, "services", "svc-0 is not served", 0},
		{{40, 120, 40, 1020, 60, 40, 9}, "rows", "svc-0 has 251", 251},
		{{40, 120, 40, 250, 60, 40, 9}, "rows", "svc-0 is not served", 0},
	};
	const struct ip_addr vip = vip_at(0);
	struct plan_list l = {0};
	struct plan_state *s;
	struct seen o;
	struct world w;
	struct err e;

	(void)state;
	small_world(&w);
	look(&w, &o);
	for (size_t i = 0; i < sizeof(row) / sizeof(row[0]); i++) {
		uint32_t rows = 0;

		assert_int_equal(plan_state_new(&row[i].sizes, &s), 0);
		assert_int_equal(plan_diff(s, &o.view, o.routes, &w.node[5].id, 0, &l, &e), 0);
		if (!strstr(e.text, row[i].says) || !strstr(e.text, row[i].what))
			fail_msg("'%s' does not say %s, %s", e.text, row[i].says, row[i].what);
		/* Whoever has no room, this machine has. */
		assert_int_not_equal(plan_node_idx(s, &w.node[5].id), 0);
		for (size_t k = 0; k < l.op_count; k++) {
			for (uint32_t n = 0; l.op[k].kind == PLAN_ROWS && n < l.op[k].count; n++)
				assert_int_not_equal(l.op[k].arg.rows[n].owner, 0);
			if (l.op[k].kind == PLAN_SVC)
				rows = l.op[k].arg.svc.rows;
		}
		assert_int_equal(rows, row[i].rows);
		assert_int_equal(plan_vip_is_served(s, &vip), rows != 0);
		plan_list_clear(&l);
		plan_state_free(s);
	}
	assert_int_equal(plan_state_new(&(struct plan_sizes){0}, &s), 0);
	assert_int_equal(plan_diff(s, &o.view, o.routes, &w.node[0].id, 0, &l, &e), 0);
	assert_non_null(strstr(e.text, "nodes"));
	assert_int_equal(l.op_count, 0);
	plan_state_free(s);
	route_free(o.routes);
}

/* Room for two tables of 1021 rows: a third one in time goes where the second one is. */
static void test_diff_when_rows_are_full_then_written_in_place(void **state)
{
	struct plan_list l = {0};
	struct plan_state *s;
	uint32_t offset;
	struct world w;

	(void)state;
	small_world(&w);
	assert_int_equal(plan_state_new(&(struct plan_sizes){40, 120, 40, 2042, 60, 40, 9}, &s), 0);
	diff(&w, s, 0, &l);
	w.backend[5].backend.weight = 2;
	diff(&w, s, 10, &l);
	assert_int_equal(l.op[0].kind, PLAN_ROWS);
	offset = l.op[0].idx;
	w.backend[5].backend.weight = 3;
	diff(&w, s, 20, &l);
	assert_int_equal(l.op_count, 1);
	assert_int_equal(l.op[0].kind, PLAN_ROWS);
	assert_int_equal(l.op[0].idx, offset);
	assert_int_equal(plan_due_ms(s), 10 + PLAN_REST_MS);
	diff(&w, s, 10 + PLAN_REST_MS, &l);
	assert_int_equal(l.op_count, 0);
	w.backend[5].backend.weight = 2;
	diff(&w, s, 20 + PLAN_REST_MS, &l);
	assert_int_equal(l.op_count, 2);
	assert_int_not_equal(l.op[0].idx, offset);
	plan_list_clear(&l);
	plan_state_free(s);
}

static void test_adopt_when_sizes_differ_then_einval(void **state)
{
	struct plan_image image = {.sizes = sizes};
	struct route_view view = {0};
	struct plan_state *s;

	(void)state;
	image.sizes.rows++;
	assert_int_equal(plan_state_new(&sizes, &s), 0);
	assert_int_equal(plan_adopt(s, &image, &view, 0), -EINVAL);
	plan_state_free(s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_diff_when_vips_have_no_room_then_the_others_are_served),
		cmocka_unit_test(test_diff_when_ports_have_no_room_then_the_rest_goes_on),
		cmocka_unit_test(test_room_when_asked_then_right_about_the_next_diff),
		cmocka_unit_test(test_room_when_services_share_a_vip_then_it_is_counted_once),
		cmocka_unit_test(test_diff_when_something_is_full_then_the_rest_is_served),
		cmocka_unit_test(test_diff_when_rows_are_full_then_written_in_place),
		cmocka_unit_test(test_adopt_when_sizes_differ_then_einval),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
