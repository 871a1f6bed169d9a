# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""Reads `status` on every node, as an operator would."""

import collections
import re
import threading
import time

from mesh import WAIT_S, Failure, sleep_until, wait_until

PERIOD_S = 1.5
PROMPT_S = 0.3

# `services` maps each service to its healthy backends that are not drained.
Sample = collections.namedtuple("Sample", "time node problems services")


def concerns(problem, name):
    return name in (problem.get("services") or ()) or name in problem["text"]


def show_degraded_node(samples):
    return any(p["id"] == "node_degraded" for s in samples for p in s.problems)


def describe(samples, is_wanted, began=None):
    """Return a line for each kind of wanted problem, with the nodes that showed it."""
    nodes, texts = collections.defaultdict(set), {}
    for sample in samples:
        for problem in filter(is_wanted, sample.problems):
            kind = f"{problem['id']}, hop {problem.get('hop')}"
            nodes[kind].add(sample.node.name)
            when = f"at {sample.time - began:.0f} s: " if began else ""
            texts.setdefault(kind, when + problem["text"])
    return [f"{' '.join(sorted(nodes[k]))}: {k}: {texts[k]}" for k in texts]


class Observer:
    def __init__(self, mesh):
        self.mesh, self.is_running = mesh, True
        self.history = []
        self.latest = {node: Sample(0, node, [], {}) for node in mesh.nodes}
        for node in mesh.nodes:
            threading.Thread(target=self._watch, args=[node], daemon=True).start()

    def since(self, moment, until=float("inf")):
        return [sample for sample in self.history if moment <= sample.time < until]

    def is_prompt(self):
        oldest = min(sample.time for sample in self.latest.values())
        return time.monotonic() < oldest + PERIOD_S + PROMPT_S

    def check_daemons(self):
        for sample in self.latest.values():
            if time.monotonic() > sample.time + WAIT_S / 2:
                raise Failure(f"edged on {sample.node.name} does not answer")

    def problems(self, is_wanted=bool):
        return describe(self.latest.values(), is_wanted)

    def await_all(self, what, condition, but=None):
        """Wait until a new sample of every node but that one meets the condition."""
        began = time.monotonic()

        def behind():
            samples = [s for s in self.latest.values() if s.node.name != but]
            return [s.node.name for s in samples if s.time < began or not condition(s)]

        if not wait_until(lambda: not behind()):
            raise Failure(f"{' '.join(behind())} never showed {what}")

    def _watch(self, node):
        while self.is_running:
            now = time.monotonic()
            try:
                self._record(now, node, self.mesh.query(node.name, "status"))
            except Failure:  # Some faults stop edged. await_all() notices a long gap.
                pass
            sleep_until(now + PERIOD_S)

    def _is_old_mistake(self, node, problem):
        """The last release reports the interface of a container that has left."""
        relayed = re.match(r"node (\S+) .* reports", problem["text"])
        reporter = relayed[1] if relayed else node.name
        return problem["id"] == "attach_failed" and reporter in self.mesh.old

    def _record(self, now, node, status):
        services = {service["name"]: set() for service in status["services"]}
        for backend in status["backends"]:
            if backend["health"] == "passing" and not backend["is_draining"]:
                services.get(backend["service"], set()).add(backend["spec"])
        self.latest[node] = Sample(now, node, status["problem_list"], services)
        # `latest` has the time of the question, and `history` that of the answer.
        answered = time.monotonic()
        kept = [p for p in status["problem_list"] if not self._is_old_mistake(node, p)]
        self.history.append(Sample(answered, node, kept, None))
