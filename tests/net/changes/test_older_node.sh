#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# A node of the last release, which has no history, reads and writes beside a node that has one.
# Long: it builds the release
# Limit: 900 s: the first run builds the release
LAB_OLD=old
. tests/net/net.sh
. tests/lab/paths.sh

lab_up
for r in ams nyc; do lab_region $r; done
lab_node new ams
lab_node old nyc
lab_mesh
lab_start_all
shows() { like "$(lab_ctl "${@:2}" 2>&1)" "*$1*"; } # PATTERN NODE ARGS...

ok 'control: the old node has no history' shows 'no method of that name' old history
ok '... and no guard' shows "no parameter 'guard'; this edged may be older" old service rm game --guard 10s
ok 'the new node adds a protected service' lab_ctl new service add game --vip 198.51.100.70 --port udp/7 --policy protect=on
ok 'the old node changes it' soon lab_ctl old service set game pps=100 --force
ok '... and keeps the policy' soon shows 'protect = on*pps = 100' new export
lab_ctl new service set game pps=200 >/dev/null
ok 'the old node reads a recorded change' soon shows 'pps = 200' old export
lab_ctl old service set game pps=300 >/dev/null
soon shows 'pps = 300' new export
ok "an undo does not overwrite the old node's later change" shows 'now has pps=300' new undo
ok 'changes in turn are no conflict' reports_no_problem new 'test("changes conflict")'

soon lab_ctl new wait --converged
lab_separate ams nyc
lab_ctl new service set game hash=source pps=400 >/dev/null
for limit in {501..505}; do lab_ctl old service set game "pps=$limit" >/dev/null; done
lab_reconnect
ok "a change that loses against the old node's is merged" soon shows 'hash = source*pps = 505' old export
ok '... and its conflict is reported' soon shows 'pps=400 of change' new --json status
ok 'both nodes have the same records' soon lab_ctl old wait --converged
tap_end
