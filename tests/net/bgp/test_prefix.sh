#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Two sites share a /24 and a /48. First a router holds the prefixes, and then the edges announce them. MODE=flat runs without summaries.
# Long: it waits for BGP sessions, and restarts the daemons
. tests/net/net.sh
. tests/lab/bgp.sh

LAB_VIP6=2001:db8:100::/48 LAB_BGP_FAST=''
V4=198.51.100.53 V6=2001:db8:100::53
lab_up
for region in ams nyc; do
	lab_region $region
	lab_node $region-1 $region
	lab_echo $region-1 $region-1 5300
	LAB_EXTRA[$region-1]=$'[regions]\n'"mode = ${MODE:-summaries}"$'\n'
done
lab_client c ams
lab_mesh
lab_bgp
lab_bgp_accept_prefixes core
lab_start_all

ctl() { lab_ctl ams-1 "$@"; }
edge() { lab_in ams-1 "$@"; }
ctl service add echo --vip $V4 --vip $V6 --port udp/7 >/dev/null
ctl service add empty --vip 198.51.100.0 --vip 2001:db8:100:: --port udp/7 >/dev/null
for node in ams-1 nyc-1; do
	soon lab_ctl $node backend add echo "$(lab_addr4 $node):5300"
	soon lab_ctl $node backend add echo "[$(lab_addr6 $node)]:5300"
done
usable_at() { lab_ctl "$1" --json backend list | jq '[.backends[] | select(.is_usable)] | length'; }
knows_backends() { is "$(usable_at ams-1) $(usable_at nyc-1)" '4 4'; }
soon knows_backends

answers() { like "$(udp_whoami "${2:-c}" $V4 7) $(udp_whoami "${2:-c}" $V6 7)" "$1 * $1 *"; } # NODE [SPACE]
metrics() { is "$({ edge ip -j route show "$1" proto 237 && edge ip -6 -j route show "$2" proto 237; } | jq '.[0].metric' | xargs)" "$3 $3"; }
prefix_metric() { metrics "$LAB_VIP4" "$LAB_VIP6" "$1"; }
leads_to() { like "$(lab_in "$1" ip route show "$LAB_VIP4") $(lab_in "$1" ip -6 route show "$LAB_VIP6")" "*dev $2 *dev $2 *"; } # ROUTER INTERFACE
# Sends a request on a new flow every 10 ms while the command runs.
loses_nothing() { # COMMAND...
	local client status
	touch "$LAB_DIR/asking"
	lab_in c python3 - "$LAB_DIR/asking" $V4 $V6 <<-'PY' &
		import itertools, os, socket, sys, time
		for vip in itertools.takewhile(lambda _: os.path.exists(sys.argv[1]), itertools.cycle(sys.argv[2:])):
		    with socket.socket(socket.AF_INET6 if ":" in vip else socket.AF_INET, socket.SOCK_DGRAM) as s:
		        s.settimeout(20)
		        s.sendto(b"x", (vip, 7))
		        s.recv(99)
		    time.sleep(0.01)
	PY
	client=$!
	"$@"
	status=$?
	rm "$LAB_DIR/asking"
	wait $client && return $status
}

for prefix in "$LAB_VIP4" "$LAB_VIP6"; do lab_in r-ams ip route add blackhole "$prefix"; done
ok 'clients are served behind the static prefixes of a router' soon answers ams-1
ok '... which the edge does not announce by default' prefix_metric null
drain_behind_router() {
	ctl region drain ams && soon metrics $V4 $V6 2000 && soon answers nyc-1 &&
		ctl region undrain ams && soon metrics $V4 $V6 100 && soon answers ams-1
}
ok 'a drained region keeps routes of last resort, and loses no request' loses_nothing drain_behind_router

restart() { # NODE
	lab_kill "$1" edged KILL && lab_kill "$1" edgefwd KILL && lab_start "$1" edgefwd && lab_wait_edgefwd "$1" &&
		: >"$LAB_DIR/$1/edged.log" && lab_start "$1" edged && soon grep -q ' vips ' "$LAB_DIR/$1/edged.log"
}
for prefix in "$LAB_VIP4" "$LAB_VIP6"; do lab_in r-ams ip route del blackhole "$prefix"; done
lab_bgp_accept_prefixes r-ams r-nyc
for node in ams-1 nyc-1; do
	sed -i '/^\[edge\]/a announce = prefix' "$LAB_DIR/$node/edge.conf"
	restart $node
done
ok 'with announce = prefix, the routers learn both prefixes' soon eval 'leads_to r-ams ams-1 && leads_to r-nyc nyc-1'
ok '... with the normal metric, although one service has no backend' soon prefix_metric 100
ok '... and clients are served' soon answers ams-1
ok '... as is the edge itself' soon answers ams-1 ams-1

# An answer from the VIP shows that the edge has handled the packets before it.
returns_nothing() {
	edge sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1
	lab_in r-ams nft 'table inet loop { chain in { type filter hook prerouting priority 0; iifname ams-1 udp dport 9 counter; }; }'
	lab_in c bash -c 'for to in 198.51.100.9 198.51.100.209 2001:db8:100::9 2001:db8:100:f000::9; do echo >/dev/udp/$to/9; done'
	soon answers ams-1 && like "$(lab_in r-ams nft list table inet loop)" '*packets 0 *'
}
ok 'packets for unused addresses do not return to the router' returns_nothing
lab_addr r-ams lo 198.51.100.200/32 2001:db8:100:f000::1/128
ok 'the edge reaches other hosts in the prefixes' eval 'edge ping -c 1 -W 20 198.51.100.200 && edge ping -c 1 -W 20 2001:db8:100:f000::1'
edge ip route add 198.51.0.0/16 dev eth0
ok '... also by a wider route of its own' soon eval '! edge ip route get 198.51.100.200 | grep via && edge ip route get 198.51.100.200'

seq 0 1100 | awk '{ print "route add blackhole 100.64." int($1 / 256) "." $1 % 256 }' | edge ip -batch -
: >"$LAB_DIR/ams-1/edgefwd.log"
ok 'a restart of both daemons loses no request' loses_nothing restart ams-1
ok '... and changes no route' is "$(grep ' vip_' "$LAB_DIR/ams-1/edgefwd.log")" ''

has_halves() { is "$(edge ip route show root "$LAB_VIP4" proto 238 | grep -c /25)" 2; }
edge ip route del 198.51.100.128/25
ok 'a deleted half of a prefix returns, also in a large routing table' soon has_halves

soon knows_backends
drain_backends() { ctl node drain ams-1 --backends-only && soon answers nyc-1 && prefix_metric 100; }
ok '--backends-only keeps the announcements' loses_nothing drain_backends
ok '... and status names the part' like "$(ctl status)" '*drained: backends of node ams-1 by*alive, drained backends*'
ok '... also in another region' like "$(lab_ctl nyc-1 node list)" '*alive, drained backends*'
drain_region() { ctl region drain ams && ctl node undrain ams-1 && soon prefix_metric null && soon leads_to r-ams core0 && soon answers nyc-1; }
ok 'a drained region withdraws the prefixes, and loses no request' loses_nothing drain_region
has_no_route() { is "$(edge ip route show root "$LAB_VIP4" && edge ip -6 route show root "$LAB_VIP6")" ''; }
ok '... and no route into them remains' soon has_no_route
drain_edge() { ctl region drain ams --edge-only --wait=60s && soon knows_backends && ctl region drain nyc --backends-only && soon answers ams-1 && prefix_metric null; }
ok '--edge-only keeps the backends in use' loses_nothing drain_edge
ok '... and its wait ignores their flows' loses_nothing ctl region drain ams --edge-only --wait=60s
ok 'the two options exclude each other' like "$(ctl node drain ams-1 --edge-only --backends-only 2>&1)" '*cannot be used with*'
undrain() { ctl region undrain ams && soon prefix_metric 100 && soon leads_to r-ams ams-1 && soon answers ams-1; }
ok 'an undrain loses no request' loses_nothing undrain
tap_end
