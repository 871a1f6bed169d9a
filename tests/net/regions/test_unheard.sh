#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Waits and removals while nyc-1 runs, but is cut off from both other regions. test_unheard_summaries.sh sets MODE.
# Long: it waits for a cut to be detected
. tests/net/net.sh
. tests/lab/paths.sh
LAB_TIMERS=real # nodes must be declared dead

lab_up
for r in ams fra nyc; do
	lab_region $r
	lab_node $r-1 $r
	LAB_EXTRA[$r-1]=$'[regions]\n'"mode = ${MODE:=flat}"$'\n'
done
lab_mesh
lab_start_all

ends() { # EXIT_CODE PATTERN NODE ARGS...
	local said
	said=$(lab_ctl "${@:3}" 2>&1 </dev/null)
	like "$? $said" "$1 $2"
}
for n in "${LAB_NODES[@]}"; do
	for other in "${LAB_NODES[@]}"; do soon lab_state "$n" "$other" alive; done
done
for n in "${LAB_NODES[@]}"; do soon lab_ctl "$n" wait --converged; done

lab_separate ams nyc
lab_separate fra nyc
for n in ams-1 fra-1; do soon lab_state $n nyc-1 dead && soon lab_state nyc-1 $n dead; done
ok 'the flows of an unheard node are unknown' ends 1 '*unknown, because node nyc-1 is dead*' ams-1 node drain nyc-1 --wait=1ms
ok '... and so are those of its region' ends 1 '*nyc*' ams-1 region drain nyc --wait=1ms
ok 'the majority drains its own node, and names the unheard one' ends 0 '*unknown: *nyc-1*no flow is left' ams-1 node drain fra-1 --wait=60s
ok '... and converges' ends 0 '*unknown: *nyc-1*' ams-1 wait --converged
ok '... and names it during a key rotation' ends 0 '*unknown: *nyc-1*' ams-1 keys list
ok 'the minority does not converge' ends 1 '*hears only 1 of 3 nodes*' nyc-1 wait --converged --timeout 1
ok '... or rotate a key without a warning' ends 0 '*2 unheard nodes*' nyc-1 keys add
ok '... or finish a drain' ends 1 '*edge ams-1 may still send*' nyc-1 node drain nyc-1 --wait=1ms
ok '... or remove a node' ends 1 '*only 1 of 3 nodes*--force*' nyc-1 node rm ams-1
ok '... or replace one' ends 1 '*only 1 of 3 nodes*--force*' nyc-1 mesh invite --replace ams-1
ok '--force removes it' ends 0 '*removed*' nyc-1 node rm ams-1 --force
ok 'the survivor of two nodes converges' ends 0 '*unknown: fra-1*' nyc-1 wait --converged
ok '... and removes its partner' ends 0 '*removed*' nyc-1 node rm fra-1
tap_end
