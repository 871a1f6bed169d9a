#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Counts each machine's instructions per DNS query, for new and for lasting flows, on Debian's kernel in QEMU.
# The script extends the lab of peers.sh, and query_cost.c does the counting. ROUNDS sets the number of batches for each figure.
set -u -o pipefail
: "${ROUNDS:=61}" "${OUT:=build/std}"
if [ -z "${VM_BOOT-}" ]; then
	packaging/deps.sh ipvsadm:ipvsadm gtlsserver:ngtcp2-server >&2 || exit 1
	VM_ICOUNT=1 tests/vm/vm.sh --seconds 3000 "LAB_SLOW=20 OUT=${OUT@Q} ROUNDS=${ROUNDS@Q} ${0@Q}" | tests/bench/queries_table.py
	exit
fi
# shellcheck source=tests/bench/lab.sh
. tests/bench/lab.sh
CARD=$OUT/tests/bench/card.bpf.o
CONTAINER=10.88.1.2
# The server chooses the route of a reply by the client's address.
CLIENTS_VIA_PROXY=100.64.0.0 CLIENTS_VIA_IPVS=100.80.0.0 CLIENTS_DIRECT=100.96.0.0
declare -A ENTRY=() LINK=()

# Small caches are full after a short run, as they are on a busy server.
eval "default_$(declare -f lab_conf)"
lab_conf() { default_lab_conf "$1" && sed -i 's/^flows_new = .*/flows_new = 1024\nclients = 1024/' "$LAB_DIR/$1/edge.conf"; }

define_path() { ENTRY[$1]="$2 $3 ${4:-$CLIENTS_DIRECT}"; } # NAME FRONT ADDRESS [CLIENTS]

count() { # ROUNDS PATH:FLOWS...
	local run
	{
		printf 'machine %s\n' "${LINK[@]}"
		for run in "${@:2}"; do echo "path ${run/:/ } ${ENTRY[${run%:*}]}"; done
	} | lab_in r-fra "$OUT/tests/bench/query_cost" "$1" || exit 1
}
fill_caches() { count 64 "$1:new" >/dev/null; } # PATH

measure() { count "$ROUNDS" "$@" | sed 's/^/cost /' || exit 1; } # PATH:FLOWS...

add_card() { # NODE
	lab_in r-fra ip link set "$1" mtu 1600
	lab_in r-fra tc qdisc add dev "$1" clsact
	lab_in r-fra tc filter add dev "$1" egress bpf da obj "$CARD" sec tc || exit 1
	LINK[$1]="$1 $(lab_in "$1" ip -br link show eth0 | awk '{ print $3 }') $(lab_addr4 "$1")"
}

route_replies() { # FRONT CLIENTS
	lab_in server wg set "${LAB_WG_DEV[server]}" peer "${LAB_WG_PUB[$1]}" allowed-ips "$(lab_mesh4 "$1")/32,$2/12"
	lab_in server ip route add "$2/12" dev "${LAB_WG_DEV[server]}"
}

listens() { [ -n "$(lab_in "$1" ss -Hlun src "$2:53")" ]; } # NODE ADDRESS

add_ipvs() {
	local address
	LAB_NODES=("${!LAB_NODE_IDX[@]}") # the lab numbers a new machine by this list
	add_machine ipvs
	address=$(lab_addr4 ipvs)
	connect ipvs server
	route_replies ipvs $CLIENTS_VIA_IPVS
	modprobe ip_vs conn_tab_bits=18
	lab_in ipvs sysctl -qw net.ipv4.ip_forward=1
	lab_in ipvs ipvsadm -A -u "$address:53" -s rr
	lab_in ipvs ipvsadm -a -u "$address:53" -r "$SERVER" -m
	define_path ipvs ipvs "$address" $CLIENTS_VIA_IPVS
}

# For new flows, a second nginx ends each session with its answer.
add_nginx_once() {
	local address=10.1.${LAB_NODE_IDX[proxy]}.3
	lab_addr proxy eth0 "$address/24"
	sed "s/${ADDRESS[nginx]}/$address/; s/stream\.pid/once.pid/; s/proxy_timeout/proxy_responses 1; &/" "$LAB_DIR/stream.conf" >"$LAB_DIR/once.conf"
	lab_app once proxy nginx -e "$LAB_DIR/stream.log" -c "$LAB_DIR/once.conf"
	lab_wait 'the second nginx' 5 listens proxy "$address" || exit 1
	define_path nginx-once proxy "$address"
}

# Starts a DNS server behind a bridge, with rules like those of "docker run -p 53:53/udp".
add_container() { # NODE
	lab_container "$1"
	lab_dns "$1-box" "$1-box" 53 $CONTAINER
	lab_in "$1" sysctl -qw net.ipv4.ip_forward=1
	lab_in "$1" nft -f - <<-RULES || exit 1
		table ip docker {
			chain ports { iifname br0 counter return; udp dport 53 counter dnat to $CONTAINER:53; }
			chain pre { type nat hook prerouting priority dstnat; fib daddr type local counter jump ports; }
			chain out { type nat hook output priority -100; ip daddr != 127.0.0.0/8 fib daddr type local counter jump ports; }
			chain post { type nat hook postrouting priority srcnat; ip saddr ${CONTAINER%.*}.0/24 oifname != br0 counter masquerade; }
			chain user { counter return; }
			chain isolate2 { oifname br0 counter drop; counter return; }
			chain isolate { iifname br0 oifname != br0 counter jump isolate2; counter return; }
			chain open { iifname != br0 ip daddr $CONTAINER udp dport 53 counter accept; }
			chain through {
				type filter hook forward priority filter; policy drop
				counter jump user; counter jump isolate
				oifname br0 ct state related,established counter accept
				oifname br0 counter jump open
				iifname br0 counter accept
			}
		}
	RULES
	lab_wait "the container on $1" 5 listens "$1-box" $CONTAINER || exit 1
}

publish_container() { # PATH VIP NODE
	add_container "$3"
	lab_ctl "$3" service add "$1" --vip "$2" --port udp/53
	lab_ctl "$3" backend add "$1" $CONTAINER:53
	lab_in r-fra ip route add "$2" via "$(lab_addr4 tc)"
	lab_wait "an answer over $1" 5 lab_in c kdig +timeout=1 +retry=0 "@$2" www.lab || exit 1
	define_path "$1" tc "$2"
} >/dev/null

measure_host_backends() {
	route_replies proxy $CLIENTS_VIA_PROXY
	define_path routed proxy "$SERVER" $CLIENTS_VIA_PROXY
	define_path tc tc "${ADDRESS[tc]}"
	define_path xdp balancer "${ADDRESS[edge]}"
	define_path nftables nat "${ADDRESS[nftables]}"
	define_path nginx proxy "${ADDRESS[nginx]}"
	fill_caches tc
	measure {routed,tc,xdp,ipvs,nftables}:{new,lasting} nginx-once:new nginx:lasting
}

measure_empty_xdp() {
	lab_in proxy ip link set eth0 xdpdrv obj "$CARD" sec xdp || exit 1
	define_path empty-xdp proxy "$SERVER" $CLIENTS_VIA_PROXY
	measure empty-xdp:{new,lasting}
}

# A container's rules slow all traffic of its machine, so each container starts only when it is needed.
measure_containers() {
	add_container server
	define_path remote-port nat "${ADDRESS[nftables]}"
	publish_container remote-edge 198.51.100.8 worker
	measure remote-{port,edge}:{new,lasting}

	define_path local-port server "$(lab_addr4 server)"
	publish_container local-edge 198.51.100.9 tc
	fill_caches local-edge
	measure local-{port,edge}:{new,lasting}
}

# If the machines interrupt each other, the sizes of their batches vary from round to round.
mount -t debugfs none /sys/kernel/debug && echo NO_WAKEUP_PREEMPTION >/sys/kernel/debug/sched/features || exit 1
PATHS='tc edge nginx nftables' MEGABYTES=1
# shellcheck source=tests/bench/peers_lab.sh
. tests/bench/peers_lab.sh
add_ipvs
add_nginx_once
for node in "${!LAB_NODE_IDX[@]}"; do add_card "$node"; done
echo "kernel $(uname -r)"
measure_host_backends
measure_empty_xdp
measure_containers
