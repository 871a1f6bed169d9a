#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
set -e
. packaging/lifecycle.sh

case $1 in
remove) forget_units ;;
purge)
	# If the tarball has replaced the package, the node is the tarball's.
	if has_tarball; then
		echo 'edge: the configuration and the state stay, because the installation in /usr/local uses them' >&2
		# deb-systemd-helper would also delete the links that now enable the tarball's units.
		find /var/lib/systemd -path '*/deb-systemd-helper-enabled/*' \( -name 'edgefwd.service*' -o -name 'edged.service*' \) -delete
		exit 0
	fi
	deb-systemd-helper purge edgefwd.service edged.service >/dev/null
	purge_node
	;;
esac
