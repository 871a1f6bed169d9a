/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/model/flow_query.h - the query by which a node asks another for flow counts and drains, and its reply. Pure.
 *
 * Layout    docs/design/wire-format.md, "Flow counts"; unknown keys are skipped
 * Errors    the length or 0 | -EBADMSG | -EMSGSIZE
 */
#ifndef EDGE_MODEL_FLOW_QUERY_H
#define EDGE_MODEL_FLOW_QUERY_H

#include "edge/model/model.h"

/* The largest reply takes 11 bytes for each token, and must fit RECORD_VALUE_MAX. */
#define FLOW_QUERY_TOKENS_MAX 60
#define FLOW_QUERY_DRAIN_MAX (MODEL_KEY_MAX + MODEL_NAME_MAX + 16)

/* A reply has so many hashes at most. Its counts are then small, and take 3 bytes for each token. */
#define FLOW_QUERY_HASHES_MAX 112

/* Which flows a query wants listed, by the edge through which they last entered. */
enum flow_scope { FLOW_NO_LIST, FLOW_OF_ASKERS_REGION, FLOW_OF_ALL_REGIONS };

struct flow_count {
	uint32_t tcp, udp;
	bool is_known;
};

/* The flows of one worker that a change has cut off. edge/maps/flow_census.h defines the counts. */
struct flow_cut {
	char service[MODEL_NAME_MAX]; /* one that had flows on a removed address or port, or "" */
	uint32_t ongoing, finished;   /* those flows */
	uint32_t reset;		      /* connections of removed backends, of any service */
	bool is_complete;
};

/* A read carries a request of the control socket to another node. The reply is compressed and comes back in pieces. */
#define FLOW_PIECE_BYTES 640	       /* a message must fit RECORD_VALUE_MAX */
#define FLOW_READ_BYTES_MAX (4u << 20) /* of a reply, before it is compressed */
#define FLOW_PIECES_MAX (FLOW_READ_BYTES_MAX / FLOW_PIECE_BYTES + 16)
#define FLOW_BURST_MAX 64
enum flow_rights { FLOW_NO_READ, FLOW_READER, FLOW_OPERATOR, FLOW_ROOT };
struct flow_read {
	uint8_t rights; /* of the user that asks; a reply repeats them */
	uint32_t piece; /* the first one that a query wants, or the one that a reply has */
	uint32_t burst; /* query: the number of pieces that it wants */
	uint32_t piece_count, whole_bytes; /* reply: of the complete reply */
	uint16_t error;			   /* reply: an errno in place of the piece, or 0 */
	size_t bytes;
	uint8_t data[FLOW_PIECE_BYTES]; /* the request, or the piece */
};

struct flow_message {
	uint64_t id; /* chosen by the sender of the query, repeated in the reply */
	bool is_reply;
	struct flow_read read; /* if it has rights, the message has nothing else but is_pending */
	uint32_t change_id;    /* not 0: the query asks only for `cut`, and the reply has it */
	/* Of a query. It names backends by token, or names a drain. */
	uint32_t max_age_ms; /* the counts must come from a walk that began at most so long ago */
	uint32_t token[FLOW_QUERY_TOKENS_MAX];
	size_t token_count;
	char drain[FLOW_QUERY_DRAIN_MAX]; /* key of an override record, or "" */
	uint8_t scope;			  /* enum flow_scope */
	bool is_assured_only;
	bool has_plain_tcp; /* the list should include connections without hash=source */
	uint32_t first_hash, last_hash; /* the range to list */
	/* Of a reply. */
	bool is_pending; /* the flow table is being walked: ask again */
	bool has_drain;	 /* the sender's maps give the drained backends no new flows */
	struct flow_cut cut;
	/* One for each token; for a drain, the sum over the sender's backends that it covers. */
	struct flow_count count[FLOW_QUERY_TOKENS_MAX];
	size_t count_count;
	/* In a list, each count's `udp` is the number of that token's hashes in the range. They follow each other in `hash`, if all fit.
	 * Its `tcp` is 1 if any of these flows is assured and entered outside the asker's region. */
	bool is_list;
	uint32_t hash[FLOW_QUERY_HASHES_MAX];
	size_t hash_count;
};

int flow_message_encode(const struct flow_message *m, uint8_t *buf, size_t cap);
int flow_message_decode(const uint8_t *buf, size_t len, struct flow_message *ret_message);

#endif
