# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""Faults of the product that are known and not yet fixed. Every run prints them."""

import collections
import os
import re

# A case for which `applies` is true may have errors that begin with the `pattern`.
Known = collections.namedtuple("Known", "text pattern applies")


def having(*alternatives):
    return lambda case: any(map(case.has, alternatives))


KNOWN = [
    Known(
        "A UDP flow that a full backend has handed over can move.",
        "promise 12: a udp flow .* moved",
        lambda case: case.has("max-conns=4") or os.environ.get("LIMITS"),
    ),
    Known(
        "A connection keeps its place if its client vanishes or both ends race.",
        "places",
        lambda case: "tcp" in case.service.protocols,
    ),
    Known(
        "An outbound UDP flow keeps its port after its socket has closed.",
        "outbound udp ports",
        having("outbound=yes"),
    ),
]


def find(case, error):
    return next(
        (k for k in KNOWN if re.match(k.pattern, error) and k.applies(case)), None
    )
