/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/monitor/pages.h"

#include <errno.h>
#include <string.h>

#include "cmd/monitor/metrics.h"
#include "cmd/monitor/view.h"
#include "cmd/rpc/args.h"
#include "cmd/rpc/json.h"

/* `status` counts the flows of the backends that are shown. All monitors of a mesh share one walk for so many seconds. */
#define FLOW_ARGS (CTL_BIT(count) | CTL_BIT(seconds) | CTL_BIT(limit))
#define FLOWS_AGE_S 2

static int ask(struct ctl_client *c, const char *method, const struct ctl_args *a,
	       json_t **ret_json, struct err *e)
{
	const msgpack_object *result;

	if (ectl_call(c, method, a, &result, e))
		return e->code ? e->code : -EIO;
	*ret_json = ctl_to_json(result);
	return *ret_json ? 0 : err_set(e, -ENOMEM, "out of memory");
}

/* Several questions, one after the other. The answers are new references, or NULL. */
static int ask_all(const struct pages_source *source, const char *const *method, size_t count,
		   const struct ctl_args *a, json_t **ret_json, struct err *e)
{
	struct ctl_client *c = source->client;
	int rc = c ? 0 : ctl_connect_for(source->path, PAGES_ANSWER_S, &c, e);

	for (size_t i = 0; i < count && !rc; i++)
		rc = ask(c, method[i], a, &ret_json[i], e);
	if (!source->client)
		ctl_disconnect(c);
	return rc;
}

static int print(const json_t *j, char **ret_text, size_t *ret_len, struct err *e)
{
	char *text = j ? json_dumps(j, JSON_COMPACT) : NULL;

	if (!text)
		return err_set(e, -ENOMEM, "out of memory");
	*ret_text = text;
	*ret_len = strlen(text);
	return 0;
}

int pages_metrics(const struct pages_source *source, char **ret_text, size_t *ret_len,
		  struct err *e)
{
	static const char *const method[] = {"status", "stats"};
	static const struct ctl_args flows = {.has = FLOW_ARGS | CTL_BIT(verb),
					      .count = METRICS_BACKENDS,
					      .limit = METRICS_BACKENDS,
					      .seconds = FLOWS_AGE_S,
					      .verb = "region"};
	json_t *j[2] = {0};
	int rc = ask_all(source, method, 2, &flows, j, e);

	if (!rc && metrics_text(j[0], j[1], ret_text, ret_len))
		rc = err_set(e, -ENOMEM, "out of memory");
	json_decref(j[0]);
	json_decref(j[1]);
	return rc;
}

int pages_status(const struct pages_source *source, char **ret_text, size_t *ret_len, struct err *e)
{
	static const char *const method[] = {"status", "stats", "reach"};
	static const struct ctl_args flows = {.has = FLOW_ARGS,
					      .count = VIEW_BACKENDS,
					      .limit = VIEW_BACKENDS,
					      .seconds = FLOWS_AGE_S};
	json_t *j[3] = {0}, *view = NULL;
	int rc = ask_all(source, method, 3, &flows, j, e);

	if (!rc) {
		view = view_make(j[0], j[1], j[2]);
		rc = print(view, ret_text, ret_len, e);
	}
	json_decref(view);
	for (size_t i = 0; i < 3; i++)
		json_decref(j[i]);
	return rc;
}

static int print_result(const struct pages_source *source, const char *method,
			const struct ctl_args *a, char **ret_text, size_t *ret_len, struct err *e)
{
	json_t *j = NULL;
	int rc = ask_all(source, &method, 1, a, &j, e);

	if (!rc)
		rc = print(j, ret_text, ret_len, e);
	json_decref(j);
	return rc;
}

int pages_events(const struct pages_source *source, char **ret_text, size_t *ret_len, struct err *e)
{
	const struct ctl_args a = {.has = CTL_BIT(count), .count = PAGES_EVENTS};
	const char *method = "events";
	json_t *j = NULL;
	int rc = ask_all(source, &method, 1, &a, &j, e);
	json_t *events = json_object_get(j, "events");

	/* These events have private values. pages_changes() has the public ones. */
	for (size_t i = json_array_size(events); i--;)
		if (!strcmp(ctl_text_of(json_array_get(events, i), "kind"), "change"))
			json_array_remove(events, i);
	if (!rc)
		rc = print(j, ret_text, ret_len, e);
	json_decref(j);
	return rc;
}

int pages_history(const struct pages_source *source, char **ret_text, size_t *ret_len,
		  struct err *e)
{
	const struct ctl_args a = {.has = CTL_BIT(count), .count = VIEW_SERVICES};

	return print_result(source, "history", &a, ret_text, ret_len, e);
}

int pages_changes(const struct pages_source *source, char **ret_text, size_t *ret_len,
		  struct err *e)
{
	const struct ctl_args a = {.has = CTL_BIT(verb), .verb = "marks"};

	return print_result(source, "change.list", &a, ret_text, ret_len, e);
}
