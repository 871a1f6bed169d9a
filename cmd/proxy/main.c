/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edgeproxy - relays the flows of proxied backends. It keeps its rules while edged is away, so connections outlive both daemons. */
#include <errno.h>
#include <stdio.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "cmd/proxy/proxy.h"
#include "edge/base/clock.h"
#include "edge/base/log.h"
#include "edge/base/version.h"

#define UDP_FLOWS_MAX 16384 /* each takes one of the host's ephemeral ports */
#define SPARE_FILES 16
#define REFUSAL_SHOWN_MS 60000

static const char usage[] = "usage: edgeproxy [SOCKET] | --version | --help\n"
			    "Relays the flows of proxied backends. Without SOCKET, systemd passes "
			    "the socket for edged.\n";

static struct proxy_rule rules[PROXY_RULES_MAX + 1]; /* with room for the trailer */
static size_t rule_count, trailer_bytes;
static struct proxy_route *routes;
static struct proxy_socket edged;
static struct rlimit files;

static void end_flows(struct proxy_route *r, uint64_t idle_ms)
{
	struct proxy_flow *f;

	for (size_t i = 0; i < PROXY_RANKS; i++)
		while ((f = TAILQ_FIRST(&r->flows[i])) && f->used_ms + idle_ms <= proxy_loop.now_ms)
			proxy_flow_free(f);
}

static void route_free(struct proxy_route *r)
{
	end_flows(r, 0);
	for (size_t i = 0; i < r->port_count; i++) {
		proxy_close(&r->port[i].listener);
		proxy_close(&r->port[i].sink);
	}
	HASH_DEL(routes, r);
	free(r->resting);
	free(r);
}

static int socket_open(struct proxy_port *p, struct proxy_socket *s)
{
	bool is_tcp = p->route->rule.front.l4_proto == IPPROTO_TCP;
	int fd = proxy_port_bind(p, is_tcp);

	if (fd < 0)
		return fd;
	*s = (struct proxy_socket){
		.fd = fd, .ready = is_tcp ? proxy_tcp_accept : proxy_udp_request, .owner = p};
	return proxy_poll(s, EPOLLIN);
}

static int port_open(struct proxy_route *r, size_t idx)
{
	struct proxy_port *p = &r->port[idx];
	int err;

	p->route = r;
	err = socket_open(p, &p->listener);
	if (err || r->rule.front.l4_proto != IPPROTO_TCP)
		return err;
	err = socket_open(p, &p->sink);
	return err ? err : proxy_guard_listen(p);
}

static struct proxy_route *route_find(const struct proxy_rule *rule)
{
	struct proxy_route *r;

	HASH_FIND(hh, routes, &rule->front, sizeof(rule->front), r);
	return r;
}

static int route_add(const struct proxy_front *front)
{
	size_t count = (uint16_t)(front->ports.hi - front->ports.lo) + 1u;
	struct proxy_route *r = calloc(1, sizeof(*r) + count * sizeof(r->port[0]));
	int err = 0;

	if (!r)
		return -ENOMEM;
	r->rule.front = *front;
	for (size_t i = 0; i < PROXY_RANKS; i++)
		TAILQ_INIT(&r->flows[i]);
	HASH_ADD(hh, routes, rule.front, sizeof(*front), r);
	while (!err && r->port_count < count)
		err = port_open(r, r->port_count++);
	if (err)
		route_free(r);
	return err;
}

/* TCP connections stay with their old target. Each route has an equal share of the descriptors, so a flood fills only its own. */
static void route_update(struct proxy_route *r, const struct proxy_rule *rule, size_t free_files,
			 size_t udp_count)
{
	bool is_moved = !ip_equal(&r->rule.target, &rule->target) ||
			r->rule.target_port != rule->target_port;
	bool is_tcp = rule->front.l4_proto == IPPROTO_TCP;

	r->rule = *rule;
	if (is_moved) {
		r->is_seen = false;
		r->looks = 0;
	}
	r->flows_max =
		MIN(free_files / 2 / rule_count, is_tcp ? SIZE_MAX : UDP_FLOWS_MAX / udp_count);
	for (size_t i = 0; (is_moved || !rule->target_port) && i < r->port_count; i++)
		proxy_port_set(&r->port[i], rule->target_port ? 0 : -EPERM);
	if (is_moved && !is_tcp)
		end_flows(r, 0);
	else if (is_moved && r->port_count == 1)
		proxy_tcp_probe(r->port);
}

/* A port that refuses clients gets the tag when it opens. */
static bool route_retag(const struct proxy_route *r)
{
	for (const struct proxy_port *p = r->port; p < r->port + r->port_count; p++)
		if (!p->error && proxy_guard_attach(p, p->sink.fd ? p->sink.fd : p->listener.fd))
			return false;
	return true;
}

static void apply_rules(bool is_retagged)
{
	size_t used_files = SPARE_FILES, udp_count = 0;
	struct proxy_rule *rule, *end = rules + rule_count;
	struct proxy_route *r, *next;

	for (rule = rules; rule < end; rule++)
		if ((r = route_find(rule)))
			r->is_wanted = true;
	for (r = routes; r; r = next) {
		next = r->hh.next;
		if (r->is_wanted && (!is_retagged || route_retag(r)))
			r->is_wanted = false;
		else
			route_free(r);
	}
	for (rule = rules; rule < end; rule++)
		rule->bind_error = route_find(rule) ? 0 : route_add(&rule->front);
	for (r = routes; r; r = r->hh.next) {
		used_files += r->port_count * (r->port->sink.fd ? 2 : 1);
		udp_count += r->rule.front.l4_proto != IPPROTO_TCP;
	}
	for (rule = rules; rule < end; rule++)
		if ((r = route_find(rule)))
			route_update(r, rule, files.rlim_cur - MIN(used_files, files.rlim_cur),
				     MAX(udp_count, 1));
}

static void on_rules(struct proxy_socket *s, uint32_t events)
{
	ssize_t len = recv(s->fd, rules, sizeof(rules), 0);
	uint32_t old_tag = proxy_loop.trailer.tag;
	struct proxy_trailer t = {0};

	(void)events;
	if (len <= 0) {
		proxy_close(s);
		return;
	}
	rule_count = (size_t)len / sizeof(rules[0]);
	trailer_bytes = (size_t)len % sizeof(rules[0]) >= sizeof(t) ? sizeof(t) : 0;
	memcpy(&t, rules + rule_count, trailer_bytes);
	if (t.is_early && routes)
		t.tag = old_tag;
	t.refused = proxy_loop.trailer.refused;
	proxy_loop.trailer = t;
	apply_rules(t.tag != old_tag);
	proxy_loop.has_news = true;
}

static void on_edged(struct proxy_socket *s, uint32_t events)
{
	(void)events;
	proxy_close(&edged);
	edged = (struct proxy_socket){.fd = accept4(s->fd, NULL, NULL, SOCK_NONBLOCK),
				      .ready = on_rules};
	if (proxy_poll(&edged, EPOLLIN))
		proxy_close(&edged);
}

static int target_error(const struct proxy_route *r)
{
	bool is_single_udp = r->port_count == 1 && r->rule.front.l4_proto != IPPROTO_TCP;

	if (proxy_loop.now_ms < r->dead_until_ms)
		return -EHOSTDOWN;
	if (is_single_udp && !r->served && !r->port->error)
		return PROXY_TARGET_UNTRIED;
	return r->port->error;
}

static void report(void)
{
	for (size_t i = 0; i < rule_count; i++) {
		const struct proxy_route *r = route_find(&rules[i]);

		rules[i].target_error = r ? target_error(r) : 0;
	}
	if (proxy_loop.now_ms > proxy_loop.refused_ms + REFUSAL_SHOWN_MS)
		proxy_loop.trailer.refused.token = 0;
	memcpy(rules + rule_count, &proxy_loop.trailer, trailer_bytes);
	if (edged.fd && rule_count) /* after a failure, edged asks again */
		(void)send(edged.fd, rules, rule_count * sizeof(rules[0]) + trailer_bytes,
			   MSG_NOSIGNAL);
	proxy_loop.has_news = false;
}

static void tick(struct proxy_route *r)
{
	bool is_tcp = r->rule.front.l4_proto == IPPROTO_TCP;

	for (size_t i = 0; is_tcp && i < r->port_count; i++)
		proxy_tcp_tick(&r->port[i]);
	if (!is_tcp) {
		proxy_udp_tick(r->port);
		end_flows(r, 1000ull * r->rule.udp_idle_s);
	}
}

static void run_once(struct proxy_loop *l)
{
	uint64_t last_tick = l->now_ms / PROXY_TICK_MS;

	l->event_count = epoll_wait(l->epoll_fd, l->event, sizeof(l->event) / sizeof(l->event[0]),
				    routes ? PROXY_TICK_MS : -1);
	l->now_ms = clock_ms(CLOCK_MONOTONIC);
	for (int i = 0; i < l->event_count; i++) {
		struct proxy_socket *s = l->event[i].data.ptr;

		if (s)
			s->ready(s, l->event[i].events);
	}
	for (struct proxy_route *r = routes; r && l->now_ms / PROXY_TICK_MS != last_tick;
	     r = r->hh.next)
		tick(r);
	if (l->has_news)
		report();
}

/* Only this process's user and root can connect. Returns -1 on failure. */
static int listen_at(const char *path)
{
	struct sockaddr_un at = {.sun_family = AF_UNIX};
	int fd = socket(AF_UNIX, SOCK_SEQPACKET, 0);
	struct stat st;

	snprintf(at.sun_path, sizeof(at.sun_path), "%s", path);
	umask(0177);
	if (!lstat(path, &st) && S_ISSOCK(st.st_mode))
		unlink(path);
	return bind(fd, (struct sockaddr *)&at, sizeof(at)) || listen(fd, 1) ? -1 : fd;
}

int main(int argc, char **argv)
{
	struct proxy_socket control = {.ready = on_edged};
	const char *word = argc == 2 ? argv[1] : "";

	if (!strcmp(word, "--version"))
		return printf("edgeproxy %s\n", edge_version) < 0;
	if (!strcmp(word, "--help") || !strcmp(word, "-h"))
		return fputs(usage, stdout) < 0;
	if (argc > 2 || word[0] == '-' || (!word[0] && !getenv("LISTEN_FDS"))) {
		fputs(usage, stderr);
		return 2;
	}
	proxy_loop.epoll_fd = epoll_create1(0);
	control.fd = word[0] ? listen_at(word) : STDERR_FILENO + 1;
	if (control.fd < 0 || proxy_poll(&control, EPOLLIN) || getrlimit(RLIMIT_NOFILE, &files)) {
		log_startup_error("edgeproxy: cannot listen for edged", strerror(errno));
		return 1;
	}
	if (!setrlimit(RLIMIT_NOFILE, &(struct rlimit){files.rlim_max, files.rlim_max}))
		files.rlim_cur = files.rlim_max;
	/* systemd starts the program again when edged has rules. */
	do
		run_once(&proxy_loop);
	while (word[0] || routes || edged.fd);
	return 0;
}
