#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Bare machines become a mesh by `mesh init` and one token, and serve: what docs/tutorial/three-nodes.md says, and nothing by hand.
# NODES=10: so many, in up to five regions.
# Long: it sets up and joins several machines, one after the other
. tests/net/net.sh

NODES=${NODES:-4}
REGIONS=(ams fra nyc sin gru)
VIP=198.51.100.53
LAB_TRANSPORT=bare
lab_up
for ((i = 0; i < NODES && i < 5; i++)); do lab_region "${REGIONS[i]}"; done
names=()
for ((i = 0; i < NODES; i++)); do
	name=${REGIONS[i % 5]}-$((i / 5 + 1))
	names+=("$name")
	lab_node "$name" "${REGIONS[i % 5]}"
	lab_in "$name" unshare -m -u tests/lab/machine.sh "$LAB_DIR/$name" "$name" >"$LAB_DIR/$name/machine.log" 2>&1 &
done
lab_client c ams
for name in "${names[@]}"; do lab_wait "machine $name" 20 test -s "$LAB_DIR/$name/ready"; done
lab_dns nyc-1 nyc-1 5353 "$(lab_addr4 nyc-1)"

# The page's commands that build the mesh and nyc-1's backend, each on the machine that its prompt names.
token=
while read -r machine command <&3; do
	machine=${machine%#} command=${command//www.example.com/www.lab} # what the name server here knows
	# shellcheck disable=SC2086 # words of a command line
	run() { (umask 077 && on "$machine" ${command//TOKEN/$token} >"$LAB_DIR/said" 2>&1); } # as on a hardened machine
	case $command in *'backend add'*) lab_wait 'the service' 10 on "$machine" edgectl route show dns ;; esac
	if [ "$command" = 'edgectl doctor' ]; then # this machine has no BIRD, and one clock with all others
		run
		ok "$machine: $command" grep -q '^ok .*edged runs' "$LAB_DIR/said"
	else
		ok "$machine: $command" eval 'run || { cat "$LAB_DIR/said"; false; }'
	fi
	case $command in *'mesh init'*) token=$(sed -n 's/^edgectl mesh join \([^ ]*\) .*/\1/p' "$LAB_DIR/said") ;; esac
done 3< <(grep -E '^[a-z]+-[12]# edgectl (mesh|doctor|status|service add|backend add dns 10\.2\.)' docs/tutorial/three-nodes.md |
	sed '/^ams-2/ { s/ams-2/fra-1/; s/region ams/region fra/; }; s/10\.2\./10.3./; s/ --vip 2001[^ ]*//') # this lab has more regions, and an IPv4 service
answers() { like "$(dns c $VIP 53)" nyc-1; }
ok 'a question to the anycast address is answered' lab_wait 'an answer' 20 answers

founder=${names[0]}
join_all() {
	local i
	for ((i = 3; i < NODES; i++)); do on "${names[i]}" edgectl mesh join "$token" --region "${REGIONS[i % 5]}" --public eth0 --vip-prefix 198.51.100.0/24 || return 1; done
}
ok 'more machines join by the same token' join_all
sees_all() { [ "$(on "$1" edgectl --json node list | jq '[.nodes[]|select(.state=="alive")]|length')" = "$NODES" ]; }
all_see() { for n in "${names[@]}"; do sees_all "$n" || return 1; done; }
ok 'each hears all others' lab_wait 'the mesh' 30 all_see
tunnels() { [ "$(on "$founder" edgectl mesh status | grep -c ' alive ')" = $((NODES - 1)) ] && ! on "$founder" edgectl mesh status | grep -q never; }
ok 'mesh status shows a tunnel to each' lab_wait 'handshakes' 20 tunnels
ok '... to programs, too' eval "on $founder edgectl --json mesh status | jq -e '[.nodes[].tunnel | select(.handshake_ms < 600000 and .bytes_in > 0 and .mtu > 1000)] | length == $((NODES - 1))'"

# Another key for the one that serves, and for the edge, while questions come in; the third enters only then.
rekey() { # MACHINE
	local was now perf rc
	was=$(on "$1" wg show edge0 public-key)
	rm -f "$LAB_DIR/perf"
	lab_in c stdbuf -oL dnsperf -s $VIP -d "$LAB_DIR/question" -l 8 -Q 200 >"$LAB_DIR/perf" 2>&1 &
	perf=$!
	lab_wait 'dnsperf to begin' 20 grep -q 'Sending queries' "$LAB_DIR/perf"
	on "$1" edgectl mesh rekey
	rc=$?
	wait $perf
	now=$(on "$1" wg show edge0 public-key)
	grep -E 'Queries (sent|completed|lost)' "$LAB_DIR/perf"
	[ $rc = 0 ] && [ "$was" != "$now" ] && grep -qE 'Queries lost: +0 ' "$LAB_DIR/perf" &&
		[ "$(awk '/Queries completed/ {print $3}' "$LAB_DIR/perf")" -gt 1000 ] && on "$1" grep -q "^wireguard_pub = $now" /etc/edge/edge.conf &&
		is "$(on "$1" wg pubkey <"$LAB_DIR/$1/etc/edge/wireguard.key")" "$now" && ! on "$1" test -e /etc/edge/wireguard.key.new
}
echo 'whoami.lab TXT' >"$LAB_DIR/question"
ok 'the server has another WireGuard key, and no question is lost' rekey nyc-1
ok 'and so has the edge' rekey "$founder"
# The configuration of those that joined names the old key: it must not come back with edgefwd.
forwarder_is() { [ "$(on fra-1 edgectl --json status | jq .forwarder.is_up)" = "$1" ]; }
restarted() {
	local key
	key=$(on "$founder" wg show edge0 public-key)
	on fra-1 systemctl stop --now edgefwd && lab_wait 'edgefwd to end' 20 forwarder_is false || return 1
	on fra-1 systemctl start edgefwd && lab_wait 'edgefwd' 20 forwarder_is true || return 1
	on fra-1 wg show edge0 allowed-ips | grep "^$key" | grep / && is "$(on fra-1 wg show edge0 peers | wc -l)" $((NODES - 1))
}
ok 'another node starts edgefwd anew: the new key stays' restarted
# Killed when the others are about to use a key that this machine has not yet taken up: they can't hear it.
broken_off() {
	timeout -s KILL 2 nsenter -t "$(<"$LAB_DIR/nyc-1/ready")" -m -u -n -- env "PATH=$(lab_machine_path)" edgectl mesh rekey
	on nyc-1 test -e /etc/edge/wireguard.key.new && lab_wait 'it to be cut off' 20 is_cut_off
}
is_cut_off() { ! sees_all "$founder"; }
ok 'a change of keys is broken off' broken_off
ok 'the next call finishes it' on nyc-1 edgectl mesh rekey
ok '... and all hear each other' lab_wait 'the mesh' 20 all_see
# Where the kernel has no WireGuard a process carries the tunnels.
carrier() { pgrep -f "^wireguard-go edge0" --ns "$(<"$LAB_DIR/fra-1/ready")" --nslist mnt; }
has_another() { [ -n "$(carrier)" ] && [ "$(carrier)" != "$1" ]; }
no_tunnels() {
	local was
	was=$(carrier)
	kill -9 "$was" && lab_wait 'another one' 30 has_another "$was" && lab_wait 'the tunnels' 30 handshakes
}
handshakes() { all_see && [ "$(on fra-1 wg show edge0 latest-handshakes | awk '$2 > 0' | wc -l)" = $((NODES - 1)) ]; }
if carrier >/dev/null; then ok 'wireguard-go dies: the device is made again' no_tunnels; else echo '# the kernel carries the tunnels here'; fi
one_peer() { is "$(on nyc-1 wg show edge0 peers | wc -l)" $((NODES - 1)); }
ok 'no old key is left' lab_wait 'the peers' 10 one_peer

is_well() { on "$founder" edgectl status --check; }
ok 'the problems of these faults end' lab_wait 'no problems' 90 is_well
fits() { ! on "$founder" edgectl status | grep -v ' ! ' | awk 'length > 100' | grep . && on "$founder" edgectl status --wide | awk 'length > 100' | grep -q '7946 '; }
ok 'status needs 100 columns, its long addresses by --wide alone' fits
leave() { on "${names[1]}" edgectl mesh leave --yes && lab_wait 'it to have left' 20 has_left; }
has_left() { [ "$(on "$founder" edgectl --json node list | jq -r --arg n "${names[1]}" '.nodes[]|select(.name==$n)|.state')" = left ]; }
ok 'one leaves' leave
ok '... and takes its files and its device along' eval "! on ${names[1]} test -e /etc/edge/edge.conf && ! on ${names[1]} ip link show edge0"
once=$(on "$founder" edgectl --json mesh invite | jq -r .token)
left_over() {
	on "${names[1]}" touch /etc/edge/wireguard.key && ! on "${names[1]}" edgectl mesh join "$once" --region "${REGIONS[1]}" 2>"$LAB_DIR/said" &&
		grep 'mesh leave --yes removes' "$LAB_DIR/said" && on "${names[1]}" edgectl mesh leave --yes
}
ok 'what a broken setup has left is named before a token is used up' left_over
ok 'it comes back by a token for one machine' on "${names[1]}" edgectl mesh join "$once" --region "${REGIONS[1]}"
on "${names[1]}" edgectl mesh leave --yes >/dev/null
spent() { ! on "${names[1]}" edgectl mesh join "$once" --region x --no-start >"$LAB_DIR/spent" 2>&1 && like "$(<"$LAB_DIR/spent")" '*used up*'; }
ok 'which lets nobody else in' spent
ok '... and nothing is left of the attempt' eval "! on ${names[1]} test -e /etc/edge/edge.conf && ! on ${names[1]} ip link show edge-join"
revoke() {
	local id
	on "$founder" edgectl mesh invite --uses 7 >/dev/null || return 1
	id=$(on "$founder" edgectl --json mesh tokens | jq -er '.tokens[]|select(.uses==7)|.id') && on "$founder" edgectl mesh revoke "$id" &&
		is "$(on "$founder" edgectl --json mesh tokens | jq --arg id "$id" '[.tokens[]|select(.id==$id)]|length')" 0
}
ok 'a token is listed, and revoked' revoke
remove() {
	on "$founder" edgectl mesh remove "${names[1]}" --reason scrapped && on "$founder" edgectl --json node list |
		jq -e --arg n "${names[1]}" 'all(.nodes[]; .name != $n or .is_removed)'
}
ok 'one that has left is removed' remove
comes_again() {
	local token
	token=$(on "$founder" edgectl --json mesh invite | jq -r .token)
	! on "${names[1]}" edgectl mesh join "$token" --region "${REGIONS[1]}" >"$LAB_DIR/said" 2>&1 && grep -q 'edgectl node restore' "$LAB_DIR/said"
}
ok '... and is told so when it joins again' comes_again
taken_back() { on "$founder" edgectl node restore "${names[1]}" && lab_wait 'it to count' 20 counts; }
counts() { on "$founder" edgectl --json node list | jq -e --arg n "${names[1]}" 'any(.nodes[]; .name == $n and .state == "alive" and (.is_removed | not))'; }
ok '... until it is taken back' taken_back
is_peer_of_all() {
	local key n
	key=$(on "${names[1]}" wg show edge0 public-key)
	for n in "${names[@]}"; do [ "$n" = "${names[1]}" ] || on "$n" wg show edge0 peers | grep -qxF "$key" || return 1; done
}
ok '... and then all have a tunnel to it' lab_wait 'its peers' 30 is_peer_of_all
# What a machine knew of its own mesh is nothing for the next one.
trial() {
	on "${names[1]}" edgectl mesh leave --yes && on "${names[1]}" edgectl mesh init --region trial && on "${names[1]}" edgectl service add trial --vip 203.0.113.1 --port tcp/80 &&
		on "${names[1]}" edgectl mesh leave --yes || return 1
	on "${names[1]}" edgectl mesh join "$(on "$founder" edgectl --json mesh invite | jq -r .token)" --region "${REGIONS[1]}" || return 1
	on "$founder" edgectl --json service list | jq -e 'all(.services[]; .name != "trial")'
}
ok 'a machine that had a mesh of its own brings nothing along' trial
again() { ! on "$founder" edgectl mesh init --region ams >"$LAB_DIR/again" 2>&1 && grep -q 'set up already' "$LAB_DIR/again"; }
ok 'a machine of a mesh makes no other' again
ok 'the others go on' answers
if [ $tap_bad -ne 0 ]; then for n in "${names[@]}"; do echo "# == $n"; tail -n 15 "$LAB_DIR/$n"/*.log; done 2>&1 | sed 's/^/# /'; fi
LAB_NODES=()
tap_end
