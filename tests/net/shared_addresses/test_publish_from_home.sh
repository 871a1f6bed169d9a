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
lab_web home home 7000 0.0.0.0
lab_web private home 7003 127.0.0.1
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
refuses() { # PATTERN ARGUMENT...
	like "$(on home edgectl publish "${@:2}" 2>&1; echo " exit $?")" "*$1* exit [12]"
}
backends_are() { is "$(on vps edgectl --json backend list | jq -r '.backends[] | "\(.spec) \(.weight) \(.is_overridden)"' | xargs)" "$*"; }
renumber() { # OLD NEW
	lab_in home sh -ec "ip address del $1/24 dev eth0; ip address add $2/24 dev eth0; ip route replace default via 192.168.1.1"
}

ok "control: the server's own programs answer" soon answers 7001 vps
ok 'control: port 7000 is closed' is_refused
ok 'before the setup, status says what to do' like "$(on vps edgectl status 2>&1)" '*in no mesh yet*'
ok 'mesh init shares the address and prints a token' init
ok 'the node is well as soon as mesh init returns' on vps edgectl status --check
ok 'the machine behind NAT joins' on home edgectl mesh join "$(<"$LAB_DIR/token")" --region home
ok 'publish refuses a closed port' refuses 'nothing listens on UDP port 7002' hello tcp/7000 udp/7002
ok '... an application on loopback' refuses 'only on 127.0.0.1' hello tcp/7003
ok '... a port without a protocol' refuses "PORT: got '7000'" hello 7000
ok "... a port of the server's own programs" refuses 'node vps listens' hello tcp/7001 --allow-closed
ok "... another machine's address" refuses 'not on this node' hello tcp/7000 --address 192.168.1.99
ok '... and leaves no service behind' is "$(on home edgectl service list)" 'no services'
ok 'publish prints the address' is "$(on home edgectl publish hello udp/7000 tcp/7000 2>&1 | xargs)" "hello is published at: $VPS udp/7000 $VPS tcp/7000"
ok "the application answers at once, and sees the client's address" answers 7000 home
ok 'a second run adds mapped ports' is "$(on home edgectl --json publish hello udp/80:7000 tcp/80:7000 --check tcp | jq -r '.addresses[]')" $VPS
ok '... which answer' soon answers 80 home
ok 'a forced run adds a lower port' on home edgectl publish hello udp/79 --allow-closed --force
ok "... and the server's ports stay protected" refuses 'node vps listens' hello tcp/7001:7000
ok '... but it changes no VIP' refuses 'other VIPs' hello tcp/7000 --vip 198.51.100.80
ok "the server's own programs still answer" answers 7001 vps
ok 'status reports no problem' soon no_problems vps home
ok 'control: a backend with a fixed address' on home edgectl publish fixed udp/7004 --address $APP --allow-closed
ok 'the first backend gets a weight' on home edgectl backend set hello $APP --weight 7
ok '... and a drain' on home edgectl backend drain hello $APP --seconds 1h
on home edgectl export | sed '/^.backend fixed/,/^$/d' >"$LAB_DIR/home/exported"
renumber $APP 192.168.1.21
ok 'only that backend follows a new address, and it keeps both and its port' soon backends_are "home/fixed/$APP:7004 100 false" 'home/hello/192.168.1.21:7000 7 true'
ok 'the earlier export still describes it' is "$(on home edgectl apply --dry-run /mnt/exported 2>&1)" 'nothing to do'
ok 'the drain ends' on home edgectl backend undrain hello 192.168.1.21
ok 'the application answers again' soon answers 7000 home
on home systemctl stop --now edged
renumber 192.168.1.21 192.168.1.22
on home systemctl start edged
ok '... also if the address changes while edged is stopped' soon answers 7000 home
ok 'the service is removed' on home edgectl service rm hello
ok 'the server has its port back' soon is_refused
ok 'it can be published again' on home edgectl publish hello udp/7000 tcp/7000
ok '... and answers' soon answers 7000 home
ok 'publish warns of a VIP that no edge announces' like "$(on home edgectl publish far tcp/7000 --vip 198.51.100.80 2>&1)" '*warning: *outside the vip_prefix*'
ok "--force takes a port of the server's programs" on home edgectl publish hello tcp/7001:7000 udp/7001:7000 --force
ok '... which answers' soon answers 7001 home
on home nft 'table inet filter { chain input { type filter hook input priority 0; udp dport 7000-7009 drop; }; }'
ok 'the firewall rule covers a whole range' like "$(on home edgectl publish range udp/100-109:7000 2>&1)" '*udp dport 7000-7009 accept*'
tap_end
