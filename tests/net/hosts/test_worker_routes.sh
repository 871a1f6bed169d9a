#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Replies return through the mesh whatever the worker's routes say. The worker's own traffic and its direct clients still obey them.
# Long: many routing setups in turn
. tests/net/net.sh

V4=198.51.100.1 V6=2001:db8:100::1
lab_up
lab_region fra
lab_node fra-1 fra
lab_node fra-2 fra
LAB_PUBLIC[fra-2]=none
lab_client c fra
lab_mesh
lab_container fra-2
W4=$(lab_addr4 fra-2) W6=$(lab_addr6 fra-2) C4=$(lab_client4 fra) C6=$(lab_client6 fra)
NET4=192.0.2.16/28 NET6=2001:db8:c:1::/64
worker() { lab_in fra-2 "$@"; }
both() { worker ip -4 "$@" && worker ip -6 "$@"; }
routes() { for net in "${@:3}"; do echo "route $1 $net $2"; done | worker ip -batch -; } # VERB WAY PREFIX...
for space in fra-2 fra-2-box; do
	lab_echo $space $space 40000
	lab_web $space $space 8080 0.0.0.0 '[::]'
done
lab_echo c c 7000
# The worker's own sockets would take the detour if they got a backend's port.
worker sysctl -qw net.ipv4.conf.all.rp_filter=1 net.ipv4.ip_local_reserved_ports=39999-40000
worker ip route add 10.1.1.0/24 via 10.1.2.1
worker ip tuntap add mode tun name vpn0
lab_app vpn fra-2 socat -u TUN,tun-name=vpn0,iff-up,iff-no-pi "CREATE:$LAB_DIR/vpn"
worker ip link set vpn0 up
lab_addr fra-2 vpn0 10.64.0.2/32 fd64::2/128
routes add 'dev vpn0 table 52' 0.0.0.0/0 ::/0
routes 'add throw' 'table 52' 10.1.0.0/16 10.88.0.0/16 fd00::/16 fd88::/16
both rule add priority 5270 lookup 52
lab_start_all

publish() { # NAME PORT ADDRESS4 ADDRESS6 BACKEND-PORT
	lab_ctl fra-2 service add "$1" --vip $V4 --vip $V6 --port "$2" &&
		lab_ctl fra-2 backend add "$1" "$3:$5" --check none && lab_ctl fra-2 backend add "$1" "[$4]:$5" --check none
}
{
	publish echo udp/6-7 "$W4" "$W6" 39999 && publish web tcp/80 "$W4" "$W6" 8080 &&
		publish box-echo udp/8 10.88.1.2 fd88:1::2 40000 && publish box-web tcp/81 10.88.1.2 fd88:1::2 8080
} >/dev/null || lab_die 'the services cannot be added'

ask() { printf %s "$4" | lab_in "$1" "$OUT/lab/udpask" "$2" "$3" $((500 * ${LAB_SLOW:-1})); } # SPACE ADDRESS PORT TEXT
serves() { # VIP HOST CLIENT
	like "$(ask c "$1" 7 whoami)" "fra-2 *$3 *" && is "$(ask c "$1" 7 'size 4000' | wc -c)" 4000 &&
		like "$(ask c "$1" 8 whoami)" "fra-2-box *$3 *" &&
		like "$(web c "$2:80" /)" "fra-2 $3 *" && like "$(web c "$2:81" /)" "fra-2-box $3 *"
}
# The direct clients are on the uplink's subnet and behind the bridge. They accept replies only from the address that they asked.
serves_all() {
	serves $V4 $V4 "$C4" && serves $V6 "[$V6]" "$C6" &&
		like "$(ask r-fra "$W4" 40000 whoami)" 'fra-2 *' && like "$(ask r-fra "$W6" 40000 whoami)" 'fra-2 *' &&
		like "$(ask fra-2-box 10.88.1.1 40000 whoami)" 'fra-2 *' && like "$(web r-fra "$W4:8080" /)" 'fra-2 *'
}
enters_vpn() { # TEXT
	worker bash -c "echo $1 >/dev/udp/$C4/7000" && grep -qa "$1" "$LAB_DIR/vpn"
}
fails_at_once() { # ERROR
	local to
	for to in {tcp,udp}/{"$C4","$C6"}; do
		like "$(worker timeout 5 bash -c ": >/dev/$to/7000" 2>&1)" "*$1*" || return 1
	done
}
is_cut_off() { ! ask fra-2 "$C4" 7000 whoami; }
detours() { both rule show | grep 'proto 238'; both route show table all proto 238; }

ok "a VPN with Tailscale's rules, started before edge" soon serves_all
ok "... takes the worker's own traffic" soon enters_vpn tailscale
both rule del priority 5270

routes add 'dev vpn0' 0.0.0.0/1 128.0.0.0/1 2000::/3
ok "a VPN with OpenVPN's routes" soon serves_all
ok "... takes the worker's own traffic" soon enters_vpn openvpn
routes del 'dev vpn0' 0.0.0.0/1 128.0.0.0/1 2000::/3

routes add 'dev vpn0 table 51820' 0.0.0.0/0 ::/0
both rule add not fwmark 51820 table 51820
both rule add table main suppress_prefixlength 0
ok "a VPN with wg-quick's rules" soon serves_all
ok "... takes the worker's own traffic" soon enters_vpn wg-quick
routes add 'dev br0' $NET4 $NET6
ok "... and a bridge has the client's subnet" soon serves_all
routes del 'dev br0' $NET4 $NET6
routes 'replace unreachable' 'table 51820' 0.0.0.0/0 ::/0
ok "... and the VPN's table rejects everything" soon serves_all
ok "... including the worker's own connections" fails_at_once 'No route to host'
both rule del table 51820
both rule del table main suppress_prefixlength 0

routes 'add blackhole' '' 0.0.0.0/1 128.0.0.0/1 2000::/3
ok 'blackhole routes' soon serves_all
ok "... stop the worker's own connections" fails_at_once 'Invalid argument'
routes 'del blackhole' '' 0.0.0.0/1 128.0.0.0/1 2000::/3

worker ip -4 rule add to $NET4 prohibit
worker ip -6 rule add to $NET6 prohibit
ok 'prohibit rules' soon serves_all
ok "... stop the worker's own connections" fails_at_once 'Permission denied'
both rule del prohibit

routes add 'via 10.1.2.99' $NET4
routes add 'via fd00:1:2::99' $NET6
ok 'a dead gateway' soon serves_all
ok "... loses the worker's own traffic" is_cut_off
# The kernel deletes failed neighbour entries. The new route shows that edgefwd has looked since.
for gateway in 10.1.2.99 fd00:1:2::99; do worker ip neigh flush to $gateway; done
routes 'add blackhole' '' 203.0.113.0/24
has_detour() { like "$(detours)" "*$1*"; }
soon has_detour 203.0.113.0/24
ok '... and no reply is lost when the kernel forgets the gateway' serves_all
routes del '' $NET4 $NET6 203.0.113.0/24

both route del default
ok 'no default route' soon serves_all
ok '... and the worker reaches a VIP' soon ask fra-2 $V6 7 whoami
ok '... but its other connections fail at once' fails_at_once 'Network is unreachable'

routes add 'dev eth0' $NET4 $NET6
ok "the uplink has the client's subnet" soon serves_all
ok "... which loses the worker's own traffic" is_cut_off
ok 'edgefwd has logged no failure' is "$(grep mesh_default_failed "$LAB_DIR/fra-2/edgefwd.log")" ''
lab_kill fra-2 edgefwd TERM
lab_kill fra-2 edged KILL
ok '... and replies return without the daemons' soon serves_all
ok 'the detours exist' like "$(detours)" '*sport 39999-40000*encap bpf*'
ok 'detach succeeds' worker "$OUT/edgefwd" -c "$LAB_DIR/fra-2/edge.conf" --detach
ok '... and removes them' is "$(detours)" ''
tap_end
