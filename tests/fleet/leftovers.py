# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""What must return to zero: places under connection limits, ports and problems.

An outbound backend first opens and closes a few flows, so that it has ports to free.
"""

import contextlib
import socket
import subprocess

from mesh import HOME, OUT, WAIT_S, Failure, unhurried, wait_until
from service import bracketed
from faults import APP

# A connection that was closed during a fault ends with its next retransmission.
PLACES_S = 30
OUTBOUND_FLOWS = 2  # for each backend and protocol
ENDED = 4 | 256  # DP_FLOW_CLOSING and DP_FLOW_LAPSED of bpf/abi/dp_abi.h
JOIN_CGROUP = 'echo $$ >"$0/cgroup.procs"; exec "$@"'


def _tcp_places(mesh, node):
    """Return the backend's port for each place in the kernel's table."""
    keys = [entry["key"] for entry in mesh.entries(node, "dp_places")]
    return [
        socket.ntohs(k["bport_be"]) for k in keys if k["l4_proto"] == socket.IPPROTO_TCP
    ]


def _unnoticed(case, backend):
    """Count the connections of vanished clients that the application still has.

    During a fault, a repeated SYN can reach two backends, and one can reset the client.
    """
    had_fault = case.service.outages or any(f.hops for f in case.victims.values())
    if not case.has("vanish=yes") and not had_fault:
        return 0
    script = "ss -Htn state established 'sport = :{port}'"
    return len(backend.shell(APP, script).splitlines())


def _flows(backend):
    """Describe the backend's established flows and its sockets."""
    flows = [
        f"port {socket.ntohs(e['key']['cport_be'])} in state {e['value']['state']:#x}"
        for e in backend.mesh.entries(backend.node, "dp_rev")
        if socket.ntohs(e["key"]["bport_be"]) == backend.port
    ]
    return ", ".join(flows) + "\n" + backend.shell(APP, "ss -Htnoi 'sport = :{port}'")


def _outbound_ports(backend):
    """Count the ports that the backend's outbound flows to the client still hold."""
    return sum(
        entry["key"]["pad"][0] == 1  # This marks an outbound flow.
        and socket.ntohs(entry["key"]["cport_be"]) == backend.port
        and not entry["value"]["state"] & ENDED
        for entry in backend.mesh.entries(backend.node, "dp_rev")
    )


@contextlib.contextmanager
def _outbound_flow(backend, protocol, client):
    """Open a flow from the backend's cgroup. Yield the source that the client sees."""
    target = f"{protocol}:{bracketed(client)}:{backend.port},connect-timeout={WAIT_S}"
    command = [*backend.mesh.enter(backend.node.name), "sh", "-ec", JOIN_CGROUP]
    command += [backend.words["cgroup"], "socat", f"-T{WAIT_S}", "-t0", "-", target]
    pipe = subprocess.PIPE
    with subprocess.Popen(
        unhurried(command), stdin=pipe, stdout=pipe, bufsize=0
    ) as process:
        # The second request establishes a UDP flow.
        for _ in range(2):
            process.stdin.write(b"ask\n")
            reply = process.stdout.readline().decode()
            if not reply:
                raise Failure(
                    f"{backend.name}: no reply to an outbound {protocol} flow"
                )
        yield reply.split()[1]


def _check_outbound(case, backend, protocol):
    # The addresses of the other clients are in the CGNAT range, which counts as a LAN.
    client = case.mesh.lab(f"lab_client{case.values['family']} {HOME}")
    application = f"{OUT}/lab/fleetapp", "client", client, "", protocol + "/{port}"
    backend.spawn(f"c-{HOME}", *application)
    with contextlib.ExitStack() as flows:
        for _ in range(OUTBOUND_FLOWS):
            source = flows.enter_context(_outbound_flow(backend, protocol, client))
            if source != case.service.vip:
                yield "promise 10", f"{backend.name} opened a flow from {source}"
                return
        if (count := _outbound_ports(backend)) != OUTBOUND_FLOWS:
            yield "control", f"{OUTBOUND_FLOWS} outbound flows hold {count} ports"
    if protocol == "udp" and backend.node.name in case.mesh.old:
        return  # The last release keeps the port until the flow expires.
    check = f"outbound {protocol} ports"
    if not wait_until(lambda: not _outbound_ports(backend), PLACES_S, 2):
        yield check, f"{backend.name} keeps {_outbound_ports(backend)} without a socket"


def of_case(case):
    """Yield the errors after all clients have left."""
    if case.has("outbound=yes"):
        for backend in case.service.present():
            for protocol in "tcp", "udp":
                yield from _check_outbound(case, backend, protocol)
    if case.has("max-conns=default max-client-conns=default"):
        return
    for backend in case.service.present():

        def count():
            places = _tcp_places(case.mesh, backend.node).count(backend.port)
            return max(0, places - _unnoticed(case, backend))

        if not wait_until(lambda: not count(), PLACES_S, 2):
            yield "places", f"{backend.name} keeps {count()} places: {_flows(backend)}"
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
