#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Each single failure in a site of two nodes (tests/lab/site.sh), at the client's way in and at the other node in turn: how long
# questions are lost, and how many another region answers. A failure lasts HOLD_S (3); its repair is watched too. FAULTS: only these.
. tests/bench/failover/common.sh
. tests/lab/site.sh
HOLD_S=${HOLD_S:-3}

site_up >/dev/null || { lab_logs; exit 1; }
for fault in ${FAULTS:-${SITE_FAULTS[*]}}; do
	for ((e = 0; e < EVENTS; e++)); do
		node=fra-$((e % 2 + 1))
		rm -f "$LAB_DIR/begun"
		site_ask "$fault" $node $((HOLD_S + 3)) >"$LAB_DIR/answers" 2>"$LAB_DIR/begun" &
		asking=$!
		lab_wait 'the probes' 10 grep -q begun "$LAB_DIR/begun" || exit 1
		at=$(date +%s%3N)
		{ site_break "$fault" $node && sleep "$HOLD_S" && site_mend "$fault" $node && wait $asking; } >/dev/null || exit 1
		read -r last abroad < <(awk -v at="$at" '
			$2 == "lost" && $1 - at > last { last = $1 - at }
			$2 ~ /^nyc/ { abroad++ }
			END { print last / 1000, abroad + 0 }' "$LAB_DIR/answers")
		took "$fault" "$last"
		took abroad "$abroad"
		note "site: $fault at $node: no answer until $last s, $abroad from abroad"
		lab_wait 'all well again' 60 site_is_well || { lab_logs; exit 1; }
		[ "$fault" != tunnel ] || sleep 12 # traffic returns to a tunnel after BYPASS_STABLE_MS
	done
	result site "two nodes a site, $fault: no answer until" s "$fault" 'worst<=1'
done
result site 'two nodes a site: answers from another region' n abroad 'worst<=0'
