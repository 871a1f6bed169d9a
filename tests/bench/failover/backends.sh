#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# What `edgectl backend add` and `backend drain` cost real daemons as the mesh grows: 1,000 services with UDP and TCP on VIPs of their own and tables of one size, NODES (7)
# nodes, and as many backends as each of SIZES says. At the end a node starts again, and one without its database.
# PEER names the directory with the programs of another optimised build, such as the last release. They are measured first.
if [ -n "${PEER:-}" ]; then
	from=$(realpath --relative-to="${OUT:-build/std}" "$PEER")/
	PEER='' LAB_FROM=$from bash "$0" | sed 's/^result\tbackends\t\(.*\)/result\tbackends\tpeer, \1-peer/'
	[ "${PIPESTATUS[0]}" = 0 ] || exit 1
fi
. tests/bench/failover/common.sh
NODES=${NODES:-7} SIZES=${SIZES:-1000 7000 100000} SERVICES=1000

LAB_TRANSPORT=fabric LAB_VIP4=198.18.0.0/16
LAB_SIZES=$'backends = 131072\nrows = 16000000\n'
lab_up
lab_region fra
for ((i = 1; i <= NODES; i++)); do lab_node fra-$i fra; done
lab_start_all

apply() { lab_ctl "$1" apply --yes "$LAB_DIR/file.conf" >/dev/null; } # NODE
settle() { lab_ctl "${1:-fra-1}" wait --converged --timeout 600 | grep -v ^converged >&2; return "${PIPESTATUS[0]}"; }
has=0
# A hundred services at a time: all daemons share this machine's processors.
grow() { # TO: backends in all, the same number for each service
	local first i
	for ((first = 0; first < SERVICES; first += 100)); do
		for ((i = 0; i < NODES; i++)); do
			awk -v first=$first -v node=$i -v nodes="$NODES" -v services=$SERVICES -v from=$((has / SERVICES)) -v to=$(($1 / SERVICES)) 'BEGIN {
				for (s = first; s < first + 100; s++) for (k = from; k < to; k++) if ((s + k) % nodes == node)
					printf "[backend s%d 10.1.%d.2:%d]\n", s, node + 1, 1024 + int(k / nodes) * services + s }' >"$LAB_DIR/file.conf"
			apply "fra-$((i + 1))" || return 1
		done
		settle || return 1
	done
	has=$1
}
loop_us() { # NODE: processor time of its event loop
	local ns pid
	read -r pid <"$LAB_DIR/$1/edged.pid"
	read -r ns _ <"/proc/$pid/task/$pid/schedstat"
	echo $((ns / 1000))
}
# What the loops of two nodes spend in a tenth of a second that begins with a command, into took-NAME-here and -there.
costs() { # NAME COMMAND...
	local here there
	here=$(loop_us fra-1) there=$(loop_us fra-2)
	"${@:2}" >/dev/null || exit 1
	lab_nap 0.1
	took "$1-here" "$(($(loop_us fra-1) - here))e-3"
	took "$1-there" "$(($(loop_us fra-2) - there))e-3"
}
cpu_us() { # NODE: processor time of all threads
	awk '{ ns += $1 } END { printf "%.0f\n", ns / 1000 }' "/proc/$(<"$LAB_DIR/$1/edged.pid")"/task/*/schedstat
}
# A drain also causes work in the next ticks, so this measures three seconds, and subtracts three seconds at rest.
drain_costs() { # NAME BACKEND
	local began rested
	began=$(cpu_us fra-2)
	lab_nap 3
	rested=$(cpu_us fra-2)
	lab_ctl fra-1 backend drain "$2" >/dev/null &
	lab_nap 3
	wait $! || exit 1
	took "$1" "$(($(cpu_us fra-2) - rested - (rested - began)))e-3"
}
# What a request to the monitor costs edged and edgemon together.
page_costs() { # PATH
	local e began monitor
	monitor=$(pgrep -P "$(<"$LAB_DIR/fra-2/edged.pid")" -x edgemon)
	both_us() { echo $(($(cpu_us fra-2) + $(cut -d' ' -f1 "/proc/$monitor/schedstat") / 1000)); }
	for ((e = 0; e < EVENTS && e < 5; e++)); do
		lab_nap 10 # until cached pages and flow counts have expired
		began=$(both_us)
		lab_in fra-2 curl -sSf -o /dev/null "http://127.0.0.1:7947/$1" || { note "$has backends: /$1 fails"; return; }
		took "$1-$has" "$(($(both_us) - began))e-3"
	done
	result backends "$has backends: /$1, CPU of edged and edgemon" ms "$1-$has"
}
# RssAnon leaves out the BPF maps.
memory() { # FILE NAME
	took "$1" "$(awk '/RssAnon/ { print int($2 / 1024) }' "/proc/$(<"$LAB_DIR/fra-2/edged.pid")/status")"
	result backends "$has backends: $2" MiB "$1"
}
restart() { # FILE NAME COMMAND...: while edged is dead
	local began there
	there=$(cpu_us fra-1)
	lab_kill fra-2 edged KILL && "${@:3}" && began=$(now_us) && lab_start fra-2 edged &&
		lab_wait 'fra-2 to answer' 600 lab_ctl fra-2 node list && settle fra-2 && settle || exit 1
	took "$1" "$(($(now_us) - began))e-6"
	took "$1-here" "$(cpu_us fra-2)e-6"
	took "$1-there" "$(($(cpu_us fra-1) - there))e-6"
	result backends "$has backends: $2, until all agree" s "$1"
	result backends "$has backends: $2, its CPU" s "$1-here"
	result backends "$has backends: $2, CPU of another node" s "$1-there"
	memory "$1-memory" "$2, its memory afterwards"
}

for ((s = 0; s < SERVICES; s++)); do
	printf '[service s%d]\nvip = 198.18.%d.%d\nport = udp/53 tcp/53\nrows = 4099\n' $s $((s / 250)) $((s % 250 + 1))
done >"$LAB_DIR/file.conf"
apply fra-1 && settle || exit 1
port=40000 drained=0
for size in $SIZES; do
	grow "$size" || { lab_logs; exit 1; }
	note "$size backends after $SECONDS s"
	for ((e = 0; e < EVENTS; e++)); do costs "rest-$size" :; done
	for ((e = 0; e < EVENTS; e++)); do costs "add-$size" lab_ctl fra-1 backend add "s$((e * 31 % SERVICES))" "10.1.1.2:$((++port))"; done
	result backends "$size backends: at rest, CPU in 0.1 s" ms "rest-$size-here"
	result backends "$size backends: with a backend add, at its node" ms "add-$size-here"
	result backends "$size backends: with a backend add, at another node" ms "add-$size-there"
	settle || exit 1
	for ((e = 0; e < EVENTS && e < 5; e++, drained++)); do
		drain_costs "drain-$size" "fra-1/s$((e * 31 % SERVICES))/10.1.1.2:$((port - EVENTS + 1 + e))"
	done
	result backends "$size backends: a backend drain, CPU of another node" ms "drain-$size"
	memory "memory-$size" 'memory of one edged, without the BPF maps'
	page_costs metrics
	page_costs status.json
done
restart killed 'edged is killed' :
: >"$LAB_DIR/fra-2/edgefwd.log"
restart wiped 'its database is lost too' rm "$LAB_DIR"/fra-2/state/edge.db{,-wal,-shm}
[ "$(lab_ctl fra-1 --json service list | jq '[.services[].usable]|add')" = $((has + port - 40000 - drained)) ] || { note 'backends are missing'; exit 1; }
! grep -m 3 vip_withdrawn "$LAB_DIR/fra-2/edgefwd.log" >&2
