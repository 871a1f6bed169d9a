#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Breaks a running mesh with the faults of tests/sabotage/faults.py (make soak KIND=sabotage). Within 10 s, either the clients are
# served, or status on every node names the service and the right hop. After the repair, the problem clears. Calm runs report nothing.
#
# A case is a fault in one variant, such as input-drop/udp6/container/sibling/nocheck. Without a setting, a fixed selection runs.
#   T='PATTERN...'   all cases that match, such as T='tunnel-* input-drop/udp?'. T='*' is the whole matrix.
#   SEED=n           one random case, of those that match T
#   SEEDS='1 2 3'    one case for each seed
# Alone: it measures how soon status names a fault
# Long: each fault lasts 15 s
# Limit: 600 s: a problem that does not clear is awaited for a minute
export SEEDS=${SEEDS:-${SEED:-}}
if ! [[ $SEEDS =~ ^[0-9[:space:]]*$ ]]; then
	echo "sabotage: got the seeds '$SEEDS', want numbers" >&2
	exit 2
fi
. tests/net/net.sh

lab_up
lab_region fra
for i in 1 2 3; do
	lab_node fra-$i fra
	# The tunnels survive a fault of the default route.
	lab_in fra-$i ip route add 10.1.0.0/16 via 10.1.$i.1
done
LAB_PUBLIC[fra-2]=none LAB_PUBLIC[fra-3]=none
lab_mesh
lab_container fra-2
# Otherwise the bridge changes its address when containers come and go.
lab_in fra-2 ip link set br0 address 02:88:00:00:00:01

# The client has a network for each service. Replies to spoofed sources end at the router.
lab_client c fra
lab_in c ip route add local 198.18.0.0/16 dev lo
lab_in c ip route add local 2001:db8:18::/48 dev lo
lab_in r-fra ip route add 198.18.0.0/16 via "$(lab_client4 fra)"
lab_in r-fra ip route add 2001:db8:18::/48 via "$(lab_client6 fra)"
lab_in r-fra ip route add blackhole 198.19.0.0/16
lab_in r-fra ip route add blackhole 2001:db8:19::/48
lab_start_all

export OUT LAB_DIR LAB_TAG EDGE_MESH=${LAB_WG_DEV[fra-1]} WORKER_MESH=${LAB_WG_DEV[fra-2]} EDGE_KEY=${LAB_WG_PUB[fra-1]}
ulimit -n "$(ulimit -Hn)"
# The cases run as a job, so that a signal ends this script at once.
(
	set -o pipefail
	lab_in c python3 -Bu tests/sabotage/run.py | tee "$LAB_DIR/cases"
) &
wait $!
status=$?
# shellcheck disable=SC2034 # ok goes on counting from here
tap_n=$(grep -cE '^(not )?ok ' "$LAB_DIR/cases")
ok 'all cases pass (T=NAME repeats one)' is "exit code $status" 'exit code 0'
tap_end
