/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* bpf/abi/dp_reasons.h - every way out of a program, once: X(NAME, "name", drop, "what it means").
 *
 * BPF counts them, edgectl prints them, docs/reference/drop-reasons.md lists them (a test compares).
 * `drop` is 1 where the packet is gone. Append only: the number is the index in dp_reason.
 */
#ifndef DP_REASONS_H
#define DP_REASONS_H

#define DP_REASONS(X)                                                                              \
	X(PASS_NOT_OURS, "pass_not_ours", 0, "not for a VIP: passed to the host")                  \
	X(FORWARDED, "forwarded", 0, "edge: encapsulated and sent to a worker")                    \
	X(FORWARD_CHOSEN, "forward_chosen", 0,                                                     \
	  "edge: XDP chose a backend and passed the packet to TC")                                 \
	X(LOCAL_DELIVERED, "local_delivered", 0, "edge: delivered to a backend on this node")      \
	X(DELIVERED_HOST, "delivered_host", 0, "worker: delivered to a socket on this host")       \
	X(DELIVERED_BRIDGE, "delivered_bridge", 0, "worker: delivered to a container or VM")       \
	X(REPLY_ENCAP, "reply_encap", 0, "worker: reply encapsulated and sent to its edge")        \
	X(REPLY_LOCAL, "reply_local", 0, "edge: reply of a local backend sent to the client")      \
	X(REPLY_OUT, "reply_out", 0, "edge: reply decapsulated and sent to the client")            \
	X(PING_ANSWERED, "ping_answered", 0, "data-path ping answered")                            \
	X(MESH_PASS, "mesh_pass", 0, "mesh device: not GRE, passed to the host")                   \
	X(MESH_OUT_MARKED, "mesh_out_marked", 0, "mesh device: tunnel packet sent")                \
	X(NO_SERVICE, "no_service", 1, "to a VIP, but no service on this protocol and port")       \
	X(NO_BACKEND, "no_backend", 1, "the service has no usable backend")                        \
	X(NOT_READY, "not_ready", 1, "edged has not filled the maps yet")                          \
	X(BAD_PACKET, "bad_packet", 1, "a header is malformed or truncated")                       \
	X(BAD_EXT_HEADER, "bad_ext_header", 1, "too many or unsupported IPv6 extension headers")   \
	X(FRAGMENT, "fragment", 1, "unsupported fragment, such as fragmented ICMP")                \
	X(REPLY_FRAGMENT, "reply_fragment", 1, "a fragment of a reply could not be translated")    \
	X(PROTO_UNSUPPORTED, "proto_unsupported", 1,                                               \
	  "the packet is for a VIP but is neither TCP nor UDP")                                    \
	X(TOO_BIG, "too_big", 1, "the encapsulated packet exceeds the mesh MTU")                   \
	X(ENCAP_FAILED, "encap_failed", 1, "the kernel refused to resize or rewrite the packet")   \
	X(NODE_NO_ADDR, "node_no_addr", 1,                                                         \
	  "the worker has no mesh address in this node's address families")                        \
	X(GRE_UNKNOWN_PEER, "gre_unknown_peer", 1,                                                 \
	  "GRE packet from an address that is not a known node")                                   \
	X(GRE_BAD, "gre_bad", 1, "unsupported GRE header format or version")                       \
	X(GRE_UNMARKED, "gre_unmarked", 1,                                                         \
	  "another program tried to send tunnel packets through the mesh device")                  \
	X(TOKEN_UNKNOWN, "token_unknown", 1,                                                       \
	  "the packet names a backend that this worker does not have")                             \
	X(FLOW_PORT_CLASH, "flow_port_clash", 1,                                                   \
	  "no client port is free to tell this flow from another one")                             \
	X(FLOW_TABLE_FULL, "flow_table_full", 1, "the flow could not be stored in the flow table") \
	X(REPLY_NOT_SERVICE, "reply_not_service", 1,                                               \
	  "edge: the source of a reply is not a known service")                                    \
	X(REPLY_NO_EDGE, "reply_no_edge", 1, "worker: the edge of this flow is not a known node")  \
	X(REDIRECT_FAILED, "redirect_failed", 1,                                                   \
	  "there is no interface to send the packet through")                                      \
	X(PING_LIMITED, "ping_limited", 1, "data-path ping over the rate limit")                   \
	X(FAMILY_MISMATCH, "family_mismatch", 1,                                                   \
	  "the packet and the backend have different address families")                            \
	X(XDP_PASS, "xdp_pass", 0,                                                                 \
	  "edge: XDP passed it on, because it is not for a VIP or TC must refuse it")              \
	X(ECHO_ANSWERED, "echo_answered", 0, "ICMP echo to a VIP answered")                        \
	X(ICMP_LIMITED, "icmp_limited", 1, "an ICMP response would exceed the rate limit")         \
	X(ICMP_UNKNOWN, "icmp_unknown", 1,                                                         \
	  "ICMP to a VIP that is neither an echo nor an error about a flow")                       \
	X(ICMP_NO_FLOW, "icmp_no_flow", 1, "worker: ICMP error about an unknown flow")             \
	X(ICMP_DELIVERED, "icmp_delivered", 0,                                                     \
	  "worker: ICMP error delivered to the flow's backend")                                    \
	X(ICMP_BACK, "icmp_back", 0, "worker: ICMP error about a flow sent to its edge")           \
	X(ICMP_OUT, "icmp_out", 0, "edge: ICMP error sent to the client")                          \
	X(TOO_BIG_SENT, "too_big_sent", 1,                                                         \
	  "edge: the packet exceeds the mesh MTU; the client got an ICMP error")                   \
	X(REJECTED, "rejected", 1,                                                                 \
	  "no service or no backend; the client got a reset or an ICMP error")                     \
	X(FRAG_FOLLOWED, "frag_followed", 0, "a later fragment was forwarded like the first one")  \
	X(FRAG_NO_FIRST, "frag_no_first", 1, "the first fragment of this datagram was not seen")   \
	X(FRAG_TOO_MANY, "frag_too_many", 1, "the datagram has too many fragments")                \
	X(PASSED_ON, "passed_on", 0, "worker: sent to another worker that may have the flow")      \
	X(PASSED_BACK, "passed_back", 0,                                                           \
	  "worker: returned to the searching worker; the flow is not here")                        \
	X(HOP_LIMITED, "hop_limited", 0,                                                           \
	  "worker: flow started here, because the search is over its rate limit")                  \
	X(ADOPTED, "adopted", 0, "worker: flow started here, because no other worker has it")      \
	X(DENIED, "denied", 1,                                                                     \
	  "a filter denies the source, or a closed service does not allow it")                     \
	X(RATE_SERVICE, "rate_service", 1, "over the service's rate limit (pps)")                  \
	X(RATE_SOURCE, "rate_source", 1, "over the source's rate limit (source_pps)")              \
	X(SYN_CHALLENGED, "syn_challenged", 1,                                                     \
	  "SYN flood: the client was challenged to prove its address")                             \
	X(SYN_PROVED, "syn_proved", 1,                                                             \
	  "SYN flood: the client answered the challenge and is now admitted")                      \
	X(SYN_LIMITED, "syn_limited", 1, "SYN flood: the client could not be challenged")          \
	X(FABRIC_OUT, "fabric_out", 0, "edge: encapsulated and sent in XDP")                       \
	X(FABRIC_IN, "fabric_in", 0, "worker: decapsulated in XDP and passed to TC")               \
	X(FABRIC_REPLY, "fabric_reply", 0, "edge: reply decapsulated and sent in XDP")             \
	X(REPLY_DIRECT, "reply_direct", 0,                                                         \
	  "worker: reply sent straight to the client (return=direct)")                             \
	X(SOURCE_IS_VIP, "source_is_vip", 1, "the source address of a client's packet is a VIP")   \
	X(POINTER_NOTED, "pointer_noted", 0, "not used by this version")                           \
	X(POINTER_REFUSED, "pointer_refused", 1, "not used by this version")                       \
	X(POINTED, "pointed", 0,                                                                   \
	  "worker: returned to the searching worker with more nodes to ask")                       \
	X(LEFT_TO_TC, "left_to_tc", 0,                                                             \
	  "edge: XDP metadata is unavailable, so TC chooses the backend")                          \
	X(REPLY_TOO_BIG, "reply_too_big", 1,                                                       \
	  "the reply exceeds the uplink's MTU, or for QUIC the mesh's")                            \
	X(PROBE_SENT, "probe_sent", 0, "worker: a path probe was delivered to a backend")          \
	X(PROBE_ANSWER, "probe_answer", 0, "worker: a backend answered a path probe")              \
	X(SEARCH_LIMITED, "search_limited", 1,                                                     \
	  "worker: the flow search is over its rate limit (hop_pps)")                              \
	X(JOIN_ONLY, "join_only", 1,                                                               \
	  "the packet came through a join token's tunnel and is not a join request")               \
	X(CONTAINER_GONE, "container_gone", 1, "worker: the backend's container has stopped")      \
	X(REPLY_SPLIT, "reply_split", 0,                                                           \
	  "edge: fragment of a reply that exceeds the MTU of the uplink")                          \
	X(SITE_IN, "site_in", 0,                                                                   \
	  "tunnel packet from the site's Ethernet, passed to the mesh device")                     \
	X(MESH_RELAYED, "mesh_relayed", 0,                                                         \
	  "forwarded between two nodes that have no working tunnel")                               \
	X(NEIGHBOUR_ANSWERED, "neighbour_answered", 0,                                             \
	  "ARP request or neighbour solicitation for a VIP answered")                              \
	X(PING_SENT, "ping_sent", 0, "data-path ping sent in a tunnel")                            \
	X(PING_RETURNED, "ping_returned", 0, "data-path ping came back in a tunnel")               \
	X(PING_STRAY, "ping_stray", 1,                                                             \
	  "data-path ping that cannot take, or did not take, its path")                            \
	X(BAD_CHECKSUM, "bad_checksum", 1, "the TCP or UDP checksum is wrong")                     \
	X(PART_STORED, "part_stored", 0, "part of a packet above the path MTU")                    \
	X(OUTBOUND_NO_EDGE, "outbound_no_edge", 1,                                                 \
	  "worker: an outbound flow has no usable edge, block or backend")                         \
	X(OUTBOUND_NO_PORT, "outbound_no_port", 1,                                                 \
	  "worker: all outbound ports to this destination are in use")                             \
	X(OUTBOUND_NO_FLOW, "outbound_no_flow", 1,                                                 \
	  "the packet belongs to no flow of its outbound port")                                    \
	X(TRANSLATION_OFFERED, "translation_offered", 0, "a peer accepts translated packets")      \
	X(TRANSLATED_BAD, "translated_bad", 1,                                                     \
	  "translated packet that is malformed, or names an unknown node or VIP")                  \
	X(HANDED_OVER, "handed_over", 0,                                                           \
	  "worker: new flow of a full backend, offered to another node")                           \
	X(OVER_LIMIT, "over_limit", 1, "worker: new flow refused by a connection limit")           \
	X(REPLY_ORPHANED, "reply_orphaned", 1,                                                     \
	  "worker: late segment of a connection that edge has ended, or of a removed backend")     \
	X(SOCKET_LOOK, "socket_look", 0, "worker: edged asked whether a reply has been delivered")

enum dp_reason {
#define DP_REASON_ENUM(name, text, drop, meaning) DP_R_##name,
	DP_REASONS(DP_REASON_ENUM)
#undef DP_REASON_ENUM
		DP_REASON_COUNT
};
#define DP_REASON_SLOTS 128u /* room to append without a new ABI */
_Static_assert(DP_REASON_COUNT <= DP_REASON_SLOTS, "dp_reason map is too small");

#endif
