#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The fleet trial's lab. mesh.py writes one command on each line of stdin, and reads its output up to the line "exit CODE".
# The lab ends with stdin.
# shellcheck disable=SC2034,SC2317 # lab.sh reads the variables, and mesh.py calls the functions
export LAB_CROWDED=1
. tests/net/net.sh
. tests/lab/paths.sh
. tests/lab/disk.sh
. tests/fleet/ephemeral.sh
. tests/fleet/kubernetes.sh

# The clients of region R own 100.(64+R).0.0/16 and 2001:db8:(64+R)::/48. Replies to forged sources end at the router.
add_region() { # NAME
	local r net4 net6
	lab_region "$1"
	lab_client "c-$1" "$1"
	r=${LAB_REGION_IDX[$1]}
	net4=100.$((64 + r)).0.0/16 net6=2001:db8:$((64 + r))::/48
	lab_in "c-$1" ip -b - <<<"route add local $net4 dev lo
		route add local $net6 dev lo"
	lab_in "c-$1" sysctl -qw net.ipv4.ip_nonlocal_bind=1 net.ipv6.ip_nonlocal_bind=1
	lab_in "r-$1" ip -b - <<<"route add $net4 via $(lab_client4 "$1")
		route add $net6 via $(lab_client6 "$1")
		route add blackhole 198.19.0.0/16
		route add blackhole 2001:db8:19::/48"
	lab_in core ip -b - <<<"route add $net4 via 172.20.$r.2
		route add $net6 via fd00:ffff:$r::2"
}

add_node() { # NAME edge|worker|both
	local r i
	lab_node "$1" "${1%-*}"
	r=${LAB_REGION_IDX[${1%-*}]} i=${LAB_NODE_IDX[$1]}
	ROLE[$1]=$2
	disk_mount "$1" || return 1
	# The first route lets the tunnels survive a fault of the default route.
	lab_in "$1" ip -b - <<<"route add 10.0.0.0/13 via 10.$r.$i.1
		link add br0 up address 02:88:00:00:00:01 mtu 1400 type bridge
		link set br0 mtu 1500 # A changed MTU no longer follows the smallest port.
		addr add 10.88.$r$i.1/24 dev br0
		addr add fd88:$r$i::1/64 dev br0"
	# As on a container host. A packet that the programs fail to consume then leaves by the uplink.
	lab_in "$1" sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1
	# Without a route, wireguard-go seeks a peer on the link. The waiting packets must not fill its socket, which blocks all peers.
	lab_in "$1" sysctl -qw net.ipv4.neigh.eth0.unres_qlen_bytes=65536
	# Each look at a container's sockets would otherwise walk the TCP table of the whole machine, which all nodes share.
	lab_in "$1" sysctl -qwe net.ipv4.tcp_child_ehash_entries=1024
	# A device drops all packets while it gets this qdisc, so no fault of one service may add it.
	lab_in "$1" tc qdisc add dev eth0 clsact
	[ "$2" != worker ] || LAB_PUBLIC[$1]=none
}

# The node's router records the sources that belong to the mesh, to translated packets, to containers and to the loopback.
watch_uplink() { # NODE
	lab_in "r-${1%-*}" nft "table netdev leaks-$1 {
		set v4 { type ipv4_addr . ipv4_addr . inet_proto . inet_service; size 16; flags dynamic; }
		set v6 { type ipv6_addr . ipv6_addr . inet_proto . inet_service; size 16; flags dynamic; }
		set unwatched { type inet_proto . inet_service; }
		chain in {
			type filter hook ingress device $1 priority -600;
			ip saddr 10.88.0.0/16 meta l4proto . th sport @unwatched accept
			ip6 saddr fd88::/16 meta l4proto . th sport @unwatched accept
			ip saddr { 10.77.0.0/16, 10.88.0.0/16, 127.0.0.0/8 } add @v4 { ip saddr . ip daddr . meta l4proto . th sport }
			ip6 saddr { fd77::/64, ed00::/8, fd88::/16, ::1 } add @v6 { ip6 saddr . ip6 daddr . meta l4proto . th sport }
		}
	}"
}
# A container that is no backend sends from its own address, because the lab does not masquerade.
unwatch() { lab_in "r-${1%-*}" nft add element netdev "leaks-$1" unwatched "{ $2 }"; } # NODE 'PROTOCOL . PORT, ...'
# Prints and forgets the source, destination, protocol and source port of each recorded packet.
take_leaks() { # NODE
	lab_in "r-${1%-*}" nft -j list table netdev "leaks-$1" | jq -r '.nftables[].set | select(.name != "unwatched") | .elem[]?.concat | join(" ")' &&
		lab_in "r-${1%-*}" nft "flush set netdev leaks-$1 v4; flush set netdev leaks-$1 v6"
}
# The control of that watch.
sees_a_leak() { # NODE
	local router=10.${LAB_REGION_IDX[${1%-*}]}.${LAB_NODE_IDX[$1]}.1
	echo leak | lab_in "$1" socat -u - "UDP4:$router:9,bind=$(lab_mesh4 "$1")" && take_leaks "$1" | grep "$router udp"
}

configure() { LAB_EXTRA[$1]+="[$2]"$'\n'$(printf '%s\n' "${@:3}")$'\n'; } # NODE SECTION LINE...

# The router finds the VIPs by ARP and neighbour discovery.
announce_layer2() { # EDGE...
	local node i
	lab_in r-fra sysctl -qw net.ipv4.conf.{all,default}.send_redirects=0
	lab_in r-fra ip link add br0 up address 02:00:00:00:00:01 type bridge
	for node; do
		i=${LAB_NODE_IDX[$node]}
		lab_in r-fra ip addr flush dev "$node"
		lab_in r-fra ip link set "$node" master br0
		lab_addr r-fra br0 "10.1.$i.1/24" "fd00:1:$i::1/64"
		configure "$node" edge 'segment = lan'
	done
	lab_in r-fra ip route add "$LAB_VIP4" dev br0 metric 1
	lab_in r-fra ip route add "$LAB_VIP6" dev br0 metric 1
}

# The router is the provider. It routes an address to the edge whose hook has asked last.
announce_floating() { # EDGE...
	local node
	mkfifo -m 666 "$LAB_DIR/provider"
	install /dev/stdin "$PROGRAM_DIR/hook" <<-HOOK
		#!/bin/sh
		[ ! -e $LAB_DIR/unplugged-\$EDGE_NODE ] || exit 1
		case \$2 in *:*) via=fd00:1:\${EDGE_NODE#*-}::2 ;; *) via=10.1.\${EDGE_NODE#*-}.2 ;; esac
		echo "route replace \$2 via \$via" >$LAB_DIR/provider
	HOOK
	lab_app provider r-fra sh -c "exec ip -force -b - <>$LAB_DIR/provider"
	for node; do configure "$node" edge 'segment = cloud' "floating_hook = $PROGRAM_DIR/hook" 'floating_user = daemon'; done
	lab_in r-fra ip route add blackhole "$LAB_VIP4" metric 1
	lab_in r-fra ip route add blackhole "$LAB_VIP6" metric 1
}

announce_routed() { :; }

start_edgefwd() { LAB_FROM=$EDGEFWD_FROM lab_start "$1" edgefwd; } # NODE
start_edgeproxy() { # NODE
	lab_app "proxy-$1" "$1" sh -c 'echo -10 2>/dev/null >/proc/self/autogroup; exec "$@"' sh \
		"$(lab_programs "$1")edgeproxy" "$LAB_DIR/$1/edgeproxy.sock"
	soon chown nobody "$LAB_DIR/$1/edgeproxy.sock"
}
stop_edgeproxy() { lab_app_kill "proxy-$1" && soon lab_gone "$(<"$LAB_DIR/app-proxy-$1.pid")" && rm "$LAB_DIR/$1/edgeproxy.sock"; } # NODE
start_edged() { lab_wait_edgefwd "$1" && lab_start "$1" edged && soon lab_ctl "$1" status; } # NODE

# On a long path, the first handshakes of two peers can cross. The tunnel is then really down until one of them is repeated.
tunnel_works() { lab_in "$1" socat -u /dev/null "TCP:$(lab_mesh4 "$2"):9,connect-timeout=1" 2>&1 | grep refused; } # NODE OTHER

write_conf() { # NODE
	lab_conf "$1"
	sed -i '/^flows_new =/d' "$LAB_DIR/$1/edge.conf" # Other labs have a quarter of the default.
	[ "${ROLE[$1]}" != edge ] || sed -i '/^uplink =/d; /^bridge =/d' "$LAB_DIR/$1/edge.conf"
}

start_all() {
	local node other
	lab_mesh
	for node in "${LAB_NODES[@]}"; do
		[[ ${LAB_EXTRA[$node]} != *ephemeral* ]] || connect_ephemeral "$node" || return 1
	done
	for node in "${LAB_NODES[@]}"; do
		for other in "${LAB_NODES[@]}"; do soon tunnel_works "$node" "$other" || return 1; done
	done
	for node in "${LAB_NODES[@]}"; do
		[ "${ROLE[$node]}" = edge ] || configure "$node" worker "check_dir = $PROGRAM_DIR"
		write_conf "$node"
		start_edgefwd "$node"
		start_edgeproxy "$node" || return 1
	done
	for node in "${LAB_NODES[@]}"; do
		# The default queue of wireguard-go's device overflows if the machine's host pauses its CPU for a second.
		lab_in "$node" ip link set "${LAB_WG_DEV[$node]}" txqueuelen 20000
		start_edged "$node" || return 1
	done
}

# Programs and maps are gone. A managed node keeps only the peer by which it has joined.
shut_down() { # NODE
	local device=${LAB_WG_DEV[$1]} peer
	lab_kill "$1" edged TERM && lab_kill "$1" edgefwd TERM || return 1
	lab_in "$1" "$(lab_programs "$1" "$EDGEFWD_FROM")edgefwd" -c "$LAB_DIR/$1/edge.conf" --detach || return 1
	[ "$LAB_WG" = managed ] && ! grep -q summaries "$LAB_DIR/$1/edge.conf" || return 0
	for peer in $(lab_in "$1" wg show "$device" peers); do lab_in "$1" wg set "$device" peer "$peer" remove; done
	lab_peer "$1" fra-1
}

upgrade() { # NODE
	local others=" $LAB_OLD "
	LAB_OLD=${others/ $1 / }
	lab_kill "$1" edgefwd TERM && start_edgefwd "$1" && lab_wait_edgefwd "$1" || return 1
	stop_edgeproxy "$1" && start_edgeproxy "$1" && lab_kill "$1" edged USR1 && start_edged "$1"
}

# To the other nodes, the machine has lost power.
unplug() { # NODE
	local switch
	: >"$LAB_DIR/unplugged-$1"
	for switch in $(switches_of "$1"); do
		lab_in "$switch" nft "table netdev unplugged {
			chain in { type filter hook ingress device $1 priority -500; policy drop; }
			chain out { type filter hook egress device $1 priority -500; policy drop; }; }" || return 1
	done
}
plug() { # NODE
	local switch
	rm "$LAB_DIR/unplugged-$1"
	for switch in $(switches_of "$1"); do lab_in "$switch" nft delete table netdev unplugged || return 1; done
}
switches_of() { # NODE
	echo "r-${1%-*}"
	[[ ${LAB_EXTRA[$1]} != *site_device* ]] || echo site
}

# The disk becomes full under a running edged, which notices it at its next change.
fill_disk() { # NODE
	soon disk_cut_log "$1" && disk_break "$1" full && soon changes_in_memory "$1" && soon disk_is_reported "$1" true
}
changes_in_memory() { # NODE
	disk_break "$1" full && lab_ctl "$1" filter add deny 192.0.2.254/32 && lab_ctl "$1" filter rm 192.0.2.254/32 | grep 'not durable'
}
restart_on_bad_disk() { # NODE FAULT SIGNAL
	soon disk_cut_log "$1" && lab_kill "$1" edged "$3" && disk_break "$1" "$2" && start_edged "$1" && soon disk_is_reported "$1" true
}
repair_disk() { disk_repair "$1" && soon disk_is_reported "$1" false; } # NODE

toggle_site() {
	if lab_in site ip link show br0 up | grep -q .; then lab_in site ip link set br0 down; else lab_in site ip link set br0 up; fi
}

rotate_keys() { # NODE
	local old new
	old=$(lab_ctl "$1" --json keys list | jq -r '.keys[]|select(.state=="seals")|.id')
	lab_ctl "$1" keys add || return 1
	new=$(lab_ctl "$1" --json keys list | jq -r --arg o "$old" '[.keys[]|select(.id!=$o and .state!="going")|.id][-1]')
	soon lab_ctl "$1" keys use "$new" && soon lab_ctl "$1" keys rm "$old"
}

# Prints descriptors, kilobytes, pins and map entries. Flow tables are left out, because they fill up to their size.
resources() { # NODE DAEMON
	local pid map
	pid=$(<"$LAB_DIR/$1/$2.pid")
	find "/proc/$pid/fd" | wc -l
	awk '/VmRSS/ { print $2 }' "/proc/$pid/status"
	find "$LAB_DIR/bpf/$1" | wc -l
	for map in dp_vipmap dp_known dp_num dp_quic dp_filter dp_vip dp_svc dp_node dp_backend; do
		bpftool -j map dump pinned "$LAB_DIR/bpf/$1"/v*/maps/$map
	done | jq -s '[.[][]|select(any(.value[]; . != "0x00"))]|length'
}

# The counters show whether a program, a socket or a device has dropped a packet.
save_counters() { # NODE
	{
		lab_ctl "$1" stats
		lab_in "$1" nstat -as
		lab_in "$1" ip -s link
	} >"$LAB_DIR/$1/counters.log" 2>&1 || true
}

lab_on_failure() { :; } # mesh.py keeps the logs
declare -A ROLE
LAB_SIZES=$'rows = 1048576\nservices = 512\nbackends = 2048\npages = 1024\n'
trap '' PIPE
lab_up
trap 'lab_down; find "$EDGE_CGROUP.slice" -depth -type d -delete 2>/dev/null' EXIT
PROGRAM_DIR=$LAB_DIR/programs/state # /run may forbid executing files
mkdir -p "$PROGRAM_DIR" && mount -t tmpfs -o mode=755 programs "$PROGRAM_DIR" && cp /bin/true "$PROGRAM_DIR" || exit 1
while read -r command; do
	eval "$command" </dev/null 2>&1
	printf '\nexit %d\n' $?
done
