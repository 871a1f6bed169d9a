#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Refusals by a connection limit, for labs with the client c and the edge fra-1. Source it after net.sh.

has_limited() { lab_ctl fra-1 --json backend list "$1" | jq -e '[.backends[].health] == ["passing", "passing"]'; }

# refuses_over_limit NODE N: adds a service on the VIPs that end in N. In each family, one client is served, and further TCP and UDP
# clients get an error. The families share the limit, so they take turns.
refuses_over_limit() {
	local name=limited$2 vips=("198.51.100.$2" "2001:db8:100::$2") address vip
	lab_ctl "$1" service add "$name" --vip "${vips[0]}" --vip "${vips[1]}" --port tcp/7000 --port udp/7000 || return 1
	for address in "$(lab_addr4 "$1")" "[$(lab_addr6 "$1")]"; do
		lab_ctl "$1" backend add "$name" "$address:$((7000 + $2))" --check none --max-conns 1 || return 1
	done
	is "$({
		soon has_limited "$name" >&2
		for vip in "${vips[@]}"; do printf '%s\n' "connect 5 $vip" "talk 2 $vip" close; done
	} | python3 tests/net/services/limits.py "$(lab_space '')" "$1:$((7000 + $2))" | paste -s -d ' ')" '1 0 0 1 0 0'
}
