/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Passes the records of dp_copies to edge/prober/resend.h, and returns lost datagrams to the BPF programs. */
#include <bpf/libbpf.h>
#include <errno.h>
#include <sodium.h>
#include <string.h>
#include <sys/param.h>

#include "edge/agent/maps/maps.h"
#include "edge/base/log.h"

#define KEPT_BYTES_MAX (8U << 20) /* 0.6 s of large datagrams at the default hop_pps */
#define DATAGRAMS_MAX 8192U	  /* in one tick, so that a flood cannot hold the loop */
#define LOG_MS 10000

static struct probed *peer_at(const struct agent *a, uint32_t node_idx)
{
	const struct dp_node *node = mapw_node(a->maps->mapw, node_idx);

	return node ? agent_probed(a, node->addr) : NULL;
}

static uint64_t keyed_hash(const struct agent_resending *s, const void *bytes, size_t len)
{
	uint64_t hash;

	_Static_assert(sizeof(s->hash_key) == crypto_shorthash_KEYBYTES, "the key's size");
	crypto_shorthash((uint8_t *)&hash, bytes, len, s->hash_key);
	return hash;
}

static void take_datagram(struct agent *a, struct resend_datagram *d)
{
	struct probed *from = peer_at(a, d->copy.from_idx), *to = peer_at(a, d->copy.to_idx);
	struct agent_resending *s = &a->maps->resending;

	d->id = keyed_hash(s, &d->copy.flow, sizeof(d->copy.flow)) +
		keyed_hash(s, d->payload, d->bytes);
	if (from)
		resend_returned(&s->resender, &from->sought, d->id);
	if (to && !resend_keep(&s->resender, &to->sought, &to->record, d, agent_now_ms(a)))
		s->failed++;
}

/* A negative result ends the reading after this record. */
static int record_cb(void *arg, void *record, size_t len)
{
	const uint8_t *end = (const uint8_t *)record + len;
	struct agent *a = arg;
	struct agent_resending *s = &a->maps->resending;
	struct resend_datagram d = {0};

	if (len < sizeof(d.copy))
		return 0;
	memcpy(&d.copy, record, sizeof(d.copy));
	d.payload = (const uint8_t *)record + sizeof(d.copy);
	do {
		d.bytes = MIN((size_t)(end - d.payload), (size_t)d.copy.segment_bytes ?: len);
		/* The ring may have filled while edged was stopped. */
		if (s->read_ms && agent_now_ms(a) < s->read_ms + RESEND_AGE_MS)
			take_datagram(a, &d);
		s->taken++;
		d.payload += d.bytes;
	} while (d.payload < end);
	return s->taken < DATAGRAMS_MAX ? 0 : -ENOBUFS;
}

static void send_cb(const struct resend_datagram *d, void *arg)
{
	struct agent *a = arg;
	struct trace_flow packet = {.l4_proto = IPPROTO_UDP,
				    .sport = ntohs(d->copy.flow.cport_be),
				    .dport = ntohs(d->copy.flow.vport_be),
				    .data = d->payload,
				    .data_bytes = d->bytes};

	memcpy(packet.src.b, d->copy.flow.client, sizeof(packet.src.b));
	memcpy(packet.dst.b, d->copy.flow.vip, sizeof(packet.dst.b));
	if (path_prober_resend(&a->backends->prober, a->maps->mapw,
			       agent_path_carrier(a, &packet.dst), &d->copy, &packet))
		a->maps->resending.failed++;
	else
		a->maps->resending.sent++;
}

void agent_resending_read(struct agent *a)
{
	struct agent_resending *s = &a->maps->resending;

	if ((s->sent || s->failed) && agent_now_ms(a) >= s->log_due_ms) {
		agent_log("info", "datagrams_resent", "count=%u failed=%u", s->sent, s->failed);
		s->sent = s->failed = 0;
		s->log_due_ms = agent_now_ms(a) + LOG_MS;
	}
	s->taken = 0;
	if (s->ring)
		(void)ring_buffer__consume(s->ring); /* only record_cb() fails */
	s->read_ms = agent_now_ms(a);
}

void agent_resending_step(struct agent *a, struct probed *p)
{
	const struct dp_node *node = p->node_idx ? mapw_node(a->maps->mapw, p->node_idx) : NULL;

	resend_step(&a->maps->resending.resender, &p->sought, &p->record,
		    node && node->state == DP_NODE_UP, agent_now_ms(a));
}

void agent_resending_open(struct agent *a)
{
	struct agent_resending *s = &a->maps->resending;

	s->resender = (struct resender){.free_bytes = KEPT_BYTES_MAX, .send_cb = send_cb, .arg = a};
	crypto_shorthash_keygen(s->hash_key);
	s->read_ms = 0;
	s->ring = ring_buffer__new(a->maps->fds.copies, record_cb, a, NULL);
	if (!s->ring)
		agent_log("error", "copies_unreadable", "error=\"%s\"", strerror(errno));
}

void agent_resending_close(struct agent *a)
{
	struct agent_resending *s = &a->maps->resending;

	for (struct probed *p = a->view->probed; p; p = p->hh.next)
		resend_clear(&s->resender, &p->sought);
	ring_buffer__free(s->ring);
	s->ring = NULL;
}
