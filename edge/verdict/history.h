/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/verdict/history.h - records how many new flows a port has got and served. PURE.
 *
 * A flow is served when the application sends it data. The history keeps the counts of recent half seconds, called spans.
 *
 * Units     *_ms are monotonic milliseconds, given by the caller; shares are between 0 and 1
 * Memory    a history is ready when it is zero
 */
#ifndef EDGE_VERDICT_HISTORY_H
#define EDGE_VERDICT_HISTORY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define VERDICT_SPANS 32       /* after so many spans, a lower share has become the port's past */
#define VERDICT_SAMPLES 64     /* of clients; they cover 3 s of a busy port */
#define VERDICT_HEIR_MS 12000u /* for so long, the share of a failed port is expected of its heir */
#define VERDICT_DUE_MS 1000u   /* a younger span's flows may still be waiting for their replies */
#define VERDICT_PAUSE_MS 4000u /* without a new flow */
#define VERDICT_STALE_MS 10000u
#define VERDICT_RECENT_MS 2500u
#define VERDICT_POLL_MAX_MS 60000u /* the longest poll that is waited for */
#define VERDICT_CLEAN_BELOW 0.85f  /* of the expected share; a smaller shortfall is ignored */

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
	bool has_fault; /* it gets few of its flows, so their gaps do not show the clients' pace */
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
	uint64_t gap_ms; /* the mean time between observations with a served flow */
	unsigned gaps;	 /* in that mean */
};

static inline void verdict_counts_add(struct verdict_counts *sum, const struct verdict_counts *c,
				      float factor)
{
	sum->asked += factor * c->asked;
	sum->served += factor * c->served;
	sum->seconds += factor * c->seconds;
	sum->late += factor * c->late;
	sum->missed += factor * c->missed;
	sum->import_asked += factor * c->import_asked;
	sum->import_served += factor * c->import_served;
}

static inline bool verdict_span_is_witnessed(const struct verdict_span *s)
{
	return 2 * s->usual > s->witnesses;
}

static inline bool verdict_counts_are_short(const struct verdict_counts *c)
{
	return c->served - c->late < VERDICT_CLEAN_BELOW * c->asked;
}

void verdict_history_add(struct verdict_history *h, const struct verdict_flows *f, uint64_t now_ms);
/* Starts the evidence again after a verdict. The flows since that time do not become part of the past. */
void verdict_history_restart(struct verdict_history *h, uint64_t since_ms);
/* Empties the spans since that time whose flows were served, because their replies may not have been delivered. */
void verdict_history_retract(struct verdict_history *h, uint64_t since_ms);
/* A cautious estimate of the share of recent flows, or imported flows, that were served promptly. Negative: too few flows. */
float verdict_history_recent(const struct verdict_history *h, bool is_import, uint64_t now_ms);
float verdict_history_usual(const struct verdict_history *h); /* the prompt share of its past */
/* That share up to the last prompt reply, or 0 if the reply is older than VERDICT_HEIR_MS. */
float verdict_history_legacy(const struct verdict_history *h, uint64_t now_ms);
bool verdict_history_is_imported(const struct verdict_history *h); /* most recent flows are */
/* When a client other than this one was last served. 0: never. */
uint64_t verdict_history_other_served_ms(const struct verdict_history *h, uint16_t client);
/* Lengthens a wait for clients in proportion, if the port usually serves a flow less often than every VERDICT_PAUSE_MS. h may be NULL. */
uint64_t verdict_history_paced_ms(const struct verdict_history *h, uint64_t ms);
/* The flows of the spans that began after that time. */
float verdict_history_asked_since(const struct verdict_history *h, uint64_t since_ms);
float verdict_history_flows_per_s(const struct verdict_history *h, uint64_t now_ms);

#endif
