/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/labels/inventory.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <uthash.h>

#include "cmd/labels/listening.h"
#include "edge/base/clock.h"
#include "edge/health/process_watch.h"

#define LISTEN_POLL_MIN_MS                                                                         \
	10 /* the pause between two looks for a port is a quarter of the container's age */
#define LISTEN_POLL_MAX_MS 1000
#define HEALTH_DELAY_MS                                                                            \
	300 /* Podman sends the event of a health check before it stores the result */
#define INSPECT_MS 5000
#define INSPECT_AGAIN_MS 1000 /* after a failure: one stuck container must not hold up the others */
#define INSPECT_PAUSE_MS 5000 /* between two such attempts */
#define INSPECT_TURN_MS 500   /* after this time, inspections give way to a listing */
#define STARTING_MS 60000     /* twice Docker's default interval of health checks */
#define MISSING_MS 5000	      /* an engine notices the end of a process sooner than this */

/* Podman lists paused containers only on request. */
#define DOCKER_LISTING "/containers/json"
#define PODMAN_LISTING                                                                             \
	DOCKER_LISTING "?all=1&filters=%7B%22status%22:%5B%22running%22,%22paused%22%5D%7D"

struct known {
	char id[LISTING_ID_MAX];
	struct container_entry *entry; /* as the last listing has them */
	size_t count;
	bool is_listed, has_listed_health;

	struct listed_details details;
	char watch[MODEL_WATCH_MAX]; /* "": it has no process */
	bool needs_inspection;
	bool is_unknown;	       /* the inspection has failed, or is still to come */
	uint64_t signal_boot_ms[NSIG]; /* when each signal was last sent; 0 = never, or handled */
	uint64_t
		missing_ms; /* since when the engine names a process that does not exist; 0 = it does not */
	uint64_t health_due_ms;
	uint64_t retry_ms; /* when a failed inspection may be repeated; 0 = none has failed */

	/* About the process in `watch`. */
	uint64_t found_ms;
	uint64_t started_boot_ms, asked_boot_ms;
	bool is_stopping;
	uint8_t stop_count;
	bool is_overdue;			     /* INVENTORY_LISTEN_MS have passed */
	unsigned int listening[LABELS_SERVICES_MAX]; /* enum listening_family */
	uint64_t listen_due_ms;			     /* 0 = all of its ports are open */

	UT_hash_handle hh;
};

static bool is_running(const struct known *k)
{
	return k->watch[0] && (!kill(k->details.pid, 0) || errno != ESRCH);
}

/* ---- inspections */

/* Returns true for a new stop signal. A signal from before the process started was for the container's previous process. */
static bool take_stop_signal(struct known *k)
{
	uint64_t *sent_ms = k->signal_boot_ms;

	if (!is_running(k) || (sent_ms[k->details.stop_signal] <= k->started_boot_ms &&
			       sent_ms[SIGKILL] <= k->started_boot_ms))
		return false;
	sent_ms[k->details.stop_signal] = sent_ms[SIGKILL] = 0;
	k->is_stopping = true;
	k->stop_count++;
	return true;
}

static void set_process(struct known *k, const char *watch, uint64_t asked_boot_ms)
{
	if (!strcmp(k->watch, watch))
		return;
	snprintf(k->watch, sizeof(k->watch), "%.*s", MODEL_WATCH_MAX - 1, watch);
	k->found_ms = clock_ms(CLOCK_MONOTONIC);
	k->asked_boot_ms = asked_boot_ms;
	k->started_boot_ms =
		watch_process_start(k->details.pid) * 1000 / (uint64_t)sysconf(_SC_CLK_TCK);
	k->is_stopping = k->is_overdue = false;
	k->stop_count = 0;
	memset(k->listening, 0, sizeof(k->listening));
}

static int inspect(struct inventory *inv, struct known *k, struct engine *en)
{
	char path[LISTING_ID_MAX + 32], watch[WATCH_SPEC_MAX];
	uint64_t asked_boot_ms = clock_ms(CLOCK_BOOTTIME);
	json_t *json = NULL;
	int rc;

	snprintf(path, sizeof(path), "/containers/%s/json", k->id);
	k->needs_inspection = false; /* an event during the request may set it again */
	rc = engine_get(en, path, k->retry_ms ? INSPECT_AGAIN_MS : INSPECT_MS, &json, NULL);
	if (rc && rc != -ENOENT) {
		k->retry_ms = clock_ms(CLOCK_MONOTONIC) + INSPECT_PAUSE_MS;
		k->needs_inspection = true;
		return rc;
	}
	k->retry_ms = 0;
	k->details = listing_read_details(json);
	json_decref(json);
	snprintf(watch, sizeof(watch), "pid:%d", k->details.pid);
	if (!k->details.pid || watch_complete(watch, NULL))
		watch[0] = 0;
	if (watch[0] || !k->details.pid)
		k->missing_ms = 0;
	else if (!k->missing_ms)
		k->missing_ms = clock_ms(CLOCK_MONOTONIC);
	set_process(k, watch, asked_boot_ms);
	k->is_unknown = false;
	inv->needs_report |= take_stop_signal(k);
	return 0;
}

/* After a timeout, the other containers wait for the next listing. A container whose inspection has failed comes last, and only in a
 * listing that has inspected no other. */
static void inspect_all(struct inventory *inv, struct engine *en)
{
	uint64_t turn_end_ms = clock_ms(CLOCK_MONOTONIC) + INSPECT_TURN_MS;
	bool has_inspected = false;
	int rc = 0;

	for (struct known *k = inv->known; k; k = k->hh.next)
		k->is_unknown = k->needs_inspection || !is_running(k);
	inv->is_valid = true;
	for (struct known *k = inv->known; k && rc != -EIO; k = k->hh.next) {
		if (has_inspected && inv->needs_listing && clock_ms(CLOCK_MONOTONIC) > turn_end_ms)
			break;
		if (k->is_unknown && !k->retry_ms) {
			rc = inspect(inv, k, en);
			has_inspected |= k->watch[0] || rc;
		}
	}
	inv->is_incomplete = false;
	for (struct known *k = inv->known; k; k = k->hh.next) {
		if (k->is_unknown && !has_inspected && rc != -EIO &&
		    k->retry_ms <= clock_ms(CLOCK_MONOTONIC))
			rc = inspect(inv, k, en);
		inv->is_incomplete |= k->is_unknown;
		k->listen_due_ms = 1;
	}
}

/* ---- listings */

static int take_container(struct inventory *inv, const struct listed *l, bool is_podman)
{
	size_t bytes = l->labels.count * sizeof(l->labels.entry[0]);
	struct container_entry *entry;
	struct known *k;

	HASH_FIND_STR(inv->known, l->id, k);
	if (!k) {
		k = calloc(1, sizeof(*k));
		if (!k)
			return -ENOMEM;
		memcpy(k->id, l->id, sizeof(k->id));
		HASH_ADD_STR(inv->known, id, k);
	}
	entry = realloc(k->entry, bytes);
	if (!entry)
		return -ENOMEM;
	k->entry = memcpy(entry, l->labels.entry, bytes);
	k->count = l->labels.count;
	k->has_listed_health = l->has_health && !is_podman;
	k->is_listed = true;
	return 0;
}

/* Podman leaves a container out of its listing from the stop signal on. That container keeps its connections until it exits.
 * So does a container that may be one of the unreadable elements. */
static void forget_unlisted(struct inventory *inv, bool is_podman)
{
	struct known *k, *next;

	HASH_ITER(hh, inv->known, k, next)
	{
		if (k->is_listed)
			continue;
		if ((is_podman || inv->unreadable) && is_running(k)) {
			k->is_stopping |= !inv->unreadable;
			continue;
		}
		/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): the table has lost what was freed */
		HASH_DEL(inv->known, k);
		free(k->entry);
		free(k);
	}
}

static int take_listing(struct inventory *inv, json_t *listing, bool is_podman, struct err *e)
{
	struct listed l;
	size_t i, entries = 0;
	json_t *item;

	if (!json_is_array(listing))
		return err_set(e, -EBADMSG, "its listing is not a JSON array");
	for (struct known *k = inv->known; k; k = k->hh.next)
		k->is_listed = false;
	inv->unreadable = 0;
	json_array_foreach(listing, i, item)
	{
		int rc = listing_read_container(item, &inv->allowed, &l);

		inv->unreadable += rc == -EBADMSG;
		if (rc)
			continue;
		entries += l.labels.count;
		if (entries > CONTAINER_ENTRIES_MAX)
			return err_set(e, -E2BIG, "its labels ask for more than %d backends",
				       CONTAINER_ENTRIES_MAX);
		if (take_container(inv, &l, is_podman))
			return err_set(e, -ENOMEM, "out of memory");
	}
	if (inv->unreadable && inv->unreadable == json_array_size(listing))
		return err_set(e, -EBADMSG, "no element of its listing has a valid Id and State");
	forget_unlisted(inv, is_podman);
	return 0;
}

int inventory_list(struct inventory *inv, struct engine *en, struct err *e)
{
	bool is_podman = engine_is_podman(en);
	json_t *listing = NULL, *networks = NULL;
	int rc = engine_get(en, is_podman ? PODMAN_LISTING : DOCKER_LISTING, ENGINE_TIMEOUT_MS,
			    &listing, e);

	/* If the engine refuses this request, no network counts as internal. */
	if (!rc && engine_get(en, "/networks", ENGINE_TIMEOUT_MS, &networks, e) == -EIO)
		rc = -EIO;
	listing_drop_internal(listing, networks);
	listing_share_networks(listing);
	if (!rc)
		rc = take_listing(inv, listing, is_podman, e);
	json_decref(networks);
	json_decref(listing);
	if (!rc)
		inspect_all(inv, en);
	return rc;
}

void inventory_doubt(struct inventory *inv, bool only_health)
{
	for (struct known *k = inv->known; k; k = k->hh.next)
		k->needs_inspection |=
			!only_health || (k->details.has_health && !k->has_listed_health);
}

/* ---- events */

/* The wall clock can be set at any time, so it measures only the short time that the event was on its way. */
static uint64_t boot_ms_of(const struct listed_event *event)
{
	double age_ms = (double)clock_ms(CLOCK_REALTIME) - event->unix_s * 1000;
	uint64_t now_ms = clock_ms(CLOCK_BOOTTIME);

	if (event->unix_s <= 0 || age_ms <= 0)
		return now_ms;
	return age_ms < (double)now_ms ? now_ms - (uint64_t)age_ms : 0;
}

void inventory_event(struct inventory *inv, const struct listed_event *event)
{
	struct known *k = NULL;

	if (event)
		HASH_FIND_STR(inv->known, event->id, k);
	if (!k) {
		inv->needs_listing |= !event || event->action == LISTED_START ||
				      (event->action != LISTED_OTHER && !event->id[0]);
		return;
	}
	switch (event->action) {
	case LISTED_START:
		k->needs_inspection |= k->watch[0] && boot_ms_of(event) >= k->asked_boot_ms;
		inv->needs_listing = true;
		break;
	case LISTED_SIGNAL:
		k->signal_boot_ms[event->signal] = boot_ms_of(event);
		inv->needs_report |= take_stop_signal(k);
		break;
	case LISTED_HEALTH:
		if (k->has_listed_health)
			inv->needs_listing = true;
		else if (!k->health_due_ms)
			k->health_due_ms = clock_ms(CLOCK_MONOTONIC) + HEALTH_DELAY_MS;
		break;
	case LISTED_NETWORK: /* if it has ended, the event that says so follows */
		inv->needs_listing |= is_running(k);
		break;
	case LISTED_CHANGE:
		inv->needs_listing = true;
		break;
	case LISTED_OTHER:
		break;
	}
}

/* ---- polling */

static uint16_t first_port(const struct container_entry *en)
{
	return en->port ? en->port : en->port_map.pair[0].to;
}

/* Returns true if the report changes. */
static bool look_for_ports(struct known *k, uint64_t now_ms)
{
	uint64_t age_ms = now_ms > k->found_ms ? now_ms - k->found_ms : 0, pause_ms = age_ms / 4;
	bool is_changed = false, is_waiting = false;

	for (size_t i = 0; i < k->count && k->watch[0]; i++) {
		const struct container_entry *en = &k->entry[i];
		unsigned int found, missing = (ip_is_zero(&en->addr[0]) ? 0u : LISTENING_V4) |
					      (ip_is_zero(&en->addr[1]) ? 0u : LISTENING_V6);

		missing &= ~k->listening[i];
		if (!missing || !en->service[0] || (k->listening[i] && k->is_overdue))
			continue;
		found = listening_on(k->details.pid, first_port(en), missing);
		k->listening[i] |= found;
		is_changed |= found != 0;
		is_waiting |= found != missing;
	}
	if (is_waiting && !k->is_overdue && age_ms >= INVENTORY_LISTEN_MS)
		k->is_overdue = is_changed = true;
	if (pause_ms < LISTEN_POLL_MIN_MS)
		pause_ms = LISTEN_POLL_MIN_MS;
	if (pause_ms > LISTEN_POLL_MAX_MS)
		pause_ms = LISTEN_POLL_MAX_MS;
	k->listen_due_ms = is_waiting ? now_ms + pause_ms : 0;
	return is_changed;
}

uint64_t inventory_poll(struct inventory *inv, struct engine *en)
{
	uint64_t now_ms = clock_ms(CLOCK_MONOTONIC), next_ms = UINT64_MAX;

	for (struct known *k = inv->known; k; k = k->hh.next) {
		if (k->health_due_ms && k->health_due_ms <= now_ms) {
			uint8_t before = k->details.health;

			k->health_due_ms = 0;
			k->needs_inspection = true;
			if (k->retry_ms || inv->needs_listing || inspect(inv, k, en) ||
			    k->details.health != before)
				inv->needs_listing = true;
		}
		if (k->listen_due_ms && k->listen_due_ms <= now_ms)
			inv->needs_report |= look_for_ports(k, now_ms);
		if (k->health_due_ms && k->health_due_ms < next_ms)
			next_ms = k->health_due_ms;
		if (k->listen_due_ms && k->listen_due_ms < next_ms)
			next_ms = k->listen_due_ms;
	}
	return next_ms;
}

/* ---- the report */

/* A runtime that puts containers into VMs hides their sockets, so in the end a check replaces the look for the port. */
static void set_readiness(const struct known *k, size_t i, struct container_entry *en)
{
	bool is_starting = en->container.health == MODEL_CONTAINER_STARTING;
	char port[16] = "any port";

	/* An application that listens in one family only gets no backend in the other. */
	for (size_t family = 0; family < 2 && k->listening[i]; family++)
		if (!(k->listening[i] & (family ? LISTENING_V6 : LISTENING_V4)))
			en->addr[family] = (struct ip_addr){0};
	if (is_starting && clock_ms(CLOCK_MONOTONIC) > k->found_ms + STARTING_MS)
		snprintf(en->problem, sizeof(en->problem),
			 "the engine's health check has had no result for over %d s",
			 STARTING_MS / 1000);
	en->is_waiting = en->container.is_stopping || is_starting;
	if (k->listening[i] || en->is_waiting ||
	    (k->is_overdue && en->settings.check.kind != MODEL_CHECK_NONE))
		return;
	en->is_waiting = true;
	if (first_port(en))
		snprintf(port, sizeof(port), "port %u", first_port(en));
	if (k->is_overdue)
		snprintf(en->problem, sizeof(en->problem),
			 "it does not listen on %s for service %s, or only on a loopback address",
			 port, en->service);
}

/* Returns false if the entry is left out of the report. */
static bool complete_entry(const struct known *k, size_t i, struct container_entry *en)
{
	*en = k->entry[i];
	memcpy(en->watch, k->watch, sizeof(en->watch));
	en->container.is_stopping |= k->is_stopping;
	en->stop_count = k->stop_count;
	if (!k->has_listed_health && en->container.health != MODEL_CONTAINER_PAUSED)
		en->container.health = k->details.health;
	if (k->is_unknown || !k->watch[0])
		en->service[0] = 0;
	if (k->is_unknown) {
		en->is_kept = true;
		en->container.health = MODEL_CONTAINER_STARTING;
		if (k->retry_ms)
			snprintf(en->problem, sizeof(en->problem),
				 "the engine fails to inspect it");
		return i == 0;
	}
	if (!k->watch[0]) {
		snprintf(en->problem, sizeof(en->problem),
			 "the engine names process %d, which does not exist on this machine",
			 k->details.pid);
		return i == 0 && k->missing_ms &&
		       clock_ms(CLOCK_MONOTONIC) > k->missing_ms + MISSING_MS;
	}
	if (en->service[0]) {
		set_readiness(k, i, en);
	} else if (en->container.is_stopping) { /* it may have lost its network already */
		en->is_kept = true;
		en->problem[0] = 0;
	}
	return true;
}

int inventory_report(const struct inventory *inv, struct container_report *report)
{
	size_t count = 0;

	for (const struct known *k = inv->known; k; k = k->hh.next)
		count += k->count;
	report->count = 0;
	report->entry = calloc(count + 1, sizeof(*report->entry));
	if (!report->entry)
		return -ENOMEM;
	for (const struct known *k = inv->known; k; k = k->hh.next)
		for (size_t i = 0; i < k->count; i++)
			report->count += complete_entry(k, i, &report->entry[report->count]);
	if (inv->unreadable && report->count < CONTAINER_ENTRIES_MAX) {
		struct container_entry *en = &report->entry[report->count++];

		*en = (struct container_entry){
			.container.name = "(unknown)",
			.problem = "the engine lists it without a valid Id or State"};
		model_check_default(MODEL_CHECK_NONE, &en->settings.check);
	}
	return 0;
}
