/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/loader/clients.h - the growth of dp_client, in which the place of an entry depends on the size. */
#ifndef EDGE_FORWARDER_LOADER_CLIENTS_H
#define EDGE_FORWARDER_LOADER_CLIENTS_H

#include <stdint.h>

/* Copies all entries that fit into an empty map of so many sets. Returns 0 or a negative errno. */
int dp_clients_copy(int from_fd, int to_fd, uint32_t sets);

#endif
