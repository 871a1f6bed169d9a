/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* gossip/core/context/news.h - lists of members and records that have changed, and that other nodes should hear of.
 *
 * Membership and records each put their changes on a list, and dissemination takes them off. A list holds the members or records
 * themselves, not messages: a newer version takes the older one's place by itself, and no list can be longer than its table.
 */
#ifndef GOSSIP_CORE_NEWS_H
#define GOSSIP_CORE_NEWS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/queue.h>

enum news_way {
	NEWS_SOME,  /* ride on a few probes and acks: most know it already */
	NEWS_LAZY,  /* ride on probes and acks */
	NEWS_ALL,   /* at once to all that live, then lazily */
	NEWS_RELAY, /* once to two random members, then lazily */
};

struct news { /* the field `news` of a member or a record */
	uint8_t tx_left, tx_fresh;
	bool is_lazy, is_urgent; /* it is on that list */
	bool is_for_all;	 /* urgent: it goes to everyone, not to a few */
	TAILQ_ENTRY(news) lazy, urgent;
};
#define NEWS_OWNER(type, n) ((type *)((char *)(n)-offsetof(type, news)))

TAILQ_HEAD(news_list, news);
struct news_lists {
	struct news_list lazy, urgent;
};

void news_init(struct news_lists *l);
/* is_told: most nodes will hear it in another way, so it rides on fewer packets. */
void news_add(struct news_lists *l, struct news *n, enum news_way way, bool is_told,
	      size_t member_count);
/* Another node has told us the same, so fewer nodes still need it. */
void news_known(struct news_lists *l, struct news *n);
void news_sent_lazy(struct news_lists *l, struct news *n);
void news_sent_urgent(struct news_lists *l, struct news *n);
void news_forget(struct news_lists *l, struct news *n);

#endif
