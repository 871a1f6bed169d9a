#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# How soon a guard reverts harmful changes, and how many harmless ones it reverts under varying traffic.
# HARMLESS_GUARD is the duration of each of the twelve rounds of harmless changes; ROUNDS=0 skips them.
. tests/net/net.sh
# shellcheck source=tests/lab/guard.sh
. tests/lab/guard.sh

SERVICES=20
KINDS=(udp tcp stream lossy log)
# Each service makes all of these changes, and each begins at another place.
HARMLESS=(
	'service set @ pps=5000'
	'service set @ source_pps=2000'
	'service set @ hash=source --force'
	'service set @ --add-port udp/7002'
	'service set @ --rm-port udp/7001 --force'
	'service set @ --vip % --force'
	'service set @ --rm-port udp/7004-7006 --add-port udp/7004 --force'
	'filter add deny 203.0.113.0/24 --service @'
	'filter add deny 192.0.2.34/32 --service @'
	"backend set @ $APP --weight 50"
	"backend set @ $APP --check tcp --force"
	'backend drain fra-1/@/10.1.1.2 --force'
)

show_row() { printf '%-13s %s: %s\n' "$1" "$(tail -n 1 "$LAB_DIR/$1.out")" "$(tail -n 2 "$LAB_DIR/$1.out" | head -n 1)"; }

guard_lab
guard_app second fra-1 serve
guard_each guard_add_row "${HARMS[@]}"
for ((i = 0; i < SERVICES; i++)); do guard_service "s$i" "${KINDS[i % ${#KINDS[@]}]}+" 4; done
guard_traffic pps
for ((i = 0; i < SERVICES; i++)); do lab_ctl fra-1 backend add "s$i" 10.1.1.2 >/dev/null; done
guard_each guard_start_row "${HARMS[@]}"
guard_wait
guard_each show_row "${HARMS[@]}"

kept=0 unjudged=0 failed=0
for ((round = 0; round < ${ROUNDS:-${#HARMLESS[@]}}; round++)); do
	for ((i = 0; i < SERVICES; i++)); do
		GUARD=${HARMLESS_GUARD:-20s} guard_start_row "s$i" '' '' "${HARMLESS[(round + i) % ${#HARMLESS[@]}]}"
	done
	guard_wait
	for ((i = 0; i < SERVICES; i++)); do
		case $(<"$LAB_DIR/s$i.out") in
		*'too little traffic'*'exit 0'*) unjudged=$((unjudged + 1)) ;;
		*' is kept: no harm'*'exit 0'*) kept=$((kept + 1)) ;;
		*) failed=$((failed + 1)) && cat "$LAB_DIR/s$i.out" ;;
		esac
	done
done
echo "harmless changes: $kept kept, $unjudged kept with too little traffic to judge, $failed reverted or refused"
