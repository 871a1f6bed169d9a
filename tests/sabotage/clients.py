# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""Clients that ask at a steady rate. Each request is a new flow."""

import collections
import dataclasses
import random
import selectors
import socket
import threading
import time

TIMEOUT_S = 2.5
TICK_S = 0.05
IPV6_TRANSPARENT = 75

# `server` is the name in the reply, or None if the request was lost or refused.
Result = collections.namedtuple("Result", "sent server")


@dataclasses.dataclass(eq=False)
class Stream:
    protocol: str
    vip: str
    ports: list
    sources: list
    request: bytes
    per_s: int = 5
    awaits_reply: bool = True
    due: float = 0
    served_by_victim: set = dataclasses.field(default_factory=set)  # source addresses
    results: list = dataclasses.field(default_factory=list)

    def servers(self, since, until=float("inf")):
        """Who answered the requests that were sent in this period and have ended."""
        return [r.server for r in self.results if since <= r.sent < until]


class Clients(threading.Thread):
    def __init__(self):
        super().__init__(daemon=True)
        self.streams = set()
        self.selector = selectors.DefaultSelector()
        # All requests that were sent before this time have ended.
        self.settled = 0

    def run(self):
        while True:
            now = time.monotonic()
            for stream in self.streams.copy():
                stream.due = max(stream.due, now - 4 * TICK_S)
                while stream.due <= now:
                    stream.due += 1 / stream.per_s
                    self._begin(stream)
            while True:
                for key, _ in self.selector.select(now + TICK_S - time.monotonic()):
                    self._continue(key)
                if time.monotonic() >= now + TICK_S:
                    break
            waiting = list(self.selector.get_map().values())
            for key in waiting:
                if now > key.data[1] + TIMEOUT_S:
                    self._end(key, None)
            self.settled = min([now] + [key.data[1] for key in waiting])

    def _begin(self, stream):
        kind = socket.SOCK_STREAM if stream.protocol == "tcp" else socket.SOCK_DGRAM
        if ":" in stream.vip:
            sock = socket.socket(socket.AF_INET6, kind)
            sock.setsockopt(socket.IPPROTO_IPV6, IPV6_TRANSPARENT, 1)
        else:
            sock = socket.socket(socket.AF_INET, kind)
            sock.setsockopt(socket.IPPROTO_IP, socket.IP_TRANSPARENT, 1)
        sock.setblocking(False)
        sock.bind((random.choice(stream.sources), 0))
        sent = time.monotonic()
        sock.connect_ex((stream.vip, random.choice(stream.ports)))
        if stream.awaits_reply:
            self.selector.register(sock, selectors.EVENT_WRITE, (stream, sent))
            return
        with sock:
            if stream.protocol == "udp":
                sock.send(stream.request)

    def _continue(self, key):
        try:
            if key.events == selectors.EVENT_WRITE:
                key.fileobj.send(key.data[0].request)
                self.selector.modify(key.fileobj, selectors.EVENT_READ, key.data)
            else:
                self._end(key, key.fileobj.recv(2048).decode().strip() or None)
        except BlockingIOError:
            pass
        except OSError:
            self._end(key, None)

    def _end(self, key, server):
        stream, sent = key.data
        stream.results.append(Result(sent, server))
        if server == "victim":
            stream.served_by_victim.add(key.fileobj.getsockname()[0])
        self.selector.unregister(key.fileobj)
        key.fileobj.close()
