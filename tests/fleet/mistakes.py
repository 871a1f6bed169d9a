# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""Changes that are refused, undone, guarded or made during a partition (promise 19)."""

import time

from mesh import EDGE, Failure, wait_until
from service import WRONG_CHECK
from steps import step

GUARD = "--guard", "10s"
BASELINE_S = 6  # of traffic, in addition to the warm-up


def _await(what, condition):
    if not wait_until(condition, pause_s=0.5):
        raise Failure(f"promise 19: {what}")


def _policies(service, node):
    shown = service.mesh.query(node, "service", "show", service.name)
    return shown["services"][0]["policy"]


def _any_node(service):
    return service.random.choice(service.mesh.nodes).name


def _must_fail(service, why, *words):
    try:
        service.mesh.query(_any_node(service), *words)
    except Failure as failure:
        if why in str(failure):
            return
        raise
    raise Failure(f"promise 19: {' '.join(words)} succeeded")


def _closings(service):
    """Return commands that lock out every client."""
    if service.has("closed=on"):
        denied = service.words["all_clients"]
        return [["filter", "rm", denied, "--service", service.name]]
    return [
        ["service", "set", service.name, "closed=on"],
        ["filter", "add", "deny", service.fill("{any}/0"), "--service", service.name],
    ]


@step
def undone(backend):
    service, mesh = backend.service, backend.mesh
    mistake = service.random.choice(_closings(service))
    change = mesh.query(_any_node(service), *mistake, "--force")["change"]
    yield
    mesh.ctl(_any_node(service), "undo", change)


@step
def removal_undone(backend):
    service, mesh = backend.service, backend.mesh
    backend.remove()
    yield
    node = backend.node.name if service.has("place=proxy") else _any_node(service)
    changes = mesh.query(node, "history", service.name)["changes"]
    name = f"backend {backend.address}"
    removal = next(c for c in changes if name in (o["what"] for o in c["objects"]))
    mesh.ctl(node, "undo", removal["id"])
    backend.is_registered = True


@step
def refused(backend):
    service = backend.service
    for mistake in *_closings(service), ["service", "rm", service.name]:
        _must_fail(service, "protect=on", *mistake)
    yield


def _must_revert(service, *mistake):
    time.sleep(BASELINE_S)
    began = time.monotonic()
    service.outages.append([began, began + 10])
    _must_fail(service, "reverted", *mistake, "--force", *GUARD)


def guarded_mistake(services, _):
    (service,) = services
    _must_revert(service, *service.random.choice(_closings(service)))


def guarded_check(services, _):
    (service,) = services
    _must_revert(service, "service", "set", service.name, f"check={WRONG_CHECK}")
    service.await_check("off")
    for backend in service.backends.values():
        backend.failing.append(service.outages[-1])


def guarded_removal(services, _):
    (service,) = services
    _must_revert(service, "service", "rm", service.name)
    # The relay ends the connections of a removed service, and so does a host that
    # gets its port back.
    if service.has("place=proxy") or service.has("vip=shared"):
        for backend in service.backends.values():
            backend.ending.append(service.outages[-1])


def guarded_tuning(services, _):
    (service,) = services
    node = _any_node(service)
    service.mesh.query(node, "service", "set", service.name, "pps=30k", *GUARD)
    if _policies(service, node).get("pps") != 30000:
        raise Failure("promise 19: a harmless change was reverted")


def split_changes(services, _):
    """Each side of a partition sets a field of its own, and both set a third one."""
    mesh = services[0].mesh
    sides = {EDGE: "pps", mesh.nodes[-1].name: "source_pps"}
    mesh.lab("lab_separate fra nyc")
    try:
        for service in services:
            for i, (node, field) in enumerate(sides.items()):
                policies = f"{field}=30k", f"hop_pps={3000 + i}"
                mesh.ctl(node, "service", "set", service.name, *policies)
        time.sleep(4)
    finally:
        mesh.lab("lab_reconnect")

    def is_merged(service):
        first, *others = (_policies(service, node.name) for node in mesh.nodes)
        lost = f"hop_pps={6001 - first.get('hop_pps', 0)}"
        problems = mesh.query(EDGE, "status")["problems"]
        return (
            all(other == first for other in others)
            and all(first.get(field) == 30000 for field in sides.values())
            and any(service.name in text and lost in text for text in problems)
        )

    for service in services:
        _await(f"{service.name} is not merged", lambda: is_merged(service))
    mesh.ctl(EDGE, "resolve")
