#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The demo as a newcomer meets it: each point of its story is there with a number, the commands it says to try work, and
# ending it leaves nothing.
# Long: the whole demo
set -u
# shellcheck source=tests/lab/wait.sh
. tests/lab/wait.sh
out=${OUT:-build/std}
story=$(mktemp)
demo=
n=0 bad=0
ok() { # NAME COMMAND...
	local name=$1 said
	shift
	n=$((n + 1))
	if said=$("$@" 2>&1); then
		echo "ok $n - $name"
	else
		echo "not ok $n - $name"
		printf '%s\n' "$said" "of: $*" | tail -n 20 | sed 's/^/# /'
		bad=1
	fi
}
finish() {
	[ -n "$demo" ] && kill -TERM "$demo" 2>/dev/null && wait "$demo" 2>/dev/null
	rm -f "$story"
}
trap finish EXIT
if [ "$(id -u)" -ne 0 ]; then echo 'ok 1 # skip needs root'; exit 0; fi

told() { grep -qE "$1" "$story" || { cat "$story"; return 1; }; }
has_ended_or_told() { ! kill -0 "$demo" || told "$1"; } # PATTERN
until_told() { lab_wait "$1" "$2" has_ended_or_told "$1" && told "$1"; } # PATTERN SECONDS

refused() { OUT=$out tests/lab/demo.sh --onec; [ $? -eq 2 ]; }
ok 'a wrong argument is refused' refused

OUT=$out tests/lab/demo.sh >"$story" 2>&1 &
demo=$!
ok 'the demo is up and waits' until_told 'Ctrl-C takes it all down' 150
for r in fra nyc sin; do
	ok "$r: answered in the region, over UDP" told "client in $r asks 198\.51\.100\.53 over UDP, answered by: $r-"
	ok "$r: answered in the region, IPv6, over TCP" told "client in $r asks 2001:db8:100::53 over TCP, answered by: $r-"
done
ok "nginx saw the client's address" told 'nginx: .* 192\.0\.2\.18 '
ok "the echo on a wildcard socket saw it too" told 'udp echo, .* 192\.0\.2\.18 '
ok 'status: everybody alive' told '\| \(all\) +6/6 +19/19 '
ok 'a backend killed: losses counted' told 'lost: [0-9]+ of [0-9]+ queries'
ok 'a backend killed: time measured' told '[0-9]+ ms after the kill all queries were answered again'
for app in nginx 'the DNS server' 'the udp echo'; do
	ok "a region's applications exit: $app answers elsewhere" told "client in fra asks $app, answered by: (nyc|sin)-., [0-9]+ ms after"
done
ok 'status: says what fails' told 'backend fra-1/dns/.* is failing'
ok 'daemons killed: nothing lost' told ' sent, 0 lost'
fits() { ! sed -n 's/^   | //p' "$story" | awk 'length > 80' | grep .; }
ok 'status: 80 columns are enough' fits
ok 'status: a healthy mesh fits 24 lines' [ "$(sed -n '/^== edgectl status$/,/^== A/p' "$story" | grep -c '^   |')" -le 24 ]
failures() { ! grep -n FAILED "$story"; }
ok 'nothing says FAILED' failures

tag=$(grep -oE 'edge-lab-[0-9a-f]{6}' "$story" | head -n 1)
tag=${tag#edge-lab-}
translates() { "$out/edgectl" --socket "/run/edge-lab-$tag/fra-1/edged.sock" --json node list | jq -e 'any(.nodes[]; .format == "translated")'; }
ok 'the mesh is managed, so it translates packets' translates
while read -r command; do
	case $command in *tcpdump*) command="$command -c 1" ;; esac
	ok "to try: $(echo "$command" | sed -E 's,[^ ]*/,,; s,/run/[^ ]* ?,,; s,(edge-lab-|wg)[0-9a-f]{6},\1TAG,' | cut -c1-60)" bash -c "timeout 20 $command"
done < <(sed -n '/== To try next/,$p' "$story" | sed -n 's/^   \(.*\(edgectl\|nsenter\) .*\)/\1/p')

kill -TERM "$demo"
wait "$demo"
ok 'ended by a signal' [ $? -eq 143 ]
demo=
left() {
	local what
	what=$( (ip netns list; cat /proc/mounts; ls /run /var/run/wireguard; ip -o link; ps -eo args) 2>/dev/null |
		awk -v tag="${tag:-none}" 'index($0, tag) && !/awk/')
	[ -z "$what" ] || { echo "$what"; return 1; }
}
ok 'nothing is left of it' left
echo "1..$n"
[ $bad -eq 0 ]
