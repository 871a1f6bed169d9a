/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Describes the items of the history. */
#include <string.h>

#include "bpf/abi/dp_abi.h"
#include "edge/history/entry.h"

struct history_subject history_subject_of(const struct history_item *item)
{
	const char *noun = item->kind == MODEL_KIND_OVERRIDE ? "drain of" : "weight of";
	struct history_subject s = {0};
	struct model_declared d;

	if (item->kind == RECORD_KIND_REMOVAL) {
		snprintf(s.name, sizeof(s.name), "removal of node %s",
			 item->role == HISTORY_WRITE ? item->field : item->key);
	} else if (item->kind == MODEL_KIND_OVERRIDE || item->kind == MODEL_KIND_WEIGHT) {
		snprintf(s.name, sizeof(s.name), "%s %s", noun, item->key);
		(void)sscanf(item->key, "backend/%*[^/]/%31[^/]", s.service); /* or of a node */
	} else if (item->kind == MODEL_KIND_SERVICE || item->kind == MODEL_KIND_BACKEND) {
		snprintf(s.name, sizeof(s.name), "%s %s",
			 item->kind == MODEL_KIND_SERVICE ? "service" : "backend", item->key);
		snprintf(s.service, sizeof(s.service), "%.*s", (int)strcspn(item->key, "/"),
			 item->key);
	} else if (model_object_decode(MODEL_KIND_FILTER, item->is.len ? item->is : item->was,
				       &d)) {
		model_declared_name(&d, s.name);
		memcpy(s.service, d.filter.service, sizeof(s.service));
	} else {
		snprintf(s.name, sizeof(s.name), "record %s", item->key);
	}
	return s;
}

void history_item_diff(const struct history_item *item, struct model_diff *ret_diff)
{
	struct model_declared was, is;
	const struct model_declared *before = model_object_decode(item->kind, item->was, &was);
	const struct model_declared *after = model_object_decode(item->kind, item->is, &is);

	/* An order replaces the weight of its backend, which an earlier order may not have set. */
	if (item->kind == MODEL_KIND_WEIGHT && item->role == HISTORY_WRITE && after) {
		was.weight_order.weight = is.weight_order.seen_weight;
		before = &was;
	}
	if ((item->was.len && !before) || (item->is.len && !after))
		before = after = NULL; /* an unreadable value has no known differences */
	model_diff_begin(ret_diff, before, after);
}

bool history_item_sets(const struct history_item *item, const char *field)
{
	struct model_diff d;

	history_item_diff(item, &d);
	return item->role == HISTORY_WRITE && model_diff_has(&d, field);
}

bool history_item_decides(const struct history_item *item, const char *field)
{
	return item->role == HISTORY_WRITE &&
	       (!item->was.len || !item->is.len || history_item_sets(item, field));
}

bool history_is_ban(struct model_bytes filter)
{
	struct model_filter f;

	return !model_filter_decode(filter.data, filter.len, &f) && f.verb == DP_FILTER_DENY &&
	       f.prefix.bits >= (ip_is_v4(&f.prefix.addr) ? 128 : 64);
}

bool history_is_same_object(const struct history_item *a, const struct history_item *b)
{
	return a->kind == b->kind && !strcmp(a->key, b->key);
}

const char *history_value_text(const char *value)
{
	return value[0] ? value : "(default)";
}

static void describe_conflict(const struct history_item *item, const struct model_diff *d,
			      char text[HISTORY_TEXT_MAX])
{
	const char *lost = history_value_text(model_field_value(&d->before, item->field));
	const char *kept = history_value_text(model_field_value(&d->after, item->field));

	if (!item->was.len)
		snprintf(text, HISTORY_TEXT_MAX, "its removal by change %08x was discarded",
			 item->loser_id);
	else if (!item->is.len)
		snprintf(text, HISTORY_TEXT_MAX,
			 "%.36s=%.200s of change %08x was discarded, and the removal stands",
			 item->field, lost, item->loser_id);
	else
		snprintf(text, HISTORY_TEXT_MAX,
			 "%.36s=%.128s of change %08x was discarded in favour of %.100s",
			 item->field, lost, item->loser_id, kept);
}

static bool is_edit(const struct history_item *item)
{
	return item->is.len && (item->was.len || item->kind == MODEL_KIND_WEIGHT);
}

const char *history_item_action(const struct history_item *item)
{
	if (is_edit(item))
		return "changed";
	return item->is.len ? "added" : "removed";
}

const char *history_item_text(const struct history_item *item, char text[HISTORY_TEXT_MAX])
{
	struct model_diff d;
	int len = 0;

	snprintf(text, HISTORY_TEXT_MAX, "%s", history_item_action(item));
	if (item->role != HISTORY_CONFLICT && !is_edit(item))
		return text;
	history_item_diff(item, &d);
	if (item->role == HISTORY_CONFLICT)
		describe_conflict(item, &d, text);
	while (item->role == HISTORY_WRITE && len < HISTORY_TEXT_MAX && model_diff_next(&d))
		len += snprintf(text + len, (size_t)(HISTORY_TEXT_MAX - len), "%s%s %s -> %s",
				len ? ", " : "", d.name, history_value_text(d.was),
				history_value_text(d.is));
	return text;
}
