"""Watches a run for a period, and records its faults, leaders, candidates, outages, suspicions and rumors.

Outages and slow periods are those of the clients, as `cluster.check.outages` defines them. For the JSON output, the
observer also follows the leader's *progress*: it commits an entry, or it has nothing to commit and a majority responds
to its heartbeat.

Invariant: observing does not change the run.
"""

from collections.abc import Iterable, Sequence

import msgspec
from msgspec.structs import replace

from cluster.check.availability import IDLE_US, OUTAGE_MIN_US
from cluster.check.outages import OutageMeter
from cluster.check.zone_meter import ZoneMeter
from cluster.core.errors import UsageError
from cluster.core.raft.machine import Raft
from cluster.core.types import MS, SECOND, Micros, NodeId, Role
from cluster.sim.environment import sample_environment
from cluster.sim.questions.faults import format_fault, is_new_fault
from cluster.sim.questions.question import Question
from cluster.sim.questions.zone_writes import Median, WriteTimer
from cluster.sim.scripting.overrides import adds_lab_clients
from cluster.sim.stepped_run import SteppedRun
from cluster.sim.workload.clients import PROCESS_STEP, TIMED_OUT, find_client_number
from cluster.telemetry.events import (
    Event,
    FaultBegan,
    FaultEnded,
    ProcessChanged,
    RoleReported,
    RumourLearned,
    SuspicionChanged,
)
from cluster.telemetry.history.history_line import NOT_SWAPPED, HistoryLine
from cluster.telemetry.reducers.rumours import STARTUP_RUMOUR

_SAMPLE_INTERVAL_US: Micros = 5 * MS
# One run may take about two CPU seconds. That is about a minute of five nodes.
_STEPS_MAX = 60_000
_RECOVERY_MAX_US: Micros = 2 * SECOND  # an outage outlasts its fault by an election and a client's timeout
_LOOKAHEAD_MAX_US: Micros = 2 * SECOND  # enough for the longest undecided gap, and for the write after it
_LOOKAHEAD_STEPS = 20  # between two checks; that is about 20 ms
RUN_ENDS = "the run ends"


class Period(msgspec.Struct, omit_defaults=True):
    """A period in which something was true of `node` in `term`. A fault or a rumor has a `text`."""

    start_us: Micros
    end_us: Micros
    node: NodeId = ""
    term: int = 0
    text: str = ""


class Observation(msgspec.Struct, kw_only=True):
    """What happened in one run from `start_us` to `end_us`.

    Attributes:
        stop_reason: Why `end_us` is earlier than the question's, or "".
        first_term: The highest term at `start_us`.
        fault: The fault that the question is about, if this run has it.
        other_faults: They can begin before `start_us`.
        leaders: The leader of the highest term, even while it is paused.
        stale_leaders: Running nodes that still act as leaders of an older term.
        candidates, pre_candidates: The nodes that request votes, and those that request pre-votes.
        client_outages: When no request succeeded. The first can begin before `start_us`.
        lacks_outage_start: Whether the first may be older than the clients that measured it.
        slow: When requests succeeded late.
        outages: When no leader made progress.
        requests: The number of requests that the clients sent.
        timeouts: The moments at which a request to `node` timed out.
        write_us: The median write latency of each zone whose clients sent a request, or None if no write succeeded.
        rumor: The time until the first rumor had reached every running node. It can begin before `start_us`.
        suspicions: One period for each observer of the suspected `node`. It can begin before `start_us`.
        elected_at_us, winners: When an election was won, and by which node.
        violations: The time at which each check failed.
    """

    start_us: Micros
    end_us: Micros
    stop_reason: str = ""
    steps: int = 0
    first_term: int = 0
    fault: list[Period] = []
    other_faults: list[Period] = []
    leaders: list[Period] = []
    stale_leaders: list[Period] = []
    candidates: list[Period] = []
    pre_candidates: list[Period] = []
    client_outages: list[Period] = []
    lacks_outage_start: bool = False
    slow: list[Period] = []
    outages: list[Period] = []
    requests: int = 0
    timeouts: list[Period] = []
    write_us: dict[str, Median] = {}
    rumor: list[Period] = []
    suspicions: list[Period] = []
    elected_at_us: list[Micros] = []
    winners: list[NodeId] = []
    violations: dict[str, Micros] = {}


class Observer:
    """Simulates a question's run up to the fork. `observe` continues from there, and can be called only once."""

    def __init__(self, question: Question) -> None:
        self._question = question
        self._seen = Observation(start_us=question.start_us, end_us=question.end_us, stop_reason=question.stop_reason)
        self._open_suspicions: dict[tuple[NodeId, NodeId], Period] = {}
        self._open_faults: dict[int, Period] = {}
        self._open_campaigns: dict[NodeId, Period] = {}
        self._zone_meter = ZoneMeter(find_client_number)
        self._meter = OutageMeter(self._zone_meter.predict_latency_us)
        self._write_timer = WriteTimer(question.start_us, question.writes_until_us)
        self._first_success_us: Micros | None = None
        self._ignored_clients = -1
        if adds_lab_clients(question.earlier):
            self._ignore_own_clients()
        self._rumor_start: RumourLearned | None = None
        self._informed: set[NodeId] = set()  # the nodes that know that rumor
        self._stopped: set[NodeId] = set()  # the nodes that are down
        self._progress: dict[int, tuple[int, Micros]] = {}  # by term: the commit index and the last quorum contact
        self._progress_us = question.start_us
        self._sampled_us = question.start_us
        self._is_past_end = False
        # Without pre-vote, for example, a check fails long before the consequences appear.
        setup = replace(question.setup, overrides=question.earlier, keep_going=True)
        self._run = SteppedRun(setup, self._on_event)
        self._run.advance(question.fork_step)
        if self._run.is_recovering or self._run.is_finished:
            raise UsageError(
                f"the change would begin at step {question.fork_step + 1}, during the run's final checks: "
                "ask about an earlier fault, or raise --steps"
            )

    def observe(self, overrides: Sequence[str]) -> Observation:
        run = self._run
        world = run.world
        seen = self._seen
        if adds_lab_clients(overrides):
            self._ignore_own_clients()
        run.add_overrides(overrides)
        self._sample(seen.start_us)
        while world.now < seen.end_us:
            run.advance(1)
            seen.steps += 1
            if run.is_recovering or run.is_finished:
                self._stop(self._sampled_us, RUN_ENDS)
            elif seen.steps == _STEPS_MAX:
                self._stop(world.now, f"a rerun reaches its limit of {_STEPS_MAX:,} steps")
            # The state lasts until the next step. Samples have fixed times, so that an idle step changes no bar.
            next_us = world.callback_queue[0][0]
            until_us = next_us - (next_us - seen.start_us) % _SAMPLE_INTERVAL_US
            if next_us >= seen.end_us:
                until_us = seen.end_us
            if until_us > self._sampled_us and world.now < seen.end_us:
                self._sample(until_us)
        self._record_progress(seen.end_us)
        seen.candidates = _clip_campaigns(seen.candidates, seen)
        seen.pre_candidates = _clip_campaigns(seen.pre_candidates, seen)
        seen.suspicions = [period for period in seen.suspicions if period.end_us > seen.start_us]
        seen.other_faults = [period for period in seen.other_faults if period.end_us >= seen.start_us]
        for step, violation in run.violations:
            if step > self._question.fork_step and violation.at_us >= seen.start_us:
                seen.violations[violation.check_name] = violation.at_us
        self._decide_last_gap()
        self._record_service()
        return seen

    def _decide_last_gap(self) -> None:
        """Simulate past the end until it is known whether a gap in the period is an outage, slowness or neither."""
        run = self._run
        self._is_past_end = True
        end_us = self._seen.end_us
        while not (run.is_recovering or run.is_finished) and run.world.now < end_us + _LOOKAHEAD_MAX_US:
            is_decided = self._meter.find_decided_us(run.world.now) >= end_us
            if is_decided and run.world.now > end_us + OUTAGE_MIN_US:
                return
            run.advance(_LOOKAHEAD_STEPS)

    def _ignore_own_clients(self) -> None:
        """Measure only the added clients. The rare successes of idle ones would cut an outage into random pieces."""
        self._ignored_clients = sample_environment(self._question.setup).clients
        self._meter = OutageMeter(self._zone_meter.predict_latency_us)
        self._first_success_us = None

    def _record_service(self) -> None:
        seen = self._seen
        service = self._meter.measure(self._run.world.now, is_final=True)
        outages = list(service.outages)
        if service.is_down and seen.end_us - outages[-1].end_us < IDLE_US:
            outages[-1] = outages[-1]._replace(end_us=seen.end_us)  # the clients have not stopped trying
        seen.client_outages = select_outages(outages, seen.start_us, seen.end_us)
        seen.lacks_outage_start = bool(seen.client_outages) and self._may_be_older(seen.client_outages[0])
        seen.slow = clip_periods(service.slow_periods, seen.start_us, seen.end_us)
        seen.write_us = self._write_timer.find_medians()

    def _may_be_older(self, outage: Period) -> bool:
        """Return whether clients were added into this outage, which an earlier fault may have started."""
        if self._first_success_us is not None and self._first_success_us <= outage.start_us:
            return False
        earlier = [fault for fault in self._seen.other_faults if fault.start_us < outage.start_us]
        return any(outage.start_us - fault.end_us < _RECOVERY_MAX_US for fault in earlier)

    def _stop(self, at_us: Micros, reason: str) -> None:
        if at_us < self._seen.end_us:
            self._seen.end_us = at_us
            self._seen.stop_reason = reason

    def _on_event(self, event: Event | HistoryLine) -> None:
        seen = self._seen
        if isinstance(event, HistoryLine):
            self._on_request(event)
            return
        self._zone_meter.handle_event(event)
        if self._is_past_end:
            return
        if isinstance(event, FaultBegan | FaultEnded):
            self._on_fault(event)
        elif isinstance(event, RoleReported):
            self._on_role(event)
        elif isinstance(event, SuspicionChanged):
            self._end_suspicion(event.node, event.subject, event.at_us)
            if event.is_suspected:
                period = Period(event.at_us, seen.end_us, event.subject)
                self._open_suspicions[event.node, event.subject] = period
                seen.suspicions.append(period)
        elif isinstance(event, RumourLearned) and event.text != STARTUP_RUMOUR:
            self._on_rumor(event)
        elif isinstance(event, ProcessChanged):
            self._on_process(event)

    def _on_role(self, event: RoleReported) -> None:
        seen = self._seen
        # A campaign is not sampled, because most of them begin and end between two samples.
        self._end_campaign(event.node, event.at_us)
        if event.role in (Role.CANDIDATE, Role.PRECANDIDATE):
            period = Period(event.at_us, seen.end_us, event.node, event.term)
            self._open_campaigns[event.node] = period
            (seen.candidates if event.role == Role.CANDIDATE else seen.pre_candidates).append(period)
        if event.at_us < seen.start_us:
            seen.first_term = max(seen.first_term, event.term)
        elif event.role == Role.LEADER:
            seen.elected_at_us.append(event.at_us)
            seen.winners.append(event.node)

    def _end_campaign(self, node: NodeId, at_us: Micros) -> None:
        if period := self._open_campaigns.pop(node, None):
            period.end_us = at_us

    def _on_request(self, line: HistoryLine) -> None:
        if line.process % PROCESS_STEP <= self._ignored_clients:
            return
        self._meter.feed(line)
        self._zone_meter.feed(line)
        self._write_timer.feed(line, self._run.world.zones)
        if self._first_success_us is None and (line.kind == "ok" or line.error == NOT_SWAPPED):
            self._first_success_us = line.at_us
        if line.at_us < self._seen.start_us or self._is_past_end:
            return
        if line.kind == "invoke":
            self._seen.requests += 1
        elif line.error == TIMED_OUT:
            self._seen.timeouts.append(Period(line.at_us, line.at_us, line.node))

    def _on_fault(self, event: FaultBegan | FaultEnded) -> None:
        if isinstance(event, FaultEnded):
            if period := self._open_faults.pop(event.id, None):
                period.end_us = event.at_us
        elif is_new_fault(event):
            text = format_fault(event, self._question.setup.members, self._question.setup.zones)
            period = Period(event.at_us, self._seen.end_us, text=text)
            self._open_faults[event.id] = period
            subject = self._question.fault
            is_added = self._question.adds_fault and event.at_us == self._seen.start_us
            is_subject = is_added or (subject is not None and event.id == subject.id)
            (self._seen.fault if is_subject else self._seen.other_faults).append(period)

    def _on_process(self, event: ProcessChanged) -> None:
        if event.state != "down":
            self._stopped.discard(event.node)
            return
        self._stopped.add(event.node)
        self._end_campaign(event.node, event.at_us)
        self._informed.discard(event.node)
        self._end_rumor_if_spread(event.at_us)
        for _, subject in list(self._open_suspicions):
            self._end_suspicion(event.node, subject, event.at_us)

    def _on_rumor(self, event: RumourLearned) -> None:
        seen = self._seen
        is_wanted = not seen.rumor or event.at_us <= seen.start_us  # the newest at the start, or else the next
        if event.node == event.origin and is_wanted:
            self._rumor_start = event
            self._informed = set()
            seen.rumor = [Period(event.at_us, seen.end_us, event.origin, text=event.text)]
        start = self._rumor_start
        if start is not None and (event.origin, event.key, event.version) == (start.origin, start.key, start.version):
            self._informed.add(event.node)
            self._end_rumor_if_spread(event.at_us)

    def _end_rumor_if_spread(self, at_us: Micros) -> None:
        if self._rumor_start is None or not self._informed:
            return
        if all(node in self._informed or node in self._stopped for node in self._question.setup.members):
            self._rumor_start = None
            self._seen.rumor[0].end_us = at_us
            if at_us < self._seen.start_us:
                self._seen.rumor = []

    def _end_suspicion(self, observer: NodeId, subject: NodeId, at_us: Micros) -> None:
        if period := self._open_suspicions.pop((observer, subject), None):
            period.end_us = at_us

    def _sample(self, until_us: Micros) -> None:
        """Record the current leaders for the time from the previous sample to `until_us`."""
        seen = self._seen
        leaders = []
        for host in self._run.world.hosts.values():
            raft = host.replica.raft if host.replica is not None else None
            if raft is None or raft.state.role is not Role.LEADER:
                continue
            leaders.append(Period(self._sampled_us, until_us, host.node, raft.term))
            if not host.paused:
                self._check_progress(raft, host.node_time_us())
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
        if at_us - self._progress_us >= self._question.stall_min_us:
            self._seen.outages.append(Period(self._progress_us, at_us))
        self._progress_us = max(self._progress_us, at_us)


def clip_periods(periods: Iterable[tuple[Micros, Micros]], start_us: Micros, end_us: Micros) -> list[Period]:
    """Return the parts of the periods between two times."""
    parts = [Period(max(begin_us, start_us), min(until_us, end_us)) for begin_us, until_us in periods]
    return [part for part in parts if part.start_us < part.end_us]


def select_outages(outages: Iterable[tuple[Micros, Micros]], start_us: Micros, end_us: Micros) -> list[Period]:
    """Return the outages that reach between two times. Each keeps its own start, as on the faults screen."""
    return clip_periods([outage for outage in outages if outage[1] > start_us], 0, end_us)


def _clip_campaigns(campaigns: list[Period], seen: Observation) -> list[Period]:
    shown = [period for period in campaigns if period.end_us > seen.start_us and period.start_us < seen.end_us]
    return [replace(period, start_us=max(period.start_us, seen.start_us)) for period in shown]


def _extend(periods: list[Period], new: Period) -> None:
    """Add a period, or prolong the one of the same node and term that it continues."""
    for period in reversed(periods):
        if (period.node, period.term, period.end_us) == (new.node, new.term, new.start_us):
            period.end_us = new.end_us
            return
    if new.start_us < new.end_us:
        periods.append(new)
