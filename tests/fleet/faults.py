# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""The disturbances of one service: faults, changes, and calm runs with noise.

The hop of a fault is the place where the clients' packets stop:

  edge         The request reaches the edge, but does not enter the tunnel.
  tunnel       The request or the reply is lost between the edge and the worker.
  worker       The request reaches the worker, but not the application's socket.
  application  Nothing listens, or the application does not read or does not answer.
  way_back     The reply is lost between the socket and the client, outside the tunnel.
  node_port    One of the last three, behind a node port that leaves no trace of which.

Names in braces are the words of a backend; see service.py. No machine has the number
254. The table lacks three faults that no node can observe: requests that are lost
before the edge, UDP replies that are lost after its last hook, and the rest of a reply
that a pod has begun.
"""

import dataclasses
import signal

import deploys
import mistakes
from bans import banned
from mesh import EDGE, ROUTER
from steps import added, dead_gateway, default_check, deleted, full_queue, joined
from steps import killed, link, mode, nft, ordered, policy, removed, setting, shell
from steps import burst, crash_loop, on_all_backends, signals, stalls, started, tc
from steps import unready, vpn

# The namespaces of a backend's application and of its node.
APP, NODE = "{space}", "{node}"
PORT = "{protocol}/{port}"
NEXT_PORT = "{protocol}/{next_port}"
OTHER_PROTOCOL = "{other_protocol}/{port}"
REQUEST = "{protocol} dport {port}"
REPLY = "{protocol} sport {port}"
# The target of a relay has the same port, on the loopback address.
OWN_REQUEST = "{nft_ip} daddr != {loopback} " + REQUEST
OWN_REPLY = "{nft_ip} saddr != {loopback} " + REPLY
VIP_REPLY = "{protocol} sport {vip_port}"
DETOUR_S = 10  # A worker has this long to bypass its own broken routes.
ALONE = "scope=one second=none"
# All clients come through EDGE to another node of its region.
VIA_TUNNEL = "roles=split origin=home near!=0 dial=default"
CONTAINED = "place=container|kubernetes"


@dataclasses.dataclass(eq=False)
class Fault:
    name: str
    hops: list  # Each of them is a correct answer. Without one, no flow may be lost.
    steps: tuple
    needs: str = ""  # See choices.py.
    # In these cases, the kernel keeps no trace of the cause. The hop "application"
    # is then correct too.
    traceless: str = ""
    outage_s: float = 0  # Without a hop, flows may be lost for this long.
    spares: str = ""  # These cases have no such outage.
    extra_s: float = 0  # It lasts this much longer, because its effect builds up.
    ends: bool = False  # It may end the victim's connections.
    ends_with: str = ""  # Likewise, but only in these cases.
    ends_after_s: float = 0  # Likewise, if a busy lab repairs it later than this.
    is_certain: bool = False  # No client is needed to find out whether it has ended.
    hits_all: bool = False  # No other backend can help.
    is_change: bool = False  # An operator moves new flows.
    closes: bool = False  # The victim works, but must get no new flows.
    changes_source: bool = False  # It rewrites replies.
    ports: tuple = (PORT,)  # Clients use all of them, and the fault affects the first.
    declared_ports: tuple = ()
    listeners: int = 1  # on each port
    has_own_address: bool = False
    has_container_id: bool = False  # Its control group has the name that Docker gives.
    verb: str = "ask"  # See fleetapp.c.
    request_bytes: int = 32
    sized_share: float = 1  # The other requests are small.
    lossy_hosts: range = None  # Further usual clients, which the steps cut off.
    noise: dict = None  # The arguments of Service.stream() for additional traffic.
    noise_reaches: str = APP
    pauses_clients: bool = False
    script: object = None  # A function that disturbs services until a given time.
    group: str = ""  # Only faults of the mesh have one.
    hits: object = None  # For those, a function that says which backends are victims.
    cuts: object = lambda one, other: False  # Is gossip lost between these two nodes?
    is_erratic: bool = False  # Some of that gossip still passes.
    stops: tuple = ()  # The daemons of these nodes do not run.

    def __post_init__(self):
        if self.hops == ["way_back"]:
            self.needs += " app!=one-way"
        if OTHER_PROTOCOL in (*self.ports, *self.declared_ports):
            self.needs += " hash!=packet app!=one-way proxy-protocol=default"


FAULTS = {}
# One of these can strike another backend at the same time.
SECOND_FAULTS = "app-killed", "app-mute", "input-drop", "drain"


def fault(name, hops, *steps, **options):
    FAULTS[name] = Fault(name, hops.split(), steps, **options)


def app_fault(name, *steps, **options):
    fault(f"app-{name}", "application", *steps, **options)


def route_fault(name, *steps, **options):
    """Only a container's routes can lose a reply. Those of a worker cannot."""
    fault(name, "way_back", *steps, needs=f"{CONTAINED} origin=home", **options)
    needs = f"place=host return=default {VIA_TUNNEL} {ALONE}"
    fault(f"host-{name}", "", *steps, needs=needs, outage_s=DETOUR_S, **options)


def edge_fault(name, hops, *steps, needs=""):
    fault(name, hops, *steps, needs=f"{needs} {ALONE}", hits_all=True)


fault("none", "", needs=ALONE)

# ---- The application

EXITS = dict(ends=True, is_certain=True)
app_fault("killed", killed(), **EXITS)
app_fault("killed-two-protocols", killed(), ports=(PORT, OTHER_PROTOCOL), **EXITS)
app_fault("quits", mode("quit"), is_certain=True)
STOP = signals(signal.SIGSTOP, signal.SIGCONT)
app_fault("stopped", STOP)
app_fault("stopped-in-burst", STOP, burst(PORT), needs="protocol=tcp clients=one")
# Pinned clients leave after the first stall, so they show no second one.
UNPINNED = "hash!=source local=default"
app_fault("stalls", stalls(), needs=f"app!=one-way rate!=rare {UNPINNED}")
app_fault("mute", mode("mute"), needs="app!=one-way")
app_fault("lossy", mode("lossy"), needs="app!=one-way")
app_fault("full", mode("full"), needs="protocol=tcp")
app_fault("crash-loop", crash_loop(), needs="app!=one-way")
# A worker sees no queues in a pod. There, this is a partial loss like app-lossy.
app_fault(
    "stuck-listener",
    mode("uneven"),
    listeners=2,
    needs="protocol=tcp place!=kubernetes",
)
app_fault("hangs-up", mode("hangs up"), needs="protocol=tcp")
app_fault(
    "on-loopback",
    killed(),
    started(address="{loopback}", name="stranger"),
    needs="place!=proxy",
    **EXITS,
)
app_fault(
    "on-other-port", killed(), started(ports=[NEXT_PORT], name="stranger"), **EXITS
)
app_fault(
    "closes-one-port",
    killed(),
    started(ports=[NEXT_PORT]),
    ports=(PORT, NEXT_PORT),
    needs="watch!=pid",  # A backend that is added again has never served the port.
    **EXITS,
)

# ---- From the worker to the socket

DROP_INPUT = nft(APP, "input", f"iif != lo {REQUEST} drop")
fault("input-drop", "worker", DROP_INPUT)
fault("input-drop-one-port", "worker", DROP_INPUT, ports=(PORT, NEXT_PORT))
fault("input-drop-one-protocol", "worker", DROP_INPUT, ports=(PORT, OTHER_PROTOCOL))
fault("input-drop-new", "worker", nft(APP, "input", f"{OWN_REQUEST} ct state new drop"))
fault(
    "input-admits-only-syn",
    "worker",
    nft(APP, "input", f"iif != lo {REQUEST} tcp flags ack drop"),
    needs="protocol=tcp",
)
LARGE = "meta length gt 1000"
SINGLE_PACKETS = dict(request_bytes=1100, needs="protocol=tcp app!=greeting")
IN_PARTS = dict(request_bytes=1100, verb="page")
DROP_LARGE_INPUT = nft(APP, "input", f"{OWN_REQUEST} {LARGE} drop")
fault("input-drop-large", "worker", DROP_LARGE_INPUT, **SINGLE_PACKETS)
SOME = dict(sized_share=0.25)
fault("input-drop-some-large", "worker", DROP_LARGE_INPUT, **SINGLE_PACKETS, **SOME)
# Other addresses still pass. To block a single client would be a ban.
fault(
    "input-drop-clients",
    "worker",
    nft(APP, "input", f"{OWN_REQUEST} {{nft_ip}} saddr {{clients}} drop"),
    needs="clients=many origin=home hash!=source app!=one-way",
)
REFUSES = dict(traceless="place=kubernetes")  # A closed port would answer alike.
fault(
    "input-reject",
    "worker",
    nft(APP, "input", f"iif != lo {REQUEST} reject"),
    **REFUSES,
)
fault(
    "input-prohibit",
    "worker",
    nft(APP, "input", f"{OWN_REQUEST} reject with icmpx admin-prohibited"),
    **REFUSES,
)
fault(
    "input-reset",
    "worker",
    nft(APP, "input", f"{OWN_REQUEST} reject with tcp reset"),
    ends=True,
    needs="protocol=tcp",
    **REFUSES,
)
fault("prerouting-drop", "worker", nft(APP, "prerouting", f"{OWN_REQUEST} drop"))
fault(
    "prerouting-stale-dnat",
    "worker",
    nft(APP, "prerouting", REQUEST + " dnat {nft_ip} to {net}254", kind="nat"),
)
fault(
    "ingress-drop",
    "worker",
    nft(APP, "ingress device eth0", f"{REQUEST} drop", "netdev"),
)
MIRROR = tc(APP, "eth0", "ingress", "dport {port}")
fault("ingress-tc", "worker", MIRROR, needs=CONTAINED)
fault("host-ingress-tc", "worker", MIRROR, needs=f"place=host|proxy {VIA_TUNNEL}")
fault(
    "address-removed",
    "worker",
    shell(
        APP,
        "ip addr del {addr}/{prefix} dev eth0",
        "ip addr add {addr}/{prefix} dev eth0 nodad preferred_lft 0;"
        "{ip} route replace default via {net}1",
    ),
    has_own_address=True,
    ends=True,
)
fault(
    "rp-filter",
    "worker",
    setting(APP, "net.ipv4.conf.all.rp_filter", 1, 0),
    vpn(APP, "{clients}"),
    needs=f"family=4 {CONTAINED} origin=home",
)
for name, damage in {
    "drop": nft(NODE, "output", f"{REQUEST} drop", "bridge"),
    "port-tc": tc(NODE, "{id}", "egress", "dport {port}"),
    "port-full-queue": full_queue(NODE, "{id}"),
    "port-down": link(NODE, "{id}", "down", "up"),
    "port-removed": link(NODE, "{id}", "nomaster", "master br0"),
    "route-lost": added(NODE, "ip route add unreachable {addr}"),
    "stale-neighbour": shell(
        NODE,
        "ip neigh replace {addr} dev br0 lladdr 02:00:00:00:00:fe",
        "ip neigh del {addr} dev br0",
    ),
}.items():
    fault(
        f"bridge-{name}",
        "worker",
        damage,
        needs=CONTAINED,
        ends=name in ("port-down", "port-removed", "route-lost"),
    )
fault(
    "container-moved",
    "worker application",
    # One command line, so that the old address is never without its route for long.
    shell(
        APP,
        "{ip} route del default via {net}1; ip addr del {addr}/{prefix} dev eth0",
        "ip addr add {addr}/{prefix} dev eth0; {ip} route add default via {net}1",
    ),
    added(APP, "ip addr add {host_net}{host}/{prefix} dev eth0 nodad"),
    killed(),
    started(),
    ends=True,
    needs="place=container watch!=pid",
)

# ---- From the socket back to the tunnel

fault("output-drop", "way_back", nft(APP, "output", f"oif != lo {REPLY} drop"))
fault("output-reject", "way_back", nft(APP, "output", f"{OWN_REPLY} reject"))
fault("postrouting-drop", "way_back", nft(APP, "postrouting", f"{OWN_REPLY} drop"))
DROP_LARGE_OUTPUT = nft(APP, "output", f"{OWN_REPLY} {LARGE} drop")
fault("output-drop-large", "way_back", DROP_LARGE_OUTPUT, **SINGLE_PACKETS)
fault(
    "output-drop-body", "way_back", DROP_LARGE_OUTPUT, needs="protocol=tcp", **IN_PARTS
)
fault("output-drop-some-large", "way_back", DROP_LARGE_OUTPUT, **SINGLE_PACKETS, **SOME)
SOME_BODIES = IN_PARTS | SOME
fault(
    "output-drop-some-bodies",
    "way_back",
    DROP_LARGE_OUTPUT,
    needs="protocol=tcp",
    **SOME_BODIES,
)
# A full queue also drops the container's answers to ARP. Without a permanent entry, the
# requests would stop too, at a random moment.
KNOWN_NEIGHBOUR = shell(
    NODE,
    "ip neigh replace {addr} dev br0 lladdr 02:88:00:00:00:{host:02x}",
    "ip neigh del {addr} dev br0",
)
# Linux ends a connection after 8 s in which its device drops all segments and the peer
# is silent. A distant client soon pauses so long between its retransmissions. A near
# client begins such a pause after 12 s.
ENDS_LATE = dict(ends_with="announce=bgp", ends_after_s=12 + 8)
for name, *damage, needs in [
    ("drop", nft(APP, "egress device eth0", f"{REPLY} drop", "netdev"), ""),
    ("tc", tc(APP, "eth0", "egress", "sport {port}"), CONTAINED),
    ("full-queue", KNOWN_NEIGHBOUR, full_queue(APP, "eth0"), CONTAINED),
]:
    fault(f"egress-{name}", "way_back", *damage, needs=needs, **ENDS_LATE)
fault(
    "egress-drop-body",
    "way_back",
    nft(APP, "egress device eth0", f"{REPLY} {LARGE} drop", "netdev"),
    needs=f"protocol=tcp {CONTAINED}",
    **IN_PARTS,
    ends_after_s=8,  # A client is silent at once if a small packet has acknowledged it.
)
fault(
    "output-changes-port",
    "way_back",
    nft(APP, "output", f"oif != lo {REPLY} {{protocol}} sport set {{last_port}}"),
    traceless="protocol=udp place=host|proxy",
    changes_source=True,
)
route_fault("route-blackhole", added(APP, "ip route add blackhole {clients}"))
route_fault("route-dead-gateway", dead_gateway(APP, "{net}254"))
route_fault("route-on-link", added(APP, "ip route add {clients} dev eth0"))
fault(
    "route-no-default",
    "way_back",
    deleted(APP, "{ip} route del default via {net}1"),
    needs=CONTAINED,
)
route_fault(
    "rule-prohibit",
    added(APP, "{ip} rule add from {addr} prohibit"),
    has_own_address=True,
    traceless="protocol=udp",
)
route_fault("vpn-split", vpn(APP, "{clients}"))
INTERNET = "0.0.0.0/1", "128.0.0.0/1", "2000::/3"
fault("vpn-full", "way_back", vpn(APP, *INTERNET), needs=CONTAINED)

# ---- The edge, and from there back to the client

VIA_EDGE = f"{VIA_TUNNEL} return=default"
edge_fault(
    "edge-closed", "edge", policy("closed=on", "closed=off"), needs="closed=default"
)
edge_fault(
    "edge-egress-tc",
    "way_back",
    tc(EDGE, "eth0", "egress", "sport {vip_port}"),
    needs=f"protocol=tcp mesh!=site {VIA_EDGE}",  # XDP sends the replies of a site.
)
edge_fault(
    "edge-route-blackhole",
    "way_back",
    added(EDGE, "ip route add blackhole {clients}"),
    needs=VIA_EDGE,
)
edge_fault(
    "edge-dead-gateway", "way_back", dead_gateway(EDGE, "{edge_net}254"), needs=VIA_EDGE
)
edge_fault(
    "provider-drops-replies",
    "way_back",
    nft(ROUTER, "forward", f"{VIP_REPLY} drop"),
    needs="protocol=tcp origin=home",
)
DIRECT_TCP = f"protocol=tcp return=direct near!=3 standby=default {VIA_TUNNEL} {ALONE}"
fault(
    "provider-drops-direct-replies",
    "way_back",
    nft(ROUTER, "forward", f"iifname {NODE} {VIP_REPLY} drop"),
    needs=DIRECT_TCP,
)
for name, options in ("body", IN_PARTS), ("some-bodies", SOME_BODIES):
    fault(
        f"provider-drops-direct-{name}",
        "way_back",
        nft(ROUTER, "forward", f"iifname {NODE} {VIP_REPLY} {LARGE} drop"),
        needs=DIRECT_TCP,
        **options,
    )

# ---- Changes by an operator. Another backend always has room.

SPARE = "near=2|3 scope!=region max-conns!=4"
CLOSES = dict(is_change=True, closes=True)
fault("add", "", joined(), is_change=True)
fault("weight", "", ordered("set --weight 20", "set --weight 100"), is_change=True)
SECOND_ADDRESS = added(APP, "ip addr add {spare_net}{host} dev lo")
fault("container-gains-address", "", SECOND_ADDRESS, needs=CONTAINED)
fault(
    "container-small-mtu",
    "",
    # The repair begins with the port, which would otherwise drop the larger replies.
    link(APP, "eth0", "mtu 1280", "mtu 1500"),
    link(NODE, "{id}", "mtu 1280", "mtu 1500"),
    request_bytes=1260,  # With quic=on, a larger reply can exceed the MTU of the mesh.
    outage_s=DETOUR_S,  # The clients learn the path MTU from their first datagrams.
    has_container_id=True,
    needs="place=container watch=cgroup any-container=default old=none vip=own"
    f" rate!=rare origin=home {ALONE}",
)
fault("drain", "", ordered("drain", "undrain"), needs=SPARE, **CLOSES)
fault("remove", "", removed(), needs=SPARE, ends=True, **CLOSES)
# A health check would fail as well, and move the established UDP flows.
READINESS = f"{SPARE} place=kubernetes check=default"
fault("pods-unready", "", unready(), needs=READINESS, **CLOSES)
# An edge of the last release ignores filters with an owner.
fault("ban", "", banned(), needs=f"old=none {ALONE}")
CHECKED = f"{SPARE} check=request panic=default"
fault("check-fails", "", mode("sick"), needs=CHECKED, **CLOSES)
# Each repair is the opposite change, so it may lose no flow either.
INHERITED = f"default-check=inherited {ALONE}"
UNCHECKED = f"check=default default-check=default old=none {ALONE}"
for name, change, reverse, needs in [
    ("added", "tcp", "off", UNCHECKED + " protocol=tcp"),
    ("changed", "{check},rise=3", "{check}", INHERITED),
    ("removed", "off", "{check}", INHERITED + " old=none"),
]:
    fault(f"default-check-{name}", "", default_check(change, reverse), needs=needs)
BY_HAND = "place!=kubernetes"  # edgekube decides which backends exist.
DEPLOYS = dict(needs=f"{CHECKED} {ALONE} {BY_HAND}", script=deploys.run, is_change=True)
fault("deploys", "", **DEPLOYS)
fault("deploys-two-protocols", "", ports=(PORT, OTHER_PROTOCOL), **DEPLOYS)

# ---- Mistakes by an operator

edge_fault("closed-and-undone", "edge", mistakes.undone(), needs="old=none")
UNDONE = dict(needs=f"old=none {SPARE} {BY_HAND}", ends=True, **CLOSES)
fault("removed-and-undone", "", mistakes.removal_undone(), **UNDONE)
fault("refused", "", mistakes.refused(), needs=f"protect=on old=none {ALONE}")
fault("guard-keeps", "", script=mistakes.guarded_tuning, needs=f"old=none {ALONE}")
GUARDED = dict(needs=f"old=none rate!=rare {ALONE}", extra_s=mistakes.BASELINE_S)
fault("guard-reverts", "", script=mistakes.guarded_mistake, **GUARDED)
fault("guard-restores", "", script=mistakes.guarded_removal, **GUARDED)
fault(
    "guard-reverts-check",
    "",
    script=mistakes.guarded_check,
    needs=f"rate!=rare panic=default {UNCHECKED}",
    extra_s=mistakes.BASELINE_S,
)

# ---- Calm runs


def calm(name, noise, *steps, needs="", **options):
    """Add one run in which real clients go on, and one with only the noise."""
    options.update(noise=noise, needs=f"{needs} {ALONE}")
    fault(f"calm-{name}", "", *steps, **options)
    fault(f"calm-only-{name}", "", *steps, pauses_clients=True, **options)


CROWD = dict(ports=PORT, hosts=range(100, 250))
STRANGERS = dict(ports=PORT, hosts=range(1, 9), net="strangers", per_s=20)
FLOOD = dict(CROWD, net="forged", per_s=200, is_forged=True)
ANSWERS = f"app!=one-way {ALONE}"
fault("calm-load", "", noise=dict(CROWD, per_s=100), needs=ANSWERS)
fault(
    "calm-polls",
    "",
    noise=dict(CROWD, per_s=20, verb="poll"),
    needs=ANSWERS,
    extra_s=16,
)
calm(
    "range-scan",
    dict(STRANGERS, ports="{protocol}/{next_port}-{last_port}"),
    declared_ports=["{protocol}/{port}-{last_port}"],
    needs="place!=kubernetes",  # A Service has no ranges.
)
calm(
    "protocol-scan",
    dict(STRANGERS, ports=OTHER_PROTOCOL),
    declared_ports=[PORT, OTHER_PROTOCOL],
)
# These strangers complete their handshakes, but get and acknowledge no reply.
# A backend that has no other clients cannot be told from a faulty one.
DEAF = f"{VIP_REPLY} {{nft_ip}} daddr != {{clients}} tcp flags psh drop"
fault(
    "calm-deaf-clients",
    "",
    nft(ROUTER, "forward", DEAF),
    noise=STRANGERS,
    needs=f"protocol=tcp origin=home clients=many {ALONE}",
)
# Half of the usual clients lose large packets on their own lines. A backend that has
# only such clients for some seconds cannot be told from a faulty one.
fault(
    "calm-narrow-clients",
    "",
    nft(ROUTER, "forward", f"{VIP_REPLY} {{nft_ip}} daddr {{lossy}} {LARGE} drop"),
    lossy_hosts=range(9, 17),
    needs=f"protocol=tcp clients=many rate!=rare hash!=source max-conns!=4"
    f" max-client-conns!=3 {ALONE}",
    **IN_PARTS,
)
calm("syn-flood", FLOOD, needs="protocol=tcp closed=default")
calm("garbage", dict(STRANGERS, verb="garbage"), needs="app!=greeting")
calm("garbage-flood", FLOOD, needs="protocol=udp closed=default")
NOT_ALLOWED = (
    "iif != lo " + REQUEST + " {nft_ip} saddr != {{ {clients}, {net}0/{prefix} }}"
)
for verb in "drop", "reject":
    rule = nft(APP, "input", f"{NOT_ALLOWED} {verb}")
    # A pod that ignores the datagrams that its siblings answer looks like a hung one.
    if verb == "drop":
        rule = on_all_backends(rule, "place=kubernetes protocol=udp check!=request")
    calm(f"allow-list-{verb}", STRANGERS, rule, needs="origin=home")
# A NetworkPolicy drops packets on the node, where the pod's counters do not show them.
POLICY = nft(NODE, "forward", f"{NOT_ALLOWED} drop")
calm(
    "network-policy",
    STRANGERS,
    on_all_backends(POLICY, "place=kubernetes"),
    needs="place=kubernetes origin=home",
    noise_reaches=NODE,
)
