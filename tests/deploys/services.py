# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""Services: a VIP, its backends, and the wait until the mesh knows their state."""

import itertools
import os
import random
import socket

import backends
import lab

PORT = 7000
_services = []
_hosts = {region: itertools.cycle(range(256 * 250)) for region in ("fra", "nyc")}


class Service:
    """A service whose backends are all of one kind, one at each of the places."""

    def __init__(self, places, kind=backends.Server, *, ipv6=False, **options):
        """Options: ports and policies as edgectl takes them, vip_count, watch_pid."""
        self.kind = kind
        self.is_ipv6 = ipv6
        self.backends = {}
        # For control runs: the usable backends at the last settle(), and the backend
        # of each source address.
        self.serving = []
        self.sources = {}
        numbers = [_next_number() for _ in range(options.get("vip_count", 1))]
        self.name = f"s{numbers[0]}"
        prefix = "2001:db8:100::" if ipv6 else "198.51.100."
        self.vips = [f"{prefix}{number}" for number in numbers]
        ports = [f"tcp/{PORT}", f"udp/{PORT}"]
        if kind is backends.Nginx:
            ports = [f"tcp/{PORT}-{PORT + 1}"]
        ports = options.get("ports", ports)
        args = [f"--vip={vip}" for vip in self.vips]
        args += [f"--port={port}" for port in ports]
        args += [f"--policy={policy}" for policy in options.get("policies", [])]
        args += [f"--policy={p}" for p in os.environ.get("POLICIES", "").split()]
        lab.ctl(lab.EDGE, "service", "add", self.name, *args)
        _services.append(self)
        for node in lab.NODES:
            lab.wait_for(f"{node} to know {self.name}", lambda: self.is_known(node))
        self.first = [self.add(p, options.get("watch_pid", False)) for p in places]

    def is_known(self, node):
        services = lab.query(node, "service", "list")["services"]
        return any(service["name"] == self.name for service in services)

    def add(self, place, watch_pid=False):
        backend = self.kind(self, place)
        self.backends[backend.name] = backend
        backend.start()
        backend.register(watch_pid)
        return backend

    def set_dial(self, dial):
        lab.ctl(lab.EDGE, "service", "set", self.name, f"dial={dial}")

    def present(self):
        return [b for b in self.backends.values() if not b.is_removed]

    def rows(self, edge=lab.EDGE):
        """Return the size of the service's lookup table on an edge."""
        return lab.query(edge, "route", "show", self.name)["families"][0]["rows"]

    def socket(self, kind, region, source=None):
        family = socket.AF_INET6 if self.is_ipv6 else socket.AF_INET
        sock = lab.client_socket(region, family, kind)
        if source:
            sock.bind((source, 0))
        return sock

    def destination(self, region, offset=0, source=None):
        """Return the VIP and port. A control run chooses a backend as an edge would."""
        if not lab.IS_CONTROL:
            return self.vips[0], PORT + offset
        backend = self.sources.get(source)
        if not (source and backend and backend.is_healthy):
            usable = [b for b in self.serving if b.is_usable]
            near = [b for b in usable if b.place.region == region]
            backend = self.sources[source] = random.choice(near or usable)
        return backend.address, backend.port + offset


def _next_number():
    """Return a number that no scenario in this lab has used. A file's size counts."""
    with open(lab.DIR / "services", "a+b") as file:
        file.write(b".")
        return file.tell()


def new_source(region):
    """Return a client address of its own from the /16 of tests/net/deploys.sh."""
    high, low = divmod(next(_hosts[region]), 250)
    return f"198.{18 if region == 'fra' else 19}.{high}.{low + 1}"


def _difference(node):
    """Return where a node's view of the backends differs from what was ordered."""
    ordered = {
        (f"{b.place.node}/{b.spec}", b.is_healthy, b.is_drained, b.weight, b.is_standby)
        for service in _services
        for b in service.present()
    }
    names = [service.name for service in _services]
    known = {
        (
            b["spec"],
            b["health"] == "passing",
            b["is_draining"],
            b["weight"],
            b.get("is_standby", False),
        )
        for b in lab.query(node, "backend", "list")["backends"]
        if b["service"] in names
    }
    return ordered ^ known


def settle():
    """Wait until every node has the backends' state, as ordered, in its maps.

    edged writes its maps before it answers a query. `wait --converged` would take up to
    three seconds longer, and changes could not follow each other quickly.
    """
    for node in lab.NODES:
        try:
            lab.wait_for(f"{node} to know all backends", lambda: not _difference(node))
        except lab.Failure as failure:
            raise lab.Failure(f"{failure}: {_difference(node)}") from None
    for service in _services:
        service.serving = [b for b in service.present() if b.is_usable]


def remove_all():
    """End the servers and remove the services, for the next scenario in this lab."""
    for service in _services:
        for backend in service.backends.values():
            backend.kill()
    for service in _services:
        lab.ctl(lab.EDGE, "service", "rm", service.name)
