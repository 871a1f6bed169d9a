/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/route/sources.h"

#include "bpf/abi/dp_abi.h"
#include "edge/base/array.h"

struct span { /* the filters of one list that lie within a prefix */
	const struct route_source *source;
	size_t count;
	bool is_denied; /* where none of them matches */
};

static int list_cmp(const struct model_filter *f, const char *service, bool is_v4)
{
	return strcmp(f->service, service) ?: ip_is_v4(&f->prefix.addr) - is_v4;
}

/* Among the filters of one prefix, a deny filter comes last, because it wins. */
static int source_cmp(const void *x, const void *y)
{
	const struct model_filter *a = ((const struct route_source *)x)->filter;
	const struct model_filter *b = ((const struct route_source *)y)->filter;
	int rc = list_cmp(a, b->service, ip_is_v4(&b->prefix.addr));

	rc = rc ?: memcmp(&a->prefix, &b->prefix, sizeof(a->prefix));
	return rc ?: (a->verb == DP_FILTER_DENY) - (b->verb == DP_FILTER_DENY);
}

void route_sources_index(struct route_sources *all)
{
	qsort(all->source, all->count, sizeof(*all->source), source_cmp);
	for (size_t i = all->count, distance = 0; i--;) {
		distance = all->source[i].filter->verb == DP_FILTER_ALLOW ? 0 : distance + 1;
		all->source[i].next_allow = distance;
	}
}

static struct span list_of(const struct route_sources *all, const char *service, bool is_v4)
{
	size_t lo, hi;

	ARRAY_LOWER_BOUND(lo, all->count, list_cmp(all->source[lo].filter, service, is_v4) < 0);
	ARRAY_LOWER_BOUND(hi, all->count, list_cmp(all->source[hi].filter, service, is_v4) <= 0);
	return (struct span){all->source + lo, hi - lo, false};
}

/* Splits a prefix of this length into its halves. Returns false if the list denies all of it. */
static bool split(struct span s, unsigned int bits, struct span half[2])
{
	size_t at;

	for (; s.count && s.source->filter->prefix.bits <= bits; s.source++, s.count--)
		s.is_denied = s.source->filter->verb == DP_FILTER_DENY;
	ARRAY_LOWER_BOUND(at, s.count,
			  !(s.source[at].filter->prefix.addr.b[bits / 8] & (0x80 >> bits % 8)));
	half[0] = (struct span){s.source, at, s.is_denied};
	half[1] = (struct span){s.source + at, s.count - at, s.is_denied};
	return !s.is_denied || (s.count && s.source->next_allow < s.count);
}

/* NOLINTNEXTLINE(misc-no-recursion): one level for each bit of an address */
static bool admits(struct span common, struct span own, unsigned int bits)
{
	struct span c[2], o[2];

	if (!split(common, bits, c) || !split(own, bits, o))
		return false;
	return (!common.count && !own.count) || admits(c[0], o[0], bits + 1) ||
	       admits(c[1], o[1], bits + 1);
}

bool route_sources_admit_any(const struct route_sources *all, const struct model_service *s,
			     uint8_t family)
{
	struct span own = list_of(all, s->name, family == 4);

	own.is_denied = s->policy.is_closed;
	return admits(list_of(all, "", family == 4), own, family == 4 ? 96 : 0);
}
