/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* store/store_priv.h - what files.c, store.c (opening, blocking half) and queue.c (batches) share; for no one else. */
#ifndef STORE_STORE_PRIV_H
#define STORE_STORE_PRIV_H

#include <limits.h>
#include <sys/queue.h>

#include "store/stmt.h"

struct store_op;
TAILQ_HEAD(store_ops, store_op);
STAILQ_HEAD(store_waiters, store_waiter);

struct store_file {
	const char *name;
	int err;
};

struct store {
	char dir[PATH_MAX];
	char path[PATH_MAX];
	int dir_fd, lock_fd;
	sqlite3 *db;
	struct stmts stmts;
	dev_t file_dev; /* of what is open; under the mutex, like the next one */
	ino_t file_ino;
	uint32_t rescues, reopens; /* the pool thread's while is_working */
	uint64_t began_ns;	   /* the batch that is_working */
	bool is_read_only; /* opened so because the disk let us do no better; under the mutex, as the two above */
	uv_mutex_t mutex; /* held through a transaction: the connection has one at a time */

	uv_loop_t *uv; /* NULL: no queue */
	uv_timer_t timer;
	bool is_due; /* the timer said so */
	bool is_closing, is_closed;
	bool is_grouping;	/* no batch may start */
	bool is_group_admitted; /* the queue had room when the group began */
	bool has_group;		/* the next batch takes all that waits */
	void (*close_cb)(void *arg);
	void *close_arg;

	struct store_ops waiting;
	struct store_op *by_ident; /* uthash of what waits */
	size_t waiting_count, waiter_count;

	uv_work_t work;
	bool is_working;
	struct store_ops batch; /* the pool thread's while is_working, with the two below */
	size_t batch_count;
	int batch_result;
	char batch_text[160];

	struct store_status status;
	struct store_file file[STORE_FILES_MAX + 1]; /* ends with a NULL name */
};

/* files.c */
bool store_is_disk_error(int err); /* one that may end without a change to the store's files */
int store_lock_dir(struct store *s, struct err *e);
/* edge.db, with its -wal and -shm, becomes edge.db.bad-N: returns N. */
int store_set_aside(struct store *s, struct err *e);
int store_blame_disk(const struct store *s, int err, struct err *e); /* returns the likely cause */
/* Reads edge.db and its log to their ends. The database must be closed, or it would lose its locks. */
int store_check_readable(const struct store *s, struct err *e);

/* store.c: on the pool thread or with no loop */
void store_close_db(struct store *s);
/* Mutex held: if the file is open for reading only, try to do better. 0: it can be written. */
int store_reopen_db(struct store *s, char *text, size_t cap);
/* Mutex held, file open for writing: if it is not the one at its path any more, write that anew. */
int store_rescue_db(struct store *s, char *text, size_t cap);
/* Everything but the database; frees s and calls back. */
void store_destroy(struct store *s);

int store_queue_init(struct store *s);
/* Drain, then store_close_db() and store_destroy(). */
void store_queue_close(struct store *s);

#endif
