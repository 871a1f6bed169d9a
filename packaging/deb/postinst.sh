#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Without /etc/edge/edge.conf the units do nothing, so they can be enabled and started here.
set -e
. packaging/lifecycle.sh

[ "$1" != configure ] || systemd-sysusers edge.conf
case $1 in
configure | abort-remove)
	for unit in edgefwd.service edged.service; do
		if deb-systemd-helper --quiet was-enabled $unit; then
			deb-systemd-helper enable $unit >/dev/null
		else # the administrator has disabled it
			deb-systemd-helper update-state $unit >/dev/null
		fi
	done
	# Also on a node whose daemons are stopped. edged reports an error itself, and it must not fail the installation.
	[ ! -e $conf ] || edged --restrict-keys -c $conf || true
	has_systemd || exit 0
	systemctl --system daemon-reload
	if [ -e $conf ] && ! edged --check -c $conf >/dev/null; then
		echo "edge: $conf is not valid for this version, so the daemons were not restarted. Fix the error above, then run: systemctl restart edgefwd edged" >&2
		exit 0
	fi
	# /run/edge shows that the daemons have run since the boot.
	action=restart
	[ "$1" != configure ] || [ ! -d /run/edge ] || action=try-restart
	restart_daemons deb-systemd-invoke $action || true
	;;
esac
