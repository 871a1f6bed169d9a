#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# A site of two nodes serves its clients by itself while one thing is broken (tests/lab/site.sh). How soon, and all other faults at
# either node: make bench-failover B=site.
# Long: BGP sessions and several failures in turn
. tests/net/net.sh
. tests/lab/site.sh
LAB_TIMERS=real # the test is about the detection of failures

site_up >/dev/null || { lab_logs; exit 1; }
is_served() { # FAULT NODE: for a second the site answers every question
	site_ask "$1" "$2" 1 | awk '$2 !~ /^fra-/ { bad = 1 } END { exit bad || !NR }'
}
survives() { site_break "$1" "$2" && lab_wait 'answers from the site' 15 is_served "$1" "$2"; }
heals() { site_mend "$1" "$2" && lab_wait 'the site' 30 site_is_well; }
says_unanswered() { like "$(lab_ctl fra-1 status)" '*no other node answers this one*'; }

for fault in disk tunnel mute; do
	ok "$fault at the client's way in: the site answers" survives $fault fra-1
	[ $fault != mute ] || ok '... status names it' says_unanswered
	ok '... mended, both nodes serve' heals $fault fra-1
done
ok '... and status is silent about it' eval '! says_unanswered'
ok 'that machine dies: the other one answers' survives machine fra-1
tap_end
