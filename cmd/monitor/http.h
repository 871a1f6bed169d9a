/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/monitor/http.h - /, /metrics, /status.json and /events.json over HTTP, by libmicrohttpd.
 *
 * Requests  GET and HEAD; on a loopback address, only with a Host that names this machine (cmd/monitor/host.h)
 * Load      an answer serves all who ask within a second; one that took long to make serves twenty times as long as that, up to 10 s
 * Limits    CONNECTIONS_MAX at a time (cmd/monitor/connections.h), each silent for HTTP_SILENCE_S at most,
 *           with HTTP_REQUEST_BYTES for its headers
 * Threads   the caller's, one request at a time
 */
#ifndef CMD_MONITOR_HTTP_H
#define CMD_MONITOR_HTTP_H

#include <stdbool.h>

#include "cmd/monitor/pages.h"

#define HTTP_SILENCE_S 10u
#define HTTP_REQUEST_BYTES 32768u /* cookies of all that ever ran on localhost are among them */

struct http_config {
	int listen_fd;
	bool is_loopback; /* the address of listen_fd */
	struct pages_source source;
};
int http_start(const struct http_config *cfg, struct err *e);
/* Waits for network events and handles them. */
int http_run_once(struct err *e);

#endif
