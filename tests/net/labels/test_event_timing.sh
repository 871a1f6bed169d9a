#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# edgelabels follows events that come before the listing shows them, behind slow inspections, late, or after a step of the clock.
. tests/net/net.sh
# shellcheck source=tests/net/labels.sh
. tests/net/labels.sh
FAKETIME_LIB=/usr/lib/$(gcc -print-multiarch)/faketime/libfaketimeMT.so.1
packaging/deps.sh "$FAKETIME_LIB:libfaketime" >&2 || exit 1

LAB_TRANSPORT=fabric
lab_up
lab_region fra
lab_node fra-1 fra
lab_container fra-1
lab_addr fra-1-box eth0 10.88.1.{3..8}/24
labels_conf fra-1 app mock
lab_start_all
lab_ctl fra-1 service add app --vip 198.51.100.1 --port udp/7 >/dev/null
lab_echo app fra-1-box 7

set_clock() { echo "$1" >"$LAB_DIR/clock.new" && mv "$LAB_DIR/clock.new" "$LAB_DIR/clock"; } # OFFSET
with_clock() { # NAME COMMAND...
	lab_app "$1" fra-1 env LD_PRELOAD="$FAKETIME_LIB" FAKETIME_TIMESTAMP_FILE="$LAB_DIR/clock" FAKETIME_NO_CACHE=1 NO_FAKE_STAT=1 \
		FAKETIME_DONT_FAKE_MONOTONIC=1 FAKETIME_FORCE_MONOTONIC_FIX=0 ASAN_OPTIONS=verify_asan_link_order=0 "${@:2}"
}
box() { mock_box "box$1" "10.88.1.$1" "$(<"$LAB_DIR/app-echo-app.pid")" edge.service=app "${2:-null}"; } # NUMBER [MORE]
put_silently() { jq -s '{put: .}' | mock; }
stop() { mock <<<"{\"events\": [[\"$1\", \"kill\", 15, ${2:-0}]]}"; } # NAME [AGE_S]
# The limit is far below the 30 s of the periodic listing, and the 40 s of the slow inspections.
becomes() { lab_wait "$*" 15 has_backends fra-1 "$@"; } # NAME EXPRESSION WANTED
forget_requests() { seen=$(wc -l <"$LAB_DIR/app-mock.log"); }
was_asked() { tail -n "+$((seen + 1))" "$LAB_DIR/app-mock.log" | grep -q "$1"; } # PATTERN
inspection() { printf %s "$1" | sha256sum | cut -c-64; } # NAME: a pattern for was_asked

set_clock +0
MOCK=$LAB_DIR/fra-1/mock.sock
with_clock mock "$(python3 -c 'import sys; print(sys.executable)')" tests/lab/mock_engine.py "$MOCK" 44 52
soon mock <<<'{}' || exit 1
with_clock labels "$OUT/edgelabels" -c "$LAB_DIR/fra-1/edge.conf"
for i in {2..8}; do box "$i"; done | mock_put
ok 'control: the containers are backends' soon passing fra-1 7

forget_requests
box 2 | mock_put pause
soon was_asked /networks
box 2 '{"state": "paused"}' | put_silently
ok 'a pause that is listed after its event is noticed' becomes box2 .health failing

set_clock +1h
stop box4 600
stop box3
ok 'a stop signal drains after the clock is set forward' becomes box3 .is_draining true
ok '... unless it is older than the process' has_backends fra-1 box4 .is_draining false
set_clock -1h
stop box4
ok 'a stop signal drains after the clock is set back' becomes box4 .is_draining true

for i in {10..29}; do box "$i" '{"inspect_s": 2}'; done | mock_put
ok 'control: slow inspections begin' soon was_asked "$(inspection box10)"
stop box5
ok 'a stop signal does not wait for them' becomes box5 .is_draining true
box 2 | mock_put unpause
ok '... nor does an unpause' becomes box2 .health passing
ok '... and a container that waits for its turn is no problem' has_problem fra-1 container_refused ''

lab_app_kill labels
for i in 6 7 8; do box $i '{"inspect_s": 2}'; done | put_silently
forget_requests
with_clock labels "$OUT/edgelabels" -c "$LAB_DIR/fra-1/edge.conf"
soon was_asked "$(inspection box6)"
stop box7
ok "after a restart, a stop signal that precedes the container's inspection drains it" becomes box7 .is_draining true
ok '... and containers that are not inspected yet keep their backends' is "$(grep -c container_removed "$LAB_DIR/fra-1/edged.log")" 0
tap_end
