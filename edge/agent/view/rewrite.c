/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Writes records so that the fields of newer versions survive (edge/model/merge.h). */
#include <errno.h>
#include <string.h>

#include "edge/agent/view/view.h"
#include "edge/model/merge.h"

bool agent_record_get(const struct agent *a, uint8_t kind, const char *key,
		      struct record *ret_record)
{
	return gossip_core_get_record(a->core,
				      record_scope_of(kind) == RECORD_SHARED ? NULL : &a->self,
				      kind, key, ret_record);
}

/* A value that crashed edged is not decoded again: the former value, which is in force, stands for it. */
static struct model_bytes stored_value(const struct agent *a, uint8_t kind, const char *key)
{
	const struct poison_entry *e;
	struct record r;

	if (!agent_record_get(a, kind, key, &r))
		return (struct model_bytes){0};
	if (!poison_is_held(a->poison, &r))
		return (struct model_bytes){r.value, r.value_len};
	e = poison_find(a->poison, &r);
	return e && e->has_former ? (struct model_bytes){e->former, e->former_len}
				  : (struct model_bytes){0};
}

int agent_record_merge(const struct agent *a, uint8_t kind, const char *key, const uint8_t *value,
		       int len, uint8_t ret_value[RECORD_VALUE_MAX])
{
	return len < 0 ? len
		       : model_merge(kind, stored_value(a, kind, key),
				     (struct model_bytes){value, (size_t)len}, ret_value);
}

int agent_record_put(struct agent *a, uint8_t kind, const char *key, const uint8_t *value, int len,
		     bool is_urgent)
{
	uint8_t merged[RECORD_VALUE_MAX];

	len = agent_record_merge(a, kind, key, value, len, merged);
	return agent_put(a, kind, key, merged, len, is_urgent);
}

const char *agent_record_error(int err)
{
	if (err == -EPROTONOSUPPORT)
		return "this version cannot read the current record (see edgectl quarantine list); "
		       "change the service on a newer node, or remove it and add it again";
	if (err == -EPERM)
		return "not permitted on this node, which is removed or not in service_writers; "
		       "use "
		       "another node";
	return strerror(-err);
}
