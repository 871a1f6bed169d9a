#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Rolling redeploys of three labelled containers on two nodes, under HTTP downloads and 500 DNS queries a second. Each engine follows
# docs/how-to/containers.md: Docker's containers serve for a moment after their stop signal, and Podman's are drained first.
# A client that reuses a source port stays with a drained container, so a query may be lost while that container exits.
# ROUNDS=20 is the long run. With DNS_POLICY=hash=packet no query may be lost.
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
DNS_POLICY=${DNS_POLICY:-}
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

# A container makes the file exits/NAME as its last act. The test makes exits/NAME.stopped when the engine has reported the exit.
mkdir "$LAB_DIR/exits"
deploy() { # ENGINE NODE NAME
	local linger=0
	[ "$1" = pm ] || linger=2
	"$1" "$2" run --detach --pull=never --name "$3" -v "$LAB_DIR/exits:/exits" -l edge.service=web,dns -l edge.dns.port=5353 lab sh -c \
		"serve-dns $3 5353 & serve $3 & trap 'sleep $linger; kill -QUIT \$!; wait \$!; : >/exits/$3; exit' TERM; wait" >/dev/null &&
		soon has_backends fra-1 "$3" .health 'passing passing'
}
retire() { # ENGINE NODE NAME
	[ "$1" = dk ] || lab_ctl "$2" container drain "$3" || return
	"$1" "$2" stop --time 100 "$3" && touch "$LAB_DIR/exits/$3.stopped"
}
# Docker gives the address that has just become free to this container, which has no label.
intrude() { dk fra-1 run --detach --name "stranger-$1" lab sh -c 'serve-dns stranger 5353 & exec serve stranger'; } # ROUND

until_done() { until [ -e "$LAB_DIR/done" ]; do "$@"; done; }
download() { lab_in c curl -s -m 100 -o /dev/null -w '%header{x-backend} %{size_download}\n' http://$VIP/slow; }

# Prints each lost query, unless its source port had a flow at a container that was exiting. A query that was sent before the exit
# can still be on its way, for as long as the slowest answer of that container took.
unexplained_losses() {
	(cd "$LAB_DIR/exits" && stat -c '%n %.3Y' -- *) | awk '
		NR == FNR { moment[$1] = $2 * 1000; next }
		$2 != "lost" { container[$4] = $2; if ($3 > slowest[$2]) slowest[$2] = $3; next }
		{ c = container[$4] }
		!(c in moment) { print "port", $4, "at", $1, "had no flow at a container that has exited"; next }
		$1 < moment[c] - slowest[c] || $1 > moment[c ".stopped"] {
			printf "port %d at %+d ms from the exit of %s, which took %d ms\n", $4, $1 - moment[c], c, moment[c ".stopped"] - moment[c]
		}' - "$LAB_DIR/queries"
}

for place in "${PLACES[@]}"; do
	read -r engine node name <<<"$place"
	ok "$name-0 is deployed" deploy "$engine" "$node" "$name-0"
done
# A new mesh writes its first maps after about two seconds, and the containers can be up sooner.
answers() { like "$(dns c $VIP 53)" '[abc]-0' && like "$(web c $VIP /)" '[abc]-0 *'; }
ok 'the VIP answers' soon answers
ok 'both nodes have written their maps' lab_ctl fra-1 wait --converged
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
# After a lost query, dnsprobe sends nothing for 2 s. The last container may have started in that pause.
lab_in c "$OUT/lab/dnsprobe" $VIP 53 whoami.lab 1 2 >>"$LAB_DIR/queries" 2>/dev/null

stops=$((ROUNDS * ${#PLACES[@]}))
cat "$LAB_DIR"/downloads.* >"$LAB_DIR/all"
lost=$(grep -c ' lost ' "$LAB_DIR/queries")
echo "# $stops stops, $(wc -l <"$LAB_DIR/all") downloads, $(wc -l <"$LAB_DIR/queries") queries, $lost lost"
ok 'there were downloads' test "$(wc -l <"$LAB_DIR/all")" -gt $DOWNLOADS
ok 'every download is whole, and from a labelled container' is "$(grep -vxE '[abc]-[0-9]+ 2000000' "$LAB_DIR/all")" ''
ok 'every container has answered queries, and no other one' is "$(awk '$2 != "lost" { print $2 }' "$LAB_DIR/queries" | sort -u)" \
	"$(for round in $(seq 0 "$ROUNDS"); do printf "%s-$round\n" a b c; done | sort)"
if [ "$DNS_POLICY" = hash=packet ]; then
	ok 'no query is lost' is "$lost" 0
else
	ok 'a query is lost only at a container that is exiting' is "$(unexplained_losses 2>&1)" ''
fi
ok 'no problem is left' soon lab_ctl fra-1 status --check
tap_end
