#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The life of the tutorial's installation under real systemd, from the package's installation to its purge. A client keeps TCP and UDP
# flows open throughout, and opens new ones only when an address of theirs has changed.
# Long: it builds two packages and boots three machines
# Limit: 600 s: it has eight stages
. tests/net/rented.sh
. tests/net/systemd_machines.sh
FIRST=203.0.113.10 SECOND=203.0.113.77 THIRD=198.18.3.10

move() { # SPACE INTERFACE ADDRESS
	lab_in "$1" ip -4 address flush dev "$2" && lab_addr "$1" "$2" "$3/24" && lab_in "$1" ip route replace default via "${3%.*}.1"
}

# dpkg, systemd and the tools that manage users keep files of their own.
host_state() { # MACHINE
	on "$1" sh -c 'ip -d link; tc qdisc; bpftool net; ethtool -k eth0; sysctl net.ipv4 net.ipv6 2>/dev/null
		for family in -4 -6; do ip $family route show table all; ip $family rule; done
		cat /etc/passwd /etc/group; pgrep -l ^edge; pgrep -l ^wireguard
		find /etc /var /run /sys/fs/bpf -printf "%p %u %g\n" | sort' |
		grep -vE '^/(var/(lib/(dpkg|systemd)|log|tmp)|run/(systemd|log|credentials)|etc/((passwd|group)-|g?shadow|\.pwd))'
	(cd "$LAB_DIR/$1/root-upper" && find . ! -type d)
}
has_link_local() { lab_in "$1" ip -6 route show table local | grep '^local fe80'; }
installs() { soon has_link_local "$1" && host_state "$1" >"$LAB_DIR/$1/before" && package "$1" -i /root/edge.deb; } # MACHINE
is_as_before() { host_state "$1" | diff "$LAB_DIR/$1/before" -; }                                                 # MACHINE

answers() { is "$(udp_whoami client "$1" "$2")" home; } # ADDRESS PORT
hold_flows() {                                          # ADDRESS
	[ -z "${FLOWS_PID-}" ] || { kill "$FLOWS_PID" && wait "$FLOWS_PID"; }
	coproc FLOWS { exec ip netns exec "$(lab_space client)" "$OUT/lab/flows" hold "$1" 7000 5 5; }
	exec 3>&"${FLOWS[1]}" 4<&"${FLOWS[0]}"
}
flows_live() {
	local report
	echo report >&3 && read -r -t 60 report <&4 && is "$(jq -c '.by[] | [.name, .udp, .tcp, .lost]' <<<"$report")" '["home",5,5,0]'
}
serves_at() { # ADDRESS SERVER
	ok "... clients are served at $1" soon answers "$1" 7000
	ok '... status names no problem' soon no_problems "$2" home
	hold_flows "$1"
	ok '... and flows open' flows_live
}

internet
tests/lab/make_packages.sh "$LAB_DIR" || lab_die 'the packages cannot be built'
machine vps internet $FIRST
machine new internet $THIRD
home home 198.51.100.7 192.168.1.20
for port in 7000 6000; do lab_app "app-$port" home "$OUT/lab/flows" serve $port home; done
on home install -m 640 /dev/null /etc/edge-hook.header
for name in vps home new; do ok "the package installs on $name" installs $name; done
on home chgrp edge-hook /etc/edge-hook.header

joins() {
	local token
	token=$(on vps edgectl --json mesh init --region ams --share auto | jq -er .token) && on home edgectl mesh join "$token" --region home
}
ok 'home joins the server' joins
ok 'control: nothing answers at the server' is "$(udp_whoami client $FIRST 7000 2>/dev/null)" ''
ok 'home publishes an application' on home edgectl publish hello tcp/7000 udp/7000
serves_at $FIRST vps

ok 'a lower port is added' on home edgectl service set hello --add-port udp/6000
ok '... which answers' soon answers $FIRST 6000
ok '... and the flows survive' flows_live

ok "the server's address changes" move vps eth0 $SECOND
ok '... a misspelt name gets a warning' like "$(on home edgectl mesh endpoint vps vps.invalid 2>&1)" '*warning: *vps.invalid*'
ok '... and the operator tells home' on home edgectl mesh endpoint vps $SECOND
serves_at $SECOND vps

ok "the home's public address changes" move r-home wan 198.51.100.8
ok '... clients are served' soon answers $SECOND 7000
ok "the machine at home gets another address" move home eth0 192.168.1.21
serves_at $SECOND vps

replaces() {
	local command
	command=$(on home edgectl --json mesh invite --replace vps --endpoint $THIRD | jq -er .command) && on new sh -c "$command"
}
misses_server() { like "$(problems home)" '*vps*dead*'; }
lab_in internet ip link set vps down
echo 1 >"$(lab_cgroup "$LAB_TAG")/vps/cgroup.kill"
ok 'the server is lost' soon misses_server
ok 'a new server takes its place with two commands' replaces
serves_at $THIRD new
ok '... the added port answers too' answers $THIRD 6000

runs_next() { on "$1" journalctl -q -o cat -u edgefwd | grep 'edgefwd upgraded '; } # MACHINE
upgrades() { package "$1" -i /root/next.deb && soon runs_next "$1"; }
for name in new home; do ok "$name is upgraded" upgrades $name; done
ok '... status names no problem' soon no_problems new home
ok '... and the flows survive' flows_live
ok '... and systemd found no stray process in a unit' is "$(on home journalctl -q -o cat | grep 'left-over process')" ''

move home eth0 192.168.1.20
for name in home new; do
	ok "the package is removed from $name" package $name -r edge
	ok '... which closes the tunnel and keeps the configuration' on $name sh -c '! ip link show edge0 && ls /etc/edge/edge.conf'
	ok '... and purged' package $name -P edge
	ok '... which leaves the machine as it was' is_as_before $name
done
tap_end
