#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# A proxied backend against nginx stream behind an ordinary backend, with one node and the same servers on its loopback.
# Prints the work per CPU second of the relaying process, as medians of RUNS (7) alternating rounds.
set -u
. tests/bench/lab.sh
packaging/deps.sh wrk:wrk || exit 1
declare -A VIP=([edgeproxy]=198.51.100.1 [nginx]=198.51.100.2)

lab_up
lab_region fra
lab_node worker fra
lab_client c fra
lab_mesh
lab_start_all
HOST=$(lab_addr4 worker)
lab_in c sysctl -qw net.ipv4.tcp_tw_reuse=1
lab_dns worker worker 53 127.0.0.1
lab_web worker worker 8080 127.0.0.1
truncate -s 100G "$LAB_DIR/web-worker/root/endless"
echo 'www.lab A' >"$LAB_DIR/queries"
cat >"$LAB_DIR/stream.conf" <<-E
	load_module /usr/lib/nginx/modules/ngx_stream_module.so;
	daemon off; master_process off; pid $LAB_DIR/stream.pid;
	events { worker_connections 8000; }
	stream {
		server { listen $HOST:1053 udp rcvbuf=1m; proxy_pass 127.0.0.1:53; }
		server { listen $HOST:1080; proxy_pass 127.0.0.1:8080; }
	}
E
ulimit -n 8192
lab_app nginx worker nginx -e stderr -c "$LAB_DIR/stream.conf"
user=$(stat -c %u "/proc/$(<"$LAB_DIR/worker/edged.pid")/task")
control=$(sed -n 's/^control = //p' "$LAB_DIR/worker/edge.conf")
lab_app edgeproxy worker setpriv --reuid "$user" "$OUT/edgeproxy" "${control%/*}/edgeproxy.sock"
{
	for name in "${!VIP[@]}"; do lab_ctl worker service add "$name" --vip "${VIP[$name]}" --port udp/53 --port tcp/80:8080; done
	lab_ctl worker backend add nginx "$HOST:1053" && lab_ctl worker backend add edgeproxy "$HOST:2053" --proxy 127.0.0.1:53,8080
} >/dev/null || exit 1
for vip in "${VIP[@]}"; do lab_wait "an answer from $vip" 20 lab_in c curl -sf -m 2 "http://$vip/" || exit 1; done

queries() { lab_in c dnsperf -d "$LAB_DIR/queries" -l 1 -t 0.2 -s "$1" -c 100 -q 100 | awk '/Queries completed/ { print $3 }'; }
requests() { lab_in c wrk -t 1 -d 1 -c 32 "http://$1/" "${@:2}" | awk '/requests in/ { print $1 }'; }
connections() { requests "$1" -H 'Connection: close'; }
megabytes() { lab_in c curl -s -m 1 -o /dev/null -w '%{size_download}' "http://$1/endless" | awk '{ print int($1 / 1e6) }'; }
cpu_ns() { cut -d' ' -f1 "/proc/$(<"$LAB_DIR/app-$1.pid")/schedstat"; }
median() { sort -n "$LAB_DIR/$1" | awk '{ v[NR] = $1 } END { print v[int((NR + 1) / 2)] }'; }

echo 'load edgeproxy nginx ratio'
for load in queries connections requests megabytes; do
	for ((round = 0; round < ${RUNS:-7}; round++)); do
		for name in "${!VIP[@]}"; do
			before=$(cpu_ns "$name")
			work=$("$load" "${VIP[$name]}")
			echo $((work * 1000000000 / ($(cpu_ns "$name") - before))) >>"$LAB_DIR/$load-$name"
		done
	done
	echo "$load $(median "$load-edgeproxy") $(median "$load-nginx")" | awk '{ printf "%s %.2f\n", $0, $2 / $3 }'
done
