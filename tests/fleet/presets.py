# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""The values of KIND in `make soak`."""

import dataclasses
import os

from choices import of_kind
from series import EVENTS


@dataclasses.dataclass
class Preset:
    needs: str = ""  # limits the generated cases
    cases: tuple = ()  # replaces them; their disturbance then lasts for MINUTES
    service_cases: int = 105  # in each lab
    mesh_cases: int = 20
    fault_s: float = 16
    long_flows: int = 12  # of a service with app=long
    per_s: int = 0  # replaces the choice "rate"
    events_min: int = 0  # of a series, however short MINUTES is
    timers: str = "long"
    has_fast_clock: bool = False
    totals: tuple = ()  # None of these may be zero at the end.


DEFAULTS = " ".join(
    f"{name}=default"
    for name in of_kind("policy") + of_kind("option")
    if name not in ("check", "return")
)
PLAIN = (
    "app=request place!=proxy clients=many rate=steady vanish=no scope=one second=none"
    f" {DEFAULTS}"
)
DEPLOYS = "roles=mixed,app=long,origin=everywhere,near=3,fault=deploys"
SERIES = "roles=mixed,mesh=site,app=long,check=request,variant=series"

PRESETS = {
    "fleet": Preset(),
    "sabotage": Preset(
        needs="regions=1 roles=split announce=routed gossip=flat old=none mesh!=site"
        f" ephemeral=no fault!=series {PLAIN}",
        service_cases=110,
        mesh_cases=8,
    ),
    "deploys": Preset(
        cases=(
            f"{DEPLOYS},balance=load,overflow=50",
            f"{DEPLOYS},place=container",
            f"{DEPLOYS},family=6,watch=pidfile",
            f"{DEPLOYS},family=6,place=container",
            f"{DEPLOYS},udp_idle=7d",
            f"{DEPLOYS}-two-protocols,hash=source,udp_idle=7d",
        ),
        long_flows=230,
        has_fast_clock=os.environ.get("CLOCK") != "real",
        totals=(
            "further sizes of lookup tables",
            "flows verified after a long silence",
            *["labs with translated packets"]
            * (os.environ.get("WIREGUARD") != "manual"),
            *["flows that a full backend handed over"] * bool(os.environ.get("LIMITS")),
        ),
    ),
    "failover": Preset(
        cases=(f"{SERIES},protocol=udp", SERIES),
        per_s=100,
        events_min=len(EVENTS),
        timers="real",
    ),
}
