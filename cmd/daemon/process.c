/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The privileges and limits of the process. */
#include <errno.h>
#include <grp.h>
#include <linux/capability.h>
#include <pwd.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "cmd/daemon/daemon.h"
#include "cmd/daemon/key_access.h"

#define FILES_WANTED 4096

static int clear_capabilities(struct err *e)
{
	struct __user_cap_header_struct head = {.version = _LINUX_CAPABILITY_VERSION_3};
	struct __user_cap_data_struct none[_LINUX_CAPABILITY_U32S_3] = {0};

	/* No ambient set on some kernels: nothing to clear then. */
	(void)prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0);
	if (syscall(SYS_capset, &head, none))
		return err_set(e, -errno, "cannot drop capabilities: %s", strerror(errno));
	if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0))
		return err_set(e, -errno, "can't set no_new_privs: %s", strerror(errno));
	return 0;
}

static int drop_privileges(const char *user, struct err *e)
{
	struct passwd *pw;

	if (getuid() == 0) {
		errno = 0;
		pw = getpwnam(user);
		if (!pw)
			return err_set(e, -ENOENT,
				       "user %s does not exist: create it, or set [forwarder] user",
				       user);
		if (initgroups(user, pw->pw_gid) || setresgid(pw->pw_gid, pw->pw_gid, pw->pw_gid) ||
		    setresuid(pw->pw_uid, pw->pw_uid, pw->pw_uid))
			return err_set(e, -errno, "can't become user %s: %s", user,
				       strerror(errno));
		if (pw->pw_uid != 0 && setuid(0) == 0)
			return err_set(e, -EPERM, "still root after becoming user %s", user);
	}
	return clear_capabilities(e);
}

int daemon_restrict_keys(const struct conf *c)
{
	struct err e = {0};

	if (!key_access_restrict(c, &e))
		return 0;
	edged_log("warn", "key_not_restricted", "why=\"%s\"", e.text);
	return 1;
}

static int check_state_dir(const struct conf *c, struct err *e)
{
	struct stat st;

	if (stat(c->state_dir, &st))
		return err_set(e, -errno, "state_dir %s: %s", c->state_dir, strerror(errno));
	if (!S_ISDIR(st.st_mode))
		return err_set(e, -ENOTDIR, "state_dir %s is not a directory", c->state_dir);
	if (access(c->state_dir, R_OK | X_OK) ||
	    (access(c->state_dir, W_OK) && errno != EROFS && errno != EIO)) {
		int err = -errno; /* before getpwuid() changes it */
		struct passwd *pw = getpwuid(getuid());

		return err_set(e, err, "state_dir %s: user %s can't write there", c->state_dir,
			       pw ? pw->pw_name : "?");
	}
	return 0;
}

/* Sockets of checks, streams and clients; the soft limit is often 1024. */
static void raise_files(void)
{
	struct rlimit rl;

	if (getrlimit(RLIMIT_NOFILE, &rl) || rl.rlim_cur >= FILES_WANTED)
		return;
	rl.rlim_cur = rl.rlim_max < FILES_WANTED ? rl.rlim_max : FILES_WANTED;
	/* As many as there are then: what lacks one says so. */
	(void)setrlimit(RLIMIT_NOFILE, &rl);
}

int daemon_prepare_process(const struct conf *c, struct err *e)
{
	int err;

	raise_files();
	if (getuid() == 0)
		(void)daemon_restrict_keys(c); /* a read-only /etc must not keep the node down */
	err = drop_privileges(c->fwd_user, e);
	return err ? err : check_state_dir(c, e);
}
