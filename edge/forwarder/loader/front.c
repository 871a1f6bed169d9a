/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/loader/front.c - who stands before our TC programs, and do packets get past him?
 *
 * The order of a hook is looked at, which costs packets nothing. Only where somebody stands before us, counters
 * (bpf/front.bpf.c) are put beside him, some 10 ns a packet: one right before our program and, with tcx, one before all;
 * clsact counts by itself what comes to it. Run counts of the kernel (BPF_ENABLE_STATS) would need CAP_SYS_ADMIN.
 * Two questions, each about packets that are missing since the last one that came through: does any IP packet get past him, does
 * any to a VIP? One who drops or takes some lets others pass, and is no trouble of ours. Who drops all to VIPs for some seconds
 * may be fending off a flood while nobody else asks: with tcx that takes longer to believe; clsact tells what it dropped.
 */
#include "edge/forwarder/loader/internal.h"

#include <bpf/bpf.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "bpf/abi/dp_reasons.h"
#include "bpf/abi/front_abi.h"
#include "edge/os/percpu.h"

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wsign-conversion"
#pragma GCC diagnostic ignored "-Wconversion"
#include "bpf/front.skel.h"
#pragma GCC diagnostic pop

#define LOST_MIN 8  /* packets */
#define LOOKS_MIN 4 /* seconds: resting gossip sends a packet within 3 */
#define IDLE_LOOKS_MAX                                                                             \
	60 /* nothing comes, perhaps because no VIP is announced: he may have changed his mind */
#define VIP_LOST_MIN 64 /* with tcx */
#define VIP_LOOKS_MIN 10
#define WHO_IDS 3 /* programs by number; more are counted */

static const enum bpf_tc_attach_point points[] = {BPF_TC_INGRESS, BPF_TC_EGRESS};

struct counter {
	struct front *skel;
	int link_fd; /* tcx; 0 = none */
};

/* Counts go on at 2^32 from 0. */
struct flow {
	uint32_t got;
	uint32_t base_lost;	   /* when some came through last */
	uint32_t looks;		   /* since then, that one included */
	uint32_t lost, idle_looks; /* nothing more was lost in so many */
};

/* One hook. */
struct side {
	struct counter before; /* all; with tcx */
	struct counter behind; /* others, right before ours */
	struct flow ip, vip;
};

struct dp_front {
	struct dp_front *next;
	int ifindex;
	struct side side[2];
};

/* ---- counters */

static uint32_t sum(int map_fd, uint32_t key)
{
	uint64_t all;

	return percpu_sum(map_fd, key, 1, &all) ? 0 : (uint32_t)all;
}

static uint32_t counted(const struct counter *c, enum dp_front_what what)
{
	return c->skel ? sum(bpf_map__fd(c->skel->maps.dp_front_seen), what) : 0;
}

static void remove_counter(struct counter *c)
{
	if (c->link_fd > 0) {
		(void)bpf_link_detach(c->link_fd); /* fails where the interface is gone */
		close(c->link_fd);
	}
	front__destroy(c->skel);
	*c = (struct counter){};
}

/* before_fd: with tcx, as dp_tcx_link() has it. */
static int add_counter(struct dp_loader *d, int ifindex, enum bpf_tc_attach_point point,
		       int before_fd, struct counter *c)
{
	int rc, fd;

	c->skel = front__open();
	if (!c->skel)
		return -errno;
	rc = bpf_map__reuse_fd(c->skel->maps.dp_vipmap, d->fds.vipmap);
	if (rc == 0)
		rc = front__load(c->skel);
	if (rc < 0) {
		remove_counter(c);
		return rc;
	}
	fd = bpf_program__fd(c->skel->progs.dp_front);
	if (d->kernel.has_tcx)
		rc = c->link_fd = dp_tcx_link(fd, ifindex, point, before_fd);
	else
		rc = dp_clsact_put(ifindex, point, DP_TC_COUNTER_PRIORITY, fd);
	if (rc < 0)
		remove_counter(c);
	return rc < 0 ? rc : 0;
}

static void remove_side(struct dp_loader *d, int ifindex, size_t s, struct side *side)
{
	if (side->behind.skel && !d->kernel.has_tcx)
		dp_clsact_take_off(ifindex, points[s], DP_TC_COUNTER_PRIORITY);
	remove_counter(&side->before);
	remove_counter(&side->behind);
	*side = (struct side){};
}

void dp_front_drop(struct dp_loader *d, int ifindex)
{
	struct dp_front **at = &d->fronts, *f;

	while (*at && (*at)->ifindex != ifindex)
		at = &(*at)->next;
	f = *at;
	if (!f)
		return;
	*at = f->next;
	for (size_t s = 0; s < 2; s++)
		remove_side(d, ifindex, s, &f->side[s]);
	free(f);
}

void dp_front_drop_all(struct dp_loader *d)
{
	while (d->fronts)
		dp_front_drop(d, d->fronts->ifindex);
}

static struct dp_front *add(struct dp_loader *d, int ifindex)
{
	struct dp_front *f;

	if (!d->kernel.has_tcx)
		dp_filters_sweep(ifindex, DP_TC_COUNTER_PRIORITY);
	f = calloc(1, sizeof(*f));
	if (!f)
		return NULL;
	f->ifindex = ifindex;
	f->next = d->fronts;
	d->fronts = f;
	return f;
}

/* ---- who */

static bool is_counter(const struct dp_front *f, uint32_t id)
{
	for (size_t s = 0; f && s < 2; s++)
		if ((f->side[s].before.skel &&
		     id == dp_prog_id(bpf_program__fd(f->side[s].before.skel->progs.dp_front))) ||
		    (f->side[s].behind.skel &&
		     id == dp_prog_id(bpf_program__fd(f->side[s].behind.skel->progs.dp_front))))
			return true;
	return false;
}

/* By name where we may ask for it (CAP_SYS_ADMIN). */
static int put_prog(uint32_t id, char *buf, size_t cap)
{
	struct bpf_prog_info info = {};
	uint32_t len = sizeof(info);
	int fd = bpf_prog_get_fd_by_id(id);

	if (fd >= 0) {
		(void)bpf_obj_get_info_by_fd(fd, &info, &len); /* no name then */
		close(fd);
	}
	return snprintf(buf, cap, "%s%s%u", info.name, info.name[0] ? " id " : "id ", id);
}

/* How many of others the packets of a tcx hook meet before ours; `ret_is_tidy`: and our counters are where they belong. */
static size_t before_us_tcx(const struct dp_front *f, int ifindex, size_t s, uint32_t our_id,
			    char ret_who[DP_WHO_MAX], bool *ret_is_tidy)
{
	uint32_t id[DP_TCX_CHAIN_MAX];
	int count = dp_tcx_chain(ifindex, points[s], id), at = 0;
	size_t others = 0, len = 0;

	while (at < count && id[at] != our_id)
		at++;
	if (at >= count)
		return 0; /* we aren't there at all: dp_is_attached() tells */
	for (int i = 0; i < at; i++) {
		if (is_counter(f, id[i]))
			continue;
		if (others++ < WHO_IDS && len < DP_WHO_MAX)
			len += (size_t)snprintf(ret_who + len, DP_WHO_MAX - len, "%s",
						len ? ", " : "tcx program ");
		if (others <= WHO_IDS && len < DP_WHO_MAX)
			len += (size_t)put_prog(id[i], ret_who + len, DP_WHO_MAX - len);
	}
	*ret_is_tidy = at >= 2 && is_counter(f, id[0]) && is_counter(f, id[at - 1]);
	return others;
}

static size_t before_us_clsact(int ifindex, size_t s, char ret_who[DP_WHO_MAX])
{
	char name[DP_FILTER_NAME_MAX] = "";
	size_t others = dp_filter_before_us(ifindex, points[s], name);

	if (others)
		snprintf(ret_who, DP_WHO_MAX, "TC filter %s", name);
	return others;
}

/* ---- whether packets get past */

static int place_counters(struct dp_loader *d, int ifindex, size_t s, int our_fd, struct side *side)
{
	int rc = add_counter(d, ifindex, points[s], our_fd, &side->behind);

	if (rc == 0 && d->kernel.has_tcx)
		rc = add_counter(d, ifindex, points[s], 0, &side->before);
	if (rc < 0)
		remove_side(d, ifindex, s, side);
	return rc;
}

/* Packets that came and did not get past: what came is read first, so that those on their way between two readings are never
 * missing. */
static uint32_t lost_ip(const struct dp_front *f, size_t s, bool has_tcx)
{
	struct dp_qdisc_count q = {};

	if (has_tcx) {
		q.packets = counted(&f->side[s].before, DP_FRONT_ALL);
		return q.packets - counted(&f->side[s].behind, DP_FRONT_ALL);
	}
	if (dp_filter_count(f->ifindex, &q) < 0)
		return f->side[s].ip.base_lost;
	return q.packets - counted(&f->side[0].behind, DP_FRONT_ALL) -
	       counted(&f->side[1].behind, DP_FRONT_ALL);
}

/* The same of packets to VIPs. Before clsact only our XDP program sees them, and counts those of all interfaces. */
static uint32_t lost_vip(const struct dp_loader *d, const struct dp_front *f, size_t s)
{
	uint32_t came;
	struct dp_qdisc_count q = {};

	if (d->kernel.has_tcx) {
		came = counted(&f->side[s].before, DP_FRONT_VIP);
		return came - counted(&f->side[s].behind, DP_FRONT_VIP);
	}
	came = sum(d->fds.reason, DP_R_FORWARD_CHOSEN) + sum(d->fds.reason, DP_R_LEFT_TO_TC);
	if (dp_filter_count(f->ifindex, &q) < 0)
		return f->side[s].vip.base_lost;
	return came - q.drops - counted(&f->side[s].behind, DP_FRONT_VIP);
}

/* Another look: is nothing coming through any more? */
static bool is_dry(struct flow *f, uint32_t lost, uint32_t got, uint32_t looks_min,
		   int32_t lost_min)
{
	if (f->looks == 0 || got != f->got) {
		*f = (struct flow){.got = got, .base_lost = lost, .looks = 1};
		return false;
	}
	f->looks++;
	f->idle_looks = lost == f->lost ? f->idle_looks + 1 : 0;
	f->lost = lost;
	if (f->idle_looks == IDLE_LOOKS_MAX)
		*f = (struct flow){};
	return f->looks > looks_min && (int32_t)(lost - f->base_lost) >= lost_min;
}

static enum dp_front_takes takes(const struct dp_loader *d, struct dp_front *f, size_t s,
				 bool is_only_public)
{
	bool has_tcx = d->kernel.has_tcx;
	struct side *side = &f->side[s];
	uint32_t lost = lost_ip(f, s, has_tcx);

	if (is_dry(&side->ip, lost, counted(&side->behind, DP_FRONT_IP), LOOKS_MIN, LOST_MIN))
		return DP_FRONT_TAKES_ALL;
	if (points[s] != BPF_TC_INGRESS || (!has_tcx && !is_only_public))
		return DP_FRONT_TAKES_NONE;
	lost = lost_vip(d, f, s);
	if (is_dry(&side->vip, lost, counted(&side->behind, DP_FRONT_VIP),
		   has_tcx ? VIP_LOOKS_MIN : LOOKS_MIN, has_tcx ? VIP_LOST_MIN : LOST_MIN))
		return DP_FRONT_TAKES_VIPS;
	return DP_FRONT_TAKES_NONE;
}

/* ---- the face */

struct others {
	size_t count;
	char who[DP_WHO_MAX];
	bool is_tidy;
};

/* Ours first again, where there is a chain that can be ordered. What came meanwhile was not ours to see anyway. */
static bool move_first(struct dp_loader *d, int ifindex, size_t s, int our_fd)
{
	if (!d->kernel.has_tcx)
		return false;
	dp_tcx_unlink(d->pin_dir, ifindex, points[s]);
	return dp_tcx_put(d->pin_dir, ifindex, points[s], our_fd) == 0;
}

/* Counters where they are needed, nowhere else. clsact counts both ways together: there both are. */
static int arrange(struct dp_loader *d, struct dp_front *f, const int our_fd[2],
		   const struct others others[2])
{
	int rc = 0;

	for (size_t s = 0; rc == 0 && s < 2; s++) {
		bool is_needed = !d->kernel.has_tcx || others[s].count;

		if (f->side[s].behind.skel && (!is_needed || !others[s].is_tidy))
			remove_side(d, f->ifindex, s, &f->side[s]);
		if (is_needed && !f->side[s].behind.skel)
			rc = place_counters(d, f->ifindex, s, our_fd[s], &f->side[s]);
	}
	return rc;
}

/* Else it only takes note of them, and no VIP suffers if it doesn't run. */
static bool takes_packets(const char *prog)
{
	return strcmp(prog, "dp_tc_br_out") != 0 && strcmp(prog, "dp_tc_up_in") != 0;
}

void dp_front_look(struct dp_loader *d, int ifindex, uint32_t roles, bool is_only_public,
		   struct dp_front_look *ret_look)
{
	struct dp_front_look look = {};
	struct others others[2] = {};
	struct dp_front *f = d->fronts;
	int our_fd[2] = {};

	while (f && f->ifindex != ifindex)
		f = f->next;
	for (size_t s = 0; s < 2 && !d->is_waiting; s++) {
		const char *prog = dp_hook_prog(roles, points[s]);

		others[s].is_tidy = true;
		if (!prog || !takes_packets(prog))
			continue;
		our_fd[s] = dp_prog_fd(d, prog);
		others[s].count = d->kernel.has_tcx
					  ? before_us_tcx(f, ifindex, s, dp_prog_id(our_fd[s]),
							  others[s].who, &others[s].is_tidy)
					  : before_us_clsact(ifindex, s, others[s].who);
	}
	*ret_look = look;
	if (!others[0].count && !others[1].count) {
		dp_front_drop(d, ifindex);
		return;
	}
	if (!f)
		f = add(d, ifindex);
	look.unwatched = f ? arrange(d, f, our_fd, others) : -ENOMEM;
	for (size_t s = 0; s < 2; s++) {
		enum dp_front_takes what = DP_FRONT_TAKES_NONE;

		if (others[s].count && !look.unwatched)
			what = takes(d, f, s, is_only_public);
		if (!others[s].count || (look.takes && !what))
			continue;
		look.takes = what;
		look.is_moved = what && move_first(d, ifindex, s, our_fd[s]);
		look.is_ingress = s == 0;
		snprintf(look.who, sizeof(look.who), "%s", others[s].who);
	}
	*ret_look = look;
}
