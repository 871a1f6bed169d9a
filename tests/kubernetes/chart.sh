#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The Helm chart on clusters of the lab. Source this file instead of tests/kubernetes/cluster.sh, and call image_build and server_up.
# shellcheck source=tests/kubernetes/cluster.sh
. tests/kubernetes/cluster.sh
# shellcheck source=tests/kubernetes/image.sh
. tests/kubernetes/image.sh
CHART=${CHART:-$PWD/packaging/helm/edge}

chart_load_image() { on "$1" ctr -n k8s.io images import - <"$IMAGE_ARCHIVE" >/dev/null || lab_die "$1 cannot load the image"; } # NODE

# Installs the release "edge" in the namespace "edge", and waits for it. The namespace "default" may join the service web.
chart_install() { # REGION [HELM-OPTION...]
	kube_helm install edge "$CHART" -n edge --create-namespace --wait --timeout 5m \
		--set "image=$IMAGE,wireguardImage=$IMAGE,region=$1,allow={default/web}" --set-file "token=$LAB_DIR/token" "${@:2}" || { chart_logs; return 1; }
}
chart_upgrade() { kube_helm upgrade edge "$CHART" -n edge --reuse-values --wait --timeout 5m "$@"; } # HELM-OPTION...
chart_logs() { kc -n edge get pods -o wide && kc -n edge logs -l app.kubernetes.io/name=edge --all-containers --prefix --ignore-errors; }
chart_pod() { kc -n edge get pods -l "app.kubernetes.io/component=$2" --field-selector "spec.nodeName=$1" -o name; } # NODE COMPONENT

# A Service of edge's class for the pods of `kube_deploy web`.
chart_service() { # NAME [JSON for its spec]
	jq -n --arg name "$1" --argjson more "${2:-null}" '{apiVersion: "v1", kind: "Service", metadata: {name: $name},
		spec: ({type: "LoadBalancer", loadBalancerClass: "edge", externalTrafficPolicy: "Local", selector: {app: "web"},
		ports: [{name: "http", port: 80}, {name: "echo", port: 7, protocol: "UDP"}]} + $more)}' | kc apply -f - >/dev/null
}
has_external_ip() { is "$(kc get service web -o 'jsonpath={.status.loadBalancer.ingress[*].ip}')" $VIP; }
