/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/labels/engine.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/discovery/client.h"

#define API_MINOR_MIN 24   /* of version 1: the oldest that has every field that listing.c reads */
#define SUBSCRIBE_STEPS 20 /* an engine may hold back the headers of its event stream */
#define SUBSCRIBE_STEP_MS 50
#define HOST "http://localhost"

struct engine {
	struct client *client;
	char base[sizeof(HOST "/v1.999")];
	bool is_podman;
	struct engine_listener listener;
};

static void on_event(size_t stream, json_t *json, void *arg)
{
	const struct engine *en = arg;
	struct listed_event event = listing_read_event(json);

	(void)stream;
	en->listener.on_event(json ? &event : NULL, en->listener.arg);
}

static void on_wait(void *arg)
{
	const struct engine *en = arg;

	en->listener.on_wait(en->listener.arg);
}

int engine_get(struct engine *en, const char *path, int timeout_ms, json_t **ret_json,
	       struct err *e)
{
	return client_request(en->client,
			      &(struct client_request){.path = path, .timeout_ms = timeout_ms},
			      ret_json, e);
}

/* Engines drop old versions, so no fixed version suits all of them. Each engine accepts the version that it names itself. */
static int negotiate(struct engine *en, struct err *e)
{
	const char *version;
	unsigned long minor;
	char *end;

	if (engine_get(en, "/_ping", ENGINE_TIMEOUT_MS, NULL, e))
		return e->code;
	version = client_header(en->client, "Api-Version");
	minor = strncmp(version, "1.", 2) ? 0 : strtoul(version + 2, &end, 10);
	if (minor < API_MINOR_MIN || minor > 999 || *end)
		return err_set(e, -EPROTONOSUPPORT,
			       "API version: got '%.20s', expected 1.%d or a later 1.x", version,
			       API_MINOR_MIN);
	snprintf(en->base, sizeof(en->base), HOST "/v1.%lu", minor);
	en->is_podman = client_header(en->client, "Libpod-Api-Version")[0];
	return 0;
}

/* Returns once the engine has the subscription, so that no change falls between a listing and the events. */
static int subscribe(struct engine *en, struct err *e)
{
	if (client_stream_open(en->client, 0, "/events", 0, e))
		return e->code;
	for (int i = 0; i < SUBSCRIBE_STEPS && client_stream_state(en->client, 0, NULL); i++)
		if (engine_wait(en, i ? SUBSCRIBE_STEP_MS : 0, e))
			return e->code;
	return 0;
}

int engine_open(const char *socket, struct engine_listener listener, struct engine **ret_engine,
		struct err *e)
{
	struct engine *en = calloc(1, sizeof(*en));

	if (!en)
		return err_set(e, -ENOMEM, "out of memory");
	*en = (struct engine){.base = HOST, .listener = listener};
	en->client = client_open(&(struct client_config){.program = "edgelabels",
							 .socket = socket,
							 .base = en->base,
							 .reply_max = ENGINE_REPLY_MAX,
							 .line_max = ENGINE_EVENT_MAX,
							 .parsed_max = LISTING_PARSED_MAX,
							 .on_event = on_event,
							 .on_wait = on_wait,
							 .arg = en},
				 e);
	if (!en->client || negotiate(en, e) || subscribe(en, e)) {
		engine_close(en);
		return e->code;
	}
	*ret_engine = en;
	return 0;
}

void engine_close(struct engine *en)
{
	if (en)
		client_close(en->client);
	free(en);
}

const char *engine_version(const struct engine *en)
{
	return en->base + strlen(HOST "/v");
}

bool engine_is_podman(const struct engine *en)
{
	return en->is_podman;
}

static bool has_ended(const struct engine *en)
{
	int rc = client_stream_state(en->client, 0, NULL);

	return rc && rc != -EINPROGRESS;
}

int engine_wait(struct engine *en, int timeout_ms, struct err *e)
{
	if (!has_ended(en))
		client_wait(en->client, timeout_ms);
	return has_ended(en) ? err_set(e, -ECONNRESET, "its event stream has ended") : 0;
}
