#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# check_calls.sh [TABLE]: no layer of TABLE (layers.txt) calls a higher one, so no calls between layers form a circle.
# The symbols of the object files decide, so it does not matter which header declares a function.
set -u
shopt -s nullglob
out=${OUT:-build/std}
table=${1:-tests/lib/layers.txt}
bad=0

# Reads "OBJECT RANK LAYER SOURCE" lines from the file $1, and the output of `nm -A` from stdin.
find_upward_calls() {
	awk 'NR == FNR { rank[$1] = $2; layer[$1] = $3; source[$1] = $4; next }
	{ object = $1; sub(/:.*/, "", object) }
	$(NF - 1) == "U" { user[++uses] = object; used[uses] = $NF; next }
	{ home[$NF] = object }
	END {
		for (i = 1; i <= uses; i++) {
			from = user[i]; to = home[used[i]]
			if (to == "" || rank[to] <= rank[from]) continue
			printf "%s (layer %s) calls up to %s in %s (layer %s)\n", source[from], layer[from], used[i], source[to], layer[to]
			found = 1
		}
		exit found
	}' "$1" -
}

check_stack() {
	local folder=$1 rank=0 name patterns pattern c objects=() rows=''
	local -A seen=()
	while read -r name patterns; do
		rank=$((rank + 1))
		read -ra patterns <<<"$patterns"
		for pattern in "${patterns[@]}"; do
			compgen -G "$folder/$pattern" >/dev/null || { echo "$table: $folder/$pattern matches no file"; bad=1; }
			for c in "$folder"/$pattern; do
				[[ -e $c && -z ${seen[$c]:-} ]] || continue
				seen[$c]=1
				objects+=("$out/${c%.c}.o")
				rows+="${objects[-1]} $rank $name $c"$'\n'
			done
		done
	done < <(awk -v want="[$folder]" '/^\[/ { is_in = $1 == want; next } is_in && NF && !/^#/' "$table")
	while read -r c; do
		[ -n "${seen[$c]:-}" ] || { echo "$c: in no layer of $table"; bad=1; }
	done < <(find "$folder" -name '*.c')
	nm -A -g "${objects[@]}" | find_upward_calls <(echo -n "$rows") || bad=1
}

set -o pipefail
while read -r folder; do
	check_stack "$folder"
done < <(sed -n 's/^\[\(.*\)\]$/\1/p' "$table")
exit $bad
