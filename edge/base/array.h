/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/base/array.h - grows and searches arrays. */
#ifndef EDGE_BASE_ARRAY_H
#define EDGE_BASE_ARRAY_H

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

/* Makes room for the element at index `count`. `array` is the address of the array's pointer. False: no memory, and no change. */
#define ARRAY_GROW(array, count, room) array_grow(array, sizeof(**(array)), count, room)

static inline bool array_grow(void *array, size_t element_bytes, size_t count, size_t *room)
{
	size_t more = count ? 2 * count : 16;
	void *p;

	if (count < *room)
		return true;
	memcpy(&p, array, sizeof(p));
	p = realloc(p, more * element_bytes);
	if (!p)
		return false;
	memcpy(array, &p, sizeof(p));
	*room = more;
	return true;
}

/* Binary search: sets the size_t `at` to the first index for which `is_before`, an expression in `at`, is false, or to `count`. */
#define ARRAY_LOWER_BOUND(at, count, is_before)                                                    \
	do {                                                                                       \
		size_t lo_ = 0, hi_ = (count);                                                     \
		while (lo_ < hi_) {                                                                \
			(at) = lo_ + (hi_ - lo_) / 2;                                              \
			if (is_before)                                                             \
				lo_ = (at) + 1;                                                    \
			else                                                                       \
				hi_ = (at);                                                        \
		}                                                                                  \
		(at) = lo_;                                                                        \
	} while (0)

#endif
