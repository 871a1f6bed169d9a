#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Boots systemd in namespaces of its own, and runs a command there as root, in this folder:
#
#   tests/lab/systemd.sh COMMAND
#
# The machine has this machine's /usr and this folder, a minimal /etc, and no network but its own. Its changes are discarded.
# If the machine shuts down before COMMAND has ended, it boots again and repeats COMMAND, with VM_BOOT=2 and so on, as under
# tests/vm/vm.sh --systemd.
. tests/lab/lab.sh
SYSTEMD=/usr/lib/systemd/systemd
BOOTS_MAX=5
# These units would change settings of the whole kernel, or need a terminal.
MASKED=(systemd-{binfmt,modules-load,pstore,logind,sysctl}.service systemd-journald-audit.socket {getty,timers}.target
	proc-sys-fs-binfmt_misc.automount {sys-kernel-{debug,tracing,config},dev-hugepages,sys-fs-fuse-connections}.mount)

make_root() ( # ROOT COMMAND
	units=etc/systemd/system
	mkdir "$1" "$1"-{upper,work} && cd "$1" && mkdir -p usr proc sys dev run old root var/{lib,log} $units/multi-user.target.wants &&
		mkdir -m 1777 tmp var/tmp && ln -s /run var/run && ln -s usr/{bin,sbin,lib,lib64} . && mkdir tree &&
		cp -a /etc/{passwd,group,login.defs,nsswitch.conf,os-release,ld.so.cache,alternatives} etc || exit
	systemd-id128 new >etc/machine-id
	for unit in "${MASKED[@]}"; do ln -s /dev/null "$units/$unit"; done
	cat >root/command <<-SCRIPT
		cd /tree && VM_BOOT=\$(</root/boot) bash -c ${2@Q} &>>/root/output
		rc=\$?
		[ "\$(systemctl is-system-running)" = stopping ] || { echo \$rc >/root/rc && systemctl --force exit; }
	SCRIPT
	printf '[Unit]\nAfter=multi-user.target\n[Service]\nExecStart=/bin/bash /root/command\n' >$units/command.service
	ln -s ../command.service $units/multi-user.target.wants
)

# Process 1 of the new namespaces. Of the sysctls, only those of the network stay writable.
enter() { # ROOT
	set -e
	mount --bind "$1" "$1"
	mount --bind -o ro . "$1/tree"
	cd "$1"
	mount -t overlay overlay usr -o "lowerdir=/usr,upperdir=$1-upper,workdir=$1-work"
	mount -t proc proc proc
	mount --bind proc/sys proc/sys
	mount --bind proc/sys/net proc/sys/net
	mount -o remount,bind,ro proc/sys
	mount -t sysfs sysfs sys -o ro
	mount -t cgroup2 cgroup2 sys/fs/cgroup
	mount -t bpf bpf sys/fs/bpf -o mode=700
	mount -t tmpfs tmpfs dev -o mode=755
	cp -a --parents /dev/{null,zero,full,random,urandom,tty,net/tun} .
	mknod -m 666 dev/ptmx c 5 2
	pivot_root . old
	umount -l /old
	mount --make-rshared /
	exec env -i container=lab setpriv --bounding-set -sys_boot,-sys_module,-sys_rawio,-sys_time,-syslog,-audit_control $SYSTEMD
}

boot() { # ROOT NUMBER: returns when the machine is down
	local group
	group=$(lab_cgroup "$LAB_TAG")/boot-$2 && mkdir -p "$group" || lab_die 'systemd needs a mounted cgroup2 file system'
	echo "$2" >"$1/root/boot"
	(
		echo $BASHPID >"$group/cgroup.procs" &&
			exec setsid unshare --mount --pid --uts --ipc --net --cgroup --fork "$0" --enter "$1"
	) </dev/null &>"$LAB_DIR/boot.log" &
	wait $!
}

[ "${1-}" != --enter ] || enter "$2"
[ $# -eq 1 ] || lab_die "got $# arguments, want one command"
packaging/deps.sh "$SYSTEMD:systemd" >&2 || lab_die 'systemd cannot be installed'
lab_up
root=$LAB_DIR/machine
make_root "$root" "$1" || lab_die "$root cannot be prepared"
for ((n = 1; n <= BOOTS_MAX; n++)); do
	boot "$root" $n
	cat "$root/root/output" && rm "$root/root/output" || lab_die "the machine did not boot: $(<"$LAB_DIR/boot.log")"
	[ ! -e "$root/root/rc" ] || exit "$(<"$root/root/rc")"
done
lab_die "the command did not end within $BOOTS_MAX boots"
