/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/health/tunnels.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <unistd.h>

#include "bpf/abi/dp_abi.h"

#define READ_MAX 1024 /* answers at a turn of the loop */

struct target {
	struct tunnel_node node;
	uint32_t unanswered; /* pings since its last answer */
	uint64_t heard_ms;   /* its last answer, 0 = none yet */
	uint64_t open_ms;    /* since when it answers without a gap */
	bool is_cut;
};

struct tunnels {
	struct tunnels_config cfg;
	uv_timer_t timer;
	uv_poll_t poll;
	int fd;
	uint8_t secret[4];     /* the first half of each cookie; the second says who was asked */
	struct target *target; /* by id */
	size_t count;
	bool are_all_cut;
	uint64_t all_silent_ms; /* when nobody answered last */
	size_t open_handles;
	void (*close_cb)(void *arg);
	void *close_arg;
};

static int cmp_target(const void *a, const void *b)
{
	return node_id_cmp(&((const struct target *)a)->node.id,
			   &((const struct target *)b)->node.id);
}

static struct target *find(const struct tunnels *t, const struct node_id *id)
{
	struct target key = {.node.id = *id};

	return t->count ? bsearch(&key, t->target, t->count, sizeof(key), cmp_target) : NULL;
}

static socklen_t address_of(const struct ip_addr *a, uint16_t port, struct sockaddr_storage *ret)
{
	struct sockaddr_in6 *six = (void *)ret;
	struct sockaddr_in *four = (void *)ret;

	memset(ret, 0, sizeof(*ret));
	if (ip_is_v4(a)) {
		four->sin_family = AF_INET;
		four->sin_port = htons(port);
		memcpy(&four->sin_addr, a->b + 12, 4);
		return sizeof(*four);
	}
	six->sin6_family = AF_INET6;
	six->sin6_port = htons(port);
	memcpy(&six->sin6_addr, a->b, 16);
	return sizeof(*six);
}

/* ---- answers */

static void heard(struct tunnels *t, uint64_t now_ms, const struct dp_ping *ping,
		  const struct sockaddr_storage *from, socklen_t len)
{
	struct sockaddr_storage is;
	struct target *g;
	uint32_t at;

	memcpy(&at, ping->cookie + sizeof(t->secret), sizeof(at));
	if (memcmp(ping->cookie, t->secret, sizeof(t->secret)) != 0 || at >= t->count)
		return;
	g = &t->target[at];
	if (address_of(&g->node.addr, t->cfg.port, &is) != len || memcmp(&is, from, len) != 0)
		return; /* others stand there now */
	if (g->unanswered >= TUNNEL_MISSES || !g->heard_ms)
		g->open_ms = now_ms;
	g->unanswered = 0;
	g->heard_ms = now_ms;
}

static void read_answers(struct tunnels *t, uint64_t now_ms)
{
	for (int i = 0; i < READ_MAX; i++) {
		struct sockaddr_storage from = {};
		socklen_t len = sizeof(from);
		struct dp_ping ping;
		ssize_t n = recvfrom(t->fd, &ping, sizeof(ping), MSG_DONTWAIT | MSG_TRUNC,
				     (struct sockaddr *)&from, &len);

		if (n < 0 && errno == EAGAIN)
			return;
		if (n == sizeof(ping) && ping.magic_be == htonl(DP_PING_MAGIC_BE) &&
		    ping.kind_be == htonl(1))
			heard(t, now_ms, &ping, &from, len);
	}
}

static void on_readable(uv_poll_t *h, int status, int events)
{
	(void)status; /* an error is read with the rest */
	(void)events;
	read_answers(h->data, uv_now(h->loop));
}

/* ---- who is cut off */

static void judge_all(struct tunnels *t, uint64_t now_ms)
{
	/* Once all are cut, they stay so when others are to be asked, or nobody is. */
	bool is_silent = t->count > 0 || t->are_all_cut, are_cut;

	for (size_t i = 0; i < t->count; i++)
		is_silent &= t->target[i].unanswered >= TUNNEL_MISSES ||
			     (t->are_all_cut && !t->target[i].heard_ms);
	is_silent = is_silent && t->cfg.is_unanswered_cb(t->cfg.arg);
	if (is_silent)
		t->all_silent_ms = now_ms;
	are_cut = is_silent || (t->are_all_cut && now_ms < t->all_silent_ms + TUNNEL_OPEN_MS);
	if (are_cut == t->are_all_cut)
		return;
	t->are_all_cut = are_cut;
	t->cfg.change_cb(NULL, are_cut, t->cfg.arg);
}

static void judge(struct tunnels *t, uint64_t now_ms)
{
	bool is_anyone_there = false;

	for (size_t i = 0; i < t->count; i++)
		is_anyone_there |= t->target[i].heard_ms && t->target[i].unanswered < TUNNEL_MISSES;
	for (size_t i = 0; i < t->count; i++) {
		struct target *g = &t->target[i];
		bool is_silent = g->unanswered >= TUNNEL_MISSES;

		if (!g->is_cut && !(is_silent && is_anyone_there))
			continue;
		if (g->is_cut && (is_silent || now_ms < g->open_ms + TUNNEL_OPEN_MS))
			continue;
		g->is_cut = !g->is_cut;
		t->cfg.change_cb(&g->node.id, g->is_cut, t->cfg.arg);
	}
	judge_all(t, now_ms);
}

static void ask(struct tunnels *t)
{
	struct dp_ping ping = {.magic_be = htonl(DP_PING_MAGIC_BE)};

	memcpy(ping.cookie, t->secret, sizeof(t->secret));
	for (uint32_t i = 0; i < t->count; i++) {
		struct target *g = &t->target[i];
		struct sockaddr_storage to;
		socklen_t len = address_of(&g->node.addr, t->cfg.port, &to);

		memcpy(ping.cookie + sizeof(t->secret), &i, sizeof(i));
		/* One that can't leave is not answered either: a peer or a route is missing. */
		(void)sendto(t->fd, &ping, sizeof(ping), MSG_DONTWAIT, (struct sockaddr *)&to, len);
		if (g->unanswered < UINT32_MAX)
			g->unanswered++;
	}
}

void tunnels_tick(struct tunnels *t, uint64_t now_ms)
{
	read_answers(t, now_ms); /* timers run before the loop reads */
	judge(t, now_ms);
	ask(t);
}

static void on_timer(uv_timer_t *h)
{
	tunnels_tick(h->data, uv_now(h->loop));
}

int tunnels_set(struct tunnels *t, const struct tunnel_node *node, size_t count)
{
	struct target *next = calloc(count + 1, sizeof(*next));
	uint64_t every_ms = count > TUNNEL_PING_MS ? count : TUNNEL_PING_MS;

	if (!next)
		return -ENOMEM;
	for (size_t i = 0; i < count; i++) {
		const struct target *had = find(t, &node[i].id);

		if (had && ip_equal(&had->node.addr, &node[i].addr))
			next[i] = *had;
		next[i].node = node[i];
	}
	qsort(next, count, sizeof(*next), cmp_target);
	free(t->target);
	t->target = next;
	t->count = count;
	if (uv_timer_get_repeat(&t->timer) != every_ms)
		uv_timer_start(&t->timer, on_timer, every_ms, every_ms);
	return 0;
}

bool tunnels_is_cut(const struct tunnels *t, const struct node_id *id)
{
	const struct target *g = t ? find(t, id) : NULL;

	return (g && g->is_cut) || (tunnels_are_all_cut(t) && node_id_cmp(id, &t->cfg.self) != 0);
}

uint64_t tunnels_cut_ms(const struct tunnels *t, const struct node_id *id)
{
	const struct target *g = t ? find(t, id) : NULL;

	return g && g->is_cut ? g->unanswered * uv_timer_get_repeat(&t->timer) : 0;
}

bool tunnels_are_all_cut(const struct tunnels *t)
{
	return t && t->are_all_cut;
}

/* ---- open and close */

static void on_closed(uv_handle_t *h)
{
	struct tunnels *t = h->data;

	if (--t->open_handles)
		return;
	close(t->fd);
	if (t->close_cb)
		t->close_cb(t->close_arg);
	free(t->target);
	free(t);
}

void tunnels_close(struct tunnels *t, void (*cb)(void *arg), void *arg)
{
	t->close_cb = cb;
	t->close_arg = arg;
	uv_close((uv_handle_t *)&t->timer, on_closed);
	uv_close((uv_handle_t *)&t->poll, on_closed);
}

static int open_socket(const struct ip_addr *from)
{
	struct sockaddr_storage me;
	socklen_t len = address_of(from, 0, &me);
	int fd = socket(me.ss_family, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0), rc;

	if (fd < 0)
		return -errno;
	if (!bind(fd, (struct sockaddr *)&me, len))
		return fd;
	rc = -errno;
	close(fd);
	return rc;
}

int tunnels_open(uv_loop_t *uv, const struct tunnels_config *cfg, struct tunnels **ret_tunnels,
		 struct err *e)
{
	struct tunnels *t = calloc(1, sizeof(*t));
	char text[IP_TEXT_MAX];
	int rc;

	if (!t)
		return err_set(e, -ENOMEM, "out of memory");
	t->cfg = *cfg;
	t->fd = open_socket(&cfg->from);
	rc = t->fd < 0 ? t->fd : uv_poll_init(uv, &t->poll, t->fd);
	if (!rc && getrandom(t->secret, sizeof(t->secret), 0) != sizeof(t->secret))
		rc = -EIO;
	if (rc) {
		if (t->fd >= 0)
			close(t->fd);
		free(t);
		return err_set(e, rc, "cannot open a socket to ping other nodes from %s: %s",
			       ip_text(&cfg->from, text), strerror(-rc));
	}
	uv_timer_init(uv, &t->timer);
	t->open_handles = 2;
	t->timer.data = t->poll.data = t;
	uv_poll_start(&t->poll, UV_READABLE, on_readable);
	uv_timer_start(&t->timer, on_timer, TUNNEL_PING_MS, TUNNEL_PING_MS);
	*ret_tunnels = t;
	return 0;
}
