/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* backend.probe  {probes: [{backend, addr, proto, is_guest, pid, is_range, lo, hi, is_answer_due, sent, answered}]}: agent_probe_ports(). With the verb
 * `look`, nothing is sent. */
#include <errno.h>
#include <netinet/in.h>
#include <string.h>

#include "cmd/control/internal.h"

static void put_probe(const struct agent_port_probe *p, void *arg)
{
	struct ctl_out *o = arg;
	char text[IP_TEXT_MAX];

	ctl_map(o);
	ctl_key_text(o, "backend", p->key);
	ctl_key_text(o, "addr", ip_port_text(&p->addr, p->port, text));
	ctl_key_text(o, "proto", p->l4_proto == IPPROTO_TCP ? "tcp" : "udp");
	ctl_key_bool(o, "is_guest", p->is_guest);
	ctl_key_uint(o, "pid", (uint64_t)p->pid);
	ctl_key_bool(o, "is_range", p->range.lo != p->range.hi);
	ctl_key_uint(o, "lo", p->range.lo);
	ctl_key_uint(o, "hi", p->range.hi);
	ctl_key_bool(o, "is_answer_due", p->is_answer_due);
	ctl_key_uint(o, "sent", p->sent);
	ctl_key_uint(o, "answered", p->answered);
	ctl_end(o);
}

int ctl_backend_probe(const struct ctl_args *a, struct ctl_ask *ask, struct err *e)
{
	bool is_sending = !(a->has & CTL_BIT(verb));
	struct ctl_out *o;

	if (!is_sending && strcmp(a->verb, "look") != 0)
		return err_set(e, -EINVAL, "verb: got '%s', expected look or no verb", a->verb);
	o = ctl_ask_begin(ask);
	ctl_key_array(o, "probes");
	agent_probe_ports(ctl_ask_config(ask)->agent, is_sending, put_probe, o);
	ctl_end(o);
	ctl_ask_end(ask);
	return 0;
}
