#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# A node of each release stays in a mesh that has a shared address and a worker without an endpoint. It reads all records, and
# takes no packet to the shared address. Neither release takes a healthy node of the other for dead. RELEASE=commit tests one release.
# Long: it builds the releases
# Limit: 900 s: the first run builds the releases
. tests/net/release.sh
for_each_release
. tests/net/net.sh
release_daemons
[ "$RELEASE" = d7efd4c ] || LAB_TIMERS=real # the failure detectors of the two releases must work together

VERSION=$("$OUT/${RELEASE_FROM}edged" --version | awk 'NR == 1 { print $2 }')
VIP=198.51.100.7
LAB_WG=managed
lab_up
lab_region fra
for n in shares old nat; do lab_node $n fra; done
lab_client c fra
SHARED=$(lab_addr4 shares)
LAB_EXTRA[shares]=$'[edge]\n'"share = $SHARED"$'\n'
LAB_PUBLIC[nat]=none
for n in old nat; do
	lab_peer $n shares
	lab_peer shares $n
done
for n in "${LAB_NODES[@]}"; do
	lab_conf "$n"
	[ "$n" != nat ] || sed -i 's/^endpoint = .*/endpoint = none/' "$LAB_DIR/nat/edge.conf"
	LAB_FROM=
	[ "$n" != old ] || LAB_FROM=$RELEASE_FROM
	lab_start "$n" edgefwd
	lab_wait_edgefwd "$n"
	lab_start "$n" edged
	lab_echo "$n" "$n" 7000
done

problems() { lab_ctl "$1" --json status | jq -rn 'input.problems[]' 2>&1; }
is_well() { lab_sees "$1" 3 && reports_no_problem "$1"; }
has_problem() { like "$(problems "$1")" "*$2*"; }
answers() { like "$(udp_whoami "$1" "$2" "$3")" "$4 *"; } # FROM ADDRESS PORT NAME
serve() { lab_wait "service $2" 30 lab_ctl "$1" service show "$2" && lab_ctl "$1" backend add "$2" "$(lab_addr4 "$1"):7000"; }

ok 'the old node meets both new ones' lab_wait 'the mesh' 60 is_well old
ok 'a service is added on the shared address' lab_ctl shares service add echo --vip shared --port udp/7
ok '... with a backend on the worker without an endpoint' serve nat echo
ok '... and answers' lab_wait 'an answer' 30 answers c "$SHARED" 7 nat
ok 'the old node adds a service after that' lab_ctl old service add plain --vip $VIP --port udp/7
ok '... with its own backend' serve old plain
ok '... which the sharing edge serves' lab_wait 'an answer' 30 answers c $VIP 7 old
outbound() { lab_ctl nat backend add "$1" "$(lab_addr4 nat):7001" --check tcp --outbound --unit lab-none 2>&1; } # SERVICE
is_refused() { like "$(outbound plain)" '*edge old would drop replies*older release*'; }
has_block() { lab_ctl shares --json backend list | jq -e 'any(.backends[]; .outbound_ports)'; }
[ "$VERSION" != 0.1.0 ] || ok 'outbound traffic from a VIP of the old edge is refused' soon is_refused
ok 'outbound traffic from the shared address is accepted' outbound echo
ok '... where the backend gets a block' soon has_block
ok '... and the old node reads its record' soon lab_ctl old backend show "nat/echo/$(lab_addr4 nat):7001"
ok '... until it is removed' lab_ctl nat backend rm echo "$(lab_addr4 nat):7001"
ok 'the old node knows the shared service' lab_wait 'the service' 30 lab_ctl old service show echo
ok '... and can change it' lab_ctl old service set echo pps=100000
ok "the old node reaches the host on the shared address" answers old "$SHARED" 7000 shares
ok '... and the service' answers old "$SHARED" 7 nat
for n in "${LAB_NODES[@]}"; do ok "status on $n names no problem" lab_wait 'no problem' 30 is_well "$n"; done
is_usable() { is "$(lab_ctl "$1" --json backend list plain | jq '.backends[0].is_usable')" "$2"; } # VIEWER BOOL
timed_drain_works() { # WRITER VIEWER
	lab_ctl "$1" backend drain "old/plain/$(lab_addr4 old):7000" --force --seconds 900 && soon is_usable "$2" false &&
		lab_ctl "$1" backend drain "old/plain/$(lab_addr4 old):7000" --force --seconds 1 && soon is_usable "$2" true &&
		soon is_usable "$1" true
}
ok "a new node's timed drain begins and ends on the old node" timed_drain_works shares old
[ "$RELEASE" = d7efd4c ] || ok '... and the reverse' timed_drain_works old shares # d7efd4c cannot time a backend's drain
ok 'a service maps a port' lab_ctl shares service add mapped --vip $VIP --port udp/8:7000
ok '... for a portless backend' lab_ctl shares backend add mapped "$SHARED"
ok '... which the old node uses' soon answers old $VIP 8 shares
set_weight() { lab_ctl shares backend set "old/plain/$(lab_addr4 old)" --weight 5 2>&1; }
has_weight() { is "$(lab_ctl old --json backend list plain | jq '.backends[0].weight')" 5; }
if [ "$VERSION" = 0.1.0 ]; then
	ok "an old node's weight cannot be set from elsewhere" like "$(set_weight)" '*older release*'
else
	ok "an old node's weight is set from elsewhere" set_weight
	ok '... and the old node applies it' soon has_weight
fi
if [ "$RELEASE" != d7efd4c ]; then # it serves no shared address, and drops unknown fields
	[ "$VERSION" != 0.1.0 ] || ok 'a limit to some edges is refused' like "$(lab_ctl shares service set echo --edge shares 2>&1)" '*node old runs an older release*'
	is_still_mapped() { like "$(lab_ctl shares service show mapped)" '*udp/8:7000*pps=100000*'; }
	ok 'the old node changes the mapped service' lab_ctl old service set mapped pps=100000
	ok '... and keeps its mapping' soon is_still_mapped
fi
# Clients on the old node use its lookup table.
pair() { lab_ctl "$1" backend "$2" pair "$(lab_addr4 "$1"):7000" "${@:3}"; } # NODE VERB OPTION...
only_answers() { for _ in $(seq 20); do answers "$1" $VIP 9 "$2" || return 1; done; } # FROM NAME
has_policies() { like "$(lab_ctl "$1" service show pair)" "*$2*"; } # VIEWER PATTERN
if [ "$RELEASE" != d7efd4c ]; then
	ok 'a service is added for an active and a passive backend' lab_ctl shares service add pair --vip $VIP --port udp/9
	ok '... with the active one on the old node' serve old pair
	ok '... and the standby on a new node' pair shares add --standby
	ok '... which the old node knows' soon lab_ctl old backend show "shares/pair/$SHARED:7000"
	ok '... and does not use' only_answers old old
	[ "$VERSION" != 0.1.0 ] || ok 'status names the old node' soon has_problem shares 'node old runs an older release and cannot enforce standby'
	ok 'control: as an ordinary backend' pair shares set --no-standby --max-conns 500
	ok '... it is used by the old node' soon answers old $VIP 9 shares
	ok 'a dial for a mistyped region is refused' like "$(lab_ctl shares service set pair dial=far:0 2>&1)" '*no node is in region far*'
	ok 'the service gets the new policies' lab_ctl shares service set pair dial=fra:30 balance=load overflow=40 pps=7000
	ok '... and the old node reads the record' soon has_policies old pps=7000
	ok '... changes it' lab_ctl old service set pair pps=8000
	ok '... and keeps them' soon has_policies shares 'dial=fra:30*pps=8000*balance=load*overflow=40'
	for n in old shares; do ok "the backend on $n is removed" pair $n rm --force; done
	ok '... and the service' lab_ctl shares service rm pair --force
fi
ok 'the old node has refused no record' is "$(grep -c quarantine "$LAB_DIR/old/edged.log")" 0

version_of() { lab_ctl "$1" --json node list | jq -r --arg name "$2" '.nodes[] | select(.name == $name) | .version'; } # VIEWER NODE
ok "the old node reads a new node's version" is "$(version_of old shares)" "$(<"$OUT/version")"
ok "... and a new node reads the old node's version" is "$(version_of shares old)" "$VERSION"

all_answer() { for _ in $(seq 20); do answers c "$SHARED" 7 nat || return 1; done; }
ok 'the old node adds a backend to the shared service' serve old echo
if [ "$RELEASE" = d7efd4c ]; then # it has no shared addresses
	ok '... which is reported' lab_wait 'the problem' 30 has_problem shares 'cannot serve shared addresses'
	ok '... and gets no client' all_answer
else
	ok '... which gets clients' lab_wait 'an answer' 30 answers c "$SHARED" 7 old
fi
[ "$RELEASE" != d7efd4c ] || tap_end

verdicts() { grep -E ' member .* state=(dead|headless) ' "$LAB_DIR"/*/edged.log; }
all_stay_alive() { # COMMAND...: while it runs
	local before n
	before=$(verdicts)
	"$@" && is "$(verdicts)" "$before" || return 1
	for n in "${LAB_NODES[@]}"; do soon is_well "$n" || return 1; done
}
queries() { is "$(lab_in c "$OUT/lab/failprobe" udp "$SHARED" 7 50 8 | awk '$1 == "sent" { print ($2 > 0), $4 }')" '1 0'; }
has_verdict() { verdicts | grep "/$1/edged.log:.* node=$2 .* state=dead "; } # VIEWER NODE
# The new nodes need some quiet seconds to slow their probes down.
ok 'no node is declared dead or headless in an idle mesh' all_stay_alive sleep 30
ok '... or when traffic begins, and no query is lost' all_stay_alive queries
for n in shares old; do lab_kill $n edgefwd KILL; done
ok "the old node reads a new node's problem" soon has_problem old 'node shares (fra) says: edgefwd is not connected'
ok '... and the reverse' soon has_problem shares 'node old (fra) says: edgefwd is not connected'
lab_in r-fra ip link set old down
ok 'control: a new node declares the unplugged old node dead' soon has_verdict shares old
ok '... and the old node declares the new one dead' soon has_verdict old shares
tap_end
