#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The lab's cluster works without edge.
# shellcheck source=tests/kubernetes/cluster.sh
. tests/kubernetes/cluster.sh

internet
kube_machine k1 internet 10.1.1.2
kube_machine k2 internet 10.1.2.2
kube_control k1
kube_node k1 bridge iptables
kube_node k2 ptp nftables
ok 'four pods become ready' kube_deploy web 4
kc create service nodeport web --tcp 80 --node-port 30080 >/dev/null
ok 'kube-proxy serves a node port with iptables' soon web client 10.1.1.2:30080 /
ok 'kube-proxy serves a node port with nftables' soon web client 10.1.2.2:30080 /
ok 'kubectl exec works, and the pod has a token' kc exec deployment/web -- test -s /var/run/secrets/kubernetes.io/serviceaccount/token
ok 'helm reaches the cluster' kube_helm list
ok 'kube_signal reaches a program' kube_signal k2 kube-proxy TERM
tap_end
