/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Writes the daemon's own files in the state directory again after a failure, and keeps the record of this machine
 * (cmd/config/machine.h) up to date. The store and the agent do the same for their files. */
#include <string.h>

#include "cmd/daemon/daemon.h"
#include "cmd/config/machine.h"

#define TICK_MS 1000
#define MACHINE_EVERY_MS 60000 /* how often the addresses of the machine are recorded */
#define BOX_EVERY_MS 10000 /* under a quota, each attempt takes the remaining space for a moment */

static void record_machine(uv_work_t *w)
{
	struct daemon *d = w->data;

	d->state_files.machine_result = machine_record(&d->conf);
}

static void on_machine_recorded(uv_work_t *w, int status)
{
	struct daemon *d = w->data;
	struct state_files *f = &d->state_files;

	(void)status; /* the work is never cancelled */
	w->data = NULL;
	if (f->machine_result && f->machine_result != f->machine_err)
		edged_log("warn", "not_durable", "file=%s/" MACHINE_FILE " error=\"%s\"",
			  d->conf.state_dir, strerror(-f->machine_result));
	f->machine_err = f->machine_result;
}

static void on_timer(uv_timer_t *t)
{
	struct daemon *d = t->data;
	struct state_files *f = &d->state_files;
	uint64_t now_ms = uv_now(&d->uv);
	struct store_status st;

	if (d->is_stopping)
		return;
	store_note_file(d->store, "keyring", keyring_save(keys_ring(d->keys)));
	store_note_file(d->store, MACHINE_FILE, f->machine_err);
	if (!f->machine_work.data && (f->machine_err || now_ms >= f->machine_due_ms)) {
		f->machine_due_ms = now_ms + MACHINE_EVERY_MS;
		f->machine_work.data = d;
		uv_queue_work(&d->uv, &f->machine_work, record_machine, on_machine_recorded);
	}
	/* The black box only serves debugging, so all other files get the space first. */
	store_get_status(d->store, &st);
	if (d->box && !st.is_broken && now_ms >= f->box_due_ms && blackbox_save(d->box))
		f->box_due_ms = now_ms + BOX_EVERY_MS;
}

void daemon_state_files_start(struct daemon *d)
{
	uv_timer_start(&d->state_files.timer, on_timer, 0, TICK_MS);
}
