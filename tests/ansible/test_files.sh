#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The checks of the role that need no machines: the linters, the guide's inventory, and the files that the templates make of unusual
# values. `make test-ansible` runs the playbook.
# Long: it installs Ansible
# Idle: it reads no clock
set -u
# shellcheck source=tests/lib/tap.sh
. tests/lib/tap.sh
packaging/deps.sh ansible-playbook:ansible-core ansible-lint:ansible-lint >&2 || exit 1
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
export HOME=$dir XDG_CACHE_HOME=$dir LC_ALL=C.UTF-8 ANSIBLE_ROLES_PATH=$PWD/packaging/ansible/roles ANSIBLE_PIPELINING=true
exec </dev/null

# ansible-lint includes the syntax check and yamllint. Its findings depend on its version, so only Debian 12's decide.
lint() {
	cd packaging/ansible || return
	if grep -qx 'VERSION_CODENAME=bookworm' /etc/os-release; then
		ansible-lint --offline --strict --nocolor fleet.yml example/inventory.yml ../cloud-init/worker.yml
	else
		ansible-playbook -i example/inventory.yml --syntax-check fleet.yml
	fi
}
ok 'the playbook passes the syntax check and the linters' lint
ok 'the guide shows the example inventory' diff packaging/ansible/example/inventory.yml \
	<(sed -n '/^# Nine machines/,/^```/p' docs/how-to/fleet.md | sed '$d')

cat >"$dir/before.conf" <<'CONF'
[node]
name = ams-1
[Edge] ; by hand
VIP-Prefix = 192.0.2.0/24
announce = prefix
[mesh]
endpoint = 10.1.1.2:51820
[edge]
vip_prefix = 203.0.113.0/24
public = eth1
CONF
cat >"$dir/values.yml" <<'YAML'
edge_endpoint: "2001:db8::2"
edge_vip_prefixes: [198.51.100.0/24, "2001:db8:100::/48"]
edge_announce: []
edge_config: {monitor: {listen: off}, mesh: {mtu: 1400}}
edge_services: {web: {check: 'http:path=/a#b,expect="x" ; y', protect: yes, pps: 0}}
edge_bgp_as: 4200000000
edge_bgp_router_id: 10.1.1.2
edge_bgp_next_hop6: "2001:db8::2"
edge_bgp_bfd_ms: 50
edge_bgp_neighbors: [{address: 10.1.1.1, as: 64501, password: "a;b}#c"}, {address: "2001:db8:f::1", as: 64502, multihop: 2}]
YAML
render() { ansible-playbook -i localhost, -c local -e "out=$dir" -e "@$dir/values.yml" "$@" tests/ansible/render.yml; }
refuses() { local output && ! output=$(render -e "$1" 2>&1) && for text in "${@:2}"; do grep -F "$text" <<<"$output" || return; done; } # JSON TEXT...

ok 'the templates render' render
ok '... edge.conf changes only in the keys of the inventory' diff - "$dir/edge.conf" <<'CONF'
[node]
name = ams-1
[Edge] ; by hand
vip_prefix = 198.51.100.0/24
vip_prefix = 2001:db8:100::/48
[mesh]
mtu = 1400
endpoint = [2001:db8::2]:51820
[edge]
public = eth1

[monitor]
listen = off
CONF
ok "... a service's values are quoted" diff - <(tail -n 3 "$dir/services.conf") <<'CONF'
check = "http:path=/a#b,expect=""x"" ; y"
protect = on
pps = 0
CONF
ok '... and BIRD accepts BFD, a password, multihop and both families' env "PATH=$PATH:/usr/sbin" bird -p -c "$dir/bird.conf"
ok 'values that would add syntax are refused' refuses \
	'{"edge_announce": "vips\n[node]", "edge_bgp_as": "1; include", "edge_services": {"a] b": {}}}' \
	'edge.conf: announce: got' 'edge_bgp_as: got' 'edge_services: got'
tap_end
