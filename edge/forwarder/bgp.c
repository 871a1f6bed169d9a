/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/bgp.c - answers FWD_BGP in a thread. The daemon's socket allows reconfiguration, so edged never gets it. */
#include "edge/forwarder/internal.h"

#include <errno.h>
#include <string.h>

_Static_assert(sizeof(struct bgp_answer) <= FWD_DATA_MAX &&
		       FWD_DATA_MAX / sizeof(struct ip_prefix) == BGP_ASKED_MAX,
	       "both fit a message");

static void work_cb(uv_work_t *w)
{
	struct keeper *k = w->data;

	bgp_query_run(&k->loop->bgp.query);
}

static void done_cb(uv_work_t *w, int status)
{
	struct keeper *k = w->data;
	struct keeper_bgp *b = &k->loop->bgp;

	if (!status && !b->query.is_cancelled)
		keeper_sock_answer_data(k->sock, b->peer, b->seq, &b->query.answer,
					sizeof(b->query.answer));
	b->peer = 0;
	b->release_cb(k);
}

int keeper_bgp_request(struct keeper *k, const struct fwd_msg *msg, uint64_t peer, struct err *e)
{
	struct keeper_bgp *b = &k->loop->bgp;
	struct bgp_query *q = &b->query;

	if (!k->cfg.bgp_socket || b->peer)
		return 0;
	q->path = k->cfg.bgp_socket;
	q->count = msg->data_bytes / sizeof(q->asked[0]);
	memcpy(q->asked, msg->data, sizeof(q->asked));
	for (size_t i = 0; i < q->count; i++)
		if (q->asked[i].bits > 128)
			return err_set(e, -EINVAL, "a prefix has %u bits", q->asked[i].bits);
	b->peer = peer;
	b->seq = msg->seq;
	b->work.data = k;
	k->loop->handles++;
	(void)uv_queue_work(k->uv, &b->work, work_cb, done_cb); /* fails only without a callback */
	return 1;
}
