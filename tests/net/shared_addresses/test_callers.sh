#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# An edge's programs, containers and VPN users call its shared address and an anycast VIP.
#
#   phone (WireGuard), laptop (tun), fra-1-box, lan ── fra-1, the edge ── fra-2, a worker
. tests/net/net.sh

lab_up
lab_region fra
for n in fra-1 fra-2; do lab_node $n fra; done
lab_client c fra
SHARED=("$(lab_addr4 fra-1)" "$(lab_addr6 fra-1)") ANYCAST=(198.51.100.1 2001:db8:100::1)
LAB_PUBLIC[fra-2]=none
LAB_EXTRA[fra-1]=$(printf '[edge]\nshare = %s\nshare = %s\n[mesh]\nendpoint = %s' "${SHARED[@]}" "${SHARED[0]}:$LAB_WG_PORT")$'\n'
lab_mesh
lab_container fra-1
lab_in fra-1 sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1 net.ipv4.conf.all.rp_filter=1
for space in phone laptop lan; do lab_add_space $space; done

connect() { # SPACE ITS-DEVICE EDGE'S-DEVICE SUBNET EDGE'S-MTU
	lab_in fra-1 ip link set "$3" mtu "$5" up && lab_addr fra-1 "$3" "10.66.$4.1/24" "fd66:$4::1/64" &&
		lab_in "$1" ip link set "$2" up && lab_addr "$1" "$2" "10.66.$4.2/24" "fd66:$4::2/64" &&
		lab_in "$1" ip route add default via "10.66.$4.1" && lab_in "$1" ip -6 route add default via "fd66:$4::1"
}
tun() { # SPACE OWN-NAME PEER'S-NAME
	lab_app "tun-$1" "$1" socat TUN,tun-name=tun0,iff-no-pi "UNIX-SENDTO:$LAB_DIR/$3.sock,bind=$LAB_DIR/$2.sock"
}
tun fra-1 server laptop
tun laptop laptop server
for space in fra-1 laptop; do lab_wait "tun0 of $space" 20 lab_in $space ip link show tun0 || exit 1; done
connect laptop tun0 tun0 1 1300
lab_link fra-1 eth1 lan eth0
connect lan eth0 eth1 2 1500

# The service on port 7000 + N has its backend in WHERE[N], on port 8000 + N.
WHERE=(fra-2 fra-1 fra-1-box)
AT4=("$(lab_addr4 fra-2)" "${SHARED[0]}" 10.88.1.2) AT6=("$(lab_addr6 fra-2)" "${SHARED[1]}" fd88:1::2)
for s in 0 1 2; do
	lab_echo "${WHERE[s]}" "${WHERE[s]}" 800$s
	lab_app tcp$s "${WHERE[s]}" socat TCP6-LISTEN:800$s,ipv6only=0,fork,reuseaddr EXEC:cat,nofork
done
lab_start_all

# This VPN comes while edge runs. Its users are masqueraded, and the other callers are routed.
SERVER=wg${LAB_TAG}s PHONE=wg${LAB_TAG}p
lab_link fra-1 air phone air
lab_addr fra-1 air 10.67.0.1/24
lab_addr phone air 10.67.0.2/24
mkdir "$LAB_DIR/phone"
LAB_WG_PORT=51821 lab_wg_device fra-1 "$SERVER"
lab_wg_device phone "$PHONE"
lab_in fra-1 wg set "$SERVER" peer "${LAB_WG_PUB[phone]}" allowed-ips 10.66.3.2,fd66:3::2
lab_in phone wg set "$PHONE" peer "${LAB_WG_PUB[fra-1]}" allowed-ips 0.0.0.0/0,::/0 endpoint 10.67.0.1:51821
connect phone "$PHONE" "$SERVER" 3 1280
lab_in fra-1 nft "add table inet n; add chain inet n out { type nat hook postrouting priority 100; }
	add rule inet n out iifname $SERVER oifname eth0 masquerade"

answers() { like "$(udp_whoami "$1" "$2" "$3")" "$4 *"; } # SPACE ADDRESS PORT 'BACKEND [CLIENT]'
publish() {
	local s node a
	for s in 0 1 2; do
		node=${WHERE[s]%-box}
		lab_ctl "$node" service add s$s --vip shared --vip shared6 --vip "${ANYCAST[0]}" --vip "${ANYCAST[1]}" \
			--port tcp/700$s --port udp/700$s || return 1
		for a in "${AT4[s]}" "[${AT6[s]}]"; do lab_ctl "$node" backend add s$s "$a:800$s" --check none || return 1; done
	done
	lab_ctl fra-1 wait --converged || return 1
	for a in "${SHARED[@]}" "${ANYCAST[@]}"; do
		for s in 0 1 2; do soon answers c "$a" 700$s "${WHERE[s]}" || return 1; done
	done
}
ok 'control: a client from outside is served' publish || tap_end

head -c 200000 /dev/urandom >"$LAB_DIR/data"
stream() { # SPACE ADDRESS PORT
	local host=$2
	[[ $host != *:* ]] || host=[$host]
	lab_in "$1" timeout $((20 * ${LAB_SLOW:-1})) socat -t 200 - "TCP:$host:$3,connect-timeout=5" <"$LAB_DIR/data"
}
echoes() { stream "$@" | cmp - "$LAB_DIR/data"; }
served() { # SPACE SERVICE ADDRESS...
	local a
	for a in "${@:3}"; do
		echo "at $a"
		answers "$1" "$a" "700$2" "${WHERE[$2]}" && echoes "$1" "$a" "700$2" || return 1
	done
}
for space in fra-1 fra-1-box laptop phone lan; do
	for s in 0 1 2; do
		ok "$space reaches ${WHERE[s]} at the shared address" served $space $s "${SHARED[@]}"
		ok "$space reaches ${WHERE[s]} at the VIP" served $space $s "${ANYCAST[@]}"
	done
done
ok 'the placeholders work' served fra-1 0 192.0.0.8 100:0:0:1::1
ok 'a routed caller of the VIP keeps its address' answers laptop "${ANYCAST[0]}" 7000 'fra-2 10.66.1.2'
ok 'a caller of the shared address is masqueraded' answers laptop "${SHARED[0]}" 7000 "fra-2 ${SHARED[0]}"

for a in "${SHARED[@]}"; do
	for call in fra-1:7000 fra-1:7001 phone:7000 phone:7001 fra-1-box:7002; do
		ok "a large datagram to $a, $call" is "$(head -c 4000 /dev/zero | udp_ask "${call%:*}" "$a" "${call#*:}" | wc -c)" 4000
	done
done
for a in 192.0.0.8 100:0:0:1::1; do
	ok "a large datagram from the edge to a container, at $a" is "$(head -c 4000 /dev/zero | udp_ask fra-1 $a 7002 | wc -c)" 4000
done
ok 'a socket that is bound to the uplink reaches the placeholder' \
	is "$(echo x | lab_in fra-1 socat -t 20 - TCP:192.0.0.8:7000,so-bindtodevice=eth0,connect-timeout=5)" x
ok "a VPN user reaches the host's own port" echoes phone "${SHARED[0]}" 8001
ok 'so does the host' answers fra-1 "${SHARED[1]}" 8001 "fra-1 ${SHARED[1]}"

# The link to this caller is narrow only on the router before it, whose ICMP errors must reach the backend.
lab_add_space far
lab_link lan far far eth0
lab_in lan sysctl -qw net.ipv4.ip_forward=1
lab_addr lan far 10.68.0.1/24
lab_addr far eth0 10.68.0.2/24
lab_in far ip route add default via 10.68.0.1
lab_in lan ip route add 10.68.0.2 dev far mtu lock 1000
lab_in fra-1 ip route add 10.68.0.0/24 via 10.66.2.2
for s in 0 1 2; do ok "${WHERE[s]} learns the path MTU to a caller" served far $s "${SHARED[0]}"; done

is_refused() { like "$(stream "$1" "${SHARED[0]}" 7003 2>&1)" '*refused*'; }
lab_ctl fra-1 service add empty --vip shared --port tcp/7003 >/dev/null
lab_ctl fra-1 service set empty reject=on >/dev/null
has_rejected() { is_refused fra-1 && [ "$(counter fra-1 rejected)" -gt 0 ]; }
ok 'a service without backends refuses the host' soon has_rejected
ok '... and a VPN user' is_refused phone

# Nothing listens on this backend's port, but the service would answer there.
lab_ctl fra-1 backend add s0 "${SHARED[0]}:7000" --check tcp:interval=200ms >/dev/null
is_failing() { lab_ctl fra-1 --json backend list | jq -e '[.backends[]|select(.health=="failing")]|length==1'; }
ok "a health check is not balanced" soon is_failing
lab_echo late fra-1 7002
ok 'the host reaches its own program on a service port' soon answers fra-1 "${SHARED[0]}" 7002 late
ok '... and a VPN user reaches the service' answers phone "${SHARED[0]}" 7002 fra-1-box
tap_end
