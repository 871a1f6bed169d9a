/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/model/setting_table.h - every setting of a backend, in the order in which settings are exported.
 *
 * X(with, key, param, kind, field, max, record, is_label, add, set, publish, option, help)
 *   with               the table's second argument, for X's own use
 *   key, param         stable: the names in files and labels, and in requests
 *   kind               see enum model_setting_kind
 *   field, max         the member of struct model_backend, and the largest value of a number
 *   record             stable: the key in the record; NULL if edge/model/backend.c encodes the setting itself
 *   add, set, publish  whether the command takes it: YES, NO, or RPC for a parameter without a generated option
 */
#ifndef EDGE_MODEL_SETTING_TABLE_H
#define EDGE_MODEL_SETTING_TABLE_H

/* clang-format off */
#define SETTING_TABLE(X, with) \
	X(with, "ports", ports, RANGE, ports, 0, NULL, true, YES, NO, NO, "ports", \
	  "serve only this range of the service's ports (default: all ports that no backend claims in this way)") \
	X(with, "weight", weight, WEIGHT, weight, MODEL_WEIGHT_MAX, NULL, true, YES, YES, NO, "weight", \
	  "relative share of new flows, 1 to 1000 (initially 100)") \
	X(with, "check", check, CHECK, check, 0, NULL, true, YES, YES, YES, "check", \
	  "health check, as TYPE[:KEY=VALUE,...]; the types are none, tcp, udp, http, https, dns and exec; " \
	  "man edgectl lists the keys; without this option or with the word default, the service's check applies") \
	X(with, "quic_id", quic_id, QUIC_ID, quic_id, 0, NULL, false, YES, NO, NO, "quic-id", \
	  "server id in QUIC connection ids, 8 hex digits (default: a hash of the backend)") \
	X(with, "watch", watched, WATCH, watch, 0, NULL, false, RPC, RPC, RPC, "", "") \
	X(with, "any_container", any_container, FLAG, is_any_container, 1, NULL, false, YES, NO, NO, "any-container", \
	  "use whichever container has the address (default: only the first one that is seen there)") \
	X(with, "service_ports", service_ports, FLAG, is_portless, 1, NULL, false, NO, YES, NO, "service-ports", \
	  "follow the service's ports, like a backend that was added without a port") \
	X(with, "outbound", outbound, SWITCH, is_outbound, 1, NULL, true, YES, YES, YES, "outbound", \
	  "send the unit's or container's own connections from the VIP") \
	X(with, "proxy", proxy, TARGET, proxy, 0, NULL, false, YES, YES, RPC, "proxy", \
	  "relay to these ports of loopback, another host or the other address family") \
	X(with, "proxy_protocol", proxy_protocol, FLAG, has_proxy_protocol, 1, NULL, false, YES, YES, YES, "proxy-protocol", \
	  "with --proxy, send a PROXY v2 header on TCP") \
	X(with, "follow_host", follow_host, FLAG, follows_host, 1, NULL, false, RPC, NO, NO, "", "") \
	X(with, "standby", standby, SWITCH, intake.is_standby, 1, NULL, true, YES, YES, YES, "standby", \
	  "use it only while no ordinary backend of its region is usable") \
	PLAIN_SETTINGS(X, with)

/* Limits and switches with a record key. Append new rows, because the report of edgelabels identifies them by position. */
#define PLAIN_SETTINGS(X, with) \
	X(with, "max_conns", max_conns, LIMIT, intake.max_conns, MODEL_CONNS_MAX, "mc", true, YES, YES, YES, \
	  "max-conns", "limit on open connections, or off") \
	X(with, "max_client_conns", max_client_conns, LIMIT, intake.max_client_conns, MODEL_CONNS_MAX, "mp", true, YES, YES, YES, \
	  "max-client-conns", "the same for each client address")

/* Each appends one command's column to a prefix. The further arguments are a row from `field` on. */
#define SETTING_IN_ADD(prefix, field, max, record, is_label, add, ...) prefix##add
#define SETTING_IN_SET(prefix, field, max, record, is_label, add, set, ...) prefix##set
#define SETTING_IN_PUBLISH(prefix, field, max, record, is_label, add, set, publish, ...) prefix##publish
/* clang-format on */

#endif
