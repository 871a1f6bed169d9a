#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Follows the installation page and docs/tutorial/two-machines.md on two machines of minimal_debian.sh, under their own systemd.
#
#   tests/platforms/tutorial.sh package|tarball VPS-CODENAME HOME-CODENAME
. tests/net/rented.sh
. tests/net/systemd_machines.sh
. tests/net/manual/two_machines.sh
kind=$1
declare -A codename=([vps]=$2 [home]=$3)
GUIDE=docs/how-to/install.md

# systemd_init.sh takes /usr from the machine that runs it, so that becomes the minimal system's.
machine() { # NAME ROUTER ADDRESS
	local root=$LAB_DIR/$1/root system group
	system=$(realpath "${VM_CACHE:-build/vm}/minimal-${codename[$1]}") && group=$(lab_cgroup "$LAB_TAG")/$1 || exit 1
	lab_add_space "$1"
	attach "$1" eth0 "${@:2}"
	mkdir -p "$group" && systemd_make_root "$root" && rm "$root/var/run" && cp -a --remove-destination "$system"/{etc,var,root} "$root" || exit 1
	systemd-id128 new >"$root/etc/machine-id"
	echo "$1" >"$root/etc/hostname"
	(
		echo $BASHPID >"$group/cgroup.procs" && exec setsid nsenter --net="/run/netns/$(lab_space "$1")" unshare --mount --pid --uts --ipc \
			--cgroup --fork sh -c 'mount --bind "$1/usr" /usr && exec tests/lab/systemd_init.sh "$2"' sh "$system" "$root"
	) </dev/null &>"$root.log" &
	disown $!
	soon has_booted "$1" $! || exit 1
}
on() { # MACHINE COMMAND...
	nsenter -t "$(<"$LAB_DIR/$1/ready")" -m -u -i -n -p -r -w env -i -C /root PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin \
		DEBIAN_FRONTEND=noninteractive "${@:2}"
}

# Runs the guide's command that starts with this text, and answers yes to apt.
follow_guide() { # MACHINE TEXT
	local command
	command=$(grep -m 1 "^$2" $GUIDE) && command=${command//VERSION/$version} &&
		echo y | on "$1" sh -c "${command//amd64/$(dpkg --print-architecture)}"
}
install_needs() { # MACHINE: the second column of the guide's table
	# shellcheck disable=SC2046 # names of packages
	on "$1" apt-get install -y --no-install-recommends $(awk -F' [|] ' '/^[|] `(ip|lib)/ { gsub("`", "", $2); print $2 }' $GUIDE)
}
install_tarball() { # MACHINE
	ok '... unpacks the tarball' follow_guide "$1" 'tar -xf'
	ok '... whose installer names what is missing' like "$(follow_guide "$1" 'sh edge_' 2>&1)" \
		'*program wg is missing*library libmicrohttpd.so.12 is missing*nothing was installed'
	ok '... and leaves nothing behind' is "$(on "$1" find /usr/local -name '*edge*')" ''
	ok "... installs the guide's list" install_needs "$1"
	ok '... and then edge' follow_guide "$1" 'sh edge_'
}
install_package() { ok '... installs the package' follow_guide "$1" 'apt install'; } # MACHINE
purge_package() { on "$1" apt-get purge -y edge; }                                     # MACHINE
purge_tarball() { on "$1" /usr/local/lib/edge/install.sh --purge; }                    # MACHINE

version=$(dpkg-deb -f build/dist/edge_*_amd64.deb Version) || exit 1
internet
machine vps internet 203.0.113.10
home home 198.51.100.7 192.168.1.20
for name in vps home; do
	ok "$name runs ${codename[$name]}" on $name grep -x "VERSION_CODENAME=${codename[$name]}" /usr/lib/os-release
	ok '... verifies the checksums' follow_guide $name sha256sum
	"install_$kind" $name
	ok '... and passes the check' follow_guide $name 'edgectl doctor'
done
follow_tutorial
ok 'status names no problem' soon no_problems vps home

# These parts use the system's libmicrohttpd, libseccomp and libcurl.
has_passing_check() { on vps edgectl --json backend list | jq -e 'any(.backends[]; .service == "web" and .health == "passing")'; }
lab_app web vps socat TCP4-LISTEN:8080,fork,reuseaddr SYSTEM:'read line; echo HTTP/1.0 200 OK; echo'
for name in vps home; do ok "$name serves its status page" soon lab_in $name curl -sf http://127.0.0.1:7947/; done
ok 'an HTTP check passes' eval 'on vps sh -ec "edgectl service add web --vip shared --port tcp/80
	edgectl backend add web 203.0.113.10:8080 --check http" && soon has_passing_check'

# home changes to the other kind of installation, as the guide describes.
declare -A installed=([vps]=$kind)
if [ "$kind" = package ]; then
	installed[home]=tarball
	ok 'home removes the package' on home apt-get remove -y edge
	ok '... installs the tarball' eval "follow_guide home 'tar -xf' && follow_guide home 'sh edge_'"
	ok '... and purges the package, which keeps the node' eval 'purge_package home && on home systemctl is-enabled edged'
else
	installed[home]=package
	ok 'home removes the tarball' on home /usr/local/lib/edge/install.sh --uninstall
	install_package home
fi
ok '... and serves its clients again' soon prints "you are $CLIENT" client 'echo hello | socat - TCP:203.0.113.10:7000'

for name in home vps; do
	ok "$name leaves the mesh" on $name edgectl mesh leave --yes
	ok '... and is purged' "purge_${installed[$name]}" $name
	ok '... completely' is "$(on $name find /etc /usr /var/lib /sys/fs/bpf -name edge -o -name 'edgefwd*' -o -name edgectl)" ''
done
tap_end
