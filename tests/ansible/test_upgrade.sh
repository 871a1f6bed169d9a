#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The playbook upgrades nine machines from the last release under traffic, as docs/how-to/fleet.md describes.
CODENAME=bookworm # the package of that release fits no other system
. tests/ansible/fleet.sh
. tests/ansible/traffic.sh
. tests/net/release.sh
SERVERS=({ams,fra,nyc}-{1,2,3})
RELEASE=${RELEASES[-1]}

release_build deb DEB=build/edge.deb
OLD_PACKAGE=build/release-$RELEASE/build/edge.deb
OLD=$(dpkg-deb -f "$OLD_PACKAGE" Version)

# That release has neither announce, nor a service's check, nor protect.
use_old_release() {
	rm "$FLEET"/dist/* && cp "$OLD_PACKAGE" "$FLEET/dist/edge_${OLD}_$ARCH.deb" &&
		sed -i '/edge_announce:/d; /check:/d; /protect:/d' "$FLEET/inventory.yml"
}
versions() { for name in "${SERVERS[@]}"; do version_of "$name"; done | sort -u; }
# Prints the nodes in the order of their daemons' starts since TIME, with one name for consecutive starts of a node.
restart_order() { # TIME
	for name in "${SERVERS[@]}"; do
		on "$name" journalctl -q -o short-unix --since "@$1" _PID=1 | grep -E '(Stopping|Started) edge(d|fwd)\.service'
	done | sort -n | cut -d' ' -f2 | uniq | sort | xargs
}

fleet_up "${SERVERS[@]}"
must 'the control machine gets Ansible, the inventory and the old package' eval 'prepare_control && use_old_release'
must "the playbook sets up nine machines with $OLD" play
ok '... which they run' is "$(versions)" "$OLD"
ok '... and no token is left' is "$(usable_tokens ams-1)" 0
for region in ams fra nyc; do must "... the client in $region is served" soon is_served_by $region "$region-[23]"; done

must 'the new files replace the old ones' eval 'follow "rm -r" && follow "cp -r build/dist"'
start_traffic
began=$EPOCHSECONDS
ok 'the playbook upgrades the fleet' play
echo "# it took $((EPOCHSECONDS - began)) s"
judge_traffic
ok "... all nodes run $VERSION" is "$(versions)" "$VERSION"
ok '... and have restarted one after the other' is "$(restart_order "$began")" "${SERVERS[*]}"

cp packaging/ansible/example/inventory.yml "$FLEET"
start_traffic
ok 'the new settings then change only the edges' changes_only 'ams-1 fra-1 nyc-1'
judge_traffic
ok '... which announce the whole prefix' eval 'lab_in core ip route show 198.51.100.0/24 | grep bird'
fleet_end
