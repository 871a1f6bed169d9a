# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""Faults of the product that are known and not yet fixed. Every run prints them."""

import collections

from presets import PLAIN

# A case for which `applies` is true may fail the `checks`.
Known = collections.namedtuple("Known", "text checks applies")


def having(*alternatives):
    return lambda case: any(map(case.has, alternatives))


KNOWN = [
    Known(
        "Beyond the plain cases of KIND=sabotage, status may also name a wrong hop.",
        ["wrong hop"],
        lambda case: not case.has(PLAIN),
    ),
    Known("A client that vanishes keeps its place.", ["places"], having("vanish=yes")),
    Known(
        "A change that resizes a lookup table moves most new flows.",
        ["promise 7"],
        lambda case: len(case.table_sizes) > 1,
    ),
]


def find(case, check):
    return next((k for k in KNOWN if check in k.checks and k.applies(case)), None)
