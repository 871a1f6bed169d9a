/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Does a backend fit its service? */
#include <errno.h>
#include <netinet/in.h>

#include "edge/model/ports.h"
#include "edge/model/share.h"

static int check_target(const struct model_service *s, const struct model_backend *b, struct err *e)
{
	struct model_target target = model_proxy_target(b, s);
	struct model_ports l = model_backend_ports(b, s);
	char text[24];

	if (!b->proxy[0] || (b->has_proxy_protocol && l.port->l4_proto != IPPROTO_TCP))
		return err_set(e, -EINVAL,
			       "the PROXY protocol needs a proxied backend with a TCP port");
	for (size_t i = 0; i < l.count; i++)
		if (!target.port[i])
			return err_set(e, -EINVAL,
				       "proxy %s: it lists no port for %s of service %s", b->proxy,
				       model_port_text(&l.port[i], text), s->name);
	return 0;
}

/* Do the ports that it takes exist, and fit above its own? */
static int check_part(const struct model_service *s, const struct model_backend *b, struct err *e)
{
	struct model_ports l = model_backend_ports(b, s);

	if (l.lacking.l4_proto)
		return err_set(
			e, -EINVAL, "service %s has %s, but Kubernetes Service %s has no such port",
			s->name, model_port_text(&l.lacking, (char[24]){0}), b->container.name);
	if (l.has_overflow)
		return err_set(e, -EINVAL,
			       "port %u: the ports of service %s would map to ports above 65535; "
			       "choose a lower port, or leave the port out",
			       b->port, s->name);
	if (!l.count)
		return err_set(e, -EINVAL, "ports %u-%u: service %s has none of them", b->ports.lo,
			       b->ports.hi, s->name);
	return b->proxy[0] || b->has_proxy_protocol ? check_target(s, b, e) : 0;
}

int model_backend_fits(const struct model_backend *b, const struct model_service *s, struct err *e)
{
	char ip[IP_TEXT_MAX];

	if (!model_service_has_family(s, ip_is_v4(&b->addr) ? 4 : 6))
		return err_set(
			e, -EINVAL,
			"%s is IPv%d, but service %s has no IPv%d VIP; see edgectl publish --proxy",
			ip_text(&b->addr, ip), ip_is_v4(&b->addr) ? 4 : 6, b->service,
			ip_is_v4(&b->addr) ? 4 : 6);
	return check_part(s, b, e);
}
