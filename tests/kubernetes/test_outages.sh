#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Scenarios 5 and 9: parts of Kubernetes and edgekube are away, and a node port is given to another Service meanwhile.
# shellcheck source=tests/kubernetes/served.sh
. tests/kubernetes/served.sh
AWAY_S=${AWAY_S:-60}

served_edge
kube_machine k1 internet 10.1.1.2
kube_control k1
kube_node k1
served_join k1 fra
served_deploy web 1
kube_deploy stranger 1
ports='.spec.ports[0].nodePort = 30080 | .spec.ports[1].nodePort = 30007 | .spec.healthCheckNodePort = 30099'
served_service web web "$ports"
soon served_by web-

has_problem() { like "$(problems k1)" "*$1*"; }
lasts() { sleep $(($1 + AWAY_S > SECONDS ? $1 + AWAY_S - SECONDS : 0)); } # SINCE

load_start outages $VIP:80 get download udp:7
since=$SECONDS
kube_signal k1 kube-apiserver KILL
ok 'status says that the API server is away' soon has_problem 'edgekube cannot follow the API server'
served_signal k1 TERM
served_start k1
lasts $since
kube_api
ok '... until it is back' eventually 120 no_problems k1

since=$SECONDS
kube_signal k1 kube-proxy KILL
lasts $since
kube_proxy k1
soon on k1 curl -sf --noproxy '*' http://10.1.1.2:30099/

served_signal k1 TERM
kc scale deployment web --replicas 2 >/dev/null
ok 'status says that edgekube is away' soon has_problem 'edgekube does not report'
on k1 systemctl stop --now edged
on k1 systemctl start edged
soon on k1 edgectl status
served_rolled_out web
ok 'the backend stays as it was, also after a restart of edged' served_has k1=10
served_start k1
ok 'the missed change applies afterwards' soon served_has k1=20
load_stop outages
ok 'these outages have lost nothing' load_lost_nothing outages

# ---- a reused node port
# The stranger gets all three ports. The control is a request to the node port itself.
is_closed() { ! on k1 curl -s --noproxy '*' http://10.1.1.2:30099/; }
reuse() { # COMMAND...: runs between the two Services
	kc delete service web >/dev/null
	"$@"
	served_service stranger stranger "$ports"' | .spec.loadBalancerClass = "example.com/other"'
	soon eval 'like "$(web client 10.1.1.2:30080 /)" "stranger-*"'
}
is_kept_apart() { # NAME
	local before
	before=$(load_count "$1" .)
	soon eval '(($(load_count '"$1"' .) > before + 300))'
	load_stop "$1"
	is "$(load_count "$1" stranger)" 0
}
restore() {
	kc delete service stranger >/dev/null
	served_service web web "$ports"
	soon served_by web-
}

load_start running $VIP:80 get udp:7
reuse true
ok "a reused node port gets none of the former Service's traffic" is_kept_apart running
restore

load_start stopped $VIP:80 get udp:7
served_signal k1 STOP
reuse soon is_closed
ok '... also while edgekube is stopped' is_kept_apart stopped
served_signal k1 CONT
restore

# kube-proxy may swap the two Services in one pass. It changes its rules a moment before it closes the port that edged watches.
load_start during $VIP:80 get udp:7
served_signal k1 STOP
reuse true
load_start swapped $VIP:80 get udp:7
ok '... and after a swap without a pause' is_kept_apart swapped
load_stop during
echo "# during that swap, $(load_count during stranger) of 50 attempts a second reached the other Service"
on k1 systemctl stop --now edged
on k1 systemctl start edged
soon on k1 edgectl status
load_start restarted $VIP:80 get udp:7
ok '... and after a restart of edged' is_kept_apart restarted
served_signal k1 CONT
ok 'the Service is served again when it returns' restore
tap_end
