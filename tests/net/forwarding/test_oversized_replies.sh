#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Replies that are too big: for the edge's uplink, and for a later link whose router tells another edge.
# Long: the first large reply on each path is lost and waited for
# Meshes: managed and manual
. tests/net/net.sh

V4=198.51.100 V6=2001:db8:100:
lab_up
lab_region fra
lab_node fra-1 fra
lab_node fra-2 fra
lab_client c fra
lab_mesh
lab_container fra-1
for n in fra-1 fra-2; do
	lab_web $n $n 80 0.0.0.0 '[::]'
	lab_echo $n $n 5300
done
lab_dns far fra-2 53 "$(lab_addr4 fra-2)"
lab_echo box fra-1-box 5300
lab_start_all

# fra-2 is first, so that none of its rows remembers fra-1.
services() {
	local n
	lab_ctl fra-2 service add web --vip $V4.1 --vip $V6:1 --port tcp/80 --policy local=prefer &&
		lab_ctl fra-2 service add echo --vip $V4.2 --vip $V6:2 --port udp/7 --policy local=prefer &&
		lab_ctl fra-2 service add dns --vip $V4.3 --port udp/53 &&
		lab_ctl fra-2 service add box --vip $V4.4 --vip $V6:4 --port udp/7 &&
		lab_ctl fra-2 backend add dns "$(lab_addr4 fra-2):53" || return 1
	for n in fra-2 fra-1; do
		lab_wait 'the services' 10 lab_ctl $n route show box || return 1
		for a in "$(lab_addr4 $n)" "[$(lab_addr6 $n)]"; do
			lab_ctl $n backend add web "$a:80" && lab_ctl $n backend add echo "$a:5300" || return 1
		done
	done
	lab_ctl fra-1 backend add box 10.88.1.2:5300 && lab_ctl fra-1 backend add box '[fd88:1::2]:5300' &&
		lab_ctl fra-1 wait --converged
}
forget() { for n in fra-1 fra-2 fra-1-box; do lab_in $n ip route flush cache && lab_in $n ip -6 route flush cache; done; }
sized() { is "$(printf 'size %d' "$2" | lab_in c "$OUT/lab/udpask" "$1" 7 500 | wc -c)" "$2"; } # VIP BYTES
ok 'four services' services

# ---- the router sends its own errors to fra-2, while clients reach fra-1
lab_in r-fra ip link set c mtu 1280
lab_in r-fra ip route add "$LAB_VIP4" via "$(lab_addr4 fra-2)" table 9
lab_in r-fra ip -6 route add "$LAB_VIP6" via "$(lab_addr6 fra-2)" table 9
lab_in r-fra ip rule add iif lo table 9
lab_in r-fra ip -6 rule add iif lo table 9
download() { forget && is "$(lab_in c curl -gsS -m 10 -r 0-99999 "http://$1/big" | wc -c)" 100000; }
ok 'the error reaches the other edge: an IPv4 download goes on' soon download $V4.1
ok '  and an IPv6 download' soon download "[$V6:1]"
forget
ok '  an IPv4 UDP server learns the MTU' soon sized $V4.2 1400
ok '  and an IPv6 UDP server' soon sized $V6:2 1400
lab_in r-fra ip link set c mtu 1500

# ---- the edge's uplink is narrower than the backends' interfaces
forget
lab_in fra-1 ip link set eth0 mtu 1460
lab_in r-fra ip link set fra-1 mtu 1460
for n in fra-1 fra-2; do lab_in $n ip link set "${LAB_WG_DEV[$n]}" mtu 1380; done
resolves() { lab_in c kdig +notcp +bufsize=8192 +retry=0 +time=2 @$V4.3 "$1.lab" TXT | grep "Received $2 B"; }
ok "a name server's answer of 1.6 kB is fragmented" soon resolves big '1[56][0-9][0-9]'
ok '  and one of 4 kB' soon resolves huge '4[01][0-9][0-9]'
has_counted() { [ "$(counter fra-1 reply_split)" -ge 6 ]; }
ok '  the fragments are counted' soon has_counted
for size in 1440 3000; do
	for vip in $V4.4 $V6:4; do
		forget
		ok "$size bytes from a container on the edge, $vip" soon sized "$vip" $size
	done
done
tap_end
