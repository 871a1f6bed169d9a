# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""Tests the generator without a lab. edgectl's help shows the product's tables."""

import collections
import re
import sys

import plan
from choices import ACTS_IN, CHOICES, of_kind
from mesh import PROGRAMS, run
from presets import PRESETS
from service import OPTIONS


def in_help(pattern, *command):
    text = run(PROGRAMS / "edgectl", *command, "--help")
    return re.findall(pattern, text.split("Options of every command")[0], re.MULTILINE)


def generate(seed, count):
    planner, preset, cases = plan.Planner(seed, ""), PRESETS["fleet"], []
    while len(cases) < count:
        most = planner.coverage.useful_cases()
        cases += planner.lab(preset.service_cases, preset.mesh_cases, most)
    return cases, planner.coverage


def checks():
    """Yield a title and the items that are wrong."""
    cases, coverage = generate(1, 2500)
    policies = dict(in_help(r"^  (\w+)=(\S+)", "service", "set"))
    policies["default-check"] = policies.pop("check")  # An option has that name.
    yield "each policy has a generator", set(policies) ^ set(of_kind("policy"))
    yield "each word of a policy is generated", [
        name
        for name, form in policies.items()
        if len({case.get(name) for case in cases}) <= form.count("|")
    ]
    options = set(in_help(r"^  (--[\w-]+)", "backend", "add"))
    options -= {
        "--force",
        "--guard",
        "--if-needed",
        "--message",
    }  # These are no settings.
    yield "each backend option has a generator", options ^ {
        words.split()[0]
        for needs, _, words in OPTIONS
        if any(plan.matches(case, needs) for case in cases)
    }
    yield "2,500 cases cover each valid pair", [p for p in coverage.pairs() if not p[2]]
    yield "a setting meets each fault of an application where it can act", [
        (name, fault)
        for (name, value), needs in ACTS_IN.items()
        for fault in CHOICES["fault"].needs
        if fault.startswith("app-")
        and not any(
            plan.matches(case, f"{name}={value} {needs}")
            for case in cases
            if case["fault"] == fault
        )
    ]
    yield "the default of each setting is its most frequent value", [
        name
        for name in of_kind("policy") + of_kind("option")
        if collections.Counter(c[name] for c in cases).most_common()[0][0]
        != CHOICES[name].default
    ]
    yield "the description of a case repeats it", [
        case for case in cases if plan.parse(plan.describe(case)) != case
    ]
    yield "the seed decides the cases", [
        again for again, case in zip(generate(1, 200)[0], cases) if again != case
    ]


def main():
    results = list(checks())
    for number, (title, wrong) in enumerate(results, 1):
        print(f"{'not ok' if wrong else 'ok'} {number} - {title}")
        for item in list(wrong)[:10]:
            print(f"# {item}")
    print(f"1..{len(results)}")
    return any(wrong for _, wrong in results)


if __name__ == "__main__":
    sys.exit(main())
