#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# One mesh with both paths. fra-1, fra-2 and fra-3 share an Ethernet, but fra-3 does not trust it. Client traffic between the first
# two takes the Ethernet. It falls back to WireGuard when the Ethernet fails, and a download goes on.
# Long: it waits for the path to change, a dozen times
. tests/net/net.sh
. tests/net/ethernet/limit.sh

V4=198.51.100 V6=2001:db8:100:
lab_up
lab_region fra
for n in 1 2 3; do lab_node fra-$n fra; done
lab_client c fra
lab_mesh
for n in 1 2 3; do lab_site_device fra-$n; done
LAB_EXTRA[fra-3]=
for n in 2 3; do
	lab_dns fra-$n fra-$n 5353 "$(lab_addr4 fra-$n)" "$(lab_addr6 fra-$n)"
	lab_web fra-$n fra-$n 8080 "$(lab_addr4 fra-$n)" "[$(lab_addr6 fra-$n)]"
done
lab_start_all

serve() { # N: the VIPs that end in N lead to fra-N
	local node=fra-$1 service
	for service in dns:udp/53:5353 web:tcp/80:8080; do
		IFS=: read -r name port to <<<"$service"
		lab_ctl "$node" service add "$name$1" --vip "$V4.$1" --vip "$V6:$1" --port "$port" &&
			lab_ctl "$node" backend add "$name$1" "$(lab_addr4 "$node"):$to" &&
			lab_ctl "$node" backend add "$name$1" "[$(lab_addr6 "$node")]:$to" || return 1
	done
	lab_wait "answers from $node" 30 answers "$1"
}
answers() { # N
	is "$(dns c "$V4.$1" 53)" "fra-$1" && is "$(dns c "$V6:$1" 53)" "fra-$1" &&
		like "$(web c "$V4.$1" /)" "fra-$1 $(lab_client4 fra) *" && like "$(web c "[$V6:$1]" /)" "fra-$1 $(lab_client6 fra) *"
}
mkfifo "$LAB_DIR/say"
exec {say}<>"$LAB_DIR/say"
# Idle paths are pinged rarely, so the wait sends empty lines on the connection that is opened below.
paths_are() { lab_wait "the path $1" 30 both_are "$1"; }
both_are() { echo >&"$say" && lab_path_is fra-1 fra-2 "$1" && lab_path_is fra-2 fra-1 "$1"; }
ok 'services on fra-2' serve 2
ok 'services on fra-3' serve 3
ok 'two nodes that name the Ethernet use it' paths_are site
ok 'a node that does not name it keeps WireGuard' eval 'lab_path_is fra-1 fra-3 wireguard && lab_path_is fra-3 fra-1 wireguard'
ok 'mesh status shows the path' like "$(lab_in fra-1 "$OUT/edgectl" --socket "$LAB_DIR/fra-1/edged.sock" mesh status | tr -s ' \n' ' ')" \
	'* PATH *fra-2 alive * site *'

SUM=$(head -c 10000000 "$LAB_DIR/big" | sha256sum)
download() { is "$(lab_in c curl -gsf -m 120 -r 0-9999999 "http://$1/big" | sha256sum)" "$SUM"; }
received() { lab_in "$1" ip -j -s link show "$2" | jq '.[0].stats64.rx.bytes'; }
mostly_by() { # INTERFACE VIP: of a download, fra-1 receives more there than on the other path
	local site wg
	site=$(received fra-1 site0) wg=$(received fra-1 "${LAB_WG_DEV[fra-1]}")
	download "$2" || return 1
	site=$(($(received fra-1 site0) - site)) wg=$(($(received fra-1 "${LAB_WG_DEV[fra-1]}") - wg))
	echo "Ethernet $site bytes, WireGuard $wg"
	if [ "$1" = site ]; then [ "$site" -gt "$wg" ]; else [ "$wg" -gt "$site" ]; fi
}
ok 'a download from fra-2 takes the Ethernet' mostly_by site $V4.2
ok '... over IPv6 too' mostly_by site "[$V6:2]"
ok 'control: a download from fra-3 takes WireGuard' mostly_by wireguard $V4.3
ok 'the edge sends in XDP' test "$(counter fra-1 fabric_out)" -gt 100
ok 'an answer above the mesh MTU arrives' like "$(lab_in c kdig +short +retry=0 +time=3 +bufsize=8192 +notcp @$V4.2 huge.lab TXT)" '"000*001"*16"'
ok 'clients over a connection limit are refused' refuses_over_limit fra-2 11
replies_in_xdp() {
	lab_in fra-1 sysctl -qw net.ipv4.conf.site0.forwarding=1 net.ipv6.conf.site0.forwarding=1
	answers 2 && download $V4.2 && [ "$(counter fra-1 fabric_reply)" -gt 100 ]
}
ok 'with forwarding on the interface, the edge sends replies in XDP' replies_in_xdp
only_tunnels() {
	lab_in site timeout 3 tcpdump -nqi fra-2 -c 1 'ip or ip6 and not (icmp6 or proto gre or ip6 proto 0)' 2>&1 | grep -x '0 packets captured'
}
ok 'gossip stays off the Ethernet' only_tunnels

# One connection lives through all faults. It echoes a line in each state of the path.
# socat alone reads its pipe. A write of more than one page can block it for good when the pipe is almost full.
lab_app echo fra-2 socat -b 4096 TCP4-LISTEN:7,fork,reuseaddr PIPE
lab_ctl fra-2 service add echo --vip $V4.7 --port tcp/7 >/dev/null
lab_ctl fra-2 backend add echo "$(lab_addr4 fra-2):7" >/dev/null
lab_wait 'the echo service' 30 eval "echo x | lab_in c socat -t 2 - TCP:$V4.7:7,connect-timeout=2 | grep x"
lab_app talk c socat "OPEN:$LAB_DIR/say!!STDOUT" TCP:$V4.7:7
echoes() { echo "$1" >&"$say" && lab_wait "the echo of '$1'" 30 grep -qx "$1" "$LAB_DIR/app-talk.log"; }
ok 'a connection is open' echoes open
has_problem() { lab_ctl fra-1 status | grep "$1"; }
has_no_problem() { reports_no_problem fra-1 'contains("site interface")'; }
ok 'control: status reports no site path' has_no_problem
fault() { # NAME BREAK MEND [PROBLEM]
	eval "$2"
	ok "$1: the connection goes on" echoes "$1"
	ok '... both nodes take WireGuard' paths_are wireguard
	ok '... and new requests are served' answers 2
	[ -z "${4-}" ] || ok '... status names the peer' soon has_problem "site interface.* fra-2.* $4"
	eval "$3"
	ok '... after the repair they take the Ethernet again' eval "paths_are site && echoes '$1, repaired'"
}
fault 'a cable is pulled' 'lab_in site ip link set fra-2 down' 'lab_in site ip link set fra-2 up'
switch_drops() { lab_in site nft "table bridge fault { chain forward { type filter hook forward priority 0; $1 drop; }; }"; }
switch_heals() { lab_in site nft delete table bridge fault; }
fault 'the switch drops GRE' "switch_drops 'meta l4proto gre'" switch_heals 'no answer.*large frames'
fault 'the switch loses one frame in five' "switch_drops 'numgen random mod 5 0'" switch_heals 'loses'
ok '... and status reports no site path' soon has_no_problem
lab_in fra-2 nft "table inet mute { chain in { type filter hook input priority 0; udp dport $LAB_WG_PORT drop; }; }"
names_tunnel() { lab_ctl fra-1 status | tee "$LAB_DIR/status" | grep 'tunnel to node fra-2 is silent'; }
spares_edged() { cat "$LAB_DIR/status" && grep 'fra-2  *site-only' "$LAB_DIR/status" && ! grep 'fra-2.* headless' "$LAB_DIR/status"; }
ok 'WireGuard is blocked: status names the tunnel' soon names_tunnel
ok '... and does not blame edged' spares_edged
lab_in fra-2 nft delete table inet mute
for n in 1 2 3; do soon lab_sees fra-$n 3; done
fault 'one direction fails' 'lab_in site tc qdisc add dev fra-2 root pfifo limit 0' 'lab_in site tc qdisc del dev fra-2 root'
fault 'the MTU of the switch is too small' 'lab_in site ip link set fra-2 mtu 1300' 'lab_in site ip link set fra-2 mtu 1500'
fault 'the MTU of a node is too small' 'lab_in fra-1 ip link set site0 mtu 1300' 'lab_in fra-1 ip link set site0 mtu 1500'
ok '... and edgefwd has named that cause' grep 'site_unusable if=site0 .*MTU' "$LAB_DIR/fra-1/edgefwd.log"
fault 'the interface is deleted' 'lab_in fra-1 ip link del site0' 'lab_site_device fra-1'

# ---- The leases work without edged.
ask() { # SECONDS: fra-2 answers all queries
	is "$(lab_in c "$OUT/lab/dnsprobe" $V4.2 53 whoami.lab "$1" 20 2>/dev/null | cut -d' ' -f2 | sort -u)" fra-2
}
restart_edged() {
	local asking
	ask 3 &
	asking=$!
	lab_kill fra-1 edged KILL && lab_start fra-1 edged && wait $asking
}
ok 'a restart of edged loses no query' restart_edged
ok '... and the path is in use' paths_are site
without_edged() { # Under traffic, a lease lasts 1 s.
	local asking
	ask 3 &
	asking=$!
	lab_kill fra-1 edged KILL && wait $asking && takes_site
}
takes_site() {
	local before
	before=$(received fra-2 site0)
	printf '%0999d\n' {1..500} >&"$say" && echoes uploaded && [ $(($(received fra-2 site0) - before)) -gt 250000 ]
}
ok 'an edge without edged keeps using the Ethernet' without_edged
switch_drops ''
ok '... and leaves it when it fails' echoes 'without edged'
switch_heals
lab_start fra-1 edged

restart() { lab_kill "$1" edgefwd TERM && lab_conf "$1" && lab_start "$1" edgefwd; }
lab_kill fra-2 edgefwd TERM
ok 'edgefwd is stopped: the connection goes on' echoes stopped
LAB_EXTRA[fra-2]=
lab_conf fra-2
lab_start fra-2 edgefwd
ok 'a node that stops naming the Ethernet gets no more traffic on it' eval 'paths_are wireguard && mostly_by wireguard $V4.2'

# ---- The Ethernet that leads to the router is the site's, too.
lab_in r-fra ip link add lan type bridge
lab_in r-fra ip link set lan up
for n in 1 2; do
	lab_in r-fra ip addr flush dev fra-$n
	lab_in r-fra ip link set fra-$n master lan
	lab_addr r-fra lan "10.1.$n.1/24" "fd00:1:$n::1/64"
	lab_in fra-$n ip link del site0
	lab_in fra-$n ip neigh flush dev eth0
	lab_whole_frames fra-$n eth0
	LAB_EXTRA[fra-$n]=$'[mesh]\nsite_device = eth0\n'
done
lab_in r-fra ip route replace "$LAB_VIP4" via "$(lab_addr4 fra-1)" metric 10
lab_in r-fra ip -6 route replace "$LAB_VIP6" via "$(lab_addr6 fra-1)" metric 10
ok 'a missing interface is a problem in the status' lab_wait 'the problem' 30 has_problem 'site interface site0 is not used'
ok '... with the id site_unused' is "$(lab_ctl fra-1 --json status | jq -r '[.problem_list[] | select(.text | contains("site0"))][0].id')" site_unused
for n in 1 2; do restart fra-$n; done
ok 'the public interface is the site interface: the path is used' paths_are site
on_one_interface() {
	local before
	before=$(counter fra-2 site_in)
	lab_wait answers 30 answers 2 && download $V4.2 && [ "$(counter fra-2 site_in)" -gt "$before" ] && echoes 'one interface'
}
ok '... and carries requests' on_one_interface

refused() { # DEVICE MESSAGE
	LAB_EXTRA[fra-3]=$'[mesh]\n'"site_device = $1"$'\n'
	lab_conf fra-3
	like "$(lab_in fra-3 "$OUT/edgefwd" -c "$LAB_DIR/fra-3/edge.conf" --check 2>&1; echo "exit $?")" "*site_device: $1 $2*exit [1-9]"
}
ok 'an interface without Ethernet is refused' refused lo 'is the loopback interface'
ok "the containers' bridge is refused" refused br0 'is also a'
tap_end
