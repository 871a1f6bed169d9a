#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# `mesh init` and `mesh join` refuse mistakes before they write a file or use a token. A token reaches only the join service,
# and neither a token nor a key is visible to other users.
# Long: it sets up two machines and restarts edged
. tests/net/net.sh

LAB_TRANSPORT=bare
lab_up
for m in ams-1 fra-1; do
	lab_region "${m%-*}"
	lab_node $m "${m%-*}"
	lab_in $m unshare -m -u tests/lab/machine.sh "$LAB_DIR/$m" $m >"$LAB_DIR/$m/machine.log" 2>&1 &
done
for m in ams-1 fra-1; do lab_wait "machine $m" 90 test -s "$LAB_DIR/$m/ready" || exit 1; done
is_untouched() { ! on "$1" test -e /etc/edge/edge.conf -o -e /etc/edge/cluster.key -o -e /etc/edge/wireguard.key && ! on "$1" ip link show edge-join 2>/dev/null; }
refused() { # MACHINE TEXT ARGUMENT...
	on "$1" edgectl mesh "${@:3}" >"$LAB_DIR/said" 2>&1
	local rc=$?
	cat "$LAB_DIR/said"
	[ "$rc" = 1 ] && grep -qF -- "$2" "$LAB_DIR/said" && is_untouched "$1"
}
init_refused() { refused ams-1 "$1" init --region ams "${@:2}"; }

# ---- mistakes on this machine
ok 'a missing interface' init_refused "'ens3' is not an Ethernet interface of this machine, which has: eth0" --public ens3
ok 'a pattern that matches nothing' init_refused "'ens*'" --uplink 'ens*'
ok 'an interface without Ethernet' init_refused "'lo'" --public lo
ok 'a bridge that is not Ethernet' init_refused "'lo' is not an Ethernet interface" --bridge lo
ok 'a bad name' init_refused '--name' --name Ams_1
ok 'a link-local endpoint' init_refused '--endpoint' --endpoint fe80::1
is_listening() { lab_in ams-1 ss -Htuln "sport = $1" | grep -q .; }
port_refused() { # PORT SOCAT-ADDRESS
	lab_app "port-$1" ams-1 socat -u "$2" /dev/null
	lab_wait "port $1" 20 is_listening "$1" && init_refused "port $1"
	local rc=$?
	lab_app_kill "port-$1"
	return "$rc"
}
ok "WireGuard's port is in use" port_refused 51820 UDP4-RECV:51820
ok 'the gossip port is in use' port_refused 7946 TCP6-LISTEN:7946
on ams-1 mount --bind /dev/null "$(command -v wg)"
ok 'wg cannot be run' init_refused wireguard-tools
on ams-1 umount "$(command -v wg)"
on ams-1 install -D /dev/null /var/lib/edge/edge.db
ok 'the database of another mesh is left' init_refused edge.db
on ams-1 rm -r /var/lib/edge

# ---- the join line, and the keys
on ams-1 edgectl mesh init --region ams --public 'eth*' --vip-prefix 198.51.100.0/24 --bridge 'docker*' --bridge podman0 >"$LAB_DIR/line" 2>/dev/null
ok 'the join line has the options of an edge' grep -xE "edgectl mesh join edge-[^ ]+ --region REGION --public 'eth\*' --vip-prefix 198.51.100.0/24" "$LAB_DIR/line"
token_peers() { is "$(on ams-1 wg show edge0 allowed-ips | grep -cE ':ffff(:[0-9a-f]*){3}/')" "$1"; }
on ams-1 edgectl mesh revoke "$(on ams-1 edgectl --json mesh tokens | jq -r '.tokens[0].id')" >/dev/null
ok 'a revoked token has no peer' lab_wait 'its removal' 20 token_peers 0
as_member() { on ams-1 setpriv --reuid 4242 --regid 4242 --groups "$(on ams-1 id -g edge)" "$@"; }
on ams-1 install "$OUT/edgectl" /run/edgectl
ok 'a member of group edge cannot create a token' like "$(as_member /run/edgectl mesh invite 2>&1)" '*only root*'
readable_keys() {
	on ams-1 test -s /etc/edge/cluster.key -a -s /etc/edge/wireguard.key -a -s /var/lib/edge/node.key || echo 'a key is missing'
	as_member find /etc/edge /var/lib/edge -type f -readable ! -name edge.conf | sort | xargs
}
ok 'a member of group edge can read no key and no state' is "$(readable_keys)" ''
share_keys() { on ams-1 sh -c 'chown root:edge /etc/edge/*.key && chmod 640 /etc/edge/*.key'; }
share_keys
ok "with an older release's permissions it can" is "$(readable_keys)" '/etc/edge/cluster.key /etc/edge/wireguard.key'
# As the unit does it: root restricts the keys, and user edge then reads the cluster key.
read -ra before_start < <(sed -n 's,^ExecStartPre=-+@PREFIX@/sbin/,,p' packaging/edged.service)
on ams-1 "${before_start[@]}" 2>/dev/null
ok "the unit's first command takes that away" is "$(readable_keys)" ''
ok '... and leaves the cluster key to user edge' on ams-1 setpriv --reuid edge --regid edge --clear-groups test -r /etc/edge/cluster.key
on ams-1 sh -c 'install -m 640 -g edge /etc/passwd /etc/other && sed s,/etc/edge/cluster.key,/etc/other, /etc/edge/edge.conf >/etc/other.conf'
on ams-1 edged --restrict-keys -c /etc/other.conf
ok 'a file that holds no key keeps its owner' is "$(on ams-1 stat -c '%U %a' /etc/other)" 'root 640'

# ---- mistakes that concern the mesh
token=$(on ams-1 edgectl --json mesh invite | jq -r .token)
ok 'a truncated token' refused fra-1 truncated join "${token%????}" --region fra
ok 'the placeholder for the region' refused fra-1 'replace REGION' join "$token" --region REGION
ok 'a name that is taken' refused fra-1 'already has a node named ams-1' join "$token" --region fra --name ams-1
ok "the inviting node's endpoint" refused fra-1 'belongs to the inviting node' join "$token" --region fra \
	--endpoint "$(on ams-1 sed -n 's/^endpoint = //p' /etc/edge/edge.conf)"
on fra-1 sh -c 'mkdir -p /etc/edge/services.d && echo nonsense >/etc/edge/services.d/x.conf'
ok 'a file that edged would refuse' refused fra-1 x.conf join "$token" --region fra
on fra-1 rm -r /etc/edge
ok 'none of them has used the token' is "$(on ams-1 edgectl --json mesh tokens | jq -c '[.tokens[].uses]')" '[1]'

# ---- the tunnel: while edged is stopped, `mesh join` keeps it open
address=$(on ams-1 sed -n 's/^address = //p' /etc/edge/edge.conf)
lab_app private ams-1 socat TCP6-LISTEN:5432,fork,reuseaddr 'SYSTEM:echo private'
lab_wait 'the listener' 20 is_listening 5432
expiry=$(($(date +%s) + 7))
on ams-1 edgectl mesh invite --for 6 >/dev/null 2>&1
ok 'each token has a peer' lab_wait 'the peers' 5 token_peers 2
on ams-1 systemctl stop --now edged
on fra-1 edgectl mesh join "$token" --region fra --no-start >"$LAB_DIR/waiting" 2>&1 &
waiting=$!
has_tunnel() { on fra-1 wg show edge-join latest-handshakes 2>/dev/null | grep -qv '	0$'; }
ok 'a token opens its tunnel' lab_wait 'a handshake' 20 has_tunnel
joiner=$(pgrep --ns "$(<"$LAB_DIR/fra-1/ready")" --nslist mnt -x edgectl)
ok 'the process list does not show the token' is "$(grep -acF "$token" "/proc/$joiner/cmdline")" 0
ok 'the tunnel reaches no other socket' is "$(on fra-1 timeout 2 socat -u "TCP6:[$address]:5432" - 2>/dev/null)" ''
kill -TERM "$joiner"
wait $waiting
ok 'an interrupted join leaves nothing behind' is_untouched fra-1
has_expired() { [ "$(date +%s)" -ge "$expiry" ]; }
lab_wait 'the short token to expire' 10 has_expired
share_keys
on ams-1 systemctl start edged
lab_wait edged 30 on ams-1 edgectl mesh tokens
ok 'a token that expired while edged was stopped loses its peer' lab_wait 'its removal' 20 token_peers 1
ok 'edged restricts the keys when root starts it' is "$(readable_keys)" ''
was_dropped() { on ams-1 edgectl --json stats | jq -e '.reasons[] | select(.name == "join_only") | .packets > 0'; }
ok 'the forwarder has counted the stray packets' lab_wait 'the counter' 10 was_dropped
from_stdin() { echo "edgectl mesh join $token --region REGION" | on fra-1 edgectl mesh join - --region fra --no-start; }
ok 'the other token has survived, and is read from stdin' from_stdin
if [ $tap_bad -ne 0 ]; then tail -n 15 "$LAB_DIR"/*-1/*.log | sed 's/^/# /'; fi
LAB_NODES=()
tap_end
