/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/rpc/containers.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "edge/health/process_watch.h"
#include "edge/model/fields.h"
#include "edge/model/ports.h"

#define REPORT_FIELDS 4
#define KUBERNETES "kubernetes"
#define POD_FIELDS ((size_t)3) /* precede the others in an entry from Kubernetes */
#define FIXED_FIELDS                                                                               \
	17 /* of an entry; its limits and switches follow in the order of their table */
#define ENTRY_FIELDS                                                                               \
	21 /* older releases accept no more, so later fields are sent only if they are set */

static bool is_appended(const struct model_setting *s)
{
	return s->is_label && s->kind <= SETTING_FLAG;
}

static size_t count_fields(const struct container_entry *en)
{
	size_t count = ENTRY_FIELDS, at = FIXED_FIELDS;

	for (const struct model_setting *s = model_settings; s->key; s++)
		if (is_appended(s) && ++at > count && model_setting_get(&en->settings, s))
			count = at;
	return count;
}

static void pack_text(msgpack_packer *pk, const char *text)
{
	msgpack_pack_str_with_body(pk, text, strlen(text));
}

static void pack_bool(msgpack_packer *pk, bool value)
{
	if (value)
		msgpack_pack_true(pk);
	else
		msgpack_pack_false(pk);
}

/* The array is empty, or has the UDP ports and then each pod's address and readiness. */
static void pack_pods(msgpack_packer *pk, const struct container_pods *pods)
{
	size_t port_count = pods->count ? MODEL_PORTS_MAX : 0;

	msgpack_pack_array(pk, port_count + 2 * (size_t)pods->count);
	for (size_t i = 0; i < port_count; i++)
		msgpack_pack_uint16(pk, pods->udp_port[i]);
	for (size_t i = 0; i < pods->count; i++) {
		msgpack_pack_bin_with_body(pk, pods->addr[i].b, sizeof(pods->addr[i].b));
		pack_bool(pk, pods->is_ready[i]);
	}
}

static void pack_entry(msgpack_packer *pk, const struct container_entry *en, bool is_kubernetes)
{
	char check[MODEL_CHECK_TEXT_MAX];
	size_t fields = count_fields(en);

	msgpack_pack_array(pk, fields + POD_FIELDS * is_kubernetes);
	if (is_kubernetes) {
		pack_bool(pk, en->settings.intake.is_terminating);
		pack_bool(pk, en->has_no_pods);
		pack_pods(pk, &en->pods);
	}
	pack_text(pk, en->container.name);
	msgpack_pack_uint8(pk, en->container.health);
	pack_bool(pk, en->container.is_stopping);
	msgpack_pack_uint8(pk, en->stop_count);
	pack_text(pk, en->watch);
	pack_text(pk, en->problem);
	pack_bool(pk, en->is_kept);
	pack_bool(pk, en->is_waiting);
	pack_text(pk, en->service);
	msgpack_pack_bin_with_body(pk, en->addr[0].b, sizeof(en->addr[0].b));
	msgpack_pack_bin_with_body(pk, en->addr[1].b, sizeof(en->addr[1].b));
	msgpack_pack_uint16(pk, en->port);
	model_port_map_pack(pk, &en->port_map);
	msgpack_pack_uint16(pk, en->settings.weight);
	msgpack_pack_uint16(pk, en->settings.ports.lo);
	msgpack_pack_uint16(pk, en->settings.ports.hi);
	/* "none" stands for a container without the label, as it does in the reports of older releases. */
	pack_text(pk,
		  en->settings.declines_check ? "" : model_check_text(&en->settings.check, check));
	for (const struct model_setting *s = model_settings; fields > FIXED_FIELDS; s++) {
		if (!is_appended(s))
			continue;
		if (s->kind == SETTING_LIMIT)
			msgpack_pack_uint32(pk, model_setting_get(&en->settings, s));
		else
			pack_bool(pk, model_setting_get(&en->settings, s));
		fields--;
	}
}

void ctl_containers_pack(const struct container_report *report, msgpack_sbuffer *out)
{
	msgpack_packer pk;

	msgpack_packer_init(&pk, out, msgpack_sbuffer_write);
	msgpack_pack_array(&pk, REPORT_FIELDS + (size_t)report->is_kubernetes);
	if (report->is_kubernetes)
		pack_text(&pk, KUBERNETES);
	pack_text(&pk, report->socket);
	msgpack_pack_uint8(&pk, report->outcome);
	pack_text(&pk, report->error);
	msgpack_pack_array(&pk, report->count);
	for (size_t i = 0; i < report->count; i++)
		pack_entry(&pk, &report->entry[i], report->is_kubernetes);
}

static int read_printable(struct mp_reader *r, char *ret_text, size_t cap)
{
	if (mp_read_text(r, ret_text, cap))
		return -EBADMSG;
	model_clean_text(ret_text, strlen(ret_text));
	return 0;
}

/* Labels never run a program and watch only a process, whatever the sender has let through. */
static bool is_allowed(const struct container_entry *en, bool is_kubernetes)
{
	bool is_process = !strncmp(en->watch, "pid:", 4) && !watch_check(en->watch, NULL);
	bool is_service = !strncmp(en->watch, NODE_PORTS_WATCH, strlen(NODE_PORTS_WATCH)) &&
			  !en->port && !en->settings.is_outbound;

	if (!en->service[0])
		return true;
	return !model_name_check(en->service) && en->settings.check.kind != MODEL_CHECK_EXEC &&
	       (is_kubernetes ? is_service : is_process) &&
	       model_is_node_port(&en->port_map) == is_kubernetes &&
	       !en->settings.ports.lo == !en->settings.ports.hi &&
	       en->settings.ports.lo <= en->settings.ports.hi;
}

static int read_appended(struct mp_reader *r, size_t count, struct model_backend *b)
{
	for (const struct model_setting *s = model_settings; s->key && count; s++) {
		void *field = (char *)b + s->offset;

		if (!is_appended(s))
			continue;
		if (s->kind == SETTING_LIMIT ? model_read_u32(r, s->max, field)
					     : mp_read_bool(r, field))
			return -EBADMSG;
		count--;
	}
	while (count && !mp_skip(r)) /* the settings of a later release */
		count--;
	return count ? -EBADMSG : 0;
}

static int read_pods(struct mp_reader *r, struct container_pods *pods)
{
	size_t fields;

	if (mp_read_array(r, MODEL_PORTS_MAX + 2 * CONTAINER_PODS_MAX, &fields))
		return -EBADMSG;
	if (!fields)
		return 0;
	if (fields <= MODEL_PORTS_MAX || (fields - MODEL_PORTS_MAX) % 2)
		return -EBADMSG;
	for (size_t i = 0; i < MODEL_PORTS_MAX; i++)
		if (model_read_u16(r, UINT16_MAX, &pods->udp_port[i]))
			return -EBADMSG;
	pods->count = (uint16_t)((fields - MODEL_PORTS_MAX) / 2);
	for (size_t i = 0; i < pods->count; i++)
		if (mp_read_bytes(r, pods->addr[i].b, sizeof(pods->addr[i].b)) ||
		    mp_read_bool(r, &pods->is_ready[i]))
			return -EBADMSG;
	return 0;
}

static int read_entry(struct mp_reader *r, struct container_entry *en, bool is_kubernetes)
{
	char check[MODEL_CHECK_TEXT_MAX];
	struct err why;
	size_t fields;

	if (mp_read_array(r, UINT8_MAX, &fields) ||
	    fields < ENTRY_FIELDS + POD_FIELDS * is_kubernetes ||
	    (is_kubernetes && mp_read_bool(r, &en->settings.intake.is_terminating)) ||
	    (is_kubernetes && mp_read_bool(r, &en->has_no_pods)) ||
	    (is_kubernetes && read_pods(r, &en->pods)) ||
	    read_printable(r, en->container.name, sizeof(en->container.name)) ||
	    model_read_u8(r, MODEL_CONTAINER_STARTING, &en->container.health) ||
	    mp_read_bool(r, &en->container.is_stopping) ||
	    model_read_u8(r, UINT8_MAX, &en->stop_count) ||
	    read_printable(r, en->watch, sizeof(en->watch)) ||
	    read_printable(r, en->problem, sizeof(en->problem)) || mp_read_bool(r, &en->is_kept) ||
	    mp_read_bool(r, &en->is_waiting) || mp_read_text(r, en->service, sizeof(en->service)) ||
	    mp_read_bytes(r, en->addr[0].b, sizeof(en->addr[0].b)) ||
	    mp_read_bytes(r, en->addr[1].b, sizeof(en->addr[1].b)) ||
	    model_read_u16(r, UINT16_MAX, &en->port) || model_port_map_read(r, &en->port_map) ||
	    model_read_u16(r, MODEL_WEIGHT_MAX, &en->settings.weight) ||
	    model_read_u16(r, UINT16_MAX, &en->settings.ports.lo) ||
	    model_read_u16(r, UINT16_MAX, &en->settings.ports.hi) ||
	    mp_read_text(r, check, sizeof(check)) ||
	    model_check_parse(check[0] ? check : "none", &en->settings.check, &why) ||
	    read_appended(r, fields - FIXED_FIELDS - POD_FIELDS * is_kubernetes, &en->settings))
		return -EBADMSG;
	en->settings.declines_check = !check[0];
	return en->container.name[0] && is_allowed(en, is_kubernetes) ? 0 : -EBADMSG;
}

int ctl_containers_read(const uint8_t *buf, size_t len, struct container_report *ret_report,
			struct err *e)
{
	struct container_report report = {0};
	struct mp_reader r;
	char kind[sizeof(KUBERNETES)];
	size_t fields = 0;

	mp_reader_init(&r, buf, len);
	report.is_kubernetes =
		!mp_read_array(&r, REPORT_FIELDS + 1, &fields) && fields > REPORT_FIELDS;
	if (fields < REPORT_FIELDS ||
	    (report.is_kubernetes &&
	     (mp_read_text(&r, kind, sizeof(kind)) || strcmp(kind, KUBERNETES) != 0)) ||
	    read_printable(&r, report.socket, sizeof(report.socket)) ||
	    model_read_u8(&r, CONTAINER_OUTCOMES - 1, &report.outcome) ||
	    read_printable(&r, report.error, sizeof(report.error)) ||
	    mp_read_array(&r, CONTAINER_ENTRIES_MAX, &report.count))
		return err_set(
			e, -EINVAL,
			"containers report: items: expected [socket, outcome, error, at most "
			"%d entries]",
			CONTAINER_ENTRIES_MAX);
	report.entry = calloc(report.count + 1, sizeof(*report.entry));
	if (!report.entry)
		return err_set(e, -ENOMEM, "out of memory");
	for (size_t i = 0; i < report.count; i++) {
		if (read_entry(&r, &report.entry[i], report.is_kubernetes)) {
			free(report.entry);
			return err_set(e, -EINVAL, "containers report: entry %zu is not valid", i);
		}
	}
	*ret_report = report;
	return 0;
}
