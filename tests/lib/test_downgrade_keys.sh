#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The downgrade section of docs/how-to/upgrade.md names every key that today's parsers accept and an earlier release refuses.
# The keys come from the parsers' tables, in this tree and in the git history.
set -u
# shellcheck source=tests/lib/tap.sh
. tests/lib/tap.sh
# shellcheck source=tests/net/release.sh
. tests/net/release.sh
PAGE=docs/how-to/upgrade.md

source_of() { if [ "$1" = today ]; then cat "$2"; else git show "$1:$2"; fi; } # RELEASE FILE
# Each of these prints lines of "PLACE|KEY", where PLACE is the first cell of the key's row on the page.
conf_keys() { # RELEASE
	# Up to release 6c5eb43, the table is at the top of cmd/.
	{ source_of "$1" cmd/config/conf.c 2>/dev/null || source_of "$1" cmd/conf.c; } |
		sed -n 's/^\t{"\([a-z]*\)", "\([a-z_0-9]*\)",.*/`[\1]`|\2/p'
}
service_file_keys() { # RELEASE
	{
		# Up to release 510e366, the table of policies is in policy.c.
		source_of "$1" edge/model/policy_table.h 2>/dev/null | grep -oP '^\tX\("\K[a-z_0-9]+' ||
			source_of "$1" edge/model/policy.c | sed -n '/ policies\[\] = {/,/^};/p' | grep -oP '^\t(\{|[A-Z_]+\()"?\K[a-z_0-9]+'
		source_of "$1" cmd/files/declared.c | sed -n '/ keys\[\] = {/,/};/p' | grep -oP '"\K[a-z_0-9]+(?=")'
		source_of "$1" cmd/files/declared.c | grep -oP 'strcmp\(it->key, "\K[a-z_0-9]+'
		# No file has the key service_ports.
		source_of "$1" edge/model/setting_table.h 2>/dev/null | grep -oP '^\tX\(with, "\K[a-z_0-9]+' | grep -vx service_ports
	} | sed 's/^/Service files|/'
}

page_names_new() { # LISTER RELEASE
	local place key missing=0
	while IFS='|' read -r place key; do
		sed -n '/^## Downgrade/,$p' $PAGE | grep -F "| $place |" | grep -qF "\`$key\`" && continue
		echo "$PAGE: $2 refuses $key, which is missing from the row $place"
		missing=1
	done < <(comm -23 <("$1" today | sort -u) <("$1" "$2" | sort -u))
	return $missing
}

# These two cases fail if a table changes its form, so that the patterns above find too little.
finds_conf_keys() { [ "$(conf_keys today | wc -l)" = "$(sed -n '/ conf_keys\[\] = {/,/^};/p' cmd/config/conf.c | grep -cP '^\t[^ ]')" ]; }
finds_service_keys() {
	local key
	for key in vip weight cgroup $("${OUT:-build/std}/edgectl" service set --help | grep -oP '^  \K[a-z_0-9]+(?==)' || echo policies); do
		service_file_keys today | grep -qx "Service files|$key" || { echo "$key was not found"; return 1; }
	done
}
ok 'the test finds every key of edge.conf' finds_conf_keys
ok '... and of service files' finds_service_keys

for release in 6e16189 "${RELEASES[@]}"; do
	if ! git rev-parse -q --verify "$release^{commit}" >/dev/null 2>&1; then
		echo "ok $((++tap_count)) # skip commit $release is not in this history (a tarball, or a shallow clone)"
		continue
	fi
	ok "the page names the keys of edge.conf that $release refuses" page_names_new conf_keys "$release"
	# This release reads no service files.
	[ "$release" = 6e16189 ] || ok '... and those of service files' page_names_new service_file_keys "$release"
done
tap_end
