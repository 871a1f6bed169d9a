/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/base/version.h"

/* The Makefile defines EDGE_VERSION only for this file, so a new commit recompiles nothing else. */
const char edge_version[] = EDGE_VERSION;

_Static_assert(sizeof(edge_version) <= EDGE_VERSION_BYTES,
	       "the version is too long for a node record");
