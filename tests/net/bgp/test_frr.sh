#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# FRR with the configuration of docs/how-to/bgp.md announces the VIPs, their prefixes and nothing else. The router runs BIRD.
# Long: it installs FRR
. tests/net/net.sh
packaging/deps.sh /usr/lib/frr/bgpd:frr || exit 1

LAB_WG=managed LAB_VIP_ROUTES=bgp LAB_VIP6=2001:db8:100::/48
V4=198.51.100.53 V6=2001:db8:100::53
lab_up
lab_region fra
lab_node fra-1 fra
lab_node fra-2 fra
LAB_EXTRA[fra-1]=$'[edge]\nannounce = prefix\n'
lab_mesh
lab_echo app fra-2 5300
lab_in fra-1 ip route add 203.0.113.9/32 via 10.1.1.1

sed -n '/^ip prefix-list /,/^```/p' docs/how-to/bgp.md | sed '/^```/,$d; s/192\.0\.2\.1/10.1.1.1/; s/2001:db8::2/fd00:1:1::2/' >"$LAB_DIR/frr.conf"
cat >"$LAB_DIR/router.conf" <<'CONF'
router id 10.1.1.1;
protocol device { }
protocol bfd { interface "*" { interval 300 ms; multiplier 100; }; }
protocol static { ipv4; route 198.51.100.53/32 blackhole; route 203.0.113.0/24 blackhole; }
protocol bgp edge {
	local as 64500; neighbor 10.1.1.2 as 65001; bfd on;
	connect delay time 1; connect retry time 1; error wait time 1, 2;
	ipv4 { import all; export all; };
	ipv6 { import all; export all; };
}
CONF
lab_app router r-fra bird -f -c "$LAB_DIR/router.conf" -s "$LAB_DIR/router.ctl" -P "$LAB_DIR/router.pid"
# FRR's own folders exist only in this mount namespace.
lab_app frr fra-1 unshare -m bash -ec '
	exec <"$1"
	for dir in /run /etc/frr /var/tmp /var/lib; do mount -t tmpfs tmpfs $dir; done
	install -d -o frr -g frr /run/frr /var/lib/frr
	cat >/run/documented.conf
	touch /etc/frr/vtysh.conf
	for daemon in zebra mgmtd bfdd bgpd; do
		[ -x /usr/lib/frr/$daemon ] || continue
		/usr/lib/frr/$daemon --vty_port 0 &
		until [ -S /run/frr/$daemon.vty ]; do sleep 0.1; done
	done
	# Five seconds after a change of its route maps, bgpd renews its subscription to kernel routes, and can miss a deletion meanwhile.
	vtysh -c configure -c "bgp route-map delay-timer 0"
	vtysh -f /run/documented.conf
	echo configured
	wait' frr "$LAB_DIR/frr.conf"
LAB_EXTRA[fra-1]+=$'[edge]\n'"bgp_socket = /proc/$(<"$LAB_DIR/app-frr.pid")/root/run/frr/bgpd.vty"$'\n'
lab_start_all

router() { birdc -r -s "$LAB_DIR/router.ctl" "$@"; }
# Each route from the edge as PREFIX*LENGTH-OF-AS-PATH.
hears() {
	is "$(router show route protocol edge all | awk '$1 ~ /\// { prefix = $1 } $1 == "BGP.as_path:" { print prefix "*" NF - 1 }' | LC_ALL=C sort | xargs)" "$*"
}
hears_all() { hears "$LAB_VIP4*$1" "$V4/32*$1" "$LAB_VIP6*$1" "$V6/128*$1"; } # LENGTH-OF-AS-PATH
configured() { cat "$LAB_DIR/app-frr.log" && grep -qx configured "$LAB_DIR/app-frr.log"; }
add_backends() { lab_ctl fra-2 backend add s "$(lab_addr4 fra-2):5300" && lab_ctl fra-2 backend add s "[$(lab_addr6 fra-2)]:5300"; }
ok 'FRR accepts the configuration' soon configured
lab_ctl fra-2 service add s --vip $V4 --vip $V6 --port udp/7 >/dev/null
add_backends >/dev/null
ok 'the router hears the VIPs, the prefixes and no other kernel route' soon hears_all 1
ok "... with the edge's IPv6 address as the next hop" like "$(router show route protocol edge all)" '*BGP.next_hop: fd00:1:1::2*'
bfd_is_up() { router show bfd sessions | grep -w Up; }
ok 'BFD is up' soon bfd_is_up
ok "the edge takes none of the router's routes" is "$(lab_in fra-1 ip route show proto bgp)" ''
shows() { is "$(lab_ctl fra-2 --json status | jq -r '[(.bgp[] | .daemon, .sessions[][]), (.announcements[].edges[0] | .route // .state)] | join(" ")')" "$*"; }
ok "another node's status shows the session and the routes" soon shows frr 10.1.1.1 up "$LAB_VIP4" "$LAB_VIP6"
frr() { nsenter -m -t "$(<"$LAB_DIR/app-frr.pid")" vtysh -c configure -c 'router bgp 65001' -c 'address-family ipv6' -c "$1"; }
frr 'neighbor 10.1.1.1 route-map nothing out'
ok '... and a route that a filter drops' soon shows frr 10.1.1.1 up "$LAB_VIP4" missing
frr 'neighbor 10.1.1.1 route-map out6 out'

lab_ctl fra-1 node drain fra-1 --edge-only --wait=60s >/dev/null
ok 'the wait for a drain lasts until the withdrawal' grep "address=$LAB_VIP4 verb=withdraw" "$LAB_DIR/fra-1/edged.log"
ok 'a drained edge withdraws the VIPs' soon hears
lab_ctl fra-1 node undrain fra-1 >/dev/null
ok '... and announces them again' soon hears_all 1

# edgefwd needs 30 s without edged for this change, so the test makes it in the same way: the new route first.
change_metric() { # FROM TO
	local vip
	for vip in $V4 $V6 "$LAB_VIP4" "$LAB_VIP6"; do
		lab_in fra-1 ip route add blackhole "$vip" proto 237 metric "$2" && lab_in fra-1 ip route del blackhole "$vip" proto 237 metric "$1"
	done
}
lab_kill fra-1 edgefwd TERM
change_metric 100 2000
ok 'a route of last resort has a longer path' soon hears_all 4
change_metric 2000 100
ok '... until it is a normal one again' soon hears_all 1
tap_end
