#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Follows docs/how-to/recover.md in the tutorial's mesh of two. The commands come from the page, in its order.
# Long: it sets up four machines, and waits for WireGuard's handshakes
LAB_TIMERS=real
. tests/net/rented.sh

mapfile -t lines < <(grep -E '^[a-z0-9]+# ' docs/how-to/recover.md)
types() { # INDEX
	local command=${lines[$1]#*# }
	if [[ $command == *TOKEN* ]]; then
		like "$(<"$LAB_DIR/printed")" "${command/TOKEN/edge-*}" || return
		command=$(<"$LAB_DIR/printed")
	fi
	on "${lines[$1]%%#*}" sh -c "cd /mnt && $command" >"$LAB_DIR/printed"
}
step=0
next_command() {
	ok "${lines[step]/\#/:}" types $step
	step=$((step + 1))
}
answers() { is "$(udp_whoami client "$1" 7000)" "$2"; } # ADDRESS MACHINE
reports() { like "$(problems "$1")" "*$2*"; }          # MACHINE TEXT
stop() { on "$1" systemctl stop --now edged edgefwd; }

tutorial_up >/dev/null || lab_die 'the tutorial failed'
ok 'the server adds a filter' on vps edgectl filter add deny 192.0.2.128/25
ok 'a running node is not replaced' like "$(types 0 2>&1)" '*still running*'
on vps systemctl kill -s TERM edged
ok 'home names the server that has shut down' soon reports home 'shares an IPv4 address: vps is down'
ok '... and says that it is alone' soon reports home 'alone: vps'
stop vps
lab_in vps ip link set eth0 down
machine vps2 internet 198.18.0.10
next_command
next_command
ok 'the new server serves' soon answers 198.18.0.10 home
ok '... under the old name' like "$(on home edgectl node show vps 2>&1)" '*alive*'
ok "... and has the old one's filter" like "$(on vps2 edgectl filter list)" '*192.0.2.128/25*'
ok 'no problem remains' soon no_problems vps2 home

lab_in home ip link set eth0 down
stop home
home home2 198.18.1.7 192.168.2.30
lab_app hello2 home2 "$OUT/lab/flows" serve 7000 home2
ok 'the server loses home' soon reports vps2 'home (home) is dead'
next_command
next_command
ok 'the backend is back on the new home' soon answers 198.18.0.10 home2
ok 'no problem remains' soon no_problems vps2 home2

next_command
stop vps2
ok 'the server loses its disk' on vps2 sh -c 'edgefwd --detach && { ip link del edge0; rm -r /etc/edge /var/lib/edge; }'
lab_in internet ip route add blackhole 198.18.1.7
next_command
next_command
ok 'it reports that it has not reached the mesh' soon reports vps2 'no seed has answered'
lab_in internet ip route del blackhole 198.18.1.7
ok 'the restored server serves' soon answers 198.18.0.10 home2

renumber vps2 198.18.0.77
ok 'home loses the renumbered server' soon reports home2 vps
next_command
ok 'the new address serves' soon answers 198.18.0.77 home2
ok 'no problem remains' soon no_problems vps2 home2
ok 'only root can read the backup' is "$(stat -c %a "$LAB_DIR"/*/backup.tgz | sort -u)" 600
ok 'the page has no further command' is ${#lines[@]} $step
ok 'mesh status omits the replaced nodes' is "$(on vps2 edgectl mesh status | awk '/^(vps|home) / { print $1, $2 }')" 'home alive'

# A node with further options is replaced by a machine whose firewall blocks gossip over TCP.
invites() { on vps2 edgectl mesh invite --replace home >"$LAB_DIR/printed"; }
stop home2
printf '%s\n' 'bridge = br0' 'bridge = vm*' '[containers]' 'allow = web db*' >>"$LAB_DIR/home2/etc/edge/edge.conf"
on home2 systemctl start edgefwd edged
ok 'home gets bridges and containers' soon on home2 edgectl filter add deny 192.0.2.64/26
ok '... and the server hears from it' soon on vps2 sh -c 'edgectl filter list | grep 192.0.2.64 && edgectl wait --converged'
on home2 systemctl kill -s TERM edged
home home3 198.18.2.7 192.168.3.30
lab_app hello3 home3 "$OUT/lab/flows" serve 7000 home3
on home3 nft 'table inet filter { chain input { type filter hook input priority 0; tcp dport 7946 drop; }; }'
ok 'the server invites a replacement' soon invites
ok '... with those options' grep -F -e "--bridge 'br0' --bridge 'vm*' --containers 'web,db*'" "$LAB_DIR/printed"
on home3 sh -c "echo \$\$ >/mnt/join.pid; exec $(<"$LAB_DIR/printed")" >"$LAB_DIR/join.log" 2>&1 &
ok 'the join says why it waits' eventually 90 grep "port 7946.*mesh replace" "$LAB_DIR/join.log"
kill "$(<"$LAB_DIR/home3/join.pid")"
on home3 nft flush ruleset
ok 'with the port open, mesh replace finishes it' soon on home3 edgectl mesh replace
ok '... and the backend is back' soon answers 198.18.0.77 home3
tap_end
