/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* cmd/rpc/method_table.h - the methods of the control socket. Clients use only the names and the parameters.
 *
 * X(name, access, kind, handler, required parameters, optional parameters)
 *
 * access  READ     Read-only clients may call it. Captures are not READ, because they reveal the packets of clients.
 *         PREVIEW  Read-only clients may call it with the verb "look".
 *         WRITE    Read-only clients are refused.
 *         SECRET   As WRITE, and the reply is wiped from memory. Only for the kind `look`.
 * kind    look     The handler answers at once, from a snapshot. The call is logged unless its access is READ.
 *         counted  As look, but a call with `count` first waits for flow counts from other nodes.
 *         forked   The handler reads the snapshot in a child process, because it may take long.
 *         async    The handler takes the request, and answers it now or later.
 *         change   The handler passes a change to the agent, whose answer is logged and sent as {text, change, warning}.
 *
 * The row declares its handler with the type ctl_KIND_fn; see cmd/control/internal.h.
 */
#ifndef CMD_RPC_METHOD_TABLE_H
#define CMD_RPC_METHOD_TABLE_H

#include "cmd/rpc/args.h"

#define CTL_METHODS(X)                                                                             \
	X("status", READ, counted, ctl_status, 0,                                                  \
	  CTL_BIT(count) | CTL_BIT(limit) | CTL_BIT(seconds) | CTL_BIT(verb))                      \
	X("node.list", READ, look, ctl_node_list, 0, 0)                                            \
	X("service.add", WRITE, change, ctl_service_add,                                           \
	  CTL_BIT(name) | CTL_BIT(vips) | CTL_BIT(ports),                                          \
	  CTL_BIT(policy) | CTL_BIT(edges) | CTL_SETUP)                                            \
	X("service.set", WRITE, change, ctl_service_set, CTL_BIT(name),                            \
	  CTL_BIT(policy) | CTL_SERVICE_LISTS | CTL_BIT(verb) | CTL_CHANGE)                        \
	X("service.list", READ, look, ctl_service_list, 0, 0)                                      \
	X("service.show", READ, counted, ctl_service_show, CTL_BIT(name),                          \
	  CTL_BIT(count) | CTL_BIT(seconds))                                                       \
	X("service.rm", WRITE, change, ctl_service_rm, CTL_BIT(name), CTL_SETUP)                   \
	X("backend.add", WRITE, change, ctl_backend_add, CTL_BIT(service) | CTL_BIT(addr),         \
	  CTL_ADD_SETTINGS | CTL_SETUP)                                                            \
	X("publish.check", WRITE, change, ctl_publish_check,                                       \
	  CTL_BIT(name) | CTL_BIT(vips) | CTL_BIT(ports) | CTL_BIT(addr),                          \
	  CTL_BIT(policy) | CTL_BIT(edges) | CTL_BIT(verb) | CTL_PUBLISH_SETTINGS)                 \
	X("publish", WRITE, change, ctl_publish,                                                   \
	  CTL_BIT(name) | CTL_BIT(vips) | CTL_BIT(ports) | CTL_BIT(items),                         \
	  CTL_BIT(policy) | CTL_BIT(edges) | CTL_BIT(verb) | CTL_SETUP)                            \
	X("apply", PREVIEW, async, ctl_apply, CTL_BIT(items),                                      \
	  CTL_BIT(prune) | CTL_BIT(verb) | CTL_BIT(spec) | CTL_CHANGE)                             \
	X("export", READ, look, ctl_export, 0, 0)                                                  \
	X("change.list", READ, look, ctl_change_list, 0,                                           \
	  CTL_BIT(service) | CTL_BIT(change) | CTL_BIT(count) | CTL_BIT(limit) | CTL_BIT(verb))    \
	X("change.guard", READ, look, ctl_change_guard, CTL_BIT(change), 0)                        \
	X("change.undo", WRITE, change, ctl_change_undo, 0, CTL_BIT(change) | CTL_CHANGE)          \
	X("change.resolve", WRITE, change, ctl_change_resolve, 0, CTL_RECORDED)                    \
	X("containers.report", WRITE, async, ctl_containers_report, CTL_BIT(items), 0)             \
	X("backend.list", READ, counted, ctl_backend_list, 0,                                      \
	  CTL_BIT(service) | CTL_BIT(count) | CTL_BIT(seconds))                                    \
	X("backend.show", READ, counted, ctl_backend_show, CTL_BIT(spec),                          \
	  CTL_BIT(count) | CTL_BIT(seconds))                                                       \
	X("backend.rm", WRITE, change, ctl_backend_rm, CTL_BIT(spec), CTL_SETUP)                   \
	X("backend.set", WRITE, change, ctl_backend_set, CTL_BIT(spec),                            \
	  CTL_SET_SETTINGS | CTL_BIT(verb) | CTL_CHANGE)                                           \
	X("backend.drain", WRITE, change, ctl_backend_drain, CTL_BIT(spec),                        \
	  CTL_BIT(seconds) | CTL_BIT(reason) | CTL_CHANGE)                                         \
	X("backend.undrain", WRITE, change, ctl_backend_undrain, CTL_BIT(spec),                    \
	  CTL_BIT(reason) | CTL_CHANGE)                                                            \
	X("container.drain", WRITE, change, ctl_container_drain, CTL_BIT(name),                    \
	  CTL_BIT(reason) | CTL_CHANGE)                                                            \
	X("container.undrain", WRITE, change, ctl_container_undrain, CTL_BIT(name), CTL_CHANGE)    \
	X("backend.probe", WRITE, async, ctl_backend_probe, 0, CTL_BIT(verb))                      \
	X("drain.progress", READ, async, ctl_drain_progress, 0,                                    \
	  CTL_BIT(edge_only) | CTL_BIT(spec) | CTL_BIT(name) | CTL_BIT(verb))                      \
	X("node.show", READ, look, ctl_node_show, CTL_BIT(name), 0)                                \
	X("node.drain", WRITE, change, ctl_node_drain, CTL_BIT(name),                              \
	  CTL_BIT(edge_only) | CTL_BIT(backends_only) | CTL_BIT(seconds) | CTL_BIT(reason) |       \
		  CTL_CHANGE)                                                                      \
	X("node.rm", WRITE, change, ctl_node_rm, CTL_BIT(name),                                    \
	  CTL_BIT(verb) | CTL_BIT(reason) | CTL_RECORDED)                                          \
	X("node.replace", WRITE, change, ctl_node_replace, 0, CTL_BIT(verb) | CTL_RECORDED)        \
	X("node.restore", WRITE, change, ctl_node_restore, CTL_BIT(name), CTL_RECORDED)            \
	X("node.undrain", WRITE, change, ctl_node_undrain, CTL_BIT(name), CTL_CHANGE)              \
	X("region.drain", WRITE, change, ctl_region_drain, CTL_BIT(name),                          \
	  CTL_BIT(edge_only) | CTL_BIT(backends_only) | CTL_BIT(seconds) | CTL_BIT(reason) |       \
		  CTL_CHANGE)                                                                      \
	X("region.undrain", WRITE, change, ctl_region_undrain, CTL_BIT(name), CTL_CHANGE)          \
	X("filter.add", WRITE, change, ctl_filter_add, CTL_BIT(verb) | CTL_BIT(prefix),            \
	  CTL_BIT(service) | CTL_BIT(reason) | CTL_BIT(owner) | CTL_BIT(lifetime) | CTL_SETUP)     \
	X("filter.list", READ, look, ctl_filter_list, 0, CTL_BIT(service))                         \
	X("filter.rm", WRITE, change, ctl_filter_rm, CTL_BIT(prefix),                              \
	  CTL_BIT(service) | CTL_BIT(owner) | CTL_BIT(node) | CTL_SETUP)                           \
	X("filter.flush", WRITE, change, ctl_filter_rm, CTL_BIT(owner),                            \
	  CTL_BIT(service) | CTL_BIT(node) | CTL_CHANGE)                                           \
	X("route.show", READ, look, ctl_route_show, CTL_BIT(service), 0)                           \
	X("plan", READ, forked, ctl_plan, 0, CTL_BIT(kill) | CTL_BIT(load))                        \
	X("stats", READ, look, ctl_stats, 0, CTL_BIT(service) | CTL_BIT(limit) | CTL_BIT(verb))    \
	X("history", READ, look, ctl_history, CTL_BIT(count), 0)                                   \
	X("reach", READ, look, ctl_reach, 0, 0)                                                    \
	X("events", READ, look, ctl_events, 0, CTL_BIT(after) | CTL_BIT(count))                    \
	X("verify", READ, forked, ctl_verify, 0, 0)                                                \
	X("converged", READ, look, ctl_converged, 0, 0)                                            \
	X("quarantine.list", READ, look, ctl_quarantine_list, 0, 0)                                \
	X("keys.list", READ, look, ctl_keys_list, 0, 0)                                            \
	X("keys.export", SECRET, look, ctl_keys_export, 0, 0)                                      \
	X("keys.add", WRITE, look, ctl_keys_add, 0, 0)                                             \
	X("keys.use", WRITE, look, ctl_keys_use, CTL_BIT(name), CTL_BIT(verb))                     \
	X("keys.rm", WRITE, look, ctl_keys_rm, CTL_BIT(name), CTL_BIT(verb))                       \
	X("quarantine.release", WRITE, change, ctl_quarantine_release, CTL_BIT(spec), 0)           \
	X("mesh.invite", SECRET, look, ctl_mesh_invite, 0,                                         \
	  CTL_BIT(count) | CTL_BIT(seconds) | CTL_BIT(node) | CTL_BIT(spec) | CTL_BIT(addr) |      \
		  CTL_BIT(verb) | CTL_BIT(lifetime))                                               \
	X("mesh.endpoint", WRITE, look, ctl_mesh_endpoint, CTL_BIT(node) | CTL_BIT(spec), 0)       \
	X("mesh.tokens", READ, look, ctl_mesh_tokens, 0, 0)                                        \
	X("mesh.revoke", WRITE, look, ctl_mesh_revoke, CTL_BIT(name), 0)                           \
	X("mesh.key", WRITE, look, ctl_mesh_key, CTL_BIT(name), CTL_BIT(verb))                     \
	X("trace", READ, async, ctl_trace, CTL_BIT(proto) | CTL_BIT(src) | CTL_BIT(dst),           \
	  CTL_BIT(node) | CTL_BIT(cid))                                                            \
	X("doctor", READ, forked, ctl_doctor, 0, 0)                                                \
	X("clients", WRITE, forked, ctl_clients, CTL_BIT(name),                                    \
	  CTL_BIT(seconds) | CTL_BIT(count) | CTL_BIT(edge_only))                                  \
	X("mesh.read", READ, async, ctl_mesh_read, CTL_BIT(verb) | CTL_BIT(items), CTL_BIT(node))  \
	X("hist.on", WRITE, async, ctl_hist_on, 0, CTL_BIT(every))                                 \
	X("hist.off", WRITE, async, ctl_hist_off, 0, 0)                                            \
	X("hist.show", READ, async, ctl_hist_show, 0, 0)                                           \
	X("capture.start", WRITE, async, ctl_capture_start, 0, CTL_BIT(every) | CTL_BIT(reasons))  \
	X("capture.read", WRITE, async, ctl_capture_read, 0, 0)                                    \
	X("capture.stop", WRITE, async, ctl_capture_stop, 0, 0)

#endif
