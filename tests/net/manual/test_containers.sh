#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Follows docs/how-to/containers.md on a bare machine with the files of the Debian package, Docker and docker-compose. Each line with
# the prompt "node#" runs there, and the YAML block becomes compose.yaml. Then the service must return by itself after compose down
# and up, a restart of the engine and a reboot. The lab's image stands in for the page's nginx, and tests/lab/systemctl for systemd.
# Long: it builds the package and starts a container engine three times
# Limit: 900 s: the engine is slow on a busy machine
. tests/net/net.sh
# shellcheck source=tests/net/engines.sh
. tests/net/engines.sh
# shellcheck source=tests/net/labels.sh
. tests/net/labels.sh

PAGE=docs/how-to/containers.md
VIP=198.51.100.80
LAB_TRANSPORT=bare
lab_up
lab_region ams
lab_node ams-1 ams
lab_client client ams
dir=$LAB_DIR/ams-1

# The machine has a /run of its own, so edgelabels' default sockets are the lab's.
on() { lab_host ams-1 sh -c "cd /mnt/shop && $*"; }
start_docker() { lab_docker ams-1 --host unix:///run/docker.sock; }
install_package() {
	tests/lab/make_packages.sh "$LAB_DIR" && dpkg-deb -x "$LAB_DIR/edge.deb" "$dir/package" || return
	cp tests/lab/systemctl "$dir/package/usr/bin"
	lab_host ams-1 sh -ec 'mount --bind "$1" /mnt; mount -t overlay -o lowerdir=/mnt/package/usr:/usr overlay /usr
		mount -t bpf bpf /sys/fs/bpf; hostname ams-1; rm -rf /etc/edge; getent passwd edge || useradd --system --user-group edge' sh "$dir"
}
has_passing() { is "$(on edgectl --json backend list | jq -r '[.backends[].health] | join(" ")')" "$1"; } # HEALTH...
is_served() { # HEALTH...
	has_passing "$1" && like "$(web client $VIP /)" "nginx $(lab_client4 ams) *" && on edgectl status --check
}
# A reader types more slowly than containers start, so a command that only reads is repeated.
step() { # COMMAND
	[ "$1" != 'edgectl backend list' ] || soon is_served "$(on docker ps --format passing | xargs)" || return
	on "$1"
}
# Every process of the machine dies, and the kernel forgets its links, programs and maps. Only the disk stays.
reboot_machine() {
	local holder link
	holder=$(cat "$dir/host.pid")
	others() { find "$(lab_cgroup "$LAB_TAG")/ams-1" -name cgroup.procs -exec cat {} + | grep -vx "$holder"; }
	are_dead() { ! others || { others | xargs kill -KILL; false; }; }
	lab_wait 'the processes to end' 30 are_dead || return
	on 'umount /sys/fs/bpf && mount -t bpf bpf /sys/fs/bpf' || return
	for link in $(lab_in ams-1 ip -j link | jq -r '.[].ifname | select(. != "lo" and . != "eth0")'); do lab_in ams-1 ip link del "$link"; done
	on 'findmnt -rno TARGET | grep -E "^/(run|var/lib)/docker/" | sort -r | xargs -r umount -l
		rm -rf /run/edge /run/wireguard/* /run/docker* /run/containerd /mnt/dockerd.pid /mnt/docker.sock'
	on systemctl start edgefwd edged
}

mkdir "$dir/shop"
awk '/^```/ { is_yaml = $0 == "```yaml"; next } is_yaml' $PAGE >"$dir/shop/compose.yaml"
start_docker
dk ams-1 import -c 'ENV PATH=/bin' -c 'CMD ["serve", "nginx"]' - nginx <"$LAB_DIR/image.tar" >/dev/null
ok 'the package is installed' install_package

mapfile -t commands < <(sed -n 's/^ *node# //p' $PAGE)
ok 'the page has commands' [ ${#commands[@]} -ge 8 ]
for command in "${commands[@]}"; do ok "$command" step "$command"; done
ok 'two containers serve at the end of the page' soon is_served 'passing passing'

ok 'compose down' on docker-compose down
ok '... removes the backends' soon has_passing ''
ok 'compose up' on docker-compose up -d --scale web=2
ok '... brings the service back, on a new bridge' soon is_served 'passing passing'
lab_docker_stop ams-1
ok 'a stopped engine is a problem' soon on 'edgectl status | grep "/run/docker.sock cannot be listed"'
start_docker
ok 'the service returns with the engine' soon is_served 'passing passing'
ok 'the machine reboots' reboot_machine
start_docker
ok '... and the service returns' soon is_served 'passing passing'
if [ $tap_bad -ne 0 ]; then on edgectl status | sed 's/^/# /'; fi
LAB_NODES=()
tap_end
