#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# A lab for guarded changes, with one service for each change. Source it after tests/net/net.sh.
# The edges fra-1 and nyc-1 have a client each. The worker fra-2 has the backends and makes the changes, unless WRITER names another node.
# MODE=summaries uses region summaries.
declare -A VIP=()
NEAR=() FAR=()
APP=10.1.2.2

# SERVICE|TRAFFIC|PATTERN OF THE REASON|COMMAND, in which @ is the service and % its main VIP
# TRAFFIC is a kind of tests/lab/guard_traffic.py. "+" adds a second VIP and a port range, and "+KIND" a few clients of both.
# shellcheck disable=SC2034 # the scripts read it
HARMS=(
	'pps|udp|dropped|service set @ pps=1'
	'source-pps|tcp|dropped|service set @ source_pps=2'
	'established|stream|dropped|service set @ pps=1'
	'closed|tcp|dropped|service set @ closed=on --force'
	'deny|udp|dropped|filter add deny 192.0.2.0/24 --service @ --force'
	'one-region|udp|dropped|filter add deny 192.0.2.32/28 --service @ --force'
	'vip|udp|removed addresses|service set @ --vip 198.51.100.254 --force'
	'port|udp|removed addresses|service set @ --rm-port udp/7000 --force'
	'removal|tcp|removed addresses|service rm @ --force'
	'minor-vip|udp+tcp|removed addresses|service set @ --vip % --force'
	'idle-vip|+idle|removed addresses|service set @ --vip % --force'
	'range|udp+log|removed addresses|service set @ --rm-port udp/7004-7006 --add-port udp/7004 --force'
	'closed-port|tcp||service set @ --add-port tcp/7000:7009 --force'
	'mute-port|udp||service set @ --add-port udp/7000:7003 --force'
	'slow-port|udp|slow replies|service set @ --add-port udp/7000:7002 --force'
	"check|udp|usable backend|backend set @ $APP --check tcp:port=7009 --force"
	"dead-backend|tcp||backend add @ $APP:7009"
	"last-backend|udp|usable backend|backend rm @ $APP --force"
	"drain|tcp|usable backend|backend drain @ $APP --force"
	'direct|tcp||service set @ return=direct'
)

# shellcheck disable=SC2034 # lab_conf reads the settings
guard_lab() {
	local node
	lab_up
	lab_region fra
	lab_region nyc
	for node in fra-1 fra-2 nyc-1; do
		lab_node $node "${node%-*}"
		printf -v "LAB_EXTRA[$node]" '[regions]\nmode = %s\n' "${MODE:-flat}"
	done
	LAB_PUBLIC['fra-2']=none
	lab_client near fra
	lab_client far nyc
	lab_mesh
	lab_start_all
	lab_in r-fra nft "table ip provider { chain c { type filter hook forward priority -10; iifname fra-2 ip saddr $LAB_VIP4 drop; }; }"
	guard_app server fra-2 serve
	soon guard_app_listens
}
# A starved application would look like slow replies, and starved clients like a fall in traffic.
guard_app() { # NAME SPACE ARG...
	lab_app "$1" "$2" nice -n -10 sh -c 'echo -10 2>/dev/null >/proc/self/autogroup; exec "$@"' sh tests/lab/guard_traffic.py "${@:3}"
}
guard_app_listens() { lab_in fra-2 ss -Htln | grep -q :7000; }

guard_service() { # NAME [TRAFFIC [SWING]]
	local main minor second=198.51.100.$((${#VIP[@]} + 101))
	IFS=+ read -r main minor <<<"${2:-}"
	VIP[$1]=198.51.100.$((${#VIP[@]} + 1))
	local options=(--vip "${VIP[$1]}" --port udp/7000 --port tcp/7000 --port udp/7001)
	[[ ${2:-} != *+* ]] || options+=(--vip "$second" --port udp/7004-7006 --port tcp/7005)
	{
		lab_ctl fra-2 service add "$1" "${options[@]}" && lab_ctl fra-2 backend add "$1" $APP
	} >/dev/null 2>&1 || lab_die "cannot add the service $1"
	[ -z "$minor" ] || FAR+=("$second,7005,$minor,2,1")
	[ -n "$main" ] || return 0
	NEAR+=("${VIP[$1]},7000,$main,20,${3:-1}")
	FAR+=("${VIP[$1]},7000,$main,5,${3:-1}")
}

guard_traffic() { # SERVICE: returns when that one has had about ten seconds of traffic
	soon passing fra-1 ${#VIP[@]}
	soon passing nyc-1 ${#VIP[@]}
	guard_app near near ask "${NEAR[@]}"
	guard_app far far ask "${FAR[@]}"
	soon guard_has_flows "$1"
}
guard_has_flows() { lab_ctl fra-2 --json route show "$1" | jq -e '.outcomes.flows > 200' >/dev/null; } # SERVICE

# Writes the output, and then a line "exit CODE after MILLISECONDS ms", to $LAB_DIR/SERVICE.out.
guard_change() { # SERVICE DURATION COMMAND
	local words began=${EPOCHREALTIME/./}
	read -ra words <<<"${3//@/$1}"
	{
		lab_ctl "${WRITER:-fra-2}" "${words[@]/#%/${VIP[$1]:-}}" --guard "$2"
		echo "exit $? after $(((${EPOCHREALTIME/./} - began) / 1000)) ms"
	} >"$LAB_DIR/$1.out" 2>&1
}

guard_each() { # FUNCTION ROW...: calls it with the fields of each row
	local row fields
	for row in "${@:2}"; do
		IFS='|' read -ra fields <<<"$row"
		"$1" "${fields[@]}"
	done
}
guard_add_row() { guard_service "$1" "$2"; }
guard_start_row() {
	guard_change "$1" "${GUARD:-60s}" "$4" &
	CHANGES+=($!)
}
guard_wait() {
	wait "${CHANGES[@]}"
	CHANGES=()
}
