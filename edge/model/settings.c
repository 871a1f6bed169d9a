/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/model/settings.h"

#include "edge/model/ports.h"

#include <stddef.h>
#include <string.h>

#define WEIGHT_DEFAULT 100

/* clang-format off */
#define ROW(type, key, param, kind, field, max, record, is_label, add, set, publish, option, help) \
	{key, record, "--" option, SETTING_##kind, offsetof(type, field), sizeof(((type *)0)->field), \
	 max, is_label, SETTING_##add != SETTING_NO},
const struct model_setting model_settings[] = {SETTING_TABLE(ROW, struct model_backend) {0}};
/* clang-format on */

const struct model_setting *model_setting_find(const char *key)
{
	for (const struct model_setting *s = model_settings; s->key; s++)
		if (!strcmp(s->key, key))
			return s;
	return NULL;
}

struct model_backend model_backend_default(void)
{
	struct model_backend b = {.weight = WEIGHT_DEFAULT};

	model_check_default(MODEL_CHECK_NONE, &b.check);
	return b;
}

bool model_backend_declares_check(const struct model_backend *b)
{
	return b->declines_check || (b->check.kind != MODEL_CHECK_NONE && !b->inherits_check);
}

bool model_backend_inherit_check(struct model_backend *b, const struct model_service *s)
{
	char was[MODEL_CHECK_TEXT_MAX], is[MODEL_CHECK_TEXT_MAX];
	struct model_check c;

	if (model_backend_declares_check(b) || (!s->check[0] && !b->inherits_check))
		return false;
	/* The text comes from another node. Only root may point a check at other ports of a relay's target or of a Kubernetes node. */
	if (model_check_parse(s->check, &c, NULL) || c.kind == MODEL_CHECK_EXEC ||
	    (c.port && (b->proxy[0] || model_is_node_port(&b->port_map))))
		model_check_default(MODEL_CHECK_NONE, &c);
	model_check_text(&b->check, was);
	b->check = c;
	b->inherits_check = c.kind != MODEL_CHECK_NONE;
	return strcmp(was, model_check_text(&c, is)) != 0;
}

uint32_t model_setting_get(const struct model_backend *b, const struct model_setting *s)
{
	const void *field = (const char *)b + s->offset;

	return s->kind == SETTING_LIMIT ? *(const uint32_t *)field : *(const bool *)field;
}

void model_setting_put(struct model_backend *b, const struct model_setting *s, uint32_t value)
{
	void *field = (char *)b + s->offset;

	if (s->kind == SETTING_LIMIT)
		*(uint32_t *)field = value;
	else
		*(bool *)field = value;
}

bool model_setting_text(const struct model_backend *b, const struct model_setting *s,
			char buf[MODEL_CHECK_TEXT_MAX])
{
	const char *field = (const char *)b + s->offset;
	const size_t cap = MODEL_CHECK_TEXT_MAX;

	if (field == (const char *)&b->is_portless && !b->port)
		return false; /* a file says this by leaving the port out */
	switch (s->kind) {
	case SETTING_LIMIT:
		return model_setting_get(b, s) && snprintf(buf, cap, "%u", model_setting_get(b, s));
	case SETTING_SWITCH:
	case SETTING_FLAG:
		return model_setting_get(b, s) && snprintf(buf, cap, "yes");
	case SETTING_RANGE:
		return b->ports.lo &&
		       snprintf(buf, cap, b->ports.lo == b->ports.hi ? "%u" : "%u-%u", b->ports.lo,
				b->ports.hi);
	case SETTING_WEIGHT:
		return snprintf(buf, cap, "%u", b->weight);
	case SETTING_CHECK:
		return model_backend_declares_check(b) && model_check_text(&b->check, buf);
	case SETTING_QUIC_ID:
		return b->quic_id && snprintf(buf, cap, "%08x", b->quic_id);
	case SETTING_WATCH:
	case SETTING_TARGET:
		return field[0] && snprintf(buf, cap, "%s", field);
	}
	return false;
}

void model_setting_copy(struct model_backend *to, const struct model_backend *from, const char *key)
{
	const struct model_setting *s = model_setting_find(key);

	if (s)
		memmove((char *)to + s->offset, (const char *)from + s->offset, s->size);
	if (s && s->kind == SETTING_CHECK) {
		to->inherits_check = from->inherits_check;
		to->declines_check = from->declines_check;
	}
}
