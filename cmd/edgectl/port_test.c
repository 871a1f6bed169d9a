/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/edgectl/port_test.h"

#include <linux/filter.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "bpf/abi/dp_abi.h"
#include "cmd/edgectl/mesh.h"
#include "edge/health/listener.h"
#include "edge/maps/trace_packet.h"
#include "edge/os/inject.h"
#include "edge/os/interface_of.h"
#include "edge/os/netlink.h"
#include "edge/os/udp_connect.h"

#define TRIES 10 /* a blocked port costs a second */
#define TRY_MS 100
#define SEND_EVERY 5		/* tries; a queue may overflow */
#define BUFFER_BYTES (32 << 20) /* for the probes of thousands of backends */
#define ARRIVALS_MAX (1u << 20) /* read at a time, because clients use these source ports too */
#define PROBE_BYTES 12		/* an undeliverable datagram: UDP header, port and trailer */
#define GOSSIP_MSS 1220		/* some firewalls drop a SYN without this option */

/* ---- what has passed the firewall */

enum { IS_TCP = 1, IS_V6 = 2, KINDS = 4 };
enum { ARRIVED = 1, REDIRECTED };
struct arrivals {
	int fd[KINDS];		      /* -1: the kernel lacks that family */
	uint8_t has[KINDS][1u << 16]; /* by destination port */
};

static size_t kind_of(bool is_tcp, const struct ip_addr *addr)
{
	return (is_tcp ? IS_TCP : 0) | (ip_is_v4(addr) ? 0 : IS_V6);
}

/* An IPv4 socket gets the IP header too. */
static int open_raw(size_t kind)
{
	_Static_assert(DP_PATH_PROBE_PORTS == 256 && DP_PATH_PROBE_PORT_LO % 256 == 0,
		       "the filter compares one byte");
	struct sock_filter from_probe_port[] = {
		BPF_STMT(kind & IS_V6 ? BPF_LDX | BPF_IMM : BPF_LDX | BPF_B | BPF_MSH, 0),
		BPF_STMT(BPF_LD | BPF_B | BPF_IND, 0),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, DP_PATH_PROBE_PORT_LO >> 8, 0, 1),
		BPF_STMT(BPF_RET | BPF_K, 128), BPF_STMT(BPF_RET | BPF_K, 0)};
	struct sock_fprog filter = {sizeof(from_probe_port) / sizeof(from_probe_port[0]),
				    from_probe_port};
	int fd = socket(kind & IS_V6 ? AF_INET6 : AF_INET, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC,
			kind & IS_TCP ? IPPROTO_TCP : IPPROTO_UDP);
	int bytes = BUFFER_BYTES;

	if (fd < 0)
		return -1;
	/* Without these options a busy machine may lose a probe, which is sent again. */
	(void)setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof(filter));
	(void)setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, &bytes, sizeof(bytes));
	return fd;
}

static struct arrivals *arrivals_open(void)
{
	struct arrivals *a = ectl_need(calloc(1, sizeof(*a)));

	for (size_t kind = 0; kind < KINDS; kind++)
		a->fd[kind] = open_raw(kind);
	return a;
}

static void arrivals_close(struct arrivals *a)
{
	for (size_t kind = 0; kind < KINDS; kind++)
		if (a->fd[kind] >= 0)
			close(a->fd[kind]);
	free(a);
}

static void arrivals_read(struct arrivals *a)
{
	uint8_t packet[128];
	ssize_t bytes;

	for (size_t kind = 0; kind < KINDS; kind++)
		for (size_t n = 0;
		     n < ARRIVALS_MAX && (bytes = recv(a->fd[kind], packet, sizeof(packet), 0)) > 0;
		     n++) {
			ssize_t at = kind & IS_V6 ? 0 : (packet[0] & 15) * 4;
			const uint8_t *l4 = packet + at;
			uint16_t port, sent_to;

			if (bytes < at + (kind & IS_TCP ? 20 : 8) ||
			    l4[0] != DP_PATH_PROBE_PORT_LO >> 8)
				continue;
			port = sent_to = (uint16_t)(l4[2] << 8 | l4[3]);
			if (!(kind & IS_TCP) && bytes == at + PROBE_BYTES && l4[5] < PROBE_BYTES)
				memcpy(&sent_to, l4 + 8, sizeof(sent_to));
			/* A firewall may pass the reset that follows a SYN that it has dropped. */
			if (!(kind & IS_TCP) || (l4[13] & (TH_SYN | TH_ACK)) == TH_SYN)
				a->has[kind][sent_to] = port == sent_to ? ARRIVED : REDIRECTED;
		}
}

/* ---- the mesh */

static int inject(const char *interface, struct trace_flow packet)
{
	uint8_t frame[TRACE_FRAME_MAX];
	size_t bytes;
	int rc = trace_build(&packet, frame, &bytes);

	return rc ? rc : inject_frame(interface, frame, bytes);
}

static int send_probe(const struct port_result *r, const struct ip_addr *from, bool is_tcp)
{
	struct trace_flow packet = {.l4_proto = is_tcp ? IPPROTO_TCP : IPPROTO_UDP,
				    .src = *from,
				    .dst = r->addr,
				    .sport = (uint16_t)(DP_PATH_PROBE_PORT_LO +
							randombytes_uniform(DP_PATH_PROBE_PORTS)),
				    .dport = r->port,
				    .mss = is_tcp ? GOSSIP_MSS : 0};
	int rc;

	/* WireGuard may not listen yet, and the kernel must send no ICMP error to the invented source. */
	if (!r->is_gossip) {
		packet.is_undeliverable = true;
		packet.data = (const uint8_t *)&r->port;
		packet.data_bytes = sizeof(r->port);
	}
	rc = inject(r->interface, packet);
	packet.tcp_flags = TH_RST;
	packet.mss = 0;
	packet.seq++;
	return rc || !is_tcp ? rc : inject(r->interface, packet);
}

static void test_port(struct port_result *r, const struct ip_addr *from)
{
	struct arrivals *a = arrivals_open();
	bool is_tcp = r->proto[0] == 't';
	size_t kind = kind_of(is_tcp, &r->addr);

	if (a->fd[kind] < 0)
		r->why = "no raw socket could be opened";
	for (int i = 0; !r->why && i < TRIES && !a->has[kind][r->port]; i++) {
		if (i % SEND_EVERY == 0 && send_probe(r, from, is_tcp))
			r->why = "no packet could be delivered on its interface";
		(void)poll(NULL, 0, i ? TRY_MS : 0);
		arrivals_read(a);
	}
	if (!r->why)
		r->verdict = a->has[kind][r->port] ? PORT_OPEN : PORT_BLOCKED;
	arrivals_close(a);
}

static bool find_interface_towards(const struct ip_addr *addr, char ret_name[IFNAMSIZ])
{
	struct nl_route route;

	return !nl_route_lookup(addr, 0, &route) && route.kind == RTN_UNICAST &&
	       if_indextoname((unsigned int)route.oif, ret_name);
}

/* Without a peer the source is this node's own address. IPv4 and firewalld's reverse path filter refuse such a packet. */
void port_test_gossip(const struct conf *conf, const struct ip_addr *peer, port_result_cb cb,
		      void *arg)
{
	for (int is_tcp = 0; is_tcp < 2; is_tcp++) {
		struct port_result r = {.proto = is_tcp ? "tcp" : "udp",
					.port = conf->mesh_port,
					.verdict = PORT_UNTESTED,
					.addr = conf->mesh_addr[0],
					.is_gossip = true};

		snprintf(r.interface, sizeof(r.interface), "%.15s", conf->mesh_device);
		if (!peer && ip_is_v4(&r.addr))
			r.why = "this node knows no other node yet";
		test_port(&r, peer ? peer : &r.addr);
		if (!peer && r.verdict != PORT_OPEN && firewalld_allows(&r))
			r.verdict = PORT_OPEN;
		cb(&r, arg);
	}
}

struct port_result port_test_wireguard(const struct ip_addr *endpoint, uint16_t port)
{
	struct port_result r = {.proto = "udp", .port = port, .verdict = PORT_UNTESTED};
	struct ip_addr from = ip_anywhere[!ip_is_zero(endpoint) && !ip_is_v4(endpoint)];

	/* Behind one-to-one NAT, packets arrive for this address. Without a default route it stays zero. */
	(void)udp_source_towards(&from, &r.addr);
	/* An endpoint on another network gets its packets from a neighbour. */
	if (!ip_equal(endpoint, &r.addr) &&
	    !interface_of_address("endpoint", endpoint, r.interface, NULL)) {
		from = r.addr = *endpoint;
		from.b[15] = (uint8_t)(from.b[15] > 1 ? from.b[15] - 1 : 2);
	}
	if (r.port && !ip_is_zero(&r.addr) && find_interface_towards(&from, r.interface))
		test_port(&r, &from);
	return r;
}

/* ---- backends */

/* Compares entry i of two results of backend.probe. ret_backend is for the result's name. */
static struct port_result judge(const struct arrivals *a, const msgpack_object *first,
				const msgpack_object *latest, size_t i,
				char ret_backend[ECTL_TEXT_MAX])
{
	const msgpack_object *before = ectl_at(first, "probes", i),
			     *now = ectl_at(latest, "probes", i);
	bool is_tcp = !strcmp(ectl_str(before, "proto"), "tcp");
	struct port_result r = {.backend = ectl_text(before, "backend", ret_backend),
				.proto = is_tcp ? "tcp" : "udp",
				.is_guest = ectl_bool(before, "is_guest"),
				.verdict = PORT_UNTESTED};
	uint8_t arrival;

	r.range = (struct ip_port_range){(uint16_t)ectl_uint(before, "lo"),
					 (uint16_t)ectl_uint(before, "hi")};
	/* The text is edged's own. */
	(void)ip_parse_addr_port(ectl_str(before, "addr"), &r.addr, &r.port);
	arrival = r.is_guest ? 0 : a->has[kind_of(is_tcp, &r.addr)][r.port];
	if (!now || strcmp(r.backend, ectl_str(now, "backend")) != 0)
		r.why = "the backends changed during the test";
	else if (r.is_guest && !ectl_bool(now, "is_answer_due"))
		r.why = "it is behind a bridge, and has no UDP check whose request it must answer";
	else if (ectl_uint(now, "sent") == ectl_uint(before, "sent"))
		r.why = "no packet could be delivered to it";
	else if (!r.is_guest && a->fd[kind_of(is_tcp, &r.addr)] < 0)
		r.why = "no raw socket could be opened";
	if (r.why)
		return r;
	r.is_served = arrival == REDIRECTED ||
		      (!arrival && ectl_uint(now, "answered") != ectl_uint(before, "answered"));
	r.verdict = arrival || r.is_served ? PORT_OPEN : PORT_BLOCKED;
	return r;
}

static void check_listener(const msgpack_object *probe, struct port_result *r)
{
	struct listener_query q = {.pid = (pid_t)ectl_uint(probe, "pid"),
				   .l4_proto = r->proto[0] == 't' ? IPPROTO_TCP : IPPROTO_UDP,
				   .addr = r->addr,
				   .port = r->port};
	struct listener l;

	if (r->is_served || (r->is_guest && !q.pid) || listener_inspect(&q, &l) || l.is_found)
		return;
	r->elsewhere = l.elsewhere;
	if (!ectl_bool(probe, "is_range") || !ip_is_zero(&l.elsewhere)) {
		r->verdict = PORT_CLOSED;
	} else if (r->is_guest) {
		r->verdict = PORT_UNTESTED;
		r->why = "nothing listens on this first port of a range";
	}
}

static bool is_any_blocked(const struct arrivals *a, const msgpack_object *first,
			   const msgpack_object *latest)
{
	char backend[ECTL_TEXT_MAX];

	for (size_t i = 0; i < ectl_count(first, "probes"); i++)
		if (judge(a, first, latest, i, backend).verdict == PORT_BLOCKED)
			return true;
	return false;
}

int port_test_backends(struct ctl_client *c, port_result_cb cb, void *arg, struct err *e)
{
	const struct ctl_args send = {0}, look = {.has = CTL_BIT(verb), .verb = "look"};
	struct arrivals *a = arrivals_open();
	const msgpack_object *first, *latest;
	char backend[ECTL_TEXT_MAX];
	int rc = ectl_call(c, "backend.probe", &send, &first, e);

	if (rc)
		goto out;
	ctl_keep_result(c);
	for (int i = 1;
	     !(rc = ectl_call(c, "backend.probe", i % SEND_EVERY ? &look : &send, &latest, e));
	     i++) {
		arrivals_read(a);
		if (i == TRIES + 2 || !is_any_blocked(a, first, latest))
			break;
		(void)poll(NULL, 0, TRY_MS);
	}
	for (size_t i = 0; !rc && i < ectl_count(first, "probes"); i++) {
		struct port_result r = judge(a, first, latest, i, backend);

		check_listener(ectl_at(first, "probes", i), &r);
		if (r.verdict == PORT_BLOCKED &&
		    !find_interface_towards(&ip_anywhere[!ip_is_v4(&r.addr)], r.interface))
			(void)interface_of_address("backend", &r.addr, r.interface, NULL);
		cb(&r, arg);
	}
out:
	arrivals_close(a);
	return rc;
}

/* arg is the last advice. One rule usually opens gossip's UDP and TCP ports, and is printed once. */
static void warn_of_port(const struct port_result *r, void *arg)
{
	char buf[ECTL_TEXT_MAX];
	const char *rule = r->verdict == PORT_OPEN ? NULL : firewall_rule(r, buf);

	if (rule ? !strcmp(rule, arg) : r->verdict != PORT_BLOCKED)
		return;
	ectl_error_line("edgectl: warning: the firewall %s %s port %u on %s, which other nodes "
			"need. To open it:",
			r->verdict == PORT_BLOCKED ? "blocks" : "may block",
			r->is_gossip ? "the gossip" : "WireGuard's", r->port, r->interface);
	snprintf(arg, ECTL_TEXT_MAX, "%s", rule ? rule : FIREWALL_ADVICE);
	ectl_error_line("  %s", (char *)arg);
}

void port_test_warn_wireguard(const struct ip_addr *endpoint, uint16_t port)
{
	struct port_result r = port_test_wireguard(endpoint, port);
	char last[ECTL_TEXT_MAX] = "";

	if (r.verdict == PORT_BLOCKED)
		warn_of_port(&r, last);
}

void port_test_warn_gossip(void)
{
	char last[ECTL_TEXT_MAX] = "";
	static struct conf conf;
	struct ip_addr peer;
	struct err e;

	if (conf_load(MESH_CONF, &conf, &e))
		return;
	memcpy(peer.b, conf.seed[0].ip, sizeof(peer.b));
	port_test_gossip(&conf, conf.seed_count ? &peer : NULL, warn_of_port, last);
}
