#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The ephemeral nodes of the fleet trial's lab, and the machines that replace them.
# shellcheck disable=SC2034 # lab.sh reads the variables
MANAGED_KEEPALIVE=24 # edgefwd removes only the peers that have this mark.
declare -A MESH_HOST=()

# A new machine of a managed mesh has another mesh address, as after `mesh join`.
lab_mesh4() { echo "10.77.${LAB_REGION_IDX[${1%-*}]}.${MESH_HOST[$1]:-${LAB_NODE_IDX[$1]}}"; } # NODE
lab_mesh6() { echo "fd77::${LAB_REGION_IDX[${1%-*}]}:${MESH_HOST[$1]:-${LAB_NODE_IDX[$1]}}"; } # NODE

# Prints the arguments of `wg set DEVICE peer`.
peer_of() { # NODE
	echo "${LAB_WG_PUB[$1]} endpoint $(lab_addr4 "$1"):$LAB_WG_PORT allowed-ips $(lab_mesh4 "$1"),$(lab_mesh6 "$1")" \
		"persistent-keepalive $MANAGED_KEEPALIVE"
}
# shellcheck disable=SC2046 # a list of words
admit() { lab_in "$1" wg set "${LAB_WG_DEV[$1]}" peer $(peer_of "$2"); } # NODE EPHEMERAL-NODE

# The lab has no join tokens. In their place, the region's first node opens the tunnel again when it reaches the machine.
start_inviter() { # EPHEMERAL-NODE
	local inviter=${1%-*}-1
	# shellcheck disable=SC2016,SC2046 # the inner shell expands the words
	lab_app "inviter-$1" "$inviter" sh -c 'device=$1 machine=$2; shift 2
		while sleep 2; do
			wg show "$device" peers | grep -qxF "$1" && continue
			socat -u /dev/null "TCP:$machine:9,connect-timeout=1" 2>&1 | grep -q refused && wg set "$device" peer "$@"
		done' sh "${LAB_WG_DEV[$inviter]}" "$(lab_addr4 "$1")" $(peer_of "$1")
}

# Call it after lab_mesh.
connect_ephemeral() { # NODE
	local node
	for node in "${LAB_NODES[@]}"; do [ "$node" = "$1" ] || admit "$node" "$1" || return 1; done
	start_inviter "$1"
}

signal_daemons() { kill "-$2" "$(<"$LAB_DIR/$1/edged.pid")" "$(<"$LAB_DIR/$1/edgefwd.pid")"; } # NODE SIGNAL

destroy_machine() { # NODE
	unplug "$1" && lab_kill "$1" edged KILL && lab_kill "$1" edgefwd KILL || return 1
	lab_app_kill "inviter-$1" && stop_edgeproxy "$1"
}

# Only the name and the uplink's address stay.
renew_identity() { # NODE
	local device=${LAB_WG_DEV[$1]} key=$LAB_DIR/$1/wg.key peer
	lab_in "$1" "$OUT/${EDGEFWD_FROM}edgefwd" -c "$LAB_DIR/$1/edge.conf" --detach || return 1
	find "$LAB_DIR/$1/state" -mindepth 1 -delete
	for peer in $(lab_in "$1" wg show "$device" peers); do lab_in "$1" wg set "$device" peer "$peer" remove; done
	wg genkey >"$key" && lab_in "$1" wg set "$device" private-key "$key" || return 1
	LAB_WG_PUB[$1]=$(wg pubkey <"$key")
	if [ "$LAB_WG" = managed ]; then
		lab_in "$1" ip addr flush dev "$device"
		MESH_HOST[$1]=$((${MESH_HOST[$1]:-100} + 1))
		lab_wg_up "$1"
	fi
	write_conf "$1"
}

# In a managed mesh, the new machine has a tunnel only to the node that has admitted it.
replace_machine() { # NODE
	local old_key=${LAB_WG_PUB[$1]} node
	renew_identity "$1" && plug "$1" || return 1
	for node in "${LAB_NODES[@]}"; do
		[[ $node != "$1" && ($LAB_WG = manual || $node = "${1%-*}-1") ]] || continue
		[ "$LAB_WG" = managed ] || lab_in "$node" wg set "${LAB_WG_DEV[$node]}" peer "$old_key" remove
		admit "$node" "$1" && lab_peer "$1" "$node" || return 1
	done
	start_inviter "$1"
	start_edgefwd "$1" && start_edgeproxy "$1" && start_edged "$1"
}
