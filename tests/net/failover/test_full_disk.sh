#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# edged starts on a disk that it cannot write, serves what it has stored, and saves everything when the disk is repaired.
# Long: it restarts edged many times
. tests/net/net.sh
. tests/lab/disk.sh

VIP=198.51.100.70
lab_up
lab_region ams
lab_node ams-1 ams
lab_node ams-2 ams
lab_client c ams
lab_mesh
STATE=$LAB_DIR/ams-1/state
disk_mount ams-1 || lab_die 'no small disk'
lab_app game ams-1 "$OUT/lab/flows" serve 7000 ams-1
lab_start_all

start() { lab_start "$1" edged && soon lab_ctl "$1" status; } # NODE
answers() { is "$(udp_whoami c "$1" 7000)" ams-1; }           # VIP
has() { is "$(lab_ctl "$1" --json service list | jq -r '[.services[].name] | sort | join(" ")')" "$2"; } # NODE SERVICES
generation() { lab_ctl ams-1 --json node list | jq -e '.nodes[] | select(.name == "ams-1") | .generation'; }
publish() { # SERVICE VIP
	lab_ctl ams-1 service add "$1" --vip "$2" --port udp/7000 && lab_ctl ams-1 backend add "$1" "$(lab_addr4 ams-1):$3"
}
ok 'a service' publish game $VIP 7000
ok '... answers' soon answers $VIP

# The other node is stopped, so all that ams-1 knows comes from its disk.
lab_kill ams-2 edged USR1
restarts_on() { # FAULT SIGNAL
	lab_kill ams-1 edged "$2" && disk_break ams-1 "$1" && start ams-1 && has ams-1 game && soon passing ams-1 1 &&
		soon answers $VIP && soon disk_is_reported ams-1 true
}
recovers() { disk_repair ams-1 && soon disk_is_reported ams-1 false; }
for row in 'full KILL' 'full USR1' 'no-inodes USR1' 'read-only KILL' 'read-only USR1'; do
	# shellcheck disable=SC2086 # two words
	ok "$row: edged starts, serves and reports its disk" restarts_on $row
	ok '... and recovers by itself' recovers
done
ln -sf /dev/full "$LAB_DIR/ams-1/edged.log"
ok 'likewise with a log that cannot be written' restarts_on full KILL
ok '... and it recovers' recovers
rm "$LAB_DIR/ams-1/edged.log"
ok 'the database was never taken for damaged' test ! -e "$STATE/edge.db.bad-1"

start ams-2 >/dev/null
restarts_at_once() {
	local before after
	for _ in 1 2 3; do
		before=$(generation) && lab_kill ams-1 edged KILL && start ams-1 && after=$(generation) || return 1
		[ "$after" -gt "$before" ] || is "$after" "more than $before" || return 1
	done
}
lab_kill ams-1 edged USR1
rm "$STATE/"{applying,blackbox*,machine}
disk_break ams-1 read-only
start ams-1 >/dev/null
ok 'each start without a write has a higher generation' restarts_at_once
not_durable() { like "$(lab_ctl ams-1 "$@" 2>&1)" '*accepted, not durable*Read-only file system*'; }
ok 'a new service is not durable' not_durable service add chat --vip 198.51.100.71 --port udp/7000
lab_app chat ams-1 "$OUT/lab/flows" serve 7001 ams-1
ok '... nor is its backend' not_durable backend add chat "$(lab_addr4 ams-1):7001"
ok '... but the other node gets both' soon passing ams-2 2
ok '... and they serve' soon answers 198.51.100.71
ok 'the other node adds a key' lab_ctl ams-2 keys add
ok '... which this node cannot store' soon grep -q keyring_not_durable "$LAB_DIR/ams-1/edged.log"
ok 'the disk is repaired' recovers
has_files() {
	local name
	for name in applying blackbox keyring; do test -s "$STATE/$name" || return 1; done
}
ok '... and gets the missing files' soon has_files
lab_kill ams-2 edged USR1
has_saved() { lab_kill ams-1 edged KILL && start ams-1 && has ams-1 'chat game' && soon passing ams-1 2; }
ok '... and the changes' has_saved

# A mapped file without its blocks raises SIGBUS, as it does on a failed file system.
survives_truncation() {
	local pid
	pid=$(<"$LAB_DIR/ams-1/edged.pid")
	truncate -s 0 "$STATE/"{applying,blackbox} && lab_ctl ams-1 service set chat pps=1000 && soon has_files && kill -0 "$pid"
}
ok 'edged survives the truncation of its mapped files, and writes them again' survives_truncation
tap_end
