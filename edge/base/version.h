/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/base/version.h - the version of this build, as packaging/version.sh prints it. */
#ifndef EDGE_BASE_VERSION_H
#define EDGE_BASE_VERSION_H

/* Includes the NUL. Nodes of every release refuse a node record with a longer version. */
#define EDGE_VERSION_BYTES 24

extern const char edge_version[];

#endif
