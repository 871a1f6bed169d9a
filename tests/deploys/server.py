# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""A server that answers each message with the message, its name and its process id.

It serves TCP on PORT and UDP on PORT and PORT + 1. PORT + 2 is for the health check.

SIGUSR1  closes the health port: the check fails while the server keeps serving.
SIGUSR2  opens the health port again.
SIGQUIT  ends the listening process. With --fork its children keep their connections.
"""

import argparse
import contextlib
import os
import select
import signal
import socket
import struct
import threading

BACKLOG = 1024


def answer(message, name, pid):
    return b"%s %s %d\n" % (message.strip(), name.encode(), pid)


def serve(connection, name, pid):
    with connection, contextlib.suppress(OSError):
        while message := connection.recv(64):
            connection.sendall(answer(message, name, pid))


def serve_in_thread(*args):
    threading.Thread(target=serve, args=args, daemon=True).start()


def serve_in_child(connection, name, inherited):
    if os.fork() == 0:
        signal.set_wakeup_fd(-1)
        for sock in inherited:
            sock.close()
        serve(connection, name, os.getpid())
        os._exit(0)
    connection.close()


def run_upstream(name, path):
    """Serve nginx's stream proxy. The process id in an answer is the nginx worker's."""
    listener = socket.create_server(path, family=socket.AF_UNIX, backlog=BACKLOG)
    os.chmod(path, 0o666)
    while True:
        connection = listener.accept()[0]
        peer = connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12)
        serve_in_thread(connection, name, struct.unpack("3i", peer)[0])


def run_server(name, address, port, is_forking):
    family = socket.AF_INET6 if ":" in address else socket.AF_INET

    def listen(number):
        return socket.create_server((address, number), family=family, backlog=BACKLOG)

    signals, wakeup = socket.socketpair()
    wakeup.setblocking(False)
    signal.set_wakeup_fd(wakeup.fileno())
    for number in signal.SIGUSR1, signal.SIGUSR2, signal.SIGQUIT:
        signal.signal(number, lambda *_: None)
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)

    udp = [socket.socket(family, socket.SOCK_DGRAM) for _ in range(2)]
    for offset, sock in enumerate(udp):
        sock.bind((address, port + offset))
    tcp = listen(port)
    health = [listen(port + 2)]
    while True:
        sockets = [signals, tcp, *udp, *health]
        ready = select.select(sockets, [], [])[0]
        for sock in ready:
            if sock is tcp and is_forking:
                serve_in_child(tcp.accept()[0], name, sockets)
            elif sock is tcp:
                serve_in_thread(tcp.accept()[0], name, os.getpid())
            elif sock in udp:
                message, client = sock.recvfrom(64)
                sock.sendto(answer(message, name, os.getpid()), client)
            elif sock in health:
                sock.accept()[0].close()
        for number in signals.recv(64) if signals in ready else ():
            if number == signal.SIGQUIT:
                return
            if number == signal.SIGUSR1 and health:
                health.pop().close()
            if number == signal.SIGUSR2 and not health:
                health.append(listen(port + 2))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("name")
    parser.add_argument("address", help="without a port: the path of a Unix socket")
    parser.add_argument("port", type=int, nargs="?")
    parser.add_argument("--fork", action="store_true", help="a process per connection")
    args = parser.parse_args()
    if args.port is None:
        run_upstream(args.name, args.address)
    else:
        run_server(args.name, args.address, args.port, args.fork)


if __name__ == "__main__":
    main()
