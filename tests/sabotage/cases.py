# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""Which faults run, in which variants, and which of them at the same time."""

import collections
import fnmatch
import itertools
import random

from faults import FAULTS

# The number of services that run at the same time.
WAVE_MAX = 28
# Each of these takes a wave of its own, so the default selection has only a few.
DEFAULT_NODE_FAULTS = "tunnel-cut-to-edge", "edge-no-default-route"

Variant = collections.namedtuple(
    "Variant", "protocol family place has_sibling has_check"
)
Case = collections.namedtuple("Case", "fault variant")

VARIANTS = [
    Variant(*values, False)
    for values in itertools.product(
        ("tcp", "udp"), (4, 6), ("host", "container"), (False, True)
    )
] + [
    Variant("tcp", 4, "host", True, True),
    Variant("tcp", 6, "container", False, True),
    Variant("udp", 4, "container", True, True),
    Variant("udp", 6, "host", False, True),
]


def name_of(fault, variant):
    protocol, family, place, has_sibling, has_check = variant
    sibling = "sibling" if has_sibling else "alone"
    check = "check" if has_check else "nocheck"
    return f"{fault.name}/{protocol}{family}/{place}/{sibling}/{check}"


def has_words(variant, words):
    return set(words.split()) <= set(map(str, variant))


def hops_of(fault, variant):
    if fault.traceless and has_words(variant, fault.traceless):
        return [*fault.hops, "application"]
    return fault.hops


def cases_of(fault, patterns):
    return [
        Case(fault, variant)
        for variant in VARIANTS
        if has_words(variant, fault.only)
        and any(
            fnmatch.fnmatch(name_of(fault, variant) + "/", p + "/*") for p in patterns
        )
    ]


def select(patterns, seeds):
    groups = [cases_of(fault, patterns or ["*"]) for fault in FAULTS]
    groups = [group for group in groups if group]
    if seeds and groups:
        generators = [random.Random(seed) for seed in seeds]
        return [rng.choice(rng.choice(groups)) for rng in generators]
    if patterns:
        return [case for group in groups for case in group]
    selection = []
    for group in groups:
        fault = group[0].fault
        if not fault.is_node_wide:
            selection.append(random.Random(fault.name).choice(group))
        elif fault.name in DEFAULT_NODE_FAULTS:
            selection += random.Random(fault.name).sample(group, 6)
    return selection


def kind_of(fault):
    """Only faults of one kind share a wave.

    The kernel counts send errors for a whole namespace. While one service loses its
    replies, another service's mute UDP application therefore seems to lose them too.
    """
    if fault.is_node_wide:
        return fault.name
    if not fault.hops:
        return "calm"
    return "replies" if "way_back" in fault.hops else "requests"


def waves(cases):
    groups = collections.defaultdict(list)
    for case in cases:
        groups[kind_of(case.fault)].append(case)
    for group in groups.values():
        count = -(-len(group) // WAVE_MAX)
        yield from (group[i::count] for i in range(count))
