/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/base/array.h - grows an array on the heap. */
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

#endif
