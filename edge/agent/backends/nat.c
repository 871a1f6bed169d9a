/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Finds the sockets of sampled connections behind NAT rules, such as those of a published port or a Kubernetes node port.
 *
 * Only edgefwd may read netfilter's connections. Its answer normally comes long before the first look at the socket.
 */
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>

#include "edge/agent/backends/ports.h"

#define UNANSWERED_MAX 32 /* leaves room for more important requests while edgefwd is stuck */
#define TRANSLATIONS (2 * VERDICT_WATCHES) /* many short watches can end during a long one */

struct translations {
	struct translation {
		struct socket_name before, after;
	} entry[TRANSLATIONS];
	size_t next;
};

static struct socket_name name_of(const struct own_backend *o, const struct verdict_connection *c)
{
	return (struct socket_name){.local = o->model.addr,
				    .remote = c->client,
				    .local_port = c->port,
				    .remote_port = c->client_port};
}

static struct translation *find(const struct own_port *p, const struct socket_name *name)
{
	for (size_t i = 0; p->translations && i < TRANSLATIONS; i++)
		if (!memcmp(&p->translations->entry[i].before, name, sizeof(*name)))
			return &p->translations->entry[i];
	return NULL;
}

static bool send_request(const struct own_backend *o, const struct verdict_connection *c)
{
	struct agent_nat *nat = &o->agent->backends->nat;
	struct socket_name name = name_of(o, c);
	struct fwd_msg msg = {.kind = FWD_NAT, .seq = o->model.token, .data_bytes = sizeof(name)};

	memcpy(msg.data, &name, sizeof(name));
	if (!nat->fwd || nat->unanswered_count == UNANSWERED_MAX || fwd_send(nat->fwd, &msg))
		return false;
	nat->unanswered_count++;
	return true;
}

void agent_nat_test(struct own_backend *o, struct own_port *p, const struct verdict_connection *c,
		    uint32_t pause_ms)
{
	uint64_t now_ms = agent_now_ms(o->agent);

	if (p->translations || o->way.ifindex || o->model.proxy[0] || !c->port)
		return;
	if (now_ms >= p->nat_test_ms && send_request(o, c))
		p->nat_test_ms = now_ms + pause_ms;
}

void agent_nat_ask(struct own_backend *o, struct own_port *p, const struct verdict_connection *c)
{
	/* A later sample makes up for a request that was not sent. */
	if (p->translations)
		(void)send_request(o, c);
}

void agent_nat_reply(struct agent *a, const struct fwd_msg *request, const struct fwd_msg *reply)
{
	struct own_backend *o = agent_own_at(a, DP_TOKEN_SLOT(request->seq));
	struct translation answer, *entry;
	struct own_port *p;

	a->backends->nat.unanswered_count--;
	if (!o || o->model.token != request->seq || reply->data_bytes != sizeof(answer.after))
		return;
	memcpy(&answer.before, request->data, sizeof(answer.before));
	memcpy(&answer.after, reply->data, sizeof(answer.after));
	p = agent_port_find(o, IPPROTO_TCP, answer.before.local_port);
	if (p && !p->translations &&
	    memcmp(&answer.before, &answer.after, sizeof(answer.after)) != 0)
		p->translations =
			calloc(1, sizeof(*p->translations)); /* the next test tries again */
	if (!p || !p->translations)
		return;
	entry = find(p, &answer.before);
	if (!entry)
		entry = &p->translations->entry[p->translations->next++ % TRANSLATIONS];
	*entry = answer;
}

struct socket_name agent_nat_socket(const struct own_backend *o, const struct own_port *p,
				    const struct verdict_connection *c)
{
	struct socket_name name = name_of(o, c);
	const struct translation *entry = find(p, &name);

	return entry ? entry->after : name;
}
