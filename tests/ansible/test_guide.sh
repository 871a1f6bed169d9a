#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Follows docs/how-to/fleet.md from nine bare machines to a monitored anycast VIP, and repeats the playbook under traffic.
. tests/ansible/fleet.sh
. tests/ansible/traffic.sh
SERVERS=({ams,fra,nyc}-{1,2,3})

has_prefixes() { # REGION PREFIXES: its router has exactly these from its own edge
	is "$(lab_birdc "r-$1" show route protocol edge | grep -oE '^[0-9a-f:.]+/(24|48)' | xargs)" "$2"
}
add_ipv6_service() {
	on ams-2 edgectl service add six --vip 2001:db8:100::7 --port udp/7000 && on ams-2 edgectl backend add six "[$(lab_addr6 ams-2)]:7000"
}
client_gets_answer() { like "$(lab_in c-fra sh -c "$(guide_command 'client[$]' socat)")" 'fra-[23]'; }
prepare_prometheus() {
	follow 'install prometheus' && guide_file /etc/prometheus/prometheus.yml >"$(root_of c-ams)/etc/prometheus/prometheus.yml" &&
		guide_file 'at the end of ~/fleet/inventory.yml' >>"$FLEET/inventory.yml"
}
prometheus() { on c-ams curl -sf "http://localhost:9090/api/v1/$1"; } # PATH
counts_nine() { like "$(follow 'promtool query')" '{} => 9 @*'; }
has_all_rules() {
	is "$(prometheus rules | jq '[.data.groups[].rules[] | select(.type == "alerting" and .health == "ok")] | length')" \
		"$(grep -c -- '- alert:' packaging/prometheus/edge.rules.yml)"
}
alerts_about() { prometheus alerts | jq -e --arg name "$1" 'any(.data.alerts[]; .labels.instance == $name)'; } # NODE

fleet_up "${SERVERS[@]}"
must 'the control machine gets Ansible, the inventory and the packages' prepare_control
echo "# $(control 'ansible --version' | head -n 1) on $CODENAME"
ok 'control: nothing answers at the VIP' is "$(udp_whoami c-fra $VIP 7000 2>/dev/null)" ''

began=$SECONDS
must 'one command sets up nine bare machines' play
echo "# it took $((SECONDS - began)) s; load $(cut -d' ' -f1-3 /proc/loadavg)"
for region in ams fra nyc; do
	ok "... the router in $region has the prefix that contains a VIP" has_prefixes $region 198.51.100.0/24
	ok '... and its client is served in that region' is_served_by $region "$region-[23]"
done
ok "... the guide's client gets an answer" client_gets_answer
ok "... the guide's check passes" on ams-1 sh -c "$(guide_command 'ams-1#' status)"
ok '... all nodes are in one mesh' is "$(node_names nyc-3)" "${SERVERS[*]}"
ok '... and no token is left' is "$(for name in "${SERVERS[@]}"; do usable_tokens "$name"; done | sort -u)" 0

before=$(fingerprint "${SERVERS[@]}")
start_traffic
ok 'the same command again changes nothing' changes_only ''
judge_traffic
ok "the guide's preview shows no change" eval 'follow "fleet.yml --check" >"$LAB_DIR/play.log" && is "$(changed_hosts)" ""'
ok 'no daemon has restarted or reloaded, and no file was written' is "$(fingerprint "${SERVERS[@]}")" "$before"

must 'Prometheus is installed and added to the inventory' prepare_prometheus
ok '... the playbook changes only that machine' changes_only monitor
ok '... which scrapes nine nodes' lab_wait 'nine targets' 120 counts_nine
ok '... and evaluates all rules' lab_wait 'the rules' 120 has_all_rules
ok 'a service gets an IPv6 VIP' add_ipv6_service
for region in ams fra nyc; do
	ok "... and the router in $region gets that prefix too" soon has_prefixes $region '198.51.100.0/24 2001:db8:100::/48'
done
power_off nyc-3
ok 'the rules notice a lost node' lab_wait 'an alert' 120 alerts_about nyc-3
fleet_end
