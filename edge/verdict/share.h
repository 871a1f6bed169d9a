/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/verdict/share.h - the share of a port's new flows that its application serves, compared with the port's past. PURE.
 *
 * A flow is served when the application sends it data. The history keeps the counts of recent half seconds, called spans.
 * It looks for the moment at which the share fell, and weighs the flows since then against chance.
 *
 * Units     *_ms are monotonic milliseconds, given by the caller; shares are between 0 and 1
 * Memory    a history is ready when it is zero
 */
#ifndef EDGE_VERDICT_SHARE_H
#define EDGE_VERDICT_SHARE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define VERDICT_SPANS 32       /* after so many spans, a lower share has become the port's past */
#define VERDICT_SAMPLES 64     /* of clients; they cover 3 s of a busy port */
#define VERDICT_HEIR_MS 12000u /* for so long, the share of a failed port is expected of its heir */

struct verdict_counts {
	float asked; /* in one observation it can be negative, see DP_TALLY_ASKED */
	float served;
	float seconds;			   /* of spans, and of the short pauses before them */
	float late;			   /* of the served flows: after more than a second */
	float missed;			   /* replies to clients that had left */
	float import_asked, import_served; /* through other regions' edges, and served promptly */
};

/* The new flows of one observation. */
struct verdict_flows {
	struct verdict_counts counts;
	float witnesses;  /* flows from clients that are usually served */
	bool is_usual;	  /* the latest request looked like the served ones */
	float yielded;	  /* the estimated share of its flows that a candidate has got */
	bool is_yielding; /* it may have yielded flows, and has shown no loss yet */
	/* Hashes of clients, 0 = none. */
	struct verdict_clients {
		uint16_t asked, served; /* of a new flow */
		uint16_t replied;	/* of any flow */
	} clients;
};

struct verdict_history {
	struct verdict_span {
		uint64_t at_ms;
		struct verdict_counts counts;
		float witnesses, usual; /* flows; each is a part of the one before */
		float yielded;
		float backlog; /* when the span began */
		bool is_yielding;
	} span[VERDICT_SPANS]; /* newest first; a time without flows has none */
	size_t span_count;
	struct verdict_counts past; /* a fading sum of older spans */
	float past_spans;
	struct verdict_sample {
		uint64_t at_ms;
		struct verdict_clients clients;
	} sample[VERDICT_SAMPLES];
	size_t next_sample;
	uint64_t asking_ms, asked_ms; /* the first flow after a pause, and the latest flow */
	uint64_t waiting_ms;	      /* the first flow since one was served; 0 = none */
	uint64_t prompt_ms;	      /* when one was last served promptly */
	uint64_t longest_wait_ms;
	struct verdict_backlog {
		float flows;	    /* that may still get a reply; infinite if unknown */
		float added;	    /* in this period */
		uint64_t period_ms; /* when it began */
		bool has_late_reply;
	} backlog;
	uint16_t served_client;		     /* the latest */
	uint64_t served_ms, other_served_ms; /* when it, and any other client, was last served */
};

enum verdict_shortfall {
	VERDICT_SHARE_USUAL,
	VERDICT_SHARE_LOW,   /* most flows are unserved, as in the port's past */
	VERDICT_SHARE_NEVER, /* the port has never served a flow */
	VERDICT_SHARE_FELL,
};

/* What a history shows. Unless the share is usual, the members describe the flows since the shortfall began. */
struct verdict_share {
	enum verdict_shortfall shortfall;
	float asked, served;
	float expected;	     /* share, by the past */
	float evidence;	     /* against that */
	float loss_evidence; /* that fewer flows are served than before, however many have come */
	uint64_t since_ms;
	bool is_pending;     /* the result can change without further traffic */
	bool is_lasting;     /* it is no short pause or single burst, and it is not over */
	bool is_loss;	     /* fewer flows are served than before, which added junk cannot cause */
	bool is_clear_loss;  /* of many flows, at a port without junk or long polls */
	bool is_slow;	     /* most served flows had to wait */
	bool is_witnessed;   /* the usual clients have sent their usual requests */
	bool has_more_flows; /* far more are opened than before */
	bool may_have_junk;  /* added flows explain much of the shortfall */
	bool keeps_pace; /* it replies about as often as before, but some clients have left by then */
	bool has_one_client;
	bool has_brief_past; /* too few flows were served to show whether it has long polls */
	bool is_inherited;   /* the port has the clients of a sibling that has just failed */
	bool may_have_polls; /* so late replies may belong to earlier flows */
	bool has_fallen;     /* also if only one client is unserved, which is no shortfall */
	bool is_restored;    /* of a retry: several flows show the expected share */
};

/* The shortfall that came with a fault. */
struct verdict_proof {
	uint64_t at_ms; /* 0 = the fault had none */
	float share, expected;
	bool is_by_past;
	bool is_tentative; /* junk and a lull in clients could explain it */
	bool is_weak;	   /* only strangers have failed, and only a standby has served them */
	float waiting; /* unserved flows whose late replies would show that the port was only slow */
	float late;    /* such replies */
};

void verdict_history_add(struct verdict_history *h, const struct verdict_flows *f, uint64_t now_ms);
/* Starts the evidence again after a verdict. The flows since that time do not become part of the past. */
void verdict_history_restart(struct verdict_history *h, uint64_t since_ms);
/* `legacy` is the former share of a sibling that has just failed, or 0. The port should serve `growth` times its former flows. */
struct verdict_share verdict_history_judge(const struct verdict_history *h, float legacy,
					   float growth, uint64_t now_ms);
/* The same for a port that was idle until it got the clients of a failed sibling, which served the `expected` share of them. */
struct verdict_share verdict_history_inherit(const struct verdict_history *h, float expected,
					     uint64_t now_ms);
/* The same for a port that has a fault. All flows since the restart count, and a few suffice. */
struct verdict_share verdict_history_retry(const struct verdict_history *h, float expected,
					   const struct verdict_proof *proof, uint64_t now_ms);
/* A cautious estimate of the share of recent flows, or imported flows, that were served promptly. Negative: too few flows. */
float verdict_history_recent(const struct verdict_history *h, bool is_import, uint64_t now_ms);
float verdict_history_usual(const struct verdict_history *h); /* the prompt share of its past */
/* That share up to the last prompt reply, or 0 if the reply is older than VERDICT_HEIR_MS. */
float verdict_history_legacy(const struct verdict_history *h, uint64_t now_ms);
bool verdict_history_is_imported(const struct verdict_history *h); /* most recent flows are */
float verdict_history_flows_per_s(const struct verdict_history *h, uint64_t now_ms);

/* The evidence that the share is well below `expected`: chance explains it once in e^result times. 0: it is not below. */
float verdict_share_evidence(const struct verdict_share *s, float expected);
/* Does the port serve fewer flows than it did itself? The added flows of a failed sibling cannot explain that. */
bool verdict_share_is_own_loss(const struct verdict_share *s);
/* Is the port's own past enough to call the shortfall a fault? `may_be_moderate`: a clear loss need not be a large one. */
bool verdict_share_is_proven(const struct verdict_share *s, bool may_be_moderate);

#endif
