/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "tests/lib/bpf_flows.h"

#include <errno.h>
#include <string.h>

#include "bpf/abi/dp_hash.h"
#include "bpf/abi/dp_room_abi.h"

#define KEY_BYTES 40u

static enum dp_young_kind kind_of(bool is_reply)
{
	return is_reply ? DP_YOUNG_REV : DP_YOUNG_FWD;
}

static size_t value_bytes(bool is_reply)
{
	return is_reply ? sizeof(struct dp_flow_rev) : sizeof(struct dp_flow_fwd);
}

static int map_of(const struct bf *b, bool is_reply)
{
	return bf_map(b, is_reply ? "dp_rev" : "dp_fwd");
}

/* ---- dp_young */

/* Reads the key's set, and finds the key there: its way, or DP_YOUNG_WAYS. */
static uint32_t find(const struct bf *b, bool is_reply, const void *key, uint32_t *ret_at,
		     uint32_t *ret_tag, struct dp_young *s)
{
	uint32_t way = 0, zero = 0;
	struct dp_host host;

	assert_int_equal(bpf_map_lookup_elem(bf_map(b, "dp_host"), &zero, &host), 0);
	*ret_at = dp_young_place(dp_young_digest(host.gre_mark, key), kind_of(is_reply),
				 BF_YOUNG_SETS, ret_tag);
	assert_int_equal(bpf_map_lookup_elem(bf_map(b, "dp_young"), ret_at, s), 0);
	while (way < DP_YOUNG_WAYS &&
	       (!s->tag[way] || memcmp(s->way[way].key, key, KEY_BYTES) != 0))
		way++;
	return way;
}

static void write_back(const struct bf *b, uint32_t at, const struct dp_young *s)
{
	assert_int_equal(bpf_map_update_elem(bf_map(b, "dp_young"), &at, s, BPF_ANY), 0);
}

static struct dp_young all[BF_YOUNG_SETS];

static void read_all(const struct bf *b)
{
	static uint32_t keys[BF_YOUNG_SETS];
	uint32_t count = BF_YOUNG_SETS, next;

	assert_int_equal(
		bpf_map_lookup_batch(bf_map(b, "dp_young"), NULL, &next, keys, all, &count, NULL),
		0);
	assert_int_equal(count, BF_YOUNG_SETS);
}

static int young_get(const struct bf *b, bool is_reply, const void *key, void *ret)
{
	struct dp_young s;
	uint32_t at, tag, way = find(b, is_reply, key, &at, &tag, &s);

	if (way == DP_YOUNG_WAYS) {
		errno = ENOENT;
		return -1;
	}
	memcpy(ret, s.way[way].value, value_bytes(is_reply));
	return 0;
}

static int young_put(const struct bf *b, bool is_reply, const void *key, const void *value,
		     uint64_t flags)
{
	struct dp_young s;
	uint32_t at, tag, way = find(b, is_reply, key, &at, &tag, &s);

	if (way == DP_YOUNG_WAYS ? flags == BPF_EXIST : flags == BPF_NOEXIST) {
		errno = flags == BPF_EXIST ? ENOENT : EEXIST;
		return -1;
	}
	if (way == DP_YOUNG_WAYS)
		for (way = 0; way < DP_YOUNG_WAYS && s.tag[way];)
			way++;
	assert_true(way < DP_YOUNG_WAYS);
	memcpy(s.way[way].key, key, KEY_BYTES);
	memcpy(s.way[way].value, value, value_bytes(is_reply));
	s.tag[way] = tag;
	write_back(b, at, &s);
	return 0;
}

static int young_del(const struct bf *b, bool is_reply, const void *key)
{
	struct dp_young s;
	uint32_t at, tag, way = find(b, is_reply, key, &at, &tag, &s);

	if (way == DP_YOUNG_WAYS) {
		errno = ENOENT;
		return -1;
	}
	s.tag[way] = 0;
	write_back(b, at, &s);
	return 0;
}

static void young_each(const struct bf *b, bool is_reply,
		       bool (*cb)(void *arg, const void *key, void *value), void *arg)
{
	read_all(b);
	for (uint32_t at = kind_of(is_reply); at < BF_YOUNG_SETS; at += 2) {
		bool is_changed = false;

		for (uint32_t way = 0; way < DP_YOUNG_WAYS; way++) {
			if (all[at].tag[way])
				is_changed |= cb(arg, all[at].way[way].key, all[at].way[way].value);
		}
		if (is_changed)
			write_back(b, at, &all[at]);
	}
}

/* ---- both */

int bf_flow_get(const struct bf *b, bool is_assured, bool is_reply, const void *key, void *ret)
{
	return is_assured ? bpf_map_lookup_elem(map_of(b, is_reply), key, ret)
			  : young_get(b, is_reply, key, ret);
}

int bf_flow_put(const struct bf *b, bool is_assured, bool is_reply, const void *key,
		const void *value, uint64_t flags)
{
	return is_assured ? bpf_map_update_elem(map_of(b, is_reply), key, value, flags)
			  : young_put(b, is_reply, key, value, flags);
}

int bf_flow_del(const struct bf *b, bool is_assured, bool is_reply, const void *key)
{
	return is_assured ? bpf_map_delete_elem(map_of(b, is_reply), key)
			  : young_del(b, is_reply, key);
}

void bf_flow_each(const struct bf *b, bool is_assured, bool is_reply,
		  bool (*cb)(void *arg, const void *key, void *value), void *arg)
{
	if (is_assured)
		bf_table_each(map_of(b, is_reply), cb, arg);
	else
		young_each(b, is_reply, cb, arg);
}

static bool count_cb(void *arg, const void *key, void *value)
{
	(void)key;
	(void)value;
	++*(size_t *)arg;
	return false;
}

size_t bf_flow_count(const struct bf *b, bool is_assured, bool is_reply)
{
	size_t count = 0;

	bf_flow_each(b, is_assured, is_reply, count_cb, &count);
	return count;
}

void bf_flows_clear(const struct bf *b)
{
	static const struct dp_young none;
	const struct dp_room room = {.entries = BF_FLOWS_MAX};

	assert_int_equal(bpf_map_update_elem(bf_map(b, "dp_room"), &(uint32_t){0}, &room, BPF_ANY),
			 0);
	for (int is_reply = 0; is_reply < 2; is_reply++)
		bf_table_clear(map_of(b, is_reply));
	bf_table_clear(bf_map(b, "dp_places"));
	read_all(b);
	for (uint32_t at = 0; at < BF_YOUNG_SETS; at++)
		if (memcmp(&all[at], &none, sizeof(none)) != 0)
			write_back(b, at, &none);
}
