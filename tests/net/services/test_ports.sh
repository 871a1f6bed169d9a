#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Portless backends, port mappings, changes in place, and two edges that offer different services on one port.
. tests/net/net.sh

VIP=198.51.100.7
LAB_WG=managed
lab_up
lab_region fra
for n in a b; do lab_node $n fra; done
lab_client c fra
A=$(lab_addr4 a) B=$(lab_addr4 b)
for n in a b; do
	LAB_EXTRA[$n]=$'[edge]\n'"share = $(lab_addr4 $n)"$'\n'
done
lab_mesh
lab_start_all
for port in 7000 7001 7005; do lab_app "at-$port" b "$OUT/lab/flows" serve $port $port; done

ctl() { lab_ctl b "$@" 2>&1; }
refused() { like "$(lab_ctl "$1" "${@:3}" 2>&1 || echo ' (refused)')" "*$2* (refused)"; } # NODE TEXT ARGUMENT...
shows() { like "$(lab_ctl "$1" "${@:3}" 2>&1)" "*$2*"; }                                   # NODE TEXT ARGUMENT...
udp_goes() { is "$(udp_whoami c "$1" "$2")" "$3"; }                                        # ADDRESS PORT BACKEND-PORT
tcp_goes() { is "$(echo | lab_in c socat -t 3 - "TCP:$1:$2,connect-timeout=2" 2>&1)" "$3"; }
connection_lives() {
	local answer
	echo >&"${HELD[1]}" && read -rt 20 answer <&"${HELD[0]}" && is "$answer" 7001
}

# ---- a backend with a port
ctl service add game --vip $VIP --port tcp/7001 >/dev/null
ok 'a backend with a port is added' ctl backend add game "$B:7001"
ok '... and answers' soon tcp_goes $VIP 7001 7001
coproc HELD { lab_in c socat - "TCP:$VIP:7001"; }
ok 'a connection is open' connection_lives
MOVE="tcp/7001 goes to port 7002 instead of 7001 on backend b/game/$B:7001"
ctl export | sed 's|^port = .*|& udp/7000|' >"$LAB_DIR/game.edge"
ok 'apply says that a lower port moves the first one' shows b "warning: $MOVE" apply "$LAB_DIR/game.edge" --dry-run
ok 'another node knows the backend' soon lab_ctl a backend show "b/game/$B"
ok '... and refuses the change to a script' refused a "$MOVE" service set game --add-port udp/7000
sed -i 's|:7001]|]|' "$LAB_DIR/game.edge"
ok 'control: nothing moves if the file leaves the port out' is "$(ctl apply "$LAB_DIR/game.edge" --dry-run --prune | grep -ce '^~' -e warning)" 2

# ---- a portless backend
ok 'the backend becomes portless and gets a check' ctl backend set game "$B" --service-ports --check tcp:interval=100ms
ok 'ports and a VIP are added' ctl service set game --add-port udp/7000 --add-port tcp/80:7005 --add-port udp/80-81:7000-7001 --vip $VIP --vip shared --edge a
ok 'a mapped port answers on the new VIP' soon tcp_goes "$A" 80 7005
ok '... and so does a mapped range of the other protocol' udp_goes "$A" 81 7001
ok '... and an unmapped port' udp_goes $VIP 7000 7000
ok 'the connection has survived' connection_lives
ok 'service show prints the mapping' shows a 'tcp/80:7005' service show game
ok '... and so does backend show' shows a 'mapping   tcp/80:7005*tcp/7001*udp/80-81:7000*udp/7000' backend show "b/game/$B"
ok 'a new mapping for a port is refused' refused b 'tcp/80 goes to port 7000 instead of 7005' service set game --add-port tcp/80:7000
ok '... unless it is forced' ctl service set game --add-port tcp/80:7000 --force
ok '... and then applies' soon tcp_goes "$A" 80 7000
ok 'the connection has survived again' connection_lives
ok "the port in the backend's name is removed" ctl service set game --rm-port tcp/7001 --add-port tcp/79:7009
ok '... so the check moves to the first port, which is closed' soon shows b 'health    failing*cause     check' backend show game "$B"
ok 'that port is removed too' ctl service set game --rm-port tcp/79
ok '... and the check passes' soon shows a 'health    passing' backend show "b/game/$B"
ok 'the backend cannot be added twice' refused b 'already exists' backend add game "$B"
ctl export >"$LAB_DIR/game.edge"
ok 'the export changes nothing' is "$(ctl apply "$LAB_DIR/game.edge" --yes --prune)" 'nothing to do'
ok 'an unknown port cannot be removed' refused b 'whole range' service set game --rm-port udp/80
ok 'a mapping cannot end above 65535' refused b 'a mapping such as' service set game --add-port udp/1-2:65535

# ---- edges
ok 'a second service cannot have the port on all edges' refused b 'belongs to service game' service add site --vip shared --port tcp/80
ok '... or on an unknown one' refused b 'edge x: no node' service add site --vip shared --port tcp/80 --edge x
ok '... but on the other edge' ctl service add site --vip shared --port tcp/80:7005 --edge b
ok '... with a portless backend' ctl backend add site "$B"
ok 'that edge offers the second service' soon tcp_goes "$B" 80 7005
ok '... and the first edge the first' soon tcp_goes "$A" 80 7000
ok 'publish takes the limit too' refused b 'edge x: no node' publish site tcp/81 --edge x --allow-closed
ok 'a range maps only to one of its length' refused b "got 'udp/90-91:7000-7002'" service set site --add-port udp/90-91:7000-7002
ok 'the limit cannot be lifted' refused b 'belongs to service game' service set site --edge all
ok 'no problem is reported' soon lab_ctl a status --check
ok 'a backend that ignores the mapping is told so' shows b 'tcp/80 goes to port 7001' backend add site "$B:7001"

# ---- weights
ok 'another node sets a weight' lab_ctl a backend set "b/game/$B" --weight 7
ok '... which takes effect' soon shows a 'weight    7' backend show "b/game/$B"
ok "the backend's node sets it again" ctl backend set game "$B" --weight 9
ok 'a later order for another backend' lab_ctl a backend set "b/site/$B:7005" --weight 3
ok '... takes effect' soon shows b 'weight    3' backend show site "$B:7005"
ok '... and does not repeat the first order' shows b 'weight    9' backend show game "$B"
ok 'another node cannot set a check' refused a 'belongs to node b' backend set "b/game/$B" --check none
tap_end
