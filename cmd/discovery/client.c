/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/discovery/client.h"

#include <curl/curl.h>
#include <errno.h>
#include <msgpack.h>
#include <stdlib.h>
#include <string.h>

#include "edge/base/version.h"
#include "gossip/os/file.h"

#define URL_MAX 4096 /* Kubernetes puts a long token into the URL of a further page */
#define TOKEN_MAX 16384
#define WAIT_MS 50 /* between two calls of on_wait */
#define CONNECT_MS 5000
#define KEEPALIVE_S 2

struct transfer {
	struct client *client;
	CURL *curl;
	msgpack_sbuffer data; /* the reply, or the current line of a stream */
	bool is_too_long;
	CURLcode result; /* CURLE_AGAIN while it runs */
	int timeout_ms;
	char error[CURL_ERROR_SIZE];
};

struct client {
	struct client_config cfg;
	CURLM *multi;
	struct transfer request, stream[CLIENT_STREAMS];
	bool has_news; /* of a stream, since client_wait() returned */
};

/* ---- receiving */

static void append(struct transfer *t, const char *data, size_t len, size_t max)
{
	t->is_too_long |= len > max - t->data.size || msgpack_sbuffer_write(&t->data, data, len);
}

static size_t on_reply(char *data, size_t size, size_t count, void *arg)
{
	struct transfer *t = arg;

	append(t, data, size * count, t->client->cfg.reply_max);
	return t->is_too_long ? 0 : size * count;
}

static json_t *parse(const struct transfer *t, struct err *e)
{
	if (t->data.size)
		return discovery_parse(t->data.data, t->data.size, t->client->cfg.parsed_max, e);
	err_set(e, -EBADMSG, "its reply is empty");
	return NULL;
}

static void end_line(struct transfer *t)
{
	const struct client *c = t->client;
	json_t *event = t->is_too_long ? NULL : parse(t, NULL);

	c->cfg.on_event((size_t)(t - c->stream), event, c->cfg.arg);
	json_decref(event);
	t->data.size = 0;
	t->is_too_long = false;
}

static size_t on_lines(char *data, size_t size, size_t count, void *arg)
{
	const char *end = data + size * count;
	struct transfer *t = arg;

	t->client->has_news = true;
	for (const char *at = data; at < end;) {
		const char *newline = memchr(at, '\n', (size_t)(end - at));
		size_t len = (size_t)((newline ? newline + 1 : end) - at);

		append(t, at, len, t->client->cfg.line_max);
		if (newline)
			end_line(t);
		at += len;
	}
	return size * count;
}

/* ---- transfers */

static bool init_transfer(struct client *c, struct transfer *t, curl_write_callback write_cb)
{
	char agent[32 + EDGE_VERSION_BYTES];

	*t = (struct transfer){.client = c, .curl = curl_easy_init()};
	/* Without the socket option, libcurl would connect to localhost. */
	if (!t->curl || curl_easy_setopt(t->curl, CURLOPT_UNIX_SOCKET_PATH, c->cfg.socket) ||
	    curl_easy_setopt(t->curl, CURLOPT_PROXY, ""))
		return false;
	/* No other authority may vouch for the server. */
	if (c->cfg.ca_file && (curl_easy_setopt(t->curl, CURLOPT_CAINFO, c->cfg.ca_file) ||
			       curl_easy_setopt(t->curl, CURLOPT_CAPATH, NULL)))
		return false;
	snprintf(agent, sizeof(agent), "%s/%s", c->cfg.program, edge_version);
	curl_easy_setopt(t->curl, CURLOPT_USERAGENT, agent); /* libcurl copies the string */
	curl_easy_setopt(t->curl, CURLOPT_NOSIGNAL, 1L);
	curl_easy_setopt(t->curl, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
	curl_easy_setopt(t->curl, CURLOPT_CONNECTTIMEOUT_MS, (long)CONNECT_MS);
	curl_easy_setopt(t->curl, CURLOPT_TCP_KEEPALIVE, 1L);
	curl_easy_setopt(t->curl, CURLOPT_TCP_KEEPIDLE, (long)KEEPALIVE_S);
	curl_easy_setopt(t->curl, CURLOPT_TCP_KEEPINTVL, (long)KEEPALIVE_S);
	curl_easy_setopt(t->curl, CURLOPT_FAILONERROR, (long)(t != &c->request));
	curl_easy_setopt(t->curl, CURLOPT_ERRORBUFFER, t->error);
	curl_easy_setopt(t->curl, CURLOPT_WRITEFUNCTION, write_cb);
	curl_easy_setopt(t->curl, CURLOPT_WRITEDATA, t);
	return true;
}

static int set_token(struct transfer *t, struct err *e)
{
	const char *path = t->client->cfg.token_file;
	char token[TOKEN_MAX];
	ssize_t len = file_read(path, 0, token, sizeof(token));

	if (len < 0)
		return err_set(e, -EIO, "cannot read %s: %s", path, strerror((int)-len));
	token[strcspn(token, " \r\n")] = 0;
	curl_easy_setopt(t->curl, CURLOPT_HTTPAUTH, CURLAUTH_BEARER);
	curl_easy_setopt(t->curl, CURLOPT_XOAUTH2_BEARER, token);
	explicit_bzero(token, sizeof(token));
	return 0;
}

static int begin(struct transfer *t, const char *path, int timeout_ms, struct err *e)
{
	const struct client *c = t->client;
	char url[URL_MAX];

	if (snprintf(url, sizeof(url), "%s%s", c->cfg.base, path) >= URL_MAX)
		return err_set(e, -EIO, "a URL is longer than %d bytes", URL_MAX - 1);
	if (c->cfg.token_file && set_token(t, e))
		return e->code;
	t->data.size = 0;
	t->is_too_long = false;
	t->timeout_ms = timeout_ms;
	curl_easy_setopt(t->curl, CURLOPT_TIMEOUT_MS, (long)timeout_ms);
	if (curl_easy_setopt(t->curl, CURLOPT_URL, url) || curl_multi_add_handle(c->multi, t->curl))
		return err_set(e, -ENOMEM, "out of memory");
	t->result = CURLE_AGAIN;
	return 0;
}

/* Waits up to timeout_ms, and then advances all transfers. A failure of libcurl ends them. */
static void advance(struct client *c, int timeout_ms)
{
	int count;
	bool has_failed = curl_multi_poll(c->multi, NULL, 0, timeout_ms, NULL) ||
			  curl_multi_perform(c->multi, &count);
	const CURLMsg *done;

	while ((done = curl_multi_info_read(c->multi, &count))) {
		if (done->easy_handle == c->request.curl)
			c->request.result = done->data.result;
		for (size_t i = 0; i < CLIENT_STREAMS; i++)
			if (done->easy_handle == c->stream[i].curl) {
				c->stream[i].result = done->data.result;
				c->has_news = true;
			}
	}
	if (!has_failed)
		return;
	c->request.result = CURLE_OUT_OF_MEMORY;
	for (size_t i = 0; i < CLIENT_STREAMS; i++)
		c->stream[i].result = CURLE_OUT_OF_MEMORY;
}

static long status_of(const struct transfer *t)
{
	long status = 0;

	(void)curl_easy_getinfo(t->curl, CURLINFO_RESPONSE_CODE, &status); /* else it is 0 */
	return status;
}

static int refuse_status(const struct transfer *t, struct err *e)
{
	json_t *json = parse(t, NULL);
	const char *message = json_string_value(json_object_get(json, "message"));
	long status = status_of(t);
	int code = status == 404   ? -ENOENT
		   : status == 409 ? -EEXIST
		   : status == 410 ? -ESTALE
				   : -EPROTO;

	err_set(e, code, "it answers with status %ld%s%.140s", status, message ? ": " : "",
		message ? message : "");
	json_decref(json);
	return code;
}

/* The result of a transfer that has ended. */
static int explain(const struct transfer *t, struct err *e)
{
	switch (t->result) {
	case CURLE_OK:
	case CURLE_HTTP_RETURNED_ERROR:
		return status_of(t) / 100 == 2 ? 0 : refuse_status(t, e);
	case CURLE_WRITE_ERROR:
		return err_set(e, -EMSGSIZE, "its reply is larger than %zu MiB",
			       t->client->cfg.reply_max >> 20);
	case CURLE_OPERATION_TIMEDOUT:
		return err_set(e, -EIO, "it does not answer within %d s",
			       (status_of(t) || t->client->cfg.socket || t->timeout_ms < CONNECT_MS
					? t->timeout_ms
					: CONNECT_MS) /
				       1000);
	case CURLE_COULDNT_CONNECT:
		return err_set(e, -EIO, "it does not accept the connection");
	default:
		return err_set(e, -EIO, "%.180s",
			       t->error[0] ? t->error : curl_easy_strerror(t->result));
	}
}

/* ---- the client */

struct client *client_open(const struct client_config *cfg, struct err *e)
{
	struct client *c = calloc(1, sizeof(*c));
	bool is_ready;

	if (!c) {
		err_set(e, -ENOMEM, "out of memory");
		return NULL;
	}
	c->cfg = *cfg;
	c->multi = curl_multi_init();
	is_ready = c->multi && init_transfer(c, &c->request, on_reply);
	for (size_t i = 0; is_ready && i < CLIENT_STREAMS; i++)
		is_ready = init_transfer(c, &c->stream[i], on_lines);
	if (is_ready)
		return c;
	client_close(c);
	err_set(e, -ENOMEM, "libcurl cannot be set up");
	return NULL;
}

void client_close(struct client *c)
{
	if (!c)
		return;
	for (size_t i = 0; i < CLIENT_STREAMS; i++) {
		client_stream_close(c, i);
		curl_easy_cleanup(c->stream[i].curl);
	}
	curl_easy_cleanup(c->request.curl);
	(void)curl_multi_cleanup(c->multi); /* fails only for NULL */
	free(c->request.data.data);
	free(c);
}

static int perform(struct client *c, const struct client_request *q, struct err *e)
{
	struct transfer *t = &c->request;

	if (begin(t, q->path, q->timeout_ms, e))
		return e->code;
	for (advance(c, 0); t->result == CURLE_AGAIN; advance(c, WAIT_MS))
		if (c->cfg.on_wait)
			c->cfg.on_wait(c->cfg.arg);
	(void)curl_multi_remove_handle(c->multi, t->curl); /* it has been added */
	return explain(t, e);
}

static int perform_with_body(struct client *c, const struct client_request *q, struct err *e)
{
	char *body = json_dumps(q->body, JSON_COMPACT), type[80];
	CURL *curl = c->request.curl;
	struct curl_slist *headers;
	int rc;

	snprintf(type, sizeof(type), "Content-Type: %s", q->type);
	headers = curl_slist_append(NULL, type);
	curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
	curl_easy_setopt(curl, CURLOPT_POSTFIELDS, body);
	curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, q->method);
	rc = body && headers ? perform(c, q, e) : err_set(e, -ENOMEM, "out of memory");
	curl_easy_setopt(curl, CURLOPT_HTTPHEADER, NULL);
	curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, NULL);
	curl_easy_setopt(curl, CURLOPT_HTTPGET, 1L);
	curl_slist_free_all(headers);
	free(body);
	return rc;
}

int client_request(struct client *c, const struct client_request *q, json_t **ret_json,
		   struct err *e)
{
	int rc = q->body ? perform_with_body(c, q, e) : perform(c, q, e);
	json_t *json;

	if (rc || !ret_json)
		return rc;
	json = parse(&c->request, e);
	if (!json)
		return e->code;
	*ret_json = json;
	return 0;
}

const char *client_header(const struct client *c, const char *name)
{
	struct curl_header *h;

	return curl_easy_header(c->request.curl, name, 0, CURLH_HEADER, -1, &h) ? "" : h->value;
}

int client_stream_open(struct client *c, size_t stream, const char *path, int timeout_ms,
		       struct err *e)
{
	client_stream_close(c, stream);
	return begin(&c->stream[stream], path, timeout_ms, e);
}

void client_stream_close(struct client *c, size_t stream)
{
	struct transfer *t = &c->stream[stream];

	if (c->multi && t->curl)
		(void)curl_multi_remove_handle(c->multi, t->curl); /* it may not be added */
	free(t->data.data);
	t->data = (msgpack_sbuffer){0};
	t->result = CURLE_ABORTED_BY_CALLBACK;
}

int client_stream_state(const struct client *c, size_t stream, struct err *e)
{
	const struct transfer *t = &c->stream[stream];

	if (t->result == CURLE_AGAIN)
		return status_of(t) ? 0 : -EINPROGRESS;
	return explain(t, e) ?: err_set(e, -ECONNRESET, "its event stream has ended");
}

void client_wait(struct client *c, int timeout_ms)
{
	advance(c, c->has_news ? 0 : timeout_ms);
	c->has_news = false;
}
