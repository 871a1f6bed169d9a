#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Programs on the mesh's own machines use VIPs as clients do: on an edge, on workers with and without the backend, and in
# containers behind them, whose packets the host masquerades.
# Long: a special host setup
#
#   fra-1 edge      fra-2 worker with the backends      fra-3 worker without      fra-N-box a container on it
# Meshes: managed and manual
. tests/net/net.sh

V4=198.51.100 V6=2001:db8:100:
lab_up
lab_region fra
for n in 1 2 3; do lab_node fra-$n fra; done
lab_client c fra
LAB_PUBLIC[fra-2]=none LAB_PUBLIC[fra-3]=none
lab_mesh
for n in fra-1 fra-2; do
	lab_container $n
	lab_in $n sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1 net.ipv4.conf.all.rp_filter=1
	lab_in $n nft -f - <<-N
		table inet nat {
			chain post {
				type nat hook postrouting priority 100
				oifname eth0 ip saddr 10.88.0.0/16 masquerade
				oifname eth0 ip6 saddr fd88::/16 masquerade
			}
		}
	N
done
# Who is behind the VIPs .N and ::N: service N at these addresses. 3 is in the container on fra-2.
WHERE=(- fra-2 fra-1 fra-2-box)
AT4=(- "$(lab_addr4 fra-2)" "$(lab_addr4 fra-1)" 10.88.1.2) AT6=(- "$(lab_addr6 fra-2)" "$(lab_addr6 fra-1)" fd88:1::2)
for s in 1 2 3; do
	lab_web "${WHERE[s]}" "${WHERE[s]}" 8080 "${AT4[s]}" "[${AT6[s]}]"
	lab_echo "${WHERE[s]}" "${WHERE[s]}" 5300
done
# ip lists all namespaces at its start, and warns of one that another lab is just creating or deleting.
for n in fra-1 fra-2 fra-3; do lab_app rules-$n $n unshare -m sh -c 'mount -t tmpfs none /run/netns && exec ip monitor rule'; done
lab_start_all

service() { # N
	local node=${WHERE[$1]%-box}
	lab_ctl fra-1 service add "web$1" --vip $V4.$1 --vip $V6:$1 --port tcp/80 >/dev/null &&
		lab_ctl fra-1 service add "echo$1" --vip $V4.$1 --vip $V6:$1 --port udp/7 >/dev/null &&
		lab_wait "echo$1 at $node" 10 lab_ctl "$node" route show "echo$1" || return 1
	for a in "${AT4[$1]}" "[${AT6[$1]}]"; do
		lab_ctl "$node" backend add "web$1" "$a:8080" >/dev/null && lab_ctl "$node" backend add "echo$1" "$a:5300" >/dev/null || return 1
	done
}
services() {
	service 1 && service 2 && service 3 && lab_ctl fra-1 wait --converged >/dev/null || return 1
	for s in 1 2 3; do
		lab_wait "service $s" 10 web c "[$V6:$s]" / && lab_wait "service $s" 10 web c $V4.$s / || return 1
	done
}
ok 'services' services || tap_end

asked() { printf '%s' "$1" | udp_ask "$2" "$3" 7; }
unconnected() { # SPACE ADDRESS: from a socket that isn't connected
	local to=UDP4-SENDTO:$2:7
	case $2 in *:*) to="UDP6-SENDTO:[$2]:7" ;; esac
	# Done with the answer, not with socat, which keeps its errors open until it ends.
	dd bs=4096 count=1 status=none < <(exec 2>/dev/null && printf whoami | lab_in "$1" socat -t 5 - "$to")
}
big() { lab_in "$1" curl -gsf -m 20 -r 0-8388607 "http://$2/big" | sha256sum; }
BIG=$(head -c 8388608 "$LAB_DIR/big" | sha256sum)

# served SPACE VIP WHO SEEN: WHO answers and says that it saw that address, over TCP and UDP; large answers come whole.
served() {
	local host=$2
	case $host in *:*) host="[$host]" ;; esac
	like "$(web "$1" "$host" /)" "$3 $4 *" && is "$(big "$1" "$host")" "$BIG" &&
		like "$(asked whoami "$1" "$2")" "$3 $4 *" && like "$(unconnected "$1" "$2")" "$3 $4 *" &&
		is "$(asked 'size 4000' "$1" "$2" | wc -c)" 4000
}
# from SPACE N WHAT: a client at SPACE of service N. A socket on the client's own machine sees the VIP, all others see that machine.
from() {
	local node=${1%-box} seen4 seen6
	seen4=$(lab_addr4 "$node") seen6=$(lab_addr6 "$node")
	if [ "$node" = "${WHERE[$2]}" ]; then seen4=$V4.$2 seen6=$V6:$2; fi
	ok "$1 asks $3, IPv4" served "$1" $V4.$2 "${WHERE[$2]}" "$seen4"
	ok "$1 asks $3, IPv6" served "$1" $V6:$2 "${WHERE[$2]}" "$seen6"
}
for n in fra-1 fra-3 fra-1-box; do from $n 1 'another node'; done
for n in fra-2 fra-2-box; do from $n 2 'another node'; done
for n in fra-2 fra-2-box; do from $n 1 'its own node'; done
for n in fra-1 fra-1-box; do from $n 2 'its own node'; done
for n in fra-2 fra-2-box; do from $n 3 'a container on its own node'; done

# A single rule would slow the host's route lookups for good, even if it were deleted at once.
had_no_rule() { is "$(cat "$LAB_DIR/app-rules-$1.log")" ''; }
for n in fra-1 fra-2 fra-3; do ok "$n has never had a routing rule" had_no_rule $n; done

# An address that came later, on lo, which the default route prefers as the source.
sees() { like "$(web "$1" "$2" /)" "$3 *"; }
source_of_default() {
	lab_in fra-1 ip addr add 10.1.1.200/32 dev lo && lab_in fra-1 ip route replace default via 10.1.1.1 src 10.1.1.200 &&
		lab_wait 'another source' 10 sees fra-1 $V4.1 'fra-2 10.1.1.200' && sees fra-1 $V4.2 "fra-1 $V4.2"
}
ok "the source is the default route's" source_of_default

# Without a default route the way leads through the mesh device, and the client has its mesh address.
no_default() {
	lab_in fra-3 ip route add 10.1.0.0/16 via 10.1.3.1 && lab_in fra-3 ip route del default && lab_in fra-3 ip -6 route del default &&
		lab_wait 'a default route through the mesh' 10 lab_in fra-3 ip -6 route get $V6:1 && lab_wait 'the same' 10 lab_in fra-3 ip route get $V4.1
}
ok 'fra-3 loses its default routes' no_default
ok 'fra-3 asks another node, IPv4' served fra-3 $V4.1 fra-2 "$(lab_mesh4 fra-3)"
ok 'fra-3 asks another node, IPv6' served fra-3 $V6:1 fra-2 "$(lab_mesh6 fra-3)"
ok '... and has rules now' soon grep -q 'proto 238' "$LAB_DIR/app-rules-fra-3.log"

# Only what the edge itself sends, and what its containers send, gets around the announce route. DNAT gets a packet past the programs.
lab_in fra-1 nft -f - <<-N
	table inet outside {
		chain pre {
			type nat hook prerouting priority -100
			udp dport 7007 dnat ip to $V4.1:7
			udp dport 7007 dnat ip6 to [$V6:1]:7
		}
		chain post { type nat hook postrouting priority 0; ct status dnat masquerade; }
	}
N
only_from_inside() { # ADDRESS
	soon udp_whoami fra-1-box "$1" 7007 && ! printf whoami | lab_in c "$OUT/lab/udpask" "$1" 7007 300
}
ok 'a packet from outside is not routed to a VIP, IPv4' only_from_inside "$(lab_addr4 fra-1)"
ok 'a packet from outside is not routed to a VIP, IPv6' only_from_inside "$(lab_addr6 fra-1)"

# fra-2's bridge gets the subnet of a client. Only a lost reply can show that.
lab_in fra-2 sysctl -qw net.ipv{4,6}.neigh.br0.retrans_time_ms=100
is_unreachable() { like "$(lab_in fra-2 bash -c ": >/dev/tcp/$1/80" 2>&1)" '*No route to host*'; }
ok "fra-2's own connection finds no neighbour" is_unreachable 10.88.1.99
lab_addr fra-2 br0 2001:db8:c:1::ffff/64
ok 'a client in a local subnet is served, IPv6' soon web c "[$V6:1]" /
ok '... while IPv4 still has no rule' is "$(lab_in fra-2 ip -4 rule | wc -l)" 3
lab_addr fra-2 br0 192.0.2.30/28
ok 'a client in a local subnet is served, IPv4' soon udp_whoami c $V4.1 7
lab_in fra-1 ip rule add to 192.0.2.16/28 prohibit
ok "another program's rule brings edge's rules" soon grep -q 'to 192.0.2.16/28 .*proto 238' "$LAB_DIR/app-rules-fra-1.log"
ok '... and the edge still reaches its VIPs' soon web fra-1 $V4.2 /

left() { { lab_in fra-1 ip rule; lab_in fra-1 ip -6 rule; lab_in fra-1 ip route show table all; lab_in fra-1 ip -6 route show table all; } | grep -E "$1"; }
gone() { ! left "$1"; }
withdrawn() {
	lab_ctl fra-1 service rm web2 >/dev/null && lab_ctl fra-1 service rm echo2 >/dev/null && lab_wait 'its routes to go' 10 gone '(100.2|100::2) ' &&
		left "$V4.1 .*table local" >/dev/null
}
ok 'a VIP that goes takes its routes with it' withdrawn
detached() {
	lab_kill fra-1 edged TERM && lab_kill fra-1 edgefwd TERM && left 'proto 237' >/dev/null &&
		lab_in fra-1 "$OUT/edgefwd" -c "$LAB_DIR/fra-1/edge.conf" --detach && gone '(proto|table) 23[78]'
}
ok '--detach leaves neither rules nor routes' detached
tap_end
