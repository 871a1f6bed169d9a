#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Delays and cuts on the paths between the nodes of different regions. Clients are not affected. Source it after lab.sh.

# Gives the paths round trips of 20 to 150 ms.
lab_distances() {
	lab_app distance core sh -c 'echo -15 2>/dev/null >/proc/self/autogroup; exec python3 -B tests/lab/distance.py far'
	lab_wait 'the delay line' 60 lab_in core ip link set far up txqueuelen 20000 || return 1
	lab_in core sysctl -qw net.ipv4.conf.{all,far}.rp_filter=0
	lab_in core ip -b - <<<'route add default dev far table 7
		rule add priority 7 iif far lookup main
		rule add priority 8 from 10.0.0.0/13 to 10.0.0.0/13 lookup 7'
}

lab_cut_path() { # FROM-REGION TO-REGION [PERCENT [NFT-MATCH]]: loses all packets, or so many, in this direction only
	lab_in core nft "table ip cut { chain line { type filter hook forward priority 0
		ip saddr 10.${LAB_REGION_IDX[$1]}.0.0/16 ip daddr 10.${LAB_REGION_IDX[$2]}.0.0/16 ${3:+numgen random mod 100 < $3} ${4:-} drop; }; }"
}
lab_narrow_path() { # FROM-REGION TO-REGION BYTES: loses larger packets, without an ICMP error
	lab_cut_path "$1" "$2" '' "meta length > $3"
}
lab_separate() { lab_cut_path "$1" "$2" && lab_cut_path "$2" "$1"; } # REGION REGION
lab_reconnect() { lab_in core nft delete table ip cut; }
