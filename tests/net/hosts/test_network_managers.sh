#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Other programs manage the host's network: systemd-networkd deletes foreign routes and rules, and interfaces come and go.
# Long: it restarts the forwarder among 600 interfaces
. tests/net/net.sh

NETWORKD=/usr/lib/systemd/systemd-networkd
packaging/deps.sh "$NETWORKD:systemd" >&2 || lab_die 'systemd-networkd cannot be installed'
V4=198.51.100.1 V6=2001:db8:100::1
lab_up
lab_region fra
lab_node fra-1 fra
lab_client c fra
lab_mesh
lab_echo e fra-1 5300
lab_start_all
LOG=$LAB_DIR/fra-1/edgefwd.log
host() { lab_in fra-1 "$@"; }

service() {
	lab_ctl fra-1 service add s --vip $V4 --vip $V6 --port udp/7 &&
		lab_ctl fra-1 backend add s "$(lab_addr4 fra-1):5300" && lab_ctl fra-1 backend add s "[$(lab_addr6 fra-1)]:5300"
}
has_route() { host ip "$1" route show table "$2" | grep -qE "$V4|$V6"; } # FAMILY TABLE
has_rule() { host ip "$1" rule show | grep -q '^32765:.*proto 238'; }
is_complete() { has_route -4 main && has_route -6 main && has_route -4 local && has_route -6 local && has_rule -4 && has_rule -6; }
served() { like "$(udp_whoami "$1" $V4 7) $(udp_whoami "$1" $V6 7)" 'e * e *'; }
ok 'a service' service
for prefix in 203.0.113.0/24 2001:db8:bad::/48; do host ip route add blackhole $prefix; done # these need rules
ok 'its routes and rules' lab_wait 'them' 20 is_complete

# edgefwd also looks once a second. If only that timer restored things, 12 rounds would take at least 11 s.
returns_at_once() { # DELETION CHECK...
	local deletion=$1 begin_us took_ms
	shift
	lab_wait 'the last one' 20 "$@" || return 1
	begin_us=${EPOCHREALTIME/[.,]/}
	for _ in {1..12}; do
		# shellcheck disable=SC2086 # words of a command
		host ip $deletion && lab_wait 'its return' 20 "$@" || return 1
	done
	took_ms=$(((${EPOCHREALTIME/[.,]/} - begin_us) / 1000))
	[ $took_ms -lt 10000 ] || { echo "12 rounds took $took_ms ms"; return 1; }
}
for family in -4 -6; do
	ok "a deleted announce route returns at once, $family" returns_at_once "$family route flush proto 237" has_route $family main
	ok "  and the machine's own route" returns_at_once "$family route flush table local proto 238" has_route $family local
	ok '  and the rule' returns_at_once "$family rule del priority 32765" has_rule $family
done

# ---- systemd-networkd, in a mount namespace of its own, with one interface to configure
cat >"$LAB_DIR/networkd.sh" <<'SH'
mount -t tmpfs tmpfs /run && mount -t tmpfs tmpfs /etc/systemd && mount -t sysfs -o ro sysfs /sys || exit 1
mkdir -p /run/systemd/network
printf '[Match]\nName=managed0\n[Network]\nLinkLocalAddressing=no\n' >/run/systemd/network/managed0.network
SYSTEMD_LOG_TARGET=console exec "$1"
SH
announcements() { grep -c "vip_announced vip=$V4" "$LOG"; }
before=$(announcements)
was_restored() { [ "$(announcements)" -gt "$before" ] && is_complete; }
lab_app networkd fra-1 unshare -m sh "$LAB_DIR/networkd.sh" $NETWORKD
ok 'systemd-networkd runs' lab_wait 'its start' 20 grep -q 'Enumeration completed' "$LAB_DIR/app-networkd.log"
host ip link add managed0 type veth peer name managed1
ok '  what it deletes is restored' lab_wait 'routes and rules' 20 was_restored
ok '  and the machine reaches its VIPs' lab_wait 'replies' 20 served fra-1
lab_app_kill networkd

# ---- changes interrupt the kernel's lists of interfaces and addresses
for ((i = 1; i <= 300; i++)); do
	printf 'link add a%d type veth peer name b%d\naddress add 10.99.%d.%d/32 dev a%d\n' $i $i $((i / 250)) $((i % 250 + 1)) $i
done | host ip -batch -
# Filters for reserved prefixes must not hide the default routes either.
for prefix in 0.0.0.0/5 128.0.0.0/2 ::/3 8000::/1; do host ip route add blackhole $prefix; done
lab_app churn fra-1 timeout 120 bash -c 'while :; do
	printf "link add c0 type veth peer name c1\naddress add 10.98.0.1/32 dev c0\nlink del c0\n" | ip -batch -
done'
restarts() {
	lab_kill fra-1 edgefwd TERM || return 1
	: >"$LOG"
	lab_start fra-1 edgefwd
	lab_wait 'its start' 60 grep -qE 'edgefwd (ready|failed)' "$LOG" && lab_wait 'replies' 20 served c &&
		! grep -E 'edgefwd failed|mesh_default_added|routes_unreadable|interface_gone' "$LOG"
}
for round in 1 2; do ok "edgefwd starts while interfaces come and go, round $round" restarts; done
lab_app_kill churn
tap_end
