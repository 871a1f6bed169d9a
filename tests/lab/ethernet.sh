#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# One Ethernet whose router has no route for the VIPs, and asks for them by ARP and neighbour discovery. Source it after lab.sh.
#
#   c ── r-fra, whose bridge br0 is the switch ── fra-1, fra-2 (edges), fra-3 (a worker)      10.1.0.0/16, fd00:1::/32
#
# shellcheck disable=SC2034 # for those who source it
LAB_VIP_ROUTES=none
LAB_VIP4=10.1.200.0/24
LAB_VIP6=fd00:1:200::/64
VIP4=10.1.200.1
VIP6=fd00:1:200::1

ethernet_up() { # the edges' lines under [edge]
	local node
	lab_up
	lab_region fra
	lab_in r-fra ip link add br0 address 02:00:00:00:00:01 type bridge
	lab_in r-fra ip link set br0 up
	lab_addr r-fra br0 10.1.0.1/16 fd00:1::1/32
	for node in fra-1 fra-2 fra-3; do
		lab_node $node fra
		lab_in r-fra ip addr flush dev $node
		lab_in r-fra ip link set $node master br0
		lab_in $node ip addr flush dev eth0 scope global
		lab_in $node ip -6 route flush default
		lab_addr $node eth0 "$(lab_addr4 $node)/16" "$(lab_addr6 $node)/32"
		lab_in $node ip route replace default via 10.1.0.1
		lab_in $node ip -6 route replace default via fd00:1::1
	done
	LAB_EXTRA=([fra-1]=$'[edge]\n'"$1"$'\n' [fra-2]=$'[edge]\n'"$1"$'\n')
	LAB_PUBLIC[fra-3]=none
	lab_client c fra
	lab_mesh
}

# Starts the mesh with one service on both VIPs, port 7000 of TCP and UDP. Its backends are on the worker.
ethernet_serve() {
	lab_app flows fra-3 "$OUT/lab/flows" serve 7000 fra-3
	lab_start_all
	lab_ctl fra-3 service add s --vip $VIP4 --vip $VIP6 --port udp/7000 --port tcp/7000 &&
		lab_ctl fra-3 backend add s "$(lab_addr4 fra-3):7000" --check tcp &&
		lab_ctl fra-3 backend add s "[$(lab_addr6 fra-3)]:7000" --check tcp
}

ethernet_mac() { lab_in "$1" ip -j link show eth0 | jq -r '.[0].address'; } # NODE
ethernet_other() { echo "fra-$((3 - ${1#fra-}))"; }			     # EDGE
ethernet_holder() {							     # VIP [NODE whose status is asked]
	lab_ctl "${2:-fra-3}" --json status | jq -r --arg v "$1" '.holders[]|select(.vip==$v)|.holder'
}
ethernet_cached() { lab_in r-fra ip -j neigh show "$1" dev br0 | jq -r '.[0].lladdr'; } # VIP
ethernet_answers() { [ "$(echo whoami | lab_in c "$OUT/lab/udpask" "$1" 7000 1500)" = fra-3 ]; } # VIP

# The worker's status names this edge, the router has its MAC, and a client is served.
ethernet_is_at() { # EDGE VIP...
	local edge=$1 vip
	shift
	for vip; do
		[ "$(ethernet_holder "$vip")" = "$edge" ] && ethernet_answers "$vip" &&
			[ "$(ethernet_cached "$vip")" = "$(ethernet_mac "$edge")" ] || return 1
	done
}
ethernet_is_well() {
	local n vip
	for n in "${LAB_NODES[@]}"; do lab_ctl "$n" status --check && lab_sees "$n" 3 || return 1; done
	for vip in $VIP4 $VIP6; do ethernet_is_at "$(ethernet_holder $vip)" $vip || return 1; done
}

# No frame passes the node's switch port, which keeps its carrier. To the others, the machine has lost power. The port stays in the
# bridge: otherwise the switch would flood the node's frames to the other edge, which would serve them.
ethernet_unplug() { # NODE [SWITCH]
	lab_in "${2:-r-fra}" nft -f - <<-NFT
		table netdev unplugged {
			chain in { type filter hook ingress device $1 priority -500; policy drop; }
			chain out { type filter hook egress device $1 priority -500; policy drop; }
		}
	NFT
}
ethernet_plug() { lab_in r-fra nft delete table netdev unplugged; }

ethernet_restart() { # NODE [FROM]: as the package does it; FROM=lab/next/ upgrades to the next ABI
	lab_kill "$1" edgefwd TERM && LAB_FROM=${2:-} lab_start "$1" edgefwd &&
		lab_wait_edgefwd "$1" &&
		lab_kill "$1" edged USR1 && LAB_FROM=${2:-} lab_start "$1" edged &&
		lab_wait "edged on $1" 30 lab_ctl "$1" status
}

# Opens TCP connections to an address, which ethernet_broken reports on.
ethernet_connect() { # ADDRESS COUNT
	local commands
	mkfifo "$LAB_DIR/ask-$1"
	: >"$LAB_DIR/told-$1"
	# A pipe that no process has open drops its content, so it is opened before the job starts.
	exec {commands}<>"$LAB_DIR/ask-$1"
	lab_in c "$OUT/lab/flows" hold "$1" 7000 0 "$2" <&"$commands" >>"$LAB_DIR/told-$1" 2>"$LAB_DIR/flows-$1.log" &
	exec {commands}>&-
	[ "$(ethernet_tell "$1" report | jq -c '[.by[]|.tcp,.lost]')" = "[$2,0]" ]
}
ethernet_has_told() { [ "$(wc -l <"$LAB_DIR/told-$1")" -gt "$2" ]; } # ADDRESS LINES
ethernet_tell() {						      # ADDRESS COMMAND: prints the answer of `flows hold`
	local before
	before=$(wc -l <"$LAB_DIR/told-$1")
	echo "$2" 1<>"$LAB_DIR/ask-$1"
	lab_wait "the answer to $2" 60 ethernet_has_told "$1" "$before" && tail -n 1 "$LAB_DIR/told-$1"
}
# Prints how many connections broke since the last call, and opens those again.
ethernet_broken() { # ADDRESS
	ethernet_tell "$1" report | jq -e '[.by[].lost]|add' && ethernet_tell "$1" reopen >/dev/null
}
