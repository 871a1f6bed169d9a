# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""Steps that drain a region, or break the path between two regions."""

import concurrent.futures
import threading
import time

from mesh import EDGE, HOME
from oracle import BYPASS_S
from steps import step

DRAINED_S = 5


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
    backend.mesh.ctl(EDGE, "region", "drain", HOME, "--force", *options)
    yield
    backend.mesh.ctl(EDGE, "region", "undrain", HOME)


@step
def backends_drained(backend):
    with region_drained("--backends-only")(backend):
        time.sleep(DRAINED_S)
        yield


@step
def recently_undrained(backend, pause_s):
    with region_drained()(backend):
        time.sleep(DRAINED_S)
    time.sleep(pause_s)
    yield


@step
def relays_restarted(backend):
    """Restart edged on all nodes that can relay between the first two regions."""
    mesh, random = backend.mesh, backend.service.random
    relays = [node.name for node in mesh.nodes if node.region in mesh.regions[2:]]
    signal, pause_s = random.choice(("USR1", "KILL")), random.choice((0, 8))
    time.sleep(BYPASS_S + 1)  # The outage of the cut must not excuse the restart.
    print(f"# SIG{signal} stops edged on {' '.join(relays)} for {pause_s} s")
    for relay in relays:
        mesh.lab(f"lab_kill {relay} edged {signal}")
    time.sleep(pause_s)
    for relay in relays:
        mesh.lab(f"start_edged {relay}")
    yield
