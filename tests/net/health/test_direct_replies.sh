#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# return=direct behind a provider that drops packets from the VIP. Unlike in the fleet trial, no client is known before the fault.
# Long: each verdict takes 5 s
. tests/net/net.sh
VIP=198.51.100.7

provider_drops() {
	lab_in r-fra nft "table ip provider { chain c { type filter hook forward priority -10; iifname fra-2 ip saddr $VIP drop; }; }"
}
has_problems() { is "$(lab_ctl fra-1 --json status | jq -r '[.problem_list[].id] | join(" ")')" "$1"; } # IDS
replies() { lab_ctl fra-2 --json stats | jq --arg r "$1" '[.reasons[] | select(.name == $r) | .packets] | add // 0'; } # REASON
is_lossless() { like "$(lab_in c "$OUT/lab/failprobe" "$1" $VIP 7000 10 1 2>&1)" '*lost 0 *'; } # PROTOCOL
# Each connection comes from a new address.
start_clients() {
	lab_app clients c python3 -c 'import socket, sys, threading, time
def ask(source):
    with socket.create_connection((sys.argv[1], 7000), 3, (source, 0)) as s:
        s.sendall(b"whoami\n")
        s.recv(99)
for n in range(256, 1256):
    threading.Thread(target=ask, args=(f"100.65.{n // 256}.{n % 256}",)).start()
    time.sleep(0.2)' $VIP
}

lab_up
lab_region fra
lab_node fra-1 fra
lab_node fra-2 fra
lab_client c fra
lab_mesh
LAB_PUBLIC[fra-2]=none
lab_start_all
lab_in c ip route add local 100.65.0.0/16 dev lo
lab_in r-fra ip route add 100.65.0.0/16 via "$(lab_client4 fra)"
lab_in r-fra ip route add blackhole 198.19.0.0/16
lab_app hello fra-2 "$OUT/lab/flows" serve 7000 fra-2
lab_ctl fra-2 service add hello --vip $VIP --port tcp/7000 --port udp/7000 >/dev/null
lab_ctl fra-2 service set hello return=direct >/dev/null
lab_ctl fra-2 backend add hello "$(lab_addr4 fra-2):7000" >/dev/null
soon lab_ctl fra-1 wait --converged
ok 'control: clients are served' soon is_lossless udp

lab_in c "$OUT/lab/synflood" $VIP 7000 198.19.0.0 20 5 >/dev/null
ok 'forged SYNs cause no problem' has_problems ''
before=$(replies reply_direct)
ok '  and replies still go directly' eval 'soon is_lossless udp && test $(($(replies reply_direct) - before)) -ge 10'

provider_drops
ok 'control: the provider drops the replies' is "$(udp_whoami c $VIP 7000)" ''
start_clients
ok 'the loss is reported' soon has_problems direct_replies_lost
ok 'TCP clients are served' soon is_lossless tcp
ok 'UDP clients are served' soon is_lossless udp

lab_in r-fra nft delete table ip provider
ok 'the problem ends after the repair' soon has_problems ''
before=$(replies reply_encap)
ok '  and no reply goes through the edge' eval 'soon is_lossless udp && is "$(replies reply_encap)" "$before"'
tap_end
