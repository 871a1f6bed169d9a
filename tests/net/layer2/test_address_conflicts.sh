#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Layer 2 mode claims no address that another machine has, or that belongs to another Ethernet. It keeps a VIP that already works.
# Long: it waits for several rounds of probes
. tests/net/net.sh
. tests/lab/ethernet.sh

NAS=fe:ff:ff:ff:ff:09 # higher than the MAC address of an edge
SPARE=10.1.200.2 ELSEWHERE=192.168.20.240
ethernet_up $'segment = lan\nvip_prefix = 192.168.20.240/28\npublic = eth2\nvip_prefix = 192.168.30.240/28\nvip_prefix = fd00:30::f0/124'
lab_add_space camera
lab_in camera ip link add br0 up type bridge
lab_addr camera br0 192.168.30.50/24 fd00:30::50/64
for n in fra-1 fra-2; do
	lab_link camera $n $n eth2
	lab_in camera ip link set $n master br0
done
lab_add_space nas
lab_link r-fra nas nas eth0
lab_in r-fra ip link set nas master br0
lab_in nas ip link set eth0 address $NAS
lab_addr nas eth0 $VIP4/16 $VIP6/32
lab_link fra-1 eth1 fra-2 eth1
for n in 1 2; do lab_addr fra-$n eth1 192.168.20.$n/24; done
lab_in nas nft -f - <<-NFT
	table netdev watch {
		counter announcements {}
		counter dad {}
		chain in { type filter hook ingress device eth0 priority 0;
			arp saddr ip { $VIP4, $ELSEWHERE } counter name announcements
			ip6 saddr $VIP6 counter name announcements
			ip6 saddr :: ip6 daddr ff02::1:ff00:1 icmpv6 type nd-neighbor-solicit counter name dad; }
	}
NFT
counted() { lab_in nas nft -j list counter netdev watch "$1" | jq '.nftables[1].counter.packets'; } # COUNTER
problems() { for n in fra-1 fra-2; do lab_ctl $n --json status; done | jq -r '.problem_list[]|"\(.id) \(.text)"'; }
reports() { like "$(problems)" "*$1*"; } # PATTERN
slowly() { "$@" || { lab_nap 0.5 && false; }; }

# ---- new VIPs
ethernet_serve >/dev/null
lab_ctl fra-3 service add other --vip $SPARE --vip $ELSEWHERE --port udp/7000 >/dev/null
lab_ctl fra-3 backend add other "$(lab_addr4 fra-3):7000" >/dev/null
ok 'control: a spare address is served' soon ethernet_answers $SPARE
for vip in $VIP4 $VIP6; do
	ok "status names the machine that has $vip" soon reports "vip_conflict the machine $NAS already answers for vip $vip"
done
ok 'status names the interface that is not public' soon reports "vip_on_link vip $ELSEWHERE is on the subnet of eth1"
ok 'no edge has announced these addresses' is "$(counted announcements)" 0
ok 'IPv6 used duplicate address detection' test "$(counted dad)" -gt 0
lab_echo nas nas 2222
reaches_nas() { like "$(udp_whoami "$1" "$2" 2222)" 'nas *'; } # NODE ADDRESS
for n in fra-1 fra-3; do
	for vip in $VIP4 $VIP6; do ok "$n still reaches that machine at $vip" lab_wait 'its answer' 10 reaches_nas $n "$vip"; done
done
for n in fra-1 fra-2; do ok "$n answers its own ping to the claimed address" soon lab_in $n ping -c 1 -W 1 $SPARE; done
lab_addr fra-1 eth0 $SPARE/16
ok "status names a VIP that hides an edge's own ports" soon slowly reports "vip_hides_host*$SPARE"
lab_in fra-1 ip address del $SPARE/16 dev eth0
lab_ctl fra-3 service rm other --force >/dev/null
lab_in nas ip addr flush dev eth0 scope global
ok 'the edges claim the addresses when the machine has gone' soon slowly ethernet_is_well

# ---- a public card without an address
serves_camera() { is "$(udp_whoami camera "$1" 7000)" fra-3; } # VIP
bare_card() { # VIP SUBNET BACKEND
	lab_ctl fra-3 service add bare --vip "$1" --port udp/7000 >/dev/null
	lab_ctl fra-3 backend add bare "$3:7000" >/dev/null
	ok "status says that $1 is not answered on the card" soon slowly reports "vip_interface_unknown vip $1 * not on eth2"
	for n in fra-1 fra-2; do lab_in $n ip route add "$2" dev eth2; done
	ok '... until the card has a route to the subnet' soon serves_camera "$1"
	ok '... which ends the problem' soon slowly eval '! reports vip_interface_unknown'
	for n in fra-1 fra-2; do lab_in $n ip route del "$2" dev eth2; done
	for n in 1 2; do lab_addr fra-$n eth1 "${2/0\//$n/}"; done
	ok '... and status notices when the subnet moves to a private card' soon slowly reports "vip_on_link vip $1 is on the subnet of eth1"
	lab_ctl fra-3 service rm bare --force >/dev/null
}
bare_card 192.168.30.240 192.168.30.0/24 "$(lab_addr4 fra-3)"
bare_card fd00:30::f0 fd00:30::0/64 "[$(lab_addr6 fra-3)]"

# ---- a VIP that works
A=$(ethernet_holder $VIP4) B=$(ethernet_other "$A")
lab_addr nas eth0 $VIP4/16
lab_ctl fra-3 node drain "$A" >/dev/null
ok 'a conflict does not prevent a takeover' soon ethernet_is_at "$B" $VIP4
ok '... and is reported' soon slowly reports "$NAS also answers for vip $VIP4"
lab_in r-fra sysctl -qw net.ipv4.neigh.br0.delay_first_probe_time=600
lab_in r-fra ip neigh replace $VIP4 lladdr $NAS dev br0 nud stale
ok 'the holder defends the VIP' soon ethernet_is_at "$B" $VIP4

# Linux's proxy ARP ignores probes. With the address on lo, the router answers them as some other routers do.
lab_in nas ip addr flush dev eth0 scope global
lab_addr r-fra lo $VIP4/32
lab_app own "$B" "$OUT/lab/flows" serve 7000 "$B"
lab_ctl "$B" backend add s "$(lab_addr4 "$B"):7000" >/dev/null
entry() { bpftool -j map dump pinned "$LAB_DIR/bpf/$B"/flows-v*/dp_segment | jq ".[].formatted | select(.key.addr[0] == 0) | .value.$1"; } # FIELD
has_heard() { [ "$(entry claims)" -ge "$1" ]; } # ANSWERS
keeps_answering() { soon slowly has_heard $(($(entry claims) + 3)) && is "$(entry is_answering)" 1; }
for n in "$A" fra-3; do lab_in r-fra ip link set "$n" down; done
soon slowly eval "! lab_state $B $A alive && ! lab_state $B fra-3 alive"
ok "an edge that is alone does not yield to its gateway's answers" keeps_answering
tap_end
