/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Tells the BPF programs which units and guests send from a VIP, and through which edge. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "edge/agent/maps/maps.h"
#include "edge/base/array.h"
#include "edge/base/log.h"
#include "edge/health/own_sockets.h"
#include "edge/maps/senders.h"

#define UNITS_FILE "outbound"
#define EXHAUSTED_MS 60000 /* the problem stays for so long after the last refused flow */

_Static_assert(SENDER_DIR_MAX >= UNIT_DIR_MAX, "any cgroup's folder fits");
_Static_assert(DP_BLOCK_PORTS == MODEL_BLOCK_PORTS, "the programs search a whole block");

struct senders {
	struct sender *at;
	size_t count, room;
	bool is_short;
};

/* A backend that can send ranks before the sender's other backends. */
static void add(struct senders *all, struct sender s)
{
	for (size_t i = 0; i < all->count; i++) {
		struct dp_sender other = all->at[i].value;

		if (memcmp(&all->at[i].key, &s.key, sizeof(s.key)) != 0)
			continue;
		if (!other.edge_idx && !s.value.is_refused) {
			all->at[i].value = s.value;
			s.value = other;
		}
		if (++s.key.rank == DP_SENDER_RANKS)
			return;
	}
	if (ARRAY_GROW(&all->at, all->count, &all->room))
		all->at[all->count++] = s;
	else
		all->is_short = true;
}

/* A container with the host's network sends like any control group of the host. */
static void add_host_container(struct senders *all, struct sender s, long pid)
{
	char watch[sizeof("cgroup:") + UNIT_DIR_MAX] = "cgroup:";

	s.value.is_kept = true;
	if (container_cgroup(pid, watch + strlen(watch)) &&
	    watch_group_find(watch, s.key.name, sizeof(s.key.name), s.cgroup_dir))
		add(all, s);
}

/* Returns a process of the backend's container, or 0. */
static long find_container(const struct own_backend *o, char ret_dir[UNIT_DIR_MAX])
{
	const struct model_backend *b = &o->model;
	long pid = watch_pid(b->watch);

	if (b->container.engine && container_cgroup(pid, ret_dir))
		return pid;
	if (!o->container.id || (b->container_id && b->container_id != o->container.id))
		return 0;
	pid = containers_pid(o->agent->backends->ties.containers, o->container.veth_ifindex);
	return container_cgroup(pid, ret_dir) ? pid : 0;
}

static void add_backend(struct senders *all, const struct own_backend *o, bool is_v6)
{
	const struct model_backend *b = &o->model;
	struct agent *a = o->agent;
	struct route_exit x = agent_outbound_exit(a, b, is_v6 ? 6 : 4);
	uint64_t id = b->container_id ? b->container_id : o->container.id;
	struct sender s = {
		.key = {.is_v6 = is_v6, .is_guest = o->way.ifindex || id},
		.value = {.edge_idx = x.edge ? plan_node_idx(a->maps->plan, &x.edge->id) : 0,
			  .slot = DP_TOKEN_SLOT(b->token),
			  .block_lo = b->block.lo,
			  .is_refused = x.fault == ROUTE_EXIT_NO_FAMILY,
			  .is_alone = x.is_alone}};

	memcpy(s.value.vip, x.vip.b, sizeof(s.value.vip));
	if (!s.key.is_guest &&
	    watch_group_find(b->watch, s.key.name, sizeof(s.key.name), s.cgroup_dir)) {
		add(all, s);
		return;
	}
	if (!s.key.is_guest && b->container.engine) {
		add_host_container(all, s, watch_pid(b->watch));
		return;
	}
	s.key.is_guest = true;
	if (id == o->container.id && is_v6 != ip_is_v4(&b->addr)) {
		struct sender by_address = s;

		memcpy(by_address.key.addr, b->addr.b, sizeof(b->addr.b));
		add(all, by_address);
	}
	if (!id)
		return;
	/* A sidecar is tied to the owner of its network. With cgroup v1, only the address counts. */
	if (find_container(o, s.cgroup_dir) && b->container.engine)
		id = container_id_in(s.cgroup_dir);
	snprintf(s.key.name, sizeof(s.key.name), CONTAINER_ID_FORMAT, id);
	s.value.is_kept = b->container.engine != 0;
	add(all, s);
}

/* packaging/edge-generator delays these units at boot. It runs before /var is mounted, so the list is not in state_dir. */
static int store_units(const char *dir, const struct senders *all)
{
	char *list = malloc(all->count * sizeof(all->at->key.name) + 1);
	uint8_t *old = NULL;
	ssize_t old_len;
	size_t len = 0;
	int err = 0;

	if (!list)
		return -ENOMEM;
	for (size_t i = 0; i < all->count; i++) {
		const struct dp_sender_key *key = &all->at[i].key;

		if (!key->is_guest && !key->is_v6 && !key->rank && !all->at[i].value.is_kept)
			len += (size_t)snprintf(list + len, sizeof(key->name) + 1, "%s\n",
						key->name);
	}
	old_len = agent_file_read(dir, UNITS_FILE, len, &old);
	if (old_len == -ENOENT)
		old_len = 0;
	if (old_len != (ssize_t)len || (len && memcmp(old, list, len) != 0))
		err = agent_file_replace(dir, UNITS_FILE, (const void *)list, len);
	free(old);
	free(list);
	return err;
}

static int write_senders(struct agent *a, struct senders *all)
{
	if (all->count && agent_is_invalid(a, AGENT_LANS)) {
		int err = senders_write_lans(&a->maps->fds);

		if (err)
			return err;
		agent_validate(a, AGENT_LANS);
	}
	return senders_write(&a->maps->fds, all->at, all->count);
}

void agent_outbound_write(struct agent *a)
{
	struct maps_state *m = a->maps;
	struct senders all = {0};
	struct own_backend *o;
	int rc;

	if (!m->plan || (m->has_no_senders && !a->world->has_outbound))
		return;
	TAILQ_FOREACH(o, &a->backends->own, link)
	for (int is_v6 = 0; is_v6 < 2 && o->model.is_outbound; is_v6++)
		add_backend(&all, o, is_v6);
	rc = all.is_short ? -ENOMEM : write_senders(a, &all);
	mapw_set_flag(m->mapw, DP_CTL_OUTBOUND, rc != 0);
	m->senders_err = rc < 0 ? rc : 0;
	m->has_no_senders = !all.count && rc >= 0;
	for (size_t i = 0; i < all.count; i++)
		if (all.at[i].was_exhausted)
			agent_own_at(a, all.at[i].value.slot)->exhausted_until_ms =
				agent_now_ms(a) + EXHAUSTED_MS;
	rc = a->cfg.backup_dir && !all.is_short ? store_units(a->cfg.backup_dir, &all) : 0;
	if (rc && rc != m->units_err)
		agent_log("warn", "outbound_units_not_stored", "error=\"%s\"", strerror(-rc));
	m->units_err = rc;
	free(all.at);
}

static void add_container_problems(const struct own_backend *o, const struct problem_subject *s,
				   struct problem_list *l)
{
	char dir[UNIT_DIR_MAX];
	long pid = find_container(o, dir);
	uint64_t since_ms, tick_ms = 1000 / (uint64_t)sysconf(_SC_CLK_TCK);

	if (!pid)
		return;
	if (!senders_find_guard(&o->agent->maps->fds, dir, &since_ms))
		problem_add(l, PROBLEM_OUTBOUND_MAY_LEAK, s,
			    "backend %s may send from this machine's address when it starts: "
			    "create its container with --cgroup-parent outbound.slice",
			    o->key);
	else if (watch_process_start(pid) < since_ms / tick_ms)
		problem_add(l, PROBLEM_OUTBOUND_MAY_LEAK, s,
			    "backend %s may have sent from this machine's address: start "
			    "outbound.slice before its container",
			    o->key);
}

void agent_outbound_problems(const struct own_backend *o, struct problem_list *l)
{
	struct problem_subject s = {.service = o->model.service, .item = o->key};
	char name[UNIT_DIR_MAX], dir[UNIT_DIR_MAX] = "";
	bool has_maps = o->agent->maps->mapw;

	if (!o->model.is_outbound)
		return;
	/* A unit that has stopped makes its backend fail, but a misspelt one does not. */
	if (!o->way.ifindex && o->health.state != MODEL_HEALTH_FAILING &&
	    watch_group_find(o->model.watch, name, sizeof(name), dir) && access(dir, F_OK))
		problem_add(l, PROBLEM_OUTBOUND_MAY_LEAK, &s,
			    "backend %s may send from this machine's address: %s is not running",
			    o->key, name);
	else if (dir[0] && !o->agent->cfg.backup_dir && !strncmp(o->model.watch, "unit:", 5) &&
		 has_maps && !senders_find_guard(&o->agent->maps->fds, dir, &(uint64_t){0}))
		problem_add(l, PROBLEM_OUTBOUND_MAY_LEAK, &s,
			    "backend %s may send from this machine's address at boot: give its "
			    "unit Slice=outbound.slice",
			    o->key);
	if (has_maps)
		add_container_problems(o, &s, l);
	if (o->agent->maps->senders_err)
		problem_add(l, PROBLEM_OUTBOUND_MAY_LEAK, &s,
			    "backend %s may send from this machine's address: dp_sender: %s",
			    o->key, strerror(-o->agent->maps->senders_err));
	if (agent_now_ms(o->agent) < o->exhausted_until_ms)
		problem_add(l, PROBLEM_OUTBOUND_PORTS_EXHAUSTED, &s,
			    "backend %s has used all its outbound ports for one destination",
			    o->key);
}
