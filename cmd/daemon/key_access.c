/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/daemon/key_access.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cmd/mesh/token.h"
#include "edge/base/log.h"
#include "gossip/crypto/seal.h"

struct key_file {
	const char *path;
	uid_t owner; /* (uid_t)-1 keeps the owner */
	bool (*is_key)(const char *text);
};

static bool is_cluster_key(const char *text)
{
	size_t digits = strspn(text, "0123456789abcdefABCDEF");

	return digits == (size_t)2 * SEAL_KEY_BYTES &&
	       !text[digits + strspn(text + digits, "\r\n")];
}

static bool is_wireguard_key(const char *text)
{
	uint8_t key[MESH_KEY_BYTES];
	bool is_key = mesh_key_read(text, key);

	explicit_bzero(key, sizeof(key));
	return is_key;
}

/* The path may lead through a directory that edged can write. Root must not hand over a file that was linked there, so the file
 * has to contain a key and nothing else. */
static bool holds_key(int fd, const struct key_file *f)
{
	char text[128] = "";
	bool is_key = read(fd, text, sizeof(text) - 1) > 0 && f->is_key(text);

	explicit_bzero(text, sizeof(text));
	return is_key;
}

static int restrict_file(const struct key_file *f, const gid_t group[2], struct err *e)
{
	int fd = open(f->path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY), rc = 0;
	struct stat st;

	if (fd < 0)
		return 0; /* the program that needs the key reports this */
	if (fstat(fd, &st) || !S_ISREG(st.st_mode) || !(st.st_mode & S_IRGRP) ||
	    (st.st_gid != group[0] && st.st_gid != group[1]) || !holds_key(fd, f))
		goto out;
	/* In this order, edged can read the key at every moment. Permissions for other users stay: edged refuses such a key. */
	if (fchown(fd, f->owner, (gid_t)-1) || fchmod(fd, st.st_mode & 0707))
		rc = err_set(e, -errno, "%s is readable by a group and cannot be restricted: %s",
			     f->path, strerror(errno));
	else
		edged_log("info", "key_restricted", "file=%s", f->path);
out:
	close(fd);
	return rc;
}

int key_access_restrict(const struct conf *c, struct err *e)
{
	const struct passwd *user = getpwnam(c->fwd_user);
	const struct group *operators = getgrnam(c->group);
	gid_t group[2];
	int rc;

	if (!user)
		return err_set(e, -ENOENT,
			       "user %s does not exist: create it, or set [forwarder] user",
			       c->fwd_user);
	/* With a read-only /etc, the node runs without the directory. */
	if (conf_has_backup_dir(c) && (!mkdir(CONF_BACKUP_DIR, 0755) || errno == EEXIST))
		(void)!lchown(CONF_BACKUP_DIR, user->pw_uid, user->pw_gid);
	group[0] = user->pw_gid;
	group[1] = operators ? operators->gr_gid : user->pw_gid;
	rc = restrict_file(&(struct key_file){c->key_file, user->pw_uid, is_cluster_key}, group, e);
	if (c->wg_key_file[0] &&
	    restrict_file(&(struct key_file){c->wg_key_file, (uid_t)-1, is_wireguard_key}, group,
			  e))
		rc = e->code;
	return rc;
}
