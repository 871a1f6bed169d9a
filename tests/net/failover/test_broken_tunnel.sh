#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# One tunnel is broken, and only its two ends know: the edge sends nothing into it. New flows go to another backend, a connection goes
# round by another node or is ended, and a service that has nobody else is withdrawn there. Mending the tunnel breaks nothing.
# Long: it waits for the timers of a broken tunnel
# Meshes: managed and manual
. tests/net/net.sh
LAB_TIMERS=real # the test is about the detection of a broken tunnel
lab_up
lab_region fra
for n in 1 2 3; do lab_node fra-$n fra; done
LAB_PUBLIC[fra-2]=none # clients come by fra-1; replies may leave by fra-3
lab_client c fra
lab_mesh
VIP=198.51.100.1 ALONE=198.51.100.2 NEAR=198.51.100.3 ROUND=198.51.100.4 PAIR=198.51.100.5
for n in 2 3; do lab_echo fra-$n fra-$n 7000; done
for n in 1 2 3; do lab_app talk-$n fra-$n socat TCP-LISTEN:7001,fork,reuseaddr,backlog=64 "SYSTEM:echo fra-$n; exec cat"; done
lab_start_all
ok 'a service of two nodes' lab_ctl fra-1 service add both --vip $VIP --port udp/7000
ok 'a service of one' lab_ctl fra-1 service add one --vip $ALONE --port tcp/7001
ok "a service of the edge's node and another" lab_ctl fra-1 service add near --vip $NEAR --port tcp/7001
ok 'one of two others' lab_ctl fra-1 service add round --vip $ROUND --port tcp/7001
ok 'an active and a passive backend' lab_ctl fra-1 service add pair --vip $PAIR --port tcp/7001
for s in both one near round pair; do for n in 2 3; do lab_wait "$s" 10 lab_ctl fra-$n route show $s; done; done
for n in 2 3; do lab_ctl fra-$n backend add both "$(lab_addr4 fra-$n):7000" >/dev/null; done
for at in one:2 near:1 near:2 round:2 round:3 pair:2; do lab_ctl "fra-${at#*:}" backend add "${at%:*}" "$(lab_addr4 "fra-${at#*:}"):7001" >/dev/null; done
lab_ctl fra-3 backend add pair "$(lab_addr4 fra-3):7001" --standby >/dev/null
lab_ctl fra-1 wait --converged >/dev/null

lab_drop_bypass fra-3
cut() { lab_cut_tunnel fra-1 fra-2; }
answers() { # COUNT: of so many questions, each from a new port
	local n=0 i
	for ((i = 0; i < $1; i++)); do udp_whoami c $VIP 7000 >/dev/null 2>&1 && n=$((n + 1)); done
	is $n "$1"
}
announced() { lab_in fra-1 ip route show proto 237 | grep -q "$1"; }
# Connections that are silent for more than a second at a time. Each one's log: its node, a line for each answer, "ended".
TALKS=20
talk() { # GROUP VIP
	local i
	for ((i = 0; i < TALKS; i++)); do
		# shellcheck disable=SC2016 # the inner shell expands them
		lab_app "$1-$i" c bash -c 'trap "echo ended" EXIT; exec 3<>"/dev/tcp/$0/7001"
			while read -r -u 3 line; do echo "$line"; sleep 2.1; echo answer >&3; done' "$2"
	done
}
talks() { grep -l "$2" "$LAB_DIR/app-$1"-*.log | wc -l; } # GROUP PATTERN: how many have such a line
have_begun() { is "$(talks "$1" '^fra-')" $TALKS; }
go_on() { # GROUP: each gets two answers more, so one to a question that is not asked yet
	local log had
	declare -A had
	for log in "$LAB_DIR/app-$1"-*.log; do had[$log]=$(grep -c answer "$log"); done
	has_more() { [ "$(grep -c answer "$1")" -ge $((had[$1] + 2)) ]; }
	for log in "${!had[@]}"; do lab_wait "answers in $log" 10 has_more "$log" || return 1; done
}
pair_is_at() { is "$(lab_in c socat -t 5 - "TCP:$PAIR:7001,connect-timeout=1" </dev/null)" "$1"; } # NODE
talk active $PAIR
ok 'the active backend gets all connections' soon eval 'is "$(talks active fra-2)" $TALKS'
talk near $NEAR
talk round $ROUND
ok 'connections have begun' lab_wait 'their first lines' 10 eval 'have_begun near && have_begun round'
ok '... some of them at fra-2' test "$(talks near fra-2)" -gt 0 -a "$(talks round fra-2)" -gt 0
ok 'all questions are answered' answers 12
ok 'both are announced' eval "announced $VIP && announced $ALONE"
ok 'the tunnel to fra-2 is taken away' cut
ok 'the edge sees it' lab_wait 'its line' 5 grep -q 'tunnel node=fra-2 state=cut' "$LAB_DIR/fra-1/edged.log"
talk meanwhile $NEAR
ok '... nothing goes into it: all questions are answered' answers 12
ok '... what nobody else has is withdrawn' lab_wait 'no route' 5 eval "! announced $ALONE"
ok '... the other service is announced' announced $VIP
ok '... fra-3, which reaches fra-2, accuses nobody' eval "! grep -q state=cut $LAB_DIR/fra-3/edged.log"
ok "... new connections begin on the edge's own node" lab_wait 'their first lines' 5 have_begun meanwhile
ok '... and go on after a silence' go_on meanwhile
ok '... the standby takes over' soon pair_is_at fra-3
ok '... but routers are sent to the edge that reaches the active backend' soon eval "! announced $PAIR"
talk passive $PAIR
loses_clients() { # SERVICES
	lab_in c socat -u /dev/null "TCP:$ALONE:7001,connect-timeout=1"
	is "$(lab_ctl fra-3 --json status | jq -r '.problem_list[] | select(.id == "backends_cut_off") | .services[]')" "$1"
}
ok '... clients that still come for the lone backend are a problem on other nodes too' soon loses_clients one
ok "... those that can't go round are ended, not left waiting" lab_wait 'their ends' 40 eval 'is "$(talks near ended)" "$(talks near fra-2)"'
ok '... the others go round by fra-3' go_on round
ok '... the log calls the tunnel lost' soon grep -q 'tunnel_lost node=fra-2' "$LAB_DIR/fra-1/edged.log"
ok 'the tunnel is back' lab_repair_tunnel fra-1 fra-2
ok '... and used: the service of fra-2 alone is announced again' lab_wait 'the route' 15 announced $ALONE
ok '... all questions are answered' answers 12
ok '... connections that began meanwhile go on' go_on meanwhile
ok '... and so do those that went round' is "$(talks round ended)" 0
ok '... the active backend takes over again' soon pair_is_at fra-2
ok '... and both backends of the pair keep their connections' eval 'go_on active && go_on passive'

begin_without_peer() {
	lab_kill fra-1 edged TERM && lab_kill fra-1 edgefwd TERM && lab_in fra-1 "$OUT/edgefwd" -c "$LAB_DIR/fra-1/edge.conf" --detach && cut || return 1
	: >"$LAB_DIR/fra-1/edged.log"
	lab_start fra-1 edgefwd
	lab_wait_edgefwd fra-1 && lab_start fra-1 edged
}
ok 'the edge starts with empty maps and without one of its peers' begin_without_peer
ok '... and sees that' lab_wait 'its line' 20 grep -q 'tunnel node=fra-2 state=cut' "$LAB_DIR/fra-1/edged.log"
ok '... it announces what it can serve, and no more' lab_wait 'the routes' 20 eval "announced $VIP && ! announced $ALONE"
ok '... all questions are answered' answers 12
tap_end
