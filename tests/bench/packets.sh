#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Counts the packets of bulk transfers through a VIP over the kernel's WireGuard, with each setting of the mesh device in turn.
# On a kernel without WireGuard, run it in the emulated machine: make test-vm CMD=tests/bench/packets.sh LIMIT=1500
# RUNS: rounds (3). MB: size of a transfer (10). LOADS: a subset of the loads below.
# XDP: the edge's xdp setting (auto). A veth pair passes the metadata of a client's packet on to the worker, which a wire does not.
# The worker then merges nothing, so count uploads with XDP=off.
set -u
. tests/bench/lab.sh
packaging/deps.sh gtlsclient:ngtcp2-client gtlsserver:ngtcp2-server || exit 1
RUNS=${RUNS:-3} BYTES=$((${MB:-10} * 1000000)) VIP=198.51.100.1
[ -z "${VM_BOOT-}" ] || LAB_SLOW=8

lab_up
lab_region fra
for node in balancer worker; do lab_node $node fra; done
lab_client c fra
lab_mesh
lab_in worker ip -d link show "${LAB_WG_DEV[worker]}" | grep -qw wireguard || lab_die 'this kernel has no WireGuard; use make test-vm'
LAB_EXTRA[balancer]=$'[forwarder]\n'"xdp = ${XDP:-auto}"$'\n'
LAB_PUBLIC[worker]=none
WORKER=$(lab_addr4 worker)
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=lab -keyout "$LAB_DIR/key.pem" -out "$LAB_DIR/cert.pem" 2>/dev/null
mkdir "$LAB_DIR/quic" "$LAB_DIR/downloads"
FILE=$LAB_DIR/quic/file
head -c $BYTES /dev/urandom >"$FILE"
echo 'received' >"$LAB_DIR/quic/receipt"
lab_app quic worker gtlsserver -q -d "$LAB_DIR/quic" "$WORKER" 443 "$LAB_DIR/key.pem" "$LAB_DIR/cert.pem"
lab_app file worker socat -U TCP4-LISTEN:80,fork,reuseaddr "OPEN:$FILE"
lab_upload worker worker 81
lab_start_all
for port in udp/443 tcp/80 tcp/81; do
	lab_ctl worker service add "port${port#*/}" --vip $VIP --port $port && lab_ctl worker backend add "port${port#*/}" "$WORKER:${port#*/}" || exit 1
done >/dev/null

# ---- Each load fails unless its data arrives.
quic() { # FILE OPTION...
	rm -f "$LAB_DIR/downloads/$1"
	lab_in c timeout 120 gtlsclient -q --exit-on-all-streams-close --download "$LAB_DIR/downloads" "${@:2}" $VIP 443 "https://lab/$1" >/dev/null 2>&1
	cmp "$LAB_DIR/downloads/$1" "$LAB_DIR/quic/$1"
}
quic_download() { quic file; }
quic_upload() { quic receipt --http-method POST --data "$FILE"; }
tcp_download() { lab_in c socat -u TCP:$VIP:80,connect-timeout=5 - | cmp - "$FILE"; }
tcp_upload() { [ "$(lab_in c socat -t 60 - TCP:$VIP:81,connect-timeout=5 <"$FILE")" = "$(sha256sum <"$FILE")" ]; }
is_ready() { lab_ctl balancer --json backend list | jq -e '.backends | length == 3'; }
lab_wait 'three backends' 20 is_ready && lab_wait 'a download' 20 tcp_download || exit 1

configure() { # plain|merged|rps
	local node merges=on cpus=0
	[ "$1" != plain ] || merges=off
	[ "$1" != rps ] || cpus=$(printf %x $(((1 << $(nproc)) - 1)))
	for node in balancer worker; do
		lab_in $node ethtool -K "${LAB_WG_DEV[$node]}" rx-udp-gro-forwarding $merges &&
			ip netns exec "$(lab_space $node)" tee "/sys/class/net/${LAB_WG_DEV[$node]}/queues/rx-0/rps_cpus" <<<"$cpus" >/dev/null || return 1
	done
}
# Prints the packets that NODE has decrypted, the runs of its BPF program for them, the machine's CPU ticks, and milliseconds.
sample() { # NODE REASON
	echo "$(lab_in "$1" ip -j -s link show "${LAB_WG_DEV[$1]}" | jq '.[0].stats64.rx.packets')" \
		"$(lab_ctl "$1" --json stats | jq --arg r "$2" '[.reasons[] | select(.name == $r).packets][0] // 0')" \
		"$(awk '$1 == "cpu" { print $2 + $3 + $4 + $7 + $8 }' /proc/stat)" $((${EPOCHREALTIME/[.,]/} / 1000))
}
median() { # LOAD SETTING COLUMN: of the differences between two samples
	awk -v c="$3" '{ print $(c + 4) - $c }' "$LAB_DIR/$1-$2" | sort -n | sed -n "$(((RUNS + 1) / 2))p"
}

LOADS=${LOADS:-tcp_download tcp_upload quic_download quic_upload} SETTINGS=(plain merged rps)
for ((round = 0; round < RUNS; round++)); do
	for load in $LOADS; do
		receiver=(balancer reply_out)
		[[ $load == *download ]] || receiver=(worker delivered_host)
		for ((i = 0; i < ${#SETTINGS[@]}; i++)); do
			setting=${SETTINGS[(i + round) % ${#SETTINGS[@]}]}
			configure "$setting" || exit 1
			before=$(sample "${receiver[@]}")
			"$load" || lab_die "the load $load failed with the setting $setting"
			echo "$before $(sample "${receiver[@]}")" >>"$LAB_DIR/$load-$setting"
		done
	done
done
echo "Medians of $RUNS transfers of $BYTES bytes. merged: rx-udp-gro-forwarding. rps: that, and RPS on all CPUs."
echo '| transfer | mesh device | packets decrypted | runs of the BPF program | CPU ticks | ms |'
echo '|---|---|---|---|---|---|'
for load in $LOADS; do
	for setting in "${SETTINGS[@]}"; do
		echo "| $load | $setting |$(for column in 1 2 3 4; do printf ' %s |' "$(median "$load" "$setting" $column)"; done)"
	done
done
