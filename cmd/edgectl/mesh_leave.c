/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* mesh leave: what init or join has made here goes, and what was known of the mesh is set aside. */
#include "cmd/edgectl/mesh.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <net/if.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "cmd/config/machine.h"
#include "edge/os/run.h"

#define ENDED_S 15 /* until edged, and edgefwd, have ended */

/* What edged knows of this mesh is nothing for the next one: services, keys, members. The node's own key stays,
 * unless this machine is a copy and the key belongs to the original. */
static int set_aside(const char *state_dir, bool is_copy, char ret_dir[300], struct err *e)
{
	char lock[300], from[600], to[900];
	const struct dirent *entry;
	struct stat owner;
	DIR *dir;
	int fd, rc = 0;

	snprintf(lock, sizeof(lock), "%.280s/lock", state_dir);
	fd = open(lock, O_RDONLY | O_CLOEXEC);
	for (int i = 0; fd >= 0 && flock(fd, LOCK_EX | LOCK_NB); i++) {
		if (i == ENDED_S * 5) {
			close(fd);
			return err_set(
				e, -EBUSY,
				"edged is still using %.120s: stop it, and run the command again",
				state_dir);
		}
		usleep(200000);
	}
	snprintf(ret_dir, 300, "%.250s/left-%lld", state_dir, (long long)time(NULL));
	dir = opendir(state_dir);
	if (!dir || fstat(dirfd(dir), &owner) || mkdir(ret_dir, 0700) ||
	    chown(ret_dir, owner.st_uid, owner.st_gid))
		rc = errno;
	while (!rc && dir && (entry = readdir(dir))) {
		struct stat st;

		snprintf(from, sizeof(from), "%.280s/%s", state_dir, entry->d_name);
		snprintf(to, sizeof(to), "%s/%s", ret_dir, entry->d_name);
		if (lstat(from, &st) || !S_ISREG(st.st_mode) || !strcmp(entry->d_name, "lock"))
			continue;
		if (!is_copy &&
		    (!strcmp(entry->d_name, "node.key") || !strcmp(entry->d_name, MACHINE_FILE)))
			continue;
		rc = rename(from, to) ? errno : 0;
	}
	if (dir)
		closedir(dir);
	if (fd >= 0)
		close(fd);
	return rc ? err_set(e, -rc, "%s: %s", ret_dir, strerror(rc)) : 0;
}

/* Programs, filters and routes, once edgefwd has ended: without its configuration nobody could take them off. */
static int take_off(struct err *e)
{
	const char *const detach[] = {"edgefwd", "--detach", NULL};
	char why[sizeof(e->text)];
	int rc = run_program(detach, NULL, NULL, 0, e);

	for (int i = 0; rc && i < ENDED_S; i++) {
		sleep(1);
		rc = run_program(detach, NULL, NULL, 0, e);
	}
	snprintf(why, sizeof(why), "%s", e->text);
	return rc ? err_set(e, rc,
			    "cannot detach the BPF programs (%.100s); no file was deleted: stop "
			    "edgefwd, and run the command again",
			    why)
		  : 0;
}

int mesh_leave(const struct ectl_line *l, struct ctl_client *none, enum ectl_exit *ret_exit,
	       struct err *e)
{
	static const char *const files[] = {
		"/etc/edge/edge.conf",	   "/etc/edge/cluster.key",	  "/etc/edge/wireguard.key",
		"/etc/edge/edge.conf.new", "/etc/edge/wireguard.key.new", "/etc/edge/mesh/peers",
		"/etc/edge/mesh/outbound", "/etc/edge/join.token",	  MODEL_TOKEN_ID_FILE};
	const char *const leave[] = {"systemctl", "kill", "-s", "TERM", "edged", NULL};
	const char *const stop[] = {"systemctl", "disable",	     "--now", "--no-block", "edged",
				    "edgefwd",	 "edgeproxy.socket", NULL};
	const char *const device[] = {"ip", "link", "del", "dev", MESH_DEVICE, NULL};
	const struct mesh_leave_options *o = l->options;
	char aside[300] = "", why[MACHINE_TEXT_MAX];
	struct conf conf = {0};
	bool has_conf, is_copy;

	(void)none;
	(void)ret_exit;
	mesh_warn_of_resets("detaching");
	if (geteuid() != 0)
		(void)err_set(
			e, -EPERM,
			"only root can take a machine out of its mesh: run the command with sudo");
	else if (mesh_is_in_image())
		(void)err_set(
			e, -EINVAL,
			"in a container, stop the node and run the image's command 'leave'; in "
			"Kubernetes, give the node the label edge-leave");
	else if (!o->is_confirmed)
		(void)err_set(e, -EINVAL,
			      "this command stops edged and edgefwd, and deletes "
			      "/etc/edge/edge.conf and the keys: add --yes to confirm");
	if (e->code)
		return CTL_REFUSED;
	has_conf = !conf_load(files[0], &conf, e);
	if (!has_conf && !access(files[0], F_OK))
		return CTL_REFUSED; /* its fault is in e: edgefwd needs it to clean up */
	if (!has_conf)
		snprintf(conf.state_dir, sizeof(conf.state_dir), "/var/lib/edge");
	*e = (struct err){0};
	is_copy = machine_is_copy(&conf, why);
	(void)run_program(leave, NULL, NULL, 0, e); /* it may not run */
	usleep(1500000);			    /* for the word to get out */
	(void)run_program(stop, NULL, NULL, 0, e);
	usleep(1500000);
	if (has_conf && take_off(e))
		return CTL_REFUSED;
	if (if_nametoindex(MESH_DEVICE))
		(void)run_program(device, NULL, NULL, 0, e);
	for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++)
		if (unlink(files[i]) && errno != ENOENT) {
			(void)err_set(e, -errno, "%s: %s", files[i], strerror(errno));
			return CTL_REFUSED;
		}
	(void)rmdir(CONF_BACKUP_DIR); /* an empty directory does no harm */
	if (access(conf.state_dir, F_OK) == 0 && set_aside(conf.state_dir, is_copy, aside, e))
		return CTL_REFUSED;
	if (is_copy)
		mesh_say(l,
			 "this copy has given up the original's keys and can join as a new node; "
			 "its old state is in %s",
			 aside);
	else if (conf.ephemeral_s)
		mesh_say(l, "this machine has left the mesh, which will forget it%s%s",
			 aside[0] ? "; its old state is in " : "", aside);
	else
		mesh_say(l,
			 "this machine has left the mesh%s%s. Unless it will return, run 'edgectl "
			 "mesh "
			 "remove %s' on another node",
			 aside[0] ? "; its old state is in " : "", aside,
			 has_conf ? conf.name : "NAME");
	return 0;
}
