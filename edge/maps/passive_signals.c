/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/maps/passive_signals.h"

#include <bpf/bpf.h>
#include <bpf/libbpf.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "edge/maps/cpu_pulses.h"

#define PREFETCH_SLOTS 8

struct signals {
	struct ring_buffer *ring;
	const struct dp_pulse *pulse;
	uint32_t slot_count;
	uv_poll_t poll;
	struct cpu_pulses cpus;
	struct dp_pulse sum; /* the last result of signals_pulse() */
	signal_cb cb;
	void *arg;
	size_t taken;
	bool is_closing;
	void (*close_cb)(void *arg);
	void *close_arg;
};

/* ---- refusals */

/* Negative ends the consuming, with this record taken. */
static int on_record(void *arg, void *data, size_t len)
{
	struct signals *s = arg;
	struct dp_signal record;

	if (len < sizeof(record) || s->is_closing)
		return 0;
	memcpy(&record, data, sizeof(record));
	if (s->cb)
		s->cb(&record, s->arg);
	return ++s->taken == SIGNAL_BATCH_MAX ? -ENOBUFS : 0;
}

static void on_ready(uv_poll_t *h, int status, int events)
{
	struct signals *s = h->data;

	(void)status;
	(void)events;
	s->taken = 0;
	(void)ring_buffer__consume(s->ring); /* on_record() alone fails, when the batch is full */
}

uint32_t signals_slot_count(const struct signals *s)
{
	return s->slot_count;
}

/* Every tick reads these fields of all slots in order. They lie too far apart for the CPU's own prefetcher. */
static inline __attribute__((always_inline)) void prefetch(const struct dp_pulse *p)
{
	__builtin_prefetch(&p->cpus);
	__builtin_prefetch(&p->outcomes.confirmed);
	__builtin_prefetch(p->signs);
	__builtin_prefetch(&p->limit.full);
}

const struct dp_pulse *signals_pulse(struct signals *s, uint32_t slot)
{
	static const struct dp_pulse idle;

	if (slot >= s->slot_count)
		return &idle;
	if (slot + PREFETCH_SLOTS < s->slot_count)
		prefetch(&s->pulse[slot + PREFETCH_SLOTS]);
	if (!s->pulse[slot].cpus)
		return &s->pulse[slot];
	s->sum = s->pulse[slot];
	cpu_pulses_add(&s->cpus, slot, &s->sum);
	return &s->sum;
}

/* ---- open and close */

static void free_all(struct signals *s)
{
	if (s->pulse)
		munmap((void *)s->pulse, s->slot_count * sizeof(*s->pulse));
	ring_buffer__free(s->ring);
	cpu_pulses_close(&s->cpus);
	free(s);
}

static void on_closed(uv_handle_t *h)
{
	struct signals *s = h->data;
	void (*cb)(void *arg) = s->close_cb;
	void *arg = s->close_arg;

	free_all(s);
	if (cb)
		cb(arg);
}

void signals_close(struct signals *s, void (*cb)(void *arg), void *arg)
{
	s->is_closing = true;
	s->close_cb = cb;
	s->close_arg = arg;
	uv_close((uv_handle_t *)&s->poll, on_closed);
}

int signals_open(uv_loop_t *uv, const struct dp_fds *fds, signal_cb cb, void *arg,
		 struct signals **ret_signals, struct err *e)
{
	struct signals *s = calloc(1, sizeof(*s));
	struct bpf_map_info info = {};
	uint32_t len = sizeof(info);
	void *pulse = MAP_FAILED;
	int rc = 0;

	if (!s)
		return err_set(e, -ENOMEM, "out of memory");
	if (!bpf_obj_get_info_by_fd(fds->pulse, &info, &len))
		pulse = mmap(NULL, info.max_entries * sizeof(*s->pulse), PROT_READ, MAP_SHARED,
			     fds->pulse, 0);
	if (pulse == MAP_FAILED) {
		rc = err_set(e, -errno, "dp_pulse: %s", strerror(errno));
		free(s);
		return rc;
	}
	s->pulse = pulse;
	s->slot_count = info.max_entries;
	rc = cpu_pulses_open(fds->cpu_pulse, &s->cpus);
	if (rc) {
		free_all(s);
		return err_set(e, rc, "dp_cpu_pulse: %s", strerror(-rc));
	}
	s->ring = ring_buffer__new(fds->signal, on_record, s, NULL);
	if (!s->ring)
		rc = -errno;
	while (!rc) { /* what nobody took, before cb is set */
		s->taken = 0;
		(void)ring_buffer__consume(s->ring);
		if (s->taken < SIGNAL_BATCH_MAX)
			break;
	}
	if (!rc)
		rc = uv_poll_init(uv, &s->poll, ring_buffer__epoll_fd(s->ring));
	if (rc) {
		free_all(s);
		return err_set(e, rc, "dp_signal: %s", strerror(-rc));
	}
	s->cb = cb;
	s->arg = arg;
	s->poll.data = s;
	rc = uv_poll_start(&s->poll, UV_READABLE, on_ready);
	if (rc) {
		signals_close(s, NULL, NULL);
		return err_set(e, rc, "dp_signal: %s", strerror(-rc));
	}
	*ret_signals = s;
	return 0;
}
