/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/labels/engine.h - a connection to a container engine's Unix socket. It sends only GET requests.
 *
 * Blocks    engine_open() for up to ENGINE_TIMEOUT_MS, and the other calls for up to their timeout_ms
 * Threads   one thread for each connection; the process calls curl_global_init() first
 */
#ifndef CMD_LABELS_ENGINE_H
#define CMD_LABELS_ENGINE_H

#include "cmd/labels/listing.h"

#define ENGINE_TIMEOUT_MS 10000
#define ENGINE_REPLY_MAX (16u << 20) /* a listing has about 1 KiB for each container */
#define ENGINE_EVENT_MAX (1u << 20)

struct engine;
/* Events are also passed on while engine_get() waits for its reply. The callbacks must not use the engine. */
struct engine_listener {
	void (*on_event)(const struct listed_event *event, void *arg); /* NULL: unreadable */
	void (*on_wait)(void *arg); /* engine_get() is about to wait for more of its reply */
	void *arg;
};

/* Asks for the engine's API version, uses that version from then on, and subscribes to its events. */
int engine_open(const char *socket, struct engine_listener listener, struct engine **ret_engine,
		struct err *e);
void engine_close(struct engine *en); /* NULL is allowed */
const char *engine_version(const struct engine *en);
bool engine_is_podman(const struct engine *en);

/* ret_json is a new reference. -ENOENT: status 404 | or another error of client_request() */
int engine_get(struct engine *en, const char *path, int timeout_ms, json_t **ret_json,
	       struct err *e);
/* Passes on the events that have arrived. If none has since the last call, waits up to timeout_ms for one. -ECONNRESET: the stream has ended. */
int engine_wait(struct engine *en, int timeout_ms, struct err *e);

#endif
