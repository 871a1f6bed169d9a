#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Every command of edgectl that the pages name is run as it stands there, with this mesh's names for NODE, SERVICE and so on. One that
# lacks an argument is looked up in its help, with the options that are named. tests/net/manual/test_three_nodes.sh runs the tutorial, and
# tests/net/join/test_many_machines.sh the commands that make a mesh. tests/net/manual/test_containers.sh and tests/net/manual/test_one_ethernet.sh run their pages.
# tests/net/services/test_proxy.sh runs the page on proxies.
. tests/net/net.sh

lab_up
lab_region fra
lab_region nyc
for n in fra-1 fra-2; do lab_node $n fra; done
lab_node nyc-1 nyc
lab_mesh
lab_addr fra-1 lo 10.0.0.5/32
lab_dns fra-1 fra-1 5353 10.0.0.5
lab_container fra-1
lab_web box fra-1-box 8080 0.0.0.0
lab_start_all

BACKEND=fra-1/dns/10.0.0.5:5353
CHANGE=3fa41c07 # stands for the id of a change
mapfile -t pages < <(find README.md docs -name '*.md' -not -path 'docs/adr/*' -not -name three-nodes.md -not -name proxy.md -not -name one-ethernet.md)
named() {
	grep -ohE '`edgectl [^`]*`' "${pages[@]}" | tr -d '`'
	awk '/^ *```/ { code = !code; next } code' "${pages[@]}" | sed -nE 's/^ *([a-z]+-1# |\$ )?(edgectl .*)/\2/p'
}
mapfile -t commands < <(named | sed -E 's/ *#.*//; s/  .*//; s/ *$//' | grep -E '^edgectl (--json )?[a-z]+' | grep -vE '^edgectl (doctor|container|mesh (init|join|invite|endpoint|tokens|revoke|rekey|leave|remove|return))' |
	sed -E "s/--id ITEM/--id $CHANGE/; s/--guard 60s/--guard 8s/; s|NODE/dns/.*:5353|$BACKEND|; s/(NODE|PEER|node:X)/fra-2/; s/SERVICE/dns/; s/(SPEC|BACKEND|ITEM)/${BACKEND//\//\\/}/; s/REGION/nyc/; s/FILE(\.\.\.)?/all.edge/; s/www.example.com/www.lab/; s/ W$/ 50/; s/--kill fra-2/--kill node:fra-2/" | sort -u)
ok 'the pages name commands' [ ${#commands[@]} -ge 50 ]

in_help() { # WORD...: the command without arguments has a page, with the options that were named
	local words=() option help
	for word in "$@"; do case $word in [a-z]*) words+=("$word") ;; *) break ;; esac; done
	help=$(lab_ctl fra-1 "${words[@]:0:2}" --help) || return 1
	for option in "$@"; do case $option in --*) grep -qF -- "$option" <<<"$help" || { echo "no $option in: $help"; return 1; } ;; esac; done
}
as_written() { # WORD...
	local rc limit_s=2
	# The short limit ends commands that run until interrupted. `clients`, --wait and --guard end by themselves.
	[[ $* != *--wait* && $* != *--guard* && $1 != clients ]] || limit_s=30
	(cd "$LAB_DIR" && timeout -s INT $limit_s "$EDGECTL" --socket "$LAB_DIR/fra-1/edged.sock" "$@")
	rc=$?
	case "$rc $*" in
	0\ * | 124\ *--watch* | 124\ top* | 124\ *--follow | 124\ capture\ *) return 0 ;;
	1\ status\ --check) return 0 ;; # something is wrong, and it says so
	1\ trace\ udp\ 203.0.113.*) return 0 ;; # the page on filters has denied that source
	2\ *) in_help "$@" ;;
	*) return $rc ;;
	esac
}
EDGECTL=$(realpath "$OUT/edgectl")
run() { # PATTERN [not]: those commands
	local command id words
	for command in "${commands[@]}"; do
		if [[ $command =~ $1 ]]; then [ $# -eq 1 ] || continue; else [ $# -eq 2 ] || continue; fi
		[[ $command != 'edgectl service add dns '* ]] || lab_ctl fra-1 service rm dns >/dev/null 2>&1
		[[ $command != *$CHANGE* ]] || id=$(lab_ctl fra-1 --json service set dns "hop_pps=$((1000 + tap_n))" | jq -r .change)
		mapfile -t words < <(xargs printf '%s\n' <<<"${command/$CHANGE/${id:-}}")
		ok "$command" as_written "${words[@]:1}"
	done
}
run '^edgectl service add '
run '^edgectl backend add '
# The troubleshooting page looks at the service web, which another page has added.
ok 'a service in a container' lab_ctl fra-1 backend add web 10.88.1.2:8080 --check tcp
ok 'its backends are well' lab_wait 'two' 10 passing fra-1 2
lab_ctl fra-1 export >"$LAB_DIR/all.edge"
key_ids() { lab_ctl fra-1 --json keys list | jq -r '.keys[].id'; }
old_key=$(key_ids)
run '^edgectl ((service|backend) (add|rm)|node (rm|restore)|keys (use|rm)) ' not
# These two are refused until all nodes have followed the step before.
ok 'edgectl keys use ID' lab_wait 'the new key' 20 as_written keys use "$(key_ids | grep -vx "$old_key")"
ok 'edgectl keys rm OLD-ID' lab_wait 'its use' 20 as_written keys rm "$old_key"
run '^edgectl (backend|service) rm '
lab_kill fra-2 edged TERM
lab_kill fra-2 edgefwd TERM
ok 'a node leaves' lab_wait 'its state' 20 lab_state fra-1 fra-2 left
run '^edgectl node rm '
run '^edgectl node restore '
tap_end
