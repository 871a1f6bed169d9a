#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Scenarios 1 and 6: one helm install publishes a cluster behind NAT. Restarts and upgrades lose nothing, and uninstalling leaves nothing.
# shellcheck source=tests/kubernetes/chart.sh
. tests/kubernetes/chart.sh

# A node's network, files and processes, as far as edge could change them.
machine_state() { # NODE
	network_state "$1"
	on "$1" find /etc /run /var/lib /sys/fs/bpf -maxdepth 1 '(' -name '*edge*' -o -path '/sys/fs/bpf/*' ')' ! -name 'edge-lab-*'
	on "$1" find /run/wireguard
	on "$1" pgrep -l 'edge|wireguard'
}
is_clean() { diff "$LAB_DIR/$1/before" <(machine_state "$1"); } # NODE
in_pod() { kc -n edge exec "$(chart_pod "$1" node)" -c "$2" -- "${@:3}"; } # NODE CONTAINER COMMAND...
fails_with() { # PATTERN COMMAND...
	local output
	output=$("${@:2}" 2>&1)
	like "$? $output" "[1-9]*$1*"
}
serves() { # NODE: a pod of that node sees the client's address, with TCP and with UDP
	local pod
	pod=$(kc get pods -l serves=web --field-selector "spec.nodeName=$1" -o 'jsonpath={.items[0].metadata.name}')
	answers() { like "$("${@}")" "$pod $CLIENT *"; }
	soon answers web client $VIP / && soon answers udp_whoami client $VIP 7
}
rolled_out() { kc -n edge rollout status daemonset/edge --timeout 300s; }
restart() { kc -n edge rollout restart daemonset/edge && rolled_out; }
restart_all_at_once() { kc -n edge delete pods -l app.kubernetes.io/component=node && soon rolled_out && soon eval '! are_not_ready'; }
are_not_ready() { [ "$(kc -n edge get daemonset edge -o 'jsonpath={.status.numberReady}')" != 2 ]; }
tunnel_pods() { kc -n edge get pods -l app.kubernetes.io/component=wireguard -o 'jsonpath={.items[*].metadata.uid}'; }
permissions() { kc auth can-i --list --no-headers "--as=system:serviceaccount:$1" | tr -s ' ' | sort; } # NAMESPACE:ACCOUNT
sharing_processes() { kc -n edge get daemonsets -o 'jsonpath={.items[?(@.spec.template.spec.hostPID)].metadata.name}'; }
lacks_wireguard() { ! lab_in k1 sh -c 'ip link add probe type wireguard && ip link del probe' 2>/dev/null; }
render() { kube_helm template edge "$CHART" --set "image=$IMAGE,region=home,allow={a/b},token=t" "$@"; }

internet
image_build
server_up
kube_home k1 198.51.100.7 10.1.1.2
kube_machine k2 r-k1 10.1.2.2
kube_control k1
kube_node k1 bridge iptables
kube_node k2 ptp nftables
for node in k1 k2; do
	chart_load_image $node
	on $node ctr -n k8s.io images tag "$IMAGE" localhost/edge:next >/dev/null
	kube_deploy web-$node 0
	kc patch deployment web-$node -p '{"spec": {"replicas": 1, "template": {"spec": {"nodeName": "'$node'"}}}}' >/dev/null
	kc rollout status deployment/web-$node --timeout 180s >/dev/null
	kc label --overwrite pods -l app=web-$node serves=web >/dev/null
	machine_state $node >"$LAB_DIR/$node/before"
done

ok 'the chart needs a region' fails_with 'region is required' render --set region=
ok '... a token' fails_with 'either token or tokenSecret' render --set token=
ok '... an allow list' fails_with 'allow is required' kube_helm template edge "$CHART" --set "image=$IMAGE,region=home,token=t"
ok '... whose entries have a namespace' fails_with '/allow/0' render --set 'allow={web}'
ok '... and knows its values' fails_with regoin render --set regoin=fra

# ---- publishing

ok 'helm install makes the nodes ready' chart_install home
[ $tap_bad -eq 0 ] || tap_end
chart_service web '{"selector": {"serves": "web"}}'
ok 'EXTERNAL-IP appears' soon has_external_ip
ok 'a pod with bridge and iptables sees the client' serves k1
ok 'a pod with ptp and nftables sees the client' serves k2
ok 'the nodes are ephemeral, and behind NAT' like "$(in_pod k2 edge cat /etc/edge/edge.conf)" '*ephemeral = 2m*endpoint = none*'
ok 'doctor finds nothing in the pod' doctor_is_content kc -n edge exec daemonset/edge -- edgectl doctor
ok '... nor from the server' doctor_is_content on vps edgectl doctor --node home-k2
ok '... and refuses to guess beside the node' fails_with 'the container that runs edgefwd' in_pod k1 edgekube edgectl doctor

# ---- privileges

ok 'no container is privileged' is "$(kc -n edge get daemonsets -o yaml | grep -cE 'privileged|SYS_ADMIN|SYS_PTRACE')" 0
ok 'only the pods of edged see the processes of the node' is "$(sharing_processes)" edge
ok 'edged and edgekube have no capabilities' is \
	"$(on k1 sh -c 'for p in $(pgrep -x "edged|edgekube"); do grep CapPrm /proc/$p/status; done' | xargs)" \
	'CapPrm: 0000000000000000 CapPrm: 0000000000000000'
ok 'edgekube sees no key and no token of edge' is "$(in_pod k1 edgekube ls -A /etc/edge /var/lib/edge /run/wireguard /run/secrets | xargs)" \
	'/etc/edge: /run/secrets: kubernetes.io /run/wireguard: /var/lib/edge:'
ok '... nor through the process of edged' fails_with 'Permission denied' \
	in_pod k1 edgekube ls "/proc/$(on k1 pgrep -xo edged)/root/etc/edge"
ok 'the daemons see no token of Kubernetes' fails_with 'No such file' in_pod k1 edge ls /run/secrets
ok 'the service account has four permissions' is "$(comm -13 <(permissions edge:default) <(permissions edge:edge) | xargs)" \
	'endpointslices.discovery.k8s.io [] [] [list watch] events [] [] [create] services [] [] [list watch] services/status [] [] [patch]'
ok 'no log and no pod description has the token' is \
	"$({ chart_logs && kc -n edge get pods -o yaml; } | grep -cF "$(grep -o 'edge-[^ ]*' "$LAB_DIR/token")")" 0

# ---- restarts and upgrades

tunnels=$(tunnel_pods)
ok 'a restart loses nothing' loses_nothing restart
ok 'a restart of all pods at once loses nothing' loses_nothing restart_all_at_once
ok 'an upgrade of the image and the settings loses nothing' loses_nothing \
	chart_upgrade --set 'image=localhost/edge:next,allow={default/web,shop/*},ephemeral=5s,hostPID=false' \
	--set-string $'settings=[monitor]\nlisten = off'
ok '... applies them' like "$(in_pod k2 edge cat /etc/edge/edge.conf)" '*ephemeral = 5s*listen = off*allow = shop/[*]*'
ok '... hides the processes of the node' is "$(sharing_processes)" ''
ok '... and keeps the pods of wireguard-go' is "$(tunnel_pods)" "$tunnels"
if lacks_wireguard; then
	replace_tunnels() { kc -n edge delete pods -l app.kubernetes.io/component=wireguard && serves k1 && serves k2; }
	result=$(under_traffic replace_tunnels 2>"$LAB_DIR/vps/tunnels.log") || result='no recovery'
	ok 'without kernel WireGuard, the nodes recover from new pods of wireguard-go, with losses' like "$result" 'sent *, lost [1-9]*'
	echo "# $result"
fi

lab_in r-k1 nft 'table ip cut { chain out { type filter hook forward priority -1; udp dport 51820 drop; }; }'
ok 'the mesh forgets nodes that are cut off' kube_wait eval 'is "$(node_names vps)" vps'
lab_in r-k1 nft delete table ip cut
ok '... and they return with their token' eval 'kube_wait has_state home-k1 alive && kube_wait has_state home-k2 alive && serves k1 && serves k2'

# ---- the admission policy

drop_port() { kc patch service "$1" --dry-run=server --type json -p '[{"op": "remove", "path": "/spec/ports/1"}]'; } # SERVICE
may_delete() { kc delete service "$1" --dry-run=server; } # SERVICE
REFUSAL='releases node port 3*edge-release-ports: "yes"'
break_settings() { chart_upgrade --wait=hookOnly --set-string $'settings=[monitor]\nlisten = never' && soon setup_failed; }
setup_failed() { kc -n edge logs -l app.kubernetes.io/component=node -c setup --ignore-errors | grep "listen: got 'never'"; }
chart_service spread '{"externalTrafficPolicy": "Cluster"}'
chart_service foreign '{"externalTrafficPolicy": "Cluster", "loadBalancerClass": "other"}'
ok 'while all pods are ready, a Service may give up ports' eval 'soon rolled_out && soon drop_port web && may_delete spread'
ok 'an upgrade with a wrong setting says why, and loses nothing' loses_nothing break_settings
ok 'then an edit may not give up a node port' fails_with "$REFUSAL" drop_port web
ok '... nor a change of the type' fails_with "$REFUSAL" kc patch service web --dry-run=server -p '{"spec": {"type": "ClusterIP"}}'
ok '... nor a deletion with the policy Cluster' fails_with "$REFUSAL" may_delete spread
ok 'a Service with the policy Local may be deleted' may_delete web
ok 'another class is not guarded' eval 'drop_port foreign && may_delete foreign'
ok 'a Service may be applied again, and get a port' chart_service spread \
	'{"externalTrafficPolicy": "Cluster", "ports": [{"name": "http", "port": 80}, {"name": "echo", "port": 7, "protocol": "UDP"}, {"name": "x", "port": 9}]}'
ok 'the annotation overrides the policy' eval 'kc annotate service spread edge-release-ports=yes && drop_port spread && may_delete spread'
ok 'a rollback repairs the pods' eval 'kube_helm rollback edge -n edge --wait --timeout 5m && soon drop_port web'

# ---- leaving

ok 'a node with the label edge-leave is cleaned up' eval 'kc label node k2 edge-leave=yes && kube_wait is_clean k2'
ok '... and the mesh forgets it' soon has_state home-k2 ''
ok '... until the label goes' eval 'kc label node k2 edge-leave- && kube_wait has_state home-k2 alive && serves k2'
ok 'helm uninstall succeeds' kube_helm uninstall edge -n edge --wait
ok 'the nodes have left the mesh' is "$(grep -c 'member node=home-k1 .*state=left' "$LAB_DIR/vps/edged.log")" 1
ok '... which forgets them' soon eval 'is "$(node_names vps)" vps'
ok 'nothing is left on the first node' soon is_clean k1
ok 'nothing is left on the second node' soon is_clean k2
ok 'nothing is left in the cluster' soon eval 'is "$(kc get -A -o name -l app.kubernetes.io/name=edge \
	all,secrets,serviceaccounts,roles,rolebindings,clusterroles,clusterrolebindings,validatingadmissionpolicies,validatingadmissionpolicybindings)" ""'
ok 'nothing is guarded any more' drop_port web

# ---- a second installation

kc -n edge create secret generic fleet --from-file "token=$LAB_DIR/token" >/dev/null
ok 'the chart can be installed again, with a Secret and long names' kube_helm install edge "$CHART" -n edge \
	--set "image=$IMAGE,region=home,allow={default/web},tokenSecret=fleet,namePrefix=a-prefix-of-thirty-characters0"
if lacks_wireguard; then
	ok 'without kernel WireGuard, the node names the value that it needs' kube_wait eval 'chart_logs | grep "set wireguardImage"'
	ok '... and starts no wireguard-go that would end with its pod' is "$(on k1 pgrep -c wireguard)" 0
	ok '... until it has that value' chart_upgrade --set "wireguardImage=$IMAGE"
fi
ok 'the long names stay distinct' kube_wait eval 'like "$(node_names vps)" "a-prefix-of-thirty-cha-???????? a-prefix-of-thirty-cha-???????? vps"'
ok 'the second installation serves' soon sees_client
ok '... and guards the ports again' eval 'break_settings && fails_with "$REFUSAL" drop_port web'
[ $tap_bad -eq 0 ] || chart_logs >"$LAB_DIR/k1/pods.log" 2>&1
tap_end
