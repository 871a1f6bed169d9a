/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/discovery/client.h - a client for the JSON API of a container engine or of Kubernetes: requests, and streams of events.
 *
 * Blocks    each call for up to its timeout_ms
 * Threads   one thread for each client; the process calls curl_global_init() first
 */
#ifndef CMD_DISCOVERY_CLIENT_H
#define CMD_DISCOVERY_CLIENT_H

#include "cmd/discovery/parse.h"

#define CLIENT_STREAMS 2

struct client;
/* The strings must outlive the client. */
struct client_config {
	const char *program;
	const char *socket;		  /* a Unix socket, or NULL */
	const char *base;		  /* the URL before each path */
	const char *ca_file, *token_file; /* or NULL; the token is read for each request */
	size_t reply_max, line_max, parsed_max;
	/* Events are also passed on while a request waits for its reply. These callbacks must not use the client. */
	void (*on_event)(size_t stream, json_t *event, void *arg); /* event NULL: unreadable */
	void (*on_wait)(void *arg); /* a request is about to wait for more of its reply; or NULL */
	void *arg;
};
struct client *client_open(const struct client_config *cfg, struct err *e);
void client_close(struct client *c); /* NULL is allowed */

struct client_request {
	const char *path;
	const char *method, *type; /* with a body: the method and the body's media type */
	const json_t *body;	   /* NULL makes a GET request */
	int timeout_ms;
};
/* ret_json gets a new reference, unless it is NULL.
 * -ENOENT: status 404 | -EEXIST: 409 | -ESTALE: 410 | -EPROTO: another status | -EBADMSG: not JSON | -EMSGSIZE | -EIO: no reply */
int client_request(struct client *c, const struct client_request *q, json_t **ret_json,
		   struct err *e);
const char *client_header(const struct client *c, const char *name); /* of the last reply, or "" */

/* A stream is a reply that has one event on each line. It ends after timeout_ms, unless that is 0. */
int client_stream_open(struct client *c, size_t stream, const char *path, int timeout_ms,
		       struct err *e);
void client_stream_close(struct client *c, size_t stream);
/* 0: it is open | -EINPROGRESS: it has no status yet | -ECONNRESET: the server has ended it | as client_request() */
int client_stream_state(const struct client *c, size_t stream, struct err *e);
/* Passes on the events that have arrived. If none has since the last call, waits up to timeout_ms for one. */
void client_wait(struct client *c, int timeout_ms);

#endif
