#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# An outbound backend opens more UDP sockets than its block has ports. Closed sockets give their ports up, and open ones keep theirs.
. tests/net/net.sh
. tests/lab/outbound.sh
VIP=198.51.100.1
lab_up
lab_region fra
lab_node n fra
lab_container n
lab_client c fra
lab_mesh
lab_start_all
SERVER=$(lab_client4 fra)
lab_app peer c $PEER serve
lab_echo server c 7000
in_group unit lab_app unit n sleep 300
lab_app box n-box sleep 300
lab_ctl n service add app --vip $VIP --port tcp/25 >/dev/null
lab_ctl n backend add app "$(lab_addr4 n):25" --outbound --cgroup "$(group_dir unit)" >/dev/null
lab_ctl n backend add app 10.88.1.2:25 --outbound >/dev/null

CLIENT='
import socket, sys
def ask(s):
    s.sendto(b"whoami", (sys.argv[1], 7000))
    return s.recv(99)
socket.setdefaulttimeout(10)
lasting = [socket.socket(type=socket.SOCK_DGRAM) for _ in range(50)]
sources = [ask(s) and ask(s) for s in lasting]
for _ in range(2500):
    with socket.socket(type=socket.SOCK_DGRAM) as s:
        assert ask(s) == ask(s) not in sources
assert [ask(s) for s in lasting] == sources'
soon udp_whoami n "$SERVER" 7000
ok 'control: another program uses 2,500 sockets in turn' lab_in n python3 -c "$CLIENT" "$SERVER"
for sender in unit:n other:n-box; do
	ok "a backend in ${sender#*:} sends from the VIP" soon sends_from "${sender%:*}" "${sender#*:}" "$SERVER" $VIP
	ok '... and uses as many sockets' in_group "${sender%:*}" lab_in "${sender#*:}" python3 -c "$CLIENT" "$SERVER"
done
tap_end
