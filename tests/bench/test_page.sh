#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# tests/bench/page.py rewrites copies of the real pages in a scratch repository, whose benchmarks print fixed results.
set -u
# shellcheck source=tests/lib/tap.sh
. tests/lib/tap.sh
PAGE=docs/reference/benchmarks.md
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cp --parents README.md $PAGE .gitignore tests/bench/{page.py,peers_table.py,queries_table.py,machine.sh} "$dir"
cd "$dir" || exit 1
export OUT=build/std RUNS=3 EVENTS=2 BACKENDS='1000 2000' IDLE_NODES=2 SIM_NODES=1000
mkdir -p tests/bench/failover $OUT/tests/bench

# The benchmark prints its sample, notes that it ran, and fails if build/fail names it.
benchmark() { # PATH; the sample is on standard input
	cat >"$1.sample"
	install /dev/stdin "$1" <<-'SCRIPT'
		#!/bin/sh
		cat "$0.sample"
		echo "${0##*/}" >>build/ran
		! grep -sqxF "${0##*/}" build/fail
	SCRIPT
}
results() { # UNIT MEDIAN WORST FILE...
	local file
	for file in "${@:4}"; do printf 'result\trow\tname\t%s\t2\t%s\t-1\t%s\t\t\t%s\n' "$1" "$2" "$3" "$file"; done
}
{
	echo 'WireGuard: wireguard-go'
	for round in 1 2 3; do
		for load in dns http tcp quic; do
			echo "$round $load routed 2000 1"
			for path in tc nginx nftables; do echo "$round $load $path ${round}500 1"; done
		done
	done | tests/bench/peers_table.py
} | benchmark tests/bench/peers.sh
costs() { # INSTRUCTIONS: those of edge's worker for a new flow
	echo 'kernel 6.1'
	printf 'cost %s 40000 40000\n' {routed,ipvs,nftables,remote-port,remote-edge}\ {new,lasting} {tc,nginx}\ lasting 'nginx-once new'
	printf 'cost %s\n' "tc new 40000 $1" 'empty-xdp '{new,lasting}' 43000 40000' 'xdp '{new,lasting}' 45000 58000' \
		'local-port '{new,lasting}' 30000 0' 'local-edge '{new,lasting}' 20000 0'
}
costs 60000 | tests/bench/queries_table.py | benchmark tests/bench/queries.sh
results ms 5.21 12.4 udp-last tcp-last | benchmark tests/bench/failover/kill.sh
results s 0.31 0.42 udp-all | benchmark tests/bench/failover/cut.sh
results s 0.15 0.16 udp | benchmark tests/bench/failover/edge.sh
results s 0.6 0.7 tunnel | benchmark tests/bench/failover/site.sh
{ results s 0.38 0.45 edge-power && results s 3.4 3.6 keepalived-power; } | benchmark tests/bench/failover/layer2.sh
{
	results ms 2.5 3 {rest,add}-{1,2}000-{here,there} drain-{1,2}000
	results MiB 20 20 memory-1000 && results MiB 30 30 memory-2000 && results s 7 7 killed wiped
} | benchmark tests/bench/failover/backends.sh
{ results bytes/s 4000 5100 wire && results bytes/s 5000 5000 wire-mean; } | benchmark tests/bench/idle.sh
benchmark $OUT/tests/bench/region_sim <<'SAMPLE'
| all start within 2 s: one view, ms | 21280 |
| to each node of its region, ms, p99 | 2 |
| as a summary to each node of the others, ms, p99 | 191 |
| changes not everywhere after 30 s | 0 |
| suspect to each node of its region, ms, p99 | 431 |
| down to each node of other regions, ms, p99 | 659 |
| deaths not known everywhere after 30 s | 0 |
| members that are well held for suspect | 0 |
SAMPLE

commit() { git add -A && git -c user.name=test -c user.email=test@example.org -c commit.gpgsign=false commit -qm test; }
# shellcheck disable=SC2120 # ok passes the arguments
generate() { : >build/ran && tests/bench/page.py "$@"; }
refuses() { # MESSAGE: and changes no file
	local before output
	before=$(git diff)
	output=$(generate 2>&1) && return 1
	echo "$output"
	[[ $output == *"$1"* ]] && [ "$(git diff)" = "$before" ]
}
ran() { diff <(printf '%s' "$1") build/ran; }
has() { grep -F -- "$2" "$1" || { cat "$1" && false; }; } # FILE TEXT
prose() { sed '/^<!-- bench-page: /,/^<!-- end -->/d'; }
keeps_prose() { diff <(git show "HEAD:$1" | prose) <(prose <"$1"); } # FILE
git init -q . 2>/dev/null && commit || exit 1

echo change >>README.md
ok 'a tree with changes is refused' refuses 'commit or remove these changes'
ok 'no benchmark runs in that tree' ran ''
commit

echo cut.sh >build/fail
ok 'a failed part leaves the pages unchanged' refuses 'parts failed: cut'
rm build/fail
ok 'the next run succeeds' generate
ok 'it repeats only the failed part' ran $'cut.sh\n'

first=$(git rev-parse --short HEAD)
ok 'the page names the commit' has $PAGE "its figures are from commit $first, measured on 2"
ok 'the cost of an empty XDP program is subtracted' has $PAGE '| edge with XDP | 42.0 | 58.0 | 0.80 |'
ok 'a container is compared with a published port' has $PAGE '| One machine: edge | 20.0 |  | 1.50 |'
ok 'a ratio has its spread' has $PAGE '| nginx stream | 1.25 (0.75 to 1.75) |'
ok 'the baseline has its absolute figure' has $PAGE '| WireGuard without a balancer | 1 (2,000 queries) |'
ok 'milliseconds are kept' has $PAGE '| A UDP backend is killed | 5.2 | 12 |'
ok 'seconds become milliseconds' has $PAGE '| A worker loses power | 310 | 420 |'
ok 'each number of backends has a column' has $PAGE 'MiB | 20 | 30 |'
ok 'idle traffic is also given for a month' has $PAGE '| 2 | 5,000 | 5,100 | 13 |'
ok "the tutorial's machines have a row" has $PAGE "| The tutorial's 2 | 5,000 |"
ok 'the README has their traffic' has README.md 'two machines exchange 13 GB a month'
ok 'the simulation is copied' has $PAGE 'until all agree, ms | 21,280 |'
ok 'the README has the same ratio' has README.md '| nginx stream | 1.25 |'
ok 'the README has the same outages' has README.md "0.4 s after its edge loses power. keepalived's defaults take 3.4 s."
ok "the page's prose is unchanged" keeps_prose $PAGE
ok "the README's prose is unchanged" keeps_prose README.md

costs 120000 | tests/bench/queries_table.py | benchmark tests/bench/queries.sh
commit
ok 'the queries can be measured alone' generate queries
ok 'no other part runs' ran $'queries.sh\n'
ok 'the README has the cost of a new flow' has README.md '| edge without XDP | 40.0 | 120.0 | 0.50 |'
ok 'the new tables name their commit' has $PAGE "tables are from commit $(git rev-parse --short HEAD),"
ok 'the other figures keep their commit' has $PAGE "its figures are from commit $first,"

commit
ok 'the emulated path can be measured alone' generate emulated
ok 'only that part runs' ran $'peers.sh\n'
ok 'its table names its commit' has $PAGE "table is from commit $(git rev-parse --short HEAD),"

commit
echo cut.sh >build/fail
ok "another commit does not use this commit's results" refuses 'parts failed: cut'
sed -i '/bench-page: idle/d' $PAGE && commit
ok 'a page that lacks a block is refused' refuses "$PAGE: got blocks"
ok 'no benchmark runs for that page' ran ''
tap_end
