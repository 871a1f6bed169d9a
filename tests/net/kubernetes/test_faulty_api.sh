#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# edgekube before an API server whose replies are partial, oversized or malformed. tests/kubernetes has the tests with a real one.
# Long: each fault waits for a retry and for its report
. tests/net/net.sh
. tests/net/kubernetes/mock.sh

has_backends() { is "$(mock_backends)" "$1"; }
reports() { like "$(lab_ctl fra-1 --json status | jq -r '.problem_list[] | select(.id == "kubernetes_unreachable").text')" "$1"; }
survives() { soon reports "*$1*" && has_backends 150; } # PATTERN

mock_up 300 2
ok 'two pages of Services become backends' soon has_backends 150
while IFS='|' read -r -u 3 fault text; do
	mock_fault "$fault"
	ok "$fault: status names the cause, and the backends stay" survives "$text"
done 3<<'END'
partial|status 500: etcd has no leader
huge|larger than 4 MiB
dense|needs more than 24 MiB
html|not JSON
status|is no ServiceList
END
ok 'the memory has stayed below 64 MiB' test "$(mock_peak_kib)" -lt 65536

echo second >"$LAB_DIR/token"
mock_fault padded
ok 'large objects are listed in smaller pages, with a new token' soon reports ''
mock_fault halved
ok 'an expired watch is followed by a list, which removes what is gone' soon has_backends 75

mock_certificate "$LAB_DIR/ca.pem"
lab_kill fra-1 edgekube TERM
lab_start fra-1 edgekube
ok 'a server with another certificate is refused' soon reports '*certificate*'
ok '... and the backends stay' has_backends 75
lab_kill fra-1 edgekube TERM
ok 'without edgekube, Services of the policy Cluster stop' soon eval 'is "$(lab_ctl fra-1 --json service list | jq ".services[0].usable")" 0'

LAB_EXTRA[fra-1]=
lab_kill fra-1 edged USR1
lab_conf fra-1
lab_start fra-1 edged
ok 'the backends go when the section is removed' soon has_backends 0
tap_end
