#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# What operators do with the playbook after the first run, and what goes wrong meanwhile, on a small fleet.
. tests/ansible/fleet.sh
IMPATIENT=(-e edge_timeout=10)
# shellcheck disable=SC2016 # it must stay text
TEXT='$(touch /tmp/ran) `id` $HOME "a" '\''b'\'' #c ;d {{ 1 }}'

is_bare() { local name && for name; do on "$name" test ! -e /usr/sbin/edged -a ! -e /etc/edge || return; done; } # MACHINE...
add_worker() { edit_inventory "workers['hosts']['$1'] = {'ansible_host': '$2', ${3:-}}"; }                      # NAME ADDRESS VARIABLES
drop_worker() { edit_inventory "del workers['hosts']['$1']"; }                                                  # NAME

wrong_first_runs() {
	ok 'a preview on bare machines shows changes' changes_only 'ams-1 ams-2' --check --diff
	ok 'a wrong region is refused' play_fails 'edge_region: got*expected 1 to 31' -e '{"edge_region": "a; touch /tmp/ran"}'
	ok 'a value with a line break is refused' play_fails 'edge_services: web: check: got*one line' \
		-e '{"edge_services": {"web": {"check": "tcp\n[filter]\ndeny = 0.0.0.0/0"}}}'
	add_worker ams-2.example.net 10.1.3.2 "'edge_services': {}"
	ok 'a repeated name and differing services are refused, even outside the limit' \
		play_fails 'same node name, ams-2*differ from those of ams-2: ams-2.example.net' --limit ams-2
	drop_worker ams-2.example.net
	add_worker nyc-2 10.3.2.2
	ok 'no mesh is created while a host is silent' play_fails 'did not answer and may hold it: nyc-2'
	ok '... even outside the limit' play_fails 'did not answer and may hold it: nyc-2' --limit ams-2
	drop_worker nyc-2
	ok 'none of these runs has changed a machine' is_bare ams-1 ams-2
}

first_run() {
	ok 'a run whose router refuses the session fails' play_fails 'the mesh is not well*bgp_session_down' "${IMPATIENT[@]}" \
		-e edge_bgp_as=65001
	on ams-1 sed -i 's/bfd off;/password "OldSecret"; &/' /etc/bird/bird.conf
	must 'a run with the right AS number succeeds' changes_only ams-1 --diff
	ok '... does not show the BGP password that it removes' eval '! grep OldSecret "$LAB_DIR/play.log"'
	ok '... and the VIP is served' soon is_served_by fra ams-2
}

# It notes each command line on the machine that has a token, or that joins.
watch_processes() { # MACHINE
	on "$1" systemd-run -q -p RuntimeMaxSec=900 -u watch sh -c \
		'while sleep 0.5; do ps -eww -o args | grep -E -e "$0" -e "^edgectl mesh join"; done >/run/seen' "$TOKEN_PATTERN"
}
has_no_token() { # MACHINE...
	local name
	for name; do
		! on "$name" sh -c 'journalctl -o cat; grep -rsh "" /home /root/.ansible /tmp /run/seen' | grep -aE "$TOKEN_PATTERN" || return
	done
}
new_region() {
	edit_inventory "edges['hosts']['fra-1'] = {'ansible_host': '10.2.1.2', 'edge_bgp_neighbors': [{'address': '10.2.1.1', 'as': 64502}]}"
	add_worker fra-2 10.2.2.2 "'edge_format': 'tarball', 'edge_endpoint': '10.2.2.2'"
	must 'a new region joins with --limit' eval 'watch_processes fra-1 && changes_only "fra-1 fra-2" --limit "fra-*" -vvvv'
	ok '... the same mesh' is "$(node_names fra-2)" 'ams-1 ams-2 fra-1 fra-2'
	ok '... and serves its client from the tarball' eval 'soon is_served_by fra fra-2 && on fra-2 test -x /usr/local/sbin/edged'
	ok "... Ansible's verbose output has no token" eval '! grep -E "$TOKEN_PATTERN" "$LAB_DIR/play.log"'
	ok '... nor has a journal, a file or a process list' eval 'on fra-1 grep join /run/seen && has_no_token c-ams ams-1 ams-2 fra-1 fra-2'
	on fra-1 systemctl stop watch
	ok 'control: the pattern matches a token' eval 'on ams-1 edgectl mesh invite --for 2h | grep -E "$TOKEN_PATTERN"'
}

failed_joins() {
	add_worker ams-3 10.1.3.2 "'edge_public': ['eth7']"
	ok 'a failed join shows its cause' play_fails "'eth7' is not an Ethernet interface" --limit ams-1,ams-3 "${IMPATIENT[@]}"
	ok "... and leaves only the operator's own token" is "$(usable_tokens ams-1) $(usable_tokens ams-2)" '1 0'
	on ams-3 edgectl mesh init --region ams >/dev/null 2>&1
	ok 'a member of another mesh is refused' play_fails 'belong to another mesh*ams-3'
	on ams-3 edgectl mesh leave --yes >/dev/null 2>&1
	drop_worker ams-3
}

has_text() { on fra-2 edgectl --json "${@:2}" | jq -e --arg text "$TEXT" "$1 == \$text"; } # FILTER COMMAND...
changed_services() {
	local before
	before=$(fingerprint ams-1 ams-2 fra-1 fra-2)
	mkdir "$FLEET/group_vars"
	cat >"$FLEET/group_vars/edge_nodes.yml" <<-YAML
		edge_filters: [{service: hello, deny: [203.0.113.0/24], why: !unsafe '${TEXT//\'/\'\'}'}]
		edge_apply_options: [--message, !unsafe '${TEXT//\'/\'\'}']
	YAML
	edit_inventory "nodes['vars']['edge_services']['hello']['port'].append('udp/7001')"
	ok 'a preview shows a changed service' changes_only ams-1 --check --diff
	ok '... with its new port' grep -E '"\+ port = .*7001' "$LAB_DIR/play.log"
	ok '... and does not apply it' is "$(on ams-1 edgectl --json filter list | jq '.filters | length')" 0
	ok 'a run applies it' changes_only ams-1
	ok '... with the new port' eval 'on fra-2 edgectl export | grep -E "udp/(7000-)?7001"'
	ok "... and the operator's texts stay text" eval 'has_text ".filters[0].why" filter list && has_text ".changes[0].message" history'
	ok 'a protected service refuses a VIP without an edge' play_fails 'why the services are not applied*protect=on refuses' \
		-e '{"edge_services": {"hello": {"vip": "192.0.2.99", "port": "udp/7000"}}}'
	ok 'a wrong backend is refused' play_fails 'weight*heavy' --limit ams-2 \
		-e '{"edge_backends": [{"service": "hello", "address": "10.1.2.2:7000", "weight": "heavy"}]}'
	ok 'these runs have restarted nothing, and written no file' is "$(fingerprint ams-1 ams-2 fra-1 fra-2)" "$before"
}

changed_nodes() {
	on ams-2 sh -c 'printf "[regions] # by hand {{ 1 / 0 }}\norder = nyc\nmode = flat\n" >>/etc/edge/edge.conf'
	edit_inventory "workers['hosts']['ams-2']['edge_config'] = {'regions': {'order': 'fra nyc'}}
workers['hosts']['ams-2']['edge_backends'] = [{'service': 'hello', 'address': '10.1.2.2:7000', 'weight': 50, 'standby': False}]"
	on fra-2 systemctl stop edged
	ok 'a run changes a setting and a backend, and starts a stopped daemon' changes_only 'ams-2 fra-2'
	ok '... and keeps the lines that were added by hand' like "$(on ams-2 cat /etc/edge/edge.conf)" \
		$'*# by hand {{ 1 / 0 }}\norder = "fra nyc"\nmode = flat*'
	ok '... the mesh has the new weight' is "$(on fra-2 edgectl --json backend list | jq '.backends[] | select(.node == "ams-2").weight')" 50
}

wrong_backends() {
	local before
	before=$(fingerprint fra-2)
	ok 'a wrong port for all backends stops at the first node' play_fails 'backend_failing*previous backends again' "${IMPATIENT[@]}" \
		--limit workers -e '{"edge_backends": [{"service": "hello", "address": "{{ ansible_host }}:7009"}]}'
	ok '... which serves its client again' soon is_served_by ams ams-2
	ok '... and the other worker is unchanged' is "$(fingerprint fra-2)" "$before"
}

# Adds a package and a tarball with a later version to the fleet's files. UNIT-LINE goes into the package's edged.service.
offer_version() { # VERSION [UNIT-LINE]
	local tree=$LAB_DIR/edge_$1_$ARCH
	dpkg-deb -R "$FLEET/dist/edge_${VERSION}_$ARCH.deb" "$tree.deb" && sed -i "s/^Version: .*/Version: $1/" "$tree.deb/DEBIAN/control" &&
		sed -i "s,^User=edge,&\n${2:-}," "$tree.deb/usr/lib/systemd/system/edged.service" &&
		dpkg-deb -Znone -b "$tree.deb" "$FLEET/dist/${tree##*/}.deb" >/dev/null &&
		mkdir "$tree" && tar -xf "$FLEET/dist/edge_${VERSION}_$ARCH.tar.gz" -C "$tree" --strip-components=1 &&
		sed -i "s/^version=[^ ]*/version=$1/" "$tree/install.sh" && tar -czf "$FLEET/dist/${tree##*/}.tar.gz" -C "$LAB_DIR" "${tree##*/}"
}
installed() { # prints the versions of ams-1, ams-2, fra-1 and fra-2
	local name
	for name in ams-1 ams-2 fra-1; do on $name dpkg-query -W -f '${Version} ' edge; done
	on fra-2 cat /usr/local/lib/edge/version
}
upgrades() {
	local broken=$VERSION+1 repaired=$VERSION+2
	offer_version "$broken" ReadOnlyPaths=/var/lib/edge/edge.db && offer_version "$repaired" || lab_die 'cannot make later versions'
	ok 'several versions need a choice' play_fails 'got 3 files*edge_version'
	ok 'a version that cannot write its database stops the upgrade' play_fails 'worse than before*store_broken' \
		-e "edge_version=$broken" "${IMPATIENT[@]}"
	ok '... at the first node' is "$(installed)" "$broken $VERSION $VERSION $VERSION"
	ok '... and so does a second run' play_fails 'worse than before*store_broken' -e "edge_version=$broken" "${IMPATIENT[@]}"
	ok '... at the same node' is "$(installed)" "$broken $VERSION $VERSION $VERSION"
	ok 'a downgrade is refused' play_fails 'edge_version*older' -e "edge_version=$VERSION"

	edit_inventory "nodes['vars']['edge_version'] = '$repaired'"
	lab_app_kill app-ams-2
	soon eval 'on fra-1 edgectl status | grep -q failing && on ams-1 edgectl status | grep -q failing'
	ok 'a problem from before the upgrade does not stop it' play_fails 'the mesh is not well*backend_failing' "${IMPATIENT[@]}" \
		--limit 'fra-*'
	ok '... also with the tarball' is "$(installed)" "$broken $VERSION $repaired $repaired"
	lab_app app-ams-2 ams-2 "$OUT/lab/flows" serve 7000 ams-2
	must 'a corrected version completes the upgrade' changes_only 'ams-1 ams-2'
	ok '... on all nodes' is "$(installed)" "$repaired $repaired $repaired $repaired"
}

lost_founder() {
	power_off ams-1
	add_worker ams-3 10.1.3.2
	ok 'a host is added with --limit while the first node is lost' changes_only ams-3 --limit ams-3 \
		-e '{"edge_accepted_problems": ["node_dead"]}'
	ok '... to the same mesh' is "$(node_names ams-3)" 'ams-1 ams-2 ams-3 fra-1 fra-2'
	edit_inventory "nodes['vars']['edge_services']['hello']['port'].append('udp/7005')"
	ok 'a whole run reports the lost node' play_fails 'ams-1*UNREACHABLE*node_dead' "${IMPATIENT[@]}"
	ok '... but changes the service' eval 'on ams-3 edgectl export | grep udp/7005'
	server ams-4
	edit_inventory "del edges['hosts']['ams-1']"
	add_worker ams-1 10.1.4.2
	ok "a new machine with the lost node's name is refused" play_fails 'belongs to a node*-e edge_replace=true' --limit ams-1
	must 'a new machine replaces the first node' play -e edge_replace=true
	ok '... under its name' is "$(node_names ams-4)" 'ams-1 ams-2 ams-3 fra-1 fra-2'
	ok '... and clients are served' soon is_served_by ams 'fra-2'
	ok 'a last run changes nothing' changes_only ''
}

fleet_up ams-{1,2,3} fra-{1,2}
must 'the control machine gets Ansible, the inventory and the packages' prepare_control
echo "# $(control 'ansible --version' | head -n 1) on $CODENAME"
edit_inventory "for group in edges, workers: group['hosts'] = dict(list(group['hosts'].items())[:1])"
wrong_first_runs
first_run
new_region
failed_joins
changed_services
changed_nodes
wrong_backends
upgrades
lost_founder
fleet_end
