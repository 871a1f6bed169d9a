# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""Runs the cases of one lab, each in a thread and on a service of its own."""

import collections
import concurrent.futures
import contextlib
import os
import time

import known
import leftovers
import oracle
import plan
from case import Case
from clients import Receipts
from cpu import Cpu
from faults import FAULTS, FLOOD
from loop import Loop
from mesh import EDGE, WORKER, Failure, Mesh, wait_until
from observer import Observer, describe
from readings import Readings

# `status` lists at most 100 problems, which limits the cases that run at a time.
CASES_AT_ONCE = 80
STAGGER_S = 0.3
STORY_S = 30
EVENTS_SHOWN = 100
LONG_SILENCE_S = 18  # 15 minutes on the fast clock, which outlasts a table's history

# `errors` and `known` are lists of lines. `values` is None for a check of the lab.
Verdict = collections.namedtuple("Verdict", "title values errors known")


def attempt(case, *phases):
    """Run the phases of a case, unless an earlier one could not be done."""
    try:
        for phase in phases:
            if not any(check == "step" for check, _ in case.errors):
                phase(case)
    except Failure as failure:
        case.errors.append(("step", str(failure).strip()))


def judge(case):
    case.errors += oracle.judge(case)
    case.errors += leftovers.of_case(case)
    totals = case.lab.totals
    totals["new flows"] += len(case.results(0))
    totals["established flows"] += len(case.holders)
    totals["flows verified after a long silence"] += sum(
        holder.longest_silence_s >= LONG_SILENCE_S for holder in case.holders
    )


def evidence(case):
    seconds = [
        case.results(case.began + s, case.began + s + 2) for s in range(-2, 24, 2)
    ]
    counts = " ".join(f"{len(oracle.lost(each))}/{len(each)}" for each in seconds)
    wall = time.gmtime(time.time() - time.monotonic() + case.began)
    yield f"fault at {time.strftime('%T', wall)}; lost per 2 s, from -2 s: {counts}"
    if events := [f"{at - case.began:.1f} s: {e}" for at, e in case.service.events]:
        yield ", ".join(events[-EVENTS_SHOWN:])
    yield f"the clients' longest pause: {case.lab.loop.longest_pause_s:.2f} s"
    yield f"dropped by devices: {' '.join(case.mesh.device_drops()) or 'nothing'}"
    for backend in list(case.service.backends.values())[:8]:
        fault = case.victims.get(backend)
        yield f"backend {backend.spec} ({backend.role}) {fault.name if fault else ''}"
    yield from describe(
        case.lab.observer.since(case.began),
        lambda problem: case.concerns(problem) or problem["id"] == "node_degraded",
        case.began,
    )
    if os.environ.get("STORY"):
        yield from examinations(case)


def examinations(case):
    """See tests/variants/explain.c."""
    ports = {b.port + i for b in case.service.backends.values() for i in range(10)}
    for line in case.mesh.log_lines("examined "):
        node, _, port, time_ms, facts = line.split(" ", 4)
        at_s = int(time_ms) / 1000 - case.began
        if int(port) in ports and at_s < STORY_S:
            yield f"{node}{port} at {at_s:.1f} s: {facts}"


class Lab:
    def __init__(self, mesh, cases, report):
        self.mesh, self.report = mesh, report
        self.totals = collections.Counter()
        self.has_failed = False
        self.cpu = Cpu()
        self.services = []  # those that are declared
        self.loop, self.receipts = Loop(mesh), Receipts()
        self.loop.spawn(self.receipts.read())
        self.loop.start()
        self.observer, self.readings = Observer(mesh), Readings(mesh)
        self.pool = concurrent.futures.ThreadPoolExecutor(CASES_AT_ONCE)
        self.loses_replies = any(
            values["fault"] in FAULTS
            and "way_back" in FAULTS[values["fault"]].hops
            and plan.matches(values, "place=host|proxy")
            for values in cases
        )

    def close(self):
        self.loop.is_running = self.observer.is_running = False

    def _has_room(self):
        is_prompt = time.monotonic() > self.loop.lagged + 1
        return is_prompt and self.observer.is_prompt() and self.cpu.has_spare_time()

    def each(self, function, items, stagger_s=0):
        futures = []
        for item in items:
            if stagger_s:  # A busy machine runs fewer cases at a time.
                wait_until(self._has_room, 3, 1)
                self.observer.check_daemons()
            futures.append(self.pool.submit(function, item))
            time.sleep(stagger_s)
        for future in futures:
            future.result()

    def conclude(self, case):
        attempt(case, Case.recover, judge)
        excuses = [known.find(case, ": ".join(error)) for error in case.errors]
        lines = [": ".join(e) for e, excuse in zip(case.errors, excuses) if not excuse]
        lines += [f"  {line}" for line in evidence(case)] if lines else []
        try:
            with case.service:
                case.damage.close()
        except Failure as failure:
            lines.append(f"removal: {failure}")
        self.has_failed |= bool(lines)
        texts = {excuse.text for excuse in excuses if excuse}
        self.report(Verdict(plan.describe(case.values), case.values, lines, texts))

    def run_case(self, values):
        case = Case(self, values)
        attempt(case, Case.warm_up, Case.expect_harm, Case.disturb, Case.endure)
        self.conclude(case)

    def run_mesh_fault(self, all_values):
        cases = [Case(self, values) for values in all_values]
        self.each(lambda case: attempt(case, Case.warm_up), cases, STAGGER_S / 3)
        ready = [case for case in cases if not case.errors]
        with contextlib.ExitStack() as damage:
            if ready:
                self._strike(ready, damage)
            self.each(lambda case: attempt(case, Case.endure), ready)
        self.each(self.conclude, cases)

    def _strike(self, cases, damage):
        fault, backend = cases[0].fault, cases[0].service.present()[0]
        backend.words.update(
            edge_mesh=self.mesh.device(EDGE),
            worker_mesh=self.mesh.device(WORKER),
            edge_key=self.mesh.lab(f"echo ${{LAB_WG_PUB[{EDGE}]}}"),
        )
        for case in cases:
            case.expect_harm()
        for step in fault.steps:
            damage.enter_context(step(backend))
        for case in cases:
            case.note_struck()
        if fault.script:
            until = time.monotonic() + self.mesh.preset.fault_s
            fault.script([case.service for case in cases], until)

    @contextlib.contextmanager
    def flood(self):
        """Send forged SYNs and datagrams to a service that is not judged."""
        with contextlib.ExitStack() as stack:
            for protocol in (
                ("tcp", "udp") if self.mesh.layout["flood"] == "yes" else ()
            ):
                case = Case(self, plan.parse(f"protocol={protocol},far=none"))
                stack.enter_context(case.service).declare([])
                case.service.stream(**FLOOD)
            yield

    def run_round(self, cases):
        began, variant = time.monotonic(), cases[0]["variant"]
        with self.flood():
            if variant == "none":
                self.each(self.run_case, cases, STAGGER_S)
            else:
                self.run_mesh_fault(cases)
        errors = leftovers.of_lab(self) + self.mesh.leaks()
        errors += [f"stats --all: {e}" for e in self.readings.errors(time.monotonic())]
        if variant == "none":
            errors += describe(self.observer.since(began), blames_the_mesh)
        self.has_failed |= bool(errors)
        title = "no other problem is false, no problem or port stays, and nothing leaks"
        self.report(Verdict(title, None, errors, ()))


def blames_the_mesh(problem):
    return problem.get("hop") == "tunnel"


def run_lab(cases, preset, report):
    """Report a verdict for each case and each round. Return the lab's totals."""
    rounds = collections.defaultdict(list)
    for values in sorted(cases, key=lambda values: values["variant"] != "none"):
        rounds[values["variant"]].append(values)
    with Mesh(cases[0], preset) as mesh:
        try:
            mesh.build(any(values["place"] == "kubernetes" for values in cases))
            with contextlib.closing(Lab(mesh, cases, report)) as lab:
                lab.observer.await_all("a healthy mesh", lambda s: not s.problems)
                for each in rounds.values():
                    lab.run_round(each)
                lab.totals["labs with translated packets"] += mesh.has_translated()
        except Failure as failure:
            lines = [str(failure), f"logs: {mesh.keep_logs()}"]
            report(Verdict("the lab works", cases[-1], lines, ()))
            return collections.Counter()
        print(f"# the clients' longest pause: {lab.loop.longest_pause_s:.2f} s")
        if lab.has_failed:
            print(f"# the logs of this lab: {mesh.keep_logs()}")
    return lab.totals
