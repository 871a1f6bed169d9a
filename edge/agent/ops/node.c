/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Nodes that are gone for good: their records are voided by one shared record, and count again when it is taken back. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "edge/agent/ops/ops.h"
#include "edge/base/log.h"
#include "edge/model/removal.h"
#include "edge/route/majority.h"

/* By name, or by id, which is what is left where two had one name. Of those, a node in the expected state wins. */
static int find_member(const struct agent *a, const char *name, bool expects_removed,
		       struct gossip_member *ret_member, struct err *e)
{
	struct gossip_member m;
	char text[AGENT_ID_TEXT];
	size_t found = 0;

	for (size_t i = 0; i < gossip_core_member_count(a->core); i++) {
		gossip_core_member_at(a->core, i, &m);
		agent_id_text(&m.id, text);
		if (strcmp(text, name) != 0 && strcmp(m.name, name) != 0)
			continue;
		if (found && ret_member->is_removed != m.is_removed) {
			if (m.is_removed != expects_removed)
				continue;
			found = 0;
		}
		*ret_member = m;
		found++;
	}
	if (found > 1)
		return err_set(e, -EINVAL,
			       "node %s: %zu nodes have this name; use the id from edgectl --json "
			       "node list",
			       name, found);
	if (!found && agent_regions_find(a, name, &m)) {
		if (!m.is_removed && m.state == GOSSIP_HEADLESS)
			return err_set(e, -EBUSY,
				       "node %s may still be running: gossip has lost region %s, "
				       "but pings may still reach it; wait until edgectl node list "
				       "shows the node as dead",
				       name, m.region);
		/* Where nobody is left, nobody there can be asked. */
		if (!m.is_removed && m.state != GOSSIP_DEAD)
			return err_set(e, -EXDEV,
				       "node %s is in region %s, of which this node has only a "
				       "summary; run the command in that region",
				       name, m.region);
		*ret_member = m;
		found = 1;
	}
	return found ? 0 : err_set(e, -ENOENT, "there is no node %s; see edgectl node list", name);
}

static int may_go(const struct gossip_member *m, struct err *e)
{
	switch (m->state) {
	case GOSSIP_ALIVE:
	case GOSSIP_HEADLESS:
	case GOSSIP_SUSPECT:
		return err_set(
			e, -EBUSY,
			"node %s is still running: stop its edged first, or drain it instead",
			m->name);
	case GOSSIP_DEAD:
	case GOSSIP_LEFT:
		break;
	}
	return 0;
}

int agent_find_removable(const struct agent *a, const char *name, struct gossip_member *m,
			 struct err *e)
{
	int err = find_member(a, name, false, m, e);

	if (err)
		return err;
	if (m->is_self)
		return err_set(e, -EPERM,
			       "node %s cannot remove itself: run the command on another node",
			       m->name);
	return m->is_removed ? 0 : may_go(m, e);
}

/* Orders go by names: the next machine of that name has nothing to do with them. */
static void forget_orders(struct agent_changes *c, const struct gossip_member *gone)
{
	const struct agent *a = c->agent;
	char node[MODEL_NAME_MAX + 8], backend[MODEL_NAME_MAX + 12];
	struct gossip_member m;

	for (size_t i = 0; i < gossip_core_member_count(a->core); i++) {
		gossip_core_member_at(a->core, i, &m);
		if (!strcmp(m.name, gone->name) && node_id_cmp(&m.id, &gone->id) != 0 &&
		    !m.is_removed)
			return; /* they are that one's as well */
	}
	snprintf(node, sizeof(node), "node/%s", gone->name);
	snprintf(backend, sizeof(backend), "backend/%s/", gone->name);
	for (const struct fact *f = a->view->facts; f; f = f->hh.next)
		if ((f->blob->id.kind == MODEL_KIND_OVERRIDE ||
		     f->blob->id.kind == MODEL_KIND_WEIGHT) &&
		    (!strcmp(f->blob->id.key, node) ||
		     !strncmp(f->blob->id.key, backend, strlen(backend))))
			agent_change(c, f->blob->id.kind, f->blob->id.key, NULL)->if_failed =
				"its drains could not be cleared";
}

void agent_node_rm(struct agent *a, const char *name, const struct agent_order *order,
		   const struct agent_request *q)
{
	char key[AGENT_ID_TEXT], text[AGENT_TEXT_MAX];
	uint8_t buf[RECORD_VALUE_MAX];
	struct agent_changes c = {.agent = a, .request = q};
	struct agent_change_one *one;
	struct model_removal removal;
	struct gossip_member m;
	struct err e = {0};
	int len;

	agent_ops_refresh(a);
	if (agent_find_removable(a, name, &m, &e)) {
		agent_ops_refuse(q, e.code, "%s", e.text);
		return;
	}
	if (m.is_removed) {
		agent_ops_refuse(q, 0, "node %s: nothing to change", m.name);
		return;
	}
	agent_id_text(&m.id, key);
	snprintf(text, sizeof(text), "node %s removed; all nodes now ignore it and its backends",
		 m.name);
	removal = agent_peers_removal(a, &m.id);
	len = model_removal_encode(&removal, order->author, order->reason, buf, sizeof(buf));
	if (len < 0)
		agent_changes_fault(&c, SIZE_MAX, len, "the reason is too long");
	one = agent_change(&c, RECORD_KIND_REMOVAL, key,
			   &(struct model_declared){.kind = RECORD_KIND_REMOVAL});
	one->original = (struct model_bytes){buf, (size_t)len};
	one->name = m.name;
	forget_orders(&c, &m);
	agent_commit(&c, text);
}

void agent_node_restore(struct agent *a, const char *name, const struct agent_request *q)
{
	char key[AGENT_ID_TEXT], text[AGENT_TEXT_MAX];
	struct gossip_member m;
	struct err e = {0};
	struct agent_changes c = {.agent = a, .request = q};

	agent_ops_refresh(a);
	if (find_member(a, name, true, &m, &e)) {
		agent_ops_refuse(q, e.code, "%s", e.text);
		return;
	}
	if (!m.is_removed) {
		agent_ops_refuse(q, 0, "node %s: nothing to change", m.name);
		return;
	}
	agent_id_text(&m.id, key);
	snprintf(text, sizeof(text), "node %s restored; its backends return when it reconnects",
		 m.name);
	agent_change(&c, RECORD_KIND_REMOVAL, key, NULL)->name = m.name;
	agent_commit(&c, text);
}

/* ---- taking another node's place */

static void on_inherited(int status, const char *text, void *arg)
{
	(void)arg;
	if (status)
		agent_log("warn", "backend_not_inherited", "why=\"%s\"", text);
}

/* A backend on the old machine's primary or mesh address moves to this machine's. */
static struct model_backend inherit(const struct agent *a, const struct model_node *old,
				    struct model_backend b)
{
	if (!agent_host_has(a, &b.addr) && ip_is_among(&b.addr, old->primary, MODEL_PRIMARIES_MAX))
		b.addr = agent_primary_like(a, &b.addr);
	if (ip_equal(&b.addr, &old->mesh_addr))
		b.addr = a->cfg.self.mesh_addr;
	if (!strncmp(b.watch, "pid:", 4))
		memset(b.watch, 0, sizeof(b.watch));
	b.is_from_file = false;
	b.container_id = b.container_start_ticks = 0;
	return b;
}

/* *ret_old is NULL if no other node has this node's name. */
static int find_predecessor(const struct agent *a, const struct route_node **ret_old, struct err *e)
{
	struct gossip_member m;

	*ret_old = NULL;
	for (size_t i = 0; i < gossip_core_member_count(a->core); i++) {
		gossip_core_member_at(a->core, i, &m);
		bool is_old = !m.is_self && !m.is_removed && !strcmp(m.name, a->cfg.self.name);

		if (m.is_behind && (is_old || m.state == GOSSIP_ALIVE))
			return err_set(e, -EAGAIN, "the records of node %s have not arrived",
				       m.name);
		if (is_old && may_go(&m, e))
			return e->code;
		if (is_old)
			*ret_old = agent_world_node(a->world, &m.id);
	}
	return 0;
}

void agent_node_replace(struct agent *a, bool is_forced, const struct agent_request *q)
{
	const struct agent_order order = {.author = "mesh join", .reason = "replaced"};
	const struct route_node *old;
	struct model_backend *list;
	char id[AGENT_ID_TEXT];
	struct err e = {0};
	size_t count = 0;

	agent_ops_refresh(a);
	const struct route_view *v = &a->world->view;

	if (find_predecessor(a, &old, &e) || !old ||
	    (!is_forced &&
	     route_may_remove(v, (struct route_removal){old->id, .is_by_successor = true}, &e))) {
		agent_ops_refuse(q, e.code, "%s", e.code ? e.text : "nothing to change");
		return;
	}
	list = calloc(v->backend_count + 1, sizeof(*list));
	if (!list) {
		agent_ops_refuse(q, -ENOMEM, "out of memory");
		return;
	}
	/* Labelled containers declare their backends again. */
	for (const struct route_backend *b = v->backend; b < v->backend + v->backend_count; b++)
		if (&v->node[b->node_idx] == old && !route_backend_model(b).container.name[0])
			list[count++] = inherit(a, &old->node, route_backend_model(b));
	/* The removal comes first, because it frees the QUIC ids. */
	agent_id_text(&old->id, id);
	agent_node_rm(a, id, &order, q);
	for (size_t i = 0; i < count; i++)
		if (list[i].proxy[0])
			agent_log("warn", "backend_not_inherited",
				  "why=\"root must add the proxy %s of service %s again\"",
				  list[i].proxy, list[i].service);
		else
			agent_backend_add(
				a, &list[i],
				&(struct agent_request){.cb = on_inherited, .is_automatic = true});
	free(list);
}
