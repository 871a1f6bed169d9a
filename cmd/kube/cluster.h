/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/kube/cluster.h - what this node knows of the cluster: the Services of edge's class, and the endpoints on this node. Pure.
 *
 * Source  the Kubernetes API reference: EndpointSlice v1
 */
#ifndef CMD_KUBE_CLUSTER_H
#define CMD_KUBE_CLUSTER_H

#include "cmd/kube/service.h"
#include "gossip/base/hash_table.h"

#define KUBE_SERVICES_MAX 16384	  /* of edge's class */
#define KUBE_ENDPOINTS_MAX 262144 /* on this node */
#define KUBE_SLICES_MAX 262144	  /* with endpoints, in the whole cluster */

enum kube_kind { KUBE_SERVICES, KUBE_SLICES, KUBE_KINDS };

/* A Service's endpoints on this node, in one family. */
struct kube_pods {
	uint32_t all, ready, serving; /* serving: they are terminating, but still answer */
	uint32_t ports; /* a bit for each of the Service's ports that a ready one has */
	struct container_pods list;
	bool is_confirmed;	     /* kube-proxy has served the ready ones */
	uint64_t ready_ms, asked_ms; /* while it has not: since when, and its last refusal */
};

struct kube_known {
	struct kube_service service;
	struct kube_verdict wanted;
	struct kube_pods pods[KUBE_FAMILIES];
	struct kube_placement placement;
	bool had_unplaced; /* before the last count */
	bool is_listed;
	bool is_vacant; /* it has neither pods nor backends here */
	/* For cmd/kube/publish.c. */
	uint64_t write_ms, pause_ms; /* when the status is written; 0 = it is right */
	uint64_t event_ms;	     /* when its warning is repeated */
	uint32_t told_hash;	     /* of the last problem of this node that became an event */
	bool is_written; /* the status of this version; the watch has yet to bring the result */
	UT_hash_handle hh;
};

struct kube_cluster {
	const struct conf_kubernetes *conf;
	struct kube_known *services;
	struct kube_slice *slices;
	size_t endpoint_count;
	json_t *mesh;	  /* the mesh's services by their names; NULL until edged has answered */
	bool has_changed; /* since the caller cleared it */
	bool needs_mesh;  /* a Service asks for an edge service that `mesh` lacks */
	bool needs_count; /* the `pods` or a `placement` are outdated */
	/* cmd/kube/publish.c visits the Services in rounds. */
	struct kube_known *unvisited; /* the next one of this round, or NULL */
	uint64_t round_ms;	      /* when the next round is due; 0 after a change */
};

/* Adds, changes or deletes an object. -EBADMSG, -ENOSPC, -ENOMEM: the cluster is then incomplete. */
int kube_cluster_put(struct kube_cluster *c, enum kube_kind kind, const json_t *object,
		     bool is_deleted, struct err *e);
/* A list is put between these two calls. The second one deletes the objects that it did not have. */
void kube_cluster_begin_list(struct kube_cluster *c, enum kube_kind kind);
void kube_cluster_end_list(struct kube_cluster *c, enum kube_kind kind);
void kube_cluster_set_mesh(struct kube_cluster *c, const json_t *service_list);
void kube_cluster_count(struct kube_cluster *c); /* updates the `pods` and each `placement` */
struct kube_known *kube_cluster_find(const struct kube_cluster *c, const char *key);
void kube_cluster_free(struct kube_cluster *c);
/* edged has no backend left for the Services that were reported without pods, except those that are keys of `lingering`. */
void kube_cluster_vacate(struct kube_cluster *c, const json_t *lingering);

bool kube_proxy_is_late(const struct kube_pods *p); /* the report then has a problem */
/* One entry for each Service that is not vacant, edge service and family. The caller frees ret_report->entry. -ENOMEM */
int kube_cluster_report(const struct kube_cluster *c, const struct ip_addr address[KUBE_FAMILIES],
			struct container_report *ret_report);

#endif
