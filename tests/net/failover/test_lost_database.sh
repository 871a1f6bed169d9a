#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# A node's edge.db is damaged, or deleted while edged doesn't run: its backends come back from the other nodes, and no query is
# lost meanwhile.
# Paired: not one packet may be lost under load.
# Long: other tests wait for it
. tests/net/net.sh
LAB_TIMERS=real # a restart must not make the node suspect

VIP=198.51.100.53
lab_up
lab_region fra
for n in fra-1 fra-2 fra-3; do lab_node $n fra; done
lab_client c fra
lab_mesh
for n in fra-1 fra-2 fra-3; do lab_dns $n $n 5353 "$(lab_addr4 $n)"; done
lab_start_all

declare_all() {
	lab_ctl fra-1 service add dns --vip $VIP --port udp/53 >/dev/null || return 1
	for n in fra-1 fra-2 fra-3; do
		lab_wait "the service at $n" 10 lab_ctl $n route show dns || return 1
		lab_ctl $n backend add dns "$(lab_addr4 $n):5353" --weight 70 --check tcp:interval=200ms,fall=1 >/dev/null || return 1
	done
	lab_wait 'three healthy backends' 20 passing fra-3 3 && lab_wait 'an answer' 10 answers
}
answers() { like "$(dns c $VIP 53)" 'fra-?'; }
ok 'a backend on each node' declare_all

echo 'whoami.lab TXT' >"$LAB_DIR/queries"
perf_begin() { # SECONDS
	lab_in c stdbuf -oL dnsperf -s $VIP -d "$LAB_DIR/queries" -Q 300 -c 20 -t 2 -l "$1" >"$LAB_DIR/perf" 2>&1 &
	PERF=$!
	lab_wait 'dnsperf to begin' 5 grep -q 'Sending queries' "$LAB_DIR/perf"
}
perf_end() { # when what was lost is known to be: it prints its figures when it is interrupted
	sleep 2.5
	kill -INT "$(pgrep -P $PERF dnsperf || echo $PERF)"
	wait $PERF
}
none_lost() {
	cat "$LAB_DIR/perf"
	grep -qE 'Queries lost: +0 ' "$LAB_DIR/perf" && [ "$(awk '/Queries completed/ {print $3}' "$LAB_DIR/perf")" -gt 600 ]
}
damaged() { head -c 20000 /dev/urandom | dd of="$LAB_DIR/$1/state/edge.db" conv=notrunc status=none && rm -f "$LAB_DIR/$1/state/edge.db-wal"; }
deleted() { rm "$LAB_DIR/$1"/state/edge.db*; }
lose() { # damaged|deleted NODE
	lab_kill "$2" edged KILL && "$1" "$2" && lab_start "$2" edged && lab_wait "edged on $2" 20 lab_ctl "$2" status
}
weights() { lab_ctl "$1" --json backend list | jq -c '[.backends[]|[.weight,.health]]'; }
is_back() { is "$(weights "$1")" '[[70,"passing"],[70,"passing"],[70,"passing"]]' && lab_ctl "$1" verify; }
for how in 'damaged fra-2' 'deleted fra-1'; do
	node=${how#* }
	perf_begin 60
	# shellcheck disable=SC2086 # two words
	ok "edge.db $how: edged starts" lose $how
	ok 'its backends are back, and no others' lab_wait 'them' 20 is_back "$node"
	perf_end
	ok 'no query was lost' none_lost
	ok 'the other nodes have them too' lab_wait 'them' 10 is_back fra-3
done

# A power cut that damages the file: the maps are empty too, and can't be filled until the others have been asked.
switch_off() {
	lab_kill fra-2 edged KILL && lab_kill fra-2 edgefwd KILL && damaged fra-2 &&
		lab_in fra-2 "$OUT/edgefwd" -c "$LAB_DIR/fra-2/edge.conf" --detach && rm -f "$LAB_DIR/fra-2/edgefwd.sock" &&
		lab_wait 'it to be missed' 10 lab_state fra-1 fra-2 dead
}
boot() {
	lab_start fra-2 edgefwd && lab_wait_edgefwd fra-2 && lab_start fra-2 edged &&
		lab_wait 'its answer' 20 serves_again
}
serves_again() { is "$(dns c $VIP 53)" fra-2; }
ok 'a node loses its power and its edge.db' switch_off
perf_begin 60
ok 'it boots and serves again' boot
perf_end
ok 'no query went to its empty maps' none_lost

# It waits for all to show what they have, and one of them can't: that one must get no packets meanwhile.
deleted_and_cut() { deleted "$1" && : >"$LAB_DIR/$1/edged.log" && lab_cut_tunnel fra-3 "$1"; }
goes_round() {
	lose deleted_and_cut fra-1 && lab_wait 'its verdict' 30 grep 'tunnel node=fra-3 state=cut' "$LAB_DIR/fra-1/edged.log" || return 1
	for _ in {1..20}; do answers || return 1; done
	! grep 'agent ready' "$LAB_DIR/fra-1/edged.log"
}
ok 'a broken tunnel is avoided while records are awaited' goes_round
dies_meanwhile() {
	lab_app_kill dns-fra-1 && lab_wait 'its failure' 30 passing fra-2 2 && ! grep 'agent recalled' "$LAB_DIR/fra-1/edged.log"
}
ok '... and a backend of its own that dies is found out' dies_meanwhile
lab_dns fra-1 fra-1 5353 "$(lab_addr4 fra-1)"
lab_repair_tunnel fra-3 fra-1
ok '... and they come when it is mended' lab_wait 'them' 30 is_back fra-1

# The second start has them in its store, from where they can be taken out.
again() { lab_kill fra-2 edged KILL && lab_start fra-2 edged && lab_wait 'them' 20 is_back fra-2; }
ok 'they stay over the next restart' again
remove() { lab_ctl fra-2 backend rm "dns/$(lab_addr4 fra-2):5353" && lab_wait 'two left' 10 passing fra-1 2; }
ok 'and are removed like any other' remove
tap_end
