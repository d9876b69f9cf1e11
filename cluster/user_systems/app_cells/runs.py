"""`Run`: what a table needs to know about one run. `Runner`: how it gets one, in simulation or in real time."""

from collections.abc import Sequence
from functools import cached_property
from typing import Protocol

import msgspec
from msgspec.structs import replace

from cluster.check.violation import UNKNOWN
from cluster.core.types import SECOND, Micros, NodeId
from cluster.failure_story.diagnosis import Diagnosis, LateResult
from cluster.failure_story.records import StoryRecords
from cluster.server_file.model import ServerFile
from cluster.telemetry.applications.activity import Baseline
from cluster.telemetry.event_types.requests import RequestRecord
from cluster.telemetry.event_types.traffic import PHASE_RUNNING, PhaseChanged
from cluster.telemetry.events import CheckStatusChanged, Event, FaultBegan
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.specs import UserNodeOptions
from cluster.telemetry.verdict import Verdict
from cluster.user_systems.app_cells.unseen import UnseenRoute
from cluster.user_systems.checking.problems import RECOVERY
from cluster.user_systems.sim.run.outcome import ProgramOutcome


class Fault(msgspec.Struct, frozen=True, kw_only=True):
    """The one fault of a run.

    Attributes:
        after: The pattern at which it is aimed, or "" if it begins at `at_us`.
        at_us: When the baseline reached that point, counted from the start of the work.
        tail_us: How long the work continues at least, after the fault has ended.
        baseline, restarts_drivers: See `UserNodeOptions`.
    """

    verb: str
    targets: tuple[NodeId, ...]
    after: str = ""
    at_us: Micros
    for_us: Micros = 0
    tail_us: Micros
    baseline: Baseline | None = None
    restarts_drivers: bool = True

    def apply(self, options: UserNodeOptions) -> UserNodeOptions:
        """Return the options of this fault's cell."""
        return replace(options, is_cell=True, baseline=self.baseline, restarts_drivers=self.restarts_drivers)

    @property
    def command(self) -> str:
        text = f"{self.verb} {','.join(self.targets)}"
        if self.for_us:
            text += f" for {self.for_us / SECOND:.10g}s"
        return f'{text} after "{self.after}"' if self.after else text

    @property
    def work_us(self) -> Micros:
        return self.at_us + self.for_us + self.tail_us


def format_length(length_us: Micros) -> str:
    return f"{length_us / SECOND:g} s"


class Run(msgspec.Struct, kw_only=True, dict=True):
    """A finished run. A simulated one has an `outcome`, and a real one a `recording`.

    Attributes:
        reason: Why its verdict is neither a pass nor a violation, or "".
        unseen: The routes that avoid the proxies, if it is a baseline in real time.
        start_note: Why a simulated run needed a fresh start, or "".
    """

    items: Sequence[Event | HistoryLine]
    verdict: Verdict
    reason: str
    outcome: ProgramOutcome | None = None
    recording: bytes = b""
    unseen: tuple[UnseenRoute, ...] = ()
    start_note: str = ""

    @cached_property
    def records(self) -> StoryRecords:
        return StoryRecords(self.items)

    @cached_property
    def requests(self) -> list[RequestRecord]:
        return sorted(self.records.requests.values(), key=lambda request: request.id)

    @cached_property
    def began_us(self) -> Micros:
        """When the work began."""
        phases = (item for item in self.items if isinstance(item, PhaseChanged))
        return next((each.at_us for each in phases if each.phase == PHASE_RUNNING), 0)

    @cached_property
    def ended_us(self) -> Micros:
        """When the drivers were stopped or, if none was running, when the first check gave its last result."""
        if self.records.driver_stops:
            return self.records.driver_stops[0].at_us
        checks = self.records.opened.checks if self.records.opened else ()
        for item in self.items:
            if isinstance(item, CheckStatusChanged) and item.check_name in checks and item.checked_count:
                return item.at_us
        return self.records.result.at_us

    @property
    def unrecovered(self) -> CheckStatusChanged | None:
        """The status of the `recovery` check, if that is unknown."""
        statuses = (item for item in self.items if isinstance(item, CheckStatusChanged))
        return next((each for each in statuses if each.check_name == RECOVERY and each.state == UNKNOWN), None)

    @property
    def strike(self) -> FaultBegan | None:
        return next((event for event in self.records.context if isinstance(event, FaultBegan)), None)


class Runner(Protocol):
    """Runs a server file. It must be picklable, because the cells can run in other processes.

    Both kinds of run raise `UsageError` or `EnvironmentFailed` if the programs do not start.
    """

    @property
    def file(self) -> ServerFile: ...

    def run_baseline(self, work_us: Micros) -> Run: ...

    def repeat_baseline(self, baseline: Run, work_us: Micros) -> Run:
        """Run the baseline again, in the way in which the cells will run."""

    def run_cell(self, fault: Fault) -> Run: ...

    def continue_run(self, run: Run, check: str) -> LateResult | None:
        """Return whether a check that has waited in vain would have passed later. None means unknown."""

    def encode_failure(self, run: Run, diagnosis: Diagnosis) -> tuple[str, bytes]:
        """Return the suffix and the contents of the file that keeps a failed run."""
