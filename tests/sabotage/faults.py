# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""The faults of the sabotage test, and the calm runs, in which nothing is broken.

The hop of a fault is the place where the clients' packets stop:

  edge         The request reaches the edge, but does not enter the tunnel.
  tunnel       The request or the reply is lost between the edge and the worker.
  worker       The request reaches the worker, but not the application's socket.
  application  Nothing listens, or the application does not read or does not answer.
  way_back     The reply is lost between the socket and the client, outside the tunnel.

Names in braces are the words of a service; see lab.py. No machine has the host number
254. The table lacks two faults that no node can observe: requests that are lost
before the edge, and UDP replies that are lost after its last hook.
"""

import contextlib
import dataclasses
import signal

import lab
from lab import APP, EDGE, ROUTER, WORKER

PORT = "{protocol}/{port}"
NEXT_PORT = "{protocol}/{next_port}"
OTHER_PROTOCOL = "{other_protocol}/{port}"
REQUEST = "{protocol} dport {port}"
REPLY = "{protocol} sport {port}"
WIREGUARD = "udp dport 51820"
EDGE_ENDPOINT, WORKER_ENDPOINT = "10.1.1.2", "10.1.2.2"


@dataclasses.dataclass(eq=False)
class Fault:
    name: str
    hops: list  # Each of them is a correct answer. A calm run has none.
    steps: tuple
    only: str = ""  # Words that a variant must have, such as "tcp container".
    # In variants with these words, the kernel keeps no trace of the lost reply.
    # The hop "application" is then correct too.
    traceless: str = ""
    harmless: str = ""  # Variants with these words must go on serving their clients.
    is_node_wide: bool = False
    ports: tuple = (PORT,)  # Clients use all of them, and the fault affects the first.
    declared_ports: tuple = ()
    policy: str = ""
    has_own_address: bool = False
    request_bytes: int = 32
    noise: dict = None  # The arguments of Service.stream() for additional traffic.
    clients: str = "steady"  # "pausing" during the noise, or "none" at any time


FAULTS = []


def fault(name, hops, *steps, **options):
    FAULTS.append(Fault(name, hops.split(), steps, **options))


def node_fault(name, hops, *steps, **options):
    fault(name, hops, *steps, is_node_wide=True, **options)


def route_fault(name, *steps, **options):
    """Only a container's routes can lose a reply. Those of a worker cannot."""
    fault(name, "way_back", *steps, harmless="host", **options)


# ---- Steps. A step takes a service, and returns a context in which the damage lasts.


def step(function):
    manager = contextlib.contextmanager(function)
    return lambda *args, **named: lambda service: manager(service, *args, **named)


@step
def shell(service, space, damage, repair):
    service.shell(space, damage)
    yield
    service.shell(space, repair)


@step
def edgectl(service, damage, repair):
    lab.ctl(EDGE, *service.fill(damage).split())
    yield
    lab.ctl(EDGE, *service.fill(repair).split())


@step
def program(service, space, *command):
    process = service.spawn(space, *command)
    yield
    lab.end(process)


@step
def signals(service, damage, repair):
    service.victim.send_signal(damage)
    yield
    service.victim.send_signal(repair)


@step
def killed(service):
    lab.end(service.victim)
    yield
    service.start_victim()


@step
def started(service, **settings):
    service.start_victim(**settings)
    yield
    lab.end(service.victim)


def added(space, command):
    return shell(space, command, command.replace(" add ", " del "))


def deleted(space, command):
    return shell(space, command, command.replace(" del ", " add "))


def nft(space, hook, rule, family="inet", kind="filter", table="{service}"):
    table = f"{family} {table}"
    chain = "{{ " + f"type {kind} hook {hook} priority 0; {rule};" + " }}"
    damage = f"nft 'add table {table}; add chain {table} sabotage {chain}'"
    return shell(space, damage, f"nft delete table {table}")


def tc(space, device, direction, port):
    """A port mirror that redirects the packets instead of copying them."""
    where = f"dev {device} {direction} prio {{n}}"
    damage = f"""ip tuntap add mirror{{n}} mode tap
        ip link set mirror{{n}} up
        tc qdisc replace dev {device} clsact
        tc filter add {where} protocol {{ethertype}} u32 \
            match {{nft_ip}} {port} {{port}} 0xffff \
            action mirred egress redirect dev mirror{{n}}"""
    return shell(space, damage, f"tc filter del {where}; ip link del mirror{{n}}")


def full_queue(space, device):
    return added(space, f"tc qdisc add dev {device} root pfifo limit 0")


def no_gre(space, device):
    """A traffic shaper whose class for GRE has no room. Gossip passes."""
    match = f"tc filter add dev {device} parent 1: protocol"
    damage = f"""tc qdisc add dev {device} root handle 1: htb
        tc class add dev {device} parent 1: classid 1:1 htb rate 1mbit
        tc qdisc add dev {device} parent 1:1 pfifo limit 0
        {match} ip prio 1 u32 match ip protocol 47 0xff flowid 1:1
        {match} ipv6 prio 2 u32 match ip6 protocol 47 0xff flowid 1:1"""
    return shell(space, damage, f"tc qdisc del dev {device} root")


def vpn(space, *networks):
    """A VPN client whose server discards everything. Its routes end with its device."""
    routes = "".join(f"ip route add {net} dev vpn{{n}}; " for net in networks)
    script = (
        "(until ip link set vpn{n} up 2>/dev/null; do sleep 0.05; done; "
        + routes
        + "echo ready) & exec socat -u TUN:172.29.0.{n}/32,tun-name=vpn{n} /dev/null"
    )
    return program(space, "sh", "-ec", script)


def dead_gateway(space, gateway):
    """The table has no other route, because IPv6 would fall back to it at times."""
    route = f"{{ip}} route add default via {gateway} table {{port}}"
    return added(space, route + "; {ip} rule add to {clients} table {port}")


def setting(space, name, damage, repair):
    return shell(space, f"sysctl -qw {name}={damage}", f"sysctl -qw {name}={repair}")


def link(space, device, damage, repair):
    command = f"ip link set {device}"
    return shell(space, f"{command} {damage}", f"{command} {repair}")


# ---- The application

fault("app-killed", "application", killed())
fault("app-killed-two-protocols", "application", killed(), ports=(PORT, OTHER_PROTOCOL))
fault("app-stopped", "application", signals(signal.SIGSTOP, signal.SIGCONT))
fault("app-mute", "application", signals(signal.SIGUSR1, signal.SIGUSR1))
fault(
    "app-hangs-up", "application", signals(signal.SIGUSR2, signal.SIGUSR2), only="tcp"
)
fault("app-on-loopback", "application", killed(), started(address="{loopback}"))
fault("app-on-other-port", "application", killed(), started(ports=[NEXT_PORT]))
fault(
    "app-closes-one-port",
    "application",
    killed(),
    started(ports=[NEXT_PORT]),
    ports=(PORT, NEXT_PORT),
)

# ---- From the worker to the socket

DROP_INPUT = nft(APP, "input", f"iif != lo {REQUEST} drop")
fault("input-drop", "worker", DROP_INPUT)
fault("input-drop-one-port", "worker", DROP_INPUT, ports=(PORT, NEXT_PORT))
fault("input-drop-one-protocol", "worker", DROP_INPUT, ports=(PORT, OTHER_PROTOCOL))
fault("input-drop-new", "worker", nft(APP, "input", f"{REQUEST} ct state new drop"))
fault(
    "input-admits-only-syn",
    "worker",
    nft(APP, "input", f"iif != lo {REQUEST} tcp flags ack drop"),
    only="tcp",
)
fault("input-reject", "worker", nft(APP, "input", f"iif != lo {REQUEST} reject"))
fault(
    "input-prohibit",
    "worker",
    nft(APP, "input", f"{REQUEST} reject with icmpx admin-prohibited"),
)
fault(
    "input-reset",
    "worker",
    nft(APP, "input", f"{REQUEST} reject with tcp reset"),
    only="tcp",
)
fault("prerouting-drop", "worker", nft(APP, "prerouting", f"{REQUEST} drop"))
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
fault("ingress-tc", "worker", tc(APP, "eth0", "ingress", "dport"))
fault(
    "address-removed",
    "worker",
    shell(
        APP,
        "ip addr del {addr}/{prefix} dev eth0",
        "ip addr add {addr}/{prefix} dev eth0 preferred_lft 0;"
        "{ip} route replace default via {net}1",
    ),
    has_own_address=True,
)
fault(
    "rp-filter",
    "worker",
    setting(APP, "net.ipv4.conf.all.rp_filter", 1, 0),
    vpn(APP, "{clients}"),
    only="4 container",
)
for name, damage in {
    "drop": nft(WORKER, "output", f"{REQUEST} drop", "bridge"),
    "port-tc": tc(WORKER, "{service}", "egress", "dport"),
    "port-full-queue": full_queue(WORKER, "{service}"),
    "port-down": link(WORKER, "{service}", "down", "up"),
    "port-removed": link(WORKER, "{service}", "nomaster", "master br0"),
    "stale-neighbour": shell(
        WORKER,
        "ip neigh replace {addr} dev br0 lladdr 02:00:00:00:00:fe",
        "ip neigh del {addr} dev br0",
    ),
}.items():
    fault(f"bridge-{name}", "worker", damage, only="container")
fault(
    "container-moved",
    "worker application",
    deleted(APP, "{ip} route del default via {net}1"),
    deleted(APP, "ip addr del {addr}/{prefix} dev eth0"),
    added(APP, "ip addr add {host_net}{n}/{prefix} dev eth0"),
    killed(),
    started(),
    only="container",
)
node_fault(
    "worker-firewall-enabled",
    "worker",
    nft(
        WORKER,
        "input",
        f"iif eth0 {WIREGUARD} accept; iif eth0 meta l4proto != icmpv6 drop",
    ),
    only="host",
)

# ---- From the socket back to the tunnel

fault("output-drop", "way_back", nft(APP, "output", f"oif != lo {REPLY} drop"))
fault("output-reject", "way_back", nft(APP, "output", f"{REPLY} reject"))
fault("postrouting-drop", "way_back", nft(APP, "postrouting", f"{REPLY} drop"))
fault(
    "egress-drop", "way_back", nft(APP, "egress device eth0", f"{REPLY} drop", "netdev")
)
fault("egress-tc", "way_back", tc(APP, "eth0", "egress", "sport"), only="container")
fault("egress-full-queue", "way_back", full_queue(APP, "eth0"), only="container")
fault(
    "output-changes-port",
    "way_back",
    nft(APP, "output", f"oif != lo {REPLY} {{protocol}} sport set {{last_port}}"),
    traceless="udp host",
)
route_fault("route-blackhole", added(APP, "ip route add blackhole {clients}"))
route_fault("route-dead-gateway", dead_gateway(APP, "{net}254"))
route_fault("route-on-link", added(APP, "ip route add {clients} dev eth0"))
fault(
    "route-no-default",
    "way_back",
    deleted(APP, "{ip} route del default via {net}1"),
    only="container",
)
route_fault(
    "rule-prohibit",
    added(APP, "{ip} rule add from {addr} prohibit"),
    has_own_address=True,
    traceless="udp container",
)
route_fault("vpn-split", vpn(APP, "{clients}"))
INTERNET = "0.0.0.0/1", "128.0.0.0/1", "2000::/3"
FULL_VPN = vpn(APP, *INTERNET)
fault("vpn-full", "way_back", FULL_VPN, only="container")
route_fault("worker-vpn-full", FULL_VPN, only="host", is_node_wide=True)
route_fault(
    "worker-vpn-kill-switch",
    *(added(WORKER, f"ip route add unreachable {net}") for net in INTERNET),
    only="host",
    is_node_wide=True,
)

# ---- The tunnel

TO_WORKER = f"ip saddr {EDGE_ENDPOINT} ip daddr {WORKER_ENDPOINT} {WIREGUARD}"
TO_EDGE = f"ip saddr {WORKER_ENDPOINT} ip daddr {EDGE_ENDPOINT} {WIREGUARD}"
ALLOWED_IPS = "wg set {worker_mesh} peer {edge_key} allowed-ips "
for name, damage in {
    "cut": nft(ROUTER, "forward", f"{TO_WORKER} drop; {TO_EDGE} drop"),
    "cut-to-worker": nft(WORKER, "input", f"{TO_WORKER} drop"),
    "cut-to-edge": nft(EDGE, "input", f"{TO_EDGE} reject"),
    "port-closed": nft(WORKER, "input", f"{WIREGUARD} drop"),
    "no-route": added(EDGE, f"ip route add unreachable {WORKER_ENDPOINT}"),
    "allowed-ips": shell(
        WORKER, ALLOWED_IPS + "10.77.9.9", ALLOWED_IPS + "10.77.1.1,fd77::1:1"
    ),
    "gre-to-worker": no_gre(EDGE, "{edge_mesh}"),
    "gre-to-edge": no_gre(WORKER, "{worker_mesh}"),
    "full-queue": full_queue(WORKER, "{worker_mesh}"),
}.items():
    node_fault(f"tunnel-{name}", "tunnel", damage)
for name, packets in {"to-worker": TO_WORKER, "to-edge": TO_EDGE}.items():
    node_fault(
        f"tunnel-mtu-{name}",
        "tunnel",
        nft(ROUTER, "forward", f"{packets} meta length > 1100 drop"),
        request_bytes=1250,
    )

# ---- The edge, and from there back to the client

fault(
    "edge-closed",
    "edge",
    edgectl("service set {service} closed=on", "service set {service} closed=off"),
)
node_fault(
    "edge-tc-program",
    "edge",
    program(EDGE, "{out}/lab/tcprog", "eth0", "ingress", "first", "0"),
)
fault("edge-egress-tc", "way_back", tc(EDGE, "eth0", "egress", "sport"), only="tcp")
fault(
    "edge-route-blackhole", "way_back", added(EDGE, "ip route add blackhole {clients}")
)
fault("edge-dead-gateway", "way_back", dead_gateway(EDGE, "{edge_net}254"))
node_fault(
    "edge-no-default-route",
    "way_back",
    deleted(
        EDGE, "ip route del default via 10.1.1.1; ip route del ::/0 via fd00:1:1::1"
    ),
)
fault(
    "provider-drops-replies",
    "way_back",
    nft(ROUTER, "forward", f"{REPLY} drop"),
    only="tcp",
)
fault(
    "provider-drops-direct-replies",
    "way_back",
    nft(ROUTER, "forward", f"iifname {WORKER} {REPLY} drop"),
    only="tcp",
    policy="return=direct",
)

# ---- Calm runs


def calm(name, noise, *steps, **options):
    """Add one run in which real clients go on, and one with only the noise."""
    fault(f"calm-{name}", "", *steps, noise=noise, **options)
    fault(f"calm-only-{name}", "", *steps, noise=noise, clients="pausing", **options)


STRANGERS = dict(ports=PORT, net="stranger_net", per_s=20)
FLOOD = dict(ports=PORT, net="spoofed_net", hosts=250, per_s=200, awaits_reply=False)
fault("calm-load", "", noise=dict(ports=PORT, hosts=250, per_s=100))
fault(
    "calm-one-way",
    "",
    noise=dict(ports=PORT, request=b"log", per_s=20),
    only="udp",
    clients="none",
)
calm(
    "range-scan",
    dict(STRANGERS, ports="{protocol}/{next_port}-{last_port}"),
    declared_ports=["{protocol}/{port}-{last_port}"],
)
calm(
    "protocol-scan",
    dict(STRANGERS, ports=OTHER_PROTOCOL),
    declared_ports=[PORT, OTHER_PROTOCOL],
)
calm("syn-flood", FLOOD, only="tcp")
calm("garbage", dict(STRANGERS, request=b"garbage"))
calm("garbage-flood", dict(FLOOD, request=b"garbage"), only="udp")
NOT_ALLOWED = REQUEST + " {nft_ip} saddr != {{ {clients}, {net}0/{prefix} }}"
for verb in "drop", "reject":
    calm(f"allow-list-{verb}", STRANGERS, nft(APP, "input", f"{NOT_ALLOWED} {verb}"))

# This service runs beside the faults of other services.
BYSTANDER = Fault("bystander", [], ())
