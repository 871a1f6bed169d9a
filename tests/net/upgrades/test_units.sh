#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The Debian package and its units under real systemd: installed, upgraded under traffic, rebooted, removed, purged.
# With EMULATED=1, as in `make test-platforms`, the machine runs Debian's own kernel.
# Long: it builds two packages and boots twice
#
#   c ── pub0, node a, wg0 ── node b     a is the machine; b and the client c are namespaces on it. b runs until a has ended,
#                                        and writes down what it hears of a.
set -u
if [ -z "${VM_BOOT-}" ]; then
	out=${OUT:-build/std}
	stage=$(mktemp -d "$out/units.XXXXXX")
	trap 'rm -rf "$stage"' EXIT
	tests/lab/make_packages.sh "$stage" || exit 1
	machine=(tests/lab/systemd.sh)
	[ -z "${EMULATED-}" ] || machine=(tests/vm/vm.sh --systemd --seconds "${SECONDS_MAX:-1200}")
	"${machine[@]}" "OUT=$out tests/net/upgrades/test_units.sh $stage"
	exit
fi

VIP=198.51.100.53 heard=/var/log/b lab=$PWD/$OUT/lab
touch /root/tap
ok() { # NAME COMMAND...
	local name=$1 n out
	shift
	n=$(($(wc -l </root/tap) + 1))
	if out=$("$@" 2>&1); then
		echo "ok $n - $name" | tee -a /root/tap
	else
		echo "not ok $n - $name" | tee -a /root/tap
		{ printf '%s\n' "$out"; journalctl -q -o cat -n 25 -u edged -u edgefwd -u 'wg-quick@*'; tail -n 5 $heard; } | cut -c1-300 | sed 's/^/# /'
	fi
}
end() {
	echo "1..$(wc -l </root/tap)"
	! grep -q '^not' /root/tap
	exit
}
until_true() { # SECONDS COMMAND...
	local end=$((SECONDS + $1))
	shift
	until "$@" >/dev/null 2>&1; do
		[ $SECONDS -lt $end ] || { "$@"; return 1; }
		sleep 0.5 # a question takes two processes, and one takes an emulator 50 ms
	done
}
property() { systemctl show -p "$2" --value "$1"; } # UNIT PROPERTY
up() { systemctl is-active edgefwd edged && edgectl status; }
b_sees() { edgectl --socket /var/lib/b/sock --json node list | jq -e --arg s "$1" 'any(.nodes[]; .name == "a" and .state == $s)'; }
answers() { printf whoami | ip netns exec c "$lab/udpask" $VIP 53 1000 | grep -q '^here '; }
grows() { # three VIPs with these ports need more than half of the first 512 pages
	edgectl service add wide --vip 198.51.100.61 --vip 198.51.100.62 --vip 198.51.100.63 --port tcp/1-16000 --port udp/1-16000 &&
		until_true 400 journalctl -u edged -g 'maps_grown.*pages=1024' && edgectl service rm wide && answers
}
heard_since() { tail -n "+$(($(cat /root/mark) + 1))" $heard | grep 'agent member node=a '; } # since mark
mark() { wc -l <$heard >/root/mark; }
never_left() { ! heard_since | grep 'state=left'; }

# This machine's packages are many, and dpkg reads the files of all: it gets a list of its own, without what ours depends on.
package() { dpkg --admindir=/var/lib/dpkg-test --force-depends "$@"; }
installs() { # PACKAGE
	mkdir -p /var/lib/dpkg-test/{info,updates,triggers} && touch /var/lib/dpkg-test/{status,available} || return 1
	rm -f /usr/sbin/policy-rc.d # where this machine is a container, it forbids packages to start anything
	package -i "$1" && id edge && [ "$(systemctl is-enabled edgefwd edged | uniq)" = enabled ] &&
		[ "$(systemctl is-active edgefwd edged | uniq)" = inactive ]
}
prepare() {
	local u
	install -d /etc/edge /etc/wireguard
	openssl rand -hex 32 | install -m 640 -g edge /dev/stdin /etc/edge/cluster.key
	install -d -o edge /var/lib/b
	# The check passes if ptrace (101) on no process fails with EPERM. Without the filter it fails with ESRCH.
	install -D /dev/stdin /etc/edge/checks/filtered <<-'E'
		#!/bin/sh
		exec perl -e 'syscall(101, 3, 0, 0, 0); exit($! == 1 ? 0 : 2)'
	E
	for u in a b; do wg genkey >/root/$u.key; done
	cat >/etc/edge/edge.conf <<-E
		[node]
		name = a
		region = r
		read_group = adm
		[mesh]
		device = wg0
		address = 10.77.1.1
		cluster = test
		key_file = /etc/edge/cluster.key
		seed = 10.77.1.2:7946
		[edge]
		public = pub0
		vip_prefix = 198.51.100.0/24
		[worker]
		uplink = pub0
		check_dir = /etc/edge/checks
		[forwarder]
		rows = 65536
		flows = 4096
		flows_new = 4096
	E
	sed -i 's/^device = wg0$/Device\t= "wg0"\r/' /etc/edge/edge.conf # as some editors save it
	cat >/etc/edge/b.conf <<-E
		[node]
		name = b
		region = r
		state_dir = /var/lib/b
		control = /var/lib/b/sock
		[mesh]
		device = wgb
		address = 10.77.1.2
		cluster = test
		key_file = /etc/edge/cluster.key
		seed = 10.77.1.1:7946
	E
	cat >/etc/wireguard/wg0.conf <<-E
		[Interface]
		PrivateKey = $(cat /root/a.key)
		Address = 10.77.1.1/24
		ListenPort = 51820
		[Peer]
		PublicKey = $(wg pubkey </root/b.key)
		AllowedIPs = 10.77.1.2/32
		Endpoint = 10.1.0.2:51820
	E
	cat >/root/net.sh <<-E
		set -e
		for n in b c; do ip netns add \$n; ip -n \$n link set lo up; done
		ip link add pub0 type veth peer name eth0 netns c
		ip link add up0 type veth peer name eth0 netns b
		ip addr add 192.0.2.1/24 dev pub0
		ip addr add 10.1.0.1/24 dev up0
		ip -n c addr add 192.0.2.2/24 dev eth0
		ip -n b addr add 10.1.0.2/24 dev eth0
		ip link set pub0 up
		ip link set up0 up
		ip -n c link set eth0 up
		ip -n b link set eth0 up
		ip -n c route add default via 192.0.2.1
		ip -n b link add wgb type wireguard || ip netns exec b wireguard-go wgb
		ip netns exec b wg set wgb private-key /root/b.key listen-port 51820 peer $(wg pubkey </root/a.key) \
			endpoint 10.1.0.1:51820 allowed-ips 10.77.1.1/32
		ip -n b addr add 10.77.1.2/24 dev wgb
		ip -n b link set wgb up
	E
	unit net 'Type=oneshot\nRemainAfterExit=yes\nExecStart=/bin/bash /root/net.sh' 'Before=network.target'
	# It ends after edged, and so hears the last of it.
	unit b "ExecStart=ip netns exec b edged -c /etc/edge/b.conf\nStandardError=append:$heard" 'After=net.service\nBefore=edged.service wg-quick@wg0.service'
	unit app "ExecStart=$lab/udpecho 5300 here" 'After=net.service'
	systemctl daemon-reload && systemctl enable --now net b app
}
unit() { # NAME SERVICE UNIT
	printf "[Unit]\n$3\n[Service]\n$2\n[Install]\nWantedBy=multi-user.target\n" >"/etc/systemd/system/$1.service"
}

# systemd itself gives up after five starts within ten seconds.
fail_quickly() {
	local u
	for u in edgefwd edged; do
		mkdir -p /run/systemd/system/$u.service.d
		printf '[Service]\nExecStartPre=+test -e /run/allowed\n' >/run/systemd/system/$u.service.d/test.conf
	done
	systemctl daemon-reload && systemctl start --no-block edgefwd edged
	until_true 90 failed_often edgefwd && until_true 90 failed_often edged
}
failed_often() { [ "$(property "$1" NRestarts)" -gt 6 ]; }
lacks_device() { touch /run/allowed && until_true 90 says edgefwd wg0 && until_true 90 says edged wg0; }
says() { property "$1" StatusText | grep "$2"; }
device_comes() { systemctl enable --now wg-quick@wg0 && until_true 90 up && until_true 90 b_sees alive; }
serves() {
	edgectl service add dns --vip $VIP --port udp/53 && edgectl backend add dns 192.0.2.1:5300 --unit app --check udp && until_true 90 answers
}
proxy_rests() { [ "$(property edgeproxy ActiveState) $(stat -c '%U %a' /run/edge/edgeproxy.sock)" = 'inactive edge 600' ]; }
relays() { printf whoami | ip netns exec c "$lab/udpask" $VIP 54 1000 | grep '^here .*127.0.0.1'; }
proxies() {
	edgectl service add relayed --vip $VIP --port udp/54 && install -d /etc/edge/services.d &&
		printf '[backend relayed 192.0.2.1]\nproxy = 127.0.0.1:5300\n' >/etc/edge/services.d/relayed.conf &&
		systemctl reload edged && until_true 90 relays
}
figures() { curl -sf http://127.0.0.1:7947/metrics | grep -x 'edge_service_usable_backends{service="dns"} 1' && curl -sf http://127.0.0.1:7947/; }
check_is_filtered() {
	edgectl service add job --vip 198.51.100.54 --port udp/53 &&
		edgectl backend add job 192.0.2.1:5301 --check exec:run=filtered,interval=10s,timeout=5s && until_true 90 job_passes &&
		edgectl backend rm job/192.0.2.1:5301 --force && edgectl service rm job
}
job_passes() { edgectl --json backend list | jq -e 'any(.backends[]; .service == "job" and .health == "passing")'; }
# Not trace: it loads a BPF program on first use, which can take an emulator longer than edgefwd's watchdog allows.
diagnoses() { edgectl verify && edgectl hist on && edgectl hist off && systemctl reload edged; }
reader() { setpriv --reuid 4242 --regid 4242 --groups adm edgectl "$@"; }
reads_only() { reader service list && reader service set dns udp_idle=9 2>&1 | grep 'read-only access'; }
starts_read_only() {
	local folder rc=0
	systemctl stop edged || return 1
	for folder in /tmp /var/tmp /var/lib/edge; do mount --bind -o ro $folder $folder || return 1; done
	systemctl start edged && until_true 90 answers && edgectl --json status | jq -e .store.is_broken || rc=1
	systemctl stop edged && umount /tmp /var/tmp /var/lib/edge && systemctl start edged && until_true 90 answers && return $rc
}
# The script runs as a command of edgefwd's unit, so the same restrictions apply to it.
edgefwd_is_confined() {
	local drop_in=/run/systemd/system/edgefwd.service.d/confined.conf
	cat >/run/confined.sh <<-'E'
		set -ex
		/etc/edge/checks/filtered
		if touch /run/outside; then exit 1; fi
		if [ -e /sys/module/wireguard ]; then ip link add wg1 type wireguard; else wireguard-go wg1; fi
		WG_I_PREFER_BUGGY_USERSPACE_TO_POLISHED_KMOD=1 wireguard-go wg2
		for device in wg1 wg2; do
			wg genkey | wg set $device private-key /dev/stdin listen-port 0
			ip link set $device up
			ip link del $device
		done
		touch /run/edge/confined
	E
	mkdir -p ${drop_in%/*}
	printf '[Service]\nExecStartPost=-/bin/sh /run/confined.sh\n' >$drop_in
	systemd-detect-virt --container || modprobe -a tun wireguard || return 1
	systemctl daemon-reload && systemctl restart edgefwd
	rm $drop_in && systemctl daemon-reload && rm /run/edge/confined && until_true 90 up && until_true 90 answers
}
# The router's BIRD has one of the usual sockets too, but in another network namespace. Only that BIRD starts at boot.
start_birds() {
	local session='protocol device {} protocol bgp up { connect delay time 1; connect retry time 1; ipv4 { import all; export all; };'
	mkdir -p /etc/bird
	printf 'BIRD_RUN_USER=bird\nBIRD_RUN_GROUP=bird\n' >/etc/bird/envvars
	echo "$session local as 1; neighbor 192.0.2.2 as 2; } protocol kernel { learn; ipv4 { import where krt_source = 237; }; }" >/etc/bird/bird.conf
	echo "$session local as 2; neighbor 192.0.2.1 as 1; }" >/root/router.conf
	unit router 'ExecStart=ip netns exec c bird -f -c /root/router.conf -s /run/bird.ctl' 'After=net.service'
	systemctl enable --now router && systemctl start bird
}
bgp_is() { edgectl --json status | jq -r '"\(.bgp[0].daemon) \(.announcements[0].edges[0].state)"' | grep -x "$*"; }
bird_refuses_edged() { birdc show status && setpriv --reuid edge --regid edge --init-groups birdc show status 2>&1 | grep 'Permission denied'; }
upgrades() { # PACKAGE: 20 questions a second meanwhile
	local asking upgraded
	mark
	until [ -e /root/upgraded ]; do ip netns exec c "$lab/failprobe" udp $VIP 53 20 5 || break; done >/root/asked 2>&1 &
	asking=$!
	until_true 10 grep -q begun /root/asked
	package -i "$1" && until_true 90 up && until_true 90 runs_next && until_true 90 answers
	upgraded=$?
	touch /root/upgraded
	wait $asking
	cat /root/asked
	[ $upgraded -eq 0 ] && grep -q '^sent' /root/asked && ! grep '^sent' /root/asked | grep -v ' lost 0 '
}
runs_next() { journalctl -q -o cat -u edgefwd | grep 'edgefwd upgraded '; }
stops() { systemctl stop edged && until_true 90 b_sees headless && never_left; }
starts() { systemctl start edged && until_true 90 b_sees alive; }
leaves() { systemctl kill -s TERM edged && until_true 90 b_sees left && until_true 90 is_over; }
is_over() { [ "$(property edged ActiveState)" = inactive ]; }

if [ "$VM_BOOT" = 1 ]; then
	ok 'the package makes the user, and starts nothing without a configuration' installs "$1/edge.deb"
	ok 'a configuration' prepare
	ok 'both daemons fail seven times at once, and are started again' fail_quickly
	ok '  without their WireGuard device as well, and say so' lacks_device
	ok '  and run once it is there' device_comes
	ok 'a service with a backend here' serves
	ok 'BIRD starts from its own unit' start_birds
	ok 'its figures and the status page, out of its sandbox' until_true 90 figures
	ok 'an exec check runs, under the system call filter' check_is_filtered
	ok 'diagnostic commands and a reload work under the filter' until_true 60 diagnoses
	ok 'a member of the read-only group can read but not write' reads_only
	ok 'edgefwd is filtered, cannot write to /run, and can still create WireGuard devices' edgefwd_is_confined
	ok 'edged starts while its state and /tmp are read-only' starts_read_only
	ok 'a table grows inside both sandboxes' grows
	ok 'edgeproxy does not run without a proxied backend' until_true 30 proxy_rests
	ok '  and serves one from services.d, on a low port' proxies
	ok 'edgefwd finds and reads BIRD from inside its sandbox' until_true 90 bgp_is bird announced
	ok "  and user edge cannot open BIRD's socket" bird_refuses_edged
	relay=$(property edgeproxy MainPID)
	ok 'upgrade of the package: the new programs take over, and no question is lost' upgrades "$1/next.deb"
	ok '  and b did not hear that a leaves' never_left
	ok '  and edgeproxy was not restarted' test "$(property edgeproxy MainPID)" = "$relay"
	systemctl kill -s KILL edgeproxy
	ok 'a killed edgeproxy returns' until_true 30 relays
	ok 'stop of edged: b hears no leave, and sees it headless' stops
	ok '  and alive once it is started' starts
	ok 'SIGTERM: a leaves, and edged stays away' leaves
	ok '  and is back once it is started' starts
	mark
	systemctl reboot
	exit
fi
left() {
	heard_since
	heard_since | head -n 1 | grep -q 'state=left'
}
ok 'reboot: the first that b heard was that a leaves' left
ok '  both are up again by themselves' until_true 120 up
at_once() { [ "$(property edgefwd NRestarts) $(property edged NRestarts)" = '0 0' ]; }
ok '  and waited for wg-quick, which makes the device' at_once
ok '  b sees a alive' until_true 90 b_sees alive
ok '  and the service answers' until_true 90 answers
ok '  and so does the proxied one' until_true 90 relays
ok '  status reports that BIRD has not started' until_true 90 bgp_is stopped missing

# The provider's API runs at the client. A namespace behind a bridge stands for a container of the mock engine.
prepare_extras() {
	ip netns add box
	ip link add br0 up type bridge
	ip link add box0 up master br0 type veth peer name eth0 netns box
	ip addr add 10.88.0.1/24 dev br0
	ip -n box -batch - <<<$'link set eth0 up\naddr add 10.88.0.2/24 dev eth0\nroute add default via 10.88.0.1'
	touch /root/broken
	systemd-run -u box ip netns exec box "$lab/udpecho" 7 box
	systemd-run -u engine python3 "$PWD/tests/lab/mock_engine.py" /run/docker.sock 44 52
	systemd-run -u provider ip netns exec c python3 "$PWD/tests/lab/provider.py" /root a=192.0.2.1
	sed 's|^API=.*|API=http://192.0.2.2|' packaging/floating-hook.example | install -D /dev/stdin /usr/local/libexec/edge-hook
	echo 'Authorization: Bearer secret' | install -m 640 -g edge-hook /dev/stdin /etc/edge-hook.header
	sed -i -e '/^\[edge]/a segment = cloud\nfloating_hook = /usr/local/libexec/edge-hook' -e '/^\[worker]/a bridge = br0' \
		-e '$a [containers]\nallow = box' /etc/edge/edge.conf
	ip -n c route del default
	systemctl restart edgefwd edged
}
labels_a_container() {
	local MOCK=/run/docker.sock
	mock_box box 10.88.0.2 "$(property box MainPID)" edge.service=box | mock_put
}
box_answers() { printf whoami | ip netns exec c "$lab/udpask" $VIP 7 1000 | grep '^box '; }
# shellcheck source=tests/net/labels.sh
. tests/net/labels.sh
# With --node, edgefwd runs doctor and edged runs clients, each inside its sandbox.
findings() { edgectl --json doctor "$@" | jq -r '.findings[] | "\(.level) \(.what)"' | sed 's/[0-9]\+/N/g'; }
same_findings() { diff <(findings) <(findings --node a) && findings --node a | grep 'programs: '; }
ok 'doctor --node finds what doctor finds' until_true 30 same_findings
ok 'clients --node takes a sample' edgectl clients "$(edgectl --json service list | jq -r '.services[0].name')" --node a --seconds 1s
ok 'control: edgelabels does not run without [containers]' test "$(property edgelabels ActiveState)" = inactive
ok 'labels and a floating address are configured' prepare_extras
ok "  the example hook gets the address from inside edgefwd's sandbox" until_true 90 answers
ok '  a service is added' edgectl service add box --vip $VIP --port udp/7
ok '  a container is labelled' until_true 30 labels_a_container
ok '  and edgelabels makes it a backend from inside its sandbox' until_true 90 box_answers

# Other tests may share this kernel, so only the programs that use this node's maps count.
own_programs() { bpftool -j prog show | jq --slurpfile maps /root/maps '.[] | select(any(.map_ids[]?; IN($maps[].id))).name'; }
notes_maps() { find /sys/fs/bpf/edge -type f -exec bpftool -j map show pinned {} \; | jq 'select(.id)' >/root/maps && own_programs | grep dp_; }
ok 'control: its programs are found in the kernel' notes_maps
removes() { mark; package -r edge && until_true 10 left; }
is_off() {
	local of_ours
	of_ours=$(own_programs; ls -d /sys/fs/bpf/edge /run/edge; ip route show table all proto 237; ip route show table all proto 238; pgrep -l 'edgefwd|edgeproxy')
	[ -z "$of_ours" ] || { echo "$of_ours"; return 1; }
	ls /etc/edge/edge.conf /var/lib/edge/node.key
}
purges() {
	local of_ours
	systemctl stop b && rm -r /var/lib/b /etc/edge-hook.header && package -P edge || return 1
	of_ours=$(getent passwd edge; getent group edge; find /etc /run /var/lib -xdev -maxdepth 3 -name '*edge*' -newer /root/net.sh)
	[ -z "$of_ours" ] || { echo "$of_ours"; return 1; }
}
ok 'removal of the package: b hears that a leaves' removes
ok '  nothing of it is left in the kernel; configuration and state are' is_off
ok 'purge: nothing is left' purges
end
