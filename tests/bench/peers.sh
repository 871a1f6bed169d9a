#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The whole path from a client through a balancer to a worker, for edge and for the programs that users would choose instead.
# Each round runs every load over every path, in a rotating order. The CPU time is the whole machine's, so it includes the
# client, the server and both ends of WireGuard. The other programs run on machines without edge.
# RUNS: rounds (7). SECONDS_EACH: length of one run (1). LOADS: a subset of the loads below.
set -u
. tests/bench/lab.sh
packaging/deps.sh haproxy:haproxy wrk:wrk gtlsclient:ngtcp2-client gtlsserver:ngtcp2-server || exit 1
RUNS=${RUNS:-7} SECONDS_EACH=${SECONDS_EACH:-1} LOADS=${LOADS:-dns http tcp quic dns_latency http_latency}
QUIC_BYTES=$((SECONDS_EACH * 40000000))
PATHS=(edge tc site nginx haproxy nftables routed direct)

lab_up
lab_region fra
for node in balancer worker neighbour proxy nat server tc gate plain; do lab_node $node fra; done
lab_client c fra
lab_mesh
for node in gate neighbour; do lab_site_device $node; done
lab_in site sysctl -qe -w net.bridge.bridge-nf-call-iptables=0 # a switch has no firewall
lab_in gate sysctl -qw net.ipv4.conf.site0.forwarding=1
LAB_PUBLIC=([worker]=none [neighbour]=none)
# A veth device copies each packet for XDP, which a network card does not. The path "tc" is without that copy.
LAB_EXTRA[tc]=$'[forwarder]\nxdp = off\n'
SERVER=$(lab_mesh4 server)
declare -A ADDRESS=([edge]=198.51.100.1 [site]=198.51.100.2 [tc]=198.51.100.3 [nginx]=$(lab_addr4 proxy) [haproxy]=10.1.4.3
	[nftables]=$(lab_addr4 nat) [routed]=$SERVER [direct]=$(lab_addr4 plain))
lab_in r-fra ip route add "${ADDRESS[site]}" via "$(lab_addr4 gate)"
lab_in r-fra ip route add "${ADDRESS[tc]}" via "$(lab_addr4 tc)"

# ---- the servers
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=lab -keyout "$LAB_DIR/key.pem" -out "$LAB_DIR/cert.pem" 2>/dev/null
mkdir "$LAB_DIR/quic" "$LAB_DIR/downloads"
head -c $QUIC_BYTES /dev/zero >"$LAB_DIR/quic/file"
echo 'www.lab A' >"$LAB_DIR/queries"
serve() { # NODE ADDRESS
	lab_dns "$1" "$1" 53 "$2"
	lab_web "$1" "$1" 80 "$2"
	truncate -s 100G "$LAB_DIR/web-$1/root/endless"
	lab_app "quic-$1" "$1" gtlsserver -q -d "$LAB_DIR/quic" "$2" 443 "$LAB_DIR/key.pem" "$LAB_DIR/cert.pem"
}
for node in worker neighbour plain; do serve $node "$(lab_addr4 $node)"; done
serve server "$SERVER"

# ---- the other programs
cat >"$LAB_DIR/stream.conf" <<-E
	load_module /usr/lib/nginx/modules/ngx_stream_module.so;
	daemon off; worker_processes 1; pid $LAB_DIR/stream.pid; error_log $LAB_DIR/stream.log; worker_rlimit_nofile 8192;
	events { worker_connections 8000; }
	stream {
		proxy_timeout 5s;
		server { listen ${ADDRESS[nginx]}:53 udp rcvbuf=1m; proxy_pass $SERVER:53; }
		server { listen ${ADDRESS[nginx]}:443 udp; proxy_pass $SERVER:443; }
		server { listen ${ADDRESS[nginx]}:80; proxy_pass $SERVER:80; }
	}
E
lab_app stream proxy nginx -e "$LAB_DIR/stream.log" -c "$LAB_DIR/stream.conf"
lab_addr proxy eth0 "${ADDRESS[haproxy]}/24"
cat >"$LAB_DIR/haproxy.cfg" <<-E
	global
	 nbthread 1
	 maxconn 1000
	listen web
	 mode tcp
	 timeout connect 5s
	 timeout client 5s
	 timeout server 5s
	 bind ${ADDRESS[haproxy]}:80
	 server server $SERVER:80
E
lab_app haproxy proxy haproxy -db -f "$LAB_DIR/haproxy.cfg"
for node in proxy nat; do lab_in $node sysctl -qw net.ipv4.ip_forward=1; done
lab_in nat nft -f - <<-E || lab_die 'nft refuses the rules'
	table ip nat {
		chain pre { type nat hook prerouting priority dstnat; iif eth0 meta l4proto { tcp, udp } th dport { 53, 80, 443 } dnat to $SERVER; }
		chain post { type nat hook postrouting priority srcnat; ct status dnat masquerade; }
	}
E
lab_in r-fra ip route add "$SERVER" via "$(lab_addr4 proxy)"
lab_in server wg set "${LAB_WG_DEV[server]}" peer "${LAB_WG_PUB[proxy]}" allowed-ips "$(lab_mesh4 proxy)/32,$(lab_client4 fra)/32"
lab_in server ip route add "$(lab_client4 fra)" dev "${LAB_WG_DEV[server]}"
for space in c proxy; do lab_in $space sysctl -qw net.ipv4.tcp_tw_reuse=1; done

# ---- edge
LAB_NODES=(balancer worker neighbour tc gate)
lab_start_all
declare_on() { # PATH NODE
	local service
	for service in dns:udp/53 web:tcp/80 quic:udp/443; do
		lab_ctl "$2" service add "$1-${service%:*}" --vip "${ADDRESS[$1]}" --port "${service#*:}" &&
			lab_ctl "$2" backend add "$1-${service%:*}" "$(lab_addr4 "$2"):${service#*/}" || return 1
	done
}
{ declare_on edge worker && declare_on tc worker && declare_on site neighbour; } >/dev/null || exit 1
lab_wait 'the site path' 20 lab_path_is gate neighbour site || exit 1
for path in "${PATHS[@]}"; do lab_wait "an answer over $path" 20 lab_in c curl -sf -m 2 "http://${ADDRESS[$path]}/" || exit 1; done

# ---- Each load prints its work, or its latency in microseconds.
dnsperf_to() { lab_in c dnsperf -d "$LAB_DIR/queries" -l "$SECONDS_EACH" -t 0.2 -s "$@"; }
wrk_to() { lab_in c wrk -t 1 -d "$SECONDS_EACH" -H 'Connection: close' --latency "http://$1/" "${@:2}"; }
dns() { dnsperf_to "$1" -c 100 -q 100 | awk '/Queries completed/ { print $3 }'; }
http() { wrk_to "$1" -c 32 | awk '/requests in/ { print $1 }'; }
tcp() { lab_in c curl -s -m "$SECONDS_EACH" -o /dev/null -w '%{size_download}' "http://$1/endless" | awk '{ print $1 / 1e6 }'; }
quic() {
	rm -f "$LAB_DIR/downloads/file"
	lab_in c timeout 60 gtlsclient -q --exit-on-all-streams-close --download "$LAB_DIR/downloads" "$1" 443 https://lab/file >/dev/null 2>&1
	stat -c %s "$LAB_DIR/downloads/file" | awk '{ print $1 / 1e6 }'
}
dns_latency() { dnsperf_to "$1" -q 1 | awk '/Average Latency/ { print $4 * 1e6; exit }'; }
http_latency() { wrk_to "$1" -c 1 | awk '$1 == "50%" { print $2 * ($2 ~ /ms/ ? 1000 : 1) }'; }
cpu_ticks() { awk '$1 == "cpu" { print $2 + $3 + $4 + $7 + $8 }' /proc/stat; }

if lab_in balancer ip -d link show "${LAB_WG_DEV[balancer]}" | grep -qw tun; then echo 'WireGuard: wireguard-go'; else echo 'WireGuard: kernel'; fi
for ((round = 0; round < RUNS; round++)); do
	for load in $LOADS; do
		for ((i = 0; i < ${#PATHS[@]}; i++)); do
			path=${PATHS[(i + round) % ${#PATHS[@]}]}
			case $path/$load in haproxy/dns* | haproxy/quic) continue ;; esac # HAProxy does not balance UDP
			before=$(cpu_ticks)
			work=$("$load" "${ADDRESS[$path]}")
			echo "$round $load $path ${work:-0} $(($(cpu_ticks) - before))"
		done
	done
done | tests/bench/peers_table.py
