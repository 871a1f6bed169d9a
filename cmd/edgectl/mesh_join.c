/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The new node's side of cmd/mesh/token.h: a temporary WireGuard interface carries one join request. */
#include <errno.h>
#include <poll.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "cmd/edgectl/mesh.h"
#include "cmd/rpc/wire.h"
#include "edge/forwarder/wireguard/mesh_device.h"
#include "edge/os/resolve.h"
#include "edge/os/run.h"
#include "edge/os/udp_connect.h"
#include "gossip/crypto/seal.h"
#include "edge/base/duration.h"

#define DEVICE "edge-join"
#define ASK_MS 500
#define ASK_TRIES 40
#define CALLED_TRIES 120 /* the inviting node may pause its handshakes for half a minute */
#define HANDSHAKE_TRIES                                                                            \
	6 /* a new handshake follows after this many tries, or up to twice as many */
#define NODE_KEY MESH_STATE_DIR "/node.key"

/* ---- the token */

/* The line may be the whole output of `edgectl mesh invite`. */
static int read_from_stdin(struct mesh_token *ret_token, struct err *e)
{
	char buf[2 * MESH_TOKEN_TEXT], *line, *text;
	int rc;

	line = isatty(STDIN_FILENO) ? getpass("Token: ") : fgets(buf, sizeof(buf), stdin);
	if (!line)
		return err_set(e, -EINVAL, "there is no token on standard input");
	text = strstr(line, MESH_JOIN_COMMAND);
	if (text) {
		text += strlen(MESH_JOIN_COMMAND);
		text[strcspn(text, " ")] = 0;
	}
	rc = mesh_token_read(text ? text : line, ret_token, e);
	explicit_bzero(line, strlen(line));
	return rc;
}

/* The name may have moved since the token was created, and edged will depend on it. */
static int resolve_inviter(struct mesh_token *t, struct err *e)
{
	struct ip_addr found[2] = {t->endpoint};
	int rc = t->endpoint_name[0] && !t->is_reverse ? resolve_name(t->endpoint_name, found, e)
						       : 0;

	t->endpoint = found[0];
	return rc;
}

int mesh_take_token(const char *argument, struct mesh_token *ret_token, struct err *e)
{
	int rc = strcmp(argument, "-") ? mesh_token_read(argument, ret_token, e)
				       : read_from_stdin(ret_token, e);

	/* The argument is part of argv, which every user can read in /proc. */
	memset((char *)(uintptr_t)argument, 'x', strlen(argument));
	return rc;
}

int mesh_prepare_token(struct mesh_token *t, struct err *e)
{
	uint64_t now_s = (uint64_t)time(NULL);
	char span[24];

	if (t->expires_s >= now_s)
		return resolve_inviter(t, e);
	return err_set(
		e, -ETIME,
		"the token expired %s ago, or this machine's clock is wrong: create a new one "
		"with 'edgectl mesh invite' on a node",
		duration_rounded_text((now_s - t->expires_s) * 1000, span));
}

/* ---- the tunnel */

static void device_remove(void)
{
	struct err e;

	(void)RUN(&e, "ip", "link", "del", "dev",
		  DEVICE); /* it goes with the machine at the latest */
}

int mesh_try_wireguard(struct err *e)
{
	int rc = mesh_device_link(DEVICE, e);

	if (rc)
		return rc;
	rc = mesh_device_allow_ipv6(DEVICE, e);
	device_remove();
	return rc;
}

static int device_make(const struct mesh_token *t, struct err *e)
{
	char secret[MESH_KEY_TEXT], pub[MESH_KEY_TEXT], to[IP_TEXT_MAX];
	char inviter[IP_TEXT_MAX], guest[IP_TEXT_MAX], port[8];
	bool is_v6 = !ip_is_v4(&t->addr);
	const char *const set[] = {"wg",	 "set",
				   DEVICE,	 "private-key",
				   "/dev/stdin", "peer",
				   pub,		 "allowed-ips",
				   inviter,	 t->is_reverse ? NULL : "endpoint",
				   to,		 "persistent-keepalive",
				   "5",		 NULL};
	int rc = mesh_device_link(DEVICE, e);

	mesh_key_text(t->secret, secret);
	mesh_key_text(t->wg_pub, pub);
	ip_port_text(&t->endpoint, t->endpoint_port, to);
	ip_text(&t->addr, inviter);
	ip_text(&t->guest, guest);
	snprintf(port, sizeof(port), "%u", t->endpoint_port);
	if (!rc && t->is_reverse)
		rc = RUN(e, "wg", "set", DEVICE, "listen-port", port);
	if (!rc)
		rc = run_program(set, secret, NULL, 0, e);
	if (!rc && is_v6)
		rc = mesh_device_allow_ipv6(DEVICE, e);
	if (!rc)
		rc = RUN(e, "ip", "address", "replace", guest, "dev", DEVICE,
			 is_v6 ? "nodad" : NULL);
	if (!rc)
		rc = RUN(e, "ip", "link", "set", "dev", DEVICE, "up");
	if (!rc)
		rc = RUN(e, "ip", "route", "replace", inviter, "dev", DEVICE);
	explicit_bzero(secret, sizeof(secret));
	return rc;
}

/* Machines that join at the same time with one token share a WireGuard key, and only the last handshake receives responses.
 * WireGuard itself would retry after 15 s, on all of them at once. */
static void shake_hands_again(const struct mesh_token *t)
{
	char pub[MESH_KEY_TEXT];
	struct err e;

	/* After a failure, the request times out. */
	if (!RUN(&e, "wg", "set", DEVICE, "peer", mesh_key_text(t->wg_pub, pub), "remove"))
		(void)device_make(t, &e);
}

static int open_socket(const struct mesh_token *t, struct err *e)
{
	int fd = udp_connect(&t->guest, &t->addr, t->port);

	return fd < 0 ? err_set(e, fd, "cannot use the token's tunnel: %s", strerror(-fd)) : fd;
}

static bool is_answered(int fd, const struct mesh_question *q, struct mesh_answer *ret_answer)
{
	struct pollfd p = {.fd = fd, .events = POLLIN};
	uint8_t msg[MESH_DATAGRAM + 1];
	bool is_ours = false;

	while (!is_ours && poll(&p, 1, ASK_MS) > 0) {
		ssize_t n = recv(fd, msg, sizeof(msg), 0);

		if (n < 0) {
			usleep(ASK_MS *
			       1000); /* refused, or no way yet: WireGuard is shaking hands */
			break;
		}
		is_ours = !mesh_answer_read(msg, (size_t)n, ret_answer) &&
			  !memcmp(ret_answer->wg_pub, q->wg_pub, sizeof(q->wg_pub));
	}
	explicit_bzero(msg, sizeof(msg));
	return is_ours;
}

static bool is_interrupted(void)
{
	sigset_t pending;

	return !sigpending(&pending) &&
	       (sigismember(&pending, SIGINT) || sigismember(&pending, SIGHUP) ||
		sigismember(&pending, SIGTERM));
}

static bool has_handshake(void)
{
	const char *const show[] = {"wg", "show", DEVICE, "latest-handshakes", NULL};
	char text[256];

	return !run_quietly(RUN_S_MAX, show, text, sizeof(text)) && text[0] &&
	       !strstr(text, "\t0\n");
}

enum join_step { STEP_SEND, STEP_HANDSHAKE, STEP_REQUEST };

static void explain_silence(const struct mesh_token *t, enum join_step step, struct err *e)
{
	char to[IP_TEXT_MAX];

	ip_port_text(&t->endpoint, t->endpoint_port, to);
	if (step == STEP_SEND)
		(void)err_set(e, -ETIMEDOUT,
			      "this machine's firewall blocks the join request: allow outgoing UDP "
			      "to %s, and all output on " DEVICE " and " MESH_DEVICE,
			      to);
	else if (step == STEP_HANDSHAKE && t->is_reverse)
		(void)err_set(e, -ETIMEDOUT,
			      "the inviting node has not reached this machine at %s: check that "
			      "address, allow incoming UDP to that port, or create a new token",
			      to);
	else if (step == STEP_HANDSHAKE)
		(void)err_set(
			e, -ETIMEDOUT,
			"no response from %s to the WireGuard handshake: a firewall drops UDP to "
			"that port, or the token is used up or revoked; run 'edgectl doctor' there",
			to);
	else
		(void)err_set(e, -ETIMEDOUT,
			      "the tunnel to %s is up, but the join request got no response: a "
			      "firewall drops port %u in the tunnel, or edged is stopped; run "
			      "'edgectl doctor' there",
			      to, t->port);
}

static int exchange(const struct mesh_token *t, const struct mesh_question *q,
		    struct mesh_answer *ret_answer, struct err *e)
{
	uint32_t tries = t->is_reverse ? CALLED_TRIES : ASK_TRIES;
	uint32_t patience = HANDSHAKE_TRIES + randombytes_uniform(HANDSHAKE_TRIES);
	int rc = device_make(t, e), fd = rc ? -1 : open_socket(t, e);
	uint8_t msg[MESH_DATAGRAM];
	enum join_step step = STEP_HANDSHAKE;
	bool has_it = false;

	mesh_question_write(q, msg);
	for (uint32_t i = 1; fd >= 0 && !has_it && i <= tries && !is_interrupted(); i++) {
		if (i % patience == 0 && !t->is_reverse)
			shake_hands_again(t);
		if (send(fd, msg, sizeof(msg), 0) < 0 && errno == EPERM)
			step = STEP_SEND;
		has_it = is_answered(fd, q, ret_answer);
		/* Only the latest handshakes count, because the token may end during the join. */
		if (!has_it && step == STEP_HANDSHAKE && i + patience > tries && has_handshake())
			step = STEP_REQUEST;
	}
	if (fd >= 0 && !has_it)
		explain_silence(t, step, e);
	if (fd >= 0)
		close(fd);
	device_remove();
	return has_it ? 0 : e->code;
}

/* ---- the request */

/* A machine that has left a mesh keeps its identity. */
static int read_own_id(struct node_id *ret_id, struct err *e)
{
	uint8_t pub[NODE_PUB_BYTES];
	struct node_key *key;

	if (access(NODE_KEY, F_OK))
		return 0;
	if (node_key_open(NODE_KEY, &key, e))
		return e->code;
	node_key_pub(key, pub);
	node_key_free(key);
	node_id_of_pub(pub, ret_id);
	return 0;
}

static int explain(const struct mesh_setup *s, const struct mesh_answer *a, struct err *e)
{
	switch (a->refusal) {
	case MESH_ADMITTED:
		return 0;
	case MESH_USED_UP:
		return err_set(e, -EPERM,
			       "the token is used up: create a new one with 'edgectl mesh invite' "
			       "on a node");
	case MESH_OTHER_CLUSTER:
		return err_set(e, -EINVAL,
			       "the token is truncated or altered: copy the whole token again");
	case MESH_NAME_TAKEN:
		return err_set(
			e, -EEXIST,
			"the mesh already has a node named %s: choose another name with --name",
			s->name);
	case MESH_NAME_OF_DOWN_NODE:
		return err_set(e, -EEXIST,
			       "the name %s belongs to a node that is down: choose another with "
			       "--name, or "
			       "first run 'edgectl node rm %s' on a node%s",
			       s->name, s->name, s->options->replace ? "" : ", or use --replace");
	case MESH_NAME_JOINING:
		return err_set(e, -EEXIST,
			       "another machine is joining under the name %s: choose another name "
			       "with --name",
			       s->name);
	case MESH_ENDPOINT_TAKEN:
		return err_set(e, -EEXIST,
			       "--endpoint: node %s already uses this address and port; give this "
			       "machine's "
			       "own address, or another port",
			       a->other);
	case MESH_ID_RUNNING:
		return err_set(e, -EEXIST,
			       "this machine has the identity of node %s, which is alive: on a "
			       "copy, delete " NODE_KEY
			       "; if it has just left, try again in a minute",
			       a->other);
	case MESH_KEY_UNFIT:
		return err_set(e, -EAGAIN,
			       "the mesh cannot use the WireGuard key that was generated: run the "
			       "command again");
	case MESH_NEEDS_ENDPOINT:
		return err_set(e, -EINVAL,
			       "this mesh uses summaries, so each node needs an endpoint: forward "
			       "a UDP port to this machine, and give it with --endpoint");
	case MESH_BUSY:
		return err_set(e, -EAGAIN,
			       "too many machines have joined through that node without starting "
			       "their daemons: "
			       "start them, or try again in 15 minutes");
	}
	return err_set(
		e, -EPERM,
		"the inviting node refused this machine for a reason that this version does not "
		"know (%u): upgrade edge here",
		(unsigned int)a->refusal);
}

int mesh_ask(struct mesh_setup *s, struct err *e)
{
	struct mesh_question q = {.endpoint = s->endpoint,
				  .endpoint_port = s->endpoint_port,
				  .is_behind_nat = s->is_behind_nat,
				  .is_replacing = s->options->replace,
				  .is_endpoint_explicit =
					  s->options->endpoint && !s->is_behind_nat};
	struct mesh_answer a = {0};
	int rc;

	memcpy(q.wg_pub, s->pub, sizeof(q.wg_pub));
	memcpy(q.name, s->name, sizeof(q.name));
	memcpy(q.cluster, s->cluster, sizeof(q.cluster));
	randombytes_buf(q.nonce, sizeof(q.nonce));
	rc = read_own_id(&q.id, e);
	if (!rc)
		rc = exchange(s->token, &q, &a, e);
	if (!rc)
		rc = explain(s, &a, e);
	if (!rc) {
		s->addr = a.addr;
		s->has_summaries = a.has_summaries;
		memcpy(s->cluster_key, a.key, sizeof(s->cluster_key));
	}
	explicit_bzero(&a, sizeof(a));
	return rc;
}
