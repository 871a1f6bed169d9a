/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* tests/bench/bench_prog.c - nanoseconds per packet of the forwarder's programs, by the kernel's test run.
 *
 * XDP rows     (program in its wrapper) - (the wrapper alone), interleaved; median of RUNS
 * TC rows      time between two readings of the clock inside, less that of two readings in a row; median of RUNS
 * Peer         nftables' DNAT beside the worker's rows, measured in the same run
 */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/if_ether.h>
#include <linux/if_tun.h>
#include <linux/ip.h>
#include <linux/ipv6.h>
#include <linux/pkt_cls.h>
#include <linux/tcp.h>
#include <linux/udp.h>
#include <net/if.h>
#include <netinet/in.h>
#include <sched.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include "bpf/abi/dp_abi.h"
#include "bpf/abi/dp_reasons.h"
#include "edge/forwarder/loader/stages.h"
#include "tests/bench/bench.h"
#include "tests/bench/bench_cpus.h"
#include "tests/bench/bench_peer.h"
#include "tests/bench/world.h"

/* Generated: not as strict as we are. */
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wconversion"
#pragma GCC diagnostic ignored "-Wsign-conversion"
#include "tests/bench/bench.skel.h"
#pragma GCC diagnostic pop

#define RUNS 7

static uint32_t repeat = 1000000; /* packets of a run; REPEAT=n where time is short */

struct row {
	const char *name;
	uint32_t flows;	  /* a power of two; 0: one */
	uint8_t family;	  /* 0: 4 */
	uint8_t l4_proto; /* 0: UDP */
	uint8_t tcp_flags;
	bool is_foreign;   /* not to a VIP */
	bool is_dropped;   /* XDP: leaves no verdict that must be taken off again */
	bool is_fabric;	   /* XDP: encapsulated and sent, as on a mesh over Ethernet */
	bool is_site;	   /* with is_fabric: the Ethernet is a site's, beside WireGuard */
	bool is_new;	   /* TC: every packet a new flow */
	bool is_back;	   /* TC: a reply on its way out to a client */
	bool is_alone;	   /* TC: a system call between packets, so caches are cold */
	bool is_parallel;  /* TC: each CPU has its own job */
	uint16_t port;	   /* 0: BENCH_PORT */
	uint32_t vips;	   /* that traffic is for, in turn; 0: one */
	uint32_t loaded;   /* VIPs that are there besides those */
	uint32_t per_vip;  /* services on each; 0: one */
	uint32_t backends; /* of each service; 0: 10 */
	uint32_t svc_flags;
	uint32_t pps, source_pps;
	bool is_denied, is_quic;
	uint16_t frag_be; /* IPv4 fragment field; 0: none */
	const char *prog; /* TC rows; NULL: XDP */
};

/* Names as in the kernel's own xdp-lb benchmark where the scenario is the same. */
#define MANY 65536u
#define MORE (1u << 20)
static const struct row rows[] = {
	{.is_fabric = true, .name = "udp-v4"},
	{.is_fabric = true, .name = "udp-v4, 64k flows", .flows = MANY},
	{.is_fabric = true, .is_site = true, .name = "udp-v4, in a site, 64k flows", .flows = MANY},
	{.is_fabric = true, .name = "udp-v4, 1M flows", .flows = MORE},
	{.is_fabric = true, .name = "tcp-v4-ack", .l4_proto = IPPROTO_TCP, .tcp_flags = 0x10},
	{.is_fabric = true,
	 .name = "tcp-v4-ack, 64k flows",
	 .flows = MANY,
	 .l4_proto = IPPROTO_TCP,
	 .tcp_flags = 0x10},
	{.is_fabric = true,
	 .name = "tcp-v4-syn",
	 .flows = MANY,
	 .l4_proto = IPPROTO_TCP,
	 .tcp_flags = 0x02},
	{.is_fabric = true, .name = "udp-v6", .family = 6},
	{.is_fabric = true, .name = "udp-v6, 64k flows", .family = 6, .flows = MANY},
	{.is_fabric = true,
	 .name = "tcp-v6-ack",
	 .family = 6,
	 .l4_proto = IPPROTO_TCP,
	 .tcp_flags = 0x10},
	{.name = "udp-v4, on to TC"},
	{.name = "udp-v4, on to TC, 64k flows", .flows = MANY},
	{.name = "udp-v6, on to TC", .family = 6},
	{.name = "pass-v4-no-vip", .is_foreign = true},
	{.name = "pass-v6-no-vip", .family = 6, .is_foreign = true},
	{.name = "drop-v4-no-service", .port = 54, .is_dropped = true},
	{.is_fabric = true, .name = "udp-v4, 128 services hit", .flows = MANY, .vips = 128},
	{.is_fabric = true,
	 .name = "udp-v4, 1,024 of 10,240 hit",
	 .flows = MANY,
	 .vips = 1024,
	 .per_vip = 10},
	{.is_fabric = true,
	 .name = "udp-v4, 1 of 10,240 services hit",
	 .flows = MANY,
	 .loaded = 1024,
	 .per_vip = 10},
	{.is_fabric = true, .name = "udp-v4, 1,000 backends", .flows = MANY, .backends = 1000},
	{.name = "quic-v4, one flow", .is_fabric = true, .is_quic = true, .svc_flags = DP_SVC_QUIC},
	{.name = "quic-v4, id names the backend",
	 .is_fabric = true,
	 .flows = MANY,
	 .is_quic = true,
	 .svc_flags = DP_SVC_QUIC},
	{.name = "udp-v4, packet rate of the service",
	 .is_fabric = true,
	 .flows = MANY,
	 .svc_flags = DP_SVC_GATE,
	 .pps = 1000000000},
	{.name = "udp-v4, packet rate of each source",
	 .is_fabric = true,
	 .flows = MANY,
	 .svc_flags = DP_SVC_GATE,
	 .source_pps = 100000000},
	{.name = "drop-v4, denied by a list",
	 .is_dropped = true,
	 .flows = MANY,
	 .svc_flags = DP_SVC_GATE | DP_SVC_FILTER,
	 .is_denied = true},
	{.name = "frag-v4, first not seen", .is_dropped = true, .flows = MANY, .frag_be = 0x1700},
	{.name = "edge, TC: XDP has chosen", .prog = "bench_tc_pub_told"},
	{.name = "edge, TC: choose too", .prog = "bench_tc_pub_in"},
	{.name = "edge, TC: reply to the client", .prog = "bench_tc_mesh_in", .is_back = true},
	{.name = "worker: known flow", .prog = "bench_tc_mesh_in"},
	{.name = "worker: 64k known flows", .flows = MANY, .prog = "bench_tc_mesh_in"},
	{.name = "worker: new flow", .flows = MORE, .prog = "bench_tc_mesh_in", .is_new = true},
	{.name = "worker: reply", .prog = "bench_tc_up_out"},
	{.name = "worker: 64k replies", .flows = MANY, .prog = "bench_tc_up_out"},
	{.name = "alone, edge: XDP has chosen", .prog = "bench_tc_pub_told", .is_alone = true},
	{.name = "alone, edge: choose too", .prog = "bench_tc_pub_in", .is_alone = true},
	{.name = "alone, worker: known flow", .prog = "bench_tc_mesh_in", .is_alone = true},
	{.name = "alone, worker: reply", .prog = "bench_tc_up_out", .is_alone = true},
};

static int prog_fd(const char *name)
{
	struct bpf_program *p = bpf_object__find_program_by_name(bench_obj, name);

	if (!p)
		bench_die(name);
	return bpf_program__fd(p);
}

/* ---- the packet */

static size_t bare(const struct row *r, uint8_t *f)
{
	struct ethhdr *eth = (void *)f;
	uint16_t port = r->port ? r->port : BENCH_PORT;
	uint32_t base = bench_vip(r->vips);
	size_t l4_bytes = r->l4_proto == IPPROTO_TCP ? 20 : 8, payload = 18, off;
	struct tcphdr *l4;

	memset(f, 0, 256);
	memset(eth->h_dest, 2, 6);
	if (r->family == 4) {
		struct iphdr *ip = (void *)(f + 14);

		eth->h_proto = htons(ETH_P_IP);
		ip->version = 4;
		ip->ihl = 5;
		ip->ttl = 64;
		ip->protocol = r->l4_proto;
		ip->frag_off = r->frag_be;
		ip->tot_len = htons((uint16_t)(20 + l4_bytes + payload));
		ip->saddr = htonl(0xc6336401);
		ip->daddr = htonl(r->is_foreign ? 0xcb007101 : base);
		off = 34;
	} else {
		struct ipv6hdr *ip = (void *)(f + 14);

		eth->h_proto = htons(ETH_P_IPV6);
		ip->version = 6;
		ip->hop_limit = 64;
		ip->nexthdr = r->l4_proto;
		ip->payload_len = htons((uint16_t)(l4_bytes + payload));
		bench_map6(1, (uint8_t *)&ip->saddr);
		bench_map6(r->is_foreign ? 0xcb007101 : base, (uint8_t *)&ip->daddr);
		off = 54;
	}
	l4 = (void *)(f + off);
	l4->source = htons(1024);
	l4->dest = htons(port);
	if (r->l4_proto == IPPROTO_TCP) {
		l4->doff = 5;
		f[off + 13] = r->tcp_flags;
	} else {
		struct udphdr *udp = (void *)l4;

		udp->len = htons((uint16_t)(8 + payload));
	}
	if (r->is_quic) { /* a short header, first octet 0, the server id, the rest of the id */
		f[off + 8] = 0x40;
		f[off + 13] = BENCH_SERVER_ID;
	}
	return off + l4_bytes + payload;
}

static uint16_t ip_sum(const void *p)
{
	const uint16_t *w = p;
	uint32_t sum = 0;

	for (int i = 0; i < 10; i++)
		sum += w[i];
	sum = (sum & 0xffff) + (sum >> 16);
	return (uint16_t) ~((sum & 0xffff) + (sum >> 16));
}

static size_t tunnelled(const struct row *r, uint8_t *f)
{
	uint8_t inner[256];
	size_t n = bare(r, inner);
	struct iphdr *ip = (void *)(f + 14), *in = (void *)(inner + 14);
	struct udphdr *udp = (void *)(inner + 34);
	uint32_t key = htonl(DP_GRE_KEY(0, DP_TOKEN(1, 5)));

	if (r->is_back) { /* a worker's reply from the VIP */
		key = htonl(DP_GRE_KEY(DP_GRE_F_REPLY, 0));
		in->saddr = in->daddr;
		udp->source = udp->dest;
	}
	memcpy(f, inner, 14);
	memset(ip, 0, 28);
	ip->version = 4;
	ip->ihl = 5;
	ip->ttl = 64;
	ip->protocol = IPPROTO_GRE;
	ip->tot_len = htons((uint16_t)(28 + n - 14));
	ip->saddr = htonl(0x0a000002);
	ip->daddr = htonl(0x0a000001);
	ip->check = ip_sum(ip);
	f[34] = 0x20;
	f[36] = 0x08;
	memcpy(f + 38, &key, 4);
	memcpy(f + 42, inner + 14, n - 14);
	return n + 28;
}

/* What the application at 10.0.0.5:8080 answers to the first flow. */
static size_t reply(const struct row *r, uint8_t *f)
{
	size_t n = bare(r, f);
	struct iphdr *ip = (void *)(f + 14);
	struct udphdr *udp = (void *)(f + 34);

	ip->daddr = htonl(0xc6330000);
	ip->saddr = htonl(0x0a000005);
	udp->dest = udp->source;
	udp->source = htons(8080);
	return n;
}

/* ---- running */

/* A namespace of its own, with a device that takes bare IP as WireGuard's does. */
#define LOOPBACK 1u
static uint32_t mesh_ifindex;

static void put_hook(uint32_t ifindex)
{
	LIBBPF_OPTS(bpf_tc_hook, hook, .ifindex = (int)ifindex, .attach_point = BPF_TC_EGRESS);

	if (bpf_tc_hook_create(&hook))
		bench_die("clsact");
}

static void enter_space(void)
{
	struct ifreq req = {.ifr_name = "mesh", .ifr_flags = IFF_TUN | IFF_NO_PI};
	int fd;

	if (unshare(CLONE_NEWNET))
		bench_die("network namespace");
	fd = open("/dev/net/tun",
		  O_RDWR | O_CLOEXEC); /* the device lives as long as this is open */
	if (fd < 0 || ioctl(fd, TUNSETIFF, &req))
		bench_die("/dev/net/tun");
	mesh_ifindex = if_nametoindex("mesh");
	put_hook(LOOPBACK);
	put_hook(mesh_ifindex);
}

static double run(const char *prog, const uint8_t *frame, size_t len, uint32_t packets,
		  int *ret_val)
{
	uint8_t out[4096];
	LIBBPF_OPTS(bpf_test_run_opts, o, .data_in = frame, .data_size_in = (uint32_t)len,
		    .data_out = out, .data_size_out = sizeof(out), .repeat = (int)packets);

	if (bpf_prog_test_run_opts(prog_fd(prog), &o))
		bench_die(prog);
	*ret_val = (int)o.retval;
	return (double)o.duration;
}

static void get_job(struct bench_job *j)
{
	uint32_t zero = 0;

	if (bpf_map_lookup_elem(bench_map_fd("bench_job"), &zero, j))
		bench_die("bench_job");
}

static uint64_t reason_total(uint32_t reason)
{
	uint64_t v[256] = {0}, sum = 0;

	if (bpf_map_lookup_elem(bench_map_fd("dp_reason"), &reason, v))
		bench_die("dp_reason");
	for (int i = 0; i < libbpf_num_possible_cpus() && i < 256; i++)
		sum += v[i];
	return sum;
}

static double once_xdp(const uint8_t *frame, size_t len)
{
	int null_rv, rv;
	double null = run("bench_null", frame, len, repeat, &null_rv);
	double all = run("bench_xdp", frame, len, repeat, &rv);

	if (null_rv != 2 || rv == 0) {
		errno = EINVAL;
		bench_die("packet");
	}
	return all - null;
}

/* The timed program stands behind the device that the job names. */
static void attach(const char *prog, uint32_t ifindex)
{
	LIBBPF_OPTS(bpf_tc_hook, hook, .ifindex = (int)ifindex, .attach_point = BPF_TC_EGRESS);
	LIBBPF_OPTS(bpf_tc_opts, opts, .prog_fd = prog_fd(prog), .handle = 1, .priority = 1,
		    .flags = BPF_TC_F_REPLACE);

	if (bpf_tc_attach(&hook, &opts))
		bench_die(prog);
}

/* ns inside `prog`, by its own clock. */
static double time_tc(const char *prog, const struct bench_job *j, const uint8_t *frame, size_t len,
		      uint32_t packets, bool is_alone)
{
	struct bench_job after;
	uint32_t zero = 0;
	int rv;

	attach(prog, j->ifindex);
	bench_put("bench_job", &zero, j);
	for (uint32_t i = 0; i < (is_alone ? packets : 1); i++)
		run("bench_feed", frame, len, is_alone ? 1 : packets, &rv);
	get_job(&after);
	if (after.runs != packets || after.action == TC_ACT_SHOT) {
		errno = EINVAL;
		bench_die(prog);
	}
	return (double)after.ns / (double)after.runs;
}

static void put_template(struct bench_job *j, const uint8_t *frame, uint32_t bytes)
{
	memcpy(j->template, frame, bytes);
	j->template_bytes = bytes;
}

/* The worker knows the row's flows, and each has been answered. By parts, for new flows have a small table. */
#define PART 4096u
static void make_flows(const struct row *r, const struct bench_job *job)
{
	uint32_t part = r->flows < PART ? r->flows : PART;
	uint8_t in[256], out[256];
	size_t in_bytes = tunnelled(r, in), out_bytes = reply(r, out);

	for (uint32_t at = 0; at < r->flows; at += part) {
		struct bench_job j = *job;

		j.at = at;
		j.ifindex = mesh_ifindex;
		put_template(&j, in, BENCH_TEMPLATE_GRE);
		time_tc("bench_tc_mesh_in", &j, in, in_bytes, part, false);
		j.ifindex = LOOPBACK;
		j.is_reply = 1;
		put_template(&j, out, BENCH_TEMPLATE_BARE);
		time_tc("bench_tc_up_out", &j, out, out_bytes, part, false);
	}
}

static double once_tc(const struct row *r, const struct bench_job *j, const uint8_t *frame,
		      size_t len)
{
	uint32_t packets = r->is_alone			    ? repeat / 20
			   : r->is_new && r->flows < repeat ? r->flows
							    : repeat;
	double null = time_tc("bench_tc_null", j, frame, len, packets / 4, r->is_alone);

	return time_tc(r->prog, j, frame, len, packets, r->is_alone) - null;
}

static void measure(const struct row *given)
{
	struct row row = *given, *r = &row;
	struct bench_job j = {.vip_mask = r->vips ? r->vips - 1 : 0,
			      .vip4 = bench_vip(r->vips),
			      .is_dropped = r->is_dropped};
	bool is_in = r->prog && !strcmp(r->prog, "bench_tc_mesh_in");
	bool is_out = r->prog && !strcmp(r->prog, "bench_tc_up_out");
	uint8_t frame[256];
	double ns[RUNS];
	uint32_t zero = 0;
	size_t len;

	r->family = r->family ? r->family : 4;
	r->flows = r->flows ? r->flows : 1;
	r->l4_proto = r->l4_proto ? r->l4_proto : IPPROTO_UDP;
	j.family = r->family;
	j.flow_mask = r->flows - 1;
	j.overhead = r->is_fabric ? 28 : 0;
	bench_fill(&(struct bench_world){
		.family = r->family,
		.vips = r->vips ? r->vips : 1,
		.loaded = r->loaded,
		.per_vip = r->per_vip ? r->per_vip : 1,
		.backends = r->backends ? r->backends : 10,
		/* The worker's own programs want the backend here. */
		.is_worker = (is_in || is_out) && !r->is_back,
		.is_fabric = r->is_fabric,
		.svc_flags = r->svc_flags,
		.pps = r->pps,
		.source_pps = r->source_pps,
		.is_denied = r->is_denied,
		.l2 = {.dst = {2, 0, 0, 0, 0, 1}, .src = {2, 0, 0, 0, 0, 2}, .ifindex = 1},
	});
	j.verdict = (struct dp_verdict){.magic = DP_VERDICT_MAGIC,
					.version = DP_VERDICT_VERSION,
					.verdict = DP_VERDICT_FORWARD,
					.svc_idx = 1};
	if ((is_in || is_out) && !r->is_new && !r->is_back)
		make_flows(r, &j);
	j.is_reply = is_out || r->is_back;
	j.ifindex = is_in ? mesh_ifindex : LOOPBACK;
	len = is_in ? tunnelled(r, frame) : is_out ? reply(r, frame) : bare(r, frame);
	put_template(&j, frame, is_in ? BENCH_TEMPLATE_GRE : BENCH_TEMPLATE_BARE);
	bench_put("bench_job", &zero, &j);
	for (int i = 0; i < RUNS; i++)
		ns[i] = r->prog ? once_tc(r, &j, frame, len) : once_xdp(frame, len);
	bench_sort(ns, RUNS);
	printf("| %-32s | %6.1f | %6.1f |\n", r->name, ns[0], ns[RUNS / 2]);
	fflush(stdout);
}

static int no_print(enum libbpf_print_level level, const char *fmt, va_list args)
{
	return level == LIBBPF_WARN ? vfprintf(stderr, fmt, args) : 0;
}

static struct bench *load(const struct row *r, uint32_t stage)
{
	struct bench *s = bench__open();

	if (!s)
		bench_die("open");
	bench_obj = s->obj;
	s->rodata->dp_mesh_l2 = r->is_fabric && !r->is_site ? 14 : 0;
	s->rodata->dp_has_site = r->is_site;
	s->rodata->bench_stage = stage;
	s->rodata->bench_has_cpu_jobs = r->is_parallel;
	s->rodata->dp_has_meta = bench_kernel()->has_meta;
	bench_sizes();
	if (bench__load(s) || dp_stages_connect(s->obj))
		bench_die("load");
	return s;
}

/* Where the time of the row "udp-v4, 64k flows" goes: each step's cost is what the program with it takes more. */
static void measure_stages(void)
{
	static const char *const step[] = {"the wrapper alone",
					   "parse",
					   "is it a VIP? (2 arrays)",
					   "which service? (4 arrays)",
					   "hash (SipHash-1-3)",
					   "row, backend, node",
					   "counters of service and backend"};
	struct bench_world w = {.family = 4, .vips = 1, .per_vip = 1, .backends = 10};
	struct bench_job j = {.flow_mask = MANY - 1, .family = 4, .is_dropped = 1};
	struct row r = {.family = 4, .flows = MANY, .l4_proto = IPPROTO_UDP};
	double last = 0;

	printf("\n| %-32s | %6s | %6s |\n|---|---|---|\n", "step", "ns", "sum");
	for (uint32_t stage = 0; stage < sizeof(step) / sizeof(step[0]); stage++) {
		struct bench *s = load(&r, stage);
		uint8_t frame[256];
		size_t len = bare(&r, frame);
		double ns[RUNS];
		uint32_t zero = 0;
		int rv;

		bench_fill(&w);
		bench_put("bench_job", &zero, &j);
		for (int i = 0; i < RUNS; i++)
			ns[i] = run("bench_stages", frame, len, repeat, &rv) -
				run("bench_null", frame, len, repeat, &rv);
		bench_sort(ns, RUNS);
		printf("| %-32s | %6.1f | %6.1f |\n", step[stage], ns[RUNS / 2] - last,
		       ns[RUNS / 2]);
		last = ns[RUNS / 2];
		bench__destroy(s);
	}
	printf("The rest of a whole row: the reason's counter, %sthe tunnel (bpf_xdp_adjust_head, "
	       "42 bytes written, checksum).\n",
	       bench_kernel()->has_meta ? "the verdict (bpf_xdp_adjust_meta) or " : "");
}

static void measure_peer(void)
{
	static const char *const name[BENCH_PEER_ROWS] = {"known flow", "64k known flows",
							  "new flow"};
	struct bench *s = load(&(struct row){}, 0);
	double ns[BENCH_PEER_ROWS];

	bench_peer(mesh_ifindex, repeat, ns);
	for (int i = 0; i < BENCH_PEER_ROWS; i++)
		printf("| nftables, DNAT: %-16s | %6s | %6.1f |\n", name[i], "", ns[i]);
	bench__destroy(s);
}

/* Returns the exit status. While one thread is preempted, the other can replace flows that still wait for their replies. */
static int measure_cpus(void)
{
	const struct row r = {.family = 4, .l4_proto = IPPROTO_UDP, .is_parallel = true};
	struct bench *s = load(&r, 0);
	struct bench_flow flow = {
		.feed_fd = prog_fd("bench_feed"),
		.request.job = {.ifindex = mesh_ifindex},
		.reply.job = {.ifindex = LOOPBACK, .is_reply = 1},
	};
	unsigned long long sent, delivered, answered;

	bench_fill(&(struct bench_world){
		.family = 4, .vips = 1, .per_vip = 1, .backends = 1, .is_worker = true});
	flow.request.bytes = (uint32_t)tunnelled(&r, flow.request.frame);
	flow.reply.bytes = (uint32_t)reply(&r, flow.reply.frame);
	put_template(&flow.request.job, flow.request.frame, BENCH_TEMPLATE_GRE);
	put_template(&flow.reply.job, flow.reply.frame, BENCH_TEMPLATE_BARE);
	attach("bench_tc_mesh_in", mesh_ifindex);
	attach("bench_tc_up_out", LOOPBACK);
	sent = bench_cpus(&flow, repeat);
	delivered = reason_total(DP_R_DELIVERED_HOST);
	answered = reason_total(DP_R_REPLY_ENCAP);
	bench__destroy(s);
	printf("Of %llu flows, %llu were delivered and %llu answered.\n", sent, delivered,
	       answered);
	if (delivered == sent && answered >= sent - sent / 1000)
		return 0;
	fprintf(stderr, "bench: expected all flows to be delivered, and 99.9 %% to be answered\n");
	return 1;
}

static void set_repeat(const char *text)
{
	char *end;
	unsigned long n = strtoul(text, &end, 10);

	if (*end || n < 1000 || n > 100000000) {
		fprintf(stderr, "bench: REPEAT: got %s, want 1000 to 100000000\n", text);
		exit(2);
	}
	repeat = (uint32_t)n;
}

int main(int argc, char **argv)
{
	if (argc > 2) {
		fprintf(stderr, "usage: %s [ROW | steps | cpus | kernel]\n", argv[0]);
		return 2;
	}
	if (getenv("REPEAT"))
		set_repeat(getenv("REPEAT"));
	libbpf_set_print(no_print);
	if (argc > 1 && !strcmp(argv[1], "kernel")) {
		char text[DP_KERNEL_TEXT_MAX];

		dp_kernel_text(bench_kernel(), text);
		printf("kernel %s\n", text);
		return 0;
	}
	enter_space();
	if (argc > 1 && !strcmp(argv[1], "cpus"))
		return measure_cpus();
	printf("| %-32s | %6s | %6s |\n|---|---|---|\n", "ns per packet, net", "best", "median");
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct bench *s;

		if (argc > 1 && !strstr(rows[i].name, argv[1]))
			continue;
		s = load(&rows[i], 0);
		measure(&rows[i]);
		if (getenv("BENCH_REASONS"))
			for (uint32_t k = 0; k < DP_REASON_SLOTS; k++)
				if (reason_total(k))
					printf("    reason %u: %llu\n", k,
					       (unsigned long long)reason_total(k));
		bench__destroy(s);
	}
	if (argc == 1 || !strcmp(argv[1], "worker"))
		measure_peer();
	if (argc == 1 || !strcmp(argv[1], "steps"))
		measure_stages();
	return 0;
}
