#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# With reject=on, a service without a usable backend refuses its clients at once. Without the policy they time out.
. tests/net/net.sh
lab_up
lab_region fra
for n in 1 2; do lab_node fra-$n fra; done
lab_client c fra
lab_mesh
W=$(lab_addr4 fra-2) VIP=198.51.100.1
lab_web a fra-2 80 "$W"
lab_web b fra-2 81 "$W"
lab_start_all
for p in 80 81; do
	lab_ctl fra-1 service add web$p --vip $VIP --port tcp/$p --policy reject=on >/dev/null
	lab_wait 'the service' 10 lab_ctl fra-2 route show web$p
	lab_ctl fra-2 backend add web$p "$W:$p" --check tcp >/dev/null
done
REFUSED=7 TIMED_OUT=28
curl_says() { # PORT EXIT-CODE
	lab_in c curl -s -m 1 -o /dev/null "http://$VIP:$1/"
	is $? "$2"
}
ok 'a service with a backend answers' lab_wait 'an answer' 20 curl_says 81 0

lab_app_kill web-b
lab_wait 'its backend to fail' 10 passing fra-1 1
lab_ctl fra-1 wait --converged >/dev/null
ok 'a service without a backend refuses' lab_wait 'a refusal' 10 curl_says 81 $REFUSED
ok 'a port without a service refuses' curl_says 82 $REFUSED
ok 'the other service answers' curl_says 80 0

lab_ctl fra-1 service set web81 reject=off >/dev/null
ok "with reject=off it is silent, whatever the VIP's other service says" lab_wait 'silence' 10 curl_says 81 $TIMED_OUT
lab_ctl fra-1 service set web81 reject=on >/dev/null
lab_web b-again fra-2 81 "$W"
ok 'it answers again when its backend is back' lab_wait 'an answer' 20 curl_says 81 0
tap_end
