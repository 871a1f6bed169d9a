# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""The faults of tunnels and machines. Each strikes all services of a round at once."""

import ephemeral
import mistakes
import paths
import series
from faults import DETOUR_S, INTERNET, Fault
from mesh import EDGE, HOME, OUT, ROUTER, WORKER
from oracle import BYPASS_S
from steps import added, deleted, full_queue, kubernetes_away, nft, no_gre, program
from steps import only_gossip, repaired_in_turn, shell, vpn

WIREGUARD = "udp dport 51820"
TO_WORKER = f"ip saddr 10.1.1.2 ip daddr 10.1.2.2 {WIREGUARD}"
TO_EDGE = f"ip saddr 10.1.2.2 ip daddr 10.1.1.2 {WIREGUARD}"
ALLOWED_IPS = "wg set {worker_mesh} peer {edge_key} allowed-ips "

MESH_FAULTS = {}


def on_worker(backend):
    return backend.node.name == WORKER


def at_worker(one, other):
    return WORKER in (one.name, other.name)


def edge_and_worker(one, other):
    return {one.name, other.name} == {EDGE, WORKER}


def fra_and_nyc(one, other):
    return {one.region, other.region} == {HOME, "nyc"}


def fault(group, name, hops, *steps, hits=on_worker, **options):
    options.update(group=group, hits=hits)
    MESH_FAULTS[name] = Fault(name, hops.split(), steps, **options)


def tunnel_fault(name, damage, needs="", **options):
    options.update(needs=f"mesh!=site {needs}", ends=True)
    fault("tunnel", f"tunnel-{name}", "tunnel", damage, **options)


# ---- The tunnel between EDGE and WORKER

CUT_FROM_EDGE = nft(ROUTER, "forward", f"{TO_WORKER} drop; {TO_EDGE} drop")
for name, damage in {
    "cut": CUT_FROM_EDGE,
    "cut-to-worker": nft(WORKER, "input", f"{TO_WORKER} drop"),
    "cut-to-edge": nft(EDGE, "input", f"{TO_EDGE} reject"),
    "no-route": added(EDGE, "ip route add unreachable 10.1.2.2"),
}.items():
    tunnel_fault(name, damage, cuts=edge_and_worker)
CLOSED = nft(WORKER, "input", f"{WIREGUARD} drop")
tunnel_fault("port-closed", CLOSED, cuts=at_worker)
damage = repaired_in_turn(CLOSED, CUT_FROM_EDGE, 3)
tunnel_fault("edge-last", damage, cuts=at_worker)
tunnel_fault("full-queue", full_queue(WORKER, "{worker_mesh}"), cuts=at_worker)
# These also stop the replies of EDGE's backends to other edges.
for name, shaper, needs in [
    ("gre-to-worker", no_gre, "origin=home"),
    ("only-gossip", only_gossip, "origin=home old=none"),
]:
    damage = shaper(EDGE, "{edge_mesh}")
    tunnel_fault(name, damage, needs, hits=lambda backend: backend.node.name != EDGE)
tunnel_fault("gre-to-edge", no_gre(WORKER, "{worker_mesh}"))
tunnel_fault(
    "allowed-ips",
    shell(WORKER, ALLOWED_IPS + "10.77.9.9", ALLOWED_IPS + "10.77.1.1,fd77::1:1"),
    needs="mesh=manual",
    cuts=edge_and_worker,
)
for name, packets in {"to-worker": TO_WORKER, "to-edge": TO_EDGE}.items():
    damage = nft(ROUTER, "forward", f"{packets} meta length > 1100 drop")
    tunnel_fault(f"mtu-{name}", damage, request_bytes=1200)
# edge can make every packet fit this line. With quic=on, it refuses packets above 1,328
# bytes instead, and the trial's programs would not send them again.
damage = nft(ROUTER, "forward", f"{TO_WORKER} meta length > 1250 drop")
tunnel_fault("mtu-ordinary", damage, request_bytes=1200)

# Traffic bypasses these rules, so no flow may be lost.
for hook, port in ("input", "sport"), ("output", "dport"):
    damage = nft(EDGE, hook, f"udp {port} 7947 drop")
    options = dict(hits=lambda backend: False, needs="old=none")
    fault("tunnel", f"tunnel-no-pings-{hook}", "tunnel", damage, **options)

# ---- Machines

GONE = dict(ends=True, cuts=at_worker)
fault("machine", "worker-unplugged", "tunnel", series.unplugged(WORKER), **GONE)
fault(
    "machine",
    "region-unplugged",
    "tunnel",
    nft("r-nyc", "forward", "drop"),
    hits=lambda backend: backend.node.region == "nyc",
    needs="regions!=1 origin=home",
    ends=True,
    cuts=lambda one, other: "nyc" in (one.region, other.region),
)
fault(
    "machine",
    "worker-firewall-enabled",
    "worker",
    nft(WORKER, "input", f"{WIREGUARD} accept; iif eth0 meta l4proto != icmpv6 drop"),
    hits=lambda backend: on_worker(backend) and backend.service.has("place=host|proxy"),
)
BYPASSED = dict(needs="roles!=both", outage_s=DETOUR_S)
fault("machine", "worker-vpn-full", "", vpn(WORKER, *INTERNET), **BYPASSED)
fault(
    "machine",
    "worker-vpn-kill-switch",
    "",
    *(added(WORKER, f"ip route add unreachable {net}") for net in INTERNET),
    **BYPASSED,
)
ONLY_EDGE = dict(needs="roles=split origin=home", hits_all=True)
fault(
    "machine",
    "edge-tc-program",
    "edge",
    program(EDGE, f"{OUT}/lab/tcprog", "eth0", "ingress", "first", "0"),
    ends_with="vip=shared",  # The edge's own kernel then gets the packets.
    **ONLY_EDGE,
)
fault(
    "machine",
    "edge-no-default-route",
    "way_back",
    deleted(
        EDGE, "ip route del default via 10.1.1.1; ip route del ::/0 via fd00:1:1::1"
    ),
    **ONLY_EDGE,
)

# ---- An ephemeral WORKER

for name, damage, needs, stops in [
    ("vanished", ephemeral.destroyed(is_forgotten_first=True), "4s", [WORKER]),
    ("replaced", ephemeral.destroyed(is_forgotten_first=False), "2m", [WORKER]),
    ("paused", ephemeral.away(is_paused=True), "4s", [WORKER]),
    ("unplugged", ephemeral.away(is_paused=False), "4s", []),
    ("changes-while-unplugged", ephemeral.away_during_changes(), "4s", []),
]:
    options = dict(GONE, needs=f"ephemeral={needs}", stops=stops)
    fault("machine", f"ephemeral-{name}", "tunnel", damage, **options)

# ---- Kubernetes on all workers. The backends stay, so no flow may be lost.

for name, commands in {
    "edgekube-killed": ("lab_kill {node} edgekube KILL", "lab_start {node} edgekube"),
    "api-server-away": ("stop_api {node}", "start_api {node}"),
}.items():
    options = dict(hits=lambda backend: False, needs="place=kubernetes")
    fault("machine", name, "", kubernetes_away(*commands), **options)

# ---- Disks. A node that runs from memory may lose no flow.

for name, command in {
    "full": "fill_disk {node}",
    "full-restart": "restart_on_bad_disk {node} full KILL",
    "no-inodes-restart": "restart_on_bad_disk {node} no-inodes USR1",
    "read-only-restart": "restart_on_bad_disk {node} read-only KILL",
}.items():
    fault(
        "disk",
        f"disk-{name}",
        "",
        *(series.bad_disk(node, command) for node in (EDGE, WORKER)),
        hits=lambda backend: False,
        needs="old=none",
    )

# A node that loses its database after it is forgotten has lost its backends.
fault("series", "series", "", script=series.run, needs="ephemeral!=4s")

# ---- The paths between regions. No backend fails, so no established flow may break.

# No client's flow leaves its region (promise 18).
LOCAL = "origin=home near!=0 dial=default app!=one-way|polls max-conns!=4"
LOCAL += " overflow=default spill=default"
WITH_BYPASS = dict(needs="regions=3|4", outage_s=BYPASS_S, spares=LOCAL)
DRAINABLE = "announce=routed|bgp far=all near!=0 dial=default"
CUT = paths.cut("lab_separate fra nyc")


def path_fault(name, *steps, needs, **options):
    options.update(needs=f"old=none {needs}", hits=lambda backend: False)
    if steps:
        options.update(
            cuts=fra_and_nyc, is_erratic=name.startswith(("flapping", "lossy"))
        )
    fault("regions", f"regions-{name}", "tunnel", *steps, **options)


for name, damage in {
    "cut": CUT,
    "cut-outward": paths.cut("lab_cut_path fra nyc"),
    "cut-inward": paths.cut("lab_cut_path nyc fra"),
    "flapping": paths.flapping("lab_separate fra nyc"),
}.items():
    path_fault(name, damage, **WITH_BYPASS)
    path_fault(f"{name}-without-bypass", damage, needs=f"regions=2 {LOCAL}")

path_fault("split-changes", script=mistakes.split_changes, needs=f"regions=2 {LOCAL}")
path_fault("cut-relay-restarted", CUT, paths.relays_restarted(), **WITH_BYPASS)
# The routes return up to 2.5 s after the undrain.
# With hash=source, the clients of the drained period stay in the distant region.
for name, pause_s, regions in (
    ("cut-at-undrain", 0.1, "3|4"),
    ("cut-after-undrain", 4.5, "3|4"),
    ("cut-after-undrain-without-bypass", 4.5, "2"),
):
    needs = f"regions={regions} hash!=source {DRAINABLE} {LOCAL}"
    path_fault(name, paths.recently_undrained(pause_s), CUT, needs=needs)
# New flows cross the cut until it is bypassed, but the established ones stay at home.
path_fault(
    "cut-while-drained",
    paths.backends_drained(),
    CUT,
    needs=f"regions=3|4 {DRAINABLE} {LOCAL}",
    outage_s=BYPASS_S,
    is_change=True,
)

# A lossy path is bypassed only after about 10 s, so only local services are judged.
path_fault("lossy", paths.cut("lab_cut_path fra nyc 40"), needs=f"regions!=1 {LOCAL}")

for options in [], ["--edge-only"], ["--backends-only"]:
    fault(
        "regions",
        "regions-drained" + "".join(options)[1:],
        "",
        paths.region_drained(*options),
        hits=lambda backend: backend.node.region == HOME,
        needs=f"old=none {DRAINABLE}",
        is_change=True,
    )
