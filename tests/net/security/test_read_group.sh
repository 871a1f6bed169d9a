#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# edgectl as a member of [node] read_group: commands that read work, and all others are refused with the reason.
# Long: it starts a lab to repeat with real programs what tests/unit/cmd/test_ctl_access.c checks for each method
. tests/net/net.sh

VIP=198.51.100.1
lab_up
lab_region fra
lab_node fra-1 fra
LAB_EXTRA[fra-1]=$'[node]\nread_group = daemon\n'
lab_start_all
BACKEND=dns/$(lab_addr4 fra-1):5353
install -m 755 "$OUT/edgectl" "$LAB_DIR/edgectl"
printf '[service web]\nvip = 198.51.100.2\nport = tcp/80\n' | install -m 644 /dev/stdin "$LAB_DIR/web.conf"

reader() { setpriv --reuid 4242 --regid 4242 --groups daemon "$LAB_DIR/edgectl" --socket "$LAB_DIR/fra-1/edged.sock" "$@"; }
refused() { like "$(reader "$@" 2>&1; echo "exit $?")" '*you have read-only access*exit 1'; }
declares() { lab_ctl fra-1 service add dns --vip $VIP --port udp/53 && lab_ctl fra-1 backend add dns "${BACKEND#*/}" --check none; }
ok 'root declares a service' declares
ok '... and its backend passes' lab_wait 'the backend' 20 passing fra-1 1
before=$(lab_ctl fra-1 export)

for command in status stats events export 'node list' 'service show dns' "backend show $BACKEND" 'route show dns' 'keys list' \
	'plan --kill node:fra-1' "trace udp 192.0.2.1:4444 $VIP:53" "apply $LAB_DIR/web.conf --dry-run"; do
	read -ra words <<<"$command"
	ok "works: ${command/$LAB_DIR\//}" lab_wait "$command" 10 reader "${words[@]}"
done
for command in 'service rm dns' "backend drain $BACKEND" 'node drain fra-1' 'filter add deny 192.0.2.0/24' 'hist on' 'keys add' \
	'keys export' 'mesh invite' 'capture /dev/null' "apply $LAB_DIR/web.conf --yes"; do
	read -ra words <<<"$command"
	ok "refused: ${command/$LAB_DIR\//}" refused "${words[@]}"
done
ok 'nothing has changed' is "$(lab_ctl fra-1 export)" "$before"
tap_end
