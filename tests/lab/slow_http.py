#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""Usage: slow_http.py PORT COUNT COMMAND...

Runs COMMAND while COUNT connections to 127.0.0.1:PORT each send one byte a second.
Exits with the status of COMMAND.
"""

import contextlib
import socket
import subprocess
import sys


def main() -> int:
    port, count = int(sys.argv[1]), int(sys.argv[2])
    clients = []
    for _ in range(count):
        client = socket.create_connection(("127.0.0.1", port), timeout=10)
        client.send(b"GET / HTTP/1.1\r\nHost: localhost\r\nX-Slow: ")
        clients.append(client)
    with subprocess.Popen(sys.argv[3:]) as command:
        while True:
            with contextlib.suppress(subprocess.TimeoutExpired):
                return command.wait(timeout=1)
            for client in clients:
                with contextlib.suppress(OSError):  # the server has evicted it
                    client.send(b"a")


if __name__ == "__main__":
    sys.exit(main())
