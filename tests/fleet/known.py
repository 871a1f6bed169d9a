# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""Known faults of the product or of its last release. Every run prints them."""

import collections
import re

from mesh import EDGE, HOME

# A case for which `applies` is true may have errors that begin with the `pattern`.
Known = collections.namedtuple("Known", "text pattern applies")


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


def empties_old_table(case):
    """With local=prefer, an edge has a table of its own backends alone."""
    is_own = any(b.node.name == EDGE for b in case.victims)
    return EDGE in case.mesh.old and (
        case.has("fault=deploys|deploys-two-protocols")
        or (is_own and case.has("fault=check-fails protocol=udp local=prefer"))
    )


def awaits_old_edge(case):
    """An edge of the last release holds the VIP, and has only spare backends left."""
    others = [b for b in case.service.present() if b not in case.victims]
    return (
        EDGE in case.mesh.old
        and case.has("announce=layer2|floating fault=tunnel")
        and {b.node.region == HOME and b.role != "standby" for b in others} == {False}
    )


def leaves_heir_without_example(case):
    """The only backend that has replied is removed from an edge of the last release.

    That edge never said that its backend replies, and sends no flow to a candidate.
    """
    removed = [b for b, fault in case.victims.items() if fault.name == "remove"]
    return (
        EDGE in case.mesh.old
        and case.has("second=app-mute")
        and not case.has("local=default hash!=source")
        and any(b.node.name == EDGE for b in removed)
    )


# No change can fix these. Each applies only to a node that runs the last release.
OF_LAST_RELEASE = [
    Known(
        "with local=prefer and dial 0, a worker of the last release hands nothing over",
        "step: the service does not work before the fault",
        lambda case: case.has("local=prefer dial=fra:0 max-conns=4")
        and (case.has("old=first") or has_old_worker(case)),
    ),
    Known(
        "on a worker of the last release, a flood evicts UDP flows that await a reply",
        "promise 8: poll without a cause|promise 10: a reply from",
        lambda case: case.has("protocol=udp flood=yes") and has_old_worker(case),
    ),
    Known(
        "the last release may not translate a container's late reply after a change",
        "promise 10: a reply from|promise 8: poll without a cause"
        r"|promise 12: a udp flow of \S+ broke \(no reply\)",
        lambda case: case.has(
            "fault=vpn-split|vpn-full|container-gains-address|bridge-port-removed"
        )
        and case.has("protocol=udp app=polls|long")
        and any(b.node.name in case.mesh.old for b in case.victims),
    ),
    Known(
        "on IPv6, the last release's relay ignores a UDP target that has restarted",
        "recovery: ",
        lambda case: any(
            (fault.ends or fault.is_certain or fault.name == "app-crash-loop")
            and not b.can_restart
            for b, fault in case.victims.items()
        ),
    ),
    Known(
        "an edge of the last release can drop a datagram when a retest fails",
        r"promise 12: a udp flow of \S+ broke \(no reply\)",
        lambda case: case.has("app=long") and retest_gets_all_rows(case),
    ),
    Known(
        "an edge of the last release drops datagrams as a table's last backend fails",
        r"promise 8: \w+ without a cause: [12] (no reply|not delivered)",
        empties_old_table,
    ),
    Known(
        "a worker of the last release takes unanswered noise for overload",
        r"recovery: \S+ gets no clients",
        lambda case: case.noise
        and not case.has("balance=default overflow=default")
        and any(b.node.name in case.mesh.old for b in case.victims),
    ),
    Known(
        "an edge of the last release leaves a segment's VIP to an edge of another site",
        "wrong hop: .*vip_not_held",
        awaits_old_edge,
    ),
    Known(
        "an edge of the last release can forget a lone client, whose replies it loses",
        "promise 15: .* names no hop instead of way_back",
        lambda case: EDGE in case.mesh.old
        and case.has("clients=one")
        and case.has("fault=edge-dead-gateway|edge-route-blackhole|edge-egress-tc"),
    ),
    Known(
        "an edge of the last release cannot show a mute heir that replies are due",
        "promise 15: .* names no hop instead of application|promise 17: ",
        leaves_heir_without_example,
    ),
    Known(
        "a worker of the last release misses that one of several one-way ports closes",
        "promise 15: .* names no hop instead of application|promise 17: ",
        lambda case: case.has("fault=app-closes-one-port protocol=udp app=one-way")
        and any(b.node.name in case.mesh.old for b in case.victims),
    ),
]
OF_THIS_RELEASE = []


def find(case, error):
    for known in OF_LAST_RELEASE + OF_THIS_RELEASE:
        if re.match(known.pattern, error) and known.applies(case):
            return known
    return None
