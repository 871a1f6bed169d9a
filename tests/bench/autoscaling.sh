#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Ephemeral workers join with a fleet token, serve and vanish, ten at a time, after the token's issuer has gone.
# It prints what a permanent node holds after each round, and fails if a worker leaves a problem, a member or a peer behind.
# ROUNDS (20) and WORKERS (10) set the size.
. tests/net/rented.sh
LAB_TIMERS=real
ROUNDS=${ROUNDS:-20} WORKERS=${WORKERS:-10} VIP=203.0.113.20

knows() { is "$(node_names "$1")" "$2"; } # MACHINE NAMES
has_backends() { is "$(on edge edgectl --json backend list | jq '[.backends[] | select(.is_usable)] | length')" "$1"; }
is_clean() { knows edge 'edge founder spare' && knows spare 'edge founder spare' && no_problems edge spare && is "$(peer_count edge)" "$peers"; }
resident_kib() { # DAEMON
	local pid
	for pid in $(ip netns pids "$(lab_space edge)"); do
		[ "$(cat "/proc/$pid/comm" 2>/dev/null)" != "$1" ] || awk '/^RssAnon/ { print $2 }' "/proc/$pid/status"
	done | head -1
}
stored_rows() {
	python3 -c 'import sqlite3, sys
db = sqlite3.connect(f"file:{sys.argv[1]}?mode=ro", uri=True)
print(sum(db.execute(f"select count(*) from {table}").fetchone()[0] for table in ("record", "member", "origin")))' "$LAB_DIR/edge/lib/edge/edge.db"
}
report() { # WORKERS-SO-FAR SECONDS-TO-JOIN
	printf '%8s %8s %6s %10s %12s %10s\n' "$1" "$2" "$(peer_count edge)" "$(resident_kib edged)" "$(resident_kib edgefwd)" \
		"$(stored_rows)"
}
start_worker() { # NUMBER
	local address=198.18.$1.10
	printf '[backend hello %s:7000]\n' "$address" | on "w$1" install -D -m 644 /dev/stdin /etc/edge/services.d/hello.conf
	on "w$1" edgectl mesh join "$token" --region fra --ephemeral=5s >"$LAB_DIR/w$1/join.log" 2>&1 || cat "$LAB_DIR/w$1/join.log"
}
terminate() { # MACHINE
	local pids
	lab_in internet ip link del "$1"
	mapfile -t pids < <(ip netns pids "$(lab_space "$1")")
	kill -KILL "${pids[@]}" 2>/dev/null
	ip netns del "$(lab_space "$1")"
}

internet
machine founder internet 192.0.3.10
machine edge internet $VIP
machine spare internet 198.19.0.10
first_token=$(on founder edgectl --json mesh init --region fra 2>/dev/null | jq -er .token) || lab_die 'no mesh'
on edge edgectl mesh join "$first_token" --region fra --share $VIP >/dev/null 2>&1 || lab_die 'edge cannot join'
on spare edgectl mesh join "$first_token" --region fra >/dev/null 2>&1 || lab_die 'spare cannot join'
on edge edgectl service add hello --vip shared --port udp/7000 --check udp >/dev/null
lab_app hello spare "$OUT/lab/flows" serve 7000 spare
soon on spare edgectl backend add hello 198.19.0.10:7000
token=$(on founder edgectl --json mesh invite --fleet | jq -r .token)
soon eval 'on edge edgectl --json mesh tokens | jq -e ".tokens | any(.is_fleet)"'
power_off founder
soon on edge edgectl node rm founder
peers=2 # spare and the token
soon is_clean || exit 1

printf '%8s %8s %6s %10s %12s %10s\n' workers 'join, s' peers 'edged KiB' 'edgefwd KiB' 'db rows'
report 0 -
for ((round = 0; round < ROUNDS; round++)); do
	mapfile -t numbers < <(seq $((round * WORKERS + 1)) $(((round + 1) * WORKERS)))
	for n in "${numbers[@]}"; do
		machine "w$n" internet "198.18.$n.10"
		lab_app "hello-$n" "w$n" "$OUT/lab/flows" serve 7000 "w$n"
	done
	begun=$SECONDS joins=()
	for n in "${numbers[@]}"; do
		start_worker "$n" &
		joins+=($!)
	done
	wait "${joins[@]}"
	eventually 120 has_backends $((WORKERS + 1)) || exit 1
	took=$((SECONDS - begun))
	for n in "${numbers[@]}"; do terminate "w$n"; done
	eventually 120 is_clean || exit 1
	report $(((round + 1) * WORKERS)) $took
done
soon udp_whoami client $VIP 7000 || exit 1
echo 'no problem, member or peer remains, and the service answers'
