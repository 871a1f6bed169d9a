#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# A guard reverts harmful changes and keeps harmless ones, even if its terminal or its node dies.
# Long: each guard watches traffic for several seconds
. tests/net/net.sh
# shellcheck source=tests/lab/guard.sh
. tests/lab/guard.sh

HARMLESS=(
	'roomy|tcp|no harm|service set @ pps=5000'
	'ban|udp|no harm|filter add deny 192.0.2.34/32 --service @'
	'unused|lossy+|no harm|service set @ --vip % --rm-port udp/7001 --rm-port udp/7004-7006 --add-port udp/7004 --force'
	"reset|+idle|reset 1 established connection,|backend rm @ $APP --force"
	'one-way|log|"state"*"kept"|--json service set @ pps=5000'
	'idle||too little traffic|service set @ pps=5000'
)
HARMS+=('no-traffic||rejects all clients|filter add deny 0.0.0.0/0 --service @')
# Few clients show that an address is used. A lost backend needs none, and they could trigger another rule first.
HARMS=("${HARMS[@]/|udp+/|+}")
HARMS=("${HARMS[@]/|???|usable/||usable}")
REMOTE='remote|+udp|removed addresses|service set @ --vip % --force'
says() { like "$(<"$LAB_DIR/$1.out")" "$2"; } # SERVICE PATTERN
is_reverted() { ok "$1 is reverted" says "$1" "*was reverted*service $1*$3*exit 1 *"; }
is_kept() { ok "$1 is kept" says "$1" "*$3*exit 0 *"; }
answers() { is "$(printf ask | udp_ask near "${VIP[$1]}" 7000)" ask; } # SERVICE
has_limit() { is "$(lab_ctl "$1" export | sed -n "/^\[service $2\]/,/^$/s/^pps = //p")" "$3"; } # NODE SERVICE PPS
prints() { like "$(lab_ctl "${@:2}")" "$1"; } # PATTERN NODE ARG...
is_guarded() { says "$1" '*is in effect*'; } # SERVICE
begin() { # NODE NAME COMMAND: returns when the command follows a guard
	WRITER=$1 GUARD=10m guard_start_row "$2" '' '' "$3"
	soon is_guarded "$2"
}
abandon() { # NODE SERVICE PPS: starts a guarded change, and kills its edgectl
	: >"$LAB_DIR/$2.out"
	"$OUT/edgectl" --socket "$LAB_DIR/$1/edged.sock" service set "$2" "pps=$3" --guard 10m >"$LAB_DIR/$2.out" 2>&1 &
	local pid=$!
	soon is_guarded "$2"
	soon has_limit fra-1 "$2" "$3"
	kill $pid
	wait $pid
}
# The guards of these idle services find no harm until the test causes it.
STAGED=('terminal||' 'conflict||' 'retry||')
harm() { lab_ctl fra-2 backend drain "$1" $APP --force >/dev/null 2>&1; } # SERVICE

hand_over() { # SERVICE [LINE...]: writes a file that moves udp/7000 to a new service
	printf '%s\n' "[service $1]" "vip = ${VIP[$1]}" 'port = tcp/7000' \
		"[service $1-new]" "vip = ${VIP[$1]}" 'port = udp/7000' "${@:2}" >"$LAB_DIR/$1.edge"
}

guard_lab
HARMLESS+=("moved|udp|no harm|apply $LAB_DIR/@.edge --yes")
HARMS+=(
	"moved-to-none||usable backend|apply $LAB_DIR/@.edge --yes"
	"moved-to-limit|udp|dropped|apply $LAB_DIR/@.edge --yes"
	'inherited||failing backends|service set @ check=dns:name=example.org,timeout=500ms --force'
	'per-packet||removed addresses|service rm @ --force'
)
guard_each guard_add_row "${HARMS[@]}" "$REMOTE" "${HARMLESS[@]}" "${STAGED[@]}"
hand_over moved "[backend moved-new $APP]"
hand_over moved-to-none
hand_over moved-to-limit 'pps = 1' "[backend moved-to-limit-new $APP]"
lab_ctl fra-2 service set per-packet --rm-port tcp/7000 hash=packet >/dev/null
NEAR+=("${VIP['per-packet']},7000,stream,5,1")
guard_app second fra-1 serve
guard_traffic pps
lab_ctl fra-1 backend add reset 10.1.1.2 >/dev/null
soon lab_ctl fra-1 backend add inherited 10.1.1.2 --check none
soon passing fra-2 $((${#VIP[@]} + 2))
WRITER=nyc-1 guard_each guard_start_row "$REMOTE"
GUARD=8s guard_each guard_start_row "${HARMLESS[@]}"
# One control socket has no room for all these clients.
WRITER=fra-1 guard_each guard_start_row "${HARMS[@]:0:9}"
guard_each guard_start_row "${HARMS[@]:9}"
begin fra-2 conflict 'service set @ pps=1 hop_pps=77'
LATER=$(lab_ctl fra-2 --json service set conflict pps=2 | jq -r .change)
harm conflict
abandon nyc-1 terminal 1
harm terminal
printf '[service retry]\nvip = %s\nport = udp/7000\n' "${VIP[retry]}" >"$LAB_DIR/retry.edge"
begin fra-2 apply "apply $LAB_DIR/retry.edge --yes"
begin fra-2 apply-again "apply $LAB_DIR/retry.edge --yes --message again"
begin fra-2 filter 'filter add deny 203.0.113.0/24 --service retry'
soon prints '*203.0.113.0*' nyc-1 history retry
begin nyc-1 filter-elsewhere 'filter add deny 203.0.113.0/24 --service retry'
ok 'another command that changes nothing does not wait' lab_ctl fra-2 service set retry --port udp/7000 --guard 10m
begin fra-2 policies 'service set retry pps=5000 hop_pps=77'
begin fra-2 policies-again 'service set retry hop_pps=77 pps=5000'
harm retry
guard_wait
lab_app_kill near
lab_app_kill far
guard_each is_reverted "${HARMS[@]}" "$REMOTE"
guard_each is_kept "${HARMLESS[@]}"
for service in closed deny vip port removal mute-port check last-backend drain; do
	ok "the clients of $service are served again" soon answers $service
done
ok 'a repeated command gets the verdict' says apply-again '*was reverted*exit 1 *'
ok '... also on another node' says filter-elsewhere '*was reverted*exit 1 *'
ok '... or with its policies in another order' says policies-again '*was reverted*exit 1 *'
ok 'a guard outlasts its terminal' soon has_limit fra-1 terminal ''
ok 'a revert that fails is an error' says conflict '*could not be fully reverted*exit 1 *'
ok '... and a problem on other nodes' soon prints '*revert_failed*' fra-1 --json status
ok '... but the other field is reverted' soon prints '*hop_pps: 77 -> (default)*' fra-2 history conflict
ok 'an undo of the later change skips the harmful value' prints '*pps: 2 -> (default)*' fra-2 undo "$LATER"
ok '... and ends the problem' soon reports_no_problem fra-1 'test("revert")'

abandon nyc-1 terminal 6000
lab_kill nyc-1 edged KILL
lab_start nyc-1 edged
ok 'a restart of the writer reverts its change' soon has_limit fra-1 terminal ''

abandon fra-2 terminal 7000
soon prints '*7000*' nyc-1 history terminal
lab_kill fra-2 edged KILL
ok "another node reverts a dead writer's change" soon has_limit nyc-1 terminal ''
ok '... and records why' soon prints '*fra-2 was lost*' fra-1 history terminal
ok "that writer's kept change stays" has_limit nyc-1 roomy 5000
tap_end
