/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/os/path_trust.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

bool path_is_trusted(const struct stat *st, bool may_be_sticky)
{
	if (st->st_uid != 0 && st->st_uid != geteuid())
		return false;
	return !(st->st_mode & (S_IWGRP | S_IWOTH)) || (may_be_sticky && st->st_mode & S_ISVTX);
}

int path_trust_parents(char *path, struct stat *ret_st)
{
	while (strcmp(path, "/") != 0) {
		char *slash = strrchr(path, '/');

		slash[slash == path] = 0;
		if (stat(path, ret_st) < 0)
			return -errno;
		if (!path_is_trusted(ret_st, true))
			return -EPERM;
	}
	return 0;
}

int path_trust_program(const char *key, const char *path, char ret_real[PATH_MAX], struct err *e)
{
	char real[PATH_MAX], part[PATH_MAX];
	struct stat st;
	int rc;

	if (path[0] != '/')
		return err_set(e, -EINVAL, "%s: got '%.100s', want an absolute path", key, path);
	if (!realpath(path, real) || stat(real, &st) < 0)
		return err_set(e, -errno, "%s: %.110s: %s", key, path, strerror(errno));
	if (!S_ISREG(st.st_mode) || !(st.st_mode & (S_IXUSR | S_IXGRP | S_IXOTH)))
		return err_set(e, -EACCES, "%s: %.110s is not an executable file", key, path);
	snprintf(part, sizeof(part), "%s", real);
	rc = path_is_trusted(&st, false) ? path_trust_parents(part, &st) : -EPERM;
	if (!rc) { /* a symbolic link can be replaced, too */
		snprintf(part, sizeof(part), "%s", path);
		rc = path_trust_parents(part, &st);
	}
	if (rc == -EPERM)
		return err_set(e, rc,
			       "%s: other users may write %.90s (mode %04o, user %u); give it to "
			       "root and run chmod go-w",
			       key, part, (unsigned int)st.st_mode & 07777,
			       (unsigned int)st.st_uid);
	if (rc)
		return err_set(e, rc, "%s: %.110s: %s", key, part, strerror(-rc));
	memcpy(ret_real, real, strlen(real) + 1);
	return 0;
}
