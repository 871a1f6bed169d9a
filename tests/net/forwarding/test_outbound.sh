#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Long: it restarts both daemons, and waits until the edges count as unreachable.
# A unit and a container send from an anycast VIP. Their flows begin through fra-1, and the replies arrive at nyc-1.
# The server counts every packet from the worker's or the container's own addresses.
# Meshes: managed and manual
. tests/net/net.sh
. tests/lab/outbound.sh

lab_up
for region in fra nyc; do lab_region $region && lab_node $region-1 $region; done
lab_node w fra
LAB_PUBLIC[w]=none
lab_client c nyc
lab_container w
lab_mesh
lab_in w sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1
SERVER=("$(lab_client4 nyc)" "$(lab_client6 nyc)") OWN=("$(lab_addr4 w)" "$(lab_addr6 w)") VIP=(198.51.100.1 2001:db8:100::1)
UNIT=lab-$LAB_TAG.service BOX=docker-$(sha256sum <<<"$LAB_TAG" | cut -c1-64).scope
for space in c r-fra fra-1; do lab_app "peer-$space" $space $PEER serve; done
lab_app flows c "$OUT/lab/flows" serve 9002 c
lab_in w nft 'table inet nat { chain out { type nat hook postrouting priority srcnat; iifname "br*" oif eth0 masquerade; }; }'
in_group "$BOX" lab_echo box w-box 7
lab_start_all

ctl() { lab_ctl w "$@"; }
both() { "$@" 0 && "$@" 1; }                                                      # COMMAND...: with the index of each family
from_vip() { sends_from "$1" "$2" "${SERVER[$3]}" "${VIP[$3]}"; }                 # GROUP SPACE FAMILY
from_own() { sends_from "$1" "$2" "${SERVER[$3]}" "${OWN[$3]}"; }                 # GROUP SPACE FAMILY
in_bulk() { sends_from "$1" "$2" "${SERVER[$3]}" "${VIP[$3]}" 300000 "$UDP_BYTES"; } # GROUP SPACE FAMILY
unit() { in_group "$UNIT" lab_in w "$@"; }
# The sockets are created outside the group, as those of a socket unit are.
given_from() { is "$(in_group app.socket lab_in w $PEER given "${SERVER[$2]}" "$(group_dir "$1")")" "$3 $3"; } # GROUP FAMILY SOURCE
given_from_vip() { given_from "$UNIT" "$1" "${VIP[$1]}"; }                                                     # FAMILY
has_problem() { like "$(ctl --json status | jq -c '[.problem_list[].id]')" "*\"$1\"*"; }
leaks() { lab_in c nft -j list counter inet watch leaks | jq '.nftables[1].counter.packets'; }
declare_all() {
	ctl service add app --vip "${VIP[0]}" --vip "${VIP[1]}" --port udp/69 --port tcp/21 &&
		ctl service add sip --vip "${VIP[0]}" --port udp/5060 &&
		ctl service add box --vip "${VIP[0]}" --vip "${VIP[1]}" --port udp/7 &&
		ctl service add old --vip 198.51.100.2 --port udp/7 &&
		ctl backend add sip "${OWN[0]}:5070" --unit "$UNIT" --outbound &&
		soon lab_ctl fra-1 backend add sip "$(lab_addr4 fra-1):5070" --standby &&
		ctl backend add app "${OWN[0]}" --unit "$UNIT" --outbound &&
		ctl backend add box 10.88.1.2:7 --outbound &&
		ctl backend add old "${OWN[0]}:7" --cgroup "$(group_dir old)" --outbound
}

ok 'control: the container sends from the address of its host' soon both from_own "$BOX" w-box
in_group old true
ok 'outbound backends are declared' declare_all
soon compgen -G "$LAB_DIR/bpf/w/v*/cgroups" >/dev/null
ok 'other programs are unaffected' both from_own other w
ok '... also with sockets that they were given' given_from other 0 "${OWN[0]}"
for tree in lxc.payload.guest/system.slice machine.slice/guest.scope user.slice/user@1000.service/app.slice; do
	ok "... and so is a unit of the same name in $tree" from_own "$tree/$UNIT" w 0
done
lab_in c nft "table inet watch { counter leaks { }; chain in { type filter hook prerouting priority -500;
	ip saddr { ${OWN[0]}, 10.88.1.2 } counter name leaks; ip6 saddr { ${OWN[1]}, fd88:1::2 } counter name leaks; }; }"
ok 'the unit sends from the VIP' soon both from_vip "$UNIT" w
ok '... also from a group below its own' both from_vip "$UNIT/child" w
ok '... and after a move to another slice' from_vip "a.slice/a-b.slice/$UNIT" w 0
ok '... and from sockets that it was given' both given_from_vip
ok 'the container sends from the VIP, also in the family that has no backend' soon both from_vip "$BOX" w-box
ok 'a guest is also known by its address' from_vip other w-box 0
ok 'a control group that was there first sends from its VIP' soon sends_from old w "${SERVER[0]}" 198.51.100.2
ok '... and is refused in the family without a VIP' like "$(in_group old lab_in w $PEER tcp "${SERVER[1]}" 2>&1)" '*refused'
ok 'the replies arrive at the other edge' like "$(counter fra-1 reply_out) $(counter fra-1 forwarded)" '[1-9]* 0'
ok 'the LAN is unaffected' sends_from "$UNIT" w 10.1.2.1 "${OWN[0]}"
ok 'the mesh is unaffected' sends_from "$UNIT" w "$(lab_mesh6 fra-1)" "$(lab_mesh6 w)"
lab_addr r-fra w 2001:db8:a::1/64
lab_addr w eth0 2001:db8:a::2/64
lab_in w ip -6 route replace default via fd00:1:2::1 src "${OWN[1]}"
has_subnet() { bpftool map dump pinned "$LAB_DIR"/bpf/w/v*/maps/dp_ctl | grep -q $((0x0a00b80d0120)); }
soon has_subnet
ok 'a LAN with public addresses is unaffected' sends_from "$UNIT" w 2001:db8:a::1 2001:db8:a::2
lab_in w ip addr del 2001:db8:a::2/64 dev eth0

UDP_BYTES=4000
ok 'streams and fragments of the unit' both in_bulk "$UNIT" w
ok '... and of the container' both in_bulk "$BOX" w-box
is_told() { in_group "$1" lab_in "$2" $PEER closed "${SERVER[$3]}"; } # GROUP SPACE FAMILY
ok 'ICMP errors reach the unit' both is_told "$UNIT" w
ok '... and the container' both is_told "$BOX" w-box
UDP_BYTES=1
for server in "${SERVER[@]}"; do lab_in r-nyc ip route add "$server" dev c mtu lock 1280; done
learns_mtu() { in_bulk "$@" && like "$(lab_in "$2" ip route get "${SERVER[$3]}")" '*mtu 1280*'; } # GROUP SPACE FAMILY
ok 'the unit discovers the path MTU' both learns_mtu "$UNIT" w
ok '... and so does the container' both learns_mtu "$BOX" w-box

in_group "$UNIT" lab_app files w $PEER files
in_group "$UNIT" lab_app sip w socat -u UDP6-RECV:5070,reuseaddr -
keeps_port() { is "$(unit $PEER udp "${SERVER[0]}" 1 5070)" "${VIP[0]} 5060"; }
downloads() { like "$(lab_in c curl -sSm 5 "$@")" '*file'; }
ok 'active FTP' soon downloads -P - "ftp://${VIP[0]}/f"
ok 'TFTP' downloads "tftp://${VIP[0]}/f"
ok "a datagram from the backend's port leaves from the service's port, in spite of a standby" soon keeps_port
for app in files sip; do lab_app_kill $app; done

flows_open old w "${SERVER[0]}"
ok 'connections are open' connections_live
for daemon in edged edgefwd; do lab_kill w $daemon KILL; done
lab_app_kill echo-box
ok 'both daemons, the unit and the container stop' soon rmdir "$(group_dir "$UNIT/child")" "$(group_dir "$UNIT")" "$(group_dir "$BOX")"
in_group "$BOX" lab_echo box w-box 7
ok "the restarted unit's first packets leave from the VIP" both from_vip "$UNIT" w
ok "... and so do the container's" both from_vip "$BOX" w-box
# A new uplink takes the datagrams to the server while nothing can attach programs to it.
lab_in w ip link add late type veth peer name late netns "$(lab_space c)"
lab_in c ip link set late up
lab_in w ip link set late up
lab_addr c late 10.77.0.1/24
lab_addr w late 10.77.0.2/24
lab_in w ip route add "${SERVER[0]}" via 10.77.0.1 src "${OWN[0]}" table 77
lab_in w ip rule add ipproto udp table 77
ok 'the unit reaches the LAN of a new uplink' sends_from "$UNIT" w 10.77.0.1 10.77.0.2
ok '... and sends to the internet without an error' unit $PEER many "${SERVER[0]}" 1
ok '... or a leak' is "$(leaks)" 0
lab_start w edgefwd && lab_wait_edgefwd w && lab_start w edged
ok 'the daemons return' soon lab_uses_all w
ok '... and no connection broke' connections_live
ok '... and new ones work' soon both from_vip "$UNIT" w
lab_in w ip link del late
lab_in w ip rule del table 77

lab_in w ip -6 route del default
ok 'without an IPv6 default route, the unit sends IPv6' soon in_bulk "$UNIT" w 1
ok '... and so does the container' in_bulk "$BOX" w-box 1
for group in other old; do
	ok "... but not the group $group" like "$(in_group $group lab_in w $PEER tcp "${SERVER[1]}" 2>&1)" '*unreachable'
done
lab_in w ip -6 route add default via fd00:1:2::1

ctl service rm old --force >/dev/null
ok 'a sender whose service is removed is a problem' soon has_problem outbound_unavailable
# Once the backend is removed too, an open connection would rightly use the machine's address.
ok '... and its connections end' connections_are 0 10
ctl backend rm old "${OWN[0]}:7" --force >/dev/null
ok 'the problem ends when the backend is removed' soon eval '! has_problem outbound_unavailable'

unit $PEER many "${SERVER[0]}" 1100
ok 'running out of ports is a problem' soon has_problem outbound_ports_exhausted
ok '... for that destination only' from_vip "$UNIT" w 0

for edge in fra-1 nyc-1; do lab_in $edge ip link set eth0 down; done
ok 'no edge is reachable' soon has_problem outbound_unavailable
sends() { # FAMILY
	in_group "$BOX" lab_in w-box $PEER many "${SERVER[$1]}" 1 && unit $PEER many "${SERVER[$1]}" 1
}
ok '... while the unit and the container send' both sends
ok "nothing came from the machine's own address" is "$(leaks)" 0
ctl backend set box 10.88.1.2:7 --no-outbound >/dev/null
ok 'control: without the setting, the container sends from its host' soon both from_own "$BOX" w-box
ok '... and the server counts that' test "$(leaks)" -gt 0
tap_end
