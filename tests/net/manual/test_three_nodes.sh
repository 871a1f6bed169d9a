#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Follows docs/tutorial/three-nodes.md on three bare machines, with NSD, BIRD and routers that accept only /24 and /48. Each command runs on the machine that
# its prompt names, and each block that starts with a path becomes that file. The client must get the answers that the page shows.
# The commands' output goes to $OUT/log/tutorial.txt, from where the page is updated.
# Long: it sets up three machines and waits for BGP sessions
. tests/net/net.sh
# shellcheck source=tests/lab/bgp.sh
. tests/lab/bgp.sh

PAGE=docs/tutorial/three-nodes.md
TRANSCRIPT=$OUT/log/tutorial.txt
LAB_TRANSPORT=bare LAB_BGP_FAST=''

# Writes the page's files on a machine. The reader sets BIRD's five values for each machine, and so does this.
write_files() { # MACHINE
	local r=${LAB_REGION_IDX[${LAB_NODE_REGION[$1]}]} i=${LAB_NODE_IDX[$1]}
	awk -v root="$LAB_DIR/$1" '/^```/ { file = "" } /^[#;] \/etc\// { file = root $2 } file { print >file }' $PAGE
	sed -i "s/10\.1\.1\./10.$r.$i./; s/fd00:1:1:/fd00:$r:$i:/; s/65101/65${r}0$i/; s/64501/6450$r/" "$LAB_DIR/$1/etc/bird/bird.conf"
}

# The lab has no systemd, so this does what nsd.service would.
nsd_unit() { # MACHINE VERB
	local pid
	if pid=$(on "$1" cat /run/nsd/nsd.pid 2>/dev/null); then
		kill "$pid" && lab_wait 'nsd to stop' 20 on "$1" test ! -e /run/nsd/nsd.pid || return 1
	fi
	[ "$2" = stop ] || on "$1" nsd
}

run() { # MACHINE WORD...
	local machine=$1
	shift
	case "$machine $*" in
	client\ *) lab_in client "$@" +retry=0 +time=1 ;;
	*\ systemctl\ *\ nsd) nsd_unit "$machine" "$2" ;;
	*\ edgectl\ status) on "$machine" "$@" --brief ;; # as at the reader's terminal
	*) on "$machine" "$@" ;;
	esac >"$LAB_DIR/output" 2>&1
}
prints() { # PATTERN MACHINE WORD...
	run "${@:2}" && like "$(<"$LAB_DIR/output")" "$1"
}

# A reader types more slowly than updates spread, so a command that only reads is repeated until it shows the expected state.
step() { # SHOWN MACHINE WORD...: SHOWN is the page's next line
	local shown=$1 expected
	shift
	case ${*:2} in
	kdig\ *) expected=$shown ;;
	'edgectl mesh status') expected='*alive*alive*' ;;
	'edgectl backend list') expected='*passing*passing*passing*passing*' ;;
	'edgectl status') [ "$shown" = ... ] && expected='*BGP*ams * 2/2 *2/2 *2/2 *nyc * 1/1 *2/2 *1/1 *' || expected='*failing*' ;;
	'ip route show '*) expected="$shown*" ;;
	'birdc show '*) expected='*198.51.100.0/24*2001:db8:100::/48*' ;;
	'edgectl region undrain '*) soon eval 'lab_in r-ams ip route show 198.51.100.0/24 | grep core0' || return ;;
	'edgectl backend add '*) lab_wait 'the service' 20 on "$1" edgectl route show dns ;;
	esac
	if [ -n "${expected:-}" ]; then
		lab_wait "$expected" 40 prints "$expected" "$@"
	else
		run "$@"
	fi || { cat "$LAB_DIR/output"; return 1; }
}

lab_up
lab_region ams
lab_region nyc
for node in ams-1 ams-2 nyc-1; do
	lab_node $node ${node%-*}
	lab_in $node unshare -m -u tests/lab/machine.sh "$LAB_DIR/$node" $node >"$LAB_DIR/$node/machine.log" 2>&1 &
done
lab_client client ams
lab_bgp
lab_bgp_accept_prefixes core r-ams r-nyc
for node in "${LAB_NODES[@]}"; do
	lab_app_kill "bird-$node" # only the routers keep the lab's BIRD
	lab_wait "machine $node" 20 test -s "$LAB_DIR/$node/ready"
	on "$node" install -d -o nsd -g nsd /run/nsd /var/lib/nsd
	on "$node" mkdir /run/bird
	on "$node" bird >/dev/null 2>&1 </dev/null # with Debian's configuration, as after apt install
	write_files "$node"
done

mkdir -p "$OUT/log"
: >"$TRANSCRIPT"
mapfile -t lines <$PAGE
token='' queries=0
for i in "${!lines[@]}"; do
	[[ ${lines[i]} =~ ^([a-z]+-[12]#|client\$)\ (.*) ]] || continue
	machine=${BASH_REMATCH[1]%?}
	read -ra words <<<"${BASH_REMATCH[2]//TOKEN/$token}"
	ok "${lines[i]/\#/:}" step "${lines[i + 1]}" "$machine" "${words[@]}"
	echo "${lines[i]}" | cat - "$LAB_DIR/output" >>"$TRANSCRIPT"
	[ -n "$token" ] || token=$(sed -n 's/^ *edgectl mesh join \([^ ]*\) .*/\1/p' "$LAB_DIR/output")
	[ "$machine" != client ] || queries=$((queries + 1))
done
ok 'the page has queries before, during and after the failover' [ $queries -ge 3 ]
if [ $tap_bad -ne 0 ]; then tail -n 15 "$LAB_DIR"/*-[12]/*.log | sed 's/^/# /'; fi
LAB_NODES=()
tap_end
