/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/labels/labels.h"

#include <errno.h>
#include <fnmatch.h>
#include <string.h>
#include <strings.h>

#include "cmd/rpc/args.h"
#include "edge/base/suggest.h"

#define PREFIX "edge."
#define SERVICE_LABEL PREFIX "service"
#define NETWORK_MAX 256
#define LABEL_MAX 80 /* edge.SERVICE.KEY */

/* The keys other than "service". Returns NULL after the last one. */
static const char *key_name(size_t i)
{
	if (!i--)
		return "port";
	for (const struct model_setting *s = model_settings; s->key; s++)
		if (s->is_label && !i--)
			return s->key;
	return i ? NULL : "network";
}

static int refuse(const char *label, const char *value, const char *expected, struct err *e)
{
	return err_set(e, -EINVAL, "label %.60s: got '%.40s', expected %s", label, value, expected);
}

static bool is_allowed(const struct labels_allowed *allowed, const char *service)
{
	for (size_t i = 0; i < allowed->count; i++)
		if (!fnmatch(allowed->pattern[i], service, 0))
			return true;
	return false;
}

static bool has_service(const struct labels *l, const char *name, size_t len)
{
	for (size_t i = 0; i < l->count; i++)
		if (strlen(l->entry[i].service) == len && !memcmp(l->entry[i].service, name, len))
			return true;
	return false;
}

/* "web" or "web,dns" */
static int read_services(const char *value, const struct labels_allowed *allowed, struct labels *l,
			 struct err *e)
{
	for (const char *at = value;; at++) {
		char name[MODEL_NAME_MAX + 1];
		struct container_entry *en;
		size_t len;

		at += strspn(at, " ");
		len = strcspn(at, ",");
		snprintf(name, sizeof(name), "%.*s", (int)(len < sizeof(name) ? len : sizeof(name)),
			 at);
		if (model_name_check(name))
			return refuse(SERVICE_LABEL, value, "service names separated by commas", e);
		if (has_service(l, name, len))
			return refuse(SERVICE_LABEL, value, "each service only once", e);
		if (l->count == LABELS_SERVICES_MAX)
			return refuse(SERVICE_LABEL, value, "at most 8 services", e);
		if (!is_allowed(allowed, name))
			return err_set(e, -EINVAL,
				       "label " SERVICE_LABEL ": service %s is not allowed by "
				       "[containers] allow in this node's edge.conf",
				       name);
		en = &l->entry[l->count];
		*en = (struct container_entry){.settings = model_backend_default()};
		memcpy(en->service, name, len);
		l->network[l->count++] = NULL;
		at += len;
		if (!*at)
			return 0;
	}
}

/* edge.KEY or edge.SERVICE.KEY */
static int check_name(const char *label, const struct labels *l, struct err *e)
{
	const char *rest = label + strlen(PREFIX), *dot = strchr(rest, '.');
	const char *key = dot ? dot + 1 : rest;
	struct suggestion s = {.typed = key, .typed_len = strlen(key)};
	bool is_known = !strcmp(label, SERVICE_LABEL);
	char keys[CONTAINER_TEXT_MAX] = "service";

	for (size_t i = 0; key_name(i); i++)
		is_known |= !strcmp(key, key_name(i)) && !strncmp(label, PREFIX, strlen(PREFIX));
	if (is_known && dot && l->count && !has_service(l, rest, (size_t)(dot - rest)))
		return err_set(e, -EINVAL,
			       "label %.60s is for a service that " SERVICE_LABEL " does not list",
			       label);
	if (is_known)
		return 0;
	for (size_t i = 0; model_policy_name(i); i++)
		if (!strcmp(key, model_policy_name(i)))
			return err_set(e, -EINVAL,
				       "label %.60s: labels cannot change a service; use edgectl "
				       "service set SERVICE %s=VALUE",
				       label, key);
	for (size_t i = 0; key_name(i); i++)
		suggestion_offer(&s, key_name(i));
	suggestion_offer(&s, "service");
	if (s.best && !strcmp(s.best, "service"))
		key = rest;
	if (s.best)
		return err_set(e, -EINVAL, "unknown label %.60s; did you mean " PREFIX "%.*s%s?",
			       label, (int)(key - rest), rest, s.best);
	for (size_t i = 0; key_name(i); i++)
		snprintf(keys + strlen(keys), sizeof(keys) - strlen(keys),
			 key_name(i + 1) ? ", %s" : " or %s", key_name(i));
	return err_set(e, -EINVAL, "unknown label %.60s; expected %s after '" PREFIX "'", label,
		       keys);
}

/* "egde.service", "edge_service" */
static bool resembles_service(const char *label)
{
	struct suggestion s = {.typed = label, .typed_len = strlen(label)};

	if (s.typed_len + 1 < strlen(SERVICE_LABEL) || s.typed_len > strlen(SERVICE_LABEL) + 1)
		return false;
	suggestion_offer(&s, SERVICE_LABEL);
	return s.best && s.distance <= 1;
}

static int check_names(json_t *object, const struct labels *l, struct err *e)
{
	const char *label;
	bool has_any = false;
	json_t *value;

	json_object_foreach(object, label, value)
	{
		if (strncasecmp(label, PREFIX, strlen(PREFIX)) != 0) {
			if (!l->count && resembles_service(label))
				return err_set(e, -EINVAL,
					       "unknown label %.60s; did you mean " SERVICE_LABEL
					       "?",
					       label);
			continue;
		}
		has_any = true;
		if (check_name(label, l, e))
			return -EINVAL;
		if (!json_is_string(value))
			return err_set(e, -EINVAL, "label %.60s: expected text", label);
	}
	if (l->count)
		return 0;
	return has_any ? err_set(e, -EINVAL, "the label " SERVICE_LABEL " is missing") : -ENOENT;
}

static int read_setting(const struct model_setting *s, const char *label, const char *value,
			struct model_backend *b, struct err *e)
{
	struct err why;
	int rc;

	if (s->kind == SETTING_CHECK && !strncmp(value, "exec", 4))
		return refuse(label, value, "another type of check: a label cannot run a program",
			      e);
	if (s->kind == SETTING_CHECK && strlen(value) >= MODEL_CHECK_TEXT_MAX)
		return refuse(label, value, "a shorter check", e);
	rc = ctl_setting_parse(b, s, value, &why);
	if (rc == -EINVAL)
		return refuse(label, value, why.text, e);
	return rc ? err_set(e, -EINVAL, "label %.50s: %.140s", label, why.text) : 0;
}

/* "80:8080,443:8443" */
static int read_port_map(const char *value, struct model_port_map *map)
{
	char copy[MODEL_PORTS_MAX * sizeof("65535:65535,")], *rest = copy;

	if (snprintf(copy, sizeof(copy), "%s", value) >= (int)sizeof(copy))
		return -EINVAL;
	for (struct model_port_pair *p = map->pair; rest && p < map->pair + MODEL_PORTS_MAX; p++) {
		char *to = strsep(&rest, ","), *from = strsep(&to, ":");

		if (!to || ip_parse_port(from + strspn(from, " "), &p->from) ||
		    ip_parse_port(to, &p->to))
			return -EINVAL;
		for (const struct model_port_pair *other = map->pair; other < p; other++)
			if (other->from == p->from)
				return -EINVAL;
	}
	return rest ? -EINVAL : 0;
}

static int read_value(const char *key, const char *label, const char *value, struct labels *l,
		      size_t i, struct err *e)
{
	struct container_entry *en = &l->entry[i];
	const struct model_setting *s = model_setting_find(key);

	if (s)
		return read_setting(s, label, value, &en->settings, e);
	if (!strcmp(key, "network")) {
		l->network[i] = value;
		return strlen(value) < NETWORK_MAX
			       ? 0
			       : refuse(label, value, "the name of a network", e);
	}
	if (ip_parse_port(value, &en->port) && read_port_map(value, &en->port_map))
		return refuse(label, value,
			      "one port from 1 to 65535, or pairs such as 80:8080,443:8443", e);
	return 0;
}

/* A label for this service takes precedence over the one for all services. An empty value selects the default. */
static int read_key(json_t *object, const char *key, struct labels *l, size_t i, struct err *e)
{
	char label[LABEL_MAX];
	const char *value;

	snprintf(label, sizeof(label), PREFIX "%s.%s", l->entry[i].service, key);
	value = json_string_value(json_object_get(object, label));
	if (!value) {
		snprintf(label, sizeof(label), PREFIX "%s", key);
		value = json_string_value(json_object_get(object, label));
	}
	return value && value[0] ? read_value(key, label, value, l, i, e) : 0;
}

int labels_read(json_t *object, const struct labels_allowed *allowed, struct labels *labels,
		struct err *e)
{
	const char *services = json_string_value(json_object_get(object, SERVICE_LABEL));
	const char *one_off =
		json_string_value(json_object_get(object, "com.docker.compose.oneoff"));
	int rc = 0;

	labels->count = 0;
	if (one_off && !strcasecmp(one_off, "true")) /* `compose run` copies its service's labels */
		return -ENOENT;
	if (services && !services[0]) /* this switches off the labels of an image */
		return -ENOENT;
	if (services)
		rc = read_services(services, allowed, labels, e);
	if (!rc)
		rc = check_names(object, labels, e);
	for (size_t i = 0; i < labels->count; i++)
		for (size_t k = 0; key_name(k) && !rc; k++)
			rc = read_key(object, key_name(k), labels, i, e);
	return rc;
}
