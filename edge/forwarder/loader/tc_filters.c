/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/loader/tc_filters.c - which TC filters a clsact has: libbpf tells of one program's id, never of names or of others'. */
#include "edge/forwarder/loader/internal.h"

#include <errno.h>
#include <linux/gen_stats.h>
#include <linux/pkt_cls.h>
#include <linux/pkt_sched.h>
#include <string.h>

#include "edge/os/netlink_request.h"

struct looking {
	size_t count; /* filters of anyone */
	uint32_t priority;
	char *name; /* of the one with our handle and this priority */
	size_t before;
	char *first; /* of others, with a lower number than ours */
	struct dp_qdisc_count qdisc;
};

/* What `tc` would show: a BPF program by its name, anything else by its kind. */
static void put_name(const struct netlink_attrs *a, uint32_t priority,
		     char ret_name[DP_FILTER_NAME_MAX])
{
	const char *kind = a->of[TCA_KIND] ? netlink_text(a->of[TCA_KIND]) : "?";
	struct netlink_attrs bpf = netlink_nested(strcmp(kind, "bpf") ? NULL : a->of[TCA_OPTIONS]);

	snprintf(ret_name, DP_FILTER_NAME_MAX, "%.12s%s%.32s, priority %u", kind,
		 bpf.of[TCA_BPF_NAME] ? " " : "", netlink_text(bpf.of[TCA_BPF_NAME]), priority);
}

static int filter_cb(const struct nlmsghdr *nlh, void *arg)
{
	struct netlink_attrs a = netlink_attrs(nlh, sizeof(struct tcmsg)), bpf;
	struct looking *l = arg;
	const struct tcmsg *tcm = mnl_nlmsg_get_payload(nlh);

	if (nlh->nlmsg_type != RTM_NEWTFILTER || mnl_nlmsg_get_payload_len(nlh) < sizeof(*tcm))
		return MNL_CB_OK;
	uint32_t priority = tcm->tcm_info >> 16;
	bool is_our_place = tcm->tcm_handle == DP_TC_HANDLE &&
			    (priority == DP_TC_PRIORITY || priority == DP_TC_COUNTER_PRIORITY);

	l->count++;
	/* Handle 0 stands for all filters of a priority. Other chains are reached by a filter of this one. */
	if (l->first && !is_our_place && priority < DP_TC_PRIORITY && tcm->tcm_handle &&
	    !netlink_u32(a.of[TCA_CHAIN]) && l->before++ == 0)
		put_name(&a, priority, l->first);
	if (!l->name || !is_our_place || priority != l->priority || !a.of[TCA_OPTIONS])
		return MNL_CB_OK;
	bpf = netlink_nested(a.of[TCA_OPTIONS]);
	snprintf(l->name, DP_FILTER_NAME_MAX, "%s",
		 bpf.of[TCA_BPF_NAME] ? netlink_text(bpf.of[TCA_BPF_NAME]) : "?");
	return MNL_CB_OK;
}

/* Filters of ingress or egress. */
static int dump(int ifindex, enum bpf_tc_attach_point point, struct looking *l)
{
	uint32_t direction = point == BPF_TC_INGRESS ? TC_H_MIN_INGRESS : TC_H_MIN_EGRESS;
	struct tcmsg tcm = {.tcm_ifindex = ifindex,
			    .tcm_parent = TC_H_MAKE(TC_H_CLSACT, direction)};

	return netlink_ask(NULL, NETLINK_REQUEST(RTM_GETTFILTER, NLM_F_DUMP, &tcm), filter_cb, l);
}

bool dp_filter_has_any(int ifindex)
{
	struct looking l = {};

	return dump(ifindex, BPF_TC_INGRESS, &l) || dump(ifindex, BPF_TC_EGRESS, &l) || l.count > 0;
}

bool dp_filter_is_ours(int ifindex, enum bpf_tc_attach_point point, uint32_t priority)
{
	char name[DP_FILTER_NAME_MAX] = "";
	struct looking l = {.name = name, .priority = priority};

	return dump(ifindex, point, &l) == 0 &&
	       (!strncmp(name, "dp_tc_", 6) || !strncmp(name, "dp_front", 8));
}

size_t dp_filter_before_us(int ifindex, enum bpf_tc_attach_point point,
			   char ret_name[DP_FILTER_NAME_MAX])
{
	struct looking l = {.first = ret_name};

	return dump(ifindex, point, &l) == 0 ? l.before : 0;
}

/* ---- the qdisc's own count */

static int qdisc_cb(const struct nlmsghdr *nlh, void *arg)
{
	struct netlink_attrs a = netlink_attrs(nlh, sizeof(struct tcmsg));
	struct netlink_attrs stats = netlink_nested(a.of[TCA_STATS2]);
	const struct gnet_stats_queue *queue =
		netlink_payload(stats.of[TCA_STATS_QUEUE], sizeof(*queue));
	struct gnet_stats_basic basic;
	size_t bytes = sizeof(basic.bytes) + sizeof(basic.packets);
	const void *payload = netlink_payload(stats.of[TCA_STATS_BASIC], bytes);
	struct looking *l = arg;

	if (nlh->nlmsg_type != RTM_NEWQDISC || !payload)
		return MNL_CB_OK;
	memcpy(&basic, payload, bytes);
	l->qdisc = (struct dp_qdisc_count){.packets = basic.packets,
					   .drops = queue ? queue->drops : 0};
	l->count = 1;
	return MNL_CB_OK;
}

int dp_filter_count(int ifindex, struct dp_qdisc_count *ret_count)
{
	struct tcmsg tcm = {.tcm_ifindex = ifindex, .tcm_parent = TC_H_CLSACT};
	struct looking l = {};
	/* Without ECHO kernels before 6.6 tell everybody but us. */
	int rc = netlink_ask(NULL, NETLINK_REQUEST(RTM_GETQDISC, NLM_F_ECHO, &tcm), qdisc_cb, &l);

	if (rc < 0 || !l.count)
		return -ENOENT;
	*ret_count = l.qdisc;
	return 0;
}
