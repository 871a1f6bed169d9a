/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Ties a backend to the first container that is seen at its address, so that a later container there gets none of its traffic.
 * The container's id is kept in the backend's record. bpf/worker/dp_container.h enforces the tie while edged is stopped. */
#include <errno.h>

#include "edge/agent/backends/backends.h"
#include "edge/base/log.h"

/* ---- which container has the address */

static void note_change(struct agent *a, bool has_changed)
{
	a->backends->ties.is_map_due |= has_changed;
	a->backends->ways.is_look_due |= has_changed;
}

void agent_ties_read(struct agent *a, enum containers_depth depth)
{
	if (a->backends->ties.is_needed)
		note_change(a, containers_read(a->backends->ties.containers, depth));
}

/* Reads to this depth once per turn of the loop, however many backends are added in it. */
static void read_once(struct agent *a, enum containers_depth depth)
{
	uint64_t *read_ms = &a->backends->ties.read_ms[depth];

	if (*read_ms != uv_now(a->uv))
		agent_ties_read(a, depth);
	*read_ms = uv_now(a->uv);
}

static struct container find(const struct agent *a, const struct model_backend *b, uint32_t ifindex)
{
	return containers_find(a->backends->ties.containers, &b->addr, ifindex, b->container_id);
}

/* A backend that has just been added or found its bridge must not be judged by what was read before its container started. */
static struct container find_afresh(struct agent *a, const struct model_backend *b,
				    uint32_t ifindex)
{
	struct container found;

	a->backends->ties.is_needed = true;
	read_once(a, CONTAINERS_LINKS);
	found = find(a, b, ifindex);
	if (found.id && !found.has_exited)
		return found;
	read_once(a, CONTAINERS_ALL);
	return find(a, b, ifindex);
}

/* A backend that watches a container's process by id is that container, whichever one has the address. */
static enum containers_place place_of_watch(const struct agent *a, const struct model_backend *b,
					    const struct container *found)
{
	const struct containers *all = a->backends->ties.containers;
	long pid = watch_pid(b->watch);

	return pid && !b->is_any_container
		       ? containers_place_of(all, (pid_t)pid, found->veth_ifindex)
		       : CONTAINERS_OUTSIDE;
}

static int refuse_watch(const struct model_backend *b, struct err *e)
{
	char text[IP_TEXT_MAX];

	return err_set(e, -EHOSTUNREACH,
		       "%s does not lead to the container of process %ld; restart it if it is a "
		       "sidecar, or check the address and that no two container networks overlap",
		       ip_text(&b->addr, text), watch_pid(b->watch));
}

int agent_tie_admit(struct agent *a, const struct model_backend *b, uint32_t ifindex, struct err *e)
{
	struct container found = find_afresh(a, b, ifindex);
	char text[IP_TEXT_MAX], device[IF_NAMESIZE];

	if (place_of_watch(a, b, &found) == CONTAINERS_ELSEWHERE)
		return refuse_watch(b, e);
	if (!found.id || found.has_exited ||
	    containers_reach_host(a->backends->ties.containers, found.veth_ifindex,
				  ip_is_v4(&b->addr), device))
		return 0;
	ip_text(&b->addr, text);
	if (!device[0])
		return err_set(
			e, -EHOSTUNREACH,
			"%s: its container has no route to clients; connect the container to "
			"a bridge network that is not internal",
			text);
	return err_set(e, -EHOSTUNREACH,
		       "%s: its container's default route uses %s, which bypasses this host, as a "
		       "macvlan network does; route the container through a bridge network",
		       text, device);
}

/* ---- the tie */

void agent_guest_set(struct own_backend *o, struct guest_state state)
{
	o->guest = state;
	o->guest_set_ms = uv_now(o->agent->uv);
}

static void tie(struct own_backend *o)
{
	/* If its watched process has exited, the container that was declared is not this one. */
	if (o->model.is_any_container || o->model.container_id || !o->container.id ||
	    o->container.has_exited || watch_pid_has_exited(o->model.watch))
		return;
	o->model.container_id = o->container.id;
	o->model.container_start_ticks = o->container.start_ticks;
	o->agent->backends->ties.is_save_due = true;
	agent_log("info", "backend_tied", "backend=%s container=" CONTAINER_ID_FORMAT, o->key,
		  o->container.id);
}

int agent_tie_check(struct own_backend *o, const struct deliver_way *way, struct err *e)
{
	const struct container was = o->container, *now = &o->container;
	bool has_new_owner;
	char text[IP_TEXT_MAX];

	if (!way->ifindex)
		o->container = (struct container){0};
	else if (way->ifindex != o->way.ifindex)
		o->container = find_afresh(o->agent, &o->model, way->ifindex);
	else
		o->container = find(o->agent, &o->model, way->ifindex);
	/* A namespace that lists the address is present, whatever was known of its predecessor. Its port is kept because a link leaves
	 * the kernel's list before its deletion is reported. */
	if (now->is_up && (!was.is_up || now->veth_ifindex != was.veth_ifindex))
		agent_guest_set(o, (struct guest_state){.port_ifindex = now->veth_ifindex});
	/* A sidecar stays in the old network namespace when the network's owner restarts. */
	has_new_owner = o->model.container.engine && now->id == o->model.container_id &&
			now->start_ticks != o->model.container_start_ticks;
	if ((!o->model.container_id || has_new_owner) && !o->is_watch_outside && way->ifindex) {
		enum containers_place place = place_of_watch(o->agent, &o->model, now);

		if (place == CONTAINERS_ELSEWHERE)
			return refuse_watch(&o->model, e);
		o->is_watch_outside = place == CONTAINERS_OUTSIDE;
	}
	tie(o);
	if (!o->model.container_id || o->model.container_id == now->id)
		return 0;
	ip_text(&o->model.addr, text);
	if (!now->id)
		return err_set(e, -EHOSTUNREACH,
			       "its container " CONTAINER_ID_FORMAT " is not running at %s",
			       o->model.container_id, text);
	return err_set(e, -EHOSTUNREACH,
		       "%s now belongs to container " CONTAINER_ID_FORMAT
		       ", not to " CONTAINER_ID_FORMAT
		       "; to use the new container, remove the backend and add it again",
		       text, now->id, o->model.container_id);
}

void agent_ties_tick(struct agent *a)
{
	struct agent_ties *t = &a->backends->ties;
	struct own_backend *o;

	agent_ties_read(a, CONTAINERS_DUE);
	if (!t->is_save_due)
		return;
	t->is_save_due = false;
	TAILQ_FOREACH(o, &a->backends->own, link)
	{
		const struct fact *f = agent_fact_get(a, &a->self, MODEL_KIND_BACKEND, o->key);

		if (f && agent_fact_backend(f).container_id != o->model.container_id &&
		    agent_own_save(o))
			t->is_save_due = true;
	}
	agent_pump(a);
}

/* ---- dp_multihomed */

struct multihomed {
	const struct mapset *have;
	struct mapset *want;
};

/* A container keeps its number when only one address is left, because the keys of its flows contain that number. */
static int want_address(const struct ip_addr *addr, uint32_t number, bool has_several, void *arg)
{
	const struct multihomed *m = arg;

	if (!has_several && !mapset_has(m->have, addr->b, number))
		return 0;
	return mapset_add(m->want, addr->b, number);
}

static int write_multihomed(struct agent_ties *t, struct mapw *mapw, struct err *e)
{
	struct mapset have = {0}, want = {.key_bytes = sizeof(struct dp_addr_key)};
	struct mapset_ops ops = mapw_set_ops(mapw, MAPW_MULTIHOMED);
	uint32_t room;
	int err = mapw_set_read(mapw, MAPW_MULTIHOMED, &have, &room, e);

	mapset_sort(&have);
	if (!err && containers_each_address(t->containers, want_address,
					    &(struct multihomed){&have, &want}))
		err = err_set(e, -ENOMEM, "out of memory");
	mapset_sort(&want);
	if (!err)
		err = mapset_apply(&have, &want, room, &ops, e);
	mapset_clear(&have);
	mapset_clear(&want);
	return err;
}

void agent_ties_write(struct agent *a, bool is_whole)
{
	struct agent_ties *t = &a->backends->ties;
	struct err e = {0};
	int err;

	if (!is_whole && !t->is_map_due)
		return;
	err = write_multihomed(t, a->backends->mapw, &e);
	if (err && err != t->map_err)
		agent_log("error", "container_addresses_not_written", "error=\"%s\"", e.text);
	t->map_err = err;
	t->is_map_due = err != 0;
}
