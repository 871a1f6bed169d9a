# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""One brief fault of a node after another. Most of them may cost no flow at all."""

import collections
import contextlib
import itertools
import math
import time

from mesh import EDGE, HOME, WORKER, Failure
from service import end
from steps import step

# With the product's timers, the loss of a node or a backend may cost this long.
OUTAGE_S = 1
LONG_TIMERS = 8
# The use of resources at the end is compared with that at this time.
BASELINE_S = 120
# Descriptors, kilobytes, pins and map entries may grow by a quarter, and by this much.
SLACK = 10, 8192, 10, 10

DATABASE = "$LAB_DIR/{node}/state/edge.db"
SHUT_DOWN = "shut_down {node}"
BOOT = "start_edgefwd {node} && start_edged {node}"
REPAIR = "repair_disk {node}"


def while_edged_is_dead(command):
    return f"lab_kill {{node}} edged KILL && {command} && start_edged {{node}}"


# `harm` is what the node's backends suffer: "" (nothing), "drain", "pause" or "end".
# The outage is counted from the end of `command`, and `repair` follows it.
Event = collections.namedtuple("Event", "harm command repair", defaults=["true"])
EVENTS = {
    "edged-killed": Event("", while_edged_is_dead("true")),
    "edgefwd-killed": Event("", "lab_kill {node} edgefwd KILL && start_edgefwd {node}"),
    "database-deleted": Event("", while_edged_is_dead(f"rm -f {DATABASE}*")),
    "database-damaged": Event(
        "",
        while_edged_is_dead(
            f"head -c 20000 /dev/urandom 1<>{DATABASE} && rm -f {DATABASE}-wal"
        ),
    ),
    "disk-full": Event("", f"fill_disk {{node}} && {REPAIR}"),
    "disk-read-only-restart": Event(
        "", f"restart_on_bad_disk {{node}} read-only KILL && {REPAIR}"
    ),
    "keys-rotated": Event("", "rotate_keys {node}"),
    "drained": Event(
        "drain",
        "lab_ctl {node} node drain {node} --force && sleep 1"
        " && lab_ctl {node} node undrain {node}",
    ),
    "backends-killed": Event("end", None),
    "site-toggled": Event("pause", "toggle_site", "sleep 1"),
    "tunnel-cut": Event(
        "pause",
        "lab_cut_tunnel {node} fra-1",
        "sleep 2 && lab_repair_tunnel {node} fra-1",
    ),
    "cut-off": Event("end", "unplug {node}", "sleep 3 && plug {node}"),
    "rebooted": Event("end", SHUT_DOWN, BOOT),
    "rebooted-disk-full": Event(
        "end", SHUT_DOWN, f"disk_break {{node}} full && {BOOT} && {REPAIR}"
    ),
    "rebooted-blank": Event("end", SHUT_DOWN, f"rm {DATABASE}* && {BOOT}"),
}


@step
def unplugged(backend, node):
    backend.mesh.lab(f"unplug {node}")
    yield
    backend.mesh.lab(f"plug {node}")


@step
def bad_disk(backend, node, command):
    backend.mesh.lab(command.format(node=node))
    yield
    backend.mesh.lab(REPAIR.format(node=node))


def schedule(mesh, random):
    """Yield each event with its node, once in every pass."""
    # A restart would hide a leak, so the last node of a large mesh has none.
    names = [node.name for node in mesh.nodes[: max(2, len(mesh.nodes) - 1)]]
    while True:
        for name in random.sample(list(EVENTS), len(EVENTS)):
            if name == "site-toggled" and mesh.layout["mesh"] != "site":
                continue
            node = random.choice(names)
            # The last release does not start on a bad disk.
            if "disk" in name and mesh.old:
                continue
            # With summaries, only the nodes of its region can refill a database.
            is_alone = sum(n.region == node.split("-")[0] for n in mesh.nodes) == 1
            loses_records = "database" in name or name == "rebooted-blank"
            if loses_records and is_alone and mesh.layout["gossip"] != "flat":
                node = WORKER
            # EDGE is the clients' only way in.
            is_needed = node == EDGE and name.startswith(("cut", "reboot"))
            is_path = EVENTS[name].harm == "pause"
            yield name, WORKER if is_needed or is_path else node


def is_quick(service, node):
    """Whether the service's clients have another edge and backend at once."""
    others = [b for b in service.present() if b.node.name != node]
    is_way_in = service.has("origin=everywhere") and not node.startswith(HOME)
    simple = "announce=routed place!=proxy max-conns!=4 eject!=1 panic=default"
    return others and not is_way_in and service.has(f"{simple} udp_suspect=default")


@contextlib.contextmanager
def outage(services, harm):
    """On a busy machine, a command can take long before it has any effect."""
    period = [time.monotonic(), math.inf]
    for service in services if harm in ("pause", "end") else ():
        service.outages.append(period)
    yield
    is_real = services[0].mesh.timers == "real"
    period[1] = time.monotonic() + OUTAGE_S * (1 if is_real else LONG_TIMERS)


def restart_backends(services, victims):
    victims = [b for b in victims if b.can_restart]
    with outage(services, "end"):
        for backend in victims:
            end(backend.process)
    time.sleep(1)
    for backend in victims:
        backend.start()


def run_commands(services, event, node):
    mesh = services[0].mesh
    with outage(services, event.harm):
        mesh.lab(event.command.format(node=node))
    mesh.lab(event.repair.format(node=node))


def strike(services, name, node):
    mesh, observer = services[0].mesh, services[0].lab.observer
    event, harm = EVENTS[name], EVENTS[name].harm
    for service in services:
        service.events.append((time.monotonic(), f"{name} at {node}"))
    victims = [b for s in services for b in s.present() if b.node.name == node]
    periods = [s.outages for s in services if harm and not is_quick(s, node)]
    if harm in ("pause", "end"):
        periods += [b.failing for b in victims]
        periods += [b.ending for b in victims if harm == "end"]
    for each in periods:
        each.begin()
    if name.startswith("reboot"):
        with mesh.unwatched(node):
            run_commands(services, event, node)
            for backend in victims:
                backend.unwatch()
    elif event.command:
        run_commands(services, event, node)
    else:
        restart_backends(services, victims)
    if mesh.layout["gossip"] == "flat":
        mesh.lab(f"soon lab_uses_all {EDGE} && soon lab_uses_all {node}")
    wanted = {s.name: {b.spec for b in s.present()} for s in services}
    observer.await_all(
        f"all backends after {name} at {node}",
        lambda sample: wanted.items() <= sample.services.items()
        and not any(p["id"].startswith("forwarder_") for p in sample.problems),
    )
    if not all(is_quick(service, node) for service in services) and harm:
        time.sleep(6)  # A relay retests its target, and a segment elects its holders.
    for each in periods:
        each.end()


def resources(mesh):
    daemons = itertools.product(mesh.nodes, ("edged", "edgefwd"))
    names = [f"{node.name} {daemon}" for node, daemon in daemons]
    return {n: list(map(int, mesh.lab(f"resources {n}").split())) for n in names}


def run(services, until):
    mesh, began, baseline = services[0].mesh, time.monotonic(), None
    for count, (name, node) in enumerate(schedule(mesh, services[0].random)):
        now = time.monotonic()
        if now > until and count >= mesh.preset.events_min:
            break
        if not baseline and now > began + BASELINE_S:
            baseline = resources(mesh)
        print(f"# {time.monotonic() - began:.1f} s: {name} at {node}")
        strike(services, name, node)
    if mesh.layout["mesh"] == "site":
        mesh.lab("lab_in site ip link set br0 up")
    for daemon, used in resources(mesh).items() if baseline else ():
        text = f"{daemon}: descriptors, kB, pins, entries: {baseline[daemon]}, {used}"
        print(f"# {text}")
        for before, after, slack in zip(baseline[daemon], used, SLACK):
            if not before or after > before * 1.25 + slack:
                raise Failure(f"a leak in {text}")
    for node in mesh.nodes:
        # In the last release, this command can write outdated entries into the maps.
        if node.name not in mesh.old:
            mesh.lab(f"soon lab_ctl {node.name} verify")
