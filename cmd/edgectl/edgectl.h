/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/edgectl/edgectl.h - what the subcommands share. One file per noun; each gives a table of its commands.
 *
 * A command is data: the method it calls, the arguments it takes, and how its result is shown. Results come from the daemon
 * and are shown as text that no terminal can be upset by. Exit codes: 0 ok, 1 refused or not found, 2 usage, 3 the daemon
 * can't be reached (or makes no sense).
 */
#ifndef CMD_EDGECTL_EDGECTL_H
#define CMD_EDGECTL_EDGECTL_H

#include <jansson.h>
#include <msgpack.h>

#include "cmd/edgectl/options.h"
#include "cmd/rpc/client.h"
#include "cmd/rpc/args.h"
#include "cmd/rpc/json.h"

enum ectl_exit {
	ECTL_OK = 0,
	ECTL_REFUSED = 1,
	ECTL_USAGE = 2,
	ECTL_CRITICAL = 2,
	ECTL_UNREACHABLE = 3
};

/* ---- commands */

#define ECTL_OPTIONS_MAX 24
#define ECTL_WORDS_MAX 3
struct ectl_line;
struct ectl_command {
	const char *noun, *verb; /* verb NULL: the noun alone */
	const char *method;	 /* NULL if run() chooses its own calls */
	const char *help;	 /* one sentence */
	const char *
		details; /* optional; indented lines are not wrapped, and a tab makes two columns */
	const char *example; /* command lines; the first one also appears in the help of the noun */
	struct ectl_option positional[ECTL_WORDS_MAX], option[ECTL_OPTIONS_MAX];
	size_t options_bytes; /* the size of the struct that its ECTL_OWN() rows refer to */
	/* Before the call: what can be judged here is a usage error. May fill in defaults. NULL = nothing to do. */
	int (*check)(struct ectl_line *l, struct err *e);
	void (*show)(const msgpack_object *result);
	/* What the result means for scripts; NULL = it is fine. */
	enum ectl_exit (*judge)(const msgpack_object *result);
	/* Instead of one call and show(): a command that goes on for a while. As ctl_call(); ret_exit is for 0. */
	int (*run)(const struct ectl_line *l, struct ctl_client *c, enum ectl_exit *ret_exit,
		   struct err *e);
	bool is_local; /* run() needs no edged, and gets no client */
};
extern const struct ectl_command ectl_status_commands[], ectl_node_commands[],
	ectl_region_commands[], ectl_service_commands[], ectl_backend_commands[],
	ectl_container_commands[], ectl_route_commands[], ectl_stats_commands[],
	ectl_top_commands[], ectl_trace_commands[], ectl_hist_commands[], ectl_capture_commands[],
	ectl_filter_commands[], ectl_events_commands[], ectl_plan_commands[],
	ectl_verify_commands[], ectl_wait_commands[], ectl_quarantine_commands[],
	ectl_keys_commands[], ectl_mesh_commands[], ectl_doctor_commands[], ectl_apply_commands[],
	ectl_clients_commands[], ectl_publish_commands[], ectl_history_commands[],
	ectl_undo_commands[], ectl_resolve_commands[],
	ectl_export_commands[]; /* noun NULL ends each */
extern bool ectl_is_wide;

/* ---- commands.c: finding a command */
#define ECTL_NAME_MAX 64
extern const struct ectl_command *const ectl_tables[]; /* one for each noun; NULL ends the list */
const struct ectl_command *ectl_find_noun(const char *noun); /* its table, or NULL */
const struct ectl_command *ectl_find_verb(const struct ectl_command *table, const char *verb);
const char *ectl_command_name(const struct ectl_command *c, char buf[ECTL_NAME_MAX]);
/* These set e to an error with a suggestion, and return -EINVAL. verb is NULL if none was typed. */
int ectl_unknown_noun(const char *noun, struct err *e);
int ectl_unknown_verb(const struct ectl_command *table, const char *verb, struct err *e);

/* ---- args.c: the command line */
#define ECTL_SOCKET_DEFAULT "/run/edge/edged.sock"
struct ectl_line {
	const char *socket;
	bool is_json, is_help, is_help_all, is_version;
	bool is_wide;	  /* tables have more columns */
	bool is_forced;	  /* no question is asked */
	const char *node; /* the command reads this node instead of the local one; or NULL */
	bool is_all;	  /* it reads all nodes */
	bool is_check; /* the output is one line for a monitoring system, and any failure exits with ECTL_UNREACHABLE */
	bool is_nagios; /* is_check, and a critical problem exits with ECTL_CRITICAL */
	const struct ectl_command *table;   /* of the noun, or NULL */
	const struct ectl_command *command; /* NULL: only is_help or is_version */
	struct ctl_args args;		    /* the parameters of the request */
	void *options;			    /* the command's own struct, or NULL */
};
/* Returns 0, or -EINVAL with e set for a usage error. In both cases the caller frees line->options. */
int ectl_parse(int argc, char **argv, struct ectl_line *line, struct err *e);
#define ECTL_WIDE                                                                                  \
	{                                                                                          \
		"wide", NULL, "show more columns, and do not shorten any", ECTL_COMMON(is_wide)    \
	}

/* ---- help.c: prints the help for as much of a command as was typed */
void ectl_help(const struct ectl_line *l);

/* ---- request.c */
/* What the command has done. ectl_print_json() reports it as `changed`. */
extern enum ectl_effect { ECTL_EFFECT_UNKNOWN, ECTL_UNCHANGED, ECTL_CHANGED } ectl_effect;
/* The ordinary command: one call of its method, shown. */
int ectl_ask_once(const struct ectl_line *l, struct ctl_client *c, enum ectl_exit *ret_exit,
		  struct err *e);
/* Prints a result as the command line wants it, and lets the command judge it. */
void ectl_answer(const struct ectl_line *l, const msgpack_object *result, enum ectl_exit *ret_exit);
void ectl_print_json_line(const json_t *j); /* on one line */
void ectl_print_json(json_t *j);	    /* and lets go of it */
/* The result of `status`, for a caller that does not need the backends. As ctl_call(). */
int ectl_brief_status(struct ctl_client *c, const msgpack_object **ret_result, struct err *e);
/* As ectl_call(), for a change. It adds the author and --force, and prints edged's warning. */
int ectl_change(const struct ectl_line *l, struct ctl_client *c, const char *method,
		const struct ctl_args *args, const msgpack_object **ret_result, struct err *e);
/* As ectl_find_verb(), without aliases. */
const struct ectl_command *ectl_find_exact(const struct ectl_command *table, const char *verb);

/* ---- remote.c: commands that read other nodes */
/* clang-format off */
#define ECTL_NODE_OPTIONS(all_help)                                                                \
	{"node", "NODE", "run the command on this node", ECTL_COMMON(node)},                       \
	{"all", NULL, all_help, ECTL_COMMON(is_all)}
/* clang-format on */
struct ectl_reply {
	const char *node, *region;
	const msgpack_object *result; /* NULL: `error` says why */
	struct err error;
	bool is_refused; /* the error is the node's own answer */
	msgpack_unpacked unpacked;
};
struct ectl_replies {
	struct ectl_reply *reply; /* with --all, the local node comes first */
	size_t count, missing;
};
/* Calls the command's method on the local node, on --node or on --all. As ctl_call(); it fails if no node has a result.
 * The replies are valid until the next call of this function or of ectl_call(). */
int ectl_read(const struct ectl_line *l, struct ctl_client *c, const char *method,
	      const struct ctl_args *args, const struct ectl_replies **ret_replies, struct err *e);
/* Names the nodes without a result: as the key "unanswered" of `json`, or on standard error if that is NULL. */
void ectl_report_missing(const struct ectl_replies *all, json_t *json);
/* run() of a command with ECTL_NODE_OPTIONS whose --all lists each node's result. */
int ectl_ask_nodes(const struct ectl_line *l, struct ctl_client *c, enum ectl_exit *ret_exit,
		   struct err *e);

/* ---- stats_sum.c */
/* Removes from one node's services the traffic that another node has counted first. */
void ectl_stats_keep_entered(json_t *stats);
/* Adds one node's result of `stats`, which may have rates, to the sum. The sum begins as an empty object. */
void ectl_stats_add(json_t *sum, const struct ectl_reply *from, json_t *stats);
/* Takes a list, and returns its `count` items with the highest packets_per_s, in that order. */
json_t *ectl_busiest(json_t *list, size_t count);

/* ---- guard.c */
/* Waits for the verdict on a change, after a ctl_keep_result(). CTL_REFUSED: the change is not kept. */
int ectl_guard(const struct ectl_line *l, struct ctl_client *c, const char *id, struct err *e);
extern json_t *ectl_guard_result; /* with --json, for ectl_print_json(); NULL = none */

/* ---- result.c: reading results; a field that is missing or of another type reads as empty, 0, false */
#define ECTL_TEXT_MAX 512
const msgpack_object *ectl_get(const msgpack_object *map, const char *key); /* NULL = none */
const char *ectl_str(const msgpack_object *map, const char *key); /* valid as long as the result */
const char *ectl_text(const msgpack_object *map, const char *key,
		      char buf[ECTL_TEXT_MAX]); /* a copy */
/* Problem i of a status result. Returns text. Both texts are "" past the last problem. */
const char *ectl_problem(const msgpack_object *status, size_t i, char text[ECTL_TEXT_MAX],
			 char fix[ECTL_TEXT_MAX]);
const char *ectl_node_state(const msgpack_object *node, char text[ECTL_TEXT_MAX]);
unsigned long long ectl_uint(const msgpack_object *map, const char *key);
bool ectl_has(const msgpack_object *map, const char *key); /* there, and not nil */
bool ectl_bool(const msgpack_object *map, const char *key);
/* Elements of a list: 0 if it is none. */
size_t ectl_count(const msgpack_object *map, const char *key);
const msgpack_object *ectl_at(const msgpack_object *map, const char *key, size_t i);
/* A list of texts, commas between. */
const char *ectl_join(const msgpack_object *map, const char *key, char buf[ECTL_TEXT_MAX]);
/* "3.2 s ago", "-" for nil */
const char *ectl_ago(const msgpack_object *map, const char *key, char buf[32]);
const char *ectl_span(const msgpack_object *map, const char *key, char buf[32]);
void ectl_show_text(const msgpack_object *r); /* {text} of a change */

/* ---- table.c: aligned columns on stdout */
#define ECTL_COLUMNS_MAX 12
struct ectl_table;
/* So many columns a line at most, if not 0: texts of columns that may be cut are. */
extern size_t ectl_table_room;
/* heads: column titles, NULL ends; one that begins with '>' is right-aligned, one with '~' may be cut. A column with '?'
 * is left out if it has no values, or to make room. */
struct ectl_table *ectl_table_new(const char *const *heads);
/* An empty text is printed as "-", and a single blank leaves the cell empty. */
void ectl_cell(struct ectl_table *t, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void ectl_group(struct ectl_table *t,
		const char *title); /* a line of its own, before the next row */
void ectl_table_print(struct ectl_table *t, const char *indent); /* and frees it */
/* One line of text, made harmless. */
void ectl_line(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
void ectl_lines(const msgpack_object *map, const char *key,
		const char *prefix); /* a list of texts */

/* Prints `lead` and the text, wrapped at ectl_table_room. Further lines are indented like the text. Backquoted commands stay whole. */
void ectl_paragraph(const char *lead, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* As ectl_line(), on standard error. */
void ectl_error_line(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
/* "" for one and "s" for any other count. */
const char *ectl_plural(uint64_t count);
void *ectl_need(void *p); /* NULL: says that memory ran out, and ends */

/* Parts of results that several commands show. */
void ectl_show_nodes(const msgpack_object *r, const char *indent);
/* Lists the nodes of each version, followed by an empty line. Prints nothing if the known versions agree. */
void ectl_show_versions(const msgpack_object *r);
void ectl_show_services(const msgpack_object *r, const char *indent);
void ectl_show_filters(const msgpack_object *r, const char *indent);
/* "hash=source pps=1000" */
const char *ectl_policy(const msgpack_object *service, char buf[ECTL_TEXT_MAX]);
void ectl_show_backends(const msgpack_object *r, const char *indent);
/* As ectl_ask_once(), with the backends' open flows counted now. */
int ectl_ask_counted(const struct ectl_line *l, struct ctl_client *c, enum ectl_exit *ret_exit,
		     struct err *e);
/* Who drained what, until when and why; only: of the one with this name, NULL = all. */
void ectl_show_drains(const msgpack_object *r, const char *only);

/* ---- outcomes.c: a table of the items that have "outcomes". It follows an empty line; without such items, nothing is printed. */
struct ectl_outcomes {
	size_t busiest; /* each list adds only so many of its busiest items; 0 = all, in order */
	struct ectl_table *table;
	json_t *names; /* of the rows, because results repeat items for each address family */
};
void ectl_outcomes_add(struct ectl_outcomes *list, const msgpack_object *item,
		       const char *name_key);
void ectl_outcomes_add_all(struct ectl_outcomes *list, const msgpack_object *r, const char *key,
			   const char *name_key);
void ectl_outcomes_print(struct ectl_outcomes *list); /* and frees the rows */
/* The share of the flows under this key. It is rounded down, so that 100 % means all. */
void ectl_share_cell(struct ectl_table *t, const msgpack_object *outcomes, const char *key);
void ectl_time_cell(struct ectl_table *t, uint64_t us); /* 0 = no sample */
/* The table of a result's services and backends. */
void ectl_show_outcomes(const msgpack_object *r, const char *service_key, size_t busiest);

/* ---- drain.c: what `backend drain`, `node drain` and `region drain` share */
struct ectl_drain_options {
	uint64_t wait_ms; /* 0 without --wait */
};
int ectl_drain(const struct ectl_line *l, struct ctl_client *c, enum ectl_exit *ret_exit,
	       struct err *e);
struct ectl_drain_wait {
	uint64_t begun_ms, limit_ms;
	bool ignores_flows; /* the wait ends when all edges apply the drain */
};
/* Waits for the drain of the backend in l->args.spec, and prints why if it is not done. As ectl_call(). */
int ectl_drain_await(const struct ectl_line *l, struct ctl_client *c,
		     const struct ectl_drain_wait *wait, bool *ret_is_done, struct err *e);
#define ECTL_WAIT_MAX_MS (UINT64_C(1000) * 3600 * 1000)
/* clang-format off */
#define ECTL_DRAIN_OPTIONS                                                                         \
	{"reason", "TEXT", "a note that edgectl status shows", ECTL_PARAM(reason)},                \
	{"seconds", "DURATION", "end the drain after this time, such as 30m (default: never)",     \
	 ECTL_PARAM(seconds), .unit = ECTL_SECONDS},                                               \
	{"wait", "DURATION",                                                                       \
	 "wait until all edges apply the drain and no flow is left; exit with 1 if that takes "    \
	 "longer than DURATION (default: no limit)",                                               \
	 ECTL_OWN(struct ectl_drain_options, wait_ms), .unit = ECTL_MILLISECONDS,                  \
	 .max = ECTL_WAIT_MAX_MS, .implied = "forever"},                                           \
	ECTL_CHANGE_OPTIONS
/* clang-format on */
/* "3 (2 TCP, 1 UDP)", "0" or "unknown", from the keys flows, tcp_flows and udp_flows. */
const char *ectl_flows(const msgpack_object *map, char buf[ECTL_TEXT_MAX]);
void ectl_warn_unheard(const msgpack_object *r); /* if the result lists such nodes */

/* ---- terminal.c */
/* Did a person type this command at a shell prompt? Always false with --json. */
bool ectl_is_typed(const struct ectl_line *l);
/* Was the terminal opened for this command only, as by `ssh -t HOST edgectl ...`? Always false with --json. */
bool ectl_owns_terminal(const struct ectl_line *l);
size_t ectl_terminal_columns(void); /* of standard output; 80 if they are unknown */
/* Asks on standard error and reads the reply. The default is no. */
bool ectl_says_yes(const char *question);

/* ---- confirm.c: run() of commands that may leave nobody to serve a service, or to be served; --force asks nothing. */
int ectl_take_out(const struct ectl_line *l, struct ctl_client *c, enum ectl_exit *ret_exit,
		  struct err *e);
/* Makes the change of ectl_take_out(), but does not print its result. */
int ectl_change_confirmed(const struct ectl_line *l, struct ctl_client *c,
			  const msgpack_object **ret_result, struct err *e);
/* For a change that may move a backend's port. A person is asked, and a script needs --force. */
int ectl_move_ports(const struct ectl_line *l, struct ctl_client *c, enum ectl_exit *ret_exit,
		    struct err *e);
/* clang-format off */
#define ECTL_MESSAGE {"message", "TEXT", "a note that edgectl history shows", ECTL_PARAM(message)}
#define ECTL_GUARD \
	{"guard", "DURATION", "watch the clients for this time, and revert the change if it harms them", \
	 ECTL_PARAM(guard), .unit = ECTL_SECONDS}
#define ECTL_IF_NEEDED \
	{"if-needed", NULL, "succeed if the result is already there, and fail if something different is", ECTL_FLAG(if_needed)}
#define ECTL_CHANGE_OPTIONS \
	{"force", NULL, "do not ask for confirmation, and override protect=on", ECTL_COMMON(is_forced)}, ECTL_MESSAGE, ECTL_GUARD
/* clang-format on */
#define ECTL_FORCE_REMOVAL                                                                         \
	{                                                                                          \
		"force", NULL, "remove or replace a node even if this node may be cut off",        \
			ECTL_COMMON(is_forced)                                                     \
	}
/* check() of commands whose --force is for edged. */
int ectl_pass_force(struct ectl_line *l, struct err *e);

#endif
