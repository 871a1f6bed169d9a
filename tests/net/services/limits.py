# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""The clients and servers of test_limits.sh. It runs a command for each line of its
input, and prints one line in return."""

import ctypes
import resource
import selectors
import socket
import sys
import time

SPACE, *BACKENDS = sys.argv[1:]
TIMEOUT_S = 20
TCP_REPAIR = 19
STALLED_BYTES = 1 << 20
selector = selectors.DefaultSelector()
accepted = {backend: [] for backend in BACKENDS}
clients, results = [], []
listeners = {}
sent = {}  # the size of the reply to each stalled client
servers = {}  # the backend of each UDP client


def enter(name):
    with open(f"/run/netns/{SPACE}{name}") as space:
        assert ctypes.CDLL(None).setns(space.fileno(), 0) == 0


def watch(sock, handler, *args):
    selector.register(sock, selectors.EVENT_READ, lambda: handler(sock, *args))


def accept(listener, backend):
    accepted[backend].append(listener.accept()[0])
    accepted[backend][-1].send(b"x")
    watch(accepted[backend][-1], echo, backend)


def echo(sock, backend):
    if data := sock.recv(1):
        sock.send(data)
    else:
        accepted[backend].remove(sock)
        selector.unregister(sock)
        sock.close()


def echo_datagram(sock, backend):
    data, client = sock.recvfrom(1)
    servers[client] = backend
    sock.sendto(data, client)


def hear(client):
    selector.unregister(client)
    try:
        assert client.recv(1) == b"x"
        results.append(True)
    except ConnectionError:
        results.append(False)
        clients.remove(client)
        client.close()


def serve_until(condition):
    while not condition():
        events = selector.select(TIMEOUT_S)
        assert events, f"only {len(results)} clients have a result"
        for key, _ in events:
            key.data()


def count_served(count):
    results.clear()
    serve_until(lambda: len(results) == count)
    return sum(results)


def new_client(vip, kind):
    client = socket.socket(socket.AF_INET6 if ":" in vip else socket.AF_INET, kind)
    client.setblocking(False)
    client.connect_ex((vip, 7000))
    clients.append(client)
    return client


def connect(count, vip, space="c"):
    """Open connections at once. Each one must be served or refused."""
    enter(space)
    began = time.monotonic()
    for _ in range(int(count)):
        watch(new_client(vip, socket.SOCK_STREAM), hear)
    served = count_served(int(count))
    print(f"{count} clients took {time.monotonic() - began:.3f} s", file=sys.stderr)
    return served


def use(some=clients):
    for client in some:
        client.send(b"x")
        watch(client, hear)
    return count_served(len(some))


def talk(count, vip, space="c"):
    """Open UDP flows of two requests, one after another."""
    enter(space)
    flows = [new_client(vip, socket.SOCK_DGRAM) for _ in range(int(count))]
    return sum(use([flow]) and use([flow]) for flow in flows)


def finish(count, vip, how):
    """Connect one after another. The server ends its side, and the client stays."""
    for served in range(int(count)):
        if not connect(1, vip):
            return served
        (sockets,) = filter(None, accepted.values())
        if how == "shutdown":
            sockets[-1].shutdown(socket.SHUT_WR)
        else:
            selector.unregister(sockets[-1])
            sockets.pop().close()
    return count


def stall(count, vip, how):
    """The server closes with more data than the client's window takes."""
    for _ in range(int(count)):
        assert connect(1, vip)
        (sockets,) = filter(None, accepted.values())
        selector.unregister(sockets[-1])
        with sockets.pop() as sock:
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, STALLED_BYTES)
            sent[clients[-1]] = sock.send(bytes(STALLED_BYTES), socket.MSG_DONTWAIT)
        if how == "shutdown":
            clients[-1].shutdown(socket.SHUT_WR)
    return count


def resume():
    """Count the stalled clients that get their whole reply."""
    whole = 0
    while sent:
        client, size = sent.popitem()
        client.settimeout(TIMEOUT_S)
        with client.makefile("rb") as reply:
            whole += len(reply.read()) == size
    return whole


def bind(backend, device):
    option = socket.SOL_SOCKET, socket.SO_BINDTODEVICE
    listeners[backend].setsockopt(*option, device.encode())
    return 0


def held():
    return " ".join(str(len(sockets)) for sockets in accepted.values())


def vanish(kept=0):
    """End connections without a packet, as a kernel does after a timeout."""
    for sockets in clients, *accepted.values():
        while len(sockets) > int(kept):
            with sockets.pop() as sock:
                if sockets is not clients:
                    selector.unregister(sock)
                sock.setsockopt(socket.IPPROTO_TCP, TCP_REPAIR, 1)
    return 0


def moved(backend):
    """Count the UDP flows whose server has changed, apart from this backend's."""
    before = {client: name for client, name in servers.items() if name != backend}
    use()
    return sum(servers[client] != name for client, name in before.items())


def close():
    servers.clear()
    while clients:
        clients.pop().close()
    serve_until(lambda: not any(accepted.values()))
    return 0


resource.setrlimit(resource.RLIMIT_NOFILE, (4096, 4096))
for name in BACKENDS:
    node, port = name.split(":")
    enter(node)
    options = dict(family=socket.AF_INET6, backlog=2000, dualstack_ipv6=True)
    listeners[name] = socket.create_server(("::", int(port)), **options)
    watch(listeners[name], accept, name)
    udp = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
    udp.bind(("::", int(port)))
    watch(udp, echo_datagram, name)
for line in sys.stdin:
    command, *words = line.split()
    try:
        print(globals()[command](*words), flush=True)
    except (AssertionError, OSError) as error:
        print(repr(error), flush=True)
