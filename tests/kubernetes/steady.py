#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""steady.py ADDRESS: sends traffic to the lab's image until SIGTERM, and counts losses.

Numbered datagrams go to port 7, alternately in one long flow and in new flows.
One HTTP connection to port 80 stays in use.
A late answer counts as an answer, so a busy machine causes no loss.
"""
import http.client
import itertools
import selectors
import signal
import socket
import sys
import threading
import time

INTERVAL_S = 0.05
PATIENCE_S = 10
address = sys.argv[1]
is_over = threading.Event()
broken = []


def hold_connection():
    connection = http.client.HTTPConnection(address, timeout=60)
    answers = set()
    try:
        while not is_over.wait(1):
            connection.request("GET", "/")
            answers.add(connection.getresponse().read())
    except (OSError, http.client.HTTPException) as error:
        broken.append(repr(error))
    # An answer names the pod and the client's port.
    if len(answers) > 1:
        broken.append(f"several connections: {answers}")


def open_flow():
    flow = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    flow.connect((address, 7))
    selector.register(flow, selectors.EVENT_READ)
    return flow


def receive(seconds):
    end = time.monotonic() + seconds
    while (left := end - time.monotonic()) > 0:
        for key, _ in selector.select(left):
            try:
                unanswered.discard(key.fileobj.recv(100))
            except OSError:
                pass  # an ICMP error; the datagram stays unanswered
            if key.fileobj is not long_flow:
                selector.unregister(key.fileobj)
                key.fileobj.close()


signal.signal(signal.SIGTERM, lambda *_: is_over.set())
selector = selectors.DefaultSelector()
unanswered = set()
long_flow = open_flow()
holder = threading.Thread(target=hold_connection)
holder.start()
for number in itertools.count():
    if is_over.is_set():
        break
    unanswered.add(datagram := str(number).encode())
    try:
        (long_flow if number % 2 else open_flow()).send(datagram)
    except OSError:
        pass  # as above
    receive(INTERVAL_S)
    if number == 30:
        print("begun", flush=True)
for _ in range(PATIENCE_S):
    if unanswered:
        receive(1)
holder.join()
print(f"sent {number}, lost {len(unanswered)}, connection {broken or 'kept'}")
