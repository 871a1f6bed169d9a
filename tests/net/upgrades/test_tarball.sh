#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The tarball's installer under real systemd: refusals, the tutorial, an upgrade under traffic, removal and purge.
# The machine vps gets the tarball, and home gets the package.
# Long: it builds the packages and boots two machines
# Limit: 600 s: it links the programs, and loads the BPF programs three times
. tests/net/rented.sh
. tests/net/systemd_machines.sh
. tests/net/manual/two_machines.sh
VPS=203.0.113.10 DOC=share/doc/edge

# The next version has another layout of its maps, lacks one file and adds one.
make_tarballs() {
	local name stage=$LAB_DIR/stage
	env -u MAKEFLAGS -u MAKELEVEL make -s stage DESTDIR="$stage/this" PREFIX=/usr/local && cp -a "$stage/this" "$stage/next" &&
		install -s "$OUT"/lab/next/{edged,edgefwd} "$stage/next/usr/local/sbin" &&
		mv "$stage/next/usr/local/$DOC/"{README,RENAMED}.md || return 1
	for name in this next; do
		packaging/tarball/build.sh "$stage/$name" $name "$(dpkg --print-architecture)" "$LAB_DIR/$name.tar.gz" || return 1
	done
}
unpack() { # MACHINE NAME: as on a hardened machine, where downloads are private and cannot be executed
	on "$1" sh -ec "mkdir /root/$2; mount -t tmpfs -o noexec none /root/$2; umask 077
		tar -xz --no-same-permissions --strip-components=1 -C /root/$2" <"$LAB_DIR/$2.tar.gz"
}
state() { on "$1" sh -c 'find /usr/local /etc/systemd -type f -printf "%p %i\n" -o -print | sort; cat /etc/passwd'; } # MACHINE
refuses() { # MACHINE PATTERN SCRIPT: the script has mounts of its own
	local before
	before=$(state "$1") && like "$(on "$1" unshare -m sh -ec "$3" 2>&1; echo "exit $?")" "*$2*exit 1" && is "$(state "$1")" "$before"
}

internet
tests/lab/make_packages.sh "$LAB_DIR" && make_tarballs >/dev/null || lab_die 'the packages cannot be built'
machine vps internet $VPS
home home 198.51.100.7 192.168.1.20
eval "in_machine() $(declare -f on | tail -n +2)"
on() { in_machine "$1" env PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin "${@:2}"; } # MACHINE COMMAND...
for name in vps home; do
	on $name mount -t tmpfs -o mode=755 none /usr/local && unpack $name this || lab_die "$name cannot unpack the tarball"
done
unpack vps next
BARE=$(state vps)

# ---- Unsuitable systems
INSTALL='sh /root/this/install.sh'
ok 'the installer refuses another architecture' refuses vps 'this tarball is for' "setarch linux32 $INSTALL"
ok '... a system without systemd' refuses vps 'systemd is not running' "mount -t tmpfs none /run; $INSTALL"
ok '... a damaged tarball' refuses vps 'is damaged' "mount --bind /dev/null /root/this/files/bin/edgectl; $INSTALL"
ok '... and a kernel without BTF' refuses vps 'CONFIG_DEBUG_INFO_BTF*nothing was installed' \
	"echo CONFIG_NET=y >/root/config; mkdir -p /boot; mount -t tmpfs none /boot; cp /root/config /boot/config-$(uname -r)
	[ ! -e /proc/config.gz ] || mount --bind /root/config /proc/config.gz; $INSTALL"
ok 'home installs the package' package home -i /root/edge.deb
ok '... so the installer refuses it' refuses home 'a package of edge is installed' "$INSTALL"

# ---- The tutorial
ok 'vps installs the tarball' on vps $INSTALL
ok '... whose units are enabled and idle' is "$(on vps sh -c 'systemctl is-enabled edgefwd edged; systemctl is-active edged' | xargs)" \
	'enabled enabled inactive'
ok '... and the package refuses to join it' like "$(package vps -i /root/edge.deb 2>&1)" '*install.sh --uninstall*'
follow_tutorial
ok 'status names no problem' soon no_problems vps home
ok 'the status page is served' soon lab_in vps curl -sf http://127.0.0.1:7947/

# ---- Upgrades
daemons() { on vps systemctl show -p MainPID edgefwd edged; }
DAEMONS=$(daemons)
UPGRADE='sh /root/next/install.sh'
ok 'a second installation changes nothing' is "$(on vps $INSTALL)" 'edge this is already installed'
on vps mount -o remount,size=$(($(on vps du -sm /usr/local | cut -f1) + 3))m /usr/local
ok 'an upgrade on a full disk is undone' refuses vps 'No space left*was undone' "$UPGRADE"
on vps mount -o remount,size=200m /usr/local
ok 'an upgrade stops at a configuration that it rejects' refuses vps 'edge.conf is not valid for version next' \
	"echo nonsense >/root/nonsense; mount --bind /root/nonsense /etc/edge/edge.conf; $UPGRADE"
ok '... and none of these has restarted a daemon' is "$(daemons)" "$DAEMONS"

lab_app echo home "$OUT/lab/udpecho" 7001 home
soon udp_whoami home 192.168.1.20 7001 # publish refuses a port on which nothing listens yet
answers() { like "$(udp_whoami client $VPS 7001)" 'home *'; }
runs_next() { on vps journalctl -q -o cat -u edgefwd | grep 'edgefwd upgraded '; }
upgrades() {
	local asking upgraded
	until [ -e "$LAB_DIR/upgraded" ]; do lab_in client "$OUT/lab/failprobe" udp $VPS 7001 20 3 || break; done >"$LAB_DIR/asked" 2>&1 &
	asking=$!
	soon grep -q begun "$LAB_DIR/asked" && on vps $UPGRADE && soon runs_next && soon no_problems vps home
	upgraded=$?
	touch "$LAB_DIR/upgraded"
	wait $asking
	cat "$LAB_DIR/asked"
	[ $upgraded -eq 0 ] && grep -q '^sent' "$LAB_DIR/asked" && ! grep '^sent' "$LAB_DIR/asked" | grep -v ' lost 0 '
}
ok 'a second application is published' eval 'on home edgectl publish echo udp/7001 && soon answers'
ok 'an upgrade under traffic loses no request' upgrades
ok "... and leaves exactly the new version's files" is "$(on vps sh -c 'cd /usr/local; find . -type f -printf "%P\n"' | sort)" \
	"$({ on vps cut -c67- /root/next/files.sha256; printf 'lib/edge/%s\n' installed version; } | sort)"

# ---- Removal
has_left() { on home edgectl --json node list | jq -e 'any(.nodes[]; .name == "vps" and .state == "left")'; }
ok 'the installed script uninstalls edge' on vps /usr/local/lib/edge/install.sh --uninstall
ok '... the node has left' soon has_left
ok '... nothing stays in /usr/local or in the kernel' is "$(on vps find /usr/local /sys/fs/bpf /sys/class/net -path '*edge*')" ''
ok '... but its configuration does' on vps test -s /etc/edge/edge.conf
ok 'a purge deletes that too' eval 'on vps $INSTALL --purge && ! on vps ls -d /etc/edge'
ok '... and leaves the machine as it was' is "$(state vps)" "$BARE"
tap_end
