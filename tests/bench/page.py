#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""Runs benchmarks, and rewrites the marked blocks of the benchmarks page and README.

A block lies between the lines "<!-- bench-page: NAME -->" and "<!-- end -->".
The output of each finished part is kept under $OUT/bench-page, so a second run for
the same commit, machine and settings repeats only the parts that failed.
`make bench-page` builds the programs and starts this script in the root of the tree.
With the arguments "queries" or "emulated", the script measures only those parts.
"""

import concurrent.futures
import datetime
import hashlib
import os
import pathlib
import re
import subprocess
import sys
import time

OUT = os.environ.get("OUT", "build/std")
RUNS = os.environ.get("RUNS", "5")
EVENTS = os.environ.get("EVENTS", "5")
BACKENDS = os.environ.get("BACKENDS", "1000 20000").split()
IDLE_NODES = os.environ.get("IDLE_NODES", "2 5 10 50").split()
IDLE_MESHES = ["tutorial", *IDLE_NODES]
SIM_NODES = os.environ.get("SIM_NODES", "1000")

PAGES = {
    "docs/reference/benchmarks.md": (
        "run queries emulated path failover backends idle simulation"
    ),
    "README.md": "new_flows other_traffic headlines",
}
BLOCK = re.compile(r"(<!-- bench-page: (\w+) -->\n).*?(<!-- end -->)", re.DOTALL)
MONTH_S = 30 * 86400

FAILOVER = f"EVENTS={EVENTS} bash tests/bench/failover"
IDLE = {n: f"NODES={n} RUNS={RUNS} tests/bench/idle.sh" for n in IDLE_MESHES}
LARGE_MESHES = [n for n in IDLE_NODES if int(n) > 10]
# These parts measure time or fill the CPUs, so each has the machine to itself.
TIMED = {
    "path": f"RUNS={RUNS} PATHS='site direct' LOADS='dns http tcp quic' "
    "tests/bench/peers.sh",
    "kill": f"NODES=2 {FAILOVER}/kill.sh",
    "cut": f"{FAILOVER}/cut.sh",
    "edge": f"{FAILOVER}/edge.sh",
    "site": f"FAULTS=tunnel HOLD_S=2 {FAILOVER}/site.sh",
    "layer2": f"POWER_ONLY=1 {FAILOVER}/layer2.sh",
    "backends": f"NODES=3 SIZES='{' '.join(BACKENDS)}' EVENTS=15 "
    "bash tests/bench/failover/backends.sh",
    **{f"idle-{n}": IDLE[n] for n in LARGE_MESHES},
}
# These parts count bytes or use virtual time, so they run together.
UNTIMED = {
    "queries": "tests/bench/queries.sh",
    "emulated": "RUNS=3 WIREGUARD=emulated tests/bench/peers.sh",
    "simulation": f"{OUT}/tests/bench/region_sim {SIM_NODES} 20 1 0",
    **{f"idle-{n}": IDLE[n] for n in IDLE_MESHES if n not in LARGE_MESHES},
}

# The row's text, the part, and the part's name for the result.
FAILURES = [
    ("A UDP backend is killed", "kill", "udp-last"),
    ("A TCP backend is killed", "kill", "tcp-last"),
    ("A worker loses power", "cut", "udp-all"),
    ("The tunnel between a site's two nodes fails", "site", "tunnel"),
    ("An edge loses power, with BGP and BFD", "edge", "udp"),
    ("An edge loses power, in layer 2 mode", "layer2", "edge-power"),
    ("For comparison: keepalived's master loses power", "layer2", "keepalived-power"),
]
# The page's text for a row, and the text of region_sim.
SIMULATED = {
    "All nodes start, until all agree, ms": "all start within 2 s: one view, ms",
    "A change reaches its own region, ms": "to each node of its region, ms, p99",
    "A change reaches the other regions, ms": (
        "as a summary to each node of the others, ms, p99"
    ),
    "Its own region avoids a failed node, ms": (
        "suspect to each node of its region, ms, p99"
    ),
    "The other regions avoid a failed node, ms": (
        "down to each node of other regions, ms, p99"
    ),
    "Changes that miss a node for 30 s": "changes not everywhere after 30 s",
    "Failures that a node misses for 30 s": "deaths not known everywhere after 30 s",
    "Healthy nodes that are suspected": "members that are well held for suspect",
}


def say(text):
    print(f"bench-page: {text}\n", end="", flush=True)  # one write, for threads


def output_of(*command):
    return subprocess.check_output(command, text=True).strip()


def clean_commit():
    changes = output_of("git", "status", "--porcelain")
    if changes:
        sys.exit(f"bench-page: commit or remove these changes first:\n{changes}")
    return output_of("git", "rev-parse", "--short", "HEAD")


def run_part(name, command, commit, machine):
    """Returns the part's output, or None if the part failed."""
    digest = hashlib.sha256(f"{machine} {command}".encode()).hexdigest()[:8]
    kept = pathlib.Path(OUT, "bench-page", commit, f"{name}-{digest}.txt")
    if kept.exists():
        say(f"{name}: using {kept}")
        return kept.read_text()
    say(f"{name}: {command}")
    began = time.monotonic()
    part = subprocess.run(command, shell=True, stdout=subprocess.PIPE, text=True)
    ending = "failed" if part.returncode else "finished"
    say(f"{name}: {ending} after {time.monotonic() - began:.0f} s")
    if part.returncode:
        return None
    if clean_commit() != commit:
        sys.exit(f"bench-page: the tree left the commit {commit} during the run")
    kept.parent.mkdir(parents=True, exist_ok=True)
    kept.write_text(part.stdout)
    return part.stdout


def run_parts(names, commit, machine):
    def run(name):
        return name, run_part(name, {**TIMED, **UNTIMED}[name], commit, machine)

    outputs = dict(map(run, (name for name in names if name in TIMED)))
    with concurrent.futures.ThreadPoolExecutor(len(UNTIMED)) as pool:
        outputs.update(pool.map(run, (name for name in names if name in UNTIMED)))
    failed = ", ".join(name for name, text in outputs.items() if text is None)
    if failed:
        sys.exit(f"bench-page: no page was changed, because parts failed: {failed}")
    return outputs


def rows_of(text, title=""):
    """Returns {first cell: other cells} of the table that starts with title."""
    lines = text[text.index(f"| {title}") :].split("\n\n")[0].splitlines()
    rows = ([cell.strip() for cell in line.split("|")[1:-1]] for line in lines)
    return {row[0]: row[1:] for row in rows if row[0] != "---"}


def result(text, key):
    """Returns the median and the worst value of a result of failover/common.sh."""
    lines = (line.split("\t") for line in text.splitlines())
    fields = {line[-1]: line for line in lines if line[0] == "result"}[key]
    scale = 1000 if fields[3] == "s" else 1  # all times are in milliseconds
    return float(fields[5]) * scale, float(fields[7]) * scale


def number(value):
    return f"{value:,.1f}" if 0 < value < 10 else f"{value:,.0f}"


def table(header, rows):
    lines = ["| " + " | ".join(row) + " |" for row in [header, *rows]]
    lines.insert(1, "|---" * len(header) + "|")
    return "\n".join(lines)


def path_table(text):
    ratios = rows_of(text, "relative")
    _, (baseline, _), *others = ratios.items()
    dns, http, tcp, quic = rows_of(text, "work")[baseline]
    work = [f"{dns} queries", f"{http} connections", f"{tcp} MB", f"{quic} MB"]
    return table(
        [
            re.search(r"^WireGuard: (.*)", text, re.MULTILINE)[1],
            "DNS queries on 100 sockets",
            "New HTTP connections",
            "TCP download",
            "QUIC download",
        ],
        [[baseline, *(f"1 ({x})" for x in work)]]
        + [[name, *cells] for name, cells in others],
    )


def failover_table(outputs):
    return table(
        ["Failure", "Median outage, ms", "Worst, ms"],
        [[row, *map(number, result(outputs[p], key))] for row, p, key in FAILURES],
    )


def backends_table(text):
    def by_size(row, key):
        return [row, *(number(result(text, key.format(n))[0]) for n in BACKENDS)]

    def at_largest(row, key):
        seconds = result(text, key)[0] / 1000
        return [row, *[""] * (len(BACKENDS) - 1), f"{seconds:.0f}"]

    return table(
        ["Backends in the mesh", *(f"{int(n):,}" for n in BACKENDS)],
        [
            by_size("Memory of one `edged`, MiB", "memory-{}"),
            by_size("CPU time without a command, ms", "rest-{}-here"),
            by_size("CPU time with `backend add` on this node, ms", "add-{}-here"),
            by_size("CPU time with `backend add` on another node, ms", "add-{}-there"),
            by_size("Added CPU time of a drain on another node, ms", "drain-{}"),
            at_largest("`edged` restarts, until all nodes agree, s", "killed"),
            at_largest("The same after its database is lost, s", "wiped"),
        ],
    )


def idle_row(outputs, nodes):
    mean, _ = result(outputs[f"idle-{nodes}"], "wire-mean")
    _, highest = result(outputs[f"idle-{nodes}"], "wire")
    name = "The tutorial's 2" if nodes == "tutorial" else nodes
    return [name, number(mean), number(highest), number(mean * MONTH_S / 1e9)]


def simulation_table(text):
    rows = rows_of(text)
    return table(
        ["Measure", f"{int(SIM_NODES):,} nodes"],
        [[row, f"{int(rows[key][0]):,}"] for row, key in SIMULATED.items()],
    )


def query_blocks(text, commit):
    kernel = re.search(r"^Kernel: (.*)", text, re.MULTILINE)[1]
    _, *rows = rows_of(text, "Backend on the host").items()
    return {
        "queries": f"These two tables are from commit {commit}, measured on "
        f"{datetime.date.today()} under {kernel}.\n\n{text[text.index('|'):].strip()}",
        "new_flows": table(
            ["Balancer", "Front machine", "Worker", "Relative work"],
            [[name, *cells[:3]] for name, cells in rows],
        ),
    }


def emulated_blocks(text, commit):
    ratios = rows_of(text, "relative")
    work = table(
        ["Balancer", "New HTTP connections", "TCP bytes", "QUIC bytes"],
        [
            [path, *(cell.split()[0] for cell in ratios[path][1:])]
            for path in ("edge without XDP", "nftables DNAT", "nginx stream")
        ],
    )
    return {
        "emulated": f"This table is from commit {commit}, measured on "
        f"{datetime.date.today()}.\n\n{path_table(text)}",
        "other_traffic": work,
    }


def headlines(outputs, machine):
    def outage(part, key):
        return f"{result(outputs[part], key)[0] / 1000:.1f} s"

    month_gb = idle_row(outputs, "tutorial")[-1]
    return f"""\
These medians were measured on {machine}:

- On one Ethernet, a VIP is answered again {outage("layer2", "edge-power")} after its \
edge loses power. keepalived's defaults take {outage("layer2", "keepalived-power")}.
- New flows avoid a worker {outage("cut", "udp-all")} after it loses power.
- The tutorial's two machines exchange {month_gb} GB a month when idle."""


def make_blocks(outputs, commit, machine):
    return {
        "run": "Unless a section names another commit or command, its figures are from "
        f"commit {commit}, measured on {datetime.date.today()} on {machine}. "
        f"Rounds: {RUNS}. Failures of each kind: {EVENTS}.",
        "path": path_table(outputs["path"]),
        "failover": failover_table(outputs),
        "backends": backends_table(outputs["backends"]),
        "idle": table(
            ["Nodes", "Mean, bytes/s", "Highest, bytes/s", "GB in 30 days"],
            [idle_row(outputs, nodes) for nodes in IDLE_MESHES],
        ),
        "simulation": simulation_table(outputs["simulation"]),
        "headlines": headlines(outputs, machine),
    }


def main():
    only = sys.argv[1:]
    separate = {"queries": query_blocks, "emulated": emulated_blocks}
    for name in set(only) - set(separate):
        sys.exit(f"bench-page: got '{name}', expected queries, emulated or nothing")
    commit = clean_commit()
    pages = {path: pathlib.Path(path).read_text() for path in PAGES}
    for path, text in pages.items():
        found = " ".join(block[2] for block in BLOCK.finditer(text))
        if found != PAGES[path]:
            sys.exit(f"bench-page: {path}: got blocks '{found}', want '{PAGES[path]}'")
    described = output_of("tests/bench/machine.sh")
    machine = "{} cores of {} under Linux {}".format(
        *re.match(r"machine: (\d+) x (.*), kernel (.*), commit", described).groups()
    )
    outputs = run_parts(only or [*TIMED, *UNTIMED], commit, machine)
    blocks = {} if only else make_blocks(outputs, commit, machine)
    for name in only or separate:
        blocks.update(separate[name](outputs[name], commit))

    def rewrite(old):
        start, name, end = old.groups()
        return f"{start}\n{blocks[name]}\n\n{end}" if name in blocks else old[0]

    for path, text in pages.items():
        pathlib.Path(path).write_text(BLOCK.sub(rewrite, text))
        say(f"wrote {path}")


main()
