#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Long: it restarts all daemons, and waits for the timers of a silent target.
# Proxied backends at a home without IPv6: on loopback, on another host and in the other address family.
. tests/net/rented.sh
VPS=203.0.113.10 VPS6=2001:db8:a::10 HOME4=192.168.1.20 BOX=192.168.2.50

ctl() { on home edgectl "$@"; }
as_group() { on home setpriv --reuid 4242 --regid edge --clear-groups edgectl "$@"; }
says() { like "$("${@:2}" 2>&1)" "*$1*"; } # TEXT COMMAND...
get() { lab_in client curl -gsS -m 20 "http://$1"; }
backend() { ctl --json backend list "$1" | jq -r ".backends[] | $2"; } # SERVICE FILTER
start_box() { lab_app box box "$OUT/lab/flows" serve 7000 box; }
tcp_name() { echo | lab_in client socat -t 5 - "TCP:$VPS:$1"; }

internet
machine vps internet $VPS $VPS6
home home 198.51.100.7 $HOME4
lab_add_space box
attach box eth0 r-home $BOX
head -c 8000000 /dev/urandom >"$LAB_DIR/file"
openssl req -x509 -newkey ed25519 -nodes -subj /CN=lab -keyout - >"$LAB_DIR/tls.pem" 2>/dev/null
cat >"$LAB_DIR/nginx.conf" <<-E
	daemon off; master_process off; pid $LAB_DIR/nginx.pid; events {}
	http {
		access_log off;
		server {
			listen 127.0.0.1:8080; listen 127.0.0.1:8081 proxy_protocol; listen 82; listen [::]:83 ipv6only=off; listen 127.0.0.1:84;
			listen 127.0.0.1:8444 ssl proxy_protocol; ssl_certificate $LAB_DIR/tls.pem; ssl_certificate_key $LAB_DIR/tls.pem;
			location = / { return 200 "from \$remote_addr for \$proxy_protocol_addr."; }
			location = /to { return 200 "\$proxy_protocol_server_addr \$proxy_protocol_server_port."; }
			location = /ill { return 500; }
		}
	}
E
lab_app nginx home nginx -e stderr -c "$LAB_DIR/nginx.conf"
lab_app echo home socat -t 30 'TCP6-LISTEN:7,bind=[::1],fork' 'SYSTEM:sleep 1; cat'
lab_app spare home "$OUT/lab/flows" serve 7100 spare
start_box
token=$(on vps edgectl --json mesh init --region ams --share $VPS --share $VPS6 | jq -er .token) &&
	ctl mesh join "$token" --region home >/dev/null 2>&1 || lab_die 'no mesh'

lab_add_space alone
lab_in alone ip addr add fd00::2/128 dev lo nodad
lab_in alone ip route add local 192.0.2.9 dev lo src 127.0.0.1
ok 'the relay alone survives floods, resets and bad rules' lab_in alone python3 tests/lab/proxy_limits.py "$OUT/edgeproxy" "$LAB_DIR/proxy.sock"

# ---- the kinds of targets
BOTH=(--vip shared --vip shared6)
ok 'publish advises the option for loopback' says 'add --proxy 127.0.0.1' ctl publish web tcp/80:8080
ok '... and for an application without IPv6' says 'only on IPv4*--proxy' ctl publish old tcp/82 "${BOTH[@]}"
ok 'with the option, it says what the application sees' says "sees this node's address" ctl publish web tcp/80:8080 --proxy 127.0.0.1
ok '... and loopback is served' soon says 'from 127.0.0.1 for .' get $VPS
ok 'an application without IPv6 is published' ctl publish old tcp/82 "${BOTH[@]}" --proxy 127.0.0.1
ok '... and serves IPv6 clients' soon says 'from 127.0.0.1' get "[$VPS6]:82"
ok '... while IPv4 clients keep their address' says "from $CLIENT" get $VPS:82
ok 'a dual-stack application needs no option' ctl publish dual tcp/83 "${BOTH[@]}"
ok '... and sees the IPv6 client' soon says "from $CLIENT6" get "[$VPS6]:83"
ok 'the PROXY protocol is published with a check' ctl publish header tcp/81:8081 "${BOTH[@]}" --proxy 127.0.0.1 --proxy-protocol --check http
ok '... and nginx learns the IPv4 client' soon says "for $CLIENT." get $VPS:81
ok '... and the IPv6 client' soon says "for $CLIENT6." get "[$VPS6]:81"
ok '... and the check passes' soon says 'status 200' backend header .why
ok '... and the header names the VIP' says "$VPS6 81." get "[$VPS6]:81/to"
ctl service add moved --vip shared --port tcp/85 >/dev/null
ctl backend add moved $HOME4:9085 --proxy 127.0.0.1:8081 --proxy-protocol >/dev/null
ok "... and the service's port instead of the backend's" eventually 20 says "$VPS 85." get $VPS:85/to
ctl backend set moved $HOME4:9085 --proxy 127.0.0.1:8444 --proxy-protocol --check https:insecure=on >/dev/null
ok 'an HTTPS check sends the header before its handshake' soon says 'output *status 200' ctl backend show moved $HOME4:9085
lab_app headers home socat -u TCP-LISTEN:8086,bind=127.0.0.1,fork -
ctl backend set moved $HOME4:9085 --proxy 127.0.0.1:8086 --proxy-protocol --check tcp >/dev/null
ok 'another host is published with its port' ctl publish box tcp/7001 udp/7001 "${BOTH[@]}" --proxy $BOX:7000
ok '... and serves TCP' soon says box tcp_name 7001
for vip in $VPS $VPS6; do ok "... and UDP on $vip" soon says box udp_whoami client "$vip" 7001; done
ok '... also in a range' ctl publish range udp/6000-6009:6995 --proxy $BOX
ok '... whose ports keep their offset' soon says box udp_whoami client $VPS 6005
ok '... but is refused without the option' says 'publish --proxy' ctl backend add box $BOX:7000
ctl service add echo --vip shared --port tcp/7007 >/dev/null
printf '[backend echo %s]\nproxy = [::1]:7\n' $HOME4 >"$LAB_DIR/home/echo.conf"
ok 'group edge cannot apply a file with a target' says 'only root' as_group apply --yes /mnt/echo.conf
ok 'root can' ctl apply --yes /mnt/echo.conf
echoes() { is "$(lab_in client socat -t 60 - TCP:$VPS:7007 <"$LAB_DIR/file" | cksum)" "$(cksum <"$LAB_DIR/file")"; }
soon lab_in client socat -u /dev/null TCP:$VPS:7007
ok 'a slow IPv6 target gets every byte, and replies after a half-close' echoes
ok "the manual's commands work" on home sh -ec "$(sed -n "s/192.168.1.50/$BOX/; /^edgectl /p" docs/how-to/proxy.md)"
ok '... and publish its wiki' soon says 'from 127.0.0.1' get "[$VPS6]:8080"
lab_app camera box socat TCP-LISTEN:80,fork,reuseaddr 'SYSTEM:echo camera'
sees() { is "$(lab_in "$1" socat -u TCP:$VPS:8081,connect-timeout=1 - 2>/dev/null)" "$2"; } # SPACE TEXT
ok '... and its camera' soon sees client camera
ok '... which is closed to other clients' sees r-home ''
ctl service set camera closed=off >/dev/null
ok 'control: they reach an open camera' soon sees r-home camera
on home sh -c "$(sed -n "s/192.168.1.50/$BOX/; /camera/s/^home# //p" docs/how-to/recipes.md)" &>/dev/null
ok 'the recipe closes a camera that is published already' soon sees r-home ''
ctl export >"$LAB_DIR/home/all.conf"
ok 'an export declares the same backends' says 'nothing to do' ctl apply --yes /mnt/all.conf

# Edges use a new backend at once.
ctl service add prompt --vip shared --port udp/86 >/dev/null
opens_first() { # PORT...
	local port
	for port; do
		on home sh -c "edgectl backend add prompt $HOME4:$port --proxy $BOX:7000 && ss -Huln sport $port | grep ." || return 1
	done
}
ok 'the relay has the port of a new backend when the command returns' opens_first {9100..9109}
adds_again() { # PORT...
	local port
	for port; do
		on home sh -c "edgectl backend rm prompt/$HOME4:$port --force && edgectl backend add prompt $HOME4:$port --proxy $BOX:7000" || return 1
	done
}
ok 'a removed backend can be added again at once' adds_again {9100..9109}
ok '... also after the removal of another' on home sh -c "$(for port in 9100 9101; do echo "edgectl backend rm prompt/$HOME4:$port --force &&"; done)
	edgectl backend add prompt $HOME4:9100 --proxy $BOX:7000"
ctl service rm prompt --force >/dev/null

# ---- who chooses the target
ok 'group edge cannot add a target' says 'only root' as_group backend add web $HOME4:90 --proxy 127.0.0.1:84
ok '... or change one' says 'only root' as_group backend set web $HOME4 --proxy 127.0.0.1:84
ok '... or aim its check' says 'only root' as_group backend set web $HOME4 --check tcp:port=84
ok 'control: it can set the weight' as_group backend set web $HOME4 --weight 50
ok 'a port of another program is refused' says 'in use' ctl backend add web $HOME4:82 --proxy 127.0.0.1:8080
ok '... also as a further port' says 'in use' ctl publish box tcp/7100 --proxy $BOX
ok 'the shared address is refused as a target' says 'cannot be*its VIP' ctl publish loop udp/3000 --proxy $VPS
ok 'another host cannot be outbound' says 'another host' ctl publish far udp/3001 --proxy $BOX --outbound --unit lab-none
ok 'control: loopback only needs a unit' says 'name it with --unit' ctl publish near tcp/3002:8080 --proxy 127.0.0.1 --outbound
ok 'a name is refused with an example' says "got 'camera.lan'*127.0.0.1" ctl publish web tcp/80 --proxy camera.lan
ok 'the PROXY protocol needs a target' says 'needs --proxy' ctl publish web tcp/80 --proxy-protocol
for bad in 127.0.0.1 ::1:80 0.0.0.0:80 127.0.0.1:0 '127.0.0.1:80,'; do
	ok "the target $bad is refused" says 'expected an address' ctl backend add web $HOME4:90 --proxy "$bad"
done
ok 'another node adds a port' on vps edgectl service set web --add-port tcp/84
ok '... which the relay holds' soon says 'in use' lab_in home socat -u /dev/null TCP:127.0.0.1:1,bind=$HOME4:84,reuseport
ok '... without connecting it to loopback' says 'Failed to connect' get $VPS:84
ok 'control: root allows the port' ctl publish web tcp/84 --proxy 127.0.0.1
for port in 84 80; do ok "... and port $port is served" soon says 'from 127.0.0.1' get $VPS:$port; done

# ---- A publish opens only what it names, and a refused one changes nothing.
refuses() { # TEXT COMMAND...
	local before
	before=$(ctl export)
	says "$@" && is "$(ctl export)" "$before"
}
ctl service add two --vip shared --port tcp/70:8080 --port tcp/71:84 >/dev/null
ctl backend add two $HOME4 --proxy 127.0.0.1:8080,84 >/dev/null
soon says home/two/ on vps edgectl backend list
ok 'a refused backend leaves the ports alone' refuses 'name it with --unit' ctl publish dual tcp/69:83 --outbound
ok '... also for group edge' refuses 'only root' as_group publish two tcp/72:84 --proxy 127.0.0.1
ok 'a new target does not take over the other ports' refuses "tcp/70 to $BOX:8080" ctl publish two tcp/73:8080 tcp/74:84 --proxy $BOX
ok 'another node does not move a port within the list' refuses 'port 84 instead of 8080' on vps edgectl publish two tcp/70:84 --allow-closed
ok 'a port moves to another program only with --force' refuses 'needs --force*port 82 instead of 84' ctl publish two tcp/71:82 --proxy 127.0.0.1
ok '... which takes the old port off the list' says 'relayed to 127.0.0.1:8080,82;' ctl publish two tcp/71:82 --proxy 127.0.0.1 --force
soon says 127.0.0.1:8080,82 on vps edgectl --json backend list
soon says tcp/71:82 on vps edgectl export
ok 'another node warns of a port that the target lacks' says 'warning: on node home*no port for tcp/75' on vps edgectl service set two --add-port tcp/75:84
soon says tcp/75 ctl export
ok 'a UDP port does not open a TCP port' refuses 'tcp/75 to 127.0.0.1:84' ctl publish two udp/75:84 --proxy 127.0.0.1 --allow-closed
ok "another service's relay is not published" refuses 'tcp/8080 belongs to the relay of backend wiki/' ctl publish other tcp/78:8080
ok '... or added as a further port' refuses 'belongs to the relay' ctl publish dual tcp/78:8080
ok '... or as a backend' refuses 'belongs to the relay' ctl backend add dual $HOME4:8080
printf '[backend dual %s:8080]\n' $HOME4 >"$LAB_DIR/home/taken.conf"
ok '... and a file gets a warning' says 'belongs to the relay' ctl apply --dry-run /mnt/taken.conf
ctl service rm two --force >/dev/null
ok "a removed service's target does not return" refuses 'still relays' ctl publish two tcp/76:82
REVIVED="warning:*backend home/two/* 127.0.0.1:8080,82"
printf '[service two]\nvip = shared\nport = tcp/70\n' >"$LAB_DIR/home/two.conf"
ok '... and apply warns of it' says "$REVIVED" ctl apply --dry-run /mnt/two.conf
soon says 'no service' on vps edgectl service show two
soon says 127.0.0.1:8080,82 on vps edgectl --json backend list
ok '... as does service add on any node' says "$REVIVED" on vps edgectl service add two --vip shared --port tcp/70
on vps edgectl service rm two --force >/dev/null
ok '... and publish on another node' says "$REVIVED" on vps edgectl publish two tcp/70 --allow-closed
on vps sh -c "edgectl backend rm two $VPS --force; edgectl service rm two --force" &>/dev/null
ctl backend rm two $HOME4 --force >/dev/null
lab_app neighbour home socat TCP-LISTEN:8080,bind=192.168.1.21,ip-freebind,fork 'SYSTEM:echo neighbour'
lab_in home ip address add 192.168.1.21/24 dev eth0
soon says 192.168.1.21:8080 lab_in home ss -ltn
ok "a program with the target's port on the node's address is not published" says 'relayed to 127.0.0.1:8080' \
	ctl publish beside tcp/77:8080 --address 192.168.1.21 --proxy 127.0.0.1

# ---- health
has_headers() { [ "$(grep -ac QUIT "$LAB_DIR/app-headers.log")" -ge 3 ]; }
ok 'a TCP check sends PROXY headers' eventually 20 has_headers
ctl publish streams tcp/6000-6009:6995 --proxy $BOX &>/dev/null
knock() { for proto in tcp udp; do echo | lab_in client socat -t 0.1 - "$proto:$VPS:$1"; done &>/dev/null; } # PORT
ranges_fail() { knock 6005; says 'its target for tcp/6005*its target for udp/6005' eval 'backend streams .why; backend range .why'; }
ranges_serve() { says 'box box not checked not checked' eval 'echo $(tcp_name 6005) $(udp_whoami client $VPS 6005) $(backend streams .why; backend range .why)'; }
ok 'a TCP range and a UDP range serve' soon ranges_serve
for _ in 1 2 3 4; do knock 6001; done
lab_app stuck home python3 -c 'import signal, socket; s = socket.create_server(("127.0.0.1", 8088)); signal.pause()'
soon says :8088 lab_in home ss -ltn
ctl publish stuck tcp/88:8088 --proxy 127.0.0.1 &>/dev/null
ok 'the queue of a TCP target that accepts nothing is seen' eventually 20 eval 'knock 88; says "does not read its socket" backend stuck .why'
ctl backend set web $HOME4 --check http:path=/ill >/dev/null
ok "a check gets the target's answer" soon says 'status 500' backend web .why
for proto in tcp udp; do ctl publish $proto $proto/7000 --proxy $BOX >/dev/null 2>&1; done
ask_both() { echo "$(tcp_name 7000) $(udp_whoami client $VPS 7000)"; }
# edged learns of the first answer only after the relay has closed its TCP port.
edged=$(pgrep --ns "$(<"$LAB_DIR/home/ready")" --nslist mnt -x edged)
kill -STOP "$edged"
ok 'control: the target serves' soon says 'box box' ask_both
lab_app_kill box
soon lab_gone "$(<"$LAB_DIR/app-box.pid")"
# The relay soon lets clients test a UDP target again, so the fault lasts only while clients come.
with_client() { # PROTOCOL COMMAND...
	echo | lab_in client socat - "$1:$VPS:7000" &>/dev/null
	"${@:2}"
}
for proto in tcp udp; do
	echo | lab_in client socat - $proto:$VPS:7000 &>/dev/null
	kill -CONT "$edged"
	ok "one $proto client reveals a dead target" eventually 10 grep -q "backend=$proto/.*cannot reach its target for $proto/7000" "$LAB_DIR/home/edged.log"
	ok '... which the edge reports' eventually 10 with_client $proto says "cannot reach its target for $proto/7000" problems vps
	ctl backend add $proto $HOME4:7100 --weight 1 >/dev/null
	ok '... and the backend fails' soon with_client $proto says failing backend $proto .health
done
ok "control: a range's unused ports are no fault" is "$(problems home | grep -c p/600)" 0
ok 'ranges report the dead target' eventually 10 ranges_fail
ok '... also in the status of the edge' eventually 10 says 'its target for udp/6005' problems vps
for _ in {1..30}; do knock 6005 && sleep 0.1; done
ok '... and further clients do not hide that cause' is "$(grep -E 'backend=(range|streams)/.*(answers no|unanswered)' "$LAB_DIR/home/edged.log")" ''
ok 'new flows go to the sibling' soon says 'spare spare' ask_both
start_box
ok 'a repaired target serves again' soon says 'box box' ask_both
ok '... also in the ranges' soon ranges_serve
lab_in box ip route del default
ok 'a silent target is reported' eventually 15 eval 'tcp_name 7000; says "cannot reach its target" backend tcp .why'
lab_in box ip route add default via 192.168.2.1
ok '... and returns' soon says 'box box' ask_both

ok 'the relay runs out of local ports' lab_in home sysctl -qw 'net.ipv4.ip_local_port_range=40000 40001' net.ipv4.ip_local_reserved_ports=40000-40001
ok '... which is a problem' eventually 20 eval 'tcp_name 7001; says "backend box/* for lack of local ports" problems vps'
lab_in home sysctl -qw 'net.ipv4.ip_local_port_range=32768 60999'
ok '... and a metric' soon says 'edge_proxy_port_refusals_total [1-9]' lab_in home curl -s http://127.0.0.1:7947/metrics

# ---- connections
ctl service add same --vip shared --port udp/87 >/dev/null
ctl backend add same $HOME4:87 --proxy 127.0.0.1:87 --check udp:send=text:ping >/dev/null
coproc HOLD { lab_in client "$OUT/lab/flows" hold $VPS 7000 5 5 2>"$LAB_DIR/hold.log"; }
flows_live() {
	local report
	echo report >&"${HOLD[1]}" && read -r report <&"${HOLD[0]}"
	ok "$1" jq -en --argjson r "$report" '$r | debug | .by[] | select(.name == "box") | .tcp > 0 and .udp > 0 and .lost + .moved == 0'
}
flows_live 'flows are open'
on home systemctl stop --now edged edgefwd
flows_live '... and continue without the daemons'
on home systemctl start edgefwd edged
lab_app late home socat UDP-RECVFROM:87,bind=127.0.0.1,fork PIPE
ok 'a check still reaches its target after their start' soon says '4 bytes' backend same .why
ok 'the backend is drained after their start' soon ctl backend drain tcp $HOME4:7000
ok '... so new connections go to the sibling' soon says 'spare spare' eval 'echo $(tcp_name 7000; tcp_name 7000)'
flows_live '... and the old ones continue'
on home systemctl kill -s STOP edgeproxy
on home sh -c 'systemctl stop --now edged && systemctl start edged'
ok 'a new edged removes a backend before the relay has answered' soon ctl backend rm same/$HOME4:87 --force
ok '... and adds it again' ctl backend add same $HOME4:87 --proxy 127.0.0.1:87
ok '... but not on the port of another program' says 'in use' ctl backend add header $HOME4:82 --proxy 127.0.0.1:8080
on home systemctl kill -s CONT edgeproxy
ok '... and the relay serves it' soon says ping eval "echo ping | lab_in client socat - UDP:$VPS:87"
on home systemctl stop --now edgeproxy
ok 'a stopped relay is reported' soon says 'edgeproxy is not running' problems home
lab_app stranger home socat TCP-LISTEN:7007,reuseaddr,fork 'SYSTEM:echo stranger'
soon says 7007 lab_in home ss -ltn
on home systemctl start edgeproxy
ok 'a new relay gets the rules' soon says "for $CLIENT." get $VPS:81
ok 'a port that another program took is reported' soon says 'cannot open its ports: Address already in use' problems home
ok '... and that program gets no client' is "$(echo | lab_in client socat - TCP:$VPS:7007,connect-timeout=1 2>/dev/null)" ''

# ---- The records of a replaced node are another node's.
on home systemctl kill -s TERM edged
home heir 198.51.101.7 $HOME4
soon says left on vps edgectl node show home
ok 'a machine replaces the node' on heir sh -c "$(on vps edgectl --json mesh invite --replace home | jq -r .command)"
ok '... and inherits only the backends without a target' is "$(on heir edgectl --json backend list | jq -c '[.backends[].proxy] | unique')" '[""]'
ok '... also the one on the mesh address' says '"addr":"\[' eval 'on heir edgectl --json backend list dual | jq -c .'
tap_end
