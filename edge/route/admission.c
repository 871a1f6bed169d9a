/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* A list cuts the addresses into spans with one verdict each; a service is reached where its open spans meet the common list's. */
#include "edge/route/admission.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "bpf/abi/dp_abi.h"
#include "edge/base/array.h"

#define DEPTH_MAX 130 /* all addresses, and prefixes of 0 to 128 bits within each other */

struct span { /* of addresses as numbers, both ends included */
	__uint128_t lo, hi;
};

struct admission_lists {
	const struct model_filter **filter; /* by list, address, length */
	size_t count;
	struct span all;   /* the family's addresses */
	struct span *open; /* what the list of every service lets in, in order */
	size_t open_count;
};

static struct span span_of(const struct ip_prefix *p)
{
	__uint128_t lo = 0;

	for (size_t i = 0; i < sizeof(p->addr.b); i++)
		lo = lo << 8 | p->addr.b[i];
	return (struct span){lo, p->bits == 128 ? lo : lo | ~(__uint128_t)0 >> p->bits};
}

int admission_filter_cmp(const void *x, const void *y)
{
	const struct model_filter *a = *(const struct model_filter *const *)x;
	const struct model_filter *b = *(const struct model_filter *const *)y;
	int c = strcmp(a->service, b->service);

	if (!c)
		c = memcmp(a->prefix.addr.b, b->prefix.addr.b, sizeof(a->prefix.addr.b));
	if (!c)
		c = (int)a->prefix.bits - (int)b->prefix.bits;
	if (!c)
		c = (int)a->verb - (int)b->verb; /* deny comes first */
	return c ? c : strcmp(a->lease.owner, b->lease.owner);
}

static size_t list_begin(const struct admission_lists *l, const char *list)
{
	size_t lo;

	ARRAY_LOWER_BOUND(lo, l->count, strcmp(l->filter[lo]->service, list) < 0);
	return lo;
}

/* ---- the spans that one list lets in, in order */

struct walk {
	const struct admission_lists *l;
	const char *list;
	size_t next;	/* filter */
	__uint128_t at; /* the first address that is not judged yet */
	struct level {
		__uint128_t hi;
		bool is_open;
	} within[DEPTH_MAX]; /* prefixes around `at`, the longest last */
	size_t depth;	     /* 0: all is judged */
};

static void walk_begin(struct walk *w, const struct admission_lists *l, const char *list,
		       bool is_open)
{
	w->l = l;
	w->list = list;
	w->next = list_begin(l, list);
	w->at = l->all.lo;
	w->within[0] = (struct level){l->all.hi, is_open};
	w->depth = 1;
}

/* Enters the prefixes that begin at w->at. Returns the last address before another one begins, or this one ends. */
static __uint128_t walk_enter(struct walk *w)
{
	for (; w->next < w->l->count && w->depth < DEPTH_MAX; w->next++) {
		const struct model_filter *f = w->l->filter[w->next];
		struct span s = span_of(&f->prefix);

		if (strcmp(f->service, w->list) != 0 || s.lo > w->within[w->depth - 1].hi)
			break;
		if (s.lo > w->at)
			return s.lo - 1;
		/* Of several filters for one prefix, the first decides. */
		if (w->next && !strcmp(w->l->filter[w->next - 1]->service, w->list) &&
		    !memcmp(&w->l->filter[w->next - 1]->prefix, &f->prefix, sizeof(f->prefix)))
			continue;
		w->within[w->depth++] = (struct level){s.hi, f->verb == DP_FILTER_ALLOW};
	}
	return w->within[w->depth - 1].hi;
}

static bool walk_next(struct walk *w, struct span *ret_span)
{
	while (w->depth) {
		struct span s = {w->at, walk_enter(w)};
		bool is_open = w->within[w->depth - 1].is_open;

		while (w->depth && w->within[w->depth - 1].hi == s.hi)
			w->depth--;
		w->at = s.hi + 1;
		if (is_open) {
			*ret_span = s;
			return true;
		}
	}
	return false;
}

/* ---- all lists */

int admission_new(const struct model_filter *const *filter, size_t count, uint8_t family,
		  struct admission_lists **ret_lists)
{
	static const struct ip_prefix all_v4 = {{{[10] = 0xff, [11] = 0xff}}, 96}, all_v6;
	struct admission_lists *l = calloc(1, sizeof(*l));
	struct walk w;

	if (l) {
		l->filter = calloc(count + 1, sizeof(struct model_filter *));
		l->open = calloc(2 * count + 1, sizeof(*l->open)); /* a prefix cuts twice */
	}
	if (!l || !l->filter || !l->open) {
		admission_free(l);
		return -ENOMEM;
	}
	l->all = span_of(family == 4 ? &all_v4 : &all_v6);
	for (size_t i = 0; i < count; i++)
		if (ip_is_v4(&filter[i]->prefix.addr) == (family == 4))
			l->filter[l->count++] = filter[i];
	qsort(l->filter, l->count, sizeof(struct model_filter *), admission_filter_cmp);
	walk_begin(&w, l, "", true);
	while (walk_next(&w, &l->open[l->open_count]))
		l->open_count++;
	*ret_lists = l;
	return 0;
}

static int cmp_overlap(const void *x, const void *y)
{
	const struct span *a = x, *b = y;

	return a->hi < b->lo ? -1 : a->lo > b->hi;
}

enum admission admission_of(const struct admission_lists *l, const struct model_service *s)
{
	struct span open;
	struct walk w;

	if (!l->open_count)
		return ADMISSION_COMMON;
	walk_begin(&w, l, s->name, !s->policy.is_closed);
	while (walk_next(&w, &open))
		if (bsearch(&open, l->open, l->open_count, sizeof(open), cmp_overlap))
			return ADMISSION_SOME;
	return ADMISSION_NONE;
}

void admission_free(struct admission_lists *l)
{
	if (!l)
		return;
	free(l->filter);
	free(l->open);
	free(l);
}
