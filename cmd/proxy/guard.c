/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Makes the kernel keep strangers away from the relay's ports. A port admits only packets that the BPF programs have tagged
 * (bpf/worker/dp_tag.h). edged's health checks go straight to the target.
 *
 * A UDP port has a socket filter. Recent kernels require CAP_NET_ADMIN for a filter on a TCP socket, so a TCP port has a second
 * listener, the sink. The same program then selects one of the two listeners.
 */
#include <errno.h>
#include <linux/filter.h>
#include <netinet/ip.h>

#include "cmd/proxy/proxy.h"

int proxy_guard_attach(const struct proxy_port *p, int fd)
{
	const struct proxy_trailer *t = &proxy_loop.trailer;
	bool is_tcp = p->route->rule.front.l4_proto == IPPROTO_TCP;
	/* The result is the index of a TCP listener, or the number of bytes that a datagram keeps. */
	struct sock_filter code[] = {
		BPF_STMT(BPF_LD | BPF_ABS | BPF_W, (uint32_t)(SKF_AD_OFF + SKF_AD_RXHASH)),
		BPF_JUMP(BPF_JMP | BPF_JEQ, t->tag, 0, 1),
		BPF_STMT(BPF_RET, is_tcp ? 1 : UINT32_MAX),
		BPF_STMT(BPF_RET, 0),
	};
	struct sock_fprog program = {sizeof(code) / sizeof(code[0]), code};

	if (!t->tag)
		program = (struct sock_fprog){1, &code[program.len - 2]};
	if (setsockopt(fd, SOL_SOCKET, is_tcp ? SO_ATTACH_REUSEPORT_CBPF : SO_ATTACH_FILTER,
		       &program, sizeof(program)))
		return -errno;
	return 0;
}

/* The order of the calls to listen() gives the indexes. SO_REUSEPORT is set after bind(), which must fail for a port that is taken. */
int proxy_guard_listen(const struct proxy_port *p)
{
	proxy_option(p->sink.fd, SOL_SOCKET, SO_REUSEPORT, 1);
	proxy_option(p->listener.fd, SOL_SOCKET, SO_REUSEPORT, 1);
	/* The sink ignores every SYN but those of a neighbour that sends the highest TTL. It resets that neighbour's connections. */
	if (ip_is_v4(&p->route->rule.front.addr))
		proxy_option(p->sink.fd, IPPROTO_IP, IP_MINTTL, MAXTTL);
	else
		proxy_option(p->sink.fd, IPPROTO_IPV6, IPV6_MINHOPCOUNT, MAXTTL);
	if (listen(p->sink.fd, 0) || proxy_guard_attach(p, p->sink.fd) ||
	    listen(p->listener.fd, SOMAXCONN))
		return -errno;
	return 0;
}
