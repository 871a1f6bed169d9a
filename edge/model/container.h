/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/model/container.h - what edgelabels reports to edged about the containers of one engine, and edgekube about the Services of
 * a Kubernetes cluster. Types only. */
#ifndef EDGE_MODEL_CONTAINER_H
#define EDGE_MODEL_CONTAINER_H

#include <string.h>

#include "edge/model/settings.h"

#define CONTAINER_ENTRIES_MAX 8192 /* in one report; half of a node's backend slots */
#define CONTAINER_PODS_MAX 16	   /* of one Service on a node; each takes 0.3 ms to inspect */
#define CONTAINER_SOCKET_MAX 108
#define CONTAINER_TEXT_MAX 200
#define CONTAINER_REPORT_MS 5000 /* edgelabels repeats its report at least this often */

/* The watch of node ports is "service:PORT:ID:NAMESPACE/NAME". PORT is the Service's healthCheckNodePort or 0, and ID stands for its
 * uid. The names are cut to these lengths. */
#define NODE_PORTS_WATCH "service:"
#define NODE_PORTS_NAMESPACE_MAX 28
#define NODE_PORTS_NAME_MAX 40
#define NODE_PORTS_REPORT_MS 2000 /* edgekube repeats its report at least this often */

/* What declares a backend, by its name. Only the name of a Service has a slash. */
static inline const char *container_kind(const char *name)
{
	return strchr(name, '/') ? "Kubernetes Service" : "container";
}

/* The pods that get all datagrams of a Service's node ports. The list is empty if they are unknown or too many. */
struct container_pods {
	struct ip_addr addr[CONTAINER_PODS_MAX];
	bool is_ready[CONTAINER_PODS_MAX];
	uint16_t udp_port[MODEL_PORTS_MAX]; /* in the pods, for each pair of the port map; or 0 */
	uint16_t count;
};

/* One service that a container asks to join. An entry without a service only carries a problem, or is_kept. */
struct container_entry {
	struct model_container container; /* edged fills in `engine` */
	char watch[MODEL_WATCH_MAX]; /* its first process: a restarted container is a new one */
	char problem[CONTAINER_TEXT_MAX]; /* "" = none */
	bool is_kept;			  /* the backends that it already has stay */
	bool is_waiting;		  /* it is not ready: it gets no new backend yet */
	bool has_no_pods;		  /* its backend stays only while it has connections */
	uint8_t stop_count;		  /* of the stop signals that it has received; wraps */
	char service[MODEL_NAME_MAX];
	struct ip_addr addr[2]; /* IPv4 and IPv6; zero = none, model_placeholder = the host's */
	uint16_t port;		/* 0 = it is portless */
	struct model_port_map port_map;
	struct container_pods pods;
	struct model_backend settings; /* only those that labels can set */
};

enum container_outcome {
	CONTAINER_LISTED, /* the entries are all that the engine has */
	CONTAINER_FAILED, /* the engine did not answer */
	CONTAINER_ABSENT, /* a default socket does not exist: that engine may not be installed */
	CONTAINER_OUTCOMES
};

struct container_report {
	char socket[CONTAINER_SOCKET_MAX]; /* identifies the engine */
	uint8_t outcome;		   /* enum container_outcome */
	char error[CONTAINER_TEXT_MAX];	   /* unless it is CONTAINER_LISTED */
	bool is_kubernetes;
	struct container_entry *entry;
	size_t count;
};

#endif
