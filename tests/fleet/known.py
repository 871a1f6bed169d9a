# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""Known faults of the product or of its last release. Every run prints them."""

import collections
import re

from mesh import EDGE

# A case for which `applies` is true may have errors that begin with the `pattern`.
Known = collections.namedtuple("Known", "text pattern applies")
CLIENT_ROUTES = "route-blackhole|route-dead-gateway|route-on-link|vpn-split|rp-filter"


def has_old_worker(case):
    return any(b.node.name in case.mesh.old for b in case.service.backends.values())


def retest_gets_all_rows(case):
    """An edge of the last release cannot give a retest a part of its region's flows."""
    if EDGE not in case.mesh.old or case.fault.group or case.fault.hits_all:
        return False
    others = [b for b in case.service.present() if b not in case.victims]
    peers = {b.node.region for b in others if b.role != "standby"}
    return any(
        fault.hops and not fault.is_certain and b.node.region not in peers
        for b, fault in case.victims.items()
    )


KNOWN = [
    Known(
        "with local=prefer and dial 0, a worker of the last release hands nothing over",
        "step: the service does not work before the fault",
        lambda case: case.has("old=first local=prefer dial=fra:0 max-conns=4"),
    ),
    Known(
        "on a worker of the last release, a flood evicts UDP flows that await a reply",
        "promise 8: poll without a cause|promise 10: a reply from",
        lambda case: case.has("protocol=udp flood=yes") and has_old_worker(case),
    ),
    Known(
        "the last release may not translate a container's late reply after a VPN ends",
        "promise 10: a reply from",
        lambda case: case.has("fault=vpn-split protocol=udp app=polls")
        and any(b.node.name in case.mesh.old for b in case.victims),
    ),
    Known(
        "on IPv6, the last release's relay ignores a UDP target that has restarted",
        "recovery: ",
        lambda case: any(
            (fault.ends or fault.is_certain) and not b.can_restart
            for b, fault in case.victims.items()
        ),
    ),
    Known(
        "an edge of the last release can drop a datagram when a retest fails",
        r"promise 12: a udp flow of \S+ broke \(no reply\)",
        lambda case: case.has("app=long") and retest_gets_all_rows(case),
    ),
    Known(
        "a worker of the last release takes unanswered noise for overload",
        r"recovery: \S+ gets no clients",
        lambda case: case.noise
        and not case.has("balance=default overflow=default")
        and any(b.node.name in case.mesh.old for b in case.victims),
    ),
    Known(
        "status names the hop worker for a fault inside a pod",
        "promise 15: .* names worker instead|wrong hop: .* worker: .*answers no client",
        lambda case: case.has("place=kubernetes") and not case.fault.group,
    ),
    Known(
        "a pod that has no route to its clients stays in use for TCP, unreported",
        "promise 1[57]: ",
        lambda case: case.has(f"place=kubernetes protocol=tcp fault={CLIENT_ROUTES}"),
    ),
    Known(
        "the replies of a pod do not bypass the unreachable routes of its node",
        "promise (8|12): |false report: |locality: ",
        lambda case: case.has("place=kubernetes variant=worker-vpn-kill-switch"),
    ),
    Known(
        "the removal of a service ends the connections of pods, even if it is reverted",
        "promise 12: |locality: ",
        lambda case: case.has("place=kubernetes fault=guard-restores"),
    ),
    Known(
        "with hash=source, the new flows of a client stay with unready pods",
        "promise 8: |false report: ",
        lambda case: case.has("fault=pods-unready hash=source"),
    ),
]


def find(case, error):
    return next(
        (k for k in KNOWN if re.match(k.pattern, error) and k.applies(case)), None
    )
