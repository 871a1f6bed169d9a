#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Idle TCP connections beside a UDP service that fills the flow tables.
# With the argument `soak`, a node with the default sizes for 1 GB has 50,000 connections and 5,000 new flows a second for MINUTES.
# In a managed mesh, the clients reach that node through a second one, fra-2.
# Meshes: managed and manual
. tests/net/net.sh
VIP=198.51.100.1
[ "$LAB_WG" = managed ] || LAB_TRANSPORT=fabric
sizes='flows = 1024\nflows_new = 1024\nclients = 1024'
[ "${1:-}" != soak ] || sizes='memory = 240'
lab_up
lab_region fra
lab_node fra-1 fra
lab_client c fra
lab_in c ip route add local 198.18.0.0/16 dev lo
lab_in r-fra ip route add 198.18.0.0/16 via "$(lab_client4 fra)"
if [ "$LAB_WG" = managed ]; then
	lab_node fra-2 fra
	lab_mesh
	lab_in r-fra ip route add $VIP via "$(lab_addr4 fra-2)"
	lab_conf fra-2 && lab_start fra-2 edgefwd && lab_wait_edgefwd fra-2 && lab_start fra-2 edged || exit 1
fi
lab_conf fra-1
sed -i "/^flows_new = /d; s/^flows = .*/$sizes/" "$LAB_DIR/fra-1/edge.conf"
start() { lab_start fra-1 edgefwd && lab_wait_edgefwd fra-1 && lab_start fra-1 edged && soon lab_sees fra-1 ${#LAB_NODES[@]}; }
start || exit 1
mkfifo "$LAB_DIR/commands" "$LAB_DIR/results"
exec 5<>"$LAB_DIR/commands" 6<>"$LAB_DIR/results"
# The generator needs half a core to keep its rate, so its session gets a larger share.
lab_app traffic c sh -c "echo -10 >/proc/self/autogroup; python3 tests/net/forwarding/flow_tables.py $(lab_space '') $VIP <&5 >&6; yes ended >&6"

ctl() { lab_ctl fra-1 "$@" >/dev/null; }
backend() { ctl backend "$1" "$2" "$(lab_addr4 fra-1):$3" "${@:4}"; } # VERB SERVICE PORT
gives() { # RESULT COMMAND...
	local got
	echo "${*:2}" >&5 && read -r got <&6 && is "$got" "$1"
}
all() { gives "$2" "$@"; } # COMMAND COUNT...
room() { bpftool -j map dump pinned "$LAB_DIR"/bpf/fra-1/flows-v*/dp_room | jq -ce ".[0].formatted.value | $1"; }
is_reported() { lab_ctl fra-1 --json status | jq -e 'any(.problem_list[]; .id == "flow_table_full")'; }
status() { lab_ctl fra-1 --json status | jq -ce "$1"; }
warns_of() { status "any(.problem_list[]; .id == \"table_filling\" and (.text | contains(\"key: $1)\")))"; }
has_grown() { grep "maps_grown.* $1" "$LAB_DIR/fra-1/edged.log" && room '.young_move == 0'; }
is_growing() { grep -s '^max_entries:.1026$' "/proc/$(<"$LAB_DIR/fra-1/edgefwd.pid")"/fdinfo/*; } # the sets of 2,048 flows
is_routed() {
	passing "${LAB_NODES[-1]}" 4 || return 1
	# XDP answers pings, and only the veth devices of a fabric can send from XDP.
	if [ "$LAB_WG" = managed ]; then grep vip_announced "$LAB_DIR/fra-2/edgefwd.log"; else lab_in c ping -c 1 -W 1 "$VIP"; fi
}

ctl service add chat --vip $VIP --port tcp/7000
ctl service add game --vip $VIP --port udp/7000
for port in 7000 7001; do
	backend add chat $port --check none
	backend add game $port --check none
done
ok 'the services are up' soon is_routed

deploy() { # ROUND
	backend undrain chat $((7000 + ($1 + 2) % 3)) && backend drain chat $((7000 + $1 % 3)) &&
		backend add game $((7000 + ($1 + 2) % 3)) --check none && backend remove game $((7000 + $1 % 3))
}
soak_round() { all ask_slowly 100 && all udp_flows 20000 2 5000 && gives 100 answer_slowly && all udp_flows 280000 2 5000; }
if [ "${1:-}" = soak ]; then
	ok '50,000 connections open' all open_connections 50000
	backend add chat 7002 --check none
	backend drain chat 7002
	for ((round = 0, SECONDS = 0; SECONDS < 60 * ${MINUTES:-10}; round++)); do
		ok '300,000 UDP flows and 100 slow answers have the VIP' soak_round
		echo "# after $SECONDS s, $(((round + 1) * 300000 / SECONDS)) flows a second: $(room .)"
		ok 'ten more connections open' all open_connections 10
		ok 'both services are deployed' deploy $round
	done
	ok 'no connection is broken' gives $((50000 + 10 * round)) use_connections
	tap_end
fi

ok '100 connections open' all open_connections 100
ok 'ten new clients ask' all ask_slowly 10
ok '... 6,000 other queries pass' all udp_flows 6000 1 50000
ok '... and the slow answers come from the VIP' gives 10 answer_slowly
ok 'control: 300 UDP flows are served' all udp_flows 300 2 50000
ok '... and no problem is reported' is "$(is_reported)" false
ok '... or counted' status '.forwarder.flows_refused == 0'
ok 'status shows which cache is full' soon status '.tables | INDEX(.name) | .clients.used > 512 and .fragments.used == 0'
ok '2,000 more are served' all udp_flows 2000 2 50000
ok '... and status reports the full table' soon is_reported
ok '... and counts the UDP flows without room' status '.forwarder.flows_refused > 0'
ok '... in which the other service still finds room' all open_connections 50
backend add chat 7002 --check none
ok '... and has lost no connection' gives 150 use_connections

ok 'control: there is no warning about new flows' is "$(warns_of flows_new)" false
ok 'status warns when 2,000 queries wait for an answer' soon eval 'all crowd_asks 2000 && warns_of flows_new'

warns_of_places() { status 'any(.problem_list[]; .id == "table_filling" and (.text | contains("limits are not exact")))'; }
limit() { for port in 7000 7001; do backend set "$1" $port --max-conns "$2"; done; } # SERVICE COUNT
ok 'control: there is no warning about places' is "$(warns_of_places)" false
limit chat 1000
ctl service set game udp_idle=600
limit game 1000
ok 'status warns when limited flows fill the table of places' soon warns_of_places
limit game off

lab_kill fra-1 edged KILL
lab_kill fra-1 edgefwd KILL
ok 'without the daemons, new flows are served' all udp_flows 2000 2 50000
held=$(room .held)
sed -i 's/^flows = .*/flows = 1600/; s/^flows_new = .*/flows_new = 2050/; s/^clients = .*/clients = 2000/' "$LAB_DIR/fra-1/edge.conf"
ok 'the daemons start with larger limits' start
ok 'waiting queries begin a growth' lab_wait growth 240 eval 'all crowd_asks 2000 && is_growing'
ok '... and are answered' gives 2000 answer_crowd
ok 'ten new clients ask' all ask_slowly 10
ok 'further ones keep coming' gives running flows_until_next_command
ok '... and the tables of new flows and clients grow' lab_wait growth 240 has_grown 'flows_new=2048 clients=2000 sources=1024'
ok '... without losing a reply' gives 'all answered' stop
ok '... or a flow that was waiting' gives 10 answer_slowly
ok 'the larger flow table gets every flow' soon room ".entries == 2000 and .move == 0 and .held == $held"
ok '... and ends the problem' is "$(is_reported)" false
has_places() { is "$(bpftool -j map dump pinned "$LAB_DIR"/bpf/fra-1/flows-v*/dp_places | jq 'map(select(.formatted.key.l4_proto > 0)) | length')" "$1"; }
ok '... the table of places is larger too' status '.tables | INDEX(.name) | .places.limit == 500'
ok '... and has every limited connection' soon has_places 150
ctl service set game udp_idle=1
ok 'expired flows go until the table is half empty' soon room '.held == 800 and .expired == 650'
ok '... and all connections stay' gives 150 use_connections
tap_end
