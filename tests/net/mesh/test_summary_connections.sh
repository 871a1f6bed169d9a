#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# A summary lists 32 backends of a service. A backend that leaves the list keeps its connections from other regions.
. tests/net/net.sh

VIP=198.51.100.1 LAB_MESH=4 LAB_WG=managed
lab_up
lab_region fra
lab_region nyc
lab_client c fra
for node in fra-1 nyc-1 nyc-2; do
	lab_node $node ${node%-*}
	LAB_EXTRA[$node]=$'[regions]\nmode = summaries\n'
	lab_app $node $node "$OUT/lab/flows" serve 7000 $node
done
LAB_PUBLIC['nyc-2']=none
for node in fra-1 nyc-2; do
	lab_peer $node nyc-1
	lab_peer nyc-1 $node
done
lab_start_all

add() { # NODE COUNT
	local net
	net=$(lab_addr4 "$1")
	soon lab_ctl "$1" service show app || return 1
	seq -f "addr add ${net%.*}.%g/24 dev eth0" 11 $((10 + $2)) | lab_in "$1" ip -batch -
	seq -f "[backend app ${net%.*}.%g:7000]" 11 $((10 + $2)) | lab_ctl "$1" apply --yes -
}
listed() { is "$(lab_ctl fra-1 --json backend list | jq -r '[.backends[].node] | unique | join(" ")')" "$1"; }
serves() { is "$(lab_in c timeout 2 bash -c "exec 3<>/dev/tcp/$VIP/7000; echo >&3; head -n 1 <&3")" "$1"; }
begin() { lab_ctl nyc-1 service add app --vip $VIP --port tcp/7000 && add nyc-2 1 && soon serves nyc-2; }
ok 'a worker in the other region serves' begin

coproc HOLD { lab_in c "$OUT/lab/flows" hold $VIP 7000 0 20; }
kept() {
	local report
	echo report >&"${HOLD[1]}"
	read -r -t 30 report <&"${HOLD[0]}"
	is "$(jq -c '[.by[] | [.name, .tcp, .lost]]' <<<"$report")" '[["nyc-2",20,0]]'
}
ok 'control: its connections work while its backend is listed' kept

displace() { add nyc-1 32 && lab_ctl nyc-1 node drain nyc-2 && soon listed nyc-1 && soon serves nyc-1; }
ok 'the worker is drained, and 32 other backends fill the summary' displace
ok '  the connections stay' kept

come_home() { add fra-1 1 && soon serves fra-1; }
ok "the client's region gets a backend" come_home
ok '  its worker finds the connections in the other region' kept
tap_end
