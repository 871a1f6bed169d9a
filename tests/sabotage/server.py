# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""server.py NAME ADDRESS PROTOCOL/PORT...: the application of the sabotage test.

It answers a request that starts with "ask" with its name, padded to the request's size.
It ignores all other requests. SIGUSR1 turns its answers off and on. SIGUSR2 turns on
and off that it closes a connection in place of an answer.
"""
import selectors
import signal
import socket
import sys

name, address, *ports = sys.argv[1:]
selector = selectors.DefaultSelector()
toggled = set()


def toggle(number, _):
    toggled.symmetric_difference_update({number})


def answer(request):
    if request.startswith(b"ask") and signal.SIGUSR1 not in toggled:
        return name.encode().ljust(len(request))
    return None


def on_datagram(sock):
    request, client = sock.recvfrom(2048)
    if reply := answer(request):
        sock.sendto(reply, client)


def on_connection(sock):
    selector.register(sock.accept()[0], selectors.EVENT_READ, on_bytes)


def on_bytes(sock):
    try:
        request = sock.recv(2048)
    except OSError:
        request = b""
    if not request or signal.SIGUSR2 in toggled:
        selector.unregister(sock)
        sock.close()
    elif reply := answer(request):
        sock.send(reply)


def listen(protocol, port):
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    if protocol == "tcp":
        sock = socket.create_server((address, int(port)), family=family, backlog=511)
        selector.register(sock, selectors.EVENT_READ, on_connection)
    else:
        sock = socket.socket(family, socket.SOCK_DGRAM)
        sock.bind((address, int(port)))
        selector.register(sock, selectors.EVENT_READ, on_datagram)
    sock.setblocking(False)


signal.signal(signal.SIGUSR1, toggle)
signal.signal(signal.SIGUSR2, toggle)
for text in ports:
    listen(*text.split("/"))
print("ready", flush=True)
while True:
    for key, _ in selector.select():
        try:
            key.data(key.fileobj)
        except OSError:  # A firewall or a route has refused the reply.
            pass
