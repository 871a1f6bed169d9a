/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* tests/unit/agent/forwarder_fake.h - maps and edgefwd in memory, for agent_fake.h. Its functions replace those of
 * edge/maps/writer.c and edge/ipc/client.c at link time, so one file of a test program may include it. */
#ifndef TESTS_UNIT_AGENT_FORWARDER_FAKE_H
#define TESTS_UNIT_AGENT_FORWARDER_FAKE_H

#include <bpf/bpf.h>
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <cmocka.h>

#include "edge/maps/senders.h"
#include "edge/agent/shell.h"

/* ---- maps in memory */

static const struct plan_sizes sizes = {.svcs = 512,
					.backends = 4096,
					.nodes = 64,
					.rows = 1 << 19,
					.pages = 512,
					.dirs = 512,
					.vips = 512};

struct fake_maps {
	struct dp_node node[64];
	uint64_t backend[4096];
	struct dp_svc svc[512];
	struct dp_row row[1 << 19];
	struct dp_workers workers[512];
	uint32_t portdir[512 * 256], portpage[512 * 256];
	struct dp_vip vip[512];
	uint32_t vipslot[DP_VIP_SLOTS];
	struct dp_local local[DP_LOCAL_MAX];
	struct dp_self self;
	uint32_t meet[DP_MEET_ROWS];
	struct dp_probe probe[DP_PROBE_SLOTS];
	struct fake_set {
		uint8_t key[32][MAPSET_KEY_MAX];
		uint32_t value[32], count;
	} set[4]; /* by enum mapw_set */
	uint32_t flags;
	/* But of dp_self, and of nodes, services and VIPs: those are repeated as they are after adopting. */
	unsigned writes;
	int fail; /* -errno of the next write */
};
static struct fake_maps *maps;
struct mapw {
	int unused;
};
static struct mapw the_mapw;

static int fake_apply(void *arg, const struct plan_op *op)
{
	int fail = maps->fail;

	(void)arg;
	maps->writes += op->kind != PLAN_NODE && op->kind != PLAN_VIP && op->kind != PLAN_SVC;
	if (fail) {
		maps->fail = 0;
		return fail;
	}
	switch (op->kind) {
	case PLAN_NODE:
		maps->node[op->idx] = op->arg.node;
		break;
	case PLAN_NODE_GONE:
		memset(&maps->node[op->idx], 0, sizeof(struct dp_node));
		break;
	case PLAN_NODE_STATE:
		maps->node[op->idx].state = op->arg.node.state;
		break;
	case PLAN_BACKEND:
		maps->backend[op->idx] = op->arg.word;
		break;
	case PLAN_ROWS:
		memcpy(&maps->row[op->idx], op->arg.rows, op->count * sizeof(struct dp_row));
		break;
	case PLAN_SVC:
		maps->svc[op->idx] = op->arg.svc;
		break;
	case PLAN_PORTPAGE:
		memcpy(&maps->portpage[op->idx * 256], op->arg.words, 1024);
		break;
	case PLAN_PORTDIR:
		memcpy(&maps->portdir[op->idx * 256], op->arg.words, 1024);
		break;
	case PLAN_VIP:
		maps->vip[op->idx] = op->arg.vip;
		break;
	case PLAN_VIP_SLOT:
		maps->vipslot[op->idx] = op->arg.slot;
		break;
	case PLAN_VIP_GONE:
		break;
	case PLAN_VIP_FREE:
		memset(&maps->vip[op->idx], 0, sizeof(struct dp_vip));
		break;
	}
	return 0;
}

static int fake_set_local(void *arg, uint32_t slot, const struct dp_local *local)
{
	(void)arg;
	maps->writes += memcmp(&maps->local[slot], local, sizeof(*local)) != 0;
	maps->local[slot] = *local;
	return 0;
}

static int fake_set_self(void *arg, const struct dp_self *self)
{
	(void)arg;
	maps->self = *self;
	return 0;
}

int mapw_open(const struct dp_fds *fds, struct mapw **ret_mapw, struct err *e)
{
	(void)fds;
	(void)e;
	*ret_mapw = &the_mapw;
	return 0;
}

int mapw_reopen(struct mapw *m, struct err *e)
{
	return mapw_open(NULL, &m, e);
}

static uint64_t the_beat_s;

uint64_t mapw_edgefwd_beat(const struct mapw *m)
{
	(void)m;
	return the_beat_s;
}

void mapw_close(struct mapw *m)
{
	(void)m;
}

struct mapw_ops mapw_real_ops(struct mapw *m)
{
	return (struct mapw_ops){.arg = m,
				 .apply = fake_apply,
				 .set_local = fake_set_local,
				 .set_self = fake_set_self};
}

int mapw_apply(const struct mapw_ops *ops, const struct plan_list *l, struct err *e)
{
	for (size_t i = 0; i < l->op_count; i++) {
		int err = ops->apply(ops->arg, &l->op[i]);

		if (err)
			return err_set(e, err, "fake: %s", strerror(-err));
	}
	return 0;
}

void mapw_beat(struct mapw *m, uint64_t now_s)
{
	(void)m;
	(void)now_s;
}

int mapw_get_host(const struct mapw *m, struct dp_host *ret_host)
{
	(void)m;
	*ret_host = (struct dp_host){.abi = DP_ABI_VERSION};
	return 0;
}

const struct dp_node *mapw_node(const struct mapw *m, uint32_t node_idx)
{
	(void)m;
	return node_idx ? &maps->node[node_idx] : NULL;
}

struct dp_transit *mapw_transit(const struct mapw *m)
{
	static struct dp_transit marks;

	(void)m;
	return &marks;
}

struct mapw_traffic mapw_take_traffic(struct mapw *m, uint32_t node_idx)
{
	(void)m;
	(void)node_idx;
	return (struct mapw_traffic){0};
}

void mapw_set_site_lease(struct mapw *m, uint32_t node_idx, uint16_t lease_s)
{
	(void)m;
	(void)node_idx;
	(void)lease_s;
}

void mapw_set_path_mtu(struct mapw *m, uint32_t node_idx, uint16_t mtu)
{
	(void)m;
	maps->node[node_idx].mtu = mtu;
}

bool mapw_is_filled(const struct mapw *m)
{
	(void)m;
	return maps->self.ready;
}

uint32_t mapw_proxy_tag(const struct mapw *m)
{
	(void)m;
	return maps->self.proxy_tag;
}

int mapw_get_local(const struct mapw *m, uint32_t slot, struct dp_local *ret_local)
{
	(void)m;
	*ret_local = maps->local[slot];
	return 0;
}

void mapw_sizes(const struct mapw *m, struct plan_sizes *ret_sizes)
{
	(void)m;
	*ret_sizes = sizes;
}

int mapw_image(struct mapw *m, struct plan_image *ret_image, struct err *e)
{
	(void)m;
	(void)e;
	*ret_image = (struct plan_image){.sizes = sizes,
					 .node = maps->node,
					 .backend = maps->backend,
					 .svc = maps->svc,
					 .row = maps->row,
					 .portdir = maps->portdir,
					 .portpage = maps->portpage,
					 .vip = maps->vip,
					 .vipslot = maps->vipslot};
	return 0;
}

void mapw_image_free(struct mapw *m)
{
	(void)m;
}

/* ---- sets: room for 32 each */

static int set_fail; /* -errno of the next write */

static size_t set_key_bytes(const struct fake_set *s)
{
	if (s == &maps->set[MAPW_DISTANT])
		return sizeof(struct dp_distant_key);
	if (s == &maps->set[MAPW_MULTIHOMED])
		return sizeof(struct dp_addr_key);
	return s == &maps->set[MAPW_QUIC] ? sizeof(struct dp_quic_key)
					  : sizeof(struct dp_filter_key);
}

static int set_put(void *arg, const void *key, uint32_t value)
{
	struct fake_set *s = arg;
	uint32_t i = 0;
	int fail = set_fail;

	set_fail = 0;
	if (fail)
		return fail;
	while (i < s->count && memcmp(s->key[i], key, set_key_bytes(s)) != 0)
		i++;
	if (i == 32)
		return -ENOSPC;
	memcpy(s->key[i], key, set_key_bytes(s));
	s->value[i] = value;
	s->count += i == s->count;
	maps->writes++;
	return 0;
}

static int set_del(void *arg, const void *key)
{
	struct fake_set *s = arg;

	for (uint32_t i = 0; i < s->count; i++) {
		if (memcmp(s->key[i], key, set_key_bytes(s)) != 0)
			continue;
		s->count--;
		memcpy(s->key[i], s->key[s->count], sizeof(s->key[i]));
		s->value[i] = s->value[s->count];
		maps->writes++;
		return 0;
	}
	return 0;
}

struct mapset_ops mapw_set_ops(struct mapw *m, enum mapw_set which)
{
	(void)m;
	return (struct mapset_ops){&maps->set[which], which == MAPW_QUIC ? "server ids" : "filters",
				   set_put, set_del};
}

int mapw_set_read(struct mapw *m, enum mapw_set which, struct mapset *ret_have, uint32_t *ret_room,
		  struct err *e)
{
	struct fake_set *s = &maps->set[which];

	(void)m;
	(void)e;
	*ret_have = (struct mapset){.key_bytes = set_key_bytes(s)};
	for (uint32_t i = 0; i < s->count; i++)
		assert_int_equal(mapset_add(ret_have, s->key[i], s->value[i]), 0);
	mapset_sort(ret_have);
	*ret_room = 32;
	return 0;
}

int mapw_set_meet(struct mapw *m, uint32_t row, uint32_t node_idx)
{
	(void)m;
	maps->meet[row] = node_idx;
	return 0;
}

int mapw_set_probe(struct mapw *m, uint32_t slot, const struct dp_probe *probe)
{
	(void)m;
	maps->probe[slot] = *probe;
	return 0;
}

int mapw_set_workers(struct mapw *m, uint32_t svc_idx, const struct dp_workers *workers)
{
	(void)m;
	maps->workers[svc_idx] = *workers;
	return 0;
}

void mapw_set_probe_cookie(struct mapw *m, uint64_t cookie)
{
	(void)m;
	(void)cookie;
}

void mapw_set_flag(struct mapw *m, uint32_t flag, bool is_on)
{
	(void)m;
	maps->flags = is_on ? maps->flags | flag : maps->flags & ~flag;
}

static unsigned lans_written;

int senders_write_lans(const struct dp_fds *fds)
{
	(void)fds;
	lans_written++;
	return 0;
}

int senders_write(const struct dp_fds *fds, struct sender *want, size_t count)
{
	(void)fds;
	(void)want;
	return (int)count;
}

bool senders_find_guard(const struct dp_fds *fds, const char *dir, uint64_t *ret_since_ms)
{
	(void)fds;
	(void)dir;
	*ret_since_ms = 0;
	return false;
}

/* Every fd is map number 1: the same maps for ever. */
int bpf_obj_get_info_by_fd(int fd, void *info, __u32 *len)
{
	(void)fd;
	(void)len;
	((struct bpf_map_info *)info)->id = 1;
	return 0;
}

/* ---- edgefwd in memory */

static struct fwd_config fwd_cfg;
static struct fwd_msg sent[256];
static size_t sent_count;

int fwd_open(uv_loop_t *uv, const struct fwd_config *cfg, struct fwd **ret_fwd, struct err *e)
{
	(void)uv;
	(void)e;
	fwd_cfg = *cfg;
	*ret_fwd = (struct fwd *)&fwd_cfg;
	return 0;
}

const char *fwd_version(const struct fwd *f)
{
	(void)f;
	return "0.1.0";
}

int fwd_send(struct fwd *f, const struct fwd_msg *msg)
{
	(void)f;
	if (sent_count == 256)
		return -ENOBUFS;
	sent[sent_count++] = *msg;
	return 0;
}

static void (*fwd_closed)(void *arg);
static void *fwd_closed_arg;
static uv_timer_t fwd_close_timer;

static void on_fwd_timer_closed(uv_handle_t *h)
{
	(void)h;
	fwd_closed(fwd_closed_arg);
}

void fwd_close(struct fwd *f, void (*cb)(void *arg), void *arg)
{
	(void)f;
	fwd_closed = cb;
	fwd_closed_arg = arg;
	uv_close((uv_handle_t *)&fwd_close_timer, on_fwd_timer_closed);
}

static void fwd_connect(uint32_t abi)
{
	struct dp_fds fds;

	memset(&fds, 0xff, sizeof(fds));
	fwd_cfg.up_cb(&fds, abi, fwd_cfg.arg);
}

#endif
