/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "gossip/core/context/news.h"

#define TX_FACTOR 3 /* news rides on this many packets, times log2 of the members */
/* The first of them go before older news: both ring neighbours hear at once. Behind all the news of
 * a join a change would reach the last of 400 nodes after 1.3 s instead of 0.14. */
#define TX_FRESH 6
#define TX_TOLD_ALL 1 /* the factor for what went to everyone already */
#define KNOWN_COST 3  /* packets that an older piece of news loses when we are told it, too */

void news_init(struct news_lists *l)
{
	TAILQ_INIT(&l->lazy);
	TAILQ_INIT(&l->urgent);
}

static void leave_lazy(struct news_lists *l, struct news *n)
{
	if (n->is_lazy)
		TAILQ_REMOVE(&l->lazy, n, lazy);
	n->is_lazy = false;
}

void news_add(struct news_lists *l, struct news *n, enum news_way way, bool is_told,
	      size_t member_count)
{
	unsigned int log = 1;

	for (; member_count > 1; member_count /= 2)
		log++;
	n->tx_left = (uint8_t)((is_told ? TX_TOLD_ALL : TX_FACTOR) * log);
	n->tx_fresh = TX_FRESH;
	leave_lazy(l, n);
	TAILQ_INSERT_HEAD(&l->lazy, n, lazy);
	n->is_lazy = true;
	if (way == NEWS_LAZY || way == NEWS_SOME)
		return;
	n->is_for_all |= way == NEWS_ALL;
	if (!n->is_urgent)
		TAILQ_INSERT_TAIL(&l->urgent, n, urgent);
	n->is_urgent = true;
}

void news_known(struct news_lists *l, struct news *n)
{
	uint8_t cost = n->tx_fresh > 0 ? 1 : KNOWN_COST;

	n->tx_left = n->tx_left > cost ? (uint8_t)(n->tx_left - cost) : 0;
	if (n->tx_left == 0)
		leave_lazy(l, n);
}

void news_sent_lazy(struct news_lists *l, struct news *n)
{
	leave_lazy(l, n);
	if (n->tx_left == 0 || --n->tx_left == 0)
		return;
	n->is_lazy = true;
	if (n->tx_fresh > 0 && --n->tx_fresh > 0)
		TAILQ_INSERT_HEAD(&l->lazy, n, lazy);
	else
		TAILQ_INSERT_TAIL(&l->lazy, n, lazy);
}

void news_sent_urgent(struct news_lists *l, struct news *n)
{
	if (n->is_urgent)
		TAILQ_REMOVE(&l->urgent, n, urgent);
	n->is_urgent = n->is_for_all = false;
}

void news_forget(struct news_lists *l, struct news *n)
{
	leave_lazy(l, n);
	news_sent_urgent(l, n);
}
