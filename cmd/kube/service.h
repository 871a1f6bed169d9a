/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/kube/service.h - reads a Kubernetes Service, and decides whether edge can serve it. Pure.
 *
 * Source  the Kubernetes API reference: Service v1
 */
#ifndef CMD_KUBE_SERVICE_H
#define CMD_KUBE_SERVICE_H

#include "cmd/config/conf.h"
#include "cmd/labels/labels.h"

#define KUBE_KEY_MAX 128 /* NAMESPACE/NAME */
#define KUBE_VERSION_MAX 64
#define KUBE_INGRESS_MAX 32
#define KUBE_CONDITION "EdgeReady"
#define KUBE_FAMILIES 2 /* IPv4 and IPv6, in this order */

/* What a Service's status says, or should say. */
struct kube_status {
	struct ip_addr ingress[KUBE_INGRESS_MAX]; /* ascending */
	size_t ingress_count;
	bool has_other_ingress; /* that edge would not have written */
	bool is_served;
	char reason[32], message[CONTAINER_TEXT_MAX];
};

/* A Service's endpoints in the whole cluster. */
struct kube_placement {
	bool has_placed;   /* an endpoint has a nodeName */
	bool has_unplaced; /* a ready endpoint has none */
};

struct kube_verdict {
	struct kube_status status;	       /* that the Service should have */
	bool is_problem;		       /* `edgectl status` shows its message too */
	bool is_excluded[LABELS_SERVICES_MAX]; /* by the entry: its backends must go */
	uint32_t published_ports;	       /* a bit for each of the Service's ports */
};

struct kube_service {
	char key[KUBE_KEY_MAX], uid[40], version[KUBE_VERSION_MAX];
	uint16_t health_port; /* 0 unless externalTrafficPolicy is Local */
	bool has_family[KUBE_FAMILIES], wants_affinity;
	bool has_left;		     /* it has no class any more, but still has edge's condition */
	struct ip_addr wanted_ip;    /* loadBalancerIP; zero = any */
	struct model_port_map ports; /* with their node ports */
	uint32_t port_id[MODEL_PORTS_MAX]; /* of each of them */
	struct container_entry *entry;	   /* one for each edge service, without addresses */
	size_t entry_count;
	const char *reason; /* why it cannot be served as declared, or NULL */
	char message[CONTAINER_TEXT_MAX];
	struct kube_status status;
};

/* Writes NAMESPACE/NAME. False: a name is missing or invalid, and must not become part of a URL. */
bool kube_key(const char *namespace, const char *name, char ret_key[KUBE_KEY_MAX]);
/* The text at a path of keys, which ends with NULL. "" if there is none. */
const char *kube_text(const json_t *object, ...) __attribute__((sentinel));
/* 0 if the number is missing or out of range. */
uint64_t kube_number(const json_t *object, const char *key, double max);
/* A hash of the name that a port has both in its Service and in the EndpointSlices. */
uint32_t kube_port_id(const json_t *port);

/* The caller frees ret_service->entry. A Service with only a wrong setting keeps its entries, marked is_kept.
 * -ENOENT: it is not of the configured class | -EBADMSG | -ENOMEM */
int kube_service_read(const json_t *object, const struct conf_kubernetes *conf,
		      struct kube_service *ret_service);

/* Takes from the result of service.list what a verdict depends on, by the services' names. Returns a new reference. */
json_t *kube_mesh_read(const json_t *service_list);
/* A Service that does not match the `mesh` is refused, unless it `was_served` and one of its edge services can still reach its pods. */
struct kube_verdict kube_service_judge(const struct kube_service *s, const json_t *mesh,
				       struct kube_placement placement, bool was_served);
bool kube_status_equal(const struct kube_status *a, const struct kube_status *b);

#endif
