#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Machines of the lab that run real systemd. Each has this machine's /usr, a minimal /etc, and this folder as /tree.
# Its changes stay in its root folder and beside it. The exported variable SYSTEMD_LAYER names a folder of further files for /usr.

# These units would change settings of the whole kernel, or need a terminal.
SYSTEMD_MASKED=(systemd-{binfmt,modules-load,pstore,logind,sysctl}.service systemd-journald-audit.socket {getty,timers}.target
	proc-sys-fs-binfmt_misc.automount {sys-kernel-{debug,tracing,config},dev-hugepages,sys-fs-fuse-connections}.mount)

systemd_make_root() ( # ROOT
	packaging/deps.sh /usr/lib/systemd/systemd:systemd >&2 && mkdir -p "$1" "$1"-{upper,work} && cd "$1" &&
		mkdir -p usr proc sys dev run old root tree var/{lib,log} etc/systemd/system &&
		mkdir -m 1777 tmp var/tmp && ln -s /run var/run && ln -s usr/{bin,sbin,lib,lib64} . &&
		cp -a /etc/{passwd,group,login.defs,nsswitch.conf,os-release,ld.so.cache,alternatives} etc || exit
	systemd-id128 new >etc/machine-id
	for unit in "${SYSTEMD_MASKED[@]}"; do ln -s /dev/null "etc/systemd/system/$unit"; done
)

# Boots in the background, in a network namespace of the lab and a cgroup of the same name. $! is then the parent of systemd.
systemd_boot() { # ROOT SPACE
	local group
	group=$(lab_cgroup "$LAB_TAG")/$2 && mkdir -p "$group" || lab_die 'systemd needs a mounted cgroup2 file system'
	(
		echo $BASHPID >"$group/cgroup.procs" && exec setsid nsenter --net="/run/netns/$(lab_space "$2")" \
			unshare --mount --pid --uts --ipc --cgroup --fork tests/lab/systemd_init.sh "$1"
	) </dev/null &>"$1.log" &
}
