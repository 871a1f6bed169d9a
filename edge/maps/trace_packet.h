/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/maps/trace_packet.h - the packet that `edgectl trace` asks the data path about, and path probes. PURE.
 *
 * The first packet of a flow as a client sends it: UDP without payload, a TCP SYN; with a
 * connection id, a QUIC packet with a short header. Checksums are right, for whoever prints
 * it. Errors: 0 | -EAFNOSUPPORT addresses of two families | -EPROTONOSUPPORT neither TCP nor UDP, or an id with TCP; nothing is written then
 */
#ifndef EDGE_MAPS_TRACE_PACKET_H
#define EDGE_MAPS_TRACE_PACKET_H

#include <stddef.h>

#include "edge/base/ip.h"

#define TRACE_CID_MAX 20 /* RFC 9000 */
#define TRACE_FRAME_MAX 128
#define TRACE_DATA_MAX 9216    /* fills a jumbo frame */
#define TRACE_PIECE_BYTES 1176 /* with two sets of headers, it fits the smallest MTU of IPv6 */
#define TRACE_PACKET_MAX (40 + 8 + TRACE_DATA_MAX + 1)

struct trace_flow {
	uint8_t l4_proto;
	struct ip_addr src, dst;
	uint16_t sport, dport;
	uint8_t cid[TRACE_CID_MAX]; /* UDP */
	uint8_t cid_bytes;	    /* 0 = none */
	/* For path probes and resent datagrams; zero in a trace. */
	const uint8_t *data; /* UDP: the payload, in the place of a QUIC packet */
	size_t data_bytes;
	uint8_t tcp_flags; /* 0 = SYN */
	uint16_t mss;	   /* 0 = no such option */
	uint32_t seq;
	/* UDP: the datagram passes a firewall, but no socket receives it and no router forwards it. Its checksum is right for the
	 * length in the IP header, which netfilter uses, and wrong for the shorter length in the UDP header. */
	bool is_undeliverable;
	uint8_t router_count; /* so many routers forward such a datagram nevertheless */
};
/* An Ethernet frame. -EMSGSIZE: the data do not fit. */
int trace_build(const struct trace_flow *f, uint8_t ret_frame[TRACE_FRAME_MAX], size_t *ret_bytes);
/* The same without the Ethernet header. */
int trace_build_ip(const struct trace_flow *f, uint8_t ret_packet[TRACE_PACKET_MAX],
		   size_t *ret_bytes);

/* A result of trace_build_ip(), or a fragment that the BPF programs have parsed. */
struct trace_uncut {
	const uint8_t *packet;
	size_t head_bytes, bytes; /* of its IP headers, and in all */
	uint32_t id;		  /* for a packet that is no fragment yet */
};
/* Builds the fragment with up to TRACE_PIECE_BYTES from the offset `at` behind the headers. Returns its size. */
size_t trace_cut(const struct trace_uncut *u, size_t at, uint8_t ret_packet[TRACE_PACKET_MAX]);

#endif
