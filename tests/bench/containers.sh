#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# containers.sh [COUNT]: the processor time that edged needs when one of COUNT containers (default 500) is started, added, stopped and
# removed. Each container is a network namespace with one process in a control group that has an id, as an engine makes them.
export LAB_TIMERS=real
. tests/net/net.sh

COUNT=${1:-500} ROUNDS=4 WINDOW_S=2
lab_up
lab_region fra
lab_node fra-1 fra
lab_mesh
lab_start_all
lab_in fra-1 ip link add br0 up type bridge
lab_addr fra-1 br0 10.91.0.1/16
GROUP=$(lab_cgroup "$LAB_TAG")
declare -a PID

address() { echo "10.91.$((1 + $1 / 250)).$((1 + $1 % 250))"; } # NUMBER
start() {                                                       # NUMBER
	local group
	printf -v group '%s/docker-%012x%052d.scope' "$GROUP" $(($1 + 1)) 0
	mkdir -p "$group"
	(echo $BASHPID >"$group/cgroup.procs" && exec unshare --net sleep infinity) &
	PID[$1]=$!
	disown $!
	until [ "$(<"/proc/$!/comm")" = sleep ]; do lab_nap 0.005; done
	lab_in fra-1 ip link add "v$1" master br0 up type veth peer name eth0 netns $!
	nsenter -t $! -n sh -c 'echo 1 >/proc/sys/net/ipv6/conf/all/disable_ipv6 && exec ip -batch -' <<-E
		addr add $(address "$1")/16 dev eth0
		link set eth0 up
		route add default via 10.91.0.1
	E
}
add() { start "$1" && lab_ctl fra-1 backend add echo "$(address "$1"):7" --pid "${PID[$1]}" >/dev/null; }
remove() { kill "${PID[$1]}" && lab_ctl fra-1 backend rm echo "$(address "$1"):7" >/dev/null; }
# The event loop's thread. Another thread polls the containers, whether or not one changes.
cpu_us() { awk '{ printf "%d\n", $1 / 1000 }' "/proc/$(cat "$LAB_DIR/fra-1/edged.pid")/schedstat"; }
cost_ms() { # COMMAND: the mean over the rounds
	local before
	before=$(cpu_us)
	for ((i = COUNT; i < COUNT + ROUNDS; i++)); do
		"$1" $i || lab_die "$1 $i failed"
		lab_nap $WINDOW_S
	done
	cost=$((($(cpu_us) - before) / ROUNDS / 1000))
}

lab_ctl fra-1 service add echo --vip 198.51.100.7 --port udp/7 >/dev/null
for ((n = 0; n < COUNT; n++)); do
	start $n
	printf '[backend echo %s:7]\npid = %s\n' "$(address $n)" "${PID[n]}" >>"$LAB_DIR/backends.conf"
done
lab_ctl fra-1 apply --yes "$LAB_DIR/backends.conf" >/dev/null || lab_die 'apply failed'
lab_nap 18 # until the pauses between readings have reached their maximum
cost_ms true
idle=$cost
echo "$COUNT containers, idle: $idle ms in $WINDOW_S s"
for step in add remove; do
	cost_ms $step
	echo "$step one: $((cost - idle)) ms more"
done
