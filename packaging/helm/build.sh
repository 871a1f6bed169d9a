#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Packs the chart as `helm package` would, with the version of this tree.
# build.sh VERSION ARCHIVE
set -eu -o pipefail
. packaging/archive.sh
version=${1%+} work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

cp -r packaging/helm/edge "$work"
cp LICENSE "$work/edge"
# Semantic versions mark a pre-release with a hyphen.
sed -i "s/^version: .*/version: ${version/\~/-}/; \$a appVersion: \"$1\"" "$work/edge/Chart.yaml"
tar -c -C "$work" --sort=name --owner=0 --group=0 --numeric-owner --mode=go=rX --mtime="@$SOURCE_DATE_EPOCH" edge | gzip -n >"$2"
