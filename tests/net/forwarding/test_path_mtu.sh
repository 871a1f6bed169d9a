#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# A home's line silently drops large packets and all fragments, in either direction. Its width changes under an open connection.
# Long: it waits for several measurements
. tests/net/rented.sh
VPS=203.0.113.10 VPS6=2001:db8:a::10 AT_HOME=192.168.1.20 AT_HOME6=fd00:1::20

line() { # BYTES-TO-HOME BYTES-FROM-HOME
	lab_in r-home nft -f - <<-RULES || lab_die 'nft failed'
		table ip line
		delete table ip line
		table ip line {
			chain narrow {
				type filter hook prerouting priority -450
				ip frag-off & 0x3fff != 0 drop
				iifname wan meta length > $1 drop
				iifname home meta length > $2 drop
			}
		}
	RULES
}
mtu_is() { # MACHINE PEER BYTES
	is "$(on "$1" edgectl --json mesh status | jq -r --arg n "$2" '.nodes[] | select(.name == $n) | "\(.path_mtu) \(.tunnel.mtu)"')" "$3 $3"
}
datagram() { is "$(lab_in "$1" "$OUT/lab/udpmtu" "$2" 7 "$3" may $((1000 * ${LAB_SLOW:-1})))" "echo $3"; } # SPACE ADDRESS BYTES
both_measure() { datagram client $VPS 1100 && mtu_is vps home "$1" && mtu_is home vps "$1"; } # BYTES
echoes() { lab_in client timeout 60 socat -t 60 - "TCP:$1:8" <"$LAB_DIR/file" | cmp - "$LAB_DIR/file"; } # ADDRESS
publish() { # NAME PROTOCOL PORT
	on home edgectl service add "$1" --vip shared --vip shared6 --port "$2/$3" && on home edgectl backend add "$1" "$AT_HOME:700$3" &&
		on home edgectl backend add "$1" "[$AT_HOME6]:700$3"
}

internet
machine vps internet $VPS $VPS6
home home 198.51.100.7 $AT_HOME
home office 198.18.0.7 192.168.2.20
lab_addr home eth0 $AT_HOME6/64
lab_in home ip -6 route add default via fd00:1::1
lab_addr r-home home fd00:1::1/64
head -c 300000 /dev/urandom >"$LAB_DIR/file"
lab_echo home home 7007
lab_app stream home socat -t 60 TCP6-LISTEN:7008,ipv6only=0,fork,reuseaddr EXEC:cat
lab_app burst home "$OUT/lab/udpburst" serve 7009
lab_in client nft 'add table inet deaf { chain in { type filter hook input priority 0; icmp type 3 drop; icmpv6 type 2 drop; }; }'

line 1280 1280
token=$(on vps edgectl --json mesh init --region ams --share $VPS --share $VPS6 | jq -r .token)
for i in $(seq 12); do on vps edgectl service add "filler$i" --vip shared --port "udp/$((100 + i))" >/dev/null; done
ok 'a node joins over a line of 1,280 bytes' on home edgectl mesh join "$token" --region home
ok '  and gets the records' soon on home edgectl route show filler12
for i in $(seq 12); do on vps edgectl service rm "filler$i" >/dev/null; done
{ publish echo udp 7 && publish stream tcp 8 && publish burst udp 9 && soon on home edgectl wait --converged; } >/dev/null || lab_die 'cannot publish'
ok 'both nodes measure the path' soon both_measure 1216
ok '  mesh status shows it' like "$(on vps edgectl mesh status)" '*home * 1216  mesh*'
ok '  and so does doctor' like "$(on home edgectl doctor)" '*path MTU is 1216, to vps*'
for vip in $VPS $VPS6; do
	for bytes in 1200 1452 9000; do ok "$vip: a datagram of $bytes bytes returns" datagram client "$vip" $bytes; done
	ok "$vip: merged datagrams arrive" lab_in client "$OUT/lab/udpburst" ask "$vip" 9 10 1200
done
parts() { on home edgectl --json stats | jq -e '.reasons[] | select(.name == "part_stored") | .packets'; }
before=$(parts)
ok 'new connections work' eval "echoes $VPS && echoes '[$VPS6]'"
ok '  and their segments need no parts' is "$(parts)" "${before:-a counter}"

on office edgectl mesh join "$(on vps edgectl --json mesh invite | jq -r .token)" --region office >/dev/null 2>&1
ok 'a relayed path is measured' soon mtu_is office home 1216
ok '  and carries a large datagram' datagram office $VPS 1452
ok 'control: the other path is wide' soon mtu_is vps office 1420

# The connection's segment size suits the wide line, and the client ignores ICMP errors.
survives() { # ADDRESS BYTES-TO-HOME BYTES-FROM-HOME
	rm -f "$LAB_DIR/got"
	# shellcheck disable=SC2094 # the sender waits for the first echo
	{ echo && soon test -s "$LAB_DIR/got" >&2 && line "$2" "$3" && cat "$LAB_DIR/file"; } |
		lab_in client timeout 90 socat -t 90 - "TCP:$1:8" >"$LAB_DIR/got"
	cmp -i 1:0 "$LAB_DIR/got" "$LAB_DIR/file"
}
line 1500 1500
ok 'the MTU grows with the line' soon both_measure 1420
ok 'a connection survives when the way to the home narrows' survives $VPS 1420 1500
ok '  and both nodes know' soon both_measure 1360
ok 'a connection survives when the way back narrows' survives "[$VPS6]" 1500 1280
ok 'status reports no problem' soon no_problems vps home
tap_end
