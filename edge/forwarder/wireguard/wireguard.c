/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/wireguard/wireguard.c - run `wg show` and `wg set`, on libuv's threads, one request after another. */
#include "edge/forwarder/wireguard/wireguard.h"

#include <errno.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "bpf/abi/dp_invite_abi.h"
#include "bpf/abi/dp_xlat_abi.h"
#include "edge/base/ip.h"
#include "edge/os/run.h"

#define SHOWN_BYTES_MAX (4u << 20) /* a mesh of 10,000 peers */
#define IN_USE_S 180		   /* a tunnel in use has a handshake every two minutes */
#define READ_TRIES 5		   /* the kernel breaks a dump off when its lists change */

struct job {
	uint64_t peer;
	struct fwd_msg msg;
};

struct keeper_wg {
	uv_loop_t *uv;
	char device[16];
	underlay_read_fn read_underlay;
	keeper_wg_cb cb;
	void *arg;
	struct job queue[KEEPER_WG_QUEUE_MAX]; /* [first] is running while is_running */
	size_t first, count;
	bool is_running, is_closing;
	uv_work_t work;
	int status; /* of the run, with text: the thread's until it is over */
	char text[120];
	void (*close_cb)(void *arg);
	void *close_arg;
};

/* ---- what the device has */

/* A peer's line of `wg show DEVICE dump`. */
struct shown {
	const char *key, *allowed, *keepalive, *endpoint;
	size_t key_len, allowed_len, keepalive_len, endpoint_len;
	uint64_t handshake_s; /* Unix time, 0 = never */
};

enum {
	SHOWN_KEY,
	SHOWN_ENDPOINT = 2,
	SHOWN_ALLOWED,
	SHOWN_HANDSHAKE,
	SHOWN_KEEPALIVE = 7,
	SHOWN_FIELDS
};

/* The next peer after *at; false: there is none. The device's own line has fewer fields. */
static bool next_shown(const char **at, struct shown *ret)
{
	while (**at) {
		const char *field[SHOWN_FIELDS], *p = *at;
		size_t len[SHOWN_FIELDS], n = 0, end = strcspn(p, "\n");

		*at = p + end + (p[end] == '\n');
		for (const char *stop = p + end; n < SHOWN_FIELDS && p <= stop; p += len[n++] + 1) {
			field[n] = p;
			len[n] = strcspn(p, "\t\n");
		}
		if (n < SHOWN_FIELDS)
			continue;
		*ret = (struct shown){.key = field[SHOWN_KEY],
				      .key_len = len[SHOWN_KEY],
				      .allowed = field[SHOWN_ALLOWED],
				      .allowed_len = len[SHOWN_ALLOWED],
				      .keepalive = field[SHOWN_KEEPALIVE],
				      .keepalive_len = len[SHOWN_KEEPALIVE],
				      .endpoint = field[SHOWN_ENDPOINT],
				      .endpoint_len = len[SHOWN_ENDPOINT],
				      .handshake_s = strtoull(field[SHOWN_HANDSHAKE], NULL, 10)};
		return true;
	}
	return false;
}

static bool is_text(const char *text, size_t len, const char *other)
{
	return strlen(other) == len && !memcmp(text, other, len);
}

static bool is_ours(const struct shown *s)
{
	return is_text(s->keepalive, s->keepalive_len, KEEPER_WG_MARK);
}

static bool has_prefix(const struct shown *s, const char *prefix)
{
	size_t len;

	for (const char *p = s->allowed, *end = p + s->allowed_len; p < end; p += len + 1) {
		len = strcspn(p, ",\t\n");
		if (is_text(p, len, prefix))
			return true;
	}
	return false;
}

static bool has_endpoint(const struct shown *s, const struct ip_addr *addr)
{
	char text[IP_TEXT_MAX];
	struct ip_addr endpoint;
	uint16_t port;

	if (s->endpoint_len >= sizeof(text))
		return false;
	memcpy(text, s->endpoint, s->endpoint_len);
	text[s->endpoint_len] = 0;
	return !ip_parse_addr_port(text, &endpoint, &port) && ip_equal(&endpoint, addr);
}

/* The device's line comes first, with the public key as its second field. */
static bool is_device_key(const char *shown, const char *key)
{
	const char *at = shown + strcspn(shown, "\t\n");

	return *at == '\t' && is_text(at + 1, strcspn(at + 1, "\t\n"), key);
}

/* ---- what is refused */

static const char *host_prefix(const struct ip_addr *addr, char buf[IP_TEXT_MAX])
{
	return ip_prefix_text(&(struct ip_prefix){*addr, 128}, buf);
}

static int check_underlay(const struct keeper_wg_facts *f, const struct ip_addr *addr,
			  bool is_first, struct err *e)
{
	unsigned int uses = underlay_uses(&f->underlay, addr);
	char text[IP_TEXT_MAX];

	if (!ip_is_unicast(addr))
		return err_set(e, -EINVAL, "%s is not a unicast address", ip_text(addr, text));
	/* A subnet may appear around a working peer's address. mesh_routes.c sets no route against it. */
	if (is_first)
		uses &= ~(unsigned int)UNDERLAY_LAN;
	if (uses)
		return err_set(e, -EADDRINUSE, "%s is %s", ip_text(addr, text),
			       underlay_use_text(uses));
	return 0;
}

/* For an address that the peer does not have yet. */
static int check_others(const struct keeper_wg_facts *f, const struct fwd_msg *msg,
			const struct ip_addr *addr, struct err *e)
{
	char text[IP_TEXT_MAX], prefix[IP_TEXT_MAX];
	const char *at = f->shown;
	struct shown other;

	host_prefix(addr, prefix);
	ip_text(addr, text);
	while (next_shown(&at, &other)) {
		if (has_endpoint(&other, addr))
			return err_set(e, -EADDRINUSE, "%s is the endpoint of peer %.8s...", text,
				       other.key);
		if (!has_prefix(&other, prefix))
			continue;
		if (!is_ours(&other))
			return err_set(e, -EEXIST,
				       "%s belongs to peer %.8s..., which was set by hand", text,
				       other.key);
		/* After the clock has stepped back, an old handshake lies in the future. */
		if (!msg->is_takeover && other.handshake_s &&
		    llabs((long long)(f->unix_s - other.handshake_s)) < IN_USE_S)
			return err_set(e, -EEXIST, "%s belongs to peer %.8s..., which is in use",
				       text, other.key);
	}
	return 0;
}

/* The tunnel's own packets would be routed into the tunnel. */
static int check_endpoint(const struct keeper_wg_facts *f, const struct fwd_msg *msg,
			  const struct ip_addr *endpoint, struct err *e)
{
	struct ip_addr addr[KEEPER_WG_ADDRS_MAX];
	size_t count = keeper_wg_addrs(msg, addr);
	bool is_inside = underlay_uses(&f->underlay, endpoint) & UNDERLAY_MESH;
	const char *at = f->shown;
	char text[IP_TEXT_MAX];
	struct shown other;

	for (size_t i = 0; i < count; i++)
		is_inside |= ip_equal(&addr[i], endpoint);
	host_prefix(endpoint, text);
	while (!is_inside && next_shown(&at, &other))
		is_inside = is_ours(&other) && has_prefix(&other, text);
	if (is_inside)
		return err_set(e, -EADDRINUSE, "the endpoint %s is a mesh address",
			       ip_text(endpoint, text));
	return 0;
}

/* ---- what to say to it */

size_t keeper_wg_addrs(const struct fwd_msg *msg, struct ip_addr ret_addr[KEEPER_WG_ADDRS_MAX])
{
	size_t more = msg->data_bytes / sizeof(*ret_addr);

	memcpy(ret_addr, msg->addr, sizeof(*ret_addr));
	if (more > KEEPER_WG_ADDRS_MAX - 1)
		more = KEEPER_WG_ADDRS_MAX - 1;
	memcpy(ret_addr + 1, msg->data, more * sizeof(*ret_addr));
	return 1 + more;
}

static int add_allowed(struct keeper_wg_args *a, const char *text, size_t len)
{
	size_t has = strlen(a->allowed);

	if (has + len + 2 > sizeof(a->allowed))
		return -E2BIG;
	snprintf(a->allowed + has, sizeof(a->allowed) - has, "%s%.*s", has ? "," : "", (int)len,
		 text);
	return 0;
}

const char *keeper_wg_xlat_prefix(const struct ip_addr *addr, char buf[IP_TEXT_MAX])
{
	struct ip_addr first = {.b = {DP_XLAT_BYTE}};

	memcpy(first.b + 1, addr->b + DP_XLAT_TAG_AT, sizeof(addr->b) - DP_XLAT_TAG_AT);
	return ip_prefix_text(&(struct ip_prefix){first, DP_XLAT_PREFIX_BITS}, buf);
}

/* A join token's tunnel is confined by its source address, so it must have no other. */
static bool is_token(const struct ip_addr *addr)
{
	return ip_is_v4(addr) ? DP_INVITE_IS_ADDR4(addr->b + 12) : DP_INVITE_IS_ADDR(addr->b);
}

/* A prefix moves only with its mesh address. Another address that ends alike cannot take it. */
static bool is_taken(const char *shown, const char *prefix, const struct ip_addr *addr)
{
	char host[IP_TEXT_MAX];
	struct shown other;

	while (next_shown(&shown, &other))
		if (has_prefix(&other, prefix))
			return !has_prefix(&other, host_prefix(addr, host));
	return false;
}

/* The peer's mesh addresses and prefix, behind those that it has. */
static int allow(const struct keeper_wg_facts *f, const struct fwd_msg *msg,
		 const struct shown *own, struct keeper_wg_args *a, struct err *e)
{
	struct ip_addr addr[KEEPER_WG_ADDRS_MAX];
	size_t count = keeper_wg_addrs(msg, addr);
	char prefix[IP_TEXT_MAX];
	bool is_full = false;

	if (own && !is_text(own->allowed, own->allowed_len, "(none)"))
		is_full = add_allowed(a, own->allowed, own->allowed_len) != 0;
	for (size_t i = 0; i < count && !is_full; i++) {
		int rc = check_underlay(f, &addr[i], i == 0, e);

		if (rc)
			return rc;
		host_prefix(&addr[i], prefix);
		if (own && has_prefix(own, prefix))
			continue;
		rc = check_others(f, msg, &addr[i], e);
		if (rc)
			return rc;
		is_full = add_allowed(a, prefix, strlen(prefix)) != 0;
	}
	keeper_wg_xlat_prefix(&addr[0], prefix);
	if (!is_full && !is_token(&addr[0]) && !is_taken(f->shown, prefix, &addr[0]) &&
	    !(own && has_prefix(own, prefix)))
		is_full = add_allowed(a, prefix, strlen(prefix)) != 0;
	return is_full ? err_set(e, -E2BIG, "the peer has too many allowed IPs") : 0;
}

int keeper_wg_args(const struct keeper_wg_facts *facts, const struct fwd_msg *msg,
		   struct keeper_wg_args *ret_args, struct err *e)
{
	static const uint8_t no_key[32];
	struct keeper_wg_args *a = ret_args;
	struct ip_addr endpoint;
	struct shown peer;
	const char *at = facts->shown;
	char text[IP_TEXT_MAX];
	bool is_there = false;
	size_t n = 0;

	memcpy(endpoint.b, msg->endpoint, 16);
	a->argv[0] = NULL;
	a->allowed[0] = 0;
	if (!memcmp(msg->wg_pub, no_key, 32))
		return err_set(e, -EINVAL, "the WireGuard peer has no key");
	if (msg->verb != FWD_WG_SET && msg->verb != FWD_WG_DEL)
		return err_set(e, -EINVAL, "unknown WireGuard verb %u", msg->verb);
	_Static_assert(sizeof(a->key) >= sodium_base64_ENCODED_LEN(32, 1), "key is too small");
	sodium_bin2base64(a->key, sizeof(a->key), msg->wg_pub, 32, sodium_base64_VARIANT_ORIGINAL);
	while (!is_there && next_shown(&at, &peer))
		is_there = is_text(peer.key, peer.key_len, a->key);
	if (msg->verb == FWD_WG_DEL && !(is_there && is_ours(&peer)))
		return 0;
	a->argv[n++] = "wg";
	a->argv[n++] = "set";
	a->argv[n++] = facts->device;
	a->argv[n++] = "peer";
	a->argv[n++] = a->key;
	if (msg->verb == FWD_WG_DEL) {
		a->argv[n++] = "remove";
		a->argv[n] = NULL;
		return 0;
	}
	bool is_managed = !is_there || is_ours(&peer);
	bool sets_endpoint = is_managed && !ip_is_zero(&endpoint) && msg->endpoint_port;
	int rc = is_device_key(facts->shown, a->key)
			 ? err_set(e, -EEXIST, "the key %.8s... is this machine's own", a->key)
			 : allow(facts, msg, is_there ? &peer : NULL, a, e);

	if (!rc && sets_endpoint)
		rc = check_endpoint(facts, msg, &endpoint, e);
	/* WireGuard drops packets while it replaces allowed IPs, even by the same ones. */
	if (rc ||
	    (is_there && !sets_endpoint && is_text(peer.allowed, peer.allowed_len, a->allowed))) {
		a->argv[0] = NULL;
		return rc;
	}
	a->argv[n++] = "allowed-ips";
	a->argv[n++] = a->allowed;
	if (is_managed) {
		a->argv[n++] = "persistent-keepalive";
		a->argv[n++] = KEEPER_WG_MARK;
		if (sets_endpoint) {
			snprintf(a->endpoint, sizeof(a->endpoint), "%s",
				 ip_port_text(&endpoint, msg->endpoint_port, text));
			a->argv[n++] = "endpoint";
			a->argv[n++] = a->endpoint;
		}
	}
	_Static_assert(KEEPER_WG_ARGS_MAX >= 12, "argv is too small");
	a->argv[n] = NULL;
	return 0;
}

/* ---- running it */

static bool is_xlat_prefix(const char *text, size_t len)
{
	_Static_assert(DP_XLAT_BYTE == 0xed && DP_XLAT_PREFIX_BITS == 40, "as in the text below");
	return len >= strlen("ed00::/40") && !memcmp(text, "ed", 2) && strcspn(text, ":") == 4 &&
	       !memcmp(text + len - 3, "/40", 3);
}

static int remove_xlat(const char *device, const struct shown *peer, struct err *e)
{
	struct keeper_wg_args a = {0};
	size_t len;

	for (const char *p = peer->allowed, *end = p + peer->allowed_len; p < end; p += len + 1) {
		len = strcspn(p, ",\t\n");
		if (!is_xlat_prefix(p, len) && add_allowed(&a, p, len))
			return err_set(e, -E2BIG, "a peer has too many allowed IPs");
	}
	if (is_text(peer->allowed, peer->allowed_len, a.allowed))
		return 0;
	snprintf(a.key, sizeof(a.key), "%.*s", (int)peer->key_len, peer->key);
	return RUN(e, "wg", "set", device, "peer", a.key, "allowed-ips", a.allowed);
}

int keeper_wg_remove_xlat(const char *device, struct err *e)
{
	const char *const show[] = {"wg", "show", device, "dump", NULL};
	char *shown = calloc(1, SHOWN_BYTES_MAX);
	struct shown peer;
	int rc;

	if (!shown)
		return err_set(e, -ENOMEM, "out of memory");
	rc = run_program(show, NULL, shown, SHOWN_BYTES_MAX, e);
	for (const char *at = rc ? "" : shown; next_shown(&at, &peer);)
		rc = remove_xlat(device, &peer, e) ?: rc;
	sodium_memzero(shown, SHOWN_BYTES_MAX); /* the device's private key is in it */
	free(shown);
	return rc;
}

static int read_facts(const struct keeper_wg *w, struct keeper_wg_facts *f, struct err *e)
{
	int rc = -EINTR;

	for (int i = 0; rc == -EINTR && i < READ_TRIES; i++)
		rc = w->read_underlay(w->device, &f->underlay);
	return rc ? err_set(e, rc, "cannot read this machine's addresses: %s", strerror(-rc)) : 0;
}

static void work_cb(uv_work_t *work)
{
	struct keeper_wg *w = work->data;
	const char *const show[] = {"wg", "show", w->device, "dump", NULL};
	const struct fwd_msg *msg = &w->queue[w->first].msg;
	char *shown = malloc(SHOWN_BYTES_MAX);
	struct keeper_wg_facts facts = {
		.device = w->device, .shown = shown, .unix_s = (uint64_t)time(NULL)};
	struct keeper_wg_args args = {0};
	struct err e = {0};

	w->status = shown ? run_program(show, NULL, shown, SHOWN_BYTES_MAX, &e) : -ENOMEM;
	if (!w->status && msg->verb == FWD_WG_SET)
		w->status = read_facts(w, &facts, &e);
	if (!w->status)
		w->status = keeper_wg_args(&facts, msg, &args, &e);
	underlay_done(&facts.underlay);
	if (!w->status && args.argv[0])
		w->status = run_program(args.argv, NULL, NULL, 0, &e);
	if (shown)
		sodium_memzero(shown, strlen(shown)); /* the device's private key is in it */
	free(shown);
	snprintf(w->text, sizeof(w->text), "%.119s", e.text);
}

static void done_cb(uv_work_t *work, int status);

static void run_next(struct keeper_wg *w)
{
	if (w->is_running || !w->count)
		return;
	w->is_running = true;
	w->work.data = w;
	(void)uv_queue_work(w->uv, &w->work, work_cb, done_cb); /* has a callback */
}

static void finish_close(struct keeper_wg *w)
{
	if (w->close_cb)
		w->close_cb(w->close_arg);
	free(w);
}

static void done_cb(uv_work_t *work, int status)
{
	struct keeper_wg *w = work->data;
	struct job done = w->queue[w->first];

	w->is_running = false;
	if (w->is_closing) {
		finish_close(w);
		return;
	}
	w->first = (w->first + 1) % KEEPER_WG_QUEUE_MAX;
	w->count--;
	w->cb(done.peer, &done.msg, status ? status : w->status, w->text, w->arg);
	run_next(w);
}

int keeper_wg_open(uv_loop_t *uv, const char *device, underlay_read_fn read_underlay,
		   keeper_wg_cb cb, void *arg, struct keeper_wg **ret_wg)
{
	struct keeper_wg *w = calloc(1, sizeof(*w));

	if (!w)
		return -ENOMEM;
	w->uv = uv;
	w->read_underlay = read_underlay;
	w->cb = cb;
	w->arg = arg;
	snprintf(w->device, sizeof(w->device), "%s", device);
	*ret_wg = w;
	return 0;
}

int keeper_wg_request(struct keeper_wg *w, uint64_t peer, const struct fwd_msg *msg, struct err *e)
{
	struct keeper_wg_args args;
	const struct keeper_wg_facts none = {.device = w->device, .shown = ""};
	int rc = keeper_wg_args(&none, msg, &args, e);

	if (rc < 0)
		return rc;
	if (w->count == KEEPER_WG_QUEUE_MAX)
		return err_set(e, -ENOBUFS, "%d WireGuard requests are waiting",
			       KEEPER_WG_QUEUE_MAX);
	w->queue[(w->first + w->count++) % KEEPER_WG_QUEUE_MAX] =
		(struct job){.peer = peer, .msg = *msg};
	run_next(w);
	return 0;
}

void keeper_wg_close(struct keeper_wg *w, void (*cb)(void *arg), void *arg)
{
	if (!w) {
		if (cb)
			cb(arg);
		return;
	}
	w->is_closing = true;
	w->close_cb = cb;
	w->close_arg = arg;
	if (w->is_running)
		(void)uv_cancel((uv_req_t *)&w->work); /* else it ends by itself */
	else
		finish_close(w);
}
