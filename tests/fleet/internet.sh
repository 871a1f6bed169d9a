#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The layout announce=bgp: distant regions, and routers that accept only a /24 and a /48.
# The edges of the first region run BIRD, and the others FRR. Sessions have no BFD, because its speed is not the subject.
# shellcheck disable=SC2034 # lab.sh reads the variables
. tests/lab/bgp.sh
LAB_VIP6=2001:db8:100::/48
WHOLE_PREFIXES='where net.len = 24 || net.len = 48'

session() { lab_bgp_peer "$@" | sed 's/bfd on;//; s/hold time 9/hold time 90/'; } # as lab_bgp_peer

start_frr() { # NODE AS REGION-NUMBER NODE-NUMBER
	local dir=$LAB_DIR/frr-$1 router=10.$3.$4.1
	install -d -o frr -g frr "$dir"
	cat >"$dir/frr.conf" <<-CONF
		bgp route-map delay-timer 0
		ip prefix-list vips permit $LAB_VIP4
		ipv6 prefix-list vips permit $LAB_VIP6
		route-map vips4 permit 10
		 match ip address prefix-list vips
		route-map vips6 permit 10
		 match ipv6 address prefix-list vips
		 set ipv6 next-hop global fd00:$3:$4::2
		router bgp $2
		 bgp router-id 10.$3.$4.2
		 bgp graceful-restart-disable
		 neighbor $router remote-as $((64500 + $3))
		 neighbor $router timers connect 1
		 address-family ipv4 unicast
		  redistribute kernel
		  neighbor $router route-map vips4 out
		 address-family ipv6 unicast
		  redistribute kernel
		  neighbor $router activate
		  neighbor $router route-map vips6 out
	CONF
	# shellcheck disable=SC2016 # the inner shell expands them
	lab_app "frr-$1" "$1" unshare -m bash -ec 'mount --bind "$1" /etc/frr
		for dir in /run /var/tmp /var/lib; do mount -t tmpfs tmpfs $dir; done
		install -d -o frr -g frr /run/frr /var/lib/frr
		mount --bind /etc/frr /run/frr
		touch /etc/frr/vtysh.conf
		for daemon in zebra mgmtd bgpd; do
			[ -x /usr/lib/frr/$daemon ] || continue
			/usr/lib/frr/$daemon --vty_port 0 &
			until [ -S /run/frr/$daemon.vty ]; do sleep 0.1; done
		done
		vtysh -f /etc/frr/frr.conf
		wait' frr "$dir"
	configure "$1" edge "bgp_socket = $dir/bgpd.vty"
}

start_bird() { # NODE AS REGION-NUMBER NODE-NUMBER
	lab_bird "$1" <<<"$(lab_bgp_node "10.$3.$4.2" "$2")
		$(session up "$2" $((64500 + $3)) "10.$3.$4.2" "10.$3.$4.1" "fd00:$3:$4::2" none 'filter announced')"
	configure "$1" edge "bgp_socket = $LAB_DIR/bird/$1.ctl"
}

connect_region() { # NAME
	local r=${LAB_REGION_IDX[$1]} start=start_frr conf node i as
	[ "$r" != 1 ] || start=start_bird
	conf=$(session core $((64500 + r)) 64400 "172.20.$r.2" "172.20.$r.1" "fd00:ffff:$r::2" all all)
	for node in "${LAB_NODES[@]}"; do
		[[ $node == "$1"-* && ${ROLE[$node]} != worker ]] || continue
		i=${LAB_NODE_IDX[$node]} as=$((65000 + 100 * r + i))
		conf+=$(session "$node" $((64500 + r)) "$as" "10.$r.$i.1" "10.$r.$i.2" "fd00:$r:$i::1" "$WHOLE_PREFIXES" none)
		configure "$node" edge 'announce = prefix'
		$start "$node" "$as" "$r" "$i"
	done
	lab_bird "r-$1" <<<"$(lab_bgp_router "172.20.$r.2") $conf"
}

announce_bgp() {
	local region r conf=
	packaging/deps.sh bird:bird2 /usr/lib/frr/bgpd:frr && lab_distances || return 1
	for region in "${LAB_REGIONS[@]}"; do
		r=${LAB_REGION_IDX[$region]}
		conf+=$(session "$region" 64400 $((64500 + r)) "172.20.$r.1" "172.20.$r.2" "fd00:ffff:$r::1" "$WHOLE_PREFIXES" all)
		connect_region "$region"
	done
	lab_bird core <<<"$(lab_bgp_router 172.20.0.1) $conf"
}
