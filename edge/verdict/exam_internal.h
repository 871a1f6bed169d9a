/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/verdict/exam_internal.h - what an examination (exam.c) asks about a TCP port (exam_tcp.c) or a UDP port (exam_udp.c). PURE.
 *
 * Each protocol answers two questions:
 *   measure   Which fault do the probes and the kernel's counters show?
 *   cause     The share of served flows has proved a fault that they do not show. Which fault is it?
 *             FAULT_NONE means that clients are turned away on purpose, or that it is too early to tell.
 */
#ifndef EDGE_VERDICT_EXAM_INTERNAL_H
#define EDGE_VERDICT_EXAM_INTERNAL_H

#include "edge/verdict/exam.h"

#define UNREACHABLE_MS 4000u /* the kernel reports an address that it cannot resolve every 3 s */
#define DATAGRAM_BYTES 2304u /* at most, as a socket's queue counts an ordinary datagram */
#define NOTHING ((struct verdict_finding){0})
#define UNDECIDED ((struct verdict_finding){.is_undecided = true})
#define MEASURED(what) ((struct verdict_finding){.fault = (what)})
#define INFERRED(what) ((struct verdict_finding){.fault = (what), .needs_clients = true})

static inline bool is_single(const struct verdict_port *p)
{
	return p->range.lo == p->range.hi;
}

/* The clients have shown no fault. That acquits the port only if they had the occasion. */
static inline struct verdict_finding unproven(const struct verdict_port *p)
{
	const uint32_t *sign = p->round.sign;
	bool had_occasion = sign[DP_SIGN_OPENED] || (sign[DP_SIGN_REQUEST] && !p->silence.findings);

	return had_occasion && !p->fault ? NOTHING : UNDECIDED;
}

/* While old flows get replies, only the client of a new flow is a witness. */
static inline bool has_unserved_witness(const struct verdict_port *p, uint64_t now_ms)
{
	return verdict_port_is_witnessed(p, now_ms) &&
	       (!p->round.sign[DP_SIGN_REPLY] || p->past.is_opener_witness);
}

/* The fault of a port whose requests stop before its socket. */
static inline enum fault stopped_inbound(const struct verdict_port *p, const struct verdict_exam *x)
{
	if (x->socket != VERDICT_SOCKET_FOUND)
		return FAULT_SILENT;
	/* The kernel limits the rate of ICMP errors, so some rounds see none. */
	return p->round.sign[DP_SIGN_PROBE_REFUSED] || p->round.sign[DP_SIGN_REFUSED] ||
			       p->fault == FAULT_REJECTED
		       ? FAULT_REJECTED
		       : FAULT_BLOCKED;
}

static inline bool has_probe_vanished(const struct verdict_port *p, const struct verdict_exam *x)
{
	const uint32_t *sign = p->round.sign;

	return sign[DP_SIGN_PROBE_SENT] && !sign[DP_SIGN_PROBE_ANSWERED] && !x->has_arrived;
}

/* A probe of this examination has arrived without an answer, or the previous one has found lost replies. */
static inline bool has_lost_answer(const struct verdict_port *p, const struct verdict_exam *x)
{
	return (x->has_arrived && !p->round.sign[DP_SIGN_PROBE_ANSWERED]) ||
	       (p->silence.findings && p->silence.found == FAULT_REPLY_LOST);
}

/* A firewall that turns away only strangers is an allow list. */
static inline bool fails_only_strangers(const struct verdict_port *p)
{
	return p->past.replied_ms && !p->share.is_witnessed;
}

/* The usual clients and those of a failed sibling belong on every allow list. A single one may be banned. */
static inline bool blocks_usual_clients(const struct verdict_port *p, const struct verdict_exam *x)
{
	const struct verdict_share *s = &p->share;

	return s->is_inherited || (x->admits_no_client && s->is_witnessed && !s->has_one_client);
}

struct verdict_finding verdict_tcp_measure(const struct verdict_port *p,
					   const struct verdict_exam *x, uint64_t now_ms);
enum fault verdict_tcp_cause(const struct verdict_port *p, const struct verdict_exam *x);

struct verdict_finding verdict_udp_measure(const struct verdict_port *p,
					   const struct verdict_exam *x, uint64_t now_ms);
enum fault verdict_udp_cause(const struct verdict_port *p, const struct verdict_exam *x);
/* The datagrams of this examination that deserve a reply. */
uint32_t verdict_udp_requests(const struct verdict_port *p, const struct verdict_exam *x);
/* Where the kernel's counters show that new flows stop. */
enum fault verdict_udp_stop(const struct verdict_port *p, const struct verdict_exam *x);
/* Has a NAT rule taken a probe of this examination past the socket? */
bool verdict_udp_has_forwarded_probe(const struct verdict_port *p, const struct verdict_exam *x);
/* Does such a rule lead to a host that the kernel cannot find? */
bool verdict_udp_is_diverted(const struct verdict_port *p, const struct verdict_exam *x,
			     uint64_t now_ms);

#endif
