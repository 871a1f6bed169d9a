#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# In a mesh made by `mesh init`, wrong lines in one edge.conf harm no node, and a removed machine stays out after restarts.
# Long: it sets up three machines and restarts their daemons
. tests/net/net.sh

SECOND=10.77.0.2 GATEWAY=10.1.3.1
LAB_TRANSPORT=bare
lab_up
lab_region fra
for m in fra-1 fra-2 fra-3; do
	lab_node $m fra
	lab_in $m unshare -m -u tests/lab/machine.sh "$LAB_DIR/$m" $m >"$LAB_DIR/$m/machine.log" 2>&1 &
done
for m in fra-1 fra-2 fra-3; do lab_wait "machine $m" 90 test -s "$LAB_DIR/$m/ready" || exit 1; done

conf() { echo "$LAB_DIR/$1/etc/edge/edge.conf"; }
edit() { sed "$2" "$LAB_DIR/$1/good.conf" >"$(conf "$1")"; } # MACHINE SED-SCRIPT
second() { edit "$1" "/^address = /a address = $2"; }        # MACHINE ADDRESS
is_up() { is "$(on "$1" edgectl --json status | jq .forwarder.is_up)" true; }
has_ended() { ! pgrep --ns "$(<"$LAB_DIR/$1/ready")" --nslist mnt -x "$2"; }
# `systemctl stop --now` also waits until init has reaped its own helper, which can take seconds.
stop() { # MACHINE DAEMON SIGNAL
	on "$1" touch "/run/$2.stopped" && on "$1" systemctl kill -s "$3" "$2" && lab_wait "$2 to end" 60 has_ended "$1" "$2"
}
stop_both() { stop "$1" edged USR1 && stop "$1" edgefwd TERM; }
restart() { stop_both "$1" && on "$1" systemctl start edgefwd edged && lab_wait "$1 to start" 60 is_up "$1"; }
state_is() { is "$(on "$1" edgectl --json node list | jq -r --arg n "$2" '.nodes[] | select(.name == $n) | .state')" "$3"; }
key_of() { sed -n 's/^wireguard_pub = //p' "$LAB_DIR/$1/good.conf"; }
allowed() { on "$1" wg show edge0 allowed-ips | grep -F "$(key_of "$2")"; } # MACHINE PEER
routes() { like "$(allowed "$1" "$2")" "*$3/32*" && like "$(on "$1" ip -o route get "$3")" "$3 dev edge0 *"; }
names() { on "$1" edgectl --json status | jq -r '.problems[]' | grep -F "$2"; }
not() { ! "$@"; }
refused() { # SED-SCRIPT REASON
	edit fra-3 "$1"
	like "$(on fra-3 edged --check 2>&1; echo "exit $?")" "*$2*exit 2"
}

token=$(on fra-1 edgectl --json mesh init --region fra | jq -r .token)
for m in fra-2 fra-3; do on $m edgectl mesh join "$token" --region fra >"$LAB_DIR/said" 2>&1 || lab_die "$(<"$LAB_DIR/said")"; done
for m in fra-1 fra-2 fra-3; do cp "$(conf $m)" "$LAB_DIR/$m/good.conf"; done
ok 'three nodes form a mesh' lab_wait 'the mesh' 60 state_is fra-2 fra-3 alive

ok 'edged --check accepts the configuration' on fra-3 edged --check
ok '... and refuses the gateway as a mesh address' refused "/^address = /a address = $GATEWAY" 'is a gateway'
ok '... also as the first one' refused "s/^address = .*/address = $GATEWAY/" 'is a gateway'
ok "... the node's own endpoint" refused "/^address = /a address = $(lab_addr4 fra-3)" 'WireGuard endpoint'
ok "... a peer's endpoint" refused "/^address = /a address = $(lab_addr4 fra-1)" 'endpoint of a peer'
on fra-3 ip address add 192.168.7.2/24 dev eth0
ok '... a host on the LAN' refused '/^address = /a address = 192.168.7.9' 'in a local subnet'
ok "... and another node's key" refused "s|^wireguard_pub = .*|wireguard_pub = $(key_of fra-2)|" 'does not match'

second fra-3 $GATEWAY
ok "a node starts with its gateway's address" restart fra-3
ok '... keeps its route to the gateway' like "$(on fra-3 ip -o route get $GATEWAY)" "$GATEWAY dev eth0 *"
ok '... and names the line' names fra-3 "$GATEWAY is a gateway"

# fra-2 cannot know that this address is in the LAN of fra-3.
second fra-2 192.168.7.9
restart fra-2
ok "another node's address in the LAN is named" lab_wait 'the problem' 60 names fra-3 '192.168.7.9 of node fra-2 is ignored'
ok '... and is not routed into the mesh' like "$(on fra-3 ip -o route get 192.168.7.9) $(allowed fra-3 fra-2 | sed -E 's,\sed\S*/40,,')" '* dev eth0 *[0-9a-f]/128'

second fra-2 $SECOND
restart fra-2
ok 'a second address is routed' lab_wait 'the route' 60 routes fra-1 fra-2 $SECOND
ok '... and the former one is not' is "$(on fra-1 ip route show 192.168.7.9)" ''
second fra-3 $SECOND
restart fra-3
ok 'a copied address is named' lab_wait 'the problem' 60 names fra-1 "$SECOND of node fra-3 is ignored"
ok '... and stays with its first holder' routes fra-1 fra-2 $SECOND
edit fra-3 ''
restart fra-3
ok 'after the correction nothing is named' lab_wait 'the problem to end' 60 not names fra-1 'is ignored'
ok '... and the holder has it' routes fra-1 fra-2 $SECOND
ok '... also on the node that had copied it' lab_wait 'the route' 60 routes fra-3 fra-2 $SECOND

stop_both fra-1
on fra-1 ip link set edge0 down
lab_wait 'fra-1 to be dead' 60 state_is fra-2 fra-1 dead
soon state_is fra-3 fra-1 dead
ok 'the node that the others joined through is removed' on fra-2 edgectl mesh remove fra-1
ok '... and its peer goes' lab_wait 'the peer to go' 60 not allowed fra-2 fra-1
stop_both fra-2
on fra-2 ip link del edge0
on fra-2 rm -f /run/edge/edgefwd.sock
on fra-2 systemctl start edgefwd
lab_wait 'edgefwd' 60 on fra-2 test -S /run/edge/edgefwd.sock
ok 'after a reboot, edgefwd does not set its peer line' is "$(on fra-2 wg show edge0 peers)" ''
on fra-2 systemctl start edged
ok '... edged sets the other peer' lab_wait 'the peer' 60 allowed fra-2 fra-3
ok '... and only that' not allowed fra-2 fra-1
on fra-1 systemctl start edgefwd edged
ok 'node restore takes it back' on fra-2 edgectl node restore fra-1
ok '... and it is heard' lab_wait 'fra-1' 60 state_is fra-2 fra-1 alive
if [ $tap_bad -ne 0 ]; then tail -n 15 "$LAB_DIR"/fra-?/edge*.log | sed 's/^/# /'; fi
LAB_NODES=()
tap_end
