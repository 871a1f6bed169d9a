/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* The methods of the control socket, and their parameters. */
#include <string.h>

#include "cmd/rpc/args.h"

const struct ctl_signature ctl_signatures[] = {
	{"status", CTL_BIT(count) | CTL_BIT(limit) | CTL_BIT(seconds) | CTL_BIT(verb), 0},
	{"node.list", 0, 0},
	{"service.add",
	 CTL_BIT(name) | CTL_BIT(vips) | CTL_BIT(ports) | CTL_BIT(policy) | CTL_BIT(edges),
	 CTL_BIT(name) | CTL_BIT(vips) | CTL_BIT(ports)},
	{"service.set", CTL_BIT(name) | CTL_BIT(policy) | CTL_SERVICE_LISTS | CTL_BIT(verb),
	 CTL_BIT(name)},
	{"service.list", 0, 0},
	{"service.show", CTL_BIT(name) | CTL_BIT(count) | CTL_BIT(seconds), CTL_BIT(name)},
	{"service.rm", CTL_BIT(name), CTL_BIT(name)},
	{"backend.add",
	 CTL_BIT(service) | CTL_BIT(addr) | CTL_BIT(ports) | CTL_BIT(weight) | CTL_BIT(check) |
		 CTL_BIT(quic_id) | CTL_BIT(watched) | CTL_BIT(any_container) |
		 CTL_BIT(follow_host) | CTL_PROXY | CTL_BIT(outbound) | CTL_INTAKE,
	 CTL_BIT(service) | CTL_BIT(addr)},
	{"publish.check",
	 CTL_BIT(name) | CTL_BIT(vips) | CTL_BIT(ports) | CTL_BIT(policy) | CTL_BIT(edges) |
		 CTL_BIT(verb) | CTL_BIT(addr) | CTL_BIT(check) | CTL_BIT(watched) | CTL_PROXY |
		 CTL_BIT(outbound) | CTL_INTAKE,
	 CTL_BIT(name) | CTL_BIT(vips) | CTL_BIT(ports) | CTL_BIT(addr)},
	{"apply", CTL_BIT(items) | CTL_BIT(prune) | CTL_BIT(verb) | CTL_BIT(spec) | CTL_BIT(author),
	 CTL_BIT(items)},
	{"export", 0, 0},
	{"containers.report", CTL_BIT(items), CTL_BIT(items)},
	{"backend.list", CTL_BIT(service) | CTL_BIT(count) | CTL_BIT(seconds), 0},
	{"backend.show", CTL_BIT(spec) | CTL_BIT(count) | CTL_BIT(seconds), CTL_BIT(spec)},
	{"backend.rm", CTL_BIT(spec), CTL_BIT(spec)},
	{"backend.set",
	 CTL_BIT(spec) | CTL_BIT(weight) | CTL_BIT(check) | CTL_BIT(service_ports) | CTL_PROXY |
		 CTL_BIT(watched) | CTL_BIT(outbound) | CTL_BIT(no_outbound) | CTL_INTAKE |
		 CTL_BIT(verb),
	 CTL_BIT(spec)},
	{"backend.drain", CTL_BIT(spec) | CTL_BIT(seconds) | CTL_BIT(author) | CTL_BIT(reason),
	 CTL_BIT(spec)},
	{"backend.undrain", CTL_BIT(spec) | CTL_BIT(author) | CTL_BIT(reason), CTL_BIT(spec)},
	{"backend.probe", CTL_BIT(verb), 0},
	{"drain.progress", CTL_BIT(edge_only) | CTL_BIT(spec) | CTL_BIT(name) | CTL_BIT(verb), 0},
	{"node.show", CTL_BIT(name), CTL_BIT(name)},
	{"node.drain",
	 CTL_BIT(name) | CTL_BIT(edge_only) | CTL_BIT(backends_only) | CTL_BIT(seconds) |
		 CTL_BIT(author) | CTL_BIT(reason),
	 CTL_BIT(name)},
	{"node.rm", CTL_BIT(verb) | CTL_BIT(name) | CTL_BIT(author) | CTL_BIT(reason),
	 CTL_BIT(name)},
	{"node.replace", CTL_BIT(verb), 0},
	{"node.restore", CTL_BIT(name), CTL_BIT(name)},
	{"node.undrain", CTL_BIT(name) | CTL_BIT(author), CTL_BIT(name)},
	{"region.drain",
	 CTL_BIT(name) | CTL_BIT(edge_only) | CTL_BIT(backends_only) | CTL_BIT(seconds) |
		 CTL_BIT(author) | CTL_BIT(reason),
	 CTL_BIT(name)},
	{"region.undrain", CTL_BIT(name) | CTL_BIT(author), CTL_BIT(name)},
	{"filter.add",
	 CTL_BIT(verb) | CTL_BIT(prefix) | CTL_BIT(service) | CTL_BIT(author) | CTL_BIT(reason) |
		 CTL_BIT(owner) | CTL_BIT(lifetime),
	 CTL_BIT(verb) | CTL_BIT(prefix)},
	{"filter.list", CTL_BIT(service), 0},
	{"filter.rm", CTL_BIT(prefix) | CTL_BIT(service) | CTL_BIT(owner) | CTL_BIT(node),
	 CTL_BIT(prefix)},
	{"filter.flush", CTL_BIT(service) | CTL_BIT(owner) | CTL_BIT(node), CTL_BIT(owner)},
	{"route.show", CTL_BIT(service), CTL_BIT(service)},
	{"plan", CTL_BIT(kill) | CTL_BIT(load), 0},
	{"stats", CTL_BIT(service) | CTL_BIT(limit) | CTL_BIT(verb), 0},
	{"history", CTL_BIT(count), CTL_BIT(count)},
	{"reach", 0, 0},
	{"events", CTL_BIT(after) | CTL_BIT(count), 0},
	{"verify", 0, 0},
	{"converged", 0, 0},
	{"quarantine.list", 0, 0},
	{"keys.list", 0, 0},
	{"keys.export", 0, 0},
	{"keys.add", 0, 0},
	{"keys.use", CTL_BIT(name) | CTL_BIT(verb), CTL_BIT(name)},
	{"keys.rm", CTL_BIT(name) | CTL_BIT(verb), CTL_BIT(name)},
	{"quarantine.release", CTL_BIT(spec), CTL_BIT(spec)},
	{"mesh.invite",
	 CTL_BIT(count) | CTL_BIT(seconds) | CTL_BIT(node) | CTL_BIT(spec) | CTL_BIT(addr) |
		 CTL_BIT(verb),
	 0},
	{"mesh.endpoint", CTL_BIT(node) | CTL_BIT(spec), CTL_BIT(node) | CTL_BIT(spec)},
	{"mesh.tokens", 0, 0},
	{"mesh.revoke", CTL_BIT(name), CTL_BIT(name)},
	{"mesh.key", CTL_BIT(name) | CTL_BIT(verb), CTL_BIT(name)},
	{"trace", CTL_BIT(proto) | CTL_BIT(src) | CTL_BIT(dst) | CTL_BIT(node) | CTL_BIT(cid),
	 CTL_BIT(proto) | CTL_BIT(src) | CTL_BIT(dst)},
	{"hist.on", CTL_BIT(every), 0},
	{"hist.off", 0, 0},
	{"hist.show", 0, 0},
	{"capture.start", CTL_BIT(every) | CTL_BIT(reasons), 0},
	{"capture.read", 0, 0},
	{"capture.stop", 0, 0},
};
const size_t ctl_signature_count = sizeof(ctl_signatures) / sizeof(ctl_signatures[0]);

const struct ctl_signature *ctl_signature_find(const char *method)
{
	for (size_t i = 0; i < ctl_signature_count; i++)
		if (strcmp(ctl_signatures[i].method, method) == 0)
			return &ctl_signatures[i];
	return NULL;
}
