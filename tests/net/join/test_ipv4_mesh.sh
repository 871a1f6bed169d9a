#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# A mesh with IPv4 inside its tunnels. `make test-platforms` also runs this on a kernel without IPv6, where it is the default.
# Long: it sets up two machines
. tests/net/machines.sh

VIP=198.51.100.7
lab_up
{
	lab_region fra
	lab_client c fra
	for m in fra-1 fra-2; do boot $m fra; done
} 2>"$LAB_DIR/ipv6-errors"
for m in fra-1 fra-2; do lab_in $m sysctl -qw net.ipv4.conf.all.rp_filter=1; done
# shellcheck disable=SC2016 # socat's variable
lab_app peer fra-2 socat UDP4-RECVFROM:5300,fork 'SYSTEM:read -r _; echo $SOCAT_PEERADDR'
option=--ipv4
if [ ! -e /proc/sys/net/ipv6 ]; then
	option=
	# Of a mesh with IPv6, valid until 2033.
	token=edge-AdQNf3ucEb1lJ_S1dBFGMGYbHcnqGbse6XCmr12PXkhyAAAAAAAAAAAAAP__wAACAf0AAAAAAAAAAAAAAAAAAAHKbB8KAOOLZBNjHGkKZmrxpf1m9IR4l8S32tpI2IzgHz7EOkb9AAAAAAAAAP__AAEAAgADAAAAAHc1lABlZGdl
	ok 'a machine without IPv6 is told why it cannot join a mesh with IPv6' \
		like "$(on fra-2 edgectl mesh join $token --region fra 2>&1)" '*kernel has no IPv6*mesh init --ipv4*'
fi

init() { on fra-1 edgectl --json mesh init --region fra --public eth0 --vip-prefix 198.51.100.0/24 --no-start $option; }
invite() { on fra-1 edgectl --json mesh invite | jq -er .token >"$LAB_DIR/token"; }
start() { on "$1" systemctl start edgefwd edged && soon has_started "$1" edgefwd 0; }
serve() { on fra-2 edgectl service add s --vip $VIP --port udp/7 && on fra-2 edgectl backend add s "$(lab_addr4 fra-2):5300"; }
sees_client() { is "$(echo hello | udp_ask c $VIP 7)" "$(lab_client4 fra)"; }
ok 'mesh init works' init
ok '... and the node starts' start fra-1
ok '... and creates a token' soon invite
ok 'mesh join works' on fra-2 edgectl mesh join "$(<"$LAB_DIR/token")" --region fra --no-start
ok '... and the node starts' start fra-2
ok '... with an address in 198.19.0.0/16' like "$(lab_in fra-2 ip -4 -br address show edge0)" '* 198.19.*/32 *'
is_joined() { is "$(on fra-2 edgectl --json mesh status | jq '.nodes[] | select(.state == "alive") | .tunnel.mtu // empty')" 1420; }
ok '... and a tunnel' soon is_joined
ok 'a service is added' serve
ok "the backend on the other node answers, and sees the client's address" soon sees_client
for m in fra-1 fra-2; do ok "$m reports no problem" soon on $m edgectl status --check; done
ok 'no daemon misses IPv6' is "$(grep -hi 'not supported' "$LAB_DIR"/fra-?/edge*.log)" ''
ok 'mesh leave works' on fra-2 edgectl mesh leave --yes
LAB_NODES=()
tap_end
