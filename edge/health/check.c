/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/health/check.h"

#include <errno.h>
#include <netinet/in.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <uthash.h>

#include "edge/base/clock.h"
#include "edge/health/internal.h"
#include "edge/model/fault.h"
#include "gossip/base/hash.h"

#define FAST_DIVISOR 5 /* interval while results disagree with the state */
#define JITTER_PCT 10
#define SIGNALLED_MAX_MS                                                                           \
	500 /* the interval for a while after a signal, however long it is otherwise */
#define INTERVAL_MIN_MS 20 /* nothing is checked more often, however fast it changes */
#define SPREAD_MAX_MS 500  /* over which first probes after a start are spread */

struct check_shared { /* by all checks with an equal specification */
	struct model_check spec;
	struct pattern *match; /* NULL: none, or match_why says why it can't be */
	char match_why[64];
	size_t user_count;
	UT_hash_handle hh;
};

struct check {
	uv_timer_t timer; /* waits for the next probe, or for the end of this one's time */
	struct check_pool *pool;
	struct check_waiter waiter;
	struct check_of of;
	struct check_shared *shared;
	enum model_health_state state;
	bool is_warning;
	unsigned run;	   /* results in a row that disagree with the state */
	unsigned warn_run; /* with is_warning */
	struct check_probe *probe;
	bool is_last_look; /* its time is over: once more */
	uint64_t fast_until_ns;
	struct check_stall {
		uint64_t at_ns;	 /* of the latest timeout that left the check failing; 0 = none */
		bool has_passed; /* since then */
		bool is_repeated;
	} stall;
	bool is_signalled;	     /* no result since check_signal() */
	bool owes_text;		     /* no callback since check_ask_for_text() */
	uint64_t no_result_since_ns; /* 0: the last probe had a result */
	uint32_t random;
	struct check_look look;
	check_cb cb;
	void *arg;
};

static const struct check_kind *kind_of(const struct check *c)
{
	switch ((enum model_check_kind)c->shared->spec.kind) {
	case MODEL_CHECK_TCP:
		return &check_tcp;
	case MODEL_CHECK_UDP:
		return &check_udp;
	case MODEL_CHECK_HTTP:
	case MODEL_CHECK_HTTPS:
		return &check_http;
	case MODEL_CHECK_DNS:
		return &check_dns;
	case MODEL_CHECK_EXEC:
		return &check_exec;
	case MODEL_CHECK_NONE:
	case MODEL_CHECK_KINDS:
		return NULL;
	}
	return NULL;
}

static bool is_program(const struct check *c)
{
	return c->shared->spec.kind == MODEL_CHECK_EXEC;
}

/* ---- small things that kinds share */

bool check_is_our_fault(int err)
{
	return err == -EMFILE || err == -ENFILE || err == -ENOMEM || err == -ENOBUFS ||
	       err == -EAGAIN || err == -EADDRNOTAVAIL || err == -ELIBACC;
}

double check_probe_age_ms(const struct check_probe *p)
{
	return (double)(uv_hrtime() - p->begun_ns) / 1e6;
}

/* The second attempt removes CR before LF, so that "^OK$" also matches "OK\r\n". */
bool check_matches(const struct check_probe *p, char *data, size_t len)
{
	size_t kept = 0;

	if (!p->match || pattern_match(p->match, data, len))
		return true;
	for (size_t i = 0; i < len; i++)
		if (data[i] != '\r' || i + 1 == len || data[i + 1] != '\n')
			data[kept++] = data[i];
	return kept < len && pattern_match(p->match, data, kept);
}

void check_read_weight(struct check_probe *p, const char *text, size_t len)
{
	char start[16], *end;
	long pct;

	snprintf(start, sizeof(start), "%.*s", (int)len, text);
	pct = strtol(start, &end, 10);
	if (end != start && *end == '.')
		end += 1 + strspn(end + 1, "0123456789");
	if (end != start && *end == '%' && pct >= 0)
		p->weight_pct = (uint8_t)MAX(1, MIN(pct, 100));
}

void check_printable(char *text)
{
	size_t len = strlen(text);

	for (size_t i = 0; i < len; i++)
		if (text[i] < 0x20 || text[i] > 0x7e)
			text[i] = (unsigned char)text[i] < 0x20 ? ' ' : '?';
	while (len && text[len - 1] == ' ')
		text[--len] = 0;
}

/* ---- when */

static uint32_t next_random(struct check *c) /* xorshift32 */
{
	c->random ^= c->random << 13;
	c->random ^= c->random >> 17;
	c->random ^= c->random << 5;
	return c->random;
}

/* A little disorder, so that a thousand checks started together do not stay together. */
static uint64_t with_jitter(struct check *c, uint64_t ms)
{
	uint64_t span = ms * 2 * JITTER_PCT / 100;

	return ms - span / 2 + (span ? next_random(c) % (span + 1) : 0);
}

static void on_timer(uv_timer_t *t);

static void schedule(struct check *c)
{
	uint64_t ms = c->shared->spec.interval_ms;
	bool is_signalled = c->state == MODEL_HEALTH_FAILING && uv_hrtime() < c->fast_until_ns;

	if (c->run > 0 || c->state == MODEL_HEALTH_UNKNOWN || is_signalled)
		ms /= FAST_DIVISOR;
	if (is_signalled && ms > SIGNALLED_MAX_MS)
		ms = SIGNALLED_MAX_MS;
	if (ms < INTERVAL_MIN_MS)
		ms = INTERVAL_MIN_MS;
	uv_timer_start(&c->timer, on_timer, with_jitter(c, ms), 0);
}

/* ---- what came of it */

/* true: is_warning has changed. */
static bool note_warning(struct check *c, enum check_verdict verdict)
{
	bool is_warning = verdict == CHECK_WARN;

	c->warn_run = is_warning == c->is_warning ? 0 : c->warn_run + 1;
	if (c->warn_run < (is_warning ? c->shared->spec.fall : c->shared->spec.rise))
		return false;
	c->warn_run = 0;
	c->is_warning = is_warning;
	return true;
}

/* An application that stalls repeatedly passes its check between the stalls, but would lose clients in each. */
static void note_stall(struct check_stall *s, uint64_t now_ns)
{
	bool is_recent = s->at_ns && now_ns < s->at_ns + FAULT_RELAPSE_MS * 1000000ull;

	*s = (struct check_stall){.at_ns = now_ns,
				  .is_repeated = is_recent && (s->has_passed || s->is_repeated)};
}

static bool is_between_stalls(const struct check *c)
{
	return c->stall.is_repeated &&
	       uv_hrtime() < c->stall.at_ns + FAULT_UNSTALLED_MS * 1000000ull &&
	       c->shared->spec.rise > 1 && !c->of.is_for_peer;
}

static void result(struct check *c, enum check_verdict verdict)
{
	bool is_ok = verdict != CHECK_BAD, is_changed = false;
	enum model_health_state seen = is_ok ? MODEL_HEALTH_PASSING : MODEL_HEALTH_FAILING;
	unsigned needed = is_ok ? c->shared->spec.rise : c->shared->spec.fall;
	struct check_result r = {.is_first = c->is_signalled};

	c->is_signalled = false;
	c->stall.has_passed |= is_ok;
	if (is_ok && c->state == MODEL_HEALTH_FAILING && is_between_stalls(c)) {
		schedule(c);
		return;
	}
	c->run = seen == c->state ? 0 : c->run + 1;
	/* What was never known needs no run of results to become known. */
	if (r.is_first || (c->run > 0 && (c->run >= needed || c->state == MODEL_HEALTH_UNKNOWN))) {
		c->state = seen;
		c->run = c->warn_run = 0;
		c->is_warning = verdict == CHECK_WARN;
		is_changed = true;
	} else if (is_ok && c->state == MODEL_HEALTH_PASSING) {
		is_changed = note_warning(c, verdict);
	}
	if (!is_ok && c->look.is_timeout && c->state == MODEL_HEALTH_FAILING)
		note_stall(&c->stall, uv_hrtime());
	schedule(c);
	if (!is_changed && !(c->owes_text && seen == c->state))
		return;
	c->owes_text = false;
	r.state = c->state;
	r.is_warning = c->is_warning;
	if (c->look.last == CHECK_NO_RESULT)
		snprintf(r.why, sizeof(r.why), "check cannot run: %.45s", c->look.output);
	else
		snprintf(r.why, sizeof(r.why), "%.63s", c->look.output);
	c->cb(&r, c->arg); /* last: it may stop us */
}

/* Has the check been without a result for so long that it counts as failing? */
static bool is_overdue(const struct check *c)
{
	uint64_t grace_ms = c->pool->grace_ms;

	if (c->of.is_for_peer)
		return false;
	if (c->shared->match_why[0])
		return true;
	if (!grace_ms)
		grace_ms = check_pool_allows(c->pool, &c->shared->spec, NULL)
				   ? CHECK_SETUP_GRACE_MS
				   : CHECK_SHORTAGE_GRACE_MS;
	return uv_hrtime() - c->no_result_since_ns >= grace_ms * 1000000;
}

/* c->look.output is written. */
static void end_probe(struct check *c, enum check_verdict verdict, uint64_t took_ns)
{
	check_printable(c->look.output);
	c->look.unix_ms = clock_ms(CLOCK_REALTIME);
	c->look.took_us = (uint32_t)(took_ns / 1000);
	c->look.streak = verdict == c->look.last ? c->look.streak + 1 : 1;
	c->look.last = verdict;
	if (verdict != CHECK_NO_RESULT) {
		c->no_result_since_ns = 0;
		result(c, verdict);
		return;
	}
	if (!c->no_result_since_ns)
		c->no_result_since_ns = uv_hrtime();
	if (is_overdue(c))
		result(c, CHECK_BAD);
	else
		schedule(c);
}

static void drop_probe(struct check_probe *p)
{
	p->check = NULL;
	p->spec = NULL;
	p->match = NULL;
	p->name = NULL;
	p->kind->drop(p);
}

void check_probe_done(struct check_probe *p, enum check_verdict verdict, const char *fmt, ...)
{
	struct check *c = p->check;
	uint64_t took_ns = uv_hrtime() - p->begun_ns;
	va_list ap;

	if (!c)
		return;
	va_start(ap, fmt);
	vsnprintf(c->look.output, sizeof(c->look.output), fmt, ap);
	va_end(ap);
	c->look.weight_pct = p->weight_pct;
	c->look.is_timeout = p->is_timeout;
	c->look.is_unacknowledged = p->is_timeout && sock_is_unacknowledged(p);
	c->probe = NULL;
	drop_probe(p);
	end_probe(c, verdict, took_ns);
}

/* ---- probes */

static void begin_probe(struct check *c)
{
	const struct check_kind *k = kind_of(c);
	struct check_probe *p;
	struct err e = {0};
	int rc = -ENOMEM;

	if (!check_pool_take(c->pool, is_program(c), &c->waiter))
		return;
	p = calloc(1, k->probe_bytes);
	if (!p) {
		check_pool_release(c->pool, is_program(c));
	} else {
		p->check = c;
		p->pool = c->pool;
		p->kind = k;
		p->spec = &c->shared->spec;
		p->match = c->shared->match;
		p->name = c->of.name;
		p->addr = c->of.addr;
		p->port = c->shared->spec.port ? c->shared->spec.port : c->of.port;
		p->via_addr = c->of.via_port ? c->of.via_addr : p->addr;
		p->via_port = c->of.via_port ? c->of.via_port : p->port;
		p->needs_proxy_header = c->of.has_proxy_protocol;
		p->is_half_open = c->of.is_half_open;
		p->begun_ns = uv_hrtime();
		rc = k->begin(p);
	}
	if (!rc) {
		c->probe = p;
		c->is_last_look = false;
		uv_timer_start(&c->timer, on_timer, c->shared->spec.timeout_ms, 0);
		return;
	}
	if (p)
		drop_probe(p);
	snprintf(c->look.output, sizeof(c->look.output), "%s",
		 check_pool_allows(c->pool, &c->shared->spec, &e) ? e.text : uv_strerror(rc));
	/* A program that can't be run says nothing about the backend. */
	end_probe(c, is_program(c) || check_is_our_fault(rc) ? CHECK_NO_RESULT : CHECK_BAD, 0);
}

static void on_timer(uv_timer_t *t)
{
	struct check *c = t->data;

	if (c->probe && !c->is_last_look) {
		/* Timers run before sockets are read: after a standstill the answer may be waiting. */
		c->is_last_look = true;
		uv_timer_start(&c->timer, on_timer, 1, 0);
		return;
	}
	if (c->probe && c->of.is_busy_cb && c->of.is_busy_cb(c->arg)) {
		drop_probe(c->probe);
		c->probe = NULL;
		schedule(c);
		return;
	}
	if (c->probe) {
		char note[sizeof(c->probe->note)];

		memcpy(note, c->probe->note, sizeof(note));
		c->probe->is_timeout = !note[0];
		check_probe_done(c->probe, CHECK_BAD, "timed out after %u ms%s%s",
				 c->shared->spec.timeout_ms, note[0] ? ": " : "", note);
		return;
	}
	if (!kind_of(c)) {
		const struct check_result r = {.state = MODEL_HEALTH_PASSING, .why = "not checked"};

		c->cb(&r, c->arg);
		return;
	}
	if (c->shared->match_why[0]) {
		snprintf(c->look.output, sizeof(c->look.output), "%s in pattern '%s'",
			 c->shared->match_why, c->shared->spec.match);
		end_probe(c, CHECK_NO_RESULT, 0);
		return;
	}
	check_pool_forget(c->pool, is_program(c), &c->waiter);
	begin_probe(c);
}

/* There is room: in the next turn of the loop, for the one that made it is not done yet. */
static void on_room(struct check_waiter *w)
{
	struct check *c = (struct check *)((char *)w - offsetof(struct check, waiter));

	uv_timer_start(&c->timer, on_timer, 0, 0);
}

/* ---- life */

static struct check_shared *share(struct check_pool *pool, const struct model_check *spec)
{
	struct check_shared *s;
	struct err e = {0};

	HASH_FIND(hh, pool->shared, spec, sizeof(*spec), s);
	if (!s) {
		s = calloc(1, sizeof(*s));
		if (!s)
			return NULL;
		memcpy(&s->spec, spec, sizeof(*spec));
		if (spec->match[0] && pattern_compile(spec->match, &s->match, &e))
			snprintf(s->match_why, sizeof(s->match_why), "%.63s", e.text);
		HASH_ADD(hh, pool->shared, spec, sizeof(*spec), s);
	}
	s->user_count++;
	return s;
}

static void on_timer_closed(uv_handle_t *h)
{
	struct check *c = h->data;

	if (c->shared)
		pattern_free(c->shared->match);
	free(c->shared);
	free(c);
}

int check_start(struct check_pool *pool, const struct check_of *of, const struct model_check *spec,
		check_cb cb, void *arg, struct check **ret_check)
{
	struct check *c = calloc(1, sizeof(*c));
	uint64_t spread = spec->interval_ms / FAST_DIVISOR;
	int rc;

	if (!c)
		return -ENOMEM;
	c->pool = pool;
	pool->wake = on_room;
	c->of = *of;
	c->state = of->state;
	c->is_warning = of->is_warning;
	c->cb = cb;
	c->arg = arg;
	c->random =
		hash32(of->name, strlen(of->name)) ^ ((uint32_t)of->port << 16) ^ of->addr.b[15];
	if (!c->random)
		c->random = 1;
	rc = uv_timer_init(pool->uv, &c->timer);
	if (rc) {
		free(c);
		return rc;
	}
	c->timer.data = c;
	c->shared = share(pool, spec);
	if (!c->shared) {
		uv_close((uv_handle_t *)&c->timer, on_timer_closed);
		return -ENOMEM;
	}
	if (spread > SPREAD_MAX_MS)
		spread = SPREAD_MAX_MS;
	uv_timer_start(
		&c->timer, on_timer,
		c->state == MODEL_HEALTH_UNKNOWN || !kind_of(c) ? 0 : next_random(c) % spread, 0);
	*ret_check = c;
	return 0;
}

void check_stop(struct check *c)
{
	if (!c)
		return;
	if (c->probe)
		drop_probe(c->probe);
	c->probe = NULL;
	check_pool_leave(c->pool, is_program(c), &c->waiter);
	if (--c->shared->user_count)
		c->shared = NULL; /* the last user frees it */
	else
		HASH_DEL(c->pool->shared, c->shared);
	uv_timer_stop(&c->timer);
	uv_close((uv_handle_t *)&c->timer, on_timer_closed);
}

void check_signal(struct check *c, bool is_out)
{
	if (!kind_of(c))
		return;
	if (c->probe)
		drop_probe(c->probe); /* it asked before that */
	c->probe = NULL;
	c->is_signalled = true;
	if (is_out) {
		c->state = MODEL_HEALTH_FAILING;
		c->is_warning = false;
		c->run = c->warn_run = 0;
		c->fast_until_ns = uv_hrtime() + CHECK_SIGNAL_MS * 1000000ull;
	}
	uv_timer_start(&c->timer, on_timer, 0, 0);
}

void check_ask_for_text(struct check *c)
{
	c->owes_text = true;
}

void check_kick(struct check *c)
{
	if (!c->probe && kind_of(c))
		uv_timer_start(&c->timer, on_timer, 0, 0);
}

void check_see(const struct check *c, struct check_look *ret_look)
{
	*ret_look = c->look;
	ret_look->is_under_way = c->probe || c->waiter.is_waiting;
	ret_look->next_ms = ret_look->is_under_way ? 0 : uv_timer_get_due_in(&c->timer);
}
