# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""Steps that drain a region, or break the path between two regions."""

import concurrent.futures
import threading

from mesh import EDGE, HOME
from steps import step


@step
def cut(backend, command):
    backend.mesh.lab(command)
    yield
    backend.mesh.lab("lab_reconnect")


@step
def flapping(backend, command):
    ended, random = threading.Event(), backend.service.random

    def flap():
        while not ended.is_set():
            with cut(command)(backend):
                ended.wait(random.uniform(2, 4))
            ended.wait(random.uniform(0.5, 3))

    with concurrent.futures.ThreadPoolExecutor() as pool:
        flaps = pool.submit(flap)
        try:
            yield
        finally:
            ended.set()
        flaps.result()


@step
def region_drained(backend, *options):
    backend.mesh.ctl(EDGE, "region", "drain", HOME, *options)
    yield
    backend.mesh.ctl(EDGE, "region", "undrain", HOME)
