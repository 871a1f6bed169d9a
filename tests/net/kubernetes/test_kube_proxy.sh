#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# kube-proxy closes a Service's health port when the Service is deleted, but also while it exits.
. tests/net/net.sh
. tests/net/kubernetes/mock.sh
VIP=198.51.100.80

health_port() { lab_app "$1" fra-1 python3 -B tests/net/kubernetes/mock_health.py "${@:2}"; } # NAME PORT [once]
connections_to() { lab_in fra-1 ss -Htn state "$1" "dport = :$2" | wc -l; }                       # STATE PORT
is_connected() { (($(connections_to established "$1"))); }                                        # PORT
# edged answers a command only after it has handled what it was reading.
await_edged() { lab_ctl fra-1 backend list >/dev/null; }
start_proxy() {
	health_port proxy 10256
	soon is_connected 10256
	await_edged
}
open_service() { # [once]
	: >"$LAB_DIR/app-service.log"
	health_port service 30099 "$@"
	soon grep -qx read "$LAB_DIR/app-service.log"
	await_edged
}
kill_proxy() {
	lab_app_kill proxy KILL
	soon eval '! lab_in fra-1 ss -Htn state established state listening "sport = :10256" | grep -q .'
}
is_served() { is "$(lab_in client socat - TCP4:$VIP:80,connect-timeout=1 <<<hello)" hello; }
echoes() { # TEXT
	local reply
	echo "$1" >&"${SESSION[1]}" && read -r -t 10 reply <&"${SESSION[0]}" && is "$reply" "$1"
}
is_gone() { like "$(lab_ctl fra-1 backend list)" '*kube-proxy no longer serves*'; }

lab_up
lab_region fra
lab_node fra-1 fra
lab_client client fra
mock_send services '{spec: {type: "LoadBalancer", loadBalancerClass: "edge", externalTrafficPolicy: "Local",
	healthCheckNodePort: 30099, ports: [{port: 80, nodePort: 30080}]}}'
mock_pods true
# shellcheck disable=SC2119 # the objects come from files
mock_api
lab_start_all
lab_ctl fra-1 service add web --vip $VIP --port tcp/80 >/dev/null
lab_app pod fra-1 socat TCP4-LISTEN:30080,fork,reuseaddr PIPE
lab_start fra-1 edgekube
open_service
start_proxy
soon is_served
coproc SESSION { lab_in client socat - TCP4:$VIP:80; }
ok 'a connection reaches the node port' echoes first

# A process that exits answers nothing while it closes its ports. The stopped edged sees only the first of them close.
proxy=$(<"$LAB_DIR/app-proxy.pid") edged=$(<"$LAB_DIR/fra-1/edged.pid")
kill -STOP "$proxy" "$edged"
lab_app_kill service KILL
kill -CONT "$edged"
soon eval '! (($(connections_to close-wait 30099)))'
kill -STOP "$edged"
ok 'the connection works while kube-proxy exits' echoes second
kill_proxy
kill -CONT "$edged"
start_proxy
open_service
ok '... and after its restart' echoes third
ok '... and the backend has never failed' is "$(grep -c backend_gone "$LAB_DIR/fra-1/edged.log")" 0

lab_app_kill service KILL
ok 'the backend is gone when a running kube-proxy closes the port' soon is_gone
ok '... and gets no client' is "$(lab_in client socat - TCP4:$VIP:80,connect-timeout=1 <<<hello 2>/dev/null)" ''

open_service
ok 'the backend returns with its port' soon is_served
kill_proxy
lab_app_kill service KILL
start_proxy
open_service once
ok 'the backend is gone when a new kube-proxy closes the port right after its first answer' soon is_gone
tap_end
