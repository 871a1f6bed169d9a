#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# An operator changes an edge service that a Kubernetes Service has joined, on a node that knows the cluster only from a summary.
. tests/net/net.sh
. tests/net/kubernetes/mock.sh

change() { lab_ctl nyc-1 "$@" 2>&1 </dev/null; }
backend_is() { is "$(lab_ctl "$1" --json backend list | jq -r ".backends[].$2")" "$3"; } # NODE FIELD VALUE
reports() { # PATTERN [PROBLEM]
	like "$(lab_ctl fra-1 --json status | jq -r --arg id "${2:-kubernetes_service_refused}" '.problem_list[] | select(.id == $id).text')" "$1"
}

lab_up
for region in fra nyc; do
	lab_region $region
	lab_node $region-1 $region
done
lab_mesh
SERVICE='{spec: {type: "LoadBalancer", loadBalancerClass: "edge", sessionAffinity: "ClientIP", ports: [{port: 80, nodePort: 30080}]}}'
mock_send services "$SERVICE"
mock_pods true
# shellcheck disable=SC2119 # the objects come from files
mock_api
for node in fra-1 nyc-1; do LAB_EXTRA[$node]+=$'[regions]\nmode = summaries\n'; done
lab_start_all
change service add web --vip 198.51.100.80 --port tcp/80 >/dev/null
change service set web hash=source protect=on >/dev/null
lab_start fra-1 edgekube
ok 'the Service becomes a backend' soon backend_is nyc-1 is_usable true
BACKEND=$(lab_ctl fra-1 --json backend list | jq -r '.backends[].spec')

change service rm web --force >/dev/null
ok 'the removal of the edge service is reported' soon reports '*the mesh has no service web*'
ok '... and the backend stays' backend_is fra-1 spec "$BACKEND"
ok 'undo restores the edge service' change undo
ok '... and ends the problem' soon reports ''

mock_pods false
soon backend_is fra-1 is_draining true
ok 'unready pods fail their backend, so that its UDP flows move' soon backend_is nyc-1 health failing
for node in fra-1 nyc-1; do
	ok "... which is no problem on $node" reports_no_problem $node 'test("is failing")'
done
ok 'a backend with unready pods can be drained' lab_ctl fra-1 backend drain "$BACKEND" --force
mock_pods empty
ok 'it goes with its last pod' soon backend_is fra-1 spec ''
mock_pods true
soon backend_is fra-1 spec "$BACKEND"
ok '... and returns drained' backend_is fra-1 is_usable false
lab_ctl fra-1 backend undrain "$BACKEND" >/dev/null
ok '... until it is undrained' soon backend_is nyc-1 is_usable true

lab_ctl fra-1 backend drain "$BACKEND" --force >/dev/null
mock_send services "$SERVICE"' * {metadata: {annotations: {"edge.check": "tcp:interval=200ms,fall=1"}}}'
ok 'the failed check of a drained backend with a ready pod is reported' soon reports '*default/web is failing*' backend_failing
mock_send services "$SERVICE"
lab_ctl fra-1 backend undrain "$BACKEND" >/dev/null
soon backend_is fra-1 is_usable true

change service set web hash=5tuple >/dev/null
ok 'a hash that ends the affinity is reported' soon reports '*needs the policy hash=source*'
ok '... and the backend stays in use' backend_is fra-1 is_usable true
ok 'a port that the Service lacks is refused' like "$(change service set web --add-port tcp/22)" '*protect=on refuses*lacks tcp/22*'

mock_send services '{spec: {type: "LoadBalancer", loadBalancerClass: "edge", externalTrafficPolicy: "Local", healthCheckNodePort: 31000,
	ports: [{port: 80, nodePort: 30080}]}}'
ok 'a backend outlasts a change of externalTrafficPolicy' soon backend_is fra-1 'watch[:14]' service:31000:
tap_end
