/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/kube/publish.h - writes the status of Services, and the events that `kubectl describe` shows.
 *
 * Every node computes the same status. Each waits for a random time, and writes only if the status still differs.
 */
#ifndef CMD_KUBE_PUBLISH_H
#define CMD_KUBE_PUBLISH_H

#include "cmd/discovery/client.h"
#include "cmd/kube/cluster.h"

/* Makes the writes of at most one Service. `problems` has what edged has refused, by the name of the entry.
 * The caller clears cluster->round_ms when they change.
 * 1: there may be more to write | 0 | the error of a request */
int kube_publish(struct kube_cluster *cluster, struct client *c, const json_t *problems,
		 struct err *e);

#endif
