#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The monitor of edged over HTTP: figures, page, who is refused, what happens when it dies, when its port is taken, when it is off.
. tests/net/net.sh

ns=eagm-$$
dir=$(mktemp -d /tmp/eagm.XXXXXX)
declare -A pid=()
cleanup() {
	local p
	for p in "${pid[@]}"; do kill -9 "$p" 2>/dev/null; done
	wait 2>/dev/null
	ip netns del "$ns"
	[ $tap_bad -eq 0 ] || tail -n 20 "$dir"/*.log | sed 's/^/# /'
	rm -rf "$dir"
}
trap cleanup EXIT
ip netns add "$ns" || exit 1
ip -n "$ns" link set lo up
ip -n "$ns" addr add 10.66.0.1/32 dev lo
ip -n "$ns" addr add 10.66.0.2/32 dev lo
chmod 755 "$dir"
install -d -o nobody -m 700 "$dir/n1" "$dir/n2"
install -d -o nobody -m 755 "$dir/run"
od -An -N32 -tx1 /dev/urandom | tr -d ' \n' | install -o nobody -m 600 /dev/stdin "$dir/key"

start() { # NODE [LINE]: a line of [monitor]
	cat >"$dir/n$1.conf" <<-E
		[node]
		name = n$1
		region = r$1
		state_dir = $dir/n$1
		control = $dir/run/n$1.sock
		group = nogroup
		[mesh]
		device = lo
		address = 10.66.0.$1
		cluster = eagm
		key_file = $dir/key
		seed = 10.66.0.1:7946
		[forwarder]
		user = nobody
		[monitor]
		${2:-}
	E
	nsenter --net="/run/netns/$ns" "$OUT/edged" -c "$dir/n$1.conf" >>"$dir/n$1.log" 2>&1 &
	pid[$1]=$!
}
end() { # NODE SIGNAL
	kill "-$2" "${pid[$1]}" && wait "${pid[$1]}" 2>/dev/null
	unset "pid[$1]"
}
get() { nsenter --net="/run/netns/$ns" curl -gsS -m 10 "$@"; }
url=http://127.0.0.1:7947
code() { is "$(get -o /dev/null -w '%{http_code}' "${@:2}")" "$1"; } # WANTED CURL_ARGS...
metric() { get $url/metrics | grep -qxF "$1"; }
monitors() { pgrep -P "${pid[$1]}" -x edgemon; } # NODE
logged() { grep -q "$2" "$dir/n$1.log"; }       # NODE PATTERN
check() { # EXIT_CODE PATTERN NODE
	local line rc
	line=$("$OUT/edgectl" --socket "$dir/run/n$3.sock" status --check 2>&1)
	rc=$?
	is $rc "$1" && like "$line" "$2"
}

start 1
ok 'the monitor answers' lab_wait 'figures' 20 metric 'edge_node_info{cluster="eagm",node="n1",region="r1"} 1'
ok 'with what edged says' metric 'edge_nodes{region="r1",state="alive"} 1'
has_all_parts() { ! grep -vxFf <(sed -E 's,</?(style|script)>,,g' "$dir/page") cmd/monitor/page/*; }
page() {
	get -D "$dir/head" $url/ >"$dir/page" && has_all_parts && grep -qi '^cache-control: no-store' "$dir/head" &&
		grep -qi '^x-content-type-options: nosniff' "$dir/head" &&
		grep -qi "^content-security-policy: default-src 'none'; script-src 'sha256-" "$dir/head"
}
ok 'the page comes whole, and may load nothing else' page
status_json() { get $url/status.json | jq -e '.self == "n1" and (.nodes | length) == 1 and .reach.regions == ["r1"]'; }
ok 'what it shows' status_json
events_json() { get $url/events.json | jq -e '.events | type == "array"'; }
ok 'what happened' events_json
head_only() { get -I $url/metrics | grep -q '^HTTP/1.1 200' && is "$(get -I $url/ | grep -ci '^content-length: [1-9]')" 1; }
ok 'HEAD is answered' head_only
refused() {
	local m
	for m in POST PUT DELETE OPTIONS; do code 405 -X $m -d x=1 $url/metrics || return 1; done
	code 404 $url/etc/passwd
}
ok 'other methods and paths are not' refused
hosts() {
	code 403 -H 'Host: rebind.example' $url/status.json && code 403 -H 'Host: 10.66.0.1:7947' $url/ && code 200 -H 'Host: localhost:9000' $url/
}
ok "nor who asks for another host's page" hosts
ok 'nobody listens on other addresses' is "$(get http://10.66.0.1:7947/ 2>&1 | grep -c 'Failed to connect\|Could not connect')" 1
few_files() { is "$(find "/proc/$(monitors 1)/fd" -lname '*/eagm.*' ! -lname '*.log' | wc -l)" 0; }
ok 'it holds no file of edged' few_files
sandboxed() { # NODE: edgemon has one system call filter more than edged
	local filters
	mapfile -t filters < <(awk '$1 == "Seccomp_filters:" { print $2 }' "/proc/${pid[$1]}/status" "/proc/$(monitors "$1")/status")
	is "${filters[1]}" $((filters[0] + 1))
}
ok 'it runs in its sandbox' sandboxed 1
ok 'slow clients do not block /metrics' nsenter --net="/run/netns/$ns" tests/lab/slow_http.py 7947 200 curl -fsS -m 20 -o /dev/null $url/metrics
ok 'status --check: well' check 0 'well: 1 node, *' 1

ctl() { "$OUT/edgectl" --socket "$dir/run/n$1.sock" "${@:2}"; } # NODE ARG...
changes() { get $url/changes.json | jq -e "$1"; }               # EXPRESSION
{
	ctl 1 service add web --vip 198.51.100.7 --port tcp/80
	ctl 1 filter add deny 192.0.2.0/24 --why private-note
	for i in {1..101}; do ctl 1 filter add deny "203.0.113.$i" --for 1h; done
	ctl 1 backend add web 10.66.0.1:8080
	ctl 1 backend set n1/web/10.66.0.1:8080 --weight 7 --check http:path=/private-token
} >/dev/null
ok 'a change has its public values, and only the names of other fields' \
	lab_wait 'the change' 15 changes '.changes[0] | .minutes_ago < 2 and .objects[0].fields == [["weight", "100", "7"], ["check"]]'
ok 'bans have their own limit' changes '.has_more and ([.changes[].objects[].what] | length == 104 and .[-2] == "filter * 192.0.2.0/24")'
is_discreet() { get "$url/$1" >"$dir/body" && grep -q "$2" "$dir/body" && ! grep -Eq 'private-[a-z]*|203\.0\.113' "$dir/body"; } # PATH PATTERN
for path in changes.json events.json status.json; do
	ok "/$path reveals no check, note or banned address" lab_wait "$path" 12 is_discreet $path 10.66.0.1:8080
done
ctl 1 backend rm n1/web/10.66.0.1:8080 >/dev/null
ctl 1 service rm web --force >/dev/null

was=$(monitors 1)
kill -9 "$was"
again() { [ -n "$(monitors 1)" ] && [ "$(monitors 1)" != "$was" ] && code 200 $url/metrics; }
ok 'killed, it comes again' lab_wait 'another one' 10 again
ok '... and the log says so' logged 1 'warn edged monitor_ended status=0 signal=9'

start 2
ok 'a port that is taken is a warning' lab_wait 'it' 10 logged 2 'warn monitor not_serving address=127.0.0.1:7947 why="Address already in use"'
ok '... and no failed start' logged 2 'info edged started'
left=$(monitors 1)
end 1 KILL
ok 'it ends with edged, however that ends' lab_wait 'its end' 5 lab_gone "$left"
ok 'the port is free: the other one has it' lab_wait 'figures' 10 metric 'edge_node_info{cluster="eagm",node="n2",region="r2"} 1'
ok 'status --check: no answer' check 3 'unknown: can*t reach edged at *' 1
ok 'status --check: a problem' lab_wait 'the dead node' 15 check 1 '* problem*: *' 2
end 2 TERM
ok 'an ordinary end says nothing of it' is "$(grep -c 'monitor_ended\|unclean' "$dir/n2.log")" 0

start 2 'listen = [::1]:7948'
ok 'IPv6' lab_wait 'figures' 10 code 200 'http://[::1]:7948/metrics'
end 2 USR1
start 2 'listen = 0.0.0.0:7949'
ok 'another address than loopback, under any host name' lab_wait 'metrics' 10 code 200 -H 'Host: n2.example.com' http://10.66.0.2:7949/metrics
nsenter --net="/run/netns/$ns" "$OUT/edgemon" 127.0.0.1:7950 "$dir/run/n2.sock" 2>>"$dir/edgemon.log" &
pid[by-hand]=$!
ok 'started by hand with the path of the control socket' lab_wait 'metrics' 10 code 200 http://127.0.0.1:7950/metrics
end by-hand TERM
end 2 USR1
start 2 'listen = off'
ok 'off' lab_wait 'edged' 10 check 1 '*' 2
ok '... is off' is "$(monitors 2)" ''

# Each node writes the same filter while the other is down.
soon ctl 2 filter add deny 192.0.2.0/25 --why private-two >/dev/null
end 2 USR1
start 1
soon ctl 1 filter add deny 192.0.2.0/25 --why private-one >/dev/null
start 2 'listen = off'
ok 'a conflict reveals no note' lab_wait 'the conflict' 30 is_discreet status.json change_conflict
trap - EXIT
cleanup
LAB_NODES=()
tap_end
