#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Gossip's UDP and TCP ports answer on the mesh device and on no other interface, also after the device is created again.
# Long: it starts a real daemon several times
. tests/net/net.sh

PORT=7946
lab_up
lab_add_space node
lab_add_space member
lab_add_space neighbour
lab_link node eth0 neighbour eth0
lab_addr node eth0 10.9.0.2/24 fd09::2/64
lab_addr neighbour eth0 10.9.0.1/24 fd09::1/64
lab_in neighbour ip route add 10.77.0.0/24 via 10.9.0.2
lab_in neighbour ip route add fd77::/64 via fd09::2
make_mesh_device() {
	lab_link node mesh0 member mesh0
	lab_addr node mesh0 10.77.0.1/24 fd77::1/64
	lab_addr member mesh0 10.77.0.2/24 fd77::2/64
}
make_mesh_device

start() { # DEVICE ADDRESS
	install -d -o nobody "$LAB_DIR/node" "$LAB_DIR/node/state"
	cat >"$LAB_DIR/node/edge.conf" <<-END
		[node]
		name = node
		region = ams
		state_dir = $LAB_DIR/node/state
		control = $LAB_DIR/node/edged.sock
		group = nogroup
		[mesh]
		device = $1
		address = $2
		cluster = lab
		key_file = $LAB_DIR/cluster.key
		[forwarder]
		user = nobody
	END
	lab_start node edged
	lab_wait edged 20 lab_ctl node stats || lab_die "$(<"$LAB_DIR/node/edged.log")"
}
connects() { lab_in "$1" timeout "$3" bash -c "exec 3<>/dev/tcp/$2/$PORT"; } # SPACE ADDRESS SECONDS
is_refused() { like "$(connects neighbour "$1" 10 2>&1)" '*refused*'; }
send() { lab_in "$1" bash -c "printf '\\1\\0not sealed' >/dev/udp/$2/$PORT"; } # SPACE ADDRESS
unsealed() { lab_ctl node --json stats | jq '[.. | .unsealed? // empty][0]'; }
is_above() { [ "$(unsealed)" -gt "$1" ]; }
# The member's datagram follows the neighbour's, so both have arrived when it is counted.
counts_member_only() { # ADDRESS
	local before
	before=$(unsealed)
	send neighbour "$1" && send member "$1" && lab_wait 'a datagram' 10 is_above "$before" &&
		is "$(unsealed)" $((before + 1))
}
check() { # WHEN ADDRESS
	ok "$1: a member connects" lab_wait 'a connection' 10 connects member "$2" 1
	ok "$1: the neighbour's connection is refused" is_refused "$2"
	ok "$1: only the member's datagram reaches edged" counts_member_only "$2"
}

for address in 10.77.0.1 fd77::1; do
	start mesh0 $address
	check $address $address
	lab_in node ip link del mesh0
	make_mesh_device
	check "$address on a new device" $address
	lab_kill node edged USR1
done
start absent0 10.77.0.1
check 'a device name that does not exist' 10.77.0.1
lab_kill node edged USR1

# At boot, the address may exist on another interface before the mesh device does.
lab_in node ip link del mesh0
lab_addr node eth0 10.77.0.1/32
start mesh0 10.77.0.1
make_mesh_device
check 'a device that appears after the start' 10.77.0.1
tap_end
