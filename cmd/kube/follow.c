/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/kube/follow.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cmd/discovery/report.h"
#include "cmd/kube/publish.h"
#include "cmd/kube/watch.h"
#include "cmd/rpc/containers.h"
#include "edge/base/clock.h"
#include "edge/base/log.h"
#include "edge/os/udp_connect.h"

#define STEP_MS 250
#define MESH_MS 3000 /* between two lists of the mesh's services */
#define MESH_MIN_MS 250
#define STALE_MS 3000 /* a list or a new watch may take so long before it counts as a failure */
#define REST_FACTOR 3 /* the pause after a changed report, in multiples of its duration */
#define REST_MAX_MS 250
#define WRITE_MS 20 /* between two writes to the API server */
#define PROXY_ASK_MS 20
#define PROXY_PATIENCE_MS 3000 /* then kube-proxy is asked only once a second */
#define PROXY_ROUND_MS 100     /* one round asks for no longer, so that reports go on */

struct follower {
	const struct conf *conf;
	const char *ready_file;
	struct kube_cluster cluster;
	struct kube_watch watch[KUBE_KINDS];
	struct client *api, *proxy;
	struct ip_addr address[KUBE_FAMILIES];
	json_t *problems;     /* of edged's last answer */
	msgpack_sbuffer list; /* the last complete report, which is repeated until it changes */
	uint64_t
		confirm_ms; /* when kube-proxy is asked again; UINT64_MAX = it serves all ready pods */
	uint64_t current_ms, mesh_ms, reported_ms, rest_until_ms, write_ms;
	char api_error[CONTAINER_TEXT_MAX], edged_error[CONTAINER_TEXT_MAX],
		write_error[CONTAINER_TEXT_MAX]; /* the last ones logged */
};

static uint64_t now_ms(void)
{
	return clock_ms(CLOCK_MONOTONIC);
}

static bool is_current(const struct follower *f)
{
	return f->watch[KUBE_SERVICES].is_current && f->watch[KUBE_SLICES].is_current;
}

static json_t *note_edged(struct follower *f, json_t *result, const struct err *e)
{
	if (discovery_is_news(f->edged_error, result ? "" : e->text) && !result)
		kube_log("warn", "report_failed", "why=\"%s\"", e->text);
	return result;
}

/* ---- this node */

static void find_addresses(struct follower *f)
{
	const struct conf_kubernetes *c = &f->conf->kube;
	const struct ip_addr before[KUBE_FAMILIES] = {f->address[0], f->address[1]};

	for (size_t i = 0; i < c->address_count; i++)
		f->address[!ip_is_v4(&c->address[i])] = c->address[i];
	for (size_t family = 0; !c->address_count && family < KUBE_FAMILIES; family++)
		(void)udp_source_towards(&ip_anywhere[family],
					 &f->address[family]); /* or the last one stays */
	f->cluster.has_changed |= memcmp(before, f->address, sizeof(before)) != 0;
}

static void read_mesh(struct follower *f)
{
	static const struct ctl_args none;
	struct err e = {0};
	json_t *list;

	if (now_ms() <
	    f->mesh_ms + (f->cluster.needs_mesh || !f->cluster.mesh ? MESH_MIN_MS : MESH_MS))
		return;
	find_addresses(f);
	list = note_edged(f, discovery_call(f->conf->control, "service.list", &none, &e), &e);
	if (list)
		kube_cluster_set_mesh(&f->cluster, list);
	json_decref(list);
	f->mesh_ms = now_ms();
}

/* kube-proxy writes its rules up to a second after the pods are ready, and drops packets until then. */
static bool is_served_by_proxy(struct follower *f, const struct kube_service *s, size_t family)
{
	char path[IP_TEXT_MAX], key[KUBE_KEY_MAX];
	const struct client_request q = {
		.path = ip_port_text(&f->address[family], s->health_port, path),
		.timeout_ms = PROXY_ROUND_MS * 5};
	json_t *reply = NULL;
	struct err e;
	bool is_served =
		!s->health_port || (!client_request(f->proxy, &q, &reply, &e) &&
				    kube_key(kube_text(reply, "service", "namespace", NULL),
					     kube_text(reply, "service", "name", NULL), key) &&
				    !strcmp(key, s->key));

	json_decref(reply);
	return is_served;
}

static void confirm(struct follower *f, struct kube_known *k, size_t family, uint64_t end_ms)
{
	struct kube_pods *p = &k->pods[family];
	uint64_t now = now_ms(), pause_ms;

	if (!p->ready_ms)
		p->ready_ms = now;
	pause_ms = now < p->ready_ms + PROXY_PATIENCE_MS ? PROXY_ASK_MS : 1000;
	if (now < end_ms && now >= p->asked_ms + pause_ms) {
		bool was_late = kube_proxy_is_late(p);

		p->is_confirmed = is_served_by_proxy(f, &k->service, family);
		p->asked_ms = now_ms();
		f->cluster.has_changed |= p->is_confirmed || kube_proxy_is_late(p) != was_late;
	}
	if (!p->is_confirmed)
		f->confirm_ms = MIN(f->confirm_ms, p->asked_ms + pause_ms);
}

static void confirm_all(struct follower *f)
{
	uint64_t end_ms = now_ms() + PROXY_ROUND_MS;

	f->confirm_ms = UINT64_MAX;
	for (struct kube_known *k = f->cluster.services; k; k = k->hh.next)
		for (size_t family = 0; k->wanted.status.is_served && family < KUBE_FAMILIES;
		     family++)
			if (k->pods[family].ready && !k->pods[family].is_confirmed &&
			    !ip_is_zero(&f->address[family]))
				confirm(f, k, family, end_ms);
}

/* ---- reports */

/* A failure shows as a pod that is not ready. */
static void touch(const char *path)
{
	int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);

	if (fd < 0)
		return;
	(void)futimens(fd, NULL);
	close(fd);
}

static json_t *send_report(struct follower *f, const char *error, struct err *e)
{
	struct container_report r = {.is_kubernetes = true,
				     .socket = "kubernetes",
				     .outcome = error ? CONTAINER_FAILED : CONTAINER_LISTED};
	int rc = 0;

	if (error) {
		snprintf(r.error, sizeof(r.error), "%s", error);
		return discovery_report(f->conf->control, &r, e);
	}
	if (f->cluster.has_changed || !f->list.size) {
		msgpack_sbuffer_clear(&f->list);
		rc = kube_cluster_report(&f->cluster, f->address, &r);
		if (!rc)
			ctl_containers_pack(&r, &f->list);
		free(r.entry);
	}
	return rc ? NULL : discovery_report_packed(f->conf->control, &f->list, e);
}

static void report(struct follower *f, const char *error)
{
	struct err e = {.text = "out of memory"};
	uint64_t began_ms = now_ms();
	json_t *result = send_report(f, error, &e);
	json_t *problems = json_object_get(result, "problems");

	f->reported_ms = now_ms();
	if (!result)
		f->rest_until_ms = f->reported_ms + REST_MAX_MS;
	else if (f->cluster.has_changed)
		f->rest_until_ms = f->reported_ms +
				   MIN(REST_FACTOR * (f->reported_ms - began_ms), REST_MAX_MS);
	if (!note_edged(f, result, &e) || error) {
		json_decref(result);
		return;
	}
	f->cluster.has_changed = false;
	kube_cluster_vacate(&f->cluster, json_object_get(result, "lingering"));
	if (!json_equal(problems, f->problems))
		f->cluster.round_ms = 0;
	json_decref(f->problems);
	f->problems = json_incref(problems);
	json_decref(result);
	if (f->ready_file)
		touch(f->ready_file);
}

static void report_failure(struct follower *f)
{
	const char *why = "its objects are still being listed";

	if (now_ms() < f->current_ms + STALE_MS)
		return;
	for (size_t i = KUBE_KINDS; i-- > 0;)
		if (!f->watch[i].is_current && f->watch[i].error.code)
			why = f->watch[i].error.text;
	if (discovery_is_news(f->api_error, why))
		kube_log("warn", "api_failed", "api=%s why=\"%s\"", f->conf->kube.api, why);
	if (now_ms() >= f->reported_ms + NODE_PORTS_REPORT_MS)
		report(f, why);
}

/* This also runs while a request to the API server waits, so that a slow request delays no backend. */
static void follow_locally(void *follower)
{
	struct follower *f = follower;

	if (!is_current(f)) {
		report_failure(f);
		return;
	}
	if (discovery_is_news(f->api_error, ""))
		kube_log("info", "api_connected", "api=%s node=%s", f->conf->kube.api,
			 f->conf->kube.node);
	f->current_ms = now_ms();
	if (f->current_ms < f->rest_until_ms)
		return;
	read_mesh(f);
	if (!f->cluster.mesh)
		return;
	kube_cluster_count(&f->cluster);
	if (f->cluster.has_changed || now_ms() >= f->confirm_ms)
		confirm_all(f);
	if (f->cluster.has_changed || now_ms() >= f->reported_ms + NODE_PORTS_REPORT_MS)
		report(f, NULL);
}

/* ---- the API server */

static void on_event(size_t stream, json_t *event, void *follower)
{
	kube_watch_event(&((struct follower *)follower)->watch[stream], event);
}

/* A node whose edged does not answer may have an outdated list of the mesh's services. True: more may be due. */
static bool publish(struct follower *f)
{
	struct err e = {0};
	int rc;

	if (!is_current(f) || !f->cluster.mesh || f->cluster.needs_mesh || f->edged_error[0])
		return false;
	if (now_ms() < f->write_ms)
		return f->write_ms - now_ms() <= WRITE_MS;
	rc = kube_publish(&f->cluster, f->api, f->problems, &e);
	if (rc && discovery_is_news(f->write_error, rc < 0 ? e.text : "") && rc < 0)
		kube_log("warn", "status_not_written", "why=\"%s\"", e.text);
	f->write_ms = now_ms() + (rc > 0 ? WRITE_MS : STEP_MS);
	return rc > 0;
}

static int open_clients(struct follower *f, struct err *e)
{
	const struct conf_kubernetes *c = &f->conf->kube;

	f->api = client_open(&(struct client_config){.program = "edgekube",
						     .base = c->api,
						     .ca_file = c->ca_file,
						     .token_file = c->token_file,
						     .reply_max = KUBE_REPLY_MAX,
						     .line_max = KUBE_REPLY_MAX,
						     .parsed_max = KUBE_PARSED_MAX,
						     .on_event = on_event,
						     .on_wait = follow_locally,
						     .arg = f},
			     e);
	f->proxy = client_open(&(struct client_config){.program = "edgekube",
						       .base = "http://",
						       .reply_max = 4096,
						       .parsed_max = 65536},
			       e);
	return f->api && f->proxy ? 0 : -ENOMEM;
}

int kube_follow(const struct conf *conf, const char *ready_file, struct err *e)
{
	static struct follower f;

	f = (struct follower){.conf = conf,
			      .ready_file = ready_file,
			      .cluster.conf = &conf->kube,
			      .current_ms = now_ms(),
			      .api_error = "it has not answered yet"};
	for (enum kube_kind kind = 0; kind < KUBE_KINDS; kind++)
		f.watch[kind] = (struct kube_watch){.kind = kind, .cluster = &f.cluster};
	if (open_clients(&f, e))
		return e->code;
	for (;;) {
		bool is_busy;

		for (enum kube_kind kind = 0; kind < KUBE_KINDS; kind++)
			kube_watch_step(&f.watch[kind], f.api);
		follow_locally(&f);
		is_busy = publish(&f);
		is_busy |= is_current(&f) && f.cluster.mesh &&
			   (f.confirm_ms <= now_ms() + PROXY_ASK_MS || f.cluster.has_changed ||
			    f.cluster.needs_count);
		client_wait(f.api, is_busy ? PROXY_ASK_MS : STEP_MS);
	}
}
