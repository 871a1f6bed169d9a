# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""Clients of `flows serve`, which answers each line and each datagram with its name."""

import asyncio
import socket
import time

REQUEST = b"whoami\n"
REQUEST_INTERVAL_S = 0.25
DATAGRAM_INTERVAL_S = 0.05
DATAGRAM_TIMEOUT_S = 6  # longer than the longest queue


class Connection:
    """A TCP connection without a timeout. It is silent while its gate is closed."""

    def __init__(self, service, address, gate=None):
        self.service, self.gate = service, gate
        self.backend = self.error = self.port = self.broke_at = None
        self.opened_at = time.monotonic()
        self.served_at = 0  # when the last request that got a response was sent
        self.task = asyncio.create_task(self.run(address))

    async def run(self, address):
        loop = asyncio.get_running_loop()
        with socket.socket() as sock:
            sock.setblocking(False)
            try:
                await loop.sock_connect(sock, address)
                self.port = sock.getsockname()[1]
                while True:
                    await self.ask(loop, sock)
                    if self.gate:
                        await self.gate.wait()
                    await asyncio.sleep(REQUEST_INTERVAL_S)
            except OSError as error:
                self.error, self.broke_at = error, time.monotonic()

    async def ask(self, loop, sock):
        sent_at = time.monotonic()
        await loop.sock_sendall(sock, REQUEST)
        response = await loop.sock_recv(sock, 100)
        if not response:
            raise ConnectionAbortedError("closed by the server")
        self.backend, self.served_at = response.decode().strip(), sent_at

    def describe(self, fault_at):
        state = "waits"
        if self.error:
            state = f"broke at {self.broke_at - fault_at:+.1f} s: {self.error}"
        return (
            f"{self.service}, port {self.port} to {self.backend}, "
            f"opened at {self.opened_at - fault_at:+.1f} s, {state}"
        )


async def is_answered(address):
    loop = asyncio.get_running_loop()
    with socket.socket(type=socket.SOCK_DGRAM) as sock:
        sock.setblocking(False)
        sock.sendto(REQUEST, address)
        try:
            await asyncio.wait_for(loop.sock_recv(sock, 100), DATAGRAM_TIMEOUT_S)
        except asyncio.TimeoutError:
            return False
    return True


async def lost_datagrams(address, count):
    """Sends each datagram as a new flow, and returns how many got no response."""
    requests = []
    for _ in range(count):
        requests.append(asyncio.create_task(is_answered(address)))
        await asyncio.sleep(DATAGRAM_INTERVAL_S)
    return count - sum(await asyncio.gather(*requests))
