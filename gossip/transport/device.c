/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Keeps packets that did not arrive on the mesh device away from gossip's sockets.
 *
 * Linux delivers a packet for the mesh address from any interface, so binding to the address is not enough. A device that is
 * created again has a new index, and a process without capabilities can bind a socket to a device only once. So the datagram
 * sockets have a filter, which can be replaced. The listener is bound to the device and opened again, because newer kernels
 * require CAP_NET_ADMIN for a filter on a TCP socket. */
#include "gossip/transport/internal.h"

#include <errno.h>
#include <ifaddrs.h>
#include <linux/filter.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#define LOOPBACK_INDEX 1 /* in every network namespace */
#define LOOK_MS 200	 /* a device that is created again goes unheard for two of these */

static int filter(int fd, unsigned int device_index)
{
	struct sock_filter code[] = {
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, (uint32_t)(SKF_AD_OFF + SKF_AD_IFINDEX)),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, device_index, 2, 0),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, LOOPBACK_INDEX, 1, 0),
		BPF_STMT(BPF_RET | BPF_K, 0),
		BPF_STMT(BPF_RET | BPF_K, UINT32_MAX),
	};
	struct sock_fprog program = {sizeof(code) / sizeof(code[0]), code};

	return setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof(program)) ? -errno : 0;
}

static unsigned int index_by_name(const struct gossip_loop *l, const char name[IF_NAMESIZE])
{
	struct ifreq request = {0};

	memcpy(request.ifr_name, name, sizeof(request.ifr_name));
	return ioctl(l->dgram.fd, SIOCGIFINDEX, &request) ? 0 : (unsigned int)request.ifr_ifindex;
}

/* 0: there is no such device. */
static unsigned int index_of(const struct gossip_loop *l)
{
	unsigned int index = index_by_name(l, l->device);

	return index || !l->stand_in[0] ? index : index_by_name(l, l->stand_in);
}

/* A node without a forwarder runs with any device name. The interface that has the mesh address stands in until it exists. */
static void use_holder(struct gossip_loop *l)
{
	struct gossip_addr addr;
	struct ifaddrs *all;

	if (getifaddrs(&all))
		return;
	for (const struct ifaddrs *i = all; i; i = i->ifa_next)
		if (i->ifa_addr && !(i->ifa_flags & IFF_LOOPBACK) &&
		    !loop_addr_of(i->ifa_addr, &addr) &&
		    !memcmp(addr.ip, l->self.ip, sizeof(addr.ip)))
			snprintf(l->stand_in, sizeof(l->stand_in), "%s", i->ifa_name);
	freeifaddrs(all);
}

void loop_device_find(struct gossip_loop *l)
{
	if (!l->cfg.device)
		return;
	snprintf(l->device, sizeof(l->device), "%s", l->cfg.device);
	if (!index_of(l))
		use_holder(l);
	l->device_index = index_of(l);
	/* No other machine's packet arrives on lo, so that name does not say where the mesh is. */
	if (l->device_index == LOOPBACK_INDEX) {
		l->device[0] = 0;
		l->device_index = 0;
	} else if (!l->device_index) {
		l->device_index = LOOPBACK_INDEX; /* until the device appears */
	}
}

int loop_device_filter(const struct gossip_loop *l, struct err *e)
{
	int r = l->device[0] ? filter(l->dgram.fd, l->device_index) : 0;

	if (r == 0 && l->device[0])
		r = filter(l->ping.fd, l->device_index);
	if (r < 0)
		return err_set(e, r, "gossip: cannot restrict the UDP sockets to device %s: %s",
			       l->device, strerror(-r));
	return 0;
}

/* Each step that fails is tried again at the next look. The address may come later than the device. */
static void look_cb(uv_timer_t *t)
{
	struct gossip_loop *l = t->data;
	unsigned int was = l->device_index, now = index_of(l);

	if (now && now != was) {
		l->device_index = now;
		if (loop_device_filter(l, NULL))
			l->device_index = was;
		else
			loop_stream_stop(l);
	}
	if (l->listener.data || loop_stream_socket(&l->self, l->device_index, &l->listen_fd, NULL))
		return;
	if (loop_stream_start(l) == 0)
		return;
	if (l->listen_fd >= 0)
		close(l->listen_fd);
	l->listen_fd = -1;
	loop_stream_stop(l);
}

void loop_device_start(struct gossip_loop *l)
{
	if (l->device[0])
		uv_timer_start(&l->device_timer, look_cb, LOOK_MS, LOOK_MS);
}
