/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* backend.probe  {probes: [{backend, addr, proto, is_guest, pid, is_range, is_answer_due, sent, answered}]}: agent_probe_ports(). With the verb
 * `look`, nothing is sent. */
#include <errno.h>
#include <netinet/in.h>
#include <string.h>

#include "cmd/control/internal.h"

struct listing {
	struct ctl_out *out;
	struct ctl_block list;
};

static void put_probe(const struct agent_port_probe *p, void *arg)
{
	struct listing *l = arg;
	char text[IP_TEXT_MAX];
	struct ctl_block one;

	ctl_item(&l->list);
	ctl_map(l->out, &one);
	ctl_key_text(l->out, &one, "backend", p->key);
	ctl_key_text(l->out, &one, "addr", ip_port_text(&p->addr, p->port, text));
	ctl_key_text(l->out, &one, "proto", p->l4_proto == IPPROTO_TCP ? "tcp" : "udp");
	ctl_key_bool(l->out, &one, "is_guest", p->is_guest);
	ctl_key_uint(l->out, &one, "pid", (uint64_t)p->pid);
	ctl_key_bool(l->out, &one, "is_range", p->is_range);
	ctl_key_bool(l->out, &one, "is_answer_due", p->is_answer_due);
	ctl_key_uint(l->out, &one, "sent", p->sent);
	ctl_key_uint(l->out, &one, "answered", p->answered);
	ctl_end(l->out, &one);
}

int ctl_backend_probe(const struct ctl_args *a, struct ctl_ask *ask, struct err *e)
{
	bool is_sending = !(a->has & CTL_BIT(verb));
	struct listing l;
	struct ctl_block m;

	if (!is_sending && strcmp(a->verb, "look") != 0)
		return err_set(e, -EINVAL, "verb: got '%s', expected look or no verb", a->verb);
	l.out = ctl_ask_begin(ask);
	ctl_map(l.out, &m);
	ctl_key(l.out, &m, "probes");
	ctl_array(l.out, &l.list);
	agent_probe_ports(ctl_ask_config(ask)->agent, is_sending, put_probe, &l);
	ctl_end(l.out, &l.list);
	ctl_end(l.out, &m);
	ctl_ask_end(ask);
	return 0;
}
