#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Clients that a healthy backend does not answer cannot make it count as silent. One backend that is walled in is the control.
# Long: it waits to see that no verdict comes
. tests/net/net.sh
lab_up
lab_region fra
for n in 1 2 3; do lab_node fra-$n fra; done
lab_client c fra
lab_container fra-2
lab_mesh
VIP=198.51.100.1 BAD=$(lab_client4 fra) GOOD=192.0.2.19 W2=$(lab_addr4 fra-2) W3=$(lab_addr4 fra-3)
lab_in c ip addr add $GOOD/28 dev eth0
lab_in fra-2 nft -f - <<-RULES
	table inet filter { chain input { type filter hook input priority 0;
		iif lo accept; ct state invalid drop; ct state established,related accept
		tcp dport 81 ip saddr $BAD drop
		tcp dport { 82, 83, 86, 87 } ip saddr != $GOOD drop
		tcp dport 84 tcp flags != syn drop
		tcp dport 89 tcp flags syn drop
		tcp dport 9005-9009 drop
	}; }
RULES
for port in 80 81 82 83 86 87 89; do lab_web fra-2.$port fra-2 $port 0.0.0.0; done
for port in 83 86; do lab_web fra-3.$port fra-3 $port 0.0.0.0; done
# Listeners that accept nothing: one connection fills the queue, and all later SYNs are dropped.
FULL='import signal, socket, sys
s = socket.create_server(("", int(sys.argv[1])), backlog=0)
c = socket.create_connection(("127.0.0.1", int(sys.argv[1])))
signal.pause()'
lab_app full fra-2 python3 -c "$FULL" 84
lab_app full-box fra-2-box python3 -c "$FULL" 85
lab_start_all

add() { # SERVICE PORTS [ADDRESS]
	lab_ctl fra-2 service add "$1" --vip $VIP --port "tcp/$2" >/dev/null
	lab_ctl fra-2 backend add "$1" "${3:-$W2}:${2%-*}" --check none >/dev/null
}
lab_wait 'the listeners' 10 lab_in fra-2 curl -s "http://$W2/"
add junk 80
add banned 81
add admitted 82
add fresh 83
add full 84
add full-box 85 10.88.1.2
add range 9000-9009
add control 89
lab_wait 'all backends' 20 passing fra-1 8
lab_ctl fra-1 wait --converged >/dev/null
ok 'an admitted client is served' lab_wait 'an answer' 10 lab_in c curl -sf -m 2 --interface $GOOD http://$VIP:82/

# Ten rounds a second, for a minute at most.
KNOCK='import random, socket, struct, sys, time
src, vip = sys.argv[1:3]
raw = socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_RAW)
def send(source, port, flags, damage=0):
    addrs = socket.inet_aton(source) + socket.inet_aton(vip)
    tcp = struct.pack("!HHIIBBHHH", random.randrange(1024, 60000), port, 1, 0, 0x50, flags, 1000, 0, 0)
    total = (sum(struct.unpack("!14H", addrs + tcp)) + 6 + 20) % 0xFFFF
    tcp = tcp[:16] + struct.pack("!H", 0xFFFF - total ^ damage) + tcp[18:]
    raw.sendto(struct.pack("!BBHIBBH", 0x45, 0, 40, 0, 64, 6, 0) + addrs + tcp, (vip, 0))
for _ in range(600):
    for port in map(int, sys.argv[3:]):
        if port != 80:
            send(src, port, 0x02)
            continue
        for odd in ((src, 80, 0x02, 0x5555), (src, 80, 0x03), (src, 80, 0x06), (src, 80, 0x18)):
            send(*odd)
    time.sleep(0.1)'
lab_app knock c python3 -c "$KNOCK" "$BAD" $VIP 80 81 82 83 84 85 9001 9007
blocked() { grep -ho 'backend_path_blocked backend=[a-z-]*' "$LAB_DIR"/fra-2/edged.log | cut -d= -f2 | sort | xargs; }
blocked_are() { is "$(blocked)" "$1"; }
silent_are() { is "$(lab_ctl fra-1 --json backend list | jq -r '[.backends[]|select(.cause=="silent")|.service]|sort|join(" ")')" "$1"; }
fresh_is() { is "$(lab_ctl fra-1 --json backend show "fra-2/fresh/$W2:83" | jq -r '.backends[0].health')" "$1"; }
# A backend that admits few addresses and has never seen one of them looks walled in.
ok 'a backend that has never had an admitted client is named' lab_wait 'its verdict' 30 silent_are fresh

lab_app knock-control c python3 -c "$KNOCK" "$BAD" $VIP 89
lab_in fra-3 nft "add table inet filter; add chain inet filter input { type filter hook input priority 0; }
	add rule inet filter input iif != lo tcp dport { 83, 86 } ip saddr != $GOOD drop"
lab_ctl fra-3 backend add fresh "$W3:83" --check tcp >/dev/null
ok 'it goes out when the service gets a second backend' lab_wait 'its removal' 10 fresh_is failing
fresh_serves() { like "$(lab_in c curl -s -m 1 --interface $GOOD http://$VIP:83/)" 'fra-*'; }
ok 'an admitted client of that service is served' lab_wait 'an answer' 10 fresh_serves
ok 'which clears its backends; the control is found' lab_wait 'the verdicts' 30 silent_are control
ok 'bad checksums, odd flags, banned clients, full queues and closed ports gave no verdict' blocked_are 'control fresh'
ok 'although they were probed' test "$(counter fra-2 probe_answer)" -ge 5

# A deploy: the new backend knows no admitted client, but its sibling has served one.
lab_app_kill knock
lab_ctl fra-3 service add deployed --vip $VIP --port tcp/86 >/dev/null
lab_ctl fra-3 backend add deployed "$W3:86" --check none >/dev/null
ok 'a first backend serves an admitted client' lab_wait 'an answer' 10 lab_in c curl -sf -m 2 --interface $GOOD http://$VIP:86/
lab_ctl fra-2 backend add deployed "$W2:86" --check none >/dev/null
answers=$(counter fra-2 probe_answer)
lab_app knock c python3 -c "$KNOCK" "$BAD" $VIP 86
is_answered() { [ "$(counter fra-2 probe_answer)" -ge $((answers + 3)) ]; }
ok "the new backend answers probes with the sibling's client" lab_wait 'three answers' 30 is_answered
ok 'which never went out' is "$(grep -c 'backend=deployed/.* state=failing' "$LAB_DIR/fra-2/edged.log")" 0

# This client only completes a handshake, as the client of a one-way service does.
lab_app_kill knock
add sink 87
ok 'an admitted client connects and gets no data' soon lab_in c socat -u /dev/null "TCP:$VIP:87,bind=$GOOD,connect-timeout=1"
lab_kill fra-2 edged KILL
lab_start fra-2 edged
lab_in fra-2 nft insert rule inet filter input ip saddr $GOOD tcp dport 87 tcp flags == syn counter
lab_app knock c python3 -c "$KNOCK" "$BAD" $VIP 87
is_probed() { lab_in fra-2 nft list ruleset | grep 'counter packets [1-9]'; }
ok 'a restarted edged probes with the address of that client' lab_wait 'a probe' 30 is_probed
tap_end
