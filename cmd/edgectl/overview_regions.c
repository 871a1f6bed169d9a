/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* One line for each region, and the notes that belong to these lines. */
#include <stdio.h>
#include <string.h>

#include "cmd/edgectl/overview.h"

#define BYPASSES_MAX 5 /* lines */
#define NAMES_MAX 6    /* of regions, in a note */

double overview_rate(const msgpack_object *map, const char *key)
{
	const msgpack_object *o = ectl_get(map, key);

	return o && o->type == MSGPACK_OBJECT_FLOAT64 ? o->via.f64 : 0;
}

void overview_cell(struct ectl_table *t, double figure, bool is_partial)
{
	static const char *const unit[] = {"", "k", "M", "G"};
	size_t power = 0;
	bool has_decimal;

	for (; figure >= (power ? 999.5 : 9999.5) && power < 3; power++)
		figure /= 1000;
	has_decimal = power ? figure < 99.95 : figure < 9.95 && figure != (int)figure;
	ectl_cell(t, "%.*f%s%s", has_decimal, figure, unit[power], is_partial ? "+" : "");
}

bool overview_is_partial(const msgpack_object *r)
{
	const msgpack_object *all = ectl_get(r, "overview");

	for (size_t i = 0; i < ectl_count(all, "regions"); i++)
		if (ectl_has(ectl_at(all, "regions", i), "gap"))
			return true;
	return false;
}

/* ---- the table */

/* The figures that the last line sums up. */
struct figures {
	unsigned long long nodes, alive, backends, usable, unlisted, edges, announcing;
	double entering_per_s, served_per_s;
	bool has_bgp, is_partial;
};

static void add_figures(struct figures *f, const msgpack_object *g)
{
	f->nodes += ectl_uint(g, "nodes");
	f->alive += ectl_uint(g, "alive");
	f->backends += ectl_uint(g, "backends");
	f->usable += ectl_uint(g, "usable");
	f->unlisted += ectl_uint(g, "unlisted");
	f->edges += ectl_uint(g, "edges");
	f->announcing += ectl_uint(ectl_get(g, "bgp"), "announcing");
	f->entering_per_s += overview_rate(g, "entering_per_s");
	f->served_per_s += overview_rate(g, "served_per_s");
	f->has_bgp |= ectl_has(g, "bgp");
	f->is_partial |= ectl_has(g, "gap");
}

static void put_figures(struct ectl_table *t, const struct figures *f)
{
	const double rate[] = {f->entering_per_s, f->served_per_s};

	ectl_cell(t, "%llu/%llu", f->alive, f->nodes);
	if (f->backends)
		ectl_cell(t, "%llu%s/%llu", f->usable, f->unlisted ? "+" : "", f->backends);
	else
		ectl_cell(t, "-");
	if (f->has_bgp)
		ectl_cell(t, "%llu/%llu", f->announcing, f->edges);
	else
		ectl_cell(t, "-");
	for (size_t i = 0; i < 2; i++)
		if (f->is_partial && rate[i] == 0)
			ectl_cell(t, "?");
		else
			overview_cell(t, rate[i], f->is_partial);
}

static void put_state(struct ectl_table *t, const msgpack_object *g)
{
	const char *state = ectl_str(g, "state");

	if (strcmp(state, "drained") != 0 && ectl_uint(g, "drained"))
		ectl_cell(t, "%s, %llu drained", state, ectl_uint(g, "drained"));
	else if (ectl_has(g, "drained_part"))
		ectl_cell(t, "%s %s", ectl_str(g, "drained_part"), state);
	else
		ectl_cell(t, "%s", state);
}

static void put_rtt(struct ectl_table *t, const msgpack_object *g)
{
	double ms = (double)ectl_uint(g, "rtt_us") / 1000;

	if (ectl_bool(g, "is_own") || !(ectl_has(g, "rtt_us") || ectl_has(g, "rtt_below_ms")))
		ectl_cell(t, "-");
	else if (ectl_has(g, "rtt_us"))
		ectl_cell(t, "%.*f ms", ms < 9.95, ms);
	else
		ectl_cell(t, "<%llu ms", ectl_uint(g, "rtt_below_ms"));
}

/* The other region that gets the most of this region's clients, its share, and the number of further ones. */
static void put_target(struct ectl_table *t, const msgpack_object *all, const msgpack_object *g)
{
	const char *name = ectl_str(g, "name"), *target = "";
	double most = 0, sum = 0;
	size_t targets = 0;
	char more[24] = "";

	for (size_t i = 0; i < ectl_count(all, "paths"); i++) {
		const msgpack_object *p = ectl_at(all, "paths", i);
		double rate = overview_rate(p, "packets_per_s");

		if (rate == 0 || strcmp(ectl_str(p, "from"), name) != 0)
			continue;
		sum += rate;
		if (!strcmp(ectl_str(p, "to"), name))
			continue;
		targets++;
		if (rate > most) {
			most = rate;
			target = ectl_str(p, "to");
		}
	}
	if (targets > 1)
		snprintf(more, sizeof(more), " +%zu", targets - 1);
	if (!targets)
		ectl_cell(t, "-");
	else if (most < sum / 100)
		ectl_cell(t, "%s <1 %%%s", target, more);
	else
		ectl_cell(t, "%s %.0f %%%s", target, 100 * most / sum, more);
}

void overview_show_regions(const msgpack_object *r)
{
	static const char *const heads[] = {"~REGION", "~STATE",    ">NODES", ">BACKENDS", "?>BGP",
					    ">IN/S",   ">SERVED/S", "?>RTT",  "?SENDS TO", NULL};
	const msgpack_object *all = ectl_get(r, "overview");
	struct ectl_table *t = ectl_table_new(heads);
	struct figures total = {0};

	for (size_t i = 0; i < ectl_count(all, "regions"); i++) {
		const msgpack_object *g = ectl_at(all, "regions", i);
		struct figures own = {0};

		add_figures(&own, g);
		add_figures(&total, g);
		ectl_cell(t, "%s%s", ectl_str(g, "name"), ectl_bool(g, "is_own") ? " *" : "");
		put_state(t, g);
		put_figures(t, &own);
		put_rtt(t, g);
		put_target(t, all, g);
	}
	if (ectl_count(all, "regions") > 2) {
		ectl_cell(t, "(all)");
		ectl_cell(t, " ");
		put_figures(t, &total);
		ectl_cell(t, " ");
		ectl_cell(t, " ");
	}
	ectl_table_print(t, "");
}

/* ---- notes */

void overview_show_bypasses(const msgpack_object *r)
{
	const msgpack_object *all = ectl_get(r, "overview");
	size_t count = 0;

	for (size_t i = 0; i < ectl_count(all, "paths"); i++) {
		const msgpack_object *p = ectl_at(all, "paths", i);
		const char *from = ectl_str(p, "from"), *to = ectl_str(p, "to");

		if (!ectl_has(p, "relay") || count++ >= BYPASSES_MAX)
			continue;
		if (strcmp(from, to) == 0)
			ectl_paragraph("", "bypass: two nodes of %s reach each other through %s",
				       from, ectl_str(p, "relay"));
		else
			ectl_paragraph("", "bypass: %s reaches %s through %s", from, to,
				       ectl_str(p, "relay"));
	}
	if (count > BYPASSES_MAX)
		ectl_line("and %zu more: see the status page", count - BYPASSES_MAX);
}

/* The names of the regions with this gap. Returns false if there is none. */
static bool list_regions(const msgpack_object *all, const char *gap, char buf[ECTL_TEXT_MAX])
{
	size_t count = 0, len = 0;

	for (size_t i = 0; i < ectl_count(all, "regions"); i++) {
		const msgpack_object *g = ectl_at(all, "regions", i);

		if (!strcmp(ectl_str(g, "gap"), gap) && count++ < NAMES_MAX)
			len += (size_t)snprintf(buf + len, ECTL_TEXT_MAX - len, "%s%.32s",
						len ? ", " : "", ectl_str(g, "name"));
	}
	if (count > NAMES_MAX)
		snprintf(buf + len, ECTL_TEXT_MAX - len, " and %zu more", count - NAMES_MAX);
	return count > 0;
}

void overview_show_gaps(const msgpack_object *r)
{
	static const char lead[] = "incomplete (+ ?): ";
	const msgpack_object *all = ectl_get(r, "overview");
	char names[ECTL_TEXT_MAX];

	if (list_regions(all, "unheard", names))
		ectl_paragraph(lead, "nodes in %s are unheard", names);
	if (list_regions(all, "older_release", names))
		ectl_paragraph(lead, "nodes in %s run an older release", names);
	if (list_regions(all, "unlisted", names))
		ectl_paragraph(lead,
			       "other regions report only to edges and to nodes with backends");
	if (list_regions(all, "starting", names))
		ectl_paragraph(lead, "edged has only just started on this node");
	for (size_t i = 0; i < ectl_count(all, "regions"); i++)
		if (ectl_uint(ectl_at(all, "regions", i), "unlisted")) {
			ectl_paragraph(lead, "region summaries do not list all backends");
			break;
		}
}
