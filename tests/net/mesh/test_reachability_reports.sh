#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Real daemons say who hears whom: a one-way link, a forwarder that is silent; and forget it when it is over.
# Long: it waits for the reachability reports
. tests/net/net.sh
LAB_TIMERS=real # the reports count unanswered probes

lab_up
lab_region fra
for n in fra-1 fra-2 fra-3 fra-4; do lab_node $n fra; done
lab_mesh
ok 'four nodes find each other' lab_start_all

problems() { lab_ctl fra-1 --json status | jq -r '.problems[]'; }
has_problem() { problems | grep -qF "$1"; }
well() { reports_no_problem fra-1 'test("one-way|half dead|forwarder does not|tunnel is stuck|hears nothing")'; }
ok 'nothing is wrong' well
lab_in fra-3 nft -f - <<NFT
table inet reach { chain in { type filter hook input priority 0; ip saddr $(lab_mesh4 fra-2) udp dport { 7946, 7947 } drop; }; }
NFT
# fra-4 takes pings before any filter of its own: they are stopped where they are sent.
for n in fra-1 fra-2; do
	lab_in $n nft -f - <<-NFT
	table inet ping { chain out { type filter hook output priority 0; ip daddr $(lab_mesh4 fra-4) udp dport 7947 drop; }; }
	NFT
done
ok 'a one-way link is named at a third node' lab_wait 'the sentence' 60 has_problem \
	"one-way link: packets from fra-2 do not reach fra-3, but packets from fra-3 reach fra-2"
shown() { lab_ctl fra-4 node show fra-2 | grep -qF 'problem: one-way link'; }
ok 'and shown with its node' lab_wait 'node show' 10 shown
tunnels() { lab_ctl fra-1 mesh status | grep -qE '^  fra-3 reports about fra-2: not heard, for '; }
# The report of fra-2 is enough to name the link. fra-3 reports independently, after up to eight failed probes of its own.
ok 'and below the tunnels' lab_wait 'mesh status' 60 tunnels
ok 'a silent forwarder is named' lab_wait 'the sentence' 60 has_problem 'node fra-4 (fra) responds to gossip, but its forwarder does not respond'
lab_in fra-3 nft delete table inet reach
for n in fra-1 fra-2; do lab_in $n nft delete table inet ping; done
ok 'it is forgotten when packets get through' lab_wait 'no such problem' 30 well
tap_end
