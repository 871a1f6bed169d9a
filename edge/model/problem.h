/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/model/problem.h - the problems that `status` reports, and the list that collects them. PURE.
 *
 *   problem_add(list, PROBLEM_NO_BACKEND, PROBLEM_OF(.service = name), "service %s has no backend", name);
 *
 * The id, the hop and the subjects identify a problem. Its text is only for people.
 */
#ifndef EDGE_MODEL_PROBLEM_H
#define EDGE_MODEL_PROBLEM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "edge/base/ip.h"
#include "edge/model/problem_table.h"

#define PROBLEMS_MAX 100 /* in a list; more are counted */
/* These sizes include the NUL. */
#define PROBLEM_ID_MAX 32
#define PROBLEM_NAME_MAX 32
#define PROBLEM_ITEM_MAX 160
#define PROBLEM_TEXT_MAX 448

/* These numbers are never stored or sent. */
enum problem {
#define X(name, ...) PROBLEM_##name,
	PROBLEM_TABLE(X)
#undef X
		PROBLEM_COUNT
};

/* Where packets stop. These numbers are sent to other nodes. */
enum problem_hop {
	PROBLEM_HOP_NONE,
	PROBLEM_HOP_EDGE,
	PROBLEM_HOP_TUNNEL,
	PROBLEM_HOP_WORKER,
	PROBLEM_HOP_APPLICATION,
	PROBLEM_HOP_WAY_BACK,
	PROBLEM_HOP_NODE_PORT,
};

enum problem_severity { PROBLEM_WARNING, PROBLEM_CRITICAL };

struct problem_info {
	const char *id, *phrase, *fix;
	enum problem_severity severity;
	enum problem_hop hop;
};

/* What a problem is about. Every member is optional.
 * If a problem has a hop but no service, `status` derives the services from the VIP, or else from the nodes. */
struct problem_subject {
	const char *service;
	const char *node; /* defaults to the node that reports a problem of its own */
	const char *peer; /* a second node, such as the other end of a tunnel */
	const char *item; /* a backend, interface, container, region or similar */
	struct ip_addr vip;
	uint8_t family; /* 4 or 6: all services of that family. It is not sent to other nodes */
	enum problem_hop hop; /* overrides the hop in the table */
	bool has_no_hop;      /* overrides it with PROBLEM_HOP_NONE */
	const char *fix; /* a constant that overrides the fix in the table, on this node only */
};
#define PROBLEM_OF(...) (&(const struct problem_subject){__VA_ARGS__})

struct problem_entry {
	enum problem id;
	enum problem_hop hop;
	char service[PROBLEM_NAME_MAX], node[PROBLEM_NAME_MAX], peer[PROBLEM_NAME_MAX];
	char item[PROBLEM_ITEM_MAX];
	struct ip_addr vip;
	uint8_t family;
	char reporter[2 * PROBLEM_NAME_MAX + 8]; /* "NAME (REGION)" of another node, or "" */
	char text[PROBLEM_TEXT_MAX];
	const char *fix;
};

/* Ordered by severity, then by arrival. A zeroed list is empty, and problem_list_clear() frees it. */
struct problem_list {
	struct problem_entry *entry;
	size_t count;
	size_t left_out; /* for lack of room or memory */
};

const struct problem_info *problem_info(enum problem problem);
/* PROBLEM_OTHER if the id is unknown. */
enum problem problem_by_id(const char *id);
const char *problem_severity_name(enum problem problem);
const char *problem_hop_name(enum problem_hop hop); /* NULL for none, or for an unknown number */

/* A full list drops a problem of the lowest severity, and of the most frequent id among those. subject may be NULL. */
void problem_add(struct problem_list *l, enum problem id, const struct problem_subject *subject,
		 const char *fmt, ...) __attribute__((format(printf, 4, 5)));
void problem_insert(struct problem_list *l, const struct problem_entry *e);
void problem_list_merge(struct problem_list *l, const struct problem_list *from);
void problem_list_clear(struct problem_list *l);

/* A hash of the id, the hop and the subjects. It is never 0. */
uint64_t problem_key(const struct problem_entry *e);
/* The fix with the names of the subjects. A sentence that needs a missing subject is left out. */
#define PROBLEM_FIX_MAX 480
const char *problem_fix(const struct problem_entry *e, char buf[PROBLEM_FIX_MAX]);

/* Copies the text, and appends " [PHRASE]" unless it contains the problem's phrase. A long text is cut so that the phrase fits. */
const char *problem_add_phrase(enum problem problem, const char *text, char *buf, size_t cap);
/* Removes what problem_add_phrase() appended. */
void problem_strip_phrase(enum problem problem, char *text);

#endif
