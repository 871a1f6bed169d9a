/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/daemon/services_d.h"

#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/files/declared.h"
#include "cmd/files/reader.h"
#include "edge/base/log.h"

struct file {
	char path[AGENT_FILE_MAX];
	struct declared declared;
	char why[AGENT_FILE_MAX + 200]; /* what is wrong with it, "" = nothing */
	bool is_denied;			/* this user may not read it */
	bool is_refused;		/* by the mesh as it is now: it may be taken later */
	bool is_late;			/* was refused, and is tried again */
};

struct files {
	struct file *file;
	size_t count;
	char why[AGENT_FILE_MAX + 200]; /* the directory can't be read, or all of it is too much */
	bool is_refused;		/* the latter */
	bool is_denied;			/* this user may not read the directory */
};

struct services_d {
	char dir[AGENT_FILE_MAX];
	struct agent *agent;
	struct files files;
	uv_timer_t timer;
	char told[AGENT_FILE_MAX + 260]; /* last trouble in the log */
	bool is_busy, is_due, is_closing, is_timer_open;
};

/* ---- reading */

static int is_conf(const struct dirent *d)
{
	size_t len = strlen(d->d_name);

	return d->d_name[0] != '.' && len > 5 && !strcmp(d->d_name + len - 5, ".conf");
}

static void forget(struct files *f)
{
	for (size_t i = 0; i < f->count; i++)
		declared_free(&f->file[i].declared);
	free(f->file);
	*f = (struct files){0};
}

static void read_file(struct file *f)
{
	struct err e = {0};

	if (declared_read(&f->declared, f->path, &e))
		snprintf(f->why, sizeof(f->why), "%s", e.text);
	else if (f->declared.fault_count) /* the first line */
		snprintf(f->why, sizeof(f->why), "%.*s",
			 (int)strcspn(f->declared.faults ? f->declared.faults : "?", "\n"),
			 f->declared.faults ? f->declared.faults : "?");
	f->is_denied = e.code == -EACCES;
}

static void read_all(const char *dir, struct files *ret_files)
{
	struct dirent **entry = NULL;
	int n = scandir(dir, &entry, is_conf, alphasort);
	struct files f = {.is_denied = n < 0 && errno == EACCES};

	if (n < 0 && errno != ENOENT)
		snprintf(f.why, sizeof(f.why), "%s: %s", dir, strerror(errno));
	f.file = n > 0 ? calloc((size_t)n, sizeof(*f.file)) : NULL;
	if (n > 0 && !f.file)
		snprintf(f.why, sizeof(f.why), "%s: out of memory", dir);
	for (int i = 0; i < n; i++) {
		struct file *one = f.file ? &f.file[f.count++] : NULL;

		if (one && snprintf(one->path, sizeof(one->path), "%s/%s", dir, entry[i]->d_name) >=
				   (int)sizeof(one->path))
			snprintf(one->why, sizeof(one->why), "%s: the file name is too long",
				 one->path);
		else if (one)
			read_file(one);
		free(entry[i]);
	}
	free(entry);
	*ret_files = f;
}

int services_d_check(const char *dir, struct err *e)
{
	struct files f;
	int rc = 0;

	read_all(dir, &f);
	if (f.why[0])
		rc = err_set(e, f.is_denied ? -EACCES : -EINVAL, "%.190s", f.why);
	for (size_t i = 0; i < f.count && rc != -EINVAL; i++)
		if (f.file[i].why[0])
			rc = err_set(e, f.file[i].is_denied ? -EACCES : -EINVAL, "%.190s",
				     f.file[i].why);
	if (rc && e)
		files_escape(e->text, sizeof(e->text));
	forget(&f);
	return rc;
}

/* ---- into the agent */

/* All things of the files that are good so far. */
struct wants {
	struct services_d *s;
	struct model_declared *thing;
	const char **path;
	bool *is_settled; /* an operator may have changed it since; only a reload restores it */
	struct want_of {
		struct file *file;
		size_t i;
	} * of;
	size_t count;
};

static void on_fault(size_t i, const char *text, void *arg)
{
	struct wants *w = arg;
	char name[MODEL_DECLARED_NAME_MAX];
	const struct declared *d;
	struct file *f;

	if (i == SIZE_MAX) {
		w->s->files.is_refused = true;
		snprintf(w->s->files.why, sizeof(w->s->files.why), "%s: %s", w->s->dir, text);
		return;
	}
	f = w->of[i].file;
	d = &f->declared;
	if (!f->why[0])
		snprintf(f->why, sizeof(f->why), "%s:%d: %s: %.100s", f->path,
			 d->at[w->of[i].i].line, model_declared_name(&w->thing[i], name), text);
	f->is_refused = true;
}

static int gather(struct services_d *s, struct wants *ret_wants)
{
	struct wants w = {.s = s};
	size_t count = 0;

	for (size_t i = 0; i < s->files.count; i++)
		count += s->files.file[i].declared.count;
	w.thing = calloc(count + 1, sizeof(*w.thing));
	w.path = calloc(count + 1, sizeof(*w.path));
	w.is_settled = calloc(count + 1, sizeof(*w.is_settled));
	w.of = calloc(count + 1, sizeof(*w.of));
	*ret_wants = w;
	if (!w.thing || !w.path || !w.of || !w.is_settled)
		return -ENOMEM;
	for (size_t i = 0; i < s->files.count; i++) {
		struct file *f = &s->files.file[i];

		for (size_t k = 0; k < f->declared.count && !f->why[0]; k++) {
			w.thing[w.count] = f->declared.thing[k];
			w.is_settled[w.count] = !f->is_late;
			w.path[w.count] = f->path;
			w.of[w.count++] = (struct want_of){f, k};
		}
	}
	*ret_wants = w;
	return 0;
}

static void free_wants(struct wants *w)
{
	free(w->thing);
	free(w->path);
	free(w->of);
	free(w->is_settled);
}

static size_t wrong_count(const struct files *f)
{
	size_t n = f->why[0] != 0;

	for (size_t i = 0; i < f->count; i++)
		n += f->file[i].why[0] != 0;
	return n;
}

static void free_memory(struct services_d *s)
{
	if (s->is_closing && !s->is_timer_open && !s->is_busy) {
		forget(&s->files);
		free(s);
	}
}

static void apply(struct services_d *s, bool is_retry);

static void on_done(int status, const char *text, void *arg)
{
	struct services_d *s = arg;
	bool is_due = s->is_due;

	s->is_busy = s->is_due = false;
	if (status && !s->is_closing)
		edged_log("error", "files_not_applied", "dir=%s why=\"%s\"", s->dir, text);
	if (is_due && !s->is_closing)
		apply(s, false);
	free_memory(s);
}

/* False: some file is refused; without it the others may be good. */
static bool apply_good(struct services_d *s, struct wants *w, bool is_retry)
{
	struct agent_apply p = {.want = w->thing,
				.count = w->count,
				.is_pruning = !wrong_count(&s->files),
				.file = w->path,
				.is_settled = is_retry ? w->is_settled : NULL,
				.fault_cb = on_fault,
				.arg = w};
	/* A file cannot say --force, and its backends must be removable. */
	const struct agent_request q = {.cb = on_done,
					.arg = s,
					.author = "services.d",
					.is_root = true,
					.is_forced = true};
	struct agent_changes c;

	agent_changes_look(s->agent, &p, &q, &c);
	if (c.fault_count) {
		agent_changes_free(&c);
		return s->files.why[0]; /* else without the files that were refused */
	}
	if (c.count) {
		edged_log("info", "files_applied", "dir=%s files=%zu changes=%zu", s->dir,
			  s->files.count, c.count);
		s->is_busy = true;
		(void)agent_changes_do(&c, NULL); /* it answers */
	}
	agent_changes_free(&c);
	return true;
}

/* The first one by name, for status and, when it is another sentence, for the log. */
static void tell(struct services_d *s)
{
	const char *why = s->files.why;
	size_t wrong = wrong_count(&s->files);
	char text[sizeof(s->told)] = "";

	for (size_t i = 0; i < s->files.count && !why[0]; i++)
		why = s->files.file[i].why;
	if (wrong > 1)
		snprintf(text, sizeof(text), "%s (other files with errors: %zu)", why, wrong - 1);
	else if (wrong)
		snprintf(text, sizeof(text), "%s", why);
	files_escape(text, sizeof(text));
	if (text[0] && strcmp(text, s->told) != 0)
		edged_log("error", "file_refused", "why=\"%s\"", text);
	memcpy(s->told, text, sizeof(text));
	agent_files_trouble(s->agent, text);
}

static void on_timer(uv_timer_t *t)
{
	struct services_d *s = t->data;

	if (s->is_busy)
		uv_timer_start(t, on_timer, SERVICES_D_RETRY_MS, 0);
	else
		apply(s, true);
}

/* is_retry: of the files that were refused. */
static void apply(struct services_d *s, bool is_retry)
{
	bool is_over = false, is_refused;
	struct wants w;

	if (s->is_busy) {
		s->is_due = true;
		return;
	}
	is_retry &= !s->files.is_refused;
	if (s->files.is_refused)
		s->files.why[0] = 0;
	s->files.is_refused = false;
	for (size_t i = 0; i < s->files.count; i++) {
		struct file *f = &s->files.file[i];

		if (f->is_refused)
			f->why[0] = 0;
		f->is_late = f->is_refused;
		f->is_refused = false;
	}
	/* Each time round refuses a file at least. */
	while (!is_over) {
		is_over = gather(s, &w) || apply_good(s, &w, is_retry);
		free_wants(&w);
	}
	is_refused = s->files.is_refused;
	for (size_t i = 0; i < s->files.count; i++)
		is_refused |= s->files.file[i].is_refused;
	tell(s);
	if (is_refused)
		uv_timer_start(&s->timer, on_timer, SERVICES_D_RETRY_MS, 0);
	else
		uv_timer_stop(&s->timer);
}

void services_d_reload(struct services_d *s)
{
	forget(&s->files);
	read_all(s->dir, &s->files);
	edged_log("info", "reloaded", "dir=%s files=%zu wrong=%zu", s->dir, s->files.count,
		  wrong_count(&s->files));
	apply(s, false);
}

/* ---- open and close */

int services_d_open(uv_loop_t *uv, const char *dir, struct agent *agent,
		    struct services_d **ret_files, struct err *e)
{
	struct services_d *s = calloc(1, sizeof(*s));

	if (!s)
		return err_set(e, -ENOMEM, "out of memory");
	snprintf(s->dir, sizeof(s->dir), "%s", dir);
	s->agent = agent;
	uv_timer_init(uv, &s->timer);
	s->timer.data = s;
	s->is_timer_open = true;
	read_all(dir, &s->files);
	apply(s, false);
	*ret_files = s;
	return 0;
}

static void on_timer_closed(uv_handle_t *h)
{
	struct services_d *s = h->data;

	s->is_timer_open = false;
	free_memory(s);
}

void services_d_close(struct services_d *s)
{
	if (!s)
		return;
	s->is_closing = true;
	uv_close((uv_handle_t *)&s->timer, on_timer_closed);
}
