#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Source this file after tests/net/rented.sh. follow_tutorial runs the commands of the page on the machines vps, home and client.
PAGE=docs/tutorial/two-machines.md

prints() { # SHOWN MACHINE COMMAND: "..." in the page stands for any text
	local line
	case $2 in
	client) lab_in client sh -c "$3" ;;
	*) on "$2" sh -c "$3" ;;
	esac >"$LAB_DIR/output" 2>&1 </dev/null || { cat "$LAB_DIR/output"; return 1; }
	while read -r line; do like "$(<"$LAB_DIR/output")" "*${line//.../*}*" || return 1; done <<<"$1"
}

follow_tutorial() {
	local lines i machine command shown token='' commands=0 queries=0
	mapfile -t lines <$PAGE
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
}
