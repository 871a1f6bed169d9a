#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Requests and connections that a region's clients lose while the region is drained and undrained behind a /24 and a /48.
# ANNOUNCE=prefix: the edges announce the prefixes. ANNOUNCE=vips: the region's router holds them. GOSSIP is flat or summaries.
if [ -z "${ANNOUNCE:-}" ]; then
	for mode in {vips,prefix},{flat,summaries}; do ANNOUNCE=${mode%,*} GOSSIP=${mode#*,} bash "$0" || exit; done
	exit
fi
WIREGUARD=${WIREGUARD:-managed}
. tests/bench/failover/common.sh
. tests/lab/bgp.sh
. tests/lab/paths.sh
LAB_VIP6=2001:db8:100::/48 LAB_BGP_FAST=''
V4=198.51.100.53 V6=2001:db8:100::53 RATE=$((RATE / 4))

lab_up
lab_region ams
lab_region nyc
for node in ams-1 ams-2 nyc-1; do
	lab_node $node ${node%-*}
	LAB_EXTRA[$node]=$'[regions]\n'"mode = ${GOSSIP:=flat}"$'\n[edge]\n'"announce = $ANNOUNCE"$'\n'
	serve $node $node 7000
done
lab_client c ams
lab_distances
lab_mesh
lab_bgp
lab_bgp_accept_prefixes core
if [ "$ANNOUNCE" = prefix ]; then
	lab_bgp_accept_prefixes r-ams r-nyc
else
	for prefix in "$LAB_VIP4" "$LAB_VIP6"; do lab_in r-ams ip route add blackhole "$prefix"; done
fi
lab_start_all
lab_ctl ams-1 service add s --vip $V4 --vip $V6 --port udp/7000 --port tcp/7000 >/dev/null
for node in "${LAB_NODES[@]}"; do
	for address in "$(lab_addr4 "$node")" "[$(lab_addr6 "$node")]"; do soon lab_ctl "$node" backend add s "$address:7000"; done
done

served_by() { # REGION
	for vip in $V4 $V6; do printf whoami | lab_in c "$OUT/lab/udpask" $vip 7000 1000 | grep -q "^$1" || return; done
}
is_ready() { passing ams-1 6 && passing nyc-1 6 && served_by ams; }
soon is_ready || { lab_logs; exit 1; }
mkfifo "$LAB_DIR"/{ask,report}
lab_app hold c sh -c "exec $OUT/lab/flows hold $V4 7000 0 100 <>$LAB_DIR/ask 1<>$LAB_DIR/report"
held_lost() { echo report >"$LAB_DIR/ask" && head -n 1 "$LAB_DIR/report" | jq '[.by[].lost] | add'; }
held_lost >/dev/null

sent=0
for _ in $(seq "$EVENTS"); do
	for probe in {udp,tcp}-{$V4,$V6}; do probe_begin "$probe" c "${probe%-*}" "${probe#*-}" 7000 15; done
	lab_ctl ams-1 region drain ams >/dev/null && sleep 8 && soon served_by nyc &&
		lab_ctl ams-1 region undrain ams >/dev/null && soon served_by ams || { lab_logs; exit 1; }
	lost=0
	for probe in {udp,tcp}-{$V4,$V6}; do
		wait "$(<"$LAB_DIR/probe-$probe.pid")"
		read -r _ n _ l _ < <(grep ^sent "$LAB_DIR/probe-$probe")
		sent=$((sent + n)) lost=$((lost + l))
	done
	took requests $lost
	took connections "$(held_lost)"
done
result drain "announce = $ANNOUNCE, $GOSSIP: requests lost of $((sent / EVENTS))" n requests 'worst<=0'
result drain "announce = $ANNOUNCE, $GOSSIP: connections lost of 100" n connections 'worst<=0'
