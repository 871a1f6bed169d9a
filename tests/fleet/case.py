# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""The course of one case: warm up, disturb, repair, recover, and leave."""

import collections
import contextlib
import functools
import math
import os
import re
import shlex
import time

import choices
import plan
from clients import Holder
from faults import FAULTS, PORT
from mesh import EDGE, HOME, ROUTER, WAIT_S, Failure, sleep_until, wait_until
from mesh_faults import MESH_FAULTS
from observer import concerns, show_degraded_node
from oracle import summary
from service import Service, bracketed
from steps import nft

PER_S = dict(rare=1, steady=6, busy=20)
CLIENTS = 8
WARM_S = 4
# A new one-way service is compared with its other candidates for up to 24 s.
COMPARED_S = 30
FULL_S = 30  # service_full lasts so long after the last refusal.
KEEPALIVE_S = 2.5  # After such a silence, a UDP flow visits its row's previous owner.
SURVEYED_HOSTS = range(100, 160)
DISTANT_HOSTS = range(250, 254)
NEW_MACHINES = "ephemeral-replaced|ephemeral-vanished"
COUNT_NOISE = "{nft_ip} saddr {noise} th dport {port}-{last_port} counter"


class Case:
    def __init__(self, lab, values):
        self.lab, self.mesh, self.values = lab, lab.mesh, values
        self.has = functools.cache(functools.partial(plan.matches, values))
        self.fault = MESH_FAULTS.get(values["variant"]) or FAULTS[values["fault"]]
        self.service = Service(lab, values, self.fault, self.has)
        self.damage = contextlib.ExitStack()
        self.victims = {}  # the fault of each backend
        self.streams, self.side_streams, self.holders = [], [], []
        self.surveys, self.table_sizes, self.noise = [], set(), None
        self.lossy = None  # a stream of clients whose own lines lose packets
        self.began = time.monotonic()
        self.errors = []  # the name of a check, and a text

    def concerns(self, problem):
        return concerns(problem, self.service.name)

    def results(self, since, until=math.inf):
        return [r for stream in self.streams for r in stream.between(since, until)]

    def is_served(self, since):
        """Whether the last two seconds of each stream were served, or three flows."""
        for stream in self.streams:
            count = max(3, int(2 * stream.per_s))
            last = stream.between(since)[-count:]
            if len(last) < count or not all(result.server for result in last):
                return False
            if not stream.has_settled(last[-count // 2].sent):
                return False
        return True

    def warm_up(self):
        values, service = self.values, self.service
        names = [n for n in choices.of_kind("policy") if values[n] != "default"]
        policies = [f"{n}={values[n]}" for n in names if n != "default-check"]
        policies += os.environ.get("POLICIES", "").split()
        service.declare(policies, self._leave_distant_flows)
        service.settle()
        regions = self.mesh.regions if self.has("origin=everywhere") else [HOME]
        regions = [region for region in regions if self.mesh.edges(region)]
        self._await_vip()
        if self.has("slow_start=4s spill=80 hash=source"):
            time.sleep(WARM_S + 1)  # A client that spills would stay in another region.
        for region in regions:
            self._start_streams(region)
        self._start_holders(regions)
        began = time.monotonic()
        self.compared_until = began + COMPARED_S * self.has("app=one-way")
        if self.fault.noise:  # It must not be aimed at a temporary candidate.
            time.sleep(self.compared_until - began)
            began = time.monotonic()
        # During a slow start, some flows go to a region that gets none afterwards.
        if self.has("slow_start=4s spill=80") or self.has("slow_start=4s dial=fra:0"):
            time.sleep(WARM_S)
            began = time.monotonic()
        time.sleep(max(WARM_S, CLIENTS / self.streams[0].per_s))
        if not wait_until(
            lambda: self.is_served(began)
            and all(holder.server for holder in self.holders)
            and not self.lab.observer.problems(self.concerns)
        ):
            path = "\n".join(self._path())
            raise Failure(f"the service does not work before the fault: {path}")
        flows = self.streams[0].between(began)
        self.served = collections.Counter(result.server for result in flows)
        # edged counts the same delays as the clients, and then stays degraded a while.
        samples = self.lab.observer.since(began)
        self.began_degraded = self.lab.loop.lagged and show_degraded_node(samples)
        self._survey()

    def _leave_distant_flows(self):
        """Other clients keep flows in the distant region during the fault."""
        service = self.service
        stream = service.stream(PORT, DISTANT_HOSTS, 4, verb=self._verb())
        wait_until(lambda: sum(bool(result.server) for result in stream.results) >= 8)
        stream.is_running = False
        if self.fault.spares and self.has("app!=one-way hash!=packet"):  # has a bypass
            for protocol, host in zip(service.protocols, DISTANT_HOSTS):
                self._hold(HOME, protocol, service.source(host), 7200)
            wait_until(lambda: all(holder.server for holder in self.holders))

    def _hold(self, *args):
        self.holders.append(Holder(self.service, *args))
        self.service.callback(setattr, self.holders[-1], "is_running", False)

    def _path(self):
        """Describe what the clients got, and where their packets are sent."""
        service = self.service
        ends = (
            f"{bracketed(a)}:{service.port}" for a in (service.source(1), service.vip)
        )
        trace = shlex.join(["trace", self.values["protocol"], *ends])
        yield summary(self.results(0))
        yield self.mesh.lab(f"lab_in {ROUTER} ip route get {service.vip} || true")
        yield self.mesh.lab(f"lab_ctl {EDGE} {trace} || true")

    def _verb(self):
        return "log" if self.has("app=one-way") else self.fault.verb

    def _await_vip(self):
        """A segment needs some seconds to elect a holder."""
        scout = self.service.stream(PORT, [1], 1, verb=self._verb())
        wait_until(lambda: any(result.server for result in scout.results))
        scout.is_running = False

    def _start_streams(self, region):
        stream = functools.partial(self.service.stream, region=region)
        hosts = [1] if self.has("clients=one") else range(1, CLIENTS + 1)
        per_s = self.mesh.preset.per_s or PER_S[self.values["rate"]]
        # With distant regions or a busy CPU, a faster client really exceeds its limit.
        is_limited = self.has("clients=one max-client-conns=3")
        per_s = per_s if region == HOME and not is_limited else min(per_s, 2)
        options = dict(verb=self._verb(), size=self.fault.request_bytes)
        if self.fault.lossy_hosts and region == HOME:
            self.lossy = stream(PORT, self.fault.lossy_hosts, per_s, **options)
        options.update(sized_share=self.fault.sized_share)
        self.streams += [stream(p, hosts, per_s, **options) for p in self.fault.ports]
        if self.has("app=polls"):
            self.side_streams.append(stream(PORT, hosts, per_s / 2, verb="poll"))
        if self.has("vanish=yes"):
            vanishing = stream(PORT, range(17, 20), 1, vanishes=True, count=3)
            self.side_streams.append(vanishing)

    def _start_holders(self, regions):
        """Half of the long connections are in use. Other services have idle ones."""
        service, silences = self.service, []
        if self.has("app=long"):
            for i in range(self.mesh.preset.long_flows // 2):
                silences.append(0.7 if i % 3 else KEEPALIVE_S)
                silences.append(service.random.uniform(18, 180) if i % 2 else 7200)
        elif self.has("clients=many app!=one-way hash!=packet"):
            silences = [7200] * 4
        for i, silence_s in enumerate(silences):
            region = service.random.choice(regions)
            protocol = service.random.choice(service.protocols)
            host = 1 if self.has("clients=one") else 20 + i % 230
            self._hold(region, protocol, service.source(host, region), silence_s)

    def _survey(self):
        """Around a single change, record where the same new connections go."""
        fixed = "balance=default overflow=default spill=default max-conns!=4"
        single = f"protocol=tcp scope=one second=none local=default {fixed}"
        if self.fault.is_change and not self.fault.script and self.has(single):
            count = len(SURVEYED_HOSTS)
            stream = self.service.stream(
                PORT, SURVEYED_HOSTS, 50, count=count, source_port=9000
            )
            wait_until(lambda: len(stream.results) == count)
            self.surveys.append([result.server for result in stream.between(0)])
            self.table_sizes.add(self.service.table_size())

    def choose_victims(self):
        """A fault strikes the busiest backends of the busiest region."""
        backends = sorted(self.service.present(), key=lambda b: -self.served[b.name])
        if self.fault.script:
            return
        if self.fault.group:
            self.victims = dict.fromkeys(filter(self.fault.hits, backends), self.fault)
            return
        backends = [b for b in backends if b.role != "standby"]
        if self.has("origin=home near!=0 dial=default"):
            # Another region is the busiest only while a node at home is degraded.
            backends.sort(key=lambda b: b.node.region != HOME)
        region = [b for b in backends if b.node.region == backends[0].node.region]
        count = dict(one=1, most=2, region=len(region))[self.values["scope"]]
        self.victims = dict.fromkeys(region[:count], self.fault)
        if self.has("second!=none"):
            other = next(b for b in backends if b not in self.victims)
            self.victims[other] = FAULTS[self.values["second"]]

    def expect_harm(self):
        self.choose_victims()
        self.held = collections.Counter(holder.server for holder in self.holders)
        self.calm_until = self.began = time.monotonic()
        self.outage = [self.began, math.inf]
        if self.fault.outage_s and not (
            self.fault.spares and self.has(self.fault.spares)
        ):
            self.service.outages.append(self.outage)
        for backend in self.service.present():
            fault = self.fault if self.fault.hits_all else self.victims.get(backend)
            if fault and (fault.hops or fault.name == "check-fails"):
                backend.failing.begin()
            if fault and (fault.ends or fault.ends_with and self.has(fault.ends_with)):
                backend.ending.begin()

    def note_struck(self):
        """All deadlines count from the fault's last step."""
        self.began = time.monotonic()
        self.outage[1] = self.began + self.fault.outage_s
        # A new edged does not know that the service is one-way.
        if self.has("fault=disk app=one-way") and self.fault.name.endswith("restart"):
            self.compared_until = self.began + COMPARED_S

    def disturb(self):
        for backend, fault in self.victims.items():
            if self.lossy:
                backend.words["lossy"] = self.lossy.address_range()
            for step in fault.steps:
                self.damage.enter_context(step(backend))
        for stream in self.streams + self.side_streams:
            stream.is_paused = self.fault.pauses_clients
        if self.fault.noise:
            self.noise = self.service.stream(
                **dict(verb=self._verb()) | self.fault.noise
            )
            (victim,) = self.victims
            victim.words["noise"] = self.noise.address_range()
            space = self.fault.noise_reaches
            counter = nft(space, "prerouting", COUNT_NOISE, table="noise{port}")
            self.damage.enter_context(counter(victim))
        self.note_struck()
        if self.fault.script:
            self.fault.script([self.service], self.began + self.mesh.preset.fault_s)
        if all(fault.closes for fault in self.victims.values()) and self.victims:
            self.service.settle(self.victims)
            for backend in self.victims:
                backend.closed.begin()
                self.damage.callback(backend.closed.end)

    def endure(self):
        sleep_until(self.began + self.mesh.preset.fault_s + self.fault.extra_s)
        if not self.fault.hops and not self.fault.group:
            sleep_until(self.compared_until + WARM_S)
        self.until = time.monotonic()
        if not wait_until(lambda: all(s.has_settled(self.until) for s in self.streams)):
            raise Failure("the clients have stopped")
        self._survey()
        texts = self.lab.readings.errors(self.began, self.fault)
        self.errors += [("stats --all", text) for text in texts]
        if self.noise:
            self.noise.is_running = False
            wait_until(lambda: not self.noise.open)
            (victim,) = self.victims
            space = self.fault.noise_reaches
            rules = victim.shell(space, "nft list table inet noise{port}")
            self.noise_packets = int(re.search(r"packets (\d+)", rules)[1])
        for stream in filter(None, [*self.side_streams, self.lossy]):
            stream.is_running = False

    def recover(self):
        self.damage.close()
        self.repaired = time.monotonic()
        for backend, fault in self.victims.items():
            if 0 < fault.ends_after_s < self.repaired - self.calm_until:
                backend.ending.append([self.began, self.repaired])
        for stream in self.streams:
            stream.is_paused = False
        wait_s = WAIT_S + FULL_S * self.has("max-conns=4")
        if not wait_until(lambda: not self._unrecovered(), wait_s, pause_s=1):
            self.errors += [("recovery", text) for text in self._unrecovered()]
        for client in self.streams + self.holders:
            client.is_running = False
        streams = list(filter(None, [*self.streams, *self.side_streams, self.lossy]))
        if not wait_until(
            lambda: all(holder.has_ended for holder in self.holders)
            and not any(stream.open for stream in streams),
            2 * WAIT_S,
        ):
            raise Failure("the clients have stopped")

    def _unrecovered(self):
        texts = self.lab.observer.problems(self.concerns)
        if not self.is_served(self.repaired):
            texts.append("clients are not served")
        # The other edge may keep the VIP, and then prefers its own backend.
        may_keep = self.has(f"announce=layer2 variant={NEW_MACHINES}")
        may_keep |= self.has("announce=floating fault=tunnel|machine")
        if may_keep and self.has("roles=both local=prefer"):
            return texts
        if self.has("hash!=source rate!=rare max-conns!=4"):
            used = {result.server for result in self.results(self.repaired)}
            for backend in self.victims:
                was_busy = self.served[backend.name] > self.served.total() / 4
                # Another region is busy only while a node at home is slow.
                is_spilled = self.has("spill=80 near!=0 dial=default")
                if is_spilled and backend.node.region != HOME:
                    continue
                # Likewise, an edge with its own backend sent flows elsewhere.
                if self.began_degraded and self.has("local=prefer"):
                    continue
                if was_busy and backend.role != "standby" and backend.name not in used:
                    texts.append(f"{backend.name} gets no clients")
        return texts
