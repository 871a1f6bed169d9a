#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# A service's default health check applies to the backends that have none of their own, on every node.
. tests/net/net.sh

VIP=198.51.100.70
lab_up
lab_region fra
for node in fra-1 fra-2; do lab_node $node fra; done
lab_client client fra
lab_mesh
ADDR=$(lab_addr4 fra-2)
for port in 8001 8002 8003 8004; do lab_web w$port fra-2 $port "$ADDR"; done
lab_start_all

run() { "$@" 2>&1; echo "exit $?"; }
# Prints the check and the health of each backend, in the order of their ports.
checks() { is "$(lab_ctl fra-1 --json backend list | jq -r '[.backends|sort_by(.spec)[]|"\(.check) \(.health)"]|join(", ")')" "$1"; }

lab_ctl fra-1 service add web --vip $VIP --port tcp/80 >/dev/null
soon lab_ctl fra-2 backend add web "$ADDR:8001"
lab_ctl fra-2 backend add web "$ADDR:8002" --check none >/dev/null
lab_ctl fra-2 backend add web "$ADDR:8003" --check tcp >/dev/null
soon checks 'none passing, none passing, tcp passing'
file=$(lab_ctl fra-2 export)
old_file=${file/"$ADDR:8001]"/"$ADDR:8001]"$'\ncheck = none'}
ok 'an export of an older release, with check = none, is no change' like "$(run lab_ctl fra-2 --json apply - --yes <<<"$old_file")" '*"changed": false*'

lab_ctl fra-1 service set web --check http:path=/missing >/dev/null
ok 'a default reaches the backend without a check, and no other' soon checks 'http:path=/missing failing, none passing, tcp passing'
lab_ctl fra-1 service set web check=http >/dev/null
ok 'a change of the default follows' soon checks 'http passing, none passing, tcp passing'
lab_ctl fra-1 undo >/dev/null
ok '... and so does its undo' soon checks 'http:path=/missing failing, none passing, tcp passing'
ok 'a new backend has the default at once' like "$(lab_ctl fra-2 backend add web "$ADDR:8004" && lab_ctl fra-2 backend show "web/$ADDR:8004")" \
	"*http:path=/missing (the service's default)*"
ok '... and --if-needed finds it unchanged' is "$(lab_ctl fra-2 --json backend add web "$ADDR:8004" --if-needed | jq .changed)" false
file=$(lab_ctl fra-2 export)
ok 'an export has the default once' is "$(grep -c 'check = http' <<<"$file")" 1
ok '... and is no change' like "$(run lab_ctl fra-2 --json apply - --yes <<<"$file")" '*"changed": false*'

lab_kill fra-2 edged USR1
lab_ctl fra-1 service set web check=tcp:rise=1 >/dev/null
lab_start fra-2 edged
ok 'a node follows a change that it missed' soon checks 'tcp:rise=1 passing, none passing, tcp passing, tcp:rise=1 passing'
lab_ctl fra-2 backend set "web/$ADDR:8002" --check default >/dev/null
lab_ctl fra-2 backend set "web/$ADDR:8004" --check none >/dev/null
ok 'a backend can take and decline the default' soon checks 'tcp:rise=1 passing, tcp:rise=1 passing, tcp passing, none passing'
lab_ctl fra-1 service set web check=off >/dev/null
ok 'the default can be removed' soon checks 'none passing, none passing, tcp passing, none passing'
result_is() { like "$(lab_ctl fra-1 backend show "fra-2/web/$ADDR:8003")" "$1"; } # PATTERN
soon result_is '*connected in*'
lab_ctl fra-2 backend set "web/$ADDR:8003" --check http >/dev/null
ok 'a new check replaces the result of the old one, although both pass' soon eval '! result_is "*connected in*" && result_is "*passing*200*"'
ok 'the service answers' soon web client $VIP:80 /

ok 'a default cannot run a program' like "$(run lab_ctl fra-1 service set web --check exec:run=true)" '*a service cannot run a program*exit 2'
ok 'a bad default is refused' like "$(run lab_ctl fra-1 service add two --vip $VIP --port tcp/81 --check http:pth=/)" '*pth*exit 2'
tap_end
