#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Scenario 2: rolling updates with preStop lose no request and no download. UPDATES (4) sets their number.
# shellcheck source=tests/kubernetes/served.sh
. tests/kubernetes/served.sh
UPDATES=${UPDATES:-4}

served_edge
kube_machine k1 internet 10.1.1.2
kube_machine k2 internet 10.1.2.2
kube_control k1
kube_node k1 bridge iptables
kube_node k2 ptp nftables
served_join k1 fra
served_join k2 fra
served_deploy web 1 k1
served_service web web
kc create service nodeport web-control --tcp 80 --node-port 30080 --dry-run=client -o json | jq '.spec.selector = {app: "web"}' | kc apply -f - >/dev/null
soon served_by web-
soon web client 10.1.1.2:30080 /

all_ended() { is "$(kc get pods -o json | jq '[.items[] | select(.metadata.deletionTimestamp)] | length')" 0; }
update() { # NUMBER NODE
	kc patch deployment web -p '{"spec": {"template": {"metadata": {"annotations": {"run": "'"$1"'"}}, "spec": {"nodeName": "'"$2"'"}}}}' >/dev/null &&
		served_rolled_out web && soon all_ended
}

load_start vip $VIP:80 get download
load_start control 10.1.1.2:30080 get download
for ((i = 0; i < UPDATES; i++)); do
	# One replica stays on its node, and then moves. Four replicas run on any node.
	[ $i -ne $((UPDATES / 2)) ] || served_deploy web 4
	if [ $i -ge $((UPDATES / 2)) ]; then node=; else node=k$((1 + (i + 1) / 2 % 2)); fi
	ok "update $((i + 1)) is rolled out, to ${node:-any node}" update $i "$node"
done
load_stop vip
load_stop control
echo "# through the VIP: $(load_lost_nothing vip | head -1), with $(load_count vip download) downloads; control, through a node port: $(load_lost_nothing control | head -1)"
ok 'no request and no download is lost' load_lost_nothing vip

# ---- only terminating pods remain
kc scale deployment web --replicas 0 >/dev/null
soon eval '! all_ended'
soon eval 'on edge edgectl --json backend list | jq -e "all(.backends[]; .is_draining)"'
ok 'terminating pods serve while there are no others' served_by web-
ok 'their backends go with them' soon eval 'is "$(on edge edgectl --json backend list | jq ".backends | length")" 0'
tap_end
