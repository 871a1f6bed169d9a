#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""Checks that each forwarder program leaves room below the limits of Linux 6.1.

That kernel allows 64 maps, 512 bytes of stack and 8 call frames. It counts the code
that constants disable, and it rounds each frame up to 32 bytes. The output is TAP.
"""

import collections
import functools
import os
import re
import subprocess
import sys

OBJECT = os.environ.get("OUT", "build/std") + "/bpf/dp.bpf.o"
BUDGETS = {"maps": 50, "stack bytes": 448, "frames": 7}
FRAME_STEP = 32
INSTRUCTION_BYTES = 8

Function = collections.namedtuple("Function", "section offset code")


def read_functions():
    command = ["llvm-objdump", "-dr", "--no-show-raw-insn", OBJECT]
    listing = subprocess.check_output(command, text=True)
    functions = {}
    for part in listing.split("Disassembly of section ")[1:]:
        pieces = re.split(r"^([0-9a-f]{16}) <(?!LBB)(\S+)>:$", part, flags=re.M)
        for offset, name, code in zip(pieces[1::3], pieces[2::3], pieces[3::3]):
            functions[name] = Function(part.split(":")[0], int(offset, 16), code)
    return functions


def read_maps():
    symbols = subprocess.check_output(["llvm-objdump", "-t", OBJECT], text=True)
    return set(re.findall(r" O \.maps\s+\w+ (\w+)", symbols))


def local_calls():
    """Yield the offsets of a call and its target, for calls without a relocation."""
    command = ["llvm-objdump", "-d", "--section=.text", OBJECT]
    listing = subprocess.check_output(command, text=True)
    for at, distance in re.findall(r"(\d+):\s+85 10 .*call (\S+)", listing):
        if int(distance, 0) != -1:
            target = int(at) + 1 + int(distance, 0)
            yield int(at) * INSTRUCTION_BYTES, target * INSTRUCTION_BYTES


def read_callees():
    """Map each function to those that it calls, or passes to a helper."""
    text = {f.offset: name for name, f in FUNCTIONS.items() if f.section == ".text"}
    callees = {}
    for name, (_, _, code) in FUNCTIONS.items():
        callees[name] = FUNCTIONS.keys() & re.findall(r"R_BPF_64_32\s+(\S+)", code)
        for offset in re.findall(r"= (\w+) ll\n.*R_BPF_64_64\s+\.text", code):
            callees[name].add(text[int(offset, 0)])
        for index in re.findall(r"call (\S+)\n.*R_BPF_64_32\s+\.text", code):
            callees[name].add(text[(int(index, 0) + 1) * INSTRUCTION_BYTES])
    for at, target in local_calls():
        callees[text[max(offset for offset in text if offset <= at)]].add(text[target])
    return callees


FUNCTIONS, MAPS = read_functions(), read_maps()
CALLEES = read_callees()


@functools.cache
def frame_bytes(name):
    uses = re.findall(r"(?:\(r10 - |= r10\n.*\+= -)(\w+)", FUNCTIONS[name].code)
    most = max((int(use, 0) for use in uses), default=1)
    return -(-most // FRAME_STEP) * FRAME_STEP


def stack_bytes(chain):
    return sum(map(frame_bytes, chain))


@functools.cache
def worst_chain(name, cost):
    below = [worst_chain(callee, cost) for callee in sorted(CALLEES[name])]
    return (name, *max(below, key=cost, default=()))


@functools.cache
def maps_of(name):
    own = MAPS.intersection(re.findall(r"R_BPF_64_64\s+(\S+)", FUNCTIONS[name].code))
    return own.union([".rodata"], *map(maps_of, CALLEES[name]))


def measure(program):
    """Yield each budget's name, the program's use of it, and what uses it."""
    yield "maps", len(maps_of(program)), sorted(maps_of(program))
    for budget, cost in ("stack bytes", stack_bytes), ("frames", len):
        chain = worst_chain(program, cost)
        yield budget, cost(chain), [f"{name}({frame_bytes(name)})" for name in chain]


def main():
    programs = [name for name, f in FUNCTIONS.items() if f.section != ".text"]
    assert programs and MAPS, f"{OBJECT} has no programs or no maps"
    failures = 0
    for number, program in enumerate(programs, 1):
        uses = list(measure(program))
        excess = [users for budget, used, users in uses if used > BUDGETS[budget]]
        print("not ok" if excess else "ok", number, f"- {program} keeps its budgets")
        print("#", ", ".join(f"{used} {budget}" for budget, used, _ in uses))
        for users in excess:
            print("#", *users)
        failures += bool(excess)
    print(f"1..{len(programs)}")
    return bool(failures)


sys.exit(main())
