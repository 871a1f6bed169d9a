/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/monitor/sandbox.h"

#include <errno.h>
#include <fcntl.h>
#include <seccomp.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define COUNT(a) (sizeof(a) / sizeof((a)[0]))

/* clang-format off */
static const int allowed[] = {
	/* Open descriptors. */
	SCMP_SYS(read), SCMP_SYS(write), SCMP_SYS(writev), SCMP_SYS(close), SCMP_SYS(accept), SCMP_SYS(accept4),
	SCMP_SYS(recvfrom), SCMP_SYS(sendto), SCMP_SYS(sendmsg), SCMP_SYS(shutdown), SCMP_SYS(setsockopt),
	/* Waiting. */
	SCMP_SYS(epoll_ctl), SCMP_SYS(epoll_wait), SCMP_SYS(epoll_pwait), SCMP_SYS(poll), SCMP_SYS(ppoll), SCMP_SYS(futex),
	/* Memory, time and random numbers. */
	SCMP_SYS(brk), SCMP_SYS(mmap), SCMP_SYS(munmap), SCMP_SYS(mremap), SCMP_SYS(madvise), SCMP_SYS(mprotect),
	SCMP_SYS(clock_gettime), SCMP_SYS(gettimeofday), SCMP_SYS(time), SCMP_SYS(getrandom),
	/* Signals and exit. */
	SCMP_SYS(getpid), SCMP_SYS(gettid), SCMP_SYS(rt_sigprocmask), SCMP_SYS(rt_sigreturn), SCMP_SYS(restart_syscall),
	SCMP_SYS(exit), SCMP_SYS(exit_group),
};
/* clang-format on */

/* F_SETOWN is missing, because it directs signals at another process. */
static const int allowed_fcntl[] = {F_GETFD, F_SETFD, F_GETFL, F_SETFL};

static int allow_if(scmp_filter_ctx filter, int call, unsigned int arg_idx, int value)
{
	return seccomp_rule_add(filter, SCMP_ACT_ALLOW, call, 1,
				SCMP_CMP(arg_idx, SCMP_CMP_EQ, (scmp_datum_t)value, 0));
}

int monitor_sandbox_enter(bool may_connect, struct err *e)
{
	scmp_filter_ctx filter = seccomp_init(SCMP_ACT_ERRNO(EPERM));
	int rc = filter ? 0 : -ENOMEM;

	for (size_t i = 0; i < COUNT(allowed) && !rc; i++)
		rc = seccomp_rule_add(filter, SCMP_ACT_ALLOW, allowed[i], 0);
	for (size_t i = 0; i < COUNT(allowed_fcntl) && !rc; i++)
		rc = allow_if(filter, SCMP_SYS(fcntl), 1, allowed_fcntl[i]);
	if (!rc)
		rc = allow_if(filter, SCMP_SYS(tgkill), 0, getpid()); /* for abort() */
	if (!rc && may_connect)
		rc = allow_if(filter, SCMP_SYS(socket), 0, AF_UNIX);
	if (!rc && may_connect)
		rc = seccomp_rule_add(filter, SCMP_ACT_ALLOW, SCMP_SYS(connect), 0);
	if (!rc)
		rc = seccomp_load(filter);
	seccomp_release(filter);
	return rc ? err_set(e, rc,
			    "cannot install the system call filter: %s; the status page needs a "
			    "kernel with seccomp, or set [monitor] listen = off",
			    strerror(-rc))
		  : 0;
}
