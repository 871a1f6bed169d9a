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
#include "edge/route/quic_id.h"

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

int ctl_port_parse(const char *text, struct model_port *ret_port)
{
	size_t first_len = strcspn(text, "/");
	const char *second = text + first_len + (text[first_len] != 0);
	struct model_port p = {.l4_proto = find_proto(text, first_len)};
	const char *range = second;
	char first[24];

	if (!p.l4_proto) {
		p.l4_proto = find_proto(second, strlen(second));
		if (!p.l4_proto || first_len >= sizeof(first))
			return -EINVAL;
		snprintf(first, sizeof(first), "%.*s", (int)first_len, text);
		range = first;
	}
	if (ip_parse_port_range(range, &p.ports) || p.ports.hi - p.ports.lo >= MODEL_RANGE_MAX)
		return -EINVAL;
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

static int set_policies(const struct ctl_args *a, const char *method, struct model_service *s,
			struct err *e)
{
	struct err why;

	for (size_t i = 0; i < a->policy.count; i++)
		if (model_policy_set(s, a->policy.text[i], &why))
			return err_set(e, -EINVAL, "%s: %.170s", method, why.text);
	return 0;
}

int ctl_args_policy(const struct ctl_args *a, struct err *e)
{
	struct model_service s = {0};

	return set_policies(a, "service set", &s, e);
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
	for (size_t i = 0; i < a->vips.count; i++)
		if (model_vip_parse(a->vips.text[i], &s.vip[s.vip_count++]))
			return bad(e, method, "--vip", a->vips.text[i],
				   "an IPv4 or IPv6 address, shared or shared6");
	for (size_t i = 0; i < a->ports.count; i++)
		if (ctl_port_parse(a->ports.text[i], &s.port[s.port_count++]))
			return bad(e, method, "--port", a->ports.text[i],
				   "udp/PORT, tcp/PORT, or a range of up to 16384 ports such as "
				   "udp/5000-5999");
	if (set_policies(a, method, &s, e))
		return -EINVAL;
	if (model_policy_check(&s, &why))
		return err_set(e, -EINVAL, "%s: %.170s", method, why.text);
	*ret_service = s;
	return 0;
}

int ctl_args_backend(const struct ctl_args *a, struct model_backend *ret_backend, struct err *e)
{
	static const char method[] = "backend add";
	struct model_backend b = {.weight = 100};
	struct err why;

	if (read_name(method, "service", a->service, b.service, e))
		return -EINVAL;
	if (ip_parse_addr_port(a->addr, &b.addr, &b.port))
		return bad(e, method, "address", a->addr,
			   "ADDRESS:PORT, or [ADDRESS]:PORT for IPv6");
	if (!ip_is_unicast(&b.addr))
		return bad(e, method, "address", a->addr,
			   "an address that other hosts can reach, not a loopback, wildcard or "
			   "multicast address");
	if (a->has & CTL_BIT(weight))
		b.weight = (uint16_t)a->weight;
	if ((a->has & CTL_BIT(quic_id)) && quic_id_parse(a->quic_id, &b.quic_id))
		return bad(e, method, "--quic-id", a->quic_id,
			   "8 hex digits (0-9, a-f) that are not all zero");
	if (a->ports.count > 1 ||
	    (a->ports.count && ip_parse_port_range(a->ports.text[0], &b.ports)))
		return bad(e, method, "--ports", a->ports.text[a->ports.count - 1],
			   "one range such as 5000-5999");
	model_check_default(MODEL_CHECK_NONE, &b.check);
	if ((a->has & CTL_BIT(check)) && model_check_parse(a->check, &b.check, &why))
		return err_set(e, -EINVAL, "%s: %.170s", method, why.text);
	if (a->has & CTL_BIT(watched)) {
		if (watch_check(a->watched, &why))
			return err_set(e, -EINVAL, "%s: %.170s", method, why.text);
		snprintf(b.watch, sizeof(b.watch), "%s", a->watched);
	}
	b.is_any_container = a->has & CTL_BIT(any_container);
	*ret_backend = b;
	return 0;
}

int ctl_args_filter(const struct ctl_args *a, struct model_filter *ret_filter, struct err *e)
{
	const char *method = a->has & CTL_BIT(verb) ? "filter add" : "filter rm";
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
	else if (ip_parse_prefix(a->prefix, &f.prefix))
		return bad(
			e, method, "prefix", a->prefix,
			"an address, or a prefix such as 192.0.2.0/24 or 2001:db8::/32 whose host "
			"bits are zero");
	if ((a->has & CTL_BIT(service)) && strcmp(a->service, "*") != 0 &&
	    read_name(method, "service", a->service, f.service, e))
		return -EINVAL;
	memcpy(f.why, a->reason,
	       sizeof(f.why) < sizeof(a->reason) ? sizeof(f.why) : sizeof(a->reason));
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
