/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/verdict/tags.h - a short list of clients. Each is a DP_CLIENT_TAG(), and 0 means none. PURE.
 *
 * Memory    a list is empty when it is zero
 */
#ifndef EDGE_VERDICT_TAGS_H
#define EDGE_VERDICT_TAGS_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#define VERDICT_TAGS 32 /* each has a bit in the result of verdict_tags_bit() */

struct verdict_tags {
	uint16_t tag[VERDICT_TAGS]; /* newest first */
};

/* The bit of the tag's position, or 0 if the list lacks the tag. */
static inline uint32_t verdict_tags_bit(const struct verdict_tags *list, uint16_t tag)
{
	for (size_t i = 0; tag && i < VERDICT_TAGS; i++)
		if (list->tag[i] == tag)
			return 1u << i;
	return 0;
}

/* Returns whether the tag is new. A full list then loses its oldest tag. */
static inline bool verdict_tags_add(struct verdict_tags *list, uint16_t tag)
{
	if (!tag || verdict_tags_bit(list, tag))
		return false;
	memmove(list->tag + 1, list->tag, (VERDICT_TAGS - 1) * sizeof(*list->tag));
	list->tag[0] = tag;
	return true;
}

static inline void verdict_tags_remove(struct verdict_tags *list, uint16_t tag)
{
	for (size_t i = 0; i < VERDICT_TAGS; i++)
		if (list->tag[i] == tag)
			list->tag[i] = 0;
}

#endif
