#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The last backend of a service is drained, or fails its check. BGP keeps the VIP reachable until
# the backend's last connection has ended, and withdraws it then.
# Long: it waits for four slow downloads
. tests/net/net.sh
. tests/lab/bgp.sh

VIP=198.51.100.80
lab_up
lab_region fra
for n in fra-1 fra-2; do lab_node $n fra; done
lab_client c fra
lab_mesh
W=$(lab_addr4 fra-2)
lab_web fra-2 fra-2 8080 "$W"
lab_bgp
lab_start_all

metric() { is "$(lab_in fra-1 ip -j route show $VIP proto 237 | jq -r '.[0].metric // "none"')" "$1"; }
is_served() { lab_in c curl -sf -m 1 -o /dev/null "http://$VIP/"; }
serve() { lab_wait 'the announcement' 20 metric 100 && lab_wait 'an answer' 20 is_served; }
declare_all() {
	lab_ctl fra-1 service add web --vip $VIP --port tcp/80 >/dev/null &&
		lab_wait 'the service' 10 lab_ctl fra-2 route show web &&
		lab_ctl fra-2 backend add web "$W:8080" --check tcp:interval=200ms >/dev/null && serve
}
size() { stat -c %s "$LAB_DIR/body" 2>/dev/null || echo 0; }
has_more() { [ "$(size)" -gt "$1" ]; }
# A download of six seconds outlasts two counts of the backend's flows.
download_across() { # COMMAND...
	local pid
	rm -f "$LAB_DIR/body"
	lab_in c curl -sSf -m 30 -r 0-11999 -o "$LAB_DIR/body" "http://$VIP/slow" &
	pid=$!
	lab_wait 'the download' 10 has_more 0 && "$@" >/dev/null && lab_wait 'the worse metric' 10 metric 2000 || return 1
	wait $pid && is "$(size)" 12000
}

ok 'a service with one backend' declare_all
ok 'it is drained: the VIP stays, and a download ends whole' download_across lab_ctl fra-2 backend drain "web/$W:8080"
ok '  then the VIP is withdrawn' lab_wait 'the withdrawal' 20 metric none
lab_ctl fra-2 backend undrain "web/$W:8080" >/dev/null
ok 'it serves again' serve
drain_while_away() { lab_kill fra-2 edged USR1 && lab_ctl fra-1 backend drain "fra-2/web/$W:8080"; }
ok "it is drained while its worker's edged is away: the VIP stays" download_across drain_while_away
ok '  and it is still announced, because no count has come' metric 2000
lab_start fra-2 edged
ok '  and is withdrawn when the worker has counted' lab_wait 'the withdrawal' 20 metric none
lab_ctl fra-1 backend undrain "fra-2/web/$W:8080" >/dev/null
ok 'it serves again' serve
drain_and_restart() {
	lab_ctl fra-1 backend drain "fra-2/web/$W:8080" && lab_wait 'the worse metric' 10 metric 2000 || return 1
	: >"$LAB_DIR/fra-1/edged.log"
	lab_kill fra-1 edged USR1 && lab_start fra-1 edged && lab_wait 'its list of VIPs' 10 grep -q ' vips ' "$LAB_DIR/fra-1/edged.log"
}
ok "the edge's edged restarts during a drain: a download ends whole" download_across drain_and_restart
ok '  and its first list had the VIP' grep -q ' vips announced=1' "$LAB_DIR/fra-1/edged.log"
lab_ctl fra-1 backend undrain "fra-2/web/$W:8080" >/dev/null
ok 'it serves again' serve
ok 'nginx quits: the VIP stays, and a download ends whole' download_across kill -QUIT "$(cat "$LAB_DIR/web-fra-2/pid")"
ok '  then the VIP is withdrawn' lab_wait 'the withdrawal' 20 metric none
tap_end
