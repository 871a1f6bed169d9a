/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "cmd/mesh/token.h"

#include <errno.h>
#include <sodium.h>
#include <string.h>

#include "gossip/crypto/seal.h"

#define PREFIX "edge-"
#define VERSION 3
#define SPACES " \t\r\n" /* ignored, because mail and terminals wrap long lines */
#define SUM_BYTES 6
#define SUM_MARK 7 /* in the first byte of the private key */
#define FIXED_BYTES (1 + 32 + 16 + 16 + 2 + 2 + 32 + 16 + 8)
#define INVITER_BYTES (32 + 16 + 16 + 2 + 2) /* without its DNS name */
#define BYTES_MAX                                                                                  \
	(FIXED_BYTES + 3 + ENDPOINT_NAME_MAX + MODEL_NAME_MAX +                                    \
	 (MODEL_INVITERS_MAX - 1) * (INVITER_BYTES + ENDPOINT_NAME_MAX))
_Static_assert(sizeof(PREFIX) + sodium_base64_ENCODED_LEN(
					BYTES_MAX, sodium_base64_VARIANT_URLSAFE_NO_PADDING) <=
		       MESH_TOKEN_TEXT,
	       "a token is one argument of edgectl");

struct cursor {
	uint8_t *p;
};

static void put(struct cursor *c, const void *from, size_t len)
{
	memcpy(c->p, from, len);
	c->p += len;
}

static void get(struct cursor *c, void *to, size_t len)
{
	memcpy(to, c->p, len);
	c->p += len;
}

static void put_number(struct cursor *c, uint64_t n, size_t len)
{
	while (len-- > 0)
		*c->p++ = (uint8_t)(n >> (8 * len));
}

static uint64_t get_number(struct cursor *c, size_t len)
{
	uint64_t n = 0;

	while (len-- > 0)
		n = n << 8 | *c->p++;
	return n;
}

/* A field of MODEL_NAME_MAX bytes: empty, or a valid name. */
static bool get_name(struct cursor *c, char ret_name[MODEL_NAME_MAX])
{
	get(c, ret_name, MODEL_NAME_MAX);
	return !ret_name[0] || !model_name_check(ret_name);
}

static void put_name(struct cursor *c, const char *name)
{
	memcpy(c->p, name, strnlen(name, MODEL_NAME_MAX - 1));
	c->p += MODEL_NAME_MAX;
}

/* ---- the token */

static uint8_t version_of(const struct mesh_token *t)
{
	if (t->is_fleet)
		return 3;
	return t->is_reverse || t->inviter.endpoint_name[0] ? 2 : 1;
}

static void put_inviter(struct cursor *c, const struct mesh_inviter *i)
{
	put(c, i->wg_pub, sizeof(i->wg_pub));
	put(c, i->endpoint.b, sizeof(i->endpoint.b));
	put(c, i->addr.b, sizeof(i->addr.b));
	put_number(c, i->endpoint_port, 2);
	put_number(c, i->port, 2);
}

static void put_endpoint_name(struct cursor *c, const struct mesh_inviter *i)
{
	put_number(c, strlen(i->endpoint_name), 1);
	put(c, i->endpoint_name, strlen(i->endpoint_name));
}

static size_t pack(const struct mesh_token *t, uint8_t ret_buf[BYTES_MAX])
{
	struct cursor c = {ret_buf};

	put_number(&c, version_of(t), 1);
	put_inviter(&c, &t->inviter);
	put(&c, t->secret, sizeof(t->secret));
	put(&c, ip_is_v4(&t->inviter.addr) ? t->sum4 : t->guest.b, SUM_BYTES);
	put(&c, t->guest.b + SUM_BYTES, sizeof(t->guest.b) - SUM_BYTES);
	put_number(&c, t->expires_s, 8);
	if (version_of(t) >= 2) {
		put_number(&c, t->is_reverse, 1);
		put_endpoint_name(&c, &t->inviter);
	}
	if (t->is_fleet)
		put_number(&c, t->other_count, 1);
	for (size_t i = 0; i < t->other_count; i++) {
		put_inviter(&c, &t->other[i]);
		put_endpoint_name(&c, &t->other[i]);
	}
	put(&c, t->cluster, strlen(t->cluster));
	return (size_t)(c.p - ret_buf);
}

void mesh_token_finish(struct mesh_token *t)
{
	uint8_t buf[BYTES_MAX], sum[crypto_generichash_BYTES_MIN];
	size_t fixed = ip_is_v4(&t->inviter.addr) ? 14 : 8;

	t->secret[0] |= SUM_MARK;
	t->guest = t->inviter.addr;
	memset(t->guest.b + fixed, 0xff, sizeof(t->guest.b) - fixed);
	memset(t->sum4, 0, sizeof(t->sum4));
	crypto_generichash(sum, sizeof(sum), buf, pack(t, buf), NULL, 0);
	if (ip_is_v4(&t->inviter.addr)) {
		memcpy(t->sum4, sum, SUM_BYTES);
		t->guest.b[15] = sum[SUM_BYTES];
	} else {
		memcpy(t->guest.b + sizeof(t->guest.b) - SUM_BYTES, sum, SUM_BYTES);
	}
	sodium_memzero(buf, sizeof(buf));
}

void mesh_token_write(const struct mesh_token *t, char ret_text[MESH_TOKEN_TEXT])
{
	uint8_t buf[BYTES_MAX];

	memcpy(ret_text, PREFIX, sizeof(PREFIX));
	sodium_bin2base64(ret_text + strlen(PREFIX), MESH_TOKEN_TEXT - strlen(PREFIX), buf,
			  pack(t, buf), sodium_base64_VARIANT_URLSAFE_NO_PADDING);
	sodium_memzero(buf, sizeof(buf));
}

/* The mark spans two characters of the text, so one wrong character cannot clear it. */
static bool has_right_sum(const struct mesh_token *t)
{
	struct mesh_token again = *t;
	bool is_right;

	mesh_token_finish(&again);
	is_right = again.secret[0] == t->secret[0] && ip_equal(&again.guest, &t->guest) &&
		   !memcmp(again.sum4, t->sum4, sizeof(t->sum4));
	sodium_memzero(&again, sizeof(again));
	return is_right;
}

/* Releases that wrote no checksum had only IPv6 meshes. */
static bool is_older(const struct mesh_token *t)
{
	return version_of(t) == 1 && !(t->secret[0] & SUM_MARK) && !ip_is_v4(&t->inviter.addr) &&
	       !ip_is_v4(&t->guest);
}

static bool is_usable(const struct mesh_inviter *i, const struct ip_addr *guest)
{
	return ip_is_unicast(&i->endpoint) && ip_is_unicast(&i->addr) && i->endpoint_port &&
	       i->port && !memcmp(guest->b, i->addr.b, 8);
}

static bool is_intact(const struct mesh_token *t, size_t cluster_len)
{
	return !model_name_check(t->cluster) && strlen(t->cluster) == cluster_len &&
	       is_usable(&t->inviter, &t->guest) && mesh_addr_is_reserved(&t->guest) &&
	       (is_older(t) || has_right_sum(t));
}

static void get_inviter(struct cursor *c, struct mesh_inviter *i)
{
	get(c, i->wg_pub, sizeof(i->wg_pub));
	get(c, i->endpoint.b, sizeof(i->endpoint.b));
	get(c, i->addr.b, sizeof(i->addr.b));
	i->endpoint_port = (uint16_t)get_number(c, 2);
	i->port = (uint16_t)get_number(c, 2);
}

static bool get_endpoint_name(struct cursor *c, const uint8_t *end, struct mesh_inviter *i)
{
	size_t len = c->p < end ? get_number(c, 1) : SIZE_MAX;

	if (len >= ENDPOINT_NAME_MAX || len > (size_t)(end - c->p))
		return false;
	get(c, i->endpoint_name, len);
	return strlen(i->endpoint_name) == len && (!len || endpoint_is_name(i->endpoint_name));
}

static bool unpack_version_2(struct cursor *c, const uint8_t *end, struct mesh_token *t)
{
	if (c->p[0] > 1)
		return false;
	t->is_reverse = get_number(c, 1);
	return get_endpoint_name(c, end, &t->inviter);
}

static bool unpack_version_3(struct cursor *c, const uint8_t *end, struct mesh_token *t)
{
	t->is_fleet = true;
	if (t->is_reverse || c->p == end || c->p[0] >= MODEL_INVITERS_MAX)
		return false;
	t->other_count = get_number(c, 1);
	for (struct mesh_inviter *i = t->other; i < t->other + t->other_count; i++) {
		if (end - c->p < INVITER_BYTES)
			return false;
		get_inviter(c, i);
		if (!get_endpoint_name(c, end, i) || !is_usable(i, &t->guest))
			return false;
	}
	return true;
}

static bool unpack(uint8_t *buf, size_t len, struct mesh_token *ret_token)
{
	struct mesh_token *t = ret_token;
	struct cursor c = {buf + 1};

	if (len <= FIXED_BYTES)
		return false;
	get_inviter(&c, &t->inviter);
	get(&c, t->secret, sizeof(t->secret));
	get(&c, ip_is_v4(&t->inviter.addr) ? t->sum4 : t->guest.b, SUM_BYTES);
	get(&c, t->guest.b + SUM_BYTES, sizeof(t->guest.b) - SUM_BYTES);
	t->expires_s = get_number(&c, 8);
	if ((buf[0] >= 2 && !unpack_version_2(&c, buf + len, t)) ||
	    (buf[0] == 3 && !unpack_version_3(&c, buf + len, t)))
		return false;
	len -= (size_t)(c.p - buf);
	if (buf[0] != version_of(t) || len >= MODEL_NAME_MAX)
		return false;
	get(&c, t->cluster, len);
	return is_intact(t, len);
}

/* No message quotes the text, because a damaged token still contains the secret. */
int mesh_token_read(const char *text, struct mesh_token *ret_token, struct err *e)
{
	uint8_t buf[BYTES_MAX];
	struct mesh_token t = {0};
	size_t len = 0;
	int rc = 0;

	text += strspn(text, SPACES);
	if (strncmp(text, PREFIX, strlen(PREFIX)) != 0)
		return err_set(e, -EINVAL,
			       "this is not a join token: a token starts with '" PREFIX
			       "', and 'edgectl mesh invite' prints one");
	text += strlen(PREFIX);
	if (sodium_base642bin(buf, sizeof(buf), text, strlen(text), SPACES, &len, NULL,
			      sodium_base64_VARIANT_URLSAFE_NO_PADDING))
		len = 0;
	if (len > FIXED_BYTES && buf[0] > VERSION)
		rc = err_set(e, -EINVAL,
			     "the token is damaged or comes from a newer version of edge: copy it "
			     "again, or upgrade this machine");
	else if (!unpack(buf, len, &t))
		rc = err_set(e, -EINVAL,
			     "the token is truncated or altered: copy the whole token again");
	else
		*ret_token = t;
	sodium_memzero(buf, sizeof(buf));
	sodium_memzero(&t, sizeof(t));
	return rc;
}

bool mesh_token_names(const struct mesh_token *t, const struct ip_addr *addr)
{
	for (size_t i = 0; i < t->other_count; i++)
		if (ip_equal(&t->other[i].addr, addr))
			return true;
	return ip_equal(&t->inviter.addr, addr);
}

/* ---- the datagrams */

static struct cursor begin(uint8_t what, uint8_t *msg)
{
	memset(msg, 0, MESH_DATAGRAM);
	msg[0] = SEAL_VERSION;
	msg[1] = what;
	return (struct cursor){msg + 2};
}

static bool is_one(uint8_t what, const uint8_t *msg, size_t len)
{
	return len == MESH_DATAGRAM && msg[0] == SEAL_VERSION && msg[1] == what;
}

void mesh_question_write(const struct mesh_question *q, uint8_t ret_msg[MESH_DATAGRAM])
{
	struct cursor c = begin(MESH_QUESTION, ret_msg);
	bool is_returning = !ip_is_zero(&q->former_addr);

	put(&c, q->wg_pub, sizeof(q->wg_pub));
	put(&c, q->endpoint.b, sizeof(q->endpoint.b));
	put_number(&c, q->endpoint_port, 2);
	put_name(&c, q->name);
	put_name(&c, q->cluster);
	put(&c, q->id.b, sizeof(q->id.b));
	put(&c, is_returning ? q->former_addr.b : q->nonce, sizeof(q->nonce));
	put_number(&c, q->is_endpoint_explicit, 1);
	put_number(&c, q->is_replacing, 1);
	put_number(&c, q->is_behind_nat, 1);
	put_number(&c, is_returning, 1);
	put_number(&c, q->region_sum, 4);
}

int mesh_question_read(const uint8_t *msg, size_t len, struct mesh_question *ret)
{
	uint8_t copy[MESH_DATAGRAM];
	struct cursor c = {copy + 2};

	if (!is_one(MESH_QUESTION, msg, len))
		return -EBADMSG;
	memcpy(copy, msg, len);
	get(&c, ret->wg_pub, sizeof(ret->wg_pub));
	get(&c, ret->endpoint.b, sizeof(ret->endpoint.b));
	ret->endpoint_port = (uint16_t)get_number(&c, 2);
	if (!get_name(&c, ret->name) || !get_name(&c, ret->cluster))
		return -EBADMSG;
	get(&c, ret->id.b, sizeof(ret->id.b));
	get(&c, ret->nonce, sizeof(ret->nonce));
	ret->is_endpoint_explicit = get_number(&c, 1) & 1;
	ret->is_replacing = get_number(&c, 1) & 1;
	ret->is_behind_nat = get_number(&c, 1) & 1;
	ret->former_addr = (struct ip_addr){0};
	if (get_number(&c, 1) & 1)
		memcpy(ret->former_addr.b, ret->nonce, sizeof(ret->nonce));
	ret->region_sum = (uint32_t)get_number(&c, 4);
	if (!ip_is_unicast(&ret->endpoint) || !ret->endpoint_port)
		return -EBADMSG;
	return sodium_is_zero(ret->wg_pub, sizeof(ret->wg_pub)) ? -EBADMSG : 0;
}

void mesh_answer_write(const struct mesh_answer *a, uint8_t ret_msg[MESH_DATAGRAM])
{
	struct cursor c = begin(a->refusal ? MESH_REFUSAL : MESH_ANSWER, ret_msg);

	put(&c, a->wg_pub, sizeof(a->wg_pub));
	if (a->refusal) {
		put_number(&c, a->refusal, 1);
		put_name(&c, a->other);
		return;
	}
	put(&c, a->addr.b, sizeof(a->addr.b));
	put(&c, a->key, sizeof(a->key));
	put_number(&c, a->has_summaries, 1);
}

int mesh_answer_read(const uint8_t *msg, size_t len, struct mesh_answer *ret)
{
	uint8_t copy[MESH_DATAGRAM];
	struct cursor c = {copy + 2};

	if (!is_one(MESH_ANSWER, msg, len) && !is_one(MESH_REFUSAL, msg, len))
		return -EBADMSG;
	memcpy(copy, msg, len);
	*ret = (struct mesh_answer){0};
	get(&c, ret->wg_pub, sizeof(ret->wg_pub));
	if (msg[1] == MESH_REFUSAL) {
		ret->refusal = (enum mesh_refusal)get_number(&c, 1);
		return get_name(&c, ret->other) && ret->refusal ? 0 : -EBADMSG;
	}
	get(&c, ret->addr.b, sizeof(ret->addr.b));
	get(&c, ret->key, sizeof(ret->key));
	ret->has_summaries = get_number(&c, 1) & 1;
	sodium_memzero(copy, sizeof(copy));
	return ip_is_unicast(&ret->addr) ? 0 : -EBADMSG;
}

/* ---- addresses and keys */

struct ip_addr mesh_addr_of(const struct ip_addr *near, const uint8_t wg_pub[MESH_KEY_BYTES])
{
	uint8_t hash[crypto_generichash_BYTES_MIN];
	struct ip_addr a = *near;

	crypto_generichash(hash, sizeof(hash), wg_pub, MESH_KEY_BYTES, NULL, 0);
	if (ip_is_v4(near)) {
		a.b[14] = hash[0] % 0xff; /* 255 is for tokens */
		a.b[15] = hash[1];
	} else {
		memcpy(a.b + 8, hash, 8);
	}
	return a;
}

bool mesh_addr_is_reserved(const struct ip_addr *a)
{
	return ip_is_v4(a) ? DP_INVITE_IS_ADDR4(a->b + 12) : DP_INVITE_IS_ADDR(a->b);
}

bool mesh_addr_can_invite(const struct ip_addr *a)
{
	return !ip_is_v4(a) || DP_INVITE_IS_MESH4(a->b + 12);
}

void mesh_key_pub(const uint8_t secret[MESH_KEY_BYTES], uint8_t ret_pub[MESH_KEY_BYTES])
{
	_Static_assert(crypto_box_SECRETKEYBYTES == MESH_KEY_BYTES, "both are X25519");
	(void)crypto_scalarmult_base(ret_pub, secret); /* never fails */
}

void invite_id(const uint8_t wg_pub[MESH_KEY_BYTES], char ret_id[INVITE_ID_TEXT])
{
	sodium_bin2hex(ret_id, INVITE_ID_TEXT, wg_pub, (INVITE_ID_TEXT - 1) / 2);
}

void mesh_key_new(uint8_t ret_secret[MESH_KEY_BYTES], uint8_t ret_pub[MESH_KEY_BYTES])
{
	struct ip_addr addr = {0};

	do {
		randombytes_buf(ret_secret, MESH_KEY_BYTES);
		/* As wg genkey leaves it. */
		ret_secret[0] &= 248;
		ret_secret[31] = (ret_secret[31] & 127) | 64;
		mesh_key_pub(ret_secret, ret_pub);
		addr = mesh_addr_of(&addr, ret_pub);
	} while (mesh_addr_is_reserved(&addr));
}

bool mesh_key_read(const char *text, uint8_t ret_key[MESH_KEY_BYTES])
{
	size_t len;

	return !sodium_base642bin(ret_key, MESH_KEY_BYTES, text, strlen(text), "\r\n", &len, NULL,
				  sodium_base64_VARIANT_ORIGINAL) &&
	       len == MESH_KEY_BYTES;
}

const char *mesh_key_text(const uint8_t key[MESH_KEY_BYTES], char buf[MESH_KEY_TEXT])
{
	return sodium_bin2base64(buf, MESH_KEY_TEXT, key, MESH_KEY_BYTES,
				 sodium_base64_VARIANT_ORIGINAL);
}
