#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Makes a worker of the fleet trial's lab a cluster of one node. It runs edgekube, and pods.py stands in for kube-proxy.
. tests/net/kubernetes/mock.sh

start_api() { lab_app "api-$1" "$1" python3 -B tests/net/kubernetes/mock_api.py "$LAB_DIR/$1/api"; } # NODE
stop_api() { lab_app_kill "api-$1" && soon lab_gone "$(<"$LAB_DIR/app-api-$1.pid")"; }               # NODE

add_cluster() { # NODE
	local api=$LAB_DIR/$1/api
	mkdir "$api" && touch "$api"/{services,endpointslices} && echo secret >"$api/token" && mock_certificate "$api/api.pem" || return 1
	configure "$1" kubernetes 'allow = default/*' 'node = here' "address = $(lab_addr4 "$1")" "address = $(lab_addr6 "$1")" \
		'api = https://127.0.0.1:6443' "token_file = $api/token" "ca_file = $api/api.pem"
	# edged holds an idle connection to kube-proxy's own port.
	lab_app "kube-proxy-$1" "$1" socat TCP4-LISTEN:10256,bind=127.0.0.1,fork PIPE
	start_api "$1"
}
