#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The overview of three regions that exchange summaries, at a terminal and on the status page: traffic, BGP, a bypass and an unheard region.
# The clients of ams are served in nyc, and those of fra at home. MODE=flat runs it without summaries.
# Long: it installs and runs Chromium, and waits for a cut to be detected
# Limit: 600 s: the installation
. tests/net/net.sh
. tests/lab/bgp.sh
. tests/lab/paths.sh
packaging/deps.sh chromium:chromium >&2 || exit 1

FAR=198.51.100.1 NEAR=198.51.100.2
lab_up
for region in ams fra nyc; do
	lab_region $region
	lab_node $region-1 $region
	printf -v "LAB_EXTRA[$region-1]" '[regions]\nmode = %s\n[edge]\nbgp_socket = %s\n' "${MODE:-summaries}" "$LAB_DIR/bird/$region-1.ctl"
done
lab_client c-ams ams
lab_client c-fra fra
lab_mesh
lab_echo far nyc-1 5300
lab_echo near fra-1 5300
lab_bgp_base() { echo "router id $1; protocol device { scan time 1; }"; } # without BFD, which a busy machine would trip
LAB_BGP_FAST=''
lab_bgp
lab_start_all
{
	lab_ctl nyc-1 service add far --vip $FAR --port udp/7
	lab_ctl nyc-1 backend add far "$(lab_addr4 nyc-1):5300"
	lab_ctl fra-1 service add near --vip $NEAR --port udp/7
	lab_ctl fra-1 backend add near "$(lab_addr4 fra-1):5300"
} >/dev/null

# One flow, always the same, that keeps its average rate on a busy machine.
stream() { # CLIENT VIP PACKETS-PER-SECOND
	lab_app "stream-$1" "$1" python3 -c 'import socket, sys, time
s, start, rate = socket.socket(type=socket.SOCK_DGRAM), time.monotonic(), int(sys.argv[2])
s.bind(("", 4000))
for i in range(600 * rate):
    time.sleep(max(0, start + i / rate - time.monotonic()))
    s.sendto(b"x", (sys.argv[1], 7))' "$2" "$3"
}
has() { grep -E "$2" <<<"$1" || { echo "no '$2' in: $1"; return 1; }; } # TEXT PATTERN
at_terminal() { script -qec "stty cols 80; $OUT/edgectl --socket $LAB_DIR/$1/edged.sock status" /dev/null </dev/null | tr -d '\r'; } # NODE
shows() { # NODE PATTERN...
	local text pattern
	text=$(at_terminal "$1")
	for pattern in "${@:2}"; do has "$text" "$pattern" || return 1; done
}
TEN='(9\.[0-9]|1[01])' TWENTY='(19|2[01])' THIRTY='(2[7-9]|3[0-3])' FORTY='(3[6-9]|4[0-4])' FIFTY='(4[6-9]|5[0-4])'

ok 'all edges announce, and an idle mesh has no traffic' soon shows fra-1 '^\(all\) +3/3 +2/2 +3/3 +0 +0$'
stream c-ams $FAR 30
stream c-fra $NEAR 10
for node in "${LAB_NODES[@]}"; do
	ok "$node counts each packet once where it enters, and once where it is served" soon shows "$node" \
		"^ams .* $THIRTY +0 .*nyc 100 %$" "^fra .* $TEN +$TEN " "^nyc .* 0 +$THIRTY " "^\(all\) .* $FORTY +$FORTY$" \
		"^far +$FAR +udp/7 +1/1 +$THIRTY " "^near .* $TEN "
done
ok 'the first line has the verdict' like "$(at_terminal fra-1)" 'no problems in mesh lab, seen from fra-1 *'
ok 'the round trips are known' soon shows fra-1 '^ams .* ms ' '^nyc .* ms '
ok 'a pipe gets the nodes and the backends' like "$(lab_ctl fra-1 status)" '*NODE*nyc-1*nyc-1/far/*'

# The flow of fra stays on its backend, although the table names another.
lab_echo spare nyc-1 5301
lab_ctl nyc-1 backend add near "$(lab_addr4 nyc-1):5301" >/dev/null
lab_ctl fra-1 region drain fra --backends-only --reason 'new kernel' >/dev/null
ok 'a drain is shown with its reason' soon shows fra-1 '^fra \* +backends drained +1/1 +0/1 ' '^drained: backends of region fra .*: new kernel$'
lab_app_kill stream-c-fra
stream c-fra $NEAR 20
ok '... and the flows that remain are counted' soon shows fra-1 "^fra .* $TWENTY +$TWENTY " "^near .* $TWENTY "
lab_ctl fra-1 region undrain fra >/dev/null

lab_separate ams nyc
ok 'a third region sees the bypass' soon shows fra-1 '^bypass: ams reaches nyc through fra-1$' '^  ! region ams cannot reach nyc'
ok 'the reports cross the cut' soon shows ams-1 "^\(all\) .* $FIFTY +$FIFTY$" '^bypass: nyc'
lab_app_kill bird-nyc-1
ok 'a stopped BGP daemon degrades its region' soon shows fra-1 '^nyc +degraded +1/1 +2/2 +0/1 '
ok 'no line exceeds 80 columns' is "$(at_terminal fra-1 | awk 'length > 80')" ''

# ---- the page
ROWS='[...by("map-rows").children].map(tr => tr.innerText.replace(/\s+/g, " ")).join("\n")'
# Twenty copies of the first region, with long names and with markup. The next poll replaces them.
CROWD='view.overview.regions = [...Array(20).keys()].map(i => ({...view.overview.regions[0], name: i ? "w".repeat(29) + i : "<img src=x>"}));
	view.overview.paths = view.overview.regions.map(r => ({from: r.name, to: "<img src=x>", packets_per_s: 5, fault: "cut", relay: "<img src=x>"}));
	draw();
	`crowd ${document.documentElement.scrollWidth}: ${by("map-rows").children.length} rows, ${by("ribbons").querySelectorAll(".ribbon").length} ribbons, ${document.images.length} images`'
browse() {
	lab_in fra-1 tests/lab/browser.py http://127.0.0.1:7947/ "$LAB_DIR/chromium" width 1200 \
		until 'document.querySelector(".bypass") && document.querySelector(".fault") && !view.overview.regions.some(r => r.gap)' \
		print "$ROWS" print 'by("map-notes").innerText' \
		print '"drawn " + [...by("ribbons").querySelectorAll(".ribbon, .fault, text")].map(e => e.classList.value || e.textContent).join(", ")' \
		enter 'by("map-rows").querySelector("button")' until 'document.querySelector("[aria-pressed=true]")' \
		print '`chosen ${by("origin").innerText}: ${by("map-rows").lastChild.lastChild.innerText.trim()}, ${document.querySelectorAll(".faint").length} faint`' \
		print "$CROWD" width 360 print "$CROWD" >"$LAB_DIR/page.txt"
}
ok 'the page runs without errors' browse
page=$(<"$LAB_DIR/page.txt")
ok 'it says where traffic enters, and where it goes' has "$page" '^. ams up, 1 node BGP 1/1 [1-9][0-9.]* nyc: [0-9.]+ 0 ams no backends .*ms'
ok '... and which region does not announce' has "$page" '^. nyc degraded, 1 node BGP 0/1 0 [1-9]'
ok '... and which path is broken' has "$page" 'The path is broken between ams and nyc. Traffic goes through fra-1.'
ok 'it draws the local traffic, the bypass and the cut' has "$page" '^drawn ribbon, ribbon abroad bypass, fault bad, via fra-1$'
ok 'the keyboard chooses a region' has "$page" '^chosen ams: broken, 1 faint$'
for width in 1200 360; do
	ok "twenty regions fit $width pixels, and their names stay text" has "$page" "^crowd $width: 20 rows, 20 ribbons, 0 images$"
done

lab_kill ams-1 edged KILL
ok 'the sum is marked when a region falls silent' soon shows fra-1 '^incomplete .*nodes in ams are unheard' "^\(all\) .*[0-9]\+ +[0-9]+\+$"
tap_end
