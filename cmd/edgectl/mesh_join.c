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
#include "edge/os/sysctl.h"
#include "edge/os/udp_connect.h"
#include "gossip/base/hash.h"
#include "gossip/crypto/seal.h"
#include "edge/base/duration.h"
#include "edge/base/underlay.h"

#define DEVICE UNDERLAY_JOIN_DEVICE
#define ASK_MS 500
#define ASK_TRIES 40
#define CALLED_TRIES 120 /* the inviting node may pause its handshakes for half a minute */
#define TURN_TRIES 6	 /* a new handshake follows after this many tries, or up to twice as many */
#define FLEET_TURN_TRIES 2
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

int mesh_take_token(const char *argument, struct mesh_token *ret_token, struct err *e)
{
	int rc = strcmp(argument, "-") ? mesh_token_read(argument, ret_token, e)
				       : read_from_stdin(ret_token, e);

	/* The argument is part of argv, which every user can read in /proc. */
	memset((char *)(uintptr_t)argument, 'x', strlen(argument));
	return rc;
}

/* A DNS name may have moved since the token was created, and edged will depend on it. */
static int add_candidates(struct mesh_setup *s, const struct mesh_inviter *inviter, struct err *e)
{
	const struct mesh_token *t = s->token;
	struct resolved found = {.count = 1, .addr = {inviter->endpoint}};
	size_t room = MESH_CANDIDATES_MAX / (t->other_count + 1);
	struct ip_addr source;

	if (inviter->endpoint_name[0] && !t->is_reverse &&
	    resolve_all(inviter->endpoint_name, &found, e) && !t->is_fleet)
		return e->code;
	for (size_t i = 0; i < found.count && i < room; i++) {
		/* This machine may have the address of an inviter that is gone. */
		if (t->is_fleet && (udp_source_towards(&found.addr[i], &source) ||
				    ip_equal(&source, &found.addr[i])))
			continue;
		s->inviter[s->inviter_count] = *inviter;
		s->inviter[s->inviter_count++].endpoint = found.addr[i];
	}
	return 0;
}

int mesh_list_inviters(struct mesh_setup *s, struct err *e)
{
	const struct mesh_token *t = s->token;
	uint64_t now_s = (uint64_t)time(NULL);
	char span[24];

	if (t->expires_s < now_s)
		return err_set(e, -ETIME,
			       "the token expired %s ago, or this machine's clock is wrong: create "
			       "a new one "
			       "with 'edgectl mesh invite' on a node",
			       duration_rounded_text((now_s - t->expires_s) * 1000, span));
	for (size_t i = 0; i <= t->other_count; i++)
		if (add_candidates(s, i ? &t->other[i - 1] : &t->inviter, e))
			return e->code;
	if (!s->inviter_count)
		return err_set(e, -EHOSTUNREACH,
			       "this machine has no route to any node of the fleet token: check "
			       "its network");
	*e = (struct err){0};
	return 0;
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

static int device_make(const struct mesh_token *t, const struct mesh_inviter *via, struct err *e)
{
	char secret[MESH_KEY_TEXT], pub[MESH_KEY_TEXT], to[IP_TEXT_MAX];
	char inviter[IP_TEXT_MAX], guest[IP_TEXT_MAX], port[8];
	bool is_v6 = !ip_is_v4(&via->addr);
	const char *const set[] = {"wg",	 "set",
				   DEVICE,	 "private-key",
				   "/dev/stdin", "peer",
				   pub,		 "allowed-ips",
				   inviter,	 t->is_reverse ? NULL : "endpoint",
				   to,		 "persistent-keepalive",
				   "5",		 NULL};
	int rc = mesh_device_link(DEVICE, e);

	mesh_key_text(t->secret, secret);
	mesh_key_text(via->wg_pub, pub);
	ip_port_text(&via->endpoint, via->endpoint_port, to);
	ip_text(&via->addr, inviter);
	ip_text(&t->guest, guest);
	snprintf(port, sizeof(port), "%u", via->endpoint_port);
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
	if (!is_v6) /* Without the setting, only a strict filter beside a running node drops the response. */
		(void)sysctl_net_set("ipv4/conf/" DEVICE "/rp_filter", "2");
	explicit_bzero(secret, sizeof(secret));
	return rc;
}

/* A node that returns must keep its mesh device's route to the inviter. A socket that is bound to the tunnel needs no route for
 * IPv4, and for IPv6 it finds one that is wider than the mesh. */
static int add_route(const struct mesh_inviter *via, bool is_returning, struct err *e)
{
	const struct ip_prefix to = ip_prefix_of(&via->addr, is_returning ? 63 : 128);
	char text[IP_TEXT_MAX];

	if (is_returning && ip_is_v4(&via->addr))
		return 0;
	return RUN(e, "ip", "route", "replace", ip_prefix_text(&to, text), "dev", DEVICE);
}

/* Returns a socket in the tunnel, or a negative errno. */
static int open_tunnel(const struct mesh_token *t, const struct mesh_inviter *via,
		       bool is_returning, struct err *e)
{
	struct sockaddr_storage local, remote;
	socklen_t local_len = ip_to_sockaddr(&t->guest, 0, &local);
	socklen_t remote_len = ip_to_sockaddr(&via->addr, via->port, &remote);
	int fd, rc = device_make(t, via, e) ?: add_route(via, is_returning, e);

	if (rc)
		return rc;
	fd = socket(remote.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd >= 0 && !setsockopt(fd, SOL_SOCKET, SO_BINDTODEVICE, DEVICE, sizeof(DEVICE)) &&
	    !bind(fd, (struct sockaddr *)&local, local_len) &&
	    !connect(fd, (struct sockaddr *)&remote, remote_len))
		return fd;
	rc = err_set(e, -errno, "cannot use the token's tunnel: %s", strerror(errno));
	if (fd >= 0)
		close(fd);
	return rc;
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

static void explain_silence(const struct mesh_token *t, const struct mesh_inviter *via,
			    enum join_step step, struct err *e)
{
	char to[IP_TEXT_MAX];

	ip_port_text(&via->endpoint, via->endpoint_port, to);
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
	else if (step == STEP_HANDSHAKE && t->is_fleet)
		(void)err_set(
			e, -ETIMEDOUT,
			"no node of the fleet token responds, such as %s: a firewall drops UDP "
			"to them, they are gone, or the token is revoked; see 'edgectl mesh "
			"tokens'",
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
			      to, via->port);
}

struct attempt {
	const struct mesh_token *token;
	const struct mesh_question *question;
	struct mesh_answer answer;
	uint32_t tries_left;
	enum join_step step;		   /* at which the last turns have stopped */
	const struct mesh_inviter *blamed; /* the inviter of that step */
};

/* Each turn begins with a new handshake. Machines that join at the same time with one token share a WireGuard key, and only the last
 * handshake receives responses. WireGuard itself would retry after 15 s, on all of them at once. Returns 1 after a response. */
static int take_turn(struct attempt *a, const struct mesh_inviter *via, struct err *e)
{
	uint32_t least = a->token->is_fleet ? FLEET_TURN_TRIES : TURN_TRIES;
	uint32_t tries = a->token->is_reverse ? a->tries_left : least + randombytes_uniform(least);
	int fd = open_tunnel(a->token, via, !ip_is_zero(&a->question->former_addr), e);
	uint8_t msg[MESH_DATAGRAM];
	char pub[MESH_KEY_TEXT];
	bool has_answer = false;

	if (fd < 0)
		return fd;
	mesh_question_write(a->question, msg);
	for (; !has_answer && tries && a->tries_left && !is_interrupted();
	     tries--, a->tries_left--) {
		if (send(fd, msg, sizeof(msg), 0) < 0 && errno == EPERM)
			a->step = STEP_SEND;
		has_answer = is_answered(fd, a->question, &a->answer);
	}
	close(fd);
	if (has_answer)
		return 1;
	/* Only the latest handshakes count, because the token may end during the join. */
	if (a->step == STEP_HANDSHAKE && a->tries_left < 2 * TURN_TRIES && has_handshake()) {
		a->step = STEP_REQUEST;
		a->blamed = via;
	}
	return RUN(e, "wg", "set", DEVICE, "peer", mesh_key_text(via->wg_pub, pub), "remove");
}

/* The inviters take turns. A fleet's machines begin with different ones. */
static int exchange(struct mesh_setup *s, const struct mesh_question *q,
		    struct mesh_answer *ret_answer, struct err *e)
{
	const struct mesh_token *t = s->token;
	struct attempt a = {t, q, .step = STEP_HANDSHAKE, .blamed = s->inviter};
	size_t turn = t->is_fleet ? randombytes_uniform((uint32_t)s->inviter_count) : 0;
	size_t referrals_left = 2 * s->inviter_count;
	int rc = 0;

	a.tries_left = t->is_reverse ? CALLED_TRIES
				     : ASK_TRIES + TURN_TRIES * ((uint32_t)s->inviter_count - 1);
	for (; !rc && a.tries_left && !is_interrupted(); turn += !rc) {
		rc = take_turn(&a, &s->inviter[turn % s->inviter_count], e);
		/* A launch template cannot try again later. */
		if (rc > 0 && t->is_fleet && a.answer.refusal == MESH_BUSY && a.tries_left) {
			rc = 0;
			usleep(ASK_MS * 1000);
		}
		/* Another node of the token may be in the right region. */
		if (rc > 0 && a.answer.refusal == MESH_OTHER_REGION && a.tries_left &&
		    --referrals_left) {
			rc = 0;
			usleep(ASK_MS * 1000);
		}
	}
	if (!rc)
		explain_silence(t, a.blamed, a.step, e);
	device_remove();
	s->inviter[0] = s->inviter[turn % s->inviter_count];
	*ret_answer = a.answer;
	explicit_bzero(&a, sizeof(a));
	return rc > 0 ? 0 : e->code;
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
			       "the name %s belongs to a node that is down: %schoose another with "
			       "--name, or first run 'edgectl node rm %s' on a node",
			       s->name,
			       s->options->replace ? "" : "take its place with --replace, ",
			       s->name);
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
	case MESH_REMOVED:
		return err_set(
			e, -EPERM,
			"this node was removed from the mesh: run 'edgectl node restore %s' on "
			"another node",
			s->name);
	case MESH_OTHER_REGION:
		return err_set(
			e, -EXDEV,
			"this mesh uses summaries, so the token must come from region %s: run "
			"'edgectl mesh invite%s' on %s, or remove that node if it is lost",
			s->region, s->token->is_fleet ? " --fleet" : "", a->other);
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

static bool is_name_refused(const struct mesh_answer *a)
{
	return a->refusal == MESH_NAME_TAKEN || a->refusal == MESH_NAME_OF_DOWN_NODE ||
	       a->refusal == MESH_NAME_JOINING;
}

/* A node that returns is set up, so the options of `mesh join` do not help it. */
static int explain_return(const struct mesh_setup *s, const struct mesh_answer *a, struct err *e)
{
	if (is_name_refused(a))
		return err_set(e, -EEXIST,
			       "another machine has taken the name %s: to keep both, change name "
			       "in " MESH_CONF " and restart edged",
			       s->name);
	if (a->refusal == MESH_KEY_UNFIT)
		return err_set(e, -EEXIST,
			       "another machine has this node's WireGuard key or mesh address: run "
			       "'edgectl mesh leave --yes', and join again");
	return explain(s, a, e);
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
	q.region_sum = hash32(s->region, strlen(s->region));
	randombytes_buf(q.nonce, sizeof(q.nonce));
	if (s->is_returning)
		q.former_addr = s->addr;
	rc = read_own_id(&q.id, e);
	if (!rc)
		rc = exchange(s, &q, &a, e);
	s->is_refused = !rc && a.refusal;
	if (!rc)
		rc = s->is_returning ? explain_return(s, &a, e) : explain(s, &a, e);
	if (!rc) {
		s->addr = a.addr;
		s->has_summaries = a.has_summaries;
		memcpy(s->cluster_key, a.key, sizeof(s->cluster_key));
	}
	explicit_bzero(&a, sizeof(a));
	return rc;
}
