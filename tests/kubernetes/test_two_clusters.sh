#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Scenario 4: a second cluster, behind NAT and in another region, takes over when the first loses its pods or its power.
# It prints the times. With SPEED_LIMITS=1, each must be below a second. ROUNDS (2) repeats the loss of the pods.
# shellcheck source=tests/kubernetes/served.sh
. tests/kubernetes/served.sh
ROUNDS=${ROUNDS:-2}

served_edge
kube_home far 198.18.0.7 192.168.1.20
kube_control far
kube_node far ptp nftables
served_join far nyc
served_deploy far 1
served_service web web
kube_machine near internet 10.1.1.2
kube_control near
kube_node near
served_join near fra
served_service web web
ok 'the only cluster with pods serves' soon served_by far-

now() { echo "$EPOCHREALTIME"; }
# Prints the milliseconds from a time until the first answer of a cluster to a later request.
first_answer_ms() { # LOAD SINCE PREFIX
	awk -v since="$2" -v prefix="$3" '$1 > since && index($4, prefix) == 1 && (!first || $2 < first) { first = $2 }
		END { if (!first) exit 1; printf "%d\n", (first - since) * 1000 }' "$LAB_DIR/$1.load"
}
report() { # WHAT SINCE PREFIX
	ok "$1: the $3 cluster serves" soon first_answer_ms load "$2" "$3-"
	echo "# $1: $(first_answer_ms load "$2" "$3-") ms"
	speed_limit '... within a second' test "$(first_answer_ms load "$2" "$3-")" -lt 1000
}
# Each line is the time at which the API server has reported a ready endpoint.
kc get endpointslices -l kubernetes.io/service-name=web --watch -o 'jsonpath={.endpoints[*].conditions.ready}{"\n"}' 2>/dev/null |
	while read -r ready; do [[ $ready != *true* ]] || now; done >"$LAB_DIR/ready-times" &
ready_since() { awk -v since="$1" '$1 > since { print; found = 1; exit } END { exit !found }' "$LAB_DIR/ready-times"; }
start_pods() {
	local since
	since=$(now)
	served_deploy near 1
	soon ready_since "$since"
	report 'from a ready endpoint to its first answer' "$(ready_since "$since")" near
	soon first_answer_ms control "$since" near- >/dev/null
	echo "# ... control, through the node port: $(first_answer_ms control "$(ready_since "$since")" near-) ms"
}
all_ended() { is "$(kc get pods -o json | jq '.items | length')" 0; }

load_start load $VIP:80 get
# kube-proxy may wait for a second before it serves a ready pod. The control shows that part of the time.
load_start control "10.1.1.2:$(kc get service web -o 'jsonpath={.spec.ports[0].nodePort}')" get
for ((round = 0; round < ROUNDS; round++)); do
	start_pods
	if ((round % 2)); then
		kc scale deployment near --replicas 0 >/dev/null
		report 'the pods are deleted' "$(now)" far
	else
		kube_signal near kubelet STOP # so Kubernetes does not notice
		mapfile -t pids < <(on near ctr -n k8s.io tasks ls | awk 'NR > 1 { print $2 }')
		since=$(now)
		on near kill -KILL "${pids[@]}"
		report 'the pods crash' "$since" far
		echo "# ... control, until the node port fails: $(first_answer_ms control "$since" lost) ms"
		kube_signal near kubelet CONT
		kc scale deployment near --replicas 0 >/dev/null
	fi
	soon all_ended
done
start_pods
since=$(now)
lab_in internet nft 'table inet power { chain off { type filter hook forward priority 0; iifname near drop; oifname near drop; }; }'
report 'the cluster loses its power' "$since" far
load_stop load
load_stop control
tap_end
