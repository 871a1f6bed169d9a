#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Clusters behind one edge. The daemons and edgekube run on the nodes themselves, so that a test can stop each of them.
# shellcheck source=tests/kubernetes/cluster.sh
. tests/kubernetes/cluster.sh
LAB_TIMERS=real
VIP=198.51.100.80

served_edge() {
	internet
	machine edge internet 203.0.113.20
	lab_in internet ip route add 198.51.100.0/24 via 203.0.113.20
	on edge edgectl mesh init --region fra --public eth0 --vip-prefix 198.51.100.0/24 >/dev/null 2>&1 || lab_die 'no mesh'
	on edge edgectl service add web --vip $VIP --port tcp/80 --port udp/7 >/dev/null
}

# Gives edgekube no other rights than it needs, and prints its token.
served_account() {
	{
		kc create serviceaccount edgekube
		kc apply -f - <<-'END'
			{"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "metadata": {"name": "edgekube"}, "rules": [
			 {"apiGroups": ["", "discovery.k8s.io"], "resources": ["services", "endpointslices"], "verbs": ["list", "watch"]},
			 {"apiGroups": [""], "resources": ["services/status"], "verbs": ["patch"]},
			 {"apiGroups": [""], "resources": ["events"], "verbs": ["create"]}]}
		END
		kc create clusterrolebinding edgekube --clusterrole edgekube --serviceaccount default:edgekube
	} >/dev/null 2>&1 # a second node of the cluster finds them
	kc create token edgekube --duration 24h
}

served_join() { # NODE REGION
	local token
	token=$(on edge edgectl --json mesh invite | jq -r .token)
	on "$1" edgectl mesh join "$token" --region "$2" --no-start >/dev/null 2>&1 || lab_die "$1 cannot join"
	served_account | on "$1" install -m 640 -g edge /dev/stdin /etc/edge/kube.token
	on "$1" install -m 644 "$LAB_DIR/$KUBE/api.crt" /etc/edge/kube.crt
	on "$1" tee -a /etc/edge/edge.conf >/dev/null <<-END
		[kubernetes]
		allow = default/*
		api = https://${KUBE_ADDRESS[$KUBE]}:6443
		token_file = /etc/edge/kube.token
		ca_file = /etc/edge/kube.crt
	END
	on "$1" systemctl start edgefwd edged
	served_start "$1"
}
served_start() { # NODE
	kube_start "$1" setpriv --reuid 4242 --regid 4242 --groups edge --no-new-privs edgekube
	ln -sf setpriv.log "$LAB_DIR/$1/edgekube.log"
}
served_signal() { kube_signal "$1" setpriv "$2"; } # NODE SIGNAL: for edgekube

served_service() { # NAME APP [JQ-EDIT]
	jq -n --arg name "$1" --arg app "$2" '{apiVersion: "v1", kind: "Service", metadata: {name: $name}, spec: {type: "LoadBalancer",
		loadBalancerClass: "edge", externalTrafficPolicy: "Local", selector: {app: $app},
		ports: [{name: "http", port: 80}, {name: "echo", port: 7, protocol: "UDP"}]}} | '"${3:-.}" | kc apply -f - >/dev/null
}
# A Deployment whose pods wait before they stop, on one node or on any.
served_deploy() { # NAME REPLICAS [NODE]
	jq -n --arg name "$1" --argjson replicas "$2" --arg node "${3:-}" '{app: "web", part: $name} as $labels |
		{apiVersion: "apps/v1", kind: "Deployment", metadata: {name: $name}, spec: {replicas: $replicas, selector: {matchLabels: $labels},
		template: {metadata: {labels: $labels}, spec: {nodeName: $node, containers: [{name: "app", image: "localhost/lab:1",
		imagePullPolicy: "Never", command: ["sh", "-c", "exec serve $HOSTNAME"], readinessProbe: {httpGet: {port: 80}, periodSeconds: 1, timeoutSeconds: 5},
		lifecycle: {preStop: {sleep: {seconds: 9}}}}]}}}}' | kc apply -f - >/dev/null && served_rolled_out "$1"
}
served_rolled_out() { kc rollout status "deployment/$1" --timeout=180s >/dev/null; }

served_by() { like "$(web client $VIP:80 /)" "$1*"; } # PREFIX
# Prints the nodes and weights of the usable backends.
served_weights() { on edge edgectl --json backend list | jq -r '[.backends[] | select(.is_usable) | "\(.node)=\(.weight)"] | sort | join(" ")'; }
served_has() { is "$(served_weights)" "$1"; }

load_start() { # NAME HOST:PORT KIND...
	nsenter --net="/run/netns/$(lab_space client)" python3 -B tests/kubernetes/load.py "${@:2}" >"$LAB_DIR/$1.load" &
	echo $! >"$LAB_DIR/$1.load.pid"
	soon test -s "$LAB_DIR/$1.load"
}
load_stop() { # NAME: returns when all attempts have ended
	kill "$(<"$LAB_DIR/$1.load.pid")"
	wait "$(<"$LAB_DIR/$1.load.pid")"
}
load_count() { grep -c -- "$2" "$LAB_DIR/$1.load"; } # NAME PATTERN
load_lost_nothing() {                                # NAME
	echo "$(load_count "$1" ' lost$') of $(load_count "$1" .) were lost"
	grep ' lost$' "$LAB_DIR/$1.load" | head
	[ "$(load_count "$1" ' lost$')" -eq 0 ] && [ "$(load_count "$1" .)" -gt 0 ]
}
