#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The short test of labels, with real Docker: a labelled container becomes a backend, and a stopped one is removed.
. tests/net/net.sh
# shellcheck source=tests/net/engines.sh
. tests/net/engines.sh
# shellcheck source=tests/net/labels.sh
. tests/net/labels.sh

VIP=198.51.100.80
lab_up
lab_region fra
lab_node fra-1 fra
lab_node fra-2 fra
lab_client c fra
LAB_PUBLIC[fra-2]=none
lab_mesh
labels_conf fra-2 web docker
lab_docker fra-2
lab_start_all
labels_start fra-2

serves() { like "$(web c $VIP:8080 /)" "$1 $(lab_client4 fra) *"; } # NAME
answers_directly() { like "$(web fra-2 "$(lab_box_ip dk fra-2 "$1")" /)" "$1 *"; } # NAME

ok 'a service is declared' lab_ctl fra-2 service add web --vip $VIP --port tcp/8080
ok 'a container without labels starts' lab_box dk fra-2 plain
ok 'a container with labels starts' lab_box dk fra-2 app -l edge.service=web -l edge.port=80
ok 'control: it answers at its own address' soon answers_directly app
ok "it answers through the other node, and sees the client's address" soon serves app
ok 'it is the only backend' is "$(lab_ctl fra-1 --json backend list | jq -c '[.backends[].container]')" '["app"]'
ok 'an operator sets its weight' lab_ctl fra-2 backend set "$(backends_of fra-2 app .spec)" --weight 7
ok 'the container stops' dk fra-2 stop app
ok 'its backend is removed' soon has_backends fra-1 app .health ''
ok 'the container starts again' dk fra-2 start app
ok '... and keeps that weight' soon has_backends fra-1 app .weight 7
ok 'it is deleted' dk fra-2 rm -f app
ok '... and created with a weight label' lab_box dk fra-2 app -l edge.service=web -l edge.port=80 -l edge.weight=30
ok '... which wins' soon has_backends fra-1 app .weight 30
tap_end
