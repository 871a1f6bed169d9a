/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/agent/backends/ports.h - the ports of this node's backends, and the sources of facts about them. For this folder alone. */
#ifndef EDGE_AGENT_BACKENDS_PORTS_H
#define EDGE_AGENT_BACKENDS_PORTS_H

#include "edge/agent/backends/backends.h"
#include "edge/health/listener.h"
#include "edge/os/sockets.h"
#include "edge/verdict/delivery.h"
#include "edge/verdict/exam.h"

#define PATH_PROBE_MSS 1220 /* some firewalls drop a SYN without this option */
/* A stranger, a witness, the known clients, the VIP, a sibling's client and the latest client. */
#define PATH_SOURCES_MAX (VERDICT_CLIENTS + 5)

struct own_port {
	struct verdict_port record;
	struct model_unserved unserved;
	struct verdict_delivery *delivery; /* NULL for UDP, and before the first traffic */
	struct translations *translations; /* NULL until NAT has changed one of its connections */
	uint64_t nat_test_ms;		   /* when agent_nat_test() may ask again */
	bool is_checked;		   /* record.port is the health check's port */
	bool is_target_dead;	  /* of a proxied range, whose ports still accept clients */
	bool is_target_untried;	  /* of a proxied UDP port: its target has taken no datagram */
	bool sees_pods;		  /* the latest inspection has found the socket in the pods */
	bool was_closed;	  /* at the previous agent_exam_idle() */
	enum fault reported;	  /* the fault that the backend's health has taken into account */
	bool wanted_candidate;	  /* likewise, verdict_wants_candidate() */
	uint8_t trial_pct;	  /* likewise, verdict_port_trial_pct() */
	uint64_t next_refusal_ms; /* refusals are ignored until then */
	uint64_t refusing_ms;	  /* of a node port: its first refusal since its last answer */
	uint16_t exam_sport;	  /* of the latest examination */
	struct port_counters {	  /* of its namespace, at the latest look between examinations */
		uint64_t at_ms;	  /* 0 = never */
		uint64_t udp_received, udp_sent, send_errors;
	} counters;
	struct port_exam {
		uint64_t began_ms, end_ms;
		uint64_t silence_ms; /* the start of the silence that it is about */
		struct ip_addr source[PATH_SOURCES_MAX];
		uint8_t count, sent;  /* of the sources */
		uint8_t client_count; /* the first sources are clients that deserve an answer */
		uint32_t answers;     /* to the probes, before a kernel can repeat one */
		struct {
			uint32_t answers, refusals;
		} repeat; /* the counts when the first probe was repeated; no answers = it was not */
		uint32_t seq;
		bool has_arrived, is_ack_sent, has_looked;
		bool is_urgent;		    /* one refused probe ends it */
		enum verdict_socket socket; /* at its start */
		struct listener before;
	} * exam; /* NULL: no examination is under way */
};

/* The relay's report is then the port's fault. An examination sees only the relay, and would blame the application. */
static inline bool agent_port_has_dead_target(const struct own_backend *o, const struct own_port *p)
{
	return p->is_target_dead && o->model.proxy[0];
}

/* ---- ports.c */
/* Derives the backend's ports from its service and its check, and lists them in *l. Unchanged ports keep their records. */
void agent_ports_update(struct own_backend *o, const struct dp_local *was, struct dp_local *l);
/* Where the health check goes: to the backend, or to its target if it is proxied. */
struct check_of agent_check_of(const struct own_backend *o);
struct own_port *agent_port_find(const struct own_backend *o, uint8_t l4_proto, uint16_t port);
bool agent_ports_are_suspect(const struct own_backend *o); /* silent, faulty or under examination */
void agent_ports_clear(struct own_backend *o);		   /* their silences and faults */
void agent_ports_restart(struct own_backend *o);	   /* see verdict_port_restart() */
void agent_exams_drop(struct own_backend *o);		   /* sends nothing */
void agent_ports_free(struct own_backend *o);
/* The sample's client, or zero if the sample concerns another port. */
struct ip_addr agent_port_sampled(const struct own_backend *o, const struct own_port *p,
				  const struct dp_sample *s);
enum dp_sample_kind agent_port_sample_kind(const struct own_port *p);

/* ---- connections.c */
/* verdict_delivery_step() for the traffic between o->seen and `now`. */
uint32_t agent_connections_follow(struct own_backend *o, struct own_port *p,
				  const struct dp_pulse *now, struct verdict_traffic *t,
				  uint64_t now_ms);

/* ---- nat.c */
/* Finds out, with long pauses, whether NAT rules forward the port. If they do, p->translations is soon set. */
void agent_nat_test(struct own_backend *o, struct own_port *p, const struct verdict_connection *c,
		    uint32_t pause_ms);
/* Prepares agent_nat_socket() for a connection of such a port. */
void agent_nat_ask(struct own_backend *o, struct own_port *p, const struct verdict_connection *c);
/* The name of the connection's socket. Without an answer from edgefwd, it is the name before NAT. */
struct socket_name agent_nat_socket(const struct own_backend *o, const struct own_port *p,
				    const struct verdict_connection *c);

/* ---- pods.c */
/* Sums the queues and counters of the pods behind a UDP node port. False: a ready pod is invisible, or none has the socket. */
bool agent_pods_inspect(const struct own_backend *o, uint16_t node_port,
			struct listener *ret_listener);

/* ---- examine.c */
/* The service's VIP of the backend's family, or NULL. */
const struct ip_addr *agent_path_vip(const struct own_backend *o);
/* The length of the datagram that the port must answer, which is that of the check. -1: the operator has configured none. */
int agent_path_udp_request(const struct own_backend *o, const struct own_port *p,
			   uint8_t ret_data[CHECK_DATAGRAM_MAX]);
/* Begins, continues or ends the port's examination. */
void agent_exam_tick(struct own_backend *o, struct own_port *p, uint64_t now_ms);
/* A firewall can also fail a check, so the check's port is examined if it has a socket. */
void agent_exam_check_failed(struct own_backend *o);
/* Finds a socket that has closed while the port had no client. */
void agent_exam_idle(struct own_backend *o, struct own_port *p, uint64_t now_ms);
/* The kernel has reported an unreachable host for a request to this port. */
void agent_exam_unreachable(struct own_backend *o, struct own_port *p);
/* Has the failing check of this port connected, but got no acknowledgment of its request? */
bool agent_is_check_unacknowledged(const struct own_backend *o, const struct own_port *p);
void agent_exam_refusal(struct own_backend *o, struct own_port *p, const struct ip_addr *client);

#endif
