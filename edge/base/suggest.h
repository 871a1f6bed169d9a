/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/base/suggest.h - finds the name that a mistyped word most likely meant, for "did you mean". Pure.
 *
 *     struct suggestion s = {.typed = word, .typed_len = strlen(word)};
 *     for (each valid name) suggestion_offer(&s, name);
 *     if (s.best) ...
 */
#ifndef EDGE_BASE_SUGGEST_H
#define EDGE_BASE_SUGGEST_H

#include <stddef.h>

struct suggestion {
	const char *typed;
	size_t typed_len;
	const char *best; /* the closest name that was offered, or NULL if none was close */
	size_t distance;  /* of best */
};

/* A name is close if the word begins it, or if one edit (two for words of six letters or more) turns the word into it.
 * An edit inserts, deletes or replaces a letter, or swaps two neighbours. Case is ignored. Among equals the first name wins. */
void suggestion_offer(struct suggestion *s, const char *name);

#endif
