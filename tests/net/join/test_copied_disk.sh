#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# A copy of a node's disk boots beside the original. The copy stays out, says why, and joins as a new node. The original
# starts with a new MAC or IP address, and its keys can be restored on another machine.
# Long: it sets up several machines and restarts their daemons
. tests/net/net.sh

VIP=198.51.100.53
LAB_TRANSPORT=bare
lab_up
lab_region ams
for name in ams-1 ams-2 copy spare; do
	lab_node $name ams
	lab_in $name unshare -m -u tests/lab/machine.sh "$LAB_DIR/$name" $name >"$LAB_DIR/$name/machine.log" 2>&1 &
done
for name in "${LAB_NODES[@]}"; do lab_wait "machine $name" 30 test -s "$LAB_DIR/$name/ready"; done
lab_client c ams
lab_dns ams-2 ams-2 5353 "$(lab_addr4 ams-2)"

copy_disk() { cp -a "$LAB_DIR/ams-2/etc/edge" "$LAB_DIR/$1/etc/" && cp -a "$LAB_DIR/ams-2/lib/edge" "$LAB_DIR/$1/lib/"; }
stop() { on "$1" systemctl stop --now edged edgefwd; }
answers() { is "$(dns c $VIP 53)" ams-2; }
node_is() { on ams-1 edgectl --json node list | jq -e --arg n "$1" ".nodes[] | select(.name == \$n) | $2"; } # NAME FILTER
has_refused() { grep -q 'looks like a copy of node ams-2.*mesh leave.*delete /var/lib/edge/machine' "$LAB_DIR/$1/$2.log"; }
runs() { on "$1" edgectl node list; }
recorded() { grep -qx "$2" "$LAB_DIR/$1/lib/edge/machine"; } # MACHINE LINE

token=$(on ams-1 edgectl mesh init --region ams --public eth0 --vip-prefix 198.51.100.0/24 2>&1 | grep -o 'edge-[A-Za-z0-9_-]\{40,\}')
ok 'the original joins' on ams-2 edgectl mesh join "$token" --region ams
on ams-2 edgectl service add dns --vip $VIP --port udp/53 >/dev/null
on ams-2 edgectl backend add dns "$(lab_addr4 ams-2):5353" --check dns:name=www.lab >/dev/null
ok '... and serves' lab_wait 'an answer' 30 answers

# What an image of the machine would hold after `mesh leave`.
mkdir -p "$LAB_DIR/spare/lib/edge" && cp -a "$LAB_DIR/ams-2/lib/edge/"{node.key,machine} "$LAB_DIR/spare/lib/edge/"
ok 'a copy of the node key cannot join' like "$(on spare edgectl mesh join "$token" --region ams 2>&1)" '*node.key belongs to another machine*'
rm -r "$LAB_DIR/spare/lib/edge"

copy_disk copy
on copy systemctl start edgefwd edged
for daemon in edgefwd edged; do ok "$daemon of the copy says why it stays out" lab_wait 'the refusal' 20 has_refused copy $daemon; done
ok '... so does edgectl' like "$(on copy edgectl status 2>&1)" '*looks like a copy of node ams-2*'
ok '... it has made no tunnel' is "$(on copy wg show interfaces)" ''
ok '... and the original serves' answers
ok 'the copy leaves' on copy edgectl mesh leave --yes
ok '... and joins as a new node' on copy edgectl mesh join "$token" --region ams --name ams-3
ok '... that the mesh hears' lab_wait ams-3 20 node_is ams-3 '.state == "alive"'
ok '... beside the original' node_is ams-2 '.state == "alive"'
ok '... which still serves' answers

restarts_with() { # LINE: of the machine's record
	on ams-2 systemctl start edged && lab_wait edged 20 runs ams-2 && lab_wait "$1" 20 recorded ams-2 "$1" &&
		on ams-2 systemctl stop --now edged
}
on ams-2 systemctl stop --now edged
lab_in ams-2 ip link set eth0 address 02:00:00:00:23:01
ok 'the original starts with a new MAC address' restarts_with 'mac 02:00:00:00:23:01'
lab_in ams-2 ip address flush dev eth0 scope global
lab_in ams-2 ip address add 10.1.2.9/24 dev eth0
lab_in ams-2 ip route replace default via 10.1.2.1
ok '... and with a new IP address' restarts_with 'ip 10.1.2.9'

stop ams-2
lab_in ams-2 ip link set eth0 down
copy_disk spare
on spare systemctl start edgefwd edged
ok 'the whole disk moves to another machine, which stays out' lab_wait 'the refusal' 20 has_refused spare edged
rm "$LAB_DIR/spare/lib/edge/machine"
ok '... until the file is deleted' lab_wait edged 30 runs spare
stop spare
find "$LAB_DIR/spare/lib/edge" -mindepth 1 ! -name node.key -delete
sed -i "s/^endpoint = .*/endpoint = $(lab_addr4 spare):51820/" "$LAB_DIR/spare/etc/edge/edge.conf"
on spare systemctl start edgefwd edged
has_backend() { on spare edgectl backend list | grep "$(lab_addr4 ams-2):5353"; }
ok 'the keys alone are restored: the node gets its records back' lab_wait 'the backend' 40 has_backend
tap_end
