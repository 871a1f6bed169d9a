#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Follows docs/how-to/firewall.md with Debian's ufw, firewalld and nftables. Each firewall gets a mesh of three bare machines:
# an edge, a worker with backends on the host, and a worker with backends in a container.
# The edge and the first worker run the rules that edgectl prints, and the second worker runs those of the page.
# Long: it downloads the firewalls, and sets up and joins nine machines
. tests/net/rented.sh

PAGE=docs/how-to/firewall.md
CACHE=$PWD/build/firewall-packages
declare -A NETWORK=([ufw]=1 [firewalld]=2 [nft]=3)

# The steps of the packages' installation scripts.
finish_firewalls() {
	local name
	[ ! -d lib ] || cp -a lib usr || return
	for name in ip{,6}tables{,-save,-restore}; do ln -sf xtables-nft-multi "usr/sbin/$name"; done
	cp usr/share/ufw/iptables/*.rules usr/share/ufw/ufw.conf etc/ufw && /usr/bin/python3 -m compileall -q usr/lib/python3
}
unpack_firewalls() {
	unpack_packages "$CACHE" finish_firewalls ufw firewalld python3-firewall python3-nftables \
		iptables libip4tc2 libip6tc2 libnetfilter-conntrack3 libnfnetlink0
}

# The programs are visible only inside the machine, whose /etc, /run and network are its own.
add_programs() { # MACHINE
	on "$1" sh -ec 'mount -t overlay -o "lowerdir=$1/usr:/usr" overlay /usr; cp -a "$1/etc/." /etc' sh "$CACHE"
}

enable_ufw() { # MACHINE
	[ "$1" != "$edge" ] || on "$1" sed -i s/^IPV6=yes/IPV6=no/ /etc/default/ufw
	# A wider rule denies all ports. The host also has a rule that comes too late, and one that denies just its port.
	on "$1" ufw deny from any || return
	[ "$1" != "$host" ] || on "$1" sh -ec 'ufw allow 5353/udp; ufw deny 5353/tcp' || return
	on "$1" ufw --force enable
}

enable_firewalld() { # MACHINE
	echo '<busconfig><listen>unix:path=/run/dbus/system_bus_socket</listen><policy context="default">
		<allow own="*"/><allow send_destination="*"/><allow receive_sender="*"/></policy></busconfig>' >"$LAB_DIR/$1/bus.conf"
	on "$1" sh -ec 'mkdir /run/dbus; dbus-daemon --config-file=/mnt/bus.conf --fork
		firewalld --nofork --log-target file --log-file /mnt/firewalld.log &' >"$LAB_DIR/$1/bus.log" 2>&1 </dev/null
	lab_wait "firewalld on $1" 60 on "$1" firewall-cmd --state || return
	[ "$1" = "$boxes" ] || on "$1" firewall-cmd --zone=dmz --add-interface=eth0
}

enable_nft() { # MACHINE
	on "$1" nft -f - <<-RULES
		table inet filter {
			chain input {
				type filter hook input priority 0; policy drop;
				ct state established,related accept
				iifname lo accept
				meta l4proto ipv6-icmp accept
			}
			chain forward { type filter hook forward priority 0; policy drop; }
		}
	RULES
	[ "$1" = "$boxes" ] || on "$1" nft -f - <<-RULES
		table ip6 second { chain arriving { type filter hook input priority 5; iifname != lo meta l4proto { tcp, udp } ct state new reject; }; }
		table ip bans { chain input { type filter hook input priority -1; ip saddr 198.51.100.99 drop; }; }
	RULES
}

# in_parallel FUNCTION ARGUMENT...: calls the function once for each argument, and names the calls that fail.
in_parallel() {
	local argument pid pids=() rc=0
	for argument in "${@:2}"; do
		{ "$1" "$argument" || { echo "failed: $1 $argument"; false; }; } &
		pids+=($!)
	done
	for pid in "${pids[@]}"; do wait "$pid" || rc=1; done
	return $rc
}

# each_mesh FUNCTION: calls the function for each firewall, with the variables below.
each_mesh() {
	local step=$1
	in_parallel in_mesh ufw firewalld nft
}
in_mesh() { # FIREWALL
	local firewall=$1 edge=$1-edge host=$1-host boxes=$1-boxes net4=10.${NETWORK[$1]} net6=2001:db8:${NETWORK[$1]}
	local vip4=$net4.1.2 vip6=$net6:1::2
	"$step"
}

follow_page() { # PROMPT MACHINE: runs the page's commands for this firewall
	local commands
	commands=$(grep "^$1# ${firewall/firewalld/firewall-cmd} " "$PAGE" | cut -d' ' -f2-)
	[ -n "$commands" ] && on "$2" sh -ec "$commands"
}
follow_advice() { # MACHINE FILE: runs the distinct commands that edgectl has printed
	local commands
	commands=$(grep -E '^ +(sed|ufw|firewall-cmd|nft) ' "$LAB_DIR/$1/$2" | awk '!seen[$0]++')
	cat "$LAB_DIR/$1/$2"
	[ -n "$commands" ] && [[ $commands != *bans* ]] && on "$1" sh -ec "$commands"
}

add_container() {
	lab_add_space "$boxes-box"
	lab_in "$boxes" ip link add br0 up type bridge
	lab_link "$boxes" box0 "$boxes-box" eth0
	lab_in "$boxes" ip link set box0 master br0
	lab_addr "$boxes" br0 10.88.0.1/24 fd88::1/64
	lab_addr "$boxes-box" eth0 10.88.0.2/24 fd88::2/64
	lab_in "$boxes-box" ip route add default via 10.88.0.1
	lab_in "$boxes-box" ip -6 route add default via fd88::1
}

start_application() { # SPACE
	lab_echo "$1" "$1" 5353
	lab_app "tcp-$1" "$1" socat TCP6-LISTEN:5353,ipv6only=0,fork,reuseaddr "SYSTEM:echo $1"
}

add_machines() {
	machine "$edge" internet "$vip4" "$vip6"
	machine "$host" internet "$net4.2.2" "$net6:2::2"
	machine "$boxes" internet "$net4.3.2" "$net6:3::2"
	add_container
	start_application "$host"
	start_application "$boxes-box"
	in_parallel add_programs "$edge" "$host" "$boxes"
}

join_mesh() { # MACHINE
	on "$1" edgectl mesh join "$(sed -n 's/^edgectl mesh join \([^ ]*\) .*/\1/p' "$LAB_DIR/$edge/init.log")" --region ams 2>"$LAB_DIR/$1/advice" ||
		! cat "$LAB_DIR/$1/advice"
}

add_service() { # MACHINE PORT ADDRESS ADDRESS6
	on "$1" edgectl service add "$1" --vip shared --vip shared6 --port "udp/$2" --port "tcp/$2" &&
		on "$1" edgectl backend add "$1" "$3:5353" --check tcp &&
		on "$1" edgectl backend add "$1" "[$4]:5353" --check tcp
}

answers() { # PORT SPACE: prints how many of four requests (UDP and TCP, IPv4 and IPv6) the application answers
	{
		printf whoami | lab_in client "$OUT/lab/udpask" "$vip4" "$1" 1000 &
		printf whoami | lab_in client "$OUT/lab/udpask" "$vip6" "$1" 1000 &
		lab_in client socat -u -T 1 "TCP:$vip4:$1,connect-timeout=1" - &
		lab_in client socat -u -T 1 "TCP:[$vip6]:$1,connect-timeout=1" - &
		wait
	} 2>/dev/null | grep -o "$2" | wc -l
}
is_served() { is "$(answers "$@")" 4; } # PORT SPACE

is_all_passing() { is "$(on "$edge" edgectl --json backend list | jq '[.backends[] | select(.health == "passing")] | length')" 4; }

start_firewalls() { in_parallel "enable_$firewall" "$edge" "$host" "$boxes"; }
init_mesh() { on "$edge" edgectl mesh init --region ams --share "$vip4" --share "$vip6" >"$LAB_DIR/$edge/init.log" 2>"$LAB_DIR/$edge/advice"; }
gossip_is_blocked() { like "$(on "$edge" edgectl doctor)" '*drops*UDP port 51820*drops other nodes? packets to * port 7946*'; }
run_node_commands() { follow_advice "$edge" advice && follow_page node "$boxes"; }
edge_is_open() { is "$(on "$edge" edgectl doctor | grep -cE '^ok .*port (51820|7946)')" 3; }
join_advises() { is "$(grep firewall "$LAB_DIR/$boxes/advice")" '' && follow_advice "$host" advice; }
join_workers() { in_parallel join_mesh "$host" "$boxes"; }
add_services() {
	add_service "$host" 53 "$net4.2.2" "$net6:2::2" && add_service "$boxes" 54 10.88.0.2 fd88::2 &&
		lab_wait 'four passing backends' 30 is_all_passing
}
container_serves() { lab_wait 'four replies' 30 is_served 54 "$boxes-box"; }
host_is_blocked() { is "$(answers 53 "$host")" 0; }
run_worker_commands() {
	! on "$host" edgectl doctor >"$LAB_DIR/$host/doctor" && follow_advice "$host" doctor && follow_page worker "$boxes"
}
host_serves() { lab_wait 'four replies' 30 is_served 53 "$host"; }
is_healthy() { lab_wait 'no problems' 30 no_problems "$edge" "$host" "$boxes"; }

packaging/deps.sh dbus-daemon:dbus-daemon /usr/lib/python3/dist-packages/dbus:python3-dbus /usr/lib/python3/dist-packages/gi:python3-gi >&2 &&
	unpack_firewalls >&2 || lab_die 'ufw and firewalld cannot be unpacked'
internet
each_mesh add_machines || lab_die 'the machines cannot be set up'
ok 'the firewalls start' each_mesh start_firewalls
ok 'mesh init' each_mesh init_mesh
ok 'control: without the rules, doctor finds the gossip port blocked' each_mesh gossip_is_blocked
ok 'the commands for every node' each_mesh run_node_commands
ok 'the rules from mesh init open both ports' each_mesh edge_is_open
ok 'the workers join' each_mesh join_workers
ok 'mesh join prints rules only where they are missing' each_mesh join_advises
ok 'all backends pass their checks' each_mesh add_services
ok 'the container serves without a rule for it or for the VIP' each_mesh container_serves
ok "control: without the worker's rules, the host serves no client" each_mesh host_is_blocked
ok 'the commands for a worker' each_mesh run_worker_commands
ok 'the host serves' each_mesh host_serves
ok 'status reports no problem' each_mesh is_healthy
tap_end
