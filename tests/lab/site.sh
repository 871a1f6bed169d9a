#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Two sites of two nodes, announced by BGP, and each single failure that a node of the client's site can have. Source it after lab.sh.
#
#   VIP    its name servers run on
#   both   all four nodes
#   one    all but fra-1, the client's way in: it needs its tunnel to fra-2
#   mixed  the same; a second service on this VIP runs on all four
#
#   fault    what fails
#   tunnel   the way between the site's two nodes
#   tunnels  all of a node's WireGuard, while BGP goes on; mute: what it sends; deaf: what it is sent; device: that is set down
#   machine  everything, and its link keeps carrier; link: it doesn't
#
# shellcheck disable=SC2034 # for those who source it
. tests/lab/bgp.sh
declare -A SITE_VIP=([both]=198.51.100.53 [one]=198.51.100.54 [mixed]=198.51.100.55)
SITE_FAULTS=(edged edgefwd disk tunnel tunnels mute deaf device link machine)

site_up() {
	local n
	lab_up
	for n in fra nyc; do lab_region $n; done
	for n in fra-1 fra-2 nyc-1 nyc-2; do lab_node $n ${n%-*}; done
	for n in fra-1 fra-2; do mount -t tmpfs -o size=32m,mode=755,uid=nobody,gid=nogroup disk "$LAB_DIR/$n/state" || return 1; done
	lab_client c fra
	lab_mesh
	for n in "${LAB_NODES[@]}"; do lab_dns "$n" "$n" 5353 "$(lab_addr4 "$n")"; done
	lab_bgp
	lab_start_all
	lab_ctl fra-1 service add both --vip "${SITE_VIP[both]}" --port udp/53 &&
		lab_ctl fra-1 service add one --vip "${SITE_VIP[one]}" --vip "${SITE_VIP[mixed]}" --port udp/53 &&
		lab_ctl fra-1 service add second --vip "${SITE_VIP[mixed]}" --port tcp/53 && lab_ctl fra-1 wait --converged || return 1
	for n in "${LAB_NODES[@]}"; do
		lab_ctl "$n" backend add both "$(lab_addr4 "$n"):5353" --check tcp &&
			lab_ctl "$n" backend add second "$(lab_addr4 "$n"):5353" --check tcp || return 1
		[ "$n" = fra-1 ] || lab_ctl "$n" backend add one "$(lab_addr4 "$n"):5353" --check tcp || return 1
	done
	lab_wait 'the site' 30 site_is_well
}

# Both edges announce all VIPs, fra-1 gets their packets, and every node has every other one in its maps.
site_is_well() {
	local n
	for n in "${SITE_VIP[@]}"; do
		lab_in r-fra ip route get "$n" | grep -q ' dev fra-1 ' || return 1
		[ "$(lab_birdc r-fra show route "$n/32" | grep -c 'fra_[12]')" = 2 ] || return 1
	done
	[ "$(lab_bfd_up r-fra)" = 3 ] || return 1
	for n in "${LAB_NODES[@]}"; do lab_sees "$n" 4 && lab_uses_all "$n" || return 1; done
}

# Asks each VIP that the site can serve while NODE has FAULT; prints what dnsprobe does.
site_ask() { # FAULT NODE SECONDS
	local vips=(both) pids=() v
	case $2-$1 in fra-1-* | *-edged | *-edgefwd | *-disk | *-tunnel) vips+=(one mixed) ;; esac
	for v in "${vips[@]}"; do
		lab_in c "$OUT/lab/dnsprobe" "${SITE_VIP[$v]}" 53 whoami.lab "$3" 10 >"$LAB_DIR/asked-$v" &
		pids+=($!)
	done
	for v in "${pids[@]}"; do wait "$v" || return 1; done
	cat "${vips[@]/#/$LAB_DIR/asked-}"
}

site_drop() { # NODE MATCH-IN MATCH-OUT: at its router, with carrier, as behind a switch
	lab_in r-fra nft -f - <<-NFT
		table inet fault {
			chain from { type filter hook prerouting priority -500; iifname "$1" $2 drop; }
			chain into { type filter hook postrouting priority 500; oifname "$1" $3 drop; }
		}
	NFT
}

site_break() { # FAULT NODE
	local other=fra-$((3 - ${2#fra-}))
	case $1 in
	edged | edgefwd) lab_kill "$2" "$1" KILL ;;
	disk) # it is full, and there is something to write
		head -c 32M /dev/zero >"$LAB_DIR/$2/state/filler" 2>/dev/null
		lab_ctl "$2" service add unstored --vip 198.51.100.99 --port udp/9 | grep 'not durable'
		;;
	tunnel) site_drop "$2" "ip daddr $(lab_addr4 $other)" "ip saddr $(lab_addr4 $other)" ;;
	tunnels) site_drop "$2" "udp dport $LAB_WG_PORT" "udp dport $LAB_WG_PORT" ;;
	mute) site_drop "$2" "udp dport $LAB_WG_PORT" 'udp dport 0' ;;
	deaf) site_drop "$2" 'udp dport 0' "udp dport $LAB_WG_PORT" ;;
	device) lab_in "$2" ip link set "${LAB_WG_DEV[$2]}" down ;;
	link) lab_in r-fra sysctl -qw "net.ipv6.conf.$2.keep_addr_on_down=1" && lab_in r-fra ip link set "$2" down ;;
	machine) site_drop "$2" '' '' ;;
	esac
}

site_mend() { # FAULT NODE
	local dev=${LAB_WG_DEV[$2]}
	case $1 in
	edged) lab_start "$2" edged ;;
	edgefwd) lab_start "$2" edgefwd ;;
	disk) rm "$LAB_DIR/$2/state/filler" && lab_ctl "$2" service rm unstored ;;
	tunnel | tunnels | mute | deaf | machine) lab_in r-fra nft delete table inet fault ;;
	device) lab_wg_up "$2" ;;
	link) lab_in r-fra ip link set "$2" up ;;
	esac
}
