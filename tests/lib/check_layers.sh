#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The pure parts call no clock, socket, random source, log or event loop, and arrows between folders point one way.
set -u
out=${OUT:-build/std}
bad=0

pure="gossip/base $(find gossip/core -type d) edge/base edge/model edge/history edge/route edge/plan edge/prober edge/verdict edge/forwarder/wanted"
forbidden='uv_.*|bpf_.*|sqlite3_.*|clock_gettime|gettimeofday|time|rand|random|getrandom|randombytes.*|socket|send|sendto|sendmsg|sendmmsg|recv|recvfrom|recvmsg|recvmmsg|printf|fprintf|vfprintf|puts|syslog|open|fopen|nl_.*|snapshot_.*|module_log'
# FILE:SYMBOL of what objects lack, by their names in libc.
lacks() { nm -A -u "$@" | sed 's/^\([^:]*\): *U */\1:/; s/@.*//; s/:__/:/; s/_chk$//'; }
objects=()
for room in $pure; do
	for c in "$room"/*.c; do
		[ "$c" != edge/base/log.c ] || continue
		o=$out/${c%.c}.o
		if [ ! -e "$o" ]; then echo "$o: missing (build first)"; bad=1; continue; fi
		objects+=("$o")
	done
done
if lacks "${objects[@]}" | grep -E ":($forbidden)\$"; then
	echo 'a pure object calls these'
	bad=1
fi

# Folder, and what its files may include of ours: one line a room. A header without a folder is a folder's own.
may() {
	local dir=$1 allowed=$2 hits
	if ! ls "$dir"/*.[ch] >/dev/null 2>&1; then echo "$dir/: no such room"; bad=1; fi
	hits=$(grep -nE '^#include "' "$dir"/*.[ch] 2>/dev/null | grep -vE "#include \"($allowed)" | grep -vE '#include "[a-z_]+\.h"')
	[ -z "$hits" ] || { echo "$dir/ may include only: $allowed"; echo "$hits"; bad=1; }
}
may bpf                 'bpf/(abi|prog)/|bpf/lib/dp_map_types'
may bpf/abi             'bpf/abi/'
may bpf/lib             'bpf/(abi|lib)/'
may bpf/edge            'bpf/(abi|lib|edge)/'
# A worker reads the lookup table when it searches for a flow.
may bpf/worker          'bpf/(abi|lib|worker)/|bpf/edge/dp_(select_backend|previous_owner|ptb)\.h'
may bpf/prog            'bpf/'
may gossip/base         'gossip/base/'
may gossip              'gossip/(gossip\.h|base/)'
# A layer of the gossip core sees the structs of the layers before it in this list, and of no others.
below='gossip\.h|base/'
for room in wire context membership records dissemination connectivity detector regions; do
	below+="|core/$room/"
	may "gossip/core/$room" "gossip/($below)"
done
may gossip/core         'gossip/(gossip\.h|base/|core/)'
may gossip/os           'gossip/os/'
may gossip/crypto       'gossip/(gossip\.h|base/|os/|crypto/)'
may gossip/transport    'gossip/(gossip\.h|base/|crypto/|transport/)'
may gossip/blackbox     'gossip/(gossip\.h|base/|os/|blackbox/)'
may store               'store/|gossip/base/'
may edge/base           'edge/base/'
may edge/os             'edge/(base|os)/|gossip/base/err\.h|gossip/os/file\.h'
may edge/model          'edge/(base|model)/|gossip/base/|bpf/abi/dp_abi\.h'
may edge/history        'edge/(base|model|history)/|gossip/base/|bpf/abi/dp_abi'
may edge/route          'edge/(base|model|route)/|gossip/(gossip\.h|base/)|bpf/abi/'
may edge/plan           'edge/(base|model|route|plan)/|gossip/base/|bpf/abi/'
may edge/prober         'edge/prober/|gossip/(gossip\.h|base/)|bpf/abi/dp_(transit_|xlat_)?abi'
may edge/verdict        'edge/(base|model|verdict)/|gossip/base/|bpf/abi/dp_abi|bpf/abi/dp_hash'
may edge/ipc            'edge/(base|ipc)/|gossip/base/err\.h|bpf/abi/'
may edge/maps           'edge/(base|os|model|plan|ipc|maps)/|gossip/(base|os)/|bpf/abi/'
# The root process parses nothing that came from a network.
outside='edge/(base|os|ipc)/|edge/model/problem\.h|gossip/(base/(err|hash|hash_table)\.h|os/)|bpf/abi/'
may edge/forwarder      "$outside|edge/forwarder/"
may edge/forwarder/loader "$outside|edge/forwarder/loader/|bpf/(dp|front|cgroups)\.skel"
below='forwarder\.h|loader/kernel\.h'
for room in wanted host wireguard vip segment paths; do
	below+="|$room/"
	may "edge/forwarder/$room" "$outside|edge/forwarder/($below)"
done
may edge/health         'edge/(base|os|model|health)/|gossip/(base|os)/|bpf/abi/dp_abi'
# A folder of the agent sees the structs of the folders before it in this list, and of no others.
below='(agent|containers)\.h'
for room in base journal view backends maps regions link segment compute ops flows guard quarantine problems; do
	below+="|$room/"
	may "edge/agent/$room" "edge/(base|os|model|history|route|plan|prober|verdict|ipc|maps|health)/|edge/agent/($below)|gossip/|bpf/abi/dp_flow_timeouts|bpf/abi/dp_hash|bpf/abi/dp_segment_abi"
done
may edge/agent          'edge/(base|os|model|history|route|plan|prober|verdict|ipc|maps|health|agent)/|gossip/|store/|bpf/abi/'
may cmd/config          'cmd/config/|cmd/files/reader\.h|edge/(base|os|model|route|health|forwarder)/|edge/agent/agent\.h|gossip/(base|os|crypto)/'
may cmd/forwarder       'cmd/config/|cmd/daemon/watchdog\.h|cmd/mesh/token\.h|edge/(base|ipc|forwarder)/|edge/health/host_addresses\.h'
may cmd/daemon          'cmd/|edge/(base|model|health|agent)/|gossip/'
may cmd/rpc             'cmd/rpc/|edge/(base|model|history|route|health)/|gossip/base/|bpf/abi/dp_abi'
may cmd/mesh            'cmd/mesh/|edge/(base|model|agent)/|gossip/|bpf/abi/dp_invite_abi'
may cmd/control         'cmd/(control|rpc|mesh)/|edge/(base|model|route|plan|maps|health|agent)/|edge/(ipc/protocol|os/run)\.h|gossip/|store/|bpf/abi/'
may cmd/files           'cmd/(rpc|files)/|edge/(base|model|route|health)/|gossip/base/|bpf/abi/dp_abi'
may cmd/edgectl         'cmd/(rpc|edgectl|files|mesh)/|cmd/config/(conf|floating_hook|machine)\.h|edge/(base|os|ipc|maps)/|gossip/os/|gossip/base/hash\.h|edge/health/(listener|host_addresses)\.h|edge/model/(ports|share)\.h|edge/forwarder/(wireguard/mesh_device|loader/kernel|wanted/facts)\.h|gossip/crypto/seal\.h|bpf/abi/'
may cmd/discovery       'cmd/(rpc|discovery)/|edge/(base|model)/|gossip/(base|os)/'
may cmd/kube            'cmd/(rpc|discovery|kube)/|cmd/labels/labels\.h|cmd/config/conf\.h|edge/(base|model)/|edge/os/udp_connect\.h|gossip/base/'
may cmd/labels          'cmd/(rpc|discovery|labels)/|cmd/config/conf\.h|edge/(base|model)/|edge/health/process_watch\.h'
may cmd/proxy           'cmd/proxy/|edge/base/|edge/os/udp_connect\.h|edge/health/listener\.h|edge/ipc/proxy\.h'
may cmd/monitor         'cmd/(rpc|monitor)/|edge/base/|edge/os/run\.h|gossip/base/err\.h'

OUT=$out tests/lib/check_calls.sh || bad=1

# What was linked: an archive brings only what is called.
if nm "$out/edgefwd" | grep -E ' T (record_|mp_|model_|gossip_|route_)' | grep -v ' model_name_check$'; then echo 'edgefwd has code that parses records'; bad=1; fi
if grep -rl --include='*.[ch]' '#include <sqlite3.h>' gossip edge cmd; then echo 'SQLite is for store/ alone'; bad=1; fi
if grep -lE '#include <(uv|sodium)\.h>' -r --include='*.[ch]' gossip/gossip.h $pure; then
	echo 'pure parts know no libuv and no libsodium'; bad=1
fi
exit $bad
