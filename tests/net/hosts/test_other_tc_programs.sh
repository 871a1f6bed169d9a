#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Others' TC programs beside ours on a public interface: ours is first; who lets packets past is left alone, who takes them is
# named and got out of the way, and where that can't be no VIP is announced. With links (tcx) and with filters (clsact), and
# from one to the other under traffic.
# Long: it waits for periodic checks of the TC hooks
. tests/net/net.sh

VIP=198.51.100.53
lab_up
lab_region fra
for n in fra-1 fra-2; do lab_node $n fra; done
lab_client c fra
lab_mesh
lab_dns fra-2 fra-2 5353 "$(lab_addr4 fra-2)"
lab_start_all
declare_all() {
	lab_ctl fra-1 service add dns --vip $VIP --port udp/53 >/dev/null &&
		lab_wait 'it at fra-2' 10 lab_ctl fra-2 route show dns &&
		lab_ctl fra-2 backend add dns "$(lab_addr4 fra-2):5353" --check tcp:interval=200ms,fall=1 >/dev/null &&
		lab_wait 'an answer' 20 answers
}
answers() { like "$(dns c $VIP 53)" 'fra-?'; }
ok 'a service' declare_all

LOG=$LAB_DIR/fra-1/edgefwd.log
problems() { lab_ctl fra-1 --json status | jq -r '.problems[]'; }
names() { problems | grep -q "$1"; }
no_problem() { reports_no_problem fra-1; }
announced() { lab_in fra-1 ip route show proto 237 | grep -q "^blackhole $VIP "; }
withdrawn() { ! announced; }
logged() { grep -q "$1" "$LOG"; }
first() { [ "$(hook_prog fra-1 eth0 ingress)" = dp_tc_pub_in ]; }
# Traffic for so long that edgefwd has looked some times: all of it is answered, and nobody complains.
undisturbed() {
	local end=$((SECONDS + 9)) n=0
	while [ $SECONDS -lt $end ] || [ $n -lt 20 ]; do
		answers && announced && no_problem || return 1
		n=$((n + 1))
	done
}
# Another's program, until `gone`. Not by ok, which runs what it is given in a shell of its own.
theirs() { # first|last VERDICT [ingress|egress] [NODE] [ADDR]: for packets to that address alone
	rm -f "$LAB_DIR/hold" "$LAB_DIR/theirs"
	mkfifo "$LAB_DIR/hold"
	lab_in "${4:-fra-1}" "$OUT/lab/tcprog" eth0 "${3:-ingress}" "$1" "$2" ${5:+"$5"} <"$LAB_DIR/hold" >"$LAB_DIR/theirs" &
	THEIRS=$!
	exec 7>"$LAB_DIR/hold"
	lab_wait 'their program' 10 test -s "$LAB_DIR/theirs"
}
gone() {
	exec 7>&-
	wait $THEIRS
}
ask_on() { while :; do answers; done >/dev/null 2>&1; }

# ---- links
ok 'our program is a link, and no filter' first
ok '... nothing is on clsact' is "$(lab_in fra-1 tc qdisc show dev eth0 clsact)" ''
theirs last 0
ok 'theirs comes later and takes all that is left: clients are served' undisturbed
gone
theirs first -1
ok 'theirs comes before ours and lets packets pass: that is told once' lab_wait 'its line' 10 logged "front if=eth0 hook=ingress who=\"tcx program tcprog id $(cat "$LAB_DIR/theirs")\""
ok '... clients are served' undisturbed
ok '... it stays where it is' is "$(grep -c moved_first "$LOG")" 0
gone
ask_on &
ASKING=$!
theirs first 0
ok 'theirs comes before ours and takes all: ours is put first' lab_wait 'its line' 15 logged "moved_first if=eth0 hook=ingress who=\"tcx program tcprog id $(cat "$LAB_DIR/theirs")\""
ok '... clients are served' lab_wait 'an answer' 5 answers
ok '... edgectl status names it' lab_wait 'the sentence' 10 names 'tcx program tcprog id .* at TC ingress of eth0'
ok '... the VIP is announced' announced
gone
theirs first 0 egress fra-2
unserved() { ! answers; }
ok 'the same where replies leave the worker: no answer is right' lab_wait 'that' 5 unserved
ok '... ours is put first' lab_wait 'its line' 15 grep -q 'moved_first if=eth0 hook=egress who="tcx program tcprog' "$LAB_DIR/fra-2/edgefwd.log"
ok '... clients are served' lab_wait 'an answer' 5 answers
ok "... the edge's status names it too" lab_wait 'the sentence' 20 names 'node fra-2 (fra) says: tcx program tcprog id .* at TC egress'
gone
kill $ASKING
lab_kill fra-2 edgefwd TERM # it would tell of that for a minute
lab_start fra-2 edgefwd
bpftool link detach pinned "$(hook_pin fra-1 eth0 ingress)"
ok 'somebody takes our link off: that is told' lab_wait 'its line' 10 logged 'programs_lost if=eth0'
ok '... it is back' lab_wait 'the program' 5 first
ok '... clients are served' lab_wait 'an answer' 5 answers

flood_begin() { # 100 questions a second, answered or not
	echo 'whoami.lab TXT' >"$LAB_DIR/queries"
	lab_in c stdbuf -oL dnsperf -s $VIP -d "$LAB_DIR/queries" -Q 100 -c 20 -t 1 -q 200 -l 120 >"$LAB_DIR/flood" 2>&1 &
	FLOOD=$!
	lab_wait 'dnsperf to begin' 5 grep -q 'Sending queries' "$LAB_DIR/flood"
}
flood_end() {
	kill -INT "$(pgrep -P $FLOOD dnsperf || echo $FLOOD)"
	wait $FLOOD
}
: >"$LOG"
flood_begin
theirs first 0 ingress fra-1 $VIP
ok 'theirs takes packets to the VIP alone: ours is put first' lab_wait 'its line' 30 logged 'moved_first if=eth0 hook=ingress .*no packet to a VIP reached'
ok '... clients are served' lab_wait 'an answer' 5 answers
gone
flood_end
: >"$LOG"
again() { # COUNT: so often ours was put first
	[ "$(grep -c 'moved_first if=eth0' "$LOG")" = "$1" ]
}
for i in 1 2; do
	theirs first 0
	ok "theirs comes again ($i): ours is put first" lab_wait 'its line' 15 again $i
	gone
done
ok '... who does that again and again is not fought for ever: the VIP is withdrawn' lab_wait 'no route' 5 withdrawn
ok '... edgectl status names him' lab_wait 'the sentence' 10 names 'tcx program tcprog id .* at TC ingress of eth0 .*no VIP is announced'

# ---- back to an edgefwd that knows no links, and to filters
to() { # FROM
	lab_kill fra-1 edgefwd TERM
	: >"$LOG"
	LAB_FROM=$1 lab_start fra-1 edgefwd
	lab_wait 'edged at it' 120 logged ' peer_connected '
}
filters() { lab_in fra-1 tc filter show dev eth0 ingress; }
has_filter() { filters | grep -q dp_tc_pub_in; }
ok 'an edgefwd without links starts beside ours' to lab/clsact/
ok '... it has filters' has_filter
ok '... the VIP is announced again' lab_wait 'the route' 10 announced
ok '... nobody complains' lab_wait 'no problem' 10 no_problem
ok '... clients are served' undisturbed
lab_kill fra-1 edgefwd TERM
ok 'it takes the links away with all the rest' lab_in fra-1 "$OUT/lab/clsact/edgefwd" -c "$LAB_DIR/fra-1/edge.conf" --detach
ok '... and there are none' test ! -e "$(hook_pin fra-1 eth0 ingress)"
ok 'it starts again' to lab/clsact/
ok '... clients are served' lab_wait 'an answer' 20 answers
ok '... by a filter alone' has_filter

# ---- filters
them() { # 0: matches nothing, 4294967295: all
	lab_in fra-1 tc filter add dev eth0 ingress prio 1 protocol all bpf bytecode "${2:-1,6 0 0 $1,}" classid 1:1
}
them 0
ok 'another filter comes before ours and lets packets pass: that is told once' \
	lab_wait 'its line' 10 logged 'front if=eth0 hook=ingress who="TC filter bpf.*, priority 1"'
# fra-1 answered no ping while it had no programs, and fra-2 takes some seconds to withdraw that report.
ok '... the problems of the restart end' soon no_problem
ok '... clients are served' undisturbed
lab_in fra-1 tc filter del dev eth0 ingress prio 1
ask_on &
ASKING=$!
them 4294967295
ok 'another filter comes before ours and takes all: the VIP is withdrawn' lab_wait 'no route' 15 withdrawn
ok '... edgectl status names it' lab_wait 'the sentence' 10 names 'TC filter bpf.*, priority 1 at TC ingress of eth0 .*no VIP is announced'
lab_in fra-1 tc filter del dev eth0 ingress prio 1
ok '... it goes: the VIP is announced' lab_wait 'the route' 15 announced
ok '... clients are served' lab_wait 'an answer' 5 answers
kill $ASKING
ok '... nobody complains' lab_wait 'no problem' 10 no_problem

flood_begin
them 0 "$(lab_in fra-1 tcpdump -i eth0 -ddd "dst host $VIP" | tr '\n' ',')"
ok 'another filter takes packets to the VIP alone: the VIP is withdrawn' lab_wait 'no route' 20 withdrawn
ok '... edgectl status says so' lab_wait 'the sentence' 10 names 'TC filter bpf.* lets no packet to a VIP past'
lab_in fra-1 tc filter del dev eth0 ingress prio 1
ok '... it goes: the VIP is announced' lab_wait 'the route' 15 announced
flood_end

# ---- from filters to links: each packet is forwarded, and counted, once
ok 'no counter of ours stays' lab_wait 'them to go' 10 is "$(filters | grep -c dp_front)" 0
# When dnsperf ends, answers are under way; what the client's kernel says to those is forwarded too.
lab_in c nft -f - <<-N
	table inet quiet {
		chain out {
			type filter hook output priority 0
			icmp type destination-unreachable drop
		}
	}
N
before=$(counter fra-1 forwarded)
lab_in c stdbuf -oL dnsperf -s $VIP -d "$LAB_DIR/queries" -Q 1000 -c 20 -l 60 >"$LAB_DIR/perf" 2>&1 &
PERF=$!
lab_wait 'dnsperf to begin' 5 grep -q 'Sending queries' "$LAB_DIR/perf"
ok 'an edgefwd with links takes over' to ''
ok '... by a link' lab_wait 'it' 5 first
ok '... no filter stays' is "$(filters)" ''
ok '... the qdisc stays, because deleting it drops packets' like "$(lab_in fra-1 tc qdisc show dev eth0 clsact)" 'qdisc clsact*'
kill -INT "$(pgrep -P $PERF dnsperf || echo $PERF)"
wait $PERF
lost_none() {
	grep -E 'Queries (sent|completed|lost)' "$LAB_DIR/perf"
	grep -qE 'Queries lost: +0 ' "$LAB_DIR/perf" && [ "$(awk '/Queries completed/ {print $3}' "$LAB_DIR/perf")" -gt 500 ]
}
ok '... no query was lost' lost_none
once() { is $(($(counter fra-1 forwarded) - before)) "$(awk '/Queries sent/ {print $3}' "$LAB_DIR/perf")"; }
ok '... and each was forwarded once' once
lab_kill fra-1 edgefwd TERM
lab_in fra-1 "$OUT/edgefwd" -c "$LAB_DIR/fra-1/edge.conf" --detach
ok 'edgefwd --detach deletes the qdisc' is "$(lab_in fra-1 tc qdisc show dev eth0 clsact)" ''
ok '... and it starts again' to ''
tap_end
