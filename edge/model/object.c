/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/model/object.h"

#include <errno.h>
#include <string.h>
#include <time.h>

#include "bpf/abi/dp_abi.h"
#include "edge/model/dial.h"
#include "edge/model/settings.h"

#define DIAL_PREFIX "dial."

const char *model_object_key(const struct model_declared *d, char key[MODEL_KEY_MAX])
{
	key[0] = 0;
	if (d->kind == MODEL_KIND_SERVICE)
		snprintf(key, MODEL_KEY_MAX, "%s", d->service.name);
	else if (d->kind == MODEL_KIND_BACKEND)
		(void)model_backend_key(&d->backend, key); /* an invalid backend has an empty key */
	else
		model_filter_key(&d->filter, key);
	return key;
}

int model_object_encode(const struct model_declared *d, uint8_t buf[RECORD_VALUE_MAX])
{
	switch (d->kind) {
	case MODEL_KIND_SERVICE:
		return model_service_encode(&d->service, buf, RECORD_VALUE_MAX);
	case MODEL_KIND_BACKEND:
		return model_backend_encode(&d->backend, buf, RECORD_VALUE_MAX);
	case MODEL_KIND_FILTER:
	case MODEL_KIND_LEASE:
		return model_filter_encode(&d->filter, buf, RECORD_VALUE_MAX);
	case MODEL_KIND_OVERRIDE:
		return model_override_encode(&d->override, buf, RECORD_VALUE_MAX);
	case MODEL_KIND_COUNTDOWN:
		return model_countdown_encode(&d->countdown, buf, RECORD_VALUE_MAX);
	case MODEL_KIND_WEIGHT:
		return model_weight_order_encode(&d->weight_order, buf, RECORD_VALUE_MAX);
	}
	return -EINVAL;
}

static int decode(struct model_bytes v, struct model_declared *d)
{
	switch (d->kind) {
	case MODEL_KIND_SERVICE:
		return model_service_decode(v.data, v.len, &d->service);
	case MODEL_KIND_BACKEND:
		return model_backend_decode(v.data, v.len, &d->backend);
	case MODEL_KIND_FILTER:
	case MODEL_KIND_LEASE:
		return model_filter_decode(v.data, v.len, &d->filter);
	case MODEL_KIND_OVERRIDE:
		return model_override_decode(v.data, v.len, &d->override);
	case MODEL_KIND_COUNTDOWN:
		return model_countdown_decode(v.data, v.len, &d->countdown);
	case MODEL_KIND_WEIGHT:
		return model_weight_order_decode(v.data, v.len, &d->weight_order);
	}
	return d->kind == RECORD_KIND_REMOVAL ? 0 : -EBADMSG;
}

struct model_declared *model_object_decode(uint8_t kind, struct model_bytes value,
					   struct model_declared *room)
{
	memset(room, 0, sizeof(*room));
	room->kind = kind;
	return value.len && !decode(value, room) ? room : NULL;
}

/* The elements of a list must be added one after another. */
static void add_field(struct model_fields *f, const char *name, const char *value)
{
	struct model_named_value *l = &f->field[f->count];

	if (f->count && !strcmp(l[-1].key, name)) {
		size_t len = strlen(l[-1].value);

		snprintf(l[-1].value + len, sizeof(l->value) - len, " %.64s", value);
	} else if (value[0]) {
		snprintf(l->key, sizeof(l->key), "%s", name);
		snprintf(l->value, sizeof(l->value), "%s", value);
		f->count++;
	}
}

static void add_number(struct model_fields *f, const char *name, uint64_t number)
{
	char text[24];

	snprintf(text, sizeof(text), "%llu", (unsigned long long)number);
	add_field(f, name, number ? text : "");
}

static void add_time(struct model_fields *f, const char *name, time_t unix_s)
{
	char text[48];
	struct tm tm;

	if (unix_s && gmtime_r(&unix_s, &tm) && strftime(text, sizeof(text), "%FT%TZ", &tm))
		add_field(f, name, text);
}

static void add_dials(struct model_fields *f, const char *list)
{
	char name[sizeof(f->field->key)], pct[4];
	struct model_dial d;

	while (model_dial_next(&list, &d)) {
		snprintf(name, sizeof(name), DIAL_PREFIX "%s", d.region);
		snprintf(pct, sizeof(pct), "%u", d.pct);
		add_field(f, name, pct);
	}
}

void model_fields_of(const struct model_declared *d, struct model_fields *f)
{
	struct model_line line;
	size_t cursor = 0;

	f->count = 0;
	switch (d ? d->kind : 0) {
	case MODEL_KIND_SERVICE:
	case MODEL_KIND_BACKEND:
		while (model_declared_next(d, &cursor, &line))
			if (!strcmp(line.key, "dial"))
				add_dials(f, line.value);
			else
				add_field(f, line.key, line.value);
		if (d->kind == MODEL_KIND_BACKEND && d->backend.is_draining)
			add_field(f, "draining", "yes");
		break;
	case MODEL_KIND_FILTER:
	case MODEL_KIND_LEASE:
		add_field(f, "action", d->filter.verb == DP_FILTER_DENY ? "deny" : "allow");
		add_field(f, "why", d->filter.why);
		add_field(f, "owner", d->filter.lease.owner);
		add_number(f, "seconds", d->filter.lease.duration_ms / 1000);
		break;
	case MODEL_KIND_OVERRIDE:
		add_field(f, "drained",
			  d->override.part == MODEL_DRAIN_EDGE	     ? "edge only"
			  : d->override.part == MODEL_DRAIN_BACKENDS ? "backends only"
								     : "yes");
		add_field(f, "reason", d->override.reason);
		add_time(f, "until", (time_t)d->override.expires_unix_s);
		break;
	case MODEL_KIND_WEIGHT:
		add_number(f, "weight", d->weight_order.weight);
		break;
	case RECORD_KIND_REMOVAL:
		add_field(f, "removed", "yes");
		break;
	}
}

const char *model_field_value(const struct model_fields *f, const char *name)
{
	for (size_t i = 0; i < f->count; i++)
		if (!strcmp(f->field[i].key, name))
			return f->field[i].value;
	return "";
}

static void copy_service_field(struct model_service *to, const struct model_service *from,
			       const char *name)
{
	if (!strcmp(name, "vip")) {
		memcpy(to->vip, from->vip, sizeof(to->vip));
		to->vip_count = from->vip_count;
	} else if (!strcmp(name, "port")) {
		memcpy(to->port, from->port, sizeof(to->port));
		to->port_count = from->port_count;
	} else if (!strcmp(name, "edge")) {
		memcpy(to->edge, from->edge, sizeof(to->edge));
		to->edge_count = from->edge_count;
	} else if (!strcmp(name, "check")) {
		memcpy(to->check, from->check, sizeof(to->check));
	} else if (!strcmp(name, "hash")) {
		to->hash = from->hash;
	}
#define X(key, field, ...)                                                                         \
	if (!strcmp(name, key))                                                                    \
		to->policy.field = from->policy.field;
	POLICIES_IN_MAP(X)
#undef X
}

static bool copy_dial(struct model_service *to, const struct model_service *from,
		      const char *region)
{
	char dial[MODEL_NAME_MAX + 8];

	snprintf(dial, sizeof(dial), "%s:%u", region, model_dial_pct(from, region));
	return !model_dials_set(to, dial);
}

bool model_field_copy(struct model_declared *to, const struct model_declared *from,
		      const char *name)
{
	if (!strncmp(name, DIAL_PREFIX, strlen(DIAL_PREFIX)))
		return copy_dial(&to->service, &from->service, name + strlen(DIAL_PREFIX));
	if (to->kind == MODEL_KIND_SERVICE)
		copy_service_field(&to->service, &from->service, name);
	else if (to->kind != MODEL_KIND_BACKEND)
		*to = *from; /* every command states these objects whole */
	else if (!strcmp(name, "draining"))
		to->backend.is_draining = from->backend.is_draining;
	else
		model_setting_copy(&to->backend, &from->backend, name);
	return true;
}

void model_diff_begin(struct model_diff *d, const struct model_declared *was,
		      const struct model_declared *is)
{
	model_fields_of(was, &d->before);
	model_fields_of(is, &d->after);
	d->cursor = 0;
}

bool model_diff_next(struct model_diff *d)
{
	while (d->cursor < d->after.count + d->before.count) {
		size_t i = d->cursor++;
		bool is_set = i < d->after.count;

		d->name = is_set ? d->after.field[i].key : d->before.field[i - d->after.count].key;
		d->was = model_field_value(&d->before, d->name);
		d->is = model_field_value(&d->after, d->name);
		if (is_set ? strcmp(d->was, d->is) != 0 : !d->is[0])
			return true;
	}
	return false;
}

bool model_diff_has(const struct model_diff *d, const char *name)
{
	return strcmp(model_field_value(&d->before, name), model_field_value(&d->after, name)) != 0;
}
