#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# All benchmarks, or the parts named: prog, cpus, live, mesh, containers, labels, peers, queries, idle, proxy, outbound, load, startup, changes, guard, autoscaling, terminal, kubernetes. Each prints its own results.
set -euo pipefail
cd "$(dirname "$0")/../.."
OUT=${OUT:-build/std}
parts=${*:-prog live mesh}

tests/bench/machine.sh
"$OUT/tests/bench/bench_prog" kernel
for part in $parts; do
	case $part in
	prog) "$OUT/tests/bench/bench_prog" ;;
	cpus) "$OUT/tests/bench/bench_prog" cpus ;;
	live) tests/bench/live.sh ;;
	peers) for kind in ${WIREGUARD:-own debian13 emulated}; do WIREGUARD=$kind tests/bench/peers.sh; done ;;
	queries) tests/bench/queries.sh ;;
	outbound) tests/bench/outbound.sh ;;
	load) tests/bench/load.sh ;;
	startup) tests/bench/startup.sh ;;
	changes) tests/bench/changes.sh ;;
	guard) tests/bench/guard.sh ;;
	autoscaling) tests/bench/autoscaling.sh ;;
	terminal) tests/bench/terminal.sh ;;
	kubernetes) tests/bench/kubernetes.sh ;;
	idle) tests/bench/idle.sh ;;
	proxy) tests/bench/proxy.sh ;;
	mesh) tests/bench/mesh.sh ;;
	containers) tests/bench/containers.sh ;;
	labels) tests/bench/labels.sh ;;
	*)
		echo "bench: part: got $part, want prog, cpus, live, mesh, containers, labels, peers, queries, idle, proxy, outbound, load, startup, changes, guard, autoscaling, terminal, kubernetes" >&2
		exit 2
		;;
	esac
done
