#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# With summaries, the workers of two regions do not ping each other. They still read each other when their tunnel is broken.
. tests/net/net.sh
lab_up
for region in ams nyc; do
	lab_region $region
	for node in $region-1 $region-2; do
		lab_node "$node" $region
		LAB_EXTRA[$node]=$'[regions]\nmode = summaries\n'
	done
	LAB_PUBLIC[$region-2]=none
done
lab_mesh
lab_start_all
has_maps() { lab_ctl "$1" --json status | jq -e .forwarder.is_ready; } # NODE
for node in ams-2 nyc-2; do soon has_maps $node; done

reads_all() { is "$(lab_ctl "$1" --json stats --all | jq -c '[(.nodes | length), .unanswered]')" '[4,[]]'; } # NODE
for node in ams-2 nyc-2; do ok "$node reads all nodes" soon reads_all $node; done
lab_cut_tunnel ams-2 nyc-2
for node in ams-2 nyc-2; do ok "$node reads them without the tunnel" reads_all $node; done
ok 'the tunnel has no bypass' is "$(lab_ctl ams-2 --json node list | jq -c '[.nodes[].relay // ""] | unique')" '[""]'
lab_repair_tunnel ams-2 nyc-2
ok 'ams-2 reads them after the repair' reads_all ams-2
tap_end
