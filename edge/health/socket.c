/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Probes that are one socket under uv_poll; freed by the poll's close callback. */
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <unistd.h>

#include "bpf/abi/dp_abi.h"
#include "edge/health/internal.h"

int sock_error(const struct sock_probe *s)
{
	int error = 0;
	socklen_t len = sizeof(error);

	if (getsockopt(s->fd, SOL_SOCKET, SO_ERROR, &error, &len))
		error = errno;
	return -error;
}

bool sock_is_unacknowledged(const struct check_probe *p)
{
	struct tcp_info info;
	socklen_t len = sizeof(info);

	return p->tcp_fd > 0 && !getsockopt(p->tcp_fd, IPPROTO_TCP, TCP_INFO, &info, &len) &&
	       info.tcpi_state == TCP_ESTABLISHED && info.tcpi_retransmits;
}

void sock_failed(struct sock_probe *s, int err)
{
	check_probe_done(&s->base, check_is_our_fault(err) ? CHECK_NO_RESULT : CHECK_BAD, "%s",
			 uv_strerror(err));
}

/* Version 2 of the PROXY protocol has the command LOCAL for health checks. An empty socket buffer takes the header whole. */
static int send_proxy_header(struct sock_probe *s)
{
	static const char header[16] = "\r\n\r\n\0\r\nQUIT\n\x20";

	s->base.needs_proxy_header = false;
	return send(s->fd, header, sizeof(header), MSG_NOSIGNAL) < 0 ? -errno : 0;
}

static void on_poll(uv_poll_t *h, int status, int events)
{
	struct sock_probe *s = h->data;
	int err;

	(void)events;
	if (!s->base.check)
		return;
	if (status == 0) {
		err = s->base.needs_proxy_header ? send_proxy_header(s) : 0;
		if (err)
			sock_failed(s, err);
		else
			s->ready(s);
		return;
	}
	/* libuv calls any error of a socket EBADF, and stops looking; the socket knows what it was. */
	err = sock_error(s);
	if (!err)
		err = uv_poll_start(h, s->events, on_poll);
	if (err)
		sock_failed(s, err);
}

int sock_wait(struct sock_probe *s, int events)
{
	s->events = events;
	return uv_poll_start(&s->poll, events, on_poll);
}

int sock_new(int family, int sock_type)
{
	int fd = socket(family, sock_type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return fd;
	(void)setsockopt(fd, SOL_SOCKET, SO_PRIORITY, &(int){DP_CHECK_PRIORITY}, sizeof(int));
	return fd;
}

/* The kernel holds the handshake's last ACK back for 200 ms, and close() sends a reset in its place. */
static void keep_half_open(int fd)
{
	const struct linger reset = {.l_onoff = 1};

	(void)setsockopt(fd, IPPROTO_TCP, TCP_DEFER_ACCEPT, &(int){1}, sizeof(int));
	(void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof(reset));
}

int sock_open(struct sock_probe *s, int sock_type, int events, void (*ready)(struct sock_probe *s))
{
	struct sockaddr_storage ss;
	socklen_t len = ip_to_sockaddr(&s->base.via_addr, s->base.via_port, &ss);
	int rc;

	s->ready = ready;
	s->fd = sock_new(ss.ss_family, sock_type);
	if (s->fd < 0)
		return -errno;
	if (sock_type == SOCK_STREAM)
		s->base.tcp_fd = s->fd;
	if (s->base.is_half_open)
		keep_half_open(s->fd);
	rc = connect(s->fd, (struct sockaddr *)&ss, len) && errno != EINPROGRESS ? -errno : 0;
	if (!rc)
		rc = uv_poll_init(s->base.pool->uv, &s->poll, s->fd);
	if (rc)
		return rc;
	s->poll.data = s;
	s->is_polled = true;
	return sock_wait(s, events);
}

static void on_closed(uv_handle_t *h)
{
	struct sock_probe *s = h->data;

	if (s->fd > 0)
		close(s->fd);
	check_pool_release(s->base.pool, false);
	free(s);
}

void sock_drop(struct check_probe *p)
{
	struct sock_probe *s = (struct sock_probe *)p;

	if (s->is_polled) {
		uv_poll_stop(&s->poll);
		uv_close((uv_handle_t *)&s->poll, on_closed);
		return;
	}
	if (s->fd > 0)
		close(s->fd);
	check_pool_release(p->pool, false);
	free(s);
}
