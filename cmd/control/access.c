/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Who a client of the control socket is, which methods it may call, and how the client slots are shared between users. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "cmd/control/peer.h"

int ctl_access_check(const struct peer *p, enum ctl_access access, const struct ctl_args *a,
		     struct err *e)
{
	const char *group = p->ctl->cfg.group;

	if ((a->has & CTL_PROXY) && p->uid != 0)
		return err_set(e, -EACCES, "only root can add or change a proxied backend");
	if (!p->is_read_only || access == CTL_ACCESS_READ ||
	    (access == CTL_ACCESS_PREVIEW && !strcmp(a->verb, "look")))
		return 0;
	return err_set(e, -EACCES,
		       "permission denied: you have read-only access; run this command as root%s%s",
		       group ? " or as a member of group " : "", group ? group : "");
}

const struct ctl_remote_method *ctl_access_remote_method(const char *name, struct err *e)
{
	static const struct ctl_remote_method methods[] = {
		{"stats", CTL_ACCESS_READ, false, 20},
		{"route.show", CTL_ACCESS_READ, false, 20},
		{"trace", CTL_ACCESS_READ, false, 20},
		{"doctor", CTL_ACCESS_READ, false, CTL_PROGRAM_S + 20},
		{"export", CTL_ACCESS_READ, true, 20},
		{"clients", CTL_ACCESS_WRITE, true, CTL_PROGRAM_S + 20},
	};

	for (size_t i = 0; i < sizeof(methods) / sizeof(methods[0]); i++)
		if (!strcmp(methods[i].name, name))
			return &methods[i];
	(void)err_set(e, -EINVAL,
		      "method: got '%.32s', expected one that other nodes may call: stats, "
		      "route.show, trace, doctor, export or clients",
		      name);
	return NULL;
}

int ctl_access_check_remote(const struct peer *p, const char *method, struct err *e)
{
	const struct ctl_remote_method *m;

	if (!p->read_job)
		return 0;
	m = ctl_access_remote_method(method, e);
	if (!m)
		return e->code;
	if (m->is_for_writers && !p->is_from_writer)
		return err_set(e, -EACCES,
			       "permission denied: only the nodes in service_writers may run %s "
			       "on another node",
			       method);
	return 0;
}

static bool has_supplementary_group(int fd, gid_t gid)
{
	socklen_t bytes = 0;
	bool has = false;
	gid_t *groups;

	/* The first call fails with ERANGE and reports the size. */
	if (!getsockopt(fd, SOL_SOCKET, SO_PEERGROUPS, NULL, &bytes) || errno != ERANGE)
		return false;
	groups = malloc(bytes);
	if (groups && !getsockopt(fd, SOL_SOCKET, SO_PEERGROUPS, groups, &bytes))
		for (size_t i = 0; i < bytes / sizeof(*groups); i++)
			has |= groups[i] == gid;
	free(groups);
	return has;
}

void ctl_access_identify(struct peer *p)
{
	struct ucred cred = {.uid = (uid_t)-1, .gid = (gid_t)-1};
	const struct ctl_socket *file = &p->ctl->file;
	socklen_t len = sizeof(cred);
	uv_os_fd_t fd = -1;

	/* If either call fails, the client remains unknown and belongs to no group. */
	(void)uv_fileno((uv_handle_t *)&p->pipe, &fd);
	(void)getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &cred, &len);
	p->uid = cred.uid;
	/* Without a read-only group, the permissions of the socket admit only clients that may write. */
	if (!p->ctl->cfg.read_group || cred.uid == 0 || cred.uid == geteuid())
		return;
	p->is_read_only = !file->has_group ||
			  (cred.gid != file->gid && !has_supplementary_group(fd, file->gid));
}

static size_t slots_of(const struct ctl *c, uid_t uid)
{
	const struct peer *p;
	size_t count = 0;

	TAILQ_FOREACH(p, &c->peers, link)
	count += p->is_counted && p->uid == uid;
	return count;
}

/* The victim is the oldest connection of the user that holds the most slots. Another user takes it only if that makes their
 * shares more even. Root always takes it, and never loses a slot. */
struct peer *ctl_access_victim(struct ctl *c, uid_t uid)
{
	size_t most = uid == 0 ? 0 : slots_of(c, uid) + 1;
	struct peer *p, *victim = NULL;

	TAILQ_FOREACH(p, &c->peers, link)
	{
		size_t slots = p->is_counted && p->uid != 0 ? slots_of(c, p->uid) : 0;

		if (slots > most) {
			most = slots;
			victim = p;
		}
	}
	return victim;
}
