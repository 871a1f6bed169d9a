# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""Builds the lab of one layout, and runs commands in it."""

import collections
import contextlib
import functools
import itertools
import json
import os
import pathlib
import subprocess
import threading
import time

OUT = pathlib.Path(os.environ.get("OUT", "build/std")).resolve()
# The product under trial. The lab's tools always come from OUT.
PROGRAMS = pathlib.Path(os.environ.get("PROGRAMS", OUT)).resolve()
WAIT_S = 60
ORDERS_AT_ONCE = 8  # The control socket admits 32 clients.
REGIONS = "fra", "nyc", "sin", "syd"
HOME, EDGE, WORKER, ROUTER = "fra", "fra-1", "fra-2", "r-fra"
# The nodes of each region, for each value of the choice "roles".
ROLES = {
    "both": ("both both", "both", "both", "both"),
    "split": ("edge worker worker", "both", "worker", "edge"),
    "mixed": ("both worker", "both worker", "edge", "worker"),
}

Node = collections.namedtuple("Node", "name region role r i")


class Failure(Exception):
    """A step of the trial could not be done."""


def hurry():
    """Let all later threads go before the commands that they start.

    The clients wait while any thread runs Python code.
    """
    os.setpriority(os.PRIO_PROCESS, 0, -20)


def unhurried(words):
    """Return a command that gives up the priority of hurry() once it has started.

    Debian 12's Python stops all threads until a child has called exec().
    """
    return ["nice", f"--adjustment={-os.getpriority(os.PRIO_PROCESS, 0)}", *words]


def run(*command):
    words = [str(word) for word in command]
    done = subprocess.run(unhurried(words), capture_output=True, text=True)
    if done.returncode:
        raise Failure(f"{' '.join(words)}: {done.stdout}{done.stderr}")
    return done.stdout


@functools.cache
def tries_last_release():
    """Whether PROGRAMS is the last release, which had no `stats --all`."""
    if PROGRAMS == OUT:
        return False
    return "--all" not in run(PROGRAMS / "edgectl", "stats", "--help")


def wait_until(condition, limit_s=WAIT_S, pause_s=0.3):
    """Return whether the condition came true in time."""
    deadline = time.monotonic() + limit_s
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(pause_s)
    return True


def sleep_until(moment):
    time.sleep(max(0, moment - time.monotonic()))


class Mesh:
    def __init__(self, layout, preset):
        self.layout, self.preset = layout, preset
        self.regions = REGIONS[: int(layout["regions"])]
        self.nodes = [
            Node(f"{region}-{i}", region, role, r, i)
            for r, region in enumerate(self.regions, 1)
            for i, role in enumerate(ROLES[layout["roles"]][r - 1].split(), 1)
        ]
        has_ephemeral = layout["ephemeral"] != "no"
        last = [n for n in self.nodes if n.name != WORKER or not has_ephemeral][-1]
        old = {"none": "", "first": EDGE, "last": last.name}[layout["old"]]
        self.old = (os.environ.get("LAB_OLD") or old).split()
        self.upgraded = {}  # When each of them was back after an upgrade.
        self.ephemeral = [n for n in self.new_nodes() if has_ephemeral and n.i > 1]
        self.clusters = []  # the nodes that run edgekube
        self.timers = os.environ.get("LAB_TIMERS") or preset.timers
        self.serials = itertools.count()
        self.ports = itertools.cycle(range(10000, 32000, 10))
        self.hosts = {node: collections.deque(range(10, 250)) for node in self.nodes}
        self.numbers = collections.deque(range(1, 250))
        self._leaks = []
        self._lock = threading.Lock()
        self._orders = threading.Semaphore(ORDERS_AT_ONCE)

    def __enter__(self):
        settings = dict(
            OUT=str(PROGRAMS),
            LAB_OLD=" ".join(self.old),
            LAB_TIMERS=self.timers,
            LAB_EXPLAIN="1",
            WIREGUARD="manual" if self.layout["mesh"] == "manual" else "managed",
            EDGEFWD_FROM="lab/fast/" if self.preset.has_fast_clock else "",
        )
        self._shell = subprocess.Popen(
            unhurried(["tests/fleet/lab.sh"]),
            env=os.environ | settings,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        )
        self.tag = self.lab("echo $LAB_TAG")
        self.dir = pathlib.Path(self.lab("echo $LAB_DIR"))
        self.cgroup = self.lab("echo $EDGE_CGROUP")
        return self

    def __exit__(self, *_):
        self._shell.stdin.close()
        self._shell.wait()

    def build(self, has_kubernetes):
        if self.timers == "real":
            self.lab("lab_pause_together")
        if self.layout["announce"] == "bgp":
            self.lab(". tests/fleet/internet.sh")
        for region in self.regions:
            self.lab(f"add_region {region}")
        for node in self.nodes:
            self.lab(f"add_node {node.name} {node.role}")
            if self.layout["mesh"] == "site" and node.region == HOME:
                self.lab(f"lab_site_device {node.name}")
            self.lab(f"configure {node.name} regions 'mode = {self.layout['gossip']}'")
        for node in self.ephemeral:
            self.lab(f"configure {node.name} node ephemeral={self.layout['ephemeral']}")
        self.lab(f"configure {EDGE} edge 'share = 10.1.1.2' 'share = fd00:1:1::2'")
        if self.layout["mesh"] == "manual":
            self.lab(f"configure {EDGE} mesh 'endpoint = 10.1.1.2:51820'")
        edges = " ".join(node.name for node in self.edges(HOME))
        self.lab(f"announce_{self.layout['announce']} {edges}")
        self.clusters = [n for n in self.nodes if has_kubernetes and n.role != "edge"]
        self.in_clusters("add_cluster {node}")
        self.lab("start_all")
        self.in_clusters("lab_start {node} edgekube")
        for node in self.nodes:
            self.lab(f"watch_uplink {node.name} && soon sees_a_leak {node.name}")
        capture = (
            f"tcpdump -ni ${{LAB_WG_DEV[{EDGE}]}} -Q out -c 100 tcp and net ed00::/8"
        )
        self.lab(f"lab_app format {EDGE} {capture}")

    def leaks(self):
        """Return the packets with a private source that have left since the last call.

        The last release lets its offers of translation leave by the uplink.
        """
        earlier, self._leaks = self._leaks, []
        return earlier + [
            f"promise 20: {node.name} sent (from, to, protocol, port): {packet}"
            for node in self.nodes
            if node.name not in self.old
            for packet in self.lab(f"take_leaks {node.name}").splitlines()
        ]

    @contextlib.contextmanager
    def unwatched(self, node):
        """The lab's reboot removes only the programs. Tunnels and sockets stay."""
        self._leaks = self.leaks()
        yield
        self.lab(f"take_leaks {node}")

    def device_drops(self):
        """Yield the packets that each device of a router or node has failed to send."""
        for space in [f"r-{r}" for r in self.regions] + [n.name for n in self.nodes]:
            for link in json.loads(self.shell(space, "ip -j -s link")):
                count = link["stats64"]["tx"]["dropped"]
                # A bridge and its ports drop a few packets while they come up.
                if count and not link["ifname"].startswith("b"):
                    yield f"{space}/{link['ifname']}={count}"

    def has_translated(self):
        return "100 packets captured" in (self.dir / "app-format.log").read_text()

    def edges(self, region):
        return [n for n in self.nodes if n.region == region and n.role != "worker"]

    def workers(self, region):
        return [n for n in self.nodes if n.region == region and n.role != "edge"]

    def new_nodes(self):
        """Return the nodes that run this release."""
        old = set(self.old) - set(self.upgraded)
        return [node for node in self.nodes if node.name not in old]

    def lab(self, command):
        """Run a line in the shell of lab.sh, and return its output."""
        with self._lock:
            print(command, file=self._shell.stdin, flush=True)
            output = ""
            for line in self._shell.stdout:
                if line == "exit 0\n":
                    return output.strip()
                if line.startswith("exit "):
                    break
                output += line
        raise Failure(f"{command}: {output}")

    def in_clusters(self, command):
        for node in self.clusters:
            self.lab(command.format(node=node.name))

    def device(self, node):
        return self.lab(f"echo ${{LAB_WG_DEV[{node}]}}")

    def namespace(self, space):
        return f"edge-lab-{self.tag}-{space}"

    def enter(self, space):
        return "nsenter", f"--net=/run/netns/{self.namespace(space)}"

    def shell(self, space, script):
        return run(*self.enter(space), "sh", "-ec", script)

    def ctl(self, node, *args):
        with self._orders:
            return self._edgectl(node, *args)

    def _edgectl(self, node, *args):
        socket = self.dir / node / "edged.sock"
        return run(PROGRAMS / "edgectl", "--socket", socket, *args)

    def query(self, node, *args):
        return json.loads(self._edgectl(node, "--json", *args))

    def entries(self, node, table):
        """Return the keys and values of a BPF map."""
        path = next((self.dir / "bpf" / node.name).rglob(table))
        entries = json.loads(run("bpftool", "-j", "map", "dump", "pinned", path))
        # An entry that is deleted during the dump has only an error text, and the dump
        # then begins again.
        by_key = {str(e["key"]): e["formatted"] for e in entries if "formatted" in e}
        return by_key.values()

    def log_lines(self, word):
        """Return the lines of all edged logs that have the word."""
        return [
            f"{path.parent.name}: {line}"
            for path in self.dir.glob("*/edged.log")
            for line in path.read_text().splitlines()
            if word in line
        ]

    def keep_logs(self):
        archive = OUT / "log" / f"fleet.{self.tag}.tar.gz"
        archive.parent.mkdir(exist_ok=True)
        for node in self.nodes:
            self.lab(f"save_counters {node.name}")
        logs = [path.relative_to(self.dir) for path in self.dir.glob("*/*.log")]
        logs += [path.name for path in self.dir.glob("app-*.log")]
        subprocess.run(unhurried(["tar", "-C", self.dir, "-czf", archive, *logs]))
        return archive
