#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# An edge on the real drivers of QEMU's cards, on a bond and on VLANs, with kernel WireGuard. `make test-platforms` runs it.
#
#   tests/platforms/cards.sh [MODEL...]      default: e1000 e1000e vmxnet3; igb needs QEMU 8
models=${*:-e1000 e1000e vmxnet3}
if [ -z "${VM_BOOT-}" ]; then
	VM_CARDS="virtio-net-pci virtio-net-pci virtio-net-pci $models" exec tests/vm/vm.sh --seconds 2400 \
		"uname -srm; OUT=${OUT:-build/std} LAB_SLOW=8 LAB_TIMERS=long tests/platforms/cards.sh $models"
fi
# shellcheck source=tests/vm/cards.sh
. tests/vm/cards.sh

LAB_MESH=6
lab_up
lab_region fra
for node in fra-1 fra-2; do
	lab_node $node fra
	LAB_EXTRA[$node]=$'[mesh]\nsite_device = site0\n' # WireGuard carries the traffic until site0 exists
done
lab_client c fra
LAB_PUBLIC[fra-1]='eth0*' LAB_PUBLIC[fra-2]=none
lab_whole_frames r-fra fra-1
lab_mesh
lab_start_all
ok 'a service' mirror_add

# ---- A public VLAN on a public parent

vlan_add() {
	lab_in r-fra ip link add link fra-1 name v100 address 02:00:00:00:01:01 up type vlan id 100 &&
		lab_in fra-1 ip link add link eth0 name eth0.100 up type vlan id 100 &&
		lab_in r-fra ethtool -K v100 tx off &&
		lab_addr r-fra v100 10.100.0.1/24 && lab_addr fra-1 eth0.100 10.100.0.2/24 &&
		lab_in r-fra ip route add $MIRROR4 via 10.100.0.2 && lab_in fra-1 ip route add 192.0.2.0/24 via 10.100.0.1
}
vlan_remove() { lab_in r-fra ip link del v100 && lab_in fra-1 ip link del eth0.100; }
serves_vlan() { vlan_add && transfers && lab_in c ping -c 1 -w 20 $MIRROR4; }
passes_challenge() {
	lab_ctl fra-1 service set mirror syn_pps=1 && soon xdp_is eth0.100 generic || return 1
	lab_in c timeout 60 bash -ec "for _ in {1..20}; do exec {fd}<>/dev/tcp/$MIRROR4/9; done" || return 1
	[ "$(counter fra-1 syn_proved)" -gt 0 ] && lab_ctl fra-1 service set mirror syn_pps=off
}
ok 'control: veth has native XDP' xdp_is eth0 native
ok 'veth, which always hides tags: transfers and pings on a VLAN' serves_vlan
ok '... clients pass the SYN challenge' passes_challenge
ok '... native XDP returns without the VLAN' eval 'vlan_remove && soon xdp_is eth0 native'

# ---- Cards

offloads() { lab_in fra-1 ethtool -k "$1" | grep -E '^(large-receive|rx-vlan)-offload'; }
restart_keeps_link() {
	local before
	before=$(link_state) && lab_kill fra-1 edgefwd TERM && lab_start fra-1 edgefwd && lab_wait_edgefwd fra-1 &&
		is "$(link_state)" "$before" && transfers
}
link_state() { lab_in fra-1 ip -j -s -s link show eth0 | jq -c '.[0] | [.xdp.prog.id, .stats64.tx.carrier_changes]'; }
cable=3
for model in $models; do
	cable=$((cable + 1))
	modprobe "$model"
	card_move $cable 1 fra-1 new
	offloads new >"$LAB_DIR/offloads.$cable"
	lab_in fra-1 ip link set new netns $$
	ok "$model: transfers" eval "card_plug $cable && transfers"
	ok '... and on a VLAN' serves_vlan
	sed 's/^/# /' "$LAB_DIR/fra-1/edgefwd.sock.xdp"
	if [ "$model" = igb ]; then
		ok '... with native XDP on the parent' xdp_is eth0 native
		ok '... a restart leaves the link alone' restart_keeps_link
	fi
	vlan_remove
done

# ---- Bonds

bond() { lab_in fra-1 ip link add "$1" type bond mode active-backup miimon 100; } # NAME
public_bond() {
	card_unplug && bond eth0 && lab_in r-fra ip link add fra-1 type bridge || return 1
	for n in 1 2; do
		card_move $n 1 fra-1 member$n && lab_in fra-1 ip link set member$n master eth0 &&
			card_move $n 2 r-fra port$n && lab_in r-fra ip link set port$n master fra-1 up || return 1
	done
	card_configure && soon xdp_is eth0 native && transfers
}
site_bond() {
	bond site0 && card_move 3 1 fra-1 member3 && lab_in fra-1 ip link set member3 master site0 && card_move 3 2 fra-2 site0 &&
		lab_in fra-1 ip link set site0 up && lab_in fra-2 ip link set site0 up &&
		lab_in fra-1 sysctl -qw net.ipv4.conf.site0.forwarding=1 && soon uses_site && transfers
}
uses_site() { mirror_answers $MIRROR4 3 && lab_path_is fra-1 fra-2 site && lab_path_is fra-2 fra-1 site; }
ok 'a bond of virtio cards: transfers with native XDP' public_bond
ok '... after the active member has failed' eval 'lab_in fra-1 ip link set member1 down && transfers'
ok 'a bond as the site interface: transfers' site_bond
ok '... XDP sends the requests' test "$(counter fra-1 fabric_out)" -gt 100
ok '... and the replies' test "$(counter fra-1 fabric_reply)" -gt 100
ok 'a VLAN on the bond' serves_vlan
ok '... with native XDP on the bond' xdp_is eth0 native

# ---- Removal

detach_oversized() {
	lab_kill fra-1 edgefwd TERM && lab_in r-fra ip link set port2 mtu 9000 && card_mtu 9000 && lab_in fra-1 ip link set eth0.100 mtu 9000 &&
		lab_in fra-1 "$OUT/edgefwd" -c "$LAB_DIR/fra-1/edge.conf" --detach && receives 8000
}
ok '--detach works after the MTU was raised without edgefwd' detach_oversized
ok "... and keeps the VLAN's MTU" like "$(lab_in fra-1 ip link show eth0.100)" '* mtu 9000 *'
cable=3
for model in $models; do
	cable=$((cable + 1))
	name=$(lab_in fra-1 ip -br link | awk "/52:54:00:00:0$cable:01/ { print \$1 }")
	ok "... and restores the offloads of $model" is "$(offloads "$name")" "$(<"$LAB_DIR/offloads.$cable")"
done
tap_end
