# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""scenarios.py NAME [WORD...]: run one scenario. Exit code 0 says that it passed.

The scripts tests/net/deploys/test_*.sh build the labs and name the scenarios.
"""

import select
import socket
import sys
import time

import lab
import services
from backends import ForkingServer, Nginx
from flows import (
    PROGRAM_TICK_S,
    Connection,
    Download,
    UdpFlow,
    at,
    expect_alive,
    expect_all,
    expect_finished,
    expect_new_flows_at,
    expect_reset,
    not_at,
    open_flows,
    open_on,
)
from services import Service, settle

SCENARIOS = {}


def scenario(function):
    SCENARIOS[function.__name__] = function
    return function


def open_both(service, count):
    return open_flows(Connection, service, count) + open_flows(UdpFlow, service, count)


# ---- A backend that stops or fails keeps its connections.


@scenario
def graceful_stop(*words):
    """Words: drain and quit are the steps; alone means that there is one backend."""
    places = ["fra-2"] if "alone" in words else ["fra-2", "fra-3"]
    service = Service(places, Nginx)
    leaving, *others = service.first
    settle()
    flows = open_on(leaving, Download, 8) + open_on(leaving, Connection, 8)
    control = Download(service, destination=(leaving.address, leaving.port))
    for step in leaving.drain, leaving.quit:
        if step.__name__ in words:
            step()
            settle()
    if others:
        flows += expect_new_flows_at(others, Download, 8)
    time.sleep(PROGRAM_TICK_S)
    lab.expect(leaving.listener.poll() is None, "nginx had nothing left to finish")
    expect_finished("from the machine's own address", [control])
    expect_finished("through the VIP", flows)
    if leaving.has_quit:
        # nginx exits when the clients' last packets have reached it.
        lab.wait_for("nginx to exit", lambda: leaving.listener.poll() is not None)


def reload_nginx(backend):
    """Reload nginx while clients connect. Return the flows that they have opened."""
    flows = open_on(backend, Download, 2)
    old_workers = {flow.pid for flow in at(backend, flows)}
    backend.reload()

    def has_new_worker():
        for kind in Download, Connection:
            flows.extend(open_flows(kind, backend.service, 2))
        return {flow.pid for flow in at(backend, flows)} - old_workers

    lab.wait_for(f"a new worker of {backend}", has_new_worker)
    return flows


@scenario
def long_downloads():
    """Downloads and proxied connections outlast reloads and changes of the table."""
    policies = ["balance=load", "overflow=50"]
    service = Service(["fra-2", "fra-2-box"], Nginx, policies=policies, watch_pid=True)
    first, second = service.first
    settle()
    flows = open_on(first, Download, 8) + open_on(second, Download, 8)
    flows += open_on(first, Connection, 8) + open_on(second, Connection, 8)

    def continue_after(change):
        settle()
        expect_all(f"after {change}", lambda flow: flow.ask(), flows)
        flows.extend(open_flows(Download, service, 4))

    for backend in first, second:
        flows += reload_nginx(backend)
        continue_after(f"the reload of {backend}")
    third = service.add("fra-3")
    continue_after("the add")
    first.set_weight(1000)
    continue_after("the change of a weight")
    first.fail_check()
    continue_after("the failure")
    first.pass_check()
    second.set_standby(True)
    continue_after("the recovery, with a standby")
    first.drain()
    first.reload()
    continue_after("the reload of a drained backend")
    first.undrain()
    third.drain()
    continue_after("the undrain")
    expect_finished("on the drained backend", at(third, flows))
    third.remove()
    settle()
    expect_finished("after the removal", not_at(third, flows))


@scenario
def parent_exits(*words):
    """Words: with pidfile, edged watches the parent; ipv6."""
    service = Service(
        ["fra-2", "fra-3"],
        ForkingServer,
        ipv6="ipv6" in words,
        ports=[f"tcp/{services.PORT}"],
        watch_pid="pidfile" in words,
    )
    leaving, other = service.first
    settle()
    flows = open_on(leaving, Connection, 10)
    leaving.quit()
    settle()
    flows += expect_new_flows_at([other], count=20)
    expect_alive("after the parent has exited", flows)
    leaving.start()
    settle()
    flows += open_on(leaving, Connection, 5)
    expect_finished("after a new parent has started", flows)


@scenario
def fail_and_recover(place, *words):
    service = Service([place, "fra-3"], ipv6="ipv6" in words)
    failing, other = service.first
    settle()
    busy, silent = open_on(failing, Connection, 15), open_on(failing, Connection, 15)
    failing.fail_check()
    settle()
    busy += expect_new_flows_at([other])
    silent += expect_new_flows_at([other])
    expect_alive("while the check fails", busy)
    failing.pass_check()
    settle()
    busy += open_on(failing, Connection, 5)
    expect_finished("after the recovery", busy + silent)


@scenario
def standby(place, *words):
    """Words: ipv6; restart restarts edged on the standby's node."""
    service = Service(["fra-2", place, "nyc-1"], ipv6="ipv6" in words)
    active, passive, _ = service.first
    passive.set_standby(True)
    if "restart" in words:
        lab.restart(passive.place.node, "edged")
    settle()
    flows = expect_new_flows_at([active])
    kill = f"backend:fra-2/{active.spec}"
    plan = lab.query(lab.EDGE, "plan", "--kill", kill)["services"][0]["backends"][0]
    lab.expect(plan["share"] == dict(permille=1000, text="used as a standby"), plan)
    active.fail_check()
    settle()
    flows += expect_new_flows_at([passive]) + expect_new_flows_at([passive], UdpFlow)
    active.pass_check()
    settle()
    flows += expect_new_flows_at([active]) + expect_new_flows_at([active], UdpFlow)
    expect_alive("after the return", flows)
    passive.set_standby(False)
    settle()
    expect_finished("as equals", flows + open_on(passive, Connection, 5))


@scenario
def dial():
    service = Service(["fra-2", "nyc-1"])
    near, far = service.first
    settle()
    flows = expect_new_flows_at([near]) + expect_new_flows_at([near], UdpFlow)
    service.set_dial("fra:30")
    route = lab.query(lab.EDGE, "route", "show", service.name)
    share = route["families"][0]["choices"][0]["share"]
    lab.expect((share["permille"], share["dial"]) == (300, 30), share)
    mixed = open_both(service, 150)
    kept = len(at(near, mixed))
    lab.expect(50 <= kept <= 130, f"fra kept {kept} of 300 flows")  # five sigmas
    service.set_dial("fra:0")
    settle()
    flows += mixed + expect_new_flows_at([far])
    expect_alive("at a dial of 0", flows)
    service.set_dial("off")
    settle()
    expect_finished("after the return", flows + expect_new_flows_at([near]))


# ---- What does end or move a flow.


@scenario
def udp_leaves(*words):
    service = Service(["fra-2", "fra-3"], ipv6="ipv6" in words)
    failing, other = service.first
    settle()
    flows = open_on(failing, UdpFlow, 20)
    failing.fail_check()
    settle()
    for flow in at(failing, flows):
        name, pid = flow.exchange()
        lab.expect(name == other.name, f"the first answer came from {name}")
        flow.backend, flow.pid = other, int(pid)
    expect_alive("while the check fails", flows)
    failing.pass_check()
    settle()
    expect_alive("after the recovery", flows)


@scenario
def udp_stays_away():
    """The recovered backend's worker still has old entries for the flows that left."""
    service = Service(["fra-1", "fra-2", "fra-3"])
    _, failing, drained = service.first
    settle()
    flows = at(failing, open_on(failing, UdpFlow, 60))
    failing.fail_check()
    settle()
    expect_all("leaving the failing backend", lambda flow: flow.establish(), flows)
    drained.drain()
    settle()
    expect_alive("after the drain", flows)
    failing.pass_check()
    settle()
    expect_finished("after the recovery", flows)


@scenario
def udp_slow_client():
    """Needs the fast clock. The rows have changed, so a worker doubts its entries."""
    service = Service(["fra-1"], policies=["udp_idle=3600"])
    settle()
    service.add("fra-2")
    settle()

    def open_slowly(_):
        return UdpFlow(service, pause_s=3 / lab.FAST_CLOCK)

    flows = expect_all("new flows", open_slowly, range(60))
    time.sleep(40 / lab.FAST_CLOCK)  # An unassured flow expires after 30 s.
    service.first[0].set_weight(1000)
    settle()
    expect_finished("after a weight change", flows)


def stop_machine(node):
    lab.shell("lab_in", "r-fra", "ip", "link", "set", node, "down")
    for daemon in "edged", "edgefwd":
        lab.shell("lab_kill", node, daemon, "KILL")
    lab.wait_for(f"{node} to be dead", lambda: lab.node_state(node) == "dead")


@scenario
def reset(cause, *words):
    """Causes: kill, remove, policy, machine. Words: alone, ipv6."""
    policies = dict(policy=["on_failure=reset"], machine=["reset_after=1s"])
    service = Service(
        ["fra-3"] if "alone" in words else ["fra-3", "fra-2"],
        ipv6="ipv6" in words,
        policies=policies.get(cause, []),
    )
    ending, *others = service.first
    settle()
    flows = open_on(ending, Connection, 15)
    if others:
        flows += open_on(others[0], Connection, 5)
    if cause == "machine":
        stop_machine(ending.place.node)
        lab.converge()
    else:
        causes = dict(kill=ending.kill, remove=ending.remove, policy=ending.fail_check)
        causes[cause]()
        settle()
    time.sleep(PROGRAM_TICK_S)
    expect_reset("the connections of that backend", at(ending, flows))
    if others:
        expect_finished("the other connections", not_at(ending, flows))


# ---- Lookup tables decide only where new flows go.


@scenario
def scale(*words):
    """Words: with fixed, the table keeps its size; ipv6."""
    is_fixed = "fixed" in words
    service = Service(
        ["fra-1", "fra-2"],
        ipv6="ipv6" in words,
        policies=["rows=1021"] if is_fixed else [],
    )
    settle()
    sizes = [service.rows()]
    busy, silent = open_both(service, 100), open_both(service, 100)
    third = service.add("fra-3")
    settle()
    sizes.append(service.rows())
    expect_alive("after the add", busy)
    later = open_on(third, Connection, 30)
    third.drain()
    settle()
    later += expect_new_flows_at(service.first, count=200)
    expect_finished("on the drained backend", at(third, later))
    third.remove()
    settle()
    sizes.append(service.rows())
    expect_finished("after the removal", busy + silent + not_at(third, later))
    changes = sum(a != b for a, b in zip(sizes, sizes[1:]))
    lab.expect(changes == (0 if is_fixed else 2), f"the table had {sizes} rows")


@scenario
def silent_weights(*words):
    """Words: with restart, edged restarts on edge and worker between the changes."""
    service = Service(["fra-1", "fra-2", "fra-3", "fra-2-box"])
    settle()
    flows = open_flows(Connection, service, 300) + open_flows(UdpFlow, service, 60)
    restarts = [lab.EDGE, "fra-2"] if "restart" in words else []
    # Each change takes most rows from the backend that the previous change gave them.
    for backend, before in zip(service.first, [None] + service.first):
        backend.set_weight(1000)
        if before:
            before.set_weight(20)
        settle()
        flows += open_flows(Connection, service, 25)
        if restarts:
            lab.restart(restarts.pop(0), "edged")
            lab.converge()
    expect_alive("after the changes", flows)


@scenario
def source_affinity():
    service = Service(
        ["fra-1", "fra-2"],
        ports=[f"tcp/{services.PORT}", f"udp/{services.PORT}-{services.PORT + 1}"],
        policies=["hash=source"],
    )
    settle()
    clients = []

    def add_clients():
        for kind in UdpFlow, Connection:
            sources = [services.new_source("fra") for _ in range(30)]
            clients.extend(
                expect_all("new clients", lambda s: kind(service, source=s), sources)
            )
        return clients[-60:]

    def open_more(first):
        for flow in (
            UdpFlow(service, source=first.source, offset=1),
            Connection(service, source=first.source),
        ):
            lab.expect(
                flow.backend is first.backend, f"a new flow is at {flow.backend}"
            )
            flow.finish()

    add_clients()
    expect_all("without a change", open_more, clients)
    add_clients()
    third = service.add("fra-3")
    settle()
    expect_all("after an add", open_more, clients)
    lab.expect(at(third, add_clients()), "the added backend gets no new client")
    drained = service.first[1]
    drained.drain()
    settle()
    expect_all("after a drain", open_more, clients)
    lab.expect(not at(drained, add_clients()), "the drained backend gets new clients")
    expect_finished("the first flows", clients)


@scenario
def other_region(*words):
    service = Service(["fra-2", "fra-3", "nyc-1"], ipv6="ipv6" in words)
    *near, far = service.first
    settle()
    busy, silent = [], []

    def open_at(allowed):
        for flows in busy, silent:
            for kind in Connection, UdpFlow:
                flows += expect_new_flows_at(allowed, kind, 30)

    open_at(near)
    for backend in near:
        backend.drain()
    settle()
    open_at([far])
    expect_alive("while the region's backends are drained", busy)
    for backend in near:
        backend.undrain()
    settle()
    open_at(near)
    expect_finished("after they are back", busy + silent)


@scenario
def node_drain():
    service = Service(["fra-1", "fra-2", "fra-2-box", "fra-3"])
    others = [b for b in service.first if b.place.node != "fra-2"]
    settle()
    busy, silent = open_both(service, 60), open_both(service, 60)
    lab.ctl(lab.EDGE, "node", "drain", "fra-2")
    try:
        lab.converge()
        for kind in Connection, UdpFlow:
            busy += expect_new_flows_at(others, kind)
            silent += expect_new_flows_at(others, kind)
        expect_alive("while the node is drained", busy)
    finally:
        lab.ctl(lab.EDGE, "node", "undrain", "fra-2")
    lab.converge()
    busy += open_on(service.first[1], Connection, 5)
    expect_finished("after the node is back", busy + silent)


# ---- A flow entry outlives the server's TIME_WAIT.


def get_from_port(service, vip, port):
    """Make one request and let the server close first, so that it has the TIME_WAIT."""
    with service.socket(socket.SOCK_STREAM, "fra") as sock:
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        sock.bind(("", port))
        sock.settimeout(5)
        sock.connect((vip, services.PORT))
        sock.sendall(b"GET /health HTTP/1.0\r\n\r\n")
        poll = select.poll()
        poll.register(sock, select.POLLRDHUP)
        lab.expect(poll.poll(5000), "the server did not close the connection")
        lab.expect(b" 200 " in sock.recv(4096), "the request failed")


@scenario
def time_wait(which, pause):
    """Reuse a client port for the same or the other VIP, after a pause in seconds.

    The pause passes on the worker's fast clock. The server's TIME_WAIT lasts 60 real
    seconds, so it is still there.
    """
    service = Service(["fra-2"], Nginx, vip_count=2)
    settle()
    second_vip = service.vips[0 if which == "same" else 1]
    pause_s = int(pause) / lab.FAST_CLOCK
    # Each scenario has its own ports, because the TIME_WAIT of earlier ones remains.
    first_port = 1024 + 1000 * int(service.name[1:])
    ports = iter(range(first_port, first_port + 1000))

    def reuse(port):
        get_from_port(service, service.vips[0], port)
        closed = time.monotonic()
        time.sleep(pause_s)
        # A thread that woke up much too late cannot test this pause.
        if time.monotonic() - closed > pause_s + 20 / lab.FAST_CLOCK:
            return False
        get_from_port(service, second_vip, port)
        return True

    tested = 0
    while tested < 30:
        batch = [port for _, port in zip(range(32), ports)]
        tested += sum(expect_all("connections from a used port", reuse, batch))


def main():
    try:
        SCENARIOS[sys.argv[1]](*sys.argv[2:])
    except lab.Failure as failure:
        sys.exit(str(failure))
    finally:
        services.remove_all()


if __name__ == "__main__":
    main()
