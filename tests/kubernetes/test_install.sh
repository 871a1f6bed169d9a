#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The scenario that CI runs: the image and the chart publish a cluster of one node behind NAT.
# Places: 2: a control plane starts
# Limit: 1200 s: it downloads Kubernetes and builds the image
if why=$(tests/kubernetes/programs.sh 2>&1 >/dev/null); [ $? -eq 3 ]; then
	printf 'ok 1 # skip %s\n1..1\n' "$why"
	exit 0
fi
# shellcheck source=tests/kubernetes/chart.sh
. tests/kubernetes/chart.sh

internet
image_build
server_up
kube_home k1 198.51.100.7 10.1.1.2
kube_control k1
kube_node k1
chart_load_image k1
ok 'helm install makes the node ready' chart_install home
ok 'the application starts' kube_deploy web 1
chart_service web
ok 'EXTERNAL-IP appears' kube_wait has_external_ip
ok 'the pod sees the client, with TCP and with UDP' soon sees_client
[ $tap_bad -eq 0 ] || chart_logs >"$LAB_DIR/k1/pods.log" 2>&1
tap_end
