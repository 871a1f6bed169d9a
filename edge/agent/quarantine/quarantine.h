/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/agent/quarantine/quarantine.h - finds, lists and releases records that crash edged. For edge/agent/ alone. */
#ifndef EDGE_AGENT_QUARANTINE_QUARANTINE_H
#define EDGE_AGENT_QUARANTINE_QUARANTINE_H

#include "edge/agent/regions/regions.h"

/* ---- quarantine.c */
int agent_poison_open(struct agent *a);
void agent_poison_problems(const struct agent *a, struct problem_list *l);
/* The record that the core has under an entry's name. */
bool agent_poison_core_record(const struct agent *a, const struct poison_entry *e,
			      struct record *ret_record);

/* ---- quarantine_trial.c: after the records are loaded, child processes search for the one that caused the last crash. */
void agent_poison_try(struct agent *a);

#endif
