// SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
/* fleetapp NAME ADDRESS FLAGS PROTOCOL/PORT...: the application of the fleet trial (tests/fleet).
 *
 * A reply is "NAME CLIENT " and a copy of the request. The request's first word decides:
 *   ask    a reply at once
 *   page   the same, but the copy follows in a packet of its own, as a body follows its header
 *   hold   the same, for an established flow; no mode affects it over TCP
 *   poll   a reply after POLL_S
 *   log    no reply; the line goes to stderr
 *   GET    a health check
 * Other requests are ignored. The flag g greets each connection, p expects a PROXY header, and r lets listeners share a port.
 * Each byte on stdin sets a mode, and is confirmed on stdout. The program ends with its stdin.
 */
#include <netdb.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#define POLL_S 15
#define POLLS_MAX 1024
#define FDS_MAX 4096
#define LISTENERS_MAX 4
#define PROXY_HEAD 16

enum mode {
	WELL = 'w',
	MUTE = 'm',
	LOSSY = 'l', /* ignores four requests in five */
	HANGS_UP = 'h',
	FULL = 'f',   /* accepts no connection */
	SICK = 's',   /* fails only its health check */
	QUIT = 'q',   /* closes its listeners, and keeps its connections */
	UNEVEN = 'u', /* its first listener accepts no connection */
};

enum kind { CLOSED, LISTENER, DATAGRAMS, AWAITS_HEADER, CONNECTION };

struct peer {
	int fd;
	unsigned generation;
	struct sockaddr_storage addr;
	socklen_t addr_len;
};

static struct {
	enum kind kind;
	unsigned generation;
	size_t len; /* of an incomplete request */
	char text[2048];
} sockets[FDS_MAX];

static struct {
	struct peer peer;
	long due_ms;
	char request[64];
} polls[POLLS_MAX];

static unsigned poll_head, poll_tail;
static int epoll_fd, listeners[LISTENERS_MAX], listener_count;
static const char *name, *address, *flags;
static char **ports;
static char mode = WELL;

static void die(const char *what)
{
	printf("%s: %m\n", what);
	exit(1);
}

static long now_ms(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

static void watch(int fd, enum kind kind)
{
	struct epoll_event event = {.events = EPOLLIN, .data.fd = fd};

	if (fd >= FDS_MAX || epoll_ctl(epoll_fd, EPOLL_CTL_ADD, fd, &event))
		die("epoll_ctl");
	sockets[fd].kind = kind;
}

static void end(int fd)
{
	sockets[fd].kind = CLOSED;
	sockets[fd].generation++;
	sockets[fd].len = 0;
	close(fd);
}

static void listen_on(const char *port)
{
	bool is_tcp = port[0] == 't';
	struct addrinfo *at, hints = {.ai_flags = AI_NUMERICHOST, .ai_socktype = SOCK_DGRAM};
	int fd, on = 1;

	if (getaddrinfo(address, port + strlen("tcp/"), &hints, &at))
		die(address);
	fd = socket(at->ai_family, (is_tcp ? SOCK_STREAM : SOCK_DGRAM) | SOCK_NONBLOCK, 0);
	if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) ||
	    (strchr(flags, 'r') && setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &on, sizeof(on))) ||
	    bind(fd, at->ai_addr, at->ai_addrlen) || (is_tcp && listen(fd, 511)))
		die(port);
	freeaddrinfo(at);
	watch(fd, is_tcp ? LISTENER : DATAGRAMS);
	listeners[listener_count++] = fd;
}

static void set_mode(void)
{
	while (mode == QUIT && listener_count)
		end(listeners[--listener_count]);
	while (mode != QUIT && ports[listener_count])
		listen_on(ports[listener_count]);
	for (int i = 0; i < listener_count; i++) {
		bool is_stuck = mode == FULL || (mode == UNEVEN && !i);
		struct epoll_event event = {.events = is_stuck ? 0 : EPOLLIN,
					    .data.fd = listeners[i]};

		epoll_ctl(epoll_fd, EPOLL_CTL_MOD, listeners[i], &event);
	}
	dprintf(STDOUT_FILENO, "ready\n");
}

static bool starts(const char *text, const char *word)
{
	return !strncmp(text, word, strlen(word));
}

static void say(const struct peer *to, const char *text)
{
	if (to->generation == sockets[to->fd].generation)
		(void)sendto(to->fd, text, strlen(text), 0, (const void *)&to->addr, to->addr_len);
}

static void say_in_parts(const struct peer *to, const char *text, size_t first_bytes)
{
	(void)send(to->fd, text, first_bytes, 0);
	say(to, text + first_bytes);
}

static void reply(const struct peer *to, const char *request)
{
	char host[64] = "", text[2200];

	getnameinfo((const void *)&to->addr, to->addr_len, host, sizeof(host), NULL, 0,
		    NI_NUMERICHOST);
	snprintf(text, sizeof(text), "%s %s %s", name, host, request);
	if (starts(request, "log"))
		dprintf(STDERR_FILENO, "%s", text);
	else if (starts(request, "page"))
		say_in_parts(to, text, strlen(text) - strlen(request));
	else
		say(to, text);
}

static void serve(struct peer *from, const char *request)
{
	static unsigned count;
	bool is_tcp = sockets[from->fd].kind == CONNECTION;

	from->generation = sockets[from->fd].generation;
	if (is_tcp) {
		from->addr_len = sizeof(from->addr);
		getpeername(from->fd, (void *)&from->addr, &from->addr_len);
	}
	if (!is_tcp || !starts(request, "hold")) {
		if (is_tcp && mode == HANGS_UP)
			end(from->fd);
		if (mode == MUTE || mode == HANGS_UP || (mode == LOSSY && ++count % 5))
			return;
	}
	if (starts(request, "GET")) {
		say(from, mode == SICK ? "HTTP/1.0 503 Sick\r\nContent-Length: 0\r\n\r\n"
				       : "HTTP/1.0 200 OK\r\nContent-Length: 0\r\n\r\n");
	} else if (starts(request, "poll") && poll_tail - poll_head < POLLS_MAX) {
		unsigned i = poll_tail++ % POLLS_MAX;

		polls[i].peer = *from;
		polls[i].due_ms = now_ms() + POLL_S * 1000L;
		snprintf(polls[i].request, sizeof(polls[i].request), "%.63s", request);
	} else if (starts(request, "ask") || starts(request, "page") || starts(request, "hold") ||
		   starts(request, "log")) {
		reply(from, request);
	}
}

static void begin_connection(int fd)
{
	sockets[fd].kind = CONNECTION;
	if (strchr(flags, 'g'))
		serve(&(struct peer){.fd = fd}, "ask\n");
}

static void on_listener(int listener)
{
	int fd = accept4(listener, NULL, NULL, SOCK_NONBLOCK);

	if (fd < 0)
		return;
	watch(fd, AWAITS_HEADER);
	if (!strchr(flags, 'p'))
		begin_connection(fd);
}

static void on_header(int fd)
{
	unsigned char head[PROXY_HEAD], rest[256];

	if (read(fd, head, sizeof(head)) == PROXY_HEAD && !memcmp(head + 7, "QUIT", 4) &&
	    read(fd, rest, head[PROXY_HEAD - 1]) >= 0)
		begin_connection(fd);
	else
		end(fd);
}

static void on_request(int fd)
{
	struct peer from = {.fd = fd, .addr_len = sizeof(from.addr)};
	char *text = sockets[fd].text, *rest = text + sockets[fd].len;
	ssize_t len = recvfrom(fd, rest, sizeof(sockets[fd].text) - 1 - sockets[fd].len, 0,
			       (void *)&from.addr, &from.addr_len);
	bool is_tcp = sockets[fd].kind == CONNECTION;

	if (len > 0 && is_tcp && rest[len - 1] != '\n') {
		sockets[fd].len += (size_t)len;
	} else if (len > 0) {
		rest[len] = 0;
		sockets[fd].len = 0;
		serve(&from, text);
	} else if (is_tcp) {
		end(fd);
	}
}

/* Returns the time until the next poll is due, or -1. */
static int answer_polls(void)
{
	for (; poll_head != poll_tail; poll_head++) {
		unsigned i = poll_head % POLLS_MAX;
		long left_ms = polls[i].due_ms - now_ms();

		if (left_ms > 0)
			return (int)left_ms;
		reply(&polls[i].peer, polls[i].request);
	}
	return -1;
}

int main(int argc, char **argv)
{
	struct epoll_event event;

	if (argc < 5 || argc > 4 + LISTENERS_MAX) {
		fputs("usage: fleetapp NAME ADDRESS FLAGS PROTOCOL/PORT...\n", stderr);
		return 2;
	}
	name = argv[1];
	address = argv[2];
	flags = argv[3];
	ports = argv + 4;
	signal(SIGPIPE, SIG_IGN);
	epoll_fd = epoll_create1(0);
	watch(STDIN_FILENO, CLOSED);
	set_mode();
	for (;;) {
		if (epoll_wait(epoll_fd, &event, 1, answer_polls()) < 1)
			continue;
		if (event.data.fd == STDIN_FILENO) {
			if (read(STDIN_FILENO, &mode, 1) < 1)
				return 0;
			set_mode();
		} else if (sockets[event.data.fd].kind == LISTENER) {
			on_listener(event.data.fd);
		} else if (sockets[event.data.fd].kind == AWAITS_HEADER) {
			on_header(event.data.fd);
		} else {
			on_request(event.data.fd);
		}
	}
}
