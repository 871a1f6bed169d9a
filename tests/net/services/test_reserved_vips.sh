#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# A VIP on an address that a node depends on is refused, or ignored and named in status; VIPs that are meant keep working.
# The vip_prefix of fra-2 also covers its own LAN.
# Meshes: managed and manual
. tests/net/net.sh

lab_up
lab_region fra
lab_node fra-1 fra
lab_node fra-2 fra
lab_client c fra
lab_mesh
W4=$(lab_addr4 fra-2) W6=$(lab_addr6 fra-2) GW4=10.1.2.1 GW6=fd00:1:2::1
SERVER4=$(lab_client4 fra) SERVER6=$(lab_client6 fra)
W4_ROLE='the WireGuard endpoint'
[ "$LAB_WG" = managed ] || W4_ROLE='a primary address' # a manual mesh does not know its endpoints
LAB_EXTRA[fra-2]=$'[edge]\nvip_prefix = 10.1.2.0/24\nvip_prefix = fd00:1:2::/64\n'
lab_app login fra-2 socat TCP6-LISTEN:22,ipv6only=0,fork,reuseaddr 'SYSTEM:echo login'
lab_echo app fra-2 5300
lab_echo gateway r-fra 123
lab_echo server c 123

asks() { # SPACE NAME PORT ADDRESS...: the program NAME answers at each address
	local address
	for address in "${@:4}"; do
		like "$(printf whoami | lab_in "$1" "$OUT/lab/udpask" "$address" "$3" 500 2>&1)" "$2 *" || return
	done
}
logs_in() { # SPACE ADDRESS...
	local address
	for address in "${@:2}"; do
		[[ $address != *:* ]] || address=[$address]
		is "$(lab_in "$1" timeout 3 socat -u "TCP:$address:22,connect-timeout=1" - 2>&1)" login || return
	done
}
names() { like "$(lab_ctl "$1" --json status | jq -r '.problems[]')" "*$2*"; } # NODE PATTERN
refuses() { # NODE VIP REASON
	local said
	said=$(lab_ctl "$1" service add refused --vip "$2" --port tcp/80 2>&1) && return 1
	like "$said" "*vip $2 is $3*"
}
add() { # NAME VIP4 VIP6: on fra-1, with backends on fra-2
	lab_ctl fra-1 service add "$1" --vip "$2" --vip "$3" --port udp/7 &&
		soon lab_ctl fra-2 route show "$1" &&
		lab_ctl fra-2 backend add "$1" "$W4:5300" && lab_ctl fra-2 backend add "$1" "[$W6]:5300"
}
remove() { lab_ctl fra-1 service rm "$1" && soon lacks "$1"; }
lacks() { ! lab_ctl fra-2 route show "$1"; }
start() {
	lab_conf "$1"
	lab_start "$1" edgefwd
	lab_wait_edgefwd "$1" || exit 1
	lab_start "$1" edged
	lab_wait "edged on $1" 30 lab_ctl "$1" service list || exit 1
}
is_ready() { grep -q ' ready ' "$LAB_DIR/$1/edged.log"; }

# fra-1 has not met fra-2, so it accepts these records, as an older version always does.
start fra-1
ok "a record has fra-2's addresses" lab_ctl fra-1 service add own --vip "$W4" --vip "$W6" --vip "$(lab_mesh6 fra-2)" --port tcp/80
start fra-2
for n in fra-1 fra-2; do
	ok "$n ignores the primary address" soon names $n "vip $W4 of service own is ignored: it is $W4_ROLE of node fra-2"
	ok '... that of IPv6' names $n "vip $W6 of service own is ignored: it is a primary address of node fra-2"
	ok '... and the mesh address' names $n "vip $(lab_mesh6 fra-2) of service own is ignored: it is the mesh address of node fra-2"
	ok '... and has written its maps' soon is_ready $n
done
ok 'a login to fra-2 works' soon logs_in c "$W4" "$W6"
ok '... also from fra-1' soon logs_in fra-1 "$W4" "$W6" "$(lab_mesh6 fra-2)"
lab_kill fra-2 edged USR1
: >"$LAB_DIR/fra-2/edged.log"
lab_start fra-2 edged
ok 'fra-2 starts with the record in its store' soon is_ready fra-2
ok '... and a login works' soon logs_in c "$W4" "$W6"
ok 'service rm reaches it' remove own

ok "service add refuses another node's address" refuses fra-1 "$W4" "$W4_ROLE of node fra-2"
ok '... of IPv6' refuses fra-1 "$W6" 'a primary address of node fra-2'
ok '... its second mesh address' refuses fra-1 "$(lab_mesh6 fra-2)" 'the mesh address of node fra-2'
ok "... and this node's gateway" refuses fra-2 $GW6 'a gateway of node fra-2'
printf '[service refused]\nvip = %s\nport = tcp/80\n' "$W4" >"$LAB_DIR/refused.conf"
ok 'apply refuses too' like "$(lab_ctl fra-1 apply "$LAB_DIR/refused.conf" --yes 2>&1)" "*vip $W4 is $W4_ROLE of node fra-2*"
ok 'nothing was added' is "$(lab_ctl fra-1 service list)" 'no services'

ok "fra-1 cannot know fra-2's gateways" add gateway $GW4 $GW6
ok 'fra-2 ignores them' soon names fra-2 "vip $GW4 of service gateway is ignored: it is a gateway of node fra-2*vip $GW6 of"
ok '... and reaches them' soon asks fra-2 gateway 123 $GW4 $GW6
ok '... and announces neither' is "$(lab_in fra-2 sh -c 'ip route show proto 237; ip -6 route show proto 237')" ''
ok 'status on fra-1 shows it too' soon names fra-1 "node fra-2 (fra) says: vip $GW4 of service gateway is ignored"
remove gateway >/dev/null 2>&1

ok "a service has a server's addresses, outside every vip_prefix" add server "$SERVER4" "$SERVER6"
ok 'nodes reach the service on its port' soon asks fra-1 app 7 "$SERVER4" "$SERVER6"
ok '... and the server on another port' soon asks fra-1 server 123 "$SERVER4" "$SERVER6"
remove server >/dev/null 2>&1

L4=203.0.113.9 L6=2001:db8:200::9
lab_in r-fra ip route add $L4 via "$W4"
lab_in r-fra ip route add $L6 via "$W6"
ok 'a service outside every vip_prefix has static routes' add later $L4 $L6
ok '... and serves clients' soon asks c app 7 $L4 $L6
lab_addr fra-2 lo $L4/32 $L6/128
ok 'fra-2 gets these addresses later: logins to them work' soon logs_in c $L4 $L6
ok '... and it says why' names fra-2 "vip $L4 of service later is ignored: it is an address of node fra-2 and outside every vip_prefix"
lab_in fra-2 ip addr del $L4/32 dev lo
lab_in fra-2 ip addr del $L6/128 dev lo
ok 'when they go, the service is served again' soon asks c app 7 $L4 $L6

# In the subnet of the primary addresses, and with the same prefix length: only their age tells them apart.
lab_addr fra-2 eth0 10.1.2.53/24
lab_in fra-2 ip addr add fd00:1:2::53/64 dev eth0 nodad preferred_lft 0
lab_addr fra-1 lo 198.51.100.53/32 2001:db8:100::53/128
ok 'VIPs on the uplink, inside vip_prefix, are accepted' add uplink 10.1.2.53 fd00:1:2::53
ok '... and served' soon asks c app 7 10.1.2.53 fd00:1:2::53
ok 'so are VIPs on the loopback device' add loopback 198.51.100.53 2001:db8:100::53
ok '... served' soon asks c app 7 198.51.100.53 2001:db8:100::53
ok 'the primary address is still reserved' refuses fra-2 "$W6" 'a primary address of node fra-2'

lab_ctl fra-2 service add leased --vip fd00:1:2::77 --port tcp/80 >/dev/null
for address in "$W6" fd00:1:2::53; do lab_in fra-2 ip addr del "$address/64" dev eth0; done
lab_in fra-2 ip addr add fd00:1:2::77/128 dev eth0 nodad valid_lft 600 preferred_lft 600
ok 'a leased /128 is a primary address' soon names fra-2 'vip fd00:1:2::77 of service leased is ignored: it is a primary address'
tap_end
