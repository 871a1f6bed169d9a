/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/kube/publish.h"

#include <errno.h>
#include <sodium.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

#include "cmd/kube/watch.h"
#include "cmd/rpc/json.h"
#include "edge/base/clock.h"
#include "gossip/base/hash.h"

#define DELAY_MS 500	    /* on a node with pods of the Service */
#define IDLE_DELAY_MS 5000  /* on the other nodes, which are many */
#define DOUBT_MS 20000	    /* a node that has just joined may not know the edge service yet */
#define PAUSE_MIN_MS 2000   /* before the same status is written again */
#define PAUSE_MAX_MS 600000 /* so nodes that disagree write rarely */
#define EVENT_S 2700	    /* the API server deletes an event after an hour */
#define FRESH_S 600	    /* a younger event lasts until the repetition after the next one */

static json_t *time_now(void)
{
	time_t now = time(NULL);
	char text[32] = "";
	struct tm tm;

	if (gmtime_r(&now, &tm))
		strftime(text, sizeof(text), "%FT%TZ", &tm);
	return json_string(text);
}

static int send_json(struct client *c, struct client_request q, json_t *body, struct err *e)
{
	int rc;

	q.body = body;
	q.timeout_ms = KUBE_TIMEOUT_MS;
	rc = body ? client_request(c, &q, NULL, e) : err_set(e, -ENOMEM, "out of memory");
	json_decref(body);
	return rc;
}

static json_t *status_patch(const struct kube_status *status)
{
	json_t *ingress = json_array();
	char ip[IP_TEXT_MAX];

	/* Without ipMode, kube-proxy would capture the pods' own packets to the VIP. */
	for (size_t i = 0; i < status->ingress_count; i++)
		json_array_append_new(ingress, json_pack("{s:s, s:s}", "ip",
							 ip_text(&status->ingress[i], ip), "ipMode",
							 "Proxy"));
	return json_pack("{s:{s:o}, s:[{s:s, s:s, s:s, s:o, s:o}]}", "loadBalancer", "ingress",
			 ingress, "conditions", "type", KUBE_CONDITION, "status",
			 status->is_served ? "True" : "False", "reason", status->reason, "message",
			 ctl_text_json(status->message), "lastTransitionTime", time_now());
}

/* With the version, the server refuses a status that was computed for another state of the Service.
 * The addresses of a Service that has left may be another load balancer's, so only the condition is deleted. */
static int write_status(struct client *c, const struct kube_service *s,
			const struct kube_status *status, struct err *e)
{
	json_t *patch = s->has_left ? json_pack("{s:[{s:s, s:s}]}", "conditions", "type",
						KUBE_CONDITION, "$patch", "delete")
				    : status_patch(status);
	int len = (int)strcspn(s->key, "/");
	char path[2 * KUBE_KEY_MAX];

	snprintf(path, sizeof(path), "/api/v1/namespaces/%.*s/services/%s/status", len, s->key,
		 s->key + len + 1);
	return send_json(c,
			 (struct client_request){path, "PATCH",
						 .type = "application/strategic-merge-patch+json"},
			 json_pack("{s:{s:o}, s:o}", "metadata", "resourceVersion",
				   ctl_text_json(s->version), "status", patch),
			 e);
}

/* The name makes the server refuse the same event from a second node. `occasion` tells it from an earlier one with the same text. */
static int write_event(struct client *c, const struct kube_service *s,
		       const struct kube_status *what, const char *occasion, struct err *e)
{
	int len = (int)strcspn(s->key, "/"), rc;
	char path[2 * KUBE_KEY_MAX], name[KUBE_KEY_MAX + 24];
	uint64_t hash = hash_add(hash_add(HASH_INIT, s->uid, strlen(s->uid)), what->message,
				 strlen(what->message));

	snprintf(path, sizeof(path), "/api/v1/namespaces/%.*s/events", len, s->key);
	snprintf(name, sizeof(name), "%s.%016llx", s->key + len + 1,
		 (unsigned long long)hash_add(hash, occasion, strlen(occasion)));
	rc = send_json(c, (struct client_request){path, "POST", .type = "application/json"},
		       json_pack("{s:{s:s}, s:{s:s, s:s, s:s#, s:s, s:o}, s:s, s:s, s:o, s:{s:s}, "
				 "s:o, s:o, s:i}",
				 "metadata", "name", name, "involvedObject", "apiVersion", "v1",
				 "kind", "Service", "namespace", s->key, len, "name",
				 s->key + len + 1, "uid", ctl_text_json(s->uid), "type",
				 strcmp(what->reason, "Served") ? "Warning" : "Normal", "reason",
				 what->reason, "message", ctl_text_json(what->message), "source",
				 "component", "edgekube", "firstTimestamp", time_now(),
				 "lastTimestamp", time_now(), "count", 1),
		       e);
	return rc == -EEXIST ? 0 : rc;
}

/* ---- what is due */

static uint64_t delay_ms(const struct kube_known *k)
{
	bool has_pods = k->pods[0].all || k->pods[1].all;
	bool is_doubtful =
		k->service.status.is_served && !strcmp(k->wanted.status.reason, "NoEdgeService");

	return k->pause_ms + (is_doubtful ? DOUBT_MS : 0) +
	       randombytes_uniform(has_pods ? DELAY_MS : IDLE_DELAY_MS);
}

static bool is_status_due(struct kube_known *k, uint64_t now_ms)
{
	if (k->is_written || kube_status_equal(&k->service.status, &k->wanted.status))
		k->write_ms = 0;
	else if (!k->write_ms)
		k->write_ms = now_ms + delay_ms(k);
	if (!k->write_ms || now_ms < k->write_ms)
		return false;
	k->pause_ms = MIN(MAX(2 * k->pause_ms, PAUSE_MIN_MS), PAUSE_MAX_MS);
	k->write_ms = 0;
	k->is_written = true;
	return true;
}

static bool is_warning_due(struct kube_known *k, uint64_t now_ms)
{
	bool is_due = k->event_ms && now_ms >= k->event_ms;
	time_t fresh_s =
		k->write_ms || k->is_written ? FRESH_S : 0; /* a status comes with an event */

	if (!k->event_ms || is_due)
		k->event_ms =
			now_ms +
			1000 * (uint64_t)(fresh_s + EVENT_S - (time(NULL) + fresh_s) % EVENT_S) +
			randombytes_uniform(60000);
	return is_due && strcmp(k->wanted.status.reason, "Served") != 0;
}

/* Returns what edged has newly refused of a Service that edgekube accepts, or NULL. */
static const char *new_problem(struct kube_known *k, const json_t *problems)
{
	const char *text = k->wanted.status.is_served && !k->wanted.is_problem
				   ? kube_text(problems, k->service.entry->container.name, NULL)
				   : "";
	uint32_t hash = text[0] ? hash32(text, strlen(text)) : 0, told = k->told_hash;

	k->told_hash = hash;
	return hash && hash != told ? strstr(text, ": ") : NULL;
}

/* Events change the cluster during a request, so the writes use copies. */
static int publish_status(struct kube_cluster *cluster, struct client *c, struct kube_known *k,
			  struct err *e)
{
	const struct kube_service s = k->service;
	const struct kube_status what = k->wanted.status;
	int rc = write_status(c, &s, &what, e);

	if (!rc)
		return s.has_left ? 0 : write_event(c, &s, &what, s.version, e);
	k = kube_cluster_find(cluster, s.key);
	if (k)
		k->is_written = false;
	return rc;
}

static int publish_warning(const struct kube_cluster *cluster, struct client *c,
			   const struct kube_known *k, const char *problem, struct err *e)
{
	const struct kube_service s = k->service;
	struct kube_status what = k->wanted.status;
	char occasion[24];

	snprintf(occasion, sizeof(occasion), "%lld", (long long)(time(NULL) / EVENT_S));
	if (problem) {
		snprintf(what.reason, sizeof(what.reason), "RefusedOnNode");
		snprintf(what.message, sizeof(what.message), "node %.63s%.130s",
			 cluster->conf->node, problem);
	}
	return s.has_left ? 0 : write_event(c, &s, &what, occasion, e);
}

int kube_publish(struct kube_cluster *cluster, struct client *c, const json_t *problems,
		 struct err *e)
{
	uint64_t now_ms = clock_ms(CLOCK_MONOTONIC);

	if (!cluster->unvisited && now_ms >= cluster->round_ms) {
		cluster->unvisited = cluster->services;
		cluster->round_ms = UINT64_MAX;
	}
	while (cluster->unvisited) {
		struct kube_known *k = cluster->unvisited;
		bool has_status = is_status_due(k, now_ms);
		const char *problem = has_status ? NULL : new_problem(k, problems);
		int rc;

		cluster->unvisited = k->hh.next;
		if (!has_status && !problem && !is_warning_due(k, now_ms)) {
			cluster->round_ms = MIN(cluster->round_ms, k->event_ms);
			if (k->write_ms)
				cluster->round_ms = MIN(cluster->round_ms, k->write_ms);
			continue;
		}
		cluster->round_ms = 0;
		rc = has_status ? publish_status(cluster, c, k, e)
				: publish_warning(cluster, c, k, problem, e);
		/* Another node was faster, or the Service is gone. */
		return !rc || rc == -EEXIST || rc == -ENOENT ? 1 : rc;
	}
	return 0;
}
