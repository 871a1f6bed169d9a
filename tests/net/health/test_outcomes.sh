#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Backends without a health check are judged by what their clients get, also when the service has several ports.
. tests/net/net.sh
lab_up
lab_region fra
for n in 1 2; do lab_node fra-$n fra; done
lab_client c fra
lab_container fra-2
lab_mesh
VIP=198.51.100.1 W1=$(lab_addr4 fra-1) W2=$(lab_addr4 fra-2) BOX=10.88.1.2
lab_app init fra-2-box sleep 600
lab_echo spare fra-1 7000
lab_echo host fra-2 7000
lab_echo box fra-2-box 7000
lab_web hidden fra-2 8096 127.0.0.1
lab_start_all
lab_ctl fra-2 service add both --vip $VIP --port udp/7000 --port tcp/7000 >/dev/null
lab_ctl fra-2 service add media --vip $VIP --port tcp/8096 >/dev/null
lab_ctl fra-2 backend add media "$W2:8096" &>/dev/null
for at in "$W2" $BOX; do lab_ctl fra-2 backend add both "$at:7000" >/dev/null; done
soon lab_ctl fra-1 backend add both "$W1:7000"

served_by() { is "$(for _ in $(seq 20); do udp_whoami c $VIP 7000 || echo lost; echo; done | cut -d' ' -f1 | sort -u | xargs)" "$1"; }
reports() { like "$(lab_ctl fra-1 --json status | jq -r '.problem_list[]|"\(.severity) \(.hop) \(.text)"')" "$1"; }
is_refused() { like "$(lab_in c timeout 5 bash -c "exec 3<>/dev/tcp/$VIP/$1" 2>&1)" '*refused*'; } # PORT
scan() { for _ in $(seq 20); do is_refused 7000 || return; done; }

ok 'control: three backends serve' soon served_by 'box host spare'
ok 'the unused TCP port refuses clients' scan
ok 'which ejects no backend' is "$(cat "$LAB_DIR"/fra-?/edged.log | grep -c 'backend_ejected\|eject_refused')" 0
lab_app_kill echo-host
ok 'a server on the host exits, and is avoided' soon served_by 'box spare'
lab_app_kill echo-box
ok 'so is a server whose container lives on' soon served_by spare
ok 'another node names the hop and the cause' soon reports "*application backend fra-2/both/$BOX:7000*nothing listens on udp/7000*"
lab_echo host fra-2 7000
lab_echo box fra-2-box 7000
ok 'both return without a client' soon lab_ctl fra-1 status --check
lab_app_kill echo-host
ok 'a server that exits while no client asks is found too' soon reports "*application backend fra-2/both/$W2:7000*nothing listens on udp/7000*"
soon lab_ctl fra-1 wait --converged
ok 'and its next clients lose nothing' served_by 'box spare'

ok 'control: an application answers on loopback' soon lab_in fra-2 curl -sf http://127.0.0.1:8096/
ok 'its clients are refused' is_refused 8096
ok 'status calls that critical, and gives the cause' soon reports 'critical application *listens on another address for tcp/8096*'
tap_end
