#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Traffic during a run of the playbook, for the lab of fleet.sh. Each region's client sends new UDP and TCP flows, and keeps others open.
# Two controls bypass the VIP with the same traffic: from the router straight to a worker, and from the edge through its tunnel to
# that worker. Loss there means that the machine is too busy for this test. The first control does not use the client's address,
# because a worker of 6c5eb43 can break a direct connection when a flow through the VIP gets the same source port.
PATHS=(direct tunnel vip)
FLOWS_PER_S=10 OPEN_FLOWS=10

# failprobe sends for a minute at most, so it is repeated, for up to an hour.
probe() { # NAME SPACE PROTOCOL ADDRESS
	# shellcheck disable=SC2016 # for the inner shell
	lab_app "$1" "$2" bash -c 'trap "echo ended; exit" TERM; for _ in {1..60}; do "$@"; done' probe "$OUT/lab/failprobe" "$3" "$4" 7000 $FLOWS_PER_S 60
}
# Reports once at the start, and again when the file `stop` exists.
hold() { # NAME SPACE ADDRESS
	# shellcheck disable=SC2016 # for the inner shell
	lab_app "$1" "$2" bash -c '{ echo report; until [ -e "$0" ]; do sleep 1; done; echo report; sleep 3600; } | "$@"' \
		"$LAB_DIR/stop" "$OUT/lab/flows" hold "$3" 7000 $OPEN_FLOWS $OPEN_FLOWS
}
has_reports() { [ "$(grep -c '^{' "$LAB_DIR/app-$1.log")" -eq "$2" ]; } # NAME COUNT

# Where the kernel has no WireGuard, wireguard-go stands in for it. As in lab_wg_device, it must not wait behind other programs.
prioritize_tunnel() { # MACHINE
	local pid
	pid=$(pgrep --ns "$(<"$LAB_DIR/$1/ready")" --nslist pid -x wireguard-go) || return 0
	echo -15 2>/dev/null >"/proc/$pid/autogroup"
	(cd "/proc/$pid/task" && renice -n -15 -p [0-9]* >/dev/null)
	lab_wg_buffers "$1"
}

start_traffic() {
	local name region path from address
	rm -f "$LAB_DIR/stop"
	for name in "${LAB_NODES[@]}"; do prioritize_tunnel "$name"; done
	for region in "${LAB_REGIONS[@]}"; do
		for path in "${PATHS[@]}"; do
			case $path in
			direct) from=r-$region address=$(lab_addr4 "$region-2") ;;
			tunnel) from=$region-1 address=$(on "$region-2" sed -n 's/^address = //p' /etc/edge/edge.conf) ;;
			vip) from=c-$region address=$VIP ;;
			esac
			probe "$path-$region-udp" "$from" udp "$address"
			probe "$path-$region-tcp" "$from" tcp "$address"
			hold "$path-$region-open" "$from" "$address"
			soon has_reports "$path-$region-open" 1
		done
	done
}

stop_traffic() {
	local name
	touch "$LAB_DIR/stop"
	for name in {direct,tunnel,vip}-{ams,fra,nyc}; do
		lab_app_kill "$name-udp" TERM
		lab_app_kill "$name-tcp" TERM
		soon grep -q ended "$LAB_DIR/app-$name-udp.log" && soon grep -q ended "$LAB_DIR/app-$name-tcp.log"
		soon has_reports "$name-open" 2
		lab_app_kill "$name-open"
	done
}

# Stops the traffic, prints its figures, and makes a case of each path.
judge_traffic() {
	local path sent lost open broken
	stop_traffic
	for path in "${PATHS[@]}"; do
		read -r sent lost < <(awk '$1 == "sent" { sent += $2; lost += $4 } END { print sent + 0, lost + 0 }' "$LAB_DIR/app-$path"-*-{udp,tcp}.log)
		read -r open broken < <(grep -h '^{' "$LAB_DIR/app-$path"-*-open.log |
			jq -rs '"\(map(.flows) | add / 2) \(map(.by[] | .lost + .moved) | add)"')
		echo "# $path: $lost of $sent requests lost, $broken of $open open flows broken or moved; load $(cut -d' ' -f1-3 /proc/loadavg)"
		grep -hoE '^[0-9]{10}' "$LAB_DIR/app-$path"-*-{udp,tcp}.log | sort | uniq -c | awk '{ print "#   " $1 " at the Unix time " $2 }' | head -n 40
		ok "... and no request or open flow is lost on the path '$path'" \
			is "$((sent > 0)) $lost $open $broken" "1 0 $((2 * OPEN_FLOWS * ${#LAB_REGIONS[@]})) 0"
	done
}
