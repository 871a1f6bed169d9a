/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/verdict/exam.h - finds out where the packets of a silent port stop. PURE.
 *
 * An examination sends probes along the clients' path, and asks the kernel about the application's socket and the route of its replies.
 * Where these facts show no fault, the share of served flows decides (compare.h), and the facts only name the hop.
 */
#ifndef EDGE_VERDICT_EXAM_H
#define EDGE_VERDICT_EXAM_H

#include "edge/verdict/compare.h"

enum verdict_socket {
	VERDICT_SOCKET_UNKNOWN, /* as in a VM */
	VERDICT_SOCKET_FOUND,
	VERDICT_SOCKET_NONE,
	VERDICT_SOCKET_ELSEWHERE, /* the port is bound to another address */
};

/* The facts of one examination, beside the counts in verdict_port.round. */
struct verdict_exam {
	enum verdict_socket socket;
	bool is_guest;
	bool is_backend_deaf;	      /* none of its ports has answered, and none has a socket */
	bool is_answer_due;	      /* the probes are SYNs, or the health check's datagram */
	bool is_check_unacknowledged; /* the check fails, because its requests reach no socket */

	enum fault route; /* of replies: FAULT_NONE, FAULT_NO_ROUTE or FAULT_BYPASS */
	bool has_arrived; /* a UDP probe has passed the firewall, or the first SYN has left a half-open socket */
	bool is_selective; /* a later probe has succeeded, but not the first, which has a known client's address */
	bool admits_no_client; /* and the probes of all known clients have failed */

	uint64_t narrowed_ms; /* when the path MTU of one of this node's tunnels last fell */
	bool is_busy;	      /* the estimate of its load shows a queue */
	uint32_t queued_before, queued; /* in the socket */
	uint64_t drops;			/* by the socket, during the examination */
	/* Likewise, in the socket's whole network namespace. */
	uint64_t filtered, udp_received, udp_sent, send_errors;
	uint64_t flood_drops; /* of SYNs, because a queue was full */
	uint64_t rp_drops;    /* by the reverse path filter */
};

struct verdict_finding verdict_examine(const struct verdict_port *p, const struct verdict_exam *x,
				       uint64_t now_ms);
/* Rare requests can all come between examinations. Call this before verdict_port_exam_begin(), with the host's send errors since
 * the previous examination began at `since_ms`. They can only name the hop of a later finding. */
void verdict_note_send_errors(struct verdict_port *p, int64_t count, uint64_t since_ms,
			      uint64_t now_ms);
/* The same for a container, with the datagrams that it has received and has tried to send since `since_ms`. */
void verdict_note_guest_datagrams(struct verdict_port *p, uint64_t received, uint64_t sent,
				  uint64_t since_ms, uint64_t now_ms);
/* The port has just refused this client. Of the facts, only those of the first group are needed. */
struct verdict_finding verdict_refusal(const struct verdict_port *p, const struct verdict_exam *x,
				       const struct ip_addr *client);
/* Has a NAT rule taken a probe past the socket shortly before the present examination? */
bool verdict_was_forwarded(const struct verdict_port *p);
/* The kernel has just found no way for a request. True: an examination must begin now, because that evidence expires soon. */
bool verdict_note_unreachable(struct verdict_port *p, uint64_t now_ms);

#endif
