#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The image runs a node behind NAT with packaging/image/compose.yaml, and Podman loads it too. This script needs no Kubernetes.
# shellcheck source=tests/net/rented.sh
. tests/net/rented.sh
# shellcheck source=tests/net/engines.sh
. tests/net/engines.sh
# shellcheck source=tests/kubernetes/image.sh
. tests/kubernetes/image.sh

project=/run/home/edge
compose() { lab_host home sh -c "cd $project && docker-compose \"\$@\"" sh "$@"; }
ctl() { compose exec -T edge edgectl "$@"; }
is_up() { ctl doctor --ready && has_state home alive; }
recreate() { compose up -d --force-recreate edge labels && lab_wait 'the node' 120 is_up; }

internet
image_build
server_up
nat_router r-home 198.51.100.7
lab_add_space home
attach home eth0 r-home 192.168.1.20
# The node must then switch IPv6 on for its device, although its container's /proc/sys is read-only.
lab_in home sysctl -qw net.ipv6.conf.default.disable_ipv6=1
mkdir "$LAB_DIR/home"
lab_docker home --host unix:///run/docker.sock
lab_host home sh -ec "hostname home; mount -t bpf bpf /sys/fs/bpf; mkdir $project; cd $project; echo EDGE_IMAGE=$IMAGE >.env
	cp $PWD/packaging/image/compose.yaml $LAB_DIR/token ."
[[ $(dk home version -f '{{.Server.Version}}') != 20.* ]] || lab_host home sed -i 's/BPF, PERFMON/SYS_ADMIN/' $project/compose.yaml
lab_box dk home app -l edge.service=web
before=$(network_state home)

ok 'Podman loads the archive' like "$(pm home load -q -i "$IMAGE_ARCHIVE")" "*$IMAGE"
ok '... and runs its programs' like "$(pm home run --rm --network none "$IMAGE" edgectl --version)" 'edgectl [0-9]*'
ok 'Docker loads the archive' like "$(dk home load -q -i "$IMAGE_ARCHIVE")" "*$IMAGE"
ok 'the image has the licences' dk home run --rm --network none "$IMAGE" \
	grep -q -e '== wireguard-go' /usr/share/doc/edge/IMAGE-LICENSES /usr/share/doc/edge/LICENSE
ok 'a container without capabilities is refused with a reason' like \
	"$(dk home run --rm --network none --hostname box "$IMAGE" run init --region ams 2>&1; echo "exit $?")" '*CAP_BPF*exit 1'
ok 'compose starts the services' compose up -d
ok 'the node joins' lab_wait 'the node' 120 is_up
[ $tap_bad -eq 0 ] || { compose logs >"$LAB_DIR/home/compose.log" 2>&1; tap_end; }
ok 'a labelled container sees the client' soon sees_client
ok 'doctor finds nothing' doctor_is_content ctl doctor
ok 'mesh leave points to the right command' like "$(ctl mesh leave --yes 2>&1)" "*the image's command 'leave'*"
ok 'new containers lose nothing' loses_nothing recreate
lab_host home sed -i 's/--region home/--region lon/' $project/compose.yaml
ok 'a changed option loses nothing' loses_nothing recreate
ok '... and takes effect' is "$(node_field home region)" lon
ok 'the node serves again after compose down and up' eval 'compose down && compose up -d && lab_wait service 120 sees_client'
ok 'the log does not contain the token' is "$(compose logs | grep -cF "$(grep -o 'edge-[^ ]*' "$LAB_DIR/token")")" 0
[ $tap_bad -eq 0 ] || compose logs >"$LAB_DIR/home/compose.log" 2>&1

ok 'leave succeeds' eval 'compose down && compose run --rm edge leave && compose down --volumes'
ok 'the node has left the mesh' soon has_state home left
ok 'the network is as before' diff <(echo "$before") <(network_state home)
ok 'no pin and no socket is left' is "$(lab_host home find /sys/fs/bpf /run/edge -mindepth 1 ! -name '*.debug')" ''
tap_end
