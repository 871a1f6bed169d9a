/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/paths/lost_replies.c - notices that a backend's reply has waited in vain for its next hop.
 *
 * The routes do not show whether a client's address lies in a local subnet. But when the kernel gives up on a neighbour, it sends
 * itself an ICMP error for each queued packet. The flow tables tell whether that packet was a reply to a VIP's client.
 */
#include "edge/forwarder/paths/paths.h"

#include <bpf/bpf.h>
#include <linux/filter.h>
#include <netinet/icmp6.h>
#include <netinet/ip6.h>
#include <netinet/ip_icmp.h>
#include <unistd.h>

#include "bpf/abi/dp_hash.h"
#include "edge/base/log.h"

#define READS_MAX 512 /* more than a socket holds */

/* An IPv4 socket also gets the error's IP header. */
static uint32_t icmp_offset(bool is_v6)
{
	return is_v6 ? 0 : sizeof(struct ip);
}

/* The socket admits only "host unreachable" on the loopback device. */
static int open_socket(bool is_v6)
{
	struct sock_filter code[] = {
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, (uint32_t)(SKF_AD_OFF + SKF_AD_IFINDEX)),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, DP_LOOPBACK_IFINDEX, 0, 3),
		BPF_STMT(BPF_LD | BPF_H | BPF_ABS, icmp_offset(is_v6)),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K,
			 is_v6 ? ICMP6_DST_UNREACH << 8 | ICMP6_DST_UNREACH_ADDR
			       : ICMP_UNREACH << 8 | ICMP_UNREACH_HOST,
			 0, 1),
		BPF_STMT(BPF_RET | BPF_K, UINT32_MAX),
		BPF_STMT(BPF_RET | BPF_K, 0),
	};
	struct sock_fprog prog = {.len = sizeof(code) / sizeof(code[0]), .filter = code};
	int fd = socket(is_v6 ? AF_INET6 : AF_INET, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK,
			is_v6 ? IPPROTO_ICMPV6 : IPPROTO_ICMP);

	if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &prog, sizeof(prog)) == 0)
		return fd;
	close(fd);
	return -1;
}

/* The flow key of a host socket's packet. Reads at most 64 bytes. */
static struct dp_flow_rev_key key_of(const uint8_t *ip, bool is_v6)
{
	struct ip_addr client =
		is_v6 ? ip_from_bytes(AF_INET6, ip + offsetof(struct ip6_hdr, ip6_dst))
		      : ip_from_bytes(AF_INET, ip + offsetof(struct ip, ip_dst));
	const uint8_t *l4 =
		ip + (is_v6 ? sizeof(struct ip6_hdr) : (ip[0] & 0xfu) * sizeof(uint32_t));
	struct dp_flow_rev_key key = {
		.l4_proto =
			ip[is_v6 ? offsetof(struct ip6_hdr, ip6_nxt) : offsetof(struct ip, ip_p)]};

	if (is_v6 && key.l4_proto == IPPROTO_FRAGMENT) {
		key.l4_proto = l4[0];
		l4 += sizeof(struct ip6_frag);
	}
	memcpy(key.client, client.b, sizeof(key.client));
	memcpy(&key.bport_be, l4, sizeof(key.bport_be));
	memcpy(&key.cport_be, l4 + sizeof(key.bport_be), sizeof(key.cport_be));
	return key;
}

static bool find_young(struct keeper *k, const struct dp_flow_rev_key *key,
		       struct dp_flow_rev *ret_flow)
{
	uint64_t hash = dp_young_digest(k->facts.written.gre_mark, key);
	struct bpf_map_info info = {};
	uint32_t bytes = sizeof(info), tag, at;
	int fd = dp_fds(k->dp)->young;
	struct dp_young set;

	if (bpf_obj_get_info_by_fd(fd, &info, &bytes))
		return false;
	at = dp_young_place(hash, DP_YOUNG_REV, info.max_entries, &tag);
	if (bpf_map_lookup_elem(fd, &at, &set))
		return false;
	for (size_t i = 0; i < DP_YOUNG_WAYS; i++)
		if (set.tag[i] == tag && !memcmp(set.way[i].key, key, sizeof(*key))) {
			memcpy(ret_flow, set.way[i].value, sizeof(*ret_flow));
			return true;
		}
	return false;
}

/* Would dp_detour() take the packet? The answer to a path probe counts too, because its loss would fail a healthy backend. */
static bool is_reply(struct keeper *k, const struct dp_flow_rev_key *key)
{
	struct dp_flow_rev flow; /* a probe's entry is smaller */

	if (find_young(k, key, &flow) || bpf_map_lookup_elem(dp_fds(k->dp)->rev, key, &flow) == 0)
		return !(flow.state & DP_FLOW_DIRECT);
	return bpf_map_lookup_elem(dp_map_fd(k->dp, "dp_path_probe"), key, &flow) == 0;
}

static bool has_lost_reply(struct keeper *k, bool is_v6)
{
	for (int i = 0; i < READS_MAX; i++) {
		uint8_t error[128] = {}; /* a short error gives a key that no flow has */
		char text[IP_TEXT_MAX];

		if (recv(k->paths->icmp_fd[is_v6], error, sizeof(error), 0) < 0)
			break;
		_Alignas(uint64_t) struct dp_flow_rev_key key =
			key_of(error + icmp_offset(is_v6) + ICMP_MINLEN, is_v6);
		struct ip_addr client = ip_from_bytes(AF_INET6, key.client);

		if (!is_reply(k, &key))
			continue;
		keeper_log("info", "detours_needed",
			   "client=%s text=\"the next hop of a reply does not respond; adding "
			   "routing rules\"",
			   ip_text(&client, text));
		return true;
	}
	return false;
}

void keeper_lost_replies_open(struct keeper *k)
{
	for (size_t i = 0; i < 2 && !k->cfg.is_fabric; i++) {
		k->paths->icmp_fd[i] = open_socket(i);
		k->paths->uses_rules[i] = k->paths->icmp_fd[i] < 0; /* a loss would go unnoticed */
	}
}

void keeper_lost_replies_read(struct keeper *k)
{
	for (size_t i = 0; i < 2 && !k->cfg.is_fabric; i++)
		if (!k->paths->uses_rules[i] && has_lost_reply(k, i))
			k->paths->uses_rules[i] = k->due.update = true;
}

void keeper_lost_replies_close(struct keeper *k)
{
	for (size_t i = 0; i < 2; i++)
		if (k->paths->icmp_fd[i] > 0)
			close(k->paths->icmp_fd[i]);
}
