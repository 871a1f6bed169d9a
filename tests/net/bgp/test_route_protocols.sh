#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Only announce routes have protocol 237: BIRD exports nothing else, also after an upgrade from a version that gave 237 to all routes.
# The edge has a managed mesh and no default route, as with a full table.
. tests/net/net.sh

LAB_WG=managed LAB_VIP_ROUTES=bgp
V4=198.51.100.53 V6=2001:db8:100::53
lab_up
lab_region fra
lab_node fra-1 fra
lab_node fra-2 fra
lab_mesh
lab_in fra-1 ip -6 route del default
lab_in fra-1 ip route del default
lab_in fra-1 ip route add 10.1.0.0/16 via 10.1.1.1
# The routes of edgefwd are the only ones into the mesh.
lab_in fra-1 ip route del 10.77.0.0/16
lab_in fra-1 ip -6 route del fd77::/64
lab_echo app fra-2 5300

bird_on() { lab_app "bird-$1" "$1" bird -f -c "$LAB_DIR/$1.bird" -s "$LAB_DIR/$1.ctl" -P "$LAB_DIR/$1.birdpid"; }
hears() { is "$(birdc -r -s "$LAB_DIR/r-fra.ctl" show route | awk '$1 ~ /\// { print $1 }' | LC_ALL=C sort | paste -sd' ')" "$*"; }
routes() { lab_in fra-1 ip "$1" route show table all proto "$2" | sed "/table 238000/d"; } # -4|-6 PROTOCOL: without detours
all_routes() { routes -4 "$1" && routes -6 "$1"; }
has_routes() { is "$(all_routes "$1" | wc -l)" "$2"; } # PROTOCOL COUNT
renumber() { # gives the routes of protocol 238 the number and table of an older version, and adds its rules and default routes
	local family
	for family in -4 -6; do
		routes $family 238 | sed '/^unreachable/d; s/encap bpf xmit [^ ]*//; s/table local/table 237/; s/^/route replace /; s/$/ proto 237/' | lab_in fra-1 ip $family -batch -
		lab_in fra-1 ip $family route flush table local proto 238
		lab_in fra-1 ip $family rule add iif lo table 237 priority 32237 protocol 237
		lab_in fra-1 ip $family route add default dev "${LAB_WG_DEV[fra-1]}" metric 4000000000 proto 237
	done
}

sed -n '/^router id /,/^```/p' docs/how-to/bgp.md | sed '/^```/,$d; s/192\.0\.2\.1/10.1.1.1/; s/2001:db8::2/fd00:1:1::2/' >"$LAB_DIR/manual.bird"
# Copies of an earlier manual select by the protocol number alone.
sed 's/ || dest != RTD_BLACKHOLE//' "$LAB_DIR/manual.bird" >"$LAB_DIR/fra-1.bird"
cat >"$LAB_DIR/r-fra.bird" <<'CONF'
router id 10.1.1.1;
protocol device { }
protocol bgp edge {
	local as 64500; neighbor 10.1.1.2 as 65001; connect delay time 1;
	ipv4 { import all; export none; };
	ipv6 { import all; export none; };
}
CONF
bird_on r-fra
bird_on fra-1
lab_start_all
lab_ctl fra-2 service add s --vip $V4 --vip $V6 --port udp/7 >/dev/null
lab_ctl fra-2 backend add s "$(lab_addr4 fra-2):5300" >/dev/null
lab_ctl fra-2 backend add s "[$(lab_addr6 fra-2)]:5300" >/dev/null

ok 'each family has a mesh route, an unreachable route behind it and a route in the local table with protocol 238' soon has_routes 238 6
ok 'the router hears the VIPs and nothing else' soon hears $V4/32 $V6/128
before=$(all_routes 238)

lab_kill fra-1 edgefwd TERM
renumber
ok 'control: with the routes of an older version it hears defaults and mesh addresses' \
	soon hears 0.0.0.0/0 "$(lab_mesh4 fra-2)/32" $V4/32 $V6/128 ::/0 "$(lab_mesh6 fra-2)/128"
lab_app monitor fra-1 ip monitor route
marks() { # ADDRESS: the monitor has reported everything up to now
	lab_in fra-1 ip route replace unreachable "$1" metric $RANDOM && grep -q "$1" "$LAB_DIR/app-monitor.log"
}
ok 'route changes are watched' soon marks 203.0.113.1
lab_start fra-1 edgefwd
is_loaded() { is "$(grep -c ' ready ' "$LAB_DIR/fra-1/edgefwd.log")" 2; }
lab_wait 'edgefwd on fra-1' 60 is_loaded
ok 'after the upgrade it hears the VIPs alone, without a reload' soon hears $V4/32 $V6/128
ok '... the routes are the same ones' is "$(all_routes 238)" "$before"
none_deleted() { soon marks 203.0.113.2 && ! grep -vE "^Deleted (default dev [^ ]* proto|.* table 237 )" "$LAB_DIR/app-monitor.log" | grep Deleted; }
ok '... and none was missing at any time' none_deleted
old_table() { for family in -4 -6; do lab_in fra-1 ip $family rule && lab_in fra-1 ip $family route show table all; done | grep -E '(table|lookup) 237 '; }
ok '... table 237 goes after the local table has its routes' like "$(grep -oE 'table (local proto 238|237)' "$LAB_DIR/app-monitor.log" | uniq | paste -sd,)" 'table local proto 238,table 237*'
ok '... and nothing is left of it' is "$(old_table)" ''
lab_in fra-1 ip route del "$(lab_mesh4 fra-2)" proto 238
ok 'a deleted mesh route comes back' soon has_routes 238 6

lab_kill fra-1 edged USR1
lab_kill fra-1 edgefwd TERM
cp "$LAB_DIR/manual.bird" "$LAB_DIR/fra-1.bird"
ok "BIRD takes the manual's configuration" like "$(birdc -s "$LAB_DIR/fra-1.ctl" configure)" '*Reconfigured*'
renumber
lab_in fra-1 ip route add blackhole 203.0.113.3 proto 237
ok '... which exports only blackhole routes in any case' soon hears $V4/32 $V6/128 203.0.113.3/32

lab_in fra-1 ip route replace default dev "${LAB_WG_DEV[fra-1]}" metric 4000000000 proto 238
ok 'detach succeeds' lab_in fra-1 "$OUT/edgefwd" -c "$LAB_DIR/fra-1/edge.conf" --detach
ok '... and removes the routes of both protocols' is "$(all_routes 237)$(all_routes 238)$(old_table)" ''
tap_end
