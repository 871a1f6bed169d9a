# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""Draws cases, and prefers pairs of values that no earlier case has had.

A case is a dict from choices to values. Here, a set of values is a bit mask.
"""

import collections
import functools
import operator
import random

from choices import ACTS_IN, CHOICES, GROUPS, of_kind

# How often a choice may leave its default without being forced to.
BOLDNESS = dict(
    layout=1, variant=1, disturbance=0.5, traffic=0.5, option=0.25, policy=0.15
)
# This share of the cases has no policy.
PLAIN_SHARE = 0.25
ROUND_CANDIDATES = 150
LAB_CASES_MIN = 60

VALUES = [(name, value) for name in CHOICES for value in CHOICES[name].needs]
BIT = {value: 1 << i for i, value in enumerate(VALUES)}
VALUE = {bit: value for value, bit in BIT.items()}
DOMAIN = {name: sum(BIT[name, v] for v in CHOICES[name].needs) for name in CHOICES}
DOMAIN_AT = [DOMAIN[name] for name, _ in VALUES]  # by the position of a bit
ALL = sum(VALUE)
PAIRED = ALL & ~DOMAIN["variant"]
LAYOUT = sum(DOMAIN[name] for name in of_kind("layout"))
MESH_WIDE = sum(BIT["fault", group] for group in GROUPS)


def bits(mask):
    while bit := mask & -mask:
        yield bit
        mask ^= bit


@functools.cache
def excluded_by(needs):
    mask = 0
    for need in needs.split():
        left, _, values = need.partition("=")
        name = left.rstrip("!")
        named = sum(BIT[name, value] for value in values.split("|"))
        mask |= named if left.endswith("!") else DOMAIN[name] & ~named
    return mask


def mask_of(case):
    return sum(BIT[name, case[name]] for name in CHOICES)


def matches(case, needs):
    return not mask_of(case) & excluded_by(needs)


def _find_conflicts():
    conflicts = {bit: DOMAIN[name] & ~bit for bit, (name, _) in VALUE.items()}
    for bit, (name, value) in VALUE.items():
        for other in bits(excluded_by(CHOICES[name].needs[value])):
            conflicts[bit] |= other
            conflicts[other] |= bit
    return conflicts


CONFLICTS = _find_conflicts()
# The values beside which a setting has no effect.
MASKED_BY = {BIT[value]: excluded_by(needs) for value, needs in ACTS_IN.items()}


@functools.cache
def _conflicts_of_all(mask):
    return functools.reduce(operator.and_, map(CONFLICTS.get, bits(mask)), ALL)


def without(possible, excluded):
    """Remove values, and those that then lack a partner. 0 means a contradiction."""
    while removed := possible & excluded:
        possible &= ~removed
        while removed:
            domain = DOMAIN_AT[removed.bit_length() - 1]
            excluded |= _conflicts_of_all(possible & domain)
            removed &= ~domain
    return possible


def fix(possible, bit):
    return without(possible, CONFLICTS[bit])


def with_effect(possible):
    """Let the settings that are already fixed act, as far as that is possible."""
    for setting, maskers in MASKED_BY.items():
        if possible & DOMAIN[VALUE[setting][0]] == setting:
            possible = without(possible, maskers) or possible
    return possible


def describe(case):
    changed = [f"{n}={case[n]}" for n in CHOICES if case[n] != CHOICES[n].default]
    return ",".join([*changed, f"draw={case['draw']}"])


def parse(text):
    """The reverse of describe(). Other choices get their first possible value."""
    given = dict(word.partition("=")[::2] for word in text.split(","))
    draw, possible = int(given.pop("draw", 0)), ALL
    for value in given.items():
        possible = fix(possible, BIT[value])
    if not possible:
        raise ValueError(f"the values of {text} contradict each other")
    for bit in VALUE:
        if possible & bit:
            possible = fix(possible, bit) or possible
    return dict(map(VALUE.get, bits(possible)), draw=draw)


class Coverage:
    """The valid pairs that no case has had yet."""

    def __init__(self, possible):
        self.possible = possible
        self.missing = dict.fromkeys(VALUE, 0)
        for bit in bits(possible & PAIRED):
            rest = fix(possible, bit)
            for other in bits(rest & PAIRED & (bit - 1)):
                if fix(rest, other):
                    self.missing[bit] |= other
                    self.missing[other] |= bit
        self.valid = dict(self.missing)

    def add(self, mask):
        fault = mask & DOMAIN["fault"]
        masked = self._masked_settings(mask, fault)
        for bit in bits(mask):
            unmet = masked if bit == fault else fault if bit & masked else 0
            self.missing[bit] &= ~mask | unmet

    def _masked_settings(self, mask, fault):
        """Return a case's settings that could act beside its fault, but do not."""
        return sum(
            setting
            for setting, maskers in MASKED_BY.items()
            if mask & setting
            and mask & maskers
            and without(fix(fix(self.possible, fault), setting), maskers)
        )

    def is_complete(self):
        return not any(self.missing.values())

    def useful_cases(self):
        """The last pairs need further layouts, but only a few cases in each."""
        pairs = sum(mask.bit_count() for mask in self.missing.values()) // 2
        return max(pairs, LAB_CASES_MIN)

    def gain(self, bit, mask):
        return (self.missing[bit] & mask).bit_count()

    def pairs(self):
        """Yield both values of each valid pair, and whether it is covered."""
        for bit, others in self.valid.items():
            for other in bits(others & (bit - 1)):
                yield VALUE[other], VALUE[bit], not self.missing[bit] & other


class Planner:
    def __init__(self, seed, needs):
        self.random = random.Random(seed)
        self.possible = without(ALL, excluded_by(needs))
        if not self.possible:
            raise ValueError(f"no case has {needs}")
        self.coverage = Coverage(self.possible)
        self.uses = collections.Counter()

    def lab(self, service_cases, mesh_cases, most):
        """Return the cases of the next lab: faults of services, and one of the mesh."""
        candidates = [self._frame() for _ in range(ROUND_CANDIDATES)]
        frames = max(candidates, key=self._worth)
        self.uses[frames[1] & DOMAIN["variant"]] += 1
        slots = [frames[0]] * service_cases + [frames[1]] * mesh_cases
        return [self._case(f) for f in self._shuffled(filter(None, slots))[:most]]

    def _shuffled(self, items):
        items = list(items)
        self.random.shuffle(items)
        return items

    def _frame(self):
        """Return what is possible in both rounds of a random layout."""
        possible = without(self.possible, DOMAIN["fault"] & ~MESH_WIDE) or self.possible
        chosen = 0
        for name in self._shuffled(["fault", *of_kind("layout")]):
            order = self._shuffled(bits(possible & DOMAIN[name]))
            order.sort(key=lambda bit: -self.coverage.gain(bit, chosen))
            possible = self._first(possible, order)
            chosen |= possible & DOMAIN[name]
        variants = self._shuffled(bits(possible & DOMAIN["variant"]))
        possible = self._first(possible, sorted(variants, key=self.uses.__getitem__))
        services = without(self.possible, LAYOUT & ~possible | MESH_WIDE)
        return services, possible if possible & MESH_WIDE else 0

    def _worth(self, frames):
        """Pairs within a frame cost a lab each, so they count most."""

        def weight(bit):  # The more values a choice has, the fewer labs each gets.
            return (DOMAIN[VALUE[bit][0]] & (LAYOUT | MESH_WIDE)).bit_count() ** 2

        shared = (frames[0] | frames[1]) & (LAYOUT | MESH_WIDE)
        gain = self.coverage.gain
        within = sum(gain(bit, shared) * weight(bit) for bit in bits(shared))
        others = sum(gain(bit, frame) for frame in frames for bit in bits(frame))
        # So does a fault that a value of the layout has never met.
        faults = frames[0] & DOMAIN["fault"]
        within += sum(weight(bit) for bit in bits(shared) if gain(bit, faults))
        return within + others**0.5

    def _first(self, possible, order):
        return next(filter(None, (fix(possible, bit) for bit in order)))

    def _case(self, possible):
        gain = self.coverage.gain
        faults = self._shuffled(bits(possible & DOMAIN["fault"]))
        if unused := [bit for bit in faults if not self.uses[bit]]:
            possible = self._first(possible, unused + faults)
            self.uses[unused[0]] += 1
        elif self.random.random() < PLAIN_SHARE:
            return self._plain_case(possible, faults)
        # Begin with the value that lacks most partners, and give it a few of them.
        first = max(
            self._shuffled(bits(possible)),
            key=lambda bit: self.coverage.missing[bit] & possible
            and gain(bit, fix(possible, bit)) * (1000 if bit in faults else 1),
        )
        possible = fix(possible, first) or possible
        for bit in self._shuffled(bits(self.coverage.missing[first] & possible))[:6]:
            possible = fix(possible, bit) or possible
        return self._complete(self._first(possible, faults), BOLDNESS)

    def _plain_case(self, possible, faults):
        """What users meet most: default policies, and a fault of the application."""
        faults.sort(key=lambda bit: not VALUE[bit][1].startswith("app-"))
        boldness = BOLDNESS | dict(option=0.15, policy=0)
        return self._complete(self._first(possible, faults), boldness)

    def _complete(self, possible, boldness):
        chosen = possible & (LAYOUT | DOMAIN["fault"])
        for name in self._shuffled(CHOICES):
            possible = with_effect(possible)
            order = list(bits(possible & DOMAIN[name]))
            if self.random.random() < boldness[CHOICES[name].kind]:
                self.random.shuffle(order)
                order.sort(key=lambda bit: -self.coverage.gain(bit, chosen))
            possible = self._first(possible, order)
            chosen |= possible & DOMAIN[name]
        self.coverage.add(chosen)
        return dict(map(VALUE.get, bits(chosen)), draw=self.random.randrange(1000))
