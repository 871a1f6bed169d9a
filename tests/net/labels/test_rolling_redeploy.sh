#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Rolling redeploys of three labelled containers on two nodes, under HTTP downloads and 500 DNS queries a second. Each engine follows
# docs/how-to/containers.md: Docker's containers serve for a moment after their stop signal, and Podman's are drained first.
# ROUNDS=20 is the long run. DNS_POLICY= tests the default policy, under which a client that reuses a port stays until the exit.
# Long: it starts two container engines, and replaces each container several times
# Limit: 900 s: the engines are slow on a busy machine
# Alone: a lost query has to be the doing of a stop.
. tests/net/net.sh
# shellcheck source=tests/net/engines.sh
. tests/net/engines.sh
# shellcheck source=tests/net/labels.sh
. tests/net/labels.sh

VIP=198.51.100.80
ROUNDS=${ROUNDS:-2}
DNS_POLICY=${DNS_POLICY-hash=packet}
DOWNLOADS=6
PLACES=('dk fra-1 a' 'dk fra-1 b' 'pm fra-2 c')
lab_up
lab_region fra
lab_node fra-1 fra
lab_node fra-2 fra
lab_client c fra
lab_mesh
labels_conf fra-1 'web dns' docker
labels_conf fra-2 'web dns' podman
lab_start_all
lab_docker fra-1
lab_podman fra-2
labels_start fra-1
labels_start fra-2
lab_ctl fra-1 service add web --vip $VIP --port tcp/80 >/dev/null
lab_ctl fra-1 service add dns --vip $VIP --port udp/53 >/dev/null
[ -z "$DNS_POLICY" ] || lab_ctl fra-1 service set dns "$DNS_POLICY" >/dev/null

deploy() { # ENGINE NODE NAME
	local linger=0
	[ "$1" = pm ] || linger=2
	"$1" "$2" run --detach --pull=never --name "$3" -l edge.service=web,dns -l edge.dns.port=5353 lab sh -c \
		"serve-dns $3 5353 & serve $3 & trap 'sleep $linger; kill -QUIT \$!; wait \$!; exit' TERM; wait" >/dev/null &&
		soon has_backends fra-1 "$3" .health 'passing passing'
}
retire() { # ENGINE NODE NAME
	[ "$1" = dk ] || lab_ctl "$2" container drain "$3" || return
	"$1" "$2" stop --time 100 "$3"
}
# Docker gives the address that has just become free to this container, which has no label.
intrude() { dk fra-1 run --detach --name "stranger-$1" lab sh -c 'serve-dns stranger 5353 & exec serve stranger'; } # ROUND

until_done() { until [ -e "$LAB_DIR/done" ]; do "$@"; done; }
download() { lab_in c curl -s -m 100 -o /dev/null -w '%header{x-backend} %{size_download}\n' http://$VIP/slow; }

for place in "${PLACES[@]}"; do
	read -r engine node name <<<"$place"
	ok "$name-0 is deployed" deploy "$engine" "$node" "$name-0"
done
load=()
for i in $(seq $DOWNLOADS); do
	until_done download >"$LAB_DIR/downloads.$i" &
	load+=($!)
done
until_done lab_in c "$OUT/lab/dnsprobe" $VIP 53 whoami.lab 5 2 >"$LAB_DIR/queries" 2>/dev/null &
load+=($!)

for round in $(seq "$ROUNDS"); do
	for place in "${PLACES[@]}"; do
		read -r engine node name <<<"$place"
		ok "$name-$round is deployed" deploy "$engine" "$node" "$name-$round"
		ok "$name-$((round - 1)) is stopped" retire "$engine" "$node" "$name-$((round - 1))"
		[ "$name" != a ] || ok 'another container takes its address' intrude "$round"
	done
	dk fra-1 rm --force "stranger-$round" {a,b}-$((round - 1)) >/dev/null
done
touch "$LAB_DIR/done"
wait "${load[@]}"

stops=$((ROUNDS * ${#PLACES[@]}))
cat "$LAB_DIR"/downloads.* >"$LAB_DIR/all"
lost=$(grep -c ' lost ' "$LAB_DIR/queries")
echo "# $stops stops, $(wc -l <"$LAB_DIR/all") downloads, $(wc -l <"$LAB_DIR/queries") queries, $lost lost"
ok 'there were downloads' test "$(wc -l <"$LAB_DIR/all")" -gt $DOWNLOADS
ok 'every download is whole, and from a labelled container' is "$(grep -vxE '[abc]-[0-9]+ 2000000' "$LAB_DIR/all")" ''
ok 'every container has answered queries, and no other one' is "$(awk '$2 != "lost" { print $2 }' "$LAB_DIR/queries" | sort -u)" \
	"$(for round in $(seq 0 "$ROUNDS"); do printf "%s-$round\n" a b c; done | sort)"
ok 'at most one query is lost for each stop' test "$lost" -le $stops
ok 'no problem is left' soon lab_ctl fra-1 status --check
tap_end
