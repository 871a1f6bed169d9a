# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""The mesh that tests/net/health/test_sabotage.sh has built, and a service on it."""

import contextlib
import itertools
import json
import os
import pathlib
import subprocess
import sys

from clients import Stream

DIR = pathlib.Path(os.environ["LAB_DIR"])
OUT = pathlib.Path(os.environ["OUT"])
TAG = os.environ["LAB_TAG"]
NODES = EDGE, WORKER, SIBLING = "fra-1", "fra-2", "fra-3"
ROUTER = "r-fra"
# The namespace of the application: the worker, or a container on it.
APP = "{space}"
SERVER = pathlib.Path(__file__).with_name("server.py")

# The names that the commands of faults use, for IPv4 and for IPv6. Each service has its
# own number n, so that a fault of its addresses or ports affects no other service.
WORDS = {
    "ip": ("ip -4", "ip -6"),
    "nft_ip": ("ip", "ip6"),
    "ethertype": ("ip", "ipv6"),
    "prefix": ("24", "64"),
    "any": ("0.0.0.0", "::"),
    "loopback": ("127.0.0.1", "::1"),
    "vip": ("198.51.100.{n}", "2001:db8:100::{n}"),
    "clients": ("198.18.{n}.0/24", "2001:db8:18:{n}::/64"),
    "client_net": ("198.18.{n}.", "2001:db8:18:{n}::"),
    "stranger_net": ("198.18.0.", "2001:db8:18::"),
    "spoofed_net": ("198.19.{n}.", "2001:db8:19:{n}::"),
    "edge_net": ("10.1.1.", "fd00:1:1::"),
    "host_net": ("10.1.2.", "fd00:1:2::"),
    "container_net": ("10.88.1.", "fd88:1::"),
    "sibling": ("10.1.3.2", "fd00:1:3::2"),
}
_serials = itertools.count()


class Failure(Exception):
    pass


def run(*command):
    words = [str(word) for word in command]
    done = subprocess.run(words, capture_output=True, text=True)
    if done.returncode:
        raise Failure(f"{' '.join(words)}: {done.stdout}{done.stderr}")
    return done.stdout


def namespace(space):
    return f"edge-lab-{TAG}-{space}"


def enter(space):
    return "nsenter", f"--net=/run/netns/{namespace(space)}"


def ctl(node, *args):
    return run(OUT / "edgectl", "--socket", DIR / node / "edged.sock", *args)


def status(node):
    return json.loads(ctl(node, "--json", "status"))


def converge():
    ctl(EDGE, "wait", "--converged", "--timeout", 60)


def end(process):
    process.kill()
    process.communicate()


class Service(contextlib.ExitStack):
    """A service whose backend on WORKER is the victim. close() removes all of it."""

    def __init__(self, fault, variant):
        super().__init__()
        serial = next(_serials)
        n, port = 10 + serial % 200, 2000 + serial % 2500 * 10
        self.fault, self.variant, self.name = fault, variant, f"svc{serial:04}"
        self.words = {
            word: texts[variant.family == 6].format(n=n)
            for word, texts in WORDS.items()
        }
        net = self.words[f"{variant.place}_net"]
        is_container = variant.place == "container"
        self.words.update(
            n=n,
            service=self.name,
            port=port,
            next_port=port + 1,
            last_port=port + 9,
            protocol=variant.protocol,
            other_protocol="udp" if variant.protocol == "tcp" else "tcp",
            space=self.name if is_container else WORKER,
            net=net,
            addr=f"{net}{n if is_container or fault.has_own_address else 2}",
            edge_mesh=os.environ["EDGE_MESH"],
            worker_mesh=os.environ["WORKER_MESH"],
            edge_key=os.environ["EDGE_KEY"],
            out=OUT,
        )
        self.streams = [self.stream(port) for port in fault.ports]

    def fill(self, template):
        return template.format(**self.words)

    def shell(self, space, script):
        return run(*enter(self.fill(space)), "sh", "-ec", self.fill(script))

    def spawn(self, space, *command):
        """Start a program, and wait for its first line."""
        words = [*enter(self.fill(space)), *(self.fill(str(w)) for w in command)]
        process = subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.callback(lambda: process.returncode is None and end(process))
        if not process.stdout.readline():
            raise Failure(f"{' '.join(words)}: it has ended")
        return process

    def stream(self, ports, net="client_net", hosts=8, **options):
        protocol, numbers = self.fill(ports).split("/")
        bounds = [int(number) for number in numbers.split("-")]
        sources = [f"{self.words[net]}{i + 1}" for i in range(hosts)]
        options.setdefault("request", b"ask".ljust(self.fault.request_bytes))
        ports = range(bounds[0], bounds[-1] + 1)
        return Stream(protocol, self.words["vip"], ports, sources, **options)

    def start_victim(self, address=None, ports=None):
        address = address or ("{addr}" if self.fault.has_own_address else "{any}")
        self.victim = self._serve(APP, "victim", address, ports or self.fault.ports)

    def declare(self):
        if self.variant.place == "container":
            self._add_container()
        elif self.fault.has_own_address:
            # A deprecated address does not become the source of other programs.
            self.shell(APP, "ip addr add {addr}/{prefix} dev eth0 preferred_lft 0")
            self.callback(self.shell, APP, "ip addr del {addr}/{prefix} dev eth0")
        self.start_victim()
        ports = self.fault.declared_ports or self.fault.ports
        options = [word for port in ports for word in ("--port", self.fill(port))]
        ctl(EDGE, "service", "add", self.name, "--vip", self.words["vip"], *options)
        self.callback(ctl, EDGE, "service", "rm", self.name, "--force")
        if self.fault.policy:
            ctl(EDGE, "service", "set", self.name, self.fault.policy)

    def add_backends(self):
        self._add_backend(WORKER, self.words["addr"])
        if self.variant.has_sibling:
            self._serve(SIBLING, "sibling", "{any}", self.fault.ports)
            self._add_backend(SIBLING, self.words["sibling"])

    def _serve(self, space, name, address, ports):
        return self.spawn(space, sys.executable, "-IS", SERVER, name, address, *ports)

    def _add_backend(self, node, address):
        host = f"[{address}]" if ":" in address else address
        backend = self.name, f"{host}:{self.words['port']}"
        checks = {"tcp": "tcp:timeout=1s", "udp": "udp:send=text:ask,timeout=1s"}
        check = checks[self.variant.protocol] if self.variant.has_check else "none"
        ctl(node, "backend", "add", *backend, "--check", check)
        self.callback(ctl, node, "backend", "rm", *backend, "--force")

    def _add_container(self):
        space = namespace(self.name)
        run("ip", "netns", "add", space)
        self.callback(run, "ip", "netns", "del", space)
        self.shell(
            WORKER,
            "ip link add {service} up master br0 type veth"
            " peer name eth0 address 02:88:00:00:00:{n:02x} netns " + space,
        )
        self.callback(self.shell, WORKER, "ip link del {service}")
        self.shell(
            APP,
            """cd /proc/sys/net
            echo 0 >ipv6/conf/eth0/accept_dad
            echo 0 >ipv4/conf/eth0/rp_filter
            echo 0 >ipv4/conf/all/rp_filter
            ip link set lo up
            ip link set eth0 up
            ip addr add {addr}/{prefix} dev eth0
            {ip} route add default via {net}1""",
        )
