/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/labels/follow.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cmd/discovery/report.h"
#include "cmd/labels/inventory.h"
#include "edge/base/clock.h"
#include "edge/base/log.h"

#define REST_FACTOR 3	/* the pause after a listing, in multiples of its duration */
#define REST_MAX_MS 250 /* a new container waits no longer than this for its listing */
/* An engine can send an event before its listing shows the change, so listings follow at doubling intervals. */
#define RELIST_MIN_MS 500

struct follower {
	const struct follow_config *cfg;
	struct inventory inventory;
	struct engine *engine;
	uint64_t rest_until_ms, list_due_ms, report_due_ms;
	uint64_t relist_pause_ms, relist_due_ms;
	char engine_error[CONTAINER_TEXT_MAX],
		edged_error[CONTAINER_TEXT_MAX]; /* the last ones logged */
};

static uint64_t earlier(uint64_t a_ms, uint64_t b_ms)
{
	return a_ms < b_ms ? a_ms : b_ms;
}

/* ---- edged */

/* Returns 1 if edged wants the report again soon, because a service or bridge may still appear. */
static int call_edged(const char *control, const struct container_report *report, struct err *e)
{
	json_t *result = discovery_report(control, report, e);
	int rc = result ? json_integer_value(json_object_get(result, "refused")) > 0 : -EIO;

	json_decref(result);
	return rc;
}

static void report(struct follower *f, enum container_outcome outcome, const char *error)
{
	struct container_report r = {.outcome = (uint8_t)outcome};
	struct err e = {.text = "out of memory"};
	int rc = outcome == CONTAINER_LISTED ? inventory_report(&f->inventory, &r) : 0;

	snprintf(r.socket, sizeof(r.socket), "%s", f->cfg->socket);
	snprintf(r.error, sizeof(r.error), "%s", error);
	if (!rc)
		rc = call_edged(f->cfg->control, &r, &e);
	free(r.entry);
	if (discovery_is_news(f->edged_error, rc < 0 ? e.text : "") && rc < 0)
		labels_log("warn", "report_failed", "socket=%s why=\"%s\"", r.socket, e.text);
	f->inventory.needs_report = false;
	f->report_due_ms = clock_ms(CLOCK_MONOTONIC) + (rc ? FOLLOW_RETRY_MS : CONTAINER_REPORT_MS);
}

/* ---- the engine */

/* The addresses of a rootless engine's containers may belong to other containers on the host's bridges. */
static int check_socket(const struct follow_config *cfg, struct err *e)
{
	struct stat st, other;

	if (stat(cfg->socket, &st))
		return err_set(e, errno == ENOENT ? -ENXIO : -EIO, "%s", strerror(errno));
	if (cfg->alias_of && !stat(cfg->alias_of, &other) && st.st_dev == other.st_dev &&
	    st.st_ino == other.st_ino)
		return err_set(e, -ENXIO, "it is the same socket as %s", cfg->alias_of);
	if (st.st_uid != 0)
		return err_set(
			e, -EPERM,
			"the socket belongs to user %u, and rootless engines are not supported",
			(unsigned)st.st_uid);
	return 0;
}

static void on_event(const struct listed_event *event, void *follower)
{
	inventory_event(&((struct follower *)follower)->inventory, event);
}

/* A slow engine must not delay the report of a stop signal. */
static void report_if_due(void *follower)
{
	struct follower *f = follower;

	if (f->inventory.is_valid &&
	    (f->inventory.needs_report || clock_ms(CLOCK_MONOTONIC) >= f->report_due_ms))
		report(f, CONTAINER_LISTED, "");
}

static int list(struct follower *f, struct err *e)
{
	uint64_t began_ms = clock_ms(CLOCK_MONOTONIC), now_ms;
	struct inventory *inv = &f->inventory;

	if (began_ms >= f->list_due_ms) {
		inventory_doubt(inv, true);
		f->list_due_ms = began_ms + FOLLOW_LIST_MS;
	}
	f->relist_pause_ms = inv->needs_listing ? RELIST_MIN_MS
						: earlier(2 * f->relist_pause_ms, FOLLOW_LIST_MS);
	inv->needs_listing = false;
	if (inventory_list(inv, f->engine, e))
		return e->code;
	now_ms = clock_ms(CLOCK_MONOTONIC);
	f->rest_until_ms = now_ms + earlier(REST_FACTOR * (now_ms - began_ms), REST_MAX_MS);
	f->relist_due_ms = now_ms + f->relist_pause_ms;
	if (inv->is_incomplete)
		f->list_due_ms = now_ms + FOLLOW_RETRY_MS;
	inv->needs_report = true;
	return 0;
}

static uint64_t next_listing_ms(const struct follower *f)
{
	return earlier(f->list_due_ms,
		       f->inventory.needs_listing ? f->rest_until_ms : f->relist_due_ms);
}

/* Does what is due, then waits for an event or for the next deadline. */
static int step(struct follower *f, struct err *e)
{
	uint64_t now_ms = clock_ms(CLOCK_MONOTONIC), next_ms;

	if (now_ms >= next_listing_ms(f) && list(f, e))
		return e->code;
	next_ms = inventory_poll(&f->inventory, f->engine);
	report_if_due(f);
	next_ms = earlier(next_ms, earlier(next_listing_ms(f), f->report_due_ms));
	now_ms = clock_ms(CLOCK_MONOTONIC);
	return engine_wait(f->engine, next_ms > now_ms ? (int)(next_ms - now_ms) : 0, e);
}

/* Returns when the engine fails, with the reason in e. */
static void follow_connection(struct follower *f, struct err *e)
{
	const struct engine_listener listener = {on_event, report_if_due, f};

	if (check_socket(f->cfg, e) || engine_open(f->cfg->socket, listener, &f->engine, e))
		return;
	f->inventory.needs_listing = true;
	if (!list(f, e)) {
		labels_log("info", "engine_connected", "socket=%s engine=%s api=%s", f->cfg->socket,
			   engine_is_podman(f->engine) ? "podman" : "docker",
			   engine_version(f->engine));
		f->engine_error[0] = 0;
		while (!step(f, e))
			;
	}
	engine_close(f->engine);
	f->inventory.is_valid = false;
	inventory_doubt(&f->inventory, false); /* events may be lost from here on */
}

void follow_engine(const struct follow_config *cfg)
{
	struct follower f = {.cfg = cfg, .inventory.allowed = cfg->allowed};

	for (;;) {
		struct err e = {0};
		bool is_absent, is_new;

		follow_connection(&f, &e);
		is_absent = e.code == -ENXIO && cfg->is_optional;
		is_new = discovery_is_news(f.engine_error, e.text);
		if (is_new)
			labels_log(is_absent ? "info" : "warn", "engine_failed",
				   "socket=%s why=\"%s\"", cfg->socket, e.text);
		if (is_new || clock_ms(CLOCK_MONOTONIC) >= f.report_due_ms)
			report(&f, is_absent ? CONTAINER_ABSENT : CONTAINER_FAILED, e.text);
		(void)poll(NULL, 0, FOLLOW_RETRY_MS);
	}
}
