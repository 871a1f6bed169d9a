#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# In the emulated machine (vm.sh): runs the command, leaves its exit code, and switches the machine off. `first`: there is no
# systemd, so it also mounts what systemd would.
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/root TERM=dumb
if [ "${1-}" = first ]; then
	mount -t proc proc /proc
	mount -t sysfs sys /sys
	mount -t devtmpfs dev /dev
	mkdir -p /dev/pts /dev/shm
	mount -t devpts devpts /dev/pts
	mount -t tmpfs shm /dev/shm
	mount -t tmpfs run /run
	mkdir -p /run/lock /run/netns
	ln -sfn /proc/self/fd /dev/fd
	ln -sf /proc/self/fd/0 /dev/stdin
	mount -t bpf bpf /sys/fs/bpf
	mount -t cgroup2 cgroup /sys/fs/cgroup
	modprobe tun # makes /dev/net/tun
	ip link set lo up
	hostname guest
fi
touch /vm/up
VM_BOOT=$(cat /vm/boot)
export VM_BOOT
setsid -w bash /vm/command </dev/null >>/vm/out 2>&1
rc=$?
# It asked for a reboot: what comes after that counts.
if systemctl list-jobs 2>/dev/null | grep -qE '(reboot|poweroff|halt)\.target'; then exit; fi
echo $rc >/vm/rc.new
mv /vm/rc.new /vm/rc
sync
echo o >/proc/sysrq-trigger
sleep 60
