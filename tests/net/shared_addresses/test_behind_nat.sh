#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Two edges share their own addresses, one of them behind one-to-one NAT. Two workers are behind different NATs, with the same private
# address, and cannot reach each other.
# Long: it sets up and joins four machines
. tests/net/rented.sh
. tests/lab/outbound.sh
LAB_TIMERS=real # nodes that cannot reach each other must not count as failed

VPS=203.0.113.10 VPS6=2001:db8:a::10 CLOUD=198.18.3.10 WORKER=192.168.1.20
RESERVED=net.ipv4.ip_local_reserved_ports

refuses() { # TEXT MACHINE COMMAND...
	local said
	! said=$(on "${@:2}" 2>&1) && like "$said" "*$1*"
}
answers() { like "$(udp_whoami "${4:-client}" "$1" "$2")" "$3 *"; } # ADDRESS PORT "NAME CLIENT" [SPACE]
has_problem() { like "$(problems "$1")" "*$2*"; }
serve() { # MACHINE SERVICE BACKEND
	lab_wait "service $2" 20 on "$1" edgectl service show "$2" && on "$1" edgectl backend add "$2" "$3" --check none
}

internet
machine vps internet $VPS $VPS6
cloud cloud $CLOUD 10.0.0.2
home one 198.18.1.7 $WORKER
home two 198.18.2.7 $WORKER
start_sshd vps
on vps sysctl -qw $RESERVED=40000,50000

ok 'an address that the machine lacks is refused' \
	refuses "does not have the address $CLOUD" cloud edgectl mesh init --region b --share $CLOUD
ok 'a shared address in vip_prefix is refused' \
	refuses 'is in vip_prefix' vps edgectl mesh init --region a --share $VPS --vip-prefix 203.0.113.0/24
ok 'a first node without an endpoint is refused' refuses 'must reach the first node' one edgectl mesh init --region h --endpoint none
ok '... and nothing was written' is "$(find "$LAB_DIR"/*/etc -path '*/etc/edge*')" ''

token=$(on vps edgectl mesh init --region a --share $VPS --share $VPS6 2>"$LAB_DIR/init.log" | cut -d' ' -f4)
ok 'a worker joins from behind NAT' on one edgectl mesh join "$token" --region h
ok 'a second one joins with --endpoint none' on two edgectl mesh join "$token" --region h --endpoint none
ok 'a worker without an endpoint cannot invite' refuses 'has no endpoint' one edgectl mesh invite
lab_echo early cloud 7003
on vps edgectl service add forced --vip shared --port udp/7003 --force >/dev/null
ok 'an edge joins from behind one-to-one NAT' on cloud edgectl mesh join "$token" --region b --share 10.0.0.2 --endpoint $CLOUD

# ---- ports
ok 'the port of sshd is refused, also on another node' \
	refuses 'a program on node vps listens on port tcp/22' one edgectl service add ssh --vip shared --port tcp/22
ok "WireGuard's port is refused even with --force" \
	refuses "WireGuard's port" one edgectl service add wg --vip shared --port udp/51000-52000 --force
for name in one two; do
	lab_echo $name $name 7000
	lab_app "tcp-$name" $name socat TCP4-LISTEN:7001,fork,reuseaddr EXEC:cat
done
on one edgectl service add echo --vip shared --port udp/7000 >/dev/null
ok 'a backend is added' serve one echo $WORKER:7000
ok 'the first edge serves it, with the address of the client' eventually 30 answers $VPS 7000 "one $CLIENT"
ok 'so does the edge behind one-to-one NAT' eventually 30 answers $CLOUD 7000 "one $CLIENT"
ok 'service show lists both addresses' eventually 10 eval "[ \$(on two edgectl service show echo | grep -cE '($VPS on vps|10.0.0.2 on cloud)') = 2 ]"
ok 'a proxy cannot loop through the public side of the NAT' refuses 'its VIP' one edgectl backend add echo $WORKER:7900 --proxy $CLOUD:7000
ok 'one edge is a client of the other' answers $CLOUD 7000 "one $VPS" vps
ok 'a worker is a client of its own backend' answers $VPS 7000 one one
ok 'an edge reaches the service by the placeholder' answers 192.0.0.8 7000 "one $VPS" vps
ok '... and behind one-to-one NAT by its public address' answers $CLOUD 7000 'one 10.0.0.2' cloud
ok '... and by its private address' answers 10.0.0.2 7000 'one 10.0.0.2' cloud
ok "a worker that has the backend's address is served" eventually 10 answers $VPS 7000 "one $VPS" two
big() { is "$(head -c 4000 /dev/zero | udp_ask client "$1" "$2" | wc -c)" 4000; }
ok 'a fragmented datagram reaches the backend' eventually 10 big $VPS 7000
lab_echo host vps 7002
ok '... and the host, on a port without a service' eventually 10 big $VPS 7002
ok 'the host answers ping' lab_in client ping -c 1 -W 10 -s 3000 $VPS
traces() { like "$(on vps edgectl trace "$1" $CLIENT:40000 "$VPS:$2" 2>&1)" "*$3*"; }
ok 'trace follows a port with a service' traces udp 7000 echo/$WORKER:7000
ok '... and one without' traces tcp 22 'goes to the host'
ok 'SSH works' is "$(login $VPS hostname 2>&1)" vps

on vps edgectl service add local --vip shared --vip shared6 --port udp/7002 --force >/dev/null
ok 'with --force, a backend listens on the shared address and port' serve vps local $VPS:7002
ok '... also over IPv6' serve vps local "[$VPS6]:7002"
ok '... and answers there' eventually 30 answers $VPS6 7002 "host $CLIENT6"
ok '... and through the other edge' eventually 30 answers $CLOUD 7002 "host $CLIENT"
ok '... and to a worker without IPv6' eventually 30 answers $VPS6 7002 host one
ok "... whose connections to the host's ports fail at once" refuses 'Network is unreachable' one socat /dev/null "TCP:[$VPS6]:22,connect-timeout=3"
ok 'SSH works over IPv6' is "$(login $VPS6 hostname 2>&1)" vps

ok 'an edge that joined later keeps its port from a forced service' has_problem vps 'forced does not get port udp/7003 of 10.0.0.2'
ok '... and its program answers' answers $CLOUD 7003 "early $CLIENT"
on vps edgectl service set forced host_ports=keep >/dev/null
forces() { on vps edgectl service set forced host_ports=take && ! has_problem vps 'does not get port udp/7003'; }
forces_again() { on vps edgectl service set forced host_ports=keep && lab_nap 5 && forces; } # as the problem's fix says
ok '... until the operator forces it again' eventually 60 forces_again
on vps edgectl service rm forced --force >/dev/null

reserves() { is "$(on "$1" sysctl -n $RESERVED)" "$2"; }
on vps edgectl service add range --vip shared --port tcp/39990-40010 >/dev/null
ok "a service's ephemeral ports are reserved" eventually 20 reserves vps 39990-40010,50000
on vps edgectl service rm range --force >/dev/null
ok "... and released, but not the operator's" eventually 20 reserves vps 40000,50000

on vps edgectl service add closed --vip shared --port tcp/22 --force >/dev/null
on vps edgectl service set closed host_ports=keep >/dev/null
ok 'status names a port that the host keeps' eventually 20 has_problem one "closed does not get port tcp/22 of $VPS"
ok '... and SSH works' is "$(login $VPS hostname 2>&1)" vps
on vps edgectl service rm closed --force >/dev/null
ok 'status names no problem on any node' eventually 30 no_problems vps cloud one two

# ---- outbound traffic
lab_app peer client $PEER serve
send_out() { # MACHINE EDGE BACKEND
	in_group "unit-$1" true
	on "$1" edgectl service add "out-$1" --vip shared --edge "$2" --port "udp/${3#*:}" &&
		on "$1" edgectl backend add "out-$1" "$3" --cgroup "$(group_dir "unit-$1")" --outbound
}
ok 'outbound backends are added' eval "send_out one vps $WORKER:7011 && send_out two cloud $WORKER:7012 && send_out vps vps $VPS:7013"
ok 'a worker sends from a shared address' soon sends_from unit-one one $CLIENT $VPS 100000 4000
ok '... also behind one-to-one NAT' soon sends_from unit-two two $CLIENT $CLOUD 100000 4000
ok '... and so does the edge itself' sends_from unit-vps vps $CLIENT $VPS
ok 'control: other programs send from the address of the home' sends_from other one $CLIENT 198.18.1.7
remove_out() { on "$1" edgectl backend rm "out-$1/$2" --force && on "$1" edgectl service rm "out-$1" --force; } # MACHINE BACKEND
ok 'the outbound backends are removed' eval "remove_out one $WORKER:7011 && remove_out two $WORKER:7012 && remove_out vps $VPS:7013"

# ---- the two workers
relayed() { on "$1" edgectl --json stats | jq '[.reasons[]|select(.name=="mesh_relayed").packets][0] // 0'; }
ok 'an edge relays between the workers' eventually 10 eval "[ \$((\$(relayed vps) + \$(relayed cloud))) -gt 0 ]"

on one edgectl service add stream --vip shared --port tcp/7001 >/dev/null
serve one stream $WORKER:7001 >/dev/null
lab_wait 'the stream service' 30 eval "echo x | lab_in client socat -t 2 - TCP:$CLOUD:7001,connect-timeout=1 | grep -q x"
mkfifo "$LAB_DIR/stream.in"
exec 3<>"$LAB_DIR/stream.in"
lab_in client socat - TCP:$CLOUD:7001 <&3 >"$LAB_DIR/stream.out" 2>&1 &
echoes() { echo "$1" >&3 && lab_wait "$1 on the connection" 60 grep -qx "$1" "$LAB_DIR/stream.out"; }
uses() { is "$(on cloud edgectl --json backend list | jq -r '[.backends[]|select(.service=="stream" and .is_usable).node]|join(" ")')" "$1"; }
ok 'a connection to the first worker is open' echoes open
serve two stream $WORKER:7001 >/dev/null
on one edgectl backend drain stream/$WORKER:7001 --force >/dev/null
ok 'the second worker takes over the service' eventually 30 uses two
ok '... and the connection continues on the first' echoes drained

lab_in r-one ip address flush dev wan
lab_addr r-one wan 198.18.1.99/24
lab_in r-one ip route add default via 198.18.1.1
ok "the worker's public address changes, and the service answers" eventually 30 answers $VPS 7000 "one $CLIENT"
# The first answers can come through a bypass, before the worker has sent anything to this edge.
has_roamed() { like "$(on vps wg show edge0 endpoints)" '*198.18.1.99:*'; }
ok '... through the new address' eventually 30 has_roamed
ok '... and the connection continues' echoes moved
ok 'status still names no problem' eventually 30 no_problems vps cloud one two
ok 'no node was ever declared dead' is "$(cat "$LAB_DIR"/*/edged.log | grep -c 'state=dead')" 0

ok 'the relay changes its WireGuard key' on vps edgectl mesh rekey
ok '... and the connection continues' echoes rekeyed
lab_in vps ip address del $VPS6/64 dev eth0
ok 'status names a shared address that is gone' eventually 30 has_problem vps "$VPS6 is on no interface"

# Both workers chose vps while it was the only edge.
lab_in internet ip link set vps down
only_vps_is_missed() { has_problem "$1" 'node vps (a) is dead' && is "$(problems "$1" | grep -E 'node (one|two)|\b(one|two) and')" ''; }
ok 'the relay fails, and the connection continues through the other edge' echoes relayed
for name in one two cloud; do ok "... and $name misses only that node" eventually 30 only_vps_is_missed $name; done

on cloud edgectl service add range --vip shared --port udp/41000 >/dev/null
ok 'the other edge reserves a port' eventually 20 reserves cloud 41000
on cloud edgectl mesh leave --yes >"$LAB_DIR/leave.log" 2>&1
ok '... and releases it when it leaves the mesh' reserves cloud ''
tap_end
