/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/config/floating_hook.h"

#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <string.h>

#include "edge/os/path_trust.h"

static bool is_privileged(const struct floating_hook *h, uid_t uid, gid_t gid)
{
	const struct group *group = getgrnam(h->edge_group);
	const struct passwd *edge = getpwnam(h->edge_user);

	return !uid || !gid || (group && gid == group->gr_gid) ||
	       (edge && (uid == edge->pw_uid || gid == edge->pw_gid));
}

/* Is there a part of the path that the group may not execute or search? The path is then cut down to that part. */
static bool has_closed_part(char *path, gid_t gid)
{
	struct stat st;

	for (char *end = strchr(path, 0); end && end != path; end = strrchr(path, '/')) {
		*end = 0;
		if (stat(path, &st) || !(st.st_mode & (st.st_gid == gid ? S_IXGRP : S_IXOTH)))
			return true;
	}
	return false;
}

int floating_hook_check(const struct floating_hook *h, uid_t *ret_uid, gid_t *ret_gid,
			struct err *e)
{
	char real[PATH_MAX];
	int rc = path_trust_program(h->key, h->path, real, e);
	const struct passwd *user = getpwnam(h->user);

	if (rc)
		return rc;
	if (!user)
		return err_set(e, -ENOENT, "%s runs as user %s, which does not exist; create it",
			       h->key, h->user);
	uid_t uid = user->pw_uid; /* the next look-up overwrites *user */
	gid_t gid = user->pw_gid;

	if (is_privileged(h, uid, gid))
		return err_set(e, -EPERM,
			       "floating_user: got '%s', want a user that has neither the id nor "
			       "the group of root or %s",
			       h->user, h->edge_user);
	if (has_closed_part(real, gid))
		return err_set(e, -EACCES, "%s: user %s lacks the permission x on %.110s", h->key,
			       h->user, real);
	*ret_uid = uid;
	*ret_gid = gid;
	return 0;
}
