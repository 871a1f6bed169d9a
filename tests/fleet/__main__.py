# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""The fleet trial. docs/CONTRIBUTING.md describes it and its settings."""

import collections
import contextlib
import ctypes
import fnmatch
import itertools
import multiprocessing
import multiprocessing.connection
import os
import pathlib
import resource
import signal
import subprocess
import sys
import threading
import time

import choices
import plan
import rounds
from known import OF_LAST_RELEASE, OF_THIS_RELEASE
from mesh import OUT, hurry, tries_last_release
from presets import PRESETS

ALL_PAIRS = sys.maxsize
PR_SET_PDEATHSIG = 1
# A command that repeats a case needs these settings too.
INHERITED = "PROGRAMS LAB_OLD LAB_OLD_OUT LAB_TIMERS CLOCK LIMITS POLICIES".split()


def setting(name, default=""):
    return os.environ.get(name) or default


def needs_of(preset):
    needs = f"{preset.needs} {setting('WITH')}"
    if setting("WIREGUARD"):
        needs += f" mesh={setting('WIREGUARD')}"
    if setting("LAB_OLD"):
        needs += " place!=kubernetes"
    if tries_last_release():
        needs += f" {choices.of_last_release()}"
    if patterns := setting("T").split():
        faults, variants = (
            [
                v
                for v in choices.CHOICES[name].needs
                if any(fnmatch.fnmatch(v, p) for p in patterns)
            ]
            for name in ("fault", "variant")
        )
        needs += f" fault={'|'.join(faults + choices.GROUPS)}"
        needs += f" variant={'|'.join({'none', *variants})}"
    return needs


def given_labs(texts):
    labs = collections.defaultdict(list)
    for case in map(plan.parse, texts):
        labs[plan.mask_of(case) & plan.LAYOUT].append(case)
    return list(labs.values())


def generated_labs(planner, preset, count, seconds):
    """Yield labs until they have `count` cases or, without a count, for `seconds`."""
    deadline, left = time.monotonic() + seconds, count or sys.maxsize
    while left > 0:
        most = planner.coverage.useful_cases() if count == ALL_PAIRS else left
        cases = planner.lab(preset.service_cases, preset.mesh_cases, most)
        left -= len(cases)
        yield cases
        if count == ALL_PAIRS and planner.coverage.is_complete():
            return
        if not count and time.monotonic() > deadline:
            return


def lab_process(cases, preset, pipe):
    # Clients and applications get the same share of a busy CPU as the lab's daemons.
    # Outside the caller's session, this process must ask to end with its parent.
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
    os.setsid()
    with contextlib.suppress(OSError):
        hurry()
        pathlib.Path("/proc/self/autogroup").write_text("-12")
    sys.setswitchinterval(
        0.0005
    )  # The clients yield the interpreter at each system call.
    lock = threading.Lock()

    def send(message):
        with lock:
            pipe.send(message)

    send(rounds.run_lab(cases, preset, send))


def build_last_release():
    """The lab that needs the release reports a failure of this build."""
    script = ". tests/net/release.sh; RELEASE=${RELEASE:-${RELEASES[-1]}}"
    subprocess.run(["bash", "-c", f"{script}; release_make all"], capture_output=True)


class Trial:
    def __init__(self):
        self.kind, seed = setting("KIND", "fleet"), int(setting("SEED", 1))
        self.preset = preset = PRESETS[self.kind]
        self.numbers = itertools.count(1)
        self.totals, self.known = collections.Counter(), collections.Counter()
        self.width = int(setting("LABS", 1))
        self.planner = None
        seconds = float(setting("MINUTES", 10)) * 60
        if preset.cases:
            preset.fault_s = seconds
        if setting("CASE"):
            self.labs, preset.totals = given_labs(setting("CASE").split()), ()
        elif preset.cases:
            mesh = ",mesh=manual" if setting("WIREGUARD") == "manual" else ""
            numbered = enumerate(preset.cases, seed * len(preset.cases))
            self.labs = given_labs(f"{case}{mesh},draw={i}" for i, case in numbered)
        else:
            self.planner = plan.Planner(seed, needs_of(preset))
            count = (
                ALL_PAIRS if setting("CASES") == "pairs" else int(setting("CASES", 0))
            )
            self.labs = generated_labs(self.planner, preset, count, seconds)

    def report(self, verdict):
        title, values, errors, known = verdict
        lines = [f"{'not ok' if errors else 'ok'} {next(self.numbers)} - {title}"]
        lines += [line for error in errors for line in error.splitlines()]
        lines += [f"known fault: {text}" for text in known]
        if errors and values:
            names = INHERITED + ["MINUTES"] * bool(self.preset.cases)
            words = [f"{name}='{setting(name)}'" for name in names if setting(name)]
            words.append(f"CASE={plan.describe(values)}")
            lines.append(f"repeat: make soak KIND={self.kind} {' '.join(words)}")
        print("\n#   ".join(lines))
        self.totals.update(cases=int(bool(values)), failures=int(bool(errors)))
        self.known.update(known)

    def run(self):
        """Run each lab in a process of its own."""
        labs, running = iter(self.labs), {}
        # A compiler would stall the other labs.
        if self.planner and self.width > 1 and not setting("LAB_OLD_OUT"):
            build_last_release()
        while True:
            for cases in itertools.islice(labs, self.width - len(running)):
                layout = [f"{n}={cases[0][n]}" for n in choices.of_kind("layout")]
                print(f"# {time.strftime('%T')}: {len(cases)} cases with", *layout)
                reader, writer = multiprocessing.Pipe(duplex=False)
                running[reader] = multiprocessing.Process(
                    target=lab_process, args=(cases, self.preset, writer), daemon=True
                )
                running[reader].start()
                writer.close()
            if not running:
                return
            for reader in multiprocessing.connection.wait(running):
                try:
                    message = reader.recv()
                except EOFError:
                    sys.exit("soak: the process of a lab has crashed")
                if isinstance(message, rounds.Verdict):
                    self.report(message)
                else:
                    self.totals.update(message)
                    running.pop(reader).join()

    def print_coverage(self):
        pairs = list(self.planner.coverage.pairs())
        path = OUT / "log" / "fleet-pairs.txt"
        path.parent.mkdir(exist_ok=True)
        valid, covered = collections.Counter(), collections.Counter()
        with open(path, "w") as file:
            for *pair, is_covered in pairs:
                state = "covered" if is_covered else "missing"
                print(state, *map("=".join, pair), file=file)
                kinds = " and ".join(choices.CHOICES[name].kind for name, _ in pair)
                valid[kinds] += 1
                covered[kinds] += is_covered
        for kinds in valid:
            print(f"# {covered[kinds]:8} of {valid[kinds]} pairs of {kinds}")
        print(f"# {covered.total():8} of {len(pairs)} valid pairs, listed in {path}")

    def summarize(self):
        for what in self.preset.totals:
            errors = [] if self.totals[what] else ["there were none"]
            self.report(rounds.Verdict(f"control: {what}", None, errors, ()))
        if self.planner:
            self.print_coverage()
        for release, faults in ("the last", OF_LAST_RELEASE), ("this", OF_THIS_RELEASE):
            print(f"# known faults of {release} release: {len(faults)}")
            for known in faults:
                print(f"# {self.known[known.text]:8} times: {known.text}")
        for what, count in sorted(self.totals.items()):
            print(f"# {count:8} {what}")
        print(f"1..{next(self.numbers) - 1}")


def main():
    sys.stdout.reconfigure(line_buffering=True, write_through=False)
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # A lab ends with its process.
    os.umask(0o022)
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    try:
        trial = Trial()
    except (KeyError, ValueError) as error:
        print(
            f"soak: wrong setting: {error}; see tests/fleet/choices.py", file=sys.stderr
        )
        return 2
    if os.geteuid():
        print("ok 1 # skip needs root, for network namespaces and BPF")
        return 0
    trial.run()
    trial.summarize()
    return int(trial.totals["failures"] > 0)


if __name__ == "__main__":
    sys.exit(main())
