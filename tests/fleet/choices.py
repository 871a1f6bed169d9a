# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""Everything that the seed decides. The first value of a choice is its default.

A value can need values of other choices: "app=tcp|udp place!=proxy".
"""

import dataclasses

from faults import FAULTS, SECOND_FAULTS
from mesh_faults import MESH_FAULTS


@dataclasses.dataclass
class Choice:
    name: str
    kind: str  # layout, traffic, policy, option, disturbance or variant
    needs: dict  # for each value

    @property
    def default(self):
        return next(iter(self.needs))


CHOICES = {}


def choice(kind, name, values, needs=None):
    table = dict.fromkeys(values.split(), "") | (needs or {})
    CHOICES[name] = Choice(name, kind, table)


def policy(name, values, needs=None):
    choice("policy", name, f"default {values}", needs)


def option(name, values, needs=None):
    choice("option", name, f"default {values}", needs)


def of_kind(kind):
    return [name for name in CHOICES if CHOICES[name].kind == kind]


def of_last_release():
    """Return the needs that leave out the features which the last release lacks."""
    newer = [
        f"{name}!={value}"
        for name in CHOICES
        for value, needs in CHOICES[name].needs.items()
        if "old=none" in needs.split()
    ]
    return " ".join(["old=none ephemeral=no default-check=default", *newer])


# ---- The layout, which all cases of a lab share

choice("layout", "regions", "2 1 3 4")
choice("layout", "roles", "both split mixed")
choice("layout", "announce", "routed layer2 floating", {"bgp": "regions!=1 old=none"})
choice("layout", "mesh", "managed manual site")
choice("layout", "gossip", "flat summaries")
choice("layout", "old", "none first last")  # the node that runs the last release
# The time of the ephemeral nodes. The first node of each region is permanent.
choice("layout", "ephemeral", "no 2m 4s")
choice("layout", "flood", "no yes")  # on a service of its own

# ---- Disturbances

GROUPS = list(dict.fromkeys(fault.group for fault in MESH_FAULTS.values()))
choice(
    "disturbance",
    "fault",
    "",
    {name: f"{fault.needs} variant=none" for name, fault in FAULTS.items()}
    | {group: "scope=one second=none variant!=none" for group in GROUPS},
)
# A fault of the mesh takes a round of its own, so pairs are counted for its group.
choice(
    "variant",
    "variant",
    "none",
    {name: f"{f.needs} fault={f.group}" for name, f in MESH_FAULTS.items()},
)
choice("disturbance", "scope", "one region", {"most": "near=3"})
choice(
    "disturbance",
    "second",
    "none",
    {name: f"{FAULTS[name].needs} near=2|3 scope!=region" for name in SECOND_FAULTS},
)

# ---- Applications and clients

choice("traffic", "protocol", "tcp udp")
choice(
    "traffic",
    "app",
    "request polls long",
    {"greeting": "protocol=tcp", "one-way": "protocol=udp"},
)
choice("traffic", "family", "4 6")
choice("traffic", "vip", "own", {"shared": "origin=home"})
# No annotation has these options.
KUBERNETES = "old=none check!=exec quic-id=default watch=default"
choice("traffic", "place", "host container proxy", {"kubernetes": KUBERNETES})
# The chart's hostPID=false hides the pods from edged. A one-way pod then needs a
# check, unless its node can see the fault.
UDP_PODS = "place=kubernetes protocol=udp"
SEEN_BY_NODE = ["app-killed", "app-quits", *GROUPS]
SEEN_BY_NODE += [name for name, f in FAULTS.items() if f.hits_all or not f.hops]
choice(
    "traffic",
    "pods",
    "visible",
    {
        "hidden": f"{UDP_PODS} app!=one-way",
        "hidden-checked": f"{UDP_PODS} app=one-way check=request",
        "hidden-unchecked": f"{UDP_PODS} app=one-way check=default "
        f"fault={'|'.join(SEEN_BY_NODE)} second=none|app-killed|drain",
    },
)
# The number of backends in the clients' region, and the other regions with one.
choice("traffic", "near", "2 1 3", {"0": "far!=none"})
choice("traffic", "far", "all none", {"all": "regions!=1", "last": "regions=3|4"})
choice("traffic", "origin", "home", {"everywhere": "regions!=1"})
choice("traffic", "clients", "many one")
choice("traffic", "rate", "steady rare busy")
choice("traffic", "vanish", "no", {"yes": "protocol=tcp"})

# ---- Policies. Rate limits are above what the clients send.

policy("hash", "source", {"packet": "protocol=udp app!=long"})
policy("dial", "fra:50 fra:0")
policy("pps", "20000")
policy("source_pps", "10000")
policy("prefix4", "", {"24": "source_pps!=default"})
policy("prefix6", "", {"48": "source_pps!=default"})
policy("syn_pps", "", {"2000": "protocol=tcp"})
policy("hop_pps", "2000")
policy("return", "", {"direct": "vip=own"})
policy("mtu", "carry")
policy("reject", "on")
policy("quic", "", {"on": "protocol=udp hash!=packet"})
policy("closed", "on")
policy("eject", "100 1")
policy("spill", "80")
policy("balance", "load")
policy("overflow", "50")
policy("panic", "50")
policy("slow_start", "4s")
policy("udp_idle", "", {"7d": "protocol=udp"})
policy("tcp_idle", "", {"1h": "protocol=tcp"})
policy("local", "prefer")
policy("udp_suspect", "stay")
policy("on_failure", "", {"reset": "protocol=tcp"})
policy("reset_after", "", {"30s": "protocol=tcp"})
policy("host_ports", "", {"take": "vip=shared"})
policy("protect", "", {"on": "old=none"})
policy("moves", "", {"on": "protocol=tcp"})
policy("rows", "251 4099")
# The policy `check`. The backends inherit the choice "check" from it, or it would fail
# them all, and they override or decline it.
policy(
    "default-check",
    "",
    {
        "inherited": "check=tcp|request",
        "overridden": "check!=default",
        "declined": "check=default old=none",
    },
)

# ---- Options of backends. service.OPTIONS turns them into arguments.

option("check", "exec", {"tcp": "protocol=tcp", "request": "app!=greeting"})
option("weight", "300", {"canary": "near=2|3"})
option("ports", "yes")
option("quic-id", "yes")
option("proxy-protocol", "", {"yes": "place=proxy protocol=tcp"})
option("watch", "pid pidfile unit cgroup")
option("any-container", "", {"yes": "place=container"})
option("outbound", "", {"yes": "place=host watch=cgroup vip=own gossip=flat"})
option("max-conns", "", {"1000": "hash!=packet", "4": "near=2|3 hash!=source|packet"})
option(
    "max-client-conns",
    "",
    {"500": "hash!=packet", "3": "app=request|greeting rate!=busy hash!=packet"},
)
option("standby", "yes")

# ---- Settings that act only in some cases. Each must meet every fault in such a case.

BETWEEN_REGIONS = "near!=0 far!=none dial=default max-conns!=4"
ACTS_IN = {
    ("spill", "80"): BETWEEN_REGIONS,
    ("overflow", "50"): BETWEEN_REGIONS,
    ("balance", "load"): "near=2|3 dial!=fra:0",
    ("standby", "yes"): "scope=region eject!=1 panic=default",
}
