#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""changes.py LAB OLD_PROGRAMS NEW_PROGRAMS: measures the two meshes of changes.sh."""
import ctypes
import mmap
import os
import socket
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from statistics import mean, median

BACKENDS = int(os.environ.get("BACKENDS", 20000))
EVENTS = int(os.environ.get("EVENTS", 200))
SERVICES = 1000
SLOTS = 2048  # as in changes.sh
HISTORY_ENTRIES = 1000  # of each topic
FIRST_PPS = 77_000_000  # each service starts with its own limit, which reveals its slot
SLOT_BYTES, TABLE_AT, PPS_AT = 64, 0, 28  # of struct dp_svc


class Node:
    def __init__(self, lab, name, number, programs):
        self.dir = lab / name
        self.address = f"10.1.{number}.2"
        self.edgectl = [f"{programs}/edgectl", "--socket", self.dir / "edged.sock"]
        self.tasks = Path("/proc", (self.dir / "edged.pid").read_text().strip(), "task")
        (pin,) = lab.glob(f"bpf/{name}/v*/maps/dp_svc")
        fd = ctypes.CDLL("libbpf.so.1").bpf_obj_get(bytes(pin))
        self.map = mmap.mmap(fd, SLOTS * SLOT_BYTES, prot=mmap.PROT_READ)

    def start(self, command):
        words = self.edgectl + command.split()
        return subprocess.Popen(words, stdout=subprocess.DEVNULL)

    def run(self, command):
        finish(self.start(command))

    def call(self, method, **params):
        """Saves the start of edgectl."""
        with socket.socket(socket.AF_UNIX) as s:
            s.connect(str(self.dir / "edged.sock"))
            s.sendall(pack([0, 0, method, params]))
            reply = s.recv(4096)
        if not reply.startswith(b"\x94\x01\x00\xc0"):  # [1, 0, nil, ...
            sys.exit(f"{method}: {reply}")

    def apply_command(self, sections):
        (self.dir / "file.conf").write_text("".join(sections))
        return f"apply --yes {self.dir}/file.conf"

    def find_slots(self):
        slots = range(0, len(self.map), SLOT_BYTES)
        self.slot = {self.word(at + PPS_AT) - FIRST_PPS: at for at in slots}

    def word(self, at, size=4):
        return int.from_bytes(self.map[slice(at, at + size)], sys.byteorder)

    def state(self, service):
        at = self.slot[service]
        return self.word(at + TABLE_AT, 8), self.word(at + PPS_AT)

    def cpu_ms(self):
        files = self.tasks.glob("*/schedstat")
        return sum(int(f.read_text().split()[0]) for f in files) / 1e6


def pack(v):
    """MessagePack, for short values."""
    if isinstance(v, dict):
        return bytes([0x80 + len(v)]) + b"".join(pack(k) + pack(v[k]) for k in v)
    if isinstance(v, list):
        return bytes([0x90 + len(v)]) + b"".join(map(pack, v))
    return bytes([0xA0 + len(v)]) + v.encode() if isinstance(v, str) else bytes([v])


def finish(process):
    if process.wait():
        sys.exit(f"failed: {process.args}")


def settle(mesh):
    mesh[0].run("wait --converged --timeout 120")


def services(first_pps):
    for s in range(SERVICES):
        yield f"[service s{s}]\nvip = 198.18.{s // 250}.{s % 250 + 1}\n"
        yield f"port = udp/53 tcp/53\nrows = 4099\npps = {first_pps + s}\n"


def backends(node, numbers, first_ports):
    for s in numbers:
        yield from (f"[backend s{s} {node.address}:{p + s}]\n" for p in first_ports)


def fill_history(node):
    """This is fastest in an empty mesh. fill() adds the history of backends."""
    node.run("service add s0 --vip 198.18.0.1 --port udp/53")
    for i in range(HISTORY_ENTRIES):
        node.call("service.set", name="s0", policy=[f"pps={1000 + i}"])
        node.call("filter.add", verb="deny", prefix="203.0.113.0/24", reason=str(i))
    node.run("filter rm 203.0.113.0/24")


def fill(mesh):
    mesh[0].run(mesh[0].apply_command(services(FIRST_PPS)))
    settle(mesh)
    for node in mesh:
        node.find_slots()
    # Each apply rebuilds the tables of its services, so it adds all their backends.
    for first in range(0, SERVICES, 200):
        for i, node in enumerate(mesh):
            ports = range(1024 + i * SERVICES, 1024 + BACKENDS, len(mesh) * SERVICES)
            some = range(first, first + 200)
            node.run(node.apply_command(backends(node, some, ports)))
    settle(mesh)


def measure(mesh, command, changed, rest_s):
    """Returns the milliseconds until all maps have the change, and the CPU times."""
    waiting = [(node, s, node.state(s)) for node in mesh for s in changed]
    before = [node.cpu_ms() for node in mesh]
    began = time.monotonic()
    process = mesh[0].start(command)
    for node, service, state in waiting:
        while node.state(service) == state:
            if time.monotonic() > began + 30:
                sys.exit(f"{command}: the map of {node.dir.name} has not changed")
            time.sleep(0.0003)
    in_maps_ms = (time.monotonic() - began) * 1e3
    finish(process)
    time.sleep(rest_s)
    window_s = time.monotonic() - began
    after = [node.cpu_ms() for node in mesh]
    busy = [b - a for a, b in zip(before, after)]
    figures = {
        "until in all maps": in_maps_ms,
        "CPU of its node": busy[0],
        "CPU of another node": median(busy[1:]),
    }
    if command.startswith("backend add"):  # it costs no more than the periodic work
        time.sleep(window_s)
        idle_ms = mesh[0].cpu_ms() - after[0]
        figures["CPU of its node, less an equal time at rest"] = busy[0] - idle_ms
    return figures


def compare(meshes, name, change, rounds, rest_s):
    old, new = results = [], []
    for i in range(rounds):
        for side in (i % 2, 1 - i % 2):
            mesh = meshes[side]
            results[side].append(measure(mesh, *change(mesh[0], i), rest_s))
    for key in old[0]:
        # Only some windows contain the work that edged does once a second.
        average = mean if "CPU" in key else median
        was, now = (average(r[key] for r in side) for side in (old, new))
        print(
            f"| {name}: {key} | {was:.1f} | {now:.1f} | {now / was:.2f} |", flush=True
        )


def backend_add(node, i):
    return f"backend add s{i % SERVICES} {node.address}:{60000 + i}", [i % SERVICES]


def service_set(node, i):
    return f"service set s{i % SERVICES} pps={5000 + i}", [i % SERVICES]


def apply_services(node, i):
    return node.apply_command(services(FIRST_PPS + 1 + i)), range(SERVICES)


def apply_backends(node, i):
    sections = backends(node, range(SERVICES), [50000 + i * SERVICES])
    return node.apply_command(sections), range(SERVICES)


def main(lab, *programs):
    meshes = [
        [
            Node(Path(lab), f"{name}-{i}", 3 * side + i, programs[side])
            for i in (1, 2, 3)
        ]
        for side, name in enumerate(("old", "new"))
    ]
    fill_history(meshes[1][0])
    with ThreadPoolExecutor() as pool:
        list(pool.map(fill, meshes))
    print("| Milliseconds | The release | This tree | Ratio |\n|---|---|---|---|")
    compare(meshes, "`backend add`", backend_add, EVENTS, 0.15)
    compare(meshes, "`service set`", service_set, 10, 0.5)
    compare(meshes, "`apply` changes 1,000 services", apply_services, 10, 1)
    compare(meshes, "`apply` adds 1,000 backends", apply_backends, 3, 1)


if __name__ == "__main__":
    main(*sys.argv[1:])
