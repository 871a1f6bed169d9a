#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Real Docker and Podman on the nodes of a lab. Source this file after tests/net/net.sh, and call its functions after lab_node.
#
#   lab_docker NODE [OPTION...]             starts dockerd with these options and loads the image "lab"
#   lab_docker_stop NODE                    stops dockerd; lab_docker starts it again with its containers and networks
#   lab_podman NODE                         starts Podman's API service and loads the image "lab"
#   dk NODE ARG..., pm NODE ARG...          run docker or podman on the node
#   lab_host NODE COMMAND...                runs a command with the node's files, such as docker-compose or iptables
#   lab_engine_socket NODE docker|podman    prints the path of the API socket, which is valid inside and outside the node
#   lab_engine_api NODE docker|podman PATH [CURL OPTION...]
#   lab_box dk|pm NODE NAME [OPTION...]     runs the image's `serve NAME` in a container NAME (see tests/lab/image)
#   lab_box_ip dk|pm NODE NAME [NETWORK]    prints its IPv4 address; lab_box_ip6 prints its IPv6 address
#
# The engines are not installed, and no image is pulled. Debian's packages are unpacked once into $LAB_ENGINE_CACHE. Each node has a
# mount namespace that overlays them on /usr and /etc and has an empty /run, so a client cannot reach an engine of the real machine.
# The node's engines and containers share one control group, which lab_remove kills. They use the machine's process ids.
LAB_ENGINE_CACHE=${LAB_ENGINE_CACHE:-$PWD/build/engine-packages}
LAB_ENGINE_PACKAGES=(docker.io docker-compose podman netavark aardvark-dns runc iptables busybox-static)

# Unpacks the packages, with the dependencies that this machine lacks, unless the cache has exactly this list.
lab_engine_unpack() {
	local root=$LAB_ENGINE_CACHE/root debs=$LAB_ENGINE_CACHE/debs plan missing name
	[ "$(cat "$LAB_ENGINE_CACHE/list" 2>/dev/null)" != "${LAB_ENGINE_PACKAGES[*]}" ] || return 0
	rm -rf "$root" "$debs"
	mkdir -p "$debs" "$root/etc" || return
	for name in bin sbin lib; do mkdir -p "$root/usr/$name" && ln -s "usr/$name" "$root/$name"; done
	apt-get -qq update >&2 # if this fails, the lists that apt has may still be good
	plan=$(apt-get --simulate --no-install-recommends install "${LAB_ENGINE_PACKAGES[@]}") || return
	mapfile -t missing < <(sed -n 's/^Inst \([^ ]*\) .*/\1/p' <<<"$plan")
	(cd "$debs" && apt-get -qq -o APT::Sandbox::User=root download "${LAB_ENGINE_PACKAGES[@]}" "${missing[@]}") || return
	for name in "$debs"/*.deb; do
		dpkg-deb --fsys-tarfile "$name" | tar -C "$root" --keep-directory-symlink -x || return
	done
	# update-alternatives makes these links in a real installation.
	for name in ip{,6}tables{,-save,-restore}; do ln -sf xtables-nft-multi "$root/usr/sbin/$name"; done
	rm -rf "$debs"
	echo "${LAB_ENGINE_PACKAGES[*]}" >"$LAB_ENGINE_CACHE/list"
}

# The image has busybox, the scripts of tests/lab/image, and this machine's servers with their libraries.
lab_engine_image() {
	local dir=$LAB_DIR/image busybox=$LAB_ENGINE_CACHE/root/usr/bin/busybox name
	local programs=("$(command -v nginx)" "$(command -v nsd)" "$OUT/lab/udpecho" "$OUT/lab/udpask")
	[ ! -e "$dir.tar" ] || return 0
	mkdir -p "$dir"/{bin,etc,www} && mkdir -m 1777 "$dir/tmp" || return
	cp "$busybox" "${programs[@]}" tests/lab/image/* "$dir/bin" || return
	for name in $("$busybox" --list); do [ "$name" = busybox ] || ln -s busybox "$dir/bin/$name"; done
	ldd "${programs[@]}" | grep -P '^\t' | grep -o '/[^ ]*' | sort -u | xargs cp -L --parents -t "$dir" || return
	grep -E '^(root|nobody):' /etc/passwd >"$dir/etc/passwd"
	grep -E '^(root|nogroup):' /etc/group >"$dir/etc/group"
	truncate -s 2000000 "$dir/www/big"
	tar -C "$dir" -cf "$dir.tar" . && rm -r "$dir"
}

lab_engine_prepare() {
	mkdir -p "$LAB_ENGINE_CACHE" && (flock 9 && lab_engine_unpack && lab_engine_image) 9>"$LAB_ENGINE_CACHE/lock" ||
		lab_die "could not unpack ${LAB_ENGINE_PACKAGES[*]} and make the image"
}

# Runs in the node's new mount namespace.
lab_engine_mounts() { # LAB_DIR PACKAGES
	local lab=$1 packages=$2 dir
	cd "$lab" || return
	for dir in /run /var/lib /var/cache /var/tmp /dev/shm; do mount -t tmpfs -o mode=755 tmpfs $dir; done
	mkdir -p "$lab" /run/etc/{upper,work} /run/lock /run/home
	mount --no-canonicalize --bind . "$lab"
	mount -t overlay -o "lowerdir=$packages/usr:/usr" overlay /usr
	mount -t overlay -o "lowerdir=$packages/etc:/etc,upperdir=/run/etc/upper,workdir=/run/etc/work" overlay /etc
	[ ! -d /opt ] || mount -t tmpfs tmpfs /opt # containerd makes a folder there
	mount -t sysfs sysfs /sys
	mount -t cgroup2 cgroup2 /sys/fs/cgroup
	# These settings belong to the real machine, and an engine must not change them.
	for dir in /proc/sys/{fs,kernel,vm}; do mount --bind -o ro "$dir" "$dir"; done
	mount --make-rshared /
	rm -rf /etc/resolv.conf /etc/docker /etc/containers/*.conf
	mkdir -p /etc/docker /etc/containers
	echo 'nameserver 127.0.0.1' >/etc/resolv.conf
	printf '%s\n' '[storage]' 'driver = "overlay"' 'graphroot = "/var/lib/containers"' 'runroot = "/run/containers"' >/etc/containers/storage.conf
	# There is no systemd here. crun and the default limits need CAP_SYS_RESOURCE, which a test machine may lack.
	printf '%s\n' '[engine]' 'runtime = "runc"' 'cgroup_manager = "cgroupfs"' 'events_logger = "file"' \
		'[network]' 'network_backend = "netavark"' \
		'[containers]' 'log_driver = "k8s-file"' 'pids_limit = 0' 'default_ulimits = ["nofile=1024:1024", "nproc=4096:4096"]' \
		>/etc/containers/containers.conf
}

# Makes the node's namespaces, once. A sleeping process keeps them.
lab_engine_node() { # NODE
	local node=$1 dir=$LAB_DIR/$1 group
	[ ! -s "$dir/host.pid" ] || return 0
	group=$(lab_cgroup "$LAB_TAG") || lab_die 'container engines need a mounted cgroup2 file system'
	mkdir -p "$group/$node" || lab_die "$group/$node: can't be made"
	lab_engine_prepare
	(
		echo $BASHPID >"$group/$node/cgroup.procs" || exit
		# shellcheck disable=SC2016 # the inner shell expands them
		exec setsid nsenter --net="/run/netns/$(lab_space "$node")" unshare --mount --cgroup --ipc --uts \
			bash -ec "$(declare -f lab_engine_mounts)"'; lab_engine_mounts "$1" "$2"; echo $$ >"$1/$3/host.pid"; exec sleep infinity' \
			bash "$LAB_DIR" "$LAB_ENGINE_CACHE/root" "$node"
	) >"$dir/host.log" 2>&1 </dev/null &
	disown $!
	lab_wait "the mount namespace of $node" 30 test -s "$dir/host.pid" || lab_die "$(cat "$dir/host.log")"
}

lab_engine_socket() { echo "$LAB_DIR/$1/$2.sock"; }
lab_engine_api() { curl -gsS --noproxy '*' --unix-socket "$(lab_engine_socket "$1" "$2")" "${@:4}" "http://localhost$3"; }

lab_host() (
	holder=$(cat "$LAB_DIR/$1/host.pid") && echo $BASHPID >"$(lab_cgroup "$LAB_TAG")/$1/cgroup.procs" || exit
	exec nsenter --target "$holder" --mount --net --cgroup --ipc --uts \
		env -i PATH=/usr/sbin:/usr/bin HOME=/run/home "DOCKER_HOST=unix://$(lab_engine_socket "$1" docker)" "${@:2}"
)
dk() { lab_host "$1" docker "${@:2}"; }
pm() { lab_host "$1" podman --log-level error "${@:2}"; }

lab_engine_start() { # NODE docker|podman COMMAND...
	local log=$LAB_DIR/$1/$2.log
	lab_engine_node "$1"
	lab_host "$1" setsid "${@:3}" >>"$log" 2>&1 </dev/null &
	disown $!
	lab_wait "$2 on $1" 120 lab_engine_api "$1" "$2" /_ping -f -m 100 || lab_die "$(tail -n 20 "$log")"
	lab_engine_api "$1" "$2" /images/lab/json -f >/dev/null 2>&1 ||
		lab_host "$1" "$2" import -c 'ENV PATH=/bin' - lab <"$LAB_DIR/image.tar" >>"$log" 2>&1 || lab_die "$(tail -n 20 "$log")"
}

lab_docker() {
	lab_engine_start "$1" docker dockerd --host "unix://$(lab_engine_socket "$1" docker)" --group root \
		--pidfile "$LAB_DIR/$1/dockerd.pid" --exec-opt native.cgroupdriver=cgroupfs "${@:2}"
}

lab_docker_stop() {
	local pid
	pid=$(cat "$LAB_DIR/$1/dockerd.pid") && kill "$pid" && lab_wait "dockerd on $1 to end" 60 lab_gone "$pid"
}

lab_podman() { lab_engine_start "$1" podman podman system service --time 0 "unix://$(lab_engine_socket "$1" podman)"; }

# SIGQUIT is nginx's signal for a graceful stop.
lab_box() { "$1" "$2" run --detach --pull=never --name "$3" --stop-signal QUIT "${@:4}" lab serve "$3" >/dev/null; }

lab_box_network() { # dk|pm NODE NAME [NETWORK]
	"$1" "$2" inspect "$3" | jq --arg name "${4:-}" '.[0].NetworkSettings.Networks | if $name == "" then first(.[]) else .[$name] end'
}
lab_box_ip() { lab_box_network "$@" | jq -r .IPAddress; }
lab_box_ip6() { lab_box_network "$@" | jq -r .GlobalIPv6Address; }
