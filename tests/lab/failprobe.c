/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* failprobe udp|tcp|dns ADDRESS PORT RATE SECONDS [GROUP] - ask RATE times a second, each time as a new flow, and say which were
 * lost. When it could not run for a while it goes on at its rate, without a burst. After two fifths of the questions it waits until
 * none is open, kills the process group GROUP, and goes on when its leader is dead: on a busy machine a script would do it too
 * late, and questions that the server had not read yet would be lost with it. SIGTERM: no more questions.
 *
 * A question is one line, "whoami", or a DNS query over UDP for the TXT of whoami.lab; any answer is an answer. It is lost when it is refused, reset, or not answered within a second.
 * Says "begun" on stderr, then one line per lost question, "SENT_US CAUSE", and at the end "sent N lost M gap_us G
 * until_us U": the longest time between two answers, and when the last question was asked. With GROUP " dead_us D" follows.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/pidfd.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#define RATE_MAX 2000
#define SECONDS_MAX 60
#define PATIENCE_US 1000000
#define LATE_US 5000
#define DEATH_MS 5000

struct question {
	int fd; /* -1: over */
	uint64_t sent_us;
	const char *lost; /* why */
	int is_asked;
};

static int is_tcp, is_dns, epfd;
static struct question *question;
static uint64_t last_answer_us, gap_us;

static uint64_t now_us(void)
{
	struct timespec ts;

	clock_gettime(CLOCK_REALTIME, &ts);
	return (uint64_t)ts.tv_sec * 1000000 + (uint64_t)ts.tv_nsec / 1000;
}

static void end(struct question *q, const char *lost)
{
	struct linger now = {.l_onoff = 1};

	q->lost = lost;
	if (is_tcp) /* no TIME_WAIT: ports are needed again */
		setsockopt(q->fd, SOL_SOCKET, SO_LINGER, &now, sizeof(now));
	close(q->fd);
	q->fd = -1;
	if (lost)
		return;
	if (last_answer_us && now_us() - last_answer_us > gap_us)
		gap_us = now_us() - last_answer_us;
	last_answer_us = now_us();
}

static const char *cause(int err)
{
	return err == ECONNREFUSED ? "refused" : err == ECONNRESET ? "reset" : strerror(err);
}

static void look(struct question *q, uint32_t events)
{
	static const char line[] = "whoami\n";
	static const char query[] = "\0\7\1\0\0\1\0\0\0\0\0\0\6whoami\3lab\0\0\20\0\1";
	char buf[256];
	ssize_t n;

	if (!q->is_asked && (events & (EPOLLOUT | EPOLLERR | EPOLLHUP))) {
		struct epoll_event in = {.events = EPOLLIN, .data.ptr = q};

		q->is_asked = 1;
		if (send(q->fd, is_dns ? query : line,
			 is_dns ? sizeof(query) - 1 : sizeof(line) - 1, MSG_NOSIGNAL) < 0) {
			end(q, cause(errno));
			return;
		}
		epoll_ctl(epfd, EPOLL_CTL_MOD, q->fd, &in);
		return;
	}
	n = recv(q->fd, buf, sizeof(buf), MSG_DONTWAIT);
	if (n > 0)
		end(q, NULL);
	else if (n == 0)
		end(q, "closed");
	else if (errno != EAGAIN)
		end(q, cause(errno));
}

static int ask(struct question *q, const struct sockaddr_storage *to, socklen_t len)
{
	struct epoll_event out = {.events = EPOLLOUT, .data.ptr = q};

	q->fd = socket(to->ss_family, (is_tcp ? SOCK_STREAM : SOCK_DGRAM) | SOCK_NONBLOCK, 0);
	if (q->fd < 0)
		return -1;
	q->sent_us = now_us();
	if (connect(q->fd, (const struct sockaddr *)to, len) && errno != EINPROGRESS) {
		end(q, cause(errno));
		return 0;
	}
	return epoll_ctl(epfd, EPOLL_CTL_ADD, q->fd, &out);
}

static void collect(int wait_ms)
{
	struct epoll_event ev[64];
	int n = epoll_wait(epfd, ev, 64, wait_ms);

	for (int i = 0; i < n; i++)
		look(ev[i].data.ptr, ev[i].events);
}

/* An emulated machine may answer late. TCP gets no more time, because a retransmission would hide a loss. */
static uint64_t patience_us(void)
{
	const char *slow = getenv("LAB_SLOW");

	return PATIENCE_US * (slow && *slow && !is_tcp ? strtoul(slow, NULL, 10) : 1);
}

/* Those that are over, or lost by now, from *first on. */
static void pass_over(size_t *first, size_t count)
{
	for (; *first < count; ++*first) {
		struct question *q = &question[*first];

		if (q->fd >= 0 && now_us() - q->sent_us <= patience_us())
			return;
		if (q->fd >= 0)
			end(q, "silence");
	}
}

/* The sockets of a dead process are closed. */
static int kill_group(pid_t group)
{
	struct pollfd p = {.fd = pidfd_open(group, 0), .events = POLLIN};
	int rc = p.fd < 0 || kill(-group, SIGKILL) || poll(&p, 1, DEATH_MS) != 1;

	if (rc)
		perror("failprobe: kill");
	if (p.fd >= 0)
		close(p.fd);
	return rc ? -1 : 0;
}

static int parse(char **argv, struct sockaddr_storage *to, socklen_t *len)
{
	struct sockaddr_in *in = (void *)to;
	struct sockaddr_in6 *in6 = (void *)to;

	is_tcp = !strcmp(argv[1], "tcp");
	is_dns = !strcmp(argv[1], "dns");
	if (inet_pton(AF_INET, argv[2], &in->sin_addr) == 1) {
		in->sin_family = AF_INET;
		in->sin_port = htons((uint16_t)atoi(argv[3]));
		*len = sizeof(*in);
	} else if (inet_pton(AF_INET6, argv[2], &in6->sin6_addr) == 1) {
		in6->sin6_family = AF_INET6;
		in6->sin6_port = htons((uint16_t)atoi(argv[3]));
		*len = sizeof(*in6);
	} else {
		return -1;
	}
	return is_tcp || is_dns || !strcmp(argv[1], "udp") ? 0 : -1;
}

static volatile sig_atomic_t is_over;

static void on_term(int signum)
{
	(void)signum;
	is_over = 1;
}

int main(int argc, char **argv)
{
	struct sockaddr_storage to = {0};
	size_t count = 0, first = 0, lost = 0, rate, total;
	uint64_t next_us, dead_us = 0;
	pid_t victim = argc == 7 ? atoi(argv[6]) : 0;
	socklen_t len;

	if (argc < 6 || argc > 7 || (argc == 7 && victim < 2) || parse(argv, &to, &len) ||
	    atoi(argv[4]) < 1 || atoi(argv[4]) > RATE_MAX || atoi(argv[5]) < 1 ||
	    atoi(argv[5]) > SECONDS_MAX) {
		fprintf(stderr, "usage: failprobe udp|tcp|dns ADDRESS PORT RATE SECONDS [GROUP]\n");
		return 2;
	}
	rate = (size_t)atoi(argv[4]);
	total = rate * (size_t)atoi(argv[5]);
	question = calloc(total, sizeof(*question));
	epfd = epoll_create1(EPOLL_CLOEXEC);
	if (!question || epfd < 0)
		return 1;
	signal(SIGTERM, on_term);
	fprintf(stderr, "begun\n");
	next_us = now_us();
	while (first < total) {
		uint64_t now;

		if (is_over && count && total > count)
			total = count;
		if (victim && !dead_us && count >= total * 2 / 5) {
			for (; first < count; pass_over(&first, count))
				collect(1);
			if (kill_group(victim))
				return 1;
			dead_us = now_us();
		}
		now = now_us();
		if (count < total && now >= next_us) {
			next_us = (now - next_us > LATE_US ? now : next_us) + 1000000 / rate;
			if (ask(&question[count++], &to, len)) {
				perror("failprobe");
				return 1;
			}
			continue;
		}
		collect(count < total ? 1 : 20);
		pass_over(&first, count);
	}
	for (size_t i = 0; i < total; i++) {
		if (!question[i].lost)
			continue;
		lost++;
		printf("%llu %s\n", (unsigned long long)question[i].sent_us, question[i].lost);
	}
	printf("sent %zu lost %zu gap_us %llu until_us %llu", total, lost,
	       (unsigned long long)gap_us, (unsigned long long)question[total - 1].sent_us);
	if (dead_us)
		printf(" dead_us %llu", (unsigned long long)dead_us);
	printf("\n");
	return 0;
}
