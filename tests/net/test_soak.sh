#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Queries and downloads while one thing after another breaks, by SEED, for MINUTES (make soak). What is lost must have a cause, and
# the causes are counted: each fault may cost so many milliseconds, most of them none.
# Alone: a lost query has to be the fault's doing.
# Limit: 7200 s: an hour of it, and what it takes to begin and end
. tests/net/net.sh

SECONDS_OF_IT=$(awk -v m="${MINUTES:-0.5}" 'BEGIN { printf "%d", m * 60 }')
RANDOM=${SEED:-1}
VIP=198.51.100.53 WEB=198.51.100.80
lab_up
LAB_WG=managed
for r in fra nyc; do lab_region $r; done
for n in fra-1 fra-2 nyc-1 nyc-2; do lab_node $n ${n%-*}; done
lab_client c fra
lab_mesh
for n in "${LAB_NODES[@]}"; do lab_dns $n $n 5353 "$(lab_addr4 $n)"; lab_web $n $n 8080 "$(lab_addr4 $n)"; done
lab_start_all

answers() { like "$(dns c $VIP 53)" 'fra-?'; }
declare_all() {
	lab_ctl fra-1 service add dns --vip $VIP --port udp/53 >/dev/null && lab_ctl fra-1 service add web --vip $WEB --port tcp/80 >/dev/null || return 1
	for n in "${LAB_NODES[@]}"; do
		lab_wait "services at $n" 10 lab_ctl $n route show web || return 1
		lab_ctl $n backend add dns "$(lab_addr4 $n):5353" --check tcp:interval=200ms,fall=1 >/dev/null || return 1
		lab_ctl $n backend add web "$(lab_addr4 $n):8080" --check tcp:interval=200ms,fall=1 >/dev/null || return 1
	done
	lab_wait 'healthy backends' 20 passing fra-1 8 && lab_wait 'an answer' 10 answers
}
ok "two services in two regions" declare_all
[ $tap_bad -eq 0 ] || tap_end

# ---- faults: NAME MILLISECONDS it may cost; NODE is chosen before
start() { # DAEMON
	lab_start "$NODE" "$1"
	[ "$1" = edgefwd ] || lab_wait "edged on $NODE" 20 lab_ctl "$NODE" status
}
lose() { # COMMAND on the files of edge.db, while edged is dead
	lab_kill "$NODE" edged KILL && eval "$1" && start edged
}
do_edged_killed() { lab_kill "$NODE" edged KILL && start edged; }
do_edgefwd_killed() { lab_kill "$NODE" edgefwd KILL && start edgefwd; }
do_database_deleted() { lose "rm -f $LAB_DIR/$NODE/state/edge.db*"; }
do_database_damaged() { lose "head -c 20000 /dev/urandom | dd of=$LAB_DIR/$NODE/state/edge.db conv=notrunc status=none; rm -f $LAB_DIR/$NODE/state/edge.db-wal"; }
do_backend_killed() {
	lab_app_kill "dns-$NODE"
	sleep 1
	lab_dns "$NODE" "$NODE" 5353 "$(lab_addr4 "$NODE")"
}
do_tunnel_removed() {
	lab_in "$NODE" wg set "${LAB_WG_DEV[$NODE]}" peer "${LAB_WG_PUB[fra-1]}" remove # the client's way in
	sleep 2
	lab_peer "$NODE" fra-1
}
do_cut_off() {
	lab_in "r-${NODE%-*}" ip link set "$NODE" down
	sleep 3
	lab_in "r-${NODE%-*}" ip link set "$NODE" up
	lab_in "r-${NODE%-*}" ip -6 addr add "fd00:${LAB_REGION_IDX[${NODE%-*}]}:${LAB_NODE_IDX[$NODE]}::1/64" dev "$NODE" nodad 2>/dev/null
	return 0
}
do_drained() {
	lab_ctl fra-1 node drain "$NODE" --reason soak >/dev/null && sleep 1 && lab_ctl fra-1 node undrain "$NODE" >/dev/null
}
do_keys_rotated() {
	local old new
	old=$(lab_ctl "$NODE" --json keys list | jq -r '.keys[]|select(.state=="seals")|.id')
	lab_ctl "$NODE" keys add >/dev/null || return 1
	new=$(lab_ctl "$NODE" --json keys list | jq -r --arg o "$old" '[.keys[]|select(.id!=$o and .state!="going")|.id][-1]')
	lab_wait 'all to hold the new key' 20 lab_ctl "$NODE" keys use "$new" && lab_wait 'nobody to use the old one' 20 lab_ctl "$NODE" keys rm "$old"
}
# Programs, maps and WireGuard's peers are gone; a boot brings the one peer that the node has joined by.
do_rebooted() { # [COMMAND while it is off]
	local dev=${LAB_WG_DEV[$NODE]} peer
	lab_kill "$NODE" edged TERM
	lab_kill "$NODE" edgefwd TERM
	lab_in "$NODE" "$OUT/edgefwd" -c "$LAB_DIR/$NODE/edge.conf" --detach || return 1
	for peer in $(lab_in "$NODE" wg show "$dev" peers); do lab_in "$NODE" wg set "$dev" peer "$peer" remove; done
	lab_peer "$NODE" fra-1
	"$@"
	start edgefwd
	lab_wait "edgefwd on $NODE" 20 test -S "$LAB_DIR/$NODE/edgefwd.sock"
	start edged
}
do_rebooted_blank() { do_rebooted rm -f "$LAB_DIR/$NODE"/state/edge.db{,-wal,-shm}; }
FAULTS=(edged_killed:0 edgefwd_killed:0 database_deleted:0 database_damaged:0 drained:0 keys_rotated:0
	backend_killed:1000 tunnel_removed:1000 cut_off:1000 rebooted:1000 rebooted_blank:1000)

# ---- the load: a probe and a download after the other
load() {
	while [ ! -e "$LAB_DIR/over" ]; do
		lab_in c "$OUT/lab/dnsprobe" $VIP 53 whoami.lab 20 20 2>/dev/null >>"$LAB_DIR/probe.log"
	done
}
downloads() {
	local began rc
	while [ ! -e "$LAB_DIR/over" ]; do
		began=$(date +%s%3N)
		lab_in c curl -gsf -m 30 -r 0-20479 -o "$LAB_DIR/download" http://$WEB/slow
		rc=$?
		[ $rc != 0 ] || cmp -sn 20480 "$LAB_DIR/download" "$LAB_DIR/big" || rc=wrong
		echo "$began $(date +%s%3N) $rc" >>"$LAB_DIR/downloads.log"
	done
}
# A node takes a tunnel for open after a second of answers. Until then the next fault would be a second one at a time.
all_well() { passing fra-1 8 >/dev/null && lab_sees fra-1 4 && lab_sees "$NODE" 4 && lab_uses_all fra-1 && lab_uses_all "$NODE"; }
# What edged has put into the maps of a node. Flow tables are left out: they fill up to their size, and then evict.
entries() { # NODE
	local map
	for map in dp_vipmap dp_known dp_num dp_quic dp_filter dp_vip dp_svc dp_node dp_backend; do
		bpftool -j map dump pinned "$LAB_DIR/bpf/$1"/v*/maps/$map
	done | jq -s '[.[][]|select(any(.value[]; . != "0x00"))]|length'
}
resources() { # descriptors, kilobytes, pins, map entries of all daemons
	local n d pid
	for n in "${LAB_NODES[@]}"; do
		for d in edged edgefwd; do
			pid=$(cat "$LAB_DIR/$n/$d.pid")
			echo "$n-$d $(find "/proc/$pid/fd" | wc -l) $(awk '/VmRSS/ { print $2 }' "/proc/$pid/status") $(find "$LAB_DIR/bpf/$n" | wc -l) $(entries "$n")"
		done
	done
}
soak() {
	local end fault cost began last='' n=0
	end=$((SECONDS + SECONDS_OF_IT))
	began=$SECONDS
	while [ $SECONDS -lt $end ]; do
		# Each of them once, then by chance.
		fault=${FAULTS[n < ${#FAULTS[@]} ? n : RANDOM % ${#FAULTS[@]}]}
		n=$((n + 1))
		[ "$fault" != "$last" ] || continue
		last=$fault cost=${fault#*:} fault=${fault%:*}
		NODE=${LAB_NODES[RANDOM % 4]}
		# The client's own way in is fra-1: nothing but what its daemons do is tried there.
		[ "$cost" = 0 ] || [ "$NODE" != fra-1 ] || NODE=fra-2
		[ "$fault" != tunnel_removed ] || NODE=fra-2 # the other tunnels carry nothing
		# A restart hides a leak, so one node's daemons live through it all.
		case $fault:$NODE in edge*_killed:nyc-2 | database_*:nyc-2 | rebooted*:nyc-2) NODE=nyc-1 ;; esac
		echo "$(date +%s%3N) $cost $fault $NODE" >>"$LAB_DIR/faults.log"
		"do_$fault" >>"$LAB_DIR/soak.log" 2>&1 || { echo "$fault at $NODE: failed"; return 1; }
		lab_wait "all to be well after $fault at $NODE" 60 all_well || return 1
		[ -s "$LAB_DIR/at2" ] || [ $((SECONDS - began)) -lt 120 ] || resources >"$LAB_DIR/at2"
		sleep 1
	done
	[ ! -s "$LAB_DIR/at2" ] || resources >"$LAB_DIR/at_end"
}
load >/dev/null 2>&1 &
LOAD=$!
downloads >/dev/null 2>&1 &
DOWNLOADS=$!
ok "$SECONDS_OF_IT seconds of faults: the mesh is whole after each" soak
touch "$LAB_DIR/over"
wait $LOAD $DOWNLOADS

# A query that was under way when its fault began is that one's too.
causes() {
	awk -v names=' fra-1 fra-2 nyc-1 nyc-2 ' '
		FNR == NR { at[++n] = $1; cost[n] = $2; what[n] = $3 " at " $4; next }
		{ asked++ }
		$2 != "lost" && index(names, " " $2 " ") == 0 { wrong++; print "wrong answer: " $2 }
		$2 == "lost" {
			lost++
			cause = ""
			for (i = 1; i <= n; i++) if (cost[i] && $1 >= at[i] - 100 && $1 <= at[i] + cost[i]) { cause = what[i]; ms = $1 - at[i] }
			if (cause == "") { unexplained++; for (i = 1; i <= n; i++) if (at[i] <= $1) near = what[i] " " $1 - at[i] " ms before"; print "lost without a cause; the last fault: " near }
			else if (!by[cause]++ || ms > latest[cause]) latest[cause] = ms
		}
		END {
			for (c in by) print by[c] " lost by " c ", the latest " latest[c] " ms after it"
			printf "%d queries, %d faults, %d lost, %d of them without a cause, %d wrong answers\n", asked, n, lost, unexplained, wrong
			exit !(asked > 100 && !unexplained && !wrong)
		}' "$LAB_DIR/faults.log" "$LAB_DIR/probe.log"
}
ok 'what was lost has a cause, and no answer was wrong' causes
causes | sed 's/^/# /'
# A download may break when its backend's node, or the only way there, goes: from that fault until the next one begins.
broken() {
	awk '
		FNR == NR { at[++n] = $1; what[n] = $3; breaks[n] = $4 == "fra-2" && $3 ~ /^(rebooted.*|cut_off|tunnel_removed)$/; next }
		{ ended++ }
		$3 != 0 {
			cause = ""
			for (i = 1; i <= n; i++) if (breaks[i] && at[i] <= $2 && (i == n || at[i + 1] >= $1)) cause = what[i]
			if (cause == "" || $3 == "wrong") { unexplained++; print "the download from " $1 " to " $2 " ended with: " $3 }
			else by[cause]++
		}
		END {
			for (c in by) print by[c] " broken by " c
			printf "%d downloads, %d broken without a cause, or wrong\n", ended, unexplained
			exit !(ended && !unexplained)
		}' "$LAB_DIR/faults.log" "$LAB_DIR/downloads.log"
}
ok 'a download that broke has a cause, and none was wrong' broken
broken | sed 's/^/# /'
grown() { # a quarter, and more than a little
	join "$LAB_DIR/at2" "$LAB_DIR/at_end" | awk '
		{ printf "%s: descriptors %d, %d; kB %d, %d; pins %d, %d; map entries %d, %d\n", $1, $2, $6, $3, $7, $4, $8, $5, $9 }
		!$5 || $6 > $2 * 1.25 + 10 || $7 > $3 * 1.25 + 8192 || $8 > $4 * 1.25 + 10 || $9 > $5 * 1.25 + 10 { bad = 1 } END { exit bad || !NR }'
}
if [ -s "$LAB_DIR/at_end" ]; then
	ok 'descriptors, memory, pins and map entries are what they were in the second minute' grown
	grown | sed 's/^/# /'
fi
tap_end
