/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/files/declared.h - services, backends and filters that files declare: read with all their faults, and written.
 *
 * [service NAME]               vip *, port *, and policies by their names
 * [backend SERVICE ADDR:PORT]  the keys of edge/model/setting_table.h; pid, pidfile, unit or cgroup may replace watch
 * [filter], [filter SERVICE]   deny *, allow *, why: of all of this section
 * Words and values are those of `edgectl service add`, `backend add` and `filter add`. Keys marked * may repeat, or have
 * several values, blanks or commas between. man edge.services says more.
 */
#ifndef CMD_FILES_DECLARED_H
#define CMD_FILES_DECLARED_H

#include <stdio.h>

#include "edge/model/declared.h"

#define DECLARED_FILES_MAX 256
#define DECLARED_MAX 65536	/* in all files together */
#define DECLARED_FAULTS_MAX 100 /* told; more are counted */

struct declared_index;
struct declared {
	struct model_declared *thing;
	struct declared_at {
		size_t file; /* index of path */
		int line;    /* of its section */
	} * at;		     /* where each thing stands */
	size_t count, room, at_room;
	const char *path[DECLARED_FILES_MAX]; /* borrowed */
	size_t path_count;
	char *faults; /* "FILE:LINE: what\n" each */
	size_t faults_bytes, fault_count;
	struct declared_index *index; /* by name */
};

/* Adds what a file declares. Faults are no error: they stand in d->faults, and what else the file has in d->thing.
 * Negative errno: it can't be read, or memory is short; e says so. */
int declared_read(struct declared *d, const char *path, struct err *e);
/* One more fault, of the i-th thing. */
void declared_fault(struct declared *d, size_t i, const char *text);
void declared_free(struct declared *d);

/* As a file that declares them, in the given order. Filters that follow each other with one list and reason share a section. */
void declared_write(FILE *f, const struct model_declared *thing, size_t count);
/* "KEY = VALUE", the value in quotes where it needs them. */
void declared_write_line(FILE *f, const char *key, const char *value);

#endif
