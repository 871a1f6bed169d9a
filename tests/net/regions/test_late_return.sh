#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# A region is undrained, and its clients' route returns seconds later. The UDP sessions that they have begun until then stay in nyc.
# Long: the edge waits 30 s for returning clients
. tests/net/net.sh
VIP=198.51.100.1
lab_up
for region in ams nyc; do
	lab_region $region
	lab_node $region-1 $region
	lab_app "flows-$region" $region-1 "$OUT/lab/flows" serve 7000 $region-1
done
lab_client c ams
lab_mesh
lab_start_all
lab_ctl ams-1 service add game --vip $VIP --port udp/7000 >/dev/null
for node in ams-1 nyc-1; do soon lab_ctl $node backend add game "$(lab_addr4 $node):7000"; done
soon passing ams-1 2

answers() { is "$(udp_whoami c $VIP 7000)" "$1"; } # NODE
lead_to_nyc() { lab_in "$1" ip route add $VIP via "$(lab_in "$1" ip -j route get "$(lab_addr4 nyc-1)" | jq -r '.[0].gateway')"; } # ROUTER
is_drained() { like "$(lab_ctl ams-1 trace udp 192.0.2.1:1 $VIP:7000)" '*nyc-1*' && like "$(lab_in ams-1 ip route show $VIP proto 237)" '*metric 2000*'; }
forgets_nyc() { is "$(lab_ctl ams-1 trace udp 192.0.2.1:1 $VIP:7000 | grep -o 'ams-\|nyc-' | sort -u)" ams-; }
said() { soon grep -q "^$1: " "$LAB_DIR/said" && is "$(grep "^$1: " "$LAB_DIR/said")" "$1: $2"; } # STEP TEXT

lab_ctl ams-1 region drain ams >/dev/null
lead_to_nyc core && lead_to_nyc r-ams
ok 'the clients of a drained region enter in nyc' soon eval 'is_drained && answers nyc-1'

mkfifo "$LAB_DIR/go"
exec 3<>"$LAB_DIR/go"
lab_in c python3 -u - $VIP "$(lab_space r-ams)" >"$LAB_DIR/said" 2>&1 <<-'PY' &
	import os, socket, subprocess, sys, time
	def ask(s):
	    s.send(b"x\n")
	    return s.recv(99).strip()
	def begin():
	    s = socket.socket(type=socket.SOCK_DGRAM)
	    s.settimeout(20)
	    s.connect((sys.argv[1], 7000))
	    if ask(s) != b"nyc-1":
	        return False
	    ask(s)
	    sessions.append(s)
	    return True
	def report(step, sessions):
	    print(f"{step}: {sum(ask(s) != b'nyc-1' for s in sessions)} moved")
	sessions = []
	assert begin()
	report("drained", sessions)
	os.read(3, 1)
	subprocess.Popen(f"sleep 6.3 && ip -n {sys.argv[2]} route del {sys.argv[1]}", shell=True)
	while begin():
	    time.sleep(0.03)
	report("returned", sessions[::-2])
	os.read(3, 1)
	report("forgotten", sessions)
PY
ok '... and have a session there' said drained '0 moved'
lab_ctl ams-1 region undrain ams >/dev/null
echo >&3
ok 'after the undrain, even the youngest sessions keep their backend' said returned '0 moved'
ok 'control: new flows are served in ams' answers ams-1
ok 'new flows stop visiting nyc' lab_wait 'the list of flows' 90 forgets_nyc
echo >&3
ok '... and the sessions that were silent until then are still found' said forgotten '0 moved'
tap_end
