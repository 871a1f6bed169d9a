/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Sends one request of the control socket to other nodes as a survey, and assembles their replies from pieces. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <zlib.h>

#include "edge/agent/flows/internal.h"

/* At a time. Read-only users get half of them, which is one for each client of the control socket. */
#define READS_MAX 64
#define ALL_READS_BYTES_MAX (8 * (size_t)AGENT_READ_BYTES_MAX) /* read-only users stop at half */
#define PIECES_IN_FLIGHT 160 /* of all nodes and reads, so that they fit the socket's buffer */
#define BURST_MIN 8	     /* enough for the counters of a small node */

/* One node's reply, while its pieces arrive. */
struct assembly {
	uint8_t *packed;
	bool *has_piece;
	size_t packed_bytes, reserved_bytes;
	uint32_t piece_count, missing, whole_bytes;
};

struct mesh_read {
	struct agent *agent;
	struct survey_query *query;
	struct agent_read_reply *reply;
	struct assembly *assembly;
	size_t count, bytes; /* of all replies that have begun to arrive */
	size_t request_bytes;
	bool is_readers;
	agent_read_cb *cb;
	void *arg;
};

static void clear_assembly(struct mesh_read *r, struct assembly *s)
{
	r->bytes -= s->reserved_bytes;
	r->agent->flows->reads.asking_bytes -= s->reserved_bytes;
	free(s->packed);
	free(s->has_piece);
	*s = (struct assembly){0};
}

static void free_read(struct mesh_read *r)
{
	for (size_t i = 0; i < r->count; i++) {
		free(r->reply[i].data);
		clear_assembly(r, &r->assembly[i]);
	}
	free(r->query);
	free(r->reply);
	free(r->assembly);
	free(r);
}

/* ---- pieces */

static int begin_assembly(struct mesh_read *r, struct assembly *s, const struct flow_read *piece)
{
	size_t room = (size_t)piece->piece_count * FLOW_PIECE_BYTES;
	size_t bytes = MAX(room, piece->whole_bytes);
	struct agent_reads *reads = &r->agent->flows->reads;

	if (r->bytes + bytes > AGENT_READ_BYTES_MAX)
		return -EMSGSIZE;
	if (reads->asking_bytes + bytes > ALL_READS_BYTES_MAX / (r->is_readers ? 2 : 1))
		return -ENOBUFS;
	s->reserved_bytes = bytes;
	r->bytes += bytes;
	reads->asking_bytes += bytes;
	s->piece_count = s->missing = piece->piece_count;
	s->whole_bytes = piece->whole_bytes;
	s->packed = calloc(1, room);
	s->has_piece = calloc(s->piece_count, sizeof(*s->has_piece));
	return s->packed && s->has_piece ? 0 : -ENOMEM;
}

static int add_piece(struct mesh_read *r, struct assembly *s, const struct flow_read *piece)
{
	size_t at = (size_t)piece->piece * FLOW_PIECE_BYTES;
	int rc;

	if (!piece->rights)
		return -ENOSYS; /* an older release takes the query for an empty count */
	if (piece->error)
		return -piece->error;
	if (piece->piece >= piece->piece_count)
		return -EBADMSG;
	rc = s->piece_count ? 0 : begin_assembly(r, s, piece);
	if (rc)
		return rc;
	if (piece->piece_count != s->piece_count)
		return -EBADMSG;
	s->missing -= !s->has_piece[piece->piece];
	s->has_piece[piece->piece] = true;
	memcpy(s->packed + at, piece->data, piece->bytes);
	s->packed_bytes = MAX(s->packed_bytes, at + piece->bytes);
	return 0;
}

static int expand(const struct assembly *s, struct agent_read_reply *reply)
{
	uLongf bytes = s->whole_bytes;

	reply->data = malloc(bytes + 1);
	if (!reply->data)
		return -ENOMEM;
	if (uncompress(reply->data, &bytes, s->packed, s->packed_bytes) != Z_OK)
		return -EBADMSG;
	reply->bytes = bytes;
	return 0;
}

static enum survey_step take_piece(size_t i, const struct flow_message *reply, void *arg)
{
	struct mesh_read *r = arg;
	struct assembly *s = &r->assembly[i];
	struct flow_read *query = &r->query[i].message.read;
	bool is_self = !node_id_cmp(&r->query[i].node, &r->agent->self);
	int rc = add_piece(r, s, &reply->read);
	uint32_t next = reply->read.piece + 1;

	if (rc ==
	    -ESTALE) { /* the node has discarded the reply, so it must run the request again */
		clear_assembly(r, s);
		query->piece = 0;
		query->bytes = r->request_bytes;
		return SURVEY_WAIT;
	}
	if (rc || !s->missing) {
		r->reply[i].status = rc ? rc : expand(s, &r->reply[i]);
		return SURVEY_DONE;
	}
	query->bytes = 0;
	/* A burst ends with the last piece that was asked for. If that piece is lost, the survey repeats the query. */
	if (!is_self && next != MIN(query->piece + query->burst, s->piece_count))
		return SURVEY_WAIT;
	while (s->has_piece[query->piece])
		query->piece++;
	return SURVEY_ASK_AGAIN;
}

/* ---- the nodes */

static void add_node(struct mesh_read *r, const struct route_node *n)
{
	struct agent_read_reply *reply = &r->reply[r->count++];

	reply->id = n->id;
	memcpy(reply->name, n->node.name, sizeof(reply->name));
	memcpy(reply->region, n->node.region, sizeof(reply->region));
	reply->status = n->state == GOSSIP_ALIVE      ? -ETIMEDOUT
			: n->state == GOSSIP_HEADLESS ? -ECONNREFUSED
						      : -EHOSTDOWN;
}

static int by_place(const void *x, const void *y)
{
	const struct agent_read_reply *a = x, *b = y;

	return strcmp(a->region, b->region) ?: strcmp(a->name, b->name);
}

static void add_all(struct mesh_read *r, const struct route_view *v)
{
	const struct route_node *self = agent_world_node(r->agent->world, &r->agent->self);
	size_t first_other = self != NULL;

	if (self)
		add_node(r, self);
	for (const struct route_node *n = v->node; n < v->node + v->node_count; n++)
		if (n != self && !n->is_removed && !route_node_has_vanished(n))
			add_node(r, n);
	qsort(r->reply + first_other, r->count - first_other, sizeof(*r->reply), by_place);
}

/* A replaced node may still have the name of its successor. */
static void add_named(struct mesh_read *r, const struct route_view *v, const char *name)
{
	const struct route_node *best = NULL;

	for (const struct route_node *n = v->node; n < v->node + v->node_count; n++)
		if (!n->is_removed && !strcmp(n->node.name, name) &&
		    (!best || n->state < best->state))
			best = n;
	if (best)
		add_node(r, best);
}

/* ---- the survey */

static void on_surveyed(void *arg)
{
	struct mesh_read *r = arg;

	for (size_t i = 0; i < r->count; i++)
		if (r->query[i].is_pending && !r->query[i].is_over)
			r->reply[i].status = -EBUSY;
	r->agent->flows->reads.asking--;
	r->agent->flows->reads.asking_readers -= r->is_readers;
	r->cb(r->reply, r->count, r->arg);
	free_read(r);
}

static int start(struct mesh_read *r, const struct agent_read_request *request)
{
	struct flow_read query = {.rights = (uint8_t)request->rights, .bytes = request->bytes};
	size_t senders = r->count * (r->agent->flows->reads.asking + 1);

	query.burst = (uint32_t)MIN(FLOW_BURST_MAX, MAX(BURST_MIN, PIECES_IN_FLIGHT / senders));
	memcpy(query.data, request->data, request->bytes);
	r->query = calloc(r->count, sizeof(*r->query));
	if (!r->query)
		return -ENOMEM;
	for (size_t i = 0; i < r->count; i++) {
		r->query[i].node = r->reply[i].id;
		r->query[i].message.read = query;
	}
	return agent_survey_start(r->agent,
				  &(struct survey_config){.query = r->query,
							  .query_count = r->count,
							  .timeout_ms = request->timeout_ms,
							  .take = take_piece,
							  .cb = on_surveyed,
							  .arg = r});
}

int agent_read(struct agent *a, const struct agent_read_request *request, agent_read_cb *cb,
	       void *arg, struct err *e)
{
	struct agent_reads *reads = &a->flows->reads;
	bool is_readers = request->rights == FLOW_READER;
	const struct route_view *v;
	struct mesh_read *r;
	int rc = -ENOMEM;

	if (request->bytes > FLOW_PIECE_BYTES)
		return err_set(e, -EMSGSIZE, "the request has %zu bytes, but the limit is %d",
			       request->bytes, FLOW_PIECE_BYTES);
	if (reads->asking == READS_MAX || (is_readers && reads->asking_readers == READS_MAX / 2))
		return err_set(
			e, -EBUSY,
			"edged is already asking other nodes for %zu clients; try again later",
			reads->asking);
	agent_ops_refresh(a);
	v = &a->world->view;
	r = calloc(1, sizeof(*r));
	if (!r)
		return err_set(e, -ENOMEM, "out of memory");
	*r = (struct mesh_read){.agent = a,
				.reply = calloc(v->node_count + 1, sizeof(*r->reply)),
				.assembly = calloc(v->node_count + 1, sizeof(*r->assembly)),
				.request_bytes = request->bytes,
				.is_readers = is_readers,
				.cb = cb,
				.arg = arg};
	if (r->reply && r->assembly) {
		if (request->node)
			add_named(r, v, request->node);
		else
			add_all(r, v);
		rc = r->count ? start(r, request) : -ENOENT;
	}
	if (rc) {
		free_read(r);
		return rc == -ENOENT ? err_set(e, rc, "there is no node %s; see edgectl node list",
					       request->node ?: "yet")
				     : err_set(e, rc, "out of memory");
	}
	reads->asking++;
	reads->asking_readers += is_readers;
	return 0;
}
