# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""The service of one case: its declaration, its backends and their applications."""

import contextlib
import itertools
import math
import os
import pathlib
import random
import re
import select
import subprocess
import time

from clients import Stream
from mesh import EDGE, HOME, OUT, REGIONS, WAIT_S, Failure
from mesh import run, unhurried, wait_until
from pods import Pod

# The names that the commands of faults use, for IPv4 and for IPv6. Each service has a
# number n, so that a fault of its addresses affects no other service.
WORDS = {
    "ip": ("ip -4", "ip -6"),
    "nft_ip": ("ip", "ip6"),
    "ethertype": ("ip", "ipv6"),
    "prefix": ("24", "64"),
    "any": ("0.0.0.0", "::"),
    "loopback": ("127.0.0.1", "::1"),
    "own": ("198.51.100.{n}", "2001:db8:100::{n}"),
    "shared": ("10.1.1.2", "fd00:1:1::2"),
    "shared_vip": ("shared", "shared6"),
    "clients": ("100.65.{n}.0/24", "2001:db8:65:{n:x}00::/56"),
    "all_clients": ("100.64.0.0/10", "2001:db8::/32"),
    "spare_net": ("172.28.0.", "fd28::"),
    "edge_net": ("10.1.1.", "fd00:1:1::"),
}
NODE_WORDS = {
    "host_net": ("10.{r}.{i}.", "fd00:{r}:{i}::"),
    "container_net": ("10.88.{r}{i}.", "fd88:{r}{i}::"),
}
# Each IPv6 client has a /64 of its own.
SOURCES = {
    "clients": ("100.{r}.{n}.{host}", "2001:db8:{r}:{n:x}{host:02x}::1"),
    "strangers": ("100.{r}.255.{host}", "2001:db8:{r}:ff{host:02x}::1"),
    "forged": ("198.19.{n}.{host}", "2001:db8:19:{n:x}{host:02x}::1"),
}
# The health checks, and the cases that have each.
CHECKS = {
    "check=tcp": "tcp:timeout=1s",
    "check=exec": "exec:run=true,interval=5s,timeout=5s",
    "check=request protocol=tcp": "http:timeout=1s",
    "check=request protocol=udp": "udp:send=text:GET,expect=hex:485454502f312e302032"
    ",timeout=1s",
}
# No application passes this check.
WRONG_CHECK = "dns:name=example.org,timeout=500ms"
# The arguments of `backend add`: the cases, the backends, and the words.
OPTIONS = [
    ("check!=default default-check!=inherited", "all", "--check {check}"),
    ("default-check=inherited", "old", "--check {check}"),
    ("default-check=declined", "all", "--check none"),
    ("weight=300", "first", "--weight 300"),
    ("weight=canary", "other", "--weight 1"),
    ("ports=yes", "all", "--ports {vip_port}-{vip_top_port}"),
    ("quic-id=yes", "all", "--quic-id {port:08x}"),
    ("place=proxy", "all", "--proxy {target}:{port}-{top_port}"),
    ("proxy-protocol=yes", "all", "--proxy-protocol"),
    ("watch=pid", "all", "--pid {pid}"),
    ("watch=pidfile", "all", "--pidfile {pidfile}"),
    ("watch=unit", "all", "--unit {unit}"),
    ("watch=cgroup", "all", "--cgroup {cgroup}"),
    ("any-container=yes", "all", "--any-container"),
    ("outbound=yes", "all", "--outbound"),
    ("max-conns=1000", "all", "--max-conns 1000"),
    ("max-conns=4", "first", "--max-conns 4"),
    ("max-client-conns=500", "all", "--max-client-conns 500"),
    ("max-client-conns=3", "all", "--max-client-conns 3"),
    ("standby=yes", "standby", "--standby"),
]


def bracketed(address):
    return f"[{address}]" if ":" in address else address


def end(process):
    if process.returncode is None:
        process.kill()
        process.communicate()


class Periods(list):
    """The periods in which something was true, by the trial's own doing."""

    def begin(self):
        self.append([time.monotonic(), math.inf])

    def end(self):
        for period in self:
            period[1] = min(period[1], time.monotonic())

    def overlap(self, since, until):
        return any(first <= until and since <= last for first, last in self)


class Backend:
    def __init__(self, service, node, role):
        self.service, self.node, self.role = service, node, role
        self.mesh = mesh = service.mesh
        self.port = port = next(mesh.ports)
        self.name = f"{node.name}:{port}"
        # Its flows may stall and its UDP flows may move; its connections may end; all
        # nodes know that it must get no new flows.
        self.failing, self.ending, self.closed = Periods(), Periods(), Periods()
        self.is_registered = False
        # The last release's relay never reopens a UDP port on IPv6 after a refusal.
        self.can_restart = not (
            node.name in mesh.old
            and service.has("place=proxy family=6")
            and "udp" in service.protocols
        )
        is_container = service.has("place=container|kubernetes")
        host = service.borrow(mesh.hosts[node])
        words = service.words | service.of_family(NODE_WORDS, **node._asdict())
        net = words["container_net" if is_container else "host_net"]
        unit = f"lab-{mesh.tag}-{port}.service"
        if service.fault.has_container_id:
            unit = f"docker-{f'{port:04x}' * 16}.scope"
        parent = mesh.cgroup + (".slice" if service.has("watch=unit") else "")
        self.words = words | dict(
            id=f"b{port}",
            host=host,
            node=node.name,
            space=f"b{port}" if is_container else node.name,
            net=net,
            addr=f"{net}{host if is_container or service.fault.has_own_address else 2}",
            target=bracketed(words["loopback"]),
            port=port,
            next_port=port + 1,
            last_port=port + 9,
            top_port=port + words["vip_top_port"] - service.port,
            pidfile=mesh.dir / f"b{port}.pid",
            unit=unit,
            cgroup=f"{parent}/{unit}",
        )
        self.pod = Pod(self) if service.has("place=kubernetes") else None
        front = self.fill("{host_net}2" if self.pod else "{addr}")
        self.front = f"{bracketed(front)}:{port}"
        self.address = f"{service.name}/{self.front}"
        self.spec = f"{node.name}/{self.address}"
        if is_container:
            self._add_container()
            if service.fault.changes_source:  # edge cannot recognise such a reply.
                self.unwatch(offsets=[9])
        elif service.fault.has_own_address:
            # A deprecated address does not become the source of other programs.
            address = "{addr}/{prefix} dev eth0"
            self.shell("{node}", f"ip addr add {address} nodad preferred_lft 0")
            service.callback(self.shell, "{node}", f"ip addr del {address}")
            # The kernel activates an IPv6 address after the command has returned.
            tentative = "{ip} addr show to {addr} tentative"
            if not wait_until(lambda: not self.shell("{node}", tentative)):
                raise Failure(f"the address of {self.spec} stays tentative")

    def fill(self, template):
        return template.format(**self.words)

    def shell(self, space, script):
        return self.mesh.shell(self.fill(space), self.fill(script))

    def spawn(self, space, *command, **files):
        """Start a program, and wait for its first line."""
        words = [*self.mesh.enter(self.fill(space)), *map(self.fill, command)]
        pipe = subprocess.PIPE
        process = subprocess.Popen(
            unhurried(words), stdin=pipe, stdout=pipe, bufsize=0, **files
        )
        self.service.callback(end, process)
        output = select.poll()
        output.register(process.stdout, select.POLLIN)
        if not output.poll(WAIT_S * 1000):
            raise Failure(f"{' '.join(words)}: it has printed nothing for {WAIT_S} s")
        line = process.stdout.readline()
        if not line or b": " in line:
            raise Failure(f"{' '.join(words)}: it has ended: {line}")
        return process

    def start(self, address=None, ports=None, name=None):
        has, fault = self.service.has, self.service.fault
        usual = "{addr}" if fault.has_own_address else "{any}"
        address = address or ("{loopback}" if has("place=proxy") else usual)
        flags = "g" * has("app=greeting") + "p" * has("proxy-protocol=yes")
        flags += "r" * (fault.listeners > 1)
        ports = (ports or fault.ports) * fault.listeners
        command = [f"{OUT}/lab/fleetapp", name or self.name, address, flags]
        if has("watch=unit|cgroup"):
            pathlib.Path(self.words["cgroup"]).mkdir(parents=True, exist_ok=True)
            command[:0] = "sh", "-ec", 'echo $$ >{cgroup}/cgroup.procs; exec "$@"', "sh"
        receipts = self.service.lab.receipts.writer
        self.process = self.spawn("{space}", *command, *ports, stderr=receipts)
        os.setpriority(os.PRIO_PROCESS, self.process.pid, -10)
        self.words["pid"] = self.process.pid
        self.words["pidfile"].write_text(f"{self.process.pid}\n")
        if has("watch=pid") and self.is_registered:
            self.remove()
            # The last release refuses a port that its relay has not closed yet.
            if self.node.name in self.mesh.old and has("place=proxy"):
                sockets = f"ss -Hltu src '{self.front}'"
                wait_until(lambda: not self.shell("{node}", sockets))
            self.register()

    def set_mode(self, mode):
        """See `enum mode` in fleetapp.c."""
        self.process.stdin.write(mode[0].encode())
        self.process.stdout.readline()

    def ctl(self, verb, *args):
        return self.mesh.ctl(self.node.name, "backend", verb, self.address, *args)

    def inherited_check(self):
        shown = self.mesh.query(self.node.name, "backend", "show", self.address)
        (backend,) = shown["backends"]
        return backend["check"] if backend.get("is_check_inherited") else "off"

    def register(self):
        roles = "all", self.role, "old" if self.node.name in self.mesh.old else "new"
        options = [
            [self.fill(word) for word in words.split()]
            for needs, role, words in OPTIONS
            if self.service.has(needs) and role in roles
        ]
        if self.pod:
            self.pod.publish(options)
        else:
            self.ctl("add", *itertools.chain(*options))
        self.is_registered = True

    def remove(self):
        if self.is_registered:
            self.is_registered = False
            self.unwatch("udp")  # A datagram may then answer a direct client.
            if self.pod:
                self.pod.withdraw()
            else:
                self.ctl("rm", "--force")

    def unwatch(self, protocols="tcp udp", offsets=(0, 1)):
        """Let a container send from its own address and these of its ports."""
        if self.service.has("place=container"):
            ports = (
                f"{p} . {self.port + i}" for p in protocols.split() for i in offsets
            )
            self.mesh.lab(f"unwatch {self.node.name} '{', '.join(ports)}'")

    def _add_container(self):
        space = self.mesh.namespace(self.words["id"])
        # The new namespace inherits the size of its TCP table from the node's.
        run(*self.mesh.enter(self.node.name), "ip", "netns", "add", space)
        self.service.callback(run, "ip", "netns", "del", space)
        self.shell(
            "{node}",
            "ip link add {id} up master br0 type veth"
            " peer name eth0 address 02:88:00:00:00:{host:02x} netns " + space,
        )
        self.service.callback(self.shell, "{node}", "ip link del {id}")
        self.shell(
            "{space}",
            """cd /proc/sys/net
            echo 0 >ipv6/conf/eth0/accept_dad
            echo 0 >ipv4/conf/eth0/rp_filter
            echo 0 >ipv4/conf/all/rp_filter
            echo 'link set lo up
                link set eth0 up
                addr add {addr}/{prefix} dev eth0 nodad
                route add default via {net}1' | {ip} -b -""",
        )


class Service(contextlib.ExitStack):
    """close() removes the service and all that belongs to it."""

    def __init__(self, lab, case, fault, has):
        super().__init__()
        self.lab, self.mesh = lab, lab.mesh
        self.case, self.fault, self.has = case, fault, has
        self.random = random.Random(case["draw"])
        serial = next(self.mesh.serials)
        self.name, self.port = f"svc{serial:04}", 2000 + serial % 500 * 10
        self.n = self.borrow(self.mesh.numbers)
        self.backends = {}
        self.wrongs = set()  # replies that no fault excuses
        self.events = []  # the time and a description of each step of a script
        self.outages = Periods()  # Any flow may be lost.
        # These are above the ports of backends, which the rules of faults match.
        self.source_ports = itertools.cycle(range(33000, 51000))
        self.keeps_clients_together = has("hash=source clients=many")
        self.words = self.of_family(WORDS, n=self.n) | dict(
            service=self.name,
            protocol=case["protocol"],
            other_protocol="udp" if has("protocol=tcp") else "tcp",
            vip_port=self.port,
            port=self.port,
            next_port=self.port + 1,
            last_port=self.port + 9,
            check=next((CHECKS[cases] for cases in CHECKS if has(cases)), "none"),
        )
        self.vip = self.words[case["vip"]]
        self.declared = [self.fill(p) for p in fault.declared_ports or fault.ports]
        self.words["vip_top_port"] = max(self.parse(p)[1][-1] for p in self.declared)
        self.protocols = sorted({self.parse(port)[0] for port in fault.ports})

    def borrow(self, pool):
        item = pool.popleft()
        self.callback(pool.append, item)
        return item

    def of_family(self, table, **words):
        index = self.case["family"] == "6"
        return {word: texts[index].format(**words) for word, texts in table.items()}

    def fill(self, template):
        return template.format(**self.words)

    def parse(self, ports):
        protocol, numbers = self.fill(ports).split("/")
        bounds = [int(number) for number in numbers.split("-")]
        return protocol, range(bounds[0], bounds[-1] + 1)

    def source(self, host, region=HOME, net="clients"):
        r = 65 + REGIONS.index(region)
        return self.of_family(SOURCES, r=r, n=self.n, host=host)[net]

    def stream(self, ports, hosts, per_s, region=HOME, net="clients", **options):
        sources = [self.source(host, region, net) for host in hosts]
        stream = Stream(self, *self.parse(ports), sources, per_s, region, **options)
        self.callback(setattr, stream, "is_running", False)
        return stream

    def ctl(self, *args):
        return self.mesh.ctl(EDGE, *args)

    def declare(self, policies, before_failback=lambda: None):
        vip = self.words["shared_vip"] if self.has("vip=shared") else self.vip
        options = [f"--port={port}" for port in self.declared]
        options += [f"--policy={policy}" for policy in policies]
        self.ctl("service", "add", self.name, "--vip", vip, *options)
        self.callback(self.ctl, "service", "rm", self.name, "--force")
        if self.has("closed=on"):
            allowed = self.words["all_clients"], "--service", self.name, "--force"
            self.ctl("filter", "add", "allow", *allowed)
        self.lab.observer.await_all("the service", lambda s: self.name in s.services)
        self.lab.services.append(self)
        self.callback(self.lab.services.remove, self)
        if self.has("default-check!=default"):
            is_inherited = self.has("default-check=inherited")
            self.set_check(self.words["check"] if is_inherited else WRONG_CHECK)
        nodes = self._nodes()
        roles = ["first"] + ["other"] * (len(nodes) - 1)
        pairs = list(zip(nodes, roles))
        if self.has("fault=regions near!=0 far!=none"):
            # A failback precedes the cut, so the rows have had distant owners.
            self.add(*pairs.pop(int(self.case["near"])))
            self.settle()
            before_failback()
        for node, role in pairs:
            self.add(node, role)
        if self.has("standby=yes"):
            region = nodes[0].region
            self.add(self.random.choice(self.mesh.workers(region)), "standby")
        if self.has("default-check=inherited"):
            self.await_check(self.words["check"])

    def set_check(self, check):
        node = self.random.choice(self.mesh.new_nodes())
        self.mesh.ctl(node.name, "service", "set", self.name, f"check={check}")

    def await_check(self, check):
        """Wait until the backends have inherited this check."""

        def settings(text):
            return set(re.split("[:,]", text)) - {"timeout=1s"}  # It is the default.

        for b in self.present():
            if b.node.name not in self.mesh.old and not wait_until(
                lambda: settings(b.inherited_check()) == settings(check)
            ):
                raise Failure(f"{b.name} inherits {b.inherited_check()}, not {check}")

    def _nodes(self):
        workers, offset = self.mesh.workers(HOME), self.random.randrange(2)
        count = int(self.case["near"])
        near = [workers[(offset + i) % len(workers)] for i in range(count)]
        regions = filter(None, map(self.mesh.workers, self.mesh.regions[1:]))
        far = [self.random.choice(workers) for workers in regions]
        return near + dict(all=far, none=[], last=far[-1:])[self.case["far"]]

    def add(self, node, role="other"):
        backend = Backend(self, node, role)
        self.backends[backend.name] = backend
        backend.start()
        backend.register()
        self.callback(backend.remove)
        return backend

    def present(self):
        return [b for b in self.backends.values() if b.is_registered]

    def table_size(self):
        route = self.mesh.query(EDGE, "route", "show", self.name)
        return max(family["rows"] for family in route["families"])

    def settle(self, unusable=()):
        """Wait until all nodes know which backends can be used."""
        wanted = {b.spec for b in self.present() if b not in unusable}
        self.lab.observer.await_all(
            f"the usable backends {' '.join(sorted(wanted))}",
            lambda sample: sample.services.get(self.name) == wanted,
        )
