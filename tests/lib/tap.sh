#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# TAP output for test scripts that need no lab. Source it from the root of the tree.
tap_count=0 tap_failed=0

ok() { # NAME COMMAND...: the command must succeed; its output is shown if it fails
	local output
	tap_count=$((tap_count + 1))
	if output=$("${@:2}" 2>&1); then
		echo "ok $tap_count - $1"
	else
		echo "not ok $tap_count - $1"
		echo "# ${output//$'\n'/$'\n# '}"
		tap_failed=1
	fi
}

tap_end() {
	echo "1..$tap_count"
	exit $tap_failed
}
