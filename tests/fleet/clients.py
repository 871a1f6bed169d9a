# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""Clients. They record what happens to their flows, and oracle.py judges it."""

import collections
import contextlib
import dataclasses
import itertools
import os
import random
import socket
import time

from loop import READ, WRITE, pause
from mesh import HOME, WAIT_S

TIMEOUT_S = 2.5
# A datagram can be resent when a cut is found, which takes 3.5 s with the long timers.
STALL_S = 5
POLL_S = 15  # as in fleetapp.c
CATCH_UP_S = 0.2  # A longer pause of the clients causes no burst.
UNASSURED_S = 0.5  # On the fast clock, a UDP flow with one request lasts 0.6 s.
ESTABLISH_TRIES = 4
SMALL_BYTES = 32
TCP_REPAIR = 19
_serials = itertools.count()

# A new flow. `server` is the name in the reply, or None with an `error`.
Result = collections.namedtuple("Result", "sent server error region")
# What happened to an established flow between two moments.
Mishap = collections.namedtuple(
    "Mishap", "since until server protocol what opened client"
)


class Receipts:
    """The lines that one-way applications have received."""

    def __init__(self):
        reader, self.writer = os.pipe()
        self.file = open(reader, "rb", buffering=0)
        self.lines = {}

    def read(self):
        while True:
            if (yield self.file, READ, time.monotonic() + WAIT_S):
                for line in self.file.read(1 << 20).splitlines(keepends=True):
                    self.lines[line.split(b" ", 2)[-1]] = line


class Flow(contextlib.AbstractContextManager):
    """A UDP socket stays unconnected, so that it sees replies from wrong addresses."""

    def __init__(self, service, region, protocol, source, port, source_port=0):
        self.service, self.source, self.to = service, source, (service.vip, port)
        self.is_tcp = protocol == "tcp"
        family = socket.AF_INET6 if ":" in source else socket.AF_INET
        kind = socket.SOCK_STREAM if self.is_tcp else socket.SOCK_DGRAM
        self.sock = service.lab.loop.socket(f"c-{region}", family, kind)
        self.sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, self.is_tcp)
        # A UDP port that is used again would continue its old flow.
        while True:
            with contextlib.suppress(*[] if source_port else [OSError]):
                self.sock.bind((source, source_port or next(service.source_ports)))
                break

    def __exit__(self, *_):
        self.sock.close()

    def connect(self):
        """Return the server's name if it greets."""
        if self.is_tcp:
            self.sock.connect_ex(self.to)
            if not (yield self.sock, WRITE, time.monotonic() + TIMEOUT_S):
                raise TimeoutError("no handshake")
            if self.service.case["app"] == "greeting":
                return (yield from self._receive(b"ask\n", TIMEOUT_S))

    def ask(self, verb, size=SMALL_BYTES, timeout_s=TIMEOUT_S):
        request = f"{verb} {next(_serials)} ".ljust(size, "x").encode() + b"\n"
        self.sock.sendto(request, self.to)
        if verb == "log":
            return (yield from self._await_receipt(request))
        return (yield from self._receive(request, timeout_s))

    def _await_receipt(self, request):
        for seconds in 0.1, 0.4, TIMEOUT_S - 0.5:
            yield pause(seconds)
            if line := self.service.lab.receipts.lines.pop(request, None):
                return self._verify(line, request)
        raise TimeoutError("not delivered")

    def _receive(self, request, timeout_s):
        deadline, reply = time.monotonic() + timeout_s, b""
        while not reply.endswith(b"\n"):
            if not (yield self.sock, READ, deadline):
                raise TimeoutError("no reply")
            data, sender = self.sock.recvfrom(4096)
            if not data:
                raise ConnectionError("closed")
            if not self.is_tcp and sender[:2] != self.to:
                self.service.wrongs.add(("promise 10", f"a reply from {sender[:2]}"))
            else:
                reply += data
        return self._verify(reply, request)

    def _verify(self, reply, request):
        server, client, copy = reply.decode().split(" ", 2)
        wrongs = self.service.wrongs
        if server not in self.service.backends:
            wrongs.add(("promise 14", f"{server} has answered"))
        if client != self.source and self.service.case["place"] != "proxy":
            wrongs.add(("promise 6", f"{server} saw the client as {client}"))
        if copy != request.decode():
            text = f"{server} sent wrong content: {copy[:40]!r} for {request[:40]!r}"
            wrongs.add(("promise 6", text))
        return server


@dataclasses.dataclass(eq=False)
class Stream:
    """New flows at a steady rate."""

    service: object
    protocol: str
    ports: range
    sources: list
    per_s: float
    region: str = HOME
    verb: str = "ask"
    size: int = SMALL_BYTES
    sized_share: float = 1  # The other requests are small.
    is_forged: bool = False  # Only the first packet is sent.
    vanishes: bool = False  # The client ends without a FIN or a reset.
    count: int = None
    source_port: int = 0

    def __post_init__(self):
        self.results, self.open = [], set()
        self.is_running, self.is_paused = True, False
        self.timeout_s = TIMEOUT_S + (POLL_S if self.verb == "poll" else 0)
        self.service.lab.loop.spawn(self._run())

    def address_range(self):
        return f"{self.sources[0]}-{self.sources[-1]}"

    def between(self, since, until=float("inf")):
        return sorted(r for r in self.results[:] if since <= r.sent < until)

    def has_settled(self, moment):
        """Whether all flows from before the moment have ended."""
        return min(self.open.copy(), default=moment) >= moment

    def _run(self):
        due = 0
        for source in itertools.islice(itertools.cycle(self.sources), self.count):
            if not self.is_running:
                return
            if not self.is_paused:
                self.service.lab.loop.spawn(self._flow(source))
            due = max(due, time.monotonic() - CATCH_UP_S) + 1 / self.per_s
            yield None, 0, due

    def _flow(self, source):
        sent, server, error = time.monotonic(), None, None
        size = self.size if random.random() < self.sized_share else SMALL_BYTES
        ends = source, random.choice(self.ports), self.source_port
        with Flow(self.service, self.region, self.protocol, *ends) as flow:
            if self.is_forged:
                flow.sock.setsockopt(socket.IPPROTO_IP, socket.IP_TRANSPARENT, 1)
                flow.sock.connect_ex(flow.to)
                if not flow.is_tcp:
                    flow.sock.send(b"garbage")
                return
            self.open.add(sent)
            try:
                server = yield from flow.connect()
                if not server or self.verb in ("poll", "page"):
                    server = yield from flow.ask(self.verb, size, self.timeout_s)
                if self.vanishes:
                    flow.sock.setsockopt(socket.IPPROTO_TCP, TCP_REPAIR, 1)
            except OSError as failure:
                server, error = None, failure.strerror or str(failure)
        self.results.append(Result(sent, server, error, self.region))
        self.open.remove(sent)


class Holder:
    """A client with one established flow, which it replaces after a mishap."""

    def __init__(self, service, region, protocol, source, silence_s):
        self.service, self.protocol, self.silence_s = service, protocol, silence_s
        self.address = region, protocol, source, service.port
        self.server, self.mishaps = None, []
        self.longest_silence_s = 0
        self.is_running, self.has_ended = True, False
        service.lab.loop.spawn(self._run())

    def _run(self):
        while self.is_running:
            yield pause(random.uniform(0, 1))
            self.server = None
            self.opened = self.asked = time.monotonic()
            with Flow(self.service, *self.address) as flow:
                try:
                    yield from self._hold(flow)
                except OSError as error:
                    if self.server:
                        self._note(self.asked, f"broke ({error})")
        self.has_ended = True

    def _note(self, since, what):
        _, _, source, _ = self.address
        facts = self.server, self.protocol, what, self.opened, source
        self.mishaps.append(Mishap(since, time.monotonic(), *facts))

    def _was_too_slow(self, flow, began):
        """Whether a busy machine has let a new UDP flow expire between two requests."""
        can_expire = self.service.mesh.preset.has_fast_clock and not flow.is_tcp
        return can_expire and time.monotonic() > began + UNASSURED_S

    def _establish(self, flow):
        """A UDP flow is established by two requests to one backend, close together.

        If that backend fails in between, the second request begins a new flow.
        """
        yield from flow.connect()
        tries = 0
        while True:
            began = time.monotonic()
            first = yield from flow.ask("ask")
            server = yield from flow.ask("hold")
            if self._was_too_slow(flow, began):
                continue
            tries += 1
            if flow.is_tcp or server == first or tries == ESTABLISH_TRIES:
                return server

    def _hold(self, flow):
        self.server = yield from self._establish(flow)
        while self.is_running:
            while self.is_running and time.monotonic() < self.asked + self.silence_s:
                yield pause(min(1, self.silence_s))
            began = time.monotonic()
            # A UDP flow that has begun anew needs two requests to be established.
            for _ in range(1 if flow.is_tcp else 2):
                patience_s = WAIT_S if flow.is_tcp else STALL_S
                server = yield from flow.ask("hold", 1000, patience_s)
                if server != self.server:
                    self._note(self.asked, f"moved to {server}")
                    return
            if time.monotonic() > began + STALL_S:
                self._note(began, "stalled")
            self.longest_silence_s = max(self.longest_silence_s, began - self.asked)
            if self._was_too_slow(flow, began):
                continue
            self.asked = began
            if self.service.keeps_clients_together and random.random() < 0.1:
                yield from self._open_further_flow()

    def _open_further_flow(self):
        region, _, source, port = self.address
        protocol = random.choice(self.service.protocols)
        with Flow(self.service, region, protocol, source, port) as flow:
            try:
                server = (yield from flow.connect()) or (yield from flow.ask("ask"))
            except OSError as error:
                server = error
        if server != self.server:
            self._note(self.opened, f"split from its client's next flow ({server})")
