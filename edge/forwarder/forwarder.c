/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/forwarder.c - the loop's side: events and ticks in, the parts called in order. */
#include "edge/base/log.h"
#include "edge/forwarder/internal.h"
#include "edge/forwarder/loader/kernel.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define TICK_MS 1000
#define VERIFY_TICKS 5	  /* programs that somebody took off are back within 5 s */
#define FILLED_TICKS 2	  /* edged's first tables are followed by what its peers know better */
#define WAIT_TICKS 60	  /* a line in the log */
#define LOST_TICKS 5	  /* without the mesh device that we have made ourselves */
#define DISCARDS_MAX 1024 /* calls of nl_drain(): several times what the socket holds */
#define SETTLE_MS 20	  /* one look at the host's facts for a burst of events */

/* ---- events */

static void settle_cb(uv_timer_t *t)
{
	keeper_update(t->data, KEEPER_EVENT);
}

static void link_cb(const struct nl_link *l, void *arg)
{
	struct keeper *k = arg;
	const struct keeper_if *mesh = keeper_if_mesh(&k->facts);
	bool was_up = mesh && mesh->is_up;

	keeper_if_event(l, k);
	/* Any link may be a VLAN or a member of a public interface. The ports of guests come and go often, and can wait for the tick. */
	k->due.cards = true;
	k->due.update |= !l->is_guest;
	keeper_segment_link(k, l->ifindex);
	mesh = keeper_if_mesh(&k->facts);
	if (mesh && mesh->is_up && (!was_up || mesh->ifindex != k->mesh->ifindex))
		keeper_mesh_up(k, mesh->ifindex);
}

static void addr_cb(const struct nl_addr *a, void *arg)
{
	struct keeper *k = arg;

	k->due.addrs = true;
	/* The kernel drops routes together with an address, and doesn't always say so. */
	if (keeper_if_find(&k->facts, a->ifindex))
		k->due.update = k->due.routes = true;
}

static void route_cb(const struct nl_route *r, void *arg)
{
	struct keeper *k = arg;

	if (r->dst_bits == 0)
		k->due.routes = true;
	else if (!r->is_gone || !nl_route_is_own(r))
		return;
	else if (keeper_vip_gone(k, r))
		k->loop->is_vip_route_gone = k->due.update = true;
	else
		keeper_mesh_gone(k, r);
}

static void rule_cb(const struct nl_rule *r, void *arg)
{
	struct keeper *k = arg;

	(void)r;
	k->due.routes = true;
}

/* A BGP daemon withdraws a VIP while its route is missing, so this does not wait for the settle timer.
 * A program that deletes the route again and again does have to wait for it. */
static void restore_vip_routes(struct keeper *k)
{
	if (k->loop->is_vip_route_gone && uv_now(k->uv) - k->loop->repaired_ms >= SETTLE_MS) {
		k->loop->repaired_ms = uv_now(k->uv);
		keeper_want(&k->facts, &k->want);
		keeper_vip_judge(k);
	}
	k->loop->is_vip_route_gone = false;
}

static void neigh_cb(const struct nl_neigh *n, void *arg)
{
	struct keeper *k = arg;
	const struct keeper_if *mesh = keeper_if_mesh(&k->facts);

	keeper_gw_failed(k, n);
	keeper_lost_replies_read(k);
	if (mesh && n->ifindex == mesh->ifindex)
		k->due.update = true; /* soon, once for all that failed */
}

/* Events were lost. Those that are left are older than what is looked at now. */
static void look_again(struct keeper *k)
{
	static const struct nl_cbs nobody;
	int rc = -ENOBUFS;

	keeper_log("warn", "netlink_overrun",
		   "text=\"kernel notifications were lost; reading interfaces and routes again\"");
	/* Until the socket is empty, the kernel drops further events without reporting it. */
	for (int i = 0; (rc == -ENOBUFS || rc > 0) && i < DISCARDS_MAX; i++)
		rc = nl_drain(k->nl, &nobody);
	k->due.scan = k->due.update = k->due.routes = k->due.addrs = true;
	k->due.cards = true;
	keeper_vip_look(k);
}

/* The kernel breaks a list off where interfaces change meanwhile. */
static void scan_if_due(struct keeper *k)
{
	int rc = k->due.scan ? keeper_if_scan(k) : 0;

	k->due.scan = rc < 0;
	if (rc < 0 && rc != -EINTR)
		keeper_log("error", "netlink_failed", "text=\"%s\"", strerror(-rc));
}

static void netlink_cb(uv_poll_t *h, int status, int events)
{
	struct keeper *k = h->data;
	struct nl_cbs cbs = {.link_cb = link_cb,
			     .addr_cb = addr_cb,
			     .route_cb = route_cb,
			     .neigh_cb = neigh_cb,
			     .rule_cb = rule_cb,
			     .arg = k};

	(void)events;
	int rc = nl_drain(k->nl, &cbs);

	if (rc == -ENOBUFS)
		look_again(k);
	else if (rc < 0)
		keeper_log("error", "netlink_failed", "text=\"%s\"", strerror(-rc));
	restore_vip_routes(k);
	scan_if_due(k);
	if (status < 0) /* libuv takes the socket's error for a bad one, and stops */
		(void)uv_poll_start(h, UV_READABLE, netlink_cb);
	if ((k->due.update || k->due.routes) && !uv_is_active((uv_handle_t *)&k->loop->settle))
		(void)uv_timer_start(&k->loop->settle, settle_cb, SETTLE_MS, 0);
}

/* Programs of another ABI carry the traffic until an edged of ours has filled our maps; then each hook is replaced in place. */
static void switch_tick(struct keeper *k)
{
	unsigned int old = dp_old_abi(k->dp);

	if (!old)
		return;
	if (dp_is_waiting(k->dp)) {
		bool is_filled = dp_is_filled(k->dp, uv_hrtime() / 1000000000u);

		k->loop->filled_ticks = is_filled ? k->loop->filled_ticks + 1 : 0;
		if (k->loop->tick_count % WAIT_TICKS == 1 && !is_filled)
			keeper_log("warn", "upgrade_waits",
				   "text=\"the programs of ABI %u keep forwarding until an edged "
				   "of ABI %u has filled the new maps; restart edged\"",
				   old, DP_ABI_VERSION);
		if (k->loop->filled_ticks < FILLED_TICKS)
			return;
		dp_switch(k->dp);
	}
	if (keeper_if_switch(k)) {
		keeper_update(k,
			      KEEPER_EVENT); /* attaches the cgroup guards while the old ones run */
		dp_drop_old(k->dp);
		k->loop->is_switch_stuck = false;
		k->due.update = true; /* for DP_HOST_TAGS */
		keeper_log("info", "upgraded", "from_abi=%u abi=%u", old, DP_ABI_VERSION);
	} else if (!k->loop->is_switch_stuck) {
		k->loop->is_switch_stuck = true;
		keeper_log("error", "upgrade_incomplete",
			   "text=\"some interfaces could not be upgraded and still run the "
			   "programs of ABI %u; retrying\"",
			   old);
	}
}

static void sweep_cb(uv_timer_t *t)
{
	struct keeper *k = t->data;
	int rc = dp_sweep_slice(k->dp);

	if (rc > 0)
		(void)uv_timer_start(t, sweep_cb, 1, 0);
	else if (rc < 0)
		keeper_log("warn", "flows_not_swept", "text=\"%s\"", strerror(-rc));
}

static void flows_tick(struct keeper *k)
{
	bool are_hooks_ours = !dp_old_abi(k->dp), has_failed = false;

	for (size_t i = 0; i < k->facts.if_count; i++) {
		are_hooks_ours &= !k->facts.ifs[i].failed || k->facts.ifs[i].is_extra;
		has_failed |= k->facts.ifs[i].failed != 0;
	}
	if (are_hooks_ours && dp_has_older(k->dp) && ++k->host->older_ticks == KEEPER_OLDER_LIFE_S)
		dp_forget_older(k->dp);
	if (are_hooks_ours && !has_failed)
		dp_stages_drop_old(k->dp);
	if (dp_sweep_tick(k->dp, are_hooks_ours))
		sweep_cb(&k->loop->sweep);
}

static void follow_syn_limits(struct keeper *k)
{
	bool had = k->host->has_syn_limit;

	k->host->has_syn_limit = dp_has_syn_limit(k->dp);
	k->due.cards |= k->host->has_syn_limit != had;
}

static void tick_cb(uv_timer_t *t)
{
	struct keeper *k = t->data;

	dp_beat(k->dp, uv_hrtime() / 1000000000u);
	k->loop->tick_count++;
	scan_if_due(k);
	switch_tick(k);
	flows_tick(k);
	keeper_commands_tick(k);
	follow_syn_limits(k);
	if (k->loop->tick_count % VERIFY_TICKS == 0)
		keeper_if_verify(k);
	else
		keeper_front_tick(k);
	keeper_update(k, KEEPER_TICK); /* sysctls change without an event */
	k->loop->gone_ticks = keeper_if_mesh(&k->facts) ? 0 : k->loop->gone_ticks + 1;
	if (k->cfg.lost_cb && k->loop->gone_ticks == LOST_TICKS)
		k->cfg.lost_cb(k->cfg.lost_arg);
}

/* ---- requests of edged */

static int request_cb(const struct fwd_msg *msg, uint64_t peer, struct err *e, void *arg)
{
	struct keeper *k = arg;

	if (msg->kind == FWD_VIP)
		return keeper_vip_request(k, msg, e);
	if (msg->kind == FWD_HOLD)
		return keeper_segment_request(k, msg, peer, e);
	if (msg->kind == FWD_BGP)
		return keeper_bgp_request(k, msg, peer, e);
	if (msg->kind == FWD_RETURN)
		return keeper_return_request(k, e);
	if (msg->kind == FWD_GROW)
		return keeper_grow_request(k, msg, peer);
	if (!k->mesh->wg)
		return err_set(e, -EPERM,
			       "WireGuard is not managed on this node ([mesh] wireguard = manual)");
	int rc = keeper_wg_request(k->mesh->wg, peer, msg, e);

	return rc < 0 ? rc : 1;
}

/* The reply has no data if netfilter does not know the connection. */
static int translate(struct keeper *k, const struct fwd_msg *msg, struct fwd_msg *reply,
		     struct err *e)
{
	struct socket_name name, real;

	if (msg->data_bytes != sizeof(name))
		return err_set(e, -EINVAL, "the name of a connection has %u bytes instead of %zu",
			       msg->data_bytes, sizeof(name));
	memcpy(&name, msg->data, sizeof(name));
	if (conntrack_translate(&k->loop->conntrack, &name, &real)) {
		memcpy(reply->data, &real, sizeof(real));
		reply->data_bytes = sizeof(real);
	}
	return 0;
}

/* What is wrong, or a frame to look at; nothing is sent and nothing changes. */
static int look_cb(const struct fwd_msg *msg, struct fwd_msg *reply, struct err *e, void *arg)
{
	struct keeper *k = arg;
	struct dp_trace found;

	if (msg->kind == FWD_TROUBLE) {
		keeper_problem(k, msg->verb, reply);
		return 0;
	}
	if (msg->kind == FWD_NAT)
		return translate(k, msg, reply, e);
	int rc = dp_trace(k->dp, msg->data, msg->data_bytes, &found);

	_Static_assert(sizeof(found) <= FWD_DATA_MAX, "the answer does not fit");
	if (rc < 0)
		return err_set(e, rc, "the trace program did not run: %s", strerror(-rc));
	memcpy(reply->data, &found, sizeof(found));
	reply->data_bytes = sizeof(found);
	return 0;
}

/* The older edged has stopped by now, so its tables are final. */
static void hello_cb(void *arg)
{
	struct keeper *k = arg;
	struct err e;

	if (dp_carry_over(k->dp, &e))
		keeper_log("warn", "tables_not_copied", "text=\"%s\"", e.text);
}

static void gone_cb(void *arg)
{
	keeper_log("info", "peer_gone", "text=\"edged disconnected; the VIP routes are kept\"");
	keeper_vip_peer_gone(arg);
	keeper_segment_peer_gone(arg);
}

static void wg_done_cb(uint64_t peer, const struct fwd_msg *msg, int status, const char *text,
		       void *arg)
{
	struct keeper *k = arg;

	if (status < 0)
		keeper_log("warn", "wireguard_failed", "text=\"%s\"", text);
	else
		keeper_mesh_route(k, msg);
	keeper_sock_answer(k->sock, peer, msg->seq, status, text);
}

/* ---- open and close */

static int open_parts(struct keeper *k, struct err *e)
{
	struct dp_config dp = keeper_loader_config(&k->cfg);
	char kernel[DP_KERNEL_TEXT_MAX];
	bool was_adopted = false;
	int rc = keeper_check(&k->cfg, e);

	if (rc == -ENODEV) {
		/* Nobody else would take away what an earlier run announced. */
		if (nl_open(&k->nl, NULL) < 0)
			return rc;
		keeper_routes_migrate(k->nl);
		if (keeper_vip_adopt(k) == 0)
			keeper_vip_give_up(k);
		return rc;
	}
	if (rc == 0)
		rc = nl_open(&k->nl, e);
	if (rc == 0)
		rc = dp_open(&dp, &k->dp, &was_adopted, e);
	if (rc == 0 && keeper_l2_open(k) < 0)
		rc = err_set(e, -ENOMEM, "out of memory");
	if (rc < 0)
		return rc;
	k->host->is_fresh = !was_adopted && !dp_is_waiting(k->dp);
	dp_kernel_text(dp_kernel_of(k->dp), kernel);
	keeper_log("info", "kernel", "text=\"%s\"", kernel);
	keeper_log("info", "loaded", "pin_dir=%s abi=%u maps=%s", k->cfg.pin_dir, DP_ABI_VERSION,
		   was_adopted ? "adopted" : "new");
	keeper_routes_migrate(k->nl);
	keeper_host_adopt(k);
	follow_syn_limits(k);
	dp_beat(k->dp, uv_hrtime() / 1000000000u);
	rc = keeper_vip_adopt(k);
	if (rc < 0)
		return err_set(e, rc, "cannot read routes: %s", strerror(-rc));
	if (k->host->is_fresh)
		keeper_vip_give_up(k); /* empty maps forward nothing */
	keeper_lost_replies_open(k);
	if (!k->cfg.share_count) /* an earlier run may have shared an address */
		dp_detach(k->dp, DP_LOOPBACK_IFINDEX, DP_ROLE_LOOPBACK);
	/* Without a scan the host's facts are unknown, without facts programs have nowhere to send: interfaces
	 * are found first, but the programs of an earlier run go on with what is in the map. */
	rc = keeper_if_scan(k);
	if (rc < 0)
		return err_set(e, rc, "cannot list interfaces: %s", strerror(-rc));
	keeper_update(k, KEEPER_START);
	rc = keeper_old_table_remove(k); /* the local table has its routes by now */
	if (rc < 0)
		keeper_log("error", "routes_not_migrated", "text=\"%s\"", strerror(-rc));
	rc = keeper_if_first_failure(k, e);
	if (rc == 0)
		rc = keeper_segment_open(k, e);
	if (rc < 0)
		return rc;
	struct keeper_sock_config sock = {.path = k->cfg.socket_path,
					  .uid = k->cfg.peer_uid,
					  .gid = k->cfg.peer_gid,
					  .build = k->cfg.build,
					  .request_cb = request_cb,
					  .look_cb = look_cb,
					  .doctor_cb = keeper_doctor_request,
					  .hello_cb = hello_cb,
					  .gone_cb = gone_cb,
					  .arg = k};

	sock.fds = *dp_fds(k->dp);
	return keeper_sock_open(k->uv, &sock, &k->sock, e);
}

static void part_closed_cb(void *arg);

static int start_handles(struct keeper *k)
{
	int rc = k->cfg.is_wireguard_managed
			 ? keeper_wg_open(k->uv, k->cfg.mesh_device, k->cfg.read_underlay,
					  wg_done_cb, k, &k->mesh->wg)
			 : 0;

	if (rc == 0)
		rc = uv_poll_init(k->uv, &k->loop->nl_poll, nl_event_fd(k->nl));
	if (rc < 0)
		return rc;
	(void)uv_timer_init(k->uv, &k->loop->tick); /* never fails */
	(void)uv_timer_init(k->uv, &k->loop->settle);
	(void)uv_timer_init(k->uv, &k->segment_timer);
	k->loop->nl_poll.data = k->loop->tick.data = k->loop->settle.data = k->segment_timer.data =
		k;
	(void)uv_timer_init(k->uv, &k->loop->sweep);
	k->loop->sweep.data = k;
	k->loop->handles = 5;
	k->loop->grow.release_cb = k->loop->bgp.release_cb = part_closed_cb;
	rc = uv_poll_start(&k->loop->nl_poll, UV_READABLE, netlink_cb);
	if (rc == 0)
		rc = uv_timer_start(&k->loop->tick, tick_cb, TICK_MS, TICK_MS);
	if (rc == 0)
		rc = uv_timer_start(&k->loop->settle, settle_cb, 0, 0);
	return rc;
}

static void free_parts(struct keeper *k)
{
	keeper_l2_close(k);
	keeper_lost_replies_close(k);
	keeper_own_close(k);
	keeper_segment_close(k);
	dp_close(k->dp);
	nl_close(k->nl);
	conntrack_close(&k->loop->conntrack);
	snapshot_done(&k->facts.seen);
	free(k->facts.ifs);
	free(k->facts.addressed.at);
	free(k->vip->entry);
	free(k->mesh->to);
	free(k->loop);
}

int keeper_open(uv_loop_t *uv, const struct keeper_config *cfg, struct keeper **ret_keeper,
		struct err *e)
{
	struct keeper_loop *loop = calloc(1, sizeof(*loop));

	if (!loop)
		return err_set(e, -ENOMEM, "out of memory");
	struct keeper *k = &loop->keeper;

	*k = (struct keeper){.uv = uv,
			     .cfg = *cfg,
			     .facts.cfg = &k->cfg,
			     .host = &loop->host,
			     .mesh = &loop->mesh,
			     .vip = &loop->vip,
			     .paths = &loop->paths,
			     .loop = loop};
	int rc = open_parts(k, e);

	if (rc == 0) {
		rc = start_handles(k);
		if (rc < 0)
			(void)err_set(e, rc, "event loop: %s", uv_strerror(rc));
	}
	if (rc < 0) {
		const char *more = dp_libbpf_text();

		if (*more)
			fprintf(stderr, "%s", more);
		/* What was there before is left as it was: nothing, or an earlier run's. */
		bool is_fresh = k->host->is_fresh;

		keeper_close(k, NULL, NULL);
		if (is_fresh)
			(void)keeper_detach(cfg, NULL); /* the first error is the one to tell */
		return rc;
	}
	*ret_keeper = k;
	return 0;
}

static void part_closed_cb(void *arg)
{
	struct keeper *k = arg;
	void (*cb)(void *) = k->loop->close_cb;
	void *cb_arg = k->loop->close_arg;

	if (--k->loop->handles > 0)
		return;
	free_parts(k);
	if (cb)
		cb(cb_arg);
}

static void handle_closed_cb(uv_handle_t *h)
{
	part_closed_cb(h->data);
}

void keeper_close(struct keeper *k, void (*cb)(void *arg), void *arg)
{
	bool has_handles = k->loop->handles > 0;

	k->loop->close_cb = cb;
	k->loop->close_arg = arg;
	/* Two parts beside the handles, and one for this call, so that nothing is freed under our feet. */
	k->loop->handles += 3;
	k->loop->bgp.query.is_cancelled = true;
	keeper_udp_gro_close(k);
	keeper_sock_close(k->sock, part_closed_cb, k);
	keeper_wg_close(k->mesh->wg, part_closed_cb, k);
	if (has_handles) {
		uv_close((uv_handle_t *)&k->loop->nl_poll, handle_closed_cb);
		uv_close((uv_handle_t *)&k->loop->tick, handle_closed_cb);
		uv_close((uv_handle_t *)&k->loop->settle, handle_closed_cb);
		uv_close((uv_handle_t *)&k->loop->sweep, handle_closed_cb);
		uv_close((uv_handle_t *)&k->segment_timer, handle_closed_cb);
	}
	part_closed_cb(k);
}
