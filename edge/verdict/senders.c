/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/verdict/senders.h"

#define RECENT_DATAGRAMS 4 /* so few that the share follows the first senders of a new port */
/* Below this share, a closed port could wait long for a sender that is in the list. */
#define KNOWN_SHARE_MIN 0.5f

void verdict_senders_admit(struct verdict_senders *s, uint16_t sender)
{
	bool is_new = verdict_tags_add(&s->admitted, sender);

	if (sender)
		s->known_share += ((is_new ? 0.0f : 1.0f) - s->known_share) / RECENT_DATAGRAMS;
}

void verdict_senders_count(struct verdict_senders *s, float refused_share)
{
	s->refused_share += (refused_share - s->refused_share) / RECENT_DATAGRAMS;
}

bool verdict_senders_refuse(struct verdict_senders *s, uint16_t sender)
{
	bool are_most_refused = 2 * s->refused_share > 1;
	bool are_several = s->last_refused && s->last_refused != sender;
	bool are_strangers_usual = s->known_share < KNOWN_SHARE_MIN;

	s->last_refused = sender;
	return verdict_tags_bit(&s->admitted, sender) ||
	       (are_strangers_usual && are_several && are_most_refused);
}
