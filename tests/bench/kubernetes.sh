#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# What edgekube costs with 1,000 Services of ten endpoints each, and with ten times as many. The API server is a mock.
# Every second Service has a pod on the node. SIZES sets the numbers of Services.
[ -n "${SIZE:-}" ] || {
	printf '%9s %10s %9s %12s %14s %12s\n' Services endpoints 'peak MiB' 'start CPU s' 'idle CPU ms/s' 'idle writes'
	for size in ${SIZES:-1000 10000}; do SIZE=$size "$0" || exit; done
	exit
}
# shellcheck source=tests/bench/lab.sh
. tests/bench/lab.sh
. tests/net/kubernetes/mock.sh
LAB_SIZES=
IDLE_S=30

cpu_ms() { awk '{ print int($1 / 1e6) }' "/proc/$(<"$LAB_DIR/fra-1/edgekube.pid")/schedstat"; }
writes() { grep -c . "$LAB_DIR/writes"; }
has_backends() { [ "$(mock_backends)" = $((SIZE / 2)) ]; }
is_written() { [ "$(writes)" -ge $((2 * SIZE)) ]; } # a status and an event for each

mock_up "$SIZE" 10
lab_wait 'the backends' 300 has_backends && lab_wait 'the status of all Services' 1800 is_written || exit 1
start_ms=$(cpu_ms) before=$(writes)
sleep $IDLE_S
printf '%9d %10d %9d %12.1f %14.1f %12d\n' "$SIZE" $((10 * SIZE)) $(($(mock_peak_kib) / 1024)) "${start_ms}e-3" \
	"$((10 * ($(cpu_ms) - start_ms) / IDLE_S))e-1" $(($(writes) - before))
