/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/labels/engine.h"

#include <curl/curl.h>
#include <errno.h>
#include <msgpack.h>
#include <stdlib.h>
#include <string.h>

#include "edge/base/version.h"

#define API_MINOR_MIN 24 /* of version 1: the oldest that has every field that listing.c reads */
#define SUBSCRIBE_STEPS                                                                            \
	20 /* of SUBSCRIBE_STEP_MS; an engine may hold back the headers of its event stream */
#define SUBSCRIBE_STEP_MS 50
#define URL_MAX 256

struct engine {
	CURL *request, *events;
	CURLM *multi;
	char version[16];
	bool is_podman;
	msgpack_sbuffer reply, line;
	bool is_line_lost; /* the current line is too long */
	bool has_news;	   /* bytes of the stream have arrived since engine_wait() returned */
	bool has_ended;	   /* the stream */
	CURLcode result;   /* of the request; CURLE_AGAIN while it runs */
	struct engine_listener listener;
};

static bool append(msgpack_sbuffer *b, const char *data, size_t len, size_t max)
{
	return len <= max - b->size && !msgpack_sbuffer_write(b, data, len);
}

static size_t on_reply(char *data, size_t size, size_t count, void *arg)
{
	return append(arg, data, size * count, ENGINE_REPLY_MAX) ? size * count : 0;
}

static void end_line(struct engine *en)
{
	json_t *json = en->is_line_lost ? NULL : listing_parse(en->line.data, en->line.size, NULL);
	struct listed_event event = listing_read_event(json);

	en->listener.on_event(json ? &event : NULL, en->listener.arg);
	json_decref(json);
	en->line.size = 0;
	en->is_line_lost = false;
}

static size_t on_events(char *data, size_t size, size_t count, void *arg)
{
	const char *end = data + size * count;
	struct engine *en = arg;

	en->has_news = true;
	for (const char *at = data; at < end;) {
		const char *newline = memchr(at, '\n', (size_t)(end - at));
		size_t len = (size_t)((newline ? newline + 1 : end) - at);

		en->is_line_lost |= !append(&en->line, at, len, ENGINE_EVENT_MAX);
		if (newline)
			end_line(en);
		at += len;
	}
	return size * count;
}

static CURL *new_handle(const char *socket, curl_write_callback write_cb, void *arg)
{
	char agent[sizeof("edgelabels/") + EDGE_VERSION_BYTES];
	CURL *curl = curl_easy_init();

	/* Without the socket option, libcurl would connect to localhost. */
	if (!curl || curl_easy_setopt(curl, CURLOPT_UNIX_SOCKET_PATH, socket) ||
	    curl_easy_setopt(curl, CURLOPT_PROXY, "")) {
		curl_easy_cleanup(curl);
		return NULL;
	}
	curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
	snprintf(agent, sizeof(agent), "edgelabels/%s", edge_version);
	curl_easy_setopt(curl, CURLOPT_USERAGENT, agent); /* libcurl copies the string */
	curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, write_cb);
	curl_easy_setopt(curl, CURLOPT_WRITEDATA, arg);
	return curl;
}

static CURLcode set_path(const struct engine *en, CURL *curl, const char *path)
{
	char url[URL_MAX];

	snprintf(url, sizeof(url), "http://localhost%s%s%s", en->version[0] ? "/v" : "",
		 en->version, path);
	return curl_easy_setopt(curl, CURLOPT_URL, url);
}

static int refuse_status(struct engine *en, long status, struct err *e)
{
	json_t *json = en->reply.size ? listing_parse(en->reply.data, en->reply.size, NULL) : NULL;
	const char *message = json_string_value(json_object_get(json, "message"));
	int rc = err_set(e, status == 404 ? -ENOENT : -EPROTO, "it answers with status %ld%s%.140s",
			 status, message ? ": " : "", message ? message : "");

	json_decref(json);
	return rc;
}

/* Waits up to timeout_ms, and then advances the event stream and the request. Returns false if libcurl fails. */
static bool advance(struct engine *en, int timeout_ms)
{
	int count;

	if (curl_multi_poll(en->multi, NULL, 0, timeout_ms, NULL) ||
	    curl_multi_perform(en->multi, &count))
		return false;
	for (const CURLMsg *done; (done = curl_multi_info_read(en->multi, &count));) {
		if (done->easy_handle == en->events)
			en->has_ended = true;
		else
			en->result = done->data.result;
	}
	return true;
}

static CURLcode perform(struct engine *en)
{
	en->result = CURLE_AGAIN;
	if (curl_multi_add_handle(en->multi, en->request))
		return CURLE_OUT_OF_MEMORY;
	while (advance(en, ENGINE_TIMEOUT_MS) && en->result == CURLE_AGAIN)
		en->listener.on_wait(en->listener.arg);
	(void)curl_multi_remove_handle(en->multi, en->request); /* it has been added */
	return en->result;
}

static int fetch(struct engine *en, const char *path, int timeout_ms, struct err *e)
{
	CURLcode rc = set_path(en, en->request, path);
	long status = 0;

	en->reply.size = 0;
	curl_easy_setopt(en->request, CURLOPT_TIMEOUT_MS, (long)timeout_ms);
	if (!rc)
		rc = perform(en);
	if (rc == CURLE_WRITE_ERROR)
		return err_set(e, -EIO, "its reply is larger than %u MiB", ENGINE_REPLY_MAX >> 20);
	if (rc == CURLE_OPERATION_TIMEDOUT)
		return err_set(e, -EIO, "it does not answer within %d s", timeout_ms / 1000);
	if (rc == CURLE_COULDNT_CONNECT)
		return err_set(e, -EIO, "it does not accept the connection");
	if (rc)
		return err_set(e, -EIO, "%s", curl_easy_strerror(rc));
	(void)curl_easy_getinfo(en->request, CURLINFO_RESPONSE_CODE, &status); /* else it is 0 */
	return status == 200 ? 0 : refuse_status(en, status, e);
}

int engine_get(struct engine *en, const char *path, int timeout_ms, json_t **ret_json,
	       struct err *e)
{
	int rc = fetch(en, path, timeout_ms, e);
	json_t *json;

	if (rc)
		return rc;
	if (!en->reply.size)
		return err_set(e, -EBADMSG, "its reply is empty");
	json = listing_parse(en->reply.data, en->reply.size, e);
	if (!json)
		return -EBADMSG;
	*ret_json = json;
	return 0;
}

static const char *header(const struct engine *en, const char *name)
{
	struct curl_header *h;

	return curl_easy_header(en->request, name, 0, CURLH_HEADER, -1, &h) ? "" : h->value;
}

/* Engines drop old versions, so no fixed version suits all of them. Each engine accepts the version that it names itself. */
static int negotiate(struct engine *en, struct err *e)
{
	const char *version;
	unsigned long minor;
	char *end;

	if (fetch(en, "/_ping", ENGINE_TIMEOUT_MS, e))
		return e->code;
	version = header(en, "Api-Version");
	minor = strncmp(version, "1.", 2) ? 0 : strtoul(version + 2, &end, 10);
	if (minor < API_MINOR_MIN || minor > 999 || *end)
		return err_set(e, -EPROTONOSUPPORT,
			       "API version: got '%.20s', expected 1.%d or a later 1.x", version,
			       API_MINOR_MIN);
	snprintf(en->version, sizeof(en->version), "1.%lu", minor);
	en->is_podman = header(en, "Libpod-Api-Version")[0];
	return 0;
}

/* Returns once the engine has the subscription, so that no change falls between a listing and the events. */
static int subscribe(struct engine *en, struct err *e)
{
	long status = 0;

	curl_easy_setopt(en->events, CURLOPT_FAILONERROR, 1L);
	if (set_path(en, en->events, "/events") || curl_multi_add_handle(en->multi, en->events))
		return err_set(e, -ENOMEM, "out of memory");
	for (int i = 0; i < SUBSCRIBE_STEPS && !status; i++) {
		if (engine_wait(en, i ? SUBSCRIBE_STEP_MS : 0, e))
			return e->code;
		(void)curl_easy_getinfo(en->events, CURLINFO_RESPONSE_CODE, &status);
	}
	return 0;
}

int engine_open(const char *socket, struct engine_listener listener, struct engine **ret_engine,
		struct err *e)
{
	struct engine *en = calloc(1, sizeof(*en));

	if (!en)
		return err_set(e, -ENOMEM, "out of memory");
	en->listener = listener;
	en->request = new_handle(socket, on_reply, &en->reply);
	en->events = new_handle(socket, on_events, en);
	en->multi = curl_multi_init();
	if (!en->request || !en->events || !en->multi) {
		engine_close(en);
		return err_set(e, -ENOMEM, "libcurl cannot be set up");
	}
	if (negotiate(en, e) || subscribe(en, e)) {
		engine_close(en);
		return e->code;
	}
	*ret_engine = en;
	return 0;
}

void engine_close(struct engine *en)
{
	if (!en)
		return;
	if (en->multi && en->events)
		(void)curl_multi_remove_handle(en->multi, en->events); /* it may not be added */
	curl_easy_cleanup(en->events);
	curl_easy_cleanup(en->request);
	(void)curl_multi_cleanup(en->multi); /* fails only for NULL */
	free(en->reply.data);
	free(en->line.data);
	free(en);
}

const char *engine_version(const struct engine *en)
{
	return en->version;
}

bool engine_is_podman(const struct engine *en)
{
	return en->is_podman;
}

int engine_wait(struct engine *en, int timeout_ms, struct err *e)
{
	if (en->has_ended || !advance(en, en->has_news ? 0 : timeout_ms) || en->has_ended)
		return err_set(e, -ECONNRESET, "its event stream has ended");
	en->has_news = false;
	return 0;
}
