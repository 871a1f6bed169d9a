# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""A UDP server, and a client that begins flows and never repeats a datagram.

Usage: datagrams.py serve NAME | datagrams.py ask STOP-FILE ADDRESS...
"""

import itertools
import os
import selectors
import socket
import sys
import time
import zlib

PORT = 7000
INTERVAL_S, PATIENCE_S = 0.02, 10
UDP_SEGMENT = 103
SIZES = [0], [33], [1252], [1452], [4001], [100, 100, 41]


def receipt(address, payload):
    return f"{address[0].removeprefix('::ffff:')} {address[1]} {zlib.crc32(payload)}"


def serve(name):
    server = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
    server.bind(("::", PORT))
    while True:
        payload, client = server.recvfrom(9000)
        server.sendto(f"{name} {receipt(client, payload)}".encode(), client)


class Client:
    def __init__(self):
        self.selector = selectors.DefaultSelector()
        self.waiting, self.servers = {}, set()
        self.wrong, self.slowest_s = 0, 0

    def begin_flow(self, address, sizes):
        """Send datagrams of these sizes, merged into one packet."""
        family = socket.AF_INET6 if ":" in address else socket.AF_INET
        flow = socket.socket(family, socket.SOCK_DGRAM)
        flow.connect((address, PORT))
        if len(sizes) > 1:
            flow.setsockopt(socket.SOL_UDP, UDP_SEGMENT, sizes[0])
        payloads = [os.urandom(size) for size in sizes]
        for payload in payloads:
            self.waiting[receipt(flow.getsockname(), payload)] = time.monotonic()
        flow.send(b"".join(payloads))
        self.selector.register(flow, selectors.EVENT_READ)

    def receive(self):
        time.sleep(INTERVAL_S)
        for key, _ in self.selector.select(0):
            server, text = key.fileobj.recv(200).decode().split(" ", 1)
            self.servers.add(server)
            self.wrong += text not in self.waiting
            now = time.monotonic()
            self.slowest_s = max(self.slowest_s, now - self.waiting.pop(text, now))


def ask(stop_file, *addresses):
    client = Client()
    flows = itertools.product(addresses, SIZES)
    for number, (address, sizes) in enumerate(itertools.cycle(flows)):
        if os.path.exists(stop_file):
            break
        if number == 50:
            print("started")
        client.begin_flow(address, sizes)
        client.receive()
    deadline = time.monotonic() + PATIENCE_S
    while client.waiting and time.monotonic() < deadline:
        client.receive()
    print(f"# the slowest reply of {number} flows took {client.slowest_s:.2f} s")
    servers = " ".join(sorted(client.servers))
    print(f"{len(client.waiting)} lost, {client.wrong} wrong, served by {servers}")


{"serve": serve, "ask": ask}[sys.argv[1]](*sys.argv[2:])
