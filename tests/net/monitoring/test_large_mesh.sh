#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# With more backends than status, the metrics and the status page list, their totals stay complete and they keep what matters.
. tests/net/net.sh

VIP=198.51.100.7
LAB_SIZES=$'rows = 524288\nservices = 1024\nbackends = 4096\npages = 256\n'
lab_up
lab_region fra
lab_node fra-1 fra
lab_client c fra
lab_mesh
lab_start_all
ADDR=$(lab_addr4 fra-1)
lab_echo last fra-1 5300

ctl() { lab_ctl fra-1 "$@"; }
get() { lab_in fra-1 curl -sSf "http://127.0.0.1:7947/$1"; }
has_metric() { get metrics | grep -x "$1"; } # PATTERN
json_is() { is "$("${@:3}" | jq -c "$1")" "$2"; } # FILTER VALUE COMMAND...

# The service zz sorts last, so a plain cut would lose its backends.
ctl service add zz --vip $VIP --port udp/7 >/dev/null
ctl backend add zz "$ADDR:5300" >/dev/null
soon udp_whoami c $VIP 7
ok 'control: a small mesh is listed in full' like "$(ctl status)" "*fra-1/zz/$ADDR:5300*"
for ((s = 0; s < 300; s++)); do
	printf '[service s%d]\nvip = %s\nport = udp/%d\nrows = 251\n' $s $VIP $((1000 + s))
	for ((k = 0; k < 7; k++)); do echo "[backend s$s $ADDR:$((10000 + 7 * s + k))]"; done
done >"$LAB_DIR/many.edge"
ctl apply --yes "$LAB_DIR/many.edge" >/dev/null
soon ctl status --check
ok 'status --check counts all backends' is "$(ctl status --check)" 'well: 1 node, 301 services, 2101 backends'

ctl backend add zz "$ADDR:5301" --check tcp >/dev/null
ok 'the metrics count a backend without a series' soon has_metric 'edge_backends{health="failing",usable="no"} 1'
ok '... and the healthy ones' has_metric 'edge_backends{health="passing",usable="yes"} 2101'
ok '... and the backends that they leave out' has_metric 'edge_metrics_left_out{what="backends"} 1846'
ok '... and the services' has_metric 'edge_metrics_left_out{what="services"} 45'
ok 'each exported item has its counters' is "$(get metrics | grep -cE '^edge_(backend_flows|(backend|service)_packets_total)\{')" 768
ok 'a local backend with traffic keeps its outcomes' soon has_metric 'edge_backend_new_flows_total{service="zz".*'

counts_traffic() { udp_whoami c $VIP 7 && ctl --json status | jq -e '.overview.services.zz > 0'; }
ok 'the packets of the last of all backends are counted' soon counts_traffic
ok 'status fits a screen' test "$(ctl status | wc -l)" -lt 40
ok '... with the problem, the node and a summary' like "$(ctl status | tr -s ' ')" \
	"*zz/$ADDR:5301 is failing*NODE*301 services are not listed*2102 backends are not listed*passing 2101 0*failing 0 1*"
ok 'the overview keeps the service with a problem, and counts the rest' like "$(ctl status --brief | tr -s ' ')" \
	'1 problem *fra \* degraded 1/1 2101/2102 *SERVICE*?zz *1/2 *and 281 more: *'
ok 'status --wide lists everything' test "$(ctl status --wide | wc -l)" -gt 2400
ok '... and so does the JSON' json_is '[(.backends, .services | length), .totals]' '[2102,301,null]' ctl --json status
ok 'the page has the failing backend first, and counts the rest' \
	json_is '[.backends[0].health, (.backends, .stats.backends | length), .more]' '["failing",2000,2000,{"backends":102}]' get status.json
tap_end
