# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""One thread that runs all clients, as generators.

A generator yields (socket, events, deadline), and is told whether the socket is ready.
A ready socket goes before its deadline, so a pause of this thread loses no reply.
"""

import collections
import ctypes
import heapq
import itertools
import os
import select
import socket
import threading
import time

TICK_S = 0.01
LAG_S = 0.1
STALL_S = 1
CLONE_NEWNET = 0x40000000
READ, WRITE = select.EPOLLIN, select.EPOLLOUT
_libc = ctypes.CDLL(None, use_errno=True)


def pause(seconds):
    return None, 0, time.monotonic() + seconds


class Loop(threading.Thread):
    def __init__(self, mesh):
        super().__init__(daemon=True)
        self.mesh, self.space = mesh, None
        self.is_running = True
        self.longest_pause_s = 0
        self.lagged = 0  # the last time at which the clients were late
        self.stalled = 0  # likewise, by more than STALL_S
        self._new = collections.deque()
        self._epoll = select.epoll()
        self._ids = itertools.count()
        self._waits, self._wait_of_fd, self._deadlines = {}, {}, []

    def spawn(self, task):
        self._new.append(task)

    def socket(self, space, family, kind):
        if space != self.space:
            with open(f"/run/netns/{self.mesh.namespace(space)}", "rb") as file:
                if _libc.setns(file.fileno(), CLONE_NEWNET):
                    raise RuntimeError(f"setns: {os.strerror(ctypes.get_errno())}")
            self.space = space
        return socket.socket(family, kind | socket.SOCK_NONBLOCK)

    def run(self):
        while self.is_running:
            now = time.monotonic()
            for fd, _ in self._epoll.poll(0, len(self._waits) + 1):
                self._wake(self._wait_of_fd[fd], True)
            while self._deadlines and self._deadlines[0][0] <= now:
                self._wake(heapq.heappop(self._deadlines)[1], False)
            while self._new:
                self._step(self._new.popleft(), None)
            time.sleep(TICK_S)
            took_s = time.monotonic() - now
            self.longest_pause_s = max(self.longest_pause_s, took_s)
            if took_s > LAG_S:
                self.lagged = now + took_s
            if took_s > STALL_S:
                self.stalled = now + took_s

    def _wake(self, wait, is_ready):
        if wait in self._waits:
            task, sock = self._waits.pop(wait)
            if sock:
                self._epoll.unregister(sock)
            self._step(task, is_ready)

    def _step(self, task, value):
        try:
            sock, events, deadline = task.send(value)
        except StopIteration:
            return
        wait = next(self._ids)
        self._waits[wait] = task, sock
        heapq.heappush(self._deadlines, (deadline, wait))
        if sock:
            self._wait_of_fd[sock.fileno()] = wait
            self._epoll.register(sock, events)
