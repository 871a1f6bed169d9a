#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Two nodes over the kernel's own WireGuard, on Debian's own kernel in an emulated machine (vm.sh): a service on both, a
# failover, and all daemons killed under load. The edge has a virtio card.
# Alone: edgefwd ends if its emulated processor stalls for ten seconds
# Limit: 1220 s: an emulated machine beside other tests
# Long: an emulated kernel
if [ -z "${VM_BOOT-}" ]; then
	# PATH may lead to a jq that starts faster; see .ci/tools.sh.
	# With two emulated processors, the kernel can lock up while the lab creates its namespaces.
	VM_CPUS=${VM_CPUS:-1} VM_FAST=1 VM_CARDS=virtio-net-pci exec tests/vm/vm.sh --seconds "${SECONDS_MAX:-1200}" \
		"PATH=$(printf %q "$(dirname "$(command -v jq)")"):\$PATH OUT=${OUT:-build/std} LAB_SLOW=8 tests/vm/test_mesh.sh"
fi
# shellcheck source=tests/vm/cards.sh
. tests/vm/cards.sh

VIP=198.51.100
LAB_WG=managed
lab_up
lab_region fra
for n in fra-1 fra-2; do lab_node $n fra; done
lab_client c fra
card_plug 1 || lab_die 'no virtio card: set VM_CARDS=virtio-net-pci'
lab_mesh
for n in fra-1 fra-2; do
	lab_dns $n $n 5353 "$(lab_addr4 $n)"
	lab_echo $n $n 5300
done
# The daemons start below a cgroup v2 with a memory limit, as in a slice with MemoryMax. The budget then limits the rows.
SLICE=/sys/fs/cgroup/limited.slice
LAB_SIZES=${LAB_SIZES/rows = 262144/}
echo +memory >/sys/fs/cgroup/cgroup.subtree_control && mkdir -p $SLICE/daemons && echo 1G >$SLICE/memory.max &&
	echo $$ >$SLICE/daemons/cgroup.procs || lab_die 'no memory controller'
lab_start_all
echo $$ >/sys/fs/cgroup/cgroup.procs

is_kernels() { lab_in fra-1 ip -d link show "${LAB_WG_DEV[fra-1]}" | grep -w wireguard && ! pgrep wireguard-go; }
declare_all() {
	lab_ctl fra-1 service add dns --vip $VIP.53 --port udp/53 --port tcp/53 && lab_ctl fra-1 service add echo --vip $VIP.7 --port udp/7 || return 1
	lab_wait 'services at fra-2' 10 lab_ctl fra-2 route show echo || return 1
	for n in fra-1 fra-2; do
		lab_ctl $n backend add dns "$(lab_addr4 $n):5353" --check tcp:interval=200ms,fall=1 || return 1
	done
	lab_ctl fra-2 backend add echo "$(lab_addr4 fra-2):5300" --check udp && lab_wait 'three healthy backends' 20 passing fra-1 3 &&
		lab_wait 'an answer' 10 answers
}
answers() { like "$(dns c $VIP.53 53)" 'fra-?'; }
# shellcheck disable=SC2120 # by eval, below
who_answers() { # [OPTION...]: 16 questions, each from a port of its own
	for _ in $(seq 16); do dns c $VIP.53 53 "$@" || return 1; done | sort -u | paste -sd' '
}
sees_client() { like "$(udp_whoami c $VIP.7 7)" "fra-2 $(lab_client4 fra) *"; }
fails_over() {
	lab_app_kill dns-fra-2 && lab_wait 'its failure' 10 passing fra-1 2 && is "$(who_answers)" fra-1
}
# Questions of 4 s, while both daemons of both nodes are killed.
killed() {
	local asked n d
	lab_in c "$OUT/lab/failprobe" udp $VIP.7 7 100 4 >"$LAB_DIR/asked" 2>&1 &
	asked=$!
	lab_wait 'the questions' 5 grep -q begun "$LAB_DIR/asked" || return 1
	for n in fra-1 fra-2; do
		for d in edged edgefwd; do lab_kill $n $d KILL || return 1; done
	done
	[ -d /proc/$asked ] || { echo 'the questions ended before the daemons did'; return 1; }
	wait $asked
	cat "$LAB_DIR/asked"
	grep -q '^sent [0-9]* lost 0 ' "$LAB_DIR/asked"
}
ok "the mesh is the kernel's WireGuard" is_kernels
ok 'XDP leaves its verdict as metadata' soon has_meta fra-1
accepts_site() { # the largest programs: one interface is public, uplink and site interface
	{ cat "$LAB_DIR/fra-1/edge.conf" && printf '[mesh]\nsite_device = eth0\n'; } >"$LAB_DIR/site.conf"
	lab_in fra-1 "$OUT/edgefwd" -c "$LAB_DIR/site.conf" --check | grep 'the kernel accepts all'
}
ok 'the verifier accepts the programs of a site' accepts_site
ok 'two services' declare_all
rows_limit_is() { is "$(lab_ctl fra-2 --json status | jq '.tables[] | select(.name == "rows").limit')" "$1"; }
ok "the memory budget is a quarter of the cgroup's limit" soon rows_limit_is 4194304
has_metrics() { lab_in fra-1 curl -sf http://127.0.0.1:7947/metrics | grep -c '^edge_'; }
ok 'edgemon answers from behind its system call filter' lab_wait 'the metrics' 10 has_metrics
ok 'both nodes answer' eval 'is "$(who_answers)" "fra-1 fra-2"'
ok '  over TCP, too' eval 'is "$(who_answers +tcp)" "fra-1 fra-2"'
ok "the application on the other node sees the client's address" sees_client
ok 'its DNS server is killed: the other one answers' fails_over
ok 'the virtio card has native XDP' xdp_is eth0 native
ok '  and a file crosses it intact, over IPv4 and IPv6' eval 'mirror_add && transfers'
# Byte 29 has the flags of a translated packet: 0x80 for a reply, and 0x40 for an IPv6 client.
is_translated() { # VIP FLAGS
	lab_in fra-2 timeout 60 tcpdump -Z root -ni "${LAB_WG_DEV[fra-2]}" --immediate-mode -c 1 "tcp and net ed00::/8 and ip6[29] & 0xc0 = $2" &
	while kill -0 $! 2>/dev/null; do mirror "$1" <"$LAB_DIR/file" | cmp - "$LAB_DIR/file" || return 1; done
	wait $!
}
translates() {
	is_translated $MIRROR4 0 && is_translated $MIRROR4 0x80 && is_translated "[$MIRROR6]" 0x40 && is_translated "[$MIRROR6]" 0xc0
}
ok '  requests and replies of both families are translated' translates
ok '  its MTU is raised: the machine receives large frames' eval 'card_mtu 9000 && receives 8000'
ok '  its MTU is lowered: XDP returns' eval 'card_mtu 1500 && soon xdp_is eth0 native && soon sees_client'
ok 'both daemons of both nodes are killed: no question lost' killed
tap_end
