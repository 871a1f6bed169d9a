/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Lists, adds and removes filters. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "edge/agent/ops/ops.h"

#define WHOSE_MAX (MODEL_NAME_MAX + 16)

size_t agent_filters_count(const struct agent *a, const char *service, uint8_t verb)
{
	size_t n = 0;

	for (const struct fact *f = a->view->facts; f; f = f->hh.next)
		n += agent_fact_is_filter(f) && (!verb || f->u->filter.verb == verb) &&
		     (!service || !strcmp(f->u->filter.service, service));
	return n;
}

const struct model_filter **agent_filters(const struct agent *a, size_t *ret_count)
{
	const struct model_filter **filter =
		calloc(HASH_COUNT(a->view->facts) + 1, sizeof(struct model_filter *));

	*ret_count = 0;
	for (const struct fact *f = a->view->facts; filter && f; f = f->hh.next)
		if (agent_fact_is_filter(f))
			filter[(*ret_count)++] = &f->u->filter;
	return filter;
}

static const char *whose(const char *service, char buf[WHOSE_MAX])
{
	snprintf(buf, WHOSE_MAX, service[0] ? "service %.31s" : "every service", service);
	return buf;
}

static bool is_in(const struct model_filter *f, const char *service, const struct ip_prefix *prefix)
{
	return (!service || !strcmp(f->service, service)) &&
	       (!prefix || !memcmp(&f->prefix, prefix, sizeof(*prefix)));
}

/* Leases came with the same release as knows_refining, which a summary does not carry. */
static const char *edge_without_leases(const struct agent *a)
{
	for (size_t i = 0; i < a->world->view.node_count; i++) {
		const struct route_node *n = &a->world->node[i];

		if (n->node.is_edge && !n->node.knows_refining && !n->is_summary)
			return n->node.name;
	}
	return NULL;
}

/* ---- what is in force for one prefix after a change, by the rules of bpf/edge/dp_gate.h */

struct effect {
	const char *service;
	const struct ip_prefix *prefix;
	const struct model_filter *own,
		*common; /* the deciding filters of that list, and of the list for every service */
	/* By verb: a filter that applies to only a part of the prefix, or to only one of the services. */
	const struct model_filter *partial[DP_FILTER_ALLOW + 1];
};

static bool covers(const struct ip_prefix *outer, const struct ip_prefix *inner)
{
	return outer->bits <= inner->bits && ip_in_prefix(&inner->addr, outer);
}

static bool denies(const struct model_filter *f)
{
	return f && f->verb == DP_FILTER_DENY;
}

static void effect_add(struct effect *e, const struct model_filter *f)
{
	bool is_own = !strcmp(f->service, e->service);
	const struct model_filter **best = is_own ? &e->own : &e->common;

	if (!is_own && f->service[0] && e->service[0])
		return;
	if (covers(&f->prefix, e->prefix) && (is_own || !f->service[0])) {
		if (!*best || f->prefix.bits + denies(f) > (*best)->prefix.bits)
			*best = f;
	} else if ((is_own || denies(f)) &&
		   (covers(e->prefix, &f->prefix) || covers(&f->prefix, e->prefix))) {
		e->partial[f->verb] = f;
	}
}

/* Adds the filters in force, except those that the change removes. */
static void effect_add_rest(const struct agent *a, struct effect *e, const struct fact *const *gone,
			    size_t gone_count)
{
	for (const struct fact *f = a->view->facts; f; f = f->hh.next) {
		bool stays = agent_fact_is_filter(f);

		for (size_t i = 0; stays && i < gone_count; i++)
			stays = f != gone[i];
		if (stays)
			effect_add(e, &f->u->filter);
	}
}

static const struct model_filter *denier(const struct effect *e)
{
	return denies(e->common) ? e->common : denies(e->own) ? e->own : NULL;
}

/* Names a filter, unless it is NULL, with all that `filter rm` needs. */
static void say_filter(const struct agent *a, char text[AGENT_ANSWER_MAX], const char *lead,
		       const struct model_filter *f)
{
	char ip[IP_TEXT_MAX], who[WHOSE_MAX], node[MODEL_NAME_MAX];

	if (!f)
		return;
	agent_answer_add(text, "%s the %sfilter on %s for %s", lead,
			 f->lease.duration_ms ? "timed " : "", ip_prefix_text(&f->prefix, ip),
			 whose(f->service, who));
	if (f->lease.owner[0])
		agent_answer_add(text, " (owner %s on node %s)", f->lease.owner,
				 agent_node_name(a, &f->lease.node, node));
}

static void say_added(const struct agent *a, const struct model_filter *f, const struct fact *was,
		      char text[AGENT_ANSWER_MAX])
{
	const struct model_service *s = agent_service_find(a, f->service);
	struct effect rest = {.service = f->service, .prefix = &f->prefix}, all;
	bool is_closed = s && s->policy.is_closed, is_denied_anyway;
	char ip[IP_TEXT_MAX], who[WHOSE_MAX];

	effect_add_rest(a, &rest, &was, 1);
	is_denied_anyway = denier(&rest) || (is_closed && !rest.own);
	all = rest;
	effect_add(&all, f);
	ip_prefix_text(&f->prefix, ip);
	if (!denies(f) && denier(&all)) {
		agent_answer_add(text, "added the filter, but %s", ip);
		say_filter(a, text, " stays denied by", denier(&all));
		return;
	}
	agent_answer_add(text, "%s is %s for %s", ip, denies(f) ? "denied" : "allowed",
			 whose(f->service, who));
	if (!denies(f) && !s)
		agent_answer_add(text, " without closed=on");
	if (f->lease.duration_ms && denies(f) != is_denied_anyway)
		agent_answer_add(text, " until the filter expires");
	if (was && was->u->filter.verb != f->verb)
		agent_answer_add(text, "; this replaces the opposite filter");
	if (!denies(all.common))
		say_filter(a, text, "; for an exception, see",
			   all.partial[denies(f) ? DP_FILTER_ALLOW : DP_FILTER_DENY]);
	if (denies(f))
		say_filter(a, text, "; it is also denied by", denier(&rest));
	else if (!is_closed && !is_denied_anyway)
		agent_answer_add(
			text,
			"; other sources are admitted too, because only a service's own filters "
			"with closed=on make an allow list");
}

static void say_remaining(const struct agent *a, const struct effect *e,
			  char text[AGENT_ANSWER_MAX])
{
	const struct model_service *s = agent_service_find(a, e->service);

	if (denier(e)) {
		say_filter(a, text, "; the prefix is denied by", denier(e));
	} else if (s && s->policy.is_closed && !e->own) {
		agent_answer_add(text, "; the prefix is denied by closed=on");
	} else {
		say_filter(a, text, "; the prefix is allowed by", e->own);
		say_filter(a, text, "; this leaves a ban in force:", e->partial[DP_FILTER_DENY]);
		return;
	}
	if (!denies(e->common))
		say_filter(a, text, "; for an exception, see", e->partial[DP_FILTER_ALLOW]);
}

/* ---- changes */

const struct fact *agent_filter_find(const struct agent *a, const struct model_filter *m)
{
	for (const struct fact *f = a->view->facts; f; f = f->hh.next)
		if (agent_fact_is_filter(f) && is_in(&f->u->filter, m->service, &m->prefix) &&
		    !node_id_cmp(&f->u->filter.lease.node, &m->lease.node) &&
		    !strcmp(f->u->filter.lease.owner, m->lease.owner))
			return f;
	return NULL;
}

void agent_filter_add(struct agent *a, const struct model_filter *f, const struct agent_request *q)
{
	struct agent_changes c = {.agent = a, .request = q, .is_ban = f->lease.owner[0]};
	uint8_t kind = model_filter_is_lease(f) ? MODEL_KIND_LEASE : MODEL_KIND_FILTER;
	char text[AGENT_ANSWER_MAX] = "";
	struct model_filter m = *f;
	const char *old_edge = NULL;
	const struct fact *was;
	int err = 0;

	agent_pump(a);
	if (f->service[0] && !agent_service_find(a, f->service)) {
		agent_ops_refuse(q, -ENOENT, "there is no service %s; see edgectl service list",
				 f->service);
		return;
	}
	if (model_filter_is_lease(f) && q->is_if_needed) {
		agent_ops_refuse(q, -EINVAL, "--if-needed cannot be used with --for or --owner");
		return;
	}
	if (model_filter_is_lease(f)) {
		old_edge = edge_without_leases(a);
		err = agent_lease_begin(a, &m.lease);
	}
	if (err) {
		agent_ops_refuse(q, err, "cannot add the filter: %s", agent_record_error(err));
		return;
	}
	was = agent_filter_find(a, &m);
	if (model_filter_is_lease(f))
		m.lease.slot = was ? was->u->filter.lease.slot : agent_slot_choose(a, 0);
	if (was)
		m.lease.first_id = was->u->filter.lease.first_id ?: was->u->filter.lease.id;
	say_added(a, f, was, text);
	if (old_edge)
		agent_answer_add(
			text,
			"; the filter has no effect at an edge of an older release, such as %s",
			old_edge);
	agent_change_put(&c, &(struct model_declared){kind, .filter = m});
	agent_commit(&c, text);
}

static bool is_of_owner(const struct agent *a, const struct model_lease *l,
			const struct agent_filter_choice *c)
{
	char node[MODEL_NAME_MAX];

	if (!c->owner)
		return !l->owner[0];
	return !strcmp(l->owner, c->owner) &&
	       (c->node ? !strcmp(agent_node_name(a, &l->node, node), c->node)
			: !node_id_cmp(&l->node, &a->self));
}

static size_t choose(const struct agent *a, const struct agent_filter_choice *c, bool is_any_owner,
		     const struct fact **chosen)
{
	size_t count = 0;

	for (const struct fact *f = a->view->facts; f; f = f->hh.next) {
		if (!agent_fact_is_filter(f) || !is_in(&f->u->filter, c->service, c->prefix))
			continue;
		if (!is_any_owner && !is_of_owner(a, &f->u->filter.lease, c))
			continue;
		chosen[count++] = f;
	}
	return count;
}

static void remove_all(struct agent_changes *c, const struct fact **chosen, size_t count,
		       const char *text)
{
	if (!agent_may_lease(c->agent, &c->agent->self))
		agent_changes_fault(c, SIZE_MAX, -EPERM, "cannot remove the filters: %s",
				    agent_record_error(-EPERM));
	for (size_t i = 0; i < count; i++)
		agent_change(c, chosen[i]->blob->id.kind, chosen[i]->blob->id.key, NULL);
	agent_commit(c, text);
}

/* A service arrives together with its filters. */
static bool may_lack_filters(const struct agent *a, const char *service)
{
	return gossip_core_is_recalling(a->core) && !(service && agent_service_find(a, service));
}

void agent_filter_rm(struct agent *a, const struct agent_filter_choice *c,
		     const struct agent_request *q)
{
	char ip[IP_TEXT_MAX], text[AGENT_ANSWER_MAX] = "", who[WHOSE_MAX];
	const struct fact **chosen;
	struct effect e = {.service = c->service, .prefix = c->prefix};
	size_t count;

	agent_pump(a);
	chosen = calloc(HASH_COUNT(a->view->facts) + 1, sizeof(struct fact *));
	if (!chosen) {
		agent_ops_refuse(q, -ENOMEM, "out of memory");
		return;
	}
	count = choose(a, c, false, chosen);
	if (!count && !c->owner)
		count = choose(a, c, true, chosen);
	if (!count && c->owner)
		agent_answer_add(text, "nothing to change: owner %s has no such filter on node %s",
				 c->owner, c->node ? c->node : a->cfg.self.name);
	else if (!count)
		agent_answer_add(text, "there is no filter");
	else if (count == 1 && c->prefix)
		agent_answer_add(text, "removed the filter");
	else
		agent_answer_add(text, "removed %zu filter%s", count, count == 1 ? "" : "s");
	if (c->prefix) {
		if (count || !c->owner)
			agent_answer_add(text, " on %s for %s", ip_prefix_text(c->prefix, ip),
					 whose(c->service, who));
		effect_add_rest(a, &e, chosen, count);
		say_remaining(a, &e, text);
	}
	if (count)
		remove_all(&(struct agent_changes){.agent = a,
						   .request = q,
						   .is_ban = c->owner && !c->node},
			   chosen, count, text);
	else if (may_lack_filters(a, c->service))
		agent_ops_refuse(
			q, -EAGAIN,
			"this node has lost its database and has not received its filters from the "
			"other nodes yet; try again later");
	else
		agent_ops_refuse(q, c->owner ? 0 : agent_ops_absent(q), "%s", text);
	free(chosen);
}
