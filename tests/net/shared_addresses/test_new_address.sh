#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The server's address changes. Home finds it by its DNS name, or by a corrected peer line.
# Long: it waits for failure detection and for WireGuard's handshakes
LAB_TIMERS=real
. tests/net/rented.sh

# Answers A queries with the addresses in a file. While the file is empty, it stays silent.
NAME_SERVER='
import socket, sys
s = socket.socket(type=socket.SOCK_DGRAM)
s.bind(("192.0.2.1", 53))
while True:
    q, sender = s.recvfrom(512)
    addresses, is_a = open(sys.argv[1]).read().split(), q[-3] == 1
    if addresses:
        records = [bytes.fromhex("c00c 0001 0001 00000000 0004") + socket.inet_aton(a) for a in addresses if is_a]
        s.sendto(q[:2] + bytes([0x81, 0x80, 0, 1, 0, len(records), 0, 0, 0, 0]) + q[12:] + b"".join(records), sender)
'
point_name_at() { echo "$@" >"$LAB_DIR/address"; }
answers() { is "$(udp_whoami client "$1" 7000)" home; }
stop() { on "$1" systemctl stop --now edged edgefwd; }
start() { on "$1" systemctl start edgefwd edged; }
reserves() { is "$(on vps sysctl -n net.ipv4.ip_local_reserved_ports)" "$1"; }
is_alone() { like "$(problems vps)" '*alone: it has lost its database*'; }

internet
machine vps internet 203.0.113.10
home home 198.51.100.7 192.168.1.20
for name in vps home; do
	rm -f "$LAB_DIR/$name/etc/"{resolv,nsswitch}.conf
	echo 'nameserver 192.0.2.1' | install -m 644 /dev/stdin "$LAB_DIR/$name/etc/resolv.conf"
done
point_name_at 203.0.113.10
lab_app names internet python3 -c "$NAME_SERVER" "$LAB_DIR/address"
lab_app hello home "$OUT/lab/flows" serve 7000 home
ok 'the name server runs' soon on vps getent hosts vps.test
invitation=$(on vps edgectl --json mesh init --region ams --share auto --endpoint vps.test. --uses 1)
ok 'the token admits one machine' is "$(jq .uses <<<"$invitation")" 1
ok 'home joins' on home edgectl mesh join "$(jq -r .token <<<"$invitation")" --region home
ok 'its peer line has the name' on home grep '^peer = .* vps.test:51820 ' /etc/edge/edge.conf
ok 'a service' on home sh -c 'edgectl service add hello --vip shared --port udp/7000 && edgectl backend add hello 192.168.1.20:7000'
ok 'it answers' soon answers 203.0.113.10

renumber vps 203.0.113.11
point_name_at 203.0.113.10 203.0.113.11
ok 'after a new lease, it answers at the second address of its name' soon answers 203.0.113.11
ok 'a service on an ephemeral port' on vps edgectl service add high --vip shared --port udp/40000
ok '... gets its port reserved' soon reserves 40000
ok '... and is removed' on vps edgectl service rm high

point_name_at ''
stop vps
stop home
renumber vps 203.0.113.12
on home sed -i s/vps.test/203.0.113.12/ /etc/edge/edge.conf
ok "the server's unchanged edge.conf is valid" on vps edged --check
start vps
start home
ok 'with a silent name server, a corrected peer line wins over the record' soon answers 203.0.113.12
ok 'no problem remains' soon no_problems vps home

stop home
stop vps
on vps sh -c 'rm /var/lib/edge/edge.db* /var/lib/edge/peers'
start vps
ok 'a first node that has lost its state reports that it is alone' soon is_alone
stop vps
on vps sh -c 'rm /var/lib/edge/edge.db* /var/lib/edge/peers /var/lib/edge/machine /etc/edge/mesh/peers'
start vps
ok '... also after a restore without the copy of its peers' soon is_alone
ok 'control: it starts a new mesh' on vps sh -c 'edgectl mesh leave --yes && edgectl mesh init --region ams --share auto'
ok '... and misses nobody' soon no_problems vps
tap_end
