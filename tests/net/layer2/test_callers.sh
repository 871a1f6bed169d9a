#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# In layer 2 mode, a guest on the uplink's bridge calls the VIP that it serves, and an edge without a default route calls it too.
. tests/net/net.sh
. tests/lab/ethernet.sh

ethernet_up 'segment = lan'
LAB_NODES=(fra-1 fra-3)
lab_in fra-3 ip addr flush dev eth0
lab_in fra-3 ip link add br0 up type bridge
lab_in fra-3 ip link set eth0 master br0
lab_addr fra-3 br0 "$(lab_addr4 fra-3)/16" "$(lab_addr6 fra-3)/32"
LAB_UPLINK[fra-3]=br0
lab_add_space guest
lab_link fra-3 guest guest eth0
lab_in fra-3 ip link set guest master br0
lab_addr guest eth0 10.1.9.1/16 fd00:1:9::1/32
lab_echo guest guest 7000
lab_start_all
lab_ctl fra-3 service add echo --vip $VIP4 --vip $VIP6 --port udp/7000 >/dev/null
for a in 10.1.9.1 '[fd00:1:9::1]'; do lab_ctl fra-3 backend add echo "$a:7000" --check none >/dev/null; done

is_seen_as() { like "$(udp_whoami "$1" "$2" 7000)" "guest $3 *"; } # SPACE VIP CLIENT
ok 'control: the router is served over IPv4' soon is_seen_as r-fra $VIP4 10.1.0.1
ok 'control: the router is served over IPv6' soon is_seen_as r-fra $VIP6 fd00:1::1
for vip in $VIP4 $VIP6; do ok "the guest serves its own request to $vip" is_seen_as guest "$vip" "$vip"; done

lab_in fra-1 ip route del default
lab_in fra-1 ip -6 route del default
is_by_mesh() { like "$(lab_in fra-1 ip route get "$1")" "* dev ${LAB_WG_DEV[fra-1]} *"; }
for vip in $VIP4 $VIP6; do ok "without a default route, the edge still has a route to $vip" soon is_by_mesh "$vip"; done
ok "it calls from its IPv4 address on the LAN" is_seen_as fra-1 $VIP4 "$(lab_addr4 fra-1)"
ok "it calls from its IPv6 address on the LAN" is_seen_as fra-1 $VIP6 "$(lab_addr6 fra-1)"
tap_end
