#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# systemd_init.sh ROOT: process 1 of a machine of systemd_machine.sh. Of the sysctls, only those of the network stay writable.
[ $$ -eq 1 ] || { echo "$0: got process $$, want process 1 of new namespaces" >&2 && exit 2; }
set -e
mount --bind "$1" "$1"
mount --bind -o ro . "$1/tree"
cd "$1"
mount -t overlay overlay usr -o "lowerdir=/usr${SYSTEMD_LAYER:+:$SYSTEMD_LAYER},upperdir=$1-upper,workdir=$1-work"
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
exec env -i container=lab setpriv --bounding-set -sys_boot,-sys_module,-sys_rawio,-sys_time,-syslog,-audit_control /usr/lib/systemd/systemd
