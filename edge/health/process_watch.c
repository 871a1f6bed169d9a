/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/health/process_watch.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "edge/health/process_unit.h"
#include "gossip/os/file.h"

#define PID_LIMIT 4194304   /* the kernel's own */
#define SEARCH_PAUSE_MAX 32 /* looks between two searches for a unit's group, doubled up to this */

enum kind { PID, PIDFILE, CGROUP, UNIT };
static const char *const prefix[] = {"pid:", "pidfile:", "cgroup:", "unit:"};

struct watch {
	enum kind kind;
	char name[WATCH_SPEC_MAX]; /* behind the prefix */
	uv_loop_t *uv;
	uv_timer_t timer;
	struct watched { /* what is looked at now; goes by itself when that changes */
		uv_poll_t poll;
		int fd;
		struct watch *watch; /* NULL: nobody wants it any more */
	} * at;
	long pid;		     /* of at */
	char unit_dir[UNIT_DIR_MAX]; /* where the unit's group is, or was; "" = not found yet */
	unsigned pause, search_in;   /* looks until the next search for it, of so many */
	bool is_told;
	enum watch_state state;
	watch_cb cb;
	void *arg;
};

/* ---- specs */

static const char *parse(const char *spec, enum kind *ret_kind)
{
	for (size_t i = 0; i < sizeof(prefix) / sizeof(prefix[0]); i++) {
		size_t len = strlen(prefix[i]);

		if (strncmp(spec, prefix[i], len) == 0) {
			*ret_kind = (enum kind)i;
			return spec + len;
		}
	}
	return NULL;
}

/* "N" or "N:START" */
static bool read_pid(const char *text, long *ret_pid, unsigned long long *ret_start)
{
	char *end;
	long pid = strtol(text, &end, 10);

	*ret_start = 0;
	if (end == text || text[0] < '0' || text[0] > '9' || pid < 1 || pid > PID_LIMIT)
		return false;
	*ret_pid = pid;
	if (!*end)
		return true;
	if (*end != ':' || end[1] < '1' || end[1] > '9')
		return false;
	*ret_start = strtoull(end + 1, &end, 10);
	return !*end;
}

static bool is_printable(const char *s)
{
	for (; *s; s++)
		if (*s <= 0x20 || *s >= 0x7f)
			return false;
	return true;
}

int watch_check(const char *spec, struct err *e)
{
	unsigned long long start;
	enum kind kind = PID;
	const char *name = parse(spec, &kind);
	bool is_good;
	long pid;

	if (!name || strlen(spec) >= WATCH_SPEC_MAX || !is_printable(spec))
		return err_set(e, -EINVAL,
			       "watch: got '%.60s', want pid:N, pidfile:/PATH, unit:NAME or "
			       "cgroup:/PATH, at most %d characters",
			       spec, WATCH_SPEC_MAX - 1);
	switch (kind) {
	case PID:
		is_good = read_pid(name, &pid, &start);
		break;
	case PIDFILE:
	case CGROUP:
		is_good = name[0] == '/' && name[1] && !strstr(name, "/..");
		break;
	case UNIT:
		is_good = name[0] && name[0] != '.' && !strchr(name, '/');
		break;
	default:
		is_good = false;
	}
	return is_good ? 0
		       : err_set(e, -EINVAL, "watch: got '%.60s', want %s after %s", spec,
				 kind == PID	? "a process id"
				 : kind == UNIT ? "a systemd unit name"
						: "an absolute path",
				 prefix[kind]);
}

unsigned long long watch_process_start(long pid)
{
	unsigned long long start = 0;
	char path[64], buf[1024], *p;

	snprintf(path, sizeof(path), "/proc/%ld/stat", pid);
	if (file_read(path, 0, buf, sizeof(buf)) <= 0)
		return 0;
	p = strrchr(buf, ')'); /* a name may have anything in it */
	for (int field = 2; p && field < 22; field++)
		p = strchr(p + 1, ' ');
	if (p)
		start = strtoull(p + 1, NULL, 10);
	return start;
}

/* -ESRCH also for one that has ended, and only waits for its parent to ask. */
static int open_pid(long pid)
{
	struct pollfd p = {.fd = (int)syscall(SYS_pidfd_open, pid, 0), .events = POLLIN};

	if (p.fd < 0)
		return -errno;
	if (poll(&p, 1, 0) == 1) {
		close(p.fd);
		return -ESRCH;
	}
	(void)fcntl(p.fd, F_SETFD, FD_CLOEXEC); /* it is so from the beginning */
	return p.fd;
}

int watch_complete(char spec[WATCH_SPEC_MAX], struct err *e)
{
	unsigned long long start;
	enum kind kind = PID;
	const char *name = parse(spec, &kind);
	long pid;
	int fd;

	if (!name || kind != PID || !read_pid(name, &pid, &start) || start)
		return 0;
	fd = open_pid(pid);
	if (fd == -ESRCH || fd == -EINVAL)
		return err_set(e, -ESRCH, "watch: there is no process %ld", pid);
	start = watch_process_start(pid);
	if (fd >= 0)
		close(fd);
	if (start)
		snprintf(spec, WATCH_SPEC_MAX, "pid:%ld:%llu", pid, start);
	return 0;
}

/* The START of "pid:N:START"; 0 for any other spec. */
static unsigned long long start_in(const char *spec, long *ret_pid)
{
	unsigned long long start;
	enum kind kind = PID;
	const char *name = parse(spec, &kind);

	return name && kind == PID && read_pid(name, ret_pid, &start) ? start : 0;
}

long watch_pid(const char *spec)
{
	long pid = 0;

	(void)start_in(spec, &pid);
	return pid;
}

bool watch_pid_has_exited(const char *spec)
{
	long pid = 0;
	unsigned long long start = start_in(spec, &pid);

	return start && watch_process_start(pid) != start;
}

/* ---- telling */

static void tell(struct watch *w, enum watch_state state, const char *why)
{
	if (w->is_told && w->state == state)
		return;
	w->is_told = true;
	w->state = state;
	w->cb(state, why, w->arg); /* last: it may close us */
}

/* What can't be looked at changes nothing that is known. */
static void tell_unknown(struct watch *w, const char *why)
{
	if (!w->is_told)
		tell(w, WATCH_UNKNOWN, why);
}

static void on_poll_closed(uv_handle_t *h)
{
	struct watched *at = h->data;

	close(at->fd);
	free(at);
}

static void drop(struct watch *w)
{
	struct watched *at = w->at;

	w->at = NULL;
	if (!at)
		return;
	at->watch = NULL;
	uv_poll_stop(&at->poll);
	uv_close((uv_handle_t *)&at->poll, on_poll_closed);
}

static int hold(struct watch *w, int fd, int events, uv_poll_cb cb)
{
	struct watched *at = calloc(1, sizeof(*at));
	int rc = at ? uv_poll_init(w->uv, &at->poll, fd) : -ENOMEM;

	if (rc) {
		close(fd);
		free(at);
		return rc;
	}
	at->fd = fd;
	at->watch = w;
	at->poll.data = at;
	w->at = at;
	rc = uv_poll_start(&at->poll, events, cb);
	if (rc)
		drop(w);
	return rc;
}

/* ---- processes */

static void look_pid(struct watch *w);

/* A file may name its successor already: a server that was reloaded. */
static void on_ended(uv_poll_t *h, int status, int events)
{
	struct watched *at = h->data;
	struct watch *w = at->watch;
	char why[96];

	(void)status;
	(void)events;
	if (!w)
		return;
	drop(w);
	if (w->kind == PIDFILE)
		look_pid(w);
	if (w->at)
		return; /* the successor */
	snprintf(why, sizeof(why), "process %ld has exited", w->pid);
	tell(w, WATCH_GONE, why);
}

/* 0: the file names none, or there is no file; -EACCES and the like: who knows. */
static long pid_in_file(const char *path)
{
	char buf[32], *end;
	ssize_t n = file_read(path, 0, buf, sizeof(buf));
	long pid = strtol(buf, &end, 10);

	if (n < 0 && n != -ENOENT && n != -ENOTDIR && n != -EISDIR && n != -EAGAIN)
		return n;
	/* The path may name a key file, whose first digits must not appear in a result. */
	if (*end && !isspace((unsigned char)*end))
		return 0;
	return pid >= 1 && pid <= PID_LIMIT ? pid : 0;
}

static void look_pid(struct watch *w)
{
	unsigned long long start = 0, now;
	char why[WATCH_SPEC_MAX + 64];
	long pid = 0;
	int fd;

	if (w->at)
		return;
	if (w->kind == PIDFILE)
		pid = pid_in_file(w->name);
	else
		(void)read_pid(w->name, &pid, &start); /* it was checked */
	if (pid < 0) {
		snprintf(why, sizeof(why), "%.48s: %s", w->name, strerror((int)-pid));
		tell_unknown(w, why);
		return;
	}
	fd = pid ? open_pid(pid) : -ESRCH;
	if (fd < 0 && fd != -ESRCH && fd != -EINVAL)
		return; /* what we lack says nothing about it */
	now = fd >= 0 && start ? watch_process_start(pid) : 0;
	if (fd >= 0 && now && now != start) {
		close(fd);
		fd = -ESRCH;
	}
	if (fd < 0) {
		if (w->kind == PIDFILE && (!pid || pid != w->pid))
			snprintf(why, sizeof(why), "no running process in pid file %.48s", w->name);
		else
			snprintf(why, sizeof(why), "process %ld has exited", pid);
		tell(w, WATCH_GONE, why);
		return;
	}
	w->pid = pid;
	if (hold(w, fd, UV_READABLE, on_ended))
		return;
	snprintf(why, sizeof(why), "process %ld is running", pid);
	tell(w, WATCH_ALIVE, why);
}

/* ---- control groups */

static int read_populated(int fd)
{
	char buf[256], *p;
	ssize_t n = pread(fd, buf, sizeof(buf) - 1, 0);

	if (n < 0)
		return -errno;
	buf[n] = 0;
	p = strstr(buf, "populated ");
	return p ? p[10] == '1' : -EBADMSG;
}

static void tell_populated(struct watch *w, int populated)
{
	tell(w, populated == 1 ? WATCH_ALIVE : WATCH_GONE,
	     populated == 1 ? "its control group has processes"
			    : "its control group has no process");
}

static void judge_cgroup(struct watch *w)
{
	int populated = read_populated(w->at->fd);

	if (populated < 0)
		drop(w); /* removed; it may be made again */
	tell_populated(w, populated);
}

static void on_cgroup(uv_poll_t *h, int status, int events)
{
	struct watched *at = h->data;

	(void)status;
	(void)events;
	if (at->watch)
		judge_cgroup(at->watch);
}

static int open_events(const char *root, const char *dir)
{
	char path[UNIT_DIR_MAX + 32];
	int fd;

	snprintf(path, sizeof(path), "%s%s/cgroup.events", root, dir);
	fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	return fd < 0 ? -errno : fd;
}

static int open_group(const char *name)
{
	int fd = open_events("", name);

	return fd < 0 ? open_events(CGROUP_ROOT, name) : fd;
}

/* Where it was, or else, now and then, wherever it is: another slice, with the unit's next start. */
static int open_unit(struct watch *w)
{
	int fd = w->unit_dir[0] ? open_events("", w->unit_dir) : -ENOENT;

	if (fd != -ENOENT)
		return fd;
	if (w->search_in) {
		w->search_in--;
		return fd;
	}
	if (!watch_unit_find(CGROUP_ROOT, w->name, w->unit_dir)) {
		w->pause = w->pause ? 2 * w->pause : 1;
		if (w->pause > SEARCH_PAUSE_MAX)
			w->pause = SEARCH_PAUSE_MAX;
		w->search_in = w->pause;
		return fd;
	}
	w->pause = 0;
	return open_events("", w->unit_dir);
}

static void look_cgroup(struct watch *w)
{
	int fd, populated;

	if (w->at) {
		judge_cgroup(w);
		return;
	}
	fd = w->kind == UNIT ? open_unit(w) : open_group(w->name);
	if (fd == -ENOENT || fd == -ENODEV || fd == -ENOTDIR) {
		if (w->state == WATCH_UNKNOWN)
			tell_unknown(w, "its control group does not exist yet");
		else
			tell(w, WATCH_GONE, "its control group no longer exists");
	} else if (fd < 0) {
		tell_unknown(w, strerror(-fd));
	}
	if (fd < 0)
		return;
	/* Where it can't be waited for it is looked at. */
	populated = read_populated(fd);
	(void)hold(w, fd, UV_PRIORITIZED, on_cgroup);
	tell_populated(w, populated);
}

bool watch_is_there(const char *spec)
{
	enum kind kind = PID;
	const char *name = parse(spec, &kind);
	char dir[UNIT_DIR_MAX];
	int fd;

	if (name && kind == UNIT)
		return watch_unit_find(CGROUP_ROOT, name, dir);
	if (!name || kind != CGROUP)
		return true;
	fd = open_group(name);
	if (fd >= 0)
		close(fd);
	return fd >= 0;
}

/* ---- life */

static void on_timer(uv_timer_t *t)
{
	struct watch *w = t->data;

	/* Again, before anything is told: the callback may close us. A process that has ended stays so. */
	if (w->kind != PID || !w->is_told)
		uv_timer_start(&w->timer, on_timer, WATCH_LOOK_MS, 0);
	if (w->kind == CGROUP || w->kind == UNIT)
		look_cgroup(w);
	else
		look_pid(w);
}

int watch_open(uv_loop_t *uv, const char *spec, watch_cb cb, void *arg, struct watch **ret_watch)
{
	struct watch *w;
	enum kind kind = PID;
	const char *name = parse(spec, &kind);

	if (!name || watch_check(spec, NULL))
		return -EINVAL;
	w = calloc(1, sizeof(*w));
	if (!w)
		return -ENOMEM;
	w->kind = kind;
	snprintf(w->name, sizeof(w->name), "%s", name);
	w->uv = uv;
	w->cb = cb;
	w->arg = arg;
	(void)uv_timer_init(uv, &w->timer); /* never fails */
	w->timer.data = w;
	uv_timer_start(&w->timer, on_timer, 0, 0);
	*ret_watch = w;
	return 0;
}

static void on_timer_closed(uv_handle_t *h)
{
	free(h->data);
}

void watch_close(struct watch *w)
{
	if (!w)
		return;
	drop(w);
	uv_timer_stop(&w->timer);
	uv_close((uv_handle_t *)&w->timer, on_timer_closed);
}
