#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Compares the cost of a change with that in the last release, or in RELEASE. This script starts a mesh of each, and changes.py
# measures them. BACKENDS (20000, at most 48000) is the size of each mesh, and EVENTS (200) the number of backends that are added one by one.
# shellcheck source=tests/bench/lab.sh
. tests/bench/lab.sh

LAB_OLD='old-1 old-2 old-3'
build_release || exit 1

LAB_TRANSPORT=fabric LAB_VIP4=198.18.0.0/16
LAB_SIZES=$'services = 2048\nbackends = 131072\nrows = 16000000\n'
lab_up
lab_region fra
for node in {old,new}-{1..3}; do lab_node "$node" fra; done
for mesh in old new; do
	LAB_NODES=("$mesh"-{1..3}) # the seeds come from this list, so the meshes never meet
	lab_start_all
done
tests/bench/changes.py "$LAB_DIR" "$LAB_OLD_OUT" "$OUT"
