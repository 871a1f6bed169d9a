/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/os/bgp_query.h"

#include <ctype.h>
#include <errno.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/un.h>
#include <unistd.h>

#include "edge/base/clock.h"

#define SESSIONS_MAX UINT8_MAX
#define CANCEL_MS 50
#define NAME_CHARS "A-Za-z0-9_.:*-" /* a name goes into a command, so it has no quote */

struct talk {
	struct bgp_query *q;
	int fd;
	bool is_frr;
	int err; /* the first one; all later replies are empty */
	uint64_t until_ms;
	struct session {
		char name[65];
		enum bgp_session_state state;
	} session[SESSIONS_MAX];
	size_t session_count;
	char reply[65536];
};

/* FRR ends a reply with three NULs and a status, and BIRD with a line that starts with a code and a space. */
static bool is_complete(const struct talk *t, size_t len)
{
	const char *line;

	if (len < 4)
		return false;
	if (t->is_frr)
		return !memcmp(t->reply + len - 4, "\0\0", 3);
	line = memrchr(t->reply, '\n', len - 1);
	line = line ? line + 1 : t->reply;
	return t->reply[len - 1] == '\n' && strspn(line, "0123456789") == 4 && line[4] == ' ';
}

static char *receive(struct talk *t)
{
	for (size_t len = 0; !t->err && !is_complete(t, len);) {
		if (t->q->is_cancelled || clock_ms(CLOCK_MONOTONIC) > t->until_ms) {
			t->err = -ETIMEDOUT;
		} else if (len == sizeof(t->reply) - 1) {
			t->err = -E2BIG;
		} else if (poll(&(struct pollfd){t->fd, POLLIN, 0}, 1, CANCEL_MS) > 0) {
			ssize_t n = read(t->fd, t->reply + len, sizeof(t->reply) - 1 - len);

			t->err = n > 0 ? 0 : -ECONNRESET;
			len += n > 0 ? (size_t)n : 0;
			t->reply[len] = 0;
		}
	}
	if (t->err)
		t->reply[0] = 0;
	return t->reply;
}

__attribute__((format(printf, 2, 3))) static char *ask(struct talk *t, const char *fmt, ...)
{
	char line[256]; /* fits a prefix and a name */
	va_list ap;

	va_start(ap, fmt);
	int len = vsnprintf(line, sizeof(line), fmt, ap);
	va_end(ap);
	line[len++] = t->is_frr ? '\0' : '\n';
	if (!t->err && send(t->fd, line, (size_t)len, MSG_NOSIGNAL) != len)
		t->err = -ECONNRESET;
	return receive(t);
}

/* Name, Proto, Table, State, Since, Info */
static bool read_bird_session(const char *line, struct session *s)
{
	char state[8];
	int end = 0;

	line += strncmp(line, "1002-", 5) ? 0 : 5;
	if (sscanf(line, " %64[" NAME_CHARS "] BGP %*s %7s%n", s->name, state, &end) != 2)
		return false;
	line += end;
	if (strstr(line, "Established"))
		s->state = BGP_UP;
	else if (!strstr(line, ": ") && (!strcmp(state, "down") || strstr(line, "Passive")))
		s->state = BGP_IDLE;
	return true;
}

/* Neighbor, V, AS, MsgRcvd, MsgSent, TblVer, InQ, OutQ, Up/Down, State/PfxRcd */
static bool read_frr_session(const char *line, struct session *s)
{
	char state[16];

	if (sscanf(line, "%64s 4%*[ ]%*s %*[0-9] %*s %*s %*s %*s %*s %15s", s->name, state) != 2)
		return false;
	if (isdigit((unsigned char)state[0]) || !strcmp(state, "(Policy)") ||
	    !strcmp(state, "NoNeg"))
		s->state = BGP_UP;
	else if (strstr(line, "(Admin)"))
		s->state = BGP_IDLE;
	return true;
}

static void read_sessions(struct talk *t)
{
	char *rest = ask(t, "%s", t->is_frr ? "show bgp summary" : "show protocols");
	struct bgp_daemon *d = &t->q->answer.daemon;
	size_t named = 0;

	while (rest) {
		struct session s = {.state = BGP_DOWN};
		bool is_new =
			(t->is_frr ? read_frr_session : read_bird_session)(strsep(&rest, "\n"), &s);

		for (size_t i = 0; is_new && i < t->session_count; i++) /* FRR lists each family */
			is_new = strcmp(t->session[i].name, s.name) != 0;
		if (is_new && t->session_count == SESSIONS_MAX)
			t->err = -E2BIG;
		else if (is_new)
			t->session[t->session_count++] = s;
	}
	for (unsigned int state = 0; state < BGP_SESSION_STATES; state++)
		for (const struct session *s = t->session; s < t->session + t->session_count; s++) {
			if (s->state != state)
				continue;
			d->count[state]++;
			if (named < BGP_NAMED_MAX)
				memcpy(d->name[named++], s->name, sizeof(d->name[0]) - 1);
		}
}

enum presence { ABSENT, IN_TABLE, EXPORTED };

static enum presence look_up(struct talk *t, const struct ip_prefix *p)
{
	char text[IP_TEXT_MAX];

	ip_prefix_text(p, text);
	if (t->is_frr) {
		ask(t, "show bgp ipv%d unicast %s", ip_is_v4(&p->addr) ? 4 : 6, text);
		/* FRR also advertises a learned route back to its sender, which discards it. */
		if (!strstr(t->reply, ", sourced") && !strstr(t->reply, ", aggregated, local"))
			return ABSENT;
		return strstr(t->reply, "\n  Advertised to") ? EXPORTED : IN_TABLE;
	}
	if (!strstr(ask(t, "show route %s table all primary", text), "1007-"))
		return ABSENT;
	for (const struct session *s = t->session; s < t->session + t->session_count; s++)
		if (s->state == BGP_UP &&
		    strstr(ask(t, "show route %s exported '%s'", text, s->name), "1007-"))
			return EXPORTED;
	return IN_TABLE;
}

/* Tries the internet's length, and then all from the prefix's own down to /8 or /16. A default route announces nothing. */
static uint8_t find_cover(struct talk *t, size_t idx)
{
	const struct ip_prefix *p = &t->q->asked[idx];
	int usual = ip_is_v4(&p->addr) ? 96 + 24 : 48, least = ip_is_v4(&p->addr) ? 96 + 8 : 16;
	struct bgp_answer *a = &t->q->answer;

	for (int next = p->bits + (usual < p->bits); next >= least && !t->err; next--) {
		struct ip_prefix route =
			ip_prefix_of(&p->addr, (unsigned int)(next > p->bits ? usual : next));
		bool is_shared =
			idx && route.bits <= p[-1].bits && ip_in_prefix(&p[-1].addr, &route);

		if (is_shared && a->bits[idx - 1] == route.bits)
			return route.bits;
		if (is_shared && (!a->bits[idx - 1] || route.bits == usual))
			continue; /* the previous search has tried it */
		enum presence found = look_up(t, &route);

		a->has_route |= found == EXPORTED || (found == IN_TABLE && next == p->bits);
		if (found == EXPORTED)
			return route.bits;
	}
	return 0;
}

/* Returns true if the daemon has BGP sessions, or may have some. */
static bool query_at(struct bgp_query *q, const char *path, uint64_t until_ms)
{
	struct talk t = {
		.q = q, .until_ms = until_ms, .is_frr = !strcmp(strrchr(path, '.') ?: "", ".vty")};
	struct sockaddr_un to = {.sun_family = AF_UNIX};
	uint8_t *state = &q->answer.daemon.state;

	t.fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (snprintf(to.sun_path, sizeof(to.sun_path), "%s", path) >= (int)sizeof(to.sun_path))
		t.err = -ENOENT;
	else if (t.fd < 0 || connect(t.fd, (struct sockaddr *)&to, sizeof(to)))
		t.err = -errno;
	/* BIRD 1 lacks the commands. */
	if (!t.is_frr && (!strstr(receive(&t), "0001 BIRD ") || strstr(t.reply, "BIRD 1.") ||
			  !strstr(ask(&t, "restrict"), "0016 ")))
		t.err = t.err ?: -EPROTO;
	read_sessions(&t);
	for (size_t i = 0; t.session_count && i < q->count; i++)
		q->answer.bits[i] = find_cover(&t, i);
	if (t.fd >= 0)
		close(t.fd);
	*state = t.is_frr ? BGP_FRR : BGP_BIRD;
	if (t.err)
		q->answer = (struct bgp_answer){.daemon.state = BGP_UNKNOWN};
	if (t.err == -ETIMEDOUT || t.err == -EAGAIN)
		*state = BGP_SILENT;
	else if (t.err == -ENOENT || t.err == -ECONNREFUSED || t.err == -ECONNRESET)
		*state = BGP_STOPPED;
	return t.session_count || *state == BGP_SILENT;
}

/* Namespaces can share /run, but this list has only the sockets of the caller's. */
static bool is_bound_here(const char *path)
{
	FILE *f = access(path, F_OK) ? NULL : fopen("/proc/thread-self/net/unix", "re");
	bool is_found = false;
	char line[256];

	while (f && !is_found && fgets(line, sizeof(line), f))
		is_found = strstr(line, path);
	if (f)
		fclose(f);
	return is_found;
}

void bgp_query_run(struct bgp_query *q)
{
	static const char *const usual[] = {"/run/bird/bird.ctl", "/run/bird.ctl",
					    "/usr/local/var/run/bird.ctl", "/run/frr/bgpd.vty",
					    NULL};
	uint64_t until_ms = clock_ms(CLOCK_MONOTONIC) + BGP_QUERY_MS;

	q->answer = (struct bgp_answer){.daemon.state = BGP_STOPPED};
	if (q->path[0])
		query_at(q, q->path, until_ms);
	for (const char *const *path = usual; !q->path[0] && *path; path++)
		if (is_bound_here(*path) && query_at(q, *path, until_ms))
			break;
}
