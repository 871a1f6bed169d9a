/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Owners and previous owners of a table's rows, from those of the table before it. edge/plan/plan.h has the rules. */
#include <errno.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>

#include "bpf/abi/dp_hash.h"
#include "edge/plan/internal.h"
#include "gossip/base/hash.h"

#define PREV_S (PLAN_PREV_MS / 1000)
#define SETTLE_S (PLAN_SETTLE_MS / 1000)
#define SUBST_TRIES 16u

static bool is_remembered(const struct plan_work *w, const union plan_row *was, uint32_t owner,
			  uint32_t now_s)
{
	return was->row.prev && was->row.prev != owner && plan_loser_at(w, was->row.prev).bits &&
	       (was->past.prev_s == PLAN_WHILE_CUT || now_s - was->past.prev_s < PREV_S);
}

/* `was` is of no table (owner 0) when the service has had none. */
static union plan_row next_row(const struct plan_work *w, const union plan_row *was, uint32_t owner)
{
	uint32_t now_s = plan_second(w->now_ms);
	bool is_kept = is_remembered(w, was, owner, now_s);
	union plan_row next = {.row = {.owner = owner}, .past = {.since_s = now_s}};
	bool is_settled, may_be;

	if (owner == was->row.owner) {
		next.past.since_s = was->past.since_s;
	} else {
		is_settled = !was->past.since_s || now_s - was->past.since_s >= SETTLE_S;
		may_be = plan_loser_at(w, was->row.owner).bits != 0;
		if (owner == was->row.prev)
			next.past.since_s = 0; /* it is back: its flows never left */
		if (may_be && (is_settled || !is_kept)) {
			next.row.prev = was->row.owner;
			next.past.prev_s = now_s;
			return next;
		}
	}
	if (is_kept) {
		next.row.prev = was->row.prev;
		next.past.prev_s = was->past.prev_s == PLAN_WHILE_CUT ? now_s : was->past.prev_s;
	}
	return next;
}

static union plan_row row_at(struct plan_block *old, uint32_t i, uint32_t count)
{
	union plan_row none = {.row = {0}};
	uint32_t at;

	if (!old)
		return none;
	/* A flow is in row hash * count >> 32: this part of the hashes was in that row. */
	at = old->count == count ? i : (uint32_t)((uint64_t)i * old->count / count);
	return plan_row_at(old, at);
}

static uint32_t scaled_row(const struct route_entry *e, uint32_t i, uint32_t count)
{
	return count == e->row_count ? i : (uint32_t)((uint64_t)i * e->row_count / count);
}

/* Owner of row i of `count`. A backend that had no room gives its rows away. */
static uint32_t owner_at(const struct plan_work *w, const struct route_entry *e, uint32_t i,
			 uint32_t count)
{
	uint32_t at = scaled_row(e, i, count), idx = 0;

	for (uint32_t try = 0; !idx && try < SUBST_TRIES; try++)
		idx = w->backend_idx[route_row(e, try ? dp_row_subst(at, try, e->row_count) : at)];
	for (size_t k = 0; !idx && k < e->used_count; k++)
		idx = w->backend_idx[e->used[k]];
	/* If no backend in use has room, a drained or distant one keeps the service up. */
	for (size_t k = 0; !idx && k < e->choice_count; k++) {
		const struct route_choice *c = &e->choice[(i + k) % e->choice_count];

		if ((c->why == ROUTE_DRAINING || c->why == ROUTE_OVERRIDDEN ||
		     route_why_is_usable(c->why)) &&
		    plan_loser_at(w, w->backend_idx[c->backend_idx]).bits)
			idx = w->backend_idx[c->backend_idx];
	}
	return idx;
}

static bool has_substitutes(const struct plan_work *w, const struct route_entry *e)
{
	size_t cut = 0, lossy = 0;

	for (size_t k = 0; k < e->used_count; k++) {
		cut += w->view->node[e->used_node[k]].is_cut;
		lossy += w->view->node[e->used_node[k]].is_lossy;
	}
	return (cut || lossy) && cut < e->used_count;
}

/* A substitute has a lower rank than the owner. */
static unsigned int rank_at(const struct plan_work *w, const struct route_entry *e, uint32_t i,
			    uint32_t count)
{
	const struct route_node *n =
		&w->view->node[w->view->backend[route_row(e, scaled_row(e, i, count))].node_idx];

	return n->is_cut ? 2 : n->is_lossy;
}

/* Flows that begin while the owner is cut off or lossy live on the substitute that dp_pick_row() finds. The row names that one already, so
 * that the owner knows whom to ask from its first packet on. */
static void remember_substitute(const struct plan_work *w, const struct route_entry *e, uint32_t i,
				uint32_t count, union plan_row *next)
{
	unsigned int rank = rank_at(w, e, i, count);

	if (!rank)
		return;
	for (uint32_t try = 1; try <= DP_SUBST_TRIES; try++) {
		uint32_t at = dp_row_subst(i, try, count), idx;

		if (rank_at(w, e, at, count) >= rank)
			continue;
		idx = owner_at(w, e, at, count);
		if (idx != next->row.owner) {
			next->row.prev = idx;
			next->past.prev_s = PLAN_WHILE_CUT;
		}
		return;
	}
}

uint32_t plan_formers_s(const struct model_service *s)
{
	uint32_t most_s = PREV_S;

	for (size_t i = 0; i < s->port_count; i++) {
		uint32_t idle_s = 0;

		if (s->port[i].l4_proto != IPPROTO_TCP)
			idle_s = s->policy.udp_idle_s;
		else if (s->hash == DP_HASH_SOURCE)
			idle_s = s->policy.tcp_idle_s ? s->policy.tcp_idle_s : DP_IDLE_TCP_S;
		if (idle_s > most_s)
			most_s = idle_s;
	}
	return most_s;
}

/* The backend's node is recorded even if the owner or the previous owner is on that node too. The
 * row forgets either of them when it fails, and this backend's flows must still be found. */
static void add_former(const struct plan_work *w, uint32_t backend_idx, union plan_row *next)
{
	struct plan_loser loser = plan_loser_at(w, backend_idx);

	if (backend_idx == next->row.owner)
		return;
	if (loser.is_near)
		next->row.ever |= loser.bits;
	if (backend_idx != next->row.prev)
		next->row.formers |= loser.bits;
}

/* Some of the hashes of `next` were in the row `was`. */
static void inherit(const struct plan_work *w, const union plan_row *was, uint32_t keep_s,
		    union plan_row *next)
{
	uint32_t now_s = plan_second(w->now_ms), changed_s = was->past.changed_s;

	if (was->past.prev_s == PLAN_WHILE_CUT)
		changed_s = now_s;
	next->row.ever |= was->row.ever;
	if (changed_s && now_s - changed_s < keep_s) {
		next->row.formers |= was->row.formers;
		add_former(w, was->row.prev, next);
	}
	if (was->row.owner && was->row.owner != next->row.owner) {
		add_former(w, was->row.owner, next);
		if (!plan_loser_at(w, was->row.owner).bits)
			next->row.formers |= was->row.ever;
		changed_s = now_s;
	}
	if (changed_s > next->past.changed_s)
		next->past.changed_s = changed_s;
}

/* Row i of `count` covers several rows of a table of another size. */
static void inherit_all(const struct plan_work *w, struct plan_block *old, uint32_t i,
			uint32_t count, uint32_t keep_s, union plan_row *next)
{
	uint32_t from = (uint32_t)((uint64_t)i * old->count / count);
	uint32_t to = (uint32_t)((((uint64_t)i + 1) * old->count - 1) / count);

	for (uint32_t k = from; k <= to; k++) {
		union plan_row was = plan_row_at(old, k);

		inherit(w, &was, keep_s, next);
	}
}

static bool was_known(const struct plan_work *w, size_t view_idx)
{
	struct plan_backend_key key;

	plan_backend_key_of(w->view, view_idx, &key);
	return plan_find_backend(w->old, &key) != NULL;
}

/* Do the maps have this backend or its node as down? */
static bool was_down(const struct plan_work *w, size_t view_idx)
{
	const struct plan_backend_ent *backend;
	const struct plan_node_ent *node;
	struct plan_backend_key key;

	plan_backend_key_of(w->view, view_idx, &key);
	backend = plan_find_backend(w->old, &key);
	node = plan_find_node(w->old, &key.node);
	return backend && node &&
	       (DP_BE_STATE(backend->word) == DP_BE_DEAD || node->value.state != DP_NODE_UP);
}

/* What this plan does with a backend whose rows have used substitutes. */
enum absence { WAS_UP, STAYS_DOWN, RETURNS };

/* Fills a table by dp_backend index. *ret_absence stays NULL if all backends were up. */
static int find_absent(const struct plan_work *w, const struct route_entry *e,
		       uint8_t **ret_absence)
{
	for (const struct route_choice *c = e->choice; c < e->choice + e->choice_count; c++) {
		bool is_up = route_backend_is_good(&w->view->backend[c->backend_idx]) &&
			     plan_node_state(route_node_of(w->view, c)) == DP_NODE_UP;

		if (!was_down(w, c->backend_idx))
			continue;
		if (!*ret_absence)
			*ret_absence = calloc((size_t)w->old->sizes.backends + 1, 1);
		if (!*ret_absence)
			return -ENOMEM;
		(*ret_absence)[w->backend_idx[c->backend_idx]] = is_up ? RETURNS : STAYS_DOWN;
	}
	return 0;
}

/* No table names the substitute that has taken a row's new flows, until its owner returns or is replaced. */
static void inherit_substitute(const struct plan_work *w, const struct plan_block *old,
			       const uint8_t *absence, uint32_t i, union plan_row *next)
{
	uint32_t owner = plan_row_field(old, PLAN_OWNER, i);
	/* Adopted maps may have any index. */
	enum absence state = owner < w->old->sizes.backends ? absence[owner] : WAS_UP;
	bool is_replaced = owner != next->row.owner;

	if (state == WAS_UP || (state == STAYS_DOWN && !is_replaced))
		return;
	for (uint32_t try = 1; try <= DP_SUBST_TRIES; try++) {
		uint32_t idx = plan_row_field(old, PLAN_OWNER, dp_row_subst(i, try, old->count));
		uint32_t bits = plan_loser_at(w, idx).bits;

		if (!bits || absence[idx] != WAS_UP)
			continue;
		/* The new owner's node finds such flows in its own table. */
		if (is_replaced && bits == plan_loser_at(w, next->row.owner).bits)
			return;
		add_former(w, idx, next);
		next->past.changed_s = plan_second(w->now_ms);
		return;
	}
}

/* A service that had no table may still have flows on its drained backends. */
static uint32_t drained_formers(const struct plan_work *w, const struct route_entry *e)
{
	const struct plan_svc_key key = {w->view->service[e->service_idx].name, e->family, e->part};
	uint32_t formers = 0;

	if (!plan_find_svc(w->old, &key))
		return 0;
	for (size_t i = 0; i < e->choice_count; i++)
		if (e->choice[i].why == ROUTE_DRAINING || e->choice[i].why == ROUTE_OVERRIDDEN)
			formers |= plan_loser_at(w, w->backend_idx[e->choice[i].backend_idx]).bits;
	return formers;
}

/* A node that is back in touch has missed the tables by which the other edges placed flows, so any row may have flows on any
 * node of the region or the table. The same holds for the backends that a removed service has kept until it was restored. */
static uint32_t missed_formers(const struct plan_work *w, const struct route_entry *e, bool is_new)
{
	uint64_t back_ms = w->view->back_ms, gone_ms = w->old->svc_gone_ms;
	bool is_back = back_ms && w->now_ms <= back_ms + ROUTE_NOTICE_MS;
	bool may_be_restored = is_new && gone_ms && w->now_ms < gone_ms + PLAN_PREV_MS;
	uint32_t formers = 0;

	if (!is_back && !may_be_restored)
		return 0;
	for (const struct route_choice *c = e->choice; c < e->choice + e->choice_count; c++) {
		struct plan_loser loser = plan_loser_at(w, w->backend_idx[c->backend_idx]);

		if (!is_back && !was_known(w, c->backend_idx))
			continue;
		if (c->weight || (loser.is_near && c->why != ROUTE_OTHER_FAMILY))
			formers |= loser.bits;
	}
	return formers;
}

/* A full backend hands new flows over to any sibling, and only its own worker knows where they went. */
static uint32_t handover_targets(const struct plan_work *w, const struct route_entry *e)
{
	bool has_limit = false;
	uint32_t targets = 0;

	for (const struct route_choice *c = e->choice; c < e->choice + e->choice_count; c++) {
		has_limit |= w->view->backend[c->backend_idx].backend.intake.max_conns != 0;
		if (c->why == ROUTE_USED || c->why == ROUTE_FARTHER_TIER)
			targets |= plan_loser_at(w, w->backend_idx[c->backend_idx]).bits;
	}
	return has_limit ? targets : 0;
}

/* When the row forgets something next; UINT64_MAX = it has nothing to forget. */
static uint64_t forget_ms_of(const union plan_row *r, uint32_t keep_s)
{
	uint64_t due_s = UINT64_MAX;

	if (r->row.prev && r->past.prev_s == PLAN_WHILE_CUT)
		return UINT64_MAX;
	if (r->row.prev)
		due_s = (uint64_t)r->past.prev_s + PREV_S;
	if (r->row.formers && (uint64_t)r->past.changed_s + keep_s < due_s)
		due_s = (uint64_t)r->past.changed_s + keep_s;
	return due_s == UINT64_MAX ? due_s : (due_s - 1) * 1000;
}

static bool is_same_row(const union plan_row *was, const union plan_row *next)
{
	return !memcmp(&was->row, &next->row, sizeof(was->row)) &&
	       (next->past.prev_s == PLAN_WHILE_CUT) == (was->past.prev_s == PLAN_WHILE_CUT);
}

/* The row that an edge would have had before the last changes. */
static union plan_row row_before(const struct plan_work *w, const struct route_entry *e, uint32_t i,
				 uint32_t count)
{
	const struct route_entry *b = &w->before->entry[e - w->routes->entry];
	union plan_row was = {.row = {0}};

	if (b->row_count && b->service_idx == e->service_idx && b->family == e->family &&
	    b->part.lo == e->part.lo && b->part.hi == e->part.hi)
		was.row.owner = owner_at(w, b, i, count);
	return was;
}

int plan_make_rows(const struct plan_work *w, const struct route_entry *e,
		   const struct plan_svc_ent *svc, uint32_t count, struct plan_block **ret_rows,
		   uint64_t *ret_forget_ms)
{
	struct plan_block *old = svc ? svc->rows : NULL;
	bool is_same = old && old->count == count, is_replay = w->before != NULL;
	uint32_t keep_s = plan_formers_s(&w->view->service[e->service_idx]);
	uint32_t drained = old ? 0 : drained_formers(w, e), missed = missed_formers(w, e, !svc);
	uint32_t targets = handover_targets(w, e);
	bool has_lists = is_same && !is_replay && svc->distant.is_answered;
	bool is_any_cut = has_substitutes(w, e);
	union plan_row *row = malloc(count * sizeof(*row));
	uint64_t forget_ms = UINT64_MAX;
	uint8_t *absence = NULL;

	if (!row || (is_same && find_absent(w, e, &absence))) {
		free(row);
		return -ENOMEM;
	}
	for (uint32_t i = 0; i < count; i++) {
		union plan_row has = row_at(old, i, count);
		union plan_row was = is_replay ? row_before(w, e, i, count) : has;
		union plan_row next;
		uint64_t due_ms;

		if (has_lists)
			plan_distant_forget(w, e, svc->distant.unlisted, &was);
		next = next_row(w, &was, owner_at(w, e, i, count));
		if (is_any_cut)
			remember_substitute(w, e, i, count, &next);
		if (is_replay) {
			next.past.since_s =
				0; /* the owner has had the row since before this edge came */
			inherit(w, &was, keep_s, &next);
		} else if (old && old->count == count) {
			inherit(w, &was, keep_s, &next);
		} else if (old) {
			inherit_all(w, old, i, count, keep_s, &next);
		}
		if (absence)
			inherit_substitute(w, old, absence, i, &next);
		if (drained || (missed & ~plan_loser_at(w, next.row.owner).bits)) {
			next.row.formers |= drained | missed;
			next.past.changed_s = plan_second(w->now_ms);
		}
		next.row.ever |= targets;
		due_ms = forget_ms_of(&next, keep_s);
		if (due_ms < forget_ms)
			forget_ms = due_ms;
		is_same = is_same && is_same_row(&has, &next);
		row[i] = is_same ? has : next;
	}
	*ret_rows = is_same ? plan_block_ref(old) : plan_block_pack(row, count);
	*ret_forget_ms = forget_ms;
	free(absence);
	free(row);
	return *ret_rows ? 0 : -ENOMEM;
}

/* ---- digest */

uint64_t plan_name_hash(const struct plan_backend_key *key, uint64_t h)
{
	uint8_t port_be[2] = {(uint8_t)(key->port >> 8), (uint8_t)key->port};

	h = hash_add(h, key->node.b, sizeof(key->node.b));
	h = hash_add(h, key->addr.b, sizeof(key->addr.b));
	return hash_end(hash_add(h, port_be, sizeof(port_be)));
}

static uint64_t digest_half(const struct plan_svc_ent *svc, const struct plan_backend_ent **by_idx,
			    uint64_t h)
{
	uint64_t init = h;

	h = hash_add(h, svc->name, strlen(svc->name) + 1);
	h = hash_add(h, &svc->value.family, sizeof(svc->value.family));
	h = hash_add(h, &svc->part, sizeof(svc->part));
	for (uint32_t i = 0; i < svc->value.rows; i++) {
		const struct plan_backend_ent *b = by_idx[plan_row_field(svc->rows, PLAN_PREV, i)];

		h = hash_end(h ^ (b ? plan_name_hash(&b->key, init) : 0));
	}
	return hash_end(h);
}

int plan_prev_digest(const struct plan_state *s, const char *service, uint8_t family,
		     struct ip_port_range part, struct plan_prev *ret_prev)
{
	static const uint64_t init[2] = {HASH_INIT, ~HASH_INIT};
	const struct plan_svc_ent *svc =
		plan_find_svc(s, &(struct plan_svc_key){service, family, part});
	const struct plan_backend_ent **by_idx;
	struct plan_prev prev = {.row_count = 0};

	if (!svc)
		return -ENOENT;
	by_idx = calloc((size_t)s->sizes.backends + 1, sizeof(*by_idx));
	if (!by_idx)
		return -ENOMEM;
	for (size_t i = 0; i < s->backend_count; i++)
		by_idx[s->backend[i].idx] = &s->backend[i];
	for (uint32_t i = 0; i < svc->value.rows; i++)
		prev.row_count += plan_row_field(svc->rows, PLAN_PREV, i) != 0;
	for (size_t half = 0; half < 2; half++) {
		uint64_t h = digest_half(svc, by_idx, init[half]);

		for (size_t i = 0; i < 8; i++)
			prev.digest[half * 8 + i] = (uint8_t)(h >> (8 * i));
	}
	free(by_idx);
	*ret_prev = prev;
	return 0;
}
