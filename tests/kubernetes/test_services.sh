#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Scenarios 3, 7, 8 and 10: weights, policies, refusals, an idle cluster, large datagrams, and pods that call their own VIP.
# shellcheck source=tests/kubernetes/served.sh
. tests/kubernetes/served.sh
KUBE_MTU=1450

served_edge
kube_machine k1 internet 10.1.1.2
kube_machine k2 internet 10.1.2.2
kube_control k1
kube_node k1 bridge iptables
kube_node k2 ptp nftables
served_join k1 fra
served_join k2 fra

ingress() { is "$(kc get service "$1" "${@:3}" -o json | jq -c '.status.loadBalancer.ingress // []')" "$2"; } # SERVICE JSON [OPTION...]
described() { like "$(kc describe service "$1" "${@:3}")" "*$2*"; }                                         # SERVICE PATTERN [OPTION...]
refused() { described "$@" && ingress "$1" '[]' "${@:3}"; }

# ---- weights
served_deploy one 1 k1
served_service web web
ok 'EXTERNAL-IP appears, with ipMode Proxy' soon ingress web '[{"ip":"'$VIP'","ipMode":"Proxy"}]'
ok "the pod sees the client's address" soon served_by "one-* $CLIENT "
ok '... also with UDP' like "$(udp_whoami client $VIP 7)" "one-* $CLIENT *"
ok 'a node without pods is no problem' soon no_problems edge k1 k2
served_deploy three 3 k2
ok 'one and three pods have the weights 1 to 3' soon served_has 'k1=10 k2=30'
share() { for _ in {1..400}; do udp_whoami client $VIP 7; echo; done | grep -c '^one-'; }
got=$(share)
ok "... and the one pod gets a quarter of the flows: $got of 400" test "$got" -ge 60 -a "$got" -le 140
ok 'doctor finds nothing bad on a node' on k2 edgectl doctor

# ---- packets
head -c 4000 /dev/urandom >"$LAB_DIR/datagram"
echoes() { udp_ask client $VIP 7 <"$LAB_DIR/datagram" | cmp - "$LAB_DIR/datagram"; }
echoes_often() { for _ in {1..20}; do echoes || return; done; }
ok 'datagrams of 4,000 bytes pass' soon echoes_often
for part in one three; do
	ok "a pod of '$part' reaches its own VIP" soon kc exec deployment/$part -- timeout 5 wget -qO- http://$VIP/
done

# ---- a policy: a rule in FORWARD stands for it, as network plugins write it
lab_add_space blocked
attach blocked eth0 internet 192.0.3.18
for node in k1 k2; do on $node iptables -I FORWARD -s 192.0.3.18 -j DROP; done
load_start others $VIP:80 get udp:7
lab_app blocked blocked python3 -B tests/kubernetes/load.py $VIP:80 get udp:7
soon eval '(($(grep -c " lost$" "$LAB_DIR/app-blocked.log") > 500))'
lab_app_kill blocked
load_stop others
ok 'a policy blocks one client' is "$(grep -vc ' lost$' "$LAB_DIR/app-blocked.log")" 0
ok '... and costs the other clients nothing' load_lost_nothing others
ok '... nor a backend its weight' served_has 'k1=10 k2=30'

# ---- changes of a served Service
load_start changes $VIP:80 get download
kc annotate service web edge.weight=200 edge.check=http >/dev/null
ok 'annotations give settings' soon served_has 'k1=20 k2=60'
ok '... such as the check' is "$(on edge edgectl --json backend list | jq -c '[.backends[].check] | unique')" '["http"]'
kc annotate service web --overwrite edge.weight=heavy >/dev/null
ok 'a wrong annotation is described' soon described web "annotation edge.weight: got 'heavy'"
ok '... and the backends stay' served_has 'k1=20 k2=60'
on k1 edgectl backend set "$(on k1 edgectl --json backend list | jq -r '.backends[] | select(.node == "k1").spec')" --weight 77 >/dev/null
ok "an operator's weight holds" soon served_has 'k1=77 k2=60'
kc annotate service web edge.weight- edge.check- >/dev/null
ok '... until the annotation changes' soon served_has 'k1=10 k2=30'
kc annotate service web edge.service=web,absent >/dev/null
ok 'a missing edge service is described' soon described web 'the mesh has no service absent'
ok '... and the other one is still served' served_has 'k1=10 k2=30'
kc annotate service web edge.service- >/dev/null
ok "a port that the Service lacks cannot be added to the edge service" like "$(on edge edgectl service set web --add-port tcp/22 2>&1)" \
	'*lacks tcp/22; first add the port to Kubernetes Service default/web*'
# kubectl apply would merge the two ports that have one number.
kc patch service web --type json -p '[{"op": "add", "path": "/spec/ports/-", "value": {"name": "same", "port": 7, "targetPort": 80}}]' >/dev/null
ok 'a port that the edge service lacks is described' soon described web 'tcp/7 is not published'
soon on edge edgectl service set web --add-port tcp/7
ok 'tcp/7 and udp/7 have their own node ports' soon eval 'web client $VIP:7 / && udp_whoami client $VIP 7'
load_stop changes
ok 'these changes have lost nothing' load_lost_nothing changes

select_part() { kc patch service web -p '{"spec": {"selector": {"part": '"$1"'}}}' >/dev/null; } # JSON
select_part '"one"'
soon served_has k1=10
load_start selector $VIP:80 download
select_part null
soon served_has 'k1=10 k2=30'
select_part '"three"'
soon served_has k2=30
load_stop selector
ok 'pods that leave the Service finish their downloads' load_lost_nothing selector
select_part null

# ---- refusals
on edge edgectl service add other --vip 198.51.100.81 --port tcp/80 >/dev/null
kc create namespace shop >/dev/null
served_service foreign web '.spec.loadBalancerClass = "example.com/other"'
served_service classless web 'del(.spec.loadBalancerClass)'
joins='.metadata.annotations["edge.service"] = "other"'
served_service other web '.metadata.namespace = "shop"'
served_service ranges web "$joins"' | .spec.loadBalancerSourceRanges = ["192.0.2.0/24"]'
served_service sctp web "$joins"' | .spec.ports += [{name: "s", port: 9, protocol: "SCTP"}]'
served_service portless web "$joins"' | .spec.allocateLoadBalancerNodePorts = false'
served_service sticky web "$joins"' | .spec.sessionAffinity = "ClientIP"'
served_service missing web
ok 'a forbidden namespace is refused' soon refused other 'namespace shop may not join service other' -n shop
ok '... with a condition' is "$(kc get service other -n shop -o json | jq -c '[.status.conditions[] | [.type, .status, .reason]]')" '[["EdgeReady","False","NotAllowed"]]'
ok 'source ranges are refused' soon refused ranges 'does not enforce loadBalancerSourceRanges'
ok 'SCTP is refused' soon refused sctp "got the protocol 'SCTP'"
ok 'a Service without node ports is refused' soon refused portless 'has no node port'
ok 'affinity needs hash=source' soon refused sticky 'needs the policy hash=source'
ok 'a Service without an edge service is refused' soon refused missing 'the mesh has no service missing'
ok 'none of them has a backend' is "$(on edge edgectl --json backend list | jq -c '[.backends[].service] | unique')" '["web"]'
ok 'status names a refused Service that has pods' like "$(problems k1)" '*Kubernetes Service default/ranges: *'
ok 'other classes stay untouched' is "$(kc get service foreign classless -o json | jq -c '[.items[].status]')" '[{"loadBalancer":{}},{"loadBalancer":{}}]'
served_service cluster web "$joins"' | .spec.externalTrafficPolicy = "Cluster"'
ok 'the policy Cluster is served' soon web client 198.51.100.81:80 /
ok '... with a warning' soon described cluster "do not see the clients' addresses"
kc patch service sticky -p '{"spec": {"type": "ClusterIP"}}' >/dev/null
has_no_condition() { is "$(kc get service "$1" -o json | jq -c '.status.conditions // []')" '[]'; }
ok 'a Service that leaves edge loses its condition' soon has_no_condition sticky

writes() { kc get --raw /metrics | awk '/^apiserver_request_total.*resource="(services|events)".*verb="(PATCH|POST)"/ && !/events.k8s.io/ { n += $NF } END { print n }'; }
is_idle() { local before; before=$(writes) && sleep 15 && is "$(writes)" "$before"; }
ok 'an idle cluster sees no writes' soon is_idle
tap_end
