#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Long: it starts three container engines.
# Limit: 900 s: the first run downloads them.
# Containers of Docker and Podman as backends that are declared by hand. fra-1 is an edge and fra-2 a worker.
# edge.conf lists only podman0, and only on fra-2, where it does not exist at first.
. tests/net/net.sh
. tests/net/engines.sh

lab_up
lab_region fra
for n in fra-1 fra-2; do lab_node $n fra; done
lab_client c fra
LAB_PUBLIC[fra-2]=none
lab_mesh
for n in fra-1 fra-2; do
	lab_conf $n
	sed -i '/^bridge = /d' "$LAB_DIR/$n/edge.conf"
done
printf '[worker]\nbridge = podman0\n' >>"$LAB_DIR/fra-2/edge.conf"
for n in fra-1 fra-2; do lab_start $n edgefwd; done
for n in fra-1 fra-2; do
	ok "edgefwd starts on $n before any bridge exists" lab_wait_edgefwd "$n"
	lab_start $n edged
done
for n in fra-1 fra-2; do
	lab_wait "both nodes on $n" 30 lab_sees $n 2 || tap_end
	lab_docker $n
done
lab_podman fra-2

CLIENT=$(lab_client4 fra)
ctl() { lab_ctl fra-2 "$@"; }
ip_of() { lab_box_ip "$1" fra-2 "${@:2}"; } # dk|pm NAME [NETWORK]
service() { ctl service add "$1" --vip "198.51.100.$2" --port "$3"; }
web_says() { like "$(lab_in c curl -s -m 2 "http://198.51.100.$1/")" "$2"; } # NUMBER PATTERN
udp_says() { like "$(udp_whoami c "198.51.100.$1" 7)" "$2"; }
web_serves() { lab_wait "$2 by HTTP" 30 web_says "$1" "$2 $CLIENT *"; } # NUMBER NAME
udp_serves() { lab_wait "$2 by UDP" 30 udp_says "$1" "$2 $CLIENT *"; }
health() { lab_ctl fra-1 --json backend list "$1" | jq -r '[.backends[].health]|sort|join(" ")'; }
has_health() { is "$(health "$1")" "$2"; }
gets_health() { lab_wait "$1: $2" 30 has_health "$@"; } # SERVICE STATES
status_has() { like "$(ctl status | tr -s ' \n' ' ')" "*$1*"; }
is_stranger() { # SERVICE NUMBER
	lab_wait 'the other container in status' 30 status_has "backend $1/*now belongs to container" &&
		gets_health "$1" failing && web_says "$2" ''
}

# ---- Docker gives a freed address to the next container

shop() {
	lab_box dk fra-2 shop && service shop 1 tcp/80 &&
		ctl backend add shop "$(ip_of dk shop):80" --check http:interval=200ms --pid "$(dk fra-2 inspect -f '{{.State.Pid}}' shop)" &&
		web_serves 1 shop
}
ok 'a container on docker0 serves, and sees its client' shop
SHOP=$(ip_of dk shop)
restart_shop() { dk fra-2 restart shop && is "$(ip_of dk shop)" "$SHOP" && web_serves 1 shop && gets_health shop passing; }
ok 'it serves again after docker restart' restart_shop
take_address() { dk fra-2 stop shop && lab_box dk fra-2 payroll && is "$(ip_of dk payroll)" "$SHOP" && lab_wait payroll 30 web fra-2 "$SHOP" /; }
give_back() { dk fra-2 rm -f payroll && dk fra-2 start shop && web_serves 1 shop; }
ok 'another container gets its address' take_address
ok '  and none of its clients' is_stranger shop 1
ok 'the first container returns' give_back
lab_kill fra-2 edged USR1
ok 'another container gets its address while edged is stopped' take_address
ok '  and none of its clients' web_says 1 ''
lab_start fra-2 edged
ok '  nor when edged is back' is_stranger shop 1

# ---- a container stops

pair() {
	service echo 2 udp/7 || return
	for name in one two; do lab_box dk fra-2 $name && ctl backend add echo "$(ip_of dk $name):7" || return; done
	udp_serves 2 one && udp_serves 2 two
}
ok 'two containers without a check' pair
TWO=$(ip_of dk two) PID=$(dk fra-2 inspect -f '{{.State.Pid}}' two)
killed_ms=$((${EPOCHREALTIME/[.,]/} / 1000))
kill -KILL "$PID"
ok 'one is killed, and is out' gets_health echo 'failing passing'
shown=$(ctl --json backend show echo "$TWO:7") now_ms=$((${EPOCHREALTIME/[.,]/} / 1000))
echo "# out within $((now_ms - killed_ms - $(jq '.backends[0].changed_ms' <<<"$shown"))) ms"
only_one() { ctl wait --converged && for _ in $(seq 20); do udp_says 2 "one $CLIENT *" || return; done; }
ok '  the other one answers all clients' only_one

download() { lab_app download c curl -s -m 120 -o "$LAB_DIR/body" -w '%{size_download} %{exitcode}\n' http://198.51.100.3/slow; }
graceful() { # dk|pm
	rm -f "$LAB_DIR/body"
	lab_box "$1" fra-2 old && lab_box "$1" fra-2 new && service "web-$1" 3 tcp/80 &&
		ctl backend add "web-$1" "$(ip_of "$1" old):80" --check http:interval=200ms && web_serves 3 old &&
		download && lab_wait 'the download' 30 test -s "$LAB_DIR/body" &&
		ctl backend add "web-$1" "$(ip_of "$1" new):80" --check http && "$1" fra-2 stop -t 100 old &&
		lab_wait 'its end' 120 test -s "$LAB_DIR/app-download.log" && is "$(cat "$LAB_DIR/app-download.log")" '2000000 0' &&
		gets_health "web-$1" 'failing passing' && web_serves 3 new
}
ok 'docker stop lets a download finish' graceful dk
for spec in $(ctl --json backend list web-dk | jq -r '.backends[].spec'); do ctl backend rm "$spec" >/dev/null; done
ctl service rm web-dk >/dev/null
ok 'podman stop does too, on a bridge that came later' graceful pm

# ---- Podman removes its bridge with the last container

fixed() {
	pm fra-2 rm -f -t 0 new && lab_box pm fra-2 seal --ip 10.88.0.50 && service seal 4 tcp/80 && ctl backend add seal 10.88.0.50:80 &&
		web_serves 4 seal && pm fra-2 stop seal && gets_health seal failing && ! lab_in fra-2 ip link show podman0 &&
		pm fra-2 start seal && web_serves 4 seal
}
ok 'a container serves again on a new podman0' fixed
recreate() { pm fra-2 rm -f -t 0 seal && lab_box pm fra-2 walrus --ip 10.88.0.50 && lab_wait walrus 30 web fra-2 10.88.0.50 / && is_stranger seal 4; }
ok 'another container at its address does not' recreate

# ---- networks

networks() {
	dk fra-2 network create front && dk fra-2 network create -o com.docker.network.bridge.name=storage back &&
		lab_box dk fra-2 app --network front && service front 5 udp/7 && ctl backend add front "$(ip_of dk app front):7" &&
		udp_serves 5 app && dk fra-2 network connect back app && service back 6 udp/7 && ctl backend add back "$(ip_of dk app back):7" &&
		udp_serves 6 app && udp_serves 5 app
}
ok 'a container on two networks serves UDP at both addresses' networks
no_leak() {
	lab_app wire c tcpdump -lni eth0 udp and src port 7 && lab_wait tcpdump 20 grep -q listening "$LAB_DIR/app-wire.log" &&
		udp_serves 5 app && udp_serves 6 app && lab_wait 'the capture' 20 grep -q 'IP 198.51.100.6' "$LAB_DIR/app-wire.log" &&
		is "$(grep ' IP ' "$LAB_DIR/app-wire.log" | grep -v ' IP 198\.51\.100\.')" ''
}
ok '  and no reply has another source' no_leak
disconnect() { dk fra-2 network disconnect back app && gets_health back failing && udp_serves 5 app; }
ok '  it leaves one network and serves the other' disconnect

call() { dk "$1" run --rm --network "$2" lab timeout 20 wget -qO- http://198.51.100.1/; } # NODE NETWORK
ok 'the shop returns' give_back
for n in fra-1 fra-2; do
	dk $n network create shop_default >/dev/null
	for network in bridge shop_default; do ok "a container on $n calls a VIP from the network $network" like "$(call $n $network)" 'shop *'; done
done

macvlan() {
	dk fra-2 network create -d macvlan -o parent=eth0 --subnet 10.1.2.0/24 --gateway 10.1.2.1 --ip-range 10.1.2.128/25 lan &&
		lab_box dk fra-2 outside --network lan
}
refuses() { like "$(ctl backend add echo "$(ip_of dk outside "${1:-lan}"):7" 2>&1; echo " exit $?")" '*macvlan* exit [1-9]'; } # [NETWORK]
ok 'a container on a macvlan network' macvlan
ok '  is refused' refuses
lab_in fra-2 ip link add shim0 link eth0 up type macvlan mode bridge
lab_in fra-2 ip route add 10.1.2.128/25 dev shim0
ok '  also if the host has an interface on that network' refuses
internal() { dk fra-2 network create --internal private && dk fra-2 network connect private outside; }
ok 'it joins an internal bridge network as well' internal
ok '  and is refused there, because its default route bypasses the host' refuses private
tap_end
