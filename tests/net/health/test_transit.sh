#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Losses between a client and a worker that the fleet trial lacks: a tunnel that passes only pings or only some packets, an edge that
# is its own worker, and spoofed sources that no reply can reach.
# Long: each verdict takes 5 s
. tests/net/rented.sh
VIP=$TUTORIAL_VIP

reports() { # ID HOP
	local name
	for name in vps home; do
		on $name edgectl --json status | jq -e --arg id "$1" --arg hop "$2" \
			'.problem_list | debug | any(.id == $id and .services == ["hello"]) and all(.hop == $hop or .hop == null)' || return 1
	done
}
drop() { lab_in "$1" nft "table inet fault { chain c { type filter hook forward priority -10; $2 drop; }; }"; } # ROUTER MATCH
repair() { lab_in "$1" nft delete table inet fault && soon no_problems vps home; }
replies() { on "$1" edgectl --json stats | jq '[.backends[].replies] | add'; }
is_lossless() { like "$(lab_in client "$OUT/lab/failprobe" "$1" "$VIP" 7000 30 1 2>&1)" '*lost 0 *'; }

tutorial_up >/dev/null || lab_die 'the mesh does not start'
ok 'control: clients are served' soon is_lossless tcp
# A new backend serves a moment before its worker counts for it, so the totals can differ.
worker_before=$(replies home) edge_before=$(replies vps)
ok 'control: more clients are served' soon is_lossless tcp
edge=$(replies vps) worker=$(replies home)
ok 'the edge counts the replies of the backend' test $((edge - edge_before)) -ge 30 -a $((edge - edge_before)) -le $((worker - worker_before))

lab_in internet ip route add blackhole 198.19.0.0/16
lab_in vps ip route add 198.18.0.0/16 dev eth0
for sources in 198.18.0.0 198.19.0.0; do
	lab_in client "$OUT/lab/synflood" "$VIP" 7000 $sources 10 5 >/dev/null
	ok "spoofed SYNs from $sources cause no problem" no_problems vps home
done

lab_app tcp client sh -c "for minute in 1 2 3 4 5; do $OUT/lab/failprobe tcp $VIP 7000 5 60; done"
# Pings have a GRE sequence word, and these clients' packets have none or are translated.
for name in vps home; do
	lab_in $name sh -ec 'ip tuntap add sink mode tap; ip link set sink up; tc qdisc replace dev edge0 clsact
		tc filter add dev edge0 egress prio 999 protocol ipv6 u32 match ip6 protocol 47 0xff match u16 0x2000 0xffff at 40 \
			action mirred egress redirect dev sink
		tc filter add dev edge0 egress prio 999 protocol ipv6 u32 match ip6 protocol 6 0xff match ip6 src ed00::/8 \
			action mirred egress redirect dev sink' || lab_die 'tc: no filter'
	ok "a filter on the mesh device of $name is reported" soon reports tunnel_drops tunnel
	lab_in $name tc filter del dev edge0 egress prio 999
	ok 'the problem clears' soon no_problems vps home
done
ok 'the counts show the lost replies' test $(($(replies home) - worker)) -gt $(($(replies vps) - edge + 10))

lab_in vps ip route add "$CLIENT" via 203.0.113.254
ok 'a dead next hop of the edge is reported' soon reports replies_not_sent way_back
lab_in vps ip route del "$CLIENT"

lab_app sibling vps "$OUT/lab/flows" serve 7001 vps
on vps edgectl backend add hello "$VIP:7001" >/dev/null
serves_locally() { is "$(udp_whoami client "$VIP" 7000)" vps; }
ok 'control: the edge serves clients itself' eval 'soon serves_locally && soon is_lossless tcp'
drop internet 'tcp sport 7000'
ok 'a router that drops its replies is reported' soon reports replies_lost way_back
ok 'the problem clears' repair internet

on vps edgectl backend rm hello "$VIP:7001" >/dev/null
drop r-home 'iifname wan numgen random mod 100 < 30'
ok 'a lossy tunnel is reported' soon reports tunnel_lossy tunnel
ok 'the only worker keeps its clients' soon tutorial_answers
ok 'the problem clears' repair r-home
tap_end
