#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Debian's cloud-init makes a bare machine an ephemeral worker, as docs/how-to/autoscaling.md describes. The worker is then cut off
# until the mesh forgets it, and must return from inside the sandbox of edgefwd.service.
. tests/ansible/fleet.sh
PACKAGE=edge_${VERSION}_$ARCH.deb
SEED=/var/lib/cloud/seed/nocloud

# cloud-init reads only a local folder, so it never looks for a metadata service. The lab has set up the network and the disk.
prepare_image() { # MACHINE
	local root
	root=$(root_of "$1")
	mkdir -p "$root/etc/cloud/cloud.cfg.d" "$root$SEED"
	printf '%s\n' 'datasource_list: [NoCloud, None]' 'network: {config: disabled}' 'growpart: {mode: "off"}' 'resize_rootfs: false' \
		'apt: {preserve_sources_list: true}' 'locale: false' >"$root/etc/cloud/cloud.cfg.d/99_lab.cfg"
	printf '%s\n' 'instance-id: i-1' "local-hostname: $1" >"$root$SEED/meta-data"
	on "$1" apt-get install -y cloud-init
}
write_user_data() { # MACHINE
	local token checksum
	token=$(on ams-1 edgectl --json mesh invite --fleet | jq -er .token) && checksum=$(sha256sum <"$FLEET/dist/$PACKAGE") &&
		sed "s,FLEET_TOKEN,$token,; s,PACKAGE_URL,http://$(lab_client4 ams):8000/$PACKAGE,; s,PACKAGE_SHA256,${checksum%% *}," \
			packaging/cloud-init/worker.yml | tee "$(root_of "$1")/root/worker.yml" >"$(root_of "$1")$SEED/user-data"
}
run_stages() { # MACHINE
	on "$1" sh -ec 'cloud-init init --local; cloud-init init; cloud-init modules --mode config; cloud-init modules --mode final' ||
		{ on "$1" tail -n 30 /var/log/cloud-init-output.log && return 1; }
}
knows() { is "$(node_names "$1")" "$2"; } # MACHINE NAMES
is_well() { local name && for name; do on "$name" edgectl status --check || return; done; } # MACHINE...
forwarder_log() { on fra-2 journalctl -q -o cat -u edgefwd; }

fleet_up ams-{1,2} fra-{1,2}
must 'the control machine gets Ansible, the inventory and the packages' prepare_control
edit_inventory "del edges['hosts']['nyc-1']; workers['hosts'] = {'ams-2': workers['hosts']['ams-2']}"
must 'the playbook sets up the permanent nodes' play
ok 'control: the client in fra is served in ams' soon is_served_by fra ams-2
lab_app packages c-ams python3 -m http.server -d "$FLEET/dist" -b "$(lab_client4 ams)" 8000

must 'a bare machine gets cloud-init and the user data' eval 'prepare_image fra-2 && write_user_data fra-2'
ok "... which passes the guide's check" on fra-2 sh -c "$(grep '^cloud-init schema' docs/how-to/autoscaling.md || echo false)"
must '... and cloud-init runs it' run_stages fra-2
ok '... from the local data source' like "$(on fra-2 cat /var/lib/cloud/instance/datasource)" 'DataSourceNoCloud*'
ok 'the worker serves its region' soon is_served_by fra fra-2
ok "... with the service's health check" soon eval \
	'on ams-1 edgectl --json backend list | jq -e ".backends[] | select(.node == \"fra-2\") | .health == \"passing\" and .is_check_inherited"'
ok '... and no log has the token' eval '! on fra-2 sh -c "journalctl -o cat; cat /var/log/cloud-init*" | grep -aE "$TOKEN_PATTERN"'

lab_in r-fra nft -f - <<<'table inet cut { chain drops { type filter hook forward priority 0; iifname "fra-2" drop; oifname "fra-2" drop; }; }'
for name in ams-1 ams-2 fra-1; do
	must "$name forgets the worker while it is cut off" lab_wait 'three nodes' 240 knows $name 'ams-1 ams-2 fra-1'
done
ok '... and the playbook finds the mesh well' changes_only ''
ok '... while the worker has tried in vain' like "$(forwarder_log)" '*no node of the fleet token responds*'
lab_in r-fra nft delete table inet cut
ok 'the worker returns by itself, and serves' lab_wait 'its return' 120 is_served_by fra fra-2
ok '... because edgefwd has used the token' soon eval 'forwarder_log | grep "the mesh has admitted this node again"'
ok '... and no problem remains' soon is_well ams-1 ams-2 fra-1 fra-2
ok '... nor a second tunnel' soon eval 'is "$(on fra-2 wg show interfaces) $(on fra-2 pgrep -c wireguard-go)" "edge0 $(on ams-2 pgrep -c wireguard-go)"'
fleet_end
