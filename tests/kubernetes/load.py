#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""load.py HOST:PORT KIND...: clients of `serve`, until SIGTERM.

A KIND is get (25 requests a second), download (one every two seconds) or
udp:PORT (25 new flows a second). Each attempt ends with a line
"BEGAN ENDED KIND RESULT", in Unix seconds. RESULT is the backend, or "lost".
"""

import http.client
import signal
import socket
import sys
import threading
import time

BIG_BYTES = 2_000_000
output = threading.Lock()
stopping = threading.Event()


def fetch(target, path):
    connection = http.client.HTTPConnection(target)
    try:
        # With a larger window, bursts overflow the lab's WireGuard on a busy machine.
        connection.sock = socket.socket()
        connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16384)
        connection.sock.settimeout(4)
        connection.sock.connect((connection.host, connection.port))
        connection.request("GET", path)
        reply = connection.getresponse()
        body = reply.read()
        is_whole = reply.status == 200 and (path == "/" or len(body) == BIG_BYTES)
        return reply.getheader("X-Backend") if is_whole else "lost"
    finally:
        connection.close()


def ask(target, port):
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as s:
        s.settimeout(4)
        s.connect((target.rpartition(":")[0], port))
        s.send(b"whoami")
        return s.recv(256).split()[0].decode()


def attempt(target, kind):
    began = time.time()
    try:
        if kind.startswith("udp:"):
            result = ask(target, int(kind[4:]))
        else:
            result = fetch(target, "/" if kind == "get" else "/slow")
    except (OSError, http.client.HTTPException):
        result = "lost"
    with output:
        print(f"{began:.3f} {time.time():.3f} {kind} {result}", flush=True)


def repeat(target, kind):
    while not stopping.wait(2 if kind == "download" else 0.04):
        threading.Thread(target=attempt, args=(target, kind)).start()


def main():
    # A signal that another thread takes would not wake a main thread in join().
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    loops = [
        threading.Thread(target=repeat, args=(sys.argv[1], kind))
        for kind in sys.argv[2:]
    ]
    for loop in loops:
        loop.start()
    signal.sigwait([signal.SIGTERM])
    stopping.set()
    for loop in loops:
        loop.join()


if __name__ == "__main__":
    main()
