/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Brings the disk up to date after it has failed. The store's queue holds the changes, unless it has overflowed or the database
 * was replaced in the meantime. Then the database is written again from the core. */
#include <string.h>

#include "edge/agent/shell.h"
#include "edge/base/log.h"

void agent_member_store(struct agent *a, const struct gossip_member *m)
{
	struct store_member sm = {.id = m->id,
				  .port = m->addr.port,
				  .has_forwarder = m->has_forwarder,
				  .state = (uint8_t)m->state,
				  .generation = m->generation};

	memcpy(sm.pub, m->pub, sizeof(sm.pub));
	memcpy(sm.ip, m->addr.ip, sizeof(sm.ip));
	snprintf(sm.name, sizeof(sm.name), "%s", m->name);
	snprintf(sm.region, sizeof(sm.region), "%s", m->region);
	(void)store_write_member(a->store, &sm, NULL, NULL); /* the store's status shows failures */
}

/* A row whose record is no longer in force would bring that record back at the next start. */
static int end_stale_row(const struct record *row, void *arg)
{
	bool is_shared = record_scope_of(row->kind) == RECORD_SHARED;
	char key[MODEL_KEY_MAX];
	struct agent *a = arg;
	struct record now;

	if (row->is_tombstone || !agent_record_key(row, key) || poison_is_held(a->poison, row) ||
	    gossip_core_get_record(a->core, is_shared ? NULL : &row->writer, row->kind, key, &now))
		return 0;
	if (is_shared && gossip_core_get_latest(a->core, row->kind, key, &now))
		return store_write_record(a->store, &now, NULL, NULL);
	return store_delete_record(a->store, row, NULL, NULL);
}

static int write_all(struct agent *a)
{
	size_t cursor = 0;
	struct record r;
	int err = 0;

	while (!err && gossip_core_next_record(a->core, &cursor, &r))
		if (record_scope_of(r.kind) != RECORD_VOLATILE)
			err = store_write_record(a->store, &r, NULL, NULL);
	for (size_t i = 0; i < gossip_core_member_count(a->core); i++) {
		struct gossip_member m;

		gossip_core_member_at(a->core, i, &m);
		if (!m.is_self)
			agent_member_store(a, &m);
	}
	return err;
}

void agent_save_check(struct agent *a)
{
	struct store_status st;

	store_get_status(a->store, &st);
	gossip_core_set_unsaved(a->core, (st.is_broken && !st.broken_file) ||
						 st.refused != a->shell->saved_refused);
}

void agent_save_tick(struct agent *a)
{
	struct shell_state *s = a->shell;
	struct store_status st;
	int err = 0;

	store_note_file(a->store, POISON_FILE, poison_save(a->poison));
	store_get_status(a->store, &st);
	if ((st.refused == s->saved_refused && st.reopens == s->saved_reopens) || st.queued)
		return;
	store_group_begin(a->store);
	if (st.refused != s->saved_refused)
		err = store_load_records(a->store, end_stale_row, a);
	if (!err)
		err = write_all(a);
	store_group_end(a->store);
	if (err)
		return; /* the next tick tries again */
	s->saved_refused = st.refused;
	s->saved_reopens = st.reopens;
}
