/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* Turns the parameters of a request into a service, a backend or a filter. */
#include "cmd/rpc/args.h"

#include <errno.h>
#include <netinet/in.h>
#include <string.h>
#include <strings.h>

#include "bpf/abi/dp_abi.h"
#include "edge/model/share.h"
#include "edge/health/process_watch.h"

static int bad(struct err *e, const char *method, const char *param, const char *got,
	       const char *want)
{
	return err_set(e, -EINVAL, "%s: %s: got '%.60s', expected %s", method, param, got, want);
}

static const char *const hash_name[] = {
	[DP_HASH_5TUPLE] = "5tuple", [DP_HASH_SOURCE] = "source", [DP_HASH_PACKET] = "packet"};

const char *ctl_hash_text(uint8_t hash)
{
	return hash < sizeof(hash_name) / sizeof(hash_name[0]) ? hash_name[hash] : "?";
}

static uint8_t find_proto(const char *name, size_t len)
{
	if (len != 3)
		return 0;
	if (!strncasecmp(name, "udp", len))
		return IPPROTO_UDP;
	return strncasecmp(name, "tcp", len) ? 0 : IPPROTO_TCP;
}

/* The target of a mapping is its first port, or a range of the same length. */
static int parse_target(const char *text, struct model_port *p)
{
	int span = p->ports.hi - p->ports.lo;
	struct ip_port_range to;

	if (ip_parse_port_range(text, &to) || to.lo + span > UINT16_MAX ||
	    (to.hi != to.lo && to.hi != to.lo + span))
		return -EINVAL;
	p->to = to.lo;
	return 0;
}

int ctl_port_parse(const char *text, struct model_port *ret_port)
{
	size_t first_len = strcspn(text, "/");
	const char *second = text + first_len + (text[first_len] != 0);
	struct model_port p = {.l4_proto = find_proto(text, first_len)};
	size_t len = p.l4_proto ? strlen(second) : first_len;
	char range[24], *to = range;

	if (len >= sizeof(range))
		return -EINVAL;
	snprintf(range, sizeof(range), "%.*s", (int)len, p.l4_proto ? second : text);
	if (!p.l4_proto)
		p.l4_proto = find_proto(second, strlen(second));
	if (!p.l4_proto || ip_parse_port_range(strsep(&to, ":"), &p.ports) ||
	    p.ports.hi - p.ports.lo >= MODEL_RANGE_MAX)
		return -EINVAL;
	if (to && parse_target(to, &p))
		return -EINVAL;
	if (p.to == p.ports.lo)
		p.to = 0;
	*ret_port = p;
	return 0;
}

static int read_name(const char *method, const char *param, const char *text,
		     char ret_name[MODEL_NAME_MAX], struct err *e)
{
	if (model_name_check(text))
		return bad(e, method, param, text,
			   "1 to 31 lowercase letters, digits and hyphens, with no hyphen at "
			   "either end");
	memcpy(ret_name, text, strlen(text) + 1); /* checked: it fits */
	return 0;
}

#define WANT_PORT                                                                                  \
	"udp/PORT, tcp/PORT, or a range of up to 16384 ports such as udp/5000-5999, or a mapping " \
	"such as tcp/80:8080"

/* Each list that is given replaces the service's. */
static int fill_service(const struct ctl_args *a, const char *method, struct model_service *s,
			struct err *e)
{
	struct err why;

	for (size_t i = 0; i < a->vips.count; s->vip_count = ++i)
		if (model_vip_parse(a->vips.text[i], &s->vip[i]))
			return bad(e, method, "--vip", a->vips.text[i],
				   "an IPv4 or IPv6 address, shared or shared6");
	for (size_t i = 0; i < a->ports.count; s->port_count = ++i)
		if (ctl_port_parse(a->ports.text[i], &s->port[i]))
			return bad(e, method, "--port", a->ports.text[i], WANT_PORT);
	if (a->edges.count)
		s->edge_count = 0;
	for (size_t i = 0; i < a->edges.count; i++)
		if (model_service_add_edge(s, a->edges.text[i]))
			return bad(e, method, "--edge", a->edges.text[i], "a node's name, or all");
	for (size_t i = 0; i < a->policy.count; i++)
		if (model_policy_set(s, a->policy.text[i], &why))
			return err_set(e, -EINVAL, "%s: %.170s", method, why.text);
	return 0;
}

/* Adding a port that the service has replaces its mapping. */
static int edit_port(const char *text, bool is_added, struct model_service *s, struct err *e)
{
	const char *option = is_added ? "--add-port" : "--rm-port";
	struct model_port p;
	size_t at = 0;

	if (ctl_port_parse(text, &p))
		return bad(e, "service set", option, text, WANT_PORT);
	if (!s)
		return 0;
	while (at < s->port_count && (s->port[at].l4_proto != p.l4_proto ||
				      memcmp(&s->port[at].ports, &p.ports, sizeof(p.ports)) != 0))
		at++;
	if (at == (is_added ? MODEL_PORTS_MAX : s->port_count))
		return bad(e, "service set", option, text,
			   is_added ? "at most 16 ports or ranges"
				    : "a port or whole range of the service");
	if (is_added) {
		s->port_count += at == s->port_count;
		s->port[at] = p;
	} else {
		memmove(&s->port[at], &s->port[at + 1], (--s->port_count - at) * sizeof(p));
	}
	return 0;
}

int ctl_args_service_set(const struct ctl_args *a, struct model_service *s, struct err *e)
{
	struct model_service unused = {0};
	int rc = fill_service(a, "service set", s ? s : &unused, e);

	if (!(a->has & (CTL_SERVICE_LISTS | CTL_BIT(policy))))
		return err_set(e, -EINVAL, "an option or the argument KEY=VALUE is missing");
	for (size_t i = 0; i < a->rm_ports.count && !rc; i++)
		rc = edit_port(a->rm_ports.text[i], false, s, e);
	for (size_t i = 0; i < a->add_ports.count && !rc; i++)
		rc = edit_port(a->add_ports.text[i], true, s, e);
	return rc;
}

int ctl_args_service(const struct ctl_args *a, struct model_service *ret_service, struct err *e)
{
	static const char method[] = "service add";
	struct model_service s = {0};
	struct err why;

	if (read_name(method, "name", a->name, s.name, e))
		return -EINVAL;
	if (a->vips.count == 0 || a->ports.count == 0)
		return err_set(e, -EINVAL, "%s: %s: at least one is required", method,
			       a->vips.count ? "--port" : "--vip");
	if (fill_service(a, method, &s, e))
		return -EINVAL;
	if (model_policy_check(&s, &why))
		return err_set(e, -EINVAL, "%s: %.170s", method, why.text);
	*ret_service = s;
	return 0;
}

int ctl_args_backend(const struct ctl_args *a, struct model_backend *ret_backend, struct err *e)
{
	static const char method[] = "backend add";
	struct model_backend b = model_backend_default();
	struct err why;

	if (read_name(method, "service", a->service, b.service, e))
		return -EINVAL;
	if (model_backend_addr_parse(a->addr, &b))
		return bad(e, method, "address", a->addr,
			   "ADDRESS:PORT, or [ADDRESS]:PORT for IPv6; the port is optional");
	if (!ip_is_unicast(&b.addr))
		return bad(e, method, "address", a->addr,
			   "an address that other hosts can reach, not a loopback, wildcard or "
			   "multicast address; for loopback, use publish --proxy");
	if (ctl_args_backend_edit(a, &b, &why))
		return err_set(e, -EINVAL, "%s: %.180s", method, why.text);
	*ret_backend = b;
	return 0;
}

int ctl_args_backend_set(const struct ctl_args *a, struct err *e)
{
	struct model_backend b = {0};

	if ((a->has & CTL_PROXY) == CTL_BIT(proxy_protocol))
		return err_set(e, -EINVAL, "--proxy-protocol needs --proxy");
	if (!(a->has & CTL_SETTINGS))
		return err_set(
			e, -EINVAL,
			"an option such as --check, --service-ports or --weight is required");
	return ctl_args_backend_edit(a, &b, e) ? -EINVAL : 0;
}

static bool is_owner(const char *text)
{
	for (const char *c = text; *c; c++)
		if (*c <= ' ' || *c > '~')
			return false;
	return text[0];
}

int ctl_args_filter(const struct ctl_args *a, struct model_filter *ret_filter, struct err *e)
{
	const char *method = a->has & CTL_BIT(verb)	? "filter add"
			     : a->has & CTL_BIT(prefix) ? "filter rm"
							: "filter flush";
	struct model_filter f = {0};
	struct ip_addr addr;

	if (a->has & CTL_BIT(verb)) {
		if (strcmp(a->verb, "deny") != 0 && strcmp(a->verb, "allow") != 0)
			return bad(e, method, "action", a->verb, "deny or allow");
		f.verb = a->verb[0] == 'd' ? DP_FILTER_DENY : DP_FILTER_ALLOW;
	}
	/* An address is a prefix of itself. */
	if (!ip_parse(a->prefix, &addr))
		f.prefix = (struct ip_prefix){addr, 128};
	else if ((a->has & CTL_BIT(prefix)) && ip_parse_prefix(a->prefix, &f.prefix))
		return bad(
			e, method, "prefix", a->prefix,
			"an address, or a prefix such as 192.0.2.0/24 or 2001:db8::/32 whose host "
			"bits are zero");
	if ((a->has & CTL_BIT(service)) && strcmp(a->service, "*") != 0 &&
	    read_name(method, "service", a->service, f.service, e))
		return -EINVAL;
	if ((a->has & CTL_BIT(owner)) && !is_owner(a->owner))
		return bad(e, method, "owner", a->owner,
			   "a name in printable ASCII without spaces");
	if ((a->has & CTL_BIT(node)) && !(a->has & CTL_BIT(owner)))
		return err_set(e, -EINVAL, "%s: --node needs --owner", method);
	memcpy(f.lease.owner, a->owner, sizeof(f.lease.owner));
	f.lease.duration_ms = a->lifetime * 1000;
	memcpy(f.why, a->reason,
	       sizeof(f.why) < sizeof(a->reason) ? sizeof(f.why) : sizeof(a->reason));
	/* A repeated command is compared with the stored text. */
	model_clean_text(f.why, strnlen(f.why, sizeof(f.why)));
	memcpy(f.author, a->author, sizeof(f.author));
	*ret_filter = f;
	return 0;
}

int ctl_args_watch(struct ctl_args *a, const char *kind, const char *value, const char *expected,
		   struct err *e)
{
	int len;

	if (!value)
		return 0;
	if (a->has & CTL_BIT(watched))
		return err_set(e, -EINVAL,
			       "only one of --pid, --pidfile, --unit and --cgroup can be given");
	len = snprintf(a->watched, sizeof(a->watched), "%s:%s", kind, value);
	if (len >= (int)sizeof(a->watched))
		return err_set(e, -EINVAL, "--%s: got %zu bytes, expected at most %zu", kind,
			       strlen(value), sizeof(a->watched) - strlen(kind) - 2);
	if (watch_check(a->watched, NULL))
		return err_set(e, -EINVAL, "--%s: got '%.60s', expected %s", kind, value, expected);
	a->has |= CTL_BIT(watched);
	return 0;
}
