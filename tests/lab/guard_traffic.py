#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""The clients and the application of tests/lab/guard.sh.

serve         echoes on TCP ports 7000 and 7005, and UDP ports 7000 to 7006. Port 7002
              replies after 0.3 s, and 7003 never. None replies to the datagram "log".
ask SPEC...   sends requests at random times. SPEC is ADDRESS,PORT,KIND,RATE,SWING.
              Every 1 to 6 s, the rate is drawn anew within a factor of SWING of RATE.
              With a swing, one such period in eight is silent.
              The kind "idle" only holds one TCP connection open.
"""

import asyncio
import contextlib
import random
import socket
import sys

UNANSWERED = {"udp": 0, "stream": 0, "lossy": 0.3, "log": 1}


class Datagrams(asyncio.DatagramProtocol):
    def connection_made(self, transport):
        self.send = transport.sendto
        self.port = transport.get_extra_info("sockname")[1]

    def datagram_received(self, data, addr):
        if data != b"log" and self.port != 7003:
            loop.call_later(0.3 * (self.port == 7002), self.send, data, addr)


class Connection(asyncio.Protocol):
    def connection_made(self, transport):
        self.data_received = transport.write


async def serve():
    for port in range(7000, 7007):
        await loop.create_datagram_endpoint(Datagrams, ("0.0.0.0", port))
    await loop.create_server(Connection, "0.0.0.0", 7005)
    await (await loop.create_server(Connection, "0.0.0.0", 7000)).serve_forever()


async def connect(target):
    with socket.socket() as s, contextlib.suppress(OSError):
        s.setblocking(False)
        async with asyncio.timeout(2):
            await loop.sock_connect(s, target)
            s.send(b"ask")
            await loop.sock_recv(s, 16)


async def ask(spec):
    address, port, kind, rate, swing = spec.split(",")
    target, dice = (address, int(port)), random.Random(spec)
    s, end = None, 0
    if kind == "idle":
        return await loop.create_connection(asyncio.Protocol, *target)
    while True:
        if loop.time() >= end:
            if swing != "1" and dice.random() < 1 / 8:
                await asyncio.sleep(dice.uniform(1, 6))
            end = loop.time() + dice.uniform(1, 6)
            current = float(rate) * float(swing) ** dice.uniform(-1, 1)
        await asyncio.sleep(dice.expovariate(current))
        if kind == "tcp":
            loop.create_task(connect(target))
            continue
        if kind != "stream" or not s:
            s = socket.socket(type=socket.SOCK_DGRAM)
        if kind != "stream":
            loop.call_later(0.5, s.close)
        s.sendto(b"log" if dice.random() < UNANSWERED[kind] else b"ask", target)


loop = asyncio.new_event_loop()
asyncio.set_event_loop(loop)
jobs = [serve()] if sys.argv[1] == "serve" else map(ask, sys.argv[2:])
loop.run_until_complete(asyncio.gather(*jobs))
