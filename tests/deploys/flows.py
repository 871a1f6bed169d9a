# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""Clients' flows. Each one knows the backend process that served it first."""

import collections
import concurrent.futures
import http.client
import select
import socket
import time

import backends
import lab

# A flow without an answer for this long is broken. TCP retransmits six times in it.
PATIENCE_S = 15
# The programs treat a flow differently after a second of silence, and they look at a
# backend's state once a second.
PROGRAM_TICK_S = 1.1
UDP_RESEND_S = 0.5
# What a flow that breaks can raise.
ERRORS = (OSError, http.client.HTTPException, lab.Failure)
_threads = concurrent.futures.ThreadPoolExecutor(32)


class Flow:
    patience_s = PATIENCE_S

    def __init__(self, service, kind, region, source):
        self.service = service
        self.region = region
        self.source = source
        self.sock = service.socket(kind, region, source)
        self.sock.settimeout(Flow.patience_s)
        self.backend = self.pid = None
        self.sequence = 0
        self.opened = self.heard = time.monotonic()

    def __repr__(self):
        return f"{type(self).__name__} of {self.service.name} at {self.backend}"

    def answered_by(self, name, pid):
        """Note who answered. Fail if another process has answered before."""
        before = self.backend, self.pid
        self.backend, self.pid = self.service.backends[name], int(pid)
        self.heard = time.monotonic()
        if before[0] and before != (self.backend, self.pid):
            raise Moved(before[0], self.backend)

    def close(self):
        self.sock.close()

    def finish(self):
        """Verify the flow for the last time and close it."""
        self.ask()
        self.close()


class Moved(lab.Failure):
    def __init__(self, old, new):
        super().__init__(f"moved from {old} to {new}")
        self.old = old


class Connection(Flow):
    """A TCP connection to server.py, directly or through nginx's stream proxy."""

    def __init__(self, service, region="fra", source=None):
        super().__init__(service, socket.SOCK_STREAM, region, source)
        offset = 1 if service.kind is backends.Nginx else 0
        self.sock.connect(service.destination(region, offset, source))
        self.ask()

    def ask(self):
        self.sequence += 1
        self.sock.settimeout(Flow.patience_s)
        self.sock.sendall(b"%d\n" % self.sequence)
        with self.sock.makefile() as reader:
            line = reader.readline()
        lab.expect(line, "closed by the server")
        sequence, name, pid = line.split()
        lab.expect(int(sequence) == self.sequence, f"wrong answer: {line}")
        self.answered_by(name, pid)

    def expect_reset(self):
        """Send one packet and expect a reset."""
        poll = select.poll()
        poll.register(self.sock, select.POLLHUP)
        try:
            self.sock.send(b"0\n")
        except ConnectionError:  # The reset has arrived already.
            return
        # A FIN alone does not cause POLLHUP. The limit allows for a lost packet.
        lab.expect(poll.poll(min(Flow.patience_s, 3) * 1000), "no reset")


class Download(Flow):
    """A download from nginx that proceeds only as fast as the test reads it."""

    def __init__(self, service, region="fra", destination=None):
        super().__init__(service, socket.SOCK_STREAM, region, None)
        self.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 8192)
        self.sock.connect(destination or service.destination(region))
        self.client = http.client.HTTPConnection("lab")
        self.client.sock = self.sock
        self.client.request("GET", "/download")
        self.response = self.client.getresponse()
        lab.expect(self.response.status == 200, f"status {self.response.status}")
        self.answered_by(*self.response.headers["X-Backend"].split())
        self.rest = memoryview(backends.DOWNLOAD)

    def ask(self, size=4096):
        wanted, self.rest = self.rest[:size], self.rest[size:]
        got = self.response.read(len(wanted))
        lab.expect(len(got) == len(wanted), "cut short")
        lab.expect(got == wanted, "wrong content")
        self.heard = time.monotonic()

    def close(self):
        self.client.close()

    def finish(self):
        self.ask(len(self.rest))
        self.close()


class UdpFlow(Flow):
    """A UDP flow that repeats a query until it is answered, and counts the repeats."""

    def __init__(self, service, region="fra", source=None, offset=0, pause_s=0):
        super().__init__(service, socket.SOCK_DGRAM, region, source)
        self.offset = offset
        self.lost = 0
        # When its last query was first sent.
        self.asked = 0
        self.sock.connect(service.destination(region, offset, source))
        self.establish(pause_s)

    def establish(self, pause_s=0):
        """Make the flow assured (docs/design/flows.md). Its backend
        counts from then on.

        A worker forgets a single query and its answer after 30 s, which are 0.6 s on
        the fast clock. A flow that has moved needs this again.
        """
        for _ in range(2):
            self.exchange()
            time.sleep(pause_s)
        self.backend = None
        self.ask()

    def ask(self):
        self.answered_by(*self.exchange())

    def exchange(self):
        self.sequence += 1
        self.asked = time.monotonic()
        deadline = self.asked + Flow.patience_s
        self.sock.settimeout(UDP_RESEND_S)
        while time.monotonic() < deadline:
            if lab.IS_CONTROL and self.backend and not self.backend.is_healthy:
                self.sock.connect(self.service.destination(self.region, self.offset))
            try:
                self.sock.send(b"%d\n" % self.sequence)
                while True:
                    sequence, name, pid = self.sock.recv(128).decode().split()
                    if int(sequence) == self.sequence:
                        return name, pid
            except TimeoutError:
                self.lost += 1
            except ConnectionRefusedError:
                self.lost += 1
                time.sleep(UDP_RESEND_S)
        raise TimeoutError("timed out")


def in_parallel(function, items):
    return list(_threads.map(function, items))


def expect_all(what, function, items):
    """Call the function for each item. Fail with a count of each kind of error."""

    def attempt(item):
        try:
            return function(item), None
        except ERRORS as error:
            Flow.patience_s = 1  # The test has failed: the rest need not take long.
            return None, f"{item}: {error}" if isinstance(item, Flow) else str(error)

    lab.expect(items, f"{what}: there is no flow to test")
    results = in_parallel(attempt, items)
    errors = collections.Counter(error for _, error in results if error)
    lines = "".join(f"\n  {n} x {error}" for error, n in errors.most_common(8))
    lab.expect(not errors, f"{what}: {errors.total()} of {len(items)} failed{lines}")
    return [result for result, _ in results]


def open_flows(kind, service, count, **options):
    return expect_all("new flows", lambda _: kind(service, **options), range(count))


def open_on(backend, kind, count):
    """Open flows until the backend has that many. Return all, the others' too."""
    flows = []
    while len(at(backend, flows)) < count:
        lab.expect(len(flows) < 50 * count, f"{backend} gets too few new flows")
        flows += open_flows(kind, backend.service, count)
    return flows


def at(backend, flows):
    return [flow for flow in flows if flow.backend is backend]


def not_at(backend, flows):
    return [flow for flow in flows if flow.backend is not backend]


def expect_alive(when, flows):
    """Expect that each flow is still served by its process, now and a tick later."""
    expect_all(when, lambda flow: flow.ask(), flows)
    time.sleep(PROGRAM_TICK_S)
    expect_all(when, lambda flow: flow.ask(), flows)


def expect_finished(when, flows):
    expect_all(when, lambda flow: flow.finish(), flows)


def expect_reset(when, flows):
    expect_all(when, lambda flow: flow.expect_reset(), flows)


def expect_new_flows_at(allowed, kind=Connection, count=40):
    """Open flows, expect them at the allowed backends only, and return them."""
    flows = open_flows(kind, allowed[0].service, count)
    wrong = [flow.backend for flow in flows if flow.backend not in allowed]
    lab.expect(not wrong, f"new flows went to {set(wrong)}, want {allowed}")
    return flows
