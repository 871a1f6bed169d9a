/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/kube/watch.h - keeps a struct kube_cluster equal to the API server's objects: it lists them, and then watches them.
 *
 * Source  the Kubernetes documentation: "Kubernetes API Concepts"
 */
#ifndef CMD_KUBE_WATCH_H
#define CMD_KUBE_WATCH_H

#include "cmd/discovery/client.h"
#include "cmd/kube/cluster.h"

#define KUBE_REPLY_MAX (4u << 20)
#define KUBE_PARSED_MAX (24u << 20) /* a page and an event can exist at once */
#define KUBE_TIMEOUT_MS 10000

struct kube_watch {
	enum kube_kind kind;
	struct kube_cluster *cluster;
	char version[KUBE_VERSION_MAX]; /* from which the watch resumes; "" = a list is needed */
	bool is_watching;
	bool is_current; /* the cluster has all objects of the kind, and their changes arrive */
	unsigned int page;
	uint64_t opened_ms, retry_ms, pause_ms;
	struct err error; /* why it is not current; may have the code 0 */
};

/* Lists or watches again, if that is due. It blocks while it lists. */
void kube_watch_step(struct kube_watch *w, struct client *c);
void kube_watch_event(struct kube_watch *w, const json_t *event); /* NULL: unreadable */

#endif
