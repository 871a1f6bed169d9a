/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/labels/listing.h - reads the JSON of the Docker Engine API, which Podman also speaks. Pure.
 *
 * Source    Docker Engine API 1.24 to 1.52: /containers/json, /containers/ID/json, /networks and /events
 */
#ifndef CMD_LABELS_LISTING_H
#define CMD_LABELS_LISTING_H

#include "cmd/labels/labels.h"

#define LISTING_ID_MAX 65 /* hexadecimal digits and the NUL */
/* Of one parsed document; a container takes about 8 KiB. A listing, the networks and an event can exist at once, and must fit
 * MemoryMax in packaging/edgelabels.service. */
#define LISTING_PARSED_MAX (96u << 20)

/* Engines may list a gateway also on an internal network. This deletes those gateways from a listing, by the reply to /networks. */
void listing_drop_internal(json_t *listing, json_t *networks);

/* Docker lists no networks for a sidecar. This gives it those of the container whose network it shares. */
void listing_share_networks(json_t *listing);

/* One element of /containers/json. The entries are complete, except for `watch` and `is_waiting`. */
struct listed {
	char id[LISTING_ID_MAX];
	bool has_health; /* the listing states the result of the engine's health check */
	struct labels labels;
};
/* A container with a wrong label is a success: it has one entry, which holds the problem. *listed is undefined after a failure.
 * -ENOENT: it does not run, or does not ask for a service | -EBADMSG: the element is not a container */
int listing_read_container(json_t *item, const struct labels_allowed *allowed,
			   struct listed *listed);

/* /containers/ID/json */
struct listed_details {
	int pid; /* 0: it does not run */
	int stop_signal;
	bool has_health;
	uint8_t health; /* enum model_container_health */
};
struct listed_details listing_read_details(json_t *object);

enum listed_action {
	LISTED_OTHER,
	LISTED_START,
	LISTED_SIGNAL,
	LISTED_HEALTH,
	LISTED_NETWORK,
	LISTED_CHANGE,
};
/* One line of /events. */
struct listed_event {
	enum listed_action action;
	char id[LISTING_ID_MAX]; /* of the container; "" = not stated */
	int signal;		 /* 0 = not stated */
	double unix_s;		 /* 0 = not stated */
};
struct listed_event listing_read_event(json_t *object);

#endif
