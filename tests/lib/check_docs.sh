#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# What documents, man pages and comments name is there: linked pages and their headings, files, make targets, commands of
# edgectl, methods of the control socket. Prints only what is missing.
set -u
bad=0
search() { git grep --no-index --exclude-standard "$@"; } # also where git tracks nothing: in a tarball
missing() { echo "$1: $2"; bad=1; }

anchors() { # PAGE: its headings as GitHub names them
	awk '/^ *```/ { code = !code } !code && /^#+ / { sub(/^#+ +/, ""); print tolower($0) }' "$1" |
		sed 's/[^a-z0-9 _-]//g; s/ /-/g'
}

links() { # PAGE: "LINE TARGET" of each link outside of code
	awk '/^ *```/ { code = !code; next }
	!code { gsub(/`[^`]*`/, ""); while (match($0, /\]\([^) ]+\)/)) {
		print NR, substr($0, RSTART + 2, RLENGTH - 3); $0 = substr($0, RSTART + RLENGTH) } }' "$1"
}

mapfile -t pages < <(search -l '' -- '*.md')
[ ${#pages[@]} -ge 20 ] || missing docs "only ${#pages[@]} pages found"
for page in "${pages[@]}"; do
	while read -r line target; do
		case $target in http://* | https://*) continue ;; esac
		path=${target%%#*}
		if [ -n "$path" ]; then path=$(dirname "$page")/$path; else path=$page; fi
		if [ ! -e "$path" ]; then
			missing "$page:$line" "no such page: $target"
		elif [[ $target == *'#'* ]] && ! anchors "$path" | grep -qxF -- "${target#*#}"; then
			missing "$page:$line" "no such heading: $target"
		fi
	done < <(links "$page")
done

# Paths, patterns too; docs/adr/0001 is a page by its number. Not ours: <system headers>, what the build makes, and the x of "test_x.sh".
rooms='bpf|cmd|docs|edge|gossip|packaging|store|tests'
while IFS=: read -r file line path; do
	case $path in *.skel.h | */test_x.sh) continue ;; esac
	compgen -G "$path" >/dev/null || compgen -G "$path-*" >/dev/null || missing "$file:$line" "no such file: $path"
done < <(search -noP "(?<![\\w/.<\$}%@-])(?:(?:$rooms)/[\\w/*?-]+\\.(?:[chd8]|sh|md|sql|service|conf\\.8|bpf\\.c)\\b|docs/adr/\\d{4}\\b|docs/[A-Z]+\\b)" \
	-- . ':!tests/lib/*.sh')

while IFS=: read -r file line target; do
	target=${target##* }
	grep -qE "^([a-z-]+ )*$target( [a-z-]+)*:" Makefile tests/tests.mk tests/*/*.mk || missing "$file:$line" "no such target: make $target"
done < <(search -noP '(`|^ *)make [a-z][a-z-]+' -- '*.md')

commands=$(awk -F'"' '/\.noun = "/ { noun = $2; print noun } /\.verb = "/ { print noun, $2; print noun, "*" }' cmd/edgectl/*.c | sort -u)
[ "$(wc -l <<<"$commands")" -ge 50 ] || missing cmd/edgectl "only $(wc -l <<<"$commands") commands found: has their form changed?"
while IFS=: read -r file line command; do
	read -r _ noun verb <<<"$command"
	if ! grep -qxF "$noun" <<<"$commands" ||
		{ [ -n "$verb" ] && grep -qxF "$noun *" <<<"$commands" && ! grep -qxF "$noun $verb" <<<"$commands"; }; then
		missing "$file:$line" "no such command: $command"
	fi
done < <(search -noP '(`|^ *)\Kedgectl [a-z]+( [a-z]+)?' -- '*.md')

mapfile -t methods < <(grep -oP '^\tX\("\K[a-z_.]+(?=",)' cmd/rpc/method_table.h)
[ ${#methods[@]} -ge 40 ] || missing cmd/rpc/method_table.h "only ${#methods[@]} methods found: has their form changed?"
for method in "${methods[@]}"; do
	grep -q "^| .*\`$method\`.* |" docs/reference/json.md || missing docs/reference/json.md "no such method: $method"
done

for program in $(env -u MAKEFLAGS -u MAKELEVEL make -s --no-print-directory -f Makefile -f - programs <<<"programs: ; @echo \$(notdir \$(PROGS))"); do
	[ -e "docs/man/$program.8" ] || missing docs/man "no page for $program"
done

exit $bad
