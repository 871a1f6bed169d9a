# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""The steps of faults. A step takes a backend, and returns the context of its damage.

Names in braces are the backend's words; see service.py.
"""

import contextlib
import itertools
import signal
import threading
import time

from mesh import Failure, wait_until
from service import end


def step(function):
    manager = contextlib.contextmanager(function)
    return lambda *args, **named: lambda backend: manager(backend, *args, **named)


@step
def shell(backend, space, damage, repair):
    backend.shell(space, damage)
    yield
    backend.shell(space, repair)


@step
def on_all_backends(backend, damage, cases):
    """In these cases, the siblings get the damage too."""
    service = backend.service
    with contextlib.ExitStack() as stack:
        for each in service.present() if service.has(cases) else [backend]:
            stack.enter_context(damage(each))
        yield


@step
def repaired_in_turn(backend, first, second, seconds):
    """Both damages begin together, and the second lasts this much longer."""
    with second(backend):
        with first(backend):
            yield
        time.sleep(seconds)


@step
def policy(backend, damage, repair):
    backend.service.ctl("service", "set", backend.service.name, damage, "--force")
    yield
    backend.service.ctl("service", "set", backend.service.name, repair)


@step
def default_check(backend, change, reverse):
    service = backend.service
    service.set_check(service.fill(change))
    yield
    service.await_check(service.fill(change))
    service.set_check(service.fill(reverse))
    service.await_check(service.fill(reverse))


@step
def program(backend, space, *command):
    process = backend.spawn(space, *command)
    yield
    end(process)


@step
def signals(backend, damage, repair):
    backend.process.send_signal(damage)
    yield
    backend.process.send_signal(repair)


@step
def mode(backend, name):
    backend.set_mode(name)
    yield
    backend.set_mode("well")


@step
def burst(backend, ports):
    """The first client opens many flows at once, as a browser does for one page."""
    backend.service.stream(ports, [1], 200, count=20)
    yield


@step
def crash_loop(backend):
    """Each run of the application listens too briefly to be found hung."""
    is_repaired = threading.Event()

    def run():
        for name, seconds in itertools.cycle([("quit", 1), ("full", 2)]):
            backend.set_mode(name)
            if is_repaired.wait(seconds):
                return

    thread = threading.Thread(target=run, daemon=True)
    thread.start()
    yield
    is_repaired.set()
    thread.join()
    backend.set_mode("well")


@step
def stalls(backend):
    """The application runs only for moments. The step ends with its second stall."""
    is_repaired = threading.Event()

    def stall():
        backend.process.send_signal(signal.SIGSTOP)
        is_repaired.wait(6)
        backend.process.send_signal(signal.SIGCONT)
        is_repaired.wait(1)

    def run():
        while not is_repaired.is_set():
            stall()

    stall()
    thread = threading.Thread(target=run, daemon=True)
    thread.start()
    yield
    is_repaired.set()
    thread.join()


@step
def killed(backend):
    end(backend.process)
    yield
    backend.start()


@step
def started(backend, **settings):
    backend.start(**settings)
    yield
    end(backend.process)


@step
def ordered(backend, change, reverse):
    backend.ctl(*change.split(), "--force")
    yield
    backend.ctl(*reverse.split())


@step
def removed(backend):
    backend.remove()
    yield
    backend.register()


@step
def unready(backend):
    """kube-proxy drops new flows only after all nodes have had time to avoid them."""
    backend.failing.begin()  # Its UDP flows and pinned clients move.
    backend.pod.set_ready(False)
    backend.service.lab.observer.await_all(
        f"the drain of {backend.spec}",
        lambda sample: backend.spec not in sample.services[backend.service.name],
    )
    backend.pod.set_rule("drop")
    yield
    backend.pod.set_rule("dnat to {addr}")
    backend.pod.set_ready(True)


@step
def kubernetes_away(backend, damage, repair):
    """The damage lasts until each cluster's node reports it."""
    mesh, latest = backend.mesh, backend.service.lab.observer.latest

    def all_report(is_away):
        found = ({p["id"] for p in latest[node].problems} for node in mesh.clusters)
        return all(("kubernetes_unreachable" in ids) == is_away for ids in found)

    mesh.in_clusters(damage)
    yield
    if not wait_until(lambda: all_report(True)):
        raise Failure("status does not report kubernetes_unreachable")
    mesh.in_clusters(repair)
    if not wait_until(lambda: all_report(False)):
        raise Failure("status still reports kubernetes_unreachable")


@step
def joined(backend):
    backend.service.add(backend.node)
    yield


def added(space, command):
    return shell(space, command, command.replace(" add ", " del "))


def deleted(space, command):
    return shell(space, command, command.replace(" del ", " add "))


def nft(space, hook, rule, family="inet", kind="filter", table="{id}"):
    table = f"{family} {table}"
    chain = "{{ " + f"type {kind} hook {hook} priority 0; {rule};" + " }}"
    damage = f"nft 'add table {table}; add chain {table} sabotage {chain}'"
    return shell(space, damage, f"nft delete table {table}")


def tc(space, device, direction, match):
    """A port mirror that redirects the packets instead of copying them."""
    where = f"dev {device} {direction} prio {{port}}"
    damage = f"""ip tuntap add tap{{port}} mode tap
        ip link set tap{{port}} up
        tc qdisc show dev {device} | grep -q clsact || tc qdisc add dev {device} clsact
        tc filter add {where} protocol {{ethertype}} u32 \
            match {{nft_ip}} {match} 0xffff \
            action mirred egress redirect dev tap{{port}}"""
    return shell(space, damage, f"tc filter del {where}; ip link del tap{{port}}")


def full_queue(space, device):
    return added(space, f"tc qdisc add dev {device} root pfifo limit 0")


def only_gossip(space, device):
    """A traffic shaper that has room only for gossip."""
    match = f"tc filter add dev {device} parent 1: protocol ip prio 1 u32 match ip"
    damage = f"""tc qdisc add dev {device} root handle 1: htb default 1
        {match} sport 7946 0xffff flowid 1:0
        {match} dport 7946 0xffff flowid 1:0
        tc class add dev {device} parent 1: classid 1:1 htb rate 1mbit
        tc qdisc add dev {device} parent 1:1 pfifo limit 0"""
    return shell(space, damage, f"tc qdisc del dev {device} root")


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
    routes = "".join(f"ip route add {net} dev vpn{{port}}; " for net in networks)
    script = (
        "(until ip -o link show up | grep -q ' vpn{port}:'; do sleep 0.05; done; "
        + routes
        + "echo ready) & "
        + "exec socat -u TUN:172.29.0.{host}/32,tun-name=vpn{port},up /dev/null"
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
