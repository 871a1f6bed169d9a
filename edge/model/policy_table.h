/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/model/policy_table.h - every policy of a service, in the order in which policies are printed and encoded.
 *
 * X(name, field, values, by_default, l4_proto, flags, help, section, effect)
 *   name             stable: the key in commands, files and records
 *   field            the member of struct model_policy; 0 means the default, which by_default describes
 *   l4_proto         a service that sets the policy needs a port of this protocol; 0 = any
 *   flags            the BPF programs see these flags on a service that sets the policy
 *   help             for `edgectl service set --help`
 *   section, effect  for docs/reference/policies.md
 */
#ifndef EDGE_MODEL_POLICY_TABLE_H
#define EDGE_MODEL_POLICY_TABLE_H

/* clang-format off */
/* The kinds of values: their form in the help, their description in errors, and their parser's settings. */
#define POLICY_PPS "N", "1 to 1000000000 packets per second, or off", NUMBER, .max = MODEL_PPS_MAX, .unit = VALUE_COUNT
#define POLICY_BITS(bits) "BITS", "a prefix length from 1 to " #bits ", or off", NUMBER, .max = (bits)
#define POLICY_PERCENT "PERCENT", "a percentage from 1 to 100, or off", NUMBER, .max = 100, .unit = VALUE_PERCENT
#define POLICY_TIME(max_s, text) "DURATION", "a duration from 1s to " text ", or off", SECONDS, .max = (max_s)
#define POLICY_ROWS "N", "251, 1021, 4099, 16381, 65537, or off", .kind = ROWS
#define POLICY_WORDS(a, b) a "|" b, a " or " b, WORD, .max = 1, .word = {a, b}
#define POLICY_SWITCH(on) on "|off", on " or off", WORD, .max = 1, .word = {"off", on}
#define POLICY_HASHES "5tuple|source|packet", "5tuple, source or packet", WORD, .word = {"5tuple", "source", "packet"}
#define POLICY_DIALS "REGION:PERCENT", "REGION:PERCENT with 0 to 100 percent, such as ams:30,fra:0, or off", .kind = DIALS
#define POLICY_CHECK "SPEC", "a health check, or off", .kind = CHECK_SPEC
#define POLICY_FORM(form, ...) form

/* The hash, the dial and the check are fields of the service and of its record. The other policies are in the record's map of policies. */
#define POLICY_TABLE(X) \
	X("hash", hash, POLICY_HASHES, "5tuple", 0, 0, \
	  "pick the backend per flow, client or packet", CHOICE, \
	  "`5tuple` picks a backend for each flow. `source` [keeps all flows of a client address on one " \
	  "backend](../design/flows.md#clients-of-hashsource). `packet` picks a backend for each packet, and is only for services without a " \
	  "TCP port.") \
	X("dial", dials, POLICY_DIALS, "100", 0, 0, \
	  "share of new flows that a region keeps", CHOICE, \
	  "The region keeps this percentage of its new flows, and [sends the rest to the next region](../how-to/balance-load.md).") \
	X("check", check, POLICY_CHECK, "none", 0, 0, \
	  "health check of the backends that have none of their own", FAILURES, \
	  "The [default health check](../how-to/services.md#set-a-default-health-check) of the service's backends. Any type but `exec` " \
	  "is allowed.") \
	POLICIES_IN_MAP(X)

#define POLICIES_IN_MAP(X) \
	X("pps", pps, POLICY_PPS, "off", 0, DP_SVC_GATE, \
	  "packets per second that each edge accepts", ACCESS, \
	  "Limits the service to N packets per second.") \
	X("source_pps", source_pps, POLICY_PPS, "off", 0, DP_SVC_GATE, \
	  "the same limit for each source", ACCESS, \
	  "Limits each client address to N packets per second.") \
	X("prefix4", prefix4, POLICY_BITS(32), "32", 0, 0, \
	  "length of one IPv4 source", ACCESS, \
	  "`source_pps` treats all IPv4 addresses in a prefix of this length as one client.") \
	X("prefix6", prefix6, POLICY_BITS(128), "64", 0, 0, \
	  "length of one IPv6 source", ACCESS, \
	  "The same for IPv6.") \
	X("syn_pps", syn_pps, POLICY_PPS, "off", IPPROTO_TCP, DP_SVC_GATE, \
	  "above N SYNs per second, verify client addresses", ACCESS, \
	  "Above N SYNs per second, clients must [prove that their address is not spoofed](../adr/0006-proof-of-address.md).") \
	X("hop_pps", hop_pps, POLICY_PPS, "10000", 0, 0, \
	  "limit on queries per second by which a worker looks for a moved flow on other workers", FLOWS, \
	  "How many times per second a worker may [ask other workers](../design/flows.md#the-search) whether they have a flow that is " \
	  "unknown to it.") \
	X("return", is_direct, POLICY_WORDS("edge", "direct"), "edge", 0, DP_SVC_DIRECT, \
	  "reply through the edge or directly", FLOWS, \
	  "`return=edge` sends replies through the edge node. `direct` enables [direct server " \
	  "return](../how-to/services.md#use-direct-server-return) (DSR).") \
	X("mtu", is_carried, POLICY_WORDS("too-big", "carry"), "too-big", 0, DP_SVC_CARRY, \
	  "report or fragment oversized packets", FLOWS, \
	  "When a packet is [too large](../design/icmp.md#sizes), `too-big` sends TCP and QUIC clients an ICMP error, and splits the tunnel packet for " \
	  "other UDP traffic. `carry` always splits the tunnel packet.") \
	X("reject", is_rejecting, POLICY_SWITCH("on"), "off", 0, 0, \
	  "refuse, rather than drop, what cannot be served", FAILURES, \
	  "Refuses clients instead of silently dropping their packets. `reject` applies to unused ports of the service's VIPs, and to the " \
	  "service's own ports while no backend is left to try. TCP clients get a reset and UDP clients get an ICMP port unreachable.") \
	X("quic", is_quic, POLICY_SWITCH("on"), "off", IPPROTO_UDP, DP_SVC_QUIC, \
	  "route QUIC packets by connection id", CHOICE, \
	  "Routes QUIC packets by their [connection id](../how-to/services.md#route-quic-by-connection-id), so that a connection survives a " \
	  "change of the client's address.") \
	X("closed", is_closed, POLICY_SWITCH("on"), "off", 0, DP_SVC_CLOSED | DP_SVC_GATE, \
	  "accept only clients that a filter allows", ACCESS, \
	  "Admits only clients that match one of the service's allow filters.") \
	X("eject", eject_pct, POLICY_PERCENT, "50", 0, 0, \
	  "limit on the share of backends that are taken out for refusing clients", FAILURES, \
	  "At most this percentage of the backends is ejected for [failed client traffic](../design/failure-handling.md#outcomes) " \
	  "without a failed health check. The default applies only until a missing socket or an examination confirms the fault, or its trial begins. " \
	  "`eject=1` prevents ejection in a service with fewer than 100 backends.") \
	X("spill", spill_pct, POLICY_PERCENT, "off", 0, 0, \
	  "also use the next region if a smaller share of this region's backends is usable", CHOICE, \
	  "If less than this percentage of a region's backend weight is usable, the region sends some of its clients to the next region. " \
	  "With `spill=80` and 40 % usable, the region keeps half of its clients. Without `spill`, the nearest region with a usable backend " \
	  "serves all its clients.") \
	X("balance", is_by_load, POLICY_WORDS("weight", "load"), "weight", 0, DP_SVC_LOAD, \
	  "share new flows by fixed weights or by load", CHOICE, \
	  "With `load`, a slow or busy backend gets fewer new flows.") \
	X("overflow", overflow_pct, POLICY_PERCENT, "off", 0, DP_SVC_LOAD, \
	  "largest share of new flows that a full region sends to other regions", CHOICE, \
	  "A full region sends at most this percentage of its new flows to the nearest regions with room.") \
	X("panic", panic_pct, POLICY_PERCENT, "off", 0, 0, \
	  "also use failing backends if a smaller share of all backends passes its check", FAILURES, \
	  "Protects against a faulty health check that fails all backends at once; see below.") \
	X("slow_start", slow_start_s, POLICY_TIME(3600, "1h"), "off", 0, 0, \
	  "raise a new backend's weight over this time", CHOICE, \
	  "A new or recovered backend gets 10, 25, 50 and 75 % of its weight in four steps, and its full weight after this time (at most " \
	  "`1h`).") \
	X("udp_idle", udp_idle_s, POLICY_TIME(604800, "7d"), "5m", IPPROTO_UDP, 0, \
	  "idle timeout of UDP flows", FLOWS, \
	  "How long an idle UDP flow keeps its backend, at most `7d`. Raise it for devices that send rarely, such as SIP phones.") \
	X("tcp_idle", tcp_idle_s, POLICY_TIME(604800, "7d"), "5d", IPPROTO_TCP, 0, \
	  "idle timeout of TCP connections", FLOWS, \
	  "The same for TCP connections.") \
	X("local", is_local, POLICY_SWITCH("prefer"), "off", 0, 0, \
	  "prefer backends on the edge's own node", CHOICE, \
	  "An edge node uses only its local backends while one is usable. If routing moves a client to another edge node, the client's TCP " \
	  "connections survive but its UDP flows change backend.") \
	X("udp_suspect", is_udp_stay, POLICY_WORDS("move", "stay"), "move", 0, DP_SVC_UDP_STAY, \
	  "UDP flows of a suspect node move or stay", FAILURES, \
	  "While a worker is suspected to be down, `move` sends its UDP flows to other backends, and `stay` leaves them on it, like TCP " \
	  "connections. With `stay`, its share of the new UDP flows also waits, until `reset_after` has passed.") \
	X("on_failure", is_reset_on_failure, POLICY_WORDS("keep", "reset"), "keep", IPPROTO_TCP, DP_SVC_FAIL_RESET, \
	  "keep or reset a failing backend's TCP connections", FAILURES, \
	  "Whether the established TCP connections of a backend stay open or are reset when its health check fails. A failing backend " \
	  "always gets no new flows, and its UDP flows move at once.") \
	X("reset_after", reset_after_s, POLICY_TIME(3600, "1h"), "10s", IPPROTO_TCP, 0, \
	  "how long connections wait for an unreachable node if another backend is usable", FAILURES, \
	  "How long established connections wait for an unreachable node before they are reset, at most `1h`. They are reset only if " \
	  "another backend could take the client's next connection.") \
	X("host_ports", takes_host_ports, POLICY_WORDS("keep", "take"), "keep", 0, 0, \
	  "on a shared address, leave the ports on which the host listens to the host, or take them", FAILURES, \
	  "Whether a port of a shared address on which the host listens stays with the host, or goes to the service. `service add --force` " \
	  "sets `take`, which does not apply to edges that begin to share later.") \
	X("protect", is_protected, POLICY_SWITCH("on"), "off", 0, 0, \
	  "refuse changes that take the service off the air, unless they have --force", FAILURES, \
	  "A change that would [take the service off the air](../how-to/pipelines.md) needs `--force`.") \
	X("moves", is_moving, POLICY_SWITCH("on"), "off", IPPROTO_TCP, 0, \
	  "has no effect on nodes of this version", FLOWS, \
	  "No effect: TCP connections always survive a client's move to another region.") \
	X("rows", rows, POLICY_ROWS, "automatic", 0, 0, \
	  "lookup table size: 251, 1021, 4099, 16381 or 65537", CHOICE, \
	  "Sets the service's lookup table to 251, 1021, 4099, 16381 or 65537 rows. A larger table follows backend weights more exactly.")
/* clang-format on */

#endif
