#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# After `edgefwd --detach`, a machine's links, addresses, routes, rules, sysctls and offloads are as they were before edge.
. tests/net/machines.sh

lab_up
lab_region fra
boot fra-1 fra
LAB_NODES=()
lab_link r-fra second fra-1 eth1
lab_addr fra-1 eth1 10.9.0.2/24
on fra-1 sysctl -qw net.ipv6.neigh.eth0.mcast_resolicit=3 # the operator's own, although edge would set the same
lab_in fra-1 ip route add prohibit 2001:db8:bad::/48 # so that edge adds rules

host_state() {
	lab_in fra-1 sh -c 'ip -d address; tc qdisc; ethtool -k eth0; ethtool -k eth1; ethtool -k lo
		for family in -4 -6; do ip $family route show table all; ip $family rule; ip $family neigh show proxy; done
		sysctl net.ipv4 net.ipv6 2>/dev/null'
}
has_link_local() { is "$(lab_in fra-1 ip -6 route show table local | grep -c '^local fe80')" 2; }
soon has_link_local
host_state >"$LAB_DIR/before"
changes() { host_state | diff "$LAB_DIR/before" -; }
has_changed() { like "$(changes)" "*$1*" || { lab_nap 0.5 && false; }; } # PATTERN

start() {
	on fra-1 edgectl mesh init --region fra --public eth0 --public eth1 --vip-prefix fd00:1:1::f0/124 --segment lan &&
		on fra-1 edgectl service add s --vip fd00:1:1::f0 --port udp/7000 &&
		on fra-1 edgectl backend add s "[$(lab_addr6 fra-1)]:7000"
}
lab_echo fra-1 fra-1 7000
ok 'an edge with two uplinks starts in layer 2 mode' start
for change in 'edge0:' 'dev edge0 proto 238' 'blackhole' 'unreachable fd' 'table local proto 238' 'lookup 238000' '100::f0' ipv{4,6}'.conf.lo.forwarding = 1' 'eth0.mcast_resolicit = 3'; do
	ok "control: the host has '$change'" soon has_changed "$change"
done
on fra-1 systemctl disable --now edged edgefwd
lab_app events fra-1 ip monitor link route rule
removals() { grep -oE '^Deleted (32765|prohibit 10|[0-9]+: edge0)' "$LAB_DIR/app-events.log"; }
is_monitored() { lab_in fra-1 sh -c 'ip route add prohibit 10.9.9.9 && ip route del 10.9.9.9' && removals; }
mesh_goes_first() { like "$(removals)" '*edge0*32765*'; }
soon is_monitored
ok 'edgefwd --detach succeeds' on fra-1 edgefwd --detach
ok '... and begins with the mesh device' soon mesh_goes_first
ok 'the host is as it was' changes

on fra-1 ip link add edge0 type bridge
sed -i /^wireguard_key/d "$LAB_DIR/fra-1/etc/edge/edge.conf"
ok "the operator's own mesh device stays" on fra-1 sh -c 'edgefwd --detach && ip link show edge0'
tap_end
