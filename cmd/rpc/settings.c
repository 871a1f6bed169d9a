/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Reads a backend's settings from text, and converts them to and from the parameters of a request. */
#include <errno.h>
#include <string.h>

#include "cmd/rpc/args.h"
#include "edge/base/value.h"
#include "edge/health/process_watch.h"
#include "edge/route/quic_id.h"

#define PARAM(with, key, param, ...) CTL_A_##param,
static const enum ctl_arg params[] = {SETTING_TABLE(PARAM, )};

int ctl_setting_parse(struct model_backend *b, const struct model_setting *s, const char *text,
		      struct err *e)
{
	uint64_t n = 0;
	bool is_on;

	switch (s->kind) {
	case SETTING_LIMIT:
		if (!value_is_off(text) && value_parse_number(text, VALUE_COUNT, s->max, &n))
			return err_set(e, -EINVAL, "a number from 1 to %u, or off", s->max);
		model_setting_put(b, s, (uint32_t)n);
		break;
	case SETTING_SWITCH:
	case SETTING_FLAG:
		if (value_parse_bool(text, &is_on))
			return err_set(e, -EINVAL, "yes or no");
		model_setting_put(b, s, is_on);
		break;
	case SETTING_RANGE:
		if (ip_parse_port_range(text, &b->ports))
			return err_set(e, -EINVAL, "one range such as 5000-5999");
		break;
	case SETTING_WEIGHT:
		if (value_parse_number(text, VALUE_COUNT, s->max, &n))
			return err_set(e, -EINVAL, "a number from 1 to %u", s->max);
		b->weight = (uint16_t)n;
		break;
	case SETTING_QUIC_ID:
		if (quic_id_parse(text, &b->quic_id))
			return err_set(e, -EINVAL, "8 hex digits (0-9, a-f) that are not all zero");
		break;
	case SETTING_WATCH:
		if (watch_check(text, e))
			return -EBADMSG;
		snprintf(b->watch, sizeof(b->watch), "%s", text);
		break;
	case SETTING_CHECK:
		is_on = strcmp(text, "default") != 0;
		if (model_check_parse(is_on ? text : "none", &b->check, e))
			return -EBADMSG;
		b->inherits_check = false;
		b->declines_check = is_on && b->check.kind == MODEL_CHECK_NONE;
		break;
	case SETTING_TARGET:
		return model_proxy_set(b, text, e) ? -EBADMSG : 0;
	}
	return 0;
}

static int edit_one(const struct ctl_args *a, const struct model_setting *s,
		    struct model_backend *b, struct err *e)
{
	enum ctl_arg param = params[s - model_settings];
	bool is_given = s->kind == SETTING_RANGE ? a->ports.count : a->has & CTL_ARG_BIT(param);
	bool is_off = s->kind == SETTING_SWITCH && (a->has & CTL_ARG_BIT(param + 1));
	char number[24];
	const char *text = number;
	struct err why;
	int rc;

	if (is_given && is_off)
		return err_set(e, -EINVAL, "only one of %s and --no%s can be given", s->option,
			       s->option + 1);
	if (!is_given && !is_off)
		return 0;
	if (s->kind == SETTING_SWITCH || s->kind == SETTING_FLAG)
		text = is_off ? "no" : "yes";
	else if (s->kind == SETTING_WEIGHT)
		snprintf(number, sizeof(number), "%llu", (unsigned long long)a->weight);
	else
		text = s->kind == SETTING_RANGE ? a->ports.text[0] : ctl_args_text(a, param);
	rc = ctl_setting_parse(b, s, text, &why);
	if (rc == -EINVAL)
		return err_set(e, rc, "%s: got '%.60s', expected %.80s", s->option, text, why.text);
	return rc ? err_set(e, -EINVAL, "%s", why.text) : 0;
}

int ctl_args_backend_edit(const struct ctl_args *a, struct model_backend *b, struct err *e)
{
	struct model_backend edited = *b;

	if (a->ports.count > 1)
		return err_set(e, -EINVAL, "--ports: got %zu ranges, expected one", a->ports.count);
	if (a->has & CTL_BIT(proxy))
		edited.has_proxy_protocol = false;
	for (const struct model_setting *s = model_settings; s->key; s++)
		if (edit_one(a, s, &edited, e))
			return -EINVAL;
	*b = edited;
	return 0;
}

void ctl_args_put_settings(struct ctl_args *a, const struct model_backend *b)
{
	char text[MODEL_CHECK_TEXT_MAX];

	for (const struct model_setting *s = model_settings; s->key; s++) {
		bool is_bool = s->kind == SETTING_SWITCH || s->kind == SETTING_FLAG;

		if (s->is_in_files && model_setting_text(b, s, text)) /* a valid value fits */
			(void)ctl_args_set(a, params[s - model_settings], is_bool ? "1" : text,
					   s->key, NULL);
	}
}
