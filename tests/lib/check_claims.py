#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""Checks that each "Cannot" of the security page names existing test cases.

A row's last cell has the form: `FILE` "PART", "PART"; `FILE` "PART".
Each PART occurs in the name of a case of its FILE. Prints only what is wrong.
"""
import pathlib
import re
import sys

PAGE = "docs/design/security.md"
HEADER = "| Party | Cannot | Test |"
REFERENCE = re.compile(r'`(tests/[\w/]+/test_\w+\.(?:c|sh))` ("[^"]+"(?:, "[^"]+")*)')
# A C function is a case only if main() registers it.
C_CASE = re.compile(r"\(\s*(test_\w+)\s*[,)]")
SCRIPT_CASE = re.compile(r"""(?:^\s*|; do )(?:ok|check) ('[^']*'|"[^"]*")""", re.M)


def case_names(path):
    pattern = C_CASE if path.suffix == ".c" else SCRIPT_CASE
    return pattern.findall(path.read_text())


def faults_of_cell(cell):
    for text in cell.split("; "):
        reference = REFERENCE.fullmatch(text)
        if not reference:
            yield f"got '{text}', want `FILE` \"part of a case's name\""
            continue
        path = pathlib.Path(reference[1])
        if not path.is_file():
            yield f"no such test: {path}"
            continue
        names = case_names(path)
        for part in re.findall(r'"([^"]+)"', reference[2]):
            if not any(part in name for name in names):
                yield f'{path} has no case with "{part}" in its name'


def faults_of_page():
    lines = pathlib.Path(PAGE).read_text().splitlines()
    headers = [line for line in lines if "| Cannot |" in line]
    if headers != [HEADER]:
        yield f"{PAGE}: got the tables {headers}, want one with the header '{HEADER}'"
        return
    first = lines.index(HEADER) + 2
    for number, line in enumerate(lines[first:], first + 1):
        if not line:
            break
        cell = line.removesuffix("|").split("|")[-1].strip()
        for fault in faults_of_cell(cell):
            yield f"{PAGE}:{number}: {fault}"


faults = list(faults_of_page())
for fault in faults:
    print(fault)
sys.exit(bool(faults))
