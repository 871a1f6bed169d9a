#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""Prints the tables of queries.sh from its lines "cost PATH FLOWS FRONT WORKER"."""

import sys

FLOWS = ("new", "lasting")
# Each row has a path, its name, and the path that it is compared with.
TABLES = {
    "Backend on the host": [
        ("routed", "WireGuard without a balancer", "routed"),
        ("tc", "edge without XDP", "routed"),
        ("xdp", "edge with XDP", "routed"),
        ("ipvs", "IPVS", "routed"),
        ("nftables", "nftables DNAT", "routed"),
        ("nginx", "nginx stream", "routed"),
    ],
    "Backend in a container": [
        ("remote-port", "Two machines: DNAT to a published port", "remote-port"),
        ("remote-edge", "Two machines: edge", "remote-port"),
        ("local-port", "One machine: a published port", "local-port"),
        ("local-edge", "One machine: edge", "local-port"),
    ],
}
COLUMNS = [
    *("New flows: front", "Worker", "Relative work"),
    *("Lasting flows: front", "Worker", "Relative work"),
]


def read_costs():
    """Returns {(path, flows): [front, worker]}, and passes other lines on."""
    costs = {}
    for line in sys.stdin:
        match line.split():
            case ["cost", path, flows, front, worker]:
                costs[path.removesuffix("-once"), flows] = [int(front), int(worker)]
            case ["kernel", release]:
                print(f"Kernel: Linux {release}")
            case _:
                sys.stderr.write(line)
    return costs


def print_table(title, rows, costs):
    print(f"\n| {title} | " + " | ".join(COLUMNS) + " |")
    print("|---" * (len(COLUMNS) + 1) + "|")
    for path, name, baseline in rows:
        cells = [name]
        for flows in FLOWS:
            cost = costs[path, flows]
            cells += [f"{n / 1000:.1f}" if n else "" for n in cost]
            cells.append(f"{sum(costs[baseline, flows]) / sum(cost):.2f}")
        print("| " + " | ".join(cells) + " |")


def main():
    costs = read_costs()
    print("The tables show thousands of instructions per query.")
    try:
        for flows in FLOWS:
            copy = costs["empty-xdp", flows][0] - costs["routed", flows][0]
            costs["xdp", flows][0] -= copy
            print(f"Subtracted for XDP on veth, {flows} flows: {copy / 1000:.1f}")
        for title, rows in TABLES.items():
            print_table(title, rows, costs)
    except KeyError as missing:
        sys.exit(f"bench: the run has no figure for {missing}")


main()
