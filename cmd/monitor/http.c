/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/monitor/http.h"

#include <errno.h>
#include <microhttpd.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/monitor/connections.h"
#include "cmd/monitor/host.h"
#include "edge/base/clock.h"

#define AGE_MS_MIN 1000u
#define AGE_MS_MAX 10000u
#define SHARE 20u /* an answer serves so many times as long as it took to make */

/* The page is one document with one style sheet and one script, so that its policy can name them by their hashes. */
#define PAGE_FILE(name) "\t.incbin \"cmd/monitor/page/" name "\"\n"
#define PAGE_TEXT(text) "\t.ascii \"" text "\"\n"
/* clang-format off */
__asm__(".pushsection .rodata\n"
	"\t.global monitor_page\nmonitor_page:\n"
	PAGE_FILE("head.html")
	PAGE_TEXT("<style>")
	PAGE_FILE("page.css")
	PAGE_FILE("regions.css")
	PAGE_TEXT("</style>")
	PAGE_FILE("body.html")
	PAGE_TEXT("<script>")
	PAGE_FILE("common.js")
	PAGE_FILE("figures.js")
	PAGE_FILE("regions.js")
	PAGE_FILE("ribbons.js")
	PAGE_FILE("services.js")
	PAGE_FILE("nodes.js")
	PAGE_FILE("events.js")
	PAGE_FILE("main.js")
	PAGE_TEXT("</script></html>")
	"\t.byte 0\n"
	"\t.popsection\n");
/* clang-format on */
extern const char monitor_page[];

static struct MHD_Daemon *server;
static struct http_config config;
static char page_policy[320]; /* Content-Security-Policy */

static struct page {
	const char *path, *type;
	int (*make)(const struct pages_source *source, char **ret_text, size_t *ret_len,
		    struct err *e);
	struct MHD_Response *response;
	unsigned int code;
	uint64_t until_ms;
} pages[] = {
	{.path = "/metrics",
	 .type = "text/plain; version=0.0.4; charset=utf-8",
	 .make = pages_metrics},
	{.path = "/status.json", .type = "application/json", .make = pages_status},
	{.path = "/events.json", .type = "application/json", .make = pages_events},
	{.path = "/history.json", .type = "application/json", .make = pages_history},
	{.path = "/changes.json", .type = "application/json", .make = pages_changes},
};

/* ---- responses */

/* NULL: out of memory. What is asked of browsers is asked of all of them, for every answer. */
static struct MHD_Response *respond(const char *text, size_t len, enum MHD_ResponseMemoryMode mode,
				    const char *type, const char *policy)
{
	const char *const header[][2] = {
		{"Content-Type", type},
		{"Content-Security-Policy", policy},
		{"Cache-Control", "no-store"},
		{"X-Content-Type-Options", "nosniff"},
		{"Referrer-Policy", "no-referrer"},
		{"Cross-Origin-Resource-Policy", "same-origin"},
	};
	struct MHD_Response *r = MHD_create_response_from_buffer(len, (void *)text, mode);

	for (size_t i = 0; r && i < sizeof(header) / sizeof(header[0]); i++) {
		if (MHD_add_response_header(r, header[i][0], header[i][1]) != MHD_YES) {
			MHD_destroy_response(r);
			return NULL;
		}
	}
	return r;
}

static struct MHD_Response *respond_text(const char *text)
{
	return respond(text, strlen(text), MHD_RESPMEM_MUST_COPY, "text/plain; charset=utf-8",
		       "default-src 'none'");
}

static enum MHD_Result send_once(struct MHD_Connection *c, unsigned int code,
				 struct MHD_Response *r)
{
	enum MHD_Result rc = r ? MHD_queue_response(c, code, r) : MHD_NO;

	if (r)
		MHD_destroy_response(r);
	return rc;
}

static enum MHD_Result refuse(struct MHD_Connection *c, unsigned int code, const char *text)
{
	return send_once(c, code, respond_text(text));
}

/* ---- pages */

static void make(struct page *p)
{
	uint64_t begun_ms = clock_ms(CLOCK_MONOTONIC), took_ms;
	struct err e = {0};
	char *text = NULL, line[sizeof(e.text) + 1];
	size_t len = 0;

	if (p->response)
		MHD_destroy_response(p->response);
	p->code = MHD_HTTP_OK;
	if (!p->make(&config.source, &text, &len, &e)) {
		p->response =
			respond(text, len, MHD_RESPMEM_MUST_FREE, p->type, "default-src 'none'");
	} else {
		p->code = MHD_HTTP_SERVICE_UNAVAILABLE;
		snprintf(line, sizeof(line), "%s\n", e.text);
		p->response = respond_text(line);
	}
	took_ms = clock_ms(CLOCK_MONOTONIC) - begun_ms;
	p->until_ms = begun_ms + took_ms +
		      (SHARE * took_ms < AGE_MS_MIN || p->code != MHD_HTTP_OK ? AGE_MS_MIN
		       : SHARE * took_ms > AGE_MS_MAX			      ? AGE_MS_MAX
									      : SHARE * took_ms);
}

static enum MHD_Result answer(struct MHD_Connection *c, const char *url)
{
	if (!strcmp(url, "/"))
		return send_once(c, MHD_HTTP_OK,
				 respond(monitor_page, strlen(monitor_page), MHD_RESPMEM_PERSISTENT,
					 "text/html; charset=utf-8", page_policy));
	for (size_t i = 0; i < sizeof(pages) / sizeof(pages[0]); i++) {
		if (strcmp(url, pages[i].path) != 0)
			continue;
		if (!pages[i].response || clock_ms(CLOCK_MONOTONIC) >= pages[i].until_ms)
			make(&pages[i]);
		return pages[i].response ? MHD_queue_response(c, pages[i].code, pages[i].response)
					 : MHD_NO;
	}
	return refuse(
		c, MHD_HTTP_NOT_FOUND,
		"Not found. The available paths are /, /metrics, /status.json, /history.json, "
		"/changes.json and /events.json.\n");
}

static int connection_fd(struct MHD_Connection *c)
{
	return MHD_get_connection_info(c, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
}

static void on_connection(void *arg, struct MHD_Connection *c, void **state,
			  enum MHD_ConnectionNotificationCode code)
{
	(void)arg, (void)state;
	if (code == MHD_CONNECTION_NOTIFY_STARTED)
		connections_add(connection_fd(c));
	else
		connections_remove(connection_fd(c));
}

static enum MHD_Result on_request(void *arg, struct MHD_Connection *c, const char *url,
				  const char *method, const char *version, const char *upload,
				  size_t *upload_bytes, void **state)
{
	static char is_known;
	const char *host;

	(void)arg, (void)version, (void)upload;
	if (strcmp(method, MHD_HTTP_METHOD_GET) != 0 && strcmp(method, MHD_HTTP_METHOD_HEAD) != 0) {
		struct MHD_Response *r = respond_text("Method not allowed. Use GET or HEAD.\n");

		if (r)
			(void)MHD_add_response_header(r, MHD_HTTP_HEADER_ALLOW,
						      "GET, HEAD"); /* or without */
		return send_once(c, MHD_HTTP_METHOD_NOT_ALLOWED, r);
	}
	/* First the headers alone; what comes behind them is not read. */
	if (!*state) {
		*state = &is_known;
		return MHD_YES;
	}
	if (*upload_bytes) {
		*upload_bytes = 0;
		return MHD_YES;
	}
	connections_touch(connection_fd(c));
	host = MHD_lookup_connection_value(c, MHD_HEADER_KIND, MHD_HTTP_HEADER_HOST);
	if (config.is_loopback && host && !host_is_local(host))
		return refuse(c, MHD_HTTP_FORBIDDEN,
			      "Forbidden: the Host header must be localhost or a loopback address. "
			      "To serve other machines, set [monitor] listen in edge.conf.\n");
	return answer(c, url);
}

/* ---- start */

/* 'sha256-...' of what stands between two tags: no other script or style may run. */
static void put_hash(const char *begin, const char *end, char *buf, size_t cap)
{
	const char *from = strstr(monitor_page, begin), *to = from ? strstr(from, end) : NULL;
	unsigned char hash[crypto_hash_sha256_BYTES];
	char text[sodium_base64_ENCODED_LEN(sizeof(hash), sodium_base64_VARIANT_ORIGINAL)];

	if (!to)
		abort(); /* the page has neither */
	from += strlen(begin);
	crypto_hash_sha256(hash, (const unsigned char *)from, (unsigned long long)(to - from));
	snprintf(buf, cap, "'sha256-%s'",
		 sodium_bin2base64(text, sizeof(text), hash, sizeof(hash),
				   sodium_base64_VARIANT_ORIGINAL));
}

int http_start(const struct http_config *cfg, struct err *e)
{
	char script[80], style[80];

	if (sodium_init() < 0)
		return err_set(e, -EIO, "cannot initialize libsodium");
	config = *cfg;
	put_hash("<script>", "</script>", script, sizeof(script));
	put_hash("<style>", "</style>", style, sizeof(style));
	snprintf(page_policy, sizeof(page_policy),
		 "default-src 'none'; script-src %s; style-src %s; connect-src 'self'; img-src "
		 "data:; "
		 "base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
		 script, style);
	/* Evicted connections count until the library has closed them, so its own limit is higher. */
	server = MHD_start_daemon(
		MHD_USE_EPOLL, 0, NULL, NULL, on_request, NULL, MHD_OPTION_LISTEN_SOCKET,
		cfg->listen_fd, MHD_OPTION_CONNECTION_LIMIT, 2 * CONNECTIONS_MAX,
		MHD_OPTION_NOTIFY_CONNECTION, on_connection, NULL, MHD_OPTION_CONNECTION_TIMEOUT,
		HTTP_SILENCE_S, MHD_OPTION_CONNECTION_MEMORY_LIMIT, (size_t)HTTP_REQUEST_BYTES,
		MHD_OPTION_END);
	return server ? 0 : err_set(e, -EIO, "cannot start the HTTP server (libmicrohttpd)");
}

int http_run_once(struct err *e)
{
	if (MHD_run_wait(server, -1) != MHD_YES)
		return err_set(e, -EIO, "the HTTP server (libmicrohttpd) has failed");
	return 0;
}
