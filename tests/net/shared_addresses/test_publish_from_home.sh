#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The short test of shared addresses, which is the example of the README: an application behind NAT is published on one port of a
# server's own address. The server's other ports stay with the server.
. tests/net/rented.sh

VPS=203.0.113.10 HOME_PUBLIC=198.51.100.7 APP=192.168.1.20
internet
machine vps internet $VPS
home home $HOME_PUBLIC $APP
lab_echo home home 7000
lab_web home home 7000 $APP
lab_echo vps vps 7001
lab_web vps vps 7001 $VPS

init() { on vps edgectl --json mesh init --region ams --share $VPS | jq -er .token >"$LAB_DIR/token"; }
answers() { # PORT MACHINE: over UDP and TCP
	like "$(udp_whoami client $VPS "$1")" "$2 $CLIENT *" && like "$(web client "$VPS:$1" /)" "$2 $CLIENT *"
}
is_refused() {
	web client $VPS:7000 /
	is "curl's exit code $?" "curl's exit code 7"
}

ok "control: the server's own programs answer" soon answers 7001 vps
ok 'control: port 7000 is closed' is_refused
ok 'mesh init shares the address and prints a token' init
ok 'the machine behind NAT joins' on home edgectl mesh join "$(<"$LAB_DIR/token")" --region home
ok 'it declares the service' on home edgectl service add hello --vip shared --port udp/7000 --port tcp/7000
ok 'it declares the backend' on home edgectl backend add hello $APP:7000
ok "the application answers at the server's address, and sees the client's address" soon answers 7000 home
ok "the server's own programs still answer" answers 7001 vps
ok 'status reports no problem' soon no_problems vps home
ok 'the service is removed' on home edgectl service rm hello
ok 'the server has its port back' soon is_refused
tap_end
