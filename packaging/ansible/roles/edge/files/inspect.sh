# shellcheck shell=sh
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Prints the state of this host as one JSON object, and changes nothing. Files are in base64, and are empty if they are missing.
set -eu

encoded() { [ ! -e "$1" ] || base64 -w 0 "$1"; }
checksum() { [ ! -e "$1" ] || sha256sum <"$1" | cut -d' ' -f1; }
succeeds() { if "$@" >/dev/null 2>&1; then echo true; else echo false; fi; }
is_running() { systemctl is-active edgefwd && systemctl is-active edged; }

# The version is empty if an installation was interrupted.
format='' version=''
if [ -e /usr/local/lib/edge/installed ]; then
	format=tarball version=$(cat /usr/local/lib/edge/version 2>/dev/null || true)
elif [ -e /usr/local/sbin/edged ]; then
	format=source
elif [ -e /usr/sbin/edged ]; then
	format=deb version=$(dpkg-query -W -f '${db:Status-Status} ${Version}' edge 2>/dev/null | sed -n 's/^installed //p')
fi
status=$(timeout 30 edgectl --json status 2>/dev/null) || status=null
bird_file=/etc/bird.conf
[ ! -d /etc/bird ] || bird_file=/etc/bird/bird.conf

cat <<JSON
{
	"format": "$format",
	"version": "$version",
	"program_version": "$(edged --version 2>/dev/null | cut -d' ' -f2)",
	"is_member": $(succeeds test -e /etc/edge/edge.conf),
	"is_running": $(succeeds is_running),
	"config": "$(encoded /etc/edge/edge.conf)",
	"unfinished_update": "$(encoded /etc/edge/ansible-update.json)",
	"backends": "$(encoded /etc/edge/services.d/ansible.conf)",
	"has_bird": $(succeeds command -v bird),
	"is_bird_running": $(succeeds systemctl is-active bird),
	"has_bird_password": $(succeeds grep -qi password $bird_file),
	"bird_checksum": "$(checksum $bird_file)",
	"status": $status
}
JSON
