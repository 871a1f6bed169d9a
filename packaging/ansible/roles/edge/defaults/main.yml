# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The variables that an inventory can set. See docs/how-to/fleet.md.
---
# The folder on the control machine with the result of `make dist`. Required.
edge_files: null
# The version to install, if that folder holds several.
edge_version: "*"
# deb or tarball. By default, a host keeps what it has, and a new host gets the package if it has apt.
edge_format: null

# The name and the region are fixed when a host joins. The region is required.
edge_name: "{{ inventory_hostname_short }}"
edge_region: null
# Further options of `edgectl mesh init`, such as [--cluster, shop, --ipv4].
edge_init_options: []
# With true, a new host takes the place of a dead node that has its name.
edge_replace: false
# The hosts on which the role may create tokens and change services. With service_writers, list only those nodes.
edge_contacts: "{{ groups.edge_nodes }}"

# Keys of edge.conf; see `man edge.conf`. The role leaves a key alone if its value is null, and removes it if its value is [].
edge_endpoint: null
edge_public: null
edge_vip_prefixes: null
edge_announce: null
edge_monitor_listen: null
# Any other keys by section, such as {regions: {order: fra nyc}, containers: {allow: [web]}}.
edge_config: {}

# On a host with neighbors, the role installs BIRD 2 and replaces its configuration.
# Each neighbor has `address` and `as`, and may have `password` and `multihop` (a number of hops).
edge_bgp_neighbors: []
edge_bgp_as: null
# The interval of BFD, or 0 for none. The router detects a dead edge after three intervals. Multihop sessions have no BFD.
edge_bgp_bfd_ms: 0
edge_bgp_router_id: "{{ ansible_facts.default_ipv4.address | default('') }}"
# The next hop of IPv6 routes, if all neighbors have IPv4 addresses.
edge_bgp_next_hop6: "{{ ansible_facts.default_ipv6.address | default('') }}"

# These three take the keys of `man edge.services`. Services and filters belong to the mesh, so set them for all hosts.
# Services by name, such as {dns: {vip: [198.51.100.53], port: [udp/53], check: "dns:name=example.org"}}.
edge_services: {}
# Such as [{service: dns, deny: [203.0.113.0/24], why: scans}]. A filter without `service` applies to all services.
edge_filters: []
# The backends of one host, such as [{service: dns, address: "10.1.2.2:5353", weight: 50}].
edge_backends: []
# Further options of `edgectl apply`, such as [--prune, --guard, 60s].
edge_apply_options: []

# The seconds between a change and the first look at the status. The status needs up to 10 s to report a failure.
edge_settle: 10
# The seconds for which a problem may last before the playbook fails.
edge_timeout: 120
# The ids of problems that never stop the playbook; see docs/reference/problems.md.
edge_accepted_problems: []

# For the group edge_prometheus: where the targets and the rules go, and the source of the rules.
edge_prometheus_dir: /etc/prometheus/edge
edge_prometheus_rules: "{{ role_path }}/../../../prometheus/edge.rules.yml"
