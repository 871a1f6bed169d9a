/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/maps/trace_packet.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/if_ether.h>
#include <netinet/ip.h>
#include <netinet/ip6.h>
#include <netinet/tcp.h>
#include <netinet/udp.h>
#include <string.h>
#include <sys/param.h>

#define TTL 64
#define QUIC_SHORT 0x40	     /* a short header, and the bit that is always set */
#define QUIC_REST 16	     /* what stands behind the connection id: as good as any */
#define TRAILER_BYTES 2	     /* zeros behind an undeliverable datagram */
#define UNDELIVERABLE_MAX 64 /* Linux verifies up to 76 bytes before it looks for a socket */
#define WINDOW 64240	     /* what Linux offers first */

static uint32_t sum16(const void *bytes, size_t len, uint32_t sum)
{
	const uint8_t *p = bytes;

	for (size_t i = 0; i + 1 < len; i += 2)
		sum += (uint32_t)p[i] << 8 | p[i + 1];
	return sum;
}

static uint16_t csum_be(uint32_t sum)
{
	while (sum >> 16)
		sum = (sum & 0xffff) + (sum >> 16);
	return htons((uint16_t)~sum);
}

static size_t put_ip(const struct trace_flow *f, uint8_t *at, size_t l4_bytes)
{
	uint8_t ttl = f->is_undeliverable ? (uint8_t)(1 + f->router_count) : TTL;

	if (ip_is_v4(&f->dst)) {
		struct iphdr ip = {.version = 4,
				   .ihl = 5,
				   .tot_len = htons((uint16_t)(sizeof(ip) + l4_bytes)),
				   .frag_off = htons(IP_DF),
				   .ttl = ttl,
				   .protocol = f->l4_proto};

		memcpy(&ip.saddr, f->src.b + 12, 4);
		memcpy(&ip.daddr, f->dst.b + 12, 4);
		ip.check = csum_be(sum16(&ip, sizeof(ip), 0));
		memcpy(at, &ip, sizeof(ip));
		return sizeof(ip);
	}
	struct ip6_hdr ip6 = {0};

	ip6.ip6_flow = htonl(6u << 28);
	ip6.ip6_plen = htons((uint16_t)l4_bytes);
	ip6.ip6_nxt = f->l4_proto;
	ip6.ip6_hlim = ttl;
	memcpy(&ip6.ip6_src, f->src.b, 16);
	memcpy(&ip6.ip6_dst, f->dst.b, 16);
	memcpy(at, &ip6, sizeof(ip6));
	return sizeof(ip6);
}

static size_t put_l4(const struct trace_flow *f, uint8_t *at)
{
	size_t addr = ip_is_v4(&f->dst) ? 12 : 0;
	size_t payload = f->cid_bytes ? 1u + f->cid_bytes + QUIC_REST : f->data_bytes;
	size_t trailer = f->is_undeliverable ? TRAILER_BYTES : 0;
	size_t len = f->l4_proto == IPPROTO_TCP
			     ? sizeof(struct tcphdr) + (f->mss ? TCPOLEN_MAXSEG : 0)
			     : sizeof(struct udphdr) + payload + trailer;
	uint32_t sum = f->l4_proto + (uint32_t)len; /* of the pseudo-header */

	memset(at, 0, len + 1);
	sum = sum16(f->src.b + addr, 16 - addr, sum);
	sum = sum16(f->dst.b + addr, 16 - addr, sum);
	if (f->l4_proto == IPPROTO_TCP) {
		struct tcphdr tcp = {.source = htons(f->sport),
				     .dest = htons(f->dport),
				     .seq = htonl(f->seq),
				     .doff = f->mss ? 6 : 5,
				     .window = htons(WINDOW)};
		const uint8_t mss[] = {TCPOPT_MAXSEG, TCPOLEN_MAXSEG, (uint8_t)(f->mss >> 8),
				       (uint8_t)f->mss};

		tcp.th_flags = f->tcp_flags ? f->tcp_flags : TH_SYN;
		memcpy(at + sizeof(tcp), mss, len - sizeof(tcp));
		sum = sum16(mss, len - sizeof(tcp), sum);
		tcp.check = csum_be(sum16(&tcp, sizeof(tcp), sum));
		memcpy(at, &tcp, sizeof(tcp));
	} else {
		struct udphdr udp = {.source = htons(f->sport),
				     .dest = htons(f->dport),
				     .len = htons((uint16_t)(len - trailer))};

		if (f->cid_bytes) {
			at[sizeof(udp)] = QUIC_SHORT;
			memcpy(at + sizeof(udp) + 1, f->cid, f->cid_bytes);
		} else if (payload) {
			memcpy(at + sizeof(udp), f->data, payload);
		}
		sum = sum16(at + sizeof(udp), payload + 1, sum); /* a zero byte behind it */
		udp.check = csum_be(sum16(&udp, sizeof(udp), sum));
		if (!udp.check)
			udp.check = 0xffff; /* zero means none */
		memcpy(at, &udp, sizeof(udp));
	}
	return len;
}

int trace_build_ip(const struct trace_flow *f, uint8_t ret_packet[TRACE_PACKET_MAX],
		   size_t *ret_bytes)
{
	uint8_t l4[TRACE_PACKET_MAX];
	size_t l4_bytes, bytes;

	if (f->l4_proto != IPPROTO_TCP && f->l4_proto != IPPROTO_UDP)
		return -EPROTONOSUPPORT;
	if (f->cid_bytes > TRACE_CID_MAX || (f->cid_bytes && f->l4_proto != IPPROTO_UDP))
		return -EPROTONOSUPPORT;
	if (ip_is_v4(&f->src) != ip_is_v4(&f->dst))
		return -EAFNOSUPPORT;
	if (f->data_bytes > (f->is_undeliverable ? UNDELIVERABLE_MAX : TRACE_DATA_MAX))
		return -EMSGSIZE;
	l4_bytes = put_l4(f, l4);
	bytes = put_ip(f, ret_packet, l4_bytes);
	memcpy(ret_packet + bytes, l4, l4_bytes);
	*ret_bytes = bytes + l4_bytes;
	return 0;
}

int trace_build(const struct trace_flow *f, uint8_t ret_frame[TRACE_FRAME_MAX], size_t *ret_bytes)
{
	struct ethhdr eth = {.h_source = {2}, .h_dest = {2, 0, 0, 0, 0, 1}};
	uint8_t packet[TRACE_PACKET_MAX];
	size_t bytes;
	int err = trace_build_ip(f, packet, &bytes);

	if (err)
		return err;
	if (sizeof(eth) + bytes > TRACE_FRAME_MAX)
		return -EMSGSIZE;
	eth.h_proto = htons(ip_is_v4(&f->dst) ? ETH_P_IP : ETH_P_IPV6);
	memcpy(ret_frame, &eth, sizeof(eth));
	memcpy(ret_frame + sizeof(eth), packet, bytes);
	*ret_bytes = sizeof(eth) + bytes;
	return 0;
}

static size_t put_fragment4(const struct trace_uncut *u, size_t at, size_t bytes, uint8_t *to)
{
	bool is_last = u->head_bytes + at + bytes == u->bytes;
	struct iphdr ip;
	uint16_t place;

	memcpy(&ip, u->packet, sizeof(ip));
	place = ntohs(ip.frag_off) & (IP_MF | IP_OFFMASK);
	if (!place)
		ip.id = (uint16_t)u->id;
	ip.ihl = sizeof(ip) / 4;
	ip.tot_len = htons((uint16_t)(sizeof(ip) + bytes));
	ip.frag_off = htons((uint16_t)((place + at / 8) | (is_last ? 0 : IP_MF)));
	ip.check = 0;
	ip.check = csum_be(sum16(&ip, sizeof(ip), 0));
	memcpy(to, &ip, sizeof(ip));
	return sizeof(ip);
}

static size_t put_fragment6(const struct trace_uncut *u, size_t at, size_t bytes, uint8_t *to)
{
	struct ip6_frag frag = {.ip6f_ident = u->id};
	struct ip6_hdr ip6;

	memcpy(&ip6, u->packet, sizeof(ip6));
	frag.ip6f_nxt = ip6.ip6_nxt;
	if (u->head_bytes > sizeof(ip6))
		memcpy(&frag, u->packet + u->head_bytes - sizeof(frag), sizeof(frag));
	frag.ip6f_offlg = htons((uint16_t)(ntohs(frag.ip6f_offlg) + at));
	if (u->head_bytes + at + bytes < u->bytes)
		frag.ip6f_offlg |= IP6F_MORE_FRAG;
	ip6.ip6_nxt = IPPROTO_FRAGMENT;
	ip6.ip6_plen = htons((uint16_t)(sizeof(frag) + bytes));
	memcpy(to, &ip6, sizeof(ip6));
	memcpy(to + sizeof(ip6), &frag, sizeof(frag));
	return sizeof(ip6) + sizeof(frag);
}

size_t trace_cut(const struct trace_uncut *u, size_t at, uint8_t ret_packet[TRACE_PACKET_MAX])
{
	size_t bytes = MIN(u->bytes - u->head_bytes - at, TRACE_PIECE_BYTES);
	size_t head_bytes = u->packet[0] >> 4 == 4 ? put_fragment4(u, at, bytes, ret_packet)
						   : put_fragment6(u, at, bytes, ret_packet);

	memcpy(ret_packet + head_bytes, u->packet + u->head_bytes + at, bytes);
	return head_bytes + bytes;
}
