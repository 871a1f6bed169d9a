/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* doctor and clients: the commands that do their work in edgectl. Each handler runs edgectl, and returns its JSON as the result. */
#include <errno.h>
#include <jansson.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "cmd/control/internal.h"
#include "cmd/rpc/json.h"
#include "edge/ipc/protocol.h"
#include "edge/os/run.h"

/* The handlers run in a child process, so only that process touches these pages. */
static char output[FLOW_READ_BYTES_MAX];

static void put_members(json_t *object, struct ctl_out *o);

/* NOLINTNEXTLINE(misc-no-recursion): edgectl's results are flat */
static void put_value(json_t *value, struct ctl_out *o)
{
	if (json_is_object(value)) {
		ctl_map(o);
		put_members(value, o);
		ctl_end(o);
	} else if (json_is_array(value)) {
		ctl_array(o);
		for (size_t i = 0; i < json_array_size(value); i++)
			put_value(json_array_get(value, i), o);
		ctl_end(o);
	} else if (json_is_integer(value)) {
		msgpack_pack_int64(ctl_value(o), json_integer_value(value));
	} else if (json_is_real(value)) {
		msgpack_pack_double(ctl_value(o), json_real_value(value));
	} else {
		ctl_text(o, json_string_value(value)); /* or nil; the results have no booleans */
	}
}

/* NOLINTNEXTLINE(misc-no-recursion): likewise */
static void put_members(json_t *object, struct ctl_out *o)
{
	const char *key;
	json_t *value;

	json_object_foreach(object, key, value)
	{
		ctl_text(o, key);
		put_value(value, o);
	}
}

/* If the output is no JSON, e keeps the error of the run. */
static int put_output(struct ctl_out *o, struct err *e)
{
	json_t *result = json_loads(output, 0, NULL), *error = json_object_get(result, "error");
	int rc = 0;

	if (!json_is_object(result))
		rc = e->code ?: err_set(e, -EIO, "edgectl ended without a result");
	else if (error)
		rc = err_set(e, -(int)json_integer_value(json_object_get(error, "code")) ?: -EIO,
			     "%s", ctl_text_of(error, "text"));
	else
		put_members(result, o);
	json_decref(result);
	return rc;
}

/* edgefwd runs doctor as root. False: it does not, because it is down or older. */
static bool ask_forwarder(const char *socket_path, struct err *e)
{
	struct fwd_msg msg = {.kind = FWD_DOCTOR, .version = FWD_PROTO_VERSION};
	struct sockaddr_un to = {.sun_family = AF_UNIX};
	int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
	size_t len = 0;
	ssize_t got = 0;

	snprintf(to.sun_path, sizeof(to.sun_path), "%s", socket_path);
	if (fd >= 0 && !connect(fd, (struct sockaddr *)&to, sizeof(to)) &&
	    send(fd, &msg, sizeof(msg), MSG_NOSIGNAL) > 0)
		while ((got = recv(fd, output + len, sizeof(output) - 1 - len, 0)) > 0) {
			len += (size_t)got;
			if (output[0] != '{')
				break;
		}
	if (fd >= 0)
		close(fd);
	if (output[0] == '{')
		return true;
	memcpy(&msg, output, sizeof(msg));
	output[0] = 0;
	if (msg.status == -EBUSY)
		(void)err_set(e, -EBUSY, "doctor is already running on this node; try again later");
	return msg.status == -EBUSY;
}

static void run_edgectl(const char **argv, struct err *e)
{
	char path[PATH_MAX];

	argv[0] = run_find_own(argv[0], path, sizeof(path));
	/* A command that fails also prints JSON. */
	(void)run_program_within(CTL_PROGRAM_S - 1, argv, NULL, output, sizeof(output), e);
}

int ctl_doctor(const struct ctl_look *l, const struct ctl_args *a, struct ctl_out *o, struct err *e)
{
	const char *argv[] = {"edgectl", "--json", "--socket",	      l->cfg->path,
			      "doctor",	 "--",	   l->cfg->conf_path, NULL};

	alarm(CTL_PROGRAM_S);
	if (!a->is_root || !l->cfg->fwd_socket || !ask_forwarder(l->cfg->fwd_socket, e))
		run_edgectl(argv, e);
	return put_output(o, e);
}

int ctl_clients(const struct ctl_look *l, const struct ctl_args *a, struct ctl_out *o,
		struct err *e)
{
	const char *argv[12] = {"edgectl", "--json", "--socket", l->cfg->path, "clients"};
	char seconds[32], count[32];
	size_t n = 5;

	snprintf(seconds, sizeof(seconds), "--seconds=%u", (unsigned int)a->seconds);
	snprintf(count, sizeof(count), "--count=%u", (unsigned int)a->count);
	if (a->seconds)
		argv[n++] = seconds;
	if (a->count)
		argv[n++] = count;
	if (a->edge_only)
		argv[n++] = "--edge-only";
	argv[n++] = "--";
	argv[n] = a->name;
	alarm(CTL_PROGRAM_S);
	run_edgectl(argv, e);
	return put_output(o, e);
}
