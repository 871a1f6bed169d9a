/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* tests/unit/lib/scale.h - the size of a case that only repeats the same steps. The build without sanitizers runs the full size. */
#ifndef TESTS_UNIT_LIB_SCALE_H
#define TESTS_UNIT_LIB_SCALE_H

#ifdef __SANITIZE_ADDRESS__
#define SCALED(count) ((count) / 10)
#else
#define SCALED(count) (count)
#endif

#endif
