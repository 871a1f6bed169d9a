/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/site.c - broadcasts hellos on the site's Ethernet. The BPF programs of the other nodes reply, and this node's programs
 * read the replies (bpf/prog/dp_tc_site.h). Without hellos, traffic takes WireGuard. */
#include <arpa/inet.h>
#include <errno.h>
#include <linux/if_packet.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "edge/base/log.h"
#include "edge/forwarder/internal.h"

#define HELLO_BYTES_MAX 9000u

struct keeper_site {
	struct keeper *keeper;
	uv_timer_t timer;
	int fd; /* it has no protocol, so it receives nothing */
	struct dp_site written;
	bool is_written;
	uint32_t seq;
	const char *logged;
	union {
		struct dp_site_hello hello;
		uint8_t padded[HELLO_BYTES_MAX];
	};
};

const struct keeper_if *keeper_if_site(const struct keeper *k)
{
	for (size_t i = 0; i < k->if_count; i++)
		if (k->ifs[i].attached & DP_ROLE_SITE)
			return &k->ifs[i];
	return NULL;
}

static void write_interface(struct keeper_site *s, const struct keeper_if *site)
{
	struct dp_site want = {.ifindex = site ? (uint32_t)site->ifindex : 0};

	if (site)
		memcpy(want.mac, site->mac, sizeof(want.mac));
	if (s->is_written && !memcmp(&want, &s->written, sizeof(want)))
		return;
	s->is_written = !dp_set_site(s->keeper->dp, &want);
	s->written = want;
}

const char *keeper_site_check(const struct keeper *k, uint32_t mesh_mtu)
{
	const struct keeper_if *site = keeper_if_site(k);

	if (!site)
		return "the interface does not exist, or its programs are not attached";
	if (!site->is_up || !site->has_carrier)
		return "the interface is down";
	if (site->mtu < mesh_mtu || mesh_mtu > HELLO_BYTES_MAX)
		return "its MTU is below the MTU of the mesh device";
	return NULL;
}

/* NULL, or why this node cannot use the Ethernet. */
static const char *send_hello(struct keeper_site *s, const struct keeper_if *site)
{
	struct sockaddr_ll to = {.sll_family = AF_PACKET,
				 .sll_protocol = htons(DP_SITE_ETHERTYPE),
				 .sll_halen = 6,
				 .sll_addr = {0xff, 0xff, 0xff, 0xff, 0xff, 0xff}};
	const struct dp_node *self = dp_self_node(s->keeper->dp);
	uint32_t bytes = s->keeper->host.mesh_mtu;
	const char *why = keeper_site_check(s->keeper, bytes);

	if (s->fd < 0)
		return "edgefwd cannot open a packet socket, which needs CAP_NET_RAW";
	if (why)
		return why;
	if (!self || bytes < sizeof(s->hello))
		return NULL; /* edged has not filled the maps yet */
	to.sll_ifindex = site->ifindex;
	s->hello.kind_be = htonl(DP_SITE_REQUEST);
	s->hello.seq_be = htonl(++s->seq);
	s->hello.node_num_be = htonl(self->node_num);
	memcpy(s->hello.addr, self->addr, sizeof(s->hello.addr));
	/* A hello that cannot leave gets no reply, which has the right effect. */
	(void)sendto(s->fd, s->padded, bytes, MSG_DONTWAIT, (struct sockaddr *)&to, sizeof(to));
	return NULL;
}

static void timer_cb(uv_timer_t *t)
{
	struct keeper_site *s = t->data;
	const struct keeper_if *site = keeper_if_site(s->keeper);
	const char *name = s->keeper->cfg.site_device, *why;

	write_interface(s, site);
	why = send_hello(s, site);
	if (why && why != s->logged)
		keeper_log("warn", "site_unusable", "if=%s text=\"%s; traffic takes WireGuard\"",
			   name, why);
	else if (!why && s->logged)
		keeper_log("info", "site_usable", "if=%s", name);
	s->logged = why;
}

int keeper_site_open(struct keeper *k)
{
	struct keeper_site *s;

	/* An interface that an earlier run used may still have that run's programs. */
	if (!k->cfg.site_device)
		return dp_set_site(k->dp, &(struct dp_site){0});
	s = calloc(1, sizeof(*s));
	if (!s)
		return -ENOMEM;
	s->keeper = k;
	s->fd = socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	s->seq = (uint32_t)uv_hrtime();
	s->timer.data = k->site = s;
	(void)uv_timer_init(k->uv, &s->timer); /* never fails */
	return uv_timer_start(&s->timer, timer_cb, 0, DP_SITE_HELLO_MS);
}

const char *keeper_site_fault(const struct keeper *k)
{
	return k->site ? k->site->logged : NULL;
}

static void closed_cb(uv_handle_t *h)
{
	struct keeper_site *s = h->data;

	if (s->fd >= 0)
		close(s->fd);
	free(s);
}

void keeper_site_close(struct keeper *k)
{
	if (k->site)
		uv_close((uv_handle_t *)&k->site->timer, closed_cb);
	k->site = NULL;
}
