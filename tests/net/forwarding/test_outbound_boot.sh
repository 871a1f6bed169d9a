#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# An outbound unit of real systemd sends nothing from the home's address during a reboot, even if the edge is unreachable.
# It sends from its own sockets, and from that of a socket unit with another name.
# The same holds for a container under Docker's systemd cgroup driver.
# Long: it builds the package and boots three times
. tests/net/rented.sh
. tests/net/systemd_machines.sh
. tests/net/engines.sh
VPS=203.0.113.10 PUBLIC=198.51.100.7

make_mesh() {
	local token
	package vps -i /root/edge.deb && package home -i /root/edge.deb &&
		token=$(on vps edgectl --json mesh init --region ams --share $VPS | jq -er .token) &&
		on home edgectl mesh join "$token" --region home --containers box
}
# The network namespace stays, so the filters that kernels without tcx keep there are removed by hand.
power_off() {
	local init
	init=$(<"$LAB_DIR/home/ready")
	kill -RTMIN+4 "$init" && soon lab_gone "$init" || return
	printf 'qdisc del dev %s clsact\n' eth0 lo | lab_in home tc -force -batch -
	lab_in home ip link del edge0
	soon find "$(lab_cgroup "$LAB_TAG")/home" -depth -type d -delete
}
senders() { sed -n "${FIRST_LINE:-1}"',$s/.*received packet .* \(.*\):.*/\1/p' "$LAB_DIR/app-${1:-far}.log" | uniq | xargs; } # [RECEIVER]
senders_are() { is "$(senders)" "$1"; }
box_sends_from() { is "$(FIRST_LINE=1 senders "$1")" "$2"; } # NAME ADDRESS
has_grown() { [ "$(wc -l <"$LAB_DIR/app-${2:-far}.log")" -gt "$1" ]; } # LINES [RECEIVER]
has_no_warning() { is "$(problems home | grep 'may send')" ''; }
is_free() { on home systemctl daemon-reload && ! on home systemctl show -p After game | grep edge; }
# The lab's own rule replaces Docker's masquerading, which would need the machine's iptables.
start_docker() {
	local etc=$LAB_DIR/home/root/etc
	mkdir -p "$etc/docker" && on home groupadd -f docker || return
	echo '{"exec-opts": ["native.cgroupdriver=systemd"], "storage-driver": "vfs", "iptables": false}' >"$etc/docker/daemon.json"
	lab_in home nft 'table ip boxes { chain out { type nat hook postrouting priority srcnat; iifname docker0 oif eth0 masquerade; }; }' &&
		on home systemctl start docker && on home docker import - lab <"$LAB_DIR/image.tar" &&
		is "$(on home docker info -f '{{.CgroupDriver}}')" systemd
}
# The container sends from its first moment.
run_box() { # NAME PORT OPTION...
	on home docker run --detach --pull=never --name "$1" --stop-signal KILL "${@:3}" lab \
		sh -c "while :; do timeout 1 nslookup a.test $CLIENT:$2; sleep 0.1; done >/dev/null 2>&1"
}

internet
tests/lab/make_packages.sh "$LAB_DIR" || lab_die 'no package'
SYSTEMD_MASKED+=(dbus.{socket,service}) # not every test machine has D-Bus
machine vps internet $VPS
lab_engine_prepare
export SYSTEMD_LAYER=$LAB_ENGINE_CACHE/root/usr
home home $PUBLIC 192.168.1.20
lab_app far client socat -d -d -u UDP4-RECV:9 /dev/null
lab_app plain client socat -d -d -u UDP4-RECV:10 /dev/null
lab_app box client socat -d -d -u UDP4-RECV:11 /dev/null
UNITS=$LAB_DIR/home/root/etc/systemd/system
printf '%s\n' '[Socket]' 'ListenDatagram=0.0.0.0:27015' 'Service=game.service' >"$UNITS/lobby.socket"
cat >"$LAB_DIR/home/root/root/game.py" <<-E
	import itertools, socket, time
	for s in itertools.cycle([socket.socket(fileno=3), None]):
	    (s or socket.socket(type=socket.SOCK_DGRAM)).sendto(b"x", ("$CLIENT", 9))
	    time.sleep(0.1)
E
cat >"$UNITS/game.service" <<-E
	[Unit]
	Requires=lobby.socket
	After=lobby.socket
	[Service]
	ExecStart=python3 /root/game.py
	[Install]
	WantedBy=multi-user.target
E
ok 'two machines form a mesh' make_mesh
on home systemctl -q enable --now game
ok "control: the unit sends from the home's address" soon senders_are $PUBLIC
ok 'a misspelt unit is reported' like "$(on home edgectl publish game udp/27015 --allow-closed --outbound --unit gmae 2>&1)" '*gmae.service is not running*'
ok 'it becomes outbound' on home edgectl publish game udp/27015 --allow-closed --outbound --unit game
ok "... and sends from the VIP with the socket unit's socket" soon grep "received packet .* $VPS:27015" "$LAB_DIR/app-far.log"
FIRST_LINE=$(grep -n -m 1 "$VPS:27015" "$LAB_DIR/app-far.log" | cut -d: -f1)
ok '... and with its own' soon grep -P "received packet .* $VPS:(?!27015)" "$LAB_DIR/app-far.log"
ok '... without a warning' has_no_warning
ok 'Docker starts with the systemd driver' start_docker
run_box plain 10 >/dev/null
ok "control: a container sends from the home's address" soon box_sends_from plain $PUBLIC
on home edgectl service add box --vip shared --port udp/7 >/dev/null
ok 'a container starts the outbound slice' run_box box 11 --cgroup-parent outbound.slice -l edge.service=box -l edge.port=7 -l edge.outbound=yes
ok '... and sends only from the VIP' soon box_sends_from box $VPS
ok '... without a warning' soon has_no_warning
on home docker stop plain box >/dev/null
cat >"$UNITS/unknown.service" <<-E
	[Service]
	Slice=outbound.slice
	ExecStart=bash -c 'while :; do echo >/dev/udp/$CLIENT/9; sleep 0.1; done'
	[Install]
	WantedBy=multi-user.target
E
ok 'a unit that is no backend starts in the outbound slice' on home systemctl -q enable --now unknown
ok 'home shuts down' power_off
lab_in r-home ip route add blackhole $VPS
systemd_boot "$LAB_DIR/home/root" home
disown $!
ok '... and boots without its edge' soon has_booted home $!
ok '... and starts both units' is "$(on home systemctl is-active game unknown | xargs)" 'active active'
ok '... and the container' on home sh -c 'systemctl start docker && docker start box'
lab_in r-home ip route del blackhole $VPS
ok 'the unit sends when the edge is back' soon has_grown "$(wc -l <"$LAB_DIR/app-far.log")"
ok '... and nothing has leaked' senders_are $VPS
ok 'the container sends too' soon has_grown "$(wc -l <"$LAB_DIR/app-box.log")" box
ok '... and nothing has leaked' box_sends_from box $VPS
on home docker rm --force box >/dev/null
on home sh -c 'systemctl stop game unknown outbound.slice edgefwd && rm /sys/fs/bpf/edge/*/cgroups /sys/fs/bpf/edge/*/slice-* &&
	sed -i s/=180/=1/ /run/systemd/generator/edge-outbound*.service && cp /run/systemd/generator/edge-outbound*.service /run/systemd/system &&
	systemctl daemon-reload'
for unit in game unknown; do
	ok "$unit does not start when its wait runs out" like "$(on home systemctl start $unit 2>&1)" '*dependency job*failed*'
done
ok 'the setting is turned off' on home edgectl backend set game 192.168.1.20 --no-outbound
ok '... so the unit no longer waits for edge' soon is_free
tap_end
