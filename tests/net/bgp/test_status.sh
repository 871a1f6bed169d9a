#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Status shows what each edge's BIRD exports, also through region summaries. The two edges have different faults at the same time.
# Long: a fault is reported after some seconds
. tests/net/net.sh
. tests/lab/bgp.sh
. tests/lab/paths.sh

V4=198.51.100.70 V6=2001:db8:100::70
lab_up
for region in ams nyc; do
	lab_region $region
	lab_node $region-1 $region
	LAB_EXTRA[$region-1]=$'[regions]\nmode = summaries\n[edge]\n'"bgp_socket = $LAB_DIR/bird/$region-1.ctl"$'\n'
done
LAB_EXTRA[nyc-1]+=$'announce = prefix\n'
lab_mesh
lab_echo app ams-1 5300
lab_bgp_base() { echo "router id $1; protocol device { scan time 1; }"; } # without BFD, which a busy machine would trip
lab_bgp
lab_start_all

status() { lab_ctl "$1" --json status | jq -r "$2"; } # NODE FILTER
routes_are() { is "$(status "$1" '[.announcements[].edges[] | .route // .state] | join(" ")')" "${*:2}"; } # NODE, then by VIP and edge
problems_are() { # NODE TEXT...
	is "$(status "$1" '.problem_list[] | select(.id | test("bgp|announced")) | "\(.severity): \(.text)"' | sed 's/ (hop: edge; service: game)$/./')" "$(printf '%s\n' "${@:2}")"
}
configure() { sed -i "$2" "$LAB_DIR/bird/$1.conf" && birdc -s "$LAB_DIR/bird/$1.ctl" configure >/dev/null; } # SPACE SED-SCRIPT
sessions_are() { is "$(status ams-1 '[.bgp[] | .daemon, .sessions[].state] | join(" ")')" "$*"; }
has_metric() { lab_in ams-1 curl -fsS --noproxy '*' http://127.0.0.1:7947/metrics | grep -Fx "$1"; }

ok 'status lists the sessions of both edges' soon sessions_are bird up bird up
lab_ctl ams-1 service add game --vip $V4 --vip $V6 --port udp/7 >/dev/null
for address in "$(lab_addr4 ams-1)" "[$(lab_addr6 ams-1)]"; do lab_ctl ams-1 backend add game "$address:5300" >/dev/null; done
ok 'both edges announce both VIPs' soon routes_are ams-1 $V4/32 "$LAB_VIP4" $V6/128 "$LAB_VIP6"
ok '... in the text too' like "$(lab_ctl ams-1 status)" "*nyc-1 *bird *up*ANNOUNCED BY*$V4 *ams-1 nyc-1 *"
ok '... without a problem' problems_are ams-1
soon routes_are nyc-1 $V4/32 "$LAB_VIP4" $V6/128 "$LAB_VIP6"

configure nyc-1 "s/if source != RTS_INHERIT/if source = RTS_STATIC then accept; &/; \$a protocol static { ipv4; route $LAB_VIP4 blackhole; }"
drain() { lab_ctl "$1" node drain "$@" --edge-only 2>&1; } # NODE OPTION...
ok 'a drain gives no warning while another edge announces' is "$(drain nyc-1)" 'node nyc-1 is draining (edge only)'
ok 'a static route keeps its prefix announced' soon routes_are nyc-1 $V4/32 "$LAB_VIP4" $V6/128 withdrawn
ok '... so its wait fails' like "$(drain nyc-1 --wait=1s)" '*timed out*nyc-1*still announces routes*'
configure nyc-1 '$d'
ok '... until that route is gone' drain nyc-1 --wait=60s
lab_ctl nyc-1 node undrain nyc-1 >/dev/null

configure ams-1 's/if source != RTS_INHERIT/if net.len = 128/'
configure r-nyc 's/protocol bgp nyc_1 {/& disabled;/'
ok 'a filter drops one family, and a session is down' soon problems_are ams-1 \
	"critical: vip $V6 is not announced by any edge: on ams-1, no BGP session exports the route." \
	"warning: edge ams-1 does not announce vip $V6: no BGP session exports the route." \
	"warning: the BGP session 'up' of edge nyc-1 is down" \
	"warning: edge nyc-1 does not announce vip $V4 and 1 more: no BGP session is up."
for metric in 'edge_bgp_sessions{state="up"} 1' "edge_vip_edges{vip=\"$V6\",state=\"missing\"} 2" "edge_vip_announced{vip=\"$V4\",node=\"nyc-1\"} 0"; do
	ok "... $metric" soon has_metric "$metric"
done
ok 'a drain of the only edge that announces gives a warning' like "$(drain ams-1)" "*no other edge announces vip $V4,*"
lab_ctl ams-1 node undrain ams-1 >/dev/null

configure ams-1 's/if krt_metric/if source = RTS_INHERIT \&\& krt_metric/; $a protocol static { ipv6; route 2001:db8::/32 blackhole; }'
lab_ctl nyc-1 node drain nyc-1 >/dev/null
ok 'a covering route announces a VIP' soon routes_are nyc-1 $V4/32 withdrawn 2001:db8::/32 withdrawn
ok '... and a drained edge has no problem' soon problems_are nyc-1

lab_separate ams nyc
ok 'an edge that is not heard is unknown' soon routes_are ams-1 $V4/32 unknown 2001:db8::/32 unknown
ok '... and has a metric' soon has_metric "edge_vip_unheard_edges{vip=\"$V4\"} 1"
ok '... and a drain does not rely on it' like "$(lab_ctl ams-1 node drain ams-1 2>&1)" "*no other edge announces vip $V4,*"
lab_ctl ams-1 node undrain ams-1 >/dev/null
lab_reconnect

lab_app_kill bird-ams-1 TERM
lab_app_kill bird-nyc-1 STOP
lab_ctl nyc-1 node undrain nyc-1 >/dev/null
ok 'one BIRD is stopped, and the other is frozen' soon problems_are nyc-1 \
	"critical: vip "{$V4,$V6}" is not announced by any edge: on ams-1, the BGP daemon is not running." \
	"warning: edge ams-1 does not announce vip $V4 and 1 more: the BGP daemon is not running." \
	"warning: edge nyc-1 does not announce vip $V4 and 1 more: the BGP daemon does not respond."
doctor_says() { lab_in "$1" "$OUT/edgectl" --socket "$LAB_DIR/$1/edged.sock" doctor "$LAB_DIR/$1/edge.conf" 2>&1 | grep "$2"; }
ok '... as doctor says' doctor_says nyc-1 '^bad *the BGP daemon does not respond'
ok '... which has not kept edgefwd from adding routes' like "$(lab_in nyc-1 ip route show proto 237)" "*$V4*"

sed -i 's/^bgp_socket.*/bgp_socket = none/' "$LAB_DIR/ams-1/edge.conf"
lab_kill ams-1 edged USR1
lab_start ams-1 edged
ok 'an edge without BGP is unknown' soon routes_are ams-1 unknown missing unknown missing
ok '... so it may still get clients' soon problems_are ams-1 "warning: edge nyc-1 does not announce vip $V4 and 1 more: the BGP daemon does not respond."
ok 'a wait says that a frozen BIRD may still export routes' like "$(drain nyc-1 --wait=60s)" '*BGP daemon of nyc-1 does not respond*'
lab_app_kill bird-nyc-1
tap_end
