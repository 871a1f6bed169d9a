#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The version of a build: what packaging/version.sh prints for each kind of source tree, how dpkg sorts the results, and what a new
# version recompiles. The trees are made here, so the test does not depend on the history of this checkout.
set -u
# shellcheck source=tests/lib/tap.sh
. tests/lib/tap.sh
out=${OUT:-build/std}
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
repo=$dir/repo

in_repo() { GIT_CONFIG_GLOBAL=/dev/null git -C "$repo" -c user.name=Test -c user.email=test@example.com "$@"; }
commit() { in_repo commit -q --allow-empty -a -m "$1"; } # SUBJECT
heading() { printf '# Changelog\n\n## %s\n\n## 0.1.0\n' "$1" >"$repo/CHANGELOG.md"; }
hash() { in_repo rev-parse HEAD | cut -c1-7; }
prints() { # TREE VERSION
	local got
	got=$("$1/packaging/version.sh")
	[ "$got" = "$2" ] || { echo "got '$got', expected '$2'"; return 1; }
}
# Each copy of the last commit is inside the repository, whose own version must not show through.
shallow() { rm -rf "$repo/shallow" && in_repo clone -q --depth 1 "file://$repo" shallow && echo "$repo/shallow"; }
tarball() { rm -rf "$repo/tarball" && in_repo archive --prefix=tarball/ HEAD | tar -x -C "$repo" && echo "$repo/tarball"; }
versions=(0.1.0)
remember() { versions+=("$("$repo/packaging/version.sh")"); }

mkdir -p "$repo/packaging" "$repo/copy"
cp packaging/version.sh "$repo/packaging"
cp .gitattributes "$repo"
# If this tree is a tarball, git archive has filled in the script already.
# shellcheck disable=SC2016 # not a variable
sed -i 's/^archived=.*/archived='\''$Format:%H %f$'\''/' "$repo/packaging/version.sh"
heading '0.2.0 - unreleased'
in_repo init -q
in_repo add .
for i in $(seq 11); do commit "change $i" && remember; done
ok 'a build before the release has the number of commits and the last commit' prints "$repo" "0.2.0~11.g$(hash)"
ok 'a shallow clone has the commit' prints "$(shallow)" "0.2.0~0.g$(hash)"
ok 'a tarball has the commit' prints "$(tarball)" "0.2.0~0.g$(hash)"
cp -r "$repo/packaging" "$repo/CHANGELOG.md" "$repo/copy"
ok 'a plain copy inside another repository has no commit' prints "$repo/copy" 0.2.0~0.unknown
ok 'untracked files are not changes' prints "$repo" "0.2.0~11.g$(hash)"
echo >>"$repo/CHANGELOG.md"
ok 'uncommitted changes are marked' prints "$repo" "0.2.0~11.g$(hash)+"
remember
commit 'release: 0.2.0'
ok 'the subject makes no release while the changelog has no date' prints "$repo" "0.2.0~12.g$(hash)"
remember

heading '0.2.0 - 2027-01-31'
commit 'release: 0.2.0'
ok 'a release has the plain number' prints "$repo" 0.2.0
ok '... also in a shallow clone' prints "$(shallow)" 0.2.0
ok '... and in a tarball' prints "$(tarball)" 0.2.0
remember
echo >>"$repo/CHANGELOG.md"
ok '... but not with uncommitted changes' prints "$repo" "0.2.0+13.g$(hash)+"
remember
commit 'a fix'
ok 'a commit after the release is not the release' prints "$repo" "0.2.0+14.g$(hash)"
ok '... nor is its tarball' prints "$(tarball)" "0.2.0+0.g$(hash)"
remember
heading '0.2.1 - unreleased'
commit 'begin 0.2.1'
remember

ascend() { # VERSION...
	while [ $# -ge 2 ]; do
		dpkg --validate-version "$2" && dpkg --compare-versions "$1" lt "$2" || { echo "$1 is not before $2"; return 1; }
		shift
	done
}
ok 'dpkg sorts all these builds in the order of the history' ascend "${versions[@]}" 0.2.1
ok '... and a build without a history between its releases' ascend 0.1.0 0.2.0~0.unknown 0.2.0 0.2.0+0.unknown 0.2.1~0.unknown

belongs_to_another_user() { cp -a "$repo" "$dir/theirs" && chown -R nobody "$dir/theirs" && prints "$dir/theirs" "${versions[-1]}"; }
ok "root gets the same version in another user's tree" belongs_to_another_user
refuses_heading() { heading 'Next' && ! "$repo/packaging/version.sh"; }
ok 'a changelog without a version is an error' refuses_heading

here() { env -u MAKEFLAGS -u MAKELEVEL make --no-print-directory "$@"; }
for program in edged edgefwd edgemon edgelabels edgekube edgeproxy edgectl; do
	ok "$program prints the version" test "$("$out/$program" --version)" = "$program $(cat "$out/version")"
done
compiled_for() { here -n OUT="$out" VERSION="$1" all | sed -n 's/.* -c \([^ ]*\) -o .*/\1/p'; } # VERSION
ok 'another version compiles one file' test "$(compiled_for 9.9.9)" = edge/base/version.c
object=$dir/out/edge/base/version.o
holds() { here -s OUT="$dir/out" VERSION="$1" "$object" && grep -qaF "$1" "$object"; } # VERSION
follows() { holds 1.2.3 && holds 4.5.6 && holds 1.2.3; }
ok '... and that file follows the version' follows
stays() { [ -z "$(here OUT="$dir/out" VERSION=1.2.3 "$object")" ]; }
ok 'the same version compiles nothing' stays
ok 'a version of 23 characters fits into a node record' holds 10.20.3~12345.g1a2b3c4+
is_too_long() { holds "$1" 2>&1 | grep 'too long for a node record'; }
ok '... and a longer one fails the build' is_too_long 10.20.30~12345.g1a2b3c4+
tap_end
