/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The clients' end. The daemon's bytes are checked like anybody else's: bounded, well-formed, then unpacked. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "cmd/rpc/client.h"
#include "cmd/rpc/wire.h"
#include "edge/base/clock.h"

#define READ_BYTES 65536
#define QUIET_S 20 /* edged ends a connection on which nothing is said for 30 */

struct ctl_client {
	int fd;
	unsigned int answer_s;
	uint64_t next_id;
	uint64_t used_s; /* CLOCK_MONOTONIC */
	uint8_t *buf;
	size_t len, cap;
	msgpack_unpacked result[2]; /* the current one, and the one that is kept */
	size_t current;
	uint8_t *kept_buf;
	bool is_adopted, is_reply_late;
	char path[sizeof(((struct sockaddr_un *)0)->sun_path)];
};

static const char *cause(int err)
{
	switch (err) {
	case ENOENT:
		return "no such socket (is edged running?)";
	case ECONNREFUSED:
		return "connection refused (is edged running?)";
	case EACCES:
		return "permission denied (run as root, or as a member of the socket's group)";
	}
	return strerror(err);
}

int ctl_connect(const char *path, struct ctl_client **ret_client, struct err *e)
{
	return ctl_connect_for(path, CTL_ANSWER_S, ret_client, e);
}

static bool set_timeouts(const struct ctl_client *c)
{
	const struct timeval limit = {.tv_sec = c->answer_s};

	return !setsockopt(c->fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit)) &&
	       !setsockopt(c->fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit));
}

static int open_socket(struct ctl_client *c, struct err *e)
{
	struct sockaddr_un sun = {.sun_family = AF_UNIX};

	memcpy(sun.sun_path, c->path, sizeof(sun.sun_path));
	c->fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (c->fd < 0 || !set_timeouts(c) ||
	    TEMP_FAILURE_RETRY(connect(c->fd, (struct sockaddr *)&sun, sizeof(sun))))
		return err_set(e, -errno, "can't reach edged at %s: %s", c->path, cause(errno));
	c->used_s = clock_ms(CLOCK_MONOTONIC) / 1000;
	return 0;
}

int ctl_connect_for(const char *path, unsigned int answer_s, struct ctl_client **ret_client,
		    struct err *e)
{
	struct ctl_client *c;
	int rc;

	if (strlen(path) >= sizeof(c->path))
		return err_set(e, -ENAMETOOLONG, "can't reach edged at %.100s...: path is too long",
			       path);
	c = calloc(1, sizeof(*c));
	if (!c)
		return err_set(e, -ENOMEM, "out of memory");
	memcpy(c->path, path, strlen(path) + 1);
	c->answer_s = answer_s;
	rc = open_socket(c, e);
	if (rc) {
		ctl_disconnect(c);
		return rc;
	}
	*ret_client = c;
	return 0;
}

int ctl_adopt(int fd, unsigned int answer_s, struct ctl_client **ret_client, struct err *e)
{
	const struct ctl_client adopted = {
		.fd = fd, .answer_s = answer_s, .is_adopted = true, .path = "the inherited socket"};
	struct ctl_client *c;

	if (!set_timeouts(&adopted))
		return err_set(e, -errno, "descriptor %d is not a connection to edged: %s", fd,
			       strerror(errno));
	c = malloc(sizeof(*c));
	if (!c)
		return err_set(e, -ENOMEM, "out of memory");
	*c = adopted;
	*ret_client = c;
	return 0;
}

/* Somebody has thought for a while, or slept between two looks. */
static int wake(struct ctl_client *c, struct err *e)
{
	if (c->is_adopted || clock_ms(CLOCK_MONOTONIC) / 1000 - c->used_s < QUIET_S)
		return 0;
	close(c->fd);
	return open_socket(c, e);
}

void ctl_disconnect(struct ctl_client *c)
{
	if (!c)
		return;
	if (c->fd >= 0)
		close(c->fd);
	msgpack_unpacked_destroy(&c->result[0]);
	msgpack_unpacked_destroy(&c->result[1]);
	free(c->kept_buf);
	free(c->buf);
	free(c);
}

/* A daemon that closes early may have said why: what there is to read is read all the same. */
static int send_all(struct ctl_client *c, const char *p, size_t len)
{
	while (len) {
		ssize_t n = send(c->fd, p, len, MSG_NOSIGNAL);

		if (n < 0 && errno == EINTR)
			continue;
		if (n < 0)
			return errno == EPIPE ? 0 : -errno;
		p += n;
		len -= (size_t)n;
	}
	return 0;
}

static int receive(struct ctl_client *c, size_t *ret_len, struct err *e)
{
	struct ctl_scan scan = {0};

	if (!c->is_reply_late)
		c->len = 0;
	c->is_reply_late = c->is_adopted;
	for (;;) {
		int rc = ctl_scan(&scan, c->buf, c->len, CTL_REPLY_MAX);
		ssize_t n;

		if (rc == 1) {
			c->is_reply_late = false;
			*ret_len = scan.at;
			return 0;
		}
		if (rc < 0)
			return err_set(e, rc, "edged at %s sent a malformed response (%s)", c->path,
				       strerror(-rc));
		if (c->cap - c->len <= READ_BYTES) { /* end_strings() needs one more byte */
			size_t cap = c->cap ? 2 * c->cap : 2 * READ_BYTES;
			uint8_t *buf = realloc(c->buf, cap);

			if (!buf)
				return err_set(e, -ENOMEM, "out of memory");
			c->buf = buf;
			c->cap = cap;
		}
		do
			n = recv(c->fd, c->buf + c->len, READ_BYTES, 0);
		while (n < 0 && errno == EINTR);
		if (n == 0)
			return err_set(e, -ECONNRESET, "edged at %s closed the connection",
				       c->path);
		if (n < 0 && (errno == EAGAIN || errno == EWOULDBLOCK))
			return err_set(e, -ETIMEDOUT, "edged at %s did not respond within %u s",
				       c->path, c->answer_s);
		if (n < 0)
			return err_set(e, -errno, "edged at %s: %s", c->path, strerror(errno));
		c->len += (size_t)n;
	}
}

/* {code, text} of a refusal; anything odd in it becomes a plain sentence. */
static int refused(struct mp_reader *r, struct err *e)
{
	char text[sizeof(e->text)] = "refused, and edged does not say why";
	const char *key, *s;
	size_t pairs, key_len, len;
	uint64_t code = EIO;

	if (mp_read_map(r, 16, &pairs))
		pairs = 0;
	for (size_t i = 0; i < pairs; i++) {
		if (mp_read_str(r, 64, &key, &key_len))
			break;
		if (key_len == 4 && !memcmp(key, "code", 4)) {
			if (mp_read_uint(r, 4095, &code) || code == 0)
				break;
		} else if (key_len == 4 && !memcmp(key, "text", 4)) {
			if (mp_read_str(r, SIZE_MAX, &s, &len))
				break;
			snprintf(text, sizeof(text), "%.*s",
				 (int)(len < sizeof(text) ? len : sizeof(text)), s);
		} else if (mp_skip(r)) {
			break;
		}
	}
	(void)err_set(e, code ? -(int)code : -EIO, "%s", text);
	return CTL_REFUSED;
}

/* The byte after a string is a head that has been unpacked already, or it follows the reply. */
/* NOLINTNEXTLINE(misc-no-recursion): mp_check() has limited the depth */
static void end_strings(const msgpack_object *o)
{
	if (o->type == MSGPACK_OBJECT_STR && o->via.str.size)
		((char *)o->via.str.ptr)[o->via.str.size] = 0;
	for (size_t i = 0; o->type == MSGPACK_OBJECT_ARRAY && i < o->via.array.size; i++)
		end_strings(&o->via.array.ptr[i]);
	for (size_t i = 0; o->type == MSGPACK_OBJECT_MAP && i < o->via.map.size; i++) {
		end_strings(&o->via.map.ptr[i].key);
		end_strings(&o->via.map.ptr[i].val);
	}
}

int ctl_reply_open(uint8_t *buf, size_t len, uint64_t id, const char *sender,
		   msgpack_unpacked *ret_result, struct err *e)
{
	struct mp_reader r;
	uint64_t kind, got;
	size_t count, off;

	mp_reader_init(&r, buf, len);
	if (mp_check(buf, len) || mp_read_array(&r, 4, &count) || count != 4 ||
	    mp_read_uint(&r, 1, &kind) || kind != 1 || mp_read_uint(&r, UINT64_MAX, &got))
		goto bad;
	/* Id 0: about the connection, not about our request. */
	if (mp_peek(&r) != MP_NIL)
		return got == id || got == 0
			       ? refused(&r, e)
			       : err_set(e, -EBADMSG,
					 "edged at %s sent a response to a different request",
					 sender);
	if (got != id || mp_read_nil(&r))
		goto bad;
	off = (size_t)(r.p - buf);
	if (msgpack_unpack_next(ret_result, (const char *)buf, len, &off) != MSGPACK_UNPACK_SUCCESS)
		goto bad;
	end_strings(&ret_result->data);
	return 0;
bad:
	return err_set(e, -EBADMSG, "edged at %s sent a malformed response", sender);
}

int ctl_call(struct ctl_client *c, const char *method, const msgpack_sbuffer *params,
	     const msgpack_object **ret_result, struct err *e)
{
	uint64_t id = ++c->next_id;
	msgpack_sbuffer sb;
	size_t len = 0;
	int rc;

	rc = c->is_reply_late ? receive(c, &len, e) : 0;
	if (rc)
		return rc;
	msgpack_sbuffer_init(&sb);
	rc = ctl_request_pack(&sb, id, method, params->data, params->size);
	if (rc || sb.size > CTL_REQUEST_MAX) {
		msgpack_sbuffer_destroy(&sb);
		(void)err_set(e, -EMSGSIZE, "request is longer than %d bytes", CTL_REQUEST_MAX);
		return CTL_REFUSED;
	}
	rc = wake(c, e);
	if (!rc)
		rc = send_all(c, sb.data, sb.size);
	msgpack_sbuffer_destroy(&sb);
	if (rc)
		return err_set(e, rc, "edged at %s: %s", c->path, strerror(-rc));
	rc = receive(c, &len, e);
	c->used_s = clock_ms(CLOCK_MONOTONIC) / 1000;
	if (!rc)
		rc = ctl_reply_open(c->buf, len, id, c->path, &c->result[c->current], e);
	if (!rc && ret_result)
		*ret_result = &c->result[c->current].data;
	return rc;
}

int ectl_call(struct ctl_client *c, const char *method, const struct ctl_args *a,
	      const msgpack_object **ret_result, struct err *e)
{
	const struct ctl_signature *s = ctl_signature_find(method);
	struct ctl_args taken = *a;
	msgpack_sbuffer params;
	int rc;

	taken.has &= s ? s->takes : 0;
	msgpack_sbuffer_init(&params);
	ctl_args_pack(&taken, &params);
	rc = ctl_call(c, method, &params, ret_result, e);
	msgpack_sbuffer_destroy(&params);
	if (rc != CTL_REFUSED || e->code != -EINVAL || !(taken.has & CTL_BIT(limit)))
		return rc;
	/* During an upgrade, edged may be too old for these parameters. */
	taken.has &= ~(CTL_BIT(limit) | CTL_BIT(verb));
	return ectl_call(c, method, &taken, ret_result, e);
}

void ctl_keep_result(struct ctl_client *c)
{
	free(c->kept_buf);
	c->kept_buf = c->buf;
	c->buf = NULL;
	c->cap = 0;
	c->current = !c->current;
}
