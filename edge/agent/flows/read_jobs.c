/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Answers other nodes' reads. A reply is kept for a few seconds, so that the asker can fetch its pieces at its own pace. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <zlib.h>

#include "edge/agent/flows/internal.h"

#define KEEP_MS 3000   /* after the asker's last query */
#define WORK_MS 400000 /* for the server's answer */
#define JOBS_OF_NODE 8 /* unsent ones, so that one node cannot take all slots */

static void end_job(struct read_job *job)
{
	free(job->packed);
	*job = (struct read_job){0};
}

void agent_read_expire(struct agent *a)
{
	for (size_t i = 0; i < READ_JOBS_MAX; i++) {
		struct read_job *job = &a->flows->reads.job[i];
		uint64_t end_ms = job->asked_ms + (job->is_answered ? KEEP_MS : WORK_MS);

		if (job->number && (a->is_closing || agent_now_ms(a) >= end_ms))
			end_job(job);
	}
}

void agent_read_set_server(struct agent *a, agent_read_server *server, void *arg)
{
	a->flows->reads.server = server;
	a->flows->reads.server_arg = arg;
}

static int compress_reply(struct read_job *job, const void *data, size_t bytes)
{
	uLongf room = compressBound(bytes);

	if (bytes > FLOW_READ_BYTES_MAX)
		return -EMSGSIZE;
	job->packed = malloc(room);
	if (!job->packed || compress2(job->packed, &room, data, bytes, Z_BEST_SPEED) != Z_OK)
		return -ENOMEM;
	job->packed_bytes = room;
	job->whole_bytes = bytes;
	return 0;
}

void agent_read_answer(struct agent *a, uint64_t number, const void *data, size_t bytes)
{
	for (size_t i = 0; i < READ_JOBS_MAX; i++) {
		struct read_job *job = &a->flows->reads.job[i];

		if (job->number != number || job->is_answered)
			continue;
		if (!data) {
			end_job(job);
			return;
		}
		job->is_answered = true;
		job->error = (uint16_t)-compress_reply(job, data, bytes);
		/* An asker that has waited long also asks rarely. */
		job->asked_ms = agent_now_ms(a) + (agent_now_ms(a) - job->asked_ms);
	}
}

static struct read_job *find_job(struct agent_reads *reads, const struct node_id *asker,
				 uint64_t query_id)
{
	for (struct read_job *job = reads->job; job < reads->job + READ_JOBS_MAX; job++)
		if (job->number && job->query_id == query_id && !node_id_cmp(&job->asker, asker))
			return job;
	return NULL;
}

/* A free slot, or else that of the reply that was sent longest ago. NULL: the asker must wait. */
static struct read_job *find_slot(struct agent_reads *reads, const struct node_id *asker)
{
	struct read_job *unused = NULL, *oldest = NULL;
	size_t own = 0;

	for (struct read_job *job = reads->job; job < reads->job + READ_JOBS_MAX; job++) {
		if (!job->number)
			unused = job;
		else if (!job->is_sent)
			own += !node_id_cmp(&job->asker, asker);
		else if (!oldest || job->asked_ms < oldest->asked_ms)
			oldest = job;
	}
	if (own >= JOBS_OF_NODE)
		return NULL;
	return unused ?: oldest;
}

/* NULL: there is no slot, or the server is busy. */
static struct read_job *begin_job(struct agent *a, const struct node_id *asker,
				  const struct flow_message *query)
{
	struct agent_reads *reads = &a->flows->reads;
	struct read_job *job = reads->server ? find_slot(reads, asker) : NULL;

	if (!job)
		return NULL;
	end_job(job);
	*job = (struct read_job){.number = ++reads->last_number,
				 .asker = *asker,
				 .query_id = query->id,
				 .asked_ms = agent_now_ms(a)};
	reads->server(&(struct agent_read_job){.number = job->number,
					       .data = query->read.data,
					       .bytes = query->read.bytes,
					       .rights = query->read.rights,
					       .is_from_writer = !node_id_cmp(asker, &a->self) ||
								 agent_may_lease(a, asker)},
		      reads->server_arg);
	return job->number ? job : NULL;
}

void agent_read_piece(struct agent *a, const struct node_id *asker,
		      const struct flow_message *query, struct flow_message *ret_reply)
{
	struct read_job *job = find_job(&a->flows->reads, asker, query->id);
	size_t at = (size_t)query->read.piece * FLOW_PIECE_BYTES;
	struct flow_read *r = &ret_reply->read;

	*ret_reply = (struct flow_message){
		.id = query->id,
		.is_reply = true,
		.read = {.rights = query->read.rights, .piece = query->read.piece}};
	if (agent_is_removed(a, asker)) {
		r->error = EACCES;
		return;
	}
	/* Only the queries before the first piece has arrived carry the request. */
	if (!job && query->read.bytes)
		job = begin_job(a, asker, query);
	if (!job) {
		ret_reply->is_pending = query->read.bytes > 0;
		r->error = ret_reply->is_pending ? 0 : ESTALE;
		return;
	}
	ret_reply->is_pending = !job->is_answered;
	r->error = job->error;
	job->is_sent |= job->is_answered && at + FLOW_PIECE_BYTES >= job->packed_bytes;
	if (!job->is_answered || at >= job->packed_bytes)
		return;
	job->asked_ms = agent_now_ms(a);
	r->piece_count = (uint32_t)howmany(job->packed_bytes, FLOW_PIECE_BYTES);
	r->whole_bytes = (uint32_t)job->whole_bytes;
	r->bytes = MIN(job->packed_bytes - at, FLOW_PIECE_BYTES);
	memcpy(r->data, job->packed + at, r->bytes);
}
