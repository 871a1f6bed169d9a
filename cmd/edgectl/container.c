/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* `container drain` and `container undrain`: all backends of one labelled container of this node. */
#include <errno.h>
#include <string.h>

#include "cmd/edgectl/edgectl.h"
#include "edge/base/clock.h"

#define EDGES_WAIT_MS 30000 /* without --wait */

struct container_options {
	uint64_t wait_ms; /* 0 without --wait */
};

static int own_name(struct ctl_client *c, char ret_name[ECTL_TEXT_MAX], struct err *e)
{
	const struct ctl_args none = {0};
	const msgpack_object *result;
	int rc = ectl_call(c, "node.list", &none, &result, e);

	if (rc)
		return rc;
	ret_name[0] = 0;
	for (size_t i = 0; i < ectl_count(result, "nodes"); i++)
		if (ectl_bool(ectl_at(result, "nodes", i), "is_self"))
			ectl_text(ectl_at(result, "nodes", i), "name", ret_name);
	return 0;
}

/* Appends the specs of the container's backends. */
static int list_backends(struct ctl_client *c, const char *container, json_t *specs, struct err *e)
{
	char self[ECTL_TEXT_MAX];
	const struct ctl_args none = {0};
	const msgpack_object *result;
	int rc = own_name(c, self, e);

	if (!rc)
		rc = ectl_call(c, "backend.list", &none, &result, e);
	if (rc)
		return rc;
	for (size_t i = 0; i < ectl_count(result, "backends"); i++) {
		const msgpack_object *b = ectl_at(result, "backends", i);

		if (container[0] && !strcmp(ectl_str(b, "container"), container) &&
		    !strcmp(ectl_str(b, "node"), self))
			json_array_append_new(specs, ectl_need(ctl_text_json(ectl_str(b, "spec"))));
	}
	if (json_array_size(specs))
		return 0;
	(void)err_set(
		e, -ENOENT,
		"this node has no backend from a container named '%.64s'; see edgectl backend "
		"list",
		container);
	return CTL_REFUSED;
}

/* The command line of `backend drain` or `backend undrain` for one of the specs. */
static struct ectl_line backend_line(const struct ectl_line *l, const json_t *specs, size_t i)
{
	struct ectl_line one = *l;

	one.command = ectl_find_exact(ectl_backend_commands, l->command->verb);
	one.args.has = (one.args.has & ~CTL_BIT(name)) | CTL_BIT(spec);
	snprintf(one.args.spec, sizeof(one.args.spec), "%s",
		 json_string_value(json_array_get(specs, i)));
	return one;
}

static int change_all(const struct ectl_line *l, struct ctl_client *c, struct err *e)
{
	const msgpack_object *result;
	int rc = ectl_change_confirmed(l, c, &result, e);

	if (!rc && !l->is_json)
		ectl_show_text(result);
	return rc;
}

static int run(const struct ectl_line *l, struct ctl_client *c, enum ectl_exit *ret_exit,
	       struct err *e)
{
	const struct container_options *o = l->options;
	struct ectl_drain_wait wait = {.begun_ms = clock_ms(CLOCK_MONOTONIC),
				       .limit_ms = o->wait_ms ? o->wait_ms : EDGES_WAIT_MS,
				       .ignores_flows = !o->wait_ms};
	bool is_drain = !strcmp(l->command->verb, "drain"), is_done = true;
	json_t *specs = ectl_need(json_array());
	int rc = list_backends(c, l->args.name, specs, e);

	if (!rc)
		rc = change_all(l, c, e);
	for (size_t i = 0; i < json_array_size(specs) && is_drain && is_done && !rc; i++) {
		struct ectl_line one = backend_line(l, specs, i);

		rc = ectl_drain_await(&one, c, &wait, &is_done, e);
	}
	if (!rc && l->is_json)
		ectl_print_json(json_pack("{s:b, s:O}", "is_done", is_done, "backends", specs));
	else if (!rc && is_drain && is_done)
		ectl_line("drained: all edges apply the drain%s",
			  o->wait_ms ? ", and no flow is left" : "");
	*ret_exit = is_done ? ECTL_OK : ECTL_REFUSED;
	json_decref(specs);
	return rc;
}

#define OWN(field) ECTL_OWN(struct container_options, field)

const struct ectl_command ectl_container_commands[] = {
	{.noun = "container",
	 .verb = "drain",
	 .method = "container.drain",
	 .help = "Stop sending new flows to a labelled container of this node.",
	 .details = "Drains all backends of the container, and returns when every edge applies the "
		    "drain. Open flows continue. The drain ends when the container restarts.",
	 .example = "edgectl container drain web-1",
	 .positional = {{"CONTAINER", ECTL_PARAM(name)}},
	 .option = {{"reason", "TEXT", "a note that edgectl status shows", ECTL_PARAM(reason)},
		    {"wait", "DURATION",
		     "also wait until no flow is left; exit with 1 if that takes longer than "
		     "DURATION (default: no limit)",
		     OWN(wait_ms), .unit = ECTL_MILLISECONDS, .max = ECTL_WAIT_MAX_MS,
		     .implied = "forever"},
		    ECTL_CHANGE_OPTIONS},
	 .options_bytes = sizeof(struct container_options),
	 .run = run},
	{.noun = "container",
	 .verb = "undrain",
	 .method = "container.undrain",
	 .help = "Send new flows to a drained container of this node again.",
	 .example = "edgectl container undrain web-1",
	 .positional = {{"CONTAINER", ECTL_PARAM(name)}},
	 .options_bytes = sizeof(struct container_options),
	 .option = {ECTL_CHANGE_OPTIONS},
	 .run = run},
	{0},
};
