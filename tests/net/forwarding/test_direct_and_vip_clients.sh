#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# A client of a VIP asks the backend's machine too, from the same port: by each of its addresses, and when the backend is one no more.
# Meshes: managed and manual
. tests/net/net.sh
lab_up
lab_region fra
for n in 1 2; do lab_node fra-$n fra; done
lab_client c fra
lab_mesh
lab_container fra-2
W=$(lab_addr4 fra-2) W6=$(lab_addr6 fra-2) MESH=$(lab_mesh4 fra-2) MESH6=$(lab_mesh6 fra-2) SECOND=203.0.113.77 BOX=10.88.1.2
VIP=198.51.100.1 VIP6=2001:db8:100::1 BOXED=198.51.100.3
lab_in fra-2 ip addr add $SECOND/32 dev lo
lab_in fra-2 sysctl -qw net.ipv4.ip_forward=1
for a in $SECOND $BOX; do lab_in r-fra ip route add "$a" via "$W"; done
for a in "$W" "$W6" "$MESH" "$MESH6" $SECOND; do lab_dns "at-${a//:/-}" fra-2 53 "$a"; done
lab_dns at-$BOX fra-2-box 53 $BOX
lab_start_all

declare_all() {
	lab_ctl fra-2 service add ns --vip $VIP --vip $VIP6 --port udp/53 && lab_ctl fra-2 service add box --vip $BOXED --port udp/53 &&
		lab_ctl fra-2 backend add ns "$W:53" && lab_ctl fra-2 backend add ns "[$W6]:53" && lab_ctl fra-2 backend add box $BOX:53 &&
		lab_ctl fra-2 wait --converged && lab_wait 'an answer' 10 ask c 0.0.0.0#40000 $BOXED $BOX
}
ask() { # CLIENT ADDRESS#PORT ASKED [WHO ANSWERS]
	local who=${4:-$3}
	is "$(dns "$1" "$3" 53 -b "$2")" "at-${who//:/-}"
}
by_turns() { # CLIENT ADDRESS#PORT VIP BACKEND OTHER
	for _ in 1 2; do ask "$1" "$2" "$3" "$4" && ask "$1" "$2" "$5" || return 1; done
}
ok 'a name server on each address; two of them and a container are backends' declare_all
ok 'a second address' by_turns c 0.0.0.0#40001 $VIP "$W" $SECOND
ok 'the mesh address, by a node' by_turns fra-1 "$(lab_mesh4 fra-1)#40002" $VIP "$W" "$MESH"
ok '... IPv6' by_turns fra-1 "$(lab_mesh6 fra-1)#40002" $VIP6 "$W6" "$MESH6"
two_families() {
	ask c 0.0.0.0#40003 $VIP "$W" && ask c ::#40003 $VIP6 "$W6" && ask c 0.0.0.0#40003 "$W" && ask c ::#40003 "$W6"
}
ok 'backends of both families on one port' two_families
taken_off() { # PORT SERVICE VIP BACKEND
	ask c "0.0.0.0#$1" "$3" "$4" && lab_ctl fra-2 backend rm "$2/$4:53" && lab_ctl fra-2 wait --converged && ask c "0.0.0.0#$1" "$4"
}
ok 'a backend that was taken off' taken_off 40004 ns $VIP "$W"
ok '... in a container' taken_off 40005 box $BOXED $BOX
tap_end
