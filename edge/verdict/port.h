/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/verdict/port.h - what is known about the traffic of one port or port range of a backend. PURE.
 *
 * Anybody can send requests that deserve no answer, so a silence only starts examinations.
 *
 *   answered --requests, no answer--> silent --1 s--> examined ---findings---> fault
 *      ^                                                 |                       |
 *      +-------------- an answer, or an examination that finds nothing ----------+
 *
 * A proven shortfall in the share of served flows (compare.h) is a fault too, whatever older flows get.
 * Only new flows or probes end such a fault.
 *
 * Units     *_ms are monotonic milliseconds, given by the caller, and 0 means never
 * Memory    a record is ready when it is zero apart from its first group of members
 */
#ifndef EDGE_VERDICT_PORT_H
#define EDGE_VERDICT_PORT_H

#include "bpf/abi/dp_abi.h"
#include "edge/model/fault.h"
#include "edge/verdict/group.h"
#include "edge/verdict/senders.h"
#include "edge/verdict/share.h"

#define VERDICT_CLIENTS 4     /* whose addresses are kept for probes */
#define VERDICT_TRIAL_PCT 2u  /* of its weight, at the start of a trial */
#define VERDICT_ROUND_MS 750u /* one examination; shorter than TCP's first retransmission */

/* What happened since the previous observation. */
struct verdict_traffic {
	uint8_t sign[DP_SIGNS];
	struct ip_addr asked, served; /* a sample of the clients; zero = none */
	uint16_t asked_bytes, served_port;
	int16_t tally[DP_TALLIES];
	struct verdict_clients clients;
	bool has_turned_away; /* a connection limit of the backend has refused a client */
	bool was_full;	      /* for a new flow, which a sibling may have taken */
	/* When a connection that has just shown such a loss was sampled (delivery.h). */
	uint64_t lost_request_ms, lost_reply_ms;
	bool has_unsent_reply; /* a firewall keeps a reply from leaving, together with its ACK */
};

/* The result of one examination. */
struct verdict_finding {
	enum fault fault;
	enum fault stop;    /* where the kernel's counters show that new UDP flows stopped */
	bool is_undecided;  /* it lacked the traffic that would tell */
	bool needs_clients; /* only clients can show that the fault is over */
	bool is_certain;    /* the kernel has no socket for the port */
	bool is_diverted;   /* the kernel has failed for seconds to reach a NAT rule's target */
	bool is_forwarded;  /* a NAT rule has taken a probe past the socket */
	bool is_shortfall;  /* the share of served flows has proved a fault already */
	bool has_received;  /* the application's socket has got the requests */
	bool is_prompt;	    /* and the application reads them as they come */
	bool is_harmless;   /* no client has lost anything yet */
};

/* Does the kernel list a socket for the port while the port answers? Behind a NAT rule it does not. */
enum verdict_visibility { VERDICT_UNTESTED, VERDICT_VISIBLE, VERDICT_HIDDEN };

struct verdict_port {
	uint8_t l4_proto;
	struct ip_port_range range; /* of the backend */
	uint16_t port;		    /* the one that is examined */
	bool is_required;	    /* that is the check's port, or the service's only port */
	bool is_pinned; /* each client stays with one backend, so siblings get other clients */
	bool is_unused; /* its backend is failing or drained */
	struct verdict_history *history; /* the caller's; it must be set before an observation */

	struct verdict_past {
		uint64_t answered_ms;
		uint64_t acked_ms;     /* its kernel has responded to a segment other than a SYN */
		uint64_t unacked_ms;   /* the first request after that */
		uint64_t unreplied_ms; /* the first request after the latest reply */
		uint64_t unsent_ms;    /* see verdict_traffic.has_unsent_reply */
		uint64_t requested_ms, refused_ms, abandoned_ms, full_ms, turned_away_ms;
		uint64_t unreachable_ms; /* the kernel has found no way for a request */
		uint64_t forwarded_ms;	 /* of the latest finding with is_forwarded */
		uint64_t accepted_ms;	 /* a new flow has got its first answer */
		uint64_t unaccepted_ms;	 /* TCP: several new flows have got none */
		float ignored_syns;	 /* since then */
		uint64_t replied_ms;	 /* the application has answered, and not only its kernel */
		uint64_t longest_silence_ms; /* that ended without a fault; it fades with replies */
		uint64_t stop_ms;
		enum fault stop; /* of the latest finding that had one */
		/* The latest two of each kind in verdict_traffic, newest first. */
		uint64_t lost_request_ms[2], lost_reply_ms[2];
		uint32_t answers;   /* observations with an answer, since the last long pause */
		uint32_t served;    /* observations with a served flow, likewise */
		uint32_t newcomers; /* served clients that were not known, likewise */
		uint32_t returns;   /* of known clients after another's flow, likewise */
		uint32_t repeats;   /* SYN-ACKs without a SYN, since it last served a flow */
		uint32_t failures;  /* DP_TALLY_FAILED, since it last served or finished a flow */
		uint64_t stuck_ms;  /* a flow that a limit has kept away has counted as unserved */
		uint64_t sizes;	    /* of requests while it answered: a bit for each, modulo 64 */
		struct ip_addr known[VERDICT_CLIENTS]; /* admitted clients, newest first */
		struct verdict_tags recognized;	       /* their tags, likewise */
		struct ip_addr stranger; /* the latest client that was not recognized */
		struct ip_addr earliest; /* the port's first client */
		uint16_t opener;	 /* the tag of the latest new flow's client */
		bool is_opener_witness;
		uint64_t witness_opened_ms; /* when that witness came; 0 = it has been served */
		float opener_flows;	    /* for which that witness can still stand */
		float session_share; /* of recent observations had requests of older UDP flows */
		enum verdict_visibility visibility;
		bool greets; /* the application speaks first */
		bool has_served_promptly;
		bool was_diluted; /* added flows have lowered its share */
		bool has_received, has_read_promptly, has_read_in_batches;
	} past;
	struct verdict_sibling {
		bool is_serving;       /* this port, at present */
		bool has_serving_peer; /* in this region, and no standby */
		bool has_failed;       /* a sibling that served promptly has a fault now */
		bool has_fault;	       /* any sibling, also one that has never replied */
		bool is_selecting;     /* see model_comparison */
		bool has_standby;      /* among the usable ones */
		bool has_served;       /* one of those has ever served promptly */
		uint32_t count;	       /* of usable siblings */
		uint32_t share_count;  /* those that get comparable flows */
		float share_sum, share_max;
		float peer_share_max; /* of those that are no standby */
		float legacy;	  /* the former share of a sibling that has just failed; 0 = none */
		float left_share; /* likewise, of one that has left without a fault of its port */
		struct ip_addr client;
	} sibling;
	struct verdict_share share;
	struct verdict_group group;
	struct verdict_senders senders; /* while the port has no visible socket and no answer */
	struct verdict_quiet {		/* connections without a packet from the backend */
		int32_t flows;		/* that have counted as asked */
		uint64_t counted_ms;	/* the latest one */
	} quiet;
	struct verdict_restart {
		bool is_unproven; /* the application has restarted, and has served no flow since */
		float asked;	  /* the flows that it has got meanwhile */
		float ignored; /* flows in a row that were neither served nor refused, in any run */
	} restart;
	struct verdict_comparison {
		uint64_t began_ms, end_ms, next_ms;
		uint64_t shortfall_ms; /* when there last was one */
		uint64_t idle_ms;      /* when last no sibling was serving most of its flows */
		uint64_t selected_ms;  /* when last a full sibling selected its flows */
		uint64_t level_ms;     /* when the siblings last had no better share */
		uint64_t alike_ms; /* when all siblings last did no better than the faulty port */
		uint64_t better_until_ms; /* a sibling counts as better until then */
		uint64_t legacy_until_ms;
		float legacy;	      /* the latest of a sibling */
		bool is_yielding;     /* it has asked for a candidate */
		uint8_t yield_pct;    /* of its flows */
		uint32_t alike_count; /* their number */
	} comparison;
	struct verdict_silence {
		uint64_t since_ms, asked_ms;
		uint32_t requests; /* observations with a request, since the last acquittal */
		uint64_t size;	   /* of the latest request, as a bit of past.sizes */
		int32_t usual;	   /* requests of a usual size, less the others */
		/* Bits for the recognized clients that have asked in older UDP flows, once and again. */
		uint32_t askers, repeaters;
		bool has_new_flows;
		bool is_unaccepted;	/* a new flow has no answer */
		bool has_replied;	/* to older flows */
		bool was_steady;	/* it had answered steadily until then */
		bool is_check_hurried;	/* see verdict_port_hurries_check() */
		struct ip_addr asker;	/* the latest client */
		struct ip_addr witness; /* the latest client that would usually be served */
		uint64_t witness_ms;
		uint32_t findings; /* of examinations in a row; see also verdict_port_suspect() */
		enum fault found;  /* by the last such examination */
	} silence;
	struct verdict_round { /* since the examination began */
		uint32_t sign[DP_SIGNS];
		bool has_served;	 /* a new flow */
		bool has_refused_sender; /* see verdict_senders_refuse() */
	} round;
	uint64_t examine_ms; /* no examination begins earlier */

	enum fault fault;
	uint64_t fault_ms;	/* when it began */
	uint64_t expiry_ms;	/* of a tentative proof */
	enum fault last_fault;	/* the present or the previous one */
	uint64_t last_fault_ms; /* when it was last observed */
	float legacy;		/* the share that was expected of the port then */
	bool is_confirmed;	/* for certain, or repeatedly and without relying on clients */
	uint64_t trial_ms;	/* when clients are to try it again; 0 = examinations suffice */
	uint32_t trial_wait_ms;
	struct verdict_proof proof;
};

/* The application has answered, or has got the requests of a one-way service. */
static inline bool verdict_port_has_worked(const struct verdict_port *p)
{
	return p->past.answered_ms || p->past.has_received;
}
void verdict_port_observe(struct verdict_port *p, const struct verdict_traffic *t, uint64_t now_ms);
/* The port has just refused this client. Call this after an observation that has counted the refusal. */
void verdict_port_note_refusal(struct verdict_port *p, const struct ip_addr *client);
/* The DP_CLIENT_TAG() of an address, or 0 for the zero address. */
uint16_t verdict_client_tag(const struct ip_addr *client);
/* Remembers a client that the backend's firewall admits. */
void verdict_port_admits(struct verdict_port *p, const struct ip_addr *client);
bool verdict_port_knows(const struct verdict_port *p, const struct ip_addr *client);
/* Does the port know the client, or has it too many clients to know them? */
bool verdict_port_is_usual_client(const struct verdict_port *p, const struct ip_addr *client);
bool verdict_port_is_witnessed(const struct verdict_port *p, uint64_t now_ms);
bool verdict_port_is_serving(const struct verdict_port *p, uint64_t now_ms);
/* Do several clients repeat their usual requests in UDP flows that always got replies? */
bool verdict_port_ignores_sessions(const struct verdict_port *p);
/* For how long TCP requests have kept coming since the kernel last responded. */
uint64_t verdict_port_unacknowledged_ms(const struct verdict_port *p);
/* Adds what a sibling in doubt needs to know about this port to *c. */
void verdict_port_describe(const struct verdict_port *p, size_t port_idx, uint64_t now_ms,
			   struct model_comparison *c);
/* Is a comparison with the siblings worth the gossip that it costs? */
bool verdict_port_is_doubted(const struct verdict_port *p, uint64_t now_ms);
/* True once per silence, when a port that answered steadily has left several requests unanswered. */
bool verdict_port_hurries_check(struct verdict_port *p);
/* The part of its weight with which clients try a faulty port again. 0: no trial is due. */
uint8_t verdict_port_trial_pct(const struct verdict_port *p, uint64_t now_ms);

/* Something other than the port's traffic suggests a fault. That counts as a first finding, so examinations begin. */
void verdict_port_suspect(struct verdict_port *p);
/* Has it had no traffic, until now or until a moment ago? */
bool verdict_port_was_idle(const struct verdict_port *p, uint64_t now_ms);
bool verdict_port_wants_exam(const struct verdict_port *p, uint64_t now_ms);
void verdict_port_exam_begin(struct verdict_port *p, uint64_t now_ms);
void verdict_port_exam_end(struct verdict_port *p, struct verdict_finding found, uint64_t now_ms);
/* Sets the fault without further examinations. */
void verdict_port_convict(struct verdict_port *p, struct verdict_finding found, uint64_t now_ms);
/* Sets the fault, or fails its trial, because a further large segment is lost on a narrow path. */
void verdict_port_convict_narrow(struct verdict_port *p, enum fault fault, uint64_t now_ms);
bool verdict_port_wants_queues(const struct verdict_port *p, uint64_t now_ms);
/* Records a look at the accept queues, and sets the fault if one of them is stuck. */
void verdict_port_note_queues(struct verdict_port *p, struct model_queues q, uint64_t now_ms);
/* Ends the fault if the port serves its clients again, or if the fault has expired. Each observation calls this. */
void verdict_port_end_fault_if_over(struct verdict_port *p, uint64_t now_ms);
/* Ends the silence and the fault. */
void verdict_port_clear(struct verdict_port *p);
/* The same, because the application may have restarted. If its previous run served no client either, it must pass a trial. */
void verdict_port_restart(struct verdict_port *p, uint64_t now_ms);
/* The backend's failed check passes again. A check that is only a handshake shows no more than a restart. */
void verdict_port_pass_check(struct verdict_port *p, bool is_handshake, uint64_t now_ms);

#endif
