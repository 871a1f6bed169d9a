#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Files declare services, backends and filters: changes under load lose no query, the second apply does nothing, what is wrong changes
# nothing. One edge, one worker; the operator sits at the worker.
# Long: many service files, applied one after the other
. tests/net/net.sh

A=198.51.100.1 B=198.51.100.2
lab_up
lab_region fra
lab_node fra-1 fra
lab_node fra-2 fra
lab_client c fra
lab_mesh
lab_echo one fra-2 5300
lab_echo two fra-2 5400
OWN=$LAB_DIR/fra-2/services.d
mkdir "$OWN"
LAB_EXTRA[fra-2]=$'[worker]\nservices_dir = '$OWN$'\n'
lab_start_all

ctl() { lab_ctl fra-2 "$@"; }
F=$LAB_DIR/echo.conf
W=$(lab_addr4 fra-2)
declare_echo() { # VIPS PORTS WEIGHT CHECK
	printf '[service echo]\nvip = %s\nport = %s\n[backend echo %s:5300]\ncheck = %s\nweight = %s\n[backend echo %s:5400]\ncheck = udp\n' \
		"$1" "$2" "$W" "$4" "$3" "$W" >"$F"
}
answers() { like "$(printf whoami | lab_in c "$OUT/lab/udpask" "$1" "$2" 300 2>&1)" '??? *'; } # ADDRESS PORT

declare_echo $A udp/7 100 udp
ok 'a dry run shows what comes' like "$(ctl apply "$F" --dry-run)" "+ service echo*+ vip = $A*+ backend echo $W:5300*nothing is changed yet"
ok '... and does nothing' is "$(ctl service list)" 'no services'
ctl apply "$F" >"$LAB_DIR/out" 2>&1
ok 'without a terminal it wants --yes' like "$? $(tail -n 1 "$LAB_DIR/out")" '1 *--yes makes these changes'
on_terminal() { echo "$1" | script -qec "exec $OUT/edgectl --socket $LAB_DIR/fra-2/edged.sock apply $F" /dev/null; }
ok 'on a terminal it asks: no' like "$(on_terminal n)" '*Make these changes? ?y/N?*nothing is changed*'
ok 'yes: a service and two backends' like "$(on_terminal y)" '*Make these changes? ?y/N?*3 changes made*'
ok 'they pass' lab_wait 'healthy backends' 20 passing fra-1 2
ok 'they answer' lab_wait 'an answer' 10 answers $A 7
ok 'again: nothing to do' is "$(ctl apply "$F")" 'nothing to do'
try_dial() { # SERVICE REGION VIP
	printf '[service %s]\nvip = %s\nport = udp/7\ndial = %s:0\n' "$1" "$3" "$2" >"$LAB_DIR/dial.conf"
	ctl apply "$LAB_DIR/dial.conf" --dry-run
}
ok 'a dial for a mistyped region gets a warning' like "$(try_dial echo far $A)" '*warning:*no node is in region far*'
ok '... also in a new service' like "$(try_dial new far $B)" '*warning:*no node is in region far*'
ok '... and service add refuses it' like "$(ctl service add new --vip $B --port udp/7 --policy dial=far:0 2>&1)" '*no node is in region far*'
ok 'control: a known region gets no warning' like "$(try_dial new fra $B)" '*dial = fra:0?nothing is changed yet'

# Each change while new flows ask 200 times a second.
under_load() { # ADDRESS SECONDS COMMAND...
	local address=$1 seconds=$2 probe
	shift 2
	lab_in c "$OUT/lab/failprobe" udp "$address" 7 200 "$seconds" >"$LAB_DIR/probe" 2>&1 &
	probe=$!
	lab_wait 'the load' 10 grep -q begun "$LAB_DIR/probe" || return 1
	"$@" || return 1
	wait $probe
	grep -E "^sent $((200 * seconds)) lost 0 " "$LAB_DIR/probe" || { tail -n 5 "$LAB_DIR/probe"; return 1; }
}
change() { declare_echo "$@" && ctl apply "$F" --yes; }
all_of_it() {
	change "$A $B" udp/7 100 udp && lab_wait 'the second address' 5 answers $B 7 &&
		change "$A $B" 'udp/7 udp/9' 100 udp && change "$A $B" 'udp/7 udp/10' 10 udp && change "$A $B" 'udp/7 udp/10' 900 udp:interval=300ms
}
ok 'another VIP, port, weight and check: no query is lost' under_load $A 3 all_of_it
ok 'they are in force' like "$(ctl --json service show echo | jq -c '[.services[0].ports,.services[0].vips,.backends[0].weight,.backends[0].check]')" \
	"*udp/7\",\"udp/10\"*$A\",\"$B\"*900,\"udp:interval=300ms\"]"
ok 'the first VIP goes: those at the second lose none' under_load $B 1 change $B udp/7 100 udp
gone() { ! answers $A 7; }
ok '... and it is gone' lab_wait 'the first VIP to go' 5 gone

# All or nothing
before=$(ctl export)
printf '[service echo]\nvip = %s\nport = udp/7\npps = 5\n\n[backend nope %s:1]\n[backend echo 10.99.99.99:1]\n' $B "$W" >"$LAB_DIR/bad.conf"
ctl apply "$LAB_DIR/bad.conf" --yes >"$LAB_DIR/out" 2>&1
ok 'one fault refuses all' is $? 1
ok '... each is told with its line' like "$(cat "$LAB_DIR/out")" "*bad.conf:6: backend nope $W:1: there is no service nope*bad.conf:7: backend echo 10.99.99.99:1: *nothing is changed"
ok '... and nothing is changed' is "$(ctl export)" "$before"

# Export, and files as Windows has them
ctl filter add deny 203.0.113.0/24 --service echo --why 'say "no" # twice' >/dev/null
ctl export >"$LAB_DIR/all.conf"
ok 'an export, applied, does nothing' is "$(ctl apply --prune "$LAB_DIR/all.conf")" 'nothing to do'
{ printf '\xff\xfe'; sed 's/$/\r/' "$LAB_DIR/all.conf" | iconv -f UTF-8 -t UTF-16LE; } >"$LAB_DIR/windows.conf"
ok '... nor in UTF-16 with CRLF' is "$(ctl apply --prune "$LAB_DIR/windows.conf")" 'nothing to do'
ok 'what no file has is pruned' like "$(ctl apply --prune --yes "$F")" '- filter echo 203.0.113.0/24*1 change made'

many() {
	local i
	{ cat "$F"; printf '[filter echo]\nwhy = a country\n'; for ((i = 0; i < 20000; i++)); do printf 'deny = 2001:db8:%x::/48\n' $i; done; } >"$LAB_DIR/many.conf"
	ctl apply --prune --yes "$LAB_DIR/many.conf" | tail -n 1
	ctl export >"$LAB_DIR/all.conf"
	is "$(ctl apply --prune "$LAB_DIR/all.conf")" 'nothing to do'
}
ok '20,000 prefixes: their export, applied, does nothing' many

# The node's own files
reload() { kill -HUP "$(cat "$LAB_DIR/fra-2/edged.pid")"; }
weight() { is "$(ctl --json backend show "later/$W:5300" | jq '.backends[0].weight')" "$1"; }
status_says() { ctl --json status | jq -e --arg t "$1" '.problems|any(contains($t))'; }
printf '[backend later %s:5300]\n' "$W" >"$OWN/a.conf"
reload
ok 'a backend without its service waits, and status names its file' lab_wait 'the problem' 5 status_says "$OWN/a.conf:1: backend later $W:5300: there is no service later"
ctl service add later --vip $A --port udp/7 >/dev/null
ok 'the service comes: it serves' lab_wait 'an answer' 10 answers $A 7
ok 'backend rm says where it comes from' like "$(ctl backend rm "later/$W:5300" 2>&1)" "*comes from $OWN/a.conf*"
printf '[backend later %s:5300]\nweight = 0\n' "$W" >"$OWN/a.conf"
reload
ok 'a wrong file is named' lab_wait 'the problem' 5 status_says "$OWN/a.conf:2: weight: got '0', want a number from 1 to 1000"
ok '... in the log too' grep -q "error edged file_refused why=\"$OWN/a.conf:2: weight" "$LAB_DIR/fra-2/edged.log"
ok '... and changes nothing' weight 100
printf '[backend later %s:5300]\nweight = 7\n' "$W" >"$OWN/a.conf"
reload_and_ask() { reload && lab_wait 'the weight' 5 weight 7; }
ok 'mended, it is in force without a lost query' eval "under_load $A 1 reload_and_ask"
printf '[backend missing %s:5300]\n' "$W" >"$OWN/b.conf"
reload
lab_wait 'the file that waits' 5 status_says "$OWN/b.conf:1: backend missing"
stays() { ctl backend set "later/$W:5300" --weight 3 && sleep 2.5 && weight 3; }
ok 'a weight set by hand stays while another file waits' stays
rm "$OWN/b.conf"
lab_kill fra-2 edged USR1
rm "$OWN/a.conf"
lab_start fra-2 edged
no_backend() { is "$(ctl --json backend list later | jq -c .backends)" '[]'; }
ok 'its file went while edged was down: so does it' soon no_backend
# The 20,000 filters spread at about 1,000 a second. Until then, status rightly reports records_differ.
ok 'the other node gets all records' ctl wait --converged --timeout 120
ok 'nothing is wrong' lab_wait 'no problem' 10 reports_no_problem fra-1 'contains("later") | not'
tap_end
