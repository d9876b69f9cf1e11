"""Watches a run for a period, and records its leaders, candidates, write outages and suspicions.

The clients of some seeds write less than once a second, so their operations cannot show when writes were possible.
The observer looks at the leader instead. A leader makes *progress* when it commits an entry, or when it has nothing to
commit and a majority responds to its heartbeat. A long gap in that progress is time without writes.

Invariant: observing does not change the run.
"""

from __future__ import annotations

from collections.abc import Iterable

import msgspec
from msgspec.structs import replace

from cluster.core.errors import UsageError
from cluster.core.raft.machine import Raft
from cluster.core.types import MS, Micros, NodeId, Role
from cluster.sim.questions.faults import is_new_fault
from cluster.sim.questions.question import Question
from cluster.sim.stepped_run import SteppedRun
from cluster.telemetry.events import Event, FaultBegan, FaultEnded, ProcessChanged, RoleReported, SuspicionChanged
from cluster.telemetry.history_line import HistoryLine

_SAMPLE_INTERVAL_US: Micros = 5 * MS
# An idle leader makes progress once in each heartbeat interval, so only a gap of two is an outage.
_OUTAGE_HEARTBEATS = 2
# One run may take about two CPU seconds. That is about a minute of five nodes.
_STEPS_MAX = 60_000
RUN_ENDS = "the run ends"


class Period(msgspec.Struct, omit_defaults=True):
    """A period in which something was true of `node` in `term`."""

    start_us: Micros
    end_us: Micros
    node: NodeId = ""
    term: int = 0


class Observation(msgspec.Struct, kw_only=True):
    """What happened in one run from `start_us` to `end_us`.

    Attributes:
        stop_reason: Why `end_us` is earlier than the question's, or "".
        leaders: The leader of the highest term, even while it is paused.
        stale_leaders: Running nodes that still act as leaders of an older term.
        candidates, pre_candidates: The nodes that request votes, and those that request pre-votes.
        suspicions: One period for each observer of the suspected `node`. It can begin before `start_us`.
        elected_at_us: The times at which a node won an election.
        violations: The time at which each check failed.
    """

    start_us: Micros
    end_us: Micros
    stop_reason: str = ""
    steps: int = 0
    fault: list[Period] = []
    leaders: list[Period] = []
    stale_leaders: list[Period] = []
    candidates: list[Period] = []
    pre_candidates: list[Period] = []
    outages: list[Period] = []
    suspicions: list[Period] = []
    elected_at_us: list[Micros] = []
    violations: dict[str, Micros] = {}


class Observer:
    """Simulates a question's run up to the fork. `observe` continues from there, and can be called only once."""

    def __init__(self, question: Question) -> None:
        self._question = question
        self._seen = Observation(start_us=question.start_us, end_us=question.end_us, stop_reason=question.stop_reason)
        self._open_suspicions: dict[tuple[NodeId, NodeId], Period] = {}
        self._progress: dict[int, tuple[int, Micros]] = {}  # by term: the commit index and the last quorum contact
        self._progress_us = question.start_us
        self._sampled_us = question.start_us
        # Without pre-vote, for example, a check fails long before the consequences appear.
        setup = replace(question.setup, overrides=question.earlier, keep_going=True)
        self._run = SteppedRun(setup, self._on_event)
        self._run.advance(question.fork_step)
        if self._run.is_recovering or self._run.is_finished:
            raise UsageError(
                f"the change would begin at step {question.fork_step + 1}, during the run's final checks: "
                "ask about an earlier fault, or raise --steps"
            )

    def observe(self, overrides: Iterable[str]) -> Observation:
        run = self._run
        world = run.world
        seen = self._seen
        run.add_overrides(overrides)
        self._sample(seen.start_us)
        while world.now < seen.end_us:
            run.advance(1)
            seen.steps += 1
            if run.is_recovering or run.is_finished:
                self._stop(self._sampled_us, RUN_ENDS)
            elif seen.steps == _STEPS_MAX:
                self._stop(world.now, f"a rerun reaches its limit of {_STEPS_MAX:,} steps")
            # The state lasts until the next step.
            until_us = min(world.callback_queue[0][0], seen.end_us)
            if until_us >= self._sampled_us + _SAMPLE_INTERVAL_US and world.now < seen.end_us:
                self._sample(until_us)
        self._record_progress(seen.end_us)
        seen.suspicions = [period for period in seen.suspicions if period.end_us > seen.start_us]
        for step, violation in run.violations:
            if step > self._question.fork_step:
                seen.violations[violation.check_name] = violation.at_us
        return seen

    def _stop(self, at_us: Micros, reason: str) -> None:
        if at_us < self._seen.end_us:
            self._seen.end_us = at_us
            self._seen.stop_reason = reason

    def _on_event(self, event: Event | HistoryLine) -> None:
        if isinstance(event, FaultBegan | FaultEnded):
            self._on_fault(event)
        elif isinstance(event, RoleReported):
            if event.role == Role.LEADER and event.at_us >= self._seen.start_us:
                self._seen.elected_at_us.append(event.at_us)
        elif isinstance(event, SuspicionChanged):
            self._end_suspicion(event.node, event.subject, event.at_us)
            if event.is_suspected:
                period = Period(event.at_us, self._seen.end_us, event.subject)
                self._open_suspicions[event.node, event.subject] = period
                self._seen.suspicions.append(period)
        elif isinstance(event, ProcessChanged) and event.state == "down":
            for _, subject in list(self._open_suspicions):
                self._end_suspicion(event.node, subject, event.at_us)

    def _on_fault(self, event: FaultBegan | FaultEnded) -> None:
        seen = self._seen
        fault = self._question.fault
        is_subject = fault is not None and event.id == fault.id
        if isinstance(event, FaultEnded):
            if is_subject:
                seen.fault[0].end_us = event.at_us
        elif is_subject:
            seen.fault = [Period(event.at_us, seen.end_us)]
        elif is_new_fault(event) and event.at_us > seen.start_us:
            self._stop(event.at_us, f"fault #{event.id} begins")

    def _end_suspicion(self, observer: NodeId, subject: NodeId, at_us: Micros) -> None:
        if period := self._open_suspicions.pop((observer, subject), None):
            period.end_us = at_us

    def _sample(self, until_us: Micros) -> None:
        """Record the nodes' current roles for the time from the previous sample to `until_us`."""
        seen = self._seen
        leaders = []
        for host in self._run.world.hosts.values():
            raft = host.replica.raft if host.replica is not None else None
            if raft is None or raft.state.role is Role.FOLLOWER:
                continue
            period = Period(self._sampled_us, until_us, host.node, raft.term)
            if raft.state.role is Role.LEADER:
                leaders.append(period)
                if not host.paused:
                    self._check_progress(raft, host.node_time_us())
            elif raft.state.role is Role.CANDIDATE:
                _extend(seen.candidates, period)
            elif raft.state.role is Role.PRECANDIDATE:
                _extend(seen.pre_candidates, period)
        leaders.sort(key=lambda period: period.term)
        if leaders:
            _extend(seen.leaders, leaders.pop())
        for period in leaders:
            if not self._run.world.hosts[period.node].paused:
                _extend(seen.stale_leaders, period)
        self._sampled_us = until_us

    def _check_progress(self, raft: Raft, node_time_us: Micros) -> None:
        contact_us = node_time_us - raft.quorum_age_us(node_time_us)
        # A new leader that has nothing to commit has just committed its first entry.
        last_commit, last_contact_us = self._progress.get(raft.term, (raft.commit, contact_us - 1))
        self._progress[raft.term] = (raft.commit, contact_us)
        is_idle = raft.commit == raft.state.log.last_index
        if raft.commit > last_commit or (is_idle and contact_us > last_contact_us):
            self._record_progress(self._run.world.now)

    def _record_progress(self, at_us: Micros) -> None:
        if at_us - self._progress_us >= _OUTAGE_HEARTBEATS * self._run.world.policy.raft.heartbeat_us:
            self._seen.outages.append(Period(self._progress_us, at_us))
        self._progress_us = max(self._progress_us, at_us)


def _extend(periods: list[Period], new: Period) -> None:
    """Add a period, or prolong the one of the same node and term that it continues."""
    for period in reversed(periods):
        if (period.node, period.term, period.end_us) == (new.node, new.term, new.start_us):
            period.end_us = new.end_us
            return
    if new.start_us < new.end_us:
        periods.append(new)
