#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Puts the emulated cards of vm.sh (VM_CARDS) between the edge fra-1 and its router. Source it instead of net.sh.
. tests/net/net.sh

modprobe virtio_net

# Moves one end of the Nth cable into a namespace. End 1 is the card, and end 2 is its peer.
card_move() { # N END SPACE NAME
	local name
	name=$(ip -o link | awk -F': ' -v mac="52:54:00:00:0$1:0$2" '$0 ~ mac { print $2 }')
	ip link set "$name" netns "$(lab_space "$3")" name "$4"
}
card_unplug() {
	local old=old$RANDOM
	lab_in fra-1 ip link set eth0 down && lab_in fra-1 ip addr flush eth0 && lab_in fra-1 ip link set eth0 name $old &&
		lab_in r-fra ip link set fra-1 down && lab_in r-fra ip addr flush fra-1 && lab_in r-fra ip link set fra-1 name $old
}
# Gives a new link the addresses and routes of lab_node.
card_configure() {
	lab_in r-fra ip -b - <<-E &&
		link set fra-1 up
		addr add 10.1.1.1/24 dev fra-1
		addr add fd00:1:1::1/64 dev fra-1 nodad
		route add $LAB_VIP4 via 10.1.1.2 metric 10
		route add $LAB_VIP6 via fd00:1:1::2 metric 10
	E
		lab_in fra-1 ip -b - <<-E
			link set eth0 up
			addr add 10.1.1.2/24 dev eth0
			addr add fd00:1:1::2/64 dev eth0 nodad
			route add default via 10.1.1.1
			route add ::/0 via fd00:1:1::1
		E
}
card_plug() { card_unplug && card_move "$1" 1 fra-1 eth0 && card_move "$1" 2 r-fra fra-1 && card_configure; } # N

xdp_is() { # INTERFACE off|native|generic
	is "$(lab_in fra-1 ip -j link show "$1" | jq -r '["off", "native", "generic"][.[0].xdp.mode // 0]')" "$2"
}

# A service on fra-2 that sends back what it receives.
MIRROR4=198.51.100.9 MIRROR6=2001:db8:100::9
mirror_add() {
	head -c 300000 /dev/urandom >"$LAB_DIR/file"
	lab_app mirror fra-2 socat -t 60 TCP6-LISTEN:9000,ipv6only=0,fork,reuseaddr,backlog=64 EXEC:cat
	lab_ctl fra-2 service add mirror --vip $MIRROR4 --vip $MIRROR6 --port tcp/9 &&
		lab_ctl fra-2 backend add mirror "$(lab_addr4 fra-2):9000" --check none &&
		lab_ctl fra-2 backend add mirror "[$(lab_addr6 fra-2)]:9000" --check none
}
mirror() { lab_in c timeout 120 socat -t 60 - "TCP:$1:9,connect-timeout=${2:-30}"; } # VIP [SECONDS]
mirror_answers() { is "$(echo hello | mirror "$@")" hello; }                        # VIP [SECONDS]
# The file crosses the card in both directions, both inside and outside the tunnel.
transfers() {
	local vip refused
	refused=$(counter fra-1 too_big_sent)
	for vip in $MIRROR4 "[$MIRROR6]"; do
		lab_wait "an answer from $vip" 20 mirror_answers "$vip" 3 &&
			is "$(mirror "$vip" <"$LAB_DIR/file" | sha256sum)" "$(sha256sum <"$LAB_DIR/file")" || return 1
	done
	is "$(($(counter fra-1 too_big_sent) - refused)) too big" '0 too big'
}

card_mtu() { lab_in r-fra ip link set fra-1 mtu "$1" && lab_in fra-1 ip link set eth0 mtu "$1"; }
receives() { lab_wait "a ping of $1 bytes" 5 lab_in r-fra ping -M 'do' -c 1 -W 2 -s "$1" 10.1.1.2; } # BYTES
