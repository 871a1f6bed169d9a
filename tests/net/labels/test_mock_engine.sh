#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Discovery by labels with a mock engine: what labels declare, wrong labels, health, the stop signal, failures of the engine and of
# each program, backends from other sources, and 500 containers. tests/net/labels/test_real_engines.sh uses the real engines.
. tests/net/net.sh
# shellcheck source=tests/net/labels.sh
. tests/net/labels.sh

VIP=198.51.100.7
BOX=10.88.1.2
lab_up
lab_region fra
lab_node fra-1 fra
lab_node fra-2 fra
lab_client c fra
lab_mesh
lab_container fra-2
lab_addr fra-2-box eth0 10.88.1.{3,4,5}/24
labels_conf fra-2 'echo, late many mapped part*' mock
lab_start_all
mock_start fra-2 44 52
labels_start fra-2

start() { lab_echo "$1" fra-2-box "$2"; } # NAME PORT
pid() { cat "$LAB_DIR/app-echo-$1.pid"; }
answers() { like "$(udp_whoami c "$1" 7)" "$2 $(lab_client4 fra) *"; } # VIP NAME
fails() { # PATTERN ARG...
	local out
	! out=$(lab_ctl fra-2 "${@:2}" 2>&1) && like "$out" "$1"
}
count_is() { is "$(lab_ctl fra-1 --json backend list "$1" | jq '[.backends[] | select(.health == "passing")] | length')" "$2"; } # SERVICE COUNT
# Returns once edged has applied everything that the mock has been told: a container that comes and goes follows it.
settle() {
	mock_box marker 10.88.1.5 "$(pid one)" 'edge.service=echo edge.port=7' | mock_put && soon has_backends fra-2 marker .service echo &&
		mock_rm marker && soon has_backends fra-2 marker .service ''
}
lab_ctl fra-2 service add echo --vip $VIP --vip 2001:db8:100::7 --port udp/7 >/dev/null

# ---- what labels declare
start one 7
one() { mock_box one $BOX "$(pid one)" 'edge.service=echo edge.weight=30' "${1:-null}" | jq '.stop_signal = "SIGQUIT"'; } # [MORE]
one '{"ip6": "fd88:1::2"}' | mock_put
ok 'a label makes a backend for each family, on the port of the service' soon has_backends fra-1 one '"\(.addr)=\(.weight)"' "$BOX:7=30 [fd88:1::2]:7=30"
ok '... which answers through the VIP' soon answers $VIP one
ok '... in the API version that the engine names' grep -qx /v1.52/containers/json "$LAB_DIR/app-mock.log"
ok 'status shows its name on another node' like "$(lab_ctl fra-1 status)" "*fra-2/echo/$BOX:7 (one)*"
ok 'backend list shows its name' like "$(lab_ctl fra-1 backend list)" "*fra-2/echo/$BOX:7 (one)*"
one | mock_put rename
ok 'an address that goes takes its backend along' soon has_backends fra-1 one .addr $BOX:7

sleep_in_box() { lab_app "$1" fra-2-box sleep 600; }
sleep_in_box slow
mock_box slow $BOX "$(cat "$LAB_DIR/app-slow.pid")" 'edge.service=echo,late edge.port=8 edge.late.port=9 edge.late.check=udp:send=text:x' | mock_put
ok 'a service that does not exist is a problem' soon has_problem fra-2 container_refused 'container slow: *there is no service late*'
ok '... which other nodes show' soon has_problem fra-1 container_refused '*fra-2*container slow: *'
ok 'a container that does not listen yet is no backend' has_backends fra-2 slow .spec ''
start eight 8
start nine 9
ok '... until it listens' soon has_backends fra-2 slow .spec fra-2/echo/$BOX:8
lab_ctl fra-1 service add late --vip 198.51.100.8 --port udp/7 >/dev/null
ok 'a label works once its service exists' soon answers 198.51.100.8 nine
ok '... with its own port and check' has_backends fra-2 slow '"\(.addr)=\(.check[:4])"' "$BOX:8=none $BOX:9=udp:"
mock_rm slow
ok 'a container that ends loses its backends' soon has_backends fra-1 slow .spec ''

# ---- wrong labels and other sources
lab_ctl fra-2 service add secret --vip 198.51.100.9 --port udp/7 >/dev/null
lab_ctl fra-2 service add parts --vip 198.51.100.10 --port udp/5000-5009 >/dev/null
lab_ctl fra-2 backend add echo 10.88.1.4:7 --weight 5 >/dev/null
{
	mock_box typo 10.88.1.3 "$(pid one)" 'edge.service=echo edge.prot=7'
	mock_box denied 10.88.1.3 "$(pid one)" edge.service=secret
	mock_box runs 10.88.1.3 "$(pid one)" 'edge.service=echo edge.check=exec:run=true'
	mock_box taken 10.88.1.4 "$(pid one)" edge.service=echo
	mock_box far 192.0.2.18 "$(pid one)" edge.service=echo
	mock_box odd 10.88.1.3 "$(pid one)" '' '{"labels": {"edge.service": "\u001b[2J%s\n", "a\u0000b": "\u0000"}}'
	mock_box part-a 10.88.1.3 "$(pid one)" 'edge.service=parts edge.port=7 edge.ports=5000-5004'
	mock_box part-b 10.88.1.5 "$(pid one)" 'edge.service=parts edge.port=7 edge.ports=5003-5009'
} | mock_put
ok 'a misspelt label is named' soon has_problem fra-2 container_refused '*container typo: unknown label edge.prot; did you mean edge.port?*'
ok '... a service that is not allowed' has_problem fra-2 container_refused '*container denied: *secret is not allowed*'
ok '... an exec check' has_problem fra-2 container_refused '*container runs: *cannot run a program*'
ok '... the address of a backend from edgectl' has_problem fra-2 container_refused '*container taken: *already exists, and comes from edgectl*'
ok '... an address that is not on this node' has_problem fra-2 container_refused '*container far: *192.0.2.18*'
ok '... control characters, which stay text' has_problem fra-2 container_refused "*container odd: *got '\\?\\[2J%s\\?'*"
ok '... and a range that overlaps another' has_problem fra-2 container_refused '*container part-b: ports 5003-5009*'
ok 'only the correct containers are backends' is "$(lab_ctl fra-2 --json backend list | jq -c '[.backends[] | [.container, .weight, .ports]] | sort')" \
	'[["",5,null],["one",30,null],["part-a",100,"5000-5004"]]'
mock_rm typo denied runs taken far odd part-a part-b
ok 'the problems go with their containers' soon has_problem fra-2 container_refused ''
ok '... and the backend from edgectl stays' has_backends fra-2 '' .spec fra-2/echo/10.88.1.4:7
ok 'backend rm refuses the backend of a container' fails '*comes from container one*' backend rm echo $BOX:7 --force
ok '... and so does backend set --check' fails '*change its labels*' backend set echo $BOX:7 --check tcp
ok 'another node sets its weight' lab_ctl fra-1 backend set fra-2/echo/$BOX --weight 7
ok '... which its node adopts' soon has_backends fra-1 one .weight 7
lab_ctl fra-2 service add mapped --vip 198.51.100.11 --port udp/80 --port udp/443:9 --port udp/500:7 >/dev/null
mock_box pairs $BOX "$(pid one)" 'edge.service=mapped edge.port=80:7,443:8,81:7' | mock_put
ok "a label maps each port, and overrides the service's mapping" soon has_backends fra-1 pairs '.port_map | join(",")' udp/80:7,udp/443:8,udp/500:7
ok '... and a port that the service lacks is reported' has_problem fra-2 container_refused '*container pairs: *begins at 81*'
lab_ctl fra-2 service rm mapped >/dev/null
ok 'a removed service is reported' soon has_problem fra-2 container_refused '*container pairs: *no service mapped*'
ok '... and its backend stays for an undo' has_backends fra-2 pairs .service mapped
mock_rm pairs
ok '... until the container goes' soon has_backends fra-2 pairs .service ''
ok '... which ends the problem' has_problem fra-2 container_refused ''
ok 'the weight has outlasted these reports' has_backends fra-1 one .weight 7
lab_ctl fra-2 export >"$LAB_DIR/all.edge"
ok 'export leaves it out' is "$(grep -o '10\.88\.1\.[0-9]*' "$LAB_DIR/all.edge")" 10.88.1.4
sed s/10.88.1.4/$BOX/ "$LAB_DIR/all.edge" >"$LAB_DIR/same.edge"
ok 'apply does not take it over' fails '*comes from container one*' apply "$LAB_DIR/same.edge"
ok 'apply --prune does not remove it' like "$(lab_ctl fra-2 apply --prune "$LAB_DIR/all.edge")" '*nothing to do*'
lab_ctl fra-2 backend rm echo 10.88.1.4:7 >/dev/null

# ---- health and signals
one '{"health": "unhealthy"}' | mock_put 'health_status: unhealthy'
ok 'an unhealthy container fails' soon has_problem fra-1 backend_failing '*of container one is failing*unhealthy*'
one '{"health": "healthy"}' | mock_put 'health_status: healthy'
ok '... until it is healthy' soon answers $VIP one
one '{"state": "paused"}' | mock_put pause
ok 'a paused container fails' soon has_backends fra-1 one .why 'its container is paused'
one | mock_put unpause
ok '... until it runs' soon has_backends fra-1 one .health passing
mock_box new 10.88.1.3 "$(pid one)" edge.service=echo '{"health": "health: starting"}' | mock_put
settle
ok 'a container without a health result is no backend yet' has_backends fra-2 new .spec ''
mock_rm new
mock <<<'{"events": [["one", "kill", 1], ["one", "kill", 15]]}'
settle
ok 'other signals than its stop signal do not drain a container' has_backends fra-2 one .is_draining false
mock <<<'{"events": [["one", "kill", 3]]}'
ok 'its stop signal does' soon has_backends fra-1 one .is_draining true
ok 'container undrain takes that back' lab_ctl fra-2 container undrain one
settle
ok '... for good' has_backends fra-2 one .is_draining false
mock <<<'{"events": [["one", "kill", 3]]}'
ok '... until the next stop signal' soon has_backends fra-1 one .is_draining true
lab_ctl fra-2 container undrain one >/dev/null
soon has_backends fra-1 one .is_draining false
ok 'container drain returns' lab_ctl fra-2 container drain one --force
ok '... when the other edge has the drain' has_backends fra-1 one .is_draining true
ok '... and refuses an unknown name' fails "*no backend from a container named 'none'*" container drain none
settle
ok 'a listing leaves the drain in effect' has_backends fra-2 one .is_draining true
kill -STOP "$(<"$LAB_DIR/fra-2/edgelabels.pid")" # a listing would remove the backend
lab_app_kill echo-one
ok 'a container whose process ends fails without an event' soon has_backends fra-1 one .cause gone
kill -CONT "$(<"$LAB_DIR/fra-2/edgelabels.pid")"
start one 7
one | mock_put
ok 'a restart makes a new backend without the drain' soon has_backends fra-1 one '[.health, .is_draining, .is_overridden]' '["passing",false,false]'

lab_web v4 fra-2-box 10 0.0.0.0
mock_box v4 $BOX "$(pid one)" 'edge.service=echo edge.port=10' '{"ip6": "fd88:1::2"}' | mock_put
ok 'an application that listens only on IPv4 gets no IPv6 backend' soon has_backends fra-2 v4 .addr $BOX:10
mock_rm v4

# ---- failures
{
	mock_box stuck $BOX "$(pid one)" 'edge.service=echo edge.port=9' '{"hangs": true}'
	mock_box after $BOX "$(pid one)" 'edge.service=echo edge.port=8'
} | mock_put
ok 'an inspection that hangs does not keep later containers out' soon has_backends fra-2 after .addr $BOX:8
ok '... and is a problem of its container' has_problem fra-2 container_refused 'container stuck: *inspect*'
mock_rm stuck after
ok '... until that container goes' soon has_backends fra-2 after .addr ''
for fault in status truncated long dense; do
	mock <<<"{\"fault\": \"$fault\", \"events\": [[\"one\", \"rename\"]]}"
	ok "a listing that fails ($fault) is a problem" soon has_problem fra-2 engine_unreachable "*$MOCK cannot be listed*"
	ok '... and removes nothing' answers $VIP one
	mock <<<'{"fault": ""}'
	ok '... and the problem ends with the next good one' soon has_problem fra-2 engine_unreachable ''
done
ok 'none of these replies takes 100 MiB' awk '/VmHWM/ { print; exit $2 > 102400 }' "/proc/$(<"$LAB_DIR/fra-2/edgelabels.pid")/status"
mock <<<'{"fault": "odd"}'
mock_box after $BOX "$(pid one)" 'edge.service=echo edge.port=8' | mock_put
ok 'an unreadable element does not keep other containers out' soon has_backends fra-2 after .addr $BOX:8
ok '... and is a problem' has_problem fra-2 container_refused '*without a valid Id*'
ok '... and its running container stays' has_backends fra-2 one .is_usable true
mock <<<'{"fault": ""}'
mock_rm after
soon has_backends fra-2 after .addr ''
lab_app_kill mock
lab_kill fra-2 edgelabels KILL
lab_kill fra-2 edged USR1
lab_start fra-2 edged
labels_start fra-2
ok 'the engine is missed after a restart of both programs' soon has_problem fra-2 engine_unreachable '*does not accept the connection*'
ok '... while its container serves' soon answers $VIP one
ok '... under its name' has_backends fra-2 one .health passing
chown nobody "$MOCK"
ok 'the socket of a rootless engine is refused' soon has_problem fra-2 engine_unreachable '*rootless*'
mock_start fra-2 12 23
ok '... and so is an API that is too old' soon has_problem fra-2 engine_unreachable "*API version: got '1.23'*"
lab_app_kill mock
lab_kill fra-2 edgelabels KILL
mock_start fra-2 24 30
mock_box two $BOX "$(pid eight)" 'edge.service=echo edge.port=8' | mock_put
labels_start fra-2
ok 'changes during the outage are found, in an older API version' soon answers $VIP eight
ok '... also a removal' soon has_backends fra-1 one .spec ''

# ---- 500 containers
lab_ctl fra-2 service add many --vip 198.51.100.11 --port tcp/7 >/dev/null
lab_web many fra-2-box 7 0.0.0.0
mock_many fra-2 500 "$(pid one)" | mock_put
ok '500 containers become backends' soon count_is many 500
ok '... and answer' soon web c 198.51.100.11:7 /
inspections() { grep -c 'containers/[0-9a-f]*/json' "$LAB_DIR/app-mock.log"; }
additions() { grep -c ' container_added container="many' "$LAB_DIR/fra-2/edged.log"; }
settle
before="$(inspections) $(additions)"
mock_rm many-1
ok 'one of them ends' soon count_is many 499
ok '... and no other one is inspected or added again' is "$(inspections) $(additions)" "$before"
ok 'the maps agree with the records' soon lab_ctl fra-2 verify

lab_kill fra-2 edgelabels TERM
lab_kill fra-2 edged USR1
LAB_EXTRA[fra-2]=''
lab_conf fra-2
lab_start fra-2 edged
ok 'without [containers] allow, edged removes the backends of containers' soon count_is many 0
tap_end
