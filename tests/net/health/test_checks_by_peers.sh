#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# A worker's edged is dead, its forwarder goes on: the other two nodes check its backends where they reach them, take out one that
# dies and bring it back; where they reach none, the last known health is shown as stale. Its own word is back with its edged.
. tests/net/net.sh
. tests/lab/outbound.sh

VIP=198.51.100.60
lab_up
lab_region fra
for n in fra-1 fra-2 fra-3; do lab_node $n fra; done
lab_client c fra
lab_container fra-2
lab_mesh
serve() { lab_app "$1" "$2" "$OUT/lab/flows" serve 7001 "$1"; } # NAME SPACE: on every address
serve a fra-2
serve b fra-3
lab_app narrow fra-2 socat "TCP4-LISTEN:7002,bind=$(lab_addr4 fra-2),fork,reuseaddr" EXEC:cat
# Its firewall admits only the machine itself, so no peer can check it.
lab_in fra-2 nft 'add table ip wall; add chain ip wall in { type filter hook input priority 0; }; add rule ip wall in iif != lo tcp dport 7002 drop'
# These applications have no check. Each logs its clients, and greets them with its name.
greet() { lab_app "$1" "$2" socat -d -d "TCP4-LISTEN:$3,fork,reuseaddr" "SYSTEM:echo $1"; } # NAME SPACE PORT
greet plain fra-2 7003
greet listed fra-2 7004
greet limited fra-2 7005
in_group "docker-$(sha256sum <<<"$LAB_TAG" | cut -c1-64).scope" greet box fra-2-box 7003
greet spare fra-3 7003
lab_in fra-2 nft "add rule ip wall in ip saddr $VIP tcp dport 7004 counter reject with tcp reset"
# The peers note which of their probes are accepted. Each probe has its own port.
for n in fra-1 fra-3; do
	lab_in $n nft "table ip seen { set ports { type inet_service; flags dynamic; };
		chain in { type filter hook input priority 0; ip saddr $VIP tcp flags == syn | ack add @ports { tcp sport }; }; }"
done
lab_start_all

A=fra-2/udp/$(lab_addr4 fra-2):7001 NARROW=fra-2/narrow/$(lab_addr4 fra-2):7002
declare_all() {
	lab_ctl fra-1 service add udp --vip $VIP --port udp/7001 >/dev/null || return 1
	lab_ctl fra-1 service add narrow --vip $VIP --port tcp/7002 >/dev/null || return 1
	for n in fra-2 fra-3; do lab_wait "services at $n" 10 lab_ctl $n route show narrow || return 1; done
	for n in fra-2 fra-3; do
		lab_ctl $n backend add udp "$(lab_addr4 $n):7001" --check udp:interval=200ms,send=text:whoami || return 1
	done
	lab_ctl fra-2 backend add narrow "$(lab_addr4 fra-2):7002" --check tcp:interval=200ms || return 1
	lab_wait 'three healthy backends' 20 passing fra-1 3 && lab_wait 'its maps' 20 lab_uses_all fra-2
}
ok 'three backends' declare_all
is_tied() { like "$(lab_ctl fra-1 --json backend show fra-2/tcp/10.88.1.2:7003)" "*$(sha256sum <<<"$LAB_TAG" | cut -c1-12)*"; }
declare_unchecked() {
	lab_ctl fra-2 service add tcp --vip $VIP --port tcp/7003 && soon lab_ctl fra-3 backend add tcp "$(lab_addr4 fra-3)" || return 1
	for port in 7003 7004 7005; do lab_ctl fra-2 backend add tcp "$(lab_addr4 fra-2):$port" || return 1; done
	lab_ctl fra-2 backend add tcp 10.88.1.2:7003 && soon is_tied && soon passing fra-1 8 && soon lab_uses_all fra-2
}
greetings_are() { # NAME...: of 60 clients
	# shellcheck disable=SC2016 # the inner shell expands it
	is "$(lab_in c timeout 20 bash -c 'for _ in {1..60}; do read -r name </dev/tcp/$0/7003 || name=refused; echo $name; done' $VIP | sort -u | xargs)" "$*"
}
ok 'five backends without a check' declare_unchecked
says() { # SPEC HEALTH CAUSE, as the edge knows it
	is "$(lab_ctl fra-1 --json backend show "$1" | jq -r '.backends[0]|.health+" "+.cause')" "$2 $3"
}
ok 'its own word' says "$A" passing ''
headless() { lab_kill fra-2 edged KILL && lab_wait 'headless' 10 lab_state fra-1 fra-2 headless; }
ok 'its edged is killed: headless' headless
ok 'both others check what they reach' lab_wait 'their word' 10 says "$A" passing others
ok '  and say of the rest that nobody does' lab_wait stale 5 says "$NARROW" passing stale
problem() { lab_ctl fra-1 --json status | jq -r '.problems[]' | grep -q "backend $NARROW is not being checked"; }
ok '  in the status too' problem
has_probed() { is "$(lab_in "$1" nft -j list set ip seen ports | jq '.nftables[1].set.elem | length >= 3')" true; } # NODE
has_rejected() { [ "$(lab_in fra-2 nft list table ip wall | sed -n "s/.*dport $1 counter packets \([0-9]*\).*/\1/p")" -ge 8 ]; } # PORT
for n in fra-1 fra-3; do ok "$n probes the backends without a check" soon has_probed $n; done
lab_in fra-2 nft "add rule ip wall in ip saddr $VIP tcp dport 7005 counter reject"
ok '  a firewall resets all probes of one' soon has_rejected 7004
ok '  and rejects the later probes of another' soon has_rejected 7005
ok '  only a probe that ends late reaches an application' test "$(grep -c 'accepting connection' "$LAB_DIR/app-plain.log")" -lt 5
ok '  all keep their clients' soon greetings_are box limited listed plain spare
lab_app_kill plain
lab_in fra-2 ip link del box0
for b in "$(lab_addr4 fra-2)" 10.88.1.2; do ok "  the one at $b exits: they say so" soon says "fra-2/tcp/$b:7003" failing others; done
ok '  the others serve all new clients' soon greetings_are limited listed spare
greet plain fra-2 7003
ok '  one is back, and gets clients' soon greetings_are limited listed plain spare
lab_app_kill a
ok 'the backend dies: they say so' lab_wait 'failing' 10 says "$A" failing others
all_of() { # NAME: ten answers, all of it
	is "$(for _ in $(seq 10); do udp_whoami c $VIP 7001; echo; done | grep -c "^$1")" 10
}
ok '  and packets go to the other' lab_wait 'answers of b' 5 all_of b
# The edge is one of the two that judge: it knows nothing of that any more, and has no proof of its own.
edge_again() { lab_kill fra-1 edged KILL && lab_start fra-1 edged && lab_wait 'fra-1' 20 lab_ctl fra-1 status && lab_wait 'failing' 15 says "$A" failing others; }
ok 'the edge starts anew: they say so again' edge_again
ok '  and packets go to the other' lab_wait 'answers of b' 5 all_of b
serve a fra-2
ok 'it is back: they say so' lab_wait 'passing' 10 says "$A" passing others
alive() { lab_start fra-2 edged && lab_wait 'alive' 20 lab_state fra-1 fra-2 alive; }
ok 'its edged is back' alive
ok '  and so is its own word' lab_wait 'its word' 10 says "$A" passing ''
ok '  about the other, too' lab_wait 'its word' 10 says "$NARROW" passing ''
none_left() { reports_no_problem fra-1 'contains("checked by nobody")'; }
ok 'no problem is left' none_left
tap_end
