#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The lab of docs/how-to/fleet.md: bare Debian servers under their own systemd, BGP routers, and a client in each region.
# The first client is also the control machine. It has Debian's Ansible, and reaches the servers with ssh and sudo.
# CODENAME (bookworm) chooses the Debian release of all machines, and with it the version of Ansible.
# shellcheck disable=SC2034 # variables for the tests
. tests/net/net.sh
. tests/lab/bgp.sh
. tests/net/systemd_machines.sh

CODENAME=${CODENAME:-bookworm}
GUIDE=docs/how-to/fleet.md
VIP=198.51.100.7
LAB_TRANSPORT=bare LAB_BGP_FAST=''
SYSTEM=$(realpath -m "${VM_CACHE:-build/vm}/server-$CODENAME")
VERSION=$(packaging/version.sh) ARCH=$(dpkg --print-architecture)
TOKEN_PATTERN='edge-[A-Za-z0-9_-]{60}'
MACHINES=()

# ---- Machines

on() { # MACHINE COMMAND...
	nsenter -t "$(<"$LAB_DIR/$1/ready")" -m -u -i -n -p -C -r -w env -i -C /root HOME=/root LANG=C.UTF-8 \
		PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin DEBIAN_FRONTEND=noninteractive "${@:2}"
}
root_of() { echo "$LAB_DIR/$1/root"; } # MACHINE

# systemd_init.sh takes /usr from the machine that runs it, so that becomes the server's.
boot() { # SPACE
	local root=$LAB_DIR/$1/root group
	group=$(lab_cgroup "$LAB_TAG")/$1 && mkdir -p "$group" && systemd_make_root "$root" && rm "$root/var/run" &&
		cp -a --remove-destination "$SYSTEM"/{etc,var,home} "$root" &&
		install -D -m 644 "$LAB_DIR/user_key.pub" "$root/home/admin/.ssh/authorized_keys" || exit 1
	# On one processor, wireguard-go spends less on waking its threads.
	install -D -m 644 <(printf '[Service]\nEnvironment=GOMAXPROCS=1\n') "$root/etc/systemd/system/edgefwd.service.d/lab.conf"
	systemd-id128 new >"$root/etc/machine-id"
	echo "$1" >"$root/etc/hostname"
	echo "127.0.1.1 $1" >>"$root/etc/hosts"
	(
		echo $BASHPID >"$group/cgroup.procs" && exec setsid nsenter --net="/run/netns/$(lab_space "$1")" unshare --mount --pid --uts --ipc \
			--cgroup --fork sh -c 'mount --bind "$1/usr" /usr && exec tests/lab/systemd_init.sh "$2"' sh "$SYSTEM" "$root"
	) </dev/null &>"$root.log" &
	disown $!
	soon has_booted "$1" $! || exit 1
	MACHINES+=("$1")
}

# Every server runs the application, which answers with the server's name.
server() { # NAME: REGION-NUMBER
	lab_node "$1" "${1%-*}"
	chown root:root "$LAB_DIR/$1"
	boot "$1"
	lab_app "app-$1" "$1" "$OUT/lab/flows" serve 7000 "$1"
}

power_off() { # MACHINE
	lab_in "$1" ip link set eth0 down
	echo 1 >"$(lab_cgroup "$LAB_TAG")/$1/cgroup.kill"
}

# The first server of each region is its router's neighbor.
start_routers() {
	local region r
	{
		lab_bgp_router 172.20.0.1
		for region in "${LAB_REGIONS[@]}"; do
			r=${LAB_REGION_IDX[$region]}
			lab_bgp_peer "$region" 64400 $((64500 + r)) "172.20.$r.1" "172.20.$r.2" "fd00:ffff:$r::1" all all
		done
	} | lab_bird core
	for region in "${LAB_REGIONS[@]}"; do
		r=${LAB_REGION_IDX[$region]}
		{
			lab_bgp_router "172.20.$r.2"
			lab_bgp_peer core $((64500 + r)) 64400 "172.20.$r.2" "172.20.$r.1" "fd00:ffff:$r::2" all all
			lab_bgp_peer edge $((64500 + r)) 65000 "10.$r.1.1" "10.$r.1.2" "fd00:$r:1::1" all none
		} | lab_bird "r-$region"
	done
}

fleet_up() { # SERVER...
	local name
	tests/ansible/system.sh "$CODENAME" >&2 && packaging/deps.sh ssh-keygen:openssh-client >&2 || lab_die 'no image of a server'
	lab_up
	ssh-keygen -q -t ed25519 -N '' -f "$LAB_DIR/user_key"
	for name in ams fra nyc; do
		lab_region $name
		lab_client c-$name $name
	done
	start_routers
	for name; do server "$name"; done
	boot c-ams
	CLONE=$(root_of c-ams)/root/edge FLEET=$(root_of c-ams)/root/fleet
	install -D -m 600 "$LAB_DIR/user_key" "$(root_of c-ams)/root/.ssh/id_ed25519"
	echo "* $(<"$SYSTEM/etc/ssh/ssh_host_ed25519_key.pub")" >"$(root_of c-ams)/root/.ssh/known_hosts"
	mkdir -p "$CLONE/build/dist" && cp -r packaging "$CLONE" && build_dist "$CLONE/build/dist" || lab_die 'the packages cannot be built'
}

build_dist() { # FOLDER
	local name=$1/edge_${VERSION}_$ARCH
	env -u MAKEFLAGS -u MAKELEVEL DPKG_DEB_COMPRESSOR_TYPE=none make -s deb tarball VERSION="$VERSION" DEB="$name.deb" TARBALL="$name.tar.gz" >/dev/null
}

lab_on_failure() {
	local name
	for name in "${MACHINES[@]}"; do on "$name" journalctl -q --no-pager >"$LAB_DIR/$name/journal.log" 2>&1; done
	keep_logs
}
fleet_end() {
	[ $tap_bad -eq 0 ] || lab_on_failure
	LAB_NODES=()
	tap_end
}
# For a step that the later ones need.
must() { # NAME COMMAND...
	local bad=$tap_bad
	ok "$@"
	[ $tap_bad -eq "$bad" ] || fleet_end
}

# ---- The guide

# Prints the guide's command that has this prompt and matches this pattern. There must be exactly one.
guide_command() { # PROMPT PATTERN
	local command
	command=$(sed -n "s/^$1 //p" $GUIDE | grep -- "$2" | sort -u)
	[ -n "$command" ] && [[ $command != *$'\n'* ]] || lab_die "$GUIDE: got '$command', expected one command with '$2'"
	echo "$command"
}
# Prints the guide's block whose first line is this comment.
guide_file() { awk -v first="# $1" '/^```/ { is_in = 0 } is_in; $0 == first { is_in = 1 }' $GUIDE | grep ''; } # COMMENT

# Runs a command in the clone on the control machine, and answers yes to apt.
control() { on c-ams env -C edge sh -c "$1" <<<y 2>&1 | cat; return "${PIPESTATUS[0]}"; } # COMMAND
follow() { local command && command=$(guide_command '[a-z]*[$#]' "$1") && control "$command"; } # PATTERN

prepare_control() { follow 'install ansible-core' && follow 'cp -r packaging/ansible/example' && follow 'cp -r build/dist'; }

# ---- The playbook

# Runs the guide's command with further options. The output stays in play.log, and all runs are in plays.log.
play() { # OPTION...
	local command status
	command=$(guide_command 'control[$]' 'fleet.yml$') || return
	control "$command ${*@Q}" >"$LAB_DIR/play.log"
	status=$?
	cat <(echo "=== $*") "$LAB_DIR/play.log" >>"$LAB_DIR/plays.log"
	grep -A8 -E '^(fatal|failed|ERROR|\[ERROR)' "$LAB_DIR/play.log" | cut -c1-1500
	return $status
}
play_fails() { # PATTERN OPTION...
	! play "${@:2}" && like "$(<"$LAB_DIR/play.log")" "*$1*" >/dev/null
}
# The hosts that the last run has changed.
changed_hosts() { sed -n 's/^\([a-z0-9-]*\) *: ok=[0-9]* *changed=[1-9].*/\1/p' "$LAB_DIR/play.log" | xargs; }
changes_only() { play "${@:2}" && is "$(changed_hosts)" "$1"; } # HOSTS OPTION...

# Applies Python statements to the inventory. They see its groups as nodes, edges and workers.
edit_inventory() { # STATEMENTS
	on c-ams python3 - <<-PYTHON
		import yaml
		inventory = yaml.safe_load(open("fleet/inventory.yml"))
		nodes = inventory["edge_nodes"]
		edges, workers = nodes["children"]["edges"], nodes["children"]["workers"]
		$1
		yaml.safe_dump(inventory, open("fleet/inventory.yml", "w"), sort_keys=False)
	PYTHON
}

# ---- What the machines and the clients see

# Changes when a daemon restarts or reloads, or when a file of the role changes.
fingerprint() { # MACHINE...
	local name
	for name; do
		on "$name" sh -c 'systemctl show -p InvocationID -p ExecReload edgefwd edged bird | grep -E "InvocationID=.|start_time=\[[A-Z]"
			find /etc/edge /etc/bird -name "*.conf" -printf "%p %T@\n" 2>/dev/null | sort'
	done
	true
}
node_names() { on "$1" edgectl --json node list | jq -r '[.nodes[] | select(.is_removed | not) | .name] | sort | join(" ")'; } # MACHINE
usable_tokens() { on "$1" edgectl --json mesh tokens | jq '[.tokens[] | select(.uses != 0)] | length'; }                      # MACHINE
version_of() { on "$1" edgectl --json status | jq -r '[.version, .forwarder.version] | unique | join(" ")'; }                 # MACHINE
is_served_by() { like "$(udp_whoami "c-$1" $VIP 7000)" "$2"; }                                                                # REGION PATTERN
