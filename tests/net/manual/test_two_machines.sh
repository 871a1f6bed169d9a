#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Follows docs/tutorial/two-machines.md on a bare rented server and a bare machine behind NAT. Each command runs in a shell on the
# machine that its prompt names, and must print the lines that the page shows. An SSH session to the server is open throughout.
# Long: it sets up and joins machines
. tests/net/rented.sh

PAGE=docs/tutorial/two-machines.md
VPS=203.0.113.10

prints() { # SHOWN MACHINE COMMAND: "..." in the page stands for any text
	local line
	case $2 in
	client) lab_in client sh -c "$3" ;;
	*) on "$2" sh -c "$3" ;;
	esac >"$LAB_DIR/output" 2>&1 </dev/null || { cat "$LAB_DIR/output"; return 1; }
	while read -r line; do like "$(<"$LAB_DIR/output")" "*${line//.../*}*" || return 1; done <<<"$1"
}

session_echoes() { # WORD
	echo "$1" >&3
	lab_wait "$1 in the SSH session" 20 grep -qx "$1" "$LAB_DIR/session.out"
}

internet
machine vps internet $VPS
home home 198.51.100.7 192.168.1.20
start_sshd vps
mkfifo "$LAB_DIR/session.in"
exec 3<>"$LAB_DIR/session.in"
login $VPS cat <&3 >"$LAB_DIR/session.out" 2>&1 &
ok 'an SSH session to the bare server works' session_echoes before

mapfile -t lines <$PAGE
token='' commands=0 queries=0
for i in "${!lines[@]}"; do
	[[ ${lines[i]} =~ ^(vps#|home#|client\$)\ (.*) ]] || continue
	machine=${BASH_REMATCH[1]%?} command=${BASH_REMATCH[2]//TOKEN/$token}
	shown=$(printf '%s\n' "${lines[@]:i+1}" | sed -E '/^(```|[a-z]+[#$] )/,$d')
	if [ "$machine" = client ]; then # a reader types more slowly than updates spread
		ok "${lines[i]}" eventually 30 prints "$shown" client "$command"
		[ "$shown" != "you are $CLIENT" ] || queries=$((queries + 1))
	else
		ok "${lines[i]/\#/:}" prints "$shown" "$machine" "$command"
	fi
	[[ $command != edgectl* ]] || commands=$((commands + 1))
	[ -n "$token" ] || token=$(sed -n 's/^edgectl mesh join \([^ ]*\) .*/\1/p' "$LAB_DIR/output")
done
ok 'the page has three commands, and two queries that show the address of the client' is "$commands $queries" '3 2'
ok 'the README shows the same commands' is "$(grep -E '^(vps#|home#|client\$) ' README.md | grep -cxFf $PAGE)" 4
ok 'the SSH session is still open' session_echoes after
ok 'a new login works' is "$(login $VPS hostname 2>&1)" vps
ok 'status names no problem' eventually 20 no_problems vps home
ok 'doctor does not ask for BGP' is "$(on vps edgectl doctor | grep -c BIRD)" 0
tap_end
