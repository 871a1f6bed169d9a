/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Where this node's backends are: on the host or behind a bridge. The kernel is asked again when routes or links change,
 * also for the machine's own addresses. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "edge/agent/backends/backends.h"
#include "edge/base/log.h"
#include "edge/os/netlink.h"

#define LOOK_MS 100 /* between two looks at all ways, however often routes change */
/* Looks take at most a tenth of the CPU time. A look can also wait long for a lock in the kernel, which must not delay the next. */
#define LOOK_SHARE 10

/* Sockets outlive an address or a route of the host, which may return with the next DHCP lease or reload. So their connections
 * wait for reset_after, which does not run while this node is cut off. */
static void keep_connections(struct own_backend *o)
{
	struct agent *a = o->agent;
	const union fact_value *v = agent_fact_find(a, NULL, MODEL_KIND_SERVICE, o->model.service);
	uint32_t after_s = v ? v->service.policy.reset_after_s : 0;

	if (o->has_way || a->view->contact == ROUTE_ALONE) {
		o->kept_until_ms =
			agent_now_ms(a) + 1000ull * (after_s ? after_s : MODEL_RESET_AFTER_S);
	} else if (agent_now_ms(a) >= o->kept_until_ms) {
		o->kept_until_ms = 0;
		agent_invalidate(a, AGENT_ROUTES, AGENT_SOON);
	}
}

/* `why` is NULL if the way works. The way to a guest that is gone is kept, so that guests.c sees it return. */
static void set_way(struct own_backend *o, const struct deliver_way *way, const char *why)
{
	bool may_return = o->is_route_lost && !o->guest.gone && !o->container.has_exited;

	agent_own_unwritten(o);
	if (why && (o->has_way || o->absence != FAULT_NO_WAY))
		agent_log("warn", "backend_unreachable", "backend=%s why=\"%s\"", o->key, why);
	free(o->way_text);
	o->way_text = why ? strdup(why) : NULL;
	if (why && may_return && (o->has_way || o->kept_until_ms))
		keep_connections(o);
	else
		o->kept_until_ms = 0;
	o->has_way = !why;
	if (o->has_way || way->ifindex)
		o->way = *way;
}

static bool has_left_bridge(const struct own_backend *o)
{
	struct nl_route route;

	return o->way.ifindex && (nl_route_lookup(&o->model.addr, 0, &route) ||
				  (uint32_t)route.oif != o->way.ifindex);
}

/* is_route_known: o->way is still the kernel's route. */
static void find_way(struct own_backend *o, bool is_route_known)
{
	const struct agent *a = o->agent;
	struct deliver_way way = is_route_known ? o->way : (struct deliver_way){0};
	struct err e = {0};
	char text[IP_TEXT_MAX];
	int err = 0;

	if (!is_route_known)
		err = deliver_find_cached(&o->model.addr, a->cfg.bridge, a->cfg.bridge_count,
					  &a->backends->ways.bridges, &way, &e);
	o->is_route_lost = err;
	if (err == -EHOSTUNREACH && has_left_bridge(o))
		err_set(&e, err,
			"the route to %s through %s is lost; check that this device is up and has "
			"its address and routes",
			ip_text(&o->model.addr, text), o->way.ifname);
	if (!err && (!way.ifindex || (o->way.ifindex && way.ifindex != o->way.ifindex)))
		o->guest = (struct guest_state){0};
	if (!err)
		err = agent_tie_check(o, &way, &e);
	if (!err && o->guest.gone)
		err = err_set(&e, -EHOSTUNREACH, "%s is gone from %s: %s",
			      ip_text(&o->model.addr, text), way.ifname,
			      guest_fault_text(o->guest.gone));
	if (err || !o->model.proxy[0] || !o->proxy_error) {
		set_way(o, &way, err ? e.text : NULL);
		return;
	}
	/* The route is there, so the connections are not kept: another program may have the port. */
	if (o->proxy_error == -ENOTCONN)
		err_set(&e, 0, "edgeproxy is not running; see systemctl status edgeproxy.socket");
	else
		err_set(&e, 0, "edgeproxy cannot open its ports: %s", strerror(-o->proxy_error));
	set_way(o, &way, e.text);
}

void agent_way_find(struct own_backend *o)
{
	find_way(o, false);
}

/* Thousands may share an address; seen: who was asked for in this look. */
static void find_once(struct own_backend *o, struct own_backend **seen)
{
	struct own_backend *same;

	HASH_FIND(by_addr, *seen, &o->model.addr, sizeof(o->model.addr), same);
	if (same && (same->has_way || same->way_text) && !same->proxy_error && !o->proxy_error &&
	    same->model.container_id == o->model.container_id &&
	    !strcmp(same->model.watch, o->model.watch) &&
	    same->model.is_any_container == o->model.is_any_container) {
		o->guest = same->guest;
		o->guest_set_ms = same->guest_set_ms;
		o->container = same->container;
		o->is_route_lost = same->is_route_lost;
		set_way(o, &same->way, same->way_text);
		return;
	}
	find_way(o, o->has_way && o->way.ifindex && !o->agent->backends->ways.bridges.is_stale);
	if (!same)
		HASH_ADD(by_addr, *seen, model.addr, sizeof(o->model.addr), o);
}

void agent_ways_find(struct agent *a, bool is_whole)
{
	struct own_backend *o, *seen = NULL;

	for (o = TAILQ_FIRST(is_whole ? &a->backends->own : &a->backends->own_awake); o;
	     o = is_whole ? TAILQ_NEXT(o, link) : TAILQ_NEXT(o, awake)) {
		uint32_t was = o->way.ifindex;
		struct container old = o->container;
		bool had = o->has_way;

		if (had && !is_whole)
			continue;
		find_once(o, &seen);
		if (is_whole || o->has_way)
			agent_invalidate(a, AGENT_ROUTES, AGENT_SOON);
		if (had != o->has_way || old.veth_ifindex != o->container.veth_ifindex ||
		    old.has_exited != o->container.has_exited)
			agent_health_update(o, uv_hrtime());
		else if (o->check && had && o->way.ifindex != was)
			check_kick(o->check);
	}
	HASH_CLEAR(by_addr, seen);
}

/* Judges the backends behind this device at once. A look at all ways may have to wait. */
static void judge_behind(struct agent *a, uint32_t ifindex, bool is_deleted)
{
	struct own_backend *o;

	TAILQ_FOREACH(o, &a->backends->own, link)
	{
		uint32_t veth = o->container.veth_ifindex;

		if (!o->way.ifindex || ifindex != (veth ? veth : o->guest.port_ifindex))
			continue;
		if (is_deleted)
			agent_guest_set(o, (struct guest_state){.gone = GUEST_NO_LINK,
								.port_ifindex = ifindex});
		agent_way_find(o);
		agent_health_update(o, uv_hrtime());
		agent_invalidate(a, AGENT_ROUTES, AGENT_NOW);
	}
}

static void on_exit_of(uint32_t veth_ifindex, void *arg)
{
	judge_behind(arg, veth_ifindex, false);
}

static void on_link_deleted(uint32_t ifindex, void *arg)
{
	struct agent *a = arg;

	containers_link_deleted(a->backends->ties.containers, ifindex);
	judge_behind(a, ifindex, true);
}

static void on_watch(uv_poll_t *p, int status, int events)
{
	struct agent *a = p->data;
	bool is_changed = deliver_watch_drain(a->backends->ways.watch_fd,
					      &a->backends->ways.bridges, on_link_deleted, a);

	(void)events;
	if (status < 0) /* events were lost; libuv takes that for a bad socket, and stops */
		(void)uv_poll_start(p, UV_READABLE, on_watch);
	a->backends->ways.is_look_due |= is_changed || status < 0;
	a->backends->ways.bridges.is_stale |= status < 0;
	agent_invalidate(a, AGENT_LANS, AGENT_LAZY);
	agent_ways_look(a);
}

void agent_ways_look(struct agent *a)
{
	struct agent_ways *b = &a->backends->ways;
	uint64_t began_ms = agent_thread_cpu_ms(), rest_ms;

	if (!b->is_look_due || uv_now(a->uv) < b->next_ms)
		return;
	if (b->bridges.is_stale)
		b->bridges.count = 0;
	agent_ties_read(a, CONTAINERS_LINKS);
	b->is_look_due = agent_host_read(a) != 0;
	agent_ways_find(a, true);
	b->bridges.is_stale = false;
	rest_ms = LOOK_SHARE * (agent_thread_cpu_ms() - began_ms);
	b->next_ms = uv_now(a->uv) + (rest_ms > LOOK_MS ? rest_ms : LOOK_MS);
}

static void on_watch_closed(uv_handle_t *h)
{
	struct agent *a = h->data;

	close(a->backends->ways.watch_fd);
	agent_handle_closed(a);
}

int agent_ways_watch(struct agent *a)
{
	struct agent_ways *b = &a->backends->ways;
	int err;

	a->backends->ties.containers = containers_new(a->uv, on_exit_of, a);
	if (!a->backends->ties.containers)
		return -ENOMEM;
	b->watch_fd = deliver_watch_open();
	if (b->watch_fd < 0)
		return b->watch_fd;
	err = uv_poll_init(a->uv, &b->watch, b->watch_fd);
	if (err) {
		close(b->watch_fd);
		b->watch_fd = -1;
		return err;
	}
	b->watch.data = a;
	b->is_watching = true;
	a->open_handles++;
	b->is_look_due = agent_host_read(a) != 0; /* after the watch is open: no change is missed */
	return uv_poll_start(&b->watch, UV_READABLE, on_watch);
}

void agent_ways_close(struct agent *a)
{
	containers_free(a->backends->ties.containers);
	a->backends->ties.containers = NULL;
	if (a->backends->ways.is_watching)
		uv_close((uv_handle_t *)&a->backends->ways.watch, on_watch_closed);
}
