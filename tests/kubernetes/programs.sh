#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Prints the paths of the programs that a cluster of the lab needs, one a line. It uses those on PATH if all are there, because
# their versions must match. Otherwise micromamba installs KUBE_VERSION (1.34) from conda-forge into KUBE_CACHE (build/kubernetes).
# The exit code is 3 if neither the programs nor micromamba exist.
set -u
programs=(etcd kube-apiserver kube-controller-manager kube-scheduler kubelet kube-proxy kubectl helm)
version=${KUBE_VERSION:-1.34}
prefix=$(realpath -m "${KUBE_CACHE:-build/kubernetes}/$version")

missing=()
for program in "${programs[@]}"; do
	type -P "$program" >/dev/null || missing+=("$program")
done
if [ ${#missing[@]} -eq 0 ]; then
	type -P "${programs[@]}"
	exit
fi

mkdir -p "${prefix%/*}" && exec 9>"$prefix.lock" && flock 9 || exit 1
if [ ! -e "$prefix/complete" ]; then
	if ! command -v micromamba >/dev/null; then
		echo "Kubernetes tests: not on PATH: ${missing[*]}. Install them, or install micromamba, which gets them from conda-forge." >&2
		exit 3
	fi
	echo "installing Kubernetes $version, etcd and Helm from conda-forge into $prefix" >&2
	rm -rf "$prefix"
	micromamba create -qy -p "$prefix" --override-channels -c conda-forge \
		"kubernetes-"{server,node,client}"=$version" etcd kubernetes-helm >&2 </dev/null || exit 1
	touch "$prefix/complete"
fi
printf '%s\n' "${programs[@]/#/$prefix/bin/}"
