#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# What operators see of outcomes and clients: in edgectl, the metrics and the alert rules, and on the status page in a browser.
# The edge fra-1 shares its address, and the worker fra-2 has the container.
# Long: it installs and runs Chromium and promtool
# Limit: 600 s: the installation
. tests/net/net.sh
# shellcheck source=tests/net/labels.sh
. tests/net/labels.sh
packaging/deps.sh chromium:chromium promtool:prometheus >&2 || exit 1

VIP=198.51.100.7 VIP6=2001:db8:100::7 URL=http://127.0.0.1:7947
lab_up
lab_region fra
lab_node fra-1 fra
lab_node fra-2 fra
lab_client c fra
lab_mesh
lab_container fra-2
SHARED=$(lab_addr4 fra-1) CLIENT=$(lab_client4 fra)
printf -v 'LAB_EXTRA[fra-1]' '[edge]\nshare = %s\n[mesh]\nendpoint = %s\n' "$SHARED" "$SHARED:$LAB_WG_PORT"
labels_conf fra-2 shop mock
lab_start_all
mock_start fra-2 44 52
labels_start fra-2
lab_echo shop fra-2-box 7
lab_echo local fra-1 5300
lab_app sink fra-2 socat -u UDP4-RECV:5140 /dev/null
{
	lab_ctl fra-2 service add shop --vip shared --port udp/7
	lab_ctl fra-2 service add log --vip $VIP --port udp/514 --port tcp/514
	lab_ctl fra-2 backend add log "$(lab_addr4 fra-2):5140"
	lab_ctl fra-1 service add local --vip $VIP6 --port udp/9
	lab_ctl fra-1 backend add local "[$(lab_addr6 fra-1)]:5300"
	mock_box shop-1 10.88.1.2 "$(<"$LAB_DIR/app-echo-shop.pid")" 'edge.service=shop edge.port=7' | mock_put
} >/dev/null
soon passing fra-1 3
soon lab_ctl fra-1 wait --converged

has() { grep -E "$2" <<<"$1" || { echo "no '$2' in: $1"; return 1; }; } # TEXT PATTERN
lacks() { [ -n "$1" ] && ! grep -E "$2" <<<"$1"; }                      # TEXT PATTERN
prints() { has "$(lab_ctl "${@:2}")" "$1"; }                            # PATTERN NODE ARG...
holds() { lab_ctl "$2" --json "${@:3}" | jq -e "debug | $1"; }          # EXPRESSION NODE ARG...
metrics() { lab_in "$1" curl -fsS --noproxy '*' $URL/metrics; }         # NODE

# ---- outcomes
ok 'without traffic, status shows no figure' lacks "$(lab_ctl fra-1 status)" ANSWERED
for port in {4001..4010}; do
	printf 'late 40' | udp_ask c "$SHARED" 7 >/dev/null
	echo line | lab_in c socat -u - "UDP:$VIP:514,sourceport=$port"
done
SERVED=' +(9|10) +100.0 % +0.0 % +[0-9.]+ m?s +[0-9.]+ m?s$' # two requests may draw the same source port
ok 'the edge shows the outcomes of a service on another node' soon prints "^shop$SERVED" fra-1 status
ok '... and of its backend' soon prints "^fra-2/shop/10.88.1.2:7$SERVED" fra-1 status
ok 'a one-way service has no reply time' soon prints '^log +10 +0.0 % +0.0 % +- +-$' fra-1 status
ok 'the worker shows the same' prints "^shop$SERVED" fra-2 status
ok 'top shows them' prints "^shop$SERVED" fra-1 top --count 1
ok 'route show shows them' prints "^fra-2/shop/10.88.1.2:7$SERVED" fra-1 route show shop
ok "the reply time is the application's" holds '.outcomes | .p50_us > 20000 and .p99_us >= .p50_us' fra-1 route show shop
ok 'an idle service has null' holds 'has("outcomes") and .outcomes == null' fra-1 route show local
ok "the edge exports the service's share" has "$(metrics fra-1)" '^edge_service_answered_ratio\{service="shop"\} 1$'
ok 'the worker exports the counters' has "$(metrics fra-2)" '^edge_backend_new_flows_total\{service="log".* 10$'
ok '... and the edge does not repeat them' lacks "$(metrics fra-1)" '^edge_backend_new_flows_total'
ok 'the worker exports the histogram' has "$(metrics fra-2)" '^edge_backend_reply_seconds_bucket\{service="shop".*"\+Inf"\} [1-9]'
ok 'promtool accepts the metrics' eval 'metrics fra-2 | promtool check metrics'
ok 'the alert rules pass their tests' promtool test rules packaging/prometheus/edge.rules.test.yml

# ---- the page, opened after the traffic has ended
browse() {
	lab_in fra-1 tests/lab/browser.py $URL/ "$LAB_DIR/chromium" width 360 \
		until 'document.querySelector("summary") && hours.size' \
		print 'document.querySelectorAll("summary").forEach(e => e.click())' \
		until 'document.querySelectorAll(".backends li").length === 3' \
		print '[...document.querySelectorAll("details")].map(d => d.innerText.replace(/\s+/g, " ") + " bars:" +
			[...d.querySelectorAll("path:not(.change)")].filter(p => p.getBoundingClientRect().height).map(p => p.classList)).join("\n")' \
		print '"width " + document.documentElement.scrollWidth' >"$LAB_DIR/page.txt"
}
ok 'the page runs without errors' browse
page=$(<"$LAB_DIR/page.txt")
ok 'it shows the shared address' has "$page" "^shop $SHARED udp/7"
ok 'it names the container' has "$page" '^shop .*\(container shop-1\)'
ok 'it draws the answered share and the reply times' has "$page" '^shop .* bars:answered,.*median,p99$'
ok '... and unanswered flows' has "$page" '^log .* bars:unanswered$'
ok '... and nothing for an idle service' has "$page" '^local [^%]* 100 % of new flows: weight 100 bars:$'
ok 'it fits a phone' has "$page" '^width 360$'

# ---- changes on the page
lab_ctl fra-2 service set shop pps=90000 --message '<img src=x> sale' >/dev/null
lab_ctl fra-2 filter add deny 203.0.113.9 --for 1h --service shop >/dev/null
soon prints 203.0.113.9 fra-1 history shop
browse_changes() {
	local colour='"mark " + getComputedStyle(shop.querySelector(".change")).stroke'
	lab_in fra-1 tests/lab/browser.py $URL/ "$LAB_DIR/chromium" width 1100 \
		until 'window.shop = document.querySelector("details:has(.ban)")' enter shop.firstChild \
		until 'shop.querySelector(".changes li")' \
		print '[...shop.querySelectorAll(".changes li")].map((e, i) => i + " " + e.innerText.replace(/\s+/g, " ")).join("\n")' \
		print '"graphs " + [...shop.querySelectorAll(".change")].filter(p => p.getBBox().x > 50).length' \
		scheme light print "$colour" scheme dark print "$colour" >"$LAB_DIR/page.txt"
}
ok 'the keyboard opens the changes of a service' browse_changes
page=$(<"$LAB_DIR/page.txt")
ok 'both graphs have marks in their last minutes' has "$page" '^graphs 2$'
ok 'a change has its time, user, message and values, and precedes the bans' \
	has "$page" '^0 .* min ago, [0-9:. ]+ .*uid 0.* on fra-2: <img src=x> sale changed service shop, pps \(default\) → 90000'
ok 'the changes of other services are absent' lacks "$page" 'service log'
ok 'the marks follow the colour scheme' is "$(grep ^mark <<<"$page" | sort -u | wc -l)" 2

# ---- clients
stream() { # NAME ADDRESS PORT: one flow of at most 100 packets a second
	lab_app "$1" c python3 -c 'import socket, sys, time
s = socket.socket(socket.AF_INET6 if ":" in sys.argv[1] else socket.AF_INET, socket.SOCK_DGRAM)
for _ in range(20000):
    s.sendto(bytes(72), (sys.argv[1], int(sys.argv[2])))
    time.sleep(0.01)' "$2" "$3"
}
lists() { holds "$3" "$1" clients "$2" --seconds 1s; } # NODE SERVICE EXPRESSION
stream shop "$SHARED" 7
stream local $VIP6 9
lab_echo remote fra-2 5300
lab_ctl fra-2 service add remote --vip $VIP6 --port udp/10 >/dev/null
lab_ctl fra-2 backend add remote "[$(lab_addr6 fra-2)]:5300" >/dev/null
stream remote $VIP6 10
soon holds '.outcomes.answered > 0' fra-1 route show remote
soon holds '.outcomes' fra-1 route show local
ONE="[.clients[].prefix] == [\"$CLIENT/32\"] and (.clients[0] | .packets_per_s < 150 and (.bytes_per_s / .packets_per_s | round) == 100)"
ok 'an edge lists the client of a remote backend' lists fra-1 shop "$ONE and .clients[0].dropped_pct == 0"
ok 'the worker lists it too' lists fra-2 shop "$ONE"
ok 'an edge lists the IPv6 client of a local backend' prints '^2001:db8:c:1::/64 .* 100.0 % +0 %$' fra-1 clients local --seconds 1s
ok '... and of a remote one' prints '^2001:db8:c:1::/64 .* 100.0 % +0 %$' fra-1 clients remote --seconds 1s
ok 'the packets of other services do not count' prints 'sampled no packet' fra-1 clients log --seconds 1s

# ---- what the edge drops, as the worker sees it
reports_drops() { holds "[.problem_list[] | select(.id == \"clients_dropped\") | .hop, .services[]] == $1" fra-2 status; } # JSON
lab_ctl fra-2 service set local pps=1 >/dev/null
ok 'a limit that drops the served traffic is a problem' soon reports_drops '["edge", "local"]'
ok '... and lowers the answered share' soon holds '.outcomes | .dropped > 0 and .answered < .flows / 10' fra-2 route show local
ok "control: the backend's share is unchanged" prints '^fra-1/local/.* 100.0 % ' fra-2 route show local
lab_ctl fra-2 service set local pps=off >/dev/null
lab_ctl fra-2 filter add deny 198.18.0.0/16 --service log >/dev/null
lab_app denied-flood c "$OUT/lab/synflood" $VIP 514 198.18.0.0 500 8
ok 'the SYNs of a filtered flood count as dropped' soon holds '.outcomes.dropped > 2500' fra-2 route show log
ok 'the problem ends after the repair' soon prints 'clients_dropped ended after .* service local' fra-2 events
ok 'the flood has caused no problem' lacks "$(lab_ctl fra-1 events)" 'clients_dropped .* service log'
lab_ctl fra-1 filter rm 198.18.0.0/16 --service log >/dev/null
lab_ctl fra-1 filter add deny "$CLIENT/32" --service shop >/dev/null
ok 'a filter that drops the served traffic is a problem' soon reports_drops '["edge", "shop"]'
ok 'a denied client is listed as dropped' soon lists fra-1 shop "$ONE and .clients[0].dropped_pct == 100"
lab_ctl fra-1 service set log syn_pps=10 >/dev/null
lab_app flood c "$OUT/lab/synflood" $VIP 514 198.18.0.0 500 60
ok 'a challenged flood from many sources is listed by network' soon lists fra-1 log \
	'.clients[0].share_pct < 5 and (.wide_networks[0] | .prefix == "198.18.0.0/16" and .share_pct == 100 and .dropped_pct > 50)'
ok 'an unknown service is refused' has "$(lab_ctl fra-1 clients nope 2>&1)" 'there is no service nope'
tap_end
