# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""upgrade.py RELEASE DIRECTORY: upgrade each node to the programs in DIRECTORY.

The lab runs RELEASE at first. The test makes only such changes as release d7efd4c
survives: a table of fixed size, and one change while a flow is silent.
The upgrade of the last node replaces every table of automatic size with a refined one.
"""

import concurrent.futures
import os
import pathlib
import sys
import time

import flows
import lab
import services
from flows import Connection, UdpFlow
from services import Service, settle

WORKERS = ["fra-2", "fra-3", "fra-4"]
# This release remembers a row's owner only after the owner has had the row for 30 s.
OWNER_COUNTS_S = {"d7efd4c": 32}
# The busy flows take turns, so that packets are frequent but do not saturate the CPUs.
# A round must stay shorter than the second after which a flow counts as silent.
TURNS = 10
TURN_S = 0.05


class Traffic:
    """A thread that keeps the busy flows talking and sends queries from new ports."""

    def __init__(self, service, busy):
        self.service, self.busy = service, busy
        self.rounds = 0
        self.is_stopped = False
        self.result = concurrent.futures.ThreadPoolExecutor(1).submit(self.run)

    def run(self):
        while not self.is_stopped:
            began = time.monotonic()
            for turn in range(TURNS):
                flows.expect_all(
                    "busy flows", lambda f: f.ask(), self.busy[turn::TURNS]
                )
                lab.sleep_until(began + (turn + 1) * TURN_S)
            new = flows.open_flows(UdpFlow, self.service, 10)
            flows.expect_finished("new UDP flows", new)
            self.rounds += 1

    def passed(self, what):
        """Wait for a whole round of traffic after a step."""
        wanted = self.rounds + 2
        lab.wait_for(
            "traffic", lambda: self.rounds >= wanted or self.result.done(), limit_s=60
        )
        if self.result.done():
            raise lab.Failure(f"{what}: {self.result.exception()}")
        print(f"{what}: nothing was lost")


def upgrade_node(node, directory):
    """Restart the daemons in the order in which the package does."""
    lab.restart(node, "edgefwd", directory)
    lab.restart(node, "edged", directory)
    pins = lab.DIR / "bpf" / node
    lab.wait_for("the old maps to go", lambda: len(list(pins.glob("v*"))) == 1)
    lab.wait_for("the flows to move", lambda: not list(pins.glob("flows-v*/*_prev")))
    lab.converge()


def open_both(service, count):
    return sum((flows.open_flows(k, service, count) for k in (Connection, UdpFlow)), [])


def common_table(service):
    """Return the digest of the lookup table, on which all nodes must agree."""
    routes = [lab.query(node, "route", "show", service.name) for node in lab.NODES]
    digests = {route["families"][0]["digest"] for route in routes}
    lab.expect(len(digests) == 1, f"the nodes have different tables: {digests}")
    return digests.pop()


def upgrade(release, directory):
    # A service for each change, so that no silent flow sees two. The exception is
    # `twice`, whose flows are all busy.
    policies = ["rows=1021"] if release == "d7efd4c" else []
    all_services = [Service(WORKERS, policies=policies) for _ in range(7)]
    all_services.append(Service(WORKERS))
    twice, before, reweighted, *mixed, unchanged = all_services
    settle()
    tables = [common_table(unchanged)]
    time.sleep(OWNER_COUNTS_S.get(release, 0))
    busy = [flow for service in all_services for flow in open_both(service, 15)]
    silent = [flow for service in all_services[1:] for flow in open_both(service, 30)]
    traffic = Traffic(before, busy)

    def drain(when, *backends):
        for backend in backends:
            lab.expect(flows.at(backend, busy + silent), f"{backend} has no flow")
            backend.drain()
        settle()
        # New flows begin at the rows' new owners.
        for backend in backends:
            silent.extend(open_both(backend.service, 10))
        traffic.passed(f"{when}, {' and '.join(map(str, backends))} drained")

    def stand_by(when, service):
        """Old nodes list a standby as draining, so settle() cannot wait for it."""
        if release == "d7efd4c":
            return
        standby, *others = service.first
        standby.set_standby(True)
        lab.converge()
        silent.extend(flows.expect_new_flows_at(others))
        traffic.passed(f"{when}, {standby} is a standby")
        standby.set_standby(False)

    def fill(when, service):
        """The new worker counts its old flows, and hands new ones to old workers."""
        if release == "d7efd4c":
            return
        full, *others = service.first
        full.set_limit(1)
        lab.wait_for("its flows to be counted", lambda: full.totals().get("places"))
        for kind in Connection, UdpFlow:
            silent.extend(flows.expect_new_flows_at(others, kind))
        traffic.passed(f"{when}, {full} is full")
        full.set_limit("off")

    def upgrade_nodes(*nodes):
        for node in nodes:
            upgrade_node(node, directory)
            traffic.passed(f"{node} upgraded")
            tables.append(common_table(unchanged))

    try:
        traffic.passed("no change")
        before.first[0].drain()
        twice.first[0].drain()
        # No record holds the earlier weight: only the old edge's rows show it.
        reweighted.first[2].set_weight(1)
        settle()
        traffic.passed("flows served through a previous owner")
        # From here on fra-2 is new while fra-3 and fra-4 are old. Rows move from the
        # new worker to old ones, and from an old worker to both kinds.
        upgrade_nodes("fra-2")
        fill("old edge", mixed[2])
        stand_by("old edge", mixed[3])
        drain("old edge", mixed[0].first[0], mixed[1].first[1])
        upgrade_nodes(lab.EDGE)
        stand_by("new edge", mixed[3])
        drain("new edge", mixed[2].first[0], mixed[3].first[1], twice.first[1])
        flows.expect_all("silent flows, mixed mesh", lambda f: f.ask(), silent[::2])
        upgrade_nodes("fra-3", "fra-4")
    finally:
        traffic.is_stopped = True
    traffic.result.result()
    flows.expect_finished("all flows after the upgrade", busy + silent)
    lab.expect(len(set(tables[:-1])) == 1, "a table changed in the mixed mesh")
    is_control = os.environ.get("CONTROL") == "release"
    lab.expect(is_control or tables[-1] != tables[0], "the table was not refined")
    print(f"{len(busy)} busy and {len(silent)} silent flows, {traffic.rounds} rounds")


def main():
    # A query is never repeated. It is lost if it gets no answer, not if that is late.
    flows.UDP_RESEND_S = flows.PATIENCE_S
    try:
        upgrade(sys.argv[1], pathlib.Path(sys.argv[2]))
    except lab.Failure as failure:
        sys.exit(str(failure))
    finally:
        services.remove_all()


if __name__ == "__main__":
    main()
