/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/base/bgp.h - what an edge knows of its BGP daemon. The numbers and the layout are sent to other programs. */
#ifndef EDGE_BASE_BGP_H
#define EDGE_BASE_BGP_H

#include "edge/base/ip.h"

#define BGP_ASKED_MAX 15 /* prefixes in one request to edgefwd */
#define BGP_NAMED_MAX 8

enum bgp_state { BGP_UNKNOWN, BGP_STOPPED, BGP_SILENT, BGP_BIRD, BGP_FRR };
/* An idle session is disabled or passive. */
enum bgp_session_state { BGP_DOWN, BGP_UP, BGP_IDLE, BGP_SESSION_STATES };

struct bgp_daemon {
	uint8_t state; /* enum bgp_state */
	uint8_t count[BGP_SESSION_STATES];
	char name[BGP_NAMED_MAX][28]; /* of the first sessions, ordered by state */
};

struct bgp_answer {
	struct bgp_daemon daemon;
	uint8_t has_route; /* the daemon has a route of exactly one of the prefixes, or exports one that covers it */
	uint8_t bits[BGP_ASKED_MAX]; /* of an exported route that covers each prefix; 0 = none */
};

#endif
