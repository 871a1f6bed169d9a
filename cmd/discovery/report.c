/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/discovery/report.h"

#include <errno.h>
#include <string.h>

#include "cmd/rpc/client.h"
#include "cmd/rpc/containers.h"
#include "cmd/rpc/json.h"

#define ANSWER_S 10 /* of edged */

json_t *discovery_call(const char *control, const char *method, const struct ctl_args *args,
		       struct err *e)
{
	const msgpack_object *result;
	struct ctl_client *client;
	json_t *json = NULL;

	if (ctl_connect_for(control, ANSWER_S, &client, e))
		return NULL;
	if (!ectl_call(client, method, args, &result, e) && !(json = ctl_to_json(result)))
		err_set(e, -ENOMEM, "out of memory");
	ctl_disconnect(client);
	return json;
}

json_t *discovery_report_packed(const char *control, const msgpack_sbuffer *items, struct err *e)
{
	const struct ctl_args args = {.has = CTL_BIT(items),
				      .items = {(const uint8_t *)items->data, items->size}};

	return discovery_call(control, CTL_CONTAINERS_METHOD, &args, e);
}

json_t *discovery_report(const char *control, const struct container_report *report, struct err *e)
{
	msgpack_sbuffer items = {0};
	json_t *result;

	ctl_containers_pack(report, &items);
	result = discovery_report_packed(control, &items, e);
	msgpack_sbuffer_destroy(&items);
	return result;
}

bool discovery_is_news(char last[CONTAINER_TEXT_MAX], const char *text)
{
	bool is_new = strncmp(last, text, CONTAINER_TEXT_MAX - 1) != 0;

	snprintf(last, CONTAINER_TEXT_MAX, "%s", text);
	return is_new;
}
