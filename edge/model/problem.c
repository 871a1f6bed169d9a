/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/model/problem.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "gossip/base/hash.h"

#define SUFFIX_FORMAT " [%s]"
#define SUFFIX_MAX 64

#define X(name, id, severity, hop, phrase, meaning, fix)                                           \
	_Static_assert(sizeof(id) <= PROBLEM_ID_MAX, "the id fits a record");                      \
	_Static_assert(sizeof(" []" phrase) <= SUFFIX_MAX, "the phrase fits");
PROBLEM_TABLE(X)
#undef X

static const struct problem_info table[] = {
#define X(name, id, severity, hop, phrase, meaning, fix)                                           \
	{id, phrase, fix, PROBLEM_##severity, PROBLEM_HOP_##hop},
	PROBLEM_TABLE(X)
#undef X
};

const struct problem_info *problem_info(enum problem problem)
{
	return &table[problem];
}

enum problem problem_by_id(const char *id)
{
	for (size_t i = 0; i < sizeof(table) / sizeof(table[0]); i++)
		if (!strcmp(table[i].id, id))
			return (enum problem)i;
	return PROBLEM_OTHER;
}

const char *problem_severity_name(enum problem problem)
{
	return table[problem].severity == PROBLEM_CRITICAL ? "critical" : "warning";
}

const char *problem_hop_name(enum problem_hop hop)
{
	static const char *const name[] = {NULL,	  "edge",     "tunnel",	  "worker",
					   "application", "way_back", "node_port"};

	return hop <= PROBLEM_HOP_NODE_PORT ? name[hop] : NULL;
}

/* ---- the list */

static void drop_one(struct problem_list *l)
{
	enum problem_severity lowest = table[l->entry[l->count - 1].id].severity;
	uint8_t count[PROBLEM_COUNT] = {0}, most = 0;
	size_t at = 0;

	for (size_t i = 0; i < l->count; i++) {
		enum problem id = l->entry[i].id;

		if (table[id].severity == lowest && ++count[id] >= most) {
			most = count[id];
			at = i;
		}
	}
	l->count--;
	l->left_out++;
	memmove(&l->entry[at], &l->entry[at + 1], (l->count - at) * sizeof(*l->entry));
}

void problem_insert(struct problem_list *l, const struct problem_entry *e)
{
	struct problem_entry *entry = reallocarray(l->entry, l->count + 1, sizeof(*entry));
	size_t at = l->count;

	if (!entry) {
		l->left_out++;
		return;
	}
	for (; at && table[entry[at - 1].id].severity < table[e->id].severity; at--)
		entry[at] = entry[at - 1];
	entry[at] = *e;
	l->entry = entry;
	if (++l->count > PROBLEMS_MAX)
		drop_one(l);
}

void problem_add(struct problem_list *l, enum problem id, const struct problem_subject *subject,
		 const char *fmt, ...)
{
	const struct problem_subject *s = subject ? subject : PROBLEM_OF(0);
	struct problem_entry e = {.id = id, .vip = s->vip, .family = s->family, .fix = s->fix};
	va_list ap;

	e.hop = s->hop || s->has_no_hop ? s->hop : table[id].hop;
	snprintf(e.service, sizeof(e.service), "%s", s->service ? s->service : "");
	snprintf(e.node, sizeof(e.node), "%s", s->node ? s->node : "");
	snprintf(e.peer, sizeof(e.peer), "%s", s->peer ? s->peer : "");
	snprintf(e.item, sizeof(e.item), "%s", s->item ? s->item : "");
	va_start(ap, fmt);
	vsnprintf(e.text, sizeof(e.text), fmt, ap);
	va_end(ap);
	/* Several backends can report the same problem of their service. */
	for (size_t i = 0; i < l->count; i++)
		if (!strcmp(l->entry[i].text, e.text) &&
		    problem_key(&l->entry[i]) == problem_key(&e))
			return;
	problem_insert(l, &e);
}

void problem_list_merge(struct problem_list *l, const struct problem_list *from)
{
	for (size_t i = 0; i < from->count; i++)
		problem_insert(l, &from->entry[i]);
	l->left_out += from->left_out;
}

void problem_list_clear(struct problem_list *l)
{
	free(l->entry);
	*l = (struct problem_list){0};
}

uint64_t problem_key(const struct problem_entry *e)
{
	const char *name[] = {table[e->id].id, e->service, e->node, e->peer, e->item};
	uint64_t h = hash_add(HASH_INIT, &e->vip, sizeof(e->vip));

	for (size_t i = 0; i < sizeof(name) / sizeof(name[0]); i++)
		h = hash_add(h, name[i], strlen(name[i]) + 1);
	return hash_add(h, &e->hop, sizeof(e->hop)) | 1;
}

/* ---- texts */

/* The first letters of the placeholders differ. */
static const char *subject_name(const struct problem_entry *e, char letter, char ip[IP_TEXT_MAX])
{
	switch (letter) {
	case 's':
		return e->service;
	case 'n':
		return e->node;
	case 'p':
		return e->peer;
	case 'i':
		return e->item;
	default:
		return ip_is_zero(&e->vip) ? "" : ip_text(&e->vip, ip);
	}
}

const char *problem_fix(const struct problem_entry *e, char buf[PROBLEM_FIX_MAX])
{
	size_t len = 0, kept = 0;
	bool is_complete = true;
	char ip[IP_TEXT_MAX];

	for (const char *c = e->fix ? e->fix : table[e->id].fix; *c && len < PROBLEM_FIX_MAX - 1;
	     c++) {
		if (*c == '{') {
			const char *name = subject_name(e, c[1], ip);

			is_complete &= name[0] != 0;
			len += (size_t)snprintf(buf + len, PROBLEM_FIX_MAX - len, "%s", name);
			c += strcspn(c, "}");
		} else if (len || *c != ' ') {
			buf[len++] = *c;
		}
		if (*c == '.' && (!c[1] || c[1] == ' ')) {
			len = kept = is_complete ? len : kept;
			is_complete = true;
		}
	}
	buf[kept] = 0;
	return buf;
}

const char *problem_add_phrase(enum problem problem, const char *text, char *buf, size_t cap)
{
	char suffix[SUFFIX_MAX];
	size_t len, suffix_len;

	snprintf(buf, cap, "%s", text);
	if (strstr(buf, table[problem].phrase))
		return buf;
	suffix_len = (size_t)snprintf(suffix, sizeof(suffix), SUFFIX_FORMAT, table[problem].phrase);
	if (suffix_len >= cap)
		return buf;
	len = strnlen(buf, cap - 1 - suffix_len);
	memcpy(buf + len, suffix, suffix_len + 1);
	return buf;
}

void problem_strip_phrase(enum problem problem, char *text)
{
	char suffix[SUFFIX_MAX];
	size_t len = strlen(text);
	size_t suffix_len =
		(size_t)snprintf(suffix, sizeof(suffix), SUFFIX_FORMAT, table[problem].phrase);

	if (len >= suffix_len && !strcmp(text + len - suffix_len, suffix))
		text[len - suffix_len] = 0;
}
