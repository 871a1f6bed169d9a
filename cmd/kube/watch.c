/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/kube/watch.h"

#include <curl/curl.h>
#include <errno.h>
#include <sodium.h>
#include <string.h>
#include <sys/param.h>

#include "edge/base/clock.h"

#define PAGE_MAX 250
#define PAGES_MAX 100000 /* a server that never ends its list is faulty */
#define WATCH_S 60	 /* the server then ends the watch, which shows that it still answers */
#define PAUSE_MIN_MS 250
#define WATCH_PAUSE_MAX_MS 1000
#define LIST_PAUSE_MAX_MS 8000 /* every node lists, and a list is costly */
#define PATH_BYTES 3072

static const struct {
	const char *path, *list;
} kinds[KUBE_KINDS] = {
	{"/api/v1/services", "ServiceList"},
	{"/apis/discovery.k8s.io/v1/endpointslices", "EndpointSliceList"},
};

/* Appends "&NAME=VALUE", unless the value is empty. False: there is no room. */
static bool add_parameter(char path[PATH_BYTES], const char *name, const char *value)
{
	char *escaped = value[0] ? curl_easy_escape(NULL, value, 0) : NULL;
	size_t len = strlen(path);
	bool fits =
		!value[0] || (escaped && (size_t)snprintf(path + len, PATH_BYTES - len, "&%s=%s",
							  name, escaped) < PATH_BYTES - len);

	curl_free(escaped);
	return fits;
}

static int take_version(struct kube_watch *w, const json_t *object, struct err *e)
{
	const char *version = kube_text(object, "metadata", "resourceVersion", NULL);

	if (!version[0] || strlen(version) >= sizeof(w->version))
		return err_set(e, -EBADMSG, "its reply has no valid resourceVersion");
	memcpy(w->version, version, strlen(version) + 1);
	return 0;
}

/* ---- lists */

static int put_page(struct kube_watch *w, const json_t *page, struct err *e)
{
	const json_t *items = json_object_get(page, "items"), *item;
	size_t i;

	if (strcmp(kube_text(page, "kind", NULL), kinds[w->kind].list) != 0 ||
	    (!json_is_array(items) && !json_is_null(items)))
		return err_set(e, -EBADMSG, "its reply is no %s", kinds[w->kind].list);
	json_array_foreach(items, i, item)
	{
		if (kube_cluster_put(w->cluster, w->kind, item, false, e))
			return e->code;
	}
	return 0;
}

/* A page that is too large is asked for again, with half as many objects. `next` is the token of the page. */
static int get_page(struct kube_watch *w, struct client *c, const char *next, json_t **ret_page,
		    struct err *e)
{
	char path[PATH_BYTES];
	int rc;

	for (;; w->page /= 2) {
		snprintf(path, sizeof(path), "%s?limit=%u", kinds[w->kind].path, w->page);
		if (!add_parameter(path, "continue", next))
			return err_set(e, -EBADMSG, "its token for the next page is too long");
		rc = client_request(
			c, &(struct client_request){.path = path, .timeout_ms = KUBE_TIMEOUT_MS},
			ret_page, e);
		if (rc != -EMSGSIZE || w->page == 1)
			return rc;
	}
}

static int list(struct kube_watch *w, struct client *c, struct err *e)
{
	char next[PATH_BYTES] = "";
	int rc = 0;

	w->page = PAGE_MAX;
	kube_cluster_begin_list(w->cluster, w->kind);
	for (size_t count = 0; !rc && (!count || next[0]); count++) {
		json_t *page = NULL;

		rc = count < PAGES_MAX ? get_page(w, c, next, &page, e)
				       : err_set(e, -EBADMSG, "its list does not end");
		if (!rc)
			rc = put_page(w, page, e);
		snprintf(next, sizeof(next), "%s", kube_text(page, "metadata", "continue", NULL));
		if (!rc && !next[0])
			rc = take_version(w, page, e);
		json_decref(page);
	}
	if (!rc)
		kube_cluster_end_list(w->cluster, w->kind);
	return rc;
}

/* ---- watches */

static int apply_event(struct kube_watch *w, const json_t *event, struct err *e)
{
	const json_t *object = json_object_get(event, "object");
	const char *type = kube_text(event, "type", NULL);
	bool is_deleted = !strcmp(type, "DELETED");

	if (!event)
		return err_set(e, -EBADMSG, "an event is not JSON, or is too large");
	/* The server reports an expired version with status 200. */
	if (!strcmp(type, "ERROR"))
		return err_set(e,
			       json_number_value(json_object_get(object, "code")) == 410 ? -ESTALE
											 : -EPROTO,
			       "it ends the watch: %.140s", kube_text(object, "message", NULL));
	if (is_deleted || !strcmp(type, "ADDED") || !strcmp(type, "MODIFIED"))
		return kube_cluster_put(w->cluster, w->kind, object, is_deleted, e)
			       ?: take_version(w, object, e);
	if (!strcmp(type, "BOOKMARK"))
		return take_version(w, object, e);
	return err_set(e, -EBADMSG,
		       "event type: got '%.20s', expected ADDED, MODIFIED, DELETED or BOOKMARK",
		       type);
}

/* After a fault, the remaining events are ignored, and a list follows. */
void kube_watch_event(struct kube_watch *w, const json_t *event)
{
	if (!w->version[0] || !apply_event(w, event, &w->error))
		return;
	w->version[0] = 0;
	w->is_current = false;
}

static int open_watch(struct kube_watch *w, struct client *c, struct err *e)
{
	char path[PATH_BYTES];

	snprintf(path, sizeof(path), "%s?watch=true&allowWatchBookmarks=true&timeoutSeconds=%d",
		 kinds[w->kind].path, WATCH_S);
	if (!add_parameter(path, "resourceVersion", w->version))
		return err_set(e, -ENOMEM, "out of memory");
	w->opened_ms = clock_ms(CLOCK_MONOTONIC);
	return client_stream_open(c, w->kind, path, 1000 * WATCH_S + KUBE_TIMEOUT_MS, e);
}

static void pause_after_fault(struct kube_watch *w)
{
	w->is_current = false;
	w->pause_ms = MIN(MAX(2 * w->pause_ms, PAUSE_MIN_MS),
			  w->version[0] ? WATCH_PAUSE_MAX_MS : LIST_PAUSE_MAX_MS);
	w->retry_ms = clock_ms(CLOCK_MONOTONIC) + w->pause_ms / 2 +
		      randombytes_uniform((uint32_t)w->pause_ms / 2);
}

static void look_at_watch(struct kube_watch *w, struct client *c)
{
	bool has_lasted = clock_ms(CLOCK_MONOTONIC) >= w->opened_ms + WATCH_PAUSE_MAX_MS;
	int rc = w->version[0] ? client_stream_state(c, w->kind, &w->error) : -ESTALE;

	if (!rc) {
		w->is_current = true;
		w->error.code = 0;
		w->pause_ms = has_lasted ? 0 : w->pause_ms;
	}
	if (!rc || rc == -EINPROGRESS)
		return;
	client_stream_close(c, w->kind);
	w->is_watching = false;
	if (rc == -ESTALE)
		w->version[0] = 0;
	if (rc != -ECONNRESET || !has_lasted)
		pause_after_fault(w);
}

void kube_watch_step(struct kube_watch *w, struct client *c)
{
	if (w->is_watching)
		look_at_watch(w, c);
	if (w->is_watching || clock_ms(CLOCK_MONOTONIC) < w->retry_ms)
		return;
	if ((!w->version[0] && list(w, c, &w->error)) || open_watch(w, c, &w->error))
		pause_after_fault(w);
	else
		w->is_watching = true;
}
