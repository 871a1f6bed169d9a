#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The only edge stops hearing the only other node. It keeps sending to a service's last backend. Where it has a backend of its own, it
# resets the other node's connections only if its clients show that its own line has been working.
# Long: it waits for two outages and for TCP's retransmissions
. tests/net/net.sh
LAB_TIMERS=real # the test is about what follows the detection of a failed node

ONLY=198.51.100.1 BOTH=198.51.100.2 COUNT=20
lab_up
lab_region fra
for n in 1 2; do lab_node fra-$n fra; done
LAB_PUBLIC[fra-2]=none
lab_client c fra
lab_mesh
for n in 1 2; do lab_app flows-$n fra-$n "$OUT/lab/flows" serve 7000 fra-$n; done
lab_app sink fra-2 socat -u UDP4-RECV:7001 -
lab_start_all

publish() {
	lab_ctl fra-2 service add only --vip $ONLY --port tcp/7000 --port udp/7001 &&
		lab_ctl fra-2 service add both --vip $BOTH --port tcp/7000 --port udp/7000 --policy reset_after=1s &&
		lab_ctl fra-2 backend add only "$(lab_addr4 fra-2):7000" --check tcp &&
		lab_ctl fra-2 backend add both "$(lab_addr4 fra-2):7000" --check tcp &&
		soon announced $ONLY && soon announced $BOTH
}
announced() { lab_in fra-1 ip route show proto 237 | grep -q "$1"; }
# Opens flows that are idle until `ask NAME`. The last line of the log is the set of their answers.
open_flows() { # NAME VIP STREAM|DGRAM
	mkfifo "$LAB_DIR/ask-$1"
	lab_app "$1" c python3 -uc '
import socket, sys
vip, kind, count, fifo = sys.argv[1:]
def answer(s):
    try:
        return s.recv(99).decode().strip()
    except ConnectionResetError:
        return "reset"
def ask():
    for s in flows:
        s.send(b"?\n")
    return sorted({answer(s) for s in flows})
flows = [socket.socket(type=getattr(socket, "SOCK_" + kind)) for _ in range(int(count))]
for s in flows:
    s.connect((vip, 7000))
print("open", *ask(), *ask())
open(fifo).read()
print("answers:", *ask())' "$2" "$3" $COUNT "$LAB_DIR/ask-$1"
	lab_wait "flows $1" 20 grep -qx 'open fra-2 fra-2' "$LAB_DIR/app-$1.log" || exit 1
}
ask() { : >"$LAB_DIR/ask-$1"; }
answers() { soon grep -q answers: "$LAB_DIR/app-$1.log" && is "$(tail -n 1 "$LAB_DIR/app-$1.log")" "answers: $2"; }
mute() { lab_in fra-1 nft "add table inet mute; add chain inet mute in { type filter hook input priority 0; }; add rule inet mute in udp dport $LAB_WG_PORT drop"; }
arrives() { echo "$1" | lab_in c socat -u - UDP:$ONLY:7001 && lab_wait 'the datagram' 10 grep -q "$1" "$LAB_DIR/app-sink.log"; }

ok 'the worker serves two services' publish
open_flows last $ONLY STREAM
open_flows kept $BOTH STREAM
open_flows lost $BOTH STREAM
open_flows datagrams $BOTH DGRAM
lab_ctl fra-1 backend add both "$(lab_addr4 fra-1):7000" --check tcp >/dev/null
ok 'the edge adds its own backend to one' soon passing fra-1 3

# The worker loses a backend's address for a while, as with a DHCP lease.
LEASED=198.51.100.3
lease() { lab_in fra-2 ip addr "$1" 10.9.9.9/32 dev lo; } # add|del
lease add
lab_in r-fra ip route add $LEASED via "$(lab_addr4 fra-1)" metric 9999
lab_ctl fra-2 service add leased --vip $LEASED --port tcp/7000 --policy reset_after=1m >/dev/null
lab_ctl fra-2 backend add leased 10.9.9.9:7000 --check tcp >/dev/null
soon announced $LEASED
open_flows renewed $LEASED STREAM
open_flows expired $LEASED STREAM
lease del
soon passing fra-1 3
ask renewed
ok 'clients of a lost address retransmit' soon eval "lab_in c ss -Hti dst $LEASED | grep backoff"
lease add
ok '... and their connections survive' answers renewed fra-2
lab_ctl fra-2 service set leased reset_after=1s >/dev/null
lease del
ask expired
ok 'control: they are reset if the address stays away' answers expired reset
lab_ctl fra-2 backend rm leased/10.9.9.9:7000 --force >/dev/null
lab_ctl fra-2 service rm leased >/dev/null

mute
ok 'the edge declares the silent worker dead' soon lab_state fra-1 fra-2 dead
ok '... reports that the last backend is down' soon eval "lab_ctl fra-1 route show only | grep -q 'its node is down'"
ok '... and that the service is not served' like "$(lab_ctl fra-1 --json status | jq -c '[.problem_list[].id]')" '*no_usable_backend*'
ok '... but keeps announcing the VIP' announced $ONLY
ok '... and keeps sending to that backend' arrives hello
lab_nap 8 # without clients, the edge cannot tell this from its own cable being out
ask last
ask kept
lab_nap 4 # the clients are back before the tunnel is, for longer than reset_after
lab_in fra-1 nft delete table inet mute
ok 'the connections of the last backend survive' answers last fra-2
ok 'the returning edge resets no connection' answers kept fra-2
soon eval "! lab_ctl fra-1 route show both | grep -q 'its node is down'"
ask datagrams
ok '... and moves no UDP flow' answers datagrams fra-2

mute
ask lost
ok 'control: while clients keep arriving, the edge gives the worker up' answers lost reset
tap_end
