/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "gossip/os/mapped_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "gossip/os/file.h"

static LIST_HEAD(, mapped_file) open_files;

/* The rest stays zero after an error. */
static void read_content(const struct mapped_file *m, int fd)
{
	for (size_t done = 0; done < m->bytes;) {
		ssize_t len = pread(fd, (char *)m->at + done, m->bytes - done, (off_t)done);

		if (len <= 0)
			return;
		done += (size_t)len;
	}
}

/* ---- faults */

static bool detach(struct mapped_file *m)
{
	int fd = m->fd;

	if (mmap(m->at, m->bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED,
		 -1, 0) == MAP_FAILED)
		return false;
	read_content(m, fd);
	m->fd = -1;
	close(fd);
	return true;
}

bool mapped_file_take_fault(const siginfo_t *info)
{
	int saved_errno = errno;
	bool is_repaired = false;
	struct mapped_file *m;

	if (info->si_signo != SIGBUS || info->si_code <= 0)
		return false;
	LIST_FOREACH(m, &open_files, link)
	if (m->fd >= 0 && (uintptr_t)info->si_addr - (uintptr_t)m->at < m->bytes)
		is_repaired = detach(m);
	errno = saved_errno;
	return is_repaired;
}

static void on_bus_error(int signum, siginfo_t *info, void *context)
{
	(void)context;
	if (mapped_file_take_fault(info))
		return;
	signal(signum, SIG_DFL);
	raise(signum);
}

static void catch_faults(void)
{
	const struct sigaction action = {.sa_sigaction = on_bus_error, .sa_flags = SA_SIGINFO};

	if (LIST_EMPTY(&open_files))
		(void)sigaction(SIGBUS, &action, NULL); /* its arguments are valid */
}

/* ---- the file */

/* Allocates the blocks too, so that an ordinary full disk causes no fault. A failure gives them back. */
static int allocate(int fd, size_t bytes)
{
	struct stat before;
	int err;

	if (fstat(fd, &before))
		return -errno;
	err = ftruncate(fd, (off_t)bytes) ? -errno : -posix_fallocate(fd, 0, (off_t)bytes);
	if (err)
		(void)!ftruncate(fd, before.st_size);
	return err;
}

static int check_room(int fd, size_t bytes)
{
	struct statvfs disk;
	struct stat file;

	if (fstat(fd, &file) || fstatvfs(fd, &disk))
		return -errno;
	if ((size_t)file.st_size >= bytes || !disk.f_blocks)
		return 0;
	return disk.f_bavail * disk.f_frsize < 2 * bytes ? -ENOSPC : 0;
}

/* keeps_memory: the memory overwrites the file. Otherwise the file's content replaces the memory. */
static int attach(struct mapped_file *m, const char *path, bool keeps_memory)
{
	int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600), err;

	if (fd < 0)
		return -errno;
	err = keeps_memory ? check_room(fd, m->bytes) : 0;
	if (!err)
		err = allocate(fd, m->bytes);
	if (!err && keeps_memory)
		err = file_write_all(fd, m->at, m->bytes);
	if (!err && mmap(m->at, m->bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_FIXED, fd, 0) ==
			    MAP_FAILED)
		err = -errno;
	if (err)
		close(fd);
	else
		m->fd = fd;
	return err;
}

int mapped_file_open(struct mapped_file *m, const char *path, size_t bytes)
{
	void *at = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	int err, fd;

	*m = (struct mapped_file){.bytes = bytes, .fd = -1};
	if (at == MAP_FAILED)
		return -ENOMEM;
	m->at = at;
	catch_faults();
	LIST_INSERT_HEAD(&open_files, m, link);
	err = path ? attach(m, path, false) : 0;
	fd = err ? open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK) : -1;
	if (fd >= 0) {
		read_content(m, fd);
		close(fd);
	}
	return err;
}

bool mapped_file_is_saved(const struct mapped_file *m)
{
	return m->fd >= 0;
}

int mapped_file_save(struct mapped_file *m, const char *path)
{
	return mapped_file_is_saved(m) ? 0 : attach(m, path, true);
}

void mapped_file_close(struct mapped_file *m)
{
	if (!m->at)
		return;
	LIST_REMOVE(m, link);
	munmap(m->at, m->bytes);
	if (m->fd >= 0)
		close(m->fd);
	m->at = NULL;
}
