/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/agent/shell.h - what the files of the shell tell each other. For the files beside it alone. */
#ifndef EDGE_AGENT_SHELL_H
#define EDGE_AGENT_SHELL_H

#include "edge/agent/flows/internal.h"
#include "edge/agent/guard/guard.h"
#include "edge/agent/problems/problems.h"
#include "edge/agent/quarantine/quarantine.h"

struct agent_status {
	struct problem_list own;       /* what only this node can see */
	struct problem_list reach;     /* connectivity findings, as of reach_ms */
	struct problem_list tokens;    /* fleet tokens that admit no machine, as of tokens_ms */
	struct problem_list own_token; /* the same for the token of this node's return */
	uint64_t tokens_ms;
	struct view_problems of_view;
	struct problem_list all; /* the result of agent_problems() */
	struct open_problems open;
	uint64_t seen_key[PROBLEMS_MAX]; /* of `own`, as of problems_ms */
	size_t seen_count;
	uint64_t slot_key[PROBLEMS_MAX]; /* of the published problems; 0 = the slot is free */
	uint64_t refresh_ms;		 /* when their texts are published again */
	uint32_t rescues;		 /* of the store, and when the last one was seen */
	uint64_t rescue_ms;
	uint64_t problems_ms, reach_ms;
	bool is_removed; /* this node, by the others */
};

struct shell_state {
	uv_timer_t tick_timer, health_timer;
	uint32_t ticks;
	long trimmed_faults;		     /* page faults until the heap was last trimmed */
	struct generation_write *generation; /* the latest that waits for the store, or NULL */
	char conflict_text[AGENT_TEXT_MAX];
	uint64_t conflict_ms;
	uint64_t joined_ms;	/* seed.c: another live member was seen first, 0 = never */
	bool is_alone;		/* contact.c: the log says that no other node was heard */
	size_t strangers;	/* that the log has named */
	uint64_t saved_refused; /* save.c: the store's counters when it last had all records */
	uint32_t saved_reopens;
	struct agent_status status;
	void (*close_cb)(void *arg);
	void *close_arg;
};

/* ---- records.c: a record has come into force, or is gone. */
void agent_on_record(struct agent *a, const struct gossip_event *ev);

/* ---- load.c: the store's records and members into the core, own records restated, facts filled. */
int agent_load(struct agent *a, struct err *e);

/* ---- save.c */
void agent_member_store(struct agent *a, const struct gossip_member *m);
void agent_save_check(struct agent *a); /* tells the core whether the database keeps up */
void agent_save_tick(struct agent *a);	/* writes what a failed disk has missed */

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
void agent_status_free(struct agent *a); /* every list of problems */

/* ---- trouble.c: publishes the problems of this node, and withdraws those that have ended. */
void agent_trouble_tell(struct agent *a, const struct problem_list *l);

#endif
