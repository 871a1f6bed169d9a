/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/forwarder/vip/service_ports.c - reads a VIP and the ports of its services from the maps. */
#include "edge/forwarder/vip/vip.h"

#include <bpf/bpf.h>
#include <errno.h>

int keeper_vip_read(const struct dp_fds *fds, const struct ip_addr *addr, struct dp_vip *ret_vip)
{
	uint32_t idx;
	int rc = bpf_map_lookup_elem(fds->vipmap, addr->b, &idx);

	return rc ? rc : bpf_map_lookup_elem(fds->vip, &idx, ret_vip);
}

static int read_page(int fd, uint32_t idx, uint32_t ret_word[DP_PORTS_PER_PAGE])
{
	uint32_t key[DP_PORTS_PER_PAGE], count = DP_PORTS_PER_PAGE, last;
	uint32_t before = idx * DP_PORTS_PER_PAGE - 1;
	int rc = bpf_map_lookup_batch(fd, &before, &last, key, ret_word, &count, NULL);

	/* -ENOENT: the page is the map's last one. */
	return count == DP_PORTS_PER_PAGE && rc == -ENOENT ? 0 : rc;
}

static int each_in_directory(const struct dp_fds *fds, uint32_t idx, keeper_port_cb cb, void *arg)
{
	uint32_t page[DP_PORTS_PER_PAGE] = {0}, service[DP_PORTS_PER_PAGE] = {0};
	int rc = idx ? read_page(fds->portdir, idx, page) : 0;

	for (uint32_t high = 0; !rc && high < DP_PORTS_PER_PAGE; high++) {
		if (!page[high])
			continue;
		rc = read_page(fds->portpage, page[high], service);
		for (uint32_t low = 0; !rc && low < DP_PORTS_PER_PAGE; low++)
			if (service[low])
				cb((uint16_t)(high * DP_PORTS_PER_PAGE + low), arg);
	}
	return rc;
}

int keeper_vip_each_port(const struct dp_fds *fds, const struct dp_vip *vip, keeper_port_cb cb,
			 void *arg)
{
	int rc = each_in_directory(fds, vip->dir_tcp, cb, arg);

	return rc ? rc : each_in_directory(fds, vip->dir_udp, cb, arg);
}
