#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Replies follow the host's routing: an edge on two switches, with multipath, policy routing and a large table, and a
# worker whose backend is on a second NIC.
# Long: it waits for gateways to time out
. tests/net/net.sh

V4=198.51.100 V6=2001:db8:100:
lab_up
lab_region fra
lab_node fra-1 fra
lab_node fra-2 fra
lab_client c fra
lab_mesh
E=$(lab_addr4 fra-1) W=$(lab_addr4 fra-2) W6=$(lab_addr6 fra-2) C4=$(lab_client4 fra) C6=$(lab_client6 fra)
edge() { lab_in fra-1 "$@"; }
worker() { lab_in fra-2 "$@"; }
router() { lab_in r-fra "$@"; }

# The edge's own address is on lo. The router sends everything for the edge to eth1.
lab_link r-fra second fra-1 eth1
lab_addr r-fra second 10.1.9.1/24 fd00:1:9::1/64
lab_addr fra-1 eth1 10.1.9.3/24 fd00:1:9::3/64
edge ip addr del "$E/24" dev eth0
lab_addr fra-1 eth0 10.1.1.3/24
lab_addr fra-1 lo "$E/32"
edge ip route replace default via 10.1.1.1 src "$E"
edge ip route add "$W" via 10.1.9.1 src "$E"
for to in "$E" "$LAB_VIP4"; do router ip route add "$to" via 10.1.9.3; done
router ip -6 route add "$LAB_VIP6" via fd00:1:9::3 metric 1
LAB_PUBLIC[fra-1]='eth*' LAB_UPLINK[fra-1]='eth*'

# A default route from a router advertisement, at a metric that no packet uses.
edge sysctl -qw net.ipv6.conf.eth1.ra_defrtr_metric=9000
advertise() {
	router python3 -c '
import socket, struct
s = socket.socket(socket.AF_INET6, socket.SOCK_RAW, socket.IPPROTO_ICMPV6)
s.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_HOPS, 255)
s.sendto(struct.pack("!BBHBBHII", 134, 0, 0, 64, 0, 1800, 0, 0), ("ff02::1", 0, 0, socket.if_nametoindex("second")))' &&
		has_advertised
}
has_advertised() { edge ip -6 route show default proto ra | grep -q eth1; }
lab_wait 'the advertised route' 20 advertise || exit 1

# The worker's second NIC has a routing table of its own, and edge.conf does not name it.
lab_link r-fra card fra-2 eth1
lab_addr r-fra card 10.1.8.1/24 fd00:1:8::1/64
lab_addr fra-2 eth1 10.1.8.2/24 fd00:1:8::2/64
worker ip route add default via 10.1.8.1 table 9
worker ip rule add from 10.1.8.2 table 9
worker ip -6 route add default via fd00:1:8::1 table 9
worker ip -6 rule add from fd00:1:8::2 table 9

lab_echo near fra-1 5300
lab_echo far fra-2 5300
lab_dns card fra-2 53 10.1.8.2 fd00:1:8::2
lab_start_all

service() { # NAME N NODE BACKEND4 BACKEND6
	lab_ctl "$3" service add "$1" --vip "$V4.$2" --vip "$V6:$2" --port udp/53 --port tcp/53 &&
		lab_ctl "$3" backend add "$1" "$4" && lab_ctl "$3" backend add "$1" "$5"
}
services() {
	service far 1 fra-2 "$W:5300" "[$W6]:5300" && service near 2 fra-1 "$E:5300" "[$(lab_addr6 fra-1)]:5300" &&
		service card 3 fra-2 10.1.8.2:53 '[fd00:1:8::2]:53'
}
asks() { printf whoami | lab_in c "$OUT/lab/udpask" "$1" 53 $((1000 * ${LAB_SLOW:-1})) | grep -q "^$2 "; } # VIP BACKEND
served() { asks $V4.1 far && asks $V6:1 far && asks $V4.2 near && asks $V6:2 near; }
# The router counts the replies that arrive through each switch.
router nft -f - <<NFT
table inet test {
	counter fra-1 {}
	counter second {}
	chain replies {
		type filter hook prerouting priority 0;
		udp sport 53 counter name iifname map { "fra-1" : "fra-1", "second" : "second" }
	}
}
NFT
replies() { router nft -j list counter inet test "$1" | jq '.nftables[1].counter.packets'; }
count() { router nft reset counters >/dev/null && served && echo "$(replies fra-1) $(replies second)"; }
by_first() { is "$(count)" '4 0'; }
by_second() { is "$(count)" '0 4'; }
has_problem() { lab_ctl "$1" --json status | jq -e --arg id "$2" '[.. | .id? | select(. == $id)] | length > 0'; }
is_well() { lab_ctl "$1" status --check; }
announced() { is "$(edge ip route show proto 237 | wc -l) $(edge ip -6 route show proto 237 | wc -l)" "$1 $1"; }

ok 'three services' services
ok 'replies take the default route' soon by_first
ok '  the advertised route has survived the start' has_advertised
ok '  and accept_ra is unchanged' is "$(edge sysctl -n net.ipv6.conf.eth1.accept_ra)" 1
ok '  and only lo forwards' is "$(edge sysctl -n net.ipv{4,6}.conf.{all,eth0,lo}.forwarding | xargs)" '0 0 1 0 0 1'

# ---- routes and rules
large_table() {
	for ((i = 0; i < 9000; i++)); do echo "route add 100.$((64 + i / 256)).$((i % 256)).0/24 via 10.1.1.1"; done | edge ip -batch - &&
		edge ip route add 192.0.0.0/8 via 10.1.9.1 && edge ip -6 route add 2001:db8::/32 via fd00:1:9::1
}
ok '9,000 prefixes on the first uplink, and the client behind a short one on the second' large_table
ok '  replies take the second' soon by_second
edge sysctl -qw net.ipv4.ip_forward=1 net.ipv4.ip_forward=0
ok '  also after ip_forward was toggled' soon by_second
edge ip route del 192.0.0.0/8
edge ip -6 route del 2001:db8::/32
ok '  and the first when those routes are gone' soon by_first

vip_rules() { edge ip rule "$1" from "$LAB_VIP4" table 9 && edge ip -6 rule "$1" from "$LAB_VIP6" table 9; }
edge ip route add default via 10.1.9.1 table 9
edge ip -6 route add default via fd00:1:9::1 table 9
vip_rules add
ok 'a rule for the VIPs sends replies to the second uplink' soon by_second
vip_rules del

edge sysctl -qw net.ipv4.conf.all.rp_filter=1
edge ip route add "$C4" via 10.1.1.1
edge ip route replace default via 10.1.9.1 src "$E"
ok "rp_filter=1: the edge's own backend gets requests that arrive on the other uplink" soon asks $V4.2 near
edge sysctl -qw net.ipv4.conf.all.rp_filter=0
edge ip route del "$C4"

# ---- multipath, and a switch that fails
edge sysctl -qw net.ipv{4,6}.fib_multipath_hash_policy=1
edge ip route replace default src "$E" nexthop via 10.1.1.1 nexthop via 10.1.9.1
edge ip -6 route append default via fd00:1:9::1
spread() { # VIP: one in 2^39 runs uses a single uplink
	router nft reset counters >/dev/null
	for _ in $(seq 40); do asks "$1" far || return 1; done
	[ "$(replies fra-1)" -gt 0 ] && [ "$(replies second)" -gt 0 ]
}
ok 'multipath: IPv4 replies take both uplinks' soon spread $V4.1
ok '  and IPv6 replies' soon spread $V6:1
always_second() { by_second && by_second && by_second && by_second; }

router ip addr flush dev fra-1 scope global
edge ip neigh flush dev eth0
ok 'the first gateway is silent: replies take the second uplink' soon always_second
lab_addr r-fra fra-1 10.1.1.1/24 fd00:1:1::1/64
ok '  it responds again: they take both' soon spread $V4.1

router ip link set fra-1 down
ok 'the first switch is dead, and the kernel still uses its next hop: replies do not' soon always_second
ok '  status names the uplink' soon has_problem fra-1 uplink_down
ok '  the VIPs stay announced' announced 3
edge sysctl -qw net.ipv{4,6}.conf.{all,eth0}.ignore_routes_with_linkdown=1
ok '  the same with ignore_routes_with_linkdown' soon always_second
router ip link set second down
ok 'both are dead: no VIP is announced' soon announced 0
ok '  and status says why' soon has_problem fra-1 no_public_interface
ok '  beside the uplink, which is a second problem of edgefwd' soon has_problem fra-1 uplink_down
router ip link set second up
router ip link set fra-1 up
lab_addr r-fra fra-1 fd00:1:1::1/64
lab_addr r-fra second fd00:1:9::1/64
for to in "$E" "$LAB_VIP4"; do router ip route add "$to" via 10.1.9.3; done
router ip -6 route add "$LAB_VIP6" via fd00:1:9::3 metric 1
ok 'both are back: the VIPs are announced' lab_wait 'the routes' 60 announced 3
ok '  and served' lab_wait 'replies' 60 served

# ---- the default routes lead to an interface that is no uplink
edge ip route replace default via 10.1.1.1 src "$E"
edge ip route add default via 10.1.9.1 metric 50
edge ip -6 route del default via fd00:1:9::1 metric 1024
edge ip -6 route add default via fd00:1:9::1 metric 2000
LAB_PUBLIC[fra-1]=eth1 LAB_UPLINK[fra-1]=eth1
lab_kill fra-1 edgefwd TERM
lab_conf fra-1
lab_start fra-1 edgefwd
ok 'only the second interface is an uplink: replies take it, not the default route' lab_wait 'replies' 60 by_second

# ---- the worker's second NIC
on_card() { # VIP...
	for vip; do is "$(dns c "$vip" 53) $(dns c "$vip" 53 +tcp)" 'card card' || return 1; done
}
ok 'a backend on a second NIC replies from the VIP' soon on_card $V4.3 $V6:3
worker ip route add "$C4" via 10.1.8.1
worker ip -6 route add "$C6" via fd00:1:8::1
ok '  and so does any backend whose client is routed there' soon served
worker ip route del "$C4"
worker sysctl -qw net.ipv4.conf.all.rp_filter=1
ok '  also with rp_filter=1' soon on_card $V4.3
ok '  and the first NIC still gets its requests' soon asks $V4.1 far
ok '  status has no complaint' soon is_well fra-2
worker ip tuntap add mode tun name vpn0
lab_app vpn fra-2 socat -u TUN,tun-name=vpn0,iff-up,iff-no-pi OPEN:/dev/null
lab_addr fra-2 vpn0 10.1.7.2/24
soon worker ip route replace default dev vpn0 table 9
ok 'its replies are routed to a tun device: they still come from the VIP' soon on_card $V4.3
worker ip addr flush dev eth1 scope global
is_detached() { grep -q 'detached if=eth1' "$LAB_DIR/fra-2/edgefwd.log"; }
ok 'a NIC without addresses loses the programs' soon is_detached
tap_end
