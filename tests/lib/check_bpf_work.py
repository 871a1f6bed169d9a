#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""Checks the "Work:" comment above each global BPF function; --write updates them.

The comment lists the parts of struct dp_work that the function and its callees use. A
part counts as changed if it is assigned, or if a pointer to it is not const.
"""

import glob
import re
import sys
import textwrap

FUNCTION = re.compile(
    r"^(?:/\* Work:[^/]*/\n)?((static|__noinline) [^;{(]*?(\w+)\(([^{]*)\)\n\{.*?\n\})",
    re.M | re.S,
)
PART = re.compile(
    r"(&?)\b(?:w|walk\.work)->(\w+)[\w.]*(?:\[[^]]*\])?( [-+|&]?= |\+\+)?"
)
# The arguments that functions of other headers write to.
WRITES = {"__builtin_memset": [0], "__builtin_memcpy": [0], "bpf_skb_load_bytes": [2]}


def enclosing_call(text):
    """The function and the number of the argument at the end of `text`."""
    depth = number = 0
    for at in range(len(text) - 1, -1, -1):
        depth += (text[at] == ")") - (text[at] == "(")
        number += text[at] == "," and depth == 0
        if text[at] in ";{":
            break
        if depth < 0:
            return re.search(r"\w*$", text[:at])[0], number
    return None, 0


def own_parts(body):
    reads, changes = set(), set()
    for use in PART.finditer(body):
        callee, number = enclosing_call(body[: use.start()])
        is_alias = (
            use[1] and not callee and "const" not in body[: use.start()].split("\n")[-1]
        )
        is_changed = use[3] or is_alias or number in WRITES.get(callee, [])
        (changes if is_changed else reads).add(use[2])
    return reads, changes


def all_parts(name, bodies):
    reads, changes, todo, seen = set(), set(), [name], {name}
    while todo:
        body = bodies[todo.pop()]
        read, changed = own_parts(body)
        reads, changes = reads | read, changes | changed
        callees = set(re.findall(r"\b(dp_\w+)[(,]", body)) & bodies.keys() - seen
        seen |= callees
        todo += callees
    return {"reads": reads - changes, "changes": changes}


def annotate(function, bodies):
    if function[2] == "static":
        return function[1]
    parts = all_parts(function[3], bodies)
    text = "; ".join(f"{verb} {', '.join(sorted(p))}" for verb, p in parts.items() if p)
    lines = textwrap.wrap(f"Work: {text or 'none'}.", 126)
    return "/* " + "\n * ".join(lines) + " */\n" + function[1]


def main():
    sources = {path: open(path).read() for path in glob.glob("bpf/*/*.h")}
    bodies = {}
    for function in FUNCTION.finditer("".join(sources.values())):
        bodies[function[3]] = re.sub(r"/\*.*?\*/", "", function[1], flags=re.S)
        arguments = enumerate(function[4].split(","))
        WRITES[function[3]] = [n for n, a in arguments if "*" in a and "const" not in a]
    status = 0
    for path, old in sources.items():
        new = FUNCTION.sub(lambda function: annotate(function, bodies), old)
        if new != old and sys.argv[1:] == ["--write"]:
            with open(path, "w") as file:
                file.write(new)
        elif new != old:
            print(f"{path}: a Work: comment is out of date; run make format")
            status = 1
    return status


if __name__ == "__main__":
    sys.exit(main())
