/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/verdict/senders.h"

#include <string.h>

#define RECENT_DATAGRAMS 4 /* so few that the share follows the first senders of a new port */
/* Below this share, a closed port could wait long for a sender that is in the list. */
#define KNOWN_SHARE_MIN 0.5f

static bool is_admitted(const struct verdict_senders *s, uint16_t sender)
{
	for (size_t i = 0; sender && i < VERDICT_SENDERS; i++)
		if (s->admitted[i] == sender)
			return true;
	return false;
}

void verdict_senders_admit(struct verdict_senders *s, uint16_t sender)
{
	bool is_known = is_admitted(s, sender);

	if (!sender)
		return;
	s->known_share += ((float)is_known - s->known_share) / RECENT_DATAGRAMS;
	if (is_known)
		return;
	memmove(s->admitted + 1, s->admitted, (VERDICT_SENDERS - 1) * sizeof(*s->admitted));
	s->admitted[0] = sender;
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
	return is_admitted(s, sender) || (are_strangers_usual && are_several && are_most_refused);
}
