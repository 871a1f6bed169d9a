#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# `edgectl status` on one node names what is wrong anywhere, and is silent when that is mended; `verify` fails for no other reason.
. tests/net/net.sh

LAB_TRANSPORT=fabric
lab_up
lab_region fra
for n in fra-1 fra-2; do lab_node $n fra; done
DISK=$LAB_DIR/fra-2/state
mount -t tmpfs -o size=32m,mode=755,uid=nobody,gid=nogroup disk "$DISK" || exit 1
LAB_EXTRA[fra-2]=$'[edge]\nvip_prefix = 203.0.113.0/25\n'
LAB_SIZES=$'rows = 262144\nservices = 16\nbackends = 16\n'
lab_start_all

problems() { lab_ctl "${1:-fra-1}" --json status | jq -r '.problems[]'; }
has() { problems "${2:-}" | grep -F -- "$1"; }
names() { lab_wait "the problem: $1" 15 has "$@" || { problems "${2:-}"; return 1; }; }
is_well() { lab_wait 'no problem' 15 lab_ctl fra-1 status --check || { problems; return 1; }; }
exits() { # CODE OPTION...
	lab_ctl fra-1 status --check "${@:2}"
	is $? "$1"
}
first() { lab_ctl fra-1 --json status | jq -r '.problem_list[0] | "\(.id) \(.hop) \(.services | join(",")) \(.fix)"'; }
serve() { lab_ctl fra-1 service add "$1" --vip "$2" --port udp/53 && lab_ctl fra-1 backend add "$1" "$(lab_addr4 fra-1):5353"; }
remove() { lab_ctl fra-1 backend rm "$1/$(lab_addr4 fra-1):5353" && lab_ctl fra-1 service rm "$1"; }
restart() { lab_kill "$1" edged KILL && lab_start "$1" edged && lab_wait "edged on $1" 20 lab_ctl "$1" status; }

ok 'a VIP that only the other edge announces' serve dns 203.0.113.1
ok '... is no problem' eval 'lab_ctl fra-1 wait --converged && is_well'
ok '... for Nagios either' exits 0 --nagios
ok 'a mistyped option is unknown for Nagios, not critical' exits 3 --nagios=1
ok 'verify right after a change' eval 'lab_ctl fra-1 service set dns pps=1000 && lab_ctl fra-1 verify'
ok 'that edge is drained' lab_ctl fra-1 node drain fra-2
ok '... which is named' names 'vip 203.0.113.1 of service dns is not announced'
ok '... with its hop, its service and the node in the fix' like "$(first)" 'vip_not_announced edge dns *node undrain fra-2*'
ok '... --check exits with 1' exits 1
ok '... and with 2 for Nagios' exits 2 --nagios
seq=$(lab_ctl fra-1 --json events | jq .last)
problem_events() { lab_ctl fra-1 --json events | jq -r ".events[] | select(.kind == \"problem\" and .seq > $seq) | .text"; }
events_say() { like "$(problem_events)" "$1"; } # PATTERN
lab_ctl fra-1 service add empty --vip 198.51.100.9 --port udp/53 >/dev/null
ok 'a second problem has an event for its start' soon events_say '*service empty (IPv4) has no backend*'
lab_ctl fra-1 service rm empty >/dev/null
ok '... and for its end' soon events_say '*ended after *: service empty (IPv4) has no backend*'
ok '... which does not resolve all problems' is "$(problem_events | grep 'all problems')" ''
lab_ctl fra-1 node undrain fra-2 >/dev/null
ok "... but the first one's end does" soon events_say '*ended after *is not announced*all problems are resolved*'
ok 'the events show the drain and its end' like "$(lab_ctl fra-1 events)" '*node/fra-2 drained*node/fra-2 no longer drained*'
ok "a VIP in nobody's prefix" serve odd 203.0.113.128
ok '... is named' names "vip 203.0.113.128 of service odd is outside the vip_prefix of every edge"
ok '... on the other node too' names "vip 203.0.113.128 of service odd is outside the vip_prefix of every edge" fra-2
ok '... until it is removed' eval 'remove odd && is_well'

deny() { lab_ctl fra-1 filter add deny "$1" --service dns; }
ok 'filters deny IPv6, which the service has not, and half of IPv4' eval 'deny ::/0 && deny 0.0.0.0/1'
ok '... that is no problem' is_well
ok '... the other half too: that is named' eval "deny 128.0.0.0/1 && names 'service dns rejects all clients'"
ok '... until somebody is allowed' eval 'lab_ctl fra-1 filter add allow 192.0.2.7/32 --service dns && is_well'

fill() { # COUNT more backends
	printf "[backend dns $(lab_addr4 fra-1):%d]\n" $(seq "$1") >"$LAB_DIR/more.conf"
	lab_ctl fra-1 apply --yes "$LAB_DIR/more.conf"
}
ok 'backends that the maps have no room for are refused' like "$(fill 15 2>&1)" '*no room for backends on node fra-?: 16 needed, the limit is 15*nothing is changed*'
ok '... those that fit are not' fill 14
ok '... one more is refused' like "$(lab_ctl fra-1 backend add dns "$(lab_addr4 fra-1):99" 2>&1)" '*no room for backends*'
ok "... the other node's table is named" names 'node fra-2 (fra) says: the table of backends needs 15'
for port in 1 2 3 4; do lab_ctl fra-1 backend rm "dns/$(lab_addr4 fra-1):$port" >/dev/null; done
ok '... until it is less than 80 % full' is_well

rm "$LAB_DIR"/fra-1/state/edge.db*
head -c 32M /dev/zero >"$DISK/filler" 2>/dev/null
ok "one node's edge.db is deleted, the other's disk is full" lab_ctl fra-1 service set dns pps=2000
ok '... the first is named' names 'edge.db was deleted'
has_tone() { lab_ctl fra-1 --json events | jq -e --arg t "$1" '.events | any(.kind == "problem" and .tone == $t)'; }
ok '... and its event is a warning' soon has_tone warn
ok '... and stands in the log' lab_wait 'its line' 5 grep 'store_rescued' "$LAB_DIR/fra-1/edged.log"
ok "... the other node's disk is named" names 'node fra-2 (fra) says: the database cannot be written, so this node runs from memory: database or disk is full'
ok '... also to a node that starts later' eval "restart fra-1 && names 'node fra-2 (fra) says: the database cannot be written'"
rm "$DISK/filler"
ok '... until there is room' is_well
lab_kill fra-2 edgefwd KILL
ok "the other node's edgefwd is gone: that is named" names 'node fra-2 (fra) says: edgefwd is not connected'
ok '... as a warning for Nagios' exits 1 --nagios
lab_start fra-2 edgefwd
is_loaded() { is "$(grep -c ' ready ' "$LAB_DIR/fra-2/edgefwd.log")" 2; }
lab_wait 'edgefwd on fra-2' 60 is_loaded
ok '... and not after a restart of both daemons' eval 'restart fra-2 && is_well'
ok 'verify right after a restart' eval 'restart fra-2 && lab_wait it 10 lab_sees fra-2 2 && lab_ctl fra-2 verify && lab_ctl fra-1 verify'

lab_kill fra-1 edged KILL
ok 'without edged, the state is unknown for Nagios' exits 3 --nagios
ok 'a node starts, and no seed is there: it never says that all is well' eval "restart fra-2 && has 'no seed has answered' fra-2"
tap_end
