# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""Judges a case by what its clients saw and by what the trial did.

Each check yields texts. The product's own opinion is read only to test it.
"""

import collections
import errno
import math
import os

from clients import POLL_S, TIMEOUT_S
from mesh import EDGE, HOME
from observer import describe, show_degraded_node

PROMISE_S = 10
RESET_AFTER_S = 10  # the default of that policy
# A silent fault shows only in lost flows. If clients are rare, the promised time ends
# NOTICE_S after this many losses for each victim.
EVIDENCE_FLOWS, NOTICE_S = 4, 5
# More are needed if the victim serves some flows, if it must crash twice, or if each
# could be a long poll.
WEAK_EVIDENCE_FLOWS = 10
# Only clients can show that a silent fault has ended. Each retest costs one flow, and
# this share of the flows while that one waits. A correct product exceeds the resulting
# limit with the chance RISK.
RETEST_SHARE, RISK = 0.01, 1e-4
# An edge of the last release gives a retest all flows of its region, for this long.
OLD_RETEST_S = 2.5
# A flow that was under way when a fault began belongs to that fault.
UNDER_WAY_S = 0.5
NOISE_MIN = 20
BYPASS_S = 3
UNDRAIN_CUTS = "regions-cut-at-undrain|regions-cut-after-undrain"
EDGE_CUTS = "variant=tunnel-gre-to-worker|tunnel-only-gossip"


def lost(results):
    return [result for result in results if not result.server]


def summary(results):
    counts = collections.Counter(r.server or r.error for r in results)
    return ", ".join(f"{count} {what}" for what, count in counts.most_common())


def binomial_limit(count, chance):
    if not chance:
        return 0
    total = 0
    for k in range(count):
        total += math.comb(count, k) * chance**k * (1 - chance) ** (count - k)
        if total > 1 - RISK:
            return k
    return count


class Oracle:
    def __init__(self, case):
        self.case, self.service, self.has = case, case.service, case.has
        self.broken = {b: fault for b, fault in case.victims.items() if fault.hops}
        if case.fault.hits_all:
            self.broken = dict.fromkeys(self.service.present(), case.fault)
        closed = [b for b, fault in case.victims.items() if fault.closes]
        out = [*self.broken, *closed]
        self.working = [b for b in self.service.present() if b not in out]
        self.is_harmless = self.working and not self.broken and not self._is_cut()
        self.is_certain = all(fault.is_certain for fault in self.broken.values())
        # A worker cannot always see the UDP sockets of a container.
        self.is_certain &= self.has("place=host") or (
            self.has("place=container") and self.service.protocols == ["tcp"]
        )
        # The backend is added again, so its worker has never seen the right socket.
        if self.has("watch=pid protocol=udp fault=app-on-other-port|app-on-loopback"):
            self.is_certain = False
        # The last release keeps the promises only for a lone closed socket.
        self.is_old = any(b.node.name in case.mesh.old for b in self.broken) and not (
            self.is_certain and len(out) == 1 and self.has("near=2|3")
        )
        self.misjudged = list(filter(self._may_be_misjudged, self.service.present()))
        self.deadline = self._deadline()
        self.late = case.results(self.deadline, case.until)
        self.samples = case.lab.observer.since(case.began)

    def _may_be_misjudged(self, backend):
        """Whether a healthy backend may look silent or overloaded."""
        if backend.node.name in self.case.mesh.old:
            return self.case.noise or self.has("app=polls|one-way")
        # Long polls hold all its places, so it serves no new client.
        return backend.role == "first" and self.has("max-conns=4 app=polls")

    def _have_victims_vanished(self, node):
        """Whether all victims are on ephemeral nodes that this node cannot reach."""
        case = self.case
        return self.broken and all(
            b.node in case.mesh.ephemeral and case.fault.cuts(node, b.node)
            for b in self.broken
        )

    def _may_be_forgotten(self):
        """Whether a node can forget all backends. The packets then stop at the edge."""
        fault, mesh = self.case.fault, self.case.mesh
        nodes = {backend.node for backend in self.service.present()}
        is_soon = self.has("ephemeral=4s") or fault.name == "ephemeral-replaced"
        return (
            is_soon
            and nodes <= set(mesh.ephemeral)
            and any(
                all(fault.cuts(n, m) for m in nodes) for n in set(mesh.nodes) - nodes
            )
        )

    def _shows_relay_restart(self, problem, moment):
        """An upgrade restarts the relay of its node."""
        upgraded = self.case.mesh.upgraded
        recent = {name for name, ended in upgraded.items() if moment < ended + NOTICE_S}
        if "edgeproxy is not running" in problem["text"]:
            return any(f"backend {name}/" in problem["text"] for name in recent)
        nodes = {backend.node.name for backend in self.service.present()}
        are_all_relays = self.has("place=proxy") and nodes <= set(upgraded)
        is_outage = problem["id"] == "no_usable_backend"
        return is_outage and are_all_relays and bool(nodes & recent)

    def _samples(self, since, until):
        for sample in self.case.lab.observer.since(since, until):
            problems = [
                problem
                for problem in sample.problems
                if not self._shows_relay_restart(problem, sample.time)
            ]
            yield sample._replace(problems=problems)

    def _is_unexpected(self, problem):
        is_true = problem["id"] == "service_full" and self.has("max-conns=4")
        is_true |= problem["id"] == "no_backend" and self._may_be_forgotten()
        is_excused = any(b.spec in problem["text"] for b in self.misjudged)
        # The same misjudgement can name only the backend's port.
        is_excused |= problem["id"] == "clients_unserved" and any(
            f"/{b.port} " in problem["text"] for b in self.misjudged
        )
        return self.case.concerns(problem) and not is_true and not is_excused

    def _harmless_until(self):
        """From then on, the disturbance is harmless only on workers of this release."""
        case = self.case
        if not any(b.node.name in case.mesh.old for b in self.service.present()):
            return math.inf
        # Its relay opens a port only after the backend is published.
        if self.has("place=proxy fault=add"):
            return 0
        # The repair of a removal adds the backend again.
        has_old_victim = any(b.node.name in case.mesh.old for b in case.victims)
        if self.has("place=proxy fault=remove") and has_old_victim:
            return case.until - UNDER_WAY_S
        return 0 if self.has("return=direct") and case.fault.outage_s else math.inf

    def _is_cut(self):
        """Whether the fault may have struck the edge that holds the VIP."""
        fault = self.case.fault
        return (
            fault.group
            and fault.ends
            and self.has("roles=both announce=layer2|floating")
        )

    def _has_outlasted_cut(self, mishap):
        """If no third node reaches EDGE, a connection ends after reset_after."""
        return (
            (len(self.case.mesh.nodes) == 2 or self.has(EDGE_CUTS))
            and self.has("reset_after=default")
            and mishap.until >= self.case.calm_until + RESET_AFTER_S
        )

    def _deadline(self):
        case = self.case
        if self.is_harmless:
            return case.began + PROMISE_S + case.fault.extra_s / 2
        # This policy keeps UDP traffic on a silent node until reset_after has passed.
        if self.has("udp_suspect=stay protocol=udp") and case.fault.group:
            return case.began + PROMISE_S + (30 if self.has("reset_after=30s") else 3)
        losses = sorted(r.sent for r in lost(case.results(case.calm_until)))
        is_weak = self.has("fault=app-lossy|app-crash-loop") or self.has("app=polls")
        is_weak |= case.fault.sized_share < 1 and self.has("rate=rare")
        each = WEAK_EVIDENCE_FLOWS if is_weak else EVIDENCE_FLOWS
        needed = max(1, len(self.broken)) * (1 if self.is_certain else each)
        if not losses:
            return case.began + PROMISE_S
        # Other victims may have caused all losses before the last one had room.
        room = self._first_room()
        shown = [sent for sent in losses if sent >= room][:each] if room else []
        return max(case.began + PROMISE_S, max(losses[:needed] + shown) + NOTICE_S)

    def _first_room(self):
        """If long polls held all places of a victim, return when one ended."""
        case = self.case
        for backend in self.broken if self.has("max-conns=4 app=polls") else ():
            ends = [
                result.sent + POLL_S
                for stream in case.side_streams
                for result in stream.between(case.began - POLL_S, case.began)
                if stream.verb == "poll" and result.server == backend.name
            ]
            if backend.role == "first" and len(ends) + case.held[backend.name] >= 4:
                return min(ends, default=None)
        return None

    def _hops(self):
        hops = {hop for fault in self.broken.values() for hop in fault.hops}
        for backend, fault in self.case.victims.items():
            if fault.name == "check-fails":
                hops.add("application")
            if fault.hops and fault.traceless and self.has(fault.traceless):
                hops.add("application")
        # Behind a node port, only a TCP handshake shows how far the packets get.
        if self.broken and self.has("place=kubernetes") and not self.case.fault.group:
            is_udp = "udp" in self.service.protocols
            if not self.case.fault.hits_all and (is_udp or hops != {"application"}):
                hops.add("node_port")
        if self.broken and self._may_be_forgotten():
            hops.add("edge")
        # The kernel counts send errors for a whole namespace, which other cases share.
        is_shared = "udp" in self.service.protocols and self.has("place=host|proxy")
        if "application" in hops and is_shared and self.case.lab.loses_replies:
            hops.add("way_back")
        return hops

    def _can_hand_over(self):
        """Whether the segment's other edge reaches the backends that EDGE has lost."""
        return self.has(f"{EDGE_CUTS} vip=own old=none") and self._is_cut()

    def _can_fail_over(self):
        """Whether a backend has room, and no policy asks to keep the failing ones."""
        # A backend whose places are all held gets no flow that could show its fault.
        is_held = self.has("app=long") or self.has("vanish=yes clients=many")
        is_held |= any(
            b.role == "first" and self.case.held[b.name] >= 4 for b in self.broken
        )
        # Long polls hold them too, and a standby takes no flows from a full backend.
        if self.has("app=polls") and all(b.role == "standby" for b in self.working):
            is_held = True
        is_full = is_held or any(b.role == "first" for b in self.working)
        if self.has("max-conns=4") and is_full:
            return False
        # The last release does not measure the path MTU.
        if EDGE in self.case.mesh.old and self.case.fault.name.startswith("tunnel-mtu"):
            return False
        has_backend = self.working or self._can_hand_over()
        return has_backend and self.has("eject!=1 panic=default") and not self.is_old

    def _retest_limit(self):
        if self.is_certain:
            return 0
        flows, mesh, streams = 1, self.case.mesh, self.case.streams
        peers = {b.node.region for b in self.working if b.role != "standby"}
        has_peer = all(b.node.region in peers for b in self.broken)
        # The last release applies a retest's share to the weight, which a canary's
        # weight does not exceed.
        is_diluted = has_peer and self.has("local=default weight!=canary")
        if EDGE in mesh.old and not is_diluted:
            flows = OLD_RETEST_S * sum(stream.per_s for stream in streams)
        # The last release reads no share of a retest from another region's summary.
        elif not has_peer or self.has("gossip=summaries"):
            far = {n.region for n in mesh.nodes if n.name in mesh.old} - {HOME}
            flows += OLD_RETEST_S * sum(s.per_s for s in streams if s.region in far)
        return flows * len(self.broken) + binomial_limit(len(self.late), RETEST_SHARE)

    def failover(self):
        if self.is_harmless or not self._can_fail_over():
            return
        count = len(lost(self.late))
        if count > self._retest_limit():
            after_s = self.deadline - self.case.began
            yield f"new flows after {after_s:.0f} s: {summary(self.late)}"
        elif self.late:
            totals = self.case.lab.totals
            totals["failovers"] += 1
            totals["flows after a failover"] += len(self.late)
            totals["flows after a failover that retests lost"] += count

    def report(self):
        if self.is_harmless or self.is_old or not lost(self.late):
            return
        hops, name = self._hops(), self.service.name
        samples = self.case.lab.observer.since(self.deadline, lost(self.late)[-1].sent)
        if self.has("gossip=summaries"):  # A report stays in its region.
            regions = {b.node.region for b in self.broken if self.case.served[b.name]}
            # Direct replies do not pass the edge, so only their worker can miss them.
            is_workers = "way_back" in hops and self.has("return=direct")
            # Only a worker sees that clients do not acknowledge its replies.
            is_workers |= self.has("fault=provider-drops-replies")
            is_at_edge = self.case.fault.hits_all or self.has("fault=tunnel")
            regions = {HOME} if is_at_edge and not is_workers else regions
            samples = [s for s in samples if s.node.region in regions]
        if self.case.fault.name.endswith("unplugged"):
            samples = [s for s in samples if s.node.name == EDGE]

        def names_it(node, problem):
            # The last release knows no hop for the faults that were added later.
            if node.name in self.case.mesh.old and not problem["hop"]:
                return self.case.concerns(problem)
            is_named = name in (problem.get("services") or ())
            # A silent ephemeral node is no problem, but the lack of places is one.
            if problem["id"] == "service_full" and self._have_victims_vanished(node):
                return is_named
            return is_named and (not hops or problem["hop"] in hops)

        silent = [
            s for s in samples if not any(names_it(s.node, p) for p in s.problems)
        ]
        # A victim that stays in use can cause all the losses that set the deadline.
        # A victim in another region then lacks evidence, so one region must report.
        if self.has("gossip=summaries") and not self.has("eject!=1 panic=default"):
            if {s.node.region for s in samples} - {s.node.region for s in silent}:
                return
        if silent:
            nodes = " ".join(sorted({s.node.name for s in silent}))
            problems = [p for s in silent for p in s.problems if self.case.concerns(p)]
            named = " ".join(sorted({p["hop"] for p in problems if p["hop"]}))
            first, last = (silent[i].time - self.case.began for i in (0, -1))
            yield (
                f"from {first:.1f} to {last:.1f} s, clients fail and status on {nodes}"
                f" names {named or 'no hop'} instead of {' or '.join(sorted(hops))}"
            )

    def wrong_hops(self):
        case, hops = self.case, self._hops() | set(self.case.fault.hops)
        # A backend with --pid is removed and added again when its application restarts.
        if hops and (self._is_cut() or (self.has("watch=pid") and case.fault.ends)):
            hops.add("edge")
        # An edge that reaches no worker gives up the VIPs that it holds.
        if self.has(f"{EDGE_CUTS} announce=layer2|floating"):
            hops.add("edge")
        samples = self._samples(case.began, case.repaired)
        if hops and not self.is_old:
            yield from describe(
                [s for s in samples if s.node.name not in case.mesh.old],
                lambda p: self._is_unexpected(p)
                and p["hop"] not in {None, *hops}
                and "waiting for its health check" not in p["text"],
            )

    def false_reports(self):
        case, until = self.case, self._harmless_until()
        if case.fault.script or not until:
            return
        if self.is_harmless and not self._hops() and not case.fault.hops:
            yield from describe(self._samples(case.began, until), self._is_unexpected)
        for backend in set(self.working) - set(self.misjudged):
            # An upgrade restarts the relay, which refuses its clients meanwhile.
            if self.has("place=proxy") and backend.node.name in case.mesh.upgraded:
                continue
            event = f"backend_ejected backend={backend.address}"
            yield from case.mesh.log_lines(event)[:1]

    def _is_ordered_reset(self, result, span_s):
        """Whether on_failure=reset has ended a flow before all nodes knew the cause."""
        period = result.sent, result.sent + span_s
        return (
            self.has("on_failure=reset")
            and result.error == os.strerror(errno.ECONNRESET)
            and any(
                b.failing.overlap(*period)
                and not b.closed.overlap(result.sent, result.sent)
                for b in self.service.backends.values()
            )
        )

    def no_loss(self):
        case, outages = self.case, self.service.outages
        for stream in case.streams + case.side_streams if self.is_harmless else ():
            span_s = UNDER_WAY_S + (POLL_S if stream.verb == "poll" else 0)
            # A flow that is open when its backend is removed ends with it.
            ends = [p[0] for b in self.service.backends.values() for p in b.ending]
            losses = [
                r
                for r in lost(stream.between(case.calm_until, self._harmless_until()))
                if not outages.overlap(r.sent, r.sent + span_s)
                and not any(
                    t - span_s < r.sent < max(t + UNDER_WAY_S, case.began) for t in ends
                )
                and not self._is_ordered_reset(r, span_s)
            ]
            if losses:
                times = " ".join(f"{r.sent - case.began:.1f}" for r in losses[:8])
                yield (
                    f"{stream.verb} without a cause: {summary(losses)}, at {times} s"
                    f" ({stream.protocol} from {stream.region})"
                )

    def _awaits_bypass(self, mishap, backend):
        """A flow crosses the cut if a drain has left its backend or edge in nyc."""
        began = self.case.began
        is_across = self.has(f"variant={UNDRAIN_CUTS}") and backend.node.region == "nyc"
        is_across |= self.has("announce=bgp variant=regions-cut-at-undrain")
        return is_across and began < mishap.until and mishap.since < began + BYPASS_S

    def _was_ejected_by_old_worker(self, backend):
        event = f"backend_ejected backend={backend.address}"
        is_old = backend.node.name in self.case.mesh.old
        return is_old and backend in self.misjudged and self.case.mesh.log_lines(event)

    def established_flows(self):
        for mishap in (m for holder in self.case.holders for m in holder.mishaps):
            backend, period = self.service.backends[mishap.server], mishap[:2]
            is_final = mishap.protocol == "tcp" and mishap.what.startswith("broke")
            # A worker of the last release claims a connection whose SYN it has lost.
            if self.is_old and is_final and mishap.opened > self.case.calm_until:
                continue
            # After an outage, it also takes a client from an edge that it suspects.
            if self.is_old and self.case.fault.group and "split" in mishap.what:
                continue
            # An ejection moves UDP flows, also if the backend is healthy.
            is_moved = mishap.protocol == "udp" and mishap.what.startswith("moved")
            if is_moved and self._was_ejected_by_old_worker(backend):
                continue
            # A new flow may visit the failed worker, which had its row before.
            is_unanswered = mishap.what.endswith(("flow (no reply)", "(no handshake)"))
            # So does an old flow, if a slow start has given its row to that worker.
            is_unanswered |= self.has("slow_start=4s") and "(no reply)" in mishap.what
            is_early = self.case.calm_until < mishap.until < self.deadline
            if self.broken and self.case.fault.group and is_unanswered and is_early:
                continue
            # If the other edge holds the VIP, it cannot reach the backends of EDGE.
            is_during = self.case.calm_until < mishap.until < self.case.repaired
            if self._is_cut() and backend.node.name == EDGE and is_during:
                if is_moved:
                    continue
                if is_final and self._has_outlasted_cut(mishap):
                    continue
            causes = [backend.ending]
            if not is_final or self.has("on_failure=reset"):
                causes.append(backend.failing)
            # An edge that is cut off sees all other nodes fail, and obeys the policy.
            if self._is_cut() and self.has("on_failure=reset"):
                causes += [victim.failing for victim in self.broken]
            is_spared = self.has("variant=regions-cut-while-drained")
            is_spared &= backend.node.region == HOME
            if not (is_final or is_spared or mishap.what.startswith("moved")):
                causes.append(self.service.outages)
                if self._is_cut() or self._awaits_bypass(mishap, backend):
                    continue
            if not any(cause.overlap(*period) for cause in causes):
                at_s = mishap.until - self.case.began
                flow = f"a {mishap.protocol} flow of {mishap.server}"
                opened_s, heard_s = (
                    moment - self.case.began for moment in (mishap.opened, mishap.since)
                )
                yield (
                    f"{flow} {mishap.what} at {at_s:.1f} s; {mishap.client} opened it"
                    f" at {opened_s:.1f} s, and last used it at {heard_s:.1f} s"
                )

    def few_moves(self):
        """A region with a node of the last release cannot refine its lookup tables."""
        mesh = self.case.mesh
        has_old = any(n.region == HOME and n.name in mesh.old for n in mesh.nodes)
        if has_old and len(self.case.table_sizes) > 1:
            return
        if self.case.surveys:
            before, after = self.case.surveys
            kept = set(before) - {b.name for b in self.case.victims}
            kept = set(before) if self.has("fault=add") else kept
            pairs = [pair for pair in zip(before, after) if set(pair) <= kept]
            moves = collections.Counter(f"{a} to {b}" for a, b in pairs if a != b)
            if moves.total() > binomial_limit(len(before), 0.05):
                yield f"flows moved between unchanged backends: {dict(moves)}"

    def closed_backends(self):
        """A client of hash=source may stay with a drained backend.

        A client repeats its SYN, so a flow can arrive until its timeout.
        """
        for r in self.case.results(self.case.began):
            backend = self.service.backends.get(r.server)
            if backend and self.has("hash!=source"):
                if any(a < r.sent < b - TIMEOUT_S for a, b in backend.closed):
                    yield f"{r.server} got a new flow while drained, failing or removed"

    def locality(self):
        """Without a reason, clients stay with the ordinary backends of their region."""
        case = self.case
        is_calm = self.is_harmless and not case.fault.is_change
        is_calm = is_calm and not self.has("second=drain spill=80")
        if not is_calm or not self.has("near!=0 dial=default max-conns!=4"):
            return
        if self.misjudged and not self.has("balance=default overflow=default"):
            return
        # When the machine stalls, replies really are slower, and nodes really degraded.
        is_plain = self.has("overflow=default spill=default")
        has_stalled = case.lab.loop.stalled > case.began or case.began_degraded
        has_stalled = has_stalled or (
            case.lab.loop.lagged > case.began and show_degraded_node(self.samples)
        )
        if has_stalled and not is_plain:
            case.lab.totals["checks of locality that a stalled machine prevented"] += 1
            return
        if case.fault.script and not self.has("near=2|3 spill=default app=long"):
            return
        # closed_backends() judges the clients that stay with a drained backend.
        near = [b for b in self.service.present() if b.node.region == HOME]
        names = {None, *(b.name for b in near if b.role != "standby")}
        flows = case.results(case.began) if case.fault.script else self.late
        flows = [r for r in flows if r.region == HOME and r.sent > case.compared_until]
        # A wrong check can fail the near backends a moment before the others.
        if self.has("fault=guard-reverts-check"):
            outages = self.service.outages
            flows = [r for r in flows if not outages.overlap(r.sent, r.sent)]
        # Unanswered flows are a reason to compare with the next candidate for a while.
        is_answered = self.has("app!=one-way|polls") and not case.noise
        limit = binomial_limit(len(flows), 0 if is_answered else 0.1)
        if sum(r.server not in names for r in flows) > limit:
            yield f"clients left their healthy backends: {summary(flows)}"

    def control(self):
        case = self.case
        hit = case.streams[0].between(case.began + UNDER_WAY_S, case.until)
        if not hit and not case.fault.pauses_clients:
            yield "no client has run"
        streams = case.streams + [s for s in case.side_streams if s.verb == "poll"]
        flows = [r for s in streams for r in s.between(case.calm_until, case.until)]
        # Some faults of the mesh are repaired or bypassed by the product.
        has_effect = case.fault.group or lost(flows)
        has_effect = has_effect or any(
            p["id"] == "direct_replies_lost" and case.concerns(p)
            for sample in self.samples
            for p in sample.problems
        )
        small_share = 1 - case.fault.sized_share
        spared = math.log(RISK, small_share) if small_share else 2  # by chance
        for backend in () if has_effect else self.broken:
            if sum(r.server == backend.name for r in hit) > spared:
                yield f"the fault has no effect on {backend.name}"
        if case.lossy:
            before = case.lossy.between(0, case.calm_until - UNDER_WAY_S)
            during = case.lossy.between(case.began, case.until - TIMEOUT_S)
            if lost(before) == before or lost(during) != during:
                yield f"lossy clients: {summary(before)}, and then {summary(during)}"
        if case.noise:
            if case.noise_packets < NOISE_MIN and self.has("hash!=source max-conns!=4"):
                yield f"only {case.noise_packets} packets of noise have arrived"
            (victim,) = case.victims
            servers = {r.server for r in case.noise.results}
            if self.has("fault=calm-load|calm-polls"):
                if not any(servers):
                    yield "the load is not answered"
            elif victim.name in servers:
                yield "the noise is answered"


CHECKS = {
    "promise 17": Oracle.failover,
    "promise 15": Oracle.report,
    "promise 12": Oracle.established_flows,
    "promise 8": Oracle.no_loss,
    "promise 7": Oracle.few_moves,
    "promise 14": Oracle.closed_backends,
    "wrong hop": Oracle.wrong_hops,
    "false report": Oracle.false_reports,
    "locality": Oracle.locality,
    "control": Oracle.control,
}


def judge(case):
    """Return the name of the check and a text for each error."""
    oracle = Oracle(case)
    errors = [
        (name, text)
        for name, check in CHECKS.items()
        for text in list(dict.fromkeys(check(oracle)))[:3]
    ]
    # The applications outlive the reboots of a series, and then answer earlier polls.
    keeps_source = not (case.fault.changes_source or case.has("fault=series app=polls"))
    return errors + [
        wrong
        for wrong in sorted(case.service.wrongs)
        if wrong[0] != "promise 10" or keeps_source
    ]
