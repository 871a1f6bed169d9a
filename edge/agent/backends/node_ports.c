/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Kubernetes can give a node port to another Service while edgekube is away. So edged itself watches the Service of each such
 * backend, through the port on which kube-proxy answers health checks for it. docs/design/kubernetes.md gives the rules. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "edge/agent/backends/backends.h"
#include "edge/model/container.h"

#define PROXY_PORT 10256 /* on which kube-proxy reports its own health */
#define EXIT_MS 2000	 /* a kube-proxy that exits has closed all its ports by then */
#define RETRY_MS 1000	 /* for a closed port; kube-proxy's own port is tried ten times as often */
#define SILENT_MS (2 * NODE_PORTS_REPORT_MS + 1000)
#define UNWATCHED_MS 15000 /* for so long, a Service without the port outlasts edgekube */
#define EVENTS_MAX 256

/* An idle connection, which ends when kube-proxy closes the port. */
struct line {
	int fd; /* -1 = closed */
	bool is_up;
	uint64_t closed_ms; /* when the connection ended, or was refused */
};

struct node_port_tie {
	struct own_backend *own;
	watch_cb cb;
	uint16_t port;		/* 0: the Service has none */
	struct line line;	/* to that port */
	struct check *identity; /* asks a new connection's port for the name of its Service */
	bool is_confirmed, is_denied;
	uint64_t proxy_run; /* of the kube-proxy that last confirmed it; 0 = none */
	uint64_t lost_ms;   /* unconfirmed since then; 0 = confirmed, or never tried */
	uint64_t gone_ms;
	LIST_ENTRY(node_port_tie) link;
};

struct node_ports {
	int epoll_fd;
	uv_poll_t poll;
	LIST_HEAD(, node_port_tie) ties;
	struct line proxy;
	uint64_t proxy_run;	     /* counts the connections to kube-proxy's own port */
	struct check *liveness;	     /* asks that port whether kube-proxy still runs */
	uint64_t asked_ms, alive_ms; /* when that check began, and when the last answered one did */
	uint64_t reported_ms, listed_ms; /* edgekube's last report, and its last complete one */
};

static void on_events(uv_poll_t *poll, int status, int events)
{
	(void)status;
	(void)events;
	agent_node_ports_tick(poll->data);
}

static struct node_ports *open_state(struct agent *a)
{
	struct node_ports *all = a->backends->node_ports;

	if (all)
		return all;
	all = calloc(1, sizeof(*all));
	if (!all)
		return NULL;
	all->proxy.fd = -1;
	all->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
	if (all->epoll_fd < 0 || uv_poll_init(a->uv, &all->poll, all->epoll_fd)) {
		if (all->epoll_fd >= 0)
			close(all->epoll_fd);
		free(all);
		return NULL;
	}
	all->poll.data = a;
	a->open_handles++;
	(void)uv_poll_start(&all->poll, UV_READABLE, on_events); /* otherwise the tick reads them */
	return a->backends->node_ports = all;
}

/* ---- connections */

static void close_line(const struct node_ports *all, struct line *l, uint64_t now_ms)
{
	if (l->fd >= 0) {
		/* A child process may hold a copy of the descriptor. */
		(void)epoll_ctl(all->epoll_fd, EPOLL_CTL_DEL, l->fd, NULL);
		close(l->fd);
	}
	*l = (struct line){.fd = -1, .closed_ms = now_ms};
}

/* Without a descriptor, nothing is learnt, and the next tick tries again. */
static void open_line(const struct node_ports *all, struct line *l, const struct ip_addr *addr,
		      uint16_t port, uint64_t now_ms)
{
	struct epoll_event wanted = {.events = EPOLLOUT | EPOLLRDHUP | EPOLLET, .data.ptr = l};
	struct sockaddr_storage to;
	socklen_t len = ip_to_sockaddr(addr, port, &to);

	l->fd = socket(to.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (l->fd >= 0 && ((connect(l->fd, (struct sockaddr *)&to, len) && errno != EINPROGRESS) ||
			   epoll_ctl(all->epoll_fd, EPOLL_CTL_ADD, l->fd, &wanted)))
		close_line(all, l, now_ms);
}

static void read_events(struct node_ports *all, uint64_t now_ms)
{
	struct epoll_event event[EVENTS_MAX];
	int count;

	do {
		count = epoll_wait(all->epoll_fd, event, EVENTS_MAX, 0);
		for (int i = 0; i < count; i++) {
			struct line *l = event[i].data.ptr;

			if (event[i].events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) {
				close_line(all, l, now_ms);
				continue;
			}
			all->proxy_run += l == &all->proxy && !l->is_up;
			l->is_up = true;
		}
	} while (count == EVENTS_MAX);
}

/* ---- the name of the Service */

static struct model_check any_answer(void)
{
	struct model_check spec;

	model_check_default(MODEL_CHECK_HTTP, &spec);
	spec.status_hi = 599;
	spec.rise = spec.fall = 1;
	return spec;
}

static void confirm(const struct node_ports *all, struct node_port_tie *t)
{
	t->is_confirmed = true;
	t->proxy_run = all->proxy.is_up ? all->proxy_run : 0;
	t->lost_ms = 0;
}

static void on_identity(const struct check_result *r, void *arg)
{
	struct node_port_tie *t = arg;
	struct check_look look;

	check_see(t->identity, &look);
	t->is_confirmed = false;
	if (r->state == MODEL_HEALTH_PASSING) /* the port may close before the next tick */
		confirm(t->own->agent->backends->node_ports, t);
	t->is_denied = !t->is_confirmed && !look.is_timeout;
}

/* kube-proxy answers with {"service": {"namespace": ..., "name": ...}}. A name that the watch has cut is a prefix. */
static void ask_identity(struct node_port_tie *t)
{
	const char *namespace = strrchr(t->own->model.watch, ':') + 1;
	int len = (int)strcspn(namespace, "/");
	const char *name = namespace + len + (namespace[len] != 0);
	struct check_of of = {.addr = t->own->model.addr, .port = t->port, .is_for_peer = true};
	struct model_check spec = any_answer();

	snprintf(spec.match, sizeof(spec.match), "namespace\\W*%.*s%s\\W*name\\W*%.*s%s",
		 len < NODE_PORTS_NAMESPACE_MAX ? len : NODE_PORTS_NAMESPACE_MAX, namespace,
		 len < NODE_PORTS_NAMESPACE_MAX ? "\"" : "\\S*", NODE_PORTS_NAME_MAX, name,
		 strlen(name) < NODE_PORTS_NAME_MAX ? "\"" : "");
	if (check_start(t->own->agent->checks, &of, &spec, on_identity, t, &t->identity))
		t->identity = NULL; /* the next tick tries again */
}

static void stop_asking(struct node_port_tie *t)
{
	check_stop(t->identity);
	t->identity = NULL;
}

/* ---- whether kube-proxy runs */

static struct ip_addr proxy_address(void)
{
	return ip_from_bytes(AF_INET, (const uint8_t[]){127, 0, 0, 1});
}

/* A kube-proxy that exits closes its ports one by one, and answers no request meanwhile. */
static bool may_be_exiting(const struct node_ports *all, const struct node_port_tie *t,
			   uint64_t now_ms)
{
	return t->lost_ms > all->alive_ms && now_ms < t->lost_ms + EXIT_MS;
}

static void stop_liveness(struct node_ports *all)
{
	check_stop(all->liveness);
	all->liveness = NULL;
}

static void on_liveness(const struct check_result *r, void *arg)
{
	struct agent *a = arg;
	struct node_ports *all = a->backends->node_ports;

	if (r->state != MODEL_HEALTH_PASSING)
		return;
	all->alive_ms = all->asked_ms;
	stop_liveness(all);
	agent_node_ports_tick(a);
}

static void ask_liveness(struct agent *a, struct node_ports *all, uint64_t now_ms)
{
	const struct check_of of = {
		.addr = proxy_address(), .port = PROXY_PORT, .is_for_peer = true};
	const struct model_check spec = any_answer();

	all->asked_ms = now_ms;
	if (check_start(a->checks, &of, &spec, on_liveness, a, &all->liveness))
		all->liveness = NULL; /* the next tick tries again */
}

/* ---- one backend */

static void follow_port(struct node_ports *all, struct node_port_tie *t, uint64_t now_ms)
{
	bool is_same_proxy = all->proxy.is_up && t->proxy_run == all->proxy_run;

	if (!t->line.is_up)
		t->is_confirmed = t->is_denied = false;
	if (!t->line.is_up || t->is_confirmed)
		stop_asking(t);
	else if (!t->identity)
		ask_identity(t);
	if (t->is_confirmed) {
		confirm(all, t);
	} else if (t->line.fd < 0) {
		/* A port that its kube-proxy has just closed is tried again at once. */
		if (!t->line.closed_ms || now_ms >= t->line.closed_ms + RETRY_MS ||
		    (is_same_proxy && !t->lost_ms))
			open_line(all, &t->line, &t->own->model.addr, t->port, now_ms);
		if (!t->lost_ms)
			t->lost_ms = t->line.closed_ms;
	}
}

/* Returns NULL unless there is evidence that the Service is gone. */
static const char *find_loss(const struct node_ports *all, const struct node_port_tie *t,
			     uint64_t now_ms)
{
	uint64_t heard_ms = all->reported_ms ?: t->own->agent->opened_ms;
	bool is_silent = !all->reported_ms || now_ms >= heard_ms + SILENT_MS;

	if (!t->port)
		return now_ms >= heard_ms + UNWATCHED_MS
			       ? "edgekube is away, and the Service's policy is not Local"
			       : NULL;
	if (t->is_denied)
		return "kube-proxy has given its ports to another Service";
	if (t->line.fd >= 0 || !t->lost_ms || may_be_exiting(all, t, now_ms) || !all->proxy.is_up)
		return NULL;
	/* A kube-proxy that has just started has no ports yet. */
	return t->proxy_run == all->proxy_run || is_silent
		       ? "kube-proxy no longer serves its Service"
		       : NULL;
}

/* The next Service may have the ports already, so the delivery stops before the verdict. That ends the backend's connections. */
static void doubt(const struct node_ports *all, const struct node_port_tie *t, uint64_t now_ms)
{
	bool is_doubted = t->lost_ms && !may_be_exiting(all, t, now_ms) && all->proxy.is_up &&
			  t->proxy_run == all->proxy_run;

	if (is_doubted == t->own->are_ports_doubted)
		return;
	t->own->are_ports_doubted = is_doubted;
	if (is_doubted)
		agent_local_stop(t->own);
	agent_own_unwritten(t->own);
	agent_invalidate(t->own->agent, AGENT_ROUTES, AGENT_SOON);
}

/* Only a later list from edgekube shows that the ports are still the same. */
static void judge(const struct node_ports *all, struct node_port_tie *t, uint64_t now_ms)
{
	const char *why = find_loss(all, t, now_ms);

	if (why && !t->gone_ms) {
		t->gone_ms = now_ms;
		t->cb(WATCH_GONE, why, t->own);
	} else if (!why && t->gone_ms && all->listed_ms > t->gone_ms &&
		   (t->is_confirmed || !t->port)) {
		t->gone_ms = 0;
		t->cb(WATCH_ALIVE, "", t->own);
	}
}

/* ---- all backends */

int agent_node_ports_tie(struct own_backend *o, watch_cb cb)
{
	struct node_ports *all = open_state(o->agent);
	struct node_port_tie *t;

	if (o->tie)
		return 0;
	if (strncmp(o->model.watch, NODE_PORTS_WATCH, strlen(NODE_PORTS_WATCH)) != 0)
		return -EINVAL;
	t = all ? calloc(1, sizeof(*t)) : NULL;
	if (!t)
		return -ENOMEM;
	*t = (struct node_port_tie){
		.own = o,
		.cb = cb,
		.port = (uint16_t)strtoul(o->model.watch + strlen(NODE_PORTS_WATCH), NULL, 10),
		.line.fd = -1};
	if (o->health.fault == FAULT_PROCESS_GONE) { /* before edged restarted */
		t->gone_ms = agent_now_ms(o->agent);
		o->is_process_gone = true;
		snprintf(o->watch_text, sizeof(o->watch_text), "%s", o->health.why);
	}
	LIST_INSERT_HEAD(&all->ties, t, link);
	o->tie = t;
	return 0;
}

void agent_node_ports_untie(struct own_backend *o)
{
	if (!o->tie)
		return;
	stop_asking(o->tie);
	close_line(o->agent->backends->node_ports, &o->tie->line, 0);
	LIST_REMOVE(o->tie, link);
	free(o->tie);
	o->tie = NULL;
}

void agent_node_ports_reported(struct agent *a, bool is_listed)
{
	struct node_ports *all = open_state(a);

	if (!all)
		return;
	all->reported_ms = agent_now_ms(a);
	if (is_listed)
		all->listed_ms = all->reported_ms;
}

void agent_node_ports_tick(struct agent *a)
{
	struct node_ports *all = a->backends->node_ports;
	uint64_t now_ms = agent_now_ms(a);
	bool needs_liveness = false;
	struct node_port_tie *t;

	if (!all)
		return;
	if (all->proxy.fd < 0 && !LIST_EMPTY(&all->ties) &&
	    now_ms >= all->proxy.closed_ms + RETRY_MS / 10) {
		const struct ip_addr loopback = proxy_address();

		open_line(all, &all->proxy, &loopback, PROXY_PORT, now_ms);
	}
	read_events(all, now_ms);
	LIST_FOREACH(t, &all->ties, link)
	{
		if (t->port)
			follow_port(all, t, now_ms);
		doubt(all, t, now_ms);
		judge(all, t, now_ms);
		needs_liveness |= all->proxy.is_up && may_be_exiting(all, t, now_ms);
	}
	if (!needs_liveness)
		stop_liveness(all);
	else if (!all->liveness)
		ask_liveness(a, all, now_ms);
}

static void on_closed(uv_handle_t *poll)
{
	struct agent *a = poll->data;

	close(a->backends->node_ports->epoll_fd);
	free(a->backends->node_ports);
	a->backends->node_ports = NULL;
	agent_handle_closed(a);
}

void agent_node_ports_close(struct agent *a)
{
	struct node_ports *all = a->backends->node_ports;

	if (!all)
		return;
	stop_liveness(all);
	close_line(all, &all->proxy, 0);
	uv_close((uv_handle_t *)&all->poll, on_closed);
}
