#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# `mesh init` and `mesh join` on machines with IPv6 switched off, a network MTU of 1,460 and a wg that may open no key file.
# fra-1 has 1 GB of memory.
# Long: it sets up two machines and restarts their daemons
. tests/net/machines.sh

VIP=198.51.100.80
lab_up
lab_region fra
lab_client c fra
network_mtu() { lab_in "$1" ip link set eth0 mtu "$2" && lab_in r-fra ip link set "$1" mtu "$2"; } # MACHINE MTU
switch_ipv6_off() { lab_in "$1" sysctl -qw net.ipv6.conf.{all,default}.disable_ipv6=1; }
for m in fra-1 fra-2; do
	boot $m fra
	network_mtu $m 1460
	switch_ipv6_off $m
	# As under Ubuntu's AppArmor profile.
	install -D /dev/stdin "$LAB_DIR/$m/bin/wg" <<-E
		#!/bin/sh
		case "\$*" in *private-key*) case "\$*" in *'private-key /dev/stdin'*) [ -p /dev/stdin ] ;; *) false ;; esac ||
			{ echo 'fopen: Permission denied' >&2; exit 1; } ;; esac
		exec $(command -v wg) "\$@"
	E
done
has_memory() { # MACHINE KIB
	sed "s/^MemTotal:.*/MemTotal: $2 kB/" /proc/meminfo >"$LAB_DIR/$1/meminfo" && on "$1" mount --bind /mnt/meminfo /proc/meminfo
}
has_memory fra-1 982000
has_memory fra-2 4000000
head -c 1000000 /dev/zero >"$LAB_DIR/file"
lab_app file fra-2 socat -U TCP4-LISTEN:8080,fork,reuseaddr "OPEN:$LAB_DIR/file"

init() { on fra-1 edgectl --json mesh init --region fra --public eth0 --vip-prefix 198.51.100.0/24 >"$LAB_DIR/invitation"; }
join() { on fra-2 edgectl mesh join "$(jq -r .token "$LAB_DIR/invitation")" --region fra "$@"; }
serve() {
	on fra-2 edgectl service add s --vip $VIP --port tcp/80 && on fra-2 edgectl backend add s "$(lab_addr4 fra-2):8080"
}
fetches() { is "$(lab_in c timeout 20 socat -u TCP:$VIP:80,connect-timeout=2 - | wc -c)" 1000000; }
ok 'mesh init works' init
ok 'mesh join refuses an MTU that is too small for IPv6' like "$(join --mtu 1279 2>&1)" '*--mtu: got 1279, expected 1280 to 9000*'
ok 'mesh join works' join
ok 'a service is added' serve
ok 'a megabyte arrives through the mesh' soon fetches
fragments() { lab_in "$1" nstat -asz IpFragCreates | awk '/IpFragCreates/ { print $2 }'; }
ok '... without fragments' is "$(fragments fra-1) $(fragments fra-2)" '0 0'
merges() { like "$(lab_in "$1" ethtool -k edge0 | grep rx-udp-gro-forwarding)" "*: $2"; } # MACHINE on|off
ok 'the mesh device merges datagrams' soon merges fra-1 on
network_mtu fra-1 1391
ok '... but not on an edge whose uplink is too narrow for a reply of 1,392 bytes' soon merges fra-1 off
network_mtu fra-1 1460
ok '... until the uplink is wider again' soon merges fra-1 on
ok '... and not while edgefwd is stopped' eval 'on fra-1 systemctl disable --now edgefwd && merges fra-1 off'
ok '... but after its start' eval 'on fra-1 systemctl start edgefwd && soon merges fra-1 on'
ok 'IPv6 stays off on the other interfaces' is "$(lab_in fra-1 sysctl -n net.ipv6.conf.{all,default,eth0,lo}.disable_ipv6 | xargs)" '1 1 1 1'

# ---- memory
map_bytes() { # MACHINE: of all maps that its edgefwd holds
	local pid
	pid=$(pgrep --ns "$(<"$LAB_DIR/$1/ready")" --nslist mnt -x edgefwd)
	grep -l '^map_type' "/proc/$pid/fdinfo/"* 2>/dev/null | xargs awk '$1 == "memlock:" { n = $2 } $1 == "map_id:" && !had[$2]++ { sum += n } END { print sum }'
}
small=$(($(map_bytes fra-1) >> 20)) usual=$(($(map_bytes fra-2) >> 20))
echo "# the maps take $small MiB with 1 GB and $usual MiB with 4 GB; possible CPUs: $(</sys/devices/system/cpu/possible)"
ok 'with 1 GB the maps take less than 48 MiB' test "$small" -gt 10 -a "$small" -lt 48
flows_of() { on "$1" sh -c 'bpftool -j map show pinned /sys/fs/bpf/edge/flows-v*/dp_fwd' | jq .max_entries; }
ok 'a larger machine has the default sizes' is "$(flows_of fra-2)" $((419430 * 5 / 4))
has_memory fra-2 982000

# ---- the MTU
mtu_is() { is "$(lab_in "$1" ip -j link show edge0 | jq '.[0].mtu')" "$2"; } # MACHINE MTU
ok "the mesh MTU is 80 below the network's" mtu_is fra-2 1380
# The path was narrower a moment ago, and traffic has it measured again.
is_measured() { fetches && is "$(on fra-2 edgectl --json mesh status | jq '.nodes[].tunnel.mtu // empty')" 1380; }
ok '... and mesh status shows it' soon is_measured
network_mtu fra-2 9000
ok 'on a wider network it rises to 1420' soon mtu_is fra-2 1420
lab_in fra-2 ip route change default via 10.1.2.1 mtu 1400
ok "it follows a route's MTU" soon mtu_is fra-2 1320
lab_in fra-2 ip route change default via 10.1.2.1 mtu 1300
ok '... down to 1280' soon mtu_is fra-2 1280
doctor_says() { on fra-2 edgectl doctor 2>&1 | grep "$1"; }
ok '... and doctor says that this does not fit' doctor_says "^warn .*MTU of edge0, 1280, is too large .* 1300"
lab_in fra-2 ip route change default via 10.1.2.1
network_mtu fra-2 1460
soon mtu_is fra-2 1380
lab_in fra-2 ip link set edge0 mtu 1340
ok 'edgefwd starts again' crash fra-2 edgefwd
ok '... and keeps an MTU that was set by hand' mtu_is fra-2 1340
ok '... and its map sizes, although the machine now has 1 GB' is "$(flows_of fra-2)" $((419430 * 5 / 4))
sed -i '/^wireguard_key/a mtu = 1400' "$LAB_DIR/fra-2/etc/edge/edge.conf"
crash fra-2 edgefwd
ok 'the key mtu sets the MTU' mtu_is fra-2 1400

# ---- later changes
before=$(starts_of fra-2 edgefwd)
switch_ipv6_off fra-2
ok 'edgefwd notices that the sysctls were applied again' soon has_started fra-2 edgefwd "$before"
ok '... and the service works' soon fetches
# fra-2 had no mesh address meanwhile, so it may suspect fra-1. mesh rekey needs a node that is alive.
hears_both() { is "$(on fra-2 edgectl --json node list | jq -c '[.nodes[].state]')" '["alive","alive"]'; }
ok '... and the node hears the other one' soon hears_both
ok 'mesh rekey works' on fra-2 edgectl mesh rekey
LAB_NODES=()
tap_end
