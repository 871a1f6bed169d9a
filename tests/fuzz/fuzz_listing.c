/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* A container engine's reply, read as a listing, as details and as an event; the same bytes also as a report to edged.
 * Whatever the labels are, edged must accept the entries: one container must not spoil the report of all. */
#include <stdlib.h>
#include <string.h>

#include "cmd/discovery/parse.h"
#include "cmd/labels/listing.h"
#include "cmd/rpc/containers.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const char patterns[][MODEL_NAME_MAX] = {"web", "d*"};

static void check_entry(const struct container_entry *en)
{
	if (!en->service[0] == !en->problem[0] || en->settings.check.kind == MODEL_CHECK_EXEC)
		abort();
	if (en->service[0] && strcmp(en->service, "web") != 0 && en->service[0] != 'd')
		abort();
	for (const char *c = en->problem; *c; c++)
		if ((unsigned char)*c < ' ')
			abort();
}

static void check_container(struct labels *l)
{
	struct container_report again, report = {.entry = l->entry, .count = l->count};
	msgpack_sbuffer sb;

	for (size_t i = 0; i < l->count; i++) {
		check_entry(&l->entry[i]);
		snprintf(l->entry[i].watch, sizeof(l->entry[i].watch), "pid:1:1");
	}
	msgpack_sbuffer_init(&sb);
	ctl_containers_pack(&report, &sb);
	if (ctl_containers_read((const uint8_t *)sb.data, sb.size, &again, NULL) ||
	    again.count != l->count)
		abort();
	free(again.entry);
	msgpack_sbuffer_destroy(&sb);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct labels_allowed allowed = {patterns, 2};
	struct container_report report;
	char *text = malloc(size + 1);
	json_t *json, *item;
	struct listed listed;
	size_t i;

	if (!text)
		return 0;
	json = discovery_parse(memcpy(text, data, size), size, LISTING_PARSED_MAX, NULL);
	listing_drop_internal(json, json);
	listing_share_networks(json);
	json_array_foreach(json, i, item)
	{
		if (!listing_read_container(item, &allowed, &listed))
			check_container(&listed.labels);
	}
	if (listing_read_details(json).pid < 0 || strchr(listing_read_event(json).id, '/'))
		abort();
	json_decref(json);
	free(text);
	if (!ctl_containers_read(data, size, &report, NULL))
		free(report.entry);
	return 0;
}
