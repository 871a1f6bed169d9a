#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# `edgectl doctor` finds the ports that a firewall blocks, and `edgefwd --check` finds programs that the kernel refuses.
# Long: each run of doctor loads the BPF programs
. tests/net/machines.sh

VIP=198.51.100.53 VIP6=2001:db8:100::53
lab_up
lab_region ams
boot ams-1 ams
boot ams-2 ams
lab_container ams-1
lab_client c ams
own=$(lab_addr4 ams-1) own6=$(lab_addr6 ams-1)
lab_in ams-1 sysctl -qw net.ipv4.conf.all.rp_filter=2
lab_dns ams-1 ams-1 5353 "$own" "$own6"
lab_app logs ams-1 python3 -uc 'import socket
s = socket.socket(type=socket.SOCK_DGRAM)
s.bind(("", 5514))
while True: print(s.recv(99))'
lab_dns box ams-1-box 53 10.88.1.2

set_up() {
	on ams-1 edgectl --json mesh init --region ams --public eth0 --vip-prefix 198.51.100.0/24 --vip-prefix "$LAB_VIP6" --bridge br0 >"$LAB_DIR/invitation" &&
		on ams-1 edgectl service add dns --vip $VIP --vip $VIP6 --port udp/53 --port tcp/53 &&
		on ams-1 edgectl service add logs --vip $VIP --port udp/514 &&
		on ams-1 edgectl service add box --vip $VIP --port tcp/853 &&
		on ams-1 edgectl backend add dns "$own:5353" --check dns:name=www.lab &&
		on ams-1 edgectl backend add dns "[$own6]:5353" &&
		on ams-1 edgectl backend add logs "$own:5514" &&
		on ams-1 edgectl backend add box 10.88.1.2:53
}
answers() { is "$(dns c $VIP 53)" ams-1; }
doctor() { on ams-1 edgectl doctor >"$LAB_DIR/said" 2>&1; }
says() { grep -E "$1" "$LAB_DIR/said" || { cat "$LAB_DIR/said"; false; }; }
# Each as "PROTOCOL PORT OWNER", sorted.
blocked() { is "$(sed -nE 's/^bad .*(TCP|UDP) port ([0-9]+) of (backend )?([^ ]+).*/\1 \2 \4/p' "$LAB_DIR/said" | LC_ALL=C sort | paste -sd,)" "$1"; }
firewall() { # SPACE RULE...
	lab_in "$1" nft -f - <<-E
		flush ruleset
		table inet filter {
			chain input {
				type filter hook input priority 0; policy drop
				iif lo accept; ct state established,related accept; ct state invalid drop; meta l4proto ipv6-icmp accept
				udp dport 51820 accept
				$(printf '%s\n' "${@:2}")
			}
		}
	E
}

ok 'a node with four backends' set_up
ok '... serves a client' soon answers
doctor
ok 'doctor loads the programs' says '^ok .*the kernel accepts all [1-9][0-9]* BPF programs'
ok '... reaches both gossip ports' is "$(grep -c '^ok .*port 7946 of gossip' "$LAB_DIR/said")" 2
ok '... and all ports of the backends' says "^ok .*reach 6 ports"

firewall ams-1
firewall ams-1-box
doctor
ok 'behind a firewall it exits with 1' is $? 1
ok '... names every port' blocked "TCP 53 box/10.88.1.2:53,TCP 5353 dns/$own:5353,TCP 5353 dns/[$own6]:5353,TCP 7946 gossip,$(
	)UDP 5353 dns/$own:5353,UDP 5353 dns/[$own6]:5353,UDP 5514 logs/$own:5514,UDP 7946 gossip"
ok '... and the rule that opens it' says 'nft insert rule inet filter input udp dport 5514 accept'

lab_in ams-1-box nft flush ruleset
firewall ams-1 'iifname edge0 th dport 7946 accept'
ok 'a second node joins' on ams-2 edgectl mesh join "$(jq -r .token "$LAB_DIR/invitation")" --region ams
# The ruleset names every port, but some only on the wrong interface or for one family.
firewall ams-1 'iifname edge0 udp dport 7946 accept' 'iifname eth0 tcp dport 7946 accept' 'iifname edge0 udp dport 5514 accept' \
	'iifname eth0 meta nfproto ipv4 th dport 5353 accept' 'udp dport 5353 accept' 'reject'
doctor
ok 'a rule counts only where the packets arrive' blocked "TCP 5353 dns/[$own6]:5353,TCP 7946 gossip,UDP 5514 logs/$own:5514"

firewall ams-1 'iifname edge0 th dport 7946 accept' 'iifname eth0 th dport { 5000-5999 } accept'
lab_in r-ams nft "table netdev spy { chain in { type filter hook ingress device ams-1 priority 0; th dport 0xef00-0xefff counter; }; }"
doctor
ok 'with the rules of the manual nothing is blocked' blocked ''
ok '... no answer to a probe leaves the machine' like "$(lab_in r-ams nft list table netdev spy)" '*packets 0 *'
ok '... the probes cause no problem' soon on ams-1 edgectl status --check
ok '... and the client is served' soon answers
has_logged() { is "$(cat "$LAB_DIR/app-logs.log")" "$1"; }
printf hello | lab_in c socat -u - UDP:$VIP:514
ok "the application without a check has received only a client's datagram" soon has_logged "b'hello'"

# ---- ports without a socket
lab_in ams-1 nft 'flush ruleset; table ip nat { chain in { type nat hook prerouting priority -100
	tcp dport 6002 redirect to 5353; udp dport 6002 redirect to 5353; }; }'
lab_dns loopback ams-1 6000 127.0.0.1
lab_dns box-loopback ams-1-box 6000 127.0.0.1
for backend in "$own":600{0,1,2} 10.88.1.2:600{0,1}; do on ams-1 edgectl backend add dns "$backend" >/dev/null; done
on ams-1 edgectl service add empty --vip $VIP --port udp/9 >/dev/null
doctor
count() { is "$(says "$1" | wc -l)" "$2" || ! cat "$LAB_DIR/said"; }
ok 'doctor names a wrong bind address, on the host and in a container' count '^bad .*:6000 listens only on 127.0.0.1$' 4
ok '... and a port without an application' count '^bad +nothing listens on .*:6001$' 4
ok '... but no firewall and no redirected port' count '^bad .* of backend ' 8
ok 'doctor repeats the problems of status' says 'service empty .IPv4. has no backend'
for backend in "$own":600{0,1,2} 10.88.1.2:600{0,1}; do on ams-1 edgectl backend rm "dns/$backend" >/dev/null; done

# ---- other kernels
# The options are those of the requirements page, so that the page and doctor agree.
grep -o 'CONFIG_[A-Z0-9_]*' docs/reference/requirements.md | sed 's/$/=m/; $a CONFIG_NET=y' >"$LAB_DIR/config"
kernel_without() { # PATTERN [WRAPPER...]: doctor, on a kernel that lacks the matching options
	sed -E "s/^(CONFIG_($1))=m/# \1 is not set/" "$LAB_DIR/config" >"$LAB_DIR/other-config"
	unshare -m sh -ec 'mount -t tmpfs none /boot; cp "$0" "/boot/config-$(uname -r)"
		if [ -e /proc/config.gz ]; then gzip -f "$0"; mount --bind "$0.gz" /proc/config.gz; fi
		exec "$@"' "$LAB_DIR/other-config" "${@:2}" "$OUT/edgectl" doctor --kernel >"$LAB_DIR/said" 2>&1
}
findings() { is "$(sed -nE 's/^(bad|warn) .*(CONFIG_[A-Z0-9_]+|CVE).*/\1 \2/p' "$LAB_DIR/said" | paste -sd,)" "$1"; }
ok 'doctor accepts a kernel with the options of the manual' eval 'kernel_without NOTHING && findings ""'
kernel_without 'DEBUG_INFO_BTF|LWTUNNEL_BPF|NET_CLS_BPF|NET_XGRESS'
ok '... refuses one that lacks a necessary option' is $? 1
ok '... and names all that are missing' findings 'bad CONFIG_DEBUG_INFO_BTF,bad CONFIG_NET_CLS_BPF,warn CONFIG_LWTUNNEL_BPF'
ok '... but none that tcx or wireguard-go replaces' eval 'kernel_without "NET_CLS_BPF|WIREGUARD" && findings ""'
ok 'an old version with all features causes only a warning' eval 'setarch --uname-2.6 "$OUT/edgectl" doctor --kernel >"$LAB_DIR/said" &&
	says "^warn .*CVE" && says "^ok .*has the features"'

# ---- programs that the verifier refuses
# Every "w0 = 0; exit" in the embedded object gets an opcode that does not exist.
mkdir -p "$LAB_DIR/ams-1/bin"
python3 - "$OUT/edgefwd" "$LAB_DIR/ams-1/bin/edgefwd" <<'E'
import re, sys
program = open(sys.argv[1], "rb").read()
exit_insn = b"\x95" + bytes(7)
start = re.search(rb"\x7fELF.{14}\xf7\0", program, re.S).start()
code = program[start:].replace(b"\xb4" + bytes(7) + exit_insn, b"\xfc" + bytes(7) + exit_insn)
open(sys.argv[2], "wb").write(program[:start] + code)
E
chmod +x "$LAB_DIR/ams-1/bin/edgefwd"
ok 'edgefwd --check fails if the kernel refuses the programs' like "$(on ams-1 edgefwd --check 2>&1; echo "exit $?")" '*refuses the BPF programs*exit 1'
doctor
ok '... and so does doctor' says '^bad .*edgefwd cannot run'
ok '... while the running programs serve' soon answers
LAB_NODES=()
tap_end
