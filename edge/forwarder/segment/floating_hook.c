/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Runs the operator's program that moves a floating address to this machine. edged decides when, and repeats it.
 *
 * setpriv(1) gives the hook a user of its own, which cannot read edge's keys. If edgefwd is killed, the kernel sends SIGTERM to
 * timeout(1), which ends the hook's process group, so that the next edgefwd finds no run under way.
 */
#include "edge/forwarder/segment/segment.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "edge/base/log.h"
#include "edge/os/path_trust.h"
#include "edge/os/run.h"

#define READS_MAX 16 /* in one turn of the loop */

static pid_t spawn(const struct keeper_config *cfg, const char *path, const char *addr, int out_fd)
{
	char uid[32], gid[32], node[64], segment[64], home[] = "HOME=/";
	char search[] = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
	/* clang-format off */
	const char *const argv[] = {
		"setpriv", uid, gid, "--clear-groups", "--no-new-privs", "--pdeathsig=TERM", "--",
		"timeout", "--kill-after=0.2", "0", path, "take", addr, NULL};
	/* clang-format on */
	char *const env[] = {search, home, node, segment, NULL};

	snprintf(uid, sizeof(uid), "--reuid=%u", (unsigned int)cfg->hook.uid);
	snprintf(gid, sizeof(gid), "--regid=%u", (unsigned int)cfg->hook.gid);
	snprintf(node, sizeof(node), "EDGE_NODE=%s", cfg->hook.node);
	snprintf(segment, sizeof(segment), "EDGE_SEGMENT=%s", cfg->segment);
	return run_start(argv[0], argv, env, (const int[]){-1, out_fd, out_fd});
}

int keeper_hook_start(struct keeper *k, struct keeper_hook hook[KEEPER_HOOKS_MAX],
		      const struct fwd_msg *msg, uint64_t peer, struct err *e)
{
	struct keeper_hook *h = NULL, run = {.peer = peer, .seq = msg->seq};
	char path[PATH_MAX], addr[IP_TEXT_MAX];
	int rc, output[2];

	memcpy(run.addr.b, msg->addr, sizeof(run.addr.b));
	for (size_t i = 0; i < KEEPER_HOOKS_MAX; i++) {
		if (!hook[i].pid)
			h = &hook[i];
		else if (ip_equal(&hook[i].addr, &run.addr))
			return -EBUSY;
	}
	if (!h)
		return -EBUSY;
	rc = path_trust_program("floating_hook", k->cfg.hook.path, path, e);
	if (rc)
		return rc;
	if (pipe2(output, O_CLOEXEC))
		return err_set(e, -errno, "cannot create a pipe: %s", strerror(errno));
	(void)fcntl(output[0], F_SETFL, O_NONBLOCK); /* the descriptor is valid */
	(void)fchmod(output[1], 0622);		     /* so that the hook can open /dev/stderr */
	run.pid = spawn(&k->cfg, path, ip_text(&run.addr, addr), output[1]);
	close(output[1]);
	if (run.pid < 0) {
		close(output[0]);
		return err_set(e, run.pid, "cannot run setpriv: %s", strerror(-run.pid));
	}
	run.output_fd = output[0];
	run.until_ms = uv_now(k->uv) + k->cfg.hook.timeout_s * 1000ull;
	*h = run;
	keeper_log("info", "hook_started", "vip=%s pid=%d", addr, run.pid);
	return 0;
}

/* The hook may print what a provider sent, so only printable ASCII is kept. An indented line or a closing bracket continues
 * the previous line, as in formatted JSON. */
static void keep_byte(struct keeper_hook *h, char c)
{
	size_t len;

	if (c == '\n' || c == '\r') {
		h->has_line_ended = true;
		return;
	}
	if (c == '\t')
		c = ' ';
	len = h->has_line_ended && !strchr(" }]", c) ? 0 : strlen(h->line);
	h->has_line_ended = false;
	if (len + 1 == sizeof(h->line) || (c == ' ' && (!len || h->line[len - 1] == ' ')))
		return;
	h->line[len] = (char)(c >= ' ' && c <= '~' ? c : '?');
	h->line[len + 1] = 0;
}

static void read_output(struct keeper_hook *h)
{
	char buf[4096];
	ssize_t n;

	for (int i = 0; i < READS_MAX && (n = read(h->output_fd, buf, sizeof(buf))) > 0; i++)
		for (ssize_t at = 0; at < n; at++)
			keep_byte(h, buf[at]);
}

/* Ends the process group while the leader's pid is still taken. Returns the leader's wait status. */
static int reap(struct keeper_hook *h)
{
	int status = 0;

	(void)kill(-h->pid, SIGKILL); /* the group may be empty */
	while (waitpid(h->pid, &status, 0) < 0 && errno == EINTR)
		;
	read_output(h);
	close(h->output_fd);
	h->pid = 0;
	return status;
}

static void finish(struct keeper *k, struct keeper_hook *h)
{
	char addr[IP_TEXT_MAX], how[32], text[sizeof(how) + sizeof(h->line) + 2];
	int status = reap(h);

	if (h->is_late)
		snprintf(how, sizeof(how), "killed after %u s", k->cfg.hook.timeout_s);
	else if (WIFSIGNALED(status))
		snprintf(how, sizeof(how), "killed by signal %d", WTERMSIG(status));
	else
		snprintf(how, sizeof(how), "exit %d", WEXITSTATUS(status));
	snprintf(text, sizeof(text), "%s%s%s", how, h->line[0] ? ": " : "", h->line);
	keeper_log(status ? "warn" : "info", status ? "hook_failed" : "hook_done",
		   "vip=%s text=\"%s\"", ip_text(&h->addr, addr), text);
	keeper_sock_answer(k->sock, h->peer, h->seq, status ? -EIO : 0, text);
}

bool keeper_hooks_poll(struct keeper *k, struct keeper_hook hook[KEEPER_HOOKS_MAX])
{
	bool is_any = false;

	for (struct keeper_hook *h = hook; h < hook + KEEPER_HOOKS_MAX; h++) {
		siginfo_t end = {0};

		if (!h->pid)
			continue;
		read_output(h);
		if (waitid(P_PID, (id_t)h->pid, &end, WEXITED | WNOHANG | WNOWAIT) || end.si_pid) {
			finish(k, h);
			continue;
		}
		if (uv_now(k->uv) >= h->until_ms) {
			h->is_late = true;
			(void)kill(-h->pid, SIGKILL); /* the next poll finds it ended */
		}
		is_any = true;
	}
	return is_any;
}

void keeper_hooks_kill(struct keeper_hook hook[KEEPER_HOOKS_MAX])
{
	for (size_t i = 0; i < KEEPER_HOOKS_MAX; i++)
		if (hook[i].pid)
			(void)reap(&hook[i]);
}
