# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""The clients of the deploy soak: a thread that keeps flows open and judges them."""

import collections
import math
import random
import threading
import time

import flows
import lab
import services

ROUND_S = 1
# The chance in each round that a busy client replaces its flow, and that a client of a
# hash=source service opens further flows.
CHURN = 0.02
# 15 minutes on the fast clock: longer than the programs keep anything but open flows.
LONG_SILENCE_S = 15 * 60 / lab.FAST_CLOCK
# An open connection expires after five days, which take 2.4 hours on the fast clock.
SILENCE_MAX_S = 2 * 3600
# A worker keeps a UDP flow that is not assured for 30 s on the fast clock.
UNASSURED_S = 30 / lab.FAST_CLOCK
# Each of these counts must be zero.
BROKEN = "broken connections"
NOT_OPENED = "new flows that failed without a cause"
UDP_BROKEN = "UDP flows that moved without a cause or got no answer"
SPLIT = "hash=source clients with flows at two backends"
MISPLACED = "new connections at a drained or failing backend"
VERDICTS = BROKEN, NOT_OPENED, UDP_BROKEN, SPLIT, MISPLACED
LEFT_FAILED = "UDP flows that left a failed or removed backend"
EXPIRED = "UDP flows that expired and moved before they were assured"
LONG_SILENCES = "connections verified after 15 silent minutes on the fast clock"


class Client:
    """One client, which has one flow at a time."""

    def __init__(self, service, kind, region, is_idle, seed):
        self.service, self.kind, self.region = service, kind, region
        self.is_idle = is_idle
        self.is_tcp = kind is not flows.UdpFlow
        self.random = random.Random(seed)
        self.flow = None
        self.silence_s = 0

    def choose_silence(self):
        if self.is_idle:
            some_s = self.random.uniform(LONG_SILENCE_S, 10 * LONG_SILENCE_S)
            self.silence_s = self.random.choice([some_s, SILENCE_MAX_S])


class Load:
    """The operator's thread fills the tables that say which events have a cause."""

    def __init__(self, clients, by_source):
        self.clients = clients
        self.by_source = by_source
        # Backend: the last moment at which any node may have seen it as failing.
        self.failed_until = collections.defaultdict(float)
        # Service: the last moment at which a SYN may have met a closed listener.
        self.refusing_until = collections.defaultdict(float)
        # Backend: since when all nodes know that it must get no new flows.
        self.closed_since = collections.defaultdict(lambda: math.inf)
        # Drained backends whose clients are to leave.
        self.leaving = set()

        self.counts = collections.Counter()
        self.longest_silence_s = 0
        self.rounds = 0
        self.is_ending = self.is_stopped = False
        self.lock = threading.Lock()
        self.thread = threading.Thread(target=self.run, daemon=True)

    def run(self):
        while not self.is_stopped:
            began = time.monotonic()
            flows.in_parallel(self.visit, self.clients)
            self.rounds += 1
            lab.sleep_until(began + ROUND_S)

    def wait_for_round(self):
        """Wait until each client has had a turn that began after this call."""
        wanted = self.rounds + 2
        while self.rounds < wanted:
            lab.expect(self.thread.is_alive(), "the clients' thread has ended")
            time.sleep(0.05)

    def stop(self):
        self.is_stopped = True
        self.thread.join()

    def finish(self):
        """Let the idle flows complete a long silence, then verify every flow."""
        self.is_ending = True
        self.wait_for_round()
        idle = [c.flow for c in self.clients if c.is_idle and c.flow]
        lab.sleep_until(max(flow.heard for flow in idle) + LONG_SILENCE_S)
        self.wait_for_round()
        self.stop()
        flows.in_parallel(self.close, [c for c in self.clients if c.flow])

    def count(self, what, number=1):
        with self.lock:
            self.counts[what] += number

    def fault(self, verdict, detail):
        self.count(verdict)
        flows.Flow.patience_s = 2  # The soak has failed: the rest need not take long.
        if self.counts[verdict] <= 20:
            print(f"FAULT, {verdict}: {detail}\n", end="")

    def visit(self, client):
        flow = client.flow
        if flow:
            is_due = time.monotonic() >= flow.heard + client.silence_s
            is_due = is_due and not (client.is_idle and self.is_ending)
            is_done = client.random.random() < (0.5 if client.is_idle else CHURN)
            if client.kind is flows.Download:
                is_done = not flow.rest
            if flow.backend in self.leaving or (is_due and is_done):
                self.close(client)
            elif is_due and self.verify(client, flow.ask):
                client.choose_silence()
                if client.service is self.by_source and client.random.random() < CHURN:
                    self.open_further_flows(flow)
        if not client.flow:
            self.open(client)

    def open(self, client):
        began = time.monotonic()
        options = {}
        if client.service is self.by_source:
            options["source"] = services.new_source(client.region)
        try:
            flow = client.kind(client.service, client.region, **options)
        except flows.ERRORS as error:
            is_refused = isinstance(error, ConnectionError)
            if is_refused and self.refusing_until[client.service] >= began:
                self.count("new connections refused by a server that was quitting")
            else:
                self.fault(NOT_OPENED, f"{client.service.name}: {error!r}")
            return
        client.flow = flow
        client.choose_silence()
        self.count("connections opened" if client.is_tcp else "UDP flows opened")
        if flow.backend.place.region != client.region:
            self.count("flows served by the other region")
        # A UDP port that is used again continues its old flow, so only TCP is judged.
        if client.is_tcp and self.closed_since[flow.backend] < began:
            self.fault(MISPLACED, flow)
        if not client.is_tcp:
            self.verify(client, flow.ask)

    def close(self, client):
        if self.verify(client, client.flow.finish):
            client.flow.close()
            client.flow = None

    def verify(self, client, exchange):
        """Return whether the flow is still there. A flow that broke is closed."""
        flow = client.flow
        silence_s = time.monotonic() - flow.heard
        try:
            if client.is_tcp:
                exchange()
            else:
                self.ask_until_assured(flow)
        except flows.ERRORS as error:
            detail = f"{flow} from {flow.region}, silent for {silence_s:.1f} s: {error}"
            self.fault(BROKEN if client.is_tcp else UDP_BROKEN, detail)
            flow.close()
            client.flow = None
            return False
        self.count("answers verified")
        if not client.is_tcp:
            self.count("UDP queries sent again", flow.lost)
            flow.lost = 0
        elif silence_s >= LONG_SILENCE_S:
            self.count(LONG_SILENCES)
            self.longest_silence_s = max(self.longest_silence_s, silence_s)
        return True

    def ask_until_assured(self, flow):
        """Judge a UDP flow by one query, and by more if it may have begun anew.

        A flow begins anew when its backend fails, even if it returns to that backend.
        It then outlasts a round only if two queries in a row reach the same backend.
        """
        deadline = time.monotonic() + flows.PATIENCE_S
        while True:
            backend, asked, move = flow.backend, flow.asked, None
            try:
                flow.ask()
            except flows.Moved as error:
                move = error
            is_kept = flow.is_assured or flow.heard - asked < UNASSURED_S
            has_failed = self.failed_until[backend] >= asked
            if move and is_kept and not has_failed:
                raise move
            if move:
                flow.is_split = True
                self.count(LEFT_FAILED if has_failed else EXPIRED)
            flow.is_assured = is_kept and not has_failed
            if flow.is_assured or self.failed_until[flow.backend] == math.inf:
                return
            lab.expect(flow.heard < deadline, "too slow to become assured")

    def open_further_flows(self, first):
        """Expect a client's new flows at the backend of its first flow."""

        def may_be_split():
            return first.is_split or self.failed_until[first.backend] >= first.opened

        for kind, options in (flows.Connection, {}), (flows.UdpFlow, {"offset": 1}):
            if may_be_split():
                return
            try:
                flow = kind(first.service, first.region, first.source, **options)
            except flows.ERRORS as error:
                if not may_be_split():
                    self.fault(NOT_OPENED, f"beside {first}: {error!r}")
                return
            flow.close()
            self.count("further flows of hash=source clients")
            if flow.backend is not first.backend and not may_be_split():
                self.fault(SPLIT, f"{first} and {flow}")
                first.is_split = True
