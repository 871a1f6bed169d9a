/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
#include "tests/model/rig.h"

#include <bpf/btf.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "bpf/abi/dp_hash.h"
#include "tests/lib/bpf_flows.h"

#define CHANGE_EVERY 30 /* frames, on average */

static const char *const reason_names[] = {
#define NAME(name, text, drop, meaning) text,
	DP_REASONS(NAME)
#undef NAME
};

static const char *const reason_symbols[] = {
#define NAME(name, text, drop, meaning) "DP_R_" #name,
	DP_REASONS(NAME)
#undef NAME
};

const struct rig_hook rig_hooks[MODEL_HOOKS] = {
	[MODEL_XDP] = {"xdp", BF_XDP, 25},
	[MODEL_PUB_IN] = {"pub_in", BF_PUB_IN, 25},
	[MODEL_MESH_IN] = {"mesh_in", BF_MESH_IN, 28},
	[MODEL_MESH_OUT] = {"mesh_out", BF_MESH_OUT, 4},
	[MODEL_UP_OUT] = {"up_out", BF_UP_OUT, 12},
	[MODEL_BR_IN] = {"br_in", BF_BR_IN, 6},
};

static const struct btf_type *type_named(const struct bf *b, const char *name, uint32_t kind)
{
	int id = btf__find_by_name_kind(bf_btf(b), name, kind);

	assert_true(id > 0);
	return btf__type_by_id(bf_btf(b), (uint32_t)id);
}

/* ---- The world, into the maps ---- */

static void put(const struct bf *b, const char *map, const void *key, const void *value)
{
	if (bpf_map_update_elem(bf_map(b, map), key, value, BPF_ANY))
		fail_msg("%s: %s", map, strerror(errno));
}

static void put_all(const struct bf *b, const char *map, const void *values, size_t value_bytes,
		    uint32_t from, uint32_t end)
{
	static uint32_t keys[32768];
	uint32_t count = end - from;

	assert_true(count <= 32768);
	for (uint32_t i = 0; i < count; i++)
		keys[i] = from + i;
	if (bpf_map_update_batch(bf_map(b, map), keys, (const uint8_t *)values + from * value_bytes,
				 &count, NULL))
		fail_msg("%s: %s", map, strerror(errno));
}

static void put_vips(const struct bf *b, struct model_world *w)
{
	static const uint32_t none[DP_VIP_SLOTS];

	put_all(b, "dp_vipslot", none, sizeof(none[0]), 0, DP_VIP_SLOTS);
	put_all(b, "dp_vip", w->vip, sizeof(w->vip[0]), 0, MODEL_VIPS);
	for (uint32_t i = 1; i <= w->vip_count; i++) {
		uint8_t addr[16] __attribute__((aligned(8)));
		uint32_t slot, at = i, there = 0;
		struct dp_addr_key key;

		memcpy(addr, w->vip[i].addr, 16);
		memcpy(key.addr, addr, 16);
		put(b, "dp_vipmap", &key, &i);
		slot = dp_vip_slot(addr);
		assert_int_equal(bpf_map_lookup_elem(bf_map(b, "dp_vipslot"), &slot, &there), 0);
		if (there || i % 3 == 0)
			at = DP_VIP_SLOT_ASK;
		put(b, "dp_vipslot", &slot, &at);
		w->shares_slot[i] = at == DP_VIP_SLOT_ASK;
		if (there < MODEL_VIPS)
			w->shares_slot[there] = true;
	}
}

/* The members of struct dp_transit have moved between releases. */
static void *transit_member(const struct rig *r, const char *name)
{
	const struct btf_type *type = type_named(r->bf, "dp_transit", BTF_KIND_STRUCT);
	uint32_t i = 0;

	while (strcmp(btf__name_by_offset(bf_btf(r->bf), btf_members(type)[i].name_off), name) != 0)
		assert_true(++i < btf_vlen(type));
	return r->transit + btf_member_bit_offset(type, i) / 8;
}

static void put_xlat(const struct rig *r, const struct model_world *w)
{
	struct dp_transit_peer *peer = transit_member(r, "peer");
	uint16_t *node_by_tag = transit_member(r, "node_by_tag");

	memset(node_by_tag, 0, DP_XLAT_SLOTS * sizeof(*node_by_tag));
	for (uint16_t i = 1; i < MODEL_NODES; i++) {
		if (w->xlat[i])
			node_by_tag[DP_XLAT_SLOT(model_get32(w->node[i].addr + 12))] = i;
		peer[i].xlat_until_ticks = w->xlat[i] >= MODEL_XLAT_TCP ? UINT64_MAX : 0;
		peer[i].is_tcp_only = w->xlat[i] == MODEL_XLAT_TCP;
	}
}

void rig_put_world(const struct rig *r, struct model_world *w)
{
	const struct bf *b = r->bf;
	uint32_t zero = 0;

	bf_table_clear(bf_map(b, "dp_vipmap"));
	bf_table_clear(bf_map(b, "dp_known"));
	bf_table_clear(bf_map(b, "dp_num"));
	bf_table_clear(bf_map(b, "dp_filter"));
	bf_flows_clear(b);
	bf_table_clear(bf_map(b, "dp_client"));
	bf_table_clear(bf_map(b, "dp_workers"));
	bf_table_clear(bf_map(b, "dp_frag"));
	bf_table_clear(bf_map(b, "dp_frag_out"));
	bf_table_clear(bf_map(b, "dp_alias"));
	bf_table_clear(bf_map(b, "dp_sender"));
	for (uint32_t i = 0; i < w->block_count; i++)
		if (w->block[i].key.is_guest)
			put(b, "dp_sender", &w->block[i].key, &w->block[i].sender);
	put(b, "dp_host", &zero, &w->host);
	put(b, "dp_self", &zero, &w->self);
	put(b, "dp_ctl", &zero, &w->ctl);
	put_vips(b, w);
	put_xlat(r, w);
	put_all(b, "dp_portdir", w->portdir, 4, 0, MODEL_DIRS * DP_PORTS_PER_PAGE);
	put_all(b, "dp_portpage", w->portpage, 4, 0, MODEL_PAGES * DP_PORTS_PER_PAGE);
	put_all(b, "dp_svc", w->svc, sizeof(w->svc[0]), 0, MODEL_SVCS);
	put_all(b, "dp_rows", w->row, sizeof(w->row[0]), 0, MODEL_ROWS);
	put_all(b, "dp_backend", w->backend, 8, 0, MODEL_BACKENDS);
	put_all(b, "dp_node", w->node, sizeof(w->node[0]), 0, MODEL_NODES);
	put_all(b, "dp_meet", w->meet, 4, 0, DP_MEET_ROWS);
	/* An earlier release takes only the beginning of each value, so a batch would not fit. */
	for (uint32_t i = 0; i < MODEL_BACKENDS; i++)
		put(b, "dp_local", &i, &w->local[i]);
	for (uint32_t i = 1; i < MODEL_NODES; i++) {
		struct dp_addr_key key;

		memcpy(key.addr, w->node[i].addr, 16);
		if (w->node[i].node_num && key.addr[15])
			put(b, "dp_known", &key, &i);
	}
	for (uint32_t i = 1; i < MODEL_SVCS; i++)
		if (w->workers[i].node_end)
			put(b, "dp_workers", &i, &w->workers[i]);
	for (uint32_t i = 0; i < w->filter_count; i++)
		put(b, "dp_filter", &w->filter[i].key, &w->filter[i].verb);
}

/* ---- What the programs do ---- */

/* The one reason counted since the last call; DP_REASON_COUNT: none, or more than one. */
static uint32_t counted(struct rig *r)
{
	uint64_t now[DP_REASON_SLOTS];
	uint32_t reason = DP_REASON_COUNT;

	bf_reasons(r->bf, now);
	for (uint32_t i = 0; i < DP_REASON_SLOTS; i++) {
		if (now[i] != r->counts[i])
			reason = reason == DP_REASON_COUNT && now[i] == r->counts[i] + 1
					 ? r->reasons[i]
					 : DP_REASON_SLOTS;
		r->counts[i] = now[i];
	}
	return reason;
}

bool rig_run(struct rig *r, const struct rig_input *in, struct rig_result *ret_got)
{
	uint8_t *out = r->out;
	struct __sk_buff skb = {.mark = in->mark}, skb_out = {};
	struct xdp_md xdp = {.data_end = (uint32_t)in->len}, xdp_out = {};
	bool is_xdp = in->hook == MODEL_XDP;
	size_t meta;
	LIBBPF_OPTS(bpf_test_run_opts, o, .data_in = in->frame, .data_size_in = (uint32_t)in->len,
		    .data_out = out, .data_size_out = sizeof(r->out), .repeat = 1);

	o.ctx_in = is_xdp ? (void *)&xdp : (void *)&skb;
	o.ctx_size_in = is_xdp ? sizeof(xdp) : sizeof(skb);
	o.ctx_out = is_xdp ? (void *)&xdp_out : (void *)&skb_out;
	o.ctx_size_out = o.ctx_size_in;
	if (bpf_prog_test_run_opts(bf_program_fd(r->bf, rig_hooks[in->hook].prog), &o)) {
		assert_int_equal(errno, EINVAL);
		return false;
	}
	meta = is_xdp ? xdp_out.data : 0;
	memset(ret_got, 0, sizeof(*ret_got));
	ret_got->action = (int)o.retval;
	ret_got->reason = counted(r);
	ret_got->mark = skb_out.mark;
	ret_got->has_verdict = meta == sizeof(ret_got->verdict);
	if (ret_got->has_verdict)
		memcpy(&ret_got->verdict, out, sizeof(ret_got->verdict));
	ret_got->frame = out + meta;
	ret_got->len = o.data_size_out - meta;
	return true;
}

void rig_init(struct rig *r, struct bf *b)
{
	const struct btf_type *type = type_named(b, "dp_reason", BTF_KIND_ENUM);

	r->bf = b;
	r->transit = mmap(NULL, type_named(b, "dp_transit", BTF_KIND_STRUCT)->size,
			  PROT_READ | PROT_WRITE, MAP_SHARED, bf_map(b, "dp_transit"), 0);
	assert_ptr_not_equal(r->transit, MAP_FAILED);
	for (uint32_t i = 0; i < DP_REASON_SLOTS; i++)
		r->reasons[i] = DP_REASON_SLOTS;
	for (const struct btf_enum *e = btf_enum(type); e < btf_enum(type) + btf_vlen(type); e++)
		for (uint32_t i = 0; i < DP_REASON_COUNT; i++)
			if (!strcmp(btf__name_by_offset(bf_btf(b), e->name_off), reason_symbols[i]))
				r->reasons[e->val] = i;
	(void)counted(r);
}

static enum model_hook pick_hook(uint64_t *seed)
{
	uint32_t n = world_rnd(seed, 100), hook = 0;

	while (hook + 1 < MODEL_HOOKS && n >= rig_hooks[hook].share)
		n -= rig_hooks[hook++].share;
	return (enum model_hook)hook;
}

void rig_next(const struct rig *rigs, size_t count, struct model_world *w, uint64_t *seed,
	      struct rig_input *ret_input)
{
	if (!world_rnd(seed, CHANGE_EVERY)) {
		const void *value;
		uint32_t idx;
		const char *map = world_change(w, seed, &idx, &value);

		for (size_t i = 0; i < count; i++)
			put(rigs[i].bf, map, &idx, value);
	}
	/* Senders need many frames to use up their ports. */
	ret_input->hook = w->block_count && !world_rnd(seed, 8) ? MODEL_BR_IN : pick_hook(seed);
	ret_input->len = world_frame(w, ret_input->hook, seed, ret_input->frame);
	ret_input->mark = ret_input->hook == MODEL_MESH_OUT && !world_rnd(seed, 4) ? BF_MARK : 0;
}

void rig_print_frame(const char *what, const uint8_t *p, size_t len)
{
	print_message("%s (%zu)", what, len);
	for (size_t i = 0; i < len; i++)
		print_message("%s%02x", i % 32 ? "" : "\n  ", p[i]);
	print_message("\n");
}

const char *rig_reason_name(uint32_t reason)
{
	return reason < DP_REASON_COUNT ? reason_names[reason] : "none or several";
}

uint64_t rig_env(const char *name, uint64_t otherwise)
{
	const char *text = getenv(name);

	return text && *text ? strtoull(text, NULL, 0) : otherwise;
}

void rig_print_result(const char *who, const struct rig_result *got)
{
	print_message("%s: %s, action %d, verdict %u row %u service %u, mark %x\n", who,
		      rig_reason_name(got->reason), got->action, got->verdict.verdict,
		      got->verdict.row, got->verdict.svc_idx, got->mark);
	rig_print_frame(who, got->frame, got->len);
}
