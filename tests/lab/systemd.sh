#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Boots a machine of systemd_machine.sh without a network, and runs a command there as root, in this folder:
#
#   tests/lab/systemd.sh COMMAND
#
# If the machine shuts down before COMMAND has ended, it boots again and repeats COMMAND, with VM_BOOT=2 and so on, as under
# tests/vm/vm.sh --systemd.
. tests/lab/lab.sh
. tests/lab/systemd_machine.sh
BOOTS_MAX=5

[ $# -eq 1 ] || lab_die "got $# arguments, want one command"
lab_up
root=$LAB_DIR/machine
units=$root/etc/systemd/system
systemd_make_root "$root" || lab_die "$root cannot be prepared"
cat >"$root/root/command" <<-SCRIPT
	cd /tree && VM_BOOT=\$(</root/boot) bash -c ${1@Q} &>>/root/output
	rc=\$?
	[ "\$(systemctl is-system-running)" = stopping ] || { echo \$rc >/root/rc && systemctl --force exit; }
SCRIPT
printf '[Unit]\nAfter=multi-user.target\n[Service]\nExecStart=/bin/bash /root/command\n' >"$units/command.service"
mkdir "$units/multi-user.target.wants"
ln -s ../command.service "$units/multi-user.target.wants"

for ((n = 1; n <= BOOTS_MAX; n++)); do
	echo $n >"$root/root/boot"
	lab_add_space boot-$n
	systemd_boot "$root" boot-$n
	wait $!
	cat "$root/root/output" && rm "$root/root/output" || lab_die "the machine did not boot: $(<"$root.log")"
	[ ! -e "$root/root/rc" ] || exit "$(<"$root/root/rc")"
done
lab_die "the command did not end within $BOOTS_MAX boots"
