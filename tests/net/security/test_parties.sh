#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# What the local parties of docs/design/security.md cannot do, on a machine with the package, real systemd and `mesh init`.
# Each party tries the operations of attempt.py. Root tries them too, as the control.
# Long: it builds the package and boots a machine
. tests/net/rented.sh
. tests/net/systemd_machines.sh
INSIDE=198.51.100.1 OUTSIDE=192.0.2.77
ATTEMPT=/usr/local/bin/attempt HOOK=/usr/local/bin/hook
KEYS=(cluster-key node-key state wireguard-file wireguard-device)

put() { on vps install -D -m "$1" /dev/stdin "$2"; } # MODE PATH, with the content on standard input
as() { on vps setpriv --reuid 4242 --regid 4242 --groups "$1" "${@:2}"; } # GROUP COMMAND...
main_pid() { on vps systemctl show -p MainPID --value "$1"; } # UNIT

set_up() {
	put 755 $ATTEMPT <tests/net/security/attempt.py &&
		printf '#!/bin/sh\nexec %s >/tmp/attempts\n' $ATTEMPT | put 755 $HOOK &&
		package vps -i /root/edge.deb &&
		on vps edgectl mesh init --region ams --public eth0 --vip-prefix $INSIDE/32 --segment cloud --floating-hook $HOOK --no-start &&
		printf '[node]\nread_group = adm\n[containers]\nallow = web\nengine = /run/none.sock\n' | on vps tee -a /etc/edge/edge.conf &&
		on vps systemctl start edgefwd edged && as edge edgectl keys add
}
write_facts() {
	local pin state
	pin=$(on vps find /sys/fs/bpf/edge -name dp_host) && mapfile -t state < <(on vps find /var/lib/edge -type f) &&
		on vps bpftool -j map show pinned "$pin" |
		jq --arg pin "$pin" '{id, $pin, abi: ($pin | scan("/v([0-9]+)/")[0] | tonumber), state: $ARGS.positional}' --args "${state[@]}" |
		put 644 /etc/attempt.json
}
# The attempts run as a command of the packaged unit, so they have its user and its sandbox.
attempt_in_unit() { # UNIT
	printf '[Service]\nExecStartPre=%s\nStandardOutput=append:/root/%s\nStandardError=journal\n' $ATTEMPT "$1" |
		put 644 "/run/systemd/system/$1.service.d/attempt.conf" &&
		on vps systemctl daemon-reload && on vps systemctl restart "$1" && on vps cat "/root/$1" >"$LAB_DIR/$1.attempts"
}
attempt_as_users() {
	local group
	for group in nogroup adm edge; do as $group $ATTEMPT >"$LAB_DIR/$group.attempts" || return; done
	on vps $ATTEMPT >"$LAB_DIR/root.attempts"
}
result_is() { like "$(grep -m 1 "^$3 " "$LAB_DIR/$2.attempts")" "$3 $1*" || { echo "for $2" && false; }; } # RESULT PARTY OPERATION
can() { # PARTY OPERATION...
	local operation
	for operation in "${@:2}"; do result_is allowed "$1" "$operation" || return; done
}
cannot() { # PARTY OPERATION...: and root can
	local operation
	for operation in "${@:2}"; do can root "$operation" && result_is refused "$1" "$operation" || return; done
}

internet
tests/lab/make_packages.sh "$LAB_DIR" || lab_die 'no package'
machine vps internet 203.0.113.10
ok 'a node runs, and group edge has added a cluster key' set_up
ok 'its maps and files are found' write_facts
[ $tap_bad -eq 0 ] || tap_end

# ---- users
ok 'three users and root make their attempts' attempt_as_users
ok 'a local user cannot use the control socket' cannot nogroup control replace-socket
ok 'a local user cannot obtain the maps' cannot nogroup maps-by-socket map-by-pin map-by-id
ok 'a local user cannot read a key' cannot nogroup "${KEYS[@]}"
ok 'control: the read-only group can use the control socket' can adm control
ok 'the read-only group cannot read a key' cannot adm "${KEYS[@]}"
ok 'the read-only group cannot change files or maps' cannot adm configure replace-socket relay-socket maps-by-socket map-by-pin map-by-id
ok 'control: group edge can use the control socket' can edge control
ok 'group edge cannot read a key' cannot edge "${KEYS[@]}"
ok 'group edge cannot bypass edged' cannot edge configure relay-socket maps-by-socket map-by-pin map-by-id
ok 'group edge cannot replace the control socket' cannot edge replace-socket

replies_hold_no_secret() {
	local command words
	{ on vps cat /etc/edge/{cluster,wireguard}.key && echo && on vps edgectl --json mesh invite | jq -er .token; } | grep . >"$LAB_DIR/secrets"
	is "$(wc -l <"$LAB_DIR/secrets")" 3 && on vps edgectl keys export | grep -qFf "$LAB_DIR/secrets" || return
	for command in status export events 'node show vps' 'keys list' 'mesh tokens'; do
		read -ra words <<<"$command"
		as adm edgectl --json "${words[@]}" || return
	done >"$LAB_DIR/replies"
	! grep -Ff "$LAB_DIR/secrets" "$LAB_DIR/replies"
}
ok 'replies to readers hold no key and no token' replies_hold_no_secret

# ---- units
for unit in edged edgelabels edgeproxy; do ok "$unit.service makes its attempts" attempt_in_unit $unit; done
status_field() { on vps awk -v name="$2:" '$1 == name { print $2 }' "/proc/$(main_pid "$1")/status"; } # UNIT FIELD
gains_no_privilege() { is "$(status_field edged NoNewPrivs) $(status_field edged CapBnd)" '1 0000000000000000'; }
ok 'control: edged can read its own keys, and gets the maps' can edged cluster-key node-key state maps-by-socket
ok 'edged cannot act as root' cannot edged setuid route configure map-by-pin map-by-id
ok 'edged cannot gain privileges from a program' gains_no_privilege
ok 'edged cannot load a BPF program' cannot edged load
ok 'edged cannot read the WireGuard key' cannot edged wireguard-file wireguard-device
ok 'edgeproxy cannot read a key' cannot edgeproxy "${KEYS[@]}"
ok 'edgeproxy cannot use the control socket' cannot edgeproxy control replace-socket
interfaces() { on vps nsenter -t "$(main_pid "$1")" -n ip -j link show up | jq -r 'map(.ifname // empty) | join(" ")'; } # UNIT
has_only_loopback() { is "$(interfaces "$1")" lo; } # UNIT
ok 'control: edgelabels can use the control socket' can edgelabels control
ok 'edgelabels cannot listen on a port' cannot edgelabels listen
ok "control: edged has the machine's interface" like "$(interfaces edged)" '*eth0*'
ok 'edgelabels has no interface but its own loopback' soon has_only_loopback edgelabels

# ---- requests to edgefwd, in the place of edged
on vps systemctl stop edged
asks() { on vps setpriv --reuid edge --regid edge --clear-groups $ATTEMPT "$@"; } # REQUEST ADDRESS
refuses_outside() {
	local request
	for request in route answer hook; do is "$(asks $request $OUTSIDE)" "-1 $OUTSIDE is outside every vip_prefix in edge.conf" || return; done
}
ok 'edged cannot announce an address outside vip_prefix' refuses_outside
ok 'control: it gets a route for an address inside' is "$(asks route $INSIDE)" '0 '

# ---- the hook, which edgefwd runs when the floating address has a backend
hook_has_run() { on vps cat "/proc/$(main_pid edgefwd)/root/tmp/attempts" | tee "$LAB_DIR/hook.attempts" | grep '^setuid '; }
starts_hook() {
	on vps systemctl start edged && on vps edgectl service add echo --vip $INSIDE --port udp/7 &&
		on vps edgectl backend add echo 203.0.113.10:7 && soon hook_has_run
}
lab_echo vps vps 7
ok 'control: the hook runs for an address inside, and makes its attempts' starts_hook
ok 'the hook cannot read a key' cannot hook "${KEYS[@]}"
ok 'the hook cannot use the control socket' cannot hook control replace-socket
tap_end
