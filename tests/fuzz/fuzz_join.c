/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The join service. The input is an `invites` file up to the first NUL, followed by steps. A step is one byte that selects a
 * token, one byte of seconds that pass, and a datagram from that token's address. */
#include <stdlib.h>
#include <string.h>

#include "cmd/mesh/admission.h"

#define STEP_BYTES (2 + MESH_DATAGRAM)
#define FILE_BYTES 32768

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool node_at(size_t i, struct admission_node *ret_node, void *arg)
{
	static const struct admission_node nodes[] = {
		{.id = {{1}}, .name = "a", .state = GOSSIP_ALIVE, .wg_pub = {1}},
		{.id = {{2}}, .name = "b", .state = GOSSIP_DEAD, .wg_pub = {2}},
		{.id = {{3}}, .name = "c", .state = GOSSIP_LEFT, .is_removed = true},
		{.id = {{4}}, .name = "d", .endpoint = {{0xfd, [15] = 4}}, .endpoint_port = 1},
	};

	(void)arg;
	if (i >= sizeof(nodes) / sizeof(nodes[0]))
		return false;
	*ret_node = nodes[i];
	return true;
}

static void write_text(const struct admission *a, char ret_text[FILE_BYTES])
{
	FILE *f = fmemopen(ret_text, FILE_BYTES, "w");

	if (!f)
		abort();
	admission_write(a, f);
	fclose(f);
}

static bool read_text(const void *text, size_t len, struct admission *ret)
{
	FILE *f = fmemopen((void *)(uintptr_t)text, len, "r");
	bool is_good;

	memset(ret, 0, sizeof(*ret));
	if (!f)
		return false;
	is_good = admission_read(ret, f);
	fclose(f);
	return is_good;
}

/* A machine is admitted only at the cost of one use, and only a retransmission gets the key without that cost. */
static void step(struct admission *a, struct admission_mesh *m, const uint8_t *data, size_t len)
{
	struct admission_token *t;
	struct mesh_answer answer;
	struct mesh_question q;
	size_t joining;
	uint32_t left;
	bool is_used;

	m->now_s += data[1];
	if (data[0] & 0x80)
		(void)admission_expire(a, m); /* the result only says whether to save */
	if (!a->token_count || mesh_question_read(data + 2, len - 2, &q))
		return;
	t = admission_token_at(a, &a->token[data[0] % a->token_count].addr, m->now_s);
	if (!t)
		return;
	left = t->left;
	joining = a->joining_count;
	is_used = admission_decide(a, m, t, &q, &answer);
	if (t->left != left - is_used || a->joining_count != joining + is_used ||
	    a->joining_count > ADMISSION_JOINING_MAX || (!answer.refusal && !a->joining_count))
		abort();
	if (!is_used)
		return;
	if (!left || answer.refusal || mesh_addr_is_reserved(&answer.addr) || !strcmp(q.name, "a"))
		abort();
	if (admission_decide(a, m, t, &q, &answer) || answer.refusal)
		abort();
	q.nonce[0] ^= 1;
	if (admission_decide(a, m, t, &q, &answer) || !answer.refusal)
		abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static char first[FILE_BYTES], second[FILE_BYTES];
	struct admission_mesh m = {
		.cluster = "edge", .addr = {{0xfd, [15] = 1}}, .now_s = 1000, .node_at = node_at};
	size_t file_len = strnlen((const char *)data, size);
	struct admission a;

	(void)read_text(data, file_len, &a); /* edged also continues with the good lines */
	for (size_t at = file_len + 1; at + 2 <= size; at += STEP_BYTES)
		step(&a, &m, data + at, size - at < STEP_BYTES ? size - at : STEP_BYTES);
	/* No request may produce a file that edged cannot read after a restart. */
	write_text(&a, first);
	if (!read_text(first, strlen(first), &a))
		abort();
	write_text(&a, second);
	if (strcmp(first, second) != 0)
		abort();
	return 0;
}
