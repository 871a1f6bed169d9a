/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/agent/shell.h - what the files of the shell tell each other. For the files beside it alone. */
#ifndef EDGE_AGENT_SHELL_H
#define EDGE_AGENT_SHELL_H

#include "edge/agent/flows/internal.h"
#include "edge/agent/ops/ops.h"

/* ---- load.c: the store's records and members into the core, own records restated, facts filled. */
int agent_load(struct agent *a, struct err *e);

/* ---- origins.c */
void agent_origin_store(struct agent *a, const struct gossip_origin *g);
int agent_origins_load(struct agent *a); /* after the records */

/* ---- quarantine_trial.c */
/* Seconds. Of a child: of the processor's time, for a computation that never ends is poison too (one over the largest tables
 * takes a tenth of it); by the clock, after which the machine is slow, or what it waits for, and that says nothing. Of all
 * together, which the unit's TimeoutStartSec rests on. A test makes them shorter. */
extern struct agent_trial_limits {
	unsigned int cpu_s, child_s, all_s;
} agent_trial_limits;
int agent_poison_open(struct agent *a);
/* All is loaded: who is to blame for the last death is found out in child processes. */
void agent_poison_try(struct agent *a);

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
int agent_status_open(struct agent *a);
/* Problems that come and go, and how much was written, once a second into the events. */
void agent_status_tick(struct agent *a);

/* ---- trouble.c: these sentences, worst first, are what is wrong with this node; none takes the record back. */
int agent_trouble_tell(struct agent *a, const enum problem *id, const char *const *text,
		       size_t count);

/* ---- table_digests.c */
int agent_tables_open(struct agent *a);
void agent_tables_tick(struct agent *a);
void agent_tables_close(struct agent *a);
/* Who has just come has not heard what was said before. */
void agent_tables_newcomer(struct agent *a, const struct gossip_member *m);

#endif
