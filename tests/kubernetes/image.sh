#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# What the tests of the container image share. Source it after tests/net/rented.sh or tests/kubernetes/cluster.sh.
VIP=203.0.113.10

# Sets IMAGE_ARCHIVE and IMAGE. The scripts of one run share the archive. IMAGE_ARCHIVE may also name one that exists.
image_build() {
	IMAGE_ARCHIVE=${IMAGE_ARCHIVE:-${RUN_CACHE:-$OUT/log}/edge.image.tar}
	if [ ! -e "$IMAGE_ARCHIVE" ] || [ "$IMAGE_ARCHIVE" = "$OUT/log/edge.image.tar" ]; then
		flock Makefile env -u MAKEFLAGS -u MAKELEVEL make -s image "IMAGE=$IMAGE_ARCHIVE" >"$LAB_DIR/image.log" 2>&1 ||
			lab_die "make image: $(tail -n 20 "$LAB_DIR/image.log")"
	fi
	# shellcheck disable=SC2034 # for the caller
	IMAGE=$(tar -xOf "$IMAGE_ARCHIVE" manifest.json | jq -er '.[0].RepoTags[0]') || lab_die "$IMAGE_ARCHIVE has no image"
}

# A rented server "vps" with the service web on the ports of the lab's image. Its fleet token is in $LAB_DIR/token.
server_up() {
	machine vps internet $VIP
	{
		on vps edgectl mesh init --region ams --share $VIP &&
			on vps edgectl service add web --vip shared --port tcp/80 --port udp/7 &&
			on vps edgectl mesh invite --fleet >"$LAB_DIR/token"
	} >"$LAB_DIR/vps/setup.log" 2>&1 || lab_die "$(<"$LAB_DIR/vps/setup.log")"
	prioritize vps >/dev/null
}

node_field() { on vps edgectl --json node list | jq -r --arg name "$1" ".nodes[] | select(.name == \$name).$2"; } # NODE KEY
has_state() { is "$(node_field "$1" state)" "$2"; } # NODE STATE
# The real machine's clock may lack a time daemon, and only a health check can test a UDP port behind a bridge.
doctor_is_content() { # DOCTOR-COMMAND...
	is "$("$@" --json | jq -cn '[input.findings[] | select(.level != "ok").what | select(test("not synchronized|no UDP check") | not)]')" '[]'
}
sees_client() { like "$(web client $VIP /)" "* $CLIENT *" && like "$(udp_whoami client $VIP 7)" "* $CLIENT *"; }

# Runs the command under traffic, and prints the result of steady.py.
under_traffic() { # COMMAND...
	local log=$LAB_DIR/app-steady.log status
	lab_app steady client python3 tests/kubernetes/steady.py $VIP
	soon grep -q begun "$log" && "$@" >&2
	status=$?
	lab_app_kill steady TERM
	lab_wait 'the result of steady.py' 90 grep -q '^sent' "$log"
	tail -n 1 "$log"
	return $status
}
loses_nothing() { # COMMAND...
	local result
	result=$(under_traffic "$@") && like "$result" 'sent *, lost 0, connection kept'
}

# What edge could change in a machine's network. The caller adds the files.
network_state() { # MACHINE
	lab_in "$1" sh -c 'ip -br link | cut -d" " -f1; ip rule; ip -6 rule; ip route show table all; ip -6 route show table all
		bpftool net; tc qdisc show dev eth0; grep -r . /proc/sys/net/ipv?/conf/lo /proc/sys/net/ipv?/neigh/eth0' 2>/dev/null |
		grep -vE 'veth|cni0|docker0|br-'
}
