/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The store's files as SQLite does not see them: the lock, damaged copies, and the state of the disk. */
#include "store/store_priv.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

bool store_is_disk_error(int err)
{
	return err == -ENOSPC || err == -EDQUOT || err == -EROFS || err == -EIO;
}

static int refuse_lock(const struct store *s, int err, struct err *e)
{
	char text[16] = "";

	if (err != -EWOULDBLOCK)
		return err_set(e, err, "%s/lock: %s", s->dir, strerror(-err));
	if (pread(s->lock_fd, text, sizeof(text) - 1, 0) <= 0)
		text[0] = 0;
	return err_set(e, -EBUSY, "another edged uses %s (pid %ld)", s->dir,
		       strtol(text, NULL, 10));
}

/* Older releases and edgectl look at the file. The directory's own lock works even if the file cannot be created. */
int store_lock_dir(struct store *s, struct err *e)
{
	char text[16];
	int err = 0;

	if (mkdir(s->dir, 0700) < 0 && errno != EEXIST)
		return err_set(e, -errno, "%s: cannot create it: %s", s->dir, strerror(errno));
	s->dir_fd = open(s->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (s->dir_fd < 0)
		return err_set(e, -errno, "%s: %s", s->dir, strerror(errno));
	s->lock_fd = openat(s->dir_fd, "lock", O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	if (s->lock_fd < 0 && !store_is_disk_error(-errno))
		return refuse_lock(s, -errno, e);
	if (s->lock_fd < 0)
		s->lock_fd = openat(s->dir_fd, "lock", O_RDONLY | O_CLOEXEC);
	if (s->lock_fd >= 0 && flock(s->lock_fd, LOCK_EX | LOCK_NB) < 0)
		err = -errno;
	/* Some network file systems cannot lock a directory. */
	if (!err && flock(s->dir_fd, LOCK_EX | LOCK_NB) < 0 &&
	    (errno == EWOULDBLOCK || s->lock_fd < 0))
		err = -errno;
	if (err)
		return refuse_lock(s, err, e);
	/* The number is for people; the lock itself is what counts. */
	snprintf(text, sizeof(text), "%ld\n", (long)getpid());
	if (s->lock_fd >= 0 && ftruncate(s->lock_fd, 0) == 0)
		(void)!pwrite(s->lock_fd, text, strlen(text), 0);
	return 0;
}

int store_set_aside(struct store *s, struct err *e)
{
	static const char *const suffix[] = {"", "-wal", "-shm"};
	char to[PATH_MAX + 32], from[PATH_MAX + 8];
	int n;

	for (n = 1; n < STORE_BAD_MAX; n++) {
		snprintf(to, sizeof(to), "%s.bad-%d", s->path, n);
		if (access(to, F_OK) < 0)
			break;
	}
	for (size_t i = 0; i < sizeof(suffix) / sizeof(suffix[0]); i++) {
		snprintf(from, sizeof(from), "%s%s", s->path, suffix[i]);
		snprintf(to, sizeof(to), "%s.bad-%d%s", s->path, n, suffix[i]);
		if (rename(from, to) < 0 && errno != ENOENT)
			return err_set(e, -errno, "%s: corrupt, and can't be renamed to %s: %s",
				       from, to, strerror(errno));
	}
	return n;
}

/* SQLite on a read-only or full disk fails in many ways, some of them with another call's errno: ask the disk itself.
 * When it may not create a file, it tries to read it, and reports that the file is missing. */
int store_blame_disk(const struct store *s, int err, struct err *e)
{
	int disk = err == -ENOENT ? -EIO : err;
	struct statvfs v;

	if (!store_is_disk_error(disk))
		return err;
	if (statvfs(s->dir, &v) == 0) {
		if (v.f_flag & ST_RDONLY)
			disk = -EROFS;
		else if ((v.f_blocks && !v.f_bavail) || (v.f_files && !v.f_favail))
			disk = -ENOSPC;
	}
	return disk == -EIO && err == -EIO ? err
					   : err_set(e, disk, "%s: %s", s->path, strerror(-disk));
}

static int read_through(const char *path)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC), err;
	char block[16384];
	ssize_t len;

	if (fd < 0)
		return errno == ENOENT ? 0 : -errno;
	do
		len = read(fd, block, sizeof(block));
	while (len > 0 || (len < 0 && errno == EINTR));
	err = len < 0 ? -errno : 0;
	close(fd);
	return err;
}

int store_check_readable(const struct store *s, struct err *e)
{
	char log[PATH_MAX + 8];
	int err = read_through(s->path);

	snprintf(log, sizeof(log), "%s-wal", s->path);
	if (!err)
		err = read_through(log);
	return err ? err_set(e, err, "%s: cannot read it: %s", s->path, strerror(-err)) : 0;
}
