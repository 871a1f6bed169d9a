#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# A worker refuses what a small edge has no room for. Without those limits, the tables of both grow under traffic.
# Long: each growth loads the BPF programs again
. tests/net/net.sh
VIP=198.18.9.1 LAB_VIP4=198.18.0.0/16 LAB_TRANSPORT=fabric LAB_SIZES=$'memory = 256\n'
lab_up
lab_region fra
for n in fra-1 fra-2; do lab_node $n fra; done
lab_client c fra
LAB_PUBLIC[fra-2]=none
LAB_EXTRA[fra-1]=$'services = 16\nbackends = 32\nrows = 4096\n'
WORKER=$(lab_addr4 fra-2)
lab_echo fra-2 fra-2 7000
lab_app tcp fra-2 socat TCP4-LISTEN:7000,fork,reuseaddr PIPE
lab_start_all

# One step loads the BPF programs up to three times, and each load takes seconds of CPU time.
after_loads() { lab_wait "$*" 240 "$@"; }
settle() { lab_ctl fra-2 wait --converged --timeout 240; }
apply() { # SERVICES BACKENDS [CROWD]: the backends of the crowd come first, and take the low token slots
	awk -v services="$1" -v backends="$2" -v crowd="${3:-0}" -v at="$WORKER" 'BEGIN {
		for (s = 0; s < services; s++) printf "[service s%d]\nvip = 198.18.%d.%d\nport = udp/1000\nrows = 1021\n", s, s / 250, s % 250 + 1
		for (k = 0; k < crowd; k++) printf "[backend s%d %s:%d]\n", k % 2, at, 20000 + k
		for (k = 0; k < backends; k++) printf "[backend s%d %s:%d]\n", k % services, at, 10000 + k }' >"$LAB_DIR/all.conf"
	lab_ctl fra-2 apply --yes "$LAB_DIR/all.conf"
}
lacks() { # TABLE COMMAND...
	local out
	! out=$("${@:2}" 2>&1) && like "$out" "*no room for $1 on node fra-1*"
}
answers() { like "$(udp_whoami c "$1" "$2")" '*fra-2*'; }
fill() { lab_ctl fra-1 --json status | jq -r --arg t "$1" '.tables[] | select(.name == $t) | "\(.used)/\(.limit)"'; }
reports() { lab_ctl fra-2 --json status | jq -e --arg id "$1" '.problem_list | any(.id == $id)'; }
warns() { reports table_filling; }
answered() { lab_ctl fra-2 --json route show "$1" | jq -e '.outcomes.answered > 0'; } # SERVICE
packets() { bpftool -j map lookup pinned "$LAB_DIR"/bpf/fra-1/v*/maps/dp_svc_stat key 1 0 0 0 | jq '[.formatted.values[].value.packets] | add'; }

ok 'a service answers' eval "lab_ctl fra-2 service add echo --vip $VIP --port udp/7000 --port tcp/7000 &&
	lab_ctl fra-2 backend add echo $WORKER:7000 && settle && soon answers $VIP 7000"
ok 'control: there is no warning' eval '! warns'
ok 'too many backends are refused on the worker' lacks backends apply 3 31
ok 'so are too many rows' lacks rows apply 5 5
ok 'so is a policy that needs them' lacks rows lab_ctl fra-2 service set echo rows=4099
ok 'so are too many services' lacks services apply 15 0
ok 'control: what fits is applied' eval 'apply 3 30 && settle'
ok 'one more backend is refused' lacks backends lab_ctl fra-2 backend add s0 "$WORKER:9000"
ok 'status has the fill' is "$(fill backends) $(fill rows)" '31/31 3064/4096'
ok 'the worker shows the warning of the edge' soon warns

# Each datagram waits for its reply, so only a lost packet fails. TCP and one UDP flow stay open.
lab_in c python3 - $VIP "$LAB_DIR/running" <<'PY' &
import os, socket, sys, time
socket.setdefaulttimeout(20)
def connect(kind):
    s = socket.socket(type=kind)
    s.connect((sys.argv[1], 7000))
    return s
kept = [connect(socket.SOCK_STREAM), connect(socket.SOCK_DGRAM)]
open(sys.argv[2], "w").close()
while os.path.exists(sys.argv[2]):
    for s in kept + [connect(socket.SOCK_DGRAM)]:
        s.send(b"x")
        assert s.recv(99)
    time.sleep(0.005)
PY
CLIENT=$!
lab_wait 'the client' 30 test -e "$LAB_DIR/running"
sed -i '/^\(services\|backends\|rows\) = /d' "$LAB_DIR/fra-1/edge.conf"
OBSTACLE=$(echo "$LAB_DIR"/bpf/fra-1/v*)/maps/dp_rows-next
mkdir "$OBSTACLE"
lab_kill fra-1 edgefwd TERM
# Where the machine has the memory controller, a cgroup's limit of 1 GiB gives the same budget as the setting.
LIMIT=/sys/fs/cgroup/memory$(sed -n 's/.*:memory://p' /proc/self/cgroup)/edge-lab-$LAB_TAG/memory.limit_in_bytes
grep -q :memory: /proc/self/cgroup || LIMIT=$(lab_cgroup "$LAB_TAG")/memory.max
(
	if mkdir -p "${LIMIT%/*}" && [ -e "$LIMIT" ] && echo 1G >"$LIMIT" && echo $BASHPID >"${LIMIT%/*}/cgroup.procs"; then
		sed -i '/^memory = /d' "$LAB_DIR/fra-1/edge.conf"
		echo "# the budget comes from $LIMIT"
	fi
	lab_start fra-1 edgefwd
)
ok 'a growth that fails halfway is reported' after_loads reports table_not_grown
rmdir "$OBSTACLE"
lab_kill fra-1 edged USR1 && lab_start fra-1 edged # it retries at once
ok 'without its size keys, the edge grows' after_loads grep maps_grown "$LAB_DIR/fra-1/edged.log"
ok 'its limit follows the budget' is "$(fill rows)" 3064/4194304
ok 'the warning ends' soon eval '! warns'
before=$(packets)
ok 'a change that exceeds the tables of both nodes is applied' eval 'apply 260 260 2048 && settle'
ok 'the counters are kept' test "$(packets)" -gt "$before"
lab_echo fra-2-last fra-2 10259
ok 'its last service answers' soon answers 198.18.1.10 1000
ok '... and its backend, beyond the first size of dp_pulse, is observed' after_loads eval 'answers 198.18.1.10 1000 && answered s259'
rm "$LAB_DIR/running"
wait $CLIENT
ok 'no packet or flow was lost' is $? 0
for n in fra-1 fra-2; do
	ok "$n: the maps match the records" lab_ctl $n verify
	ok "$n: no table was reported as full" eval "! grep maps_not_written $LAB_DIR/$n/edged.log"
done

sed -i '/^memory = /d' "$LAB_DIR/fra-1/edge.conf"
printf 'memory = 256\nbackends = 32\nrows = 4096\n' >>"$LAB_DIR/fra-1/edge.conf"
lab_kill fra-1 edgefwd TERM && lab_in fra-1 "$OUT/edgefwd" -c "$LAB_DIR/fra-1/edge.conf" --detach && lab_start fra-1 edgefwd
[[ $LIMIT = *.max ]] || rmdir "${LIMIT%/*}" # the lab removes only its cgroup of version 2
ok 'an edge that starts with too few rows and backends is reported' after_loads reports maps_not_written
ok 'it serves the oldest service, for which its other tables had to grow' soon answers $VIP 7000
tap_end
