# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# shellcheck shell=bash
# tshark assigns some ephemeral ports to protocols. A client's random port would make its packets look malformed.
mapfile -t TSHARK_OPTIONS < <(command tshark -G decodes 2>/dev/null |
	awk '$1 ~ /^(tcp|udp)\.port$/ && $2 >= 32768 { print "--disable-protocol=" $3 }' | sort -u)
tshark() { command tshark "${TSHARK_OPTIONS[@]}" "$@"; }
