/* SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause */
/* edge/model/problem_table.h - every problem that `status` can report. docs/reference/problems.md and the phrases in
 * docs/reference/json.md are generated from this table.
 *
 * X(NAME, id, severity, hop, phrase, meaning, fix)
 *   id       stable: scripts match it, and nodes send it to each other
 *   hop      where packets stop, unless the reporter knows better
 *   phrase   stable: the entry of `problems` always contains it; "" = none
 *   meaning  Markdown, for the reference page only
 *   fix      shown to the user; commands are in backquotes. {service}, {node}, {peer}, {item} and {vip} stand for
 *            the subjects. It blames no cause that is not known
 */
#ifndef EDGE_MODEL_PROBLEM_TABLE_H
#define EDGE_MODEL_PROBLEM_TABLE_H

/* clang-format off */
/* A removed node cannot be replaced, so the replacement comes first. */
#define LOST_NODE_FIX(node) \
	"If " node " is lost, run `edgectl mesh invite --replace " node "`, or `edgectl node rm " node "` if no machine will take its place."

#define PROBLEMS_OF_SERVICES(X) \
	X(NO_USABLE_BACKEND, "no_usable_backend", CRITICAL, NONE, "has no usable backend", \
	  "Every backend of the service is failing, drained or unreachable.", \
	  "Run `edgectl route show {service}` to see why each backend is not used.") \
	X(CLIENTS_UNSERVED, "clients_unserved", CRITICAL, WORKER, "", \
	  "Every backend in use fails its clients on a port.", \
	  "Repair a backend. `edgectl backend show {item}` shows the fault of one.") \
	X(CHANGE_CONFLICT, "change_conflict", WARNING, NONE, "", \
	  "A change was discarded, because it [conflicts](../how-to/history.md#resolve-a-conflict) with one that another node made at the same time.", \
	  "See `edgectl history`. Repeat the discarded change, or accept the result with `edgectl resolve`.") \
	X(SERVICE_FULL, "service_full", CRITICAL, WORKER, "", \
	  "In the last 30 s, a client was refused because no backend had [room](../design/flows.md#connection-limits).", \
	  "Add a backend, or raise `--max-conns` or the policy overflow.") \
	X(NO_BACKEND, "no_backend", CRITICAL, EDGE, "has no backend", \
	  "The service has no backend for this address family.", \
	  "Run `edgectl backend add {service}` on the application's node, or start its labelled container.") \
	X(VIP_OUTSIDE_PREFIX, "vip_outside_prefix", CRITICAL, EDGE, "is in no edge's vip_prefix", \
	  "No edge is configured to announce the VIP.", \
	  "Add the VIP's prefix to `vip_prefix` on the edges, or choose another VIP.") \
	X(VIP_NOT_ANNOUNCED, "vip_not_announced", CRITICAL, EDGE, "is announced by nobody", \
	  "Every edge that could announce the VIP is out of service, or [does not export it](../how-to/bgp.md#see-which-edges-announce-a-vip).", \
	  "Start one of these edges, or run `edgectl node undrain {node}`.") \
	X(BGP_NOT_ANNOUNCING, "bgp_not_announcing", WARNING, EDGE, "", \
	  "The edge can serve a VIP, but its BGP daemon exports no route for it.", \
	  "Check BIRD or FRR on {node}, with its sessions and filters. With `announce = prefix`, it must export the whole prefix. If the edge does not use BGP, set `bgp_socket = none`.") \
	X(BGP_SESSION_DOWN, "bgp_session_down", WARNING, NONE, "", \
	  "An enabled BGP session of an edge is not established.", \
	  "On {node}, run `birdc show protocols all` or `vtysh -c 'show bgp neighbors'` to see the cause.") \
	X(VIP_ON_LINK, "vip_on_link", CRITICAL, EDGE, "", \
	  "The VIP is on an edge's own subnet, where neighbours ask for it by ARP or neighbour discovery.", \
	  "Set the same `segment` under `[edge]` on each edge of that Ethernet, list the interface as `public`, and restart both daemons. " \
	  "If a router sends the VIP to this edge, set `segment = none`.") \
	X(VIP_NOT_HELD, "vip_not_held", CRITICAL, EDGE, "", \
	  "No edge of the [segment](../how-to/one-ethernet.md) has taken the VIP.", \
	  "Solve the other problems of the segment's edges. A floating address has no holder until its hook has succeeded.") \
	X(VIP_CONFLICT, "vip_conflict", CRITICAL, EDGE, "", \
	  "Another machine on the Ethernet answers for a VIP.", \
	  "Remove the address from that machine or its proxy ARP. If it is an edge, check that it reaches the mesh and has the same `segment`.") \
	X(HOLDER_SILENT, "vip_holder_silent", WARNING, EDGE, "", \
	  "This edge asked for the VIP on its Ethernet three times, and the holder did not answer.", \
	  "Check that both edges are on one Ethernet, and that the switch does not filter ARP or neighbour discovery.") \
	X(SEGMENT_UNUSABLE, "segment_unusable", WARNING, EDGE, "", \
	  "The edge cannot receive or forward clients' packets, so other edges of its segment take its VIPs.", \
	  "Repair the interface or gateway, or run `systemctl restart edgefwd edged` on {node}.") \
	X(VIP_INTERFACE_UNKNOWN, "vip_interface_unknown", WARNING, EDGE, "", \
	  "The edge has several public interfaces, and none has the VIP's subnet. It answers only on the interface of the default route.", \
	  "On each edge, give the right interface an address in that subnet, or run `ip route add SUBNET dev INTERFACE`.") \
	X(SEGMENT_MIXED, "segment_mixed", WARNING, NONE, "", \
	  "Some edges of a segment move addresses with a hook, and others answer ARP.", \
	  "Set `floating_hook` on all edges of the segment, or on none.") \
	X(HOOK_FAILED, "floating_hook_failed", CRITICAL, EDGE, "", \
	  "The program that moves a [floating address](../how-to/floating-addresses.md) has failed. It is run again.", \
	  "Run the hook by hand as its user. Its arguments are `take {vip}`.") \
	X(VIP_RESERVED, "vip_reserved", WARNING, EDGE, "", \
	  "The VIP is [an address that a node depends on](reserved-addresses.md#addresses-that-cannot-be-vips).", \
	  "Choose another VIP. If it is on an interface on purpose, add it to `vip_prefix`. " \
	  LOST_NODE_FIX("{peer}")) \
	X(NO_SHARED_ADDRESS, "no_shared_address", CRITICAL, EDGE, "", \
	  "The service uses [shared addresses](../how-to/share-an-address.md), but no running edge has one of this family.", \
	  "Start the edge that shares an address. If there is none, set `share` in an edge's edge.conf, and restart its daemons.") \
	X(SHARE_MISSING, "shared_address_missing", CRITICAL, EDGE, "", \
	  "The machine does not have the address that it shares.", \
	  "Correct `share` in edge.conf, and restart edgefwd and edged.") \
	X(SHARE_UNSUPPORTED, "shared_address_unsupported", CRITICAL, WORKER, "", \
	  "The node's release lacks shared addresses, or ignores `--edge`.", \
	  "Upgrade edge on {node}.") \
	X(SETTING_UNSUPPORTED, "setting_unsupported", WARNING, NONE, "", \
	  "The node's release ignores a [load setting](../how-to/balance-load.md) that is in use.", \
	  "Upgrade edge on {node}.") \
	X(LIMIT_UNENFORCED, "limit_not_enforced", WARNING, NONE, "", \
	  "A backend has a connection limit, but a service with `hash=packet` has no connections.", \
	  "Remove the limit, or choose another policy for `hash`.") \
	X(HOST_PORT_KEPT, "host_port_kept", CRITICAL, EDGE, "", \
	  "The host keeps a port of its shared address, because it listened there before the service came.", \
	  "Move the program, and set the policy `host_ports=take`. If it is set already, set `host_ports=keep` for 5 s first. " \
	  "A service never gets WireGuard's port.") \
	X(HOST_PORT_HIDDEN, "host_port_hidden", WARNING, NONE, "", \
	  "A program started to listen on a service's port of a shared address, and gets no clients there.", \
	  "Move the program to another port. If it is a backend, set the policy `host_ports=take` with `edgectl service set`.") \
	X(HOST_PORTS_UNKNOWN, "host_ports_unknown", WARNING, NONE, "", \
	  "edged cannot keep services off the ports that the host uses.", \
	  "Run `modprobe -a tcp_diag udp_diag`.") \
	X(SERVICE_SHADOWED, "service_shadowed", WARNING, EDGE, "is shadowed", \
	  "Two services share a VIP and port. The older one gets the packets.", \
	  "Remove one of the services with `edgectl service rm`, or give it another port.") \
	X(ALL_CLIENTS_DENIED, "all_clients_denied", CRITICAL, EDGE, "denies everybody", \
	  "The filters allow no client address of one family.", \
	  "Check `edgectl filter list`. Allow a prefix, or remove a filter.") \
	X(REVERT_FAILED, "revert_failed", WARNING, NONE, "", \
	  "In the last ten minutes, a [guard](../how-to/guard.md) could not revert a harmful or unconfirmed change.", \
	  "Restore the former values. `edgectl history --id {item}` shows them.") \
	X(CLIENTS_DROPPED, "clients_dropped", CRITICAL, EDGE, "", \
	  "Since a limit or filter changed, an edge [drops most of the traffic](../how-to/rate-limits-and-filters.md#notice-a-wrong-limit-or-filter) that the service served.", \
	  "Check `edgectl service show {service}` and `edgectl filter list`. If the change is intended, this problem ends after 10 minutes.") \
	X(BACKEND_FAILING, "backend_failing", WARNING, APPLICATION, "is failing", \
	  "The backend's health check fails, or it does not answer clients.", \
	  "Check the application. `edgectl backend show {item}` has details.") \
	X(BACKEND_SILENT, "backend_silent", WARNING, WORKER, "", \
	  "The backend [fails its clients](../design/failure-handling.md#examinations). " \
	  "It stays in use for a trial, or because it cannot be replaced.", \
	  "Run `edgectl doctor` on {node}.") \
	X(PROXY_EXPOSED, "proxy_exposed", WARNING, NONE, "", \
	  "A [proxied backend](../how-to/proxy.md#who-can-connect) serves everyone who reaches the node's own address.", \
	  "Complete the upgrade of {node}: restart edgefwd, and then edgeproxy. Restarting edgeproxy ends its connections.") \
	X(PROXY_EXHAUSTED, "proxy_exhausted", WARNING, WORKER, "", \
	  "In the last minute, the relay refused a client for lack of [file descriptors or local ports](../how-to/proxy.md#limits).", \
	  "On {node}, raise `LimitNOFILE` of edgeproxy.service or widen `net.ipv4.ip_local_port_range`. Or add a backend on another node.") \
	X(BACKEND_UNREACHABLE, "backend_unreachable", WARNING, WORKER, "can't be delivered to", \
	  "The node has no route to its backend, or the " \
	  "[container or VM is gone](../design/failure-handling.md#containers-and-vms-that-disappear).", \
	  "Bring the address up, start the container or VM, or correct the backend's address. " \
	  "If another container has the address, remove the backend and add it again.") \
	X(BACKEND_UNCHECKED, "backend_unchecked", WARNING, NONE, "is checked by nobody", \
	  "No node can check the backend, so it keeps its last health state.", \
	  "Start edged on {node}.") \
	X(SERVICE_FILE, "service_file_error", WARNING, NONE, "", \
	  "A file in `services.d` cannot be applied.", \
	  "Correct the file, then run `systemctl reload edged`.") \
	X(OUTBOUND_UNAVAILABLE, "outbound_unavailable", WARNING, NONE, "", \
	  "A backend's [outbound traffic](../how-to/outbound.md), or the replies to it, are dropped.", \
	  "Start or upgrade the edge, or give the service a VIP with free ports.") \
	X(OUTBOUND_PORTS_EXHAUSTED, "outbound_ports_exhausted", WARNING, NONE, "", \
	  "In the last minute, an outbound flow found no free port.", \
	  "Make the application open fewer connections to one destination.") \
	X(OUTBOUND_MAY_LEAK, "outbound_may_leak", WARNING, NONE, "", \
	  "Outbound traffic may leave from the machine's own address.", \
	  "Check `--unit`, `--cgroup` or `--cgroup-parent`. Use at most 1,000 outbound backends.") \
	X(CONTAINER_LABEL, "container_refused", WARNING, NONE, "", \
	  "A labelled container is not a backend, for the reason that the text gives.", \
	  "Correct the container or its labels. `man edgelabels` describes them.") \
	X(ENGINE_UNREACHABLE, "engine_unreachable", WARNING, NONE, "", \
	  "edgelabels cannot list the containers of an engine. Their backends stay as they are.", \
	  "Start Docker, or run `systemctl enable --now podman.socket` for Podman.") \
	X(DISCOVERY_SILENT, "discovery_silent", WARNING, NONE, "", \
	  "Discovery by labels is on, but edgelabels has not reported for 30 s.", \
	  "Run `systemctl status edgelabels` on {node}.") \
	X(KUBERNETES_REFUSED, "kubernetes_service_refused", WARNING, NONE, "", \
	  "A Kubernetes Service has pods on this node, but edge cannot serve it as it is declared.", \
	  "Correct the Service. `kubectl describe service` shows the same reason.") \
	X(KUBERNETES_UNKNOWN, "kubernetes_unreachable", WARNING, NONE, "", \
	  "edgekube has not reported for 30 s, or has no complete list from the API server. The backends stay as they are.", \
	  "Check the API server, and read the log of edgekube on {node}.")

#define PROBLEMS_OF_NODES(X) \
	X(NODE_HEADLESS, "node_headless", WARNING, NONE, "edged is silent there, its forwarder goes on", \
	  "The node forwards packets, but its edged does not respond.", \
	  "Run `systemctl restart edged` on {node}.") \
	X(NODE_DEAD, "node_dead", CRITICAL, TUNNEL, "packets go elsewhere", \
	  "Neither edged nor the kernel of the node responds.", \
	  "Check the machine. If its address has changed, give the new one to `edgectl mesh endpoint {node}`. " \
	  LOST_NODE_FIX("{node}")) \
	X(NODE_SUSPECT, "node_suspect", WARNING, TUNNEL, "packets go elsewhere", \
	  "The node has just stopped responding.", \
	  "If this lasts, check the machine and its network.") \
	X(NODE_DEGRADED, "node_degraded", WARNING, NONE, "is half dead", \
	  "The node stalls, or responds much more slowly than its neighbours.", \
	  "Check whether the machine or its network link is overloaded. `edgectl node drain {node}` moves traffic away.") \
	X(NODE_NOT_FORWARDING, "node_not_forwarding", WARNING, TUNNEL, "its edged answers, its forwarder does not", \
	  "Probes through the node's forwarder get no reply, so its backends are not used.", \
	  "On {node}, check `systemctl status edgefwd` and the mesh interface.") \
	X(NODE_PARTLY_REACHABLE, "node_partly_reachable", WARNING, TUNNEL, "can't be reached by many that others reach", \
	  "A part of the mesh cannot reach the node.", \
	  "Run `edgectl node show {node}` to see which paths fail.") \
	X(LINK_ONE_WAY, "link_one_way", WARNING, TUNNEL, "one-way link", \
	  "Packets between two nodes pass in one direction only.", \
	  "Compare the endpoints, allowed IPs and transfer counts in `wg show` on both nodes.") \
	X(LINK_DOWN, "link_down", WARNING, TUNNEL, "their tunnel is stuck", \
	  "Two live nodes cannot reach each other.", \
	  "Compare the endpoints, keys and handshakes in `wg show` on both nodes.") \
	X(LINK_SILENT, "link_silent", WARNING, TUNNEL, "hears nothing of", \
	  "One node receives nothing from another live node.", \
	  "Compare the endpoints, keys and handshakes in `wg show` on both nodes.") \
	X(TUNNEL_LOSSY, "tunnel_lossy", WARNING, TUNNEL, "", \
	  "Over 15 % of the pings were lost, or the [path MTU](../design/icmp.md#path-mtu) is below 1,088 bytes. New flows prefer other nodes.", \
	  "Check the lines of both nodes for loss, overload or a small MTU.") \
	X(TUNNEL_DROPS, "tunnel_drops", CRITICAL, TUNNEL, "", \
	  "The peer receives pings, but no large packets or none of one backend.", \
	  "Check the path MTU and the mesh devices' filters on both nodes.") \
	X(BACKENDS_CUT_OFF, "backends_cut_off", CRITICAL, TUNNEL, "", \
	  "An edge gets clients of the service, but its tunnels to all backends are broken and no third node relays.", \
	  "Repair the path between the nodes. Until then, `edgectl node drain {node} --edge-only` sends the clients to other edges.") \
	X(PACKETS_DROPPED, "packets_dropped", CRITICAL, EDGE, "", \
	  "The node [drops](drop-reasons.md) the service's packets.", \
	  "Run `edgectl doctor` on {node}.") \
	X(REPLIES_NOT_SENT, "replies_not_sent", CRITICAL, WAY_BACK, "", \
	  "Replies to known clients do not leave the node.", \
	  "Check the routes, rules, gateway and egress filters of {node}.") \
	X(REPLIES_LOST, "replies_lost", CRITICAL, WAY_BACK, "", \
	  "Known clients complete no TCP handshake.", \
	  "Check that {peer} and its routers pass packets from the VIP. With `return=direct`, check {node}. If there is only one client, check its firewall.") \
	X(DIRECT_REPLIES_LOST, "direct_replies_lost", WARNING, WAY_BACK, "", \
	  "With `return=direct`, clients receive the worker's replies only [through the edge](../design/failure-handling.md#lost-direct-replies).", \
	  "Check that the network of {node} passes packets from the VIP, or run `edgectl service set {service} return=edge`.") \
	X(RECORDS_DIFFER, "records_differ", WARNING, NONE, "has other records than this one", \
	  "Changes have not spread between the two nodes for 3 s.", \
	  "Wait a few seconds. If this lasts, check the link with `edgectl node show {node}`.") \
	X(WRITERS_DIFFER, "service_writers_differ", WARNING, NONE, "has another service_writers than this one", \
	  "The nodes disagree about which nodes may change services.", \
	  "Set the same `service_writers` in edge.conf on all nodes.") \
	X(DELETIONS_PENDING, "deletions_pending", WARNING, NONE, "deletions are remembered until", \
	  "A node has not confirmed many [tombstones](limits.md#fixed-limits).", \
	  "Start or upgrade the node. " LOST_NODE_FIX("{peer}") \
	  " For a region, `edgectl status` on one of its nodes shows which node it is.") \
	X(REGION_DEAD, "region_dead", CRITICAL, TUNNEL, "nobody there answers, its ways in are not used", \
	  "No node of the region responds. Services use backends in other regions.", \
	  "Check the region's network.") \
	X(REGION_PATH_DOWN, "region_path_down", WARNING, TUNNEL, "", \
	  "The [path between two regions](../design/gossip.md#cuts-between-regions) fails in one direction or both, while a third region reaches both.", \
	  "Check the routes and firewalls between the two sites in both directions, and `wg show` on a node of each.") \
	X(SUMMARY_MISSING, "summary_missing", WARNING, NONE, "has sent no summary", \
	  "The region's backends are unknown on this node.", \
	  "Run `edgectl status` on a node of that region.") \
	X(SUMMARY_OUTDATED, "summary_outdated", WARNING, NONE, "the summary of region", \
	  "Another node has a newer summary of the region.", \
	  "Wait a few seconds. If this lasts, check `edgectl quarantine list`.")

#define PROBLEMS_OF_MEMBERSHIP(X) \
	X(NODE_CLONED, "node_cloned", CRITICAL, NONE, "another machine has this node's key", \
	  "This machine is a copy of another node and [needs its own identity](../how-to/recover.md#give-a-cloned-machine-its-own-identity).", \
	  "Give the copy its own identity: see \"Give a cloned machine its own identity\" in the manual.") \
	X(NODE_REMOVED, "node_removed", CRITICAL, NONE, "this node was removed from the mesh", \
	  "An operator removed this node with `edgectl node rm`.", \
	  "Run `edgectl node restore {node}` on another node, or `edgectl mesh leave` on this one.") \
	X(NODE_REFUSED, "node_refused", CRITICAL, NONE, "", \
	  "The mesh has [forgotten this ephemeral node](../how-to/autoscaling.md#when-an-ephemeral-node-vanishes), and refuses its return. " \
	  "The node then reports only its own problems.", \
	  "If this machine is not needed, shut it down. Otherwise correct the cause in the message. The node keeps trying.") \
	X(RETURN_FAILED, "return_failed", WARNING, NONE, "", \
	  "This ephemeral node reaches no permanent node, and cannot ask the mesh to take it back.", \
	  "Check the network and /etc/edge/join.token. `edgectl mesh return` tries again, and the node also does so by itself.") \
	X(TOKEN_UNUSABLE, "fleet_token_unusable", WARNING, NONE, "", \
	  "Every node of a [fleet token](../how-to/autoscaling.md#check-and-revoke-the-token) has left, was removed or has changed its key. An ephemeral node also reports this if its own token is revoked or has expired.", \
	  "Run `edgectl mesh invite --fleet`, and give the new token to the launch template and the ephemeral nodes. Then run `edgectl mesh revoke {item}`.") \
	X(IDENTITY_DUPLICATE, "identity_duplicate", WARNING, NONE, "two machines claim the id, name or number", \
	  "Another node reports two machines with one identity.", \
	  "Give one of the machines its own node key and name.") \
	X(IDENTITY_CONFLICT, "identity_conflict", WARNING, NONE, "two nodes claim one identity", \
	  "This node has seen two machines with one identity in the last minute.", \
	  "Give one of the machines its own node key and name.") \
	X(NAME_DUPLICATE, "name_duplicate", WARNING, NONE, "two nodes are called", \
	  "Two nodes have the same name.", \
	  "Change `name` in edge.conf on one of the nodes, and restart its edged.") \
	X(NAME_IN_OTHER_REGION, "name_in_other_region", WARNING, NONE, "like this one: rename one", \
	  "A node of another region has this node's name.", \
	  "Change `name` in edge.conf on one of the nodes, and restart its edged.") \
	X(NUMBER_COLLISION, "number_collision", WARNING, NONE, "has the number of node", \
	  "Two node keys yield the same node number. The chance is 1 in 4 billion.", \
	  "Delete node.key on the node that is named first, and restart its edged.") \
	X(SEEDS_SILENT, "seeds_silent", WARNING, NONE, "no seed has answered", \
	  "This node has not reached the mesh.", \
	  "Check the seed addresses and `wg show`, then the cluster name and key.") \
	X(NODE_ALONE, "node_alone", WARNING, NONE, "", \
	  "This node had peers, and none is running.", \
	  "Start the other nodes. If one is lost, replace it with `edgectl mesh invite --replace`, or remove it with `edgectl node rm` if no machine will take its place." \
	  " After a restore without /etc/edge/mesh/peers, add `seed` and `peer` lines.") \
	X(WRONG_CLUSTER, "wrong_cluster", WARNING, NONE, "with another cluster key or name", \
	  "This node receives gossip that it cannot decrypt.", \
	  "If the sender belongs to this mesh, give it the key from `edgectl keys export` and the same cluster name.") \
	X(PROTOCOL_MISMATCH, "protocol_mismatch", WARNING, NONE, "is not let in", \
	  "The node shares no protocol version with the mesh.", \
	  "Upgrade the older nodes.") \
	X(MODE_MISMATCH, "regions_mode_mismatch", WARNING, NONE, "another [regions] mode than this one", \
	  "Some nodes use `flat` and others `summaries`.", \
	  "Set the same `mode` under [regions] on all nodes.") \
	X(PEER_CONFLICT, "peer_conflict", WARNING, NONE, "", \
	  "A node claims a WireGuard key, mesh address or endpoint that " \
	  "[it cannot have](reserved-addresses.md#wireguard-keys-and-mesh-addresses).", \
	  "Correct edge.conf on the node that is wrong, and restart edgefwd and edged there. " \
	  LOST_NODE_FIX("{peer}"))

#define PROBLEMS_OF_ONE_NODE(X) \
	X(FORWARDER_DISCONNECTED, "forwarder_disconnected", WARNING, NONE, "edgefwd is not connected", \
	  "New routes do not reach the kernel. Packets follow the last routes.", \
	  "Check `systemctl status edgefwd`, and that edged may open its socket.") \
	X(FORWARDER_STUCK, "forwarder_stuck", WARNING, NONE, "edgefwd is stuck", \
	  "edgefwd is connected but does not work.", \
	  "Run `systemctl restart edgefwd`. Traffic continues during the restart.") \
	X(FORWARDER_REFUSED, "forwarder_refused", WARNING, EDGE, "edgefwd refused", \
	  "A VIP route or WireGuard peer cannot be set.", \
	  "Correct the cause in the message. edged retries automatically.") \
	X(ATTACH_FAILED, "attach_failed", CRITICAL, EDGE, "", \
	  "edgefwd cannot attach its programs to an interface.", \
	  "Check `journalctl -u edgefwd`, and run `edgectl doctor`.") \
	X(TC_BLOCKED, "tc_blocked", WARNING, EDGE, "past to edgefwd's", \
	  "[Another TC program](../how-to/other-bpf-programs.md) takes the packets before edgefwd sees them.", \
	  "Make the other program pass packets on, or attach it after edgefwd's.") \
	X(NO_PUBLIC_INTERFACE, "no_public_interface", CRITICAL, EDGE, "no public interface is up", \
	  "Every public interface is missing, down or without a carrier. The edge announces no VIP.", \
	  "Check the cables and switches, and `ip link`.") \
	X(UPLINK_DOWN, "uplink_down", WARNING, WAY_BACK, "has no carrier", \
	  "An uplink has lost its link. Replies take the other uplinks.", \
	  "Check the cable and the switch. If the interface is unused, run `ip link set {item} down`.") \
	X(UPLINK_IS_PORT, "uplink_is_port", WARNING, WAY_BACK, "", \
	  "A public interface or uplink has become a port of a bridge or bond.", \
	  "Name {item} instead of its port in edge.conf. Then restart both daemons.") \
	X(VIP_HIDES_HOST, "vip_hides_host", WARNING, NONE, "", \
	  "An edge in layer 2 mode has a VIP on an interface, with a subnet.", \
	  "Choose another VIP, or remove the address from the interface.") \
	X(SITE_UNUSED, "site_unused", WARNING, NONE, "the site interface", \
	  "The `site_device` is unusable, or its path to a peer is silent or lossy, so traffic takes WireGuard.", \
	  "Check the link, MTU and GRE filters. If the peer has left the site, restart edged.") \
	X(UPLINKS_NOT_ROUTED, "uplinks_not_routed", WARNING, NONE, "all replies take one uplink", \
	  "The node has several uplinks, but its BPF programs cannot look up routes.", \
	  "Let edgefwd write to /proc/sys/net, and configure at most 256 uplinks.") \
	X(REPLIES_BYPASS, "replies_bypass", WARNING, WAY_BACK, "bypass the load balancer", \
	  "A backend's replies leave with its own address, through an interface that refuses edgefwd's programs.", \
	  "See attach_failed in edgefwd's log.") \
	X(FLOW_TABLE_FULL, "flow_table_full", CRITICAL, NONE, "the flow table is full", \
	  "New flows of the busiest services find [no room](../design/flows.md#full-tables).", \
	  "Raise flows under [forwarder] and restart edgefwd, or lower udp_idle or tcp_idle.") \
	X(MAPS_NOT_WRITTEN, "maps_not_written", CRITICAL, EDGE, "the forwarder's maps are not written", \
	  "The BPF maps are outdated or [full](sizing.md#full-tables).", \
	  "Correct the cause in the message. For a full table, raise memory under [forwarder].") \
	X(TABLE_FILLING, "table_filling", WARNING, NONE, "of its limit", \
	  "A table has reached 80 % of its limit.", \
	  "Raise the named key under [forwarder], or memory if that key is not set. Restart edgefwd.") \
	X(TABLE_NOT_GROWN, "table_not_grown", WARNING, NONE, "the tables cannot grow", \
	  "The kernel has refused larger BPF maps.", \
	  "Free some memory on the node.") \
	X(NO_FLOW_SEED, "no_flow_seed", CRITICAL, EDGE, "no flow seed yet", \
	  "The mesh has not yet created the hash key that edges use to choose backends.", \
	  "Run `edgectl wait --converged`. If this lasts, check that the seed nodes are reachable.") \
	X(NODE_ISOLATED, "node_isolated", CRITICAL, TUNNEL, "no other node answers this one", \
	  "No tunnel works in both directions. VIPs without a local backend are left to other edges.", \
	  "Check `wg show`, and run `edgectl doctor` on {node}. If its only server was replaced, leave the mesh and join again.") \
	X(EDGE_STALE, "edge_stale", WARNING, NONE, "this edge hears too few nodes and may be cut off", \
	  "The edge [may be cut off](../design/failure-handling.md#cut-off), so routers prefer other edges.", \
	  "Check the edge's connection to the mesh with `edgectl node list`.") \
	X(CONFIG_IGNORED, "config_line_ignored", WARNING, NONE, "", \
	  "The node's second `address` is its gateway, an endpoint or in a local subnet.", \
	  "Correct or delete the line, and restart edgefwd and edged.") \
	X(STORE_BROKEN, "store_broken", WARNING, NONE, "the store is broken", \
	  "The disk is full, read-only or failing. The node runs from memory.", \
	  "Free disk space or repair the disk. edged then saves its state automatically.") \
	X(STORE_SLOW, "store_slow", WARNING, NONE, "the disk is slow", \
	  "Writes are queued in memory.", \
	  "Check the disk, and which other programs write to it.") \
	X(STORE_REPLACED, "store_replaced", WARNING, NONE, "edge.db was deleted or replaced", \
	  "edged has rewritten the database from memory. This is shown for 10 s.", \
	  "Find the program that deletes or replaces files in the state directory.") \
	X(STORE_LOST, "store_lost", WARNING, NONE, "edge.db was lost", \
	  "The node is waiting to recover its backends from other nodes.", \
	  "Start another node of the mesh, or add the backends again.") \
	X(RECORD_QUARANTINED, "record_quarantined", WARNING, NONE, "record written by", \
	  "This version cannot read the record, or crashed on it.", \
	  "Check `edgectl quarantine list`. Upgrade, then run `edgectl quarantine release`.") \
	X(SUMMARY_QUARANTINED, "summary_quarantined", WARNING, NONE, "the summary of region", \
	  "This version cannot read a region's summary, or crashed on it.", \
	  "Check `edgectl quarantine list`. Upgrade, then run `edgectl quarantine release`.")

#define PROBLEMS_OF_THE_LIST(X) \
	X(OTHER, "other", WARNING, NONE, "", \
	  "Another node reports a problem without an id that this version knows, or more problems than it can send.", \
	  "Run `edgectl status` on {node}.") \
	X(MORE, "more", WARNING, NONE, "", \
	  "There are more than 100 problems. The least severe are left out.", \
	  "Fix the listed problems to see the others.")

#define PROBLEM_TABLE(X) \
	PROBLEMS_OF_THE_LIST(X) PROBLEMS_OF_SERVICES(X) PROBLEMS_OF_NODES(X) PROBLEMS_OF_MEMBERSHIP(X) PROBLEMS_OF_ONE_NODE(X)
/* clang-format on */

#endif
