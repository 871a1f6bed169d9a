# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""A port scanner for the namespaces of one lab, and an application for it to find.

scan.py scan PREFIX SPACES ADDRESSES PORTS SECONDS
    Prints "SPACE PROTOCOL ADDRESS PORT" for each completed handshake and answered
    datagram. The namespaces are PREFIX + SPACE. Lists are separated by white space.
    The scan ends when nothing has answered for SECONDS.
scan.py serve PORT...
    Answers TCP and UDP with "private", on 127.0.0.1 only.
"""
import ctypes
import itertools
import resource
import selectors
import socket
import sys

KINDS = {"tcp": socket.SOCK_STREAM, "udp": socket.SOCK_DGRAM}
waiting = selectors.DefaultSelector()


def knock(space, proto, address, port):
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    s = socket.socket(family, KINDS[proto] | socket.SOCK_NONBLOCK)
    try:
        s.connect((address, int(port)))
        s.send(b"x")
    except BlockingIOError:
        pass
    except OSError:
        return
    # A socket whose source port is the scanned port can answer itself.
    if s.getsockname()[1] == int(port):
        s.close()
        return knock(space, proto, address, port)
    event = selectors.EVENT_WRITE if proto == "tcp" else selectors.EVENT_READ
    waiting.register(s, event, f"{space} {proto} {address} {port}")


def scan(prefix, spaces, addresses, ports, seconds):
    assert prefix.startswith("edge-lab-")
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    for space in spaces.split():
        with open(f"/run/netns/{prefix}{space}") as namespace:
            if ctypes.CDLL(None).setns(namespace.fileno(), 0):
                sys.exit(f"cannot enter {space}")
        for target in itertools.product(KINDS, addresses.split(), ports.split()):
            knock(space, *target)
    while ready := waiting.select(float(seconds)):
        for key, _ in ready:
            if not key.fileobj.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR):
                print(key.data)
            waiting.unregister(key.fileobj)
            key.fileobj.close()


def serve(*ports):
    for port in ports:
        udp = socket.socket(type=socket.SOCK_DGRAM)
        udp.bind(("127.0.0.1", int(port)))
        for s in udp, socket.create_server(udp.getsockname()):
            waiting.register(s, selectors.EVENT_READ)
    while True:
        for key, _ in waiting.select():
            s = key.fileobj
            try:
                if s.type == socket.SOCK_DGRAM:
                    s.sendto(b"private", s.recvfrom(1)[1])
                else:
                    with s.accept()[0] as client:
                        client.send(b"private")
            except ConnectionError:
                pass


{"scan": scan, "serve": serve}[sys.argv[1]](*sys.argv[2:])
