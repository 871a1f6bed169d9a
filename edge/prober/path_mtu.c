/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "edge/prober/path_mtu.h"

#include <sys/param.h>

#include "bpf/abi/dp_abi.h"

#define FIRST_STEP 8192U /* the first rounds try the goal itself */
/* At any rate of random loss, a control returns before a trial that fits in at most half of the cases. */
#define CONTROLS 24U
#define UNANSWERED_MAX 12U
#define LOWEST_BYTES 128U /* just above the size of a ping without padding */

static uint32_t above(uint32_t bytes, uint32_t step, uint32_t limit)
{
	return MIN((bytes + step) & ~(DP_MTU_STEP - 1), limit);
}

static void search(struct path_mtu *m, uint32_t low, uint32_t goal, uint32_t step)
{
	m->low = low;
	m->goal = low < goal ? goal : 0;
	m->step = step;
	m->controls = m->unanswered = 0;
	m->is_checking = false;
}

unsigned int path_mtu_step(struct path_mtu *m, const struct path_mtu_facts *facts, uint64_t now_ms,
			   struct path_mtu_ping ret_ping[2])
{
	bool is_overdue = now_ms >= m->sent_ms + facts->timeout_ms;
	uint32_t top = facts->device_bytes, known = m->bytes ? MIN(m->bytes, top) : top;

	if (m->device_bytes != top)
		*m = (struct path_mtu){.bytes = MIN(m->bytes, top), .device_bytes = top};
	if (m->is_checking && is_overdue)
		search(m, LOWEST_BYTES, known, FIRST_STEP);
	if (m->goal && m->unanswered < UNANSWERED_MAX) {
		ret_ping[0] = (struct path_mtu_ping){(uint16_t)above(m->low, m->step, m->goal), 0};
		ret_ping[1] = (struct path_mtu_ping){(uint16_t)m->low, 1};
		m->step = MAX(m->step / 2, DP_MTU_STEP);
		m->unanswered++;
		m->sent_ms = now_ms;
		return 2;
	}
	if (m->sent_ms && (!is_overdue || now_ms < m->sent_ms + facts->interval_ms))
		return 0;
	m->goal = 0;
	m->is_checking = true;
	m->sent_ms = now_ms;
	ret_ping[0] = (struct path_mtu_ping){(uint16_t)known, 0};
	ret_ping[1] = (struct path_mtu_ping){(uint16_t)above(known, DP_MTU_STEP, top), 0};
	return known < top ? 2 : 1;
}

void path_mtu_answer(struct path_mtu *m, struct path_mtu_ping ping)
{
	uint32_t known = m->bytes ? m->bytes : m->device_bytes;

	if (ping.bytes > m->device_bytes)
		return;
	m->unanswered = 0;
	if (ping.is_control) {
		if (m->goal && ping.bytes == m->low && ++m->controls >= CONTROLS) {
			m->bytes = m->low;
			m->goal = 0;
		}
		return;
	}
	if (m->goal && ping.bytes > m->low)
		search(m, ping.bytes, m->goal, MAX(2 * (ping.bytes - m->low), DP_MTU_STEP));
	else if (ping.bytes > known)
		search(m, ping.bytes, m->device_bytes, FIRST_STEP);
	if (ping.bytes >= known) {
		m->bytes = ping.bytes;
		m->is_checking = false;
	}
}
