#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# protect=on refuses changes that would stop a service, also on a node that knows its backend only from a summary.
. tests/net/net.sh

VIP=198.51.100.70
lab_up
for region in ams nyc; do
	lab_region $region
	lab_node $region-1 $region
	LAB_EXTRA[$region-1]=$'[regions]\nmode = summaries\n'
done
lab_client client ams
lab_mesh
lab_app game ams-1 "$OUT/lab/flows" serve 7000 ams-1
lab_start_all
BACKEND=$(lab_addr4 ams-1):7000

game() { printf '[service game]\nvip = %s\nport = udp/7000\n%s\n' "$1" "${2:-}"; } # VIP [LINE]
answers() { is "$(udp_whoami client "$VIP" 7000)" ams-1; }
errors() { { lab_ctl "$@" >/dev/null; } 2>&1 && echo accepted; } # NODE ARG...
refused() { like "$(errors "$@")" '*protect=on refuses this change without --force*'; }
quiet() { is "$(errors "$@")" accepted; }

ok 'a new service needs no backend' quiet nyc-1 apply - --yes < <(game $VIP 'protect = on')
soon lab_ctl ams-1 backend add game "$BACKEND" --check none
soon lab_ctl nyc-1 backend show "ams-1/game/$BACKEND"
ok 'it answers' soon answers
ok 'an undo of its backend is refused' refused ams-1 undo
soon lab_ctl nyc-1 history --id "$(lab_ctl ams-1 --json history | jq -r '.changes[0].id')"
ok '... also by another node, before it writes' like "$(errors nyc-1 undo)" '*cannot undo*protect=on refuses*'
ok 'a truncated export cannot lose only the policy' like "$(lab_ctl nyc-1 export)" $'?service game]\nprotect = on\nvip*'
ok 'so is an empty file' refused nyc-1 apply - --prune --yes </dev/null
ok '... a mistyped VIP in a file without the policy' refused nyc-1 apply - --yes < <(game 198.51.10.70)
ok '... an IPv6 VIP in place of the IPv4 one' refused nyc-1 service set game --vip 2001:db8:100::70
ok '... a drain of the last backend' refused ams-1 backend drain game "$BACKEND"
ok '... a drain of its region' refused nyc-1 region drain ams
ok '... and a lease that denies everyone' refused nyc-1 filter add deny 0.0.0.0/0 --owner tool
ok 'one address can be banned' quiet nyc-1 filter add deny 192.0.2.7 --owner tool
ok 'one edge can be drained' quiet nyc-1 node drain nyc-1
ok '... but not the last' refused nyc-1 node drain ams-1 --edge-only
ok 'the service still answers' soon answers
ok '--force overrides the policy' quiet ams-1 service set game closed=on --force
ok 'the policy can be turned off' quiet ams-1 service set game closed=off protect=off
ok 'a script then gets one warning' is "$(errors ams-1 backend rm game "$BACKEND")" \
	$'edgectl: warning: no usable backend will be left for game (IPv4), so all new flows will be dropped\naccepted'
tap_end
