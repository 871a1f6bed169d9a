#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The history, undo and merges across two regions. test_history_summaries.sh sets MODE.
# Long: it restarts nodes, and waits for a partition to heal
. tests/net/net.sh
. tests/lab/paths.sh
VIP=198.51.100.70 SECOND=198.51.100.71

lab_up
for r in ams nyc; do
	lab_region $r
	lab_node $r-1 $r
	LAB_EXTRA[$r-1]=$'[regions]\n'"mode = ${MODE:=flat}"$'\n'
done
lab_client c ams
lab_mesh
lab_start_all
lab_echo app nyc-1 7000
BACKEND=game/$(lab_addr4 nyc-1):7000

ends() { # EXIT_CODE PATTERN NODE ARGS...
	local said
	said=$(lab_ctl "${@:3}" 2>&1 </dev/null)
	like "$? $said" "$1 $2"
}
shows() { ends 0 "*$1*" "${@:2}"; }			  # PATTERN NODE ARGS...
answers() { like "$(udp_whoami c "$1" 7000)" 'app *'; }	  # ADDRESS
exports() { is "$(lab_ctl "$1" export)" "$2"; }		  # NODE TEXT
declared() { lab_ctl "$1" export | sed '/^$/,$d'; }	  # NODE: its first service
agree() { is "$(declared ams-1)" "$(declared nyc-1)"; }
# Makes a change on nyc-1, sets ID, and waits until ams-1 has it.
change() {
	ID=$(lab_ctl nyc-1 --json "$@" | jq -er .change) && soon lab_ctl ams-1 history --id "$ID" && soon lab_ctl nyc-1 wait --converged
}

change filter add deny 192.0.2.0/24
change undo "$ID"
change service add game --vip $VIP --port udp/7000 --policy pps=150k
CREATION=$ID
change backend add "$BACKEND" --weight 70
ok "a service's history begins with the service" ends 0 "$CREATION *" ams-1 history game
ok 'a service with a later backend is not undone' ends 1 '*a later change conflicts*' ams-1 undo "$CREATION"
ok 'control: the application answers without the VIP' soon answers "$(lab_addr4 nyc-1)"
ok 'the service answers' soon answers $VIP
BEFORE=$(lab_ctl nyc-1 export)

SUDO_USER=operator change service set game pps=1 --message $'tuning \e[2J<b>'
LIMIT=$ID
ok 'another node shows the user, the message and both values' \
	shows "$LIMIT *operator (uid 0) on nyc-1*message: tuning [?]?2J<b>*pps: 150000 -> 1" ams-1 history game
ok '... and so do its events' shows "service game pps 150000 -> 1 (change $LIMIT by operator" ams-1 events
ok '... but not for another service' ends 1 '*there is no service other*' ams-1 history other
change service set game pps=2
ok 'an undo names the later change that conflicts' ends 1 "*now has pps=2; see change $ID" ams-1 undo "$LIMIT"
ok 'without an id, the newest change is undone' shows "$ID is undone" ams-1 undo
ok '... and then the one before it' shows "$LIMIT is undone" ams-1 undo
ok '... but only once' ends 1 '*already undone*' ams-1 undo "$LIMIT"
ok 'a mistyped id is refused' ends 2 "*got 'game', expected 8 hex digits*" ams-1 undo game
ok 'the export is as before' soon exports nyc-1 "$BEFORE"

change apply /dev/null --prune --yes
ok 'an empty file removes everything' exports nyc-1 ''
ok 'another node undoes that' shows 'added service game*added backend game' ams-1 undo "$ID"
ok '... with the backend' soon exports nyc-1 "$BEFORE"
ok '... which serves again' soon answers $VIP

lab_in nyc-1 ip addr add 10.99.0.9/32 dev lo
change backend add game 10.99.0.9:7000
change apply - --prune --yes <<<"${BEFORE/150000/160000}"
lab_in nyc-1 ip addr del 10.99.0.9/32 dev lo
ok 'an undo that only the node of the backend can refuse fails' ends 1 '*taken back*were not restored*' ams-1 undo "$ID"
ok '... and leaves no other change' shows 'pps = 160000' ams-1 export
ok '... and no conflict' soon reports_no_problem ams-1 'test("changes conflict")'
change service set game pps=150k

change service rm game
ok 'an export keeps the backend of a removed service as a comment' shows '# ?backend game' nyc-1 export
ok '... with a warning' like "$(lab_ctl nyc-1 export 2>&1 >/dev/null)" '*warning: 1 object*only as a comment*'
ok '... and so applies' lab_ctl nyc-1 apply <(lab_ctl nyc-1 export) --yes
# A node stores the records of other nodes a moment after it has applied them.
has_stored_removal() {
	python3 -c 'import sqlite3, sys
sql = "SELECT count(*) FROM record WHERE CAST(key AS TEXT) LIKE ? OR (key = ? AND is_tombstone)"
sys.exit(sqlite3.connect(sys.argv[1], uri=True).execute(sql, (sys.argv[2] + "%", b"game")).fetchone() != (2,))' \
		"file:$LAB_DIR/ams-1/state/edge.db?mode=ro" "$ID"
}
ok 'the other node stores the removal' soon has_stored_removal
lab_kill nyc-1 edged KILL
lab_kill ams-1 edged KILL
lab_start ams-1 edged
ok 'the history survives a crash and the loss of its writer' soon shows "$ID *removed service game" ams-1 history
ok '... and so does the undo' shows 'added service game' ams-1 undo
lab_start nyc-1 edged
ok '... which the writer learns' soon exports nyc-1 "$BEFORE"

lab_separate ams nyc
for limit in 5000 6000 7000 8000; do lab_ctl nyc-1 service set game source_pps=$limit >/dev/null; done
lab_ctl nyc-1 service set game hash=packet >/dev/null
lab_ctl ams-1 service set game --vip $VIP --vip $SECOND --add-port tcp/7000 source_pps=900 >/dev/null
lab_reconnect
ok 'after a partition, the fields of both sides are merged' soon shows "vip = $SECOND*hash = packet*source_pps = 8000" nyc-1 export
ok '... on both nodes' soon agree
ok '... and the new VIP answers' soon answers $SECOND
for n in "${LAB_NODES[@]}"; do
	ok "$n reports the field that both sides set" soon shows 'source_pps=900 of change' "$n" --json status
	ok '... and the field that would be invalid' shows 'port=udp/7000 tcp/7000 of change' "$n" --json status
done
ok 'an operator accepts the result' shows resolved nyc-1 resolve
ok '... and no problem remains' soon reports_no_problem ams-1
tap_end
