/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "gossip/os/file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

int file_write_all(int fd, const void *bytes, size_t len)
{
	const char *data = bytes;

	while (len) {
		ssize_t n = write(fd, data, len);

		if (n < 0 && errno != EINTR)
			return -errno;
		data += n > 0 ? n : 0;
		len -= n > 0 ? (size_t)n : 0;
	}
	return 0;
}

static int fill(int fd, const char *data, size_t len, struct file_options how)
{
	if (file_write_all(fd, data, len) || (how.owner && fchown(fd, how.owner, (gid_t)-1)) ||
	    (how.mode && fchmod(fd, how.mode)) || (!(how.flags & FILE_CACHE) && fsync(fd)))
		return -errno;
	return 0;
}

static int sync_directory(const char *dir)
{
	int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC), rc;

	if (fd < 0)
		return errno == EACCES ? 0 : -errno; /* a user may write where it cannot read */
	rc = fsync(fd) && errno != EINVAL ? -errno : 0;
	close(fd);
	return rc;
}

static int put_in_place(const char *name, const char *path, bool is_replacing)
{
	if (is_replacing)
		return rename(name, path);
	if (!renameat2(AT_FDCWD, name, AT_FDCWD, path, RENAME_NOREPLACE))
		return 0;
	return errno == EINVAL ? link(name, path) : -1; /* the file system lacks that flag */
}

int file_create(const char *path, const void *data, size_t len, struct file_options how)
{
	bool is_replacing = how.flags & FILE_REPLACE;
	char name[PATH_MAX];
	int fd, rc;

	rc = is_replacing ? snprintf(name, sizeof(name), "%s.new", path)
			  : snprintf(name, sizeof(name), "%s.%d.new", path, (int)getpid());
	if ((size_t)rc >= sizeof(name))
		return -ENAMETOOLONG;
	unlink(name); /* left by a process that died here */
	fd = open(name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (fd < 0)
		return -errno;
	rc = fill(fd, data, len, how);
	if (close(fd) && !rc)
		rc = -errno;
	if (!rc && put_in_place(name, path, is_replacing))
		rc = -errno;
	unlink(name);
	return rc || (how.flags & FILE_CACHE) ? rc : sync_directory(dirname(name));
}

ssize_t file_read(const char *path, int open_flags, char *text, size_t cap)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | open_flags);
	ssize_t len = fd < 0 ? -1 : read(fd, text, cap - 1);

	text[len < 0 ? 0 : len] = 0;
	if (len < 0)
		len = -errno;
	if (fd >= 0)
		close(fd);
	return len;
}

int file_set(const char *path, const char *text, size_t len)
{
	int fd = open(path, O_WRONLY | O_CLOEXEC), rc;

	if (fd < 0)
		return -errno;
	rc = write(fd, text, len) < 0 ? -errno : 0;
	close(fd);
	return rc;
}
