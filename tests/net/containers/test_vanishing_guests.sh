#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Containers and VMs on one bridge: one that disappears is gone within seconds, its clients get a reset, and it returns by itself.
# One that is paused, firewalled or without a listener keeps its connections. Every guest has an IPv4 and an IPv6 backend.
. tests/net/net.sh

GUESTS=(deleted down destroyed unaddressed killed empty paused frozen walled closed flapping routed)
declare -A N
for i in "${!GUESTS[@]}"; do N[${GUESTS[i]}]=$((10 + i)); done
lab_up
lab_region fra
for n in fra-1 fra-2; do lab_node $n fra; done
lab_client c fra
lab_container fra-2
lab_mesh

host() { lab_in fra-2 "$@"; }
# Otherwise the bridge takes the lowest MAC address of its ports, and changes it when that port is deleted.
host ip link set br0 address 02:00:00:00:00:01
addresses() { # GUEST
	case $1 in
	routed) echo "10.89.1.${N[$1]} fd89:1::${N[$1]}" ;;
	*) echo "10.88.1.${N[$1]} fd88:1::${N[$1]}" ;;
	esac
}
configure() { # GUEST: with a fixed MAC address, as a container runtime or hypervisor assigns it
	lab_in "$1" ip -batch - <<-E
		link set eth0 address 02:00:00:00:00:${N[$1]} up
		addr replace 10.88.1.${N[$1]}/24 dev eth0
		addr replace fd88:1::${N[$1]}/64 dev eth0 nodad
		route replace default via 10.88.1.1
		route replace default via fd88:1::1
	E
}
plug() { lab_link fra-2 "p-$1" "$1" eth0 && host ip link set "p-$1" master br0 && configure "$1"; } # GUEST
is_up() { [ -n "$(host ip link show "$1" up)" ]; }                                                   # DEVICE
boot() { # GUEST: socat is the hypervisor, which copies frames between a tap device and the guest
	lab_app "vm-$1" fra-2 socat "TUN,tun-type=tap,tun-name=p-$1,iff-no-pi,iff-up" "TUN,tun-type=tap,tun-name=g-$1,iff-no-pi,iff-up"
	lab_wait 'the tap devices' 10 is_up "g-$1" && lab_app_kill "vm-$1" STOP &&
		host ip link set "g-$1" down netns "$(lab_space "$1")" name eth0 && host ip link set "p-$1" master br0 &&
		configure "$1" && lab_app_kill "vm-$1" CONT
}
serve() { lab_app "$1" "$1" socat TCP6-LISTEN:7000,ipv6only=0,fork,reuseaddr PIPE; } # GUEST
for g in "${GUESTS[@]}"; do
	lab_add_space "$g"
	case $g in killed | paused) boot "$g" ;; *) plug "$g" ;; esac || lab_die "guest $g: can't be made"
	[ "$g" = empty ] || serve "$g"
done
for a in $(addresses routed); do
	lab_in routed ip addr add "$a" dev lo
	host ip route add "$a" via "$(sed 's/89/88/' <<<"$a")"
done
lab_start_all

each() { # COMMAND GUEST...
	local g
	for g in "${@:2}"; do "$1" "$g" || { echo "$1 $g: failed"; return 1; }; done
}
declare_guest() { # GUEST
	local check=tcp:interval=500ms,timeout=400ms a4 a6
	case $1 in deleted | unaddressed | killed | empty | flapping) check=none ;; esac
	read -r a4 a6 < <(addresses "$1")
	lab_ctl fra-2 service add "$1" --vip "198.51.100.${N[$1]}" --vip "2001:db8:100::${N[$1]}" --port tcp/7000 &&
		lab_ctl fra-2 backend add "$1" "$a4:7000" --check $check && lab_ctl fra-2 backend add "$1" "[$a6]:7000" --check $check
}
all_pass() { lab_wait 'all backends passing' 15 passing fra-1 $((2 * ${#GUESTS[@]})) && lab_ctl fra-2 wait --converged; }
declare_all() { each declare_guest "${GUESTS[@]}" && all_pass; }

# A client sends a line whenever its FIFO has one, and logs the echo or the error.
connect() { # GUEST
	local f vip
	for f in 4 6; do
		vip=198.51.100.${N[$1]}
		[ $f = 4 ] || vip=2001:db8:100::${N[$1]}
		rm -f "$LAB_DIR/$1$f" "$LAB_DIR/app-c-$1$f.log"
		mkfifo "$LAB_DIR/$1$f"
		# shellcheck disable=SC2016 # the inner shell expands them
		lab_app "c-$1$f" c bash -c 'exec 3<>"/dev/tcp/$1/7000" || exit
			while read -ru 4 l && echo "$l" >&3 && read -ru 3 l; do echo "$l"; done' - "$vip" 4<>"$LAB_DIR/$1$f"
		echo hello >"$LAB_DIR/$1$f"
	done
	hears hello "$1"
}
send() { for f in 4 6; do echo again 1<>"$LAB_DIR/$1$f"; done; } # GUEST
hears() { # TEXT GUEST
	for f in 4 6; do
		lab_wait "'$1' from $2 over IPv$f" 10 grep -q "$1" "$LAB_DIR/app-c-$2$f.log" || { cat "$LAB_DIR/app-c-$2$f.log"; return 1; }
	done
}
is_reset() { send "$1" && hears 'reset by peer' "$1"; } # GUEST
goes_on() { send "$1" && hears again "$1"; }            # GUEST
has_health() { # GUEST PATTERN: both backends, as the edge knows them
	like "$(lab_ctl fra-1 --json backend list "$1" | jq -r '[.backends[]|.health+" "+.why]|join(",")')" "$2,$2"
}
is_gone() { lab_wait "$1 gone" "${2:-5}" has_health "$1" 'failing its address*'; } # GUEST [SECONDS]
never_gone() { ! grep "backend_unreachable backend=$1/" "$LAB_DIR/fra-2/edged.log"; } # GUEST
forget() { for a in $(addresses "$1"); do host ip neigh flush to "$a"; done; }         # GUEST: as if its entries had expired
unaddress() { for a in $(addresses "$1"); do lab_in "$1" ip addr flush to "$a" || return; done; } # GUEST

ok 'edged has no capability' grep -q '^CapEff:.0*$' "/proc/$(cat "$LAB_DIR/fra-2/edged.pid")/status"
ok 'twelve guests with two backends each' declare_all
ok 'a connection to each backend' each connect deleted down unaddressed routed killed paused frozen walled closed flapping

# The guests that stay come first. The guest without a process is the control: it takes the longest to be judged, and
# meanwhile edged has located all the others.
disturb() {
	lab_app_kill vm-paused STOP && lab_app_kill frozen STOP && kill "$(cat "$LAB_DIR/app-closed.pid")" &&
		lab_in walled nft 'add table inet wall; add chain inet wall in { type filter hook input priority 0; policy drop; }' &&
		each forget paused frozen walled
}
flap() { # the link, and then the routes until edged has noticed and the clients have sent
	host ip link set p-flapping down && lab_nap 0.3 && host ip link set p-flapping up || return 1
	for a in $(addresses flapping); do host ip route add unreachable "$a" || return 1; done
	is_gone flapping && lab_ctl fra-2 wait --converged && send flapping && lab_nap 0.3 || return 1
	like "$(lab_ctl fra-2 status)" '*the route to 10.88.1.* through br0 is lost*' || return 1
	for a in $(addresses flapping); do host ip route del unreachable "$a" || return 1; done
	lab_wait 'it passes' 5 has_health flapping 'passing *' && ! grep 'backend=flapping/.* is gone from' "$LAB_DIR/fra-2/edged.log"
}
located() { host ip neigh show "fd88:1::${N[empty]}" | grep -q lladdr; }
ok 'edged solicits a guest without a check or traffic' lab_wait 'a neighbour entry' 5 located
unplug_empty() { host ip link set p-empty down && is_gone empty && host ip link set p-empty up && all_pass; }
ok 'a guest without a process is gone while its port is down' unplug_empty
ok 'a VM is paused, a container frozen, one firewalled, one closes its listener' disturb
solicited() { is "$(host nft list table inet solicited | grep -c 'packets [1-9]')" 2; }
# The kernel deletes a failed entry by itself once the machine has over 128 neighbours. The second `forget` stands for that.
silence_empty() {
	local a
	unaddress empty && forget empty && host nft -f - <<-NFT || return 1
		table inet solicited {
			chain out {
				type filter hook output priority 0
				ip daddr 10.88.1.${N[empty]} tcp dport 0 counter
				ip6 daddr fd88:1::${N[empty]} tcp dport 0 counter
			}
		}
	NFT
	for a in $(addresses empty); do host ping -c1 -W0.1 "$a"; done
	soon solicited && forget empty && is_gone empty 10
}
ok 'a guest that does not answer ARP or neighbour discovery is gone' silence_empty
ok 'a link and a route flap' flap

vanish() {
	host ip link del p-deleted && lab_in down ip link set eth0 down && each unaddress unaddressed routed && lab_app_kill vm-killed &&
		lab_app_kill destroyed && ip netns del "$(lab_space destroyed)"
}
ok 'six guests disappear' vanish
for g in deleted down destroyed unaddressed routed killed; do ok "$g: gone" is_gone $g; done
ok 'a drain does not wait for the idle connection of a guest that is gone' \
	lab_ctl fra-1 backend drain "fra-2/killed/10.88.1.${N[killed]}:7000" --wait=10s
lab_ctl fra-1 backend undrain "fra-2/killed/10.88.1.${N[killed]}:7000" >/dev/null
for g in deleted down unaddressed routed killed; do ok "$g: its clients get a reset" is_reset $g; done
ok 'status names the reason' like "$(lab_ctl fra-2 status)" '*is gone from br0: the link to its container or VM is down or deleted*'

resume() { lab_app_kill vm-paused CONT && lab_app_kill frozen CONT && lab_in walled nft delete table inet wall; }
ok 'the paused, frozen and firewalled guests resume' resume
ok '  none of them was gone' each never_gone paused frozen walled closed
for g in paused frozen walled closed flapping; do ok "$g: its connections go on" goes_on $g; done
passes_again() { lab_wait "$1 passing" 15 has_health "$1" 'passing *'; } # GUEST
ok '  and the edge learns that they pass their checks' each passes_again paused frozen walled

# The returning guest shows that the new process has looked.
restart() {
	lab_kill fra-2 edged USR1 && : >"$LAB_DIR/fra-2/edged.log" && lab_start fra-2 edged && configure down &&
		lab_wait 'it passes' 15 has_health down 'passing *' && ! grep -E 'health .*(deleted|unaddressed|killed)/.*passing' "$LAB_DIR/fra-2/edged.log" &&
		each is_gone deleted unaddressed killed
}
ok 'guests remain gone when edged restarts' restart
come_back() {
	plug deleted && each configure unaddressed empty && boot killed && lab_add_space destroyed && plug destroyed &&
		each serve destroyed closed || return 1
	for a in $(addresses routed); do lab_in routed ip addr add "$a" dev lo; done
	all_pass
}
ok 'all guests return by themselves' come_back
ok '  and serve' each connect deleted down destroyed unaddressed routed killed
tap_end
