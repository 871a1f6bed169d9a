/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/mesh/token.h - join tokens, and the datagrams that `edgectl mesh join` exchanges through a token's tunnel. No I/O.
 *
 * A token holds the private key of a temporary WireGuard peer of the inviting node. The peer exists until the token is used up,
 * revoked or expired. Through that tunnel the new node sends one clear datagram to the gossip port, and receives its mesh address
 * and the cluster key, or a refusal.
 *
 * A fleet token is such a peer of several nodes, its inviters, and has no limit of uses.
 *
 * Version   A fleet token has version 3. Another token with a DNS name or is_reverse has version 2. All others have version 1.
 * Checksum  Older releases accept one token layout only, so the checksum occupies bits that they treat as random: the last 48
 *           bits of the token's address. The three lowest bits of the private key, which X25519 ignores, say that it is there.
 *           In a mesh without IPv6 it replaces the first 48 bits of that address, which are zero.
 */
#ifndef CMD_MESH_TOKEN_H
#define CMD_MESH_TOKEN_H

#include "bpf/abi/dp_invite_abi.h"
#include "edge/base/ip.h"
#include "edge/model/fleet_token.h"
#include "gossip/base/err.h"
#include "gossip/base/record.h"

#define MESH_WG_PORT 51820
#define MESH_TOKEN_TEXT 2048
#define MESH_KEY_BYTES 32

struct mesh_inviter {
	uint8_t wg_pub[MESH_KEY_BYTES];
	struct ip_addr endpoint, addr;
	uint16_t endpoint_port, port;	       /* WireGuard's, gossip's */
	char endpoint_name[ENDPOINT_NAME_MAX]; /* "" = none */
};
struct mesh_token {
	struct mesh_inviter inviter; /* the only one, or the one in use */
	bool is_fleet;
	struct mesh_inviter other[MODEL_INVITERS_MAX - 1];
	size_t other_count;
	uint8_t secret[MESH_KEY_BYTES]; /* the guest's private key */
	struct ip_addr guest;
	uint8_t sum4[6];    /* the checksum, if the addresses are IPv4 */
	uint64_t expires_s; /* unix time */
	char cluster[MODEL_NAME_MAX];
	bool is_reverse; /* the endpoint is the new machine's, and the inviting node opens the tunnel */
};
/* Sets the token's address, which contains the checksum. All other fields must be final. */
void mesh_token_finish(struct mesh_token *t);
void mesh_token_write(const struct mesh_token *t, char ret_text[MESH_TOKEN_TEXT]);
int mesh_token_read(const char *text, struct mesh_token *ret_token, struct err *e); /* -EINVAL */

/* Does the token lead to the node with this mesh address? */
bool mesh_token_names(const struct mesh_token *t, const struct ip_addr *addr);

/* Clear datagrams. Second byte: what in a sealed message are flags 0, and 1 and 2 for the key ring. */
#define MESH_QUESTION DP_INVITE_REQUEST
#define MESH_ANSWER 4
#define MESH_REFUSAL 5 /* older releases ignore it and time out */
#define MESH_DATAGRAM                                                                              \
	DP_INVITE_BYTES /* of all three, so a response is no longer than its request */
struct mesh_question {
	uint8_t wg_pub[MESH_KEY_BYTES]; /* the node's own */
	struct ip_addr endpoint;
	uint16_t endpoint_port;
	/* Older releases send zeros for the remaining fields. */
	char name[MODEL_NAME_MAX], cluster[MODEL_NAME_MAX];
	struct node_id id; /* from an existing node.key; zero = the machine has none */
	uint8_t nonce[16]; /* secret, so that only the sender can repeat the request */
	/* Of an ephemeral node that asks for its tunnel back; otherwise zero. It is sent in place of the nonce. */
	struct ip_addr former_addr;
	bool is_endpoint_explicit; /* from --endpoint, and not from the routing table */
	bool is_replacing;	   /* it may have the name of a node that is down */
	bool is_behind_nat;
	uint32_t region_sum; /* hash32() of its region's name, for which there is no room */
};
/* The values are part of the protocol. */
enum mesh_refusal {
	MESH_ADMITTED,
	MESH_USED_UP,
	MESH_OTHER_CLUSTER, /* a token without a checksum was truncated */
	MESH_NAME_TAKEN,
	MESH_NAME_OF_DOWN_NODE,
	MESH_NAME_JOINING,
	MESH_ENDPOINT_TAKEN,
	MESH_ID_RUNNING,
	MESH_KEY_UNFIT, /* the WireGuard key is in use, or yields a reserved address */
	MESH_BUSY,
	MESH_NEEDS_ENDPOINT, /* the mesh uses summaries */
	MESH_REMOVED,	     /* the returning node, by `node rm` */
	MESH_OTHER_REGION, /* with summaries, only a node of its own region can introduce it there */
};
struct mesh_answer {
	enum mesh_refusal
		refusal; /* may be a value of a later release; a refusal has no address and no key */
	char other[MODEL_NAME_MAX];	/* the node that a refusal is about, or "" */
	uint8_t wg_pub[MESH_KEY_BYTES]; /* as asked */
	struct ip_addr addr;		/* its mesh address */
	uint8_t key[MESH_KEY_BYTES];	/* the cluster's present one */
	bool has_summaries;		/* [regions] mode; older releases send false */
};
void mesh_question_write(const struct mesh_question *q, uint8_t ret_msg[MESH_DATAGRAM]);
int mesh_question_read(const uint8_t *msg, size_t len, struct mesh_question *ret);
void mesh_answer_write(const struct mesh_answer *a, uint8_t ret_msg[MESH_DATAGRAM]);
int mesh_answer_read(const uint8_t *msg, size_t len, struct mesh_answer *ret);

#define MESH_IPV4_RANGE                                                                            \
	((struct ip_addr){.b = {[10] = 0xff, 0xff, 198, 19}}) /* bpf/abi/dp_invite_abi.h */
/* Can a node with this first mesh address create tokens? */
bool mesh_addr_can_invite(const struct ip_addr *a);
/* In the /64 of `near`, where nobody has to be asked whether it is free, or in its IPv4 /16. */
struct ip_addr mesh_addr_of(const struct ip_addr *near, const uint8_t wg_pub[MESH_KEY_BYTES]);
bool mesh_addr_is_reserved(const struct ip_addr *a); /* for tokens */
/* WireGuard's keys, and their text. */
#define MESH_KEY_TEXT 45
/* The key never yields a reserved address. */
void mesh_key_new(uint8_t ret_secret[MESH_KEY_BYTES], uint8_t ret_pub[MESH_KEY_BYTES]);
const char *mesh_key_text(const uint8_t key[MESH_KEY_BYTES], char buf[MESH_KEY_TEXT]);
bool mesh_key_read(const char *text, uint8_t ret_key[MESH_KEY_BYTES]); /* a line's end may follow */
void mesh_key_pub(const uint8_t secret[MESH_KEY_BYTES], uint8_t ret_pub[MESH_KEY_BYTES]);

/* A token's id is the start of its public key. */
#define INVITE_ID_TEXT 9
void invite_id(const uint8_t wg_pub[MESH_KEY_BYTES], char ret_id[INVITE_ID_TEXT]);

#endif
