/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/agent/shell.h - what the files of the shell tell each other. For the files beside it alone. */
#ifndef EDGE_AGENT_SHELL_H
#define EDGE_AGENT_SHELL_H

#include "edge/agent/flows/internal.h"
#include "edge/agent/quarantine/quarantine.h"

#define AGENT_REACH_MAX 8 /* findings that status shows */
struct agent_status {
	char problem_text[AGENT_PROBLEMS_MAX][AGENT_TEXT_MAX]; /* what agent_look() shows */
	uint64_t problem_seen[AGENT_PROBLEMS_MAX];	       /* hashes of those in the events */
	size_t problem_seen_count;
	size_t own_count; /* the first so many problems are this node's own: no other node sees them */
	uint64_t own_told; /* a sum of the hashes of those in its record, 0 = not known */
	uint32_t rescues;  /* of the store, and when the last one was seen */
	uint64_t rescue_ms;
	uint64_t problems_ms;				  /* when they were last compared */
	char reach_text[AGENT_REACH_MAX][AGENT_TEXT_MAX]; /* members that don't hear each other */
	enum problem reach_id[AGENT_REACH_MAX];
	size_t reach_count;
	uint64_t reach_ms;
	bool is_removed; /* this node, by the others */
};

struct shell_state {
	uv_timer_t tick_timer, health_timer;
	LIST_HEAD(, generation_write)
	generations; /* of this node's generation, waiting for the store */
	char conflict_text[AGENT_TEXT_MAX];
	uint64_t conflict_ms;
	uint64_t joined_ms; /* seed.c: another live member was seen first, 0 = never */
	bool has_met;	    /* contact.c: another node was heard since the start */
	bool is_alone;	    /* the log says that none was */
	size_t strangers;   /* that the log has named */
	struct agent_status status;
	void (*close_cb)(void *arg);
	void *close_arg;
};

/* ---- records.c: a record has come into force, or is gone. */
void agent_on_record(struct agent *a, const struct gossip_event *ev);

/* ---- load.c: the store's records and members into the core, own records restated, facts filled. */
int agent_load(struct agent *a, struct err *e);

/* ---- origins.c */
void agent_origin_store(struct agent *a, const struct gossip_origin *g);
int agent_origins_load(struct agent *a); /* after the records */

/* How long a node that is alone, though others are configured, waits with a seed. */
#define AGENT_SEED_UNREACHED_MS 10000
/* ---- seed.c: makes the flow seed, if there is none and this node is the one to do so. */
void agent_seed_tick(struct agent *a);

/* ---- contact.c */
/* Other nodes are configured as seeds, and nobody was heard since the start. */
bool agent_is_unmet(struct agent *a);
#define AGENT_ADDRS_TEXT 140
/* True: so for some seconds. text: the seeds. */
bool agent_silent_seeds(struct agent *a, char text[AGENT_ADDRS_TEXT]);
/* How many speak to this node with another cluster key. text: from where. */
size_t agent_strangers(const struct agent *a, char text[AGENT_ADDRS_TEXT]);
/* Into the log when it begins and ends. */
void agent_contact_tick(struct agent *a);

/* ---- status.c */
/* Problems that come and go, and how much was written, once a second into the events. */
void agent_status_tick(struct agent *a);

/* ---- trouble.c: these sentences, worst first, are what is wrong with this node; none takes the record back. */
int agent_trouble_tell(struct agent *a, const enum problem *id, const char *const *text,
		       size_t count);

#endif
