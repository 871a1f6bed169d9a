/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/agent/regions/regions.h - the table of other regions. For edge/agent/ alone. */
#ifndef EDGE_AGENT_REGIONS_REGIONS_H
#define EDGE_AGENT_REGIONS_REGIONS_H

#include "edge/agent/maps/maps.h"
#include "edge/model/region_summary.h"

struct agent_region {
	char name[MODEL_NAME_MAX];
	struct summary *summary; /* in force, NULL = none came that could be read */
	struct gossip_version version;
	bool is_dead;
	bool is_unheard;     /* gossip calls it dead, but pings reach it */
	uint64_t unheard_ms; /* since when */
	uint8_t down[GOSSIP_DOWN_MAX][4];
	size_t down_count;
	bool is_unstored;
	int store_err; /* logged already */
	bool is_gone;  /* as the core was last told */
	uint64_t stored_ms;
};

struct agent_regions {
	struct agent_region *r[GOSSIP_REGIONS_MAX]; /* by name; they live as long as the agent */
	size_t count;
	uv_timer_t say_timer;
	uint64_t said_ms;
	char clash_text[AGENT_TEXT_MAX]; /* of the last view: a number that two have, "" = none */
};

/* ---- regions.c; all of it does nothing without a->regions */
/* All nodes that it had were removed, or have moved to another region. */
bool agent_region_is_gone(const struct agent *a, const char *name);
int agent_regions_open(struct agent *a);
void agent_regions_close(struct agent *a);
void agent_regions_free(struct agent *a);
void agent_regions_summary(struct agent *a, const struct gossip_summary *s);
void agent_regions_region(struct agent *a, const struct gossip_region *g);
/* A record came or went: this region's summary may be another one, and has another version. */
void agent_regions_changed(struct agent *a);
/* Summaries that were in quarantine, if the core has them. */
void agent_regions_again(struct agent *a);
/* The node of another region that a name or an id is for, with what a summary tells of it.
 * The node is headless while its region is unheard. */
bool agent_regions_find(const struct agent *a, const char *name, struct gossip_member *ret_member);
/* Like route_backend_model(), but a backend from a summary also has its node ports. */
struct model_backend agent_regions_backend(const struct agent *a, const struct route_backend *b);

/* ---- regions_status.c */
/* Has this node just started or met the mesh, and may it still lack the summary of another region? */
bool agent_regions_are_awaited(const struct agent *a);
/* is_local: those that only this node can see, else those that its whole region finds. */
void agent_regions_problems(const struct agent *a, bool is_local, struct problem_list *l);
/* The names of the two regions are in alphabetical order. */
void agent_region_cut_problem(struct problem_list *l, const char *one, const char *other);

/* ---- bgp_records.c: a member's BGP record, if its current version wrote it. */
bool agent_bgp_record(const struct agent *a, const struct node_id *id,
		      const struct model_node *node, struct record *ret_record,
		      struct model_bgp *ret_bgp);

/* ---- regions_store.c */
void agent_regions_load(struct agent *a);
/* Tells the core which regions are gone, and stores the summaries that are due. */
void agent_regions_tick(struct agent *a);
void agent_regions_store(struct agent *a, bool is_last);

/* Does traffic reach a node of that region through a relay? */
bool agent_region_is_bypassed(const struct agent *a, const char *name);

#endif
