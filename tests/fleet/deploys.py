# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""An operator who makes one change after another to the backends of a service."""

import collections
import os
import time


BACKENDS_MIN, BACKENDS_MAX = 3, 7
WEIGHTS = 5, 20, 50, 100, 300, 1000
DIALS = 0, 30, 70, 100
LIMITS = 3, 10, 40, "off"


class Operator:
    """The seed alone decides the changes and their order."""

    def __init__(self, service):
        self.service, self.random = service, service.random
        self.done = collections.Counter()
        self.drained, self.sick, self.gone = set(), set(), set()
        self.unsettled = set()  # Some nodes may not know their state yet.
        self.sizes = {service.table_size()}
        # A full backend refuses its clients of hash=source. Other services get a
        # backend in each region that always has room.
        self.reserves = []
        if os.environ.get("LIMITS") and service.has("hash!=source"):
            limited = service.present()
            for workers in filter(
                None, map(service.mesh.workers, service.mesh.regions)
            ):
                self.reserves.append(service.add(workers[-1]))
                self.reserves[-1].ctl("set", "--weight", WEIGHTS[0])
            service.settle()
            for backend in limited:
                backend.ctl("set", "--max-conns", LIMITS[1])

    def enlarge_table(self):
        """Random changes may not resize the table in a short run. These weights do."""
        first, *others = (b for b in self.service.present() if b not in self.reserves)
        first.ctl("set", "--weight", min(WEIGHTS))
        for backend in others:
            backend.ctl("set", "--weight", max(WEIGHTS))
        self.settle()

    def unusable(self):
        return self.drained | self.sick | self.gone

    def candidates(self):
        """Return each kind of change with the backends to which it can be made now."""
        present = [b for b in self.service.present() if b not in self.reserves]
        settled = [b for b in present if b not in self.unsettled]
        serving = set(settled) - self.unusable()
        # At every moment, each node must know a backend for new flows.
        spare = [b for b in settled if serving - {b}]
        healthy = [b for b in spare if b not in self.sick | self.gone]
        drained = [b for b in settled if b in self.drained]
        # The first backend stays, so that some flows last for the whole run.
        removable = [b for b in drained if b.role != "first"]
        return {
            self.add: present if len(present) < BACKENDS_MAX else [],
            self.weight: present,
            self.limit: present if self.reserves else [],
            self.standby: present,
            self.dial: present,
            self.drain: [b for b in spare if b not in self.drained],
            self.undrain: drained,
            self.fail: healthy,
            self.quit: [b for b in healthy if b.can_restart],
            self.recover: [b for b in settled if b in self.sick | self.gone],
            self.remove: removable if len(present) > BACKENDS_MIN else [],
        }

    def add(self, _):
        workers = [node for node in self.service.mesh.nodes if node.role != "edge"]
        self.unsettled.add(self.service.add(self.random.choice(workers)))

    def weight(self, backend):
        backend.ctl("set", "--weight", self.random.choice(WEIGHTS))

    def limit(self, backend):
        backend.ctl("set", "--max-conns", self.random.choice(LIMITS))

    def standby(self, backend):
        backend.ctl("set", self.random.choice(["--standby", "--no-standby"]))

    def dial(self, backend):
        dial = f"dial={backend.node.region}:{self.random.choice(DIALS)}"
        self.service.ctl("service", "set", self.service.name, dial)

    def drain(self, backend):
        self.drained.add(backend)
        backend.ctl("drain")

    def undrain(self, backend):
        self.drained.remove(backend)
        backend.closed.end()
        backend.ctl("undrain")

    def fail(self, backend):
        self.sick.add(backend)
        backend.failing.begin()
        backend.set_mode("sick")

    def quit(self, backend):
        self.gone.add(backend)
        backend.failing.begin()
        self.service.outages.begin()
        backend.set_mode("quit")

    def recover(self, backend):
        self.sick.discard(backend)
        self.gone.discard(backend)
        backend.closed.end()
        backend.set_mode("well")

    def remove(self, backend):
        backend.ending.begin()
        backend.remove()

    def change(self):
        """Prefer a new kind of change, so that even a short run makes most kinds."""
        candidates = self.candidates()
        kinds = [kind for kind in candidates if candidates[kind]]
        new = [kind for kind in kinds if not self.done[kind.__name__]]
        kind = self.random.choice(new or kinds)
        backend = self.random.choice(candidates[kind])
        event = time.monotonic(), f"{kind.__name__} {backend.name}"
        self.service.events.append(event)
        kind(backend)
        self.unsettled.add(backend)
        self.done[kind.__name__] += 1

    def settle(self):
        self.service.settle(self.unusable())
        # A drain hides the change of a backend's health, which takes up to two checks.
        if self.unsettled & self.drained:
            time.sleep(2)
        self.service.outages.end()
        for backend in self.unsettled:
            if backend in self.unusable():
                backend.closed.begin()
            if backend not in self.sick | self.gone:
                backend.failing.end()
        self.unsettled.clear()
        self.sizes.add(self.service.table_size())

    def restore(self):
        for backend in self.service.present():
            if backend in self.sick | self.gone:
                self.recover(backend)
        self.settle()
        for backend in self.drained & set(self.service.present()):
            self.undrain(backend)


def run(services, until):
    (service,) = services
    operator = Operator(service)
    operator.enlarge_table()
    while time.monotonic() < until:
        for _ in range(service.random.randint(1, 3)):
            operator.change()
        operator.settle()
    operator.restore()
    totals = service.lab.totals
    totals.update({f"deploys: {kind}": n for kind, n in operator.done.items()})
    totals["further sizes of lookup tables"] += len(operator.sizes) - 1
    if operator.reserves:
        for backend in service.present():
            shown = service.mesh.query(
                backend.node.name, "backend", "show", backend.spec
            )
            counts = shown["backends"][0].get("totals") or {}
            totals["flows that a full backend handed over"] += counts.get("full", 0)
