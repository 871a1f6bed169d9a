# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""`stats --all` must have the nodes that can answer, and name the others."""

import threading
import time

from mesh import Failure, tries_last_release, wait_until
from oracle import PROMISE_S


def _can_answer(mesh, fault, asker, node):
    """A request goes through the tunnel, or through one relay of this release."""
    new = mesh.new_nodes()

    def works(one, other):
        return one == other or not fault or not fault.cuts(one, other)

    return node in new and any(works(asker, r) and works(r, node) for r in new)


def _errors(mesh, fault, asker):
    try:
        stats = mesh.query(asker.name, "stats", "--all")
    except Failure as failure:
        yield str(failure)
        return
    answers = [row["node"] for row in stats["nodes"]]
    reasons = [(row["node"], row["text"]) for row in stats["unanswered"]]
    for node in mesh.nodes:
        named = [text for name, text in reasons if name == node.name]
        found = answers.count(node.name), len(named)
        if not _can_answer(mesh, fault, asker, node):
            # An ephemeral node that is down no longer belongs to the mesh.
            right = [(0, 1)] + [(0, 0)] * (node in mesh.ephemeral)
        else:
            right = [(1, 0)]
        if fault and fault.is_erratic and fault.cuts(asker, node):
            right += [(1, 0), (0, 1)]
        if found not in right:
            yield f"{asker.name}: {found[0]} results of {node.name}, missed for {named}"


class Readings:
    """The cases that run at the same time share their readings."""

    def __init__(self, mesh):
        self.mesh, self._lock = mesh, threading.Lock()
        self._began, self._errors = 0, []

    def errors(self, since, fault=None):
        """Return what is wrong in readings after `since`, while the fault lasts."""
        with self._lock:
            if self._began < since and not tries_last_release():
                self._began = time.monotonic()
                wait_until(lambda: not self._read(fault), PROMISE_S, 1)
            return self._errors

    def _read(self, fault):
        stopped = fault.stops if fault else ()
        askers = [node for node in self.mesh.new_nodes() if node.name not in stopped]
        self._errors = [e for asker in askers for e in _errors(self.mesh, fault, asker)]
        return self._errors
