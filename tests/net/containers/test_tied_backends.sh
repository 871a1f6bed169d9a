#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Long: it restarts both daemons several times.
# A backend is tied to its container, in both families. The containers here are network namespaces whose process has a control group
# with an id, as an engine makes them. All have the same MAC address. No bridge is listed in edge.conf.
. tests/net/net.sh

lab_up
lab_region fra
lab_node fra-1 fra
lab_client c fra
lab_mesh
lab_start_all

host() { lab_in fra-1 "$@"; }
ctl() { lab_ctl fra-1 "$@"; }
id_of() { sha256sum <<<"$1" | cut -c1-64; } # NAME
bridge() {                                  # NUMBER
	host ip link add "net$1" address "02:00:00:00:01:0$1" up type bridge && lab_addr fra-1 "net$1" "10.9$1.0.1/24" "fd9$1::1/64"
}
plug() { # NAME NETWORK HOST
	lab_link fra-1 "$1$2" "$1" "eth$2" && lab_in "$1" ip link set "eth$2" address "02:00:00:00:00:0$3" &&
		host ip link set "$1$2" master "net$2" && lab_addr "$1" "eth$2" "10.9$2.0.$3/24" "fd9$2::$3/64"
}
route() { lab_in "$1" ip route add default via 10.91.0.1 && lab_in "$1" ip route add default via fd91::1; } # NAME
namespace() { lab_add_space "$1" && plug "$1" 1 "$2" && route "$1"; }                                       # NAME HOST
listens() { lab_wait "$1 to listen" 10 udp_whoami fra-1 "10.91.0.$2" 7; } # NAME HOST
start() {                                                                 # NAME HOST
	local group
	group=$(lab_cgroup "$LAB_TAG")/docker-$(id_of "$1").scope
	mkdir -p "$group" && namespace "$@" && (echo $BASHPID >"$group/cgroup.procs" && lab_echo "$1" "$1" 7) && listens "$@"
}
remove() { # NAME
	lab_app_kill "echo-$1"
	host ip link del "${1}1" && ip netns del "$(lab_space "$1")"
}
declare_service() { # NAME NUMBER NETWORK HOST [OPTION...]
	ctl service add "$1" --vip "198.51.100.$2" --vip "2001:db8:100::$2" --port udp/7 &&
		ctl backend add "$1" "10.9$3.0.$4:7" "${@:5}" && ctl backend add "$1" "[fd9$3::$4]:7" "${@:5}"
}
says() { like "$(udp_whoami c "$1" 7)" "$2"; } # ADDRESS PATTERN
serves() {                                     # NAME NUMBER
	lab_wait "$1 by IPv4" 20 says "198.51.100.$2" "$1 $(lab_client4 fra) *" &&
		lab_wait "$1 by IPv6" 20 says "2001:db8:100::$2" "$1 $(lab_client6 fra) *"
}
is_silent() { # NUMBER
	for vip in "198.51.100.$1" "2001:db8:100::$1"; do is "$(printf whoami | lab_in c "$OUT/lab/udpask" "$vip" 7 300 2>/dev/null)" '' || return; done
}
field() { ctl --json backend list "$1" | jq -r "[.backends[]|$2]|unique|join(\",\")"; } # SERVICE EXPRESSION
has_health() { like "$(field "$1" '.health+" "+.why')" "$2"; }                          # SERVICE PATTERN
gets_health() { lab_wait "$1: $2" 20 has_health "$@"; }
is_tied() { is "$(field "$1" .tied_to)" "$(id_of "$2" | cut -c1-12)"; } # SERVICE NAME
status_has() { like "$(ctl status | tr -s ' \n' ' ')" "*$1*"; }
# The check of `checked` passes on any container. A result after this call shows that it has reached the one that is there now.
udp_count() { lab_in "$1" nstat -asz UdpInDatagrams | awk '/UdpIn/ { print $2 }'; }
has_more_udp() { [ "$(udp_count "$1")" -gt "$2" ]; }
is_checked() { lab_wait "checks of $1" 20 has_more_udp "$1" $(($(udp_count "$1") + 3)); } # NAME
start_edged() { lab_start fra-1 edged && lab_wait edged 30 lab_sees fra-1 1; }
timed() { # WHAT SERVICE COMMAND...: prints an upper bound for the time from the command's start to the backends' failure
	local began_us=${EPOCHREALTIME/[.,]/} list now_us
	"${@:3}" && gets_health "$2" 'failing *' >/dev/null || return
	list=$(ctl --json backend list "$2") now_us=${EPOCHREALTIME/[.,]/}
	echo "# $1: out within $(((now_us - began_us) / 1000 - $(jq '[.backends[].changed_ms]|min' <<<"$list"))) ms"
}

declare_all() {
	bridge 1 && start shop 2 && declare_service plain 1 1 2 && declare_service checked 2 1 2 --check udp:interval=200ms,timeout=200ms,fall=20 &&
		declare_service any 3 1 2 --any-container && declare_service watched 4 1 2 --pid "$(cat "$LAB_DIR/app-echo-shop.pid")"
}
all_serve() { for number in 1 2 3 4; do serves shop $number || return; done; }
ok 'a container on a bridge that edge.conf does not list' declare_all
ok '  is tied at once' is_tied plain shop
ok '  and serves' all_serve
ok 'export has the option, and no container' is "$(ctl export | grep -i -e container -e "$(id_of shop | cut -c1-12)")" $'any_container = yes\nany_container = yes'
reweigh() { ctl export | sed 's/^weight = 100/weight = 50/' >"$LAB_DIR/services.conf" && ctl apply --yes "$LAB_DIR/services.conf"; }

timed 'the process is killed' plain lab_app_kill echo-shop
ok 'its exit fails its backends while its link exists' has_health plain 'failing its container has stopped'
replace() { remove "$1" && start "$2" 2; }
ok 'another container gets its address' replace shop payroll
ok '  and serves --any-container' serves payroll 3
ok '  apply changes the backends' reweigh
ok '  a check passes on it' is_checked payroll
others_are_out() {
	for service in plain checked watched; do gets_health $service 'failing *' || return; done
	for number in 1 2 4; do is_silent $number || return; done
}
ok '  but the other backends stay out' others_are_out
ok '  status names both containers' status_has "now belongs to container $(id_of payroll | cut -c1-12), not to $(id_of shop | cut -c1-12)"
restart_edged() { lab_kill fra-1 edged USR1 && start_edged && serves payroll 3 && is_checked payroll; }
ok 'edged restarts' restart_edged
ok '  and they stay out' others_are_out
ok 'the first container starts again' replace payroll shop
ok '  and serves all its backends' all_serve

stop_daemons() { lab_kill fra-1 edged USR1 && lab_kill fra-1 edgefwd TERM && all_serve; }
ok 'it serves without the daemons' stop_daemons
ok 'the other container gets its address' replace shop payroll
ok '  and serves --any-container' serves payroll 3
for number in 1 2 4; do ok "  but not VIP $number" is_silent $number; done
start_daemons() { lab_start fra-1 edgefwd && start_edged && is_checked payroll; }
ok 'the daemons start' start_daemons
ok '  and the backends are out' others_are_out
has_dropped() { [ "$(counter fra-1 container_gone)" -ge 6 ]; }
ok '  the packets were counted' lab_wait container_gone 20 has_dropped
return_unseen() { lab_kill fra-1 edged USR1 && replace payroll shop && start_edged && all_serve; }
ok 'the first container returns while edged is stopped' return_unseen

# A container that is older than the watched process stands for one that has started after a reboot.
older_container() {
	local group
	group=$(lab_cgroup "$LAB_TAG")/docker-$(id_of boot).scope
	mkdir -p "$group" && lab_add_space after && (echo $BASHPID >"$group/cgroup.procs" && lab_echo after after 7) && lab_nap 0.1 &&
		start boot 5 && declare_service boot 9 1 5 --pid "$(cat "$LAB_DIR/app-echo-boot.pid")" && serves boot 9 && remove boot &&
		gets_health boot 'failing *' && plug after 1 5 && route after && serves after 9
}
ok 'a container with --pid serves again if its start time is lower, as after a reboot' older_container

declare_early() { declare_service early 5 1 3 && start late 3 && serves late 5 && lab_wait 'the tie' 20 is_tied early late; }
ok 'a backend that is declared first is tied when its container starts' declare_early
redeclare() {
	remove late && start next 3 && ctl backend rm early 10.91.0.3:7 && ctl backend add early 10.91.0.3:7 &&
		lab_wait 'the new container' 20 says 198.51.100.5 'next *' && is "$(ctl --json backend list early | jq '[.backends[].tied_to]|unique|length')" 2
}
ok '  adding it again ties it to the new container' redeclare

second_network() { bridge 2 && plug shop 2 2 && declare_service back 6 2 2 && serves shop 6 && serves shop 1; }
ok 'UDP replies of a container on two networks come from the VIP' second_network

# Without an id, only a watched process tells one namespace from the next.
bare() { namespace "$1" 4 && lab_echo "$1" "$1" 7 && listens "$1" 4; }
declare_bare() {
	bare one && declare_service bare 7 1 4 && serves one 7 &&
		declare_service bare-pid 8 1 4 --check udp:interval=200ms,timeout=200ms,fall=20 --pid "$(cat "$LAB_DIR/app-echo-one.pid")" && serves one 8
}
ok 'a namespace without an id serves' declare_bare
timed 'the link is deleted' bare host ip link del one1
ok '  and is gone when its link is deleted' has_health bare 'failing *'
replace_bare() { lab_app_kill echo-one && bare two && serves two 7 && is_checked two; }
ok '  so does the next one at its address' replace_bare
ok '  but a passing check does not overrule an exited process' gets_health bare-pid 'failing *'

refuses() { like "$(ctl backend add plain "$1:7" 2>&1; echo " exit $?")" "*$2* exit [1-9]"; } # ADDRESS TEXT
refuses_pid() { like "$(ctl backend add plain "$1:7" --pid "$(cat "$LAB_DIR/app-echo-shop.pid")" 2>&1)" '*does not lead to the container of process*'; }
ok "another container's process is refused as the watch" refuses_pid 10.91.0.3
ok '  also for an address that no container has yet' refuses_pid 10.91.0.99
refuses_both() { refuses 10.91.0.3 "$1" && refuses '[fd91::3]' "$1"; } # TEXT
for family in -4 -6; do lab_in next ip $family route del default; done
ok 'a container without a gateway is refused' refuses_both 'no route to clients'
lab_in next ip link add out0 up type veth peer name out1
lab_in next ip link set out1 up
lab_addr next out0 10.99.0.2/24 fd99::2/64
for gateway in 10.91.0.1 fd91::1; do lab_in next ip route add default via $gateway metric 20; done
for gateway in 10.99.0.1 fd99::1; do lab_in next ip route add default via $gateway metric 16; done
ok '  and so is one whose best default route does not lead to the host' refuses_both 'default route uses out0'
host ip link add br-shim link eth0 up type macvlan mode bridge && lab_addr fra-1 br-shim 10.95.0.1/24
ok 'a macvlan network is refused, although a pattern lists it' refuses 10.95.0.2 'macvlan or ipvlan network (br-shim)'
bridge 3 && host ip link add wire0 link eth0 master net3 up type macvlan
ok 'a bridge that leads to other machines must be listed' refuses 10.93.0.2 'net3, which is not listed'
is_no_bridge() { [[ $(hook_prog fra-1 net3 ingress) != dp_tc_br_in ]]; }
ok "  and lacks a bridge's programs" lab_wait "other programs" 20 is_no_bridge
tap_end
