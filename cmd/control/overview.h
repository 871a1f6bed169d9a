/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/control/overview.h - the mesh by region: `overview` in the result of status. docs/reference/json.md describes the keys. */
#ifndef CMD_CONTROL_OVERVIEW_H
#define CMD_CONTROL_OVERVIEW_H

#include "cmd/control/internal.h"
#include "edge/agent/flows/traffic.h"

/* In ascending order of weight. */
enum overview_fault {
	OVERVIEW_WORKS,
	OVERVIEW_LOSSY,	 /* a tunnel loses some packets */
	OVERVIEW_TUNNEL, /* a tunnel is broken */
	OVERVIEW_CUT,	 /* the regions do not reach each other */
};

/* One direction between two regions, or the inside of one. */
struct overview_path {
	char from[MODEL_NAME_MAX], to[MODEL_NAME_MAX];
	double packets_per_s;
	enum overview_fault fault;
	const char *relay; /* "" = none */
};

struct overview_paths {
	struct overview_path
		*path; /* by `from` and `to`; only those with traffic, a fault or a relay */
	size_t count, room;
	bool *is_cut_off; /* by view node index: a fault lies between that node and this one */
	bool is_short;	  /* of memory */
};

/* ---- overview_paths.c */
/* 0 | -ENOMEM. Call overview_paths_done() in both cases. */
int overview_paths_init(struct overview_paths *p, const struct ctl_look *l,
			const struct problem_list *problems);
void overview_paths_done(struct overview_paths *p);
void overview_put_paths(const struct overview_paths *p, struct ctl_out *o);
void overview_put_rate(struct ctl_out *o, const char *key, double packets_per_s);

/* ---- overview.c: the key "overview" into the open map. */
void ctl_put_overview(const struct ctl_look *l, const struct problem_list *problems,
		      struct ctl_out *o);

#endif
