#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# dpkg upgrades two machines from the package of the last release to the package of this tree, and `edgectl status` shows both
# versions on the way. These machines have no systemd, so the test restarts the daemons. tests/net/upgrades/test_units.sh checks that the
# package restarts them under systemd.
# Long: it builds a release and two packages
# Limit: 900 s: the first run builds the release
. tests/net/machines.sh
. tests/net/release.sh
. tests/lab/outbound.sh

RELEASE=${RELEASES[-1]}
release_build deb DEB=build/edge.deb
VIP=198.51.100.7
lab_up
lab_region fra
lab_client c fra

# Only the installed programs are on the PATH, besides the lab's systemctl.
lab_machine_path() { echo "$PWD/tests/lab:/usr/sbin:/usr/bin:/sbin:/bin"; }
# The machine gets a /usr and a package database of its own. The root file system becomes read-only there, as a safeguard.
prepare() { # MACHINE
	mkdir -p "$LAB_DIR/$1/bin" "$LAB_DIR/$1/lib/dpkg/"{info,updates}
	ln -s /bin/true "$LAB_DIR/$1/bin/systemd-sysusers" # machine.sh has added the user
	cp "$LAB_DIR/"{old,new}.deb "$LAB_DIR/$1"
	on "$1" sh -ec 'mkdir /run/upper /run/work; mount -t overlay -o lowerdir=/usr,upperdir=/run/upper,workdir=/run/work overlay /usr
		mount -o remount,bind,ro /'
}
# dpkg skips a package that is not newer than the installed one. The database lacks the dependencies, which are installed.
install_newer() { # MACHINE PACKAGE
	on "$1" env PATH=/mnt/bin:/usr/sbin:/usr/bin:/sbin:/bin TMPDIR=/run \
		dpkg --log=/mnt/dpkg.log --force-depends --refuse-downgrade --skip-same-version -i "/mnt/$2"
}
has_package() { is "$(on "$1" dpkg-query -W -f '${Status} ${Version}' edge)" "install ok installed $2"; } # MACHINE VERSION
installs() { install_newer "$1" "$2" && has_package "$1" "$3"; }                                        # MACHINE PACKAGE VERSION
restart() { on "$1" systemctl stop --now "$2" && on "$1" systemctl start "$2"; }                        # MACHINE DAEMON
build_packages() {
	cp "build/release-$RELEASE/build/edge.deb" "$LAB_DIR/old.deb" &&
		tests/lab/make_packages.sh "$LAB_DIR" && mv "$LAB_DIR/edge.deb" "$LAB_DIR/new.deb"
}
make_mesh() {
	local token
	on fra-1 edgectl mesh init --region fra --public eth0 --vip-prefix 198.51.100.0/24 &&
		token=$(on fra-1 edgectl --json mesh invite | jq -er .token) && on fra-2 edgectl mesh join "$token" --region fra &&
		on fra-2 edgectl service add echo --vip $VIP --port udp/7 && on fra-2 edgectl backend add echo "$(lab_addr4 fra-2):5300"
}
serves() { like "$(udp_whoami c $VIP 7)" 'fra-2 *' && on fra-1 edgectl status --check && on fra-2 edgectl status --check; }
status_of() { on "$1" edgectl status | tr -s ' '; }
shows() { like "$(status_of "$1")" "*$2*"; } # MACHINE PATTERN
agrees() { shows "$1" "edged $NEW,*2 alive" && ! status_of "$1" | grep -F -e "$OLD" -e VERSION; } # MACHINE
json_has() { # MACHINE VERSIONS: of fra-1, fra-2 and the machine's edgefwd
	is "$(on "$1" edgectl --json status | jq -r '[(.nodes | sort_by(.name)[]), .forwarder] | map(.version) | join(" ")')" "$2"
}

ok 'the package of this tree builds' build_packages
[ $tap_bad -eq 0 ] || tap_end
OLD=$(dpkg-deb -f "$LAB_DIR/old.deb" Version) NEW=$(dpkg-deb -f "$LAB_DIR/new.deb" Version)
ROWS=$(printf '%s\n' "$OLD 1 fra-2" "$NEW 1 fra-1" | LC_ALL=C sort | paste -sd '?') # status sorts versions as text
for m in fra-1 fra-2; do
	boot $m fra
	prepare $m || lab_die "$m: cannot get a file system of its own"
	ok "$m installs $OLD" installs $m old.deb "$OLD"
done
LAB_NODES=()
lab_echo fra-2 fra-2 5300
ok 'the two machines become a mesh with a service' make_mesh
ok '... which answers' lab_wait 'the service' 60 serves

# edged replaces these files unless it reads from them what it would write.
stored_files() { on fra-2 sh -ec 'for f in /var/lib/edge/followed /etc/edge/mesh/outbound; do test -s $f; stat -c "%i %y" $f; cksum $f; done'; }
lab_app peer c $PEER serve
in_group unit lab_echo unit fra-2 5301
ok 'the backend gets outbound traffic' on fra-2 edgectl backend set echo "$(lab_addr4 fra-2):5300" --cgroup "$(group_dir unit)" --outbound
ok '... and sends from the VIP' soon sends_from unit fra-2 "$(lab_client4 fra)" $VIP
ok 'the release has stored its followed address and its outbound unit' soon stored_files
STORED=$(stored_files)
PINS=/proc/$(<"$LAB_DIR/fra-2/ready")/root/sys/fs/bpf/edge
ok '... and attached its cgroup programs' soon compgen -G "$PINS/v*/cgroups"
PROGRAMS=$(cgroup_programs "$PINS")
relays() { like "$(udp_whoami c "$1" 9)" 'fra-2 *'; } # ADDRESS
ok 'the release relays a service' on fra-2 sh -ec "edgectl service add relayed --vip $VIP --port udp/9
	edgectl backend add relayed $(lab_addr4 fra-2):9 --proxy 127.0.0.1:5300"

ok "dpkg upgrades fra-1 to $NEW" installs fra-1 new.deb "$NEW"
for daemon in edgefwd edged; do ok "... and $daemon restarts" restart fra-1 $daemon; done
ok 'status on fra-1 lists the nodes of both versions' lab_wait 'both versions' 60 shows fra-1 "$ROWS"
ok '... also as JSON' lab_wait 'both versions' 60 json_has fra-1 "$NEW $OLD $NEW"
ok 'status of the old release shows both versions too' lab_wait 'both versions' 60 shows fra-2 "$ROWS"
ok 'the mixed mesh answers and has no problem' lab_wait 'the service' 60 serves

ok "dpkg upgrades fra-2 to $NEW" installs fra-2 new.deb "$NEW"
ok '... and only edged restarts' restart fra-2 edged
ok 'status on fra-2 shows that edgefwd is old' lab_wait 'the versions' 60 shows fra-2 "this node runs edgefwd $OLD and edged $NEW"
answers() { like "$(udp_whoami c $VIP 7)" 'fra-2 *'; }
ok '... while its backend still answers' soon answers
ok '... until edgefwd restarts too' restart fra-2 edgefwd
lab_wait 'the new programs' 120 grep -q ' upgraded ' "$LAB_DIR/fra-2/edgefwd.log"
is_exposed() { on fra-2 edgectl --json status | jq -e 'any(.problem_list[]; .id == "proxy_exposed")'; }
ok 'the old relay still serves the VIP' soon relays $VIP
ok "... and the node's address" soon relays "$(lab_addr4 fra-2)"
ok '... which status reports' soon is_exposed
on fra-2 sh -c 'systemctl stop --now edgeproxy && flock -w 60 /run/lock/edgeproxy true && systemctl start edgeproxy'
ok 'a restart of the relay ends the problem' soon eval "relays $VIP && ! is_exposed"
ok '... and the exposure' eval "! relays $(lab_addr4 fra-2)"
for m in fra-1 fra-2; do
	ok "$m knows only the new version" lab_wait 'one version' 60 json_has $m "$NEW $NEW $NEW"
	ok '... and its status shows no other' lab_wait 'one version' 60 agrees $m
done
ok 'the upgraded mesh answers and has no problem' lab_wait 'the service' 60 serves
ok '... keeps both files' is "$(stored_files)" "$STORED"
ok '... and still sends from the VIP' soon sends_from unit fra-2 "$(lab_client4 fra)" $VIP
ok "... without the release's cgroup programs" soon has_replaced "$PINS" "$PROGRAMS"
ok 'dpkg takes the old package for a downgrade' installs fra-1 old.deb "$NEW"
tap_end
