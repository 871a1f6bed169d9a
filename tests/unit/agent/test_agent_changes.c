/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Random commands, refused writes, crashes and partitions on three agents.
 * SEEDS and FIRST choose the seeds. SEED runs one, and STORY=1 prints its steps. */
#include "cmd/control/internal.h"
#include "cmd/files/declared.h"
#include "cmd/rpc/items.h"
#include "edge/model/dial.h"
#include "tests/unit/agent/change_ledger.h"
#include "tests/unit/agent/random_commands.h"

#define EXPORT_MAX 4096
#define QUIET_S 16 /* longer than any merge or sequel waits */

static struct {
	uint32_t seed;
	bool has_failed, is_sequential;
	uint64_t noted_order[NODES]; /* of each node's newest entry that watch() has seen */
} run;
static struct {
	size_t accepted, refused, undone, crashes, merges, conflicts;
} total;

#define STORY(...) (getenv("STORY") ? (void)printf(__VA_ARGS__) : (void)0)

/* The run goes on after a failure, so that it can close its nodes and try the other seeds. */
__attribute__((format(printf, 2, 3))) static void require(bool is_true, const char *fmt, ...)
{
	va_list ap;

	if (is_true || run.has_failed)
		return;
	run.has_failed = true;
	printf("SEED=%u: ", run.seed);
	va_start(ap, fmt);
	vprintf(fmt, ap);
	va_end(ap);
	putchar('\n');
}

static void require_cell(const struct cells *s, const struct cell *c, const char *what)
{
	require(shows(s, c), "%s: %s (kind %u) has %s='%s' instead of '%s'", what, c->key, c->kind,
		c->field, value_in(s, c, c->field), c->value);
}

static void require_same(const struct cells *a, const struct cells *b, uint8_t except_kind,
			 const char *what)
{
	EACH_CELL (c, a)
		if (c->kind != except_kind)
			require_cell(b, c, what);
	EACH_CELL (c, b)
		if (c->kind != except_kind)
			require_cell(a, c, what);
}

/* ---- exports */

static void export(struct node *n, char text[EXPORT_MAX])
{
	const struct ctl_config cfg = {.agent = (current = n)->agent, .core = n->core};
	FILE *f = fmemopen(text, EXPORT_MAX, "w+");
	struct model_declared item[16];
	struct mp_reader r;
	struct err e = {0};
	struct ctl_look l;
	struct ctl_out o;
	size_t count;

	ctl_out_init(&o);
	ctl_map(&o);
	assert_int_equal(ctl_look_begin(&cfg, &l), 0);
	assert_int_equal(ctl_export(&l, NULL, &o, &e), 0);
	ctl_end(&o);
	mp_reader_init(&r, (uint8_t *)o.sb.data, o.sb.size);
	assert_false(mp_read_map(&r, 8, &count) || mp_skip(&r) || mp_read_array(&r, 16, &count));
	for (size_t i = 0; i < count; i++)
		assert_int_equal(ctl_declared_read(&r, &item[i], &e), 0);
	declared_write(f, item, count);
	fclose(f);
	ctl_look_end(&l);
	ctl_out_done(&o);
}

static void check_export(struct node *n)
{
	char text[EXPORT_MAX], copy[EXPORT_MAX], path[96];
	struct declared d = {0};
	struct err e = {0};
	FILE *f;

	export(n, text);
	snprintf(path, sizeof(path), "%s/export", n->dir);
	f = fopen(path, "w");
	fputs(text, f);
	fclose(f);
	assert_int_equal(declared_read(&d, path, &e), 0);
	current = outsider;
	apply(d.thing, d.count, false);
	require(!await_answer() && !d.fault_count, "an export is refused: %s\n%s", answer.text,
		text);
	export(outsider, copy);
	require(!strcmp(text, copy), "an applied export differs:\n%s\n%s", text, copy);
	for (size_t i = 0; i < d.count; i++)
		if (d.thing[i].kind == MODEL_KIND_SERVICE)
			d.thing[i].service.policy.is_protected = false;
	apply(d.thing, d.count, false);
	assert_int_equal(await_answer(), 0);
	apply(NULL, 0, true);
	assert_int_equal(await_answer(), 0);
	declared_free(&d);
}

/* ---- steps */

static void tell_entry(const struct history_entry *e)
{
	char text[HISTORY_TEXT_MAX];

	for (const struct history_item *i = e->item; i < e->item + e->count; i++)
		STORY("    %s %08x type %u role %u, %lx -> %lx, %s: %s\n", e->node, e->head.id,
		      e->type, i->role, i->base, i->version, history_subject_of(i).name,
		      i->was.len || i->is.len ? history_item_text(i, text) : "");
}

/* Reads the node's status, and the entries that it has written since the last call. */
static void watch(struct node *n)
{
	const struct history *h = &n->agent->ops->history;
	uint64_t *noted = &run.noted_order[n->index], since = *noted;

	HISTORY_EACH (e, h) {
		if (e->head.order <= since || node_id_cmp(&e->writer, &n->agent->self))
			continue;
		*noted = e->head.order > *noted ? e->head.order : *noted;
		tell_entry(e);
		total.merges += e->type == HISTORY_MERGE && e->refers;
		total.conflicts += e->has_conflicts;
		if (e->type == HISTORY_SEQUEL)
			note_sequel(e);
		require(!run.is_sequential || e->type != HISTORY_SEQUEL || !e->has_conflicts,
			"an accepted undo stays half done: %s", e->message);
	}
	note_conflicts(n->agent);
}

static void wait_ms(uint64_t ms)
{
	for (uint64_t step_ms; ms; ms -= step_ms) {
		step_ms = ms < 1000 ? ms : 1000;
		pass_ms(step_ms);
		EACH_NODE (n)
			watch(n);
	}
}

/* Delivers all records until no node has written one for so many seconds. */
static void converge(unsigned int quiet_s)
{
	deliver_all();
	for (unsigned int s = 0, quiet = 0; quiet < quiet_s && !run.has_failed; s++) {
		wait_ms(1000);
		quiet = deliver_all() ? 0 : quiet + 1;
		require(s < 5 * QUIET_S, "the nodes do not stop writing");
	}
}

static void check_order(const struct history *h, const struct cells *before,
			const struct cells *after)
{
	const struct history_entry *e = history_find(h, receipt.change_id);

	if (e && e->type == HISTORY_COMMAND)
		note_setter(before, after, e->head.id);
	else if (e && e->type == HISTORY_UNDO)
		require(!find_cancelled(h, before, after, e->refers),
			"an undo cancels the later change %08x",
			find_cancelled(h, before, after, e->refers));
}

/* Returns the id of an accepted change, or 0. */
static uint32_t command(struct node *n)
{
	struct cells before, after;

	wait_ms(10);
	current = n;
	agent_backend_orders(n->agent);
	agent_weight_orders(n->agent);
	watch(n);
	read_state(n, &before);
	receipt.change_id = 0;
	sign_fails = below(8) ? 0 : 1 + below(4);
	random_command();
	sign_fails = 0;
	await_answer();
	STORY("%c: %d %s\n", 'a' + n->index, answer.status, answer.text);
	agent_backend_orders(n->agent);
	read_state(n, &after);
	if (answer.status)
		require_same(&before, &after, 0, "a refused command has an effect");
	note_command(&before, &after);
	if (run.is_sequential)
		check_order(agent_change_log(n->agent), &before, &after);
	watch(n);
	++*(answer.status ? &total.refused : &total.accepted);
	return answer.status ? 0 : receipt.change_id;
}

static void crash_now(struct node *n)
{
	STORY("%c crashes\n", 'a' + n->index);
	freeze_disk(n);
	crash(n);
	total.crashes++;
}

static void check_end(void)
{
	static struct cells state[NODES];

	STORY("the mesh heals\n");
	converge(QUIET_S);
	EACH_NODE (n) {
		read_state(n, &state[n->index]);
		require_same(state, &state[n->index], MODEL_KIND_BACKEND, "the nodes disagree");
		check_export(n);
	}
	for (size_t i = 0; i < mesh->agent->world->view.service_count; i++)
		require(!model_policy_check(&mesh->agent->world->view.service[i], NULL),
			"a service is invalid");
	EACH_CELL (c, &unsettled) {
		int owner = c->kind == MODEL_KIND_BACKEND ? c->key[strlen("backend/")] - 'a' : 0;

		/* A backend's field `draining` only mirrors its drain, which has its own cells. */
		if (strcmp(c->field, "draining") != 0)
			require_cell(&state[owner], c, "a change is lost");
	}
}

/* ---- stories */

static void undo(uint32_t id, char exported[NODES][EXPORT_MAX])
{
	struct node *by = &mesh[below(NODES)];
	struct cells before, after;
	char text[EXPORT_MAX];

	read_state(by, &before);
	agent_undo(by->agent, id, HISTORY_UNDO, &by_root);
	require(!await_answer() || strstr(answer.text, "protect=on refuses"),
		"the newest change cannot be undone: %s", answer.text);
	STORY("%c: %s\n", 'a' + by->index, answer.text);
	read_state(by, &after);
	if (answer.status) {
		require_same(&before, &after, 0, "a refused undo has an effect");
		return;
	}
	note_command(&before, &after);
	converge(6);
	EACH_NODE (n) {
		export(n, text);
		require(!strcmp(text, exported[n->index]),
			"an undo does not restore the export:\n%s\n%s", exported[n->index], text);
	}
	total.undone++;
}

/* Each command reaches all nodes before the next one, but its records arrive in any order. */
static void sequential_story(void)
{
	char exported[NODES][EXPORT_MAX];
	size_t merges = total.merges;

	run.is_sequential = true;
	start_forwarders();
	for (int step = 0; step < 50 && !run.has_failed; step++) {
		struct node *by = &mesh[below(NODES)];
		const struct history_entry *e;
		uint32_t id;

		EACH_NODE (n)
			export(n, exported[n->index]);
		id = command(by);
		e = history_find(&by->agent->ops->history, id);
		bool is_undo = e && history_is_undo(e), can_undo = e && e->type != HISTORY_RESOLVED;

		if (!below(30))
			crash_now(by);
		deliver(by, &mesh[below(NODES)], 50);
		wait_ms(200);
		converge(is_undo ? 6 : 1);
		if (id)
			check_export(&mesh[below(NODES)]);
		if (can_undo && !series_left && !below(3))
			undo(id, exported);
		require(total.merges == merges, "sequential changes are merged");
	}
	check_end();
	require(total.merges == merges, "sequential changes are merged");
}

static void concurrent_story(void)
{
	const struct node *isolated = NULL;

	for (int step = 0; step < 160 && !run.has_failed; step++) {
		struct node *n = &mesh[below(NODES)],
			    *to = &mesh[(n->index + 1 + below(NODES - 1)) % NODES];
		uint32_t choice = below(100), pct = below(2) ? 100 : below(100);

		if (choice < 50) {
			if (command(n) && !below(4))
				check_export(n);
		} else if (choice < 60) {
			wait_ms(below(4) ? below(500) : below(15000));
		} else if (choice < 62) {
			crash_now(n);
		} else if (choice < 67) {
			isolated = below(2) ? n : NULL;
		} else if (n != isolated && to != isolated) {
			STORY("%c sends %u %% to %c\n", 'a' + n->index, pct, 'a' + to->index);
			deliver(n, to, pct);
		}
	}
	check_end();
}

/* Each node sets only the dial of its own region. The value is the serial number of the service that the node has seen. */
static void set_own_dial(struct node *n, uint8_t pct[NODES])
{
	struct model_declared d = {MODEL_KIND_SERVICE,
				   .service = *agent_service_find(on(n), "dns")};
	char dial[32];

	pct[n->index] = (uint8_t)(below(4) ? 2 * d.service.policy.hop_pps + below(2) : 100);
	snprintf(dial, sizeof(dial), "r%u:%u", n->index, pct[n->index]);
	assert_int_equal(model_dials_set(&d.service, dial), 0);
	apply(&d, 1, false);
	assert_int_equal(await_answer(), 0);
}

static void create_service(struct node *n, uint32_t serial)
{
	struct model_service s = service("dns", "198.51.100.1", IPPROTO_UDP, 53, 53);

	s.policy.hop_pps = serial;
	if (serial > 1) {
		agent_service_rm(on(n), s.name, &by_root);
		assert_int_equal(await_answer(), 0);
	}
	agent_service_add(on(n), &s, &by_root);
	assert_int_equal(await_answer(), 0);
}

/* Separate fields never conflict, and never reach another service of the same name. */
static void separate_story(void)
{
	uint8_t pct[NODES] = {100, 100, 100};
	const struct model_service *s;
	struct model_dial d;
	uint32_t serial = 1;

	create_service(mesh, serial);
	converge(1);
	for (int step = 0; step < 12; step++) {
		struct node *n = &mesh[below(NODES)];

		if (run.seed % 2 && !below(5))
			create_service(n, ++serial);
		else if (below(4))
			set_own_dial(n, pct);
		else
			deliver(n, &mesh[below(NODES)], 100);
		wait_ms(200);
	}
	converge(6);
	s = agent_service_find(on(mesh), "dns");
	for (const char *at = s->dials; model_dial_next(&at, &d);)
		require(d.pct / 2 == s->policy.hop_pps, "service %u has a dial of service %u",
			s->policy.hop_pps, d.pct / 2);
	for (int i = 0; serial == 1 && i < NODES; i++)
		require(model_dial_pct(s, (char[]){'r', (char)('0' + i), 0}) == pct[i],
			"the dial of region %d is lost: %s", i, s->dials);
}

static uint32_t setting(const char *name, uint32_t otherwise)
{
	const char *text = getenv(name);

	return text && text[0] ? (uint32_t)strtoul(text, NULL, 10) : otherwise;
}

static void run_seeds(void (*story)(void))
{
	uint32_t first = setting("SEED", setting("FIRST", 1)), failures = 0;
	uint32_t count = setting("SEED", 0) ? 1 : setting("SEEDS", 20);

	memset(&total, 0, sizeof(total));
	for (uint32_t seed = first; seed < first + count; seed++) {
		memset(&run, 0, sizeof(run));
		printf("# SEED=%u\n", run.seed = seed);
		fflush(stdout);
		unsettled.count = setters.cells.count = series_left = 0;
		mesh_open(seed);
		converge(1);
		story();
		mesh_close();
		failures += run.has_failed;
	}
	printf("# %zu accepted, %zu refused, %zu undone, %zu crashes, %zu merges, %zu conflicts\n",
	       total.accepted, total.refused, total.undone, total.crashes, total.merges,
	       total.conflicts);
	assert_int_equal(failures, 0);
}

static void test_changes_when_sequential_then_undoable_and_never_merged(void **state)
{
	(void)state;
	run_seeds(sequential_story);
}

static void test_changes_when_concurrent_then_none_is_lost_silently(void **state)
{
	(void)state;
	run_seeds(concurrent_story);
}

static void test_changes_when_fields_are_separate_then_they_merge_within_a_service(void **state)
{
	(void)state;
	run_seeds(separate_story);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_changes_when_sequential_then_undoable_and_never_merged),
		cmocka_unit_test(test_changes_when_concurrent_then_none_is_lost_silently),
		cmocka_unit_test(
			test_changes_when_fields_are_separate_then_they_merge_within_a_service),
	};

	return cmocka_run_group_tests(tests, setup_net, NULL);
}
