#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# A container in outbound.slice gets new interfaces while the daemons cannot react. It must not reach the internet past edge.
# A restart of edgefwd replaces the cgroup programs, and the slice stays guarded meanwhile.
# Meshes: managed and manual
. tests/net/net.sh
. tests/lab/outbound.sh

lab_up
lab_region fra
for node in fra-1 w; do lab_node $node fra; done
LAB_PUBLIC[w]=none LAB_OWN_CGROUP=w
lab_client c fra
lab_container w
lab_mesh
SERVER=("$(lab_client4 fra)" "$(lab_client6 fra)") VIP=(198.51.100.1 2001:db8:100::1)
BOX=w/outbound.slice/docker-$(sha256sum <<<"$LAB_TAG" | cut -c1-64).scope
lab_in w sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1
lab_in w nft 'table inet nat { chain out { type nat hook postrouting priority srcnat; iifname "br*" oif eth0 masquerade; }; }'
lab_in c nft 'table inet watch { counter leaks { }; chain in { type filter hook input priority 0; udp dport 9001 counter name leaks; }; }'
for space in c w; do lab_app "peer-$space" $space $PEER serve; done
in_group "$BOX" lab_echo box w-box 7
lab_start_all

box_sends_from() { sends_from "$1" w-box "${SERVER[0]}" "$2" && sends_from "$1" w-box "${SERVER[1]}" "$3"; } # GROUP SOURCE4 SOURCE6
signal_daemons() { kill "-$1" "$(<"$LAB_DIR/w/edged.pid")" "$(<"$LAB_DIR/w/edgefwd.pid")"; }
# An engine does the same when it restarts a container.
replace_veth() {
	lab_link w box0 w-box eth0
	lab_in w ip link set box0 master br0
	lab_addr w-box eth0 10.88.1.2/24 fd88:1::2/64
	for gateway in 10.88.1.1 fd88:1::1; do lab_in w-box ip route add default via $gateway; done
}
replace_bridge() {
	lab_in w ip link del br0
	lab_in w ip link add br0 up type bridge
	lab_addr w br0 10.88.1.1/24 fd88:1::1/64
	replace_veth
}
# The control follows the datagrams on the same path, so they would have arrived when it ends.
sends_nothing() {
	for server in "${SERVER[@]}"; do in_group "$BOX" lab_in w-box $PEER many "$server" 1 || return; done
	soon box_sends_from other "$(lab_addr4 w)" "$(lab_addr6 w)" &&
		is "$(lab_in c nft -j reset counter inet watch leaks | jq '.nftables[1].counter.packets')" 0
}

lab_ctl w service add box --vip "${VIP[0]}" --vip "${VIP[1]}" --port udp/7 >/dev/null
lab_ctl w backend add box 10.88.1.2:7 --outbound >/dev/null
soon compgen -G "$LAB_DIR/bpf/w/v*/slice-*" >/dev/null
ok 'the container sends from the VIP' soon box_sends_from "$BOX" "${VIP[@]}"
signal_daemons STOP
for device in veth bridge; do
	lab_in w ip link del box0
	"replace_$device"
	ok "with a new $device, it reaches the LAN" soon sends_from "$BOX" w-box 10.88.1.1 10.88.1.2
	ok '... but not the internet, unlike other programs' sends_nothing
done
signal_daemons CONT
ok 'it sends from the VIP when the daemons continue' soon box_sends_from "$BOX" "${VIP[@]}"

PROGRAMS=$(cgroup_programs "$LAB_DIR/bpf/w")
leaks() { lab_in c nft -j list counter inet watch leaks | jq '.nftables[1].counter.packets'; }
has_leaks() { [ "$(leaks)" -gt 0 ]; }
in_group w/outbound.slice/stranger lab_app stranger w $PEER steady "${SERVER[0]}"
lab_kill w edgefwd TERM
lab_start w edgefwd && lab_wait_edgefwd w
ok 'a restart of edgefwd replaces all cgroup programs' soon has_replaced "$LAB_DIR/bpf/w" "$PROGRAMS"
ok '... and the container still sends from the VIP' soon box_sends_from "$BOX" "${VIP[@]}"
ok '... and no packet of a stranger has left the slice' is "$(leaks)" 0
lab_kill w edgefwd TERM
rm "$LAB_DIR"/bpf/w/v*/slice-*
ok 'control: without the guard, its packets arrive' soon has_leaks
tap_end
