# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""Injects one fault of a line after another, and judges what the clients see.

tests/net/failover/test_bad_lines.sh starts this program in the client's namespace.
The service "one" has one backend, which "control" reaches through plain WireGuard.
The service "several" has a backend on each node.
"""

import argparse
import asyncio
import itertools
import json
import math
import os
import random
import sys
import time

from clients import DATAGRAM_INTERVAL_S, Connection, lost_datagrams
from faults import IMPAIRMENTS, OUTAGES, Line, Port, run

# These two lie on either side of reset_after (10 s). Between them, a connection to the
# affected node may survive or be reset.
SHORT_OUTAGE_S = 4
LONG_OUTAGE_S = 12
LONGEST_OUTAGE_S = 120
PATIENCE_S = 60
RETRANSMISSION_MAX_S = 120
CONNECTIONS = 6  # to each backend, of the busy and of the quiet kind

# Every run begins with these faults: kind, role of the node, seconds, severity.
OPENING = [
    ("pause", "worker", SHORT_OUTAGE_S, 1),
    ("queue-out", "worker", 5, 1),
    ("loss", "worker", 4, 0.5),
    ("deaf", "holder", 2, 1),
    ("mute", "worker", 2, 1),
    ("unplugged", "holder", LONG_OUTAGE_S, 1),
]


class Failure(Exception):
    pass


def schedule(seed, seconds, roles):
    """After the opening, each round has every kind of fault once."""
    end = time.monotonic() + seconds
    yield from OPENING
    if seconds >= 5 * LONGEST_OUTAGE_S:
        yield "pause", "worker", LONGEST_OUTAGE_S, 1
    rng, kinds = random.Random(seed), OUTAGES + IMPAIRMENTS
    while True:
        for kind in rng.sample(kinds, len(kinds)):
            left = end - time.monotonic()
            if left < 1:
                return
            length = LONGEST_OUTAGE_S ** rng.random()
            if kind in IMPAIRMENTS:
                length = rng.uniform(10, 30)
            yield kind, rng.choice(roles), round(min(length, left)), rng.random()


class Soak:
    def __init__(self, args):
        def line(switch, name, device="eth0"):
            lab = os.path.basename(args.lab)
            return Line(Port(f"{lab}-{switch}", name), Port(f"{lab}-{name}", device))

        self.args = args
        self.services = {"control": (args.control, 7000), "one": (args.vip, 7000)}
        if args.mesh == "home":
            self.worker, self.roles = "home", ["worker", "worker", "holder"]
            self.lines = {
                "vps": line("internet", "vps"),
                "home": line("internet", "r-home", "wan"),
            }
        else:
            self.worker, self.roles = "fra-3", ["worker", "holder", "standby"]
            self.lines = {n: line("r-fra", n) for n in ("fra-1", "fra-2", "fra-3")}
            self.services["several"] = (args.vip, 7001)
        self.connections = []
        self.fault, self.fault_at = "before any fault", time.monotonic()
        # Quiet connections are silent during a fault, and speak as soon as it ends.
        self.is_repaired = asyncio.Event()
        self.is_repaired.set()

    def say(self, text):
        print(f"# {time.strftime('%T')} {self.args.mesh}: {text}\n", end="")

    async def status(self, node):
        path = f"{self.args.lab}/{node}/edged.sock"
        output = await run(self.args.edgectl, "--socket", path, "--json", "status")
        return json.loads(output)

    async def node_of(self, role):
        if role == "worker":
            return self.worker
        if self.args.mesh == "home":
            return "vps"
        holders = (await self.status(self.worker))["holders"]
        holder = next(h["holder"] for h in holders if h["vip"] == self.args.vip)
        (standby,) = set(self.lines) - {self.worker, holder}
        return holder if role == "holder" else standby

    def connect(self, service, gate=None):
        self.connections.append(Connection(service, self.services[service], gate))
        return self.connections[-1]

    async def expect_none(self, what, is_wrong, within_s=0):
        end = time.monotonic() + within_s
        while wrong := list(filter(is_wrong, self.connections)):
            if time.monotonic() >= end:
                details = [c.describe(self.fault_at) for c in wrong[:10]]
                raise Failure(f"{len(wrong)} {what}", *details)
            await asyncio.sleep(0.1)

    async def wait_for_mesh(self):
        end = time.monotonic() + PATIENCE_S
        for node in self.lines:
            while True:
                seen = {
                    n["name"]: n["state"] for n in (await self.status(node))["nodes"]
                }
                if seen == dict.fromkeys(self.lines, "alive"):
                    break
                if time.monotonic() > end:
                    raise Failure(f"the mesh does not recover: {node} sees {seen}")
                await asyncio.sleep(0.5)

    async def replenish(self):
        """Leaves CONNECTIONS of each kind on each backend, and prefers old ones."""
        end, kept = time.monotonic() + PATIENCE_S, []
        for service, gate in itertools.product(self.services, (None, self.is_repaired)):
            for backend in self.lines if service == "several" else [self.worker]:
                while len(found := self.open_to(service, backend, gate)) < CONNECTIONS:
                    if time.monotonic() > end:
                        raise Failure(f"{service}: no new connection reaches {backend}")
                    self.connect(service, gate)
                    await asyncio.sleep(0.02 if len(self.connections) < 150 else 0.25)
                kept += found[:CONNECTIONS]
        await self.expect_none(
            "connections broke between two faults", lambda c: c.backend and c.error
        )
        for surplus in set(self.connections) - set(kept):
            surplus.task.cancel()
        self.connections = kept

    def open_to(self, service, backend, gate):
        return [
            c
            for c in self.connections
            if (c.service, c.backend, c.gate) == (service, backend, gate)
            and not c.error
        ]

    async def keep_connecting(self, seconds):
        count = min(2 * seconds, 12)
        for _ in range(count):
            for service in self.services:
                self.connect(service)
            await asyncio.sleep(seconds / count)

    async def compare_datagrams(self, seconds):
        count = int(seconds / DATAGRAM_INTERVAL_S)
        lost, control = await asyncio.gather(
            *(lost_datagrams(self.services[s], count) for s in ("one", "control"))
        )
        self.say(f"  of {count} datagrams, edge lost {lost} and the control {control}")
        # Both counts are random, so they may differ by 4.5 standard deviations.
        variance = (lost + control) * (1 - (lost + control) / (2 * count))
        if lost - control > 4.5 * math.sqrt(variance):
            raise Failure(f"edge lost {lost} datagrams, and plain WireGuard {control}")

    async def expect_failover(self, node):
        """The outage continues until the clients no longer depend on the node."""
        now, new = time.monotonic(), self.connect("several")

        def is_waiting(c):
            is_busy = c.service == "several" and not c.gate
            return is_busy and not c.error and c.served_at < now

        await self.expect_none(
            "connections to the lost node are not reset",
            lambda c: is_waiting(c) and c.backend == node,
            PATIENCE_S,
        )
        await self.expect_none(
            "connections to reachable nodes are not served",
            lambda c: is_waiting(c) if c.backend else c is new,
            PATIENCE_S,
        )

    async def judge(self, lost_node):
        """Only connections of "several" to lost_node may have broken."""
        now = time.monotonic()

        def is_harmed(c):
            if c.backend:
                return c.error and (c.service, c.backend) != ("several", lost_node)
            # A handshake may time out. Nothing may refuse it if there is one backend.
            return c.service != "several" and isinstance(c.error, ConnectionError)

        await self.expect_none(
            "connections neither continue nor end",
            lambda c: c.backend and not c.error and c.served_at < now,
            RETRANSMISSION_MAX_S + PATIENCE_S,
        )
        await self.wait_for_mesh()
        await self.expect_none(
            "control connections broke, so the lab is at fault",
            lambda c: c.service == "control" and is_harmed(c),
        )
        await self.expect_none("connections broke, and no control did", is_harmed)
        reset = sum(1 for c in self.connections if c.backend and c.error)
        self.connections = [c for c in self.connections if not c.error]
        kept = sum(1 for c in self.connections if c.backend)
        self.say(f"  {kept} connections continue, and {reset} were reset")

    async def inject(self, kind, role, seconds, severity):
        node = await self.node_of(role)
        text, fault = self.lines[node].fault(kind, severity)
        self.fault = f"for {seconds} s, the line of {node} ({role}) {text}"
        self.say(self.fault)
        outage_s, comparisons = seconds if kind in OUTAGES else 0, []
        self.is_repaired.clear()
        async with fault:
            self.fault_at = time.monotonic()
            if kind in IMPAIRMENTS and node == self.worker:
                comparisons.append(asyncio.create_task(self.compare_datagrams(seconds)))
            await self.keep_connecting(seconds)
            if outage_s >= LONG_OUTAGE_S and "several" in self.services:
                await self.expect_failover(node)
        self.is_repaired.set()
        await asyncio.gather(*comparisons)
        await self.judge(node if outage_s > SHORT_OUTAGE_S else None)

    async def run(self):
        try:
            await self.wait_for_mesh()
            await self.replenish()
            for fault in schedule(self.args.seed, self.args.minutes * 60, self.roles):
                await self.inject(*fault)
                await self.replenish()
        except Failure as failure:
            print(f"{self.fault}:", "\n".join(failure.args), file=sys.stderr)
            return 1
        except Exception as error:
            print(f"{self.fault}: {error!r}", file=sys.stderr)
            raise
        return 0


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("mesh", choices=["home", "lan"])
    for option in "--vip", "--control", "--lab", "--edgectl":
        parser.add_argument(option, required=True)
    parser.add_argument("--seed", type=int, required=True)
    parser.add_argument("--minutes", type=float, required=True)
    sys.exit(asyncio.run(Soak(parser.parse_args()).run()))


main()
