#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The contents of the Debian package: the manual, its dependencies, and the restrictions in its units.
# tests/net/upgrades/test_units.sh installs the package and checks the effect of the restrictions.
# Limit: 1200 s: on Debian 13, it compiles the programs again for Debian 12
set -u
# shellcheck source=tests/lib/tap.sh
. tests/lib/tap.sh
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
doc=$dir/root/usr/share/doc/edge
units=$dir/root/usr/lib/systemd/system

# GIT_DIR hides the history, as in a tarball. The version stays, because other tests are using the programs.
builds() {
	env -u MAKEFLAGS -u MAKELEVEL -u DEBFULLNAME -u DEBEMAIL -u SOURCE_DATE_EPOCH GIT_DIR="$dir/none" DPKG_DEB_COMPRESSOR_TYPE=none \
		make -s deb VERSION="$(packaging/version.sh)" DEB="$dir/edge.deb" LDFLAGS=-Wl,--trace >"$dir/linked" && dpkg-deb -x "$dir/edge.deb" "$dir/root"
}
ok 'the package builds without a git history' builds
ok 'it contains the whole manual' diff -r docs "$doc/docs"
ok '... the alert rules' cmp packaging/prometheus/edge.rules.yml "$doc/packaging/prometheus/edge.rules.yml"
ok '... and the dashboard' cmp packaging/grafana/edge.json "$doc/packaging/grafana/edge.json"
ok '... the Ansible role' diff -r -x '.*' packaging/ansible "$doc/packaging/ansible"

links_work() {
	local page target checked=0 rc=0
	while IFS=: read -r page target; do
		checked=$((checked + 1))
		[ -e "${page%/*}/$target" ] || { echo "${page#"$doc"/}: $target is not in the package"; rc=1; }
	done < <(grep -roP --include='*.md' '\]\(\K(?!https?:)[^)# ]+' "$doc")
	[ $checked -ge 50 ] && return $rc
}
ok 'every link in the manual leads to a file in the package' links_work

depends() { # PACKAGE...
	local all package
	all=", $(dpkg-deb -f "$dir/edge.deb" Depends),"
	for package; do [[ $all = *", $package,"* ]] || { echo "$package is missing from$all"; return 1; }; done
}
ok 'it depends on ethtool, ip, wg, kill, systemctl and libcurl' depends ethtool iproute2 wireguard-tools procps systemd libcurl4

# Every distribution of the requirements page has these libraries under these names.
declare -A package_of=([libacl.so.1]=libacl1 [libcurl.so.4]=libcurl4 [libelf.so.1]=libelf1 [libmicrohttpd.so.12]=libmicrohttpd12
	[libmnl.so.0]=libmnl0 [libseccomp.so.2]=libseccomp2 [libz.so.1]=zlib1g)
needs_common_libraries() {
	local library libraries
	libraries=$(readelf -d "$dir"/root/usr/*bin/* | grep -oP 'NEEDED.*\[\K[^]]+' | sort -u) || return 1
	for library in $libraries; do
		case $library in
		libc.so.6 | libm.so.6 | libresolv.so.2 | ld-linux*) ;;
		*) depends "${package_of[$library]:-a package with $library}" && grep -F "$library" docs/how-to/install.md || return 1 ;;
		esac
	done
}
ok '... on the few libraries that the programs load, which the manual lists' needs_common_libraries
ok '... and on a glibc that RHEL 9 has' depends 'libc6 (>= 2.34)'

# gcc's and glibc's own archives have an exception from their licences.
has_licenses() {
	local archive archives
	archives=$(grep -oP '/\Klib[^/]+\.a$' "$dir/linked" | grep -vE '^lib(edge|gcc|c_nonshared|pthread|dl|rt)\.a' | sort -u) || return 1
	for archive in $archives; do
		grep -iE "^  (lib)?$(sed -E 's/^lib//; s/(_a|c)?\.a$//' <<<"$archive")[^ ]* [0-9]" "$doc/THIRD-PARTY-LICENSES" ||
			{ echo "$archive is linked, but has no licence"; return 1; }
	done
}
ok 'it has the licence of each library that is linked statically' has_licenses

sets() { # UNIT KEY=VALUE...: the unit has exactly these lines for each key
	local line
	for line in "${@:2}"; do
		[ "$(grep "^${line%%=*}=" "$units/$1.service")" = "$line" ] || { echo "$1.service must have only $line"; return 1; }
	done
}
clock=$'\nSystemCallFilter=adjtimex clock_adjtime'
ok 'edged has no privileges and a system call filter' sets edged User=edge CapabilityBoundingSet= NoNewPrivileges=yes \
	ProtectSystem=strict "SystemCallFilter=@system-service bpf seccomp$clock"
ok 'edgefwd has a system call filter and may write to two directories in /run' sets edgefwd NoNewPrivileges=yes \
	ProtectSystem=strict "SystemCallFilter=@system-service bpf$clock" ReadOnlyPaths=/run 'ReadWritePaths=-/run/edge -/run/wireguard'
ok 'edgelabels has no capabilities and no network, and runs only if it is configured' sets edgelabels CapabilityBoundingSet= \
	NoNewPrivileges=yes PrivateNetwork=yes RestrictAddressFamilies=AF_UNIX PartOf=edged.service \
	'ExecCondition=/bin/sh -c "/usr/sbin/edgelabels --is-enabled -c /etc/edge/edge.conf || exit 6"'
ok '... with edged' sets edged 'Wants=edgefwd.service edgelabels.service edgeproxy.socket'
ok 'edgeproxy has a user of its own, and can only bind low ports' sets edgeproxy DynamicUser=yes \
	CapabilityBoundingSet=CAP_NET_BIND_SERVICE 'RestrictAddressFamilies=AF_INET AF_INET6'

writable_for() { # SOCKET [PIN_DIR]: the paths that the generator makes writable for edgefwd
	rm -rf "$dir/generated"
	printf '[mesh]\ndevice = wg0\n[Forwarder]\r\nSocket = "%s"\r\npin_dir = %s\n' "$1" "${2:-/sys/fs/bpf/edge}" >"$dir/edge.conf"
	EDGE_CONF=$dir/edge.conf "$units-generators/edge-generator" "$dir/generated" &&
		sed -n 's/^ReadWritePaths="-\(.*\)"$/\1/p' "$dir/generated/edgefwd.service.d/"*
}
ok 'a socket elsewhere in /run adds its directory' test "$(writable_for /run/lb/fwd.sock)" = /run/lb
ok '... and the default socket adds nothing' test "$(writable_for /run/edge/edgefwd.sock)" = ''
ok 'a bpffs in /run is writable too' test "$(writable_for /run/edge/edgefwd.sock /run/bpf/edge)" = /run/bpf
ok 'a blank and a percent sign stay in the path' test "$(writable_for '/run/my 1%/fwd.sock')" = '/run/my 1%%'

generates_alike() { # FILTER...: the units are the same after the filter has converted the file
	local name
	printf '[mesh]\ndevice = wg7 # ä\n[Forwarder]\npin-dir = “/run/bpf/edge”\n[containers]\nallow = web\n' >"$dir/plain.conf"
	"$@" <"$dir/plain.conf" >"$dir/saved.conf"
	for name in plain saved; do
		rm -rf "${dir:?}/$name" && EDGE_CONF=$dir/$name.conf "$units-generators/edge-generator" "$dir/$name" || return 1
	done
	grep -r wg-quick@wg7.service "$dir/saved" && grep -r '"-/run/bpf"' "$dir/saved" && diff -r "$dir/plain" "$dir/saved"
}
ok 'the generator reads a file with CR line ends' generates_alike tr '\n' '\r'
ok '... in UTF-16' generates_alike iconv -f UTF-8 -t UTF-16
ok '... and in UTF-32' generates_alike iconv -f UTF-8 -t UTF-32
refuses_key() { ! "$dir/root/usr/sbin/edgefwd" -c "$dir/plain.conf" --get device 2>"$dir/error" && grep "got 'device', expected" "$dir/error"; }
ok 'edgefwd --get refuses an unknown key' refuses_key

after_edgefwd() { # CONFIGURATION: the units that the generator orders after edgefwd
	rm -rf "$dir/generated" && mkdir "$dir/generated"
	echo "$1" >"$dir/edge.conf"
	EDGE_CONF=$dir/edge.conf "$units-generators/edge-generator" "$dir/generated" &&
		grep -rlx After=edgefwd.service "$dir/generated" | sed 's,.*/\(.*\)\.service\.d/.*,\1,' | sort | xargs
}
ok 'with discovery, the engines start after edgefwd' test "$(after_edgefwd $'[containers]\nallow = *')" = 'docker podman-restart'
ok '... and otherwise they do not wait' test "$(after_edgefwd '[containers]')" = ''

waiting_units() { # SENDER...: the units that wait for edge at boot
	rm -rf "$dir/generated" && mkdir -p "$dir/generated" "$dir/mesh" && printf '%s\n' "$@" >"$dir/mesh/outbound"
	EDGE_CONF=$dir/edge.conf "$units-generators/edge-generator" "$dir/generated" &&
		find "$dir/generated" -name edge-outbound.conf | sed 's,.*/\(.*\)\.d/.*,\1,' | sort | xargs
}
ok "outbound units wait, but not those with the name of a guest's unit" \
	test "$(waiting_units a.service /system.slice/b.service /lxc.payload.guest/system.slice/c.service)" = 'a.service b.service'
tap_end
