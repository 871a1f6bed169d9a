# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""Steps in which the ephemeral WORKER is forgotten, and returns or is replaced."""

import collections
import contextlib
import ipaddress
import math
import sqlite3
import time

from mesh import EDGE, HOME, WORKER, Failure, wait_until
from service import end
from steps import step

DELETIONS = 140  # The mesh collects the oldest tombstones when it has more than 128.
SPARE_VIP = "198.51.100.250"

# `number` is the beginning of the id, as the BPF maps have it.
Identity = collections.namedtuple("Identity", "id number key address")


def _await_none(what, find):
    if not wait_until(lambda: not list(find()), pause_s=1):
        raise Failure(f"{what}: {'; '.join(find())}")


def _others(mesh):
    return [node for node in mesh.nodes if node.name != WORKER]


def _identity(mesh):
    (own,) = (n for n in mesh.query(WORKER, "node", "list")["nodes"] if n["is_self"])
    number = int.from_bytes(bytes.fromhex(own["id"])[:4], "big")
    key, address = mesh.lab(
        f"echo ${{LAB_WG_PUB[{WORKER}]}} $(lab_mesh4 {WORKER})"
    ).split()
    return Identity(own["id"], number, key, ipaddress.ip_address(f"::ffff:{address}"))


def _is_listed(mesh, node, machine):
    return any(
        n["id"] == machine.id for n in mesh.query(node.name, "node", "list")["nodes"]
    )


def _traces(mesh, node, machine, has_successor):
    """Yield what a node still has of the machine."""
    is_managed = mesh.layout["mesh"] != "manual"
    if _is_listed(mesh, node, machine):
        yield "the member"
    if is_managed and machine.key in mesh.shell(
        node.name, f"wg show {mesh.device(node.name)} peers"
    ):
        yield "its WireGuard peer"
    if any(e["key"] == machine.number for e in mesh.entries(node, "dp_num")):
        yield "its entry in dp_num"
    if any(
        e["value"]["node_num"] == machine.number for e in mesh.entries(node, "dp_node")
    ):
        yield "its entry in dp_node"
    if is_managed or not has_successor:
        known = (bytes(e["key"]["addr"]) for e in mesh.entries(node, "dp_known"))
        yield from ["its entry in dp_known"] * (machine.address.packed in known)
    status = mesh.query(node.name, "status")
    specs = [b["spec"] for b in status["backends"] if b["node"] == WORKER]
    yield from specs if not has_successor else ()
    yield from (text for text in status["problems"] if WORKER in text)


def _await_forgotten(mesh, machine, has_successor=False):
    _await_none(
        f"{WORKER} is not forgotten",
        lambda: (
            f"{node.name} has {trace}"
            for node in (mesh.nodes if has_successor else _others(mesh))
            for trace in list(_traces(mesh, node, machine, has_successor))[:3]
        ),
    )


def _old_members(mesh):
    """Return the nodes of the last release that keep the others from forgetting."""
    is_flat = mesh.layout["gossip"] == "flat"
    old = set(mesh.nodes) - set(mesh.new_nodes())
    return [node for node in old if is_flat or node.region == HOME]


def _must_keep(mesh, machine):
    for node in _others(mesh):
        if not _is_listed(mesh, node, machine):
            raise Failure(f"{node.name} has forgotten {WORKER} beside the last release")


def _backends(lab, node=WORKER):
    return [b for s in lab.services for b in s.present() if b.node.name == node]


def _upgrade(lab, node):
    """The restart of edgeproxy ends its connections."""
    relayed = [b for b in _backends(lab, node) if b.service.has("place=proxy")]
    began = time.monotonic()
    lab.mesh.lab(f"upgrade {node}")
    lab.mesh.upgraded[node] = math.inf
    _await_backends(lab, node)
    lab.mesh.upgraded[node] = time.monotonic()
    for backend in relayed:
        for periods in backend.ending, backend.service.outages:
            periods.append([began, time.monotonic()])


def _await_backends(lab, node=WORKER):
    wanted = {b.spec for b in _backends(lab, node)}
    lab.observer.await_all(
        f"the backends of {node}",
        lambda sample: wanted <= set().union(*sample.services.values()),
        but=WORKER if node != WORKER else None,
    )


def _replace(lab):
    # The applications start first, because edgekube reports its ready pods at once.
    backends = _backends(lab)
    for backend in backends:
        backend.is_registered = False
        backend.start()
    lab.mesh.lab(f"replace_machine {WORKER}")
    lab.observer.await_all(
        "the services",
        lambda sample: all(s.name in sample.services for s in lab.services),
    )
    for backend in backends:
        backend.register()
    _await_backends(lab)


@step
def destroyed(backend, is_forgotten_first):
    """The machine never returns. The repair is a new machine with the same name."""
    lab, mesh = backend.service.lab, backend.mesh
    machine = _identity(mesh)
    mesh.lab(f"destroy_machine {WORKER}")
    for victim in _backends(lab):
        end(victim.process)
        victim.unwatch()  # The lab's kernel keeps the sockets that were closed.
    yield
    for node in _old_members(mesh):
        _must_keep(mesh, machine)
        _upgrade(lab, node.name)
    if is_forgotten_first:
        _await_forgotten(mesh, machine)
    with mesh.unwatched(WORKER):
        _replace(lab)
    _await_forgotten(mesh, machine, has_successor=True)


@contextlib.contextmanager
def _unplugged(lab, is_paused=False):
    """Yield a function that waits until the machine is forgotten, if it can be."""
    mesh = lab.mesh
    machine = _identity(mesh)
    mesh.lab(f"unplug {WORKER}")
    if is_paused:
        mesh.lab(f"signal_daemons {WORKER} STOP")
    yield lambda: (_must_keep if _old_members(mesh) else _await_forgotten)(
        mesh, machine
    )
    mesh.lab(f"signal_daemons {WORKER} CONT && plug {WORKER}")
    _await_backends(lab)


@step
def away(backend, is_paused):
    with _unplugged(backend.service.lab, is_paused) as await_forgotten:
        yield
        await_forgotten()


def _collect_tombstone(mesh, name):
    """Delete so many records that the first node discards the service's tombstone."""
    for verb in ["add", "deny"], ["rm"]:
        for host in range(DELETIONS):
            mesh.ctl(EDGE, "filter", *verb, f"203.0.113.{host}/32")

    def find():
        path = mesh.dir / EDGE / "state" / "edge.db"
        with contextlib.closing(
            sqlite3.connect(f"file:{path}?mode=ro", uri=True)
        ) as db:
            query = "SELECT 'it is stored' FROM record WHERE key = ?"
            return [text for (text,) in db.execute(query, [name.encode()])]

    _await_none(f"the tombstone of {name} is not collected", find)


def _differences(mesh, wanted):
    for node in mesh.nodes:
        services = mesh.query(node.name, "service", "list")["services"]
        found = {s["name"]: s["policy"].get("pps") for s in services}
        if found != wanted:
            yield f"{node.name} differs in {set(found.items()) ^ set(wanted.items())}"


@step
def away_during_changes(backend):
    """Services are changed, added and deleted. The deleted one has a backend there."""
    lab, mesh = backend.service.lab, backend.mesh
    spare = "--vip", SPARE_VIP, "--port", "udp/9"
    mesh.ctl(WORKER, "service", "add", "deleted", *spare)
    mesh.ctl(WORKER, "backend", "add", "deleted", "10.1.2.2:9")
    lab.observer.await_all("a service", lambda sample: "deleted" in sample.services)
    with _unplugged(lab) as await_forgotten:
        yield
        await_forgotten()
        mesh.ctl(EDGE, "service", "rm", "deleted", "--force")
        mesh.ctl(EDGE, "service", "add", "added", *spare)
        names = ["added", *(service.name for service in lab.services)]
        for name in names:
            mesh.ctl(EDGE, "service", "set", name, "pps=30000")
        if not mesh.old:  # The last release waits for a node that is down.
            _collect_tombstone(mesh, "deleted")
    wanted = dict.fromkeys(names, 30000)
    _await_none("promise 3", lambda: _differences(mesh, wanted))
    mesh.ctl(EDGE, "service", "rm", "added", "--force")
