#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# With the chart's defaults, the senders of a log service leave a pod that loses their datagrams. The service has no health check.
# It prints the times. With SPEED_LIMITS=1, each must be below 10 s.
# shellcheck source=tests/kubernetes/chart.sh
. tests/kubernetes/chart.sh
declare -A POD=()

# Each line is a new flow, and has the time at which it was sent. The script ends after COUNT lines, or at SIGTERM.
SENDER='
import socket, sys, time
tag, address, port, count = sys.argv[1:]
for _ in range(int(count)):
    with socket.socket(type=socket.SOCK_DGRAM) as flow:
        flow.sendto(f"log {tag} {time.time()}".encode(), (address, int(port)))
    time.sleep(0.05)'
send() { lab_in client python3 -c "$SENDER" "$@"; } # TAG ADDRESS PORT COUNT
count_lines() { kc logs "${POD[$1]}" | grep -c "^log $2 "; } # NODE TAG
has_lines() { is "$(count_lines "$1" "$2")" "$3"; } # NODE TAG COUNT
gets_lines() { kc logs --since 2s "${POD[$1]}" | grep -q '^log steady '; } # NODE
has_problems() { is "$(on vps edgectl --json status | jq -c '[.problem_list[] | .hop // .text] | unique')" "$1"; } # JSON-LIST-OF-HOPS
is_usable() { on vps edgectl --json backend list | jq -e --arg node "home-$1" 'any(.backends[]; .node == $node and .is_usable)'; } # NODE
signal_collector() { kc exec "${POD[$1]}" -- killall "-$2" udpecho; } # NODE SIGNAL
drop_datagrams() { lab_in "$1" nft 'table ip lose { chain pods { type filter hook forward priority -1; udp dport 7 drop; }; }'; } # NODE

try_fault() { # WHAT TAG FAILING-NODE OTHER-NODE HOP COMMAND...
	local since delay_ms
	"${@:6}"
	since=$EPOCHREALTIME
	ok "$1: its backend is ejected" soon eval "! is_usable $3"
	delay_ms=$(((${EPOCHREALTIME/./} - ${since/./}) / 1000))
	echo "# $1: $delay_ms ms"
	speed_limit '... within 10 s' test $delay_ms -lt 10000
	ok '... status names the hop' soon has_problems "[\"$5\"]"
	send "$2" $VIP 7 40
	ok '... and the other pod gets all new lines' soon has_lines "$4" "$2" 40
	send "control-$2" "${KUBE_ADDRESS[$3]}" "$node_port" 10
	ok 'control: lines for its node port are lost' has_lines "$3" "control-$2" 0
}

internet
image_build
server_up
kube_machine k1 internet 10.1.1.2
kube_machine k2 internet 10.1.2.2
kube_control k1
kube_node k1 bridge iptables
kube_node k2 ptp nftables
for node in k1 k2; do
	chart_load_image $node
	kube_deploy web-$node 0
	kc patch deployment web-$node -p '{"spec": {"replicas": 1, "template": {"metadata": {"labels": {"serves": "web"}},
		"spec": {"nodeName": "'$node'"}}}}' >/dev/null
	kc rollout status deployment/web-$node --timeout 180s >/dev/null
	POD[$node]=$(kc get pods -l app=web-$node -o name)
done
ok 'helm install makes the nodes ready' chart_install home
[ $tap_bad -eq 0 ] || tap_end
chart_service web '{"selector": {"serves": "web"}}'
ok 'EXTERNAL-IP appears' soon has_external_ip
node_port=$(kc get service web -o 'jsonpath={.spec.ports[1].nodePort}')
lab_app steady client python3 -c "$SENDER" steady $VIP 7 100000
ok 'both pods get lines' eval 'soon gets_lines k1 && soon gets_lines k2'
send control "${KUBE_ADDRESS[k1]}" "$node_port" 200
ok 'control: lines for a node port arrive' soon has_lines k1 control 200
ok 'meanwhile, no pod has been reported' has_problems '[]'

try_fault 'a collector stops reading' stopped k1 k2 application signal_collector k1 STOP
signal_collector k1 CONT
ok 'it returns when it reads again' eval 'soon is_usable k1 && soon gets_lines k1'

try_fault 'a node drops the datagrams of its pod' dropped k2 k1 node_port drop_datagrams k2
lab_in k2 nft delete table ip lose
ok 'the pod returns without the rule' eval 'soon is_usable k2 && soon gets_lines k2'
ok 'no problem remains' soon has_problems '[]'
[ $tap_bad -eq 0 ] || chart_logs >"$LAB_DIR/k1/pods.log" 2>&1
tap_end
