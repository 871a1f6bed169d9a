# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""The faults of a line. They use nftables and tbf, because some kernels lack netem."""

import asyncio
import contextlib
import dataclasses
import json
import sys

OUTAGES = ["pause", "deaf", "mute", "unplugged"]
IMPAIRMENTS = ["loss", "queue-in", "queue-out"]
LINE_BYTES_PER_S = 250_000
DRAIN_TIMEOUT_S = 60

# Fills a queue with frames of an experimental EtherType, which no switch forwards.
FILLER = """
import socket, sys
SO_SNDBUFFORCE = 32
s = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
s.setsockopt(socket.SOL_SOCKET, SO_SNDBUFFORCE, 16 << 20)
s.bind((sys.argv[1], 0))
for _ in range(int(sys.argv[2]) // 1400):
    s.send(bytes.fromhex("0180c200000e 0200000000fe 88b6").ljust(1400))
"""


async def run(*command):
    child = await asyncio.create_subprocess_exec(
        *command, stdout=asyncio.subprocess.PIPE
    )
    output, _ = await child.communicate()
    if child.returncode:
        raise RuntimeError(f"exit code {child.returncode} of {command}")
    return output


@dataclasses.dataclass
class Port:
    """One end of a veth pair."""

    namespace: str
    device: str

    async def run(self, *command):
        return await run("nsenter", f"--net=/run/netns/{self.namespace}", *command)

    @contextlib.asynccontextmanager
    async def dropping(self, *hooks, rule="drop"):
        chains = "".join(
            f'chain on_{hook} {{ type filter hook {hook} device "{self.device}" '
            f"priority -500; {rule}; }}; "
            for hook in hooks
        )
        await self.run("nft", f"table netdev line {{ {chains} }}")
        yield
        await self.run("nft", "delete table netdev line")

    @contextlib.asynccontextmanager
    async def down(self):
        await self.run("ip", "link", "set", self.device, "down")
        yield
        await self.run("ip", "link", "set", self.device, "up")

    @contextlib.asynccontextmanager
    async def queueing(self, delay_s):
        """The delay jumps to delay_s and falls to zero, again and again."""
        is_over = False

        async def fill():
            size = str(int(delay_s * LINE_BYTES_PER_S))
            while not is_over:
                await self.run(sys.executable, "-ISc", FILLER, self.device, size)
                await asyncio.sleep(delay_s * 1.2)  # the clients need the line too

        async def drain():
            show = ["tc", "-j", "-s", "qdisc", "show", *root]
            while json.loads(await self.run(*show))[0]["qlen"]:
                await asyncio.sleep(0.1)

        root = ["dev", self.device, "root"]
        tbf = f"tbf rate {LINE_BYTES_PER_S}bps burst 16k latency 4s"
        await self.run("tc", "qdisc", "add", *root, *tbf.split())
        filler = asyncio.create_task(fill())
        yield
        is_over = True
        await filler
        # Deleting the qdisc drops its packets. That would harm only the busier tunnel,
        # whose packets come last because they have waited for its socket's buffer.
        await asyncio.wait_for(drain(), DRAIN_TIMEOUT_S)
        await self.run("tc", "qdisc", "del", *root)


@dataclasses.dataclass
class Line:
    outer: Port  # of the switch or the provider
    inner: Port  # of the node or its router

    def fault(self, kind, severity):
        """Returns a description and a context manager. severity is from 0 to 1."""
        percent, delay_s = round(2 + 18 * severity), 0.5 + 2 * severity
        match kind:
            case "pause":
                return "carries nothing", self.outer.dropping("ingress", "egress")
            case "deaf":
                return "only sends", self.outer.dropping("egress")
            case "mute":
                return "only receives", self.outer.dropping("ingress")
            case "unplugged":
                return "has no carrier", self.outer.down()
            case "loss":
                rule = f"numgen random mod 100 < {percent} drop"
                lossy = self.outer.dropping("ingress", "egress", rule=rule)
                return f"loses {percent} % each way", lossy
            case "queue-in":
                return f"queues {delay_s:.1f} s inbound", self.outer.queueing(delay_s)
            case "queue-out":
                return f"queues {delay_s:.1f} s outbound", self.inner.queueing(delay_s)
        raise ValueError(kind)
