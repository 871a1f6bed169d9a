#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Follows docs/tutorial/kubernetes.md: each line with a prompt runs on that machine, and must print what the page shows. The YAML
# block becomes web.yaml. The lab's image, which has Debian's BusyBox, stands in for the page's busybox.
# shellcheck source=tests/kubernetes/chart.sh
. tests/kubernetes/chart.sh
PAGE=docs/tutorial/kubernetes.md

prints() { # SHOWN MACHINE COMMAND: "..." in the page stands for any text
	local output line
	case $2 in
	client) output=$(lab_in client env -i PATH=/usr/bin timeout 5 sh -c "$3" 2>&1) ;;
	*) output=$(on "$2" sh -c "cd /mnt/work && $3" 2>&1 </dev/null) ;;
	esac || { echo "$output"; return 1; }
	while read -r line; do like "$(tr -s ' ' <<<"$output")" "*${line//.../*}*" || return 1; done < <(tr -s ' ' <<<"$1")
}

internet
image_build
machine vps internet $VIP
kube_machine one internet 10.1.1.2
kube_home two 198.51.100.7 192.168.1.20
kube_control one && kube_node one bridge nftables
kube_control two && kube_node two ptp iptables
version=$(packaging/version.sh)
mkdir "$LAB_DIR"/{vps,one,two}/work
for node in one two; do
	work=$LAB_DIR/$node/work
	on $node ctr -n k8s.io images tag localhost/lab:1 docker.io/library/busybox:1.36 >/dev/null
	cp "$IMAGE_ARCHIVE" "$work/edge_${version}_$(dpkg --print-architecture).image.tar"
	packaging/helm/build.sh "$version" "$work/edge_$version.chart.tgz"
	awk '/^```/ { is_yaml = $0 == "```yaml"; next } is_yaml' $PAGE >"$work/web.yaml"
	ln -s "$LAB_DIR/vps/work/token" "$work/token"
done

mapfile -t lines <$PAGE
queries=0
for i in "${!lines[@]}"; do
	[[ ${lines[i]} =~ ^(vps#|one#|two#|client\$)\ (.*) ]] || continue
	machine=${BASH_REMATCH[1]%?} command=${BASH_REMATCH[2]//VERSION/${IMAGE#*:}}
	shown=$(printf '%s\n' "${lines[@]:i+1}" | sed -E '/^(```|[a-z]+[#$] )/,$d')
	case $command in
	# A reader types more slowly than updates spread, so a command that only reads is repeated.
	curl* | 'kubectl get'* | 'edgectl backend list') ok "${lines[i]/\#/:}" eventually 120 prints "$shown" "$machine" "$command" ;;
	*) ok "${lines[i]/\#/:}" prints "$shown" "$machine" "$command" ;;
	esac
	[[ $shown != *"sees $CLIENT" ]] || queries=$((queries + 1))
done
ok 'the page has two queries that show the address of the client' is $queries 2
ok 'both nodes have left at the end' soon eval 'has_state fra-one left && has_state home-two left'
tap_end
