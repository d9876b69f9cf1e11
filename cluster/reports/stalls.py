"""Decides whether a stall of the host can explain why a lab did not pass.

A *stall* is a scheduling delay of at least `STALL_MIN_US`. A *symptom* is a result that lost time can cause: a missed
timing bound, or a vacuous or unknown result.

If stalls can explain every violation, the verdict is unknown: the system may or may not have kept its bounds otherwise.

Invariant: a stall never makes a run pass, and explains no violation other than of an expectation or of availability.
"""

from collections import deque
from collections.abc import Iterator
from typing import NamedTuple

import msgspec

from cluster.commands import display_command, model, parse
from cluster.core.types import SECOND, Micros
from cluster.scripts.expectation import CHECK_NAME as EXPECTATIONS
from cluster.scripts.expectation import WRITES_STOPPED_US
from cluster.telemetry import events as e
from cluster.telemetry.event_types.command_outcome import CommandOutcome
from cluster.telemetry.event_types.node_events import STALL_MIN_US
from cluster.telemetry.event_types.traffic import PHASE_FINISHING, PhaseChanged
from cluster.telemetry.leader_request import COMMAND_TIMEOUT_US
from cluster.telemetry.verdict import ExitCode, RunVerdict, Verdict
from cluster.telemetry.view import ClusterView

_AVAILABILITY = "availability"
_STALLS_MAX = 10_000
_COMMANDS_MAX = 200
# A stall can explain a symptom if it lasts for this share of the symptom's window.
_WINDOW_SHARE = 0.25
_FINAL_READS_US: Micros = 8 * SECOND  # about how long a lab waits for the final reads


class _Symptom(NamedTuple):
    description: str
    ended_us: Micros
    window_us: Micros
    share: float = _WINDOW_SHARE

    def is_explained_by(self, stall: e.ProcessDelayed) -> bool:
        # The script lines that became due during a stall run just after it.
        overlaps = stall.began_us < self.ended_us and stall.at_us + STALL_MIN_US > self.ended_us - self.window_us
        return overlaps and stall.delay_us >= self.share * self.window_us


class Stall(msgspec.Struct, frozen=True):
    process: str
    at_s: float
    duration_s: float
    explains_verdict: bool


class StallSummary(msgspec.Struct, frozen=True):
    """Three fields of a lab's JSON report. The only note describes the stall."""

    scheduling_delays_ms: dict[str, float]
    stall: Stall | None = None
    notes: list[str] = []


class StallReport:
    """Collects scheduling delays and symptoms. The caller leaves out the delays that injected pauses caused."""

    def __init__(self) -> None:
        self._worst_us: dict[str, Micros] = {}
        self._stalls = deque[e.ProcessDelayed](maxlen=_STALLS_MAX)
        self._missed = deque[e.CommandDone](maxlen=_COMMANDS_MAX)
        self._failed = deque[e.CommandDone](maxlen=_COMMANDS_MAX)
        self._workload_ended_us: Micros = 0
        self._has_other_violation = False

    def feed(self, event: e.Event) -> None:
        match event:
            case e.SupervisorTick():
                self.feed(e.ProcessDelayed("supervisor", event.at_us, event.delay_us))
            case e.ProcessDelayed():
                self._worst_us[event.node] = max(event.delay_us, self._worst_us.get(event.node, 0))
                if event.delay_us >= STALL_MIN_US:
                    self._stalls.append(event)
            case e.CommandDone(outcome=CommandOutcome.MISSED):
                self._missed.append(event)
            case e.CommandDone(outcome=CommandOutcome.FAILED):
                self._failed.append(event)
            case PhaseChanged() if event.phase == PHASE_FINISHING:
                self._workload_ended_us = self._workload_ended_us or event.at_us
            case e.CheckStatusChanged(state="violated") if event.check_name not in (EXPECTATIONS, _AVAILABILITY):
                self._has_other_violation = True
            case e.AckedWritesVerified() if event.lost:
                self._has_other_violation = True

    def qualify(self, view: ClusterView, verdict: RunVerdict) -> RunVerdict:
        """Return the verdict, or an unknown one in place of a violation that the stalls can explain."""
        if verdict.code != ExitCode.VIOLATION or not self._explains_every_violation(view):
            return verdict
        doubt = "the host stalled, so repeat the run on a less busy machine"
        return RunVerdict(Verdict.UNKNOWN, "; ".join(filter(None, (verdict.reason, doubt))))

    def summarize(self, view: ClusterView, exit_code: int) -> StallSummary:
        worst_ms = {process: round(delay_us / 1000, 1) for process, delay_us in sorted(self._worst_us.items())}
        found = self._find_stall(view, exit_code)
        if found is None or view.lab is None:
            return StallSummary(worst_ms)
        stall, symptom = found
        at_s = (stall.began_us - view.lab.at_us) / SECOND
        duration_s = stall.delay_us / SECOND
        explains_verdict = exit_code == ExitCode.UNKNOWN or self._explains_every_violation(view)
        note = f"the host stalled for {duration_s:.1f} s at {at_s:.1f} s, which can explain {symptom.description}"
        entry = Stall(stall.node, round(at_s, 3), round(duration_s, 3), explains_verdict)
        return StallSummary(worst_ms, entry, [note if explains_verdict else f"{note}, but not every violation"])

    def _find_stall(self, view: ClusterView, exit_code: int) -> tuple[e.ProcessDelayed, _Symptom] | None:
        """Return the longest stall that can explain a symptom, and that symptom."""
        if not self._stalls or exit_code not in (ExitCode.VIOLATION, ExitCode.UNKNOWN):
            return None
        symptoms = list(self._list_missed_bounds(view))
        if exit_code == ExitCode.UNKNOWN and not symptoms:
            symptoms += self._list_unknowns(view)
        pairs = ((stall, each) for each in symptoms if each for stall in self._stalls if each.is_explained_by(stall))
        return max(pairs, key=lambda pair: pair[0].delay_us, default=None)

    def _explains_every_violation(self, view: ClusterView) -> bool:
        if self._has_other_violation or any(exit.crashed for exit in view.exits):
            return False
        bounds = list(self._list_missed_bounds(view))
        return bool(bounds) and all(each and any(map(each.is_explained_by, self._stalls)) for each in bounds)

    def _list_missed_bounds(self, view: ClusterView) -> Iterator[_Symptom | None]:
        """Yield each missed timing bound, and None for each missed expectation that is not one."""
        for done in self._missed:
            expect = parse(done.text, view.dialect)
            assert isinstance(expect, model.Expect), "only an expectation can be missed"
            if expect.for_us and expect.is_negated and not expect.targets:
                yield None  # a write or a leader that must not exist
            else:
                # A `for` expectation is missed as soon as its condition fails, so only its last moments matter.
                window_us = expect.within_us or min(expect.for_us, WRITES_STOPPED_US)
                yield _Symptom(f"the missed '{done.text}'", done.at_us, window_us)
        availability = view.checks.get(_AVAILABILITY)
        if availability and availability.state == "violated" and view.ops:
            share = _WINDOW_SHARE * (1 - view.ops.ok / view.ops.invoked)
            yield _Symptom("the low availability", *self._workload_window(view), share)

    def _list_unknowns(self, view: ClusterView) -> Iterator[_Symptom]:
        """Yield the symptoms of the reason that an inconclusive verdict gives."""
        result = view.traffic.result
        unknown_us = [check.at_us for check in view.checks.values() if check.state == "unknown"]
        if result and result.vacuous_reason:
            yield _Symptom("the vacuous run", *self._workload_window(view))
            for past in view.past_faults:
                if past.fault.kind in ("cut", "isolate") and not view.traffic.counts.drops_by_fault.get(past.fault.id):
                    yield _Symptom("the vacuous run", past.ended_us, past.ended_us - past.fault.at_us)
        elif not result and not (view.ops and view.ops.ok):
            yield _Symptom("why no operation succeeded", *self._workload_window(view))
        elif not unknown_us and (result or view.acked):
            for done in self._failed:
                yield _Symptom(f"the timeout of '{display_command(done.text)}'", done.at_us, COMMAND_TIMEOUT_US)
        elif not view.exits:  # a process that exited does not respond, however long the lab waits
            yield _Symptom("the unknown result", min(unknown_us, default=view.now_us), _FINAL_READS_US)

    def _workload_window(self, view: ClusterView) -> tuple[Micros, Micros]:
        """Return when the workload ended, and how long it ran."""
        began_us = view.traffic.started_us or (view.lab.at_us if view.lab else 0)
        ended_us = self._workload_ended_us or view.now_us
        return ended_us, ended_us - began_us
