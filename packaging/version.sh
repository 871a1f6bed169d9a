#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Prints the version of this source tree. The first heading of CHANGELOG.md supplies the number. dpkg sorts the forms in this order:
#
#   0.2.0~1480.g1a2b3c4   before the release: the heading is "## 0.2.0 - unreleased", and the history has 1480 commits
#   0.2.0                 the release: the heading has a date, and the commit's subject is "release: 0.2.0"
#   0.2.0+1502.g5d6e7f8   after the release, until the changelog gets its next heading
#
# A "+" at the end marks uncommitted changes. A shallow clone and a tarball of git archive cannot count commits, so their count is 0.
# Any other copy without a history ends in "0.unknown". The subject marks the release because tags do not reach every clone.
set -eu
cd "$(dirname "$0")/.."

# git archive fills this in; see .gitattributes. %f is the subject with a dash in place of ": ".
# shellcheck disable=SC2016 # not a variable
archived='$Format:%H %f$'

# The owner of the tree is trusted already, because this script is part of the tree. Root must not rewrite the owner's index.
tree_git() { git -c safe.directory="$(pwd -P)" -c log.showSignature=false --no-optional-locks "$@"; }

heading=$(grep -m 1 '^## ' CHANGELOG.md || true)
if ! [[ $heading =~ ^##\ ([0-9]+\.[0-9]+\.[0-9]+)\ -\ (unreleased|[0-9]{4}-[0-9]{2}-[0-9]{2})$ ]]; then
	echo "CHANGELOG.md: got the heading '$heading', expected '## X.Y.Z - unreleased' or '## X.Y.Z - YYYY-MM-DD'" >&2
	exit 1
fi
number=${BASH_REMATCH[1]} date=${BASH_REMATCH[2]}

commit='' subject='' count=0 dirty=''
if [[ $archived != \$* ]]; then
	read -r commit subject <<<"$archived"
elif [ -e .git ] && head=$(tree_git log -1 --format='%H %f'); then # without .git, git would describe an enclosing repository
	read -r commit subject <<<"$head"
	[ "$(tree_git rev-parse --is-shallow-repository)" = true ] || count=$(tree_git rev-list --count HEAD)
	[ -z "$(tree_git status --porcelain --untracked-files=no)" ] || dirty=+
fi

build=$count.unknown
[ -z "$commit" ] || build=$count.g${commit:0:7}$dirty
if [ "$date" = unreleased ]; then
	echo "$number~$build"
elif [ "$subject" = "release-$number" ] && [ -z "$dirty" ]; then
	echo "$number"
else
	echo "$number+$build"
fi
