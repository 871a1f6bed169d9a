#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The image's entry point. It does what the systemd units and the package's scripts do on a host.
set -u
token_file=/run/secrets/edge-token
requests=/run/wireguard/requests # a pipe, through which `run` asks `wireguard` for the device

usage() {
	cat <<-TEXT
		usage: edge-container COMMAND
		  setup init|join OPTION...   write /etc/edge with the options of edgectl mesh init or join, or update it
		  run [init|join OPTION...]   set the node up if options are given, and run its daemons; a stop keeps it forwarding
		  wireguard                   run wireguard-go for the node, if the kernel has no WireGuard
		  leave [FOLDER...]           take the stopped node out of the mesh, undo its changes to the host, and delete these folders
		  PROGRAM [ARGUMENT...]       run another program, such as edgectl
		join reads its token from $token_file. EDGE_SETTINGS may hold further sections for edge.conf.
	TEXT
}
say() { echo "edge-container: $*" >&2; }

# Process 1 gets only the signals that it handles, and a shell handles them only during `wait`.
in_background() { # COMMAND...
	{ "$@" <&3 3<&- & } 3<&0
	wait $!
}
trap 'exit 143' TERM INT

# The lock lasts until this process and its children have ended.
lock() { # DESCRIPTOR node|wireguard
	chmod 700 /run/wireguard && eval "exec $1>/run/wireguard/$2.lock" || exit
	flock -n "$1" && return
	say "waiting for the $2 container on this machine to stop"
	in_background flock "$1" || exit
}

# ---- setup

# Kubernetes allows longer names than edge, and they often differ only at their ends.
node_name() { # NAME
	if [ ${#1} -le 31 ]; then
		echo "$1"
	else
		printf '%.22s-%.8s\n' "$1" "$(echo "$1" | sha256sum)"
	fi | tr . -
}

settings() {
	printf '%s\n' "${EDGE_SETTINGS:-}"
	[ -n "${KUBERNETES_NODE:-}" ] || return 0
	printf '[kubernetes]\nnode = %s\n' "$KUBERNETES_NODE"
	for address in $(echo "$KUBERNETES_ADDRESSES" | tr , ' '); do echo "address = $address"; done
}

give_to_edge() { [ ! -O "$2" ] || { chmod "$1" "$2" && chown edge:edge "$2"; }; } # MODE FOLDER

setup() { # init|join OPTION...
	input=/dev/null
	case ${1:-} in
	init) ;;
	join)
		input=$token_file
		[ -f $input ] || { say "$input is missing; expected a token from 'edgectl mesh invite' in it"; exit 1; }
		set -- "$@" -
		;;
	*) say "got '${1:-}', expected init or join"; exit 2 ;;
	esac
	[ -z "${KUBERNETES_NODE:-}" ] || set -- "$@" --name "$(node_name "$KUBERNETES_PREFIX-$KUBERNETES_NODE")"
	give_to_edge 750 /var/lib/edge && give_to_edge 755 /run/edge || exit
	edgectl mesh "$@" --reconfigure --no-start --append /dev/fd/3 <$input 3<<-TEXT || exit
		$(settings)
	TEXT
	edged --restrict-keys || exit
	# edgekube and edgelabels read this copy, so their containers need no access to the keys.
	install -m 644 /etc/edge/edge.conf /run/edge/edge.conf || exit
}

# ---- run

has_device() { ip link show dev "$1" >/dev/null 2>&1; }
make_pipe() { mkfifo -m 600 $requests 2>/dev/null || [ -p $requests ] || exit; }

# edgefwd would start wireguard-go by itself, but that process and its tunnels would end with this container.
start_edgefwd() {
	if ! has_device edge0 && ! ip link add dev edge0 type wireguard 2>/dev/null; then
		say "the kernel has no WireGuard; waiting for the container that runs wireguard-go (with Helm, set wireguardImage)"
		make_pipe
		echo >$requests
		for _ in $(seq 100); do
			[ -S /run/wireguard/edge0.sock ] && break
			sleep 0.1
		done
		has_device edge0 || { say 'wireguard-go has not created edge0; see the log of its container'; exit 1; }
	fi
	exec edgefwd
}

# Like systemd, this starts edged when edgefwd is ready, or after 90 s.
start_edged() {
	for _ in $(seq 450); do
		grep -q /run/edge/edgefwd.sock /proc/net/unix && break
		sleep 0.2
	done
	exec edged
}

# Starts the command again whenever it ends. Run it in the background; SIGTERM makes it stop the command with SIGNAL.
keep() { # SIGNAL COMMAND
	signal=$1 child='' is_stopping=''
	trap 'is_stopping=1; kill -s $signal $child 2>/dev/null' TERM
	until [ "$is_stopping" ]; do
		"$2" &
		child=$!
		[ -z "$is_stopping" ] || kill -s "$signal" $child
		wait $child
		[ "$is_stopping" ] || sleep 1
	done
	wait
}

stop() { kill "$1" 2>/dev/null; wait "$1"; } # PID

run() { # [init|join OPTION...]
	[ $# -eq 0 ] || setup "$@"
	[ -e /etc/edge/edge.conf ] || { say 'this node is not set up; expected init or join, with their options'; exit 2; }
	keep TERM start_edgefwd &
	forwarder=$!
	# SIGTERM would make edged leave the mesh.
	keep USR1 start_edged &
	daemon=$!
	trap 'stop $daemon; stop $forwarder; exit 0' TERM INT
	wait
}

# ---- wireguard

# The device is created only on request, so that edgefwd sees a lost device go, and sets the next one up.
wireguard() {
	trap 'exit 0' TERM INT
	make_pipe
	say 'wireguard-go starts when a node asks for it, which happens only if the kernel has no WireGuard'
	while in_background cat $requests >/dev/null; do
		rm -f /run/wireguard/edge0.sock
		in_background env WG_PROCESS_FOREGROUND=1 wireguard-go edge0
	done
	exit 1
}

# ---- leave

hears_mesh() {
	edgectl --json node list 2>/dev/null |
		jq -en 'input.nodes | length == 1 or any((.is_self | not) and .heard_ms != null)' >/dev/null 2>&1
}

# Only a running edged can tell the other nodes.
say_goodbye() {
	edgefwd &
	forwarder=$!
	start_edged &
	daemon=$!
	for _ in $(seq 60); do
		hears_mesh && break
		sleep 1
	done
	hears_mesh || say 'no other node responds, so the mesh will see this node as dead'
	sleep 1 # for the tunnels to the remaining nodes
	stop $daemon
	stop $forwarder
}

leave() { # FOLDER...
	# Without a configuration, any device and any programs belong to another installation.
	if [ -e /etc/edge/edge.conf ]; then
		give_to_edge 755 /run/edge
		say_goodbye
		env -u EDGE_IMAGE edgectl mesh leave --yes || exit
		! has_device edge-join || ip link del dev edge-join
	fi
	rm -rf -- /run/edge/* "$@"
}

command=${1:---help}
[ $# -eq 0 ] || shift
case $command in
setup) lock 8 node && setup "$@" ;;
run) lock 8 node && run "$@" ;;
wireguard) lock 9 wireguard && wireguard ;;
leave) lock 8 node && lock 9 wireguard && leave "$@" ;;
--help | -h) usage ;;
*) in_background "$command" "$@" ;;
esac
