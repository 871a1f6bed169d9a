#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Discovery by labels: the time from the return of `run` to the first answer through the VIP, the DNS queries that a plain `stop`
# loses, and the CPU time of one change among 500 containers of a mock engine. EVENTS (10) is the number of each.
export LAB_TIMERS=real
. tests/net/net.sh
# shellcheck source=tests/net/engines.sh
. tests/net/engines.sh
# shellcheck source=tests/net/labels.sh
. tests/net/labels.sh

EVENTS=${EVENTS:-10}
VIP=198.51.100.53
lab_up
lab_region fra
for node in fra-1 fra-2 fra-3; do lab_node $node fra; done
lab_client c fra
lab_mesh
lab_container fra-3
labels_conf fra-2 dns docker podman
labels_conf fra-3 many mock
lab_start_all
lab_ctl fra-1 service add dns --vip $VIP --port udp/53 >/dev/null
lab_ctl fra-1 service add many --vip 198.51.100.7 --port udp/7 >/dev/null

row() { sort -n | awk -v what="$1" '{ v[NR] = $1 } END { printf "%-62s %7.1f %7.1f\n", what, v[int((NR + 1) / 2)], v[NR] }'; } # WHAT
printf '%-62s %7s %7s\n' "containers, $EVENTS events each" median worst

# ---- 500 containers. Nothing else runs on the machine, and the daemons' idle time during an event counts too.
cpu_ns() { cat "/proc/$(cat "$LAB_DIR/fra-3/$1.pid")"/task/*/schedstat | awk '{ sum += $1 } END { printf "%.0f\n", sum }'; } # PROGRAM
logged() { [ "$(grep -c "$1" "$LAB_DIR/fra-3/edged.log")" -ge "$2" ]; }                                                      # PATTERN COUNT
cost() { # LOG_PATTERN COUNT COMMAND...: prints the milliseconds of edgelabels, of edged, and their sum
	local before=("$(cpu_ns edgelabels)" "$(cpu_ns edged)")
	"${@:3}" && lab_wait "$1" 30 logged "$1" "$2" || exit 1
	lab_nap 0.1 # the health record and the maps follow
	echo $(($(cpu_ns edgelabels) - before[0])) $(($(cpu_ns edged) - before[1])) | awk '{ print $1 / 1e6, $2 / 1e6, ($1 + $2) / 1e6 }'
	lab_nap 0.3
}
has_count() { [ "$(lab_ctl fra-1 --json backend list many | jq '.backends | length')" = "$1" ]; }
lab_echo many fra-3-box 7
mock_start fra-3 24 45
labels_start fra-3
mock_many fra-3 500 "$(cat "$LAB_DIR/app-echo-many.pid")" >"$LAB_DIR/boxes"
mock_put <"$LAB_DIR/boxes"
lab_wait '500 backends' 120 has_count 500 || exit 1
lab_nap 3
stop_first() { mock <<<'{"rm": ["many-1"], "events": [["many-1", "kill", 15], ["many-1", "die"], ["many-1", "stop"]]}'; }
start_first() { head -n 1 "$LAB_DIR/boxes" | mock_put; }
added=$(grep -c 'container_added container="many-1"' "$LAB_DIR/fra-3/edged.log")
for i in $(seq "$EVENTS"); do
	cost container_removed "$i" stop_first >>"$LAB_DIR/stop"
	cost 'container_added container="many-1"' $((added + i)) start_first >>"$LAB_DIR/start"
done
for event in start stop; do
	cut -d' ' -f3 "$LAB_DIR/$event" | row "CPU of a $event among 500 containers, ms"
	cut -d' ' -f1 "$LAB_DIR/$event" | row '  edgelabels'
	cut -d' ' -f2 "$LAB_DIR/$event" | row '  edged'
done
mock_rm many-{1..500}
lab_wait 'no backends' 120 has_count 0 || exit 1

# ---- real engines. One container stays, and the client asks 500 times a second.
lab_docker fra-2
lab_podman fra-2
labels_start fra-2
run() { "$1" fra-2 run --detach --pull=never --name "$2" -l edge.service=dns -l edge.port=5353 lab serve-dns "$2" 5353 >/dev/null; }
probe() { # SECONDS
	lab_in c "$OUT/lab/dnsprobe" $VIP 53 whoami.lab "$1" 2 >"$LAB_DIR/queries" 2>/dev/null &
	prober=$!
}
run dk stays
soon has_backends fra-1 stays .health passing || exit 1
for engine in dk pm; do
	for i in $(seq "$EVENTS"); do
		probe $((4 * ${LAB_SLOW:-1}))
		run $engine "$engine-$i"
		returned_ms=$((${EPOCHREALTIME/[.,]/} / 1000))
		wait $prober
		awk -v name="$engine-$i" -v since=$returned_ms '$2 == name { print $1 + $3 - since; found = 1; exit } END { exit !found }' \
			"$LAB_DIR/queries" >>"$LAB_DIR/$engine.first" || lab_die "$engine-$i has not answered"
		probe $((3 * ${LAB_SLOW:-1}))
		$engine fra-2 stop "$engine-$i" >/dev/null
		wait $prober
		grep -c ' lost ' "$LAB_DIR/queries" >>"$LAB_DIR/$engine.lost"
	done
done
row 'from the return of docker run to the first answer, ms' <"$LAB_DIR/dk.first"
row 'from the return of podman run to the first answer, ms' <"$LAB_DIR/pm.first"
row 'queries lost at docker stop of nsd, without a drain before' <"$LAB_DIR/dk.lost"
row 'queries lost at podman stop of nsd, without a drain before' <"$LAB_DIR/pm.lost"
