/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/model/fault.h"

#define ROW(fault, of, at, ...)                                                                    \
	[FAULT_##fault] = {.cause = MODEL_CAUSE_##of, .hop = PROBLEM_HOP_##at, __VA_ARGS__}
#define CHECK_FILTERS                                                                              \
	"Check the firewall rules and rp_filter of {node}, or of the container. `edgectl doctor` " \
	"there tests each port."

static const struct fault_info table[FAULTS] = {
	ROW(NONE, CHECK, NONE, NULL),
	ROW(NO_WAY, GONE, WORKER, "its address or the way to it is gone",
	    "Restore the way to the backend on {node}. `edgectl status` there says what is "
	    "missing."),
	ROW(CONTAINER_STOPPED, GONE, APPLICATION, "its container has stopped"),
	ROW(PROCESS_GONE, GONE, APPLICATION, NULL),
	ROW(PAUSED, CHECK, APPLICATION, "its container is paused"),
	ROW(UNHEALTHY, CHECK, APPLICATION, "the engine reports its container as unhealthy"),
	ROW(CHECK, CHECK, APPLICATION, NULL),
	ROW(CLOSED, SIGNAL, APPLICATION, "clients are refused: nothing listens on",
	    "Start the application on {node}, or correct the backend's port."),
	ROW(WRONG_ADDRESS, SIGNAL, APPLICATION, "the application listens on another address for",
	    "Make the application on {node} listen on the backend's address, or use --proxy."),
	ROW(STALLED, SILENT, APPLICATION, "the application does not read its socket on",
	    "Resume or restart the application on {node}."),
	ROW(MUTE, SILENT, APPLICATION, "the application answers no client in time on",
	    "Check the application on {node}."),
	ROW(BLOCKED, SILENT, WORKER, "requests are dropped before they reach", CHECK_FILTERS),
	ROW(REJECTED, SILENT, WORKER, "requests are rejected before they reach", CHECK_FILTERS),
	ROW(SILENT, SILENT, WORKER, "it answers no client on",
	    "Check that the backend still runs on {node}, and run `edgectl doctor` there."),
	ROW(NO_ROUTE, SILENT, WAY_BACK, "there is no route or next hop for replies from",
	    "Check the routes, rules and gateway of {node}, or of the container."),
	ROW(BYPASS, SILENT, WAY_BACK, "a VPN or other tunnel takes the replies from",
	    "On {node}, route packets from the backend's address through an Ethernet interface."),
	ROW(REPLY_LOST, SILENT, WAY_BACK, "its machine or container loses the replies from",
	    "Check the output rules and the gateway of {node}, or of the container."),
	ROW(TARGET, SIGNAL, APPLICATION, "the proxy cannot reach its target for",
	    "Start the target. `edgectl backend show` must list its address and port as the "
	    "proxy."),
	ROW(PARTIAL, SILENT, APPLICATION, "the application leaves many clients unanswered on",
	    "Check the application on {node}, and its limits."),
	ROW(NODE_PORT, SILENT, NODE_PORT, "the pods do not serve their clients on",
	    "Check the pods on {node}, their routes and NetworkPolicies, and the node's firewall."),
	ROW(UNDELIVERED, SILENT, WAY_BACK, "clients connect, but do not get the replies from",
	    "Look for a wrong MTU, or a rule against large packets, between {node} and the "
	    "clients."),
	ROW(NARROW_TUNNEL, SILENT, TUNNEL, "a tunnel loses large requests before they reach",
	    "Look for a wrong MTU between {node} and the edges. `edgectl mesh status` shows each "
	    "tunnel."),
};

const struct fault_info *fault_info(unsigned fault)
{
	return &table[fault < FAULTS ? fault : FAULT_NONE];
}

bool fault_is_of_port(unsigned fault)
{
	return fault_is_refusal(fault) || fault_info(fault)->cause == MODEL_CAUSE_SILENT;
}

bool fault_is_refusal(unsigned fault)
{
	return fault_info(fault)->cause == MODEL_CAUSE_SIGNAL;
}
