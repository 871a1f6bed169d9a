#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# A firewall keeps clients from backends whose checks pass. The backends are named, get no new flows while others can
# serve, and return when the firewall is opened.
. tests/net/net.sh
lab_up
lab_region fra
for n in 1 2 3; do lab_node fra-$n fra; done
lab_client c fra
lab_container fra-2
lab_mesh
V4=198.51.100.1 V6=2001:db8:100::1 C4=$(lab_client4 fra) W2=$(lab_addr4 fra-2) W3=$(lab_addr4 fra-3) BOX=10.88.1.2
lab_in fra-2 sysctl -qw net.ipv4.conf.all.rp_filter=1
lab_addr fra-2 lo $V6/128 # probes work also where a VIP is on an interface
lab_in fra-2 nft -f - <<-RULES
	table inet filter { chain input { type filter hook input priority 0; policy drop;
		iif lo accept; ct state invalid drop; ct state established,related accept; meta l4proto { icmp, icmpv6 } accept
		udp dport $LAB_WG_PORT accept; iifname "${LAB_WG_DEV[fra-2]}" meta l4proto { tcp, udp } th dport $LAB_PORT accept
		tcp dport 81 reject with icmpx type admin-prohibited
	}; }
RULES
lab_in fra-2-box nft 'add table inet filter; add chain inet filter input { type filter hook input priority 0; }
	add rule inet filter input tcp dport 82 drop'
# The client counts what reaches it from any other address than a VIP: answers to probes must not.
lab_in c nft "add table inet leaks; add counter inet leaks leaked; add chain inet leaks in { type filter hook input priority 0; }
	add rule inet leaks in ip saddr { $W2, $BOX } counter name leaked; add rule inet leaks in ip6 saddr $(lab_addr6 fra-2) counter name leaked"
for n in fra-2 fra-3; do
	lab_web $n.80 $n 80 0.0.0.0
	lab_web $n.81 $n 81 '[::]'
	lab_dns $n $n 53 "$(lab_addr4 $n)"
done
lab_web fra-box.82 fra-2-box 82 0.0.0.0
lab_web fra-3.82 fra-3 82 0.0.0.0
lab_web fra-2.83 fra-2 83 0.0.0.0
lab_app sink fra-2 socat -u UDP4-RECV:514 "CREATE:$LAB_DIR/sink"
lab_start_all

service() { # NAME VIP PORT
	lab_ctl fra-2 service add "$1" --vip "$2" --port "$3" >/dev/null
	lab_wait "service $1" 10 lab_ctl fra-3 route show "$1"
}
backend() { lab_ctl "$1" backend add "$2" "$3" --check "$4" >/dev/null; } # NODE SERVICE ADDR:PORT CHECK
service web $V4 tcp/80
service six $V6 tcp/81
service box $V4 tcp/82
service lone $V4 tcp/83
service dns $V4 udp/53
service oneway $V4 udp/514
for n in fra-2 fra-3; do
	backend $n web "$(lab_addr4 $n):80" http
	backend $n six "[$(lab_addr6 $n)]:81" none
	backend $n dns "$(lab_addr4 $n):53" dns:name=www.lab
done
backend fra-2 box $BOX:82 none
backend fra-3 box "$W3:82" none
backend fra-2 lone "$W2:83" tcp
backend fra-2 oneway "$W2:514" none
lab_wait 'all checks to pass' 20 passing fra-1 10
lab_ctl fra-1 wait --converged >/dev/null

# shellcheck disable=SC2016 # the inner shell expands it
lab_app clients c bash -c 'while :; do
	for to in "$1:80" "[$2]:81" "$1:82" "$1:83"; do curl -gs -m 0.3 -Z --parallel-immediate "http://$to/?"{1..3} >/dev/null & done
	for port in 53 53 53 514; do echo junk >"/dev/udp/$1/$port"; done
	sleep 0.3; wait
done' - $V4 $V6
silent() { # NODE: service=health of each silent backend
	lab_ctl "$1" --json backend list | jq -r '[.backends[]|select(.cause=="silent")|"\(.service)=\(.health)"]|sort|join(" ")'
}
silent_are() { is "$(silent "$1")" "$2"; }
served() { # HOST:PORT: who answers 30 clients, if all are answered
	lab_in c curl -gs -m 5 -Z --parallel-immediate -H 'Connection: close' "http://$1/?"{1..30} 2>/dev/null |
		awk -F. '{ n++; seen[$1] } END { if (n == 30) for (who in seen) print who }' | sort | xargs
}
served_by() { is "$(served "$1")" "$2"; }

ALL='box=failing dns=failing lone=passing oneway=passing six=failing web=failing'
ok 'blocked backends go out, unless they are the last ones' lab_wait 'the verdicts' 30 silent_are fra-1 "$ALL"
lab_app_kill clients
lab_ctl fra-1 wait --converged >/dev/null
ok 'status on another node names one that is out' like "$(lab_ctl fra-3 status)" "*fra-2/web/$W2:80 is failing*dropped before they reach tcp/80*"
ok 'and one that stays' like "$(lab_ctl fra-3 status)" "*fra-2/oneway/$W2:514 is silent but stays in use*udp/514*"
ok 'backend show gives the cause' like "$(lab_ctl fra-1 backend show "fra-2/web/$W2:80")" '*cause     silent*'
for to in $V4:80 "[$V6]:81" $V4:82; do ok "all clients of $to are served by the other backend" served_by "$to" fra-3; done

lab_ctl fra-3 backend drain "web/$W3:80" &>/dev/null
ok 'it is used again when no other backend can serve' lab_wait 'its return' 10 silent_are fra-1 "${ALL/web=failing/web=passing}"
lab_ctl fra-3 backend undrain "web/$W3:80" >/dev/null
ok 'and goes out when one can' lab_wait 'its removal' 10 silent_are fra-1 "$ALL"

lab_kill fra-2 edged KILL
lab_start fra-2 edged
ok 'the verdicts survive a restart of edged' lab_wait 'edged' 20 silent_are fra-2 "$ALL"

# No client sends anything now. Port 80 is opened for the client's address alone.
lab_in fra-2 nft "insert rule inet filter input ip saddr $C4 tcp dport 80 accept
	insert rule inet filter input meta l4proto { tcp, udp } th dport { 53, 81, 83, 514 } accept"
lab_in fra-2-box nft flush chain inet filter input
ok 'all return by themselves when the firewall is opened' lab_wait 'their return' 10 silent_are fra-1 ''
lab_ctl fra-1 wait --converged >/dev/null
ok 'both backends serve' served_by $V4:80 'fra-2 fra-3'
ok 'over IPv6 too' served_by "[$V6]:81" 'fra-2 fra-3'
ok 'and so does the container' served_by $V4:82 'fra-3 fra-box'
ok 'status has no problem' lab_wait 'a clean status' 10 lab_ctl fra-1 status --check
ok 'the one-way application received no probe' is "$(wc -c <"$LAB_DIR/sink")" 0
ok 'no probe left a half-open connection' is "$(lab_in fra-2 ss -Htn state syn-recv '( dport >= :61184 )')" ''
ok 'no answer to a probe reached the client' like "$(lab_in c nft list counter inet leaks leaked)" '*packets 0 *'

# The probes pass these rules, and no client comes, so only the check can show where requests stop.
service idle $V4 tcp/84
backend fra-2 idle $BOX:82 http
lab_wait 'the check to pass' 20 passing fra-1 11
hop_is() { is "$(lab_ctl fra-1 --json status | jq -r '[.problem_list[]|select(.services == ["idle"])|.hop // empty]|unique|join(" ")')" "$1"; }
lab_in fra-2-box nft add rule inet filter input tcp dport 82 tcp flags ack drop
ok 'a firewall that passes only the SYNs of a check is named' lab_wait 'the hop' 15 hop_is worker
lab_in fra-2-box nft flush chain inet filter input
ok 'the backend returns without that rule' lab_wait 'a clean status' 20 lab_ctl fra-1 status --check

before=$(counter fra-2 no_service)
lab_in fra-2 bash -c "echo probe >/dev/udp/$V4/7947"
ok "a datagram from another socket than edged's is no probe" is "$(counter fra-2 no_service)" $((before + 1))
tap_end
