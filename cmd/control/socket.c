/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The control socket's file. */
#include <errno.h>
#include <grp.h>
#include <string.h>
#include <sys/acl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cmd/control/internal.h"
#include "edge/base/log.h"

/* The path is free: nothing there, or a socket without a listener, which is removed. */
static int clear_path(const struct sockaddr_un *sun, struct err *e)
{
	struct stat st;
	int fd, rc;

	if (lstat(sun->sun_path, &st))
		return errno == ENOENT ? 0
				       : err_set(e, -errno, "control socket %s: %s", sun->sun_path,
						 strerror(errno));
	if (!S_ISSOCK(st.st_mode))
		return err_set(e, -EEXIST, "control socket %s: the path exists and is not a socket",
			       sun->sun_path);
	fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (fd < 0)
		return err_set(e, -errno, "control socket: %s", strerror(errno));
	rc = connect(fd, (const struct sockaddr *)sun, sizeof(*sun)) ? -errno : 0;
	close(fd);
	if (rc != -ECONNREFUSED)
		return err_set(e, -EADDRINUSE,
			       "control socket %s: another process is listening on it; is edged "
			       "already running?",
			       sun->sun_path);
	if (unlink(sun->sun_path) && errno != ENOENT)
		return err_set(e, -errno, "control socket %s: %s", sun->sun_path, strerror(errno));
	return 0;
}

static const struct group *find_group(const char *path, const char *name)
{
	const struct group *g = name ? getgrnam(name) : NULL;

	if (!g)
		ctl_log("warn", "group_unknown",
			"group=%s socket=%s why=\"the group does not exist; create it and restart "
			"edged\"",
			name ? name : "-", path);
	return g;
}

static void log_refused(const char *path, const char *group)
{
	ctl_log("warn", "group_refused", "group=%s socket=%s error=\"%s\"", group, path,
		strerror(errno));
}

static void set_group(struct ctl_socket *file, const char *name)
{
	const struct group *g = find_group(file->path, name);

	if (!g)
		return;
	file->gid = g->gr_gid;
	file->has_group = !chown(file->path, (uid_t)-1, g->gr_gid) && !chmod(file->path, 0660);
	if (!file->has_group)
		log_refused(file->path, name);
}

/* A file has only one group, so an ACL entry lets the second group connect. */
static void admit_read_group(const struct ctl_socket *file, const char *name)
{
	const struct group *g = find_group(file->path, name);
	char text[64];
	acl_t acl;

	if (!g)
		return;
	snprintf(text, sizeof(text), "u::rw,g::%s,g:%u:rw,m::rw,o::-", file->has_group ? "rw" : "-",
		 (unsigned int)g->gr_gid);
	acl = acl_from_text(text);
	if (!acl || acl_set_file(file->path, ACL_TYPE_ACCESS, acl))
		log_refused(file->path, name);
	if (acl)
		acl_free(acl);
}

/* A listening socket of mode 0600, 0660 for the group: never open to others in between. */
int ctl_socket_open(const struct ctl_config *cfg, struct ctl_socket *ret_file, int *ret_fd,
		    struct err *e)
{
	struct sockaddr_un sun = {.sun_family = AF_UNIX};
	const char *path = cfg->path;
	struct stat st;
	mode_t was;
	int fd, rc;

	if (strlen(path) >= sizeof(sun.sun_path))
		return err_set(e, -ENAMETOOLONG,
			       "control socket %.100s...: the path is longer than %zu bytes", path,
			       sizeof(sun.sun_path) - 1);
	memcpy(sun.sun_path, path, strlen(path) + 1);
	rc = clear_path(&sun, e);
	if (rc)
		return rc;
	fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (fd < 0)
		return err_set(e, -errno, "control socket: %s", strerror(errno));
	was = umask(0177);
	rc = bind(fd, (struct sockaddr *)&sun, sizeof(sun)) ? -errno : 0;
	umask(was);
	if (!rc && (lstat(path, &st) || listen(fd, CTL_BACKLOG))) {
		rc = -errno;
		unlink(path);
	}
	if (rc) {
		close(fd);
		return err_set(e, rc, "control socket %s: %s", path, strerror(-rc));
	}
	ret_file->dev = st.st_dev;
	ret_file->ino = st.st_ino;
	snprintf(ret_file->path, sizeof(ret_file->path), "%s", path);
	set_group(ret_file, cfg->group);
	if (cfg->read_group)
		admit_read_group(ret_file, cfg->read_group);
	*ret_fd = fd;
	return 0;
}

void ctl_socket_remove(const struct ctl_socket *file)
{
	struct stat st;

	if (!lstat(file->path, &st) && st.st_dev == file->dev && st.st_ino == file->ino)
		unlink(file->path);
}
