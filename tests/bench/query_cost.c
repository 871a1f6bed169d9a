/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* tests/bench/query_cost.c - counts the instructions that each machine spends on a DNS query.
 *
 *   query_cost ROUNDS <DESCRIPTION
 *
 * The program runs in the lab's router, in an emulator whose only CPU takes a nanosecond for each instruction. It acts as
 * both the clients and the network. It gives a batch of frames to one machine, waits until nothing else can run, and charges
 * the elapsed time to that machine. The paths take turns. A lost query fails the run.
 *
 * Input     machine INTERFACE MAC ADDRESS                          for each link of the router
 *           path NAME new|lasting INTERFACE ADDRESS FIRST_CLIENT   queries to ADDRESS enter the machine at INTERFACE
 * Output    NAME new|lasting FRONT WORKER                          instructions per query
 */
#include <arpa/inet.h>
#include <err.h>
#include <fcntl.h>
#include <linux/if_packet.h>
#include <net/if.h>
#include <netinet/ether.h>
#include <netinet/ip.h>
#include <netinet/udp.h>
#include <sched.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "tests/bench/card.h"

enum {
	MACHINES_MAX = 16,
	PATHS_MAX = 32,
	ROUNDS_MAX = 1000,
	QUEUE_MAX = 256,
	POLLS_MAX = 10000,
	BATCH = 32,
	LASTING_FLOWS = 100,
	NEW_CLIENTS = 1 << 19,
	DNS_PORT = 53,
	DNS_ANSWER_COUNT_AT = 7,
};

enum side { FRONT, WORKER, SIDES };

struct packet {
	struct iphdr ip;
	struct udphdr udp;
	uint8_t payload[1500];
};

struct machine {
	struct sockaddr_ll link;
	in_addr_t address_be;
	unsigned queued;
	uint8_t frames[QUEUE_MAX][CARD_HEADROOM_BYTES + sizeof(struct packet)];
	struct iovec vectors[QUEUE_MAX];
	struct mmsghdr messages[QUEUE_MAX];
};

struct path {
	char name[32], flows[8];
	bool is_lasting;
	struct machine *front;
	in_addr_t address_be;
	uint32_t first_client;
	unsigned sent, answered;
	long instructions[SIDES][ROUNDS_MAX];
};

static struct machine machines[MACHINES_MAX], *machines_end = machines;
static struct path paths[PATHS_MAX], *paths_end = paths;
static int wire_fd, loadavg_fd;

static long now_ns(clockid_t clock)
{
	struct timespec t;

	clock_gettime(clock, &t);
	return t.tv_sec * 1000000000L + t.tv_nsec;
}

static uint16_t checksum_be(const uint8_t *data, size_t bytes, size_t sum)
{
	for (size_t i = 0; i < bytes; i++)
		sum += (size_t)data[i] << (i % 2 ? 0 : 8);
	while (sum >> 16)
		sum = (sum & 0xffff) + (sum >> 16);
	return htons((uint16_t)~sum);
}

/* Also computes the checksums, which a sender leaves to its card. */
static void enqueue(struct machine *m, struct packet *p)
{
	const size_t addresses_at = offsetof(struct iphdr, saddr);
	size_t bytes = ntohs(p->ip.tot_len);
	unsigned at = m->queued++;

	if (at == QUEUE_MAX)
		errx(1, "more than %d frames wait for one machine", QUEUE_MAX);
	p->ip.check = p->udp.check = 0;
	p->ip.check = checksum_be((uint8_t *)p, sizeof(p->ip), 0);
	p->udp.check = checksum_be((uint8_t *)p + addresses_at, bytes - addresses_at,
				   IPPROTO_UDP + bytes - sizeof(p->ip));
	memcpy(m->frames[at] + CARD_HEADROOM_BYTES, p, bytes);
	m->vectors[at] = (struct iovec){m->frames[at], CARD_HEADROOM_BYTES + bytes};
	m->messages[at].msg_hdr = (struct msghdr){.msg_name = &m->link,
						  .msg_namelen = sizeof(m->link),
						  .msg_iov = &m->vectors[at],
						  .msg_iovlen = 1};
}

static void enqueue_query(struct path *path)
{
	static const char question[] = "\0\1\0\0\0\1\0\0\0\0\0\0\3www\3lab\0\0\1\0\1";
	const uint16_t udp_bytes = sizeof(struct udphdr) + sizeof(question) - 1;
	uint32_t client =
		path->is_lasting ? (uint32_t)(path - paths) : arc4random_uniform(NEW_CLIENTS);
	uint32_t port = path->is_lasting ? 9000 + path->sent % LASTING_FLOWS
					 : 10000 + arc4random_uniform(40000);
	struct packet p = {
		.ip = {.version = 4,
		       .ihl = 5,
		       .tot_len = htons(sizeof(p.ip) + udp_bytes),
		       .frag_off = htons(IP_DF),
		       .ttl = 64,
		       .protocol = IPPROTO_UDP,
		       .saddr = htonl(path->first_client + client),
		       .daddr = path->address_be},
		.udp = {.source = htons((uint16_t)port),
			.dest = htons(DNS_PORT),
			.len = htons(udp_bytes)},
	};

	memcpy(p.payload, question, sizeof(question));
	path->sent++;
	enqueue(path->front, &p);
}

/* Reads what the machines have sent. Answers are counted, and tunnel packets wait for their machine's turn. */
static void collect(struct path *path)
{
	struct packet p;
	ssize_t bytes;

	while ((bytes = recv(wire_fd, &p, sizeof(p), MSG_DONTWAIT)) > 0) {
		if (p.ip.protocol != IPPROTO_UDP || ntohs(p.ip.tot_len) > bytes)
			continue;
		if (p.ip.saddr == path->address_be && p.udp.source == htons(DNS_PORT) &&
		    ntohl(p.ip.daddr) - path->first_client < NEW_CLIENTS &&
		    p.payload[DNS_ANSWER_COUNT_AT] == 1)
			path->answered++;
		for (struct machine *m = machines; m < machines_end; m++)
			if (p.ip.daddr == m->address_be)
				enqueue(m, &p);
	}
}

/* The fourth field of /proc/loadavg is RUNNABLE/TOTAL. */
static bool others_can_run(void)
{
	char text[64] = "";

	if (pread(loadavg_fd, text, sizeof(text) - 1, 0) < 0)
		err(1, "/proc/loadavg");
	return !strstr(text, " 1/");
}

static void set_scheduler(int policy)
{
	struct sched_param param = {.sched_priority = policy == SCHED_FIFO};

	if (sched_setscheduler(0, policy, &param))
		err(1, "sched_setscheduler");
}

/* Returns the instructions that the machine needs for its waiting frames, without this program's polling. */
static long deliver(struct machine *m)
{
	long start_ns, polling_ns;
	int polls = 0;

	set_scheduler(SCHED_FIFO);
	start_ns = now_ns(CLOCK_MONOTONIC);
	if (sendmmsg(wire_fd, m->messages, m->queued, 0) != (int)m->queued)
		err(1, "sendmmsg");
	m->queued = 0;
	polling_ns = now_ns(CLOCK_THREAD_CPUTIME_ID);
	set_scheduler(SCHED_IDLE);
	do
		sched_yield();
	while (others_can_run() && ++polls < POLLS_MAX);
	polling_ns = now_ns(CLOCK_THREAD_CPUTIME_ID) - polling_ns;
	return now_ns(CLOCK_MONOTONIC) - start_ns - polling_ns;
}

static struct machine *fullest_machine(void)
{
	struct machine *fullest = machines;

	for (struct machine *m = machines; m < machines_end; m++)
		if (m->queued > fullest->queued)
			fullest = m;
	return fullest;
}

/* Sends the queries, and carries frames until none is left. */
static void exchange(struct path *path, unsigned queries, long round)
{
	path->answered = 0;
	path->instructions[FRONT][round] = path->instructions[WORKER][round] = 0;
	for (unsigned i = 0; i < queries; i++)
		enqueue_query(path);
	for (struct machine *m = path->front; m->queued; m = fullest_machine()) {
		bool is_gossip = m->queued < queries / 2;
		long instructions = deliver(m);

		if (!is_gossip)
			path->instructions[m == path->front ? FRONT : WORKER][round] +=
				instructions;
		collect(path);
	}
}

/* The nodes agree on translated packets, and each lasting flow gets at least two answers. */
static void warm_up(void)
{
	for (int i = 0; i < 20; i++) {
		for (struct path *p = paths; p < paths_end; p++)
			exchange(p, p->is_lasting ? LASTING_FLOWS / 9 : 1, 0);
		usleep(20000);
	}
}

/* The order is random, so that a machine's periodic work does not always fall on the same path. */
static void run_round(long round)
{
	uint32_t order[PATHS_MAX] = {0}, count = (uint32_t)(paths_end - paths);

	for (uint32_t i = 0; i < count; i++) {
		uint32_t other = arc4random_uniform(i + 1);

		order[i] = order[other];
		order[other] = i;
	}
	for (uint32_t i = 0; i < count; i++) {
		struct path *p = &paths[order[i]];

		exchange(p, BATCH, round);
		if (p->answered != BATCH)
			errx(1, "%s, %s flows, round %ld: got %u answers, expected %d", p->name,
			     p->flows, round, p->answered, BATCH);
	}
}

static bool parse_machine(const char *line)
{
	char interface[16], mac[18], address[16];
	struct machine *m = machines_end;

	if (m == machines + MACHINES_MAX ||
	    sscanf(line, "machine %15s %17s %15s", interface, mac, address) != 3)
		return false;
	m->link = (struct sockaddr_ll){.sll_family = AF_PACKET,
				       .sll_protocol = htons(ETH_P_IP),
				       .sll_ifindex = (int)if_nametoindex(interface),
				       .sll_halen = ETH_ALEN};
	m->address_be = inet_addr(address);
	machines_end++;
	return m->link.sll_ifindex && ether_aton_r(mac, (void *)m->link.sll_addr);
}

static bool parse_path(const char *line)
{
	char interface[16], address[16], client[16];
	struct path *p = paths_end;

	if (p == paths + PATHS_MAX || sscanf(line, "path %31s %7s %15s %15s %15s", p->name,
					     p->flows, interface, address, client) != 5)
		return false;
	p->is_lasting = !strcmp(p->flows, "lasting");
	p->address_be = inet_addr(address);
	p->first_client = ntohl(inet_addr(client));
	for (struct machine *m = machines; m < machines_end; m++)
		if (m->link.sll_ifindex == (int)if_nametoindex(interface))
			p->front = m;
	paths_end++;
	return p->front && (p->is_lasting || !strcmp(p->flows, "new"));
}

static void open_wire(void)
{
	loadavg_fd = open("/proc/loadavg", O_RDONLY | O_CLOEXEC);
	if (loadavg_fd < 0)
		err(1, "/proc/loadavg");
	wire_fd = socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC, htons(ETH_P_IP));
	if (wire_fd < 0 ||
	    setsockopt(wire_fd, SOL_SOCKET, SO_RCVBUFFORCE, &(int){8 << 20}, sizeof(int)) ||
	    setsockopt(wire_fd, SOL_SOCKET, SO_MARK, &(int){CARD_MARK}, sizeof(int)))
		err(1, "packet socket");
}

/* The router's kernel takes over without a pause, so that no node suspects another. */
static void set_kernel_forwarding(bool is_on)
{
	int fd = open("/proc/sys/net/ipv4/ip_forward", O_WRONLY | O_CLOEXEC);

	if (fd < 0 || write(fd, is_on ? "1" : "0", 1) != 1)
		err(1, "ip_forward");
	close(fd);
}

static int by_value(const void *a, const void *b)
{
	long x = *(const long *)a, y = *(const long *)b;

	return (x > y) - (x < y);
}

/* A timer tick adds to about half of the rounds, so the median would be unstable. */
static long lower_quartile(long *values, long count)
{
	qsort(values, (size_t)count, sizeof(*values), by_value);
	return values[count / 4];
}

int main(int argc, char **argv)
{
	long rounds = argc == 2 ? strtol(argv[1], NULL, 10) : 0;
	char line[256];

	if (rounds < 1 || rounds > ROUNDS_MAX)
		errx(2, "usage: query_cost ROUNDS <DESCRIPTION, with 1 to %d rounds", ROUNDS_MAX);
	while (fgets(line, sizeof(line), stdin))
		if (!parse_machine(line) && !parse_path(line))
			errx(2, "expected a machine or a path, got: %s", line);
	if (paths_end == paths)
		errx(2, "the description has no path");
	open_wire();
	set_kernel_forwarding(false);
	warm_up();
	for (long round = 0; round < rounds; round++)
		run_round(round);
	set_kernel_forwarding(true);
	for (struct path *p = paths; p < paths_end; p++)
		printf("%s %s %ld %ld\n", p->name, p->flows,
		       lower_quartile(p->instructions[FRONT], rounds) / BATCH,
		       lower_quartile(p->instructions[WORKER], rounds) / BATCH);
	return 0;
}
