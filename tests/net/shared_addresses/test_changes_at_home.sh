#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# A home machine gets a new address, and then the mesh devices fail. Relayed and outbound backends recover, and nothing leaks.
# Long: it waits for edgefwd to create the device again
. tests/net/rented.sh
. tests/lab/outbound.sh

VPS=203.0.113.10 VPS6=2001:db8:5::10 OLD=192.168.1.20 NEW=192.168.1.21 ROUTER=192.168.1.1
internet
machine vps internet $VPS $VPS6
home home 198.51.100.7 $OLD
lab_app peer client $PEER serve
lab_web wiki home 8080 127.0.0.1
lab_web camera r-home 80 $ROUTER
lab_web ipv4 home 8083 0.0.0.0
in_group mail lab_web mail home 8084 127.0.0.1
in_group game lab_echo game home 7000

ctl() { on home edgectl "$@"; }
set_up() {
	local token
	token=$(on vps edgectl --json mesh init --region ams --share $VPS --share $VPS6 | jq -er .token) &&
		ctl mesh join "$token" --region home &&
		soon web home 127.0.0.1:8080 / && soon web home $OLD:8083 / && soon web home 127.0.0.1:8084 / && soon udp_whoami home $OLD 7000 &&
		ctl publish wiki tcp/8080 --vip shared --vip shared6 --proxy 127.0.0.1 &&
		ctl publish camera tcp/8081:80 --proxy $ROUTER &&
		ctl service add door --vip shared --port tcp/8082:80 &&
		ctl backend add door $OLD:9000 --proxy $ROUTER:80 &&
		ctl publish ipv4 tcp/8083 --vip shared --vip shared6 --proxy $OLD &&
		ctl publish mail tcp/8084 --proxy 127.0.0.1 &&
		ctl backend set mail $OLD --outbound --cgroup "$(group_dir mail)" &&
		ctl publish game udp/7000 &&
		ctl backend set game $OLD --outbound --cgroup "$(group_dir game)"
}
serves() { like "$(web client "$2" /)" "$1 *"; } # NAME ADDRESS:PORT
plays() { like "$(udp_whoami client $VPS 7000)" 'game *'; }
check_all() { # WHEN
	ok "$1: the relay reaches loopback" soon serves wiki $VPS:8080
	ok '... also for IPv6 clients' soon serves wiki "[$VPS6]:8080"
	ok '... and another host' soon serves camera $VPS:8081
	ok '... also from a chosen port' soon serves camera $VPS:8082
	ok '... an IPv4 application serves IPv4 clients' soon serves ipv4 $VPS:8083
	ok '... and IPv6 clients' soon serves ipv4 "[$VPS6]:8083"
	ok '... an outbound backend serves' soon plays
	ok '... and sends from the VIP' soon sends_from game home $CLIENT $VPS
	ok '... a relayed outbound backend serves' soon serves mail $VPS:8084
	ok '... and sends from the VIP' soon sends_from mail home $CLIENT $VPS
}
watch() { # SPACE MATCH
	lab_in "$1" nft "table inet watch { counter leaks { }; chain in { type filter hook prerouting priority -500; $2 counter name leaks; }; }"
}
leaks() { lab_in "$1" nft -j list counter inet watch leaks | jq '.nftables[1].counter.packets'; } # SPACE

ok 'the applications are published' set_up
check_all 'at first'
watch client 'ip saddr 198.51.100.7'
# One socket outlives the address, and prints the source that the server sees.
lab_echo list client 7001
in_group game lab_app heartbeat home python3 -uc '
import contextlib, socket, sys, time
s = socket.socket(type=socket.SOCK_DGRAM)
s.settimeout(0.05)
while not time.sleep(0.02):
    with contextlib.suppress(OSError):
        s.sendto(b"whoami", (sys.argv[1], 7001))
        print(s.recv(99).decode())' $CLIENT
beats() { grep -c "^list $VPS " "$LAB_DIR/app-heartbeat.log"; }
beats_exceed() { [ "$(beats)" -gt "$1" ]; }
ok 'a lasting socket sends from the VIP' soon beats_exceed 0
renumber home $NEW
check_all 'at a new address'
ok '... there is no problem' soon no_problems home
ok '... the lasting socket gets answers' soon beats_exceed "$(beats)"

# The server has a default route for the mesh's address family.
watch internet 'ip6 saddr fd00::/8'
watch internet 'ip6 daddr fd00::/8'
MESH_HOME=$(on home edgefwd --get mesh.address)
send() { lab_in vps bash -c "echo >/dev/udp/$MESH_HOME/9"; }
ok "control: the server sends to home's mesh address" send
on vps ip link set edge0 down
ok '... but not while edge0 is down' like "$(send 2>&1)" '*No route to host*'
on home ip link set edge0 down
for name in vps home; do on $name ip link set edge0 up; done
ok 'when edge0 is up again, the mesh addresses return' soon lab_in vps timeout 2 bash -c ": >/dev/tcp/$MESH_HOME/7946"
check_all 'after that'
on vps ip link del edge0
ok 'a deleted edge0 returns' soon on vps ip link show edge0
ok '... and carries traffic' soon plays
ok 'no packet with a mesh address has left by the uplink' is "$(leaks internet)" 0
ok "no outbound packet has left from home's address" is "$(leaks client)" 0
tap_end
