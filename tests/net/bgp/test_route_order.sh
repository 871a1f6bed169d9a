#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# An announce route is a blackhole. The edge's own clients get their way around it first, so that no connect() fails in between.
. tests/net/net.sh
VIP=198.51.100.1
lab_up
lab_region fra
lab_node fra-1 fra
lab_mesh
lab_echo fra-1 fra-1 7000
lab_start_all
lab_app monitor fra-1 sh -c "exec ip -4 monitor route >$LAB_DIR/routes"
is_watching() { lab_in fra-1 ip route add blackhole 192.0.2.9 && lab_in fra-1 ip route del 192.0.2.9 && test -s "$LAB_DIR/routes"; }
soon is_watching

lab_ctl fra-1 service add game --vip $VIP --port udp/7000 >/dev/null
lab_ctl fra-1 backend add game "$(lab_addr4 fra-1):7000" >/dev/null
ok 'the VIP is announced' soon grep -q "^blackhole $VIP " "$LAB_DIR/routes"
ok 'the route for own clients comes first' like "$(grep -m 1 -wF $VIP "$LAB_DIR/routes")" '*table local*'
tap_end
