/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/model/settings.h - access to a backend's settings through the rows of edge/model/setting_table.h. Pure.
 *
 * ctl_setting_parse() in cmd/rpc/args.h reads their text.
 */
#ifndef EDGE_MODEL_SETTINGS_H
#define EDGE_MODEL_SETTINGS_H

#include "edge/model/model.h"
#include "edge/model/setting_table.h"

enum model_setting_kind {
	SETTING_LIMIT,	/* a uint32_t from 1 to max; 0 is "off" */
	SETTING_SWITCH, /* a bool that the parameter no_PARAM turns off */
	SETTING_FLAG,	/* a bool that requests can only turn on */
	/* Each of these belongs to one setting. */
	SETTING_RANGE,
	SETTING_WEIGHT,
	SETTING_CHECK,
	SETTING_QUIC_ID,
	SETTING_WATCH,
	SETTING_TARGET,
};
enum model_setting_use { SETTING_NO, SETTING_RPC, SETTING_YES };

struct model_setting {
	const char *key, *record, *option;
	enum model_setting_kind kind;
	size_t offset, size; /* in struct model_backend */
	uint32_t max;
	bool is_label, is_in_files;
};
extern const struct model_setting model_settings[];		 /* ends with a NULL key */
const struct model_setting *model_setting_find(const char *key); /* NULL if there is none */

/* A backend with default settings, and without a service or address. */
struct model_backend model_backend_default(void);
/* Does the backend have a check of its own, which may be `none`? */
bool model_backend_declares_check(const struct model_backend *b);
/* Otherwise this gives it the service's default check. True if the backend's check has changed. */
bool model_backend_inherit_check(struct model_backend *b, const struct model_service *s);
/* These two are for limits, switches and flags. */
uint32_t model_setting_get(const struct model_backend *b, const struct model_setting *s);
void model_setting_put(struct model_backend *b, const struct model_setting *s, uint32_t value);
/* Writes the value as a file has it. Returns false if an export leaves the setting out. */
bool model_setting_text(const struct model_backend *b, const struct model_setting *s,
			char buf[MODEL_CHECK_TEXT_MAX]);
/* Copies one setting, even if it has its default, but no derived state such as an outbound block. Ignores an unknown key. */
void model_setting_copy(struct model_backend *to, const struct model_backend *from,
			const char *key);

#endif
