/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "gossip/core/context/context.h"

/* splitmix64: every seed gives a good stream. */
uint64_t core_random(struct gossip_core *c)
{
	uint64_t z = (c->rng += 0x9e3779b97f4a7c15ull);

	z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9ull;
	z = (z ^ (z >> 27)) * 0x94d049bb133111ebull;
	return z ^ (z >> 31);
}

size_t core_random_below(struct gossip_core *c, size_t n)
{
	return n ? (size_t)(core_random(c) % n) : 0;
}

void core_fnv(uint64_t *h, const void *bytes, size_t len)
{
	const uint8_t *p = bytes;

	for (size_t i = 0; i < len; i++)
		*h = (*h ^ p[i] ^ 0xcbf29ce484222325ull) * 0x100000001b3ull;
}
