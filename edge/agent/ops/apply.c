/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Builds the change set that leads to the services, backends and filters that files declare. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "edge/agent/ops/ops.h"
#include "edge/model/settings.h"
#include "edge/model/container.h"

struct wanted {
	char key[MODEL_KEY_MAX]; /* the keys of the three kinds have different forms */
	const struct model_declared *is;
	UT_hash_handle hh;
};

struct diff {
	struct agent *a;
	const struct agent_apply *p;
	struct agent_changes *c;
	struct wanted *wanted, *by_key;
};

static const struct model_declared *find_wanted(const struct diff *f, const char *key)
{
	struct wanted *w;

	HASH_FIND_STR(f->by_key, key, w);
	return w ? w->is : NULL;
}

static void complete_backend(struct diff *f, size_t i)
{
	struct model_backend *b = &f->p->want[i].backend;
	const struct model_declared *service = find_wanted(f, b->service);
	const struct model_service *s =
		service ? &service->service : agent_service_find(f->a, b->service);
	const struct own_backend *own;
	char key[MODEL_KEY_MAX];

	if (b->follows_host && f->p->file)
		agent_changes_fault(f->c, i, -EINVAL,
				    "follow_host does not work in services.d: use edgectl apply");
	/* Without a main address, the check reports the declared one. */
	if (b->follows_host && !agent_host_has(f->a, &b->addr))
		(void)host_main_address(&f->a->view->host, ip_is_v4(&b->addr), &b->addr);
	agent_backend_name(f->a, b, s);
	/* Older releases export `check = none` for every backend without a check. That is no difference while there is no default. */
	own = model_backend_key(b, key) ? NULL : agent_own_find(f->a, key);
	if (own && s && !s->check[0] && !model_backend_declares_check(&own->model))
		b->declines_check = false;
}

static void index_wanted(struct diff *f, size_t i)
{
	struct wanted *w = &f->wanted[i];

	if (f->p->want[i].kind == MODEL_KIND_BACKEND)
		complete_backend(f, i);
	if (find_wanted(f, model_object_key(&f->p->want[i], w->key)) && w->key[0]) {
		agent_changes_fault(f->c, i, -EEXIST, "is declared twice");
	} else if (f->p->file && f->p->want[i].kind != MODEL_KIND_BACKEND) {
		agent_changes_fault(f->c, i, -EINVAL,
				    "these files may declare only backends of this node");
	} else {
		w->is = &f->p->want[i];
		HASH_ADD_STR(f->by_key, key, w);
	}
}

/* An operator's files, services.d and container labels each change only their own backends. Returns true if this one changes. */
static bool compare_backend(struct diff *f, size_t i, struct own_backend *own, bool is_equal)
{
	const struct model_backend *b = &own->model;

	if (b->is_from_file && f->p->file) {
		free(own->file);
		own->file = strdup(f->p->file[i]);
	}
	if (b->container.engine)
		agent_changes_fault(f->c, i, -EEXIST, "already exists, and comes from %s %s",
				    container_kind(b->container.name), b->container.name);
	else if (f->p->file)
		return !is_equal || !b->is_from_file;
	else if (!is_equal && b->is_from_file)
		agent_changes_fault(f->c, i, -EPERM,
				    "comes from %s: change it there and reload edged",
				    agent_own_file(own));
	else if (is_equal && f->p->is_pruning && !find_wanted(f, b->service))
		agent_changes_fault(f->c, i, -ENOENT,
				    "its service %s would be removed, because no file declares it",
				    b->service);
	else
		return !is_equal;
	return false;
}

static void compare(struct diff *f, size_t i)
{
	const char *key = f->wanted[i].key;
	struct model_declared is = f->p->want[i], was;
	struct own_backend *own = agent_own_find(f->a, key);
	bool is_equal =
		agent_object_find(f->a, is.kind, key, &was) && agent_object_is_same(&is, &was);
	struct agent_change_one *one;

	if (own ? !compare_backend(f, i, own, is_equal) : is_equal)
		return;
	if (is.kind == MODEL_KIND_BACKEND) {
		is.backend.is_from_file = f->p->file;
		is.backend.is_draining = own && own->model.is_draining;
	} else if (is.kind == MODEL_KIND_FILTER) {
		memcpy(is.filter.author, f->c->request->author, sizeof(is.filter.author));
	}
	one = agent_change(f->c, is.kind, key, &is);
	one->want = i;
	one->name = f->p->file ? f->p->file[i] : NULL;
}

static void prune(struct diff *f)
{
	const struct own_backend *o;

	TAILQ_FOREACH(o, &f->a->backends->own, link)
	{
		if (!o->model.container.engine && o->model.is_from_file == !!f->p->file &&
		    !find_wanted(f, o->key))
			agent_change(f->c, MODEL_KIND_BACKEND, o->key, NULL);
	}
	for (const struct fact *x = f->a->view->facts; x && !f->p->file; x = x->hh.next) {
		const struct record_id *id = &x->blob->id;

		if ((id->kind == MODEL_KIND_SERVICE || id->kind == MODEL_KIND_FILTER) &&
		    !find_wanted(f, id->key))
			agent_change(f->c, id->kind, id->key, NULL);
	}
}

void agent_changes_look(struct agent *a, const struct agent_apply *apply,
			const struct agent_request *q, struct agent_changes *ret_changes)
{
	struct diff f = {.a = a, .p = apply, .c = ret_changes};

	*f.c = (struct agent_changes){.agent = a,
				      .request = q,
				      .fault_cb = apply->fault_cb,
				      .fault_arg = apply->arg,
				      .type = apply->file ? HISTORY_FILES : HISTORY_COMMAND};
	agent_ops_refresh(a);
	f.wanted = calloc(apply->count + 1, sizeof(*f.wanted));
	if (!f.wanted) {
		agent_changes_fault(f.c, SIZE_MAX, -ENOMEM, "out of memory");
		return;
	}
	for (size_t i = 0; i < apply->count; i++)
		if (apply->want[i].kind != MODEL_KIND_BACKEND)
			index_wanted(&f, i);
	for (size_t i = 0; i < apply->count; i++)
		if (apply->want[i].kind == MODEL_KIND_BACKEND)
			index_wanted(&f, i);
	for (size_t i = 0; i < apply->count; i++)
		if (f.wanted[i].is && !(apply->is_settled && apply->is_settled[i]))
			compare(&f, i);
	if (apply->is_pruning)
		prune(&f);
	(void)agent_changes_check(f.c); /* fault_cb gets the faults */
	HASH_CLEAR(hh, f.by_key);
	free(f.wanted);
}

void agent_files_trouble(struct agent *a, const char *text)
{
	snprintf(a->ops->files_text, sizeof(a->ops->files_text), "%s", text);
}
