# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""Two owners ban one client, while the service's other clients must lose nothing."""

import time

from mesh import EDGE, Failure, wait_until
from steps import step

BANNED_HOST = 15
FLOWS = 3  # in a row show that a ban has begun or ended


def _await(what, condition):
    if not wait_until(condition):
        raise Failure(f"promise 20: {what}")


@step
def banned(backend):
    service, mesh = backend.service, backend.mesh
    client = service.source(BANNED_HOST)
    verb = "log" if service.has("app=one-way") else "ask"
    stream = service.stream("{protocol}/{port}", [BANNED_HOST], 1, verb=verb)

    def change(node, *words):
        mesh.ctl(node, "filter", *words, "--service", service.name)

    def owners():
        filters = mesh.query(EDGE, "filter", "list", service.name)["filters"]
        return {each["owner"] for each in filters if each.get("owner")}

    def last_flows_are(is_served, since):
        last = stream.between(since)[-FLOWS:]
        return len(last) == FLOWS and all(bool(r.server) == is_served for r in last)

    change(backend.node.name, "add", "deny", client, "--owner", "long")
    change(EDGE, "add", "deny", client, "--owner", "short", "--for", "3s")
    _await("the ban has not begun", lambda: last_flows_are(False, 0))
    began = time.monotonic()
    _await("the short ban has not expired", lambda: owners() == {"long"})
    yield
    if any(result.server for result in stream.between(began)):
        raise Failure("promise 20: a banned client was served")
    change(backend.node.name, "rm", client, "--owner", "long")
    _await(
        "the ban has not ended", lambda: last_flows_are(True, began) and not owners()
    )
    stream.is_running = False
