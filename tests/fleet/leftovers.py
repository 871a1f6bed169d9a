# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""What must return to zero: places under connection limits, ports and problems."""

import json
import socket

from mesh import run, wait_until

# A connection that was closed during a fault ends with its next retransmission.
PLACES_S = 30


def _tcp_places(mesh, node):
    """Return the backend's port for each place in the kernel's table."""
    path = next((mesh.dir / "bpf" / node.name).rglob("dp_places"))
    entries = json.loads(run("bpftool", "-j", "map", "dump", "pinned", path))
    # An entry that is deleted during the dump has only an error text.
    keys = [entry["formatted"]["key"] for entry in entries if "formatted" in entry]
    return [
        socket.ntohs(k["bport_be"]) for k in keys if k["l4_proto"] == socket.IPPROTO_TCP
    ]


def of_case(case, limit_s=PLACES_S):
    """Yield the errors after all clients have left."""
    if case.has("max-conns=default max-client-conns=default"):
        return
    for backend in case.service.present():

        def count():
            return _tcp_places(case.mesh, backend.node).count(backend.port)

        if not wait_until(lambda: not count(), limit_s, 2):
            yield "places", f"{backend.name} keeps {count()} places without a client"
            return


def _ports(mesh):
    script = "ss -Htuanp | grep edgeproxy || true"
    return [
        line for n in mesh.nodes for line in mesh.shell(n.name, script).splitlines()
    ]


def of_lab(lab):
    """Return the errors after all services are removed."""

    def find():
        return lab.observer.problems() + _ports(lab.mesh)[:3]

    return [] if wait_until(lambda: not find(), pause_s=1) else find()
