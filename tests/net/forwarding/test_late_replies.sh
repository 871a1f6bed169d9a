#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Protocols that don't answer at once, and clients that ask more than one address of a server: each answer comes from the address that was
# asked. The worker's programs run on a clock that is fifty times as fast, so minutes take seconds.
# Long: it waits for flows to expire
# Meshes: managed and manual
. tests/net/net.sh
lab_up
lab_region fra
for n in 1 2 3; do lab_node fra-$n fra; done
lab_client c fra
lab_mesh
lab_container fra-2
# Its port is published, as Docker does it.
lab_in fra-2 sysctl -qw net.ipv4.ip_forward=1
lab_in fra-2 nft -f - <<-N
	table ip nat {
		chain pre {
			type nat hook prerouting priority -100
			ip daddr $(lab_addr4 fra-2) meta l4proto { tcp, udp } th dport 5300 dnat to 10.88.1.2:5353
		}
	}
N
W=$(lab_addr4 fra-2) C=$(lab_client4 fra) VIP=198.51.100.1 OTHER=198.51.100.2 BOXED=198.51.100.3
lab_echo fra-2 fra-2 7000
lab_dns fra-2 fra-2 5353 "$W"
lab_dns box fra-2-box 5353 10.88.1.2
lab_web fra-2 fra-2 80 "$W"
lab_app feed fra-2 socat TCP-LISTEN:7000,fork,reuseaddr SYSTEM:'sleep 4; echo news'
for n in 2 3; do for p in 1 2; do lab_app "log$n$p" fra-$n socat -u UDP-RECV:514$p "CREATE:$LAB_DIR/log$n$p"; done; done
lab_start_all
lab_kill fra-2 edgefwd TERM
: >"$LAB_DIR/fra-2/edgefwd.log"
LAB_FROM=lab/fast/ lab_start fra-2 edgefwd
lab_wait 'edged at it' 120 grep -q peer_connected "$LAB_DIR/fra-2/edgefwd.log"

serve() { # NAME VIP PORT... -- BACKEND...
	local args=() name=$1 vip=$2
	shift 2
	while [ "$1" != -- ]; do args+=(--port "$1"); shift; done
	shift
	lab_ctl fra-1 service add "$name" --vip "$vip" "${args[@]}" ${POLICY:+--policy "$POLICY"} >/dev/null || return 1
	lab_wait "$name" 10 lab_ctl fra-2 route show "$name" && lab_wait "$name" 10 lab_ctl fra-3 route show "$name" || return 1
	while [ $# -gt 0 ]; do lab_ctl "$1" backend add "$name" "$2" >/dev/null || return 1; shift 2; done
}
ok 'services' serve any $VIP udp/7000 tcp/7000 -- fra-2 "$W:7000"
ok '... a name server with two names' serve ns1 $VIP udp/53 -- fra-2 "$W:5353"
ok '... the second' serve ns2 $OTHER udp/53 -- fra-2 "$W:5353"
ok '... a name server in a container' serve ns3 $BOXED udp/53 tcp/53 -- fra-2 10.88.1.2:5353
ok '... a web server' serve web $VIP tcp/80 -- fra-2 "$W:80"
POLICY=hash=packet
ok '... receivers of log lines' serve log $VIP udp/514 -- fra-2 "$W:5141" fra-2 "$W:5142" fra-3 "$(lab_addr4 fra-3):5141" fra-3 "$(lab_addr4 fra-3):5142"
lab_ctl fra-1 wait --converged >/dev/null

listen() { is "$(lab_in c timeout 12 socat -u "TCP:$1:7000" -)" news; }
late() { is "$(printf 'late %u' "$2" | lab_in c "$OUT/lab/udpask" "$1" 7000 $(($2 + 3000)))" "late $2"; }
ok 'TCP: a client that only listens hears the server after 200 s' listen $VIP
ok 'UDP: the only answer comes after 50 s' late $VIP 1000
ok '... after 10 minutes' late $VIP 12000

ask() { is "$(dns c "$1" "$2" -b "$C#$3")" fra-2; }
both() { # PORT
	ask $VIP 53 "$1" && ask "$W" 5353 "$1" && ask $OTHER 53 "$1" && ask "$W" 5353 "$1" && ask $VIP 53 "$1"
}
ok 'one port asks two VIPs and the machine itself by turns' both 40001
ok '... from port 53' both 53
boxed() { # PORT [OPTION]: the container by its VIP and by the port that its machine publishes
	for where in "$BOXED 53" "$W 5300" "$BOXED 53" "$W 5300"; do
		# shellcheck disable=SC2086 # address and port
		is "$(dns c $where -b "$C#$1" "${@:2}")" box || return 1
	done
}
ok 'the same of a container' boxed 40011
echo 'whoami.lab TXT' >"$LAB_DIR/question"
lab_in c dnsperf -s $BOXED -d "$LAB_DIR/question" -c 400 -q 400 -Q 2000 -l 1 >"$LAB_DIR/perf"
ok '... by a client that has asked its VIP from hundreds of ports' is "$(for _ in $(seq 20); do dns c "$W" 5300; done | sort | uniq -c | xargs)" '20 box'
# The server closes first, or the port would rest at the client.
get() {
	printf 'GET / HTTP/1.0\r\nHost: x\r\n\r\n' |
		lab_in c socat -T 5 STDIO,ignoreeof "TCP:$1:80,sourceport=$2,reuseaddr" >"$LAB_DIR/got" && grep -q '^fra-2' "$LAB_DIR/got"
}
ok 'a connection to the VIP, and to the machine itself, from one port' eval "get $VIP 40003 && get $W 40003 && get $VIP 40003"
at_once() { # the VIP has not answered yet when the machine itself is asked, from the same port
	local rc=0
	printf 'late 500' | lab_in c socat -t 2 - "UDP:$VIP:7000,bind=:40005,reuseaddr" >"$LAB_DIR/first" &
	lab_wait 'the question' 5 has_flow || rc=1
	printf 'late 501' | lab_in c socat -t 2 - "UDP:$W:7000,bind=:40005,reuseaddr" >"$LAB_DIR/second"
	wait $!
	is "$(cat "$LAB_DIR/first") $(cat "$LAB_DIR/second")" 'late 500 late 501' && return $rc
}
has_flow() { [ "$(counter fra-1 forwarded)" -gt 0 ]; }
ok 'both at once, by UDP' at_once

own() { # fra-2's name server's port, towards a client that has asked it
	lab_app notify c socat -u UDP-RECVFROM:162 "SYSTEM:echo \$SOCAT_PEERADDR >$LAB_DIR/notified"
	lab_app_kill dns-fra-2
	soon eval 'lab_in c ss -Hlun "sport = 162" | grep . && ! lab_in fra-2 ss -Hlun "sport = 5353" | grep .' || return 1
	echo notify | lab_in fra-2 socat -u - "UDP:$C:162,sourceport=5353,reuseaddr"
	lab_wait 'the notify' 5 test -s "$LAB_DIR/notified"
	is "$(cat "$LAB_DIR/notified")" "$W"
}
ok 'what the server begins by itself, from the same port, comes from its own address' own

for i in $(seq 200); do echo "message $i"; sleep 0.005; done | lab_in c socat -u - UDP-SENDTO:$VIP:514
spread() {
	local f
	for f in "$LAB_DIR"/log??; do [ "$(grep -c message "$f")" -ge 20 ] || { grep -c message "$LAB_DIR"/log??; return 1; }; done
}
ok 'hash=packet: one sender reaches all four receivers' lab_wait 'lines' 5 spread
ok 'a datagram that no router may cut, and the mesh has no room for, arrives the first time' \
	is "$(lab_in c "$OUT/lab/udpmtu" $VIP 7000 1472 df 3000)" 'echo 1472'
tap_end
