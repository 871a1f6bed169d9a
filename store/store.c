/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Opening the database, and the blocking half; the queue is in queue.c. */
#include "store/store_priv.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "store/migrate.h"

#define BUSY_MS                                                                                    \
	2000 /* someone looks with sqlite3: readers don't block us in WAL, a stray writer may for a moment */
#define GENERATION "generation"

/* ---- the database */

static int pragma(struct store *s, const char *sql, struct err *e)
{
	if (sqlite3_exec(s->db, sql, NULL, NULL, NULL) == SQLITE_OK)
		return 0;
	return err_set(e, stmt_errno(s->db), "%s: %s", s->path, sqlite3_errmsg(s->db));
}

/* Reads every page. */
static int quick_check(struct store *s, struct err *e)
{
	sqlite3_stmt *st = NULL;
	int r = 0;

	if (sqlite3_prepare_v2(s->db, "PRAGMA quick_check(1)", -1, &st, NULL) != SQLITE_OK ||
	    sqlite3_step(st) != SQLITE_ROW)
		r = err_set(e, stmt_errno(s->db), "%s: %s", s->path, sqlite3_errmsg(s->db));
	else if (strcmp((const char *)sqlite3_column_text(st, 0), "ok") != 0)
		r = err_set(e, -EBADMSG, "%s: %s", s->path, sqlite3_column_text(st, 0));
	sqlite3_finalize(st);
	return r;
}

void store_close_db(struct store *s)
{
	stmts_done(&s->stmts);
	sqlite3_close(s->db); /* the last connection: checkpoints, removes -wal and -shm */
	s->db = NULL;
}

static int connect_db(struct store *s, const char *name, int flags, struct err *e)
{
	flags |= SQLITE_OPEN_FULLMUTEX | SQLITE_OPEN_EXRESCODE;
	if (sqlite3_open_v2(name, &s->db, flags, NULL) == SQLITE_OK)
		return 0;
	return s->db ? err_set(e, stmt_errno(s->db), "%s: %s", s->path, sqlite3_errmsg(s->db))
		     : err_set(e, -ENOMEM, "%s: out of memory", s->path);
}

static int prepare(struct store *s, struct err *e)
{
	if (stmts_prepare(&s->stmts, s->db) == 0)
		return 0;
	/* ours by its header, but the tables are not what they must be */
	return err_set(e, sqlite3_errcode(s->db) == SQLITE_ERROR ? -EBADMSG : stmt_errno(s->db),
		       "%s: %s", s->path, sqlite3_errmsg(s->db));
}

/* On failure nothing is left open. */
static int open_db(struct store *s, struct err *e)
{
	struct stat file;
	int r = connect_db(s, s->path, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, e);

	if (r < 0)
		goto out;
	sqlite3_busy_timeout(s->db, BUSY_MS);
	r = migrate_check(s->db, s->path, e); /* first: what isn't ours is not touched */
	if (r == 0 &&
	    sqlite3_db_readonly(s->db,
				"main")) { /* SQLite opens so, unasked, what it may not write */
		r = access(s->path, W_OK) < 0 ? -errno : -EACCES;
		err_set(e, r, "%s: %s", s->path, strerror(-r));
	}
	if (r == 0)
		r = pragma(s,
			   "PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA "
			   "trusted_schema = OFF;"
			   "PRAGMA cell_size_check = ON; PRAGMA journal_size_limit = 16777216",
			   e);
	if (r == 0)
		r = quick_check(s, e);
	if (r == 0)
		r = migrate_run(s->db, s->path, e);
	if (r == 0)
		r = prepare(s, e);
	if (r == 0 && stat(s->path, &file) == 0) {
		s->file_dev = file.st_dev;
		s->file_ino = file.st_ino;
	}
out:
	if (r < 0) {
		store_close_db(s);
		r = store_blame_disk(s, r, e);
	}
	return r;
}

/* Reads the database and its write-ahead log without a write. In exclusive mode, SQLite keeps the log's index on the heap instead of
 * in edge.db-shm. That mode would create a missing log, and "immutable" would ignore an existing one. */
static int open_to_read(struct store *s, struct err *e)
{
	char uri[3 * PATH_MAX + 32] = "file:", log[PATH_MAX + 8];
	size_t n = strlen(uri);
	int r;

	for (const char *p = s->path; *p; p++) /* every byte as %XX: no rule of URIs to get wrong */
		n += (size_t)snprintf(uri + n, sizeof(uri) - n, "%%%02X", (unsigned char)*p);
	snprintf(log, sizeof(log), "%s-wal", s->path);
	snprintf(uri + n, sizeof(uri) - n, "?%s",
		 access(log, F_OK) < 0 && errno == ENOENT ? "immutable=1" : "vfs=unix-none");
	r = connect_db(s, uri, SQLITE_OPEN_READONLY | SQLITE_OPEN_URI, e);
	if (r == 0) {
		(void)sqlite3_db_config(s->db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL);
		r = pragma(s,
			   "PRAGMA locking_mode = EXCLUSIVE; PRAGMA trusted_schema = OFF;"
			   "PRAGMA cell_size_check = ON",
			   e);
	}
	if (r == 0)
		r = migrate_check(s->db, s->path, e);
	if (r == 0 && migrate_is_blank(s->db))
		r = -ENOENT;
	if (r == 0)
		r = quick_check(s, e);
	if (r == 0)
		r = prepare(s, e);
	if (r < 0)
		store_close_db(s);
	return r;
}

/* SQLite reports a failed read as corruption. A file counts as damaged only if it can be read, and then fails again. */
static int open_carefully(struct store *s, int (*open_fn)(struct store *, struct err *),
			  struct err *e)
{
	int r = open_fn(s, e);

	if (r != -EBADMSG)
		return r;
	r = store_check_readable(s, e);
	return r < 0 ? r : open_fn(s, e);
}

/* *ret_bad: the number of the damaged file that was set aside; unchanged if there was none. */
static int open_or_replace(struct store *s, int *ret_bad, struct err *e)
{
	int r = open_carefully(s, open_db, e);

	if (r != -EBADMSG)
		return r;
	r = store_set_aside(s, e);
	if (r < 0)
		return r;
	*ret_bad = r;
	return open_db(s, e);
}

static void set_broken(struct store *s, int err, const char *text)
{
	s->status.is_broken = true;
	s->status.last_error = err;
	snprintf(s->status.last_text, sizeof(s->status.last_text), "%.150s", text);
}

/* The loads get what can be read from the file, or else an empty database. The file is not changed. */
static int open_without_writing(struct store *s, struct err *e)
{
	int r = open_carefully(s, open_to_read, e);

	s->is_read_only = true;
	if (r != -ENOENT && r != -EBADMSG && !store_is_disk_error(r))
		return r;
	s->status.is_unread = r != -ENOENT;
	r = connect_db(s, ":memory:", SQLITE_OPEN_READWRITE, e);
	if (r == 0)
		r = migrate_run(s->db, s->path, e);
	return r < 0 ? r : prepare(s, e);
}

int store_reopen_db(struct store *s, char *text, size_t cap)
{
	struct err e = {0};
	int r, bad;

	if (!s->is_read_only)
		return 0;
	if (s->db)
		store_close_db(s);
	r = open_or_replace(s, &bad, &e);
	s->is_read_only = r < 0;
	s->reopens += r == 0;
	if (r < 0)
		snprintf(text, cap, "%s", e.text);
	return r;
}

/* All that the open file holds, log included, into a new one, on the disk. */
static int copy_db(struct store *s, const char *to, char *text, size_t cap)
{
	sqlite3_stmt *st = NULL;
	int r = 0, fd;

	(void)unlink(to); /* of a try that was cut off */
	if (sqlite3_prepare_v2(s->db, "VACUUM INTO ?", -1, &st, NULL) != SQLITE_OK ||
	    sqlite3_bind_text(st, 1, to, -1, SQLITE_STATIC) != SQLITE_OK ||
	    sqlite3_step(st) != SQLITE_DONE) {
		r = stmt_errno(s->db);
		snprintf(text, cap, "%s", sqlite3_errmsg(s->db));
	}
	sqlite3_finalize(st);
	fd = r ? -1 : open(to, O_RDWR | O_CLOEXEC);
	if (r == 0 && (fd < 0 || fsync(fd) < 0)) {
		r = -errno;
		snprintf(text, cap, "%s: %s", to, strerror(-r));
	}
	if (fd >= 0)
		close(fd);
	if (r < 0)
		(void)unlink(to); /* the disk may be full */
	return r;
}

int store_rescue_db(struct store *s, char *text, size_t cap)
{
	char copy[PATH_MAX + 8], side[PATH_MAX + 8];
	struct err e = {0};
	struct stat now;
	bool is_there = stat(s->path, &now) == 0;
	int r;

	if (is_there ? now.st_dev == s->file_dev && now.st_ino == s->file_ino : errno != ENOENT)
		return 0;
	snprintf(copy, sizeof(copy), "%s-new", s->path);
	r = copy_db(s, copy, text, cap);
	if (r < 0)
		return r;
	if (is_there)
		r = store_set_aside(s, &e) < 0 ? e.code : 0;
	/* A log without its file would be taken for the new one's. */
	snprintf(side, sizeof(side), "%s-wal", s->path);
	(void)unlink(side);
	snprintf(side, sizeof(side), "%s-shm", s->path);
	(void)unlink(side);
	if (r == 0 && rename(copy, s->path) < 0)
		r = err_set(&e, -errno, "%s: %s", s->path, strerror(errno));
	if (r == 0) {
		store_close_db(s);
		s->is_read_only = true; /* until it is open again */
		r = open_db(s, &e);
	}
	if (r < 0) {
		snprintf(text, cap, "%s", e.text);
		return r;
	}
	s->is_read_only = false;
	s->rescues++;
	return 0;
}

int store_open(const char *dir, uv_loop_t *uv, struct store **ret_store, bool *ret_was_reset,
	       struct err *e)
{
	struct store *s = calloc(1, sizeof(*s));
	struct err unused = {0};
	int r, bad = 0;

	e = e ? e : &unused;
	if (!s)
		return err_set(e, -ENOMEM, "out of memory");
	s->dir_fd = s->lock_fd = -1;
	s->uv = uv;
	if (uv_mutex_init(&s->mutex) < 0) {
		free(s);
		return err_set(e, -ENOMEM, "out of memory");
	}
	if ((size_t)snprintf(s->dir, sizeof(s->dir), "%s", dir) >= sizeof(s->dir) ||
	    (size_t)snprintf(s->path, sizeof(s->path), "%s/edge.db", dir) >= sizeof(s->path) - 16)
		r = err_set(e, -ENAMETOOLONG, "%.100s...: name too long", dir);
	else
		r = store_lock_dir(s, e);
	if (r == 0) {
		r = open_or_replace(s, &bad, e);
		if (bad)
			snprintf(s->status.last_text, sizeof(s->status.last_text),
				 "corrupt: set aside as edge.db.bad-%d", bad);
		if (store_is_disk_error(r)) {
			set_broken(s, r, e->text);
			r = open_without_writing(s, e);
		}
	}
	if (r == 0)
		r = store_queue_init(s);
	if (r < 0) {
		s->uv = NULL;
		store_destroy(s);
		return r;
	}
	if (ret_was_reset)
		*ret_was_reset = bad > 0;
	*ret_store = s;
	return 0;
}

void store_destroy(struct store *s)
{
	void (*cb)(void *arg) = s->close_cb;
	void *arg = s->close_arg;

	if (s->db)
		store_close_db(s);
	if (s->lock_fd >= 0)
		close(s->lock_fd); /* after the database: the next process may come in now */
	if (s->dir_fd >= 0)
		close(s->dir_fd);
	uv_mutex_destroy(&s->mutex);
	free(s);
	if (cb)
		cb(arg);
}

void store_close(struct store *s, void (*cb)(void *arg), void *arg)
{
	assert(!s->is_closing);
	s->is_closing = true;
	s->close_cb = cb;
	s->close_arg = arg;
	if (s->uv)
		store_queue_close(s);
	else
		store_destroy(s);
}

/* ---- the blocking half. There is no database between two tries to open a broken one again. */

static int no_db(const struct store *s)
{
	return s->status.last_error < 0 ? s->status.last_error : -EIO;
}

int store_load_records(struct store *s, int (*cb)(const struct record *r, void *arg), void *arg)
{
	int r;

	uv_mutex_lock(&s->mutex);
	r = s->db ? stmt_all_records(&s->stmts, cb, arg, &s->status.bad_rows) : no_db(s);
	uv_mutex_unlock(&s->mutex);
	return r;
}

int store_load_members(struct store *s, int (*cb)(const struct store_member *m, void *arg),
		       void *arg)
{
	int r;

	uv_mutex_lock(&s->mutex);
	r = s->db ? stmt_all_members(&s->stmts, cb, arg, &s->status.bad_rows) : no_db(s);
	uv_mutex_unlock(&s->mutex);
	return r;
}

int store_load_origins(struct store *s, int (*cb)(const struct store_origin *o, void *arg),
		       void *arg)
{
	int r;

	uv_mutex_lock(&s->mutex);
	r = s->db ? stmt_all_origins(&s->stmts, cb, arg, &s->status.bad_rows) : no_db(s);
	uv_mutex_unlock(&s->mutex);
	return r;
}

int store_get_setting(struct store *s, const char *name, uint64_t *ret_value, uint64_t def)
{
	int r;

	uv_mutex_lock(&s->mutex);
	r = s->db ? stmt_get_setting(&s->stmts, name, def, ret_value) : no_db(s);
	uv_mutex_unlock(&s->mutex);
	return r;
}

/* Once a value waits in the queue, a later one must queue behind it. */
static int set_now(struct store *s, int (*put_fn)(struct stmts *, const char *, uint64_t),
		   const char *name, uint64_t value)
{
	int r;

	if (s->status.is_broken)
		return no_db(s);
	uv_mutex_lock(&s->mutex);
	r = s->db ? put_fn(&s->stmts, name, value) : no_db(s);
	if (r < 0 && s->db && s->uv)
		set_broken(s, r, sqlite3_errmsg(s->db));
	uv_mutex_unlock(&s->mutex);
	return r;
}

int store_set_setting(struct store *s, const char *name, uint64_t value)
{
	int r = set_now(s, stmt_put_setting, name, value);

	if (r < 0)
		(void)store_write_setting(s, name, value); /* the first error is the one to tell */
	return r;
}

int store_get_generation(struct store *s, uint64_t *ret_generation)
{
	return store_get_setting(s, GENERATION, ret_generation, 0);
}

int store_set_generation(struct store *s, uint64_t generation)
{
	int r;

	if (generation > RECORD_SEQ_MAX)
		return -EINVAL;
	r = set_now(s, stmt_raise_setting, GENERATION, generation);
	if (r < 0)
		(void)store_write_generation(s, generation, NULL, NULL); /* as above */
	return r;
}

/* ---- status */

void store_note_file(struct store *s, const char *name, int err)
{
	struct store_file *f = s->file;

	while (f->name && strcmp(f->name, name) != 0)
		f++;
	assert(f < s->file + STORE_FILES_MAX);
	*f = (struct store_file){.name = name, .err = err};
}

void store_get_status(const struct store *s, struct store_status *ret_status)
{
	*ret_status = s->status;
	ret_status->queued = s->waiting_count + s->batch_count;
	ret_status->busy_ms = s->is_working ? (uv_hrtime() - s->began_ns) / 1000000 : 0;
	for (const struct store_file *f = s->file; f->name && !ret_status->is_broken; f++) {
		if (!f->err)
			continue;
		ret_status->is_broken = true;
		ret_status->broken_file = f->name;
		ret_status->last_error = f->err;
		snprintf(ret_status->last_text, sizeof(ret_status->last_text), "%s: %s", f->name,
			 strerror(-f->err));
	}
}
