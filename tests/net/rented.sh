#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Bare machines around one router, the "internet": rented servers, homes behind NAT, and a client at 192.0.2.18 and 2001:db8:c::18.
# shellcheck source=tests/net/net.sh
. tests/net/net.sh

CLIENT=192.0.2.18
CLIENT6=2001:db8:c::18
SSHD_CACHE=$PWD/build/sshd-package

attach() { # SPACE INTERFACE ROUTER ADDRESS [ADDRESS6]: the router has the subnet's first address
	lab_link "$3" "$1" "$1" "$2"
	lab_addr "$3" "$1" "${4%.*}.1/24"
	lab_addr "$1" "$2" "$4/24"
	lab_in "$1" ip route add default via "${4%.*}.1"
	[ -n "${5:-}" ] || return 0
	lab_addr "$3" "$1" "${5%:*}:1/64"
	lab_addr "$1" "$2" "$5/64"
	lab_in "$1" ip -6 route add default via "${5%:*}:1"
}

machine() { # NAME ROUTER ADDRESS [ADDRESS6]
	lab_add_space "$1"
	attach "$1" eth0 "${@:2}"
	mkdir "$LAB_DIR/$1"
	lab_in "$1" unshare -m -u tests/lab/machine.sh "$LAB_DIR/$1" "$1" >"$LAB_DIR/$1/machine.log" 2>&1 &
	lab_wait "machine $1" 20 test -s "$LAB_DIR/$1/ready" || exit 1
}

internet() {
	lab_up
	lab_router internet
	lab_add_space client
	attach client eth0 internet $CLIENT $CLIENT6
}

# The router gives each flow a random port, and lets nothing in but replies.
nat_router() { # NAME PUBLIC-ADDRESS
	lab_router "$1"
	attach "$1" wan internet "$2"
	lab_in "$1" nft -f - <<-RULES || lab_die 'nft: no NAT'
		table ip home {
			chain out { type nat hook postrouting priority srcnat; oifname wan masquerade random; }
			chain in { type filter hook forward priority 0; iifname wan ct state new drop; }
		}
	RULES
}

home() { # NAME PUBLIC-ADDRESS ADDRESS
	nat_router "r-$1" "$2"
	machine "$1" "r-$1" "$3"
}

renumber() { # MACHINE ADDRESS: in the same subnet
	lab_in "$1" ip -4 address flush dev eth0
	lab_addr "$1" eth0 "$2/24"
	lab_in "$1" ip route add default via "${2%.*}.1"
}

cloud() { # NAME PUBLIC-ADDRESS ADDRESS: one-to-one NAT
	lab_router "r-$1"
	attach "r-$1" wan internet "$2"
	machine "$1" "r-$1" "$3"
	lab_in "r-$1" nft -f - <<-RULES || lab_die 'nft: no NAT'
		table ip cloud {
			chain in { type nat hook prerouting priority dstnat; iifname wan dnat to $3; }
			chain out { type nat hook postrouting priority srcnat; oifname wan snat to $2; }
		}
	RULES
}

# Unpacks packages whose installation would give this machine a service, a user or a firewall. FINISH runs once in the folder.
unpack_packages() ( # FOLDER FINISH PACKAGE...
	mkdir -p "$1" && cd "$1" && exec 9>lock && flock 9 || exit
	[ ! -e unpacked ] || exit 0
	rm -f ./*.deb
	download() { apt-get -qq -o APT::Sandbox::User=root download "$@"; }
	download "${@:3}" || { apt-get -qq update && download "${@:3}"; } || exit
	for deb in ./*.deb; do dpkg-deb -x "$deb" . || exit; done
	"$2" && touch unpacked
)
unpack_sshd() { packaging/deps.sh ssh:openssh-client && unpack_packages "$SSHD_CACHE" true openssh-server libwrap0 libnsl2; }

# sshd on port 22 of a machine. It admits the lab's user and the lab's key alone.
start_sshd() { # MACHINE
	local dir=$LAB_DIR/$1 libs
	unpack_sshd >&2 || lab_die 'openssh-server: cannot be unpacked'
	ssh-keygen -q -t ed25519 -N '' -f "$dir/host_key"
	[ -e "$LAB_DIR/user_key" ] || ssh-keygen -q -t ed25519 -N '' -f "$LAB_DIR/user_key"
	install -m 644 "$LAB_DIR/user_key.pub" "$dir/authorized_keys"
	echo "* $(<"$dir/host_key.pub")" >>"$LAB_DIR/known_hosts"
	grep -q '^sshd:' "$dir/etc/passwd" || echo 'sshd:*:995:65534::/run/sshd:/usr/sbin/nologin' >>"$dir/etc/passwd"
	echo 'lab-admin:*:60996:65534::/:/bin/sh' >>"$dir/etc/passwd"
	printf '%s\n' 'HostKey /mnt/host_key' 'AuthorizedKeysFile /mnt/authorized_keys' 'AllowUsers lab-admin' \
		'AuthenticationMethods publickey' 'StrictModes no' 'PidFile none' >"$dir/sshd_config"
	libs=$(find "$SSHD_CACHE" -name '*.so.*' -printf '%h:')
	on "$1" mkdir /run/sshd
	on "$1" env "LD_LIBRARY_PATH=${libs%:}" "$SSHD_CACHE/usr/sbin/sshd" -f /mnt/sshd_config -E /mnt/sshd.log ||
		lab_die "sshd: $(cat "$dir/sshd.log")"
}

login() { # ADDRESS COMMAND...: from the client
	lab_in client ssh -F /dev/null -i "$LAB_DIR/user_key" -o IdentitiesOnly=yes -o IdentityAgent=none -o BatchMode=yes \
		-o "UserKnownHostsFile=$LAB_DIR/known_hosts" -o ConnectTimeout=20 "lab-admin@$1" "${@:2}"
}

problems() { on "$1" edgectl --json status | jq -rn 'input.problem_list[].text' 2>&1; } # MACHINE

no_problems() { # MACHINE...
	local name
	for name; do is "$name: $(problems "$name")" "$name: " || return 1; done
}

# lab_wait with the command as its description.
eventually() { lab_wait "${*:2}" "$@"; } # SECONDS COMMAND...

# The machines vps and home of docs/tutorial/two-machines.md, with their service on port 7000.
TUTORIAL_VIP=203.0.113.10
tutorial_up() {
	local token
	internet
	machine vps internet $TUTORIAL_VIP
	home home 198.51.100.7 192.168.1.20
	lab_app hello home "$OUT/lab/flows" serve 7000 home
	token=$(on vps edgectl --json mesh init --region ams --share $TUTORIAL_VIP | jq -er .token) &&
		on home edgectl mesh join "$token" --region home &&
		on home edgectl service add hello --vip shared --port udp/7000 --port tcp/7000 &&
		on home edgectl backend add hello 192.168.1.20:7000 && soon tutorial_answers && prioritize vps && prioritize home
}
# Gives edged and wireguard-go a high priority, as lab_start does, so that other tests do not delay the probes.
prioritize() { # MACHINE
	pgrep -w --ns "$(<"$LAB_DIR/$1/ready")" --nslist mnt -x 'edged|wireguard-go' | xargs renice -n -15 -p
}
tutorial_answers() { is "$(udp_whoami client $TUTORIAL_VIP 7000)" home; }

# The machine stops without a word to its peers. Its files stay.
power_off() { # MACHINE
	lab_in "$1" ip link set eth0 down
	on "$1" sh -c 'touch /run/edged.stopped /run/edgefwd.stopped && systemctl kill -s KILL edged edgefwd'
}
peer_count() { on "$1" wg show edge0 peers | wc -l; } # MACHINE
node_names() { on "$1" edgectl --json node list | jq -r '[.nodes[].name] | sort | join(" ")'; } # MACHINE
