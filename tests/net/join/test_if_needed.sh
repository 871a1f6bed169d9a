#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# With --if-needed, a set-up command can be repeated, reports whether it changed anything, and replaces nothing.
. tests/net/rented.sh

changed() { on "$1" edgectl --json "${@:2}" --if-needed 2>/dev/null | jq -c '.error.text // .changed'; } # MACHINE COMMAND...
changes_once() { is "$(changed "$@") $(changed "$@")" 'true false'; }
refuses() { # PATTERN MACHINE COMMAND...
	local output
	output=$(on "$2" edgectl "${@:3}" 2>&1)
	like "$? $output" "1 *$1*"
}
entries() { on one edgectl --json history | jq '.changes | length'; }

internet
machine one internet 203.0.113.10
machine two internet 198.18.0.10
machine other internet 198.18.1.10
first=(mesh init --region ams --public eth0 --vip-prefix 198.51.100.0/24 --vip-prefix 192.0.2.128/25 --ipv4)
on one edgectl --json "${first[@]}" --if-needed >"$LAB_DIR/init.json" 2>/dev/null
token=$(jq -er 'select(.changed).token' "$LAB_DIR/init.json") || lab_die 'no mesh'
foreign=$(on other edgectl --json mesh init --region ams --ipv4 2>/dev/null | jq -er .token) || lab_die 'no second mesh'

ok 'a repeated init changes nothing' is "$(changed one "${first[@]}")" false
ok '... and creates no token' is "$(on one edgectl --json mesh tokens | jq '.tokens | length')" 1
ok 'the order of a list does not matter' is \
	"$(changed one mesh init --region ams --public eth0 --vip-prefix 192.0.2.128/25 --vip-prefix 198.51.100.0/24)" false
ok 'another region is refused' refuses "region is 'ams'*--region makes it 'fra'" one mesh init --region fra --if-needed
ok 'a missing option is refused' refuses "public is 'eth0'*--public was not given" one mesh init --region ams --if-needed
ok 'without the option, a repeated init still fails' refuses 'set up already' one "${first[@]}"

ok 'a join without a start changes the machine once' changes_once two mesh join "$token" --region fra --no-start
ok 'the next join starts the daemons, once' changes_once two mesh join "$token" --region fra
on one edgectl mesh revoke "$(on one edgectl --json mesh tokens | jq -r '.tokens[0].id')" >/dev/null
ok 'a repeated join needs no valid token' is "$(changed two mesh join "$token" --region fra)" false
ok 'a token of another mesh is refused' refuses 'another mesh' two mesh join "$foreign" --region fra --if-needed
ok 'another name is refused' refuses "name is 'two'" two mesh join "$token" --region fra --name three --if-needed

conf_of() { on "$1" cat /etc/edge/edge.conf; } # MACHINE
again=(mesh join "$token" --reconfigure --no-start)
joined=$(conf_of two)
printf '[monitor]\nlisten = off\n' >"$LAB_DIR/two/more.conf"
printf '[monitor]\nlisten = never\n' >"$LAB_DIR/two/bad.conf"
ok '--reconfigure with the same options changes nothing' is "$(changed two "${again[@]}" --region fra)" false
ok '... and with other options changes once' changes_once two "${again[@]}" --region lon --endpoint none --append /mnt/more.conf
ok '... to those options' like "$(conf_of two)" '*region = lon*endpoint = none*listen = off*'
ok '... and back' changes_once two "${again[@]}" --region fra --endpoint 198.18.0.10
ok 'a bad setting is refused' refuses "listen: got 'never'" two "${again[@]}" --region lon --append /mnt/bad.conf
mkdir "$LAB_DIR/two/bin" && install /dev/null "$LAB_DIR/two/bin/edged"
ok 'an edged that cannot be run is named' like "$(on two sh -c 'PATH=/mnt/bin:$PATH edgectl "$@"' sh "${again[@]}" --region lon 2>&1)" \
	'*nothing was written: cannot run edged*'
ok 'a missing file is refused' refuses 'cannot read /mnt/none' two "${again[@]}" --region lon --append /mnt/none
ok 'a missing uplink is refused' refuses "'eth9' is not" two "${again[@]}" --region lon --uplink eth9
ok 'another mesh is refused' refuses 'another mesh' two mesh join "$foreign" --region lon --reconfigure --no-start
ok 'the node has its first configuration again' is "$(conf_of two)" "$joined"
ok 'the first node keeps its configuration too' is "$(changed one "${first[@]}" --reconfigure --no-start)" false
ok 'doctor --ready passes on a running node' on two edgectl doctor --ready
ok '... and fails without edged' refuses bad two --socket /run/none doctor --ready

dns=(service add dns --vip 198.51.100.53 --port udp/53 --port tcp/53)
backend=(backend add dns 198.18.0.10:5353 --weight 20 --check tcp)
ok 'service add changes once' changes_once two "${dns[@]}"
ok 'backend add changes once' changes_once two "${backend[@]}"
ok 'filter add changes once' changes_once two filter add deny 203.0.113.128/25 --service dns --why $'zero-width\xe2\x80\x8djoiner'
ok 'publish changes once' changes_once two publish web tcp/80 --vip 198.51.100.80 --allow-closed
ok 'the history has one entry for each' soon eval 'is "$(entries)" 4'
before=$(on two edgectl export)
ok 'a service with another policy is refused' refuses 'its pps is (default) instead of 10' two "${dns[@]}" --policy pps=10 --if-needed
ok '... and the order of its ports is not blamed' refuses 'its pps is' two service add dns --vip 198.51.100.53 --port tcp/53 --port udp/53 \
	--policy pps=10 --if-needed
ok 'a backend with another weight is refused' refuses 'its weight is 20 instead of 30' two "${backend[@]/20/30}" --if-needed
ok 'the opposite filter is refused' refuses 'already exists' two filter add allow 203.0.113.128/25 --service dns --if-needed
ok 'publish adds no port' refuses 'already exists' two publish web tcp/81 --vip 198.51.100.80 --allow-closed --if-needed
ok 'without the option, a repeated service add still fails' refuses 'already exists' two "${dns[@]}"
ok 'the refusals have changed nothing' is "$(on two edgectl export)" "$before"
ok 'filter rm changes once' changes_once two filter rm 203.0.113.128/25 --service dns
ok 'backend rm changes once' changes_once two backend rm dns 198.18.0.10:5353
ok 'service rm changes once' changes_once two service rm dns
ok 'a backend of a missing service is still refused' refuses 'no service dns' two "${backend[@]}" --if-needed
tap_end
