#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Discovery by labels with Docker and Podman on one worker: services, networks, the engine's health check, pauses, signals, restarts,
# and a stop under a download. The cases that take 30 or 60 s of waiting run meanwhile.
# Long: it starts two container engines
# Limit: 600 s: the engines are slow on a busy machine
. tests/net/net.sh
# shellcheck source=tests/net/engines.sh
. tests/net/engines.sh
# shellcheck source=tests/net/labels.sh
. tests/net/labels.sh

VIP=198.51.100.80
lab_up
lab_region fra
lab_node fra-1 fra
lab_node fra-2 fra
lab_client c fra
LAB_PUBLIC[fra-2]=none LAB_OWN_CGROUP=fra-2
lab_mesh
labels_conf fra-2 'web echo' docker podman mock
labels_conf fra-1 web mock
lab_start_all
mock_start fra-2 24 45
mock_box undecided 10.88.1.3 $$ edge.service=echo '{"health": "health: starting"}' | mock_put
labels_start fra-2
lab_wait 'the first listing' 60 grep -q 'engine_connected.*mock' "$LAB_DIR/fra-2/edgelabels.log"
mock_box quiet 10.88.1.2 $$ edge.service=other | jq '{put: [.]}' | mock
lab_docker fra-2
lab_podman fra-2
lab_ctl fra-2 service add web --vip $VIP --port tcp/8080 >/dev/null
lab_ctl fra-2 service add echo --vip $VIP --port udp/7 >/dev/null

serves() { like "$(web c $VIP:8080 /)" "$1 $(lab_client4 fra) *"; } # NAME
has_health() { has_backends fra-1 "$1" .health "$2"; }              # NAME HEALTH...
# Podman needs systemd to run a health check by itself.
becomes() { # ENGINE NAME HEALTH
	[ "$1" = dk ] || pm fra-2 healthcheck run "$2"
	has_health "$2" "$3 $3"
}
lab_web far c 80 0.0.0.0
sends_from_vip() { like "$("$1" fra-2 exec "$2" timeout 3 wget -qO- "http://$(lab_client4 fra)/")" "far $VIP *"; } # ENGINE NAME
lab_app first c socat -d -d -u UDP4-RECV:53 /dev/null
senders_are() { is "$(sed -n 's/.*received packet .* \(.*\):.*/\1/p' "$LAB_DIR/app-first.log" | uniq | xargs)" "$1"; }
# The container sends a datagram while edgelabels cannot report it. Without systemd, Podman refuses a parent that ends in .slice.
starts_unseen() { # ENGINE NAME OPTION...
	kill -STOP "$(<"$LAB_DIR/fra-2/edgelabels.pid")"
	"$1" fra-2 run --detach --pull=never --name "$2" -l edge.service=web -l edge.port=80 -l edge.outbound=yes "${@:3}" lab sleep 600 >/dev/null
	"$1" fra-2 exec "$2" timeout 1 nslookup a.test "$(lab_client4 fra)" >/dev/null
	kill -CONT "$(<"$LAB_DIR/fra-2/edgelabels.pid")"
}
# Docker moves to the cgroup that systemd would give it, because its cgroupfs driver resolves a relative parent from there.
TREE=$(lab_cgroup "$LAB_TAG")/fra-2 DOCKERD=$(<"$LAB_DIR/fra-2/dockerd.pid")
declare -A PARENT=([dk]=outbound.slice [pm]=/outbound.slice/pm)
mkdir -p "$TREE"/{outbound.slice,system.slice/{outbound.slice,docker.service}}
for pid in "$DOCKERD" $(pgrep -P "$DOCKERD"); do echo "$pid" >"$TREE/system.slice/docker.service/cgroup.procs"; done
soon compgen -G "$LAB_DIR/bpf/fra-2/v*/slice-$(stat -c %i "$TREE/system.slice/outbound.slice")" >/dev/null

for engine in dk pm; do
	name=$engine-app
	run() { $engine fra-2 "$@" >/dev/null; }
	lab_box $engine fra-2 $name -l edge.service=web,echo -l edge.web.port=80 -l edge.web.check=http \
		--health-cmd 'test ! -e /tmp/sick' --health-interval 1s --health-retries 1
	ok "$engine: a container joins two services" soon becomes $engine $name passing
	ok "$engine: ... and serves TCP" soon serves $name
	ok "$engine: ... and UDP" like "$(udp_whoami c $VIP 7)" "$name *"
	run exec $name touch /tmp/sick
	ok "$engine: it fails while the engine calls it unhealthy" soon becomes $engine $name failing
	run exec $name rm /tmp/sick
	ok "$engine: ... and returns" soon becomes $engine $name passing
	run pause $name
	ok "$engine: it fails while it is paused" soon has_health $name 'failing failing'
	run unpause $name
	ok "$engine: ... and returns" soon becomes $engine $name passing
	run kill --signal HUP $name
	run rename $name $name-2
	ok "$engine: SIGHUP does not drain it, and a new name shows" soon has_backends fra-1 $name-2 .is_draining 'false false'
	run rm --force $name-2
	ok "$engine: its backends go with it" soon has_health $name-2 ''

	run network create $engine-front
	run network create --internal $engine-inner
	lab_box $engine fra-2 $name -l edge.service=web -l edge.port=80 --network $engine-inner
	ok "$engine: an internal network is a problem" soon has_problem fra-2 container_refused "*container $name: *not internal*"
	run network connect $engine-front $name
	run restart --time 1 $name
	ok "$engine: ... but not beside another network, whose bridge is new" soon serves $name
	ok "$engine: ... and it has one backend" soon has_backends fra-1 $name .addr "$(lab_box_ip $engine fra-2 $name $engine-front):80"

	lab_in c curl -s -m 100 -o "$LAB_DIR/$engine.body" -w '%{size_download}' http://$VIP:8080/slow >"$LAB_DIR/size" &
	download=$!
	lab_wait 'the download' 30 test -s "$LAB_DIR/$engine.body"
	run stop --time 100 $name
	wait $download
	ok "$engine: a download outlasts the stop signal" is "$(<"$LAB_DIR/size")" 2000000
	ok "$engine: the backend goes at the exit" soon has_health $name ''

	joins() { run run --detach --pull=never --name "$1" --network "$2" -l edge.service=web -l edge.port=81 "${@:3}" lab serve "$1" 81 8; }
	lab_box $engine fra-2 $engine-owner
	joins $engine-side container:$engine-owner -l edge.outbound=yes
	ok "$engine: a sidecar serves" soon serves $engine-side
	ok "$engine: ... and sends from the VIP" soon sends_from_vip $engine $engine-side
	run restart --time 0 $engine-owner
	ok "$engine: its owner's restart is reported with advice" soon eval 'lab_ctl fra-2 --json status | grep "restart it if it is a sidecar"'
	run restart --time 0 $engine-side
	ok "$engine: ... which helps" soon serves $engine-side
	run kill $engine-side
	ok "$engine: ... until it exits" soon has_health $engine-side ''
	joins $engine-host host -l edge.outbound=yes
	ok "$engine: a container with the host's network serves" soon serves $engine-host
	ok "$engine: ... at the host's address" has_backends fra-1 $engine-host .addr "$(lab_addr4 fra-2):81"
	ok "$engine: ... and sends from the VIP" soon sends_from_vip $engine $engine-host
	run kill $engine-host
	ok "$engine: ... until it exits" soon has_health $engine-host ''

	starts_unseen $engine $engine-new --cgroup-parent "${PARENT[$engine]}"
	ok "$engine: a new container in the outbound slice sends from the VIP" soon sends_from_vip $engine $engine-new
	ok "$engine: ... and nothing before that" senders_are ''
	ok "$engine: ... without a warning" is "$(lab_ctl fra-2 status | grep outbound.slice)" ''
	run kill $engine-new
	soon has_health $engine-new ''
done
ok "Docker's stop signal has drained its container" grep -q 'container_stopping container="dk-app"' "$LAB_DIR/fra-2/edged.log"

starts_unseen dk early --cgroup-parent /other/outbound.slice
ok 'control: in another cgroup of that name, the first datagram leaks' soon senders_are "$(lab_addr4 fra-2)"
ok '... and status names the remedy' soon has_problem fra-2 outbound_may_leak '*--cgroup-parent outbound.slice*'
ok 'an outbound container has a block before it listens' soon has_backends fra-1 early '.health, .outbound_ports' '64512-65535 failing'
dk fra-2 exec --detach early serve early
ok '... and serves afterwards' soon serves early
dk fra-2 kill early >/dev/null
soon rmdir "$TREE/system.slice/outbound.slice"
kill -STOP "$(<"$LAB_DIR/fra-2/edgefwd.pid")"
lab_box dk fra-2 unguarded -l edge.service=web -l edge.port=80 -l edge.outbound=yes --cgroup-parent outbound.slice
kill -CONT "$(<"$LAB_DIR/fra-2/edgefwd.pid")"
ok 'a container that is older than the guard of its slice is reported' soon has_problem fra-2 outbound_may_leak '*start outbound.slice before*'
dk fra-2 kill unguarded >/dev/null

on_host() { dk fra-2 run --detach --network host -l edge.service=web --name "$@" >/dev/null; } # NAME ARGUMENT...
is_refused() { has_problem fra-2 container_refused "*container $1: $2*" && has_health "$1" ''; } # NAME TEXT

# edged must notice a new owner of the port without a report from edgelabels. The new owner also passes the check.
for how in exit close; do
	on_host $how -l edge.port=85 -l edge.check=tcp lab sh -c "serve $how 85 10; sleep 600"
	ok "$how: control: the container has its port" soon serves $how
	kill -STOP "$(<"$LAB_DIR/fra-2/edgelabels.pid")"
	if [ $how = exit ]; then dk fra-2 kill $how; else dk fra-2 exec $how sh -c 'xargs kill </tmp/nginx.pid'; fi >/dev/null
	soon eval '! lab_in fra-2 ss -ltn | grep ":85 "'
	lab_app stranger fra-2 socat -d -d TCP-LISTEN:85,reuseaddr,fork 'SYSTEM:echo stranger'
	soon awk '/accepting/ { n++ } END { exit n < 3 }' "$LAB_DIR/app-stranger.log"
	ok "$how: the next program on the port gets no client" is "$(lab_in c socat -u TCP:$VIP:8080,connect-timeout=1 - 2>/dev/null)" ''
	ok "$how: ... and the backend fails" has_health $how failing
	lab_app_kill stranger
	rm "$LAB_DIR/app-stranger.log"
	dk fra-2 rm --force $how >/dev/null
	kill -CONT "$(<"$LAB_DIR/fra-2/edgelabels.pid")"
done

on_host checker -l edge.port=83 -l edge.check=tcp:port=82 lab serve checker 83 9
ok 'control: a check may name a closed port of the host' soon has_health checker failing
lab_web private fra-2 82 0.0.0.0
on_host wrong-owner -l edge.port=82 lab sleep 600
on_host loopback -l edge.port=84 -l edge.check=tcp lab httpd -f -p 127.0.0.1:84
ok "a label cannot publish the port of a host's program" soon is_refused wrong-owner 'port tcp/82 of the host belongs to another program'
ok '... or check it, even if that program starts later' soon is_refused checker 'port tcp/82'

dk fra-2 create --name both -l edge.service=web -l edge.port=80 lab serve both >/dev/null
dk fra-2 network connect dk-front both
dk fra-2 start both >/dev/null
ok 'two networks need a label' soon has_problem fra-2 container_refused '*container both: *several networks*edge.network*'
dk fra-2 create --name chosen -l edge.service=web -l edge.port=80 -l edge.network=dk-front lab serve chosen >/dev/null
dk fra-2 network connect dk-front chosen
dk fra-2 start chosen >/dev/null
ok '... which chooses one' soon has_backends fra-1 chosen .addr "$(lab_box_ip dk fra-2 chosen dk-front):80"
ok '... that serves' soon serves chosen
lab_box dk fra-2 wrong-port -l edge.service=web -l edge.port=81
ok 'a port on which nothing listens is a problem' soon has_problem fra-2 container_refused '*container wrong-port: it does not listen on port 81*'
ok "... and so is a port on the host's loopback" soon is_refused loopback "it does not listen on the host's address"
ok 'the periodic listing has found a container that came without an event' soon has_problem fra-2 container_refused '*container quiet: *'
ok 'a health check without a result becomes a problem' soon has_problem fra-2 container_refused '*container undecided: *no result*'
ok 'a node whose edgelabels does not run says so' soon has_problem fra-1 discovery_silent 'edgelabels does not report*'
tap_end
