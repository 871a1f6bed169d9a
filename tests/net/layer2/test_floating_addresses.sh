#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Floating addresses: packaging/floating-hook.example against tests/lab/provider.py, and hooks that fail, hang or cannot be trusted.
# Long: it waits for failures, retries and a timeout
. tests/net/net.sh

VIP=198.51.100.7
LAB_VIP_ROUTES=none
lab_up
lab_region fra
for node in fra-1 fra-2 fra-3; do lab_node $node fra; done
LAB_PUBLIC[fra-3]=none
lab_client c fra
lab_mesh

# /run may forbid executing files.
HOOKS=$LAB_DIR/hooks
mkdir -p "$HOOKS/state" && mount -t tmpfs -o mode=755 hooks "$HOOKS/state"
HOOK=$HOOKS/state/hook
mkdir -m 777 "$HOOKS/out"
echo 'Authorization: Bearer secret' | install -m 640 -g daemon /dev/stdin "$HOOKS/header"
use_hook() { install -m 755 /dev/stdin "$HOOK.new" && mv "$HOOK.new" "$HOOK"; }
use_example() { sed "s|^API=.*|API=http://172.20.1.2|; s|^HEADER_FILE=.*|HEADER_FILE=$HOOKS/header|" packaging/floating-hook.example | use_hook; }
configure() { # NODE USER TIMEOUT
	LAB_EXTRA[$1]=$'[edge]\nsegment = cloud\n'"floating_hook = $HOOK"$'\n'"floating_user = $2"$'\n'"floating_timeout = $3"$'\n'
	lab_conf "$1"
}

# ---- refused before anything changes
refuses() { # PATTERN
	local out
	! out=$(lab_in fra-1 timeout 60 "$OUT/edgefwd" -c "$LAB_DIR/fra-1/edge.conf" 2>&1) && like "$out" "*$1*" && [ ! -e "$LAB_DIR/bpf/fra-1" ]
}
configure fra-1 daemon 60
ok 'a missing hook is refused' refuses 'No such file'
use_example
chmod g+w "$HOOK"
ok 'a hook that its group may write is refused' refuses "other users may write $HOOK (mode 0775"
chmod g-w "$HOOK" && chown daemon "$HOOK"
ok 'so is a hook that belongs to another user' refuses 'other users may write'
chown root "$HOOK" && chmod o+w "$HOOKS"
ok 'and one below a directory that others may write' refuses "other users may write $HOOKS (mode"
chmod o-w "$HOOKS" && chmod o-x "$HOOK"
ok 'and one that its user cannot run' refuses "user daemon lacks the permission x on $HOOK"
chmod o+x "$HOOK"
for user in root nobody; do
	configure fra-1 $user 60
	ok "user $user, which can read keys, is refused" refuses "floating_user: got '$user'"
done

# ---- the example. edgefwd has only the capabilities of its unit.
capabilities=$(sed -n 's/^CapabilityBoundingSet=//p' packaging/edgefwd.service | xargs | sed 's/CAP_/,+/g; s/ //g' | tr '[:upper:]' '[:lower:]')
printf '#!/bin/sh\nexec setpriv --no-new-privs --bounding-set=-all%s %s "$@"\n' "$capabilities" "$OUT/edgefwd" | install -m 755 /dev/stdin "$HOOKS/state/edgefwd"
ln -s "$OUT/lab/long-timers/edged" "$HOOKS/state/edged"
LAB_FROM=$(realpath --relative-to="$OUT" "$HOOKS/state")/
configure fra-1 daemon 60
configure fra-2 daemon 60
lab_app provider r-fra python3 tests/lab/provider.py "$HOOKS" "fra-1=$(lab_addr4 fra-1)" "fra-2=$(lab_addr4 fra-2)"
lab_echo fra-3 fra-3 7000
echo "$(lab_addr4 fra-1) $(lab_addr4 fra-2)" >"$HOOKS/broken"
lab_start_all
lab_ctl fra-3 service add s --vip $VIP --port udp/7000 >/dev/null
lab_ctl fra-3 backend add s "$(lab_addr4 fra-3):7000" >/dev/null

reports() { like "$(lab_ctl fra-3 --json status | jq -r '.problem_list[]|"\(.id) \(.text)"')" "*$1*"; } # PATTERN
holder() { lab_ctl fra-3 --json status | jq -r '.holders[]|select(.mode=="floating")|.holder'; }
is_at() { # EDGE: by status and by the provider's route, and a client is served
	is "$(holder)" "$1" && like "$(lab_in r-fra ip route show $VIP)" "*dev $1*" && like "$(udp_whoami c $VIP 7000)" 'fra-3 *'
}
is_well() { lab_ctl fra-3 status --check && lab_sees fra-1 3 && lab_sees fra-2 3; }
requests() { grep -c "^$1 $VIP $(lab_addr4 "$2")\$" "$HOOKS/requests"; } # METHOD EDGE
has_asked() { [ "$(requests GET "$1")" -gt "$2" ]; }			 # EDGE MORE-THAN
hook_runs() { grep -c hook_started "$LAB_DIR/$1/edgefwd.log"; }		 # EDGE
cut_off() { lab_in r-fra nft "add table inet fault; add chain inet fault from { type filter hook prerouting priority 0; }; add rule inet fault from iifname $1 drop"; }

ok 'a failing hook shows on another node, with its last line' soon reports "floating_hook_failed *vip $VIP: exit 22: curl*503"
ok 'the address has no holder meanwhile' eval "is \$(holder) null && reports 'vip_not_held'"
soon eval 'has_asked fra-1 2 || has_asked fra-2 2'
B=fra-$(awk '++tries[$3] == 3 { print $3; exit }' "$HOOKS/requests" | cut -d. -f3)
A=fra-$((3 - ${B#fra-}))
lab_addr4 "$B" >"$HOOKS/broken"
ok 'the hook is repeated, and then the other edge gets its turn' soon eval "has_asked $B 2 && is_at $A && is_well"
: >"$HOOKS/broken"
lab_kill "$B" edged USR1 # so that it does not give way for the rest of its 30 s
lab_start "$B" edged
soon is_well

asked=$(requests GET "$A")
lab_kill "$A" edged USR1
soon lab_state fra-3 "$A" headless
lab_kill "$A" edgefwd TERM
lab_start "$A" edgefwd
lab_start "$A" edged
ok 'after a restart the holder checks the address, and keeps it' soon eval "has_asked $A $asked && is_well && is_at $A"
ok 'the other edge has not moved it' is "$(requests PUT "$B")" 0

sleep 4 # A holder repeats its hook only after this pause.
runs=$(hook_runs "$A")
cut_off "$A"
ok 'the holder dies, and the other edge takes the address' soon is_at "$B"
ok 'the former holder has started no hook' is "$(hook_runs "$A")" "$runs"
asked=$(requests GET "$B") moves=$(requests PUT "$A")
lab_in r-fra nft delete table inet fault
ok 'the hook runs again when a member returns' soon eval "has_asked $B $asked && is_well"
ok 'the address does not move back' eval "is_at $B && is \$(requests PUT $A) $moves"

cut_off "$A"
soon lab_state fra-3 "$A" dead
lab_in r-fra curl -sf -H 'Authorization: Bearer secret' -X PUT -d "server=$A" "http://127.0.0.1/floating-ips/$VIP" >/dev/null
lab_in r-fra nft delete table inet fault
ok 'after a partition the provider is taken back from the loser' soon eval "is_well && is_at $B"
lab_ctl fra-3 node drain "$B" >/dev/null
ok 'a drain moves the address' soon is_at "$A"

# ---- an isolated holder that has a backend of its own, and still reaches the provider
lab_echo spare "$A" 7000
lab_ctl "$A" backend add s "$(lab_addr4 "$A"):7000" --standby >/dev/null
asked=$(requests GET "$A")
lab_ctl fra-3 node undrain "$B" >/dev/null
soon eval "has_asked $A $asked && is_well"
asked=$(requests GET "$B") moves=$(requests PUT "$A")
lab_in "$A" nft 'table inet fault { chain in { type filter hook input priority 0; udp dport 51820 drop; }; }'
soon eval "lab_state $A $B dead && lab_state $A fra-3 dead"
ok 'the other edge takes the address, and checks it once more' soon eval "has_asked $B $((asked + 1)) && is_at $B"
ok 'the isolated edge has not taken it back' is "$(requests PUT "$A")" "$moves"
lab_in "$A" nft delete table inet fault
lab_ctl "$A" backend rm "s/$(lab_addr4 "$A"):7000" --force >/dev/null
soon is_well
lab_ctl fra-3 node drain "$B" >/dev/null
soon is_at "$A"

# ---- a hook that hangs. Each run notes whether an earlier one, or a child of it, still holds the lock.
use_hook <<-HOOK
	#!/bin/sh
	exec 9>$HOOKS/out/lock
	flock -n 9 || echo overlap >>$HOOKS/out/overlaps
	{ echo "\$*"; id -un; id -Gn; cat $LAB_DIR/cluster.key $LAB_DIR/$A/state/node.key; env; ls /proc/self/fd | xargs; } >$HOOKS/out/seen.new 2>&1
	mv $HOOKS/out/seen.new $HOOKS/out/seen
	echo run >>$HOOKS/out/runs
	printf 'asking\n{\n    state: waiting\n}\n' >/dev/stderr
	sleep 600 &
	wait
HOOK
has_run() { [ "$(wc -l <"$HOOKS/out/runs")" -ge "$1" ]; } # TIMES
lab_ctl fra-3 node undrain "$B" >/dev/null
soon has_run 1
ok 'the hook has its own user, and can read no key' like "$(<"$HOOKS/out/seen")" "take $VIP?daemon?daemon?cat*Permission denied?cat*Permission denied*"
ok 'it has a small environment, and inherits no descriptor' is "$(tail -n +6 "$HOOKS/out/seen" | grep -v ^PWD= | sed 's/^PATH=.*/PATH/' | LC_ALL=C sort | xargs)" \
	"0 1 2 3 9 EDGE_NODE=$A EDGE_SEGMENT=cloud HOME=/ PATH"
lab_kill "$A" edged KILL
lab_start "$A" edged
soon is_well
configure "$A" daemon 2
lab_kill "$A" edgefwd KILL
lab_start "$A" edgefwd
ok 'a hook that hangs is killed, and status says so' soon reports 'floating_hook_failed *killed after 2 s: { state: waiting}'
ok 'it is run again' soon has_run 3
ok 'no two runs overlapped, although both daemons were killed' test ! -e "$HOOKS/out/overlaps"
chmod o+w "$HOOK"
ok 'a hook that has become writable is not run' soon reports 'floating_hook_failed *other users may write'
tap_end
