/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Reads the sockets and counters of the pods behind a UDP node port.
 *
 * A pod that never replies leaves no trace on its node, so nothing else shows whether it gets and reads its datagrams.
 */
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>

#include "edge/agent/backends/ports.h"

/* kube-proxy may use other pods while edgekube is away, so an older list is not trusted. */
#define LIST_AGE_MAX_MS (3ul * NODE_PORTS_REPORT_MS)

struct own_pods {
	struct container_pods list;
	uint64_t listed_ms;
	uint32_t veth_ifindex[CONTAINER_PODS_MAX]; /* 0 = not found yet */
};

/* The counters of other pods cannot be compared with earlier readings. */
static void forget_counters(struct own_backend *o)
{
	for (struct own_port *p = o->port; p < o->port + o->port_count; p++) {
		if (!p->sees_pods)
			continue;
		free(p->exam);
		p->exam = NULL;
		p->counters = (struct port_counters){0};
	}
}

void agent_pods_set(struct own_backend *o, const struct container_pods *list)
{
	if (!o->pods && list->count)
		o->pods = calloc(1, sizeof(*o->pods)); /* the next report tries again */
	if (!o->pods)
		return;
	if (memcmp(&o->pods->list, list, sizeof(*list)) != 0) {
		*o->pods = (struct own_pods){.list = *list};
		forget_counters(o);
	}
	o->pods->listed_ms = agent_now_ms(o->agent);
	o->agent->backends->ties.is_needed = true;
}

/* A pod is remembered by its link, so that it stays visible if it loses its address. */
static pid_t process_of(const struct own_backend *o, size_t pod_idx)
{
	const struct containers *all = o->agent->backends->ties.containers;
	uint32_t *veth_ifindex = &o->pods->veth_ifindex[pod_idx];
	pid_t pid = containers_pid(all, *veth_ifindex);

	if (pid)
		return pid;
	*veth_ifindex = containers_find(all, &o->pods->list.addr[pod_idx], 0, 0).veth_ifindex;
	return containers_pid(all, *veth_ifindex);
}

static uint16_t target_port(const struct own_backend *o, uint16_t node_port)
{
	const struct model_port_pair *pair = o->model.port_map.pair;

	for (size_t i = 0; i < MODEL_PORTS_MAX; i++)
		if (pair[i].l4_proto == IPPROTO_UDP && pair[i].to == node_port)
			return o->pods->list.udp_port[i];
	return 0;
}

/* A pod that is not ready still gets the datagrams of older flows, but its queue says nothing about new ones. */
static void add_pod(struct listener *sum, const struct listener *pod, bool is_ready)
{
	sum->ip_received += pod->ip_received;
	sum->ip_delivered += pod->ip_delivered;
	sum->udp_received += pod->udp_received;
	sum->udp_corrupt += pod->udp_corrupt;
	sum->udp_sent += pod->udp_sent;
	sum->send_errors += pod->send_errors;
	if (!is_ready)
		return;
	sum->is_found |= pod->is_found;
	sum->queued += pod->queued;
	sum->drops += pod->drops;
}

bool agent_pods_inspect(const struct own_backend *o, uint16_t node_port,
			struct listener *ret_listener)
{
	struct listener_query q = {.l4_proto = IPPROTO_UDP};
	struct listener sum = {0}, pod;

	if (!o->pods || agent_now_ms(o->agent) > o->pods->listed_ms + LIST_AGE_MAX_MS)
		return false;
	q.port = target_port(o, node_port);
	for (size_t i = 0; q.port && i < o->pods->list.count; i++) {
		bool is_ready = o->pods->list.is_ready[i];

		q.pid = process_of(o, i);
		q.addr = o->pods->list.addr[i];
		if (q.pid && !listener_inspect(&q, &pod))
			add_pod(&sum, &pod, is_ready);
		else if (is_ready)
			return false;
	}
	if (sum.is_found)
		*ret_listener = sum;
	return sum.is_found;
}
