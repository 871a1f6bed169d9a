#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Installs, upgrades or removes edge in /usr/local. It needs only a POSIX shell to say why a system is unsuitable.
#
# An installation has two phases. The first copies each file to a hidden name beside its destination, and tries the new programs.
# The second renames the files. If either phase fails or is interrupted, the previous files return.
set -eu
umask 022
version=@VERSION@ arch=@ARCH@ glibc=@GLIBC@
prefix=/usr/local
installed=$prefix/lib/edge/installed # the files, and the directories that this script created, which end in a slash
finished=$prefix/lib/edge/version    # exists after a complete installation
PATH=$prefix/sbin:$prefix/bin:/usr/sbin:/usr/bin:/sbin:/bin
export LC_ALL=C

. packaging/lifecycle.sh

usage() {
	cat <<TEXT
Usage: install.sh [OPTION]
Install edge $version in $prefix, or replace another version. Running daemons are restarted while packets keep flowing.

  --offline    install into an image or chroot: do not require a running systemd, and do not check the kernel
  --uninstall  leave the mesh and remove the programs, but keep the configuration and the state
  --purge      uninstall, and also delete /etc/edge, /var/lib/edge and edge's users
TEXT
}
die() {
	echo "edge: $*" >&2
	exit 1
}
has() { command -v "$1" >/dev/null; }
has_package() { [ -e /usr/sbin/edged ]; }

# ---- Checks

is_suitable=true
unsuitable() {
	echo "edge: $*" >&2
	is_suitable=false
}
stop_if_unsuitable() { $is_suitable || die 'nothing was installed'; }

check_system() {
	case $arch:$(uname -m) in
	amd64:x86_64 | arm64:aarch64) ;;
	*) unsuitable "this tarball is for $arch, but the machine is $(uname -m)" ;;
	esac
	if ! found=$(getconf GNU_LIBC_VERSION 2>/dev/null); then
		unsuitable "this system has no glibc; edge needs glibc $glibc or newer"
	elif [ "$(printf '%s\n' "$glibc" "${found#* }" | sort -V | head -n 1)" != "$glibc" ]; then
		unsuitable "this system has $found; edge needs glibc $glibc or newer"
	fi
	if ! has systemctl || ! has systemd-sysusers; then
		unsuitable 'edge needs systemd, but systemctl or systemd-sysusers is missing'
	elif ! $is_offline && ! has_systemd; then
		unsuitable 'systemd is not running; to install into an image, add --offline'
	fi
	! has_package || unsuitable 'a package of edge is installed in /usr; upgrade that package, or remove it first'
	stop_if_unsuitable
}

check_tarball() {
	[ -d "$here/files" ] || die "$here has no files to install; run the install.sh of an unpacked tarball"
	(cd "$here/files" && sha256sum --quiet --check ../files.sha256 >&2) || die "$here is damaged; unpack the tarball again"
}

# It runs the hidden copies, because the tarball may be on a file system that forbids running programs.
check_programs() {
	for need in ip:iproute2 wg:wireguard-tools ethtool:ethtool /bin/kill:procps; do
		has "${need%:*}" || unsuitable "the program ${need%:*} is missing; install ${need#*:}"
	done
	for library in $(ldd "$prefix"/*bin/.*.edge-new 2>/dev/null | sed -n 's/ => not found$//p' | sort -u); do
		unsuitable "the library $library is missing; install the package that contains it"
	done
	stop_if_unsuitable
	for program in "$prefix"/*bin/.*.edge-new; do
		"$program" --version >/dev/null || unsuitable 'a program does not start; see the error above'
		stop_if_unsuitable
	done
	$is_offline || "$prefix/bin/.edgectl.edge-new" doctor --kernel || unsuitable 'edge cannot run on this kernel'
	if has_systemd && [ -e $conf ] && ! "$prefix/sbin/.edged.edge-new" --check -c $conf >/dev/null; then
		unsuitable "$conf is not valid for version $version; correct the error above"
	fi
	stop_if_unsuitable
}

# ---- Files

# Calls the function for each file of the tarball, with these variables set.
each_file() { # FUNCTION
	while read -r _ file; do
		target=$prefix/$file
		new=${target%/*}/.${target##*/}.edge-new old=${target%/*}/.${target##*/}.edge-old
		"$1"
	done <"$here/files.sha256"
}

make_directory() { # PATH
	[ ! -d "$1" ] || return 0
	make_directory "${1%/*}"
	created="$1/ $created"
	mkdir "$1"
}

# The link keeps the previous file. It also fails for a destination that cannot be replaced, such as a directory.
copy_file() {
	case $file in
	bin/* | sbin/* | lib/edge/* | lib/systemd/system-generators/*) mode=755 ;;
	*) mode=644 ;;
	esac
	make_directory "${target%/*}"
	install -m $mode "$here/files/$file" "$new"
	if [ -e "$target" ] || [ -L "$target" ]; then ln -fn "$target" "$old"; fi
}

rename_file() {
	mv -fT "$new" "$target"
	renamed=$((renamed + 1))
}

restore_file() {
	if [ "$renamed" -gt 0 ]; then
		if [ -e "$old" ] || [ -L "$old" ]; then mv -fT "$old" "$target"; else rm -f "$target"; fi
		renamed=$((renamed - 1))
	fi
	rm -f "$new" "$old" 2>/dev/null
}

roll_back() {
	trap '' HUP INT TERM PIPE
	set +e
	each_file restore_file
	rm -f $installed.new 2>/dev/null
	for directory in $created; do rmdir "$directory" 2>/dev/null; done
	$is_suitable && echo 'edge: the installation failed, and was undone' >&2
	exit 1
}

print_old() { echo "$old"; }
print_target() { echo "$target"; }

# Removes the files, and the directories if they are empty.
remove_listed() {
	sort -r | while read -r path; do
		case $path in
		*/) rmdir "$path" 2>/dev/null || true ;;
		*) rm -f "$path" ;;
		esac
	done
}

list_paths() {
	each_file print_target
	for directory in $created; do echo "$directory"; done
	! has_tarball || sed -n '\,/$,p' $installed
}

remove_previous_files() {
	! has_tarball || grep -vxFf $installed.new $installed | remove_listed
	each_file print_old | xargs rm -f
}

replace_files() {
	created='' renamed=0
	trap roll_back EXIT
	trap 'exit 1' HUP INT TERM PIPE
	each_file copy_file
	list_paths | sort -u >$installed.new
	check_programs
	systemd-sysusers "$here/files/lib/sysusers.d/edge.conf"
	# From here on, a lost SSH session must not stop the script.
	trap '' HUP INT TERM PIPE
	each_file rename_file
	trap - EXIT
	rm -f $finished
	remove_previous_files
	mv $installed.new $installed
}

# ---- Commands

# As the package does, this leaves a unit alone if it is neither enabled nor running.
restart_unit() { # ACTION UNIT
	if systemctl --quiet is-enabled "$2" || systemctl --quiet is-active "$2"; then systemctl "$1" "$2"; fi
}

start_daemons() {
	systemctl --system daemon-reload
	action=restart
	[ ! -d /run/edge ] || action=try-restart
	restart_daemons restart_unit $action ||
		die "version $version is installed, but a daemon did not start; see: systemctl status edgefwd edged"
}

install_edge() {
	here=$(cd "$(dirname "$0")" && pwd)
	check_tarball
	previous=$(cat $finished 2>/dev/null) || true
	if [ "$previous" = "$version" ] && (cd $prefix && sha256sum --status --check "$here/files.sha256" 2>/dev/null); then
		echo "edge $version is already installed"
		return
	fi
	replace_files
	# An upgrade keeps the administrator's choice. Without /etc/edge/edge.conf the units do nothing.
	[ -n "$previous" ] || systemctl --quiet enable edgefwd.service edged.service || echo 'edge: the units were not enabled' >&2
	[ ! -e $conf ] || edged --restrict-keys -c $conf || true
	! has_systemd || start_daemons
	echo "$version" >$finished
	echo "edge $version is installed${previous:+ in place of $previous}; its manual is in $prefix/share/doc/edge"
}

uninstall_edge() {
	if ! has_tarball; then
		echo "edge is not installed in $prefix"
		return
	fi
	trap '' HUP INT TERM PIPE
	# The units are missing if an earlier removal was cut off.
	if [ -e $prefix/lib/systemd/system/edged.service ]; then
		! has_systemd || leave_and_detach systemctl
		systemctl --quiet disable edgefwd.service edged.service
	fi
	paths=$(cat $installed)
	echo "$paths" | remove_listed
	printf '%s\n' "$paths" $finished $installed $prefix/lib/edge/ | grep -e '/$' -e "^$prefix/lib/edge/" | remove_listed
	forget_units
	echo "edge is removed from $prefix"
}

purge_edge() {
	! has_package || die 'a package of edge is installed in /usr, and uses the configuration; purge that package instead'
	uninstall_edge
	purge_node
	echo "the configuration, the state and the users of edge are deleted"
}

is_offline=false
case $#:${1-} in
0:) command=install_edge ;;
1:--offline) command=install_edge is_offline=true ;;
1:--uninstall) command=uninstall_edge ;;
1:--purge) command=purge_edge ;;
1:--help | 1:-h) usage && exit ;;
*)
	echo "edge: got '$*', expected no option, --offline, --uninstall or --purge" >&2
	exit 2
	;;
esac
[ "$(id -u)" -eq 0 ] || die "got user $(id -un), expected root; run the command with sudo"
[ $command != install_edge ] || check_system
exec 9</usr # one installer at a time
flock 9
$command
