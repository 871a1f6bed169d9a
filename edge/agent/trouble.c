/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Problems that only this node can see go into a record of its own; those of others are read from theirs. */
#include <errno.h>

#include "edge/agent/shell.h"

_Static_assert(AGENT_TEXT_MAX <= MODEL_TROUBLE_TEXT_MAX, "a sentence is told whole");

int agent_trouble_tell(struct agent *a, const enum problem *id, const char *const *text,
		       size_t count)
{
	struct model_trouble t = {0};
	uint8_t buf[RECORD_VALUE_MAX];
	struct gossip_member self;
	int len, err;

	if (!count) {
		err = agent_del(a, MODEL_KIND_TROUBLE, MODEL_TROUBLE_KEY, true);
		agent_pump(a);
		return err == -ENOENT ? 0 : err;
	}
	if (!gossip_core_member_get(a->core, &a->self, &self))
		return -ENOENT;
	t.boot_nonce = self.boot_nonce;
	for (; t.count < count && t.count < MODEL_TROUBLES_MAX; t.count++) {
		t.problem[t.count] = id[t.count];
		/* An older node copies the text into its `problems`, which must have the phrase. */
		problem_add_phrase(id[t.count], text[t.count], t.text[t.count], sizeof(t.text[0]));
	}
	t.left_out = (uint32_t)count - t.count;
	len = model_trouble_encode(&t, buf, sizeof(buf));
	err = agent_put(a, MODEL_KIND_TROUBLE, MODEL_TROUBLE_KEY, buf, len, true);
	agent_pump(a);
	return err;
}

bool agent_trouble_of(const struct agent *a, const struct gossip_member *m,
		      struct model_trouble *ret_trouble)
{
	struct model_trouble t;
	struct record r;

	if (!gossip_core_get_record(a->core, &m->id, MODEL_KIND_TROUBLE, MODEL_TROUBLE_KEY, &r) ||
	    model_trouble_decode(r.value, r.value_len, &t) || t.boot_nonce != m->boot_nonce)
		return false;
	*ret_trouble = t;
	return true;
}
