#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Commands and labels obey the rules of files, and a refused change leaves nothing behind.
. tests/net/net.sh
. tests/net/labels.sh
LAB_SIZES=${LAB_SIZES/backends = 1024/backends = 16}
lab_up
lab_region fra
lab_node a fra
lab_container a
labels_conf a many mock
lab_start_all
lab_echo app a-box 7
ctl() { lab_in a "$OUT/edgectl" --socket "$LAB_DIR/a/edged.sock" "$@"; }
state() { ctl export && ctl history; }
is_refused() { # PATTERN ARGS...
	local before said
	before=$(state)
	said=$(ctl "${@:2}" 2>&1)
	like "$? $said" "1 *$1*" && is "$(state)" "$before"
}
counts() { is "$(ctl --json "${@:3}" | jq "$2 | length")" "$1"; } # COUNT FILTER ARGS...

ctl service add camera --vip 198.51.100.8 --port tcp/80 >/dev/null
ok 'a backend relays to localhost' ctl backend add camera "$(lab_addr4 a):9000" --proxy localhost:8080
ok 'a port that its target lacks is refused' is_refused 'lists no port for tcp/443' service set camera --add-port tcp/443
ok 'publish adds two backends, and prints the id' counts 8 .change publish both udp/9 --vip 198.51.100.9 --vip 2001:db8:100::9 --allow-closed
ok '... and their service in one change' counts 3 '.changes[0].objects' history
ok 'a refused publish adds no port' is_refused 'systemd unit' publish both udp/10 --outbound --allow-closed

ctl service add many --vip 198.51.100.7 --port udp/7 >/dev/null
mock_start a 44 52
mock_many a 20 "$(<"$LAB_DIR/app-echo-app.pid")" | mock_put
labels_start a
ok 'the containers without room are refused' soon counts 8 '[.problem_list[] | select(.text | test("no room for backends"))]' status
ok '... and the others fill the table' counts 15 .backends backend list
ok 'labels are not in the history' counts 1 .changes history many
tap_end
