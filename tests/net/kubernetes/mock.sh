#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# One node, fra-1, whose edgekube follows mock_api.py. Source it after lab.sh.

mock_certificate() { # FILE
	openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=lab -addext subjectAltName=IP:127.0.0.1 \
		-keyout "$1" -out "$1" 2>/dev/null
}
mock_fault() { echo "$1" >"$LAB_DIR/fault.new" && mv "$LAB_DIR/fault.new" "$LAB_DIR/fault"; } # NAME
# Starts the API server, and configures the node for it.
mock_api() { # [SERVICES ENDPOINTS]
	mock_certificate "$LAB_DIR/api.pem"
	cp "$LAB_DIR/api.pem" "$LAB_DIR/ca.pem"
	echo first >"$LAB_DIR/token"
	touch "$LAB_DIR/writes"
	mock_fault none
	# shellcheck disable=SC2034 # the lab reads it
	printf -v 'LAB_EXTRA[fra-1]' '[kubernetes]\nallow = default/web\nnode = here\napi = https://127.0.0.1:6443\ntoken_file = %s\nca_file = %s\n' \
		"$LAB_DIR/token" "$LAB_DIR/ca.pem"
	lab_app api fra-1 python3 -B tests/net/kubernetes/mock_api.py "$LAB_DIR" "$@"
}
mock_up() { # SERVICES ENDPOINTS
	lab_up
	lab_region fra
	lab_node fra-1 fra
	mock_api "$@"
	lab_start_all
	lab_ctl fra-1 service add web --vip 198.51.100.80 --port tcp/80 >/dev/null
	lab_start fra-1 edgekube
}
mock_send() { # KIND OBJECT
	jq -cn "$2"' * {metadata: {namespace: "default", name: "web"}} | {type: "MODIFIED", object: .}' >>"$LAB_DIR/$1"
}
mock_pods() { # READINESS: true, false, or empty for no pod
	mock_send endpointslices '{metadata: {labels: {"kubernetes.io/service-name": "web"}},
		endpoints: [{nodeName: "here", addresses: ["10.244.0.1"], conditions: {ready: '"$1"'}}]}'
}
mock_backends() { lab_ctl fra-1 --json service list | jq '.services[0].backends'; }
mock_peak_kib() { awk '/^VmHWM/ { print $2 }' "/proc/$(<"$LAB_DIR/fra-1/edgekube.pid")/status"; }
